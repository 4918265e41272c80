//! Determines which principals can approve a request.
//!
//! No approval rule is duplicated here. `Approvers::passing` runs the real approval check for each known principal: with their
//! valid tokens, and with the token that they would get by repeating their last login. So people are included while they are
//! logged out, but the members of a group or role only once they have logged in.

use super::two_person::{Assurance, Party, Purpose, logins, next_login};
use super::{Context, RequestContext};
use crate::identity::LoginSource;
use crate::ids::{ClockTime, EnvironmentName, PrincipalName, Stamp};
use crate::limits;
use crate::policy::{Capability, Grants, Rule};
use crate::state::State;
use crate::token::Token;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// What an approver of changes of access needs.
pub(super) const ADMINISTRATION: [Capability; 3] = [Capability::Approve, Capability::Identities, Capability::Policies];
const MINUTE_US: u64 = 60_000_000;
const DAY_US: u64 = 24 * 60 * MINUTE_US;

/// All potential approvers. Collecting them takes a pass over all logins and tokens, so reuse the value for several queries.
pub struct Approvers<'a> {
    pub(super) state: &'a State,
    pub(super) now: Stamp,
    /// Invariant: the candidates of one principal are adjacent.
    candidates: Vec<Candidate>,
}

/// How many different people can approve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Headcount {
    /// How many there are, up to one more than the required approvals.
    pub people: usize,
    /// The required approvals, plus one if an approver also requests changes, because they cannot approve their own.
    pub needed: usize,
}

/// One token that a principal has, or would get.
struct Candidate {
    token: Arc<Token>,
    grants: Arc<Grants>,
}

impl State {
    /// The known principals whom some rule allows to approve.
    #[must_use]
    pub fn approvers(&self, now: Stamp) -> Approvers<'_> {
        let accounts: Vec<PrincipalName> = logins(&self.identity).map(|(name, _)| name).collect();
        let profiles = self.areas.people.profiles().map(|profile| &profile.principal);
        let aliased = self.areas.entities.entries().filter_map(|entry| entry.alias()).flat_map(|alias| &alias.principals);
        let holders = self.logins.keys().chain(self.issued.keys());
        let names: BTreeSet<&PrincipalName> = accounts.iter().chain(profiles).chain(aliased).chain(holders).collect();
        Approvers::among(self, names, now, |grants| approving_rules(grants).next().is_some())
    }

    /// Whether an approval of these paths that `who` gave is still valid. Conditions were checked when it was given.
    pub(super) fn could_approve(&self, who: &PrincipalName, environment: &EnvironmentName, paths: &[&str], now: Stamp) -> bool {
        let may = |token: &Token| paths.iter().all(|path| self.token_could(token, Capability::Approve, Some(environment), path));
        self.recorded_login(who, now).is_some_and(|token| may(&token))
            || self.tokens_of(who).any(|token| self.is_active_at(token, now) && may(token) && !self.has_outlived_approval(token))
    }

    /// Up to `enough` of these names that are different people, and why others were left out.
    #[must_use]
    pub fn different_people<'a>(
        &'a self,
        mut names: Vec<&'a PrincipalName>,
        enough: usize,
    ) -> (Vec<&'a PrincipalName>, Vec<String>) {
        // Consider users before their creators. Choosing an administrator first would rule out every user whom they created,
        // although those users are distinct from each other.
        names.sort_by_cached_key(|name| Reverse(self.login_controllers(name).len()));
        let mut best = self.first_different(&names, enough);
        // One login without a known owner rules out everyone from another source, so each source gets to go first.
        let mut sources: Vec<_> = names.iter().map(|name| self.source(name)).collect();
        sources.sort();
        sources.dedup();
        for first in sources.iter().filter(|_| sources.len() > 1) {
            if best.0.len() >= enough {
                break;
            }
            let mut names = names.clone();
            names.sort_by_cached_key(|name| self.source(name) != *first);
            let found = self.first_different(&names, enough);
            if found.0.len() > best.0.len() {
                best = found;
            }
        }
        best
    }

    fn first_different<'a>(&self, names: &[&'a PrincipalName], enough: usize) -> (Vec<&'a PrincipalName>, Vec<String>) {
        let mut people = Vec::new();
        let mut reasons = Vec::new();
        for name in names.iter().copied() {
            if people.len() >= enough {
                break;
            }
            let tie_with = |other: &&'a PrincipalName| {
                Some((*other, self.tie(Purpose::Headcount, Party::named(name), Party::named(other))?))
            };
            match people.iter().find_map(tie_with) {
                Some((other, tie)) => {
                    let why = self.explain_tie(&tie, "");
                    reasons.push(format!("{} and {} count as one person, because {why}", self.label(name), self.label(other)));
                }
                None => people.push(name),
            }
        }
        (people, reasons)
    }

    /// The token that `who` would get with the groups and the second factor of their last login.
    pub(super) fn recorded_login(&self, who: &PrincipalName, now: Stamp) -> Option<Token> {
        next_login(&self.identity, who)?;
        let mfa = self.has_second_factor(who) == Some(true);
        let token = Token { mfa, created: now, created_by: who.clone(), ..self.next_login_token(who)? };
        (!self.is_disabled(&token)).then_some(token)
    }

    /// Whether a user has yet to accept an invitation, or to enrol a required second factor.
    fn awaits_enrolment(&self, who: &PrincipalName) -> bool {
        let Some(LoginSource::User(user)) = self.identity.login_source(who) else { return false };
        user.is_invited() || (user.requires_totp && user.totp.is_none())
    }
}

