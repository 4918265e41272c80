//! `holdfast drill`: tests a backup by restoring it into a temporary local node and verifying the result.
//!
//! **A drill runs the code of `install --restore`,** with the same inputs: `holdfastd restore-kit` opens the seal and builds the
//! node, and the same function decides whether its audit log is back. The report is signed with the snapshot key, so anyone with
//! the cluster's public key can verify it.

mod audit_history;
mod checks;
pub(super) mod dry_run;
mod freshness;
mod keys;
mod report;
mod scratch;
mod signals;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use clap::Args;
use proto_client::v1;
use zeroize::Zeroizing;

use super::install::{absolute, backups, restore_kit::RestoreInputs};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{coverage, time::parse_duration},
    settings::Session,
};
use keys::KeySource;
use report::{Report, Step};
use scratch::ScratchNode;
use signals::Interruption;

/// How long to wait for a late signal. Ctrl-C also stops the scratch node, and the resulting failure may be noticed before the
/// signal.
const SIGNAL_DELAY: Duration = Duration::from_millis(100);

/// Restores a backup into a temporary node, as `install --restore` does, and checks it.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast drill --from ./backups --kit kit
  cat shares.txt | holdfast drill --from ./backups --kit kit --unseal-stdin
  holdfast drill --from s3://bucket/holdfast --seal /etc/holdfast --canaries canaries.txt --report drill.json
  holdfast drill --from ./backups --kit kit --report-to-cluster

A canary is a line `environment:path BLAKE3-of-the-value`; `holdfast secret get PATH -o raw | b3sum` makes one.
The temporary node listens on loopback, and is deleted completely when the drill ends.")]
pub(crate) struct Drill {
    /// Where the snapshots are: a directory, an s3://, gs:// or az:// URL, or a file saved by `vault operator raft snapshot save`.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    #[command(flatten)]
    keys: KeySource,
    #[command(flatten)]
    inputs: RestoreInputs,
    /// A server setting, as for `install --restore`, such as seal.vault_address=URL (repeatable).
    #[arg(long, value_name = "TABLE.KEY=VALUE")]
    set: Vec<String>,
    /// Fail if the newest restorable record is older than this (default with --report-to-cluster: if it precedes the cluster's newest snapshot).
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with_all = ["at_time", "at_revision", "name"])]
    max_age: Option<Duration>,
    /// Secrets to check after the restore: a file with lines `environment:path digest`.
    #[arg(long, value_name = "FILE")]
    canaries: Option<PathBuf>,
    /// File for the signed report (default: drill-TIME.json in the current directory).
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Report the result to the configured cluster, whose health shows the age of the last drill.
    #[arg(long, conflicts_with_all = ["accept_state_mismatch", "allow_earlier_seal"])]
    report_to_cluster: bool,
    /// Path of holdfastd (default: the one beside this program).
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
}

impl Drill {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), Failure> {
        self.inputs.allow_earlier_seal |= self.keys.allows_earlier_seal(&self.inputs);
        let canaries = self.canaries.as_deref().map(checks::read_canaries).transpose()?.unwrap_or_default();
        let arguments = self.restore_arguments()?;
        let keys = self.keys.read(&self.inputs)?;
        let mut interruption = Interruption::catch()?;
        let mut scratch = ScratchNode::prepare(self.server.clone(), arguments)?;
        let started = Instant::now();
        let mut report = Report::new(&self.from);
        let outcome = tokio::select! {
            // Poll the signal first: an interrupt must not leave servers running.
            biased;
            interrupted = interruption.wait() => return Err(interrupted),
            outcome = self.run_steps(session, &mut scratch, keys, &canaries, &mut report, started) => outcome,
        };
        scratch.stop();
        report.total_ms = started.elapsed().as_millis() as u64;
        if let Ok(interrupted) = tokio::time::timeout(SIGNAL_DELAY, interruption.wait()).await {
            return Err(interrupted);
        }
        match outcome {
            // Without the cluster's keys, the backup was not tested, and no report can be signed.
            Err(failure) if scratch.keys().is_err() => return Err(failure),
            Err(failure) => report.fail("the drill", &failure.to_string()),
            Ok(()) => {}
        }
        let path = self.report.clone().unwrap_or_else(|| PathBuf::from(format!("drill-{}.json", report.made_ms)));
        let signed = report.sign(&scratch.keys()?.signer());
        std::fs::write(&path, &signed).map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
        session.out.show(&report, |out| report.write_text(out, &path))?;
        // The cluster knows only "passed" and "failed", so after an incomplete drill it keeps asking for one.
        if self.report_to_cluster && (report.gap.is_none() || !report.passed()) {
            self.send_report(session, &report, &signed).await?;
        }
        if report.passed() {
            return coverage::require_complete(report.gap);
        }
        Err(Failure::new(Exit::Integrity, "the drill failed", format!("{} shows which step failed", path.display()))
            .hint("these snapshots could not restore the cluster: investigate now"))
    }

    fn restore_arguments(&self) -> Result<Vec<String>, Failure> {
        let mut arguments = vec![format!("--from={}", backups::location(&self.from)?)];
        arguments.push(format!("--kit={}", absolute(self.keys.directory())?.display()));
        arguments.extend(self.keys.server_config()?.map(|path| format!("--server-config={}", path.display())));
        arguments.extend(self.keys.ignores_key_files(&self.inputs).then(|| "--ignore-key-files".to_owned()));
        // Later changes are not reapplied, because the checks compare the node with the exact restore point.
        arguments.extend(self.inputs.arguments(&[("--test-copy", true), ("--drill", true), ("--no-reapply", true)]));
        arguments.extend(self.set.iter().map(|pair| format!("--set={pair}")));
        Ok(arguments)
    }

    async fn run_steps(
        &self,
        session: &Session,
        scratch: &mut ScratchNode,
        keys: Zeroizing<String>,
        canaries: &[checks::Canary],
        report: &mut Report,
        started: Instant,
    ) -> Result<(), Failure> {
        let bar = session.out.progress(4, "restoring");
        let is_newest = self.inputs.is_newest();
        let cluster = if is_newest && self.report_to_cluster { Some(freshness::fetch_snapshots(session).await) } else { None };
        let restored = scratch.restore(keys).await?;
        restored.notes.iter().for_each(|note| session.out.note(note));
        restored.warnings.iter().for_each(|warning| session.out.warn(warning));
        report.record_restore(&restored, Step::elapsed_ms(started));
        let signer = scratch.keys()?.signer().public().to_string();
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
        bar.set_message("starting the node");
        let client = scratch.start(restored.node_id, session).await?;
        report.record_step("the restored node starts and serves", Step::elapsed_ms(started));
        bar.inc(1);
        bar.set_message("checking");
        checks::verify_chain(&client, &restored, report).await?;
        let first = checks::verify_counts(&client, &restored, report).await?;
        checks::read_first_secret(&client, first.as_ref(), report, started).await?;
        checks::verify_canaries(&client, canaries, report).await?;
        bar.inc(1);
        if !audit_history::check(session, &client, &restored, report).await? {
            audit_history::name_damaged_file(&self.from, scratch.keys()?.identity(), &restored, report).await?;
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
        response.context(|| "report the drill to the cluster".to_owned())?;
        Ok(())
    }
}
