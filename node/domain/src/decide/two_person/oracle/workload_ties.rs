//! Ties through workloads. Nobody can tell who runs a workload, so it may be anyone who manages logins. That applies to a workload
//! that makes a request, and to one that was only a go-between, such as a CI job that reset a user. `person` has the ties between
//! people's own logins.

use super::super::is_root;
use crate::identity::LoginSource;
use crate::ids::{PrincipalName, Stamp};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

type Names = BTreeSet<PrincipalName>;

/// A requester or an approver, with the people and workloads that may be acting in that name.
pub(super) struct Participant<'a> {
    state: &'a State,
    name: &'a PrincipalName,
    /// The name itself, and those who have had its credentials: they reset it, created its token or changed its provider.
    holders: Names,
    /// Those who invited it after the first folder was protected. Having one in common is no tie, because in most teams one
    /// administrator invites everyone.
    inviters: Names,
}

impl<'a> Participant<'a> {
    /// An approver. If it is a workload, its admission vouches for those who run it. Resets that were undone after `since` still
    /// apply.
    pub(super) fn approver(state: &'a State, name: &'a PrincipalName, since: Option<Stamp>) -> Participant<'a> {
        let mut holders: Names = state.resetters(name, since).into_iter().cloned().collect();
        holders.extend(state.workload_named(name).is_none().then(|| name.clone()));
        let mut inviters = Names::new();
        if state.may_be_kept_by_inviter(name) {
            inviters.extend(state.with_creators(vec![name]).into_iter().chain(state.created_under(name).iter().cloned()));
            inviters.retain(|inviter| inviter != name && !is_root(inviter));
        }
        Participant { state, name, holders, inviters }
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
        let mut login_creators = state.login_controllers(name);
        login_creators.extend(state.created_under(name).iter().cloned());
        // A request does not record its token, and the chain cannot tell a user's inviter from the creator of a token in their name.
        let may_be_token =
            !requester.inviters.is_empty() && state.tokens_of(name).any(|token| state.workload_of(token).is_some());
        for creator in chain.iter().filter(|creator| !is_root(creator) && (may_be_token || !login_creators.contains(*creator))) {
            requester.holders.insert(creator.clone());
            requester.holders.extend(state.resetters(creator, since).into_iter().chain(state.created_under(creator)).cloned());
        }
        requester.holders.insert(name.clone());
        requester
    }

    /// Why one person may control both. `None` if they are independent.
    pub(super) fn why_tied(&self, other: &Participant<'a>) -> Option<String> {
        let state = self.state;
        let why = state
            .why_same_runner(&self.holders, &other.holders)
            .or_else(|| state.why_overlap(&self.inviters, &other.holders))
            .or_else(|| state.why_overlap(&other.inviters, &self.holders))?;
        let is_confirmable = |it: &&Participant<'a>| {
            matches!(state.identity.login_source(it.name), Some(LoginSource::User(_)))
                && (it.holders.len() > 1 || !it.inviters.is_empty())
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

    /// Why the holder of one of these logins may be acting in this name. Having invited it is not enough.
    pub(super) fn why_among(&self, logins: &Names) -> Option<String> {
        let state = self.state;
        let own = state.label(self.name);
        let why = match state.common_person(&self.holders, logins) {
            Some(holder) if holder == self.name => return Some(format!("you are logged in as {own}, who is the same person")),
            Some(holder) => format!("{} reset your credentials or changed your identity provider", state.label(holder)),
            None => {
                let people = logins.iter().filter(|login| state.workload_named(login).is_none()).cloned().collect();
                state.why_same_runner(&self.holders, &people)?
            }
        };
        Some(format!("{why}, which `holdfast user confirm` can resolve"))
    }
}

impl State {
    /// Whether the holder of a token may decide that these logins belong to different people: a person who controls neither.
    pub(crate) fn old_is_impartial(&self, token: &Token, logins: [&PrincipalName; 2]) -> bool {
        let caller = Participant::with_token(self, token);
        let own = caller.holders.union(&caller.inviters).cloned().collect();
        let logins: Names = logins.into_iter().cloned().collect();
        self.workload_of(token).is_none()
            && self.common_person(&self.person(caller.name).possible_users(), &logins).is_none()
            && self.why_overlap(&own, &logins).is_none()
    }

    /// Why one person may be behind a name in each set.
    fn why_overlap(&self, one: &Names, other: &Names) -> Option<String> {
        let common = self.common_person(one, other).map(|name| format!("{} may control both", self.label(name)));
        common.or_else(|| self.why_same_runner(one, other))
    }

    fn common_person<'n>(&self, one: &'n Names, other: &Names) -> Option<&'n PrincipalName> {
        one.iter().find(|name| other.iter().any(|other| self.is_same_person(name, other)))
    }

    /// Why a workload in one set may be run by someone who is behind the other set.
    fn why_same_runner(&self, one: &Names, other: &Names) -> Option<String> {
        let first_workload =
            |names: &Names| names.iter().find(|name| self.workload_named(name).is_some()).map(|it| self.label(it));
        let (workload, people) = match (first_workload(one), first_workload(other)) {
            (None, None) => return None,
            (Some(first), Some(second)) => return Some(format!("the same person may run {first} and {second}")),
            (Some(workload), None) => (workload, other),
            (None, Some(workload)) => (workload, one),
        };
        let manager = people.iter().find(|name| self.old_manages_logins(name))?;
        Some(format!("{} manages logins, and so may have acted as {workload}", self.label(manager)))
    }

    /// Whether a person manages logins with any of their own, including those that they have unlinked. Root is trusted.
    fn old_manages_logins(&self, name: &PrincipalName) -> bool {
        let manages = |token: &Token| !self.has_root(token) && self.may_manage_logins(token);
        let linked = self.areas.entities.all_logins_of(name);
        let former = self.areas.people.splits().filter(|login| self.is_same_person(login, name));
        linked.iter().chain(former).filter(|login| self.workload_named(login).is_none()).any(|login| {
            self.next_login_token(login).is_some_and(|token| manages(&token))
                || self.tokens_of(login).any(|token| token.is_valid_at(self.stamp()) && manages(token))
        })
    }
}
