//! Restores a backup into a new cluster: one node with an empty data directory starts the next timeline (the history of a new
//! epoch, which forks from the old one at the restore point).
//!
//! Everything is verified before anything is written: the files' integrity and signatures, and the chain hash and digest of the
//! resulting state. The node gets a snapshot of that state with the new members, followed by a record of the restore. The other
//! nodes are empty, vote for it, and catch up like any node that lacks the log.
//!
//! **A restore revokes all tokens and wrapped values,** because an attacker who caused the loss may hold one. Users, machines,
//! passwords and secret ids are kept.
//!
//! **A restore point never splits a request.** `--at-revision` and `--at-time` stop before the first request that ends after the
//! point, so a transaction is restored completely or not at all.

mod attempt;
mod audit_history;
mod branch;
mod catch_up;
mod fallback;
mod fold;
mod locations;
mod loss;
mod new_kit;
mod node_settings;
mod options;
mod planner;
mod promotion;
mod recover;
mod rejoin;
mod saved_seal;
mod sealed_members;
mod search;
mod selection;
mod survivor;
mod timeline_start;
mod unseal;
mod values;

pub use crate::engine::state_check::MismatchPolicy;
pub(crate) use attempt::is_test_copy;
pub use audit_history::{AuditHistory, ExpectedAudit};
pub use branch::export_branch;
pub use catch_up::BackupSurvey;
pub use fold::FoldedState;
pub use loss::{ChangeList, Loss, LostChange};
pub use new_kit::{Drill, NewKit, NewKitError, RestoredKit};
pub use options::{RestoreOptions, RestorePoint};
pub use planner::Intent;
pub use promotion::{promote, undo_promotion};
pub use recover::{RecoverOptions, RecoverReport, recover};
pub use rejoin::{OldNode, set_aside};
pub use survivor::{NodeSummary, inspect};
pub use unseal::SealFailure;

use crate::config::Config;
use crate::data_dir::{LocalNode, open_local};
use crate::engine::Barrier;
use crate::engine::applied_state::AppliedState;
use crate::engine::barrier::new_token;
use crate::ownership::chown_to_owner;
use crate::platform::{BootError, Platform, boot_error};
use crate::seal::Unsealed;
use attempt::Attempt;
use fallback::BackupReader;
use node_domain::State;
use node_domain::ids::TokenHash;
use node_domain::recovery::{RecoveryEvent, Restored};
use options::members;
use planner::{Alternatives, Plan, Planner};
use raft::timeline::{next_position, read_position};
use selection::{Selection, Trusted, open_store};
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use storage::{Disk, Identity};
use storage_backup::Restorable;
use storage_crypto::hex;
use timeline_start::{TimelineStart, begin, check_empty, mark_restoring};

const NO_BACKUPS: &str = "backup.to is not in this node's settings: set it on every node, or the cluster saves no backups";

/// A progress callback, which receives the current step, the amount done and the total.
pub type Progress<'a> = &'a mut (dyn FnMut(&str, u64, u64) + Send);

/// What a restore found and, unless it was a dry run, did.
#[derive(Clone, Debug, Serialize)]
pub struct RestoreReport {
    /// The cluster.
    pub cluster: String,
    /// The files that were used, in order.
    pub files: Vec<String>,
    /// Their total size.
    pub bytes: u64,
    /// The newest restored record.
    pub revision: u64,
    /// Its time, microseconds since 1970.
    pub stamp_us: u64,
    /// The journal's chain hash at that record.
    pub chain: String,
    /// Digest of the state.
    pub state_digest: String,
    /// The epoch that starts.
    pub epoch: u32,
    /// Secrets that can be read, by environment.
    pub environments: Vec<(String, u64)>,
    /// Secrets in all environments, including deleted ones.
    pub secrets: u64,
    /// Values: versions that were not destroyed.
    pub values: u64,
    /// Values destroyed while the full snapshot was written, which the new cluster records as destroyed. Unknown in a dry run.
    pub values_gone: u64,
    /// The number of tokens that the restore revokes.
    pub tokens_ended: u64,
    /// The members of the new cluster.
    pub members: Vec<u64>,
    /// Whether nothing was written.
    pub dry_run: bool,
    /// The path of the new root token. `None` in a dry run.
    pub token_file: Option<String>,
    /// The earlier audit records that the node will reattach; none if the location has no audit backup.
    pub audit: Option<AuditHistory>,
    /// How far the backup location can be restored. Files beyond the restore point were listed, but not read.
    pub restorable: Restorable,
    /// `live` or `test-copy`.
    pub role: &'static str,
    /// The epochs whose nodes stop when they learn of this one.
    pub supersedes: Vec<u32>,
    /// The number of connections and stores that stay paused until they are checked.
    pub paused: usize,
    /// Dynamic database users that are dropped when their connection is resumed.
    pub leases_ended: usize,
    /// What happened after the restore point.
    pub later: Loss,
    /// Files that were bypassed, alternatives that may lose less data, and settings that need attention.
    pub warnings: Vec<String>,
}

