//! `holdfastd restore`, `restore-kit` and `holdfastd recover`.

use crate::{Failure, env_vars, failed, prepare_offline, print_line, read_unseal_input, runtime, usage};
use node::boot::Platform;
use node::kit::NodePlan;
use node::restore::{
    self, Drill, Intent, MismatchPolicy, NewKit, NewKitError, NodeSummary, RecoverOptions, RestoreOptions, RestorePoint,
    RestoredKit, SealFailure,
};
use node::restore_summary::describe;
use std::io::Write;
use std::path::{Path, PathBuf};
use tokio::time::Instant;

/// The exit code of `restore-kit` if no key management service opened the seal. A wrong key is a usage error.
const KMS_UNAVAILABLE: u8 = 7;

#[derive(clap::Args)]
pub(crate) struct Restore {
    /// Settings of the node, with the cluster's old seal file
    #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG")]
    config: PathBuf,
    #[command(flatten)]
    source: Source,
    /// Another node of the new cluster, an empty one: id=5,zone=b,client=10.0.0.5:7100,peer=10.0.0.5:7200 (repeatable)
    #[arg(long = "node", value_name = "NODE", value_parser = NodePlan::parse)]
    nodes: Vec<NodePlan>,
    /// A kit whose nodes with this node's id or higher become the members
    #[arg(long)]
    kit: Option<PathBuf>,
    /// File to create for the new root token (default: root-token beside the settings file)
    #[arg(long)]
    token_file: Option<PathBuf>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

#[derive(clap::Args)]
pub(crate) struct RestoreKit {
    #[command(flatten)]
    source: Source,
    /// The earlier kit
    #[arg(long)]
    kit: PathBuf,
    /// An existing directory, whose `kit` is created or replaced
    #[arg(long)]
    work: PathBuf,
    /// The new node; its id is replaced
    #[arg(long, value_parser = NodePlan::parse)]
    node: NodePlan,
    /// Override one setting (repeatable)
    #[arg(long)]
    set: Vec<String>,
    /// Where the service keeps its settings
    #[arg(long)]
    settings_directory: PathBuf,
    /// Accept a seal that the cluster has replaced since
    #[arg(long)]
    allow_earlier_seal: bool,
    /// Restore for `holdfast drill`, and print the temporary seal and its key before the result
    #[arg(long, requires = "test_copy")]
    drill: bool,
    /// A node's settings for reaching the KMS, instead of the kit's
    #[arg(long, requires = "drill")]
    server_config: Option<PathBuf>,
    /// Open the seal only with the KMS, or with the keys on standard input
    #[arg(long, requires = "drill")]
    ignore_key_files: bool,
}

#[derive(clap::Args)]
struct Source {
    /// Where the snapshots are: a directory, or an s3://, gs:// or az:// URL
    #[arg(long)]
    from: String,
    /// Restore to this journal record (default: the newest)
    #[arg(long, conflicts_with = "at_time")]
    at_revision: Option<u64>,
    /// Restore to this point in time, such as 2026-11-22T10:00:00Z
    #[arg(long)]
    at_time: Option<String>,
    /// Restore the snapshot with this name
    #[arg(long, conflicts_with_all = ["at_revision", "at_time"])]
    name: Option<String>,
    /// Check everything and show what would be restored, without writing anything
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    role: Role,
    #[command(flatten)]
    mismatch: Mismatch,
    /// Restore this timeline (default: the live one). Needed when the snapshots fork
    #[arg(long, conflicts_with = "name")]
    epoch: Option<u32>,
    /// Do not reapply the revocations and destructions that followed the restore point
    #[arg(long)]
    no_reapply: bool,
    /// Read unseal shares or the passphrase from standard input, one per line
    #[arg(long)]
    unseal_stdin: bool,
}

#[derive(clap::Args)]
pub(crate) struct Recover {
    /// Settings file of the most up-to-date surviving node (see holdfastd inspect)
    #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG")]
    config: PathBuf,
    /// Confirm that you accept possible data loss; without this flag nothing is changed
    #[arg(long, required_unless_present = "dry_run")]
    i_accept_loss: bool,
    /// Check everything and show what would be kept, without recovering
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    role: Role,
    #[command(flatten)]
    mismatch: Mismatch,
    /// A new, empty node to add as a member (repeatable); more can join later
    #[arg(long = "node", value_name = "NODE", value_parser = NodePlan::parse)]
    nodes: Vec<NodePlan>,
    /// Output of `holdfastd inspect` on another surviving node; recovery is refused if that one is newer (repeatable)
    #[arg(long = "survivor", value_name = "FILE")]
    survivors: Vec<PathBuf>,
    /// Read unseal shares or the passphrase from standard input, one per line
    #[arg(long)]
    unseal_stdin: bool,
}

#[derive(clap::Args)]
struct Role {
    /// Create a test copy: it changes no database, store or backup, and sends no alerts or audit streams
    #[arg(long, visible_alias = "without-sinks")]
    test_copy: bool,
    /// Replace the old cluster, and fence it if it still runs. A test copy in the data directory is discarded
    #[arg(long, conflicts_with = "test_copy")]
    take_over: bool,
}

#[derive(clap::Args)]
struct Mismatch {
    /// If no intact state is left, use one that does not match its checksum. This is recorded, and raises a critical alert
    #[arg(long)]
    accept_state_mismatch: bool,
}

impl Mismatch {
    fn policy(&self) -> MismatchPolicy {
        if self.accept_state_mismatch { MismatchPolicy::Accept } else { MismatchPolicy::Refuse }
    }
}

impl Role {
    fn intent(&self) -> Intent {
        match (self.test_copy, self.take_over) {
            (true, _) => Intent::TestCopy,
            (false, true) => Intent::TakeOver,
            (false, false) => Intent::LiveIfAlone,
        }
    }
}

impl Source {
    fn to_options(&self, token_file: PathBuf) -> Result<RestoreOptions, Failure> {
        let at = parse_point(self.at_revision, self.at_time.as_deref())?;
        let intent = match self.role.intent() {
            Intent::LiveIfAlone if self.dry_run => Intent::TakeOver,
            // A backup cannot show that its cluster is gone: it may be a copy, or the cluster may be cut off from it.
            Intent::LiveIfAlone => {
                return Err(usage(
                    "nothing was restored: add --take-over to replace the old cluster, or --test-copy for a trial",
                ));
            }
            chosen => chosen,
        };
        Ok(RestoreOptions {
            from: self.from.clone(),
            at,
            name: self.name.clone(),
            others: Vec::new(),
            kit: None,
            token_file,
            dry_run: self.dry_run,
            intent,
            epoch: self.epoch,
            reapply: !self.no_reapply,
            mismatch: self.mismatch.policy(),
        })
    }
}

impl Restore {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let token_file = self.token_file.unwrap_or_else(|| self.config.with_file_name("root-token"));
        let options = RestoreOptions { others: self.nodes, kit: self.kit, ..self.source.to_options(token_file)? };
        run_restore(&self.config, &options, self.source.unseal_stdin, self.json)
    }
}

