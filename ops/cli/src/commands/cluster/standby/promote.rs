//! `holdfast cluster standby promote`: forces a failover to the standby region.

use std::{
    io::{self, Write},
    time::{Duration, Instant},
};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};
use tonic::Code;

use crate::{
    commands::operator::seal_input,
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::{table, time},
    settings::Session,
};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A standby waits several seconds for a lost region before it answers.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
const RESUME_HINT: &str =
    "start and unseal any standby that has stopped, and run this command again; name one that is lost with --without";

/// Make the standbys the voters after the loss of the primary region. The newest changes may be lost.
#[derive(Args)]
#[command(
    after_help = "Address the standbys. It needs no token, and asks for the shares, the passphrase or the contents of the key file.
If the command is interrupted, run it again.

Examples:
  holdfast cluster standby promote
  holdfast cluster standby promote --i-accept-loss"
)]
pub(crate) struct Promote {
    /// Perform the promotion. Without this flag, it only shows what may be lost.
    #[arg(long)]
    i_accept_loss: bool,
    /// Leave out a standby that you have stopped for good (repeatable).
    #[arg(long, value_name = "NODE_ID", value_delimiter = ',', value_parser = numbers::parse_id)]
    without: Vec<u64>,
    /// Of several seals, use a KMS key: read the output of `holdfastd seal-key`.
    #[arg(long)]
    kms: bool,
    /// How long to wait for the new voters to serve.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = time::parse_nonzero_ms)]
    wait: u64,
}

impl Promote {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let current = seal_input::prompt_unseal_keys(&client, self.kms).await?;
        let client = client.with_attempt_timeout(ATTEMPT_TIMEOUT);
        let request = v1::PromoteStandbysRequest { current, accept_loss: self.i_accept_loss, without: self.without };
        let plan = client.failover().promote(request).await.context(|| "promote the standbys".to_owned());
        let plan = plan.map_err(|failure| failure.hint("see operate/region-loss.md in the manual"))?;
        if !self.i_accept_loss {
            return session.out.show(&to_json(&plan, None), |out| write_preview(out, &plan));
        }
        let verb = if plan.resumed { "resuming the promotion of" } else { "promoting" };
        session.out.note(&format!("{verb} nodes {:?} with the data of node {}", plan.voters, plan.node_id));
        let done = wait(&client, &plan, Duration::from_millis(self.wait)).await?;
        if plan.backup_revision > done.revision {
            session.out.warn(&format!(
                "the backup location has records up to {}, which could not be taken over: the log of node {} says why",
                plan.backup_revision, plan.node_id
            ));
        }
        session.out.show(&to_json(&plan, Some(&done)), |out| write_report(out, &plan, &done))
    }
}

