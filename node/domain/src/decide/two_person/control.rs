//! Who may control a login. The same answer is used for the requester and for each approver.
//!
//! Nobody can tell who runs a workload, so it stands for everyone who manages logins. That also covers a workload that was only a
//! go-between, such as a CI job that reset a user.

use super::is_root;
use crate::areas::administration::ADMISSIONS_LEVEL;
use crate::identity::LoginSource;
use crate::ids::{PrincipalName, Stamp};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

type Names = BTreeSet<PrincipalName>;

/// A requester or an approver, with everyone who may be acting in that name.
pub(super) struct Participant<'a> {
    state: &'a State,
    pub(super) name: &'a PrincipalName,
    /// The name itself, if it is a person's.
    person: Names,
    /// Those who have had its credentials: they reset it, created its token or changed its provider. Also a workload that requests.
    holders: Names,
    /// Those who only invited it. Having one in common is no tie, because in most teams one administrator has invited everyone.
    creators: Names,
    /// Whether it was invited after the first folder was protected, so that its creators may have kept it for themselves.
    is_new: bool,
}

impl<'a> Participant<'a> {
    /// An approver. A workload is tied only to its creators, because its admission vouches for it. Resets that were undone after
    /// `since` still apply.
    pub(super) fn approver(state: &'a State, name: &'a PrincipalName, since: Option<Stamp>) -> Participant<'a> {
        let workload = state.workload_named(name);
        let admission = workload.as_ref().and_then(|workload| state.areas.administration.admission(workload));
        let mut creators = state.with_creators(vec![name]);
        creators.extend(state.created_under(name).iter().cloned());
        creators.extend(admission.into_iter().flat_map(|admission| &admission.creators).cloned());
        creators.retain(|creator| creator != name && !is_root(creator));
        Participant {
            state,
            name,
            person: Names::from_iter((workload.is_none() && !is_root(name)).then(|| name.clone())),
            holders: state.resetters(name, since).into_iter().cloned().collect(),
            creators,
            is_new: state.is_new_user(name),
        }
    }

    /// The approver who holds this token.
    pub(super) fn with_token(state: &'a State, token: &'a Token) -> Participant<'a> {
        let mut approver = Participant::approver(state, &token.principal, None);
        if state.workload_of(token).is_none() {
            // A team that has set up no approvals trusts its unrestricted administrators.
            let changes = state.provider_changes_behind(token).into_iter();
            let untrusted = changes.filter(|change| !change.is_by_unrestricted || state.requires_approvals());
            approver.holders.extend(untrusted.flat_map(|change| &change.authors).cloned());
        }
        approver
    }

    /// A requester. `chain` has the creators of the token with which the request was made.
    pub(super) fn requester(
        state: &'a State,
        name: &'a PrincipalName,
        chain: &[PrincipalName],
        since: Option<Stamp>,
    ) -> Participant<'a> {
        let mut requester = Participant::approver(state, name, since);
        // A request does not record its token, and the chain cannot tell a user's creator from the creator of a token in their name.
        let may_be_token = requester.is_new && state.tokens_of(name).any(|token| state.workload_of(token).is_some());
        for creator in
            chain.iter().filter(|creator| !is_root(creator) && (may_be_token || !requester.creators.contains(*creator)))
        {
            requester.holders.insert(creator.clone());
            requester.holders.extend(state.resetters(creator, since).into_iter().chain(state.created_under(creator)).cloned());
        }
        requester.holders.extend(state.workload_named(name).map(|_| name.clone()));
        requester
    }

    /// Why one person may control both. `None` if they are independent.
    pub(super) fn why_tied(&self, other: &Participant<'a>) -> Option<String> {
        let state = self.state;
        if state.members().level() < ADMISSIONS_LEVEL {
            return None;
        }
        let users = |it: &Participant<'a>| -> Names { it.person.union(&it.holders).cloned().collect() };
        let by_creator = |one: &Participant<'a>, created: &Participant<'a>| {
            let suspects = if created.is_new { users(one) } else { one.person.clone() };
            state.why_overlap(&suspects, &created.creators)
        };
        let why = state
            .why_overlap(&users(self), &users(other))
            .or_else(|| by_creator(self, other))
            .or_else(|| by_creator(other, self))?;
        let is_confirmable = |it: &&Participant<'a>| {
            matches!(state.identity.login_source(it.name), Some(LoginSource::User(_)))
                && (it.is_new || !it.holders.is_empty() || it.creators.iter().any(|by| state.workload_named(by).is_some()))
        };
        let advice = [self, other].into_iter().find(is_confirmable).map_or_else(String::new, |it| {
            format!(
                ". If they are two people, have that confirmed for later requests: `holdfast user confirm {} --propose`",
                it.name
            )
        });
        let [own, other] = [self.name, other.name].map(|name| state.label(name));
        Some(format!("{own} and {other} count as one person, because {why}: ask another approver{advice}"))
    }
}

