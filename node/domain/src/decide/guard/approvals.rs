//! Counts the approvals of promotions, change requests and emergency rotations. An approval is valid only while its principal
//! could still give it.

use super::alerts;
use crate::decide::RequestContext;
use crate::decide::two_person::next_login;
use crate::event::Event;
use crate::guard::{AlertKind, Promotion, Severity};
use crate::ids::{EnvironmentName, PrincipalName, SecretPath, Stamp};
use crate::policy::{Capability, ROOT};
use crate::rejection::{Reason, Rejection};
use crate::rotation::Emergency;
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

/// The approvers of a promotion, change request or emergency rotation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Approvals<'a> {
    /// Principals with a valid approval.
    pub valid: Vec<&'a PrincipalName>,
    /// Principals who may no longer approve, or who are the same person as the requester or an earlier approver.
    pub lapsed: Vec<&'a PrincipalName>,
}

impl Approvals<'_> {
    /// Refuses the promotion with this id if too few are valid.
    fn require_for_promotion(self, state: &State, id: u64, needed: u32) -> Result<(), Rejection> {
        let approvals = self.valid.len() as u64;
        let Some(detail) = self.explain_shortfall(state, needed) else { return Ok(()) };
        Err(Reason::UnapprovedPromotion { id, approvals, needed: needed.into(), detail }.into())
    }

    /// Refuses the change request with this id if too few are valid.
    pub(in crate::decide) fn require_for_change(self, state: &State, id: u64, needed: u32) -> Result<(), Rejection> {
        let approvals = self.valid.len() as u64;
        let Some(detail) = self.explain_shortfall(state, needed) else { return Ok(()) };
        Err(Reason::UnapprovedChange { id, approvals, needed: needed.into(), detail }.into())
    }

    /// `None` if enough are valid. Otherwise it names those whose approvals have lapsed, if any.
    fn explain_shortfall(self, state: &State, needed: u32) -> Option<String> {
        if self.valid.len() >= needed as usize {
            return None;
        }
        let who: Vec<_> = self.lapsed.into_iter().map(|who| state.label(who)).collect();
        Some(if who.is_empty() {
            String::new()
        } else {
            format!(" ({} approved it but no longer has permission to)", who.join(", "))
        })
    }
}

impl RequestContext<'_> {
    /// Checks that a promotion has as many valid approvals as its target environment requires.
    pub(super) fn check_approved(&self, plan: &Promotion) -> Result<(), Rejection> {
        self.state.approvals(plan, self.context.stamp).require_for_promotion(
            self.state,
            plan.id,
            self.state.approvals_needed(plan),
        )
    }

    /// Returns an alert if one person may have both requested and approved `what`, or approved it twice, under different names.
    /// That is not rejected, because an administrator may have created the tokens for two people.
    pub(in crate::decide) fn same_person_alert(
        &self,
        kind: AlertKind,
        what: &str,
        requester: &PrincipalName,
        creators: &[PrincipalName],
        approved_by: &[PrincipalName],
    ) -> Option<Event> {
        let who = &self.token.principal;
        let approved_too = |other: &PrincipalName| {
            let tokens = self.state.tokens_of(other);
            let creators: Vec<_> = tokens.flat_map(|token| self.state.lineage_principals(token)).cloned().collect();
            Some(format!("{other} and {who} approved {what}, and {}", self.why_same_creator(&creators)?))
        };
        let requested_too =
            self.why_same_creator(creators).map(|why| format!("{requester} asked for {what}, {who} approved it, and {why}"));
        let text = requested_too.or_else(|| approved_by.iter().filter(|other| *other != who).find_map(approved_too))?;
        alerts::alert(
            self.state,
            kind,
            Severity::Warning,
            who.as_str(),
            format!("{text}: check that they are two different people"),
        )
    }

    /// Explains why the caller may be the same person as the holder of a token created by `creators`.
    fn why_same_creator(&self, creators: &[PrincipalName]) -> Option<String> {
        let all_names = |name: &PrincipalName| self.state.areas.entities.all_logins_of(name);
        let creators: BTreeSet<_> = creators.iter().flat_map(all_names).collect();
        let lineage = || self.state.lineage(self.token);
        let ancestors = lineage().skip(1).filter(|creator| !self.state.has_root(creator)).map(|creator| &creator.principal);
        // An orphan token has no parent. Only its attributes show that another token created it.
        let has_creators = |token: &&Token| {
            self.state.identity.token_attributes(&token.accessor).is_some_and(|attributes| !attributes.makers.is_empty())
        };
        let recorded_creators =
            lineage().filter(has_creators).map(|token| &token.created_by).filter(|creator| creator.as_str() != ROOT);
        ancestors
            .chain(recorded_creators)
            .find(|creator| creators.contains(*creator))
            .map(|creator| format!("{creator} created the tokens of both"))
    }
}

impl State {
    /// The valid and lapsed approvals of a promotion at `now`.
    #[must_use]
    pub fn approvals<'a>(&self, plan: &'a Promotion, now: Stamp) -> Approvals<'a> {
        let paths: Vec<_> = plan.items.iter().map(|item| item.to.as_str()).collect();
        self.approvals_on(&plan.to, &paths, &plan.requested_by, &plan.approved_by, now)
    }

    /// Like `approvals`, for an emergency rotation.
    #[must_use]
    pub fn approvals_of_emergency<'a>(
        &self,
        environment: &EnvironmentName,
        emergency: &'a Emergency,
        now: Stamp,
    ) -> Approvals<'a> {
        let paths: Vec<_> = emergency.paths.iter().map(SecretPath::as_str).collect();
        self.approvals_on(environment, &paths, &emergency.asked_by, &emergency.approved_by, now)
    }

    fn approvals_on<'a>(
        &self,
        environment: &EnvironmentName,
        paths: &[&str],
        requested_by: &PrincipalName,
        approved_by: &'a [PrincipalName],
        now: Stamp,
    ) -> Approvals<'a> {
        self.count_people(requested_by, approved_by, now, |who| self.could_approve(who, environment, paths, now))
    }

    /// Counts each person once and excludes the requester, whichever logins they use. Two logins may turn out to be one person
    /// only after an approval.
    pub(in crate::decide) fn count_people<'a>(
        &self,
        requested_by: &PrincipalName,
        approved_by: &'a [PrincipalName],
        now: Stamp,
        could_approve: impl Fn(&PrincipalName) -> bool,
    ) -> Approvals<'a> {
        let mut counted: Vec<&PrincipalName> = Vec::new();
        let (valid, lapsed) = approved_by.iter().partition(|who| {
            let is_another = self.approval_still_counts(who, requested_by, now)
                && !counted.iter().any(|other| self.are_one_person(other, who, now));
            let is_valid = is_another && could_approve(who);
            if is_valid {
                counted.push(*who);
            }
            is_valid
        });
        Approvals { valid, lapsed }
    }

    /// Whether a principal could use `capability` on all these paths, by its next login or by a token that it has.
    #[must_use]
    pub fn could_access(
        &self,
        who: &PrincipalName,
        capability: Capability,
        environment: &EnvironmentName,
        paths: &[&str],
        now: Stamp,
    ) -> bool {
        let by_login = next_login(&self.identity, who)
            .is_some_and(|grants| paths.iter().all(|path| self.login_could(who, grants, capability, Some(environment), path)));
        let by_token = |token: &Token| paths.iter().all(|path| self.token_could(token, capability, Some(environment), path));
        by_login || self.tokens_of(who).any(|token| self.is_active_at(token, now) && by_token(token))
    }
}
