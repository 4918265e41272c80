//! Restoring into a new cluster: one node with an empty data directory becomes the beginning of the next timeline.
//!
//! Everything is read and checked before anything is written: the files of the set, whole and signed by this cluster; the state that they
//! lead to, by chain and digest. The node then stands at that state, with the new members in its snapshot and a record after it that
//! says where it came from; the others are empty, vote for it, and get all of it as any node that lacks the log.

mod attempt;
mod audit_history;
mod branch;
mod catch_up;
mod fold;
mod locations;
mod loss;
mod new_kit;
mod options;
mod planner;
mod promotion;
mod recover;
mod rejoin;
mod sealed_members;
mod search;
mod selection;
mod survivor;
mod timeline_start;
mod unseal;
mod values;

pub(crate) use attempt::is_test_copy;
pub use audit_history::AuditHistory;
pub use branch::export_branch;
pub use catch_up::BackupSurvey;
pub use fold::Folded;
pub use loss::{ChangeList, Loss, LostChange};
pub use new_kit::NewKit;
pub use options::{Point, Wish};
pub use planner::Intent;
pub use promotion::{promote, undo_promotion};
pub use recover::{RecoverOptions, RecoverReport, recover};
pub use rejoin::{OldNode, set_aside};
pub use survivor::{Holding, inspect};

use crate::config::Config;
use crate::data_dir::{Local, open_local};
use crate::engine::Sealing;
use crate::engine::applied_state::Standing;
use crate::engine::barrier::new_token;
use crate::ownership::give_to_owner;
use crate::platform::{Ambient, BootError, failed};
use crate::seal::Unsealed;
use attempt::Attempt;
use fold::fold;
use node_domain::State;
use node_domain::ids::TokenHash;
use node_domain::recovery::{RecoveryEvent, Restored};
use options::members;
use planner::{Alternatives, Plan, Planner};
use raft::timeline::{next_position, read_position};
use selection::{Chosen, Trusted, choose, open_store};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{Disk, Identity};
use storage_backup::Restorable;
use storage_crypto::hex;
use timeline_start::{Beginning, begin, check_empty, mark_restoring};

const NO_BACKUPS: &str = "backup.to is not in this node's settings: set it on every node, or the cluster saves no backups";

/// What somebody who restores is told as it goes on: what is being done, and how much of it is done.
pub type Progress<'a> = &'a mut (dyn FnMut(&str, u64, u64) + Send);

/// What a restore found, and did where it was no dry run.
#[derive(Clone, Debug, Serialize)]
pub struct RestoreReport {
    /// The cluster.
    pub cluster: String,
    /// The files that were used, in order.
    pub files: Vec<String>,
    /// Their bytes.
    pub bytes: u64,
    /// The newest record that came back.
    pub revision: u64,
    /// Its time, microseconds since 1970.
    pub stamp_us: u64,
    /// The journal's chain at it.
    pub chain: String,
    /// Digest of the state.
    pub state_digest: String,
    /// The epoch that starts.
    pub epoch: u32,
    /// Secrets that can be read, by environment.
    pub environments: Vec<(String, u64)>,
    /// Secrets in all environments, hidden ones among them.
    pub secrets: u64,
    /// Values: versions that were not destroyed.
    pub values: u64,
    /// Those of them that were destroyed while the full snapshot was written: the new cluster's journal says so. Not known in a dry run.
    pub values_gone: u64,
    /// Tokens that end.
    pub tokens_ended: u64,
    /// The members of the new cluster.
    pub members: Vec<u64>,
    /// Whether nothing was written.
    pub dry_run: bool,
    /// Where the new root token lies; none in a dry run.
    pub token_file: Option<String>,
    /// The earlier audit records that the node will reattach; none if the location has no audit backup.
    pub audit: Option<AuditHistory>,
    /// What the location restores. Files beyond the restore point were listed, but not read.
    pub restorable: Restorable,
    /// `live` or `test-copy`.
    pub role: &'static str,
    /// The epochs whose nodes stop when they learn of this one.
    pub supersedes: Vec<u32>,
    /// Connections and stores that wait for a check.
    pub paused: usize,
    /// Dynamic database users that are dropped when their connection is resumed.
    pub leases_ended: usize,
    /// What happened after the restore point.
    pub later: Loss,
    /// The running owner of the backup location, if that is why this is a test copy.
    pub live_owner: Option<String>,
    /// Ways that may lose less, and settings that need attention.
    pub warnings: Vec<String>,
}

