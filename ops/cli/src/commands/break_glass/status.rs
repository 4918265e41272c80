//! Formats a break-glass request: its state, its details, and the suggested next commands.

use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    commands::audit::access::rule_json,
    exit::{ErrorContext, Failure},
    output::{
        display_names,
        mask::{sanitize, sanitize_lines},
        time,
    },
    settings::Session,
};

type Request = v1::BreakGlassRequest;

pub(super) async fn fetch(client: &Client, id: u64) -> Result<Request, Failure> {
    client.break_glass().get(v1::GetBreakGlassRequest { id }).await.context(|| format!("show the request {id}"))
}

pub(super) fn allows(request: &Request, action: v1::BreakGlassStep) -> bool {
    request.allowed_actions.iter().any(|allowed| allowed == action.as_str())
}

/// Reports a request that the command has changed.
pub(super) fn print_change(session: &Session, request: &Request) -> Result<(), Failure> {
    session.out.done(&to_json(request), &with_next_steps(request))
}

/// The state in a few words, for tables.
pub(super) fn state(request: &Request) -> String {
    let state = match request.state() {
        Some(v1::BreakGlassState::Pending) => format!("pending ({} of {})", approved_by(request).len(), request.approvals_needed),
        Some(v1::BreakGlassState::Active) if request.ends_at_ms > 0 => {
            format!("active (ends {})", time::relative(request.ends_at_ms))
        }
        Some(v1::BreakGlassState::Ended) if request.review_overdue => "ended, review overdue".to_owned(),
        Some(v1::BreakGlassState::Ended) if request.review_due_at_ms > 0 => "ended, review due".to_owned(),
        _ => request.state.clone(),
    };
    if request.open_exposures > 0 { format!("{state}, {} exposed", request.open_exposures) } else { state }
}

fn approved_by(request: &Request) -> Vec<&str> {
    request.approvals.iter().filter(|approval| approval.valid).map(|approval| approval.approver.as_str()).collect()
}

/// Summarizes the request's status. The text changes only when the request does.
pub(super) fn summary(request: &Request) -> String {
    let name = format!("{} {}", if request.kind() == Some(v1::BreakGlassKind::Drill) { "drill" } else { "request" }, request.id);
    let approved = approved_by(request);
    let names = &request.display_names;
    let approvers = display_names::list(names, &approved);
    let by = if request.closed_by.is_empty() {
        String::new()
    } else {
        format!(" by {}", display_names::lookup(names, &request.closed_by))
    };
    let why = if request.close_reason.is_empty() { String::new() } else { format!(": {}", request.close_reason) };
    sanitize(&match request.state() {
        Some(v1::BreakGlassState::Pending) => {
            let others: Vec<&str> =
                request.approvers.iter().map(String::as_str).filter(|approver| !approved.contains(approver)).collect();
            let so_far = if approved.is_empty() { String::new() } else { format!(" ({approvers})") };
            format!(
                "{name} has {} of {} approvals{so_far}; waiting for {}",
                approved.len(),
                request.approvals_needed,
                display_names::list(names, others)
            )
        }
        Some(v1::BreakGlassState::Approved) => {
            format!("{name} is approved by {approvers}; {} can activate it", display_names::lookup(names, &request.requester))
        }
        Some(v1::BreakGlassState::Active) if request.ends_at_ms == 0 => format!("{name} is active and does not expire"),
        Some(v1::BreakGlassState::Active) => format!("{name} is active until {}", time::local(request.ends_at_ms)),
        Some(v1::BreakGlassState::Ended) if request.kind() == Some(v1::BreakGlassKind::Drill) => {
            let last = request.approvals.iter().map(|approval| approval.approved_at_ms).max().unwrap_or_default();
            let took = time::span(last.saturating_sub(request.requested_at_ms));
            format!("{name} is complete: {approvers} approved within {took}. Nothing was granted")
        }
        Some(v1::BreakGlassState::Ended) if by.is_empty() => format!("{name} has ended{why}"),
        Some(v1::BreakGlassState::Reviewed) => {
            format!("{name} was reviewed by {}", display_names::lookup(names, &request.reviewed_by))
        }
        Some(v1::BreakGlassState::Expired) => format!("{name} has expired{why}"),
        _ => format!("{name} was {}{by}{why}", request.state),
    })
}

