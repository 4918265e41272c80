//! The life cycle of a change request, whatever it changes.

use super::{auto_apply, kinds, rules, to_event};
use crate::areas::changes::{Change, ChangeRequest, ChangesEvent, Outcome, PreparedItem, RequestRef};
use crate::decide::guard::alerts;
use crate::decide::two_person::{ApprovalKind, ApprovalRequest};
use crate::decide::{CommandReply, DecideResult, RequestContext, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection, RejectionKind, SYSTEM};
use crate::sealed::Sealed;

pub(super) fn propose(ctx: &RequestContext<'_>, change: &Change, reason: &str, prepared: &[PreparedItem]) -> DecideResult {
    let (change, reads) = kinds::prepare_review(ctx, change, prepared)?;
    check_reason(reason)?;
    let entered = (0_u32..).zip(change.items().iter().zip(prepared)).filter(|(_, (item, _))| item.step.has_pending_value());
    let sealed: Vec<_> = entered
        .filter_map(|(index, (_, prepared))| Some((index, Sealed { checked: None, ..prepared.sealed.clone()? })))
        .collect();
    check_quota(ctx, !sealed.is_empty())?;
    let id = ctx.seq(0).0;
    let requester = &ctx.token.principal;
    let notification = alerts::approval_request(ctx.state, "change", id, requester, &change.summary(), reason);
    let proposal = Box::new(ChangeRequest {
        id,
        change,
        reason: reason.to_owned(),
        requested_by: requester.clone(),
        makers: ctx.state.recorded_creators(ctx.token),
        created: ctx.context.stamp,
        approved_by: Vec::new(),
        closure: None,
    });
    let auto_apply = auto_apply::record(ctx, &proposal);
    let proposed = to_event(ChangesEvent::Proposed { request: RequestRef::to(&proposal), proposal, sealed });
    Ok((
        std::iter::once(proposed).chain(auto_apply).chain(reads).chain(notification).collect(),
        CommandReply::Written { version: id, expires: None },
    ))
}

pub(super) fn approve(ctx: &RequestContext<'_>, request: &ChangeRequest) -> Result<Vec<Event>, Rejection> {
    let ChangeRequest { id, requested_by, makers: creators, created, approved_by, .. } = request;
    let who = &ctx.token.principal;
    let creators = creators.as_slice();
    // No permission lets requesters approve their own request, so their error must not suggest one.
    if who != requested_by {
        kinds::permit_approval(ctx, request)?;
    }
    let approval =
        ApprovalRequest { kind: ApprovalKind::Change(request), requested_by, creators, created: *created, approved_by };
    ctx.check_approval(&approval).map_err(|refusal| denied(ctx, request, "approve", &refusal.to_string()))?;
    if approved_by.iter().any(|other| ctx.state.are_one_person(who, other, ctx.context.stamp)) {
        return Err(Rejection::Exists {
            what: "approval of change request".into(),
            name: format!("{id} by {}", ctx.state.label(who)),
        });
    }
    if approved_by.len() >= limits::CHANGE_APPROVERS_MAX {
        return Err(Rejection::Limit(format!("a request can have at most {} approvals", limits::CHANGE_APPROVERS_MAX)));
    }
    kinds::check_fresh(ctx.state, &request.change)?;
    let mut events = vec![to_event(ChangesEvent::Approved { request: RequestRef::to(request) })];
    events.extend(notify(ctx, request, "approved", "").filter(|_| lacks_one_approval(ctx, request)));
    Ok(events)
}

pub(super) fn reject(ctx: &RequestContext<'_>, request: &ChangeRequest, reason: &str) -> Result<Vec<Event>, Rejection> {
    kinds::permit_approval(ctx, request)?;
    check_reason(reason)?;
    let rejected = closed_event(request, Outcome::Rejected { reason: reason.to_owned() });
    Ok(std::iter::once(rejected).chain(notify(ctx, request, "rejected", reason)).collect())
}

pub(super) fn cancel(ctx: &RequestContext<'_>, request: &ChangeRequest) -> Result<Vec<Event>, Rejection> {
    if request.requested_by != ctx.token.principal {
        return Err(denied(ctx, request, "cancel", "only the requester can cancel a request; approvers can reject it"));
    }
    Ok(vec![closed_event(request, Outcome::Cancelled)])
}

pub(super) fn apply(
    ctx: &RequestContext<'_>,
    request: &ChangeRequest,
    prepared: &[PreparedItem],
) -> Result<Vec<Event>, Rejection> {
    check_applicable(ctx, request)?;
    let (mut events, versions) = kinds::effects(ctx, request, prepared)?;
    let approvers: Vec<_> = ctx.state.change_approvals(request, ctx.context.stamp).valid.into_iter().cloned().collect();
    let needed = kinds::required_approvals(ctx.state, &request.change);
    let is_override = approvers.len() < needed as usize;
    events.push(closed_event(request, Outcome::Applied { approvers, needed, versions }));
    events.extend(notify(ctx, request, "applied", ""));
    if is_override {
        let name = request.name();
        let text = format!("{} applied {name} as root, without its approvals: {}", ctx.token.principal, request.change.summary());
        events.extend(alerts::alert(ctx.state, AlertKind::Governance, Severity::Critical, &name, text));
    }
    Ok(events)
}

