//! `holdfast approvals`, and what the commands of all requests print alike.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{Doing, Failure},
    output::{mask::harmless, people, table, time},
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
        session.out.show(&people::with_names(json!({ "items": items, "index": answer.index }), &answer.display_names), |out| {
            if answer.items.is_empty() {
                return writeln!(out, "nothing is waiting for approval or review");
            }
            let titles = ["KIND", "ID", "REQUESTER", "APPROVALS", "DEADLINE", "REQUEST", "REASON"];
            table::rows(out, &titles, answer.items.iter().map(|item| row(item, &answer.display_names)))?;
            let mut actionable = answer.items.iter().filter(|item| item.actionable).peekable();
            if actionable.peek().is_some() {
                writeln!(out, "\nWaiting for you:")?;
            }
            actionable.try_for_each(|item| {
                writeln!(out, "  {}", harmless(&item.command))?;
                item.grants.iter().try_for_each(|rule| writeln!(out, "    # {}", harmless(rule)))
            })
        })
    }
}

/// `1 of 2 (ana)`.
pub(super) fn progress(names: &people::Names, approved_by: &[String], needed: u32) -> String {
    let by = if approved_by.is_empty() { String::new() } else { format!(" ({})", people::list(names, approved_by)) };
    format!("{} of {needed}{by}", approved_by.len())
}

/// `+port -host ~password`.
pub(super) fn changed_fields(added: &[String], removed: &[String], changed: &[String]) -> String {
    let marked = |mark: char, names: &[String]| names.iter().map(|name| format!("{mark}{name}")).collect::<Vec<_>>();
    [marked('+', added), marked('-', removed), marked('~', changed)].concat().join(" ")
}

fn row(item: &v1::ApprovalItem, names: &people::Names) -> [String; 7] {
    let approvals = match item.approvals_needed {
        0 => "-".to_owned(),
        needed => format!("{} of {needed}", item.approved_by.len()),
    };
    let deadline = time::relative(item.expires_at_ms);
    [
        item.kind.clone(),
        item.id.to_string(),
        people::one(names, &item.requester),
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
