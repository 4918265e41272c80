//! Opens a node's data directory: its identity with the keyring, and its stores with the storage key.
//!
//! # A node's directory
//!
//! ```text
//! holdfast.toml  seal.json  seal.key  tls/    from the kit
//! data/identity.json      the node's identity and storage key
//! data/lock               allows one process at a time
//! data/members.json       cached addresses of the other members
//! data/wal/               the Raft log and vote
//! data/journal/           the audit log
//! data/index/             sled: the audit log's index. It can be deleted while the node is stopped, and is rebuilt
//! data/baselines/         access baselines (node/core/src/archive/baseline/file.rs). They can be deleted while the node is stopped, and are rebuilt
//! data/snapshots/         the two newest Raft snapshots
//! data/backups/           snapshots being uploaded; cleared at startup
//! data/streams/           files of audit streams, unless journal.stream_directory is set
//! data/restored-from      the backup location of a restore, from which earlier audit records are reattached
//! data/state/             sled: encrypted values, one directory per environment; .system tracks their progress
//! data/superseded         a later timeline has replaced this node's; the node refuses requests
//! data/revoked-epochs     timelines that cannot fence this node; data/unfenced exists until the journal says so
//! data/takeover           why this timeline may take the backup location
//! data/predecessors.json  the old members, which a restored node keeps fencing
//! data/backup-volume      the backup directory was on another file system
//! data/before-epoch-N/    a survivor's log and snapshots from before a quorum recovery
//! data/restoring          marks an interrupted restore. The node does not start
//! data/recovering         marks an interrupted recovery and locates the old files. The node does not start until it is rerun
//! data/came-apart.json    marks a state that diverged from the majority: cause, log entry and count
//! data/rebuilding-state   the state did not match its digest, and no snapshot has been written since the restart
//! data/clock-jumps.json   recent forward jumps of the clock, which retention ignores. Optional
//! data/lost-log           marks a log that was rolled back. The node does not start
//! data/sealed-alone.json  a seal that no quorum has recorded yet: token and time
//! ```

pub mod lost_log;
pub mod startup_repair;

use crate::config::Config;
use crate::engine::applied_state::AppliedState;
use crate::engine::digests::Digests;
use crate::engine::fold::{Fold, FoldStores};
use crate::engine::materializer::Materializer;
use crate::engine::snapshots::{RestoreOutcome, Snapshots};
use crate::engine::stores::Stores;
use crate::engine::{Barrier, PublishedView, Values, View};
use crate::platform::{BootError, Platform, boot_error};
use crate::repair::Repairs;
use crate::seal::manager::FIRST_START;
use crate::seal::{SealStore, Unsealed};
use crate::stored::checkpoints::has_synced_checkpoint;
use node_domain::State;
use node_domain::repair::RepairPart;
use raft::Epoch;
use startup_repair::StartupRepair;
use std::path::Path;
use std::sync::{Arc, Weak};
use storage::journal::{Journal, JournalError, JournalOptions};
use storage::journal_index::{CHAPTER_RECORDS, IndexOptions, Indexer, JournalIndex};
use storage::wal::{Wal, WalOptions};
use storage::{DataDirLock, Identity, Owner, PageCache, Recovered};
use storage_crypto::key::Key;
use storage_crypto::signing::Signer;

/// A file in the data directory of a node that rejoins: the only epoch that it accepts while it is empty.
pub(crate) const PINNED_EPOCH: &str = "rejoined-epoch";

/// A node's identity, keys and data directory lock, which it loads before it contacts any peer.
pub struct LocalNode {
    pub(crate) identity: Identity,
    pub lock: DataDirLock,
    pub owner: Owner,
    pub barrier: Arc<Barrier>,
    pub identity_key: Key,
    pub(crate) storage_key: Key,
    pub seal_store: Arc<SealStore>,
}

impl LocalNode {
    /// The key with which this node signs checkpoints. It is derived from the node's storage key, so it is in no snapshot or backup.
    pub fn checkpoint_signer(&self) -> Signer {
        Signer::derive(&self.storage_key, "holdfast/v1/journal/checkpoint", &self.owner.cluster)
    }
}

/// The opened stores of a node, at the state of its newest snapshot.
pub struct NodeStores {
    pub wal: Wal,
    pub journal: Journal,
    pub index: Indexer,
    pub values: Arc<Values>,
    pub pages: Arc<PageCache>,
    pub materializer: Arc<Materializer>,
    pub published: Arc<PublishedView>,
    pub fold: Arc<Fold>,
    pub snapshots: Arc<Snapshots>,
    pub stores: Weak<Stores>,
    pub repairs: Arc<Repairs>,
    pub digests: Arc<Digests>,
    pub epoch: Epoch,
}