/// All conditions of applying that can be checked without the values.
pub(super) fn check_applicable(ctx: &RequestContext<'_>, request: &ChangeRequest) -> Result<(), Rejection> {
    kinds::permit_apply(ctx, request)?;
    kinds::check_fresh(ctx.state, &request.change)?;
    if rules::may_override(ctx, request) {
        return Ok(());
    }
    ctx.state.change_approvals(request, ctx.context.stamp).require_for_change(
        ctx.state,
        request.id,
        kinds::required_approvals(ctx.state, &request.change),
    )
}

/// Looks up a request. It is visible only to its requester, to auditors, and to those who may approve or apply it.
pub(super) fn find_visible<'a>(ctx: &RequestContext<'a>, id: u64) -> Result<&'a ChangeRequest, Rejection> {
    let stored = ctx.state.areas.changes.request(id).ok_or_else(|| Rejection::missing(ObjectKind::ChangeRequest, id));
    let visible = stored.and_then(|request| check_visible(ctx, request));
    visible.map_err(|rejection| ctx.explain_hidden_request(format!("change request {id}"), rejection))
}

/// Returns the request if the caller may see it. It need not be in the state.
pub(super) fn check_visible<'r>(ctx: &RequestContext<'_>, request: &'r ChangeRequest) -> Result<&'r ChangeRequest, Rejection> {
    let missing = || Rejection::missing(ObjectKind::ChangeRequest, request.id);
    let environment = request.change.environment();
    let is_auditor = ctx.permit_system(Capability::Audit, "").is_ok();
    if (is_auditor || request.requested_by == ctx.token.principal) && !ctx.access().is_out_of_scope(environment) {
        return environment.map_or(Ok(()), |name| ctx.state.keys.check_unsealed(name)).map(|()| request);
    }
    // Permissions in an environment do not extend to a deleted one of the same name.
    if environment.and_then(|name| ctx.state.environment(name).ok()).is_some_and(|env| env.metadata.created > request.created) {
        return Err(missing());
    }
    match (kinds::permit_approval(ctx, request), kinds::permit_apply(ctx, request)) {
        (Ok(()), _) | (_, Ok(())) => Ok(request),
        (Err(sealed), _) | (_, Err(sealed)) if sealed.kind() == RejectionKind::Sealed => Err(sealed),
        _ => Err(missing()),
    }
}

/// Like `find_visible`, but fails if the request is closed.
pub(super) fn find_open<'a>(ctx: &RequestContext<'a>, id: u64) -> Result<&'a ChangeRequest, Rejection> {
    let request = find_visible(ctx, id)?;
    match request.closed_as(ctx.context.stamp) {
        None => Ok(request),
        Some(status) => Err(Rejection::Conflict { path: request.name(), found: status.word().into(), expected: "open".into() }),
    }
}

pub(super) fn denied(ctx: &RequestContext<'_>, request: &ChangeRequest, action: &str, why: &str) -> Rejection {
    Rejection::Denied {
        principal: ctx.token.principal.to_string(),
        capability: action.into(),
        subject: request.name(),
        environment: request.change.environment().map_or_else(|| SYSTEM.to_owned(), ToString::to_string),
        why: why.into(),
    }
}

fn closed_event(request: &ChangeRequest, outcome: Outcome) -> Event {
    to_event(ChangesEvent::Closed { request: RequestRef::to(request), outcome })
}

fn lacks_one_approval(ctx: &RequestContext<'_>, request: &ChangeRequest) -> bool {
    let given = ctx.state.change_approvals(request, ctx.context.stamp).valid.len();
    given + 1 == kinds::required_approvals(ctx.state, &request.change) as usize
}

fn notify(ctx: &RequestContext<'_>, request: &ChangeRequest, outcome: &str, reason: &str) -> Option<Event> {
    alerts::approval_outcome(ctx.state, "change", request.id, &request.requested_by, outcome, Some(&ctx.token.principal), reason)
}

fn check_reason(reason: &str) -> Result<(), Rejection> {
    if reason.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!("a reason is at most {} bytes", limits::TEXT_BYTES_MAX)));
    }
    Ok(())
}

fn check_quota(ctx: &RequestContext<'_>, has_values: bool) -> Result<(), Rejection> {
    let changes = &ctx.state.areas.changes;
    let who = &ctx.token.principal;
    let logins = ctx.state.areas.entities.all_logins_of(who);
    let all: Vec<_> = changes.requests().filter(|request| request.closure.is_none()).collect();
    let own: Vec<_> = all.iter().copied().filter(|request| logins.contains(&request.requested_by)).collect();
    quota::CHANGE_REQUESTS.check(all.len(), who, || own.len())?;
    let bytes = |requests: &[&ChangeRequest]| -> usize {
        requests.iter().flat_map(|request| changes.values(request.id)).map(|(_, value)| value.payload_bytes()).sum()
    };
    if has_values { quota::PENDING_BYTES.check(bytes(&all), who, || bytes(&own)) } else { Ok(()) }
}
