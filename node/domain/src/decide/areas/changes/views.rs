//! What a caller is shown of rules and requests. The actions come from the checks that decide them, so the two cannot drift apart.

use super::{kinds, requests, rules};
use crate::areas::changes::{Change, ChangeRequest, ChangeRule, ChangeStatus, RequestStep};
use crate::decide::eligibility::{Approvers, Headcount, approving_rules, is_root_token};
use crate::decide::two_person::Assurance;
use crate::decide::{Approvals, Context, RequestContext};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::{AccessContext, Capability, Grants};
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

impl State {
    /// Whether the caller may see a request.
    #[must_use]
    pub fn may_see_change(&self, access: &AccessContext<'_>, request: &ChangeRequest) -> bool {
        self.as_caller(access, |ctx| requests::find_visible(ctx, request.id).is_ok())
    }

    /// Each action on an open request, with the refusal that the caller would get.
    #[must_use]
    pub fn change_actions(&self, access: &AccessContext<'_>, request: &ChangeRequest) -> Vec<(RequestStep, Option<Rejection>)> {
        if !request.is_open(access.now) {
            return Vec::new();
        }
        self.as_caller(access, |ctx| {
            let mut actions = vec![
                (RequestStep::Approve, requests::approve(ctx, request).err()),
                (RequestStep::Reject, requests::reject(ctx, request, "").err()),
                (RequestStep::Cancel, requests::cancel(ctx, request).err()),
                (RequestStep::Apply, requests::check_applicable(ctx, request).err()),
            ];
            if self.restricting_grant(&ctx.token.accessor).is_some() {
                for (action, refusal) in &mut actions {
                    *refusal = Some(requests::denied(ctx, request, action.word(), "use your own login, not a break-glass grant"));
                }
            }
            actions
        })
    }

    /// Whether the caller may apply a request now.
    #[must_use]
    pub fn may_apply_change(&self, access: &AccessContext<'_>, request: &ChangeRequest) -> bool {
        request.is_open(access.now) && self.as_caller(access, |ctx| requests::check_applicable(ctx, request).is_ok())
    }

    /// The state after an open request that changes policies or their holders, as if it had its approvals. `None` for other requests,
    /// if it cannot be applied, or if the caller may not know its consequences.
    #[must_use]
    pub fn after_admin_change(&self, access: &AccessContext<'_>, request: &ChangeRequest) -> Option<State> {
        let Change::Admin(change) = &request.change else { return None };
        if !request.is_open(access.now)
            || change.request.policies().is_empty()
            || !self.may_know_consequences(Some(access), change)
        {
            return None;
        }
        kinds::check_fresh(self, &request.change).ok()?;
        let (events, _) = self.as_caller(access, |ctx| kinds::effects(ctx, request, &[])).ok()?;
        self.after_events(&events, Stamp(self.stamp().0 + 1), &request.requested_by).ok()
    }

    /// The status of a request.
    #[must_use]
    pub fn change_status(&self, request: &ChangeRequest, now: Stamp) -> ChangeStatus {
        match request.closed_as(now) {
            Some(status) => status,
            None if kinds::check_fresh(self, &request.change).is_err() => ChangeStatus::Stale,
            None if self.change_approvals(request, now).valid.len() < self.change_approvals_needed(request) as usize => {
                ChangeStatus::Open
            }
            None => ChangeStatus::Approved,
        }
    }

    /// Who approved a request, and whether that is still valid.
    #[must_use]
    pub fn change_approvals<'a>(&self, request: &'a ChangeRequest, now: Stamp) -> Approvals<'a> {
        self.count_people(&request.requested_by, &request.approved_by, now, |who| kinds::could_approve(self, request, who, now))
    }

    /// The approvals that a request needs under the current rules.
    #[must_use]
    pub fn change_approvals_needed(&self, request: &ChangeRequest) -> u32 {
        kinds::required_approvals(self, &request.change)
    }

    /// Whether the caller works in the folder of a rule, or oversees it.
    #[must_use]
    pub fn may_see_change_rule(&self, access: &AccessContext<'_>, rule: &ChangeRule) -> bool {
        use Capability::{Approve, Audit, Create, Delete, Destroy, Governance, List, Metadata, Promote, Update};
        let may = |capability| self.evaluate_under(access, capability, &rule.environment, &rule.folder).is_allowed();
        [List, Create, Update, Delete, Destroy, Metadata, Promote, Approve, Governance].into_iter().any(may)
            || self.evaluate(access, Audit, None, "").is_allowed()
    }

    /// Who could still approve a request. For several requests, use [`State::approvers`].
    #[must_use]
    pub fn change_approvers(&self, request: &ChangeRequest, now: Stamp) -> Vec<PrincipalName> {
        if request.is_open(now) { self.approvers(now).of_change(request).into_iter().cloned().collect() } else { Vec::new() }
    }

    /// Whether enough different people could approve changes in the whole folder.
    #[must_use]
    pub fn has_enough_approvers(&self, rule: &ChangeRule, now: Stamp) -> bool {
        self.approvers(now).headcount(rule).is_enough()
    }

    fn as_caller<T>(&self, access: &AccessContext<'_>, check: impl FnOnce(&RequestContext<'_>) -> T) -> T {
        let context = Context { address: access.address, clock: access.clock, ..Context::at(access.now) };
        check(&RequestContext { state: self, context: &context, token: &Arc::new(access.token.clone()) })
    }
}

impl Approvers<'_> {
    /// The principals who can approve a request: at most `LISTED_APPROVERS_MAX`.
    #[must_use]
    pub fn of_change(&self, request: &ChangeRequest) -> Vec<&PrincipalName> {
        if !request.is_open(self.now) || kinds::check_fresh(self.state, &request.change).is_err() {
            return Vec::new();
        }
        let environment = request.change.environment();
        // An approver of any environment can confirm a login or provider.
        let is_relevant = |grants: &Grants| {
            environment.is_none() || approving_rules(grants).any(|rule| rule.matches_scope(Capability::Approve, environment))
        };
        self.passing(is_relevant, |ctx| requests::approve(ctx, request).is_ok(), limits::LISTED_APPROVERS_MAX)
    }

    /// Who can approve an unrelated person's changes in the whole folder, without a root token: at most `LISTED_APPROVERS_MAX`.
    #[must_use]
    pub fn of_rule(&self, rule: &ChangeRule) -> Vec<&PrincipalName> {
        let environment = Some(&rule.environment);
        let path = rules::any_path(rule);
        let is_relevant =
            |grants: &Grants| approving_rules(grants).any(|own| own.matches(Capability::Approve, environment, &path));
        let check = |ctx: &RequestContext<'_>| {
            !is_root_token(ctx)
                && ctx.state.authorize(&ctx.access(), Capability::Approve, environment, path.as_str()).is_ok()
                && ctx.state.check_approver_login(ctx.token, Assurance::Protected).is_ok()
        };
        self.passing(is_relevant, check, limits::LISTED_APPROVERS_MAX)
    }

    /// Counts the different people who can approve changes under a rule.
    #[must_use]
    pub fn headcount(&self, rule: &ChangeRule) -> Headcount {
        let approvals = rule.approvals as usize;
        let path = rules::any_path(rule);
        let (people, _) = self.state.different_people(self.of_rule(rule), approvals + 1);
        let one_writes = people.iter().any(|name| {
            self.state.could_access(name, Capability::Update, &rule.environment, [path.as_str()].as_slice(), self.now)
        });
        Headcount { people: people.len(), needed: approvals + usize::from(one_writes) }
    }
}
