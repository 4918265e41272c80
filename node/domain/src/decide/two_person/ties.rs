//! Compares the controllers of two parties with the table of ties.

use super::control::{Control, Controller, Party};
use super::is_root;
use super::table::{Link, Meeting, Purpose, Row};
use crate::ids::{PrincipalName, Stamp};
use crate::state::{Likeness, State};
use crate::token::Token;

/// A way in which one person may control two parties.
#[derive(Clone, Debug)]
pub struct Tie {
    /// The row of the table that makes it a tie.
    pub row: &'static Row,
    /// Who may act as the caller.
    pub caller: Controller,
    /// Who may act as the other party.
    pub other: Controller,
    /// Why both may be the same person. `None` if they meet in a workload.
    pub(super) likeness: Option<Likeness>,
}

impl Tie {
    /// Whether both parties are logins of one entity.
    pub(crate) fn is_same_entity(&self) -> bool {
        (self.caller.link, self.other.link) == (Link::Own, Link::Own) && self.likeness == Some(Likeness::Linked)
    }

    /// Whether one party is the other, or has created it.
    pub(super) fn is_by_creation(&self) -> bool {
        let links = [self.caller.link, self.other.link];
        matches!(links, [Link::Own, Link::Own | Link::Created] | [Link::Created, Link::Own])
            && self.likeness == Some(Likeness::Linked)
    }
}

impl State {
    /// The first tie that counts for this purpose. `None` if the parties are different people.
    #[must_use]
    pub fn tie(&self, purpose: Purpose, caller: Party<'_>, other: Party<'_>) -> Option<Tie> {
        self.ties(purpose, caller, other).into_iter().next()
    }

    /// Every tie that counts for this purpose, in the order of the table.
    #[must_use]
    pub fn ties(&self, purpose: Purpose, caller: Party<'_>, other: Party<'_>) -> Vec<Tie> {
        let controls = [self.control(caller), self.control(other)];
        let mut ties = Vec::new();
        for row in purpose.rows() {
            for one in controls[0].controllers.iter().filter(|it| row.caller.contains(&it.link)) {
                for two in controls[1].controllers.iter().filter(|it| row.other.contains(&it.link)) {
                    ties.extend(self.meet(purpose, row, &controls, [one, two]));
                }
            }
        }
        ties
    }

    /// Whether two names count as one person, by their logins or their valid tokens.
    pub(crate) fn are_one_person(&self, one: &PrincipalName, other: &PrincipalName, now: Stamp) -> bool {
        self.tie(Purpose::Headcount, Party::named(one).with_tokens(now), Party::named(other).with_tokens(now)).is_some()
    }

    /// Whether the holder of a token may decide that these logins belong to different people: a person who controls neither.
    ///
    /// The caller may come from another source than one of them. If that login were the caller's, the decision would be true.
    pub(crate) fn is_impartial(&self, token: &Token, logins: [&PrincipalName; 2]) -> bool {
        let ties = logins.map(|login| self.ties(Purpose::Separation, Party::holding(token), Party::named(login)));
        self.workload_of(token).is_none()
            && ties.iter().any(Vec::is_empty)
            && ties.iter().flatten().all(|tie| tie.likeness == Some(Likeness::Unowned))
    }

    fn meet(&self, purpose: Purpose, row: &'static Row, controls: &[Control<'_>; 2], pair: [&Controller; 2]) -> Option<Tie> {
        let [caller, other] = pair;
        let is_direct = caller.link == Link::Own || other.link == Link::Own;
        // What the root token does ties nobody to a third party.
        if !is_direct && pair.iter().any(|it| is_root(&it.name)) {
            return None;
        }
        // A login from which both parties derive is a common creator, no matter who reset it.
        let is_reset = |it: &&Controller| matches!(it.link, Link::Reset | Link::ResetOthers);
        let is_common = !is_direct && caller.over == other.over && pair.iter().any(is_reset);
        if is_common && row.meeting == Meeting::Person && purpose != Purpose::Administration {
            return None;
        }
        let likeness = match row.meeting {
            Meeting::Person => Some(self.likeness(&caller.name, &other.name)?),
            Meeting::Workload => {
                let is_run =
                    |side: usize| self.workload_named(&pair[side].name).is_some() && !controls[side].is_admitted(pair[side]);
                let may_run = |side: usize| is_run(side) || self.manages_logins(&pair[side].name);
                if !((is_run(0) && may_run(1)) || (is_run(1) && may_run(0))) {
                    return None;
                }
                None
            }
        };
        Some(Tie { row, caller: caller.clone(), other: other.clone(), likeness })
    }

    /// Whether someone manages logins, with this name or a personal login that is or was linked to it. Root is trusted.
    pub(super) fn manages_logins(&self, name: &PrincipalName) -> bool {
        let manages = |token: &Token| !self.has_root(token) && self.may_manage_logins(token);
        let linked = self.areas.entities.all_logins_of(name);
        let former = self.areas.people.splits().filter(|login| self.is_same_person(login, name));
        linked.iter().chain(former).filter(|login| *login == name || self.workload_named(login).is_none()).any(|login| {
            self.next_login_token(login).is_some_and(|token| manages(&token))
                || self.tokens_of(login).any(|token| token.is_valid_at(self.stamp()) && manages(token))
        })
    }
}
