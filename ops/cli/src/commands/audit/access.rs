//! `holdfast audit access` and `audit inventory`: who has access to what, now or in the past.

use std::collections::BTreeSet;
use std::io::{self, Write};

use clap::Args;
use futures::TryStreamExt;
use proto_client::v1;
use serde_json::{Value, json};

use super::location;
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{coverage, display_names, table, time},
    settings::Session,
};

/// Filters that select entries, and the time or period to query.
#[derive(Args)]
struct Filter {
    /// Answer for this past time: 90d (ago), 2026-03-15, or RFC 3339 [default: now].
    #[arg(long, value_name = "TIME", value_parser = time::parse_time, conflicts_with_all = ["since", "until"])]
    at: Option<u64>,
    /// Start of a period: list everyone who had access at any time in it.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    since: Option<u64>,
    /// End of the period.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    until: Option<u64>,
    /// Only these kinds: user, machine, cert-role, issuer, entity, group, pipeline, break-glass, route, proxy, session, token.
    #[arg(long = "kind", value_name = "KIND", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Only entries with this name or of this person, such as ana@example.org or machine/ci.
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Replay all records since the cluster was created, instead of starting at a baseline.
    #[arg(long)]
    full_replay: bool,
}

/// Shows who has access to a path.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit access production:db/password
  holdfast audit access production:db/password --at 2026-03-15
  holdfast audit access production:db/password --since 90d --capability update,delete -o json

It shows who was permitted to. `holdfast secret readers` shows who did read it.")]
pub(crate) struct Access {
    /// Path of the secret.
    path: String,
    /// List who has any of these capabilities; use means through a proxy [default: read,use].
    #[arg(long = "capability", value_name = "CAPABILITY", value_delimiter = ',')]
    capabilities: Vec<String>,
    #[command(flatten)]
    filter: Filter,
}

/// Shows all identities.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit inventory
  holdfast audit inventory --kind user --at 2026-03-31 -o json
  holdfast audit inventory --name ana --since 90d

It covers all environments.")]
pub(crate) struct Inventory {
    #[command(flatten)]
    filter: Filter,
}

impl Access {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (environment, path) = location::resolve(session, &self.path, 0).await?;
        show(session, v1::ListAccessRequest { environment, path, capabilities: self.capabilities, ..self.filter.into_request() })
            .await
    }
}

impl Inventory {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        show(session, self.filter.into_request()).await
    }
}

impl Filter {
    fn into_request(self) -> v1::ListAccessRequest {
        // To the server, 0 means that no time is given.
        let [at_ms, from_ms, to_ms] = [self.at, self.since, self.until].map(|given| given.map_or(0, |ms| ms.max(1)));
        v1::ListAccessRequest {
            at_ms,
            from_ms,
            to_ms,
            full_replay: self.full_replay,
            kinds: self.kinds,
            name: self.name.unwrap_or_default(),
            ..Default::default()
        }
    }
}

/// Fetches all entries and the summary. Shows the progress of a replay on a terminal.
pub(crate) async fn fetch(
    session: &Session,
    request: v1::ListAccessRequest,
) -> Result<(Vec<v1::AccessEntry>, v1::AccessSummary), Failure> {
    let client = session.client().await?;
    let action = || "list who has access".to_owned();
    let mut responses = client.access_inventory().list(request).await.context(action)?;
    let mut entries = Vec::new();
    let mut summary = None;
    let bar = session.out.progress(0, "replaying");
    while let Some(response) = responses.try_next().await.context(action)? {
        if let Some(progress) = response.progress {
            bar.set_length(progress.total);
            bar.set_position(progress.done);
        }
        entries.extend(response.entry);
        summary = response.summary;
    }
    bar.finish_and_clear();
    let stopped = || Failure::new(Exit::Unavailable, "cannot list who has access", "the node stopped before the end");
    Ok((entries, summary.ok_or_else(stopped)?))
}

async fn show(session: &Session, request: v1::ListAccessRequest) -> Result<(), Failure> {
    let (entries, summary) = fetch(session, request.clone()).await?;
    let coverage = summary.coverage.as_ref();
    let documents = Vec::from_iter(entries.iter().map(entry_json));
    let document = json!({ "entries": documents, "coverage": coverage::to_json(coverage), "index": summary.index, "baseline_seq": summary.baseline_seq });
    session.out.show(&document, |out| write_table(out, &request, &entries))?;
    coverage::finish(&session.out, coverage)?;
    if entries.is_empty() {
        let is_filtered = !request.kinds.is_empty() || !request.name.is_empty();
        session.out.note(if is_filtered { "no entry matches the filter" } else { "nobody had access at that time" });
    }
    Ok(())
}