impl RestoreKit {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let RestoreKit { source, kit, work, node, set, settings_directory, allow_earlier_seal, drill, server_config, .. } = self;
        let out = work.join("kit");
        let started = Instant::now();
        let options = source.to_options(out.join("root-token"))?;
        let shares = if source.unseal_stdin { read_unseal_input()? } else { Vec::new() };
        // The process of a killed `holdfast install` may still be writing here.
        let _lock = std::fs::File::create(work.join("lock")).and_then(|file| file.lock().map(|()| file)).map_err(failed)?;
        if out.exists() {
            std::fs::remove_dir_all(&out).map_err(failed)?;
        }
        if drill {
            // A mistyped setting says nothing about the backup.
            node::kit::check_overrides(std::slice::from_ref(&node), &set).map_err(usage)?;
        }
        let drill = drill.then_some(Drill { server_config, ignores_key_files: self.ignore_key_files, announce_seal: print_line });
        let variables = env_vars().collect();
        let new = NewKit { kit, out, node, overrides: set, variables, settings_directory, allow_earlier_seal, drill };
        let restored = block_on(new.restore(&Platform::real(), shares, options, &mut |_, _, _| ()))?;
        let RestoredKit { mut report, notes, audit } = restored.map_err(|error| match error {
            NewKitError::Seal(SealFailure::Keys(_) | SealFailure::KeyFile(_)) => usage(error),
            NewKitError::Seal(SealFailure::Kms(_)) => Failure { code: KMS_UNAVAILABLE, ..failed(error) },
            NewKitError::Restore(_) => failed(error),
        })?;
        // Omit the token's path, because the kit will be moved afterwards.
        report.token_file = None;
        let summary = describe(&report, started.elapsed().as_secs_f64());
        let node_id = report.members.first();
        let receipt =
            serde_json::json!({ "node_id": node_id, "report": report, "summary": summary, "notes": notes, "audit": audit });
        print_line(&receipt.to_string());
        Ok(())
    }
}

