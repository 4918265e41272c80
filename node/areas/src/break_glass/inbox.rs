//! The gRPC service `Approvals`: one inbox for break-glass, change requests, promotions and emergency rotations.

use super::outcomes;
use super::service::break_glass;
use super::views::strings;
use crate::access::rules;
use node_domain::areas::break_glass::{BreakGlassCommand, Incident, NextStep, RequestKind, Status};
use node_domain::areas::changes::{Change, ChangeStatus, RequestStep};
use node_domain::guard::GuardCommand;
use node_domain::operation::Operation;
use node_domain::policy::AccessContext;
use node_domain::quantity;
use node_domain::rotation::RotationCommand;
use node_domain::{Command, State};
use node_services::api::people;
use node_services::request::{Call, Reply, ServiceContext, served};
use proto::v1;
use proto_time::duration;
use std::sync::Arc;

/// Maximum rules shown per item. The request itself lists all.
const GRANTS_MAX: usize = 20;

pub(super) struct ApprovalsService(pub(super) Arc<ServiceContext>);

served! { approvals_server::Approvals for ApprovalsService }

impl ApprovalsService {
    async fn list(&self, call: Call<v1::ListApprovalsRequest>) -> Reply<v1::ListApprovalsResponse> {
        let (caller, message) = self.0.receive(call, Operation::ApprovalList);
        let committed = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::ListApprovals))).await?;
        let state = &committed.view.state;
        let access = caller.access(&committed.view, caller.token_for_reply(&committed.view)?);
        // Dry-run the approval command, so that the inbox always agrees with the domain about who can approve.
        let would_succeed = |command: Command| self.0.predict_rejection(&caller, &command).is_none();
        let incidents = state.areas().break_glass.incidents().filter(|incident| state.may_see_incident(&access, incident));
        let mut items: Vec<_> = incidents.filter_map(|incident| incident_item(state, &access, incident)).collect();
        items.extend(promotions(state, &access, &would_succeed));
        items.extend(changes(state, &access));
        items.extend(emergency_rotations(state, &access, &would_succeed));
        items.retain(|item| item.actionable || !message.actionable_only);
        items.sort_by_key(|item| item.id);
        let outcomes = outcomes::for_caller(state, &access);
        let names = items.iter().flat_map(|item| item.approved_by.iter().chain([&item.requester]));
        let display_names = people::display_names(state, names.chain(outcomes.iter().map(|outcome| &outcome.closed_by)));
        Ok(v1::ListApprovalsResponse { items, display_names, outcomes, index: committed.index })
    }
}

fn incident_item(state: &State, access: &AccessContext<'_>, incident: &Incident) -> Option<v1::ApprovalItem> {
    let request = &incident.request;
    let now = access.now;
    let (kind, step, deadline) = match state.break_glass_status(incident, now) {
        Status::Pending => (v1::ApprovalKind::BreakGlass, NextStep::Approve, incident.expires()),
        Status::Active | Status::Ended => {
            (v1::ApprovalKind::BreakGlassReview, NextStep::Review, state.break_glass_review_due(incident, now)?)
        }
        _ => return None,
    };
    let summary = match request.kind {
        RequestKind::Access => {
            format!("emergency access with profile {} for {}", request.profile.name, duration::rounded(request.ttl_ms))
        }
        RequestKind::Drill => format!("drill of profile {}", request.profile.name),
        RequestKind::Root => "a root token from `operator root`".to_owned(),
    };
    let mut grants: Vec<String> = rules::for_request(state, request).into_iter().map(|rule| rule.text).collect();
    if grants.len() > GRANTS_MAX {
        let omitted = grants.split_off(GRANTS_MAX).len();
        grants.push(format!("and {omitted} more: see `holdfast break-glass get {}`", request.id));
    }
    Some(v1::ApprovalItem {
        kind: kind.to_string(),
        id: request.id,
        environment: String::new(),
        requester: request.requester.to_string(),
        summary,
        reason: request.reason.clone(),
        requested_at_ms: request.requested.as_ms(),
        expires_at_ms: deadline.as_ms(),
        approved_by: strings(&state.valid_approvals(incident, now)),
        approvals_needed: request.profile.approvals,
        actionable: state.break_glass_actions(access, incident).contains(&step),
        command: format!("holdfast break-glass {} {}", step.word(), request.id),
        grants,
    })
}