/// Restores one node. Nothing is written before everything has been checked.
///
/// # Errors
/// When the files do not lead to the wished point, are damaged or another cluster's, or when the data directory is not empty.
pub async fn restore(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<zeroize::Zeroizing<String>>,
    wish: &Wish,
    progress: Progress<'_>,
) -> Result<RestoreReport, BootError> {
    let unsealed = crate::seal::unseal::unseal_offline(config, ambient, texts).await.map_err(failed("unseal"))?;
    let members = members(wish, config).map_err(failed("the members of the new cluster"))?;
    let backup = read_backup(&unsealed, ambient, wish, progress).await?;
    let differences = match wish.intent {
        Intent::TestCopy => Vec::new(),
        Intent::LiveIfAlone | Intent::TakeOver => locations::compare_with_node(config, &unsealed, &backup.chosen).await,
    };
    let mut report = write_node(config, ambient, (unsealed, backup), members, wish, progress).await?;
    report.warnings.extend(differences);
    Ok(report)
}

/// The state at the restore point, and the files that it was read from.
struct Backup {
    chosen: Chosen,
    folded: Folded,
    at: Point,
}

async fn read_backup(unsealed: &Unsealed, ambient: &Ambient, wish: &Wish, progress: Progress<'_>) -> Result<Backup, BootError> {
    let cluster = unsealed.file.cluster();
    let signer = unsealed.ring.snapshot_signer(&cluster).public();
    let has_key = |version: u32| unsealed.ring.snapshot_key(version, &cluster).is_some();
    let trusted = Trusted { cluster, signer, has_key: &has_key };
    let store = open_store(&wish.from).await.map_err(failed("choose snapshots"))?;
    let disk = &*ambient.disk;
    let (at, timeline) = match &wish.name {
        Some(name) => audit_history::named_point(&store, &cluster, name).await.map_err(failed("choose snapshots"))?,
        None => (wish.at, wish.epoch),
    };
    let chosen = choose(store, at, timeline, &trusted, progress).await.map_err(failed("choose snapshots"))?;
    let keys = |version: u32| unsealed.ring.snapshot_key(version, &cluster);
    let folded = fold(&chosen, disk, &keys, at, progress).map_err(failed("read the snapshots"))?;
    Ok(Backup { chosen, folded, at })
}