/// Locks the data directory and loads the node's identity and keys. Fails if the data belongs to another node or cluster.
pub fn open_local(config: &Config, platform: &Platform, unsealed: Unsealed) -> Result<LocalNode, BootError> {
    let cluster = unsealed.file.cluster();
    let lock = DataDirLock::acquire(&config.node.data).map_err(boot_error("lock the data directory"))?;
    lost_log::check(&config.node.data).map_err(boot_error("this node's data directory is an outdated copy"))?;
    let owner = Owner { cluster, node: config.node.id };
    ensure_identity(config, platform, &unsealed, owner)?;
    let identity = Identity::open(&*platform.disk, &config.node.data, unsealed.keyring.identity(), Some(&cluster));
    let identity = identity.map_err(boot_error("identity of this node"))?;
    if identity.node != config.node.id {
        let cause =
            format!("{} is the data of node {}, not of node {}", config.node.data.display(), identity.node, config.node.id);
        return Err(BootError::new("setting node.id", cause));
    }
    let identity_key = unsealed.keyring.identity().duplicate();
    let barrier = Arc::new(Barrier::new(cluster, unsealed.keyring.duplicate(), platform.entropy.clone()));
    let seal_store = SealStore::new(platform.disk.clone(), &config.seal, platform.entropy.clone(), barrier.clone(), unsealed);
    let storage_key = identity.storage_key.duplicate();
    Ok(LocalNode { identity, lock, owner, barrier, identity_key, storage_key, seal_store: Arc::new(seal_store) })
}

/// Creates the identity if the first-start marker exists, and removes the marker. Without the marker, a missing identity means
/// lost data, and such a node must not return under its old id.
fn ensure_identity(config: &Config, platform: &Platform, unsealed: &Unsealed, owner: Owner) -> Result<(), BootError> {
    let marker = config.node.data.join(FIRST_START);
    let exists = platform.disk.exists(&marker).map_err(boot_error("look for the marker of a first start"))?;
    if !exists {
        return Ok(());
    }
    if !Identity::exists(&*platform.disk, &config.node.data).map_err(boot_error("identity of this node"))? {
        let key = unsealed.keyring.identity();
        let created = Identity::create(&*platform.disk, &config.node.data, owner, &config.node.zone, key, &*platform.entropy);
        created.map_err(boot_error("make the identity of this node"))?;
    }
    let removed = platform.disk.remove(&marker).and_then(|()| platform.disk.sync_dir(&config.node.data));
    removed.map_err(boot_error("remove the marker of a first start"))
}

/// Opens the write-ahead log of a node.
pub(crate) fn open_wal(config: &Config, platform: &Platform, local: &LocalNode) -> Result<(Wal, Recovered), BootError> {
    let key = local.storage_key.derive("holdfast/v1/storage/wal", &local.owner.cluster);
    let segment_bytes = config.replication.log_segment_bytes(config.storage.segment_bytes);
    let entropy = platform.entropy.clone();
    let cache_bytes = config.storage.cache_budget().log as usize;
    let options = WalOptions { segment_bytes, cache_bytes, entropy, ..WalOptions::default() };
    let opened = Wal::open(platform.disk.clone(), &config.node.data.join("wal"), key, local.owner, options);
    opened.map_err(boot_error("open the write-ahead log"))
}

/// Opens the journal of a node.
pub(crate) fn open_journal(config: &Config, platform: &Platform, local: &LocalNode) -> Result<Journal, JournalError> {
    let key = local.identity.journal_key();
    let segment_bytes = config.storage.segment_bytes;
    let entropy = platform.entropy.clone();
    let cache_bytes = config.storage.cache_budget().journal as usize;
    let options = JournalOptions { segment_bytes, cache_bytes, entropy, ..JournalOptions::default() };
    let opened = Journal::open(platform.disk.clone(), &config.node.data.join("journal"), key, local.owner, options);
    opened.map(|(journal, _)| journal)
}

/// Creates the journal's index, and starts its indexing thread.
fn index_journal(config: &Config, local: &LocalNode, journal: &Journal, cache: Arc<PageCache>) -> Result<Indexer, BootError> {
    let options = IndexOptions {
        directory: config.node.data.join("index"),
        key: local.storage_key.derive("holdfast/v1/storage/index", &local.owner.cluster),
        owner: local.owner,
        chapter_records: CHAPTER_RECORDS,
        cache,
    };
    let index = JournalIndex::new(journal.clone(), options);
    Indexer::start(Arc::new(index)).map_err(boot_error("start the thread that indexes the journal"))
}

/// Returns the error for a lost Raft log. Without its votes and acknowledged entries, the node could contradict them under the
/// same id.
fn lost_log_error(path: &Path, node: u64) -> BootError {
    let cause = format!(
        "{} is empty, although this node has records and snapshots: its log is lost, so it must not rejoin under the same node \
         id; keep its directory, remove node {node} from the cluster (holdfast cluster remove {node}) and add a node with an \
         empty directory and a new id (holdfastd kit --add, holdfast cluster add-learner)",
        path.display()
    );
    BootError::new("open the write-ahead log", cause)
}