/// Restores one node, whose `config` was read from `settings_file`. Nothing is written before the backup has been checked.
///
/// # Errors
/// If the files do not reach the restore point, are damaged or another cluster's, or the data directory is not empty.
pub async fn restore(
    settings_file: &Path,
    config: &Config,
    platform: &Platform,
    inputs: Vec<zeroize::Zeroizing<String>>,
    options: &RestoreOptions,
    progress: Progress<'_>,
) -> Result<RestoreReport, BootError> {
    let unsealed = crate::seal::unseal::unseal_offline(config, platform, inputs).await.map_err(boot_error("unseal"))?;
    let members = members(options, config).map_err(boot_error("the members of the new cluster"))?;
    let source = locations::Location::open(&options.from).await.ok();
    let given_roots: Vec<u32> = unsealed.keyring.versions().collect();
    let mut seals: Vec<Unsealed> = source.iter().filter_map(|source| source.newer_seal(&unsealed)).collect();
    seals.push(unsealed);
    let (used, backup) = search::read_with_any(&seals, platform, options, progress).await?;
    let saved = source.and_then(|source| source.settings(&seals, backup.selection.restorable.epoch).ok());
    let is_saved_seal = used + 1 < seals.len();
    let unsealed = seals.swap_remove(used);
    let others: Vec<u64> = members.keys().copied().filter(|id| *id != config.node.id).collect();
    let saved_seal = saved_seal::SavedSeal { disk: &*platform.disk, file: &unsealed.file, own: &config.seal.file, options };
    let needs_saved_seal = !given_roots.contains(&backup.folded.applied.state.keys().root());
    let other_seals =
        if needs_saved_seal { saved_seal.find_others(&others).map_err(boot_error("the seal file"))? } else { Vec::new() };
    let mut config = config.clone();
    let mut differences = Vec::new();
    if options.intent == Intent::TakeOver {
        let node = node_settings::NodeSettings { file: settings_file, options, members: members.keys().copied().collect() };
        let taken_over = node.take_over(&mut config, saved.map(|saved| saved.common), &unsealed, &backup.selection).await;
        differences = taken_over.map_err(boot_error("the node's settings"))?;
    }
    if is_saved_seal {
        differences.extend(saved_seal.write(&other_seals).map_err(boot_error("write the seal file from the backup"))?);
    }
    let mut report = write_node(&config, platform, unsealed, backup, members, options, progress).await?;
    report.warnings.extend(differences);
    Ok(report)
}

/// The state at the restore point, and the files that it was read from.
struct Backup {
    selection: Selection,
    folded: FoldedState,
    at: RestorePoint,
}

async fn read_backup(
    unsealed: &Unsealed,
    platform: &Platform,
    options: &RestoreOptions,
    progress: Progress<'_>,
) -> Result<Backup, BootError> {
    let cluster = unsealed.file.cluster();
    let signer = unsealed.keyring.snapshot_signer(&cluster).public();
    let has_key = |version: u32| unsealed.keyring.snapshot_key(version, &cluster).is_some();
    let trusted = Trusted { cluster, signer, has_key: &has_key };
    let store = open_store(&options.from).await.map_err(boot_error("choose snapshots"))?;
    let disk = &*platform.disk;
    let (at, timeline) = match &options.name {
        Some(name) => audit_history::named_point(&store, &cluster, name).await.map_err(boot_error("choose snapshots"))?,
        None => (options.at, options.epoch),
    };
    let keys = |version: u32| unsealed.keyring.snapshot_key(version, &cluster);
    let reader = BackupReader { store, at, epoch: timeline, trusted, keys: &keys, disk };
    let (selection, folded) = reader.read(Some(options.mismatch), progress).await?;
    Ok(Backup { selection, folded, at })
}

