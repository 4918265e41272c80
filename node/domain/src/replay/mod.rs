//! Requests of the past, judged again under a policy that is only proposed.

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

/// One record, as far as a replay needs it.
#[derive(Clone, Copy, Debug)]
pub struct RecordedRequest<'a> {
    /// Its number.
    pub seq: u64,
    /// When it was decided.
    pub stamp: Stamp,
    /// Who asked.
    pub actor: &'a str,
    /// The token shown, where one was.
    pub accessor: Option<Accessor>,
    /// From where, where that is known.
    pub address: Option<IpAddr>,
    /// What came of it.
    pub event: &'a Event,
}

/// Two states that differ in one policy, and what requests make of the difference.
#[derive(Debug)]
pub struct Replay {
    current: State,
    proposed: State,
    changes: BTreeMap<(bool, String, &'static str, String, String), Change>,
    counts: ReplayCounts,
    /// For each actor with a token that is gone: since when it can log in, and what its next login would get.
    logins: BTreeMap<String, Option<(Stamp, Token)>>,
}

/// Requests of one actor, operation and subject whose verdict would change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// How many.
    pub count: u64,
    /// The newest of them.
    pub seq_last: u64,
}

/// What became of the requests that were replayed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplayCounts {
    /// Judged under both, with the same verdict.
    pub same: u64,
    /// Allowed now, denied under the proposed policy.
    pub denied: u64,
    /// Denied now, allowed under the proposed policy.
    pub allowed: u64,
    /// Not judged: no token was shown, or none that counted.
    pub without_token: u64,
    /// Not judged: their token is gone, and the next login of their actor cannot stand in for it.
    pub token_gone: u64,
    /// Not judged: no policy decides about them.
    pub need_nothing: u64,
    /// Not judged: the record does not tell all that was asked.
    pub unknown: u64,
    /// Judged, and the rules in force today say something else than was said then.
    pub differ_from_record: u64,
    /// Changes that were counted and are not told apart, because there are too many.
    pub not_listed: u64,
}

impl Replay {
    /// A replay of `state` as it would be with these rules under this name.
    #[must_use]
    pub fn new(state: &State, name: PolicyName, rules: Vec<Rule>) -> Replay {
        let version = state.policy(&name).map_or(1, |policy| policy.version() + 1);
        let proposed = state.with_policy(Policy { name, rules, version, updated: state.stamp() });
        Replay {
            current: state.clone(),
            proposed,
            changes: BTreeMap::new(),
            counts: ReplayCounts::default(),
            logins: BTreeMap::new(),
        }
    }

    /// Judges one request again.
    pub fn replay(&mut self, record: &RecordedRequest<'_>) {
        let permissions = match Requirement::from_event(record.event) {
            Requirement::Nothing => return self.counts.need_nothing += 1,
            Requirement::Unknown => return self.counts.unknown += 1,
            Requirement::All(permissions) => permissions,
        };
        let Some(accessor) = record.accessor else { return self.counts.without_token += 1 };
        let was_denied = matches!(record.event, Event::Refused { rejection, .. } if rejection.is_denial());
        let (current, proposed) = (&self.current, &self.proposed);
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

    /// What was counted so far.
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

/// The verdicts, today and under the proposal, on a request whose token is gone. The record does not tell the token's age or second
/// factor, so the login is tried with each. Those tries that explain the recorded outcome must exist, and agree.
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
