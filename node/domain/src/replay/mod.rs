//! Policy simulation: re-evaluates recorded requests under a proposed policy.

mod permission;

pub use permission::{Permission, Requirement};

use crate::event::Event;
use crate::ids::{Accessor, PolicyName, PrincipalName, Stamp};
use crate::limits;
use crate::policy::{AccessContext, Policy, Rule};
use crate::state::State;
use crate::token::Token;
use core::net::IpAddr;
use std::collections::BTreeMap;

/// The fields of an audit record that a replay needs.
#[derive(Clone, Copy, Debug)]
pub struct RecordedRequest<'a> {
    /// Its sequence number.
    pub seq: u64,
    /// When it was decided.
    pub stamp: Stamp,
    /// The principal that made the request.
    pub actor: &'a str,
    /// The accessor of the presented token, if any.
    pub accessor: Option<Accessor>,
    /// The client address, if known.
    pub address: Option<IpAddr>,
    /// The recorded outcome.
    pub event: &'a Event,
}

/// Compares the verdicts of two states that differ in one policy.
#[derive(Debug)]
pub struct Replay {
    current: State,
    proposed: State,
    changes: BTreeMap<(bool, String, &'static str, String, String), Change>,
    counts: ReplayCounts,
    /// For each actor with a token that no longer exists: since when it can log in, and the token that its next login would get.
    logins: BTreeMap<String, Option<(Stamp, Token)>>,
}

/// The requests of one actor, operation and subject that would get a different verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The number of requests.
    pub count: u64,
    /// The sequence number of the newest one.
    pub seq_last: u64,
}

/// The number of replayed requests, by result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplayCounts {
    /// Same verdict under both policies.
    pub same: u64,
    /// Allowed now, denied under the proposed policy.
    pub denied: u64,
    /// Denied now, allowed under the proposed policy.
    pub allowed: u64,
    /// Skipped: the record has no token accessor.
    pub without_token: u64,
    /// Skipped: the token no longer exists, and the actor's next login cannot substitute for it.
    pub token_gone: u64,
    /// Skipped: no permission is required.
    pub need_nothing: u64,
    /// Skipped: the record does not show all required permissions.
    pub unknown: u64,
    /// Evaluated, but the verdict under the current rules differs from the recorded outcome.
    pub differ_from_record: u64,
    /// Changes that were counted but not listed, because there are too many.
    pub not_listed: u64,
}

impl Replay {
    /// Starts a simulation in which the policy `name` has these rules.
    #[must_use]
    pub fn new(state: &State, name: PolicyName, rules: Vec<Rule>) -> Replay {
        let version = state.policy(&name).map_or(1, |policy| policy.version() + 1);
        let proposed = state.with_policy(Policy { name, rules, version, updated: state.stamp() });
        Replay { proposed, ..Replay::unchanged(state) }
    }

    /// Starts a simulation of a write that leaves the policy as it is.
    #[must_use]
    pub fn unchanged(state: &State) -> Replay {
        Replay {
            current: state.clone(),
            proposed: state.clone(),
            changes: BTreeMap::new(),
            counts: ReplayCounts::default(),
            logins: BTreeMap::new(),
        }
    }

    /// Evaluates one recorded request under both states.
    pub fn replay(&mut self, record: &RecordedRequest<'_>) {
        let permissions = match Requirement::from_event(record.event) {
            Requirement::Nothing => return self.counts.need_nothing += 1,
            Requirement::Unknown => return self.counts.unknown += 1,
            Requirement::All(permissions) => permissions,
        };
        let Some(accessor) = record.accessor else { return self.counts.without_token += 1 };
        let was_denied = matches!(record.event, Event::Refused { rejection, .. } if rejection.is_denial());
        let current = &self.current;
        let proposed = &self.proposed;
        let evaluate = |token: &Token| {
            let access = AccessContext { address: record.address, ..AccessContext::at(token, record.stamp) };
            let allows = |state: &State| permissions.iter().all(|permission| permission.is_held(state, &access));
            (allows(current), allows(proposed))
        };
        let verdicts = match current.token_by_accessor(&accessor) {
            Some(token) => Some(evaluate(token)),
            None => {
                let login = self.logins.entry(record.actor.to_owned()).or_insert_with(|| next_login(current, record.actor));
                let login = login.as_ref().filter(|(since, _)| *since <= record.stamp);
                login.and_then(|(_, token)| evaluate_by_login(token, record.stamp, !was_denied, evaluate))
            }
        };
        let Some((before, after)) = verdicts else { return self.counts.token_gone += 1 };
        self.counts.differ_from_record += u64::from(was_denied == before);
        match (before, after) {
            (true, false) => self.counts.denied += 1,
            (false, true) => self.counts.allowed += 1,
            _ => return self.counts.same += 1,
        }
        let target = record.event.audit_target();
        let operation = record.event.operation().word();
        let key = (after, record.actor.to_owned(), operation, target.environment.to_owned(), target.subject.to_owned());
        if self.changes.len() >= limits::REPLAYED_CHANGES_MAX && !self.changes.contains_key(&key) {
            self.counts.not_listed += 1;
            return;
        }
        let change = self.changes.entry(key).or_insert(Change { count: 0, seq_last: 0 });
        change.count += 1;
        change.seq_last = change.seq_last.max(record.seq);
    }

    /// The totals so far.
    #[must_use]
    pub fn counts(&self) -> ReplayCounts {
        self.counts
    }

    /// What would change: whether it would be allowed, then actor, operation, environment and subject.
    pub fn changes(&self) -> impl Iterator<Item = (bool, &str, &'static str, &str, &str, Change)> {
        self.changes.iter().map(|((allowed, actor, operation, environment, subject), change)| {
            (*allowed, actor.as_str(), *operation, environment.as_str(), subject.as_str(), *change)
        })
    }
}

fn next_login(state: &State, actor: &str) -> Option<(Stamp, Token)> {
    let principal = PrincipalName::parse(actor).ok().filter(|principal| !state.has_unknown_groups(principal))?;
    Some((state.login_exists_since(&principal)?, state.next_login_token(&principal)?))
}

/// The current and proposed verdicts for a request with a token that no longer exists. The record has neither the token's age nor
/// its MFA status, so each combination is tried. At least one must explain the recorded outcome, and all that do must agree.
fn evaluate_by_login(
    login: &Token,
    at: Stamp,
    was_allowed: bool,
    evaluate: impl Fn(&Token) -> (bool, bool),
) -> Option<(bool, bool)> {
    let tries = [(false, at), (true, at), (false, Stamp(0)), (true, Stamp(0))];
    let verdicts = tries.map(|(mfa, created)| evaluate(&Token { mfa, created, ..login.clone() }));
    let mut possible = verdicts.into_iter().filter(|(today, _)| *today == was_allowed);
    let first = possible.next()?;
    possible.all(|other| other == first).then_some(first)
}