/// Plans the new timeline and, unless this is a dry run, writes its first node.
async fn write_node(
    config: &Config,
    platform: &Platform,
    unsealed: Unsealed,
    Backup { selection, folded, at }: Backup,
    members: BTreeMap<u64, raft::Member>,
    options: &RestoreOptions,
    progress: Progress<'_>,
) -> Result<RestoreReport, BootError> {
    let disk = &*platform.disk;
    let old = read_position(&selection.position).map_err(boot_error("the position of the snapshot"))?.members;
    check_new_id(&old, config.node.id).map_err(boot_error("setting node.id"))?;
    let sources = loss::Sources {
        store: &selection.store,
        followed: &selection.followed,
        successions: &selection.known.successions,
        unsealed: &unsealed,
        disk,
    };
    let reapply = if options.reapply { loss::Reapply::Revocations } else { loss::Reapply::Nothing };
    let replaces = selection.known.epochs.iter().copied().collect();
    let planner = Planner { platform, applied: &folded.applied, replaces, intent: options.intent, reapply };
    let plan = planner.plan(&sources).await.map_err(boot_error("read the backup location"))?;
    let mut report = build_report(&selection, &folded, members.keys().copied().collect(), &plan);
    if plan.takeover.is_some() {
        let standbys = folded.applied.state.members().standbys().filter(|_| at == RestorePoint::Newest).collect();
        report.warnings = Alternatives { reached: report.revision, saved: 0, successor: None, standbys }.advice();
        report.warnings.extend(config.backup.to.is_none().then(|| NO_BACKUPS.to_owned()));
    }
    report.warnings.extend(selection.fallback.iter().chain(&folded.warnings).cloned());
    report.audit =
        audit_history::find(&selection.store, &folded.applied.state).await.map_err(boot_error("list the audit backup"))?;
    if options.dry_run {
        return Ok(report);
    }
    let others: Vec<u64> = members.keys().copied().filter(|id| *id != config.node.id).collect();
    let copy = Attempt::replaceable(&config.node.data, options.intent, &others).map_err(boot_error("the data directory"))?;
    if !copy.is_some_and(|copy| copy.is_restore()) {
        check_empty(disk, &config.node.data)
            .map_err(|error| Attempt::explain(&config.node.data, error))
            .map_err(boot_error("the data directory"))?;
    }
    let local = init_local(config, platform, unsealed)?;
    check_keys(&local, &folded.applied).map_err(boot_error("the seal file"))?;
    let position =
        next_position(&selection.position, config.node.id, members).map_err(boot_error("the position of the snapshot"))?;
    let root_token = Some(start_attempt(config, platform, &local, options, &plan, others)?);
    let Plan { epoch, fork, carried_over, .. } = plan;
    let event = RecoveryEvent::Restored(Box::new(restore_record(&selection, &folded.applied, epoch)));
    let start = TimelineStart { config, platform, local: &local, position, epoch, event, root_token, fork, carried_over };
    if report.audit.is_some() {
        let marker = config.node.data.join(crate::archive::backup::RESTORED_FROM);
        storage::disk::replace(disk, &marker, selection.location.as_bytes()).map_err(boot_error("write the data directory"))?;
    }
    report.values_gone = begin(&start, folded, progress).map_err(boot_error("write the data directory"))?;
    chown_to_owner(&config.node.data).map_err(boot_error("give the data directory to its owner"))?;
    report.dry_run = false;
    report.token_file = Some(options.token_file.display().to_string());
    Ok(report)
}

/// Marks the data directory and writes the root token, in an order that lets the restore be run again after any step.
fn start_attempt(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    options: &RestoreOptions,
    plan: &Plan,
    others: Vec<u64>,
) -> Result<TokenHash, BootError> {
    let disk = &*platform.disk;
    let data = &config.node.data;
    let file = &options.token_file;
    let write_error = || boot_error::<std::io::Error>(format!("write the root token to {}", file.display()));
    if Attempt::read(data).is_some_and(|earlier| earlier.wrote_token(file, &local.barrier)) {
        std::fs::remove_file(file).map_err(write_error())?;
    } else if file.exists() {
        return Err(write_error()(std::io::Error::other("the file exists: name another one with --token-file")));
    }
    let token = new_token(&*platform.entropy);
    let hash = local.barrier.token_hash(&token);
    let marked = mark_restoring(disk, data).and_then(|()| Attempt::write(disk, data, plan, others, Some(&hash)));
    marked.map_err(boot_error("write the data directory"))?;
    options::write_token(file, &token).map_err(write_error())?;
    crate::fault::point("restore: token written");
    Ok(hash)
}