/// Returns the summary, followed by the suggested next commands.
pub(super) fn with_next_steps(request: &Request) -> String {
    sanitize_lines(&format!("{}{}", summary(request), steps_text(&next_steps(request))))
}

/// Formats each step as a description, with its command on a separate line for copying.
pub(super) fn steps_text(steps: &[(String, String)]) -> String {
    steps.iter().flat_map(|(what, command)| ["\n\n", what.as_str(), ":\n  ", command.as_str()]).collect()
}

fn next_steps(request: &Request) -> Vec<(String, String)> {
    let id = request.id;
    let deadline = time::relative(request.expires_at_ms);
    let step = |what: &str, verb: &str, flags: &str| (what.to_owned(), format!("holdfast break-glass {verb} {id}{flags}"));
    let is_pending = request.state() == Some(v1::BreakGlassState::Pending);
    let is_own = allows(request, v1::BreakGlassStep::Withdraw);
    let has_report = request.activated_at_ms > 0 && request.kind() != Some(v1::BreakGlassKind::Drill);
    let report = match (request.state(), request.open_exposures) {
        (Some(v1::BreakGlassState::Active), _) => "See what was done so far".to_owned(),
        (_, 0) => "Read the report".to_owned(),
        (_, count) => format!("Read the report; {count} of the versions that were read are not replaced yet"),
    };
    let reviewer =
        if allows(request, v1::BreakGlassStep::Review) { "Sign off the review" } else { "A reviewer signs it off with" };
    let review = format!("{reviewer} (due {})", time::relative(request.review_due_at_ms));
    [
        (is_pending && is_own, step(&format!("Send this to the approvers (it expires {deadline})"), "approve", "")),
        (is_pending && is_own, step("Wait for them and start", "activate", " --wait")),
        (allows(request, v1::BreakGlassStep::Approve), step(&format!("Approve it (it expires {deadline})"), "approve", "")),
        (allows(request, v1::BreakGlassStep::Approve), step("Or reject it", "reject", " --reason '…'")),
        (
            allows(request, v1::BreakGlassStep::Activate),
            step(&format!("Start it (the approval expires {deadline})"), "activate", ""),
        ),
        (allows(request, v1::BreakGlassStep::End), step("End it early", "end", "")),
        (has_report, step(&report, "report", "")),
        (has_report && request.state() == Some(v1::BreakGlassState::Ended), step(&review, "review", " --comment '…'")),
    ]
    .into_iter()
    .filter_map(|(applies, step)| applies.then_some(step))
    .collect()
}