async fn wait(
    client: &Client,
    plan: &v1::PromoteStandbysResponse,
    timeout: Duration,
) -> Result<v1::FailoverProgressResponse, Failure> {
    let unfinished = |why: String| Failure::new(Exit::Unavailable, "the promotion is not complete", why).hint(RESUME_HINT);
    let started = Instant::now();
    let mut waiting_for = plan.voters.clone();
    while started.elapsed() < timeout {
        match client.failover().progress(v1::FailoverProgressRequest { receipt: plan.receipt.clone() }).await {
            Ok(progress) if progress.waiting_for.is_empty() => return Ok(progress),
            Ok(progress) if !progress.error.is_empty() => return Err(unfinished(progress.error)),
            Ok(progress) => waiting_for = progress.waiting_for,
            Err(error) if error.code == Code::InvalidArgument => {
                return Err(Failure::from_rpc("follow the promotion", &error).hint(RESUME_HINT));
            }
            // Ignore other errors, because every node restarts once during the promotion.
            Err(_) => {}
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(unfinished(format!("nodes {waiting_for:?} do not serve yet")))
}

/// The last record that is expected to survive, and its time.
fn recovery_point(plan: &v1::PromoteStandbysResponse) -> (u64, u64) {
    plan.standbys.iter().map(|entry| (entry.revision, entry.stamp_ms)).fold((plan.backup_revision, plan.backup_at_ms), Ord::max)
}

fn to_json(plan: &v1::PromoteStandbysResponse, done: Option<&v1::FailoverProgressResponse>) -> Value {
    let (revision, stamp_ms) = done.map_or_else(|| recovery_point(plan), |done| (done.revision, done.stamp_ms));
    let standbys = plan
        .standbys
        .iter()
        .map(|entry| json!({ "node": entry.node_id, "revision": entry.revision, "time": time::utc(entry.stamp_ms) }));
    let paused = done.into_iter().flat_map(|done| &done.paused);
    let paused = paused.map(|entry| json!({ "kind": entry.kind, "environment": entry.environment, "name": entry.name }));
    let range = |range: v1::AuditRange| json!({ "first": range.first_seq, "last": range.last_seq });
    json!({
        "promoted": done.is_some(), "resumed": plan.resumed, "epoch": done.map(|done| done.epoch), "node": plan.node_id,
        "voters": plan.voters, "revision": revision, "time": time::utc(stamp_ms), "unreachable": plan.unreachable,
        "backup_revision": (plan.backup_revision > 0).then_some(plan.backup_revision),
        "lost_audit_records": plan.lost_audit_records.map(range),
        "backup_only_audit_records": plan.backup_only_audit_records.map(range),
        "standbys": standbys.collect::<Vec<_>>(), "paused": paused.collect::<Vec<_>>(),
    })
}

fn write_preview(out: &mut dyn Write, plan: &v1::PromoteStandbysResponse) -> io::Result<()> {
    if plan.resumed {
        return writeln!(
            out,
            "a promotion of nodes {:?} has already started: --i-accept-loss completes what is left",
            plan.voters
        );
    }
    let row = |source: String, revision: u64, stamp_ms: u64| match revision {
        0 => [source, "unknown".to_owned(), String::new()],
        _ => [source, revision.to_string(), time::local(stamp_ms)],
    };
    let reachable = plan.standbys.iter().map(|entry| row(format!("node {}", entry.node_id), entry.revision, entry.stamp_ms));
    let unreachable = plan.unreachable.iter().map(|id| row(format!("node {id} (unreachable)"), 0, 0));
    let backup = row("backup location".to_owned(), plan.backup_revision, plan.backup_at_ms);
    table::rows(out, &["SOURCE", "LAST RECORD", "TIME"], reachable.chain(unreachable).chain([backup]))?;
    let (revision, stamp_ms) = recovery_point(plan);
    writeln!(out, "nodes {:?} would become the voters, starting from node {}", plan.voters, plan.node_id)?;
    writeln!(out, "writes, revocations and logins after record {revision} ({}) may be lost", time::local(stamp_ms))?;
    if let Some(received) = plan.standbys.iter().map(|entry| entry.revision).max().filter(|received| *received < revision) {
        writeln!(out, "so may those after record {received}, if the backup's files turn out to be unreadable")?;
    }
    if let Some(lost) = plan.lost_audit_records {
        writeln!(out, "audit records {} to {} would be lost", lost.first_seq, lost.last_seq)?;
    }
    writeln!(out, "nothing was changed: add --i-accept-loss to promote")
}

fn write_report(out: &mut dyn Write, plan: &v1::PromoteStandbysResponse, done: &v1::FailoverProgressResponse) -> io::Result<()> {
    writeln!(out, "nodes {:?} are the voters of epoch {}", plan.voters, done.epoch)?;
    writeln!(out, "whatever the old primary did after record {} ({}) is missing", done.revision, time::local(done.stamp_ms))?;
    if let Some(lost) = plan.lost_audit_records {
        writeln!(out, "so are audit records {} to {}", lost.first_seq, lost.last_seq)?;
    }
    writeln!(out, "when its machines return, run `holdfast cluster rejoin` on each")?;
    if !done.paused.is_empty() {
        writeln!(out, "once the old primary has stopped, resume what is paused:")?;
    }
    done.paused
        .iter()
        .try_for_each(|entry| writeln!(out, "  holdfast {} check {} -e {}", entry.kind, entry.name, entry.environment))
}