/// Opens the local node, first creating its identity if it has none.
fn init_local(config: &Config, platform: &Platform, unsealed: Unsealed) -> Result<LocalNode, BootError> {
    let context = || boot_error::<storage::IdentityError>("identity of this node");
    if !Identity::exists(&*platform.disk, &config.node.data).map_err(context())? {
        let owner = storage::Owner { cluster: unsealed.file.cluster(), node: config.node.id };
        let zone = &config.node.zone;
        let key = unsealed.keyring.identity();
        Identity::create(&*platform.disk, &config.node.data, owner, zone, key, &*platform.entropy).map_err(context())?;
    }
    open_local(config, platform, unsealed)
}

/// Reads a running cluster's past state from its backups.
///
/// # Errors
/// If the files do not reach that point, are damaged or another cluster's.
pub async fn read_state_at(
    barrier: &Arc<Barrier>,
    disk: &Arc<dyn Disk>,
    location: &str,
    at: RestorePoint,
    epoch: Option<u32>,
) -> Result<FoldedState, String> {
    let store = open_store(location).await?;
    let barrier = barrier.clone();
    let disk = disk.clone();
    let task = tokio::task::spawn_blocking(move || {
        let keys = |version: u32| barrier.snapshot_key(version);
        let has_key = |version: u32| keys(version).is_some();
        let trusted = Trusted { cluster: barrier.cluster(), signer: barrier.signer().public(), has_key: &has_key };
        let reader = BackupReader { store, at, epoch, trusted, keys: &keys, disk: &*disk };
        let read = tokio::runtime::Handle::current().block_on(reader.read(None, &mut |_, _, _| ()));
        let (selection, mut folded) = read.map_err(|error| error.cause)?;
        folded.downloads = Some(Box::new(selection));
        Ok(folded)
    });
    task.await.map_err(|error| error.to_string())?
}

/// Rejects the id of an old member, since the old node could return under it.
fn check_new_id(old: &BTreeMap<u64, raft::Member>, id: u64) -> Result<(), String> {
    if old.contains_key(&id) {
        return Err(format!(
            "node {id} was a member of the cluster when the snapshot was made; create nodes with new ids (holdfastd kit --add), \
             because an old disk with that id could rejoin"
        ));
    }
    Ok(())
}

/// Checks that every environment key unwraps. Otherwise the cluster would look healthy while values were unreadable.
fn check_keys(local: &LocalNode, applied: &AppliedState) -> Result<(), String> {
    let view = crate::engine::View { state: applied.state.clone(), chain: applied.chain };
    local
        .barrier
        .check_all(&view)
        .map_err(|error| format!("{error}: restore with a seal file of the time of the snapshot, or from a newer snapshot"))
}

fn restore_record(selection: &Selection, applied: &AppliedState, epoch: u32) -> Restored {
    let state = &applied.state;
    let digest = hex::decode(&selection.last().digest).ok().and_then(|digest| digest.try_into().ok());
    Restored {
        epoch,
        from_epoch: state.epoch(),
        revision: state.revision(),
        stamp: state.stamp(),
        files: selection.files.iter().map(|(entry, _)| entry.file.clone()).collect(),
        from: selection.location.clone(),
        digest: digest.unwrap_or_default(),
        by: options::operator(),
    }
}

fn build_report(selection: &Selection, folded: &FoldedState, members: Vec<u64>, plan: &Plan) -> RestoreReport {
    let AppliedState { state, chain } = &folded.applied;
    let live = |env: &node_domain::state::Environment| env.secrets.values().filter(|secret| secret.live().is_some()).count();
    let environments = state.environments().map(|env| (env.metadata.name.to_string(), live(env) as u64));
    RestoreReport {
        cluster: hex::encode(state.cluster()),
        files: selection.files.iter().map(|(entry, _)| entry.file.clone()).collect(),
        bytes: selection.files.iter().map(|(entry, _)| entry.bytes).sum(),
        revision: state.revision().0,
        stamp_us: state.stamp().0,
        chain: hex::encode(chain),
        state_digest: hex::encode(&state.digest()),
        epoch: plan.epoch,
        environments: environments.collect(),
        secrets: state.secret_count(),
        values: folded.value_count,
        values_gone: 0,
        tokens_ended: state.token_count() as u64,
        members,
        dry_run: true,
        token_file: None,
        audit: None,
        role: plan.fork.role().word(),
        supersedes: plan.fork.supersedes.clone(),
        paused: count_external(state),
        leases_ended: state.areas().leases.count(),
        later: plan.later.clone(),
        warnings: Vec::new(),
        restorable: selection.restorable.clone(),
    }
}

/// The number of connections and stores.
fn count_external(state: &State) -> usize {
    let connections = state.rotation().environments().map(|(_, env)| env.connections.len());
    connections.chain(state.areas().stores.environments().map(|(_, env)| env.stores.len())).sum()
}