fn promotions(state: &State, access: &AccessContext<'_>, would_succeed: &dyn Fn(Command) -> bool) -> Vec<v1::ApprovalItem> {
    let open = state.guard().promotions.plans().filter(|plan| plan.is_open(access.now) && state.may_see_promotion(access, plan));
    let items = open.map(|plan| v1::ApprovalItem {
        kind: v1::ApprovalKind::Promotion.to_string(),
        id: plan.id,
        environment: plan.to.to_string(),
        requester: plan.requested_by.to_string(),
        summary: format!("promote {} from {} to {}", count_secrets(plan.items.len()), plan.from, plan.to),
        reason: String::new(),
        requested_at_ms: plan.created.as_ms(),
        expires_at_ms: plan.expires().as_ms(),
        approved_by: strings(&state.approvals(plan, access.now).valid),
        approvals_needed: state.approvals_needed(plan),
        actionable: would_succeed(Command::Guard(Box::new(GuardCommand::ApprovePromotion { id: plan.id }))),
        command: format!("holdfast promote approve {}", plan.id),
        grants: Vec::new(),
    });
    items.filter(|item| item.approved_by.len() < item.approvals_needed as usize).collect()
}

/// Lists open change requests. An approved request stays in the inbox until it is applied.
fn changes(state: &State, access: &AccessContext<'_>) -> Vec<v1::ApprovalItem> {
    let open =
        state.areas().changes.requests().filter(|request| request.is_open(access.now) && state.may_see_change(access, request));
    let items = open.filter_map(|request| {
        let step = match state.change_status(request, access.now) {
            ChangeStatus::Open => RequestStep::Approve,
            ChangeStatus::Approved => RequestStep::Apply,
            _ => return None,
        };
        Some(v1::ApprovalItem {
            kind: v1::ApprovalKind::Change.to_string(),
            id: request.id,
            environment: request.change.environment().map(ToString::to_string).unwrap_or_default(),
            requester: request.requested_by.to_string(),
            summary: state.label_text(&request.change.summary()),
            reason: request.reason.clone(),
            requested_at_ms: request.created.as_ms(),
            expires_at_ms: request.expires().as_ms(),
            approved_by: strings(&state.change_approvals(request, access.now).valid),
            approvals_needed: state.change_approvals_needed(request),
            actionable: state.change_actions(access, request).contains(&(step, None)),
            command: format!("holdfast change {} {}", step.word(), request.id),
            grants: if let Change::Admin(change) = &request.change {
                state.admin_consequences_for(Some(access), change)
            } else {
                Vec::new()
            },
        })
    });
    items.collect()
}

fn emergency_rotations(
    state: &State,
    access: &AccessContext<'_>,
    would_succeed: &dyn Fn(Command) -> bool,
) -> Vec<v1::ApprovalItem> {
    let mut items = Vec::new();
    for (environment, env) in state.rotation().environments() {
        for emergency in env.emergencies.values().filter(|emergency| state.may_see_emergency(access, environment, emergency)) {
            let approve = RotationCommand::Approve { environment: environment.clone(), emergency: emergency.id };
            items.push(v1::ApprovalItem {
                kind: v1::ApprovalKind::EmergencyRotation.to_string(),
                id: emergency.id,
                environment: environment.to_string(),
                requester: emergency.asked_by.to_string(),
                summary: format!("rotate {} in {environment} without a grace period", count_secrets(emergency.paths.len())),
                reason: emergency.reason.clone(),
                requested_at_ms: emergency.asked.as_ms(),
                expires_at_ms: emergency.expires().as_ms(),
                approved_by: strings(&state.approvals_of_emergency(environment, emergency, access.now).valid),
                approvals_needed: env.approvals,
                actionable: would_succeed(Command::Rotation(Box::new(approve))),
                command: format!("holdfast rotate approve {} -e {environment}", emergency.id),
                grants: Vec::new(),
            });
        }
    }
    items
}

fn count_secrets(count: usize) -> String {
    quantity::count(count, "secret", "secrets")
}