impl State {
    /// Whether a user could be an administrator's second account: they were created or reset after the first folder was
    /// protected, and nobody has confirmed them.
    pub(super) fn needs_confirmation(&self, name: &PrincipalName) -> bool {
        let Some(since) = self.areas.changes.protected_since() else { return false };
        let is_reset = !self.resetters(name, None).is_empty()
            && self.areas.credentials.history(name).is_some_and(|history| since < history.replaced);
        is_reset || self.is_new_user(name)
    }

    /// Whether the holder of a token may decide that these logins belong to different people: a person who controls neither.
    pub(crate) fn is_impartial(&self, token: &Token, logins: [&PrincipalName; 2]) -> bool {
        let caller = Participant::with_token(self, token);
        let suspects: Names = [caller.person, caller.holders, caller.creators].into_iter().flatten().collect();
        self.workload_of(token).is_none() && self.why_among(&suspects, &logins.into_iter().cloned().collect()).is_none()
    }

    fn is_new_user(&self, name: &PrincipalName) -> bool {
        let Some(LoginSource::User(user)) = self.identity.login_source(name) else { return false };
        self.areas.changes.protected_since().is_some_and(|since| since < user.created)
            && !is_root(&user.created_by)
            && self.confirmed_at(name).is_none()
    }

    /// Why one person may be behind a name in each set.
    fn why_overlap(&self, one: &Names, other: &Names) -> Option<String> {
        self.why_among(one, other).or_else(|| self.why_among(other, one)).or_else(|| {
            let first = self.label(self.first_workload(one)?);
            let second = self.label(self.first_workload(other)?);
            Some(format!("the same person may run {first} and {second}"))
        })
    }

    /// Why one of `people` may be behind one of the `suspects`.
    fn why_among(&self, suspects: &Names, people: &Names) -> Option<String> {
        if let Some(name) = people.iter().find(|name| suspects.iter().any(|suspect| self.is_same_person(suspect, name))) {
            return Some(format!("{} may control both", self.label(name)));
        }
        let workload = self.first_workload(suspects)?;
        let manager = people.iter().find(|name| self.manages_logins(name))?;
        Some(format!("{} manages logins, and so may have acted as {}", self.label(manager), self.label(workload)))
    }

    fn first_workload<'n>(&self, names: &'n Names) -> Option<&'n PrincipalName> {
        names.iter().find(|name| self.workload_named(name).is_some())
    }

    /// Whether a person manages logins with any of their own, including those that they have unlinked. Root is trusted.
    fn manages_logins(&self, name: &PrincipalName) -> bool {
        let manages = |token: &Token| !self.has_root(token) && self.may_manage_logins(token);
        let linked = self.areas.entities.all_logins_of(name);
        let former = self.areas.people.splits().filter(|login| self.is_same_person(login, name));
        linked.iter().chain(former).filter(|login| self.workload_named(login).is_none()).any(|login| {
            self.next_login_token(login).is_some_and(|token| manages(&token))
                || self.tokens_of(login).any(|token| token.is_valid_at(self.stamp()) && manages(token))
        })
    }
}
