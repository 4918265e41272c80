//! Formats change requests and rules as tables and JSON.

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    commands::approvals::{changed_fields, progress},
    documents::node::{Kind, Node},
    exit::Failure,
    output::{display_names, mask::sanitize, table, time},
    settings::Session,
    value::Plain,
};

pub(super) fn request(session: &Session, request: &v1::ChangeRequest) -> Result<(), Failure> {
    request.items.iter().flat_map(|item| &item.warning).for_each(|warning| session.out.warn(warning));
    session.out.show(&to_full_json(request), |out| {
        write_request(out, request)?;
        if request.can_reveal {
            writeln!(out, "\n`holdfast change get {} --reveal` shows the values, and is recorded as a read.", request.id)?;
        }
        write_next_step(out, request)
    })
}

pub(super) fn request_with_values(
    session: &Session,
    request: &v1::ChangeRequest,
    items: Vec<v1::RevealedItem>,
) -> Result<(), Failure> {
    request.items.iter().flat_map(|item| &item.warning).for_each(|warning| session.out.warn(warning));
    let plain =
        |item: v1::RevealedItem| (item.path, item.current.map(|value| Plain::from(Some(value))), Plain::from(item.proposed));
    let values: Vec<_> = items.into_iter().map(plain).collect();
    let nodes = values.iter().map(|(path, current, proposed)| {
        let current = current.as_ref().map_or_else(|| Node::from(Kind::Null), Plain::to_node);
        Node::from(&json!({ "path": path })).with("current", current).with("proposed", proposed.to_node())
    });
    let body = Node::from(&to_full_json(request)).with("values", Node::from(Kind::List(nodes.collect())));
    session.out.show_values(body, |out| {
        write_request(out, request)?;
        for (path, current, proposed) in &values {
            writeln!(out, "\n{}", sanitize(path))?;
            if let Some(current) = current {
                writeln!(out, "  current   {}", sanitize(&current.display_text()))?;
            }
            writeln!(out, "  proposed  {}", sanitize(&proposed.display_text()))?;
        }
        write_next_step(out, request)
    })
}

pub(super) fn list(session: &Session, response: &v1::ListChangesResponse) -> Result<(), Failure> {
    let requests: Vec<_> = response.requests.iter().map(to_json).collect();
    session.out.show(&json!({ "requests": requests, "index": response.index }), |out| {
        let row = |request: &v1::ChangeRequest| {
            [
                request.id.to_string(),
                request.state.clone(),
                display_names::lookup(&request.display_names, &request.requested_by),
                progress(&request.display_names, &request.approved_by, request.approvals_needed),
                request.summary.clone(),
            ]
        };
        table::rows(out, &["ID", "STATE", "REQUESTED BY", "APPROVALS", "CHANGE"], response.requests.iter().map(row))
    })
}

fn stale_hint(id: u64) -> String {
    format!("what was reviewed has changed, so the requester must run `holdfast change cancel {id}` and propose it again")
}

pub(super) fn rule_text(rule: &v1::ChangeRule) -> String {
    let option = if rule.auto_apply { " (auto-apply)" } else { "" };
    let approvals = format!("{} approval{}{option}", rule.approvals, if rule.approvals == 1 { "" } else { "s" });
    if rule.exceptions.is_empty() { approvals } else { format!("{approvals}, except by {}", rule.exceptions.join(", ")) }
}

pub(super) fn rule_json(rule: &v1::ChangeRule) -> Value {
    let mut document = json!({ "environment": rule.environment, "folder": rule.folder, "approvals": rule.approvals, "exceptions": rule.exceptions });
    document["auto_apply"] = json!(rule.auto_apply);
    if let Some(coverage) = &rule.coverage {
        document["coverage"] = json!({ "secrets": coverage.secrets, "paths": coverage.paths, "truncated": coverage.truncated });
    }
    document
}

fn write_request(out: &mut dyn Write, request: &v1::ChangeRequest) -> io::Result<()> {
    write_details(out, request)?;
    if !request.consequences.is_empty() {
        writeln!(out, "\nIf it is applied:")?;
        request.consequences.iter().try_for_each(|sentence| writeln!(out, "  {}", sanitize(sentence)))?;
    }
    if !request.items.is_empty() {
        writeln!(out)?;
        table::rows(out, &["ACTION", "PATH", "VERSION", "VALUE", "DETAILS"], request.items.iter().map(item_row))?;
    }
    Ok(())
}

fn write_next_step(out: &mut dyn Write, request: &v1::ChangeRequest) -> io::Result<()> {
    next_step(request).map_or(Ok(()), |step| writeln!(out, "\nNot applied: {step}."))
}

fn approvers(request: &v1::ChangeRequest) -> String {
    const SHOWN: usize = 10;
    let first = display_names::list(&request.display_names, request.approvers.iter().take(SHOWN));
    match request.approvers.len() {
        0 if request.state() == Some(v1::RequestState::Open) => "no known login".to_owned(),
        count if count > SHOWN => format!("{first} and {} more", count - SHOWN),
        _ => first,
    }
}

