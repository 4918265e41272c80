//! `holdfast approvals`, and the formatting that all kinds of approval request share.

use std::io::{self, Write};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{display_names, mask::sanitize, table, time},
    settings::Session,
};

/// List what waits for approval or review.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast approvals\n  holdfast approvals --mine -o json")]
pub(crate) struct Approvals {
    /// Show only what you can approve or review now.
    #[arg(long)]
    mine: bool,
}

impl Approvals {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let response = session.client().await?.approvals().list(v1::ListApprovalsRequest { actionable_only: self.mine }).await;
        let response = response.context(|| "list the approvals".to_owned())?;
        let items: Vec<_> = response.items.iter().map(to_json).collect();
        let outcomes: Vec<_> = response.outcomes.iter().map(outcome_json).collect();
        let document = json!({ "items": items, "outcomes": outcomes, "index": response.index });
        session.out.show(&display_names::with_names(document, &response.display_names), |out| {
            write_pending(out, &response)?;
            if self.mine { Ok(()) } else { write_outcomes(out, &response) }
        })
    }
}

/// Improves a not-found error if `id` belongs to another kind of request. All kinds share one range of ids.
pub(super) async fn explain_wrong_kind(client: &Client, id: u64, failure: Failure) -> Failure {
    if !matches!(failure.exit, Exit::NotFound) {
        return failure;
    }
    let waiting = client.approvals().list(v1::ListApprovalsRequest::default()).await.unwrap_or_default().items;
    let (kind, command) = match waiting.into_iter().find(|item| item.id == id) {
        Some(item) if item.kind() == Some(v1::ApprovalKind::Change) => return failure,
        Some(item) => (item.kind, item.command),
        None if client.promotions().get(v1::PromotionRequest { id, reason: String::new() }).await.is_ok() => {
            ("promotion".to_owned(), format!("holdfast promote get {id}"))
        }
        None => return failure,
    };
    Failure::new(Exit::NotFound, format!("{id} is not a change request"), format!("it is a request of the kind {kind}"))
        .hint(format!("use the commands of that kind, such as `{command}`"))
}

/// Formats approval progress, such as `1 of 2 (ana)`.
pub(super) fn progress(names: &display_names::Names, approved_by: &[String], needed: u32) -> String {
    let by = if approved_by.is_empty() { String::new() } else { format!(" ({})", display_names::list(names, approved_by)) };
    format!("{} of {needed}{by}", approved_by.len())
}

/// Formats added, removed and changed fields, such as `+port -host ~password`.
pub(super) fn changed_fields(added: &[String], removed: &[String], changed: &[String]) -> String {
    let marked = |mark: char, names: &[String]| names.iter().map(|name| format!("{mark}{name}")).collect::<Vec<_>>();
    [marked('+', added), marked('-', removed), marked('~', changed)].concat().join(" ")
}

fn write_pending(out: &mut dyn Write, response: &v1::ListApprovalsResponse) -> io::Result<()> {
    if response.items.is_empty() {
        return writeln!(out, "nothing is waiting for approval or review");
    }
    let titles = ["KIND", "ID", "REQUESTER", "APPROVALS", "DECISION DUE", "REQUEST", "REASON"];
    table::rows(out, &titles, response.items.iter().map(|item| row(item, &response.display_names)))?;
    let mut actionable = response.items.iter().filter(|item| item.actionable).peekable();
    if actionable.peek().is_some() {
        writeln!(out, "\nWaiting for you:")?;
    }
    actionable.try_for_each(|item| {
        writeln!(out, "  {}", sanitize(&item.command))?;
        item.grants.iter().try_for_each(|rule| writeln!(out, "    # {}", sanitize(rule)))
    })
}

fn write_outcomes(out: &mut dyn Write, response: &v1::ListApprovalsResponse) -> io::Result<()> {
    if response.outcomes.is_empty() {
        return Ok(());
    }
    writeln!(out, "\nYour recent requests:")?;
    let row = |outcome: &v1::RequestOutcome| {
        let by = display_names::lookup(&response.display_names, &outcome.closed_by);
        [
            outcome.kind.clone(),
            outcome.id.to_string(),
            outcome.state.clone(),
            by,
            outcome.summary.clone(),
            outcome.rejection_reason.clone(),
        ]
    };
    table::rows(out, &["KIND", "ID", "OUTCOME", "BY", "REQUEST", "REJECTED BECAUSE"], response.outcomes.iter().map(row))
}

fn outcome_json(outcome: &v1::RequestOutcome) -> Value {
    json!({
        "kind": outcome.kind,
        "id": outcome.id,
        "summary": outcome.summary,
        "state": outcome.state,
        "closed_by": outcome.closed_by,
        "rejection_reason": outcome.rejection_reason,
    })
}

fn row(item: &v1::ApprovalItem, names: &display_names::Names) -> [String; 7] {
    let approvals = match item.approvals_needed {
        0 => "-".to_owned(),
        needed => format!("{} of {needed}", item.approved_by.len()),
    };
    let deadline = time::relative(item.expires_at_ms);
    [
        item.kind.clone(),
        item.id.to_string(),
        display_names::lookup(names, &item.requester),
        approvals,
        deadline,
        item.summary.clone(),
        item.reason.clone(),
    ]
}

fn to_json(item: &v1::ApprovalItem) -> Value {
    json!({
        "kind": item.kind,
        "id": item.id,
        "environment": item.environment,
        "requester": item.requester,
        "summary": item.summary,
        "reason": item.reason,
        "requested": time::utc(item.requested_at_ms),
        "expires": time::utc(item.expires_at_ms),
        "approved_by": item.approved_by,
        "approvals_needed": item.approvals_needed,
        "actionable": item.actionable,
        "command": item.command,
        "grants": item.grants,
    })
}