/// Returns the request's details as labelled values. `format_time` determines the time zone. Steps that have not happened are
/// empty.
pub(super) fn details(request: &Request, format_time: fn(u64) -> String) -> Vec<(&'static str, String)> {
    let timestamp = |stamp_ms: u64| if stamp_ms == 0 { String::new() } else { format_time(stamp_ms) };
    let names = &request.display_names;
    let by = |stamp_ms: u64, who: &str| {
        if who.is_empty() {
            timestamp(stamp_ms)
        } else {
            format!("{} by {}", timestamp(stamp_ms), display_names::lookup(names, who))
        }
    };
    let is_open = matches!(request.state(), Some(v1::BreakGlassState::Pending | v1::BreakGlassState::Approved));
    let mut rows = vec![
        ("request", request.id.to_string()),
        ("kind", request.kind.clone()),
        ("state", state(request)),
        ("requester", display_names::lookup(names, &request.requester)),
        ("reason", request.reason.clone()),
        ("profile", request.profile.clone()),
        ("policies", request.policies.join(", ")),
        ("may also", extra_permissions(request.allow_permission_changes, request.allow_lasting_credentials)),
        ("duration", if request.ttl_ms == 0 { String::new() } else { time::span(request.ttl_ms) }),
        ("requested", timestamp(request.requested_at_ms)),
        ("expires", if is_open { timestamp(request.expires_at_ms) } else { String::new() }),
        ("approvers", display_names::list(names, &request.approvers)),
    ];
    rows.extend(request.rules.iter().map(|rule| ("rule", rule.text.clone())));
    rows.extend(request.approvals.iter().map(|approval| {
        let remarks = [
            (approval.mfa, "second factor"),
            (!approval.signature.is_empty(), "signed"),
            (!approval.valid, "no longer valid"),
            (!approval.comment.is_empty(), approval.comment.as_str()),
        ];
        let remarks: String = remarks.into_iter().filter(|(applies, _)| *applies).flat_map(|(_, text)| ["; ", text]).collect();
        ("approved", by(approval.approved_at_ms, &approval.approver) + &remarks)
    }));
    rows.extend([
        ("activated", timestamp(request.activated_at_ms)),
        (
            "ends",
            if request.state() == Some(v1::BreakGlassState::Active) { timestamp(request.ends_at_ms) } else { String::new() },
        ),
        ("closed", by(request.closed_at_ms, &request.closed_by)),
        ("closed because", request.close_reason.clone()),
        ("cleaned up", timestamp(request.cleaned_up_at_ms)),
        ("reviewers", if request.review_due_at_ms > 0 { display_names::list(names, &request.reviewers) } else { String::new() }),
        ("review due", timestamp(request.review_due_at_ms)),
        ("reviewed", by(request.reviewed_at_ms, &request.reviewed_by)),
        ("review notes", request.review_notes.clone()),
    ]);
    rows
}

/// Lists the normally forbidden actions that a grant may perform.
pub(super) fn extra_permissions(permission_changes: bool, lasting_credentials: bool) -> String {
    let all = [(permission_changes, "change permissions"), (lasting_credentials, "create credentials that outlive the grant")];
    all.into_iter().filter_map(|(is_allowed, what)| is_allowed.then_some(what)).collect::<Vec<_>>().join(", ")
}

pub(super) fn to_json(request: &Request) -> Value {
    let approval = |approval: &v1::BreakGlassApproval| {
        json!({
            "approver": approval.approver,
            "approved": time::utc(approval.approved_at_ms),
            "comment": approval.comment,
            "mfa": approval.mfa,
            "valid": approval.valid,
            "signature": approval.signature,
            "signed_text": approval.signed_text,
            "ssh_key": approval.ssh_key,
        })
    };
    let document = json!({
        "id": request.id,
        "kind": request.kind,
        "state": request.state,
        "profile": request.profile,
        "requester": request.requester,
        "reason": request.reason,
        "policies": request.policies,
        "rules": Vec::from_iter(request.rules.iter().map(rule_json)),
        "allow_permission_changes": request.allow_permission_changes,
        "allow_lasting_credentials": request.allow_lasting_credentials,
        "require_mfa": request.require_mfa,
        "require_signature": request.require_signature,
        "ttl_ms": request.ttl_ms,
        "requested": time::utc(request.requested_at_ms),
        "expires": time::utc(request.expires_at_ms),
        "approvers": request.approvers,
        "approvals_needed": request.approvals_needed,
        "approvals": request.approvals.iter().map(approval).collect::<Vec<_>>(),
        "activated": time::utc(request.activated_at_ms),
        "ends": time::utc(request.ends_at_ms),
        "accessor": request.accessor,
        "closed": time::utc(request.closed_at_ms),
        "closed_by": request.closed_by,
        "close_reason": request.close_reason,
        "cleaned_up": time::utc(request.cleaned_up_at_ms),
        "open_exposures": request.open_exposures,
        "reviewers": request.reviewers,
        "review_due": time::utc(request.review_due_at_ms),
        "review_overdue": request.review_overdue,
        "reviewed": time::utc(request.reviewed_at_ms),
        "reviewed_by": request.reviewed_by,
        "review_notes": request.review_notes,
        "allowed_actions": request.allowed_actions,
    });
    display_names::with_names(document, &request.display_names)
}