impl<'a> Approvers<'a> {
    /// These principals, in their order, with those of their tokens that are relevant.
    pub(super) fn among<'n>(
        state: &'a State,
        names: impl IntoIterator<Item = &'n PrincipalName>,
        now: Stamp,
        is_relevant: impl Fn(&Grants) -> bool,
    ) -> Approvers<'a> {
        let mut candidates: Vec<Candidate> = Vec::new();
        for who in names {
            let first = candidates.len();
            let login = state.recorded_login(who, now).filter(|_| !state.awaits_enrolment(who));
            let is_usable = |token: &&Token| {
                !token.is_scoped() && state.is_active_at(token, now) && state.restricting_grant(&token.accessor).is_none()
            };
            for token in login.iter().chain(state.tokens_of(who).filter(is_usable)) {
                let own = &candidates[first..];
                if own.len() >= limits::APPROVER_TRIALS_MAX || own.iter().any(|known| are_alike(state, &known.token, token)) {
                    continue;
                }
                let grants = state.grants_of(token);
                if is_relevant(&grants) {
                    candidates.push(Candidate { token: Arc::new(token.clone()), grants });
                }
            }
        }
        Approvers { state, now, candidates }
    }

    /// The principals who pass `check` at some hour and from some address. `is_relevant` only saves work.
    pub(super) fn passing(
        &self,
        is_relevant: impl Fn(&Grants) -> bool,
        check: impl Fn(&RequestContext<'_>) -> bool,
        max: usize,
    ) -> Vec<&PrincipalName> {
        let passes = |Candidate { token, grants }: &Candidate| {
            is_relevant(grants)
                && contexts(grants, self.now).iter().any(|context| check(&RequestContext { state: self.state, context, token }))
        };
        let by_principal = self.candidates.chunk_by(|one, other| one.token.principal == other.token.principal);
        by_principal.filter(|own| own.iter().any(passes)).map(|own| &own[0].token.principal).take(max).collect()
    }

    /// Who can approve future promotions and emergency rotations of a path. Tokens that expire are left out.
    #[must_use]
    pub fn of_path(&self, environment: &EnvironmentName, path: &str) -> Vec<&PrincipalName> {
        let check = |ctx: &RequestContext<'_>| {
            ctx.token.expires.is_none()
                && ctx.state.check_approver_login(ctx.token, Assurance::Basic).is_ok()
                && ctx.state.authorize(&ctx.access(), Capability::Approve, Some(environment), path).is_ok()
        };
        self.passing(|grants| grants.estimate_in(environment).has(Capability::Approve), check, usize::MAX)
    }

    /// Who can approve any future change of access, without a root token or one that expires.
    #[must_use]
    pub fn of_administration(&self) -> Vec<&PrincipalName> {
        let check = |ctx: &RequestContext<'_>| {
            ctx.token.expires.is_none()
                && !is_root_token(ctx)
                && ctx.state.check_approver_login(ctx.token, Assurance::Basic).is_ok()
                && ADMINISTRATION.iter().all(|capability| ctx.permit_system(*capability, "").is_ok())
        };
        self.passing(|_| true, check, limits::LISTED_APPROVERS_MAX)
    }
}

impl Headcount {
    /// Whether every request can get its approvals.
    #[must_use]
    pub fn is_enough(self) -> bool {
        self.people >= self.needed
    }
}

pub(super) fn approving_rules(grants: &Grants) -> impl Iterator<Item = &Rule> {
    grants.estimate().filter(|rule| !rule.deny && rule.capabilities.has(Capability::Approve))
}

/// Whether the caller has a root token that is not from a login. Teams are meant to revoke those, so they are not relied on for
/// approvals.
pub(super) fn is_root_token(ctx: &RequestContext<'_>) -> bool {
    ctx.holds_root() && !ctx.token.login.is_auth_method()
}

/// Whether trying `other` would add nothing to trying `one`.
fn are_alike(state: &State, one: &Token, other: &Token) -> bool {
    (&one.policies, &one.roles, &one.created_by, one.mfa) == (&other.policies, &other.roles, &other.created_by, other.mfa)
        && (&one.terms.environments, one.terms.parent) == (&other.terms.environments, other.terms.parent)
        && one.login.is_auth_method() == other.login.is_auth_method()
        && (one.expires.is_none() || other.expires.is_some())
        && state.provider_changes_behind(one) == state.provider_changes_behind(other)
}

/// The request contexts to try, with addresses and times chosen to satisfy the conditions of the rules. Without conditions there
/// is only one.
fn contexts(grants: &Grants, now: Stamp) -> Vec<Context> {
    // An unknown address would match every deny rule for a network.
    let mut addresses = BTreeSet::from([IpAddr::V4(Ipv4Addr::UNSPECIFIED)]);
    let mut clocks = BTreeSet::new();
    for rule in grants.estimate().filter(|rule| ADMINISTRATION.iter().any(|capability| rule.capabilities.has(*capability))) {
        addresses.extend(rule.conditions.addresses.first().filter(|_| !rule.deny).map(|network| network.network()));
        if let Some(hours) = rule.conditions.hours {
            let minute = u64::from(if rule.deny { hours.to_minute } else { hours.from_minute });
            let mut week = (0..7_u64).map(|day| ClockTime(day * DAY_US + minute * MINUTE_US));
            clocks.extend(week.find(|clock| hours.contains(*clock) != rule.deny));
        }
    }
    let mut all = Vec::new();
    for clock in std::iter::once(now.as_clock_time()).chain(clocks).take(limits::APPROVER_TRIALS_MAX) {
        let tried = addresses.iter().take(limits::APPROVER_TRIALS_MAX);
        all.extend(tried.map(|address| Context { address: Some(*address), clock, ..Context::at(now) }));
    }
    all
}