impl Recover {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let survivors = self.survivors.iter().map(|file| read_survivor(file)).collect::<Result<Vec<NodeSummary>, Failure>>()?;
        let dry_run = self.dry_run || !self.i_accept_loss;
        let options = RecoverOptions {
            others: self.nodes,
            survivors,
            intent: self.role.intent(),
            dry_run,
            mismatch: self.mismatch.policy(),
        };
        let (config, shares) = prepare_offline(&self.config, self.unseal_stdin)?;
        let platform = Platform::real();
        let mut progress = |_: &str, _: u64, _: u64| ();
        let report = block_on(restore::recover(&config, &platform, shares, &options, &mut progress))?.map_err(failed)?;
        print_line(&serde_json::to_string_pretty(&report).map_err(failed)?);
        warn_of_test_copy(report.live_owner.as_deref());
        Ok(())
    }
}

/// Does not wait for threads that `work` has given up on, such as one that reads the mount of a lost file server.
fn block_on<T>(work: impl Future<Output = T>) -> Result<T, Failure> {
    let runtime = runtime()?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    Ok(result)
}

/// Warns on standard error if the result became a test copy, since a script that reads the JSON may expect a live cluster.
fn warn_of_test_copy(live_owner: Option<&str>) {
    if let Some(owner) = live_owner {
        let _ = writeln!(
            std::io::stderr(),
            "warning: the result is a test copy, because a running cluster owns the backup location: {owner}. To activate it and \
             fence that cluster, run this command again with --take-over (see operate/region-loss.md#activate-a-test-copy)"
        );
    }
}

/// Parses the restore point.
fn parse_point(at_revision: Option<u64>, at_time: Option<&str>) -> Result<RestorePoint, Failure> {
    let Some(time) = at_time else { return Ok(at_revision.map_or(RestorePoint::Newest, RestorePoint::Revision)) };
    let time: jiff::Timestamp =
        time.parse().map_err(|_| usage(format!("invalid --at-time {time:?}: write it as 2026-11-22T10:00:00Z")))?;
    Ok(RestorePoint::Time(u64::try_from(time.as_microsecond()).unwrap_or(0)))
}

fn read_survivor(file: &Path) -> Result<NodeSummary, Failure> {
    let bytes = std::fs::read(file).map_err(|error| usage(format!("--survivor {}: {error}", file.display())))?;
    serde_json::from_slice(&bytes)
        .map_err(|error| usage(format!("--survivor {} is not from holdfastd inspect: {error}", file.display())))
}

fn run_restore(path: &Path, options: &RestoreOptions, unseal_stdin: bool, json: bool) -> Result<(), Failure> {
    let (config, shares) = prepare_offline(path, unseal_stdin)?;
    let started = Instant::now();
    let mut last = (String::new(), 0);
    let mut progress = |phase: &str, done: u64, total: u64| {
        let percent = done.saturating_mul(100) / total.max(1);
        if (last.0.as_str(), last.1) != (phase, percent / 10) {
            last = (phase.to_owned(), percent / 10);
            let _ = writeln!(std::io::stderr(), "{phase}: {percent} %");
        }
    };
    let platform = Platform::real();
    let restored = restore::restore(path, &config, &platform, shares, options, &mut progress);
    let report = block_on(restored)?.map_err(failed)?;
    if json {
        print_line(&serde_json::to_string_pretty(&report).map_err(failed)?);
    } else {
        print_line(&describe(&report, started.elapsed().as_secs_f64()));
    }
    Ok(())
}