/// Loads the starting state from the newest snapshot, or from another member if a needed snapshot is missing or the state has
/// diverged.
fn load_state(
    startup: &StartupRepair,
    snapshots: &Snapshots,
    wal: &Wal,
    purged: Option<u64>,
    materializer: &Materializer,
    values: &Values,
) -> Result<Option<AppliedState>, BootError> {
    let install = |path: &Path| snapshots.install(path, materializer, values);
    if let Some(marker) = startup.check_divergence()? {
        return startup.replace_state(snapshots, wal, marker.index.max(purged.unwrap_or(0)), install).map(Some);
    }
    let on_damage = |why| startup.repairs.begin(RepairPart::Snapshot, why);
    let restored = snapshots.restore_newest(materializer, values, purged, on_damage);
    Ok(match restored.map_err(boot_error("restore the newest snapshot"))? {
        RestoreOutcome::State(applied) => Some(*applied),
        RestoreOutcome::Empty => None,
        RestoreOutcome::Lost { index_min, mismatch } => {
            let replaced = startup.replace_state(snapshots, wal, index_min, install);
            Some(replaced.map_err(|mut error| {
                if let Some(mismatch) = mismatch {
                    error.cause.push_str(&format!(
                        ". In this node's own snapshot, {mismatch}. Restore a backup, or load it as it is with `holdfastd recover \
                         --accept-state-mismatch` (see operate/self-repair.md)"
                    ));
                }
                error
            })?)
        }
    })
}

/// The epoch in [`PINNED_EPOCH`], or 0 for any.
pub(crate) fn pinned_epoch(data: &Path) -> u32 {
    std::fs::read_to_string(data.join(PINNED_EPOCH)).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}

pub fn open_stores(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    startup: &StartupRepair,
) -> Result<NodeStores, BootError> {
    let data = &config.node.data;
    crate::restore_markers::check_finished(data).map_err(boot_error("open the data directory"))?;
    let (wal, recovered) = open_wal(config, platform, local)?;
    let journal = startup.open_journal(|| open_journal(config, platform, local))?;
    let key = local.storage_key.derive("holdfast/v1/storage/state", &local.owner.cluster);
    let budget = config.storage.cache_budget();
    let pages = Arc::new(PageCache::new(budget.pages));
    let stores = Arc::new(Stores::new(data.join("state"), key, local.owner).with_cache(pages.clone()));
    let values = Arc::new(Values::new(stores.clone(), budget.values));
    let materializer =
        Arc::new(Materializer::start(stores.clone(), values.clone()).map_err(boot_error("start the materializer"))?);
    let snapshots = Snapshots::open(platform, data.join("snapshots"), local.barrier.clone(), local.owner, stores.clone())
        .map_err(boot_error("open the snapshots"))?;
    let snapshots = Arc::new(snapshots);
    let log_is_new = recovered == Recovered::default();
    if log_is_new && (!journal.head().is_empty() || snapshots.newest().map_err(boot_error("open the snapshots"))?.is_some()) {
        return Err(lost_log_error(&data.join("wal"), local.owner.node));
    }
    let purged = recovered.purged.as_ref().map(|(index, _)| *index);
    let applied = load_state(startup, &snapshots, &wal, purged, &materializer, &values)?;
    let AppliedState { state, chain } = applied.unwrap_or_else(|| AppliedState::genesis(State::empty(local.owner.cluster)));
    // A corrupt state may have removed values, which the replay then has to write again.
    if has_synced_checkpoint(&state) && !crate::repair::state::is_rebuilding(&*platform.disk, data) {
        stores.load_checkpoint();
    }
    let head = journal.head();
    if head.next_seq == 0 || head.next_seq <= state.revision().0 {
        if state.revision().0 > 0 && !crate::repair::records::awaits_timeline(&state) {
            // The node crashed after it installed a leader's snapshot, before it reset the journal.
            tracing::warn!(
                journal = head.next_seq,
                snapshot = state.revision().0,
                "the journal ends before the snapshot: continuing it from the snapshot"
            );
        }
        journal.reset(state.revision().0 + 1, chain).map_err(boot_error("start the journal"))?;
    }
    let view = View { state, chain };
    crate::feature_level::check_level(&platform.build, view.state.members().level()).map_err(boot_error("read the state"))?;
    local.barrier.sync_keys(&view.state);
    local.barrier.check(&view).map_err(boot_error("unseal"))?;
    let epoch =
        Epoch::new(if view.state.revision().0 == 0 && wal.last().is_none() { pinned_epoch(data) } else { view.state.epoch() });
    let published = Arc::new(PublishedView::new(view.clone()));
    let barrier = local.barrier.clone();
    let parts = FoldStores {
        journal: journal.clone(),
        values: values.clone(),
        materializer: materializer.clone(),
        snapshots: snapshots.clone(),
    };
    let digests = Arc::new(Digests::new(platform.disk.clone(), data.clone()));
    let fold = Fold::new(view, published.clone(), parts, barrier, digests.clone(), epoch.clone(), platform.build.clone());
    let stores = Arc::downgrade(&stores);
    let fold = Arc::new(fold);
    let repairs = startup.repairs.clone();
    let index = index_journal(config, local, &journal, pages.clone())?;
    Ok(NodeStores {
        wal,
        journal,
        index,
        values,
        pages,
        materializer,
        published,
        fold,
        snapshots,
        stores,
        repairs,
        digests,
        epoch,
    })
}