/// Plans the new timeline and, unless this is a dry run, writes its first node.
async fn write_node(
    config: &Config,
    ambient: &Ambient,
    (unsealed, Backup { chosen, folded, at }): (Unsealed, Backup),
    members: BTreeMap<u64, raft::Member>,
    wish: &Wish,
    progress: Progress<'_>,
) -> Result<RestoreReport, BootError> {
    let disk = &*ambient.disk;
    let old = read_position(&chosen.position).map_err(failed("the position of the snapshot"))?.members;
    check_new(&old, config.node.id).map_err(failed("setting node.id"))?;
    let sources = loss::Sources {
        store: &chosen.store,
        followed: &chosen.followed,
        successions: &chosen.known.successions,
        unsealed: &unsealed,
        disk,
    };
    let reapply = if wish.reapply { loss::Reapply::Revocations } else { loss::Reapply::Nothing };
    let replaces = chosen.known.epochs.iter().copied().collect();
    let planner = Planner { ambient, standing: &folded.standing, replaces, intent: wish.intent, reapply };
    let plan = planner.plan(&sources, config.backup.to.as_deref(), &old).await.map_err(failed("read the backup location"))?;
    let mut report = report(&chosen, &folded, members.keys().copied().collect(), &plan);
    if plan.takeover.is_some() {
        let standbys = folded.standing.state.members().standbys().filter(|_| at == Point::Newest).collect();
        report.warnings = Alternatives { reached: report.revision, saved: 0, successor: None, standbys }.advice();
        report.warnings.extend(config.backup.to.is_none().then(|| NO_BACKUPS.to_owned()));
    }
    report.audit = audit_history::find(&chosen.store, &folded.standing.state).await.map_err(failed("list the audit backup"))?;
    if wish.dry_run {
        return Ok(report);
    }
    let others: Vec<u64> = members.keys().copied().filter(|id| *id != config.node.id).collect();
    let copy = Attempt::replaceable(&config.node.data, wish.intent, &others).map_err(failed("the data directory"))?;
    if !copy.is_some_and(|copy| copy.is_restore()) {
        check_empty(disk, &config.node.data)
            .map_err(|error| Attempt::explain(&config.node.data, error))
            .map_err(failed("the data directory"))?;
    }
    let local = local(config, ambient, unsealed)?;
    check_keys(&local, &folded.standing).map_err(failed("the seal file"))?;
    let position = next_position(&chosen.position, config.node.id, members).map_err(failed("the position of the snapshot"))?;
    let root_token = Some(start_attempt(config, ambient, &local, wish, (&plan, others))?);
    let Plan { epoch, fork, carried_over, .. } = plan;
    let event = RecoveryEvent::Restored(Box::new(restored(&chosen, &folded.standing, epoch)));
    let beginning = Beginning { config, ambient, local: &local, position, epoch, event, root_token, fork, carried_over };
    if report.audit.is_some() {
        let marker = config.node.data.join(crate::archive::backup::RESTORED_FROM);
        storage::disk::replace(disk, &marker, chosen.place.as_bytes()).map_err(failed("write the data directory"))?;
    }
    report.values_gone = begin(&beginning, folded, progress).map_err(failed("write the data directory"))?;
    give_to_owner(&config.node.data).map_err(failed("give the data directory to its owner"))?;
    report.dry_run = false;
    report.token_file = Some(wish.token_file.display().to_string());
    Ok(report)
}

/// Marks the data directory and writes the root token, in an order that lets the restore be run again after any step.
fn start_attempt(
    config: &Config,
    ambient: &Ambient,
    local: &Local,
    wish: &Wish,
    (plan, others): (&Plan, Vec<u64>),
) -> Result<TokenHash, BootError> {
    let (disk, data, file) = (&*ambient.disk, &config.node.data, &wish.token_file);
    let unwritten = || failed::<std::io::Error>(format!("write the root token to {}", file.display()));
    if Attempt::read(data).is_some_and(|earlier| earlier.wrote_token(file, &local.sealing)) {
        std::fs::remove_file(file).map_err(unwritten())?;
    } else if file.exists() {
        return Err(unwritten()(std::io::Error::other("the file exists: name another one with --token-file")));
    }
    let token = new_token(&*ambient.entropy);
    let hash = local.sealing.token_hash(&token);
    let noted = mark_restoring(disk, data).and_then(|()| Attempt::write(disk, data, plan, others, Some(&hash)));
    noted.map_err(failed("write the data directory"))?;
    options::write_token(file, &token).map_err(unwritten())?;
    crate::fault::point("restore: token written");
    Ok(hash)
}

/// A node that never started gets its identity here.
fn local(config: &Config, ambient: &Ambient, unsealed: Unsealed) -> Result<Local, BootError> {
    let doing = || failed::<storage::IdentityError>("identity of this node");
    if !Identity::exists(&*ambient.disk, &config.node.data).map_err(doing())? {
        let owner = storage::Owner { cluster: unsealed.file.cluster(), node: config.node.id };
        let (zone, key) = (&config.node.zone, unsealed.ring.identity());
        Identity::create(&*ambient.disk, &config.node.data, owner, zone, key, &*ambient.entropy).map_err(doing())?;
    }
    open_local(config, ambient, unsealed)
}

