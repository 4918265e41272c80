//! `holdfast drill`: tests a backup by restoring it into a temporary local cluster and verifying the result.
//!
//! **A drill is a real restore,** with the server's own restore code, three processes and real sockets. The report is signed with
//! the snapshot key, so anyone with the cluster's public key can verify it.

mod audit_history;
mod checks;
mod freshness;
mod report;
mod scratch;
mod signals;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use clap::Args;
use proto_client::v1;
use storage_crypto::hex;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::time::parse_duration,
    settings::Session,
};
use report::{Report, Step};
use scratch::ScratchCluster;
use signals::Interruption;

/// How long to wait for a late signal. Ctrl-C also stops the scratch nodes, and the resulting failure may be noticed before the
/// signal.
const SIGNAL_DELAY: Duration = Duration::from_millis(100);

/// Restores into a scratch cluster of three processes and checks it.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast drill --from ./backups --seal kit/node1
  cat shares.txt | holdfast drill --from ./backups --seal ./seal-copy --unseal-stdin
  holdfast drill --from s3://bucket/holdfast --seal /etc/holdfast --canaries canaries.txt --report drill.json
  holdfast drill --from ./backups --seal kit/node1 --report-to-cluster

A canary is a line `environment:path BLAKE3-of-the-value`; `holdfast secret get PATH -o raw | b3sum` makes one.
The scratch cluster listens on loopback, and is deleted completely when the drill ends.")]
pub(crate) struct Drill {
    /// Where the snapshots are: a directory, an s3://, gs:// or az:// URL, or a file saved by `vault operator raft snapshot save`.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    /// Directory with the cluster's seal.json, and its seal.key if it has one.
    #[arg(long, value_name = "DIR")]
    seal: PathBuf,
    #[command(flatten)]
    unseal: super::seal_copy::UnsealOptions,
    /// Restore to this audit record (default: the newest).
    #[arg(long = "at-seq", alias = "at-revision", value_name = "RECORD")]
    at_revision: Option<u64>,
    /// Restore the snapshot with this name.
    #[arg(long, conflicts_with = "at_revision")]
    name: Option<String>,
    /// Restore the timeline of this epoch (default: the live one).
    #[arg(long)]
    epoch: Option<u32>,
    /// Fail if the newest restorable record is older than this (default with --report-to-cluster: if it precedes the cluster's newest snapshot).
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with_all = ["at_revision", "name"])]
    max_age: Option<Duration>,
    /// Secrets to check after the restore: a file with lines `environment:path digest`.
    #[arg(long, value_name = "FILE")]
    canaries: Option<PathBuf>,
    /// File for the signed report (default: drill-TIME.json in the current directory).
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Report the result to the configured cluster, whose health shows the age of the last drill.
    #[arg(long)]
    report_to_cluster: bool,
    /// Path of holdfastd (default: the one beside this program).
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
}

impl Drill {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let canaries = self.canaries.as_deref().map(checks::read_canaries).transpose()?.unwrap_or_default();
        let (file, keyring) = self.unseal.open(&self.seal.join("seal.json"), None, self.server.clone())?;
        let mut interruption = Interruption::catch()?;
        let mut scratch = ScratchCluster::prepare(self.server.clone(), &file, keyring)?;
        let started = Instant::now();
        let mut report = Report::new(&self.from);
        let outcome = tokio::select! {
            // Poll the signal first: an interrupt must not leave servers running.
            biased;
            interrupted = interruption.wait() => return Err(interrupted),
            outcome = self.run_steps(session, &mut scratch, &canaries, &mut report, started) => outcome,
        };
        scratch.stop();
        report.total_ms = started.elapsed().as_millis() as u64;
        if let Ok(interrupted) = tokio::time::timeout(SIGNAL_DELAY, interruption.wait()).await {
            return Err(interrupted);
        }
        if let Err(failure) = &outcome {
            report.fail("the drill", &failure.to_string());
        }
        let path = self.report.clone().unwrap_or_else(|| PathBuf::from(format!("drill-{}.json", report.made_ms)));
        let signed = report.sign(&scratch.signer()?);
        std::fs::write(&path, &signed).map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
        session.out.show(&report, |out| report.write_text(out, &path))?;
        if self.report_to_cluster {
            self.send_report(session, &report, &signed).await?;
        }
        if report.passed() {
            return Ok(());
        }
        Err(Failure::new(Exit::Integrity, "the drill failed", format!("{} shows which step failed", path.display()))
            .hint("these snapshots could not restore the cluster: investigate now"))
    }

    async fn run_steps(
        &self,
        session: &Session,
        scratch: &mut ScratchCluster,
        canaries: &[checks::Canary],
        report: &mut Report,
        started: Instant,
    ) -> Result<(), Failure> {
        let bar = session.out.progress(5, "restoring");
        let is_newest = self.at_revision.is_none() && self.name.is_none();
        let cluster = if is_newest && self.report_to_cluster { Some(freshness::fetch_snapshots(session).await) } else { None };
        let restored = scratch.restore(&self.from, self.at_revision, self.name.as_deref(), self.epoch).await?;
        report.record_restore(&restored, Step::elapsed_ms(started));
        let signer = scratch.signer()?.public().to_string();
        match cluster.transpose() {
            Err(failure) => report.fail(freshness::STEP, &failure.to_string()),
            Ok(Some(cluster)) if cluster.signer != signer => {
                report.fail(freshness::STEP, "it is not of the cluster that the drill reports to")
            }
            Ok(cluster) if is_newest => {
                freshness::check(session, cluster.as_ref(), self.max_age, report);
                if cluster.is_some() {
                    freshness::check_history(session, &restored, report).await?;
                }
            }
            Ok(_) => {}
        }
        bar.inc(1);
        bar.set_message("starting three nodes");
        let clients = scratch.start().await?;
        report.record_step("three nodes answer and agree on a leader", Step::elapsed_ms(started));
        bar.inc(1);
        bar.set_message("checking");
        checks::verify_chain(&clients, &restored, report).await?;
        bar.inc(1);
        checks::verify_same_state(&clients, report).await?;
        bar.inc(1);
        let first = checks::verify_counts(&clients[0], &restored, report).await?;
        checks::read_first_secret(&clients[0], first.as_ref(), report, started).await?;
        checks::verify_canaries(&clients[0], canaries, report).await?;
        if audit_history::verify(&self.from, scratch.identity_key(), &restored, report).await? {
            audit_history::check(session, &clients[0], &restored, report).await?;
        }
        bar.finish_and_clear();
        Ok(())
    }

    async fn send_report(&self, session: &Session, report: &Report, signed: &[u8]) -> Result<(), Failure> {
        let request = v1::ReportDrillRequest {
            passed: report.passed(),
            from: self.from.clone(),
            revision: report.revision,
            secrets: report.secrets,
            took_ms: report.recovered_ms,
            report: report::digest(signed).to_vec().into(),
        };
        let response = session.client().await?.snapshots().report_drill(request).await;
        let response = response.context(|| "report the drill to the cluster".to_owned())?;
        session.out.note(&format!(
            "recorded in the cluster's journal as record {} (report {})",
            response.index,
            hex::encode(&report::digest(signed))
        ));
        Ok(())
    }
}
