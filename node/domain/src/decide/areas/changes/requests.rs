//! The life cycle of a change request, whatever it changes.

use super::{kinds, record, rules};
use crate::areas::changes::{Change, ChangeRequest, ChangesEvent, Outcome, Prepared, RequestRef};
use crate::decide::guard::alerts;
use crate::decide::{Answer, Decided, Desk, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{Rejection, SYSTEM};
use crate::sealed::Sealed;

pub(super) fn propose(desk: &Desk<'_>, change: &Change, reason: &str, prepared: &[Prepared]) -> Decided {
    let (change, reads) = kinds::reviewed(desk, change, prepared)?;
    check_reason(reason)?;
    let entered = (0_u32..).zip(change.items().iter().zip(prepared)).filter(|(_, (item, _))| item.step.has_pending_value());
    let sealed: Vec<_> =
        entered.filter_map(|(at, (_, prepared))| Some((at, Sealed { checked: None, ..prepared.sealed.clone()? }))).collect();
    check_room(desk, !sealed.is_empty())?;
    let (id, requester) = (desk.seq(0).0, &desk.token.principal);
    let notification = alerts::approval_request(desk.state, "change", id, requester, &change.summary(), reason);
    let proposal = Box::new(ChangeRequest {
        id,
        change,
        reason: reason.to_owned(),
        requested_by: requester.clone(),
        makers: desk.makers(),
        created: desk.context.stamp,
        approved_by: Vec::new(),
        closure: None,
    });
    let proposed = record(ChangesEvent::Proposed { request: RequestRef::to(&proposal), proposal, sealed });
    Ok((std::iter::once(proposed).chain(reads).chain(notification).collect(), Answer::Written { version: id, expires: None }))
}

pub(super) fn approve(desk: &Desk<'_>, request: &ChangeRequest) -> Result<Vec<Event>, Rejection> {
    let ChangeRequest { id, requested_by, makers, created, approved_by, .. } = request;
    let (who, makers) = (&desk.token.principal, makers.as_slice());
    // No permission would help the requester, so they are not told to ask for one.
    if who != requested_by {
        kinds::permit_approval(desk, request)?;
    }
    let same_person = desk.why_not_another("a change", (requested_by, makers, *created), approved_by);
    if let Some(why) = same_person.or_else(|| kinds::why_dependent(desk, request)) {
        return Err(denied(desk, request, "approve", &why));
    }
    if approved_by.iter().any(|other| desk.state.are_one(who, other, desk.context.stamp)) {
        return Err(Rejection::Exists {
            what: "approval of change request".into(),
            name: format!("{id} by {}", desk.state.label(who)),
        });
    }
    if approved_by.len() >= limits::CHANGE_APPROVERS_MAX {
        return Err(Rejection::Limit(format!("a request can have at most {} approvals", limits::CHANGE_APPROVERS_MAX)));
    }
    kinds::check_fresh(desk.state, &request.change)?;
    let mut events = vec![record(ChangesEvent::Approved { request: RequestRef::to(request) })];
    events.extend(notify(desk, request, "approved", "").filter(|_| lacks_one_approval(desk, request)));
    events.extend(desk.one_hand((AlertKind::Governance, request.name().as_str()), (requested_by, makers), approved_by));
    Ok(events)
}

pub(super) fn reject(desk: &Desk<'_>, request: &ChangeRequest, reason: &str) -> Result<Vec<Event>, Rejection> {
    kinds::permit_approval(desk, request)?;
    check_reason(reason)?;
    let rejected = closed(request, Outcome::Rejected { reason: reason.to_owned() });
    Ok(std::iter::once(rejected).chain(notify(desk, request, "rejected", reason)).collect())
}

pub(super) fn cancel(desk: &Desk<'_>, request: &ChangeRequest) -> Result<Vec<Event>, Rejection> {
    if request.requested_by != desk.token.principal {
        return Err(denied(desk, request, "cancel", "only the requester can cancel a request; approvers can reject it"));
    }
    Ok(vec![closed(request, Outcome::Cancelled)])
}

pub(super) fn apply(desk: &Desk<'_>, request: &ChangeRequest, prepared: &[Prepared]) -> Result<Vec<Event>, Rejection> {
    check_applicable(desk, request)?;
    let (mut events, versions) = kinds::effects(desk, request, prepared)?;
    let approvers: Vec<_> = desk.state.change_approvals(request, desk.context.stamp).counting.into_iter().cloned().collect();
    let needed = kinds::needed(desk.state, &request.change);
    let is_override = approvers.len() < needed as usize;
    events.push(closed(request, Outcome::Applied { approvers, needed, versions }));
    events.extend(notify(desk, request, "applied", ""));
    if is_override {
        let name = request.name();
        let text =
            format!("{} applied {name} as root, without its approvals: {}", desk.token.principal, request.change.summary());
        events.extend(alerts::alert(desk.state, AlertKind::Governance, Severity::Critical, &name, text));
    }
    Ok(events)
}

/// All conditions of applying that can be checked without the values.
pub(super) fn check_applicable(desk: &Desk<'_>, request: &ChangeRequest) -> Result<(), Rejection> {
    kinds::permit_apply(desk, request)?;
    kinds::check_fresh(desk.state, &request.change)?;
    if rules::may_override(desk, request) {
        return Ok(());
    }
    desk.state.change_approvals(request, desk.context.stamp).require(
        desk.state,
        request.name(),
        kinds::needed(desk.state, &request.change),
    )
}

/// A request exists only for its requester, for auditors, and for those who may approve or apply it.
pub(super) fn visible<'a>(desk: &Desk<'a>, id: u64) -> Result<&'a ChangeRequest, Rejection> {
    let missing = || Rejection::not_found("change request", id);
    let request = desk.state.areas.changes.request(id).ok_or_else(missing)?;
    let environment = request.change.environment();
    let is_auditor = desk.permit_system(Capability::Audit, "").is_ok();
    if (is_auditor || request.requested_by == desk.token.principal) && !desk.asking().is_bound_elsewhere(environment) {
        return environment.map_or(Ok(()), |name| desk.state.keys.check_open(name)).map(|()| request);
    }
    match (kinds::permit_approval(desk, request), kinds::permit_apply(desk, request)) {
        (Ok(()), _) | (_, Ok(())) => Ok(request),
        (Err(sealed @ Rejection::Sealed { .. }), _) | (_, Err(sealed @ Rejection::Sealed { .. })) => Err(sealed),
        _ => Err(missing()),
    }
}

