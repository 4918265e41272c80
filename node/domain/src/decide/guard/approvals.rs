//! Counts the approvals of promotions, change requests and emergency rotations. An approval is valid only while its principal
//! could still give it.

use crate::decide::RequestContext;
use crate::decide::two_person::next_login;
use crate::guard::Promotion;
use crate::ids::{EnvironmentName, PrincipalName, SecretPath, Stamp};
use crate::policy::Capability;
use crate::rejection::{Reason, Rejection};
use crate::rotation::Emergency;
use crate::state::State;
use crate::token::Token;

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
