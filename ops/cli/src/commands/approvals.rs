//! `holdfast approvals`, and what the commands of all requests print alike.

use std::io::{self, Write};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{Doing, Exit, Failure},
    output::{display_names, mask::harmless, table, time},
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
        let answer = session.client().await?.approvals().list(v1::ListApprovalsRequest { actionable_only: self.mine }).await;
        let answer = answer.doing(|| "list the approvals".to_owned())?;
        let items: Vec<_> = answer.items.iter().map(document).collect();
        let outcomes: Vec<_> = answer.outcomes.iter().map(outcome_document).collect();
        let shown = json!({ "items": items, "outcomes": outcomes, "index": answer.index });
        session.out.show(&display_names::with_names(shown, &answer.display_names), |out| {
            write_waiting(out, &answer)?;
            if self.mine { Ok(()) } else { write_outcomes(out, &answer) }
        })
    }
}

/// All kinds of request share one range of ids. If `id` was not found because it is of another kind, this says so.
pub(super) async fn name_other_kind(client: &Client, id: u64, failure: Failure) -> Failure {
    if !matches!(failure.exit, Exit::NotFound) {
        return failure;
    }
    let waiting = client.approvals().list(v1::ListApprovalsRequest::default()).await.unwrap_or_default().items;
    let (kind, command) = match waiting.into_iter().find(|item| item.id == id) {
        Some(item) if item.kind == "change" => return failure,
        Some(item) => (item.kind, item.command),
        None if client.promotions().get(v1::PromotionRequest { id, reason: String::new() }).await.is_ok() => {
            ("promotion".to_owned(), format!("holdfast promote get {id}"))
        }
        None => return failure,
    };
    Failure::new(Exit::NotFound, format!("{id} is not a change request"), format!("it is a request of the kind {kind}"))
        .next(format!("use the commands of that kind, such as `{command}`"))
}

/// `1 of 2 (ana)`.
pub(super) fn progress(names: &display_names::Names, approved_by: &[String], needed: u32) -> String {
    let by = if approved_by.is_empty() { String::new() } else { format!(" ({})", display_names::list(names, approved_by)) };
    format!("{} of {needed}{by}", approved_by.len())
}

/// `+port -host ~password`.
pub(super) fn changed_fields(added: &[String], removed: &[String], changed: &[String]) -> String {
    let marked = |mark: char, names: &[String]| names.iter().map(|name| format!("{mark}{name}")).collect::<Vec<_>>();
    [marked('+', added), marked('-', removed), marked('~', changed)].concat().join(" ")
}

fn write_waiting(out: &mut dyn Write, answer: &v1::ListApprovalsResponse) -> io::Result<()> {
    if answer.items.is_empty() {
        return writeln!(out, "nothing is waiting for approval or review");
    }
    let titles = ["KIND", "ID", "REQUESTER", "APPROVALS", "DECISION DUE", "REQUEST", "REASON"];
    table::rows(out, &titles, answer.items.iter().map(|item| row(item, &answer.display_names)))?;
    let mut actionable = answer.items.iter().filter(|item| item.actionable).peekable();
    if actionable.peek().is_some() {
        writeln!(out, "\nWaiting for you:")?;
    }
    actionable.try_for_each(|item| {
        writeln!(out, "  {}", harmless(&item.command))?;
        item.grants.iter().try_for_each(|rule| writeln!(out, "    # {}", harmless(rule)))
    })
}

fn write_outcomes(out: &mut dyn Write, answer: &v1::ListApprovalsResponse) -> io::Result<()> {
    if answer.outcomes.is_empty() {
        return Ok(());
    }
    writeln!(out, "\nYour recent requests:")?;
    let row = |one: &v1::RequestOutcome| {
        let by = display_names::one(&answer.display_names, &one.closed_by);
        [one.kind.clone(), one.id.to_string(), one.state.clone(), by, one.summary.clone(), one.rejection_reason.clone()]
    };
    table::rows(out, &["KIND", "ID", "OUTCOME", "BY", "REQUEST", "REJECTED BECAUSE"], answer.outcomes.iter().map(row))
}

fn outcome_document(outcome: &v1::RequestOutcome) -> Value {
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
        display_names::one(names, &item.requester),
        approvals,
        deadline,
        item.summary.clone(),
        item.reason.clone(),
    ]
}

fn document(item: &v1::ApprovalItem) -> Value {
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