/// As `visible`, if it is still open.
pub(super) fn open<'a>(desk: &Desk<'a>, id: u64) -> Result<&'a ChangeRequest, Rejection> {
    let request = visible(desk, id)?;
    match request.closed_as(desk.context.stamp) {
        None => Ok(request),
        Some(word) => Err(Rejection::Conflict { path: request.name(), found: word.into(), expected: "open".into() }),
    }
}

pub(super) fn denied(desk: &Desk<'_>, request: &ChangeRequest, action: &str, why: &str) -> Rejection {
    Rejection::Denied {
        principal: desk.token.principal.to_string(),
        capability: action.into(),
        subject: request.name(),
        environment: request.change.environment().map_or_else(|| SYSTEM.to_owned(), ToString::to_string),
        why: why.into(),
    }
}

fn closed(request: &ChangeRequest, outcome: Outcome) -> Event {
    record(ChangesEvent::Closed { request: RequestRef::to(request), outcome })
}

fn lacks_one_approval(desk: &Desk<'_>, request: &ChangeRequest) -> bool {
    let given = desk.state.change_approvals(request, desk.context.stamp).counting.len();
    given + 1 == kinds::needed(desk.state, &request.change) as usize
}

fn notify(desk: &Desk<'_>, request: &ChangeRequest, outcome: &str, reason: &str) -> Option<Event> {
    alerts::approval_outcome(
        desk.state,
        ("change", request.id, &request.requested_by),
        outcome,
        Some(&desk.token.principal),
        reason,
    )
}

fn check_reason(reason: &str) -> Result<(), Rejection> {
    if reason.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!("a reason is at most {} bytes", limits::TEXT_BYTES_MAX)));
    }
    Ok(())
}

fn check_room(desk: &Desk<'_>, has_values: bool) -> Result<(), Rejection> {
    let (changes, who) = (&desk.state.areas.changes, &desk.token.principal);
    let logins = desk.state.areas.entities.all_logins_of(who);
    let all: Vec<_> = changes.requests().filter(|request| request.closure.is_none()).collect();
    let own: Vec<_> = all.iter().copied().filter(|request| logins.contains(&request.requested_by)).collect();
    quota::CHANGE_REQUESTS.check(all.len(), who, || own.len())?;
    let bytes = |requests: &[&ChangeRequest]| -> usize {
        requests.iter().flat_map(|request| changes.values(request.id)).map(|(_, value)| value.payload_bytes()).sum()
    };
    if has_values { quota::PENDING_BYTES.check(bytes(&all), who, || bytes(&own)) } else { Ok(()) }
}
