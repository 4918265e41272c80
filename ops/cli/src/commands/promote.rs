//! `holdfast promote`: plans, approves and applies promotions, which copy values from one environment to another.

use std::io::{self, Write};

use clap::{Args, Subcommand};
use proto_client::{Client, ClientError, v1};
use serde_json::{Value, json};

use crate::{
    commands::{
        approvals::{changed_fields, progress},
        folder, resolve_in,
    },
    exit::{Cause, ErrorContext, Failure},
    numbers,
    output::{display_names, table, time},
    resolver::Purpose,
    settings::Session,
};

const PLAN_EXAMPLES: &str = "\
Examples:
  holdfast promote plan --from staging --to production app/db=app/db app/key
  holdfast promote plan --from staging --to production --prefix app

SOURCE=TARGET maps one secret to another; SOURCE alone keeps the path. No value is shown, only what differs.
Another person then runs `holdfast promote approve ID`, and `holdfast promote apply ID` copies the values.";

/// Promotions.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Plan a promotion of values from one environment to another.
    Plan(Plan),
    /// Show a promotion plan and its status.
    #[command(after_help = "Examples:\n  holdfast promote get 4711")]
    Get {
        /// The id of the plan.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// List plans.
    #[command(after_help = "Examples:\n  holdfast promote list\n  holdfast promote list --open")]
    List {
        /// Show only open plans.
        #[arg(long)]
        open: bool,
    },
    /// Approve a plan that someone else made.
    #[command(after_help = "Examples:\n  holdfast promote approve 4711")]
    Approve {
        /// The id of the plan.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// Reject a plan.
    #[command(after_help = "Examples:\n  holdfast promote reject 4711 --reason 'not before the release'")]
    Reject {
        /// The id of the plan.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
        /// The reason for the rejection.
        #[arg(long, default_value = "")]
        reason: String,
    },
    /// Apply an approved plan atomically.
    #[command(after_help = "Examples:\n  holdfast promote apply 4711")]
    Apply {
        /// The id of the plan.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// Cancel a plan that you made.
    #[command(after_help = "Examples:\n  holdfast promote cancel 4711")]
    Cancel {
        /// The id of the plan.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
}

/// The arguments of `holdfast promote plan`.
#[derive(Args)]
#[command(after_help = PLAN_EXAMPLES)]
pub(crate) struct Plan {
    /// The source environment.
    #[arg(long, value_name = "ENVIRONMENT")]
    from: String,
    /// The target environment.
    #[arg(long, value_name = "ENVIRONMENT")]
    to: String,
    /// The secrets to promote, as SOURCE or SOURCE=TARGET.
    #[arg(value_name = "SOURCE[=TARGET]", required_unless_present = "prefix")]
    items: Vec<String>,
    /// Promote every secret below this folder to the same path.
    #[arg(long, value_name = "FOLDER")]
    prefix: Vec<String>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (response, action) = match self {
            Command::Plan(plan) => (plan.submit(session, &client).await?, "plan a promotion".to_owned()),
            Command::List { open } => return list(session, &client, open).await,
            Command::Get { id } => (client.promotions().get(request(id)).await, format!("show the promotion {id}")),
            Command::Approve { id } => (client.promotions().approve(request(id)).await, format!("approve the promotion {id}")),
            Command::Reject { id, reason } => {
                let response = client.promotions().reject(v1::PromotionRequest { id, reason }).await;
                (response, format!("reject the promotion {id}"))
            }
            Command::Apply { id } => (client.promotions().apply(request(id)).await, format!("apply the promotion {id}")),
            Command::Cancel { id } => (client.promotions().cancel(request(id)).await, format!("cancel the promotion {id}")),
        };
        let replan = "the secret has changed since the plan was made: create a new one with `holdfast promote plan`";
        let plan = response.context(|| action).map_err(|failure| failure.hint_for(&Cause::SecretVersion, replan))?;
        plan.items.iter().flat_map(|item| &item.warning).for_each(|warning| session.out.warn(warning));
        session.out.show(&to_json(&plan), |out| write_plan(out, &plan))
    }
}

impl Plan {
    /// Creates the plan. The outer error is from resolving the paths, and the inner one from the planning request.
    async fn submit(self, session: &Session, client: &Client) -> Result<Result<v1::Promotion, ClientError>, Failure> {
        let mut items = Vec::new();
        let mut prefixes = Vec::new();
        for text in &self.items {
            let (from, to) = text.split_once('=').map_or((text.as_str(), text.as_str()), |(from, to)| (from.trim(), to.trim()));
            let from = resolve_in(session, client, &self.from, from, Purpose::Lookup).await?;
            let to =
                if text.contains('=') { resolve_in(session, client, &self.to, to, Purpose::Target).await? } else { from.clone() };
            items.push(v1::PromotionItem { from, to });
        }
        for prefix in &self.prefix {
            prefixes.push(folder(&resolve_in(session, client, &self.from, prefix, Purpose::Folder).await?));
        }
        let request = v1::PlanPromotionRequest { from: self.from, to: self.to, items, prefixes };
        Ok(client.promotions().plan(request).await)
    }
}

fn request(id: u64) -> v1::PromotionRequest {
    v1::PromotionRequest { id, reason: String::new() }
}

async fn list(session: &Session, client: &Client, open_only: bool) -> Result<(), Failure> {
    let response = client.promotions().list(v1::ListPromotionsRequest { open_only }).await;
    let response = response.context(|| "list the promotions".to_owned())?;
    let plans: Vec<_> = response.promotions.iter().map(to_json).collect();
    session.out.show(&json!({ "promotions": plans, "index": response.index }), |out| {
        let row = |plan: &v1::Promotion| {
            let direction = format!("{} → {}", plan.from, plan.to);
            let secrets = plan.items.len().to_string();
            let created = time::local(plan.created_at_ms);
            let requester = display_names::lookup(&plan.display_names, &plan.requested_by);
            [plan.id.to_string(), plan.state.clone(), direction, secrets, requester, approvals(plan), created]
        };
        let titles = ["ID", "STATE", "DIRECTION", "SECRETS", "REQUESTED BY", "APPROVALS", "CREATED"];
        table::rows(out, &titles, response.promotions.iter().map(row))
    })
}

fn approvals(plan: &v1::Promotion) -> String {
    progress(&plan.display_names, &plan.approved_by, plan.approvals_needed)
}

fn write_plan(out: &mut dyn Write, plan: &v1::Promotion) -> io::Result<()> {
    table::key_values(
        out,
        [
            ("promotion", plan.id.to_string()),
            ("state", plan.state.clone()),
            ("direction", format!("{} → {}", plan.from, plan.to)),
            ("requested by", display_names::lookup(&plan.display_names, &plan.requested_by)),
            ("approvals", approvals(plan)),
            ("reason", plan.reason.clone()),
            ("expires", time::local(plan.expires_at_ms)),
        ],
    )?;
    let row = |item: &v1::PromotionDifference| {
        let version = |number: u64| if number == 0 { "absent".to_owned() } else { format!("v{number}") };
        let from = format!("{} {}", item.from, version(item.from_version));
        let current = if item.new_version > 0 { item.new_version } else { item.to_version };
        let to = format!("{} {}", item.to, version(current));
        let fields = changed_fields(&item.fields_added, &item.fields_removed, &item.fields_changed);
        [item.kind.clone(), from, to, sizes(item), fields, time::local(item.from_created_at_ms)]
    };
    table::rows(out, &["CHANGE", "FROM", "TO", "BYTES", "FIELDS", "CREATED"], plan.items.iter().map(row))?;
    match plan.items.first().filter(|_| plan.state() == Some(v1::RequestState::Open)) {
        Some(item) => writeln!(
            out,
            "\nTo check a value before you approve, read its source: `holdfast get {}:{} --version {}`.",
            plan.from, item.from, item.from_version
        ),
        None => Ok(()),
    }
}

/// The size before and after. The server sends 0 for a size that it withholds, so 0 is shown only if the target's value is known.
fn sizes(item: &v1::PromotionDifference) -> String {
    let is_known = item.to_bytes > 0 || item.kind() == Some(v1::DifferenceKind::Same);
    let [from, to] =
        [item.from_bytes, item.to_bytes].map(|bytes| if bytes > 0 || is_known { bytes.to_string() } else { "?".to_owned() });
    if item.to_version == 0 { from } else { format!("{to} → {from}") }
}

fn to_json(plan: &v1::Promotion) -> Value {
    let item = |item: &v1::PromotionDifference| {
        json!({
            "from": item.from,
            "from_version": item.from_version,
            "to": item.to,
            "to_version": item.to_version,
            "kind": item.kind,
            "from_bytes": item.from_bytes,
            "to_bytes": item.to_bytes,
            "fields_added": item.fields_added,
            "fields_removed": item.fields_removed,
            "fields_changed": item.fields_changed,
            "from_created": time::utc(item.from_created_at_ms),
            "to_created": time::utc(item.to_created_at_ms),
            "new_version": item.new_version,
        })
    };
    let document = json!({
        "id": plan.id,
        "state": plan.state,
        "from": plan.from,
        "to": plan.to,
        "items": plan.items.iter().map(item).collect::<Vec<_>>(),
        "requested_by": plan.requested_by,
        "approved_by": plan.approved_by,
        "approvals_needed": plan.approvals_needed,
        "reason": plan.reason,
        "created": time::utc(plan.created_at_ms),
        "expires": time::utc(plan.expires_at_ms),
        "index": plan.index,
    });
    display_names::with_names(document, &plan.display_names)
}