/// The state of a running cluster as its snapshots have it at a point.
///
/// # Errors
/// When the files do not lead there, are damaged or another cluster's.
pub async fn look_back(
    sealing: &Arc<Sealing>,
    disk: &Arc<dyn Disk>,
    place: &str,
    at: Point,
    epoch: Option<u32>,
) -> Result<Folded, String> {
    let has_key = |version: u32| sealing.snapshot_key(version).is_some();
    let trusted = Trusted { cluster: sealing.cluster(), signer: sealing.signer().public(), has_key: &has_key };
    let chosen = choose(open_store(place).await?, at, epoch, &trusted, &mut |_, _, _| ()).await?;
    let (sealing, disk) = (sealing.clone(), disk.clone());
    let folding = tokio::task::spawn_blocking(move || {
        let keys = |version: u32| sealing.snapshot_key(version);
        let mut folded = fold(&chosen, &*disk, &keys, at, &mut |_, _, _| ()).map_err(|error| error.to_string())?;
        folded.brought = Some(Box::new(chosen));
        Ok(folded)
    });
    folding.await.map_err(|error| error.to_string())?
}

/// A number stands for one disk: an old node under the same number could come back.
fn check_new(old: &BTreeMap<u64, raft::Member>, id: u64) -> Result<(), String> {
    if old.contains_key(&id) {
        return Err(format!(
            "node {id} was a member of the cluster when the snapshot was made; create nodes with new ids (holdfastd kit --add), \
             because an old disk with that id could rejoin"
        ));
    }
    Ok(())
}

/// Every key of the state must open, or what it seals would be lost behind a cluster that looks whole.
fn check_keys(local: &Local, standing: &Standing) -> Result<(), String> {
    let view = crate::engine::View { state: standing.state.clone(), chain: standing.chain };
    local
        .sealing
        .check_all(&view)
        .map_err(|error| format!("{error}: restore with a seal file of the time of the snapshot, or from a newer snapshot"))
}

fn restored(chosen: &Chosen, standing: &Standing, epoch: u32) -> Restored {
    let state = &standing.state;
    let digest = hex::decode(&chosen.last().digest).ok().and_then(|digest| digest.try_into().ok());
    Restored {
        epoch,
        from_epoch: state.epoch(),
        revision: state.revision(),
        stamp: state.stamp(),
        files: chosen.files.iter().map(|(entry, _)| entry.file.clone()).collect(),
        from: chosen.place.clone(),
        digest: digest.unwrap_or_default(),
        by: options::operator(),
    }
}

fn report(chosen: &Chosen, folded: &Folded, members: Vec<u64>, plan: &Plan) -> RestoreReport {
    let Standing { state, chain } = &folded.standing;
    let live = |home: &node_domain::state::Environment| home.secrets.values().filter(|secret| secret.live().is_some()).count();
    let environments = state.environments().map(|home| (home.about.name.to_string(), live(home) as u64));
    RestoreReport {
        cluster: hex::encode(state.cluster()),
        files: chosen.files.iter().map(|(entry, _)| entry.file.clone()).collect(),
        bytes: chosen.files.iter().map(|(entry, _)| entry.bytes).sum(),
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
        paused: outside_systems(state),
        leases_ended: state.areas().leases.count(),
        later: plan.later.clone(),
        live_owner: plan.live_owner.clone(),
        warnings: Vec::new(),
        restorable: chosen.restorable.clone(),
    }
}

/// The number of connections and stores.
fn outside_systems(state: &State) -> usize {
    let connections = state.rotation().homes().map(|(_, home)| home.connections.len());
    connections.chain(state.areas().stores.homes().map(|(_, home)| home.stores.len())).sum()
}