fn write_table(out: &mut dyn Write, request: &v1::ListAccessRequest, entries: &[v1::AccessEntry]) -> io::Result<()> {
    let is_inventory = request.path.is_empty();
    let is_period = request.from_ms > 0 || request.to_ms > 0;
    let titles = ["KIND", "NAME", if is_inventory { "RULE" } else { "CAN" }, "THROUGH", "CONDITIONS", "REMARKS", "FROM", "UNTIL"];
    let titles = &titles[..if is_period { 8 } else { 6 }];
    let mut rows = Vec::new();
    for entry in entries {
        let lines = match entry.rules.as_slice() {
            [] => vec![("-".to_owned(), entry.policies.join(", "))],
            rules if is_inventory => rules.iter().map(|rule| (rule.text.clone(), rule_source(rule))).collect(),
            rules => {
                let sources: BTreeSet<String> = rules.iter().filter(|rule| !rule.deny).map(rule_source).collect();
                vec![(capabilities(entry), Vec::from_iter(sources).join("; "))]
            }
        };
        for (access, source) in lines {
            let from = time::local(entry.from_ms);
            let until = time::local(entry.to_ms);
            let name = display_names::label(&entry.name, &entry.display_name);
            let cells = [entry.kind.clone(), name, access, source, entry.conditions.join("; "), remarks(entry), from, until];
            rows.push(cells[..titles.len()].to_vec());
        }
    }
    table::rows(out, titles, rows)
}

/// Such as `read, use (proxy openai)`.
fn capabilities(entry: &v1::AccessEntry) -> String {
    let words = entry.capabilities.join(", ");
    if entry.proxies.is_empty() { words } else { format!("{words} (proxy {})", entry.proxies.join(", ")) }
}

fn rule_source(rule: &v1::AccessRule) -> String {
    match (rule.policy.as_str(), rule.via.join(", ")) {
        ("", via) => via,
        (policy, via) if via == "direct" => format!("policy {policy}"),
        (policy, via) => format!("policy {policy} ({via})"),
    }
}

fn remarks(entry: &v1::AccessEntry) -> String {
    let all = [
        (!entry.blocked.is_empty(), entry.blocked.clone()),
        (!entry.accessor.is_empty(), entry.accessor.clone()),
        (entry.expires_at_ms > 0, format!("expires {}", time::local(entry.expires_at_ms))),
        (!entry.second_factor.is_empty(), format!("second factor: {}", entry.second_factor)),
        (secret_id_count(entry).is_some(), format!("secret ids: {}", entry.secret_ids)),
        (entry.administrator, "administrator".to_owned()),
    ];
    all.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect::<Vec<_>>().join(", ")
}

fn secret_id_count(entry: &v1::AccessEntry) -> Option<u32> {
    (entry.kind() == Some(v1::AccessKind::Machine) && entry.to_ms == 0).then_some(entry.secret_ids)
}

pub(crate) fn entry_json(entry: &v1::AccessEntry) -> Value {
    let mut document = json!({
        "kind": entry.kind,
        "name": entry.name,
        "accessor": entry.accessor,
        "policies": entry.policies,
        "roles": entry.roles,
        "groups": entry.groups,
        "rules": Vec::from_iter(entry.rules.iter().map(rule_json)),
        "capabilities": entry.capabilities,
        "conditions": entry.conditions,
        "blocked": entry.blocked,
        "second_factor": entry.second_factor,
        "root": entry.root,
        "administrator": entry.administrator,
        "created": time::utc(entry.created_at_ms),
        "created_by": entry.created_by,
        "expires": time::utc(entry.expires_at_ms),
        "secret_ids": secret_id_count(entry),
        "from": time::utc(entry.from_ms),
        "to": time::utc(entry.to_ms),
    });
    if !entry.proxies.is_empty() {
        document["proxies"] = json!(entry.proxies);
    }
    display_names::with_name(document, &entry.display_name)
}

pub(crate) fn rule_json(rule: &v1::AccessRule) -> Value {
    json!({
        "policy": rule.policy,
        "via": rule.via,
        "language": rule.language,
        "environment": rule.environment,
        "path": rule.path,
        "capabilities": rule.capabilities,
        "deny": rule.deny,
        "condition": rule.condition,
        "text": rule.text,
    })
}