fn next_step(request: &v1::ChangeRequest) -> Option<String> {
    let id = request.id;
    let may = |step: v1::RequestStep| request.actions.iter().any(|action| action.allowed && action.action() == Some(step));
    Some(match request.state() {
        Some(v1::RequestState::Open) if may(v1::RequestStep::Approve) => {
            format!("run `holdfast change approve {id}` or `holdfast change reject {id}`")
        }
        Some(v1::RequestState::Open) if request.auto_apply => {
            format!("another person must run `holdfast change approve {id}`, and the last approval applies it")
        }
        Some(v1::RequestState::Open) => {
            format!("another person must run `holdfast change approve {id}`, and then `holdfast change apply {id}` applies it")
        }
        Some(v1::RequestState::Approved) if may(v1::RequestStep::Apply) => format!("run `holdfast change apply {id}`"),
        Some(v1::RequestState::Approved) if request.kind() == Some(v1::ChangeKind::Secrets) => {
            format!("someone who may change these secrets must run `holdfast change apply {id}`")
        }
        Some(v1::RequestState::Approved) => format!("the requester can now run `holdfast change apply {id}`"),
        Some(v1::RequestState::Stale) => stale_hint(id),
        _ => return None,
    })
}

fn write_details(out: &mut dyn Write, request: &v1::ChangeRequest) -> io::Result<()> {
    let names = &request.display_names;
    let removed = request.rule_before.as_ref().map(|_| "none".to_owned());
    table::key_values(
        out,
        [
            ("change request", request.id.to_string()),
            ("state", request.state.clone()),
            ("change", request.summary.clone()),
            ("rule before", request.rule_before.as_ref().map(rule_text).unwrap_or_default()),
            ("rule after", request.rule_after.as_ref().map(rule_text).or(removed).unwrap_or_default()),
            ("reason", request.reason.clone()),
            ("requested by", display_names::lookup(names, &request.requested_by)),
            ("approvals", progress(names, &request.approved_by, request.approvals_needed)),
            ("can approve", approvers(request)),
            ("no longer valid", display_names::list(names, &request.lapsed_approvals)),
            ("closed by", display_names::lookup(names, &request.closed_by)),
            ("rejected because", request.rejection_reason.clone()),
            (
                "approve and apply by",
                if request.closed_by.is_empty() { time::local(request.expires_at_ms) } else { String::new() },
            ),
        ],
    )
}

fn item_row(item: &v1::ChangeItem) -> [String; 5] {
    let reviewed = if item.reviewed_version == 0 { "absent".to_owned() } else { format!("v{}", item.reviewed_version) };
    let version = if item.new_version == 0 { reviewed } else { format!("{reviewed} → v{}", item.new_version) };
    let value = match (item.old_bytes, item.new_bytes) {
        (0, 0) => item.kind.clone(),
        (0, new) => format!("{}, {new} bytes", item.kind),
        (old, new) => format!("{}, {old} → {new} bytes", item.kind),
    };
    let details = format!("{} {}", changed_fields(&item.fields_added, &item.fields_removed, &item.fields_changed), item.detail);
    [item.action.clone(), item.path.clone(), version, value, details.trim().to_owned()]
}

/// Like `to_json`, plus the approvers, which the server omits from lists.
fn to_full_json(request: &v1::ChangeRequest) -> Value {
    let mut body = to_json(request);
    body["approvers"] = json!(request.approvers);
    if !request.auto_apply_error.is_empty() {
        body["auto_apply_error"] = json!(request.auto_apply_error);
    }
    body
}

fn to_json(request: &v1::ChangeRequest) -> Value {
    let item = |item: &v1::ChangeItem| {
        json!({
            "path": item.path,
            "action": item.action,
            "detail": item.detail,
            "reviewed_version": item.reviewed_version,
            "kind": item.kind,
            "old_bytes": item.old_bytes,
            "new_bytes": item.new_bytes,
            "fields_added": item.fields_added,
            "fields_removed": item.fields_removed,
            "fields_changed": item.fields_changed,
            "new_version": item.new_version,
        })
    };
    let action =
        |entry: &v1::RequestAction| json!({ "action": entry.action, "allowed": entry.allowed, "why_not": entry.why_not });
    let document = json!({
        "id": request.id,
        "kind": request.kind,
        "state": request.state,
        "environment": request.environment,
        "summary": request.summary,
        "reason": request.reason,
        "consequences": request.consequences,
        "can_reveal": request.can_reveal,
        "auto_apply": request.auto_apply,
        "items": request.items.iter().map(item).collect::<Vec<_>>(),
        "rule_before": request.rule_before.as_ref().map(rule_json),
        "rule_after": request.rule_after.as_ref().map(rule_json),
        "requested_by": request.requested_by,
        "approved_by": request.approved_by,
        "approvals_needed": request.approvals_needed,
        "lapsed_approvals": request.lapsed_approvals,
        "closed_by": request.closed_by,
        "rejection_reason": request.rejection_reason,
        "actions": request.actions.iter().map(action).collect::<Vec<_>>(),
        "created": time::utc(request.created_at_ms),
        "expires": time::utc(request.expires_at_ms),
        "index": request.index,
    });
    display_names::with_names(document, &request.display_names)
}
