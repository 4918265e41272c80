//! `holdfast pipeline history`.

use std::collections::BTreeSet;

use clap::Args;
use futures::TryStreamExt;
use proto_client::{Client, v1};
use proto_record::leaf::Outcome;
use serde_json::{Value, json};

use crate::{
    commands::audit::record_document,
    exit::{ErrorContext, Failure},
    output::{
        coverage::{self, Limit},
        table, time,
    },
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast pipeline history list
  holdfast pipeline history list shop --open";

const PAGE_RECORDS: u32 = 1_000;
const PAGE_RUNS: u32 = 1_000;
/// Operations that are omitted from a run's history: heartbeats, and a node's internal requests.
const HOUSEKEEPING: [&str; 2] = ["token.renew", "door.catch-up"];

/// Filters for the list of runs.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Runs {
    /// Only runs of this pipeline.
    name: Option<String>,
    /// Only runs that still have access: running or held.
    #[arg(long)]
    open: bool,
    /// How many runs to list, the newest first (default: 100 on a terminal, otherwise all).
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
}

impl Runs {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let mut runs = Vec::<v1::PipelineRun>::new();
        let limit = Limit::new(&session.out, self.limit, 100);
        let mut remaining = limit.count;
        let more = loop {
            let pipeline = self.name.clone().unwrap_or_default();
            let before = runs.last().map_or(0, |run| run.id);
            let request = v1::ListPipelineRunsRequest { pipeline, open_only: self.open, before, limit: remaining.min(PAGE_RUNS) };
            let page = client.pipelines().list_runs(request).await.context(|| "list the pipeline runs".to_owned())?;
            runs.extend(page.runs);
            remaining = remaining.saturating_sub(PAGE_RUNS);
            if !page.more || remaining == 0 {
                break page.more;
            }
        };
        let row = |run: &v1::PipelineRun| {
            let started = time::local(run.started_at_ms);
            let commit = run.commit.chars().take(12).collect();
            [
                run.id.to_string(),
                run.pipeline.clone(),
                started,
                status(run),
                run.repository.clone(),
                run.git_ref.clone(),
                commit,
                run.actor.clone(),
            ]
        };
        let titles = ["RUN", "PIPELINE", "STARTED", "OUTCOME", "REPOSITORY", "REF", "COMMIT", "ACTOR"];
        let documents: Vec<_> = runs.iter().map(to_json).collect();
        session.out.show(&json!({ "runs": documents, "more": more }), |out| table::rows(out, &titles, runs.iter().map(row)))?;
        coverage::require_complete(limit.gap(&session.out, more, "runs"))
    }
}

pub(super) async fn show(session: &Session, id: u64) -> Result<(), Failure> {
    let (run, records) = fetch_run(&session.client().await?, id).await?;
    let mut body = to_json(&run);
    body["records"] = records.iter().map(|record| record_document(record, false)).collect();
    let format_time = |stamp_ms: u64| if stamp_ms == 0 { String::new() } else { time::local(stamp_ms) };
    let deployments: Vec<_> =
        run.deployments.iter().map(|deployment| format!("record {}: {}", deployment.record, deployment.result)).collect();
    let facts = [
        ("run", id.to_string()),
        ("pipeline", run.pipeline.clone()),
        ("environment", run.environment.clone()),
        ("outcome", status(&run)),
        ("repository", run.repository.clone()),
        ("ref", run.git_ref.clone()),
        ("commit", run.commit.clone()),
        ("actor", run.actor.clone()),
        ("CI run", run.ci_run.clone()),
        ("attempt", run.attempt.clone()),
        ("CI job", run.ci_job.clone()),
        ("started", format_time(run.started_at_ms)),
        ("ended", format_time(run.ended_at_ms)),
        ("held until", format_time(run.hold_ends_at_ms)),
        ("revoked", format_time(run.revoked_at_ms)),
        ("deployments", deployments.join(", ")),
        ("accessor", run.accessor.clone()),
    ];
    let row = |record: &v1::AuditRecord| {
        let version = if record.version == 0 { String::new() } else { format!("@v{}", record.version) };
        let subject = format!("{}{version}", record.subject);
        [record.seq.to_string(), time::local(record.stamp_ms), record.operation.clone(), record.outcome.clone(), subject]
    };
    session.out.show(&body, |out| {
        table::key_values(out, facts)?;
        writeln!(out)?;
        table::rows(out, &["RECORD", "TIME", "OPERATION", "OUTCOME", "SUBJECT"], records.iter().map(row))
    })
}

/// The environment of a run, and the paths of all secrets that it has read there.
pub(in crate::commands) async fn secrets_read(client: &Client, id: u64) -> Result<(String, BTreeSet<String>), Failure> {
    let (run, records) = fetch_run(client, id).await?;
    let reads = records
        .into_iter()
        .filter(|record| record.operation == "secret.read" && Outcome::parse(&record.outcome) == Some(Outcome::Done));
    Ok((run.environment, reads.map(|record| record.subject).collect()))
}

/// A run, and the audit records of its token.
async fn fetch_run(client: &Client, id: u64) -> Result<(v1::PipelineRun, Vec<v1::AuditRecord>), Failure> {
    let run = client.pipelines().get_run(v1::PipelineRunRequest { id }).await.context(|| format!("get pipeline run {id}"))?;
    let mut records = Vec::<v1::AuditRecord>::new();
    let what = || format!("search the audit log for run {id}");
    loop {
        let accessor = run.accessor.clone();
        let from_seq = records.last().map_or(id, |last| last.seq + 1);
        let query = v1::QueryRequest { accessor, from_seq, oldest_first: true, limit: PAGE_RECORDS, ..Default::default() };
        let page: Vec<_> = client.audit().query(query).await.context(what)?.try_collect().await.context(what)?;
        let is_last = page.len() < PAGE_RECORDS as usize;
        records.extend(page);
        if is_last {
            records.retain(|record| !HOUSEKEEPING.contains(&record.operation.as_str()));
            return Ok((run, records));
        }
    }
}

fn status(run: &v1::PipelineRun) -> String {
    match run.state() {
        Some(v1::PipelineRunState::Running) => run.state.clone(),
        Some(v1::PipelineRunState::Held) => format!("{} (held)", run.outcome),
        _ => run.outcome.clone(),
    }
}

fn to_json(run: &v1::PipelineRun) -> Value {
    let deployments =
        run.deployments.iter().map(|deployment| json!({ "record": deployment.record, "result": deployment.result }));
    json!({
        "id": run.id,
        "pipeline": run.pipeline,
        "environment": run.environment,
        "state": run.state,
        "outcome": Some(&run.outcome).filter(|outcome| !outcome.is_empty()),
        "accessor": run.accessor,
        "repository": run.repository,
        "git_ref": run.git_ref,
        "commit": run.commit,
        "actor": run.actor,
        "ci_run": run.ci_run,
        "attempt": run.attempt,
        "ci_job": run.ci_job,
        "started_at": time::utc(run.started_at_ms),
        "expires_at": time::utc(run.expires_at_ms),
        "ended_at": time::utc(run.ended_at_ms),
        "hold_ends_at": time::utc(run.hold_ends_at_ms),
        "revoked_at": time::utc(run.revoked_at_ms),
        "deployments": deployments.collect::<Vec<_>>(),
    })
}
