//! Watches: streams past and live changes after an index. They are read from the journal, so none is missed or repeated.

use crate::api::convert;
use crate::request::change_feed::may_concern_watches;
use crate::request::streams::OpenStream;
use crate::request::{Caller, Reply, ServiceContext};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::AreaEvent;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::{AccessContext, Capability};
use node_domain::state::ListFilter;
use node_domain::{Event, Rejection};
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::injected_bugs;
use storage::journal::{JournalError, StoredRecord};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The stream of a watch.
pub(crate) type Events = ReceiverStream<Reply<v1::WatchEvent>>;

/// Maximum number of events queued for a slow watcher. Later ones are read from the journal when it catches up.
const QUEUE_MAX: usize = 32;
/// Records read from the journal at once.
pub(crate) const READ_RECORDS: usize = 1024;
/// Bytes read from the journal at once, at least one record.
pub(crate) const READ_BYTES: usize = 4 << 20;
/// Interval between progress events (heartbeats), regardless of other activity.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// The estimated memory overhead of one watched path, in addition to its text.
const PATH_OVERHEAD_BYTES: usize = 64;

/// What a watch reports: what the caller may list in `folder`, and `paths`, all of which they must be allowed to read.
pub(crate) struct Scope {
    pub(crate) environment: EnvironmentName,
    pub(crate) folder: Option<Folder>,
    pub(crate) paths: BTreeSet<SecretPath>,
}

impl Scope {
    pub(crate) fn parse(message: &v1::WatchPathsRequest) -> Result<Scope, Rejection> {
        Ok(Scope {
            environment: EnvironmentName::parse(&message.environment)?,
            folder: message.prefix.as_deref().map(Folder::parse).transpose()?,
            paths: message.paths.iter().map(|path| convert::path(path)).collect::<Result<_, Rejection>>()?,
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        self.paths.iter().map(|path| path.as_str().len() + PATH_OVERHEAD_BYTES).sum()
    }
}

/// Starts a watch after record `after_index`, or after the watch's own record if that is 0.
pub(crate) fn start(
    services: Arc<ServiceContext>,
    caller: Caller,
    scope: Scope,
    after_index: u64,
    own_index: u64,
    open: OpenStream,
) -> Reply<Events> {
    let first = services.journal.first_seq();
    if after_index > 0 && after_index.saturating_add(1) < first {
        return Err(Refused::out_of_range(format!(
            "this node's journal starts at index {first}: list what there is, then watch from the list's index"
        )));
    }
    let after = if after_index > 0 { after_index } else { own_index };
    let (sender, receiver) = mpsc::channel(QUEUE_MAX);
    if after_index == 0 {
        // A client that fails over before the first change needs an index to resume from. The new queue cannot be full.
        let _ = sender.try_send(Ok(progress(after)));
    }
    tokio::spawn(async move {
        let watch = Watch { services, caller, scope, sender, _open: open };
        if let Err(refused) = watch.run(after).await {
            let _ = watch.sender.send(Err(refused)).await;
        }
    });
    Ok(ReceiverStream::new(receiver))
}

fn progress(index: u64) -> v1::WatchEvent {
    v1::WatchEvent { index, progress: true, ..Default::default() }
}

/// A heartbeat that is due once the watch has sent the changes before it.
struct Heartbeat {
    cut_off: bool,
}

struct Watch {
    services: Arc<ServiceContext>,
    caller: Caller,
    scope: Scope,
    sender: mpsc::Sender<Reply<v1::WatchEvent>>,
    /// Counts against the stream limit until the watch is dropped.
    _open: OpenStream,
}

impl Watch {
    /// Runs until the watcher disconnects, or returns the error to send to it.
    async fn run(&self, after: u64) -> Result<(), Refused> {
        let mut cursor = after;
        let context = self.services.clone();
        let mut feed = self.services.streams.feed.subscribe(self.services.forwarder.published().follow_writes(), move |from| {
            let context = context.clone();
            async move { context.read_journal(from, READ_RECORDS).await }
        });
        let mut next_progress = std::pin::pin!(tokio::time::sleep(PROGRESS_INTERVAL));
        let mut heartbeat = None;
        let mut announced = BTreeSet::new();
        // The watcher may have cached values since `after`, and its access may have changed before this watch began.
        let mut access = self.read_access();
        let began = self.services.view().state.revision().0;
        let mut has_missed_change = access.is_none();
        loop {
            let mut is_behind = true;
            while is_behind {
                let recent = feed.borrow_and_update().since(cursor);
                is_behind = recent.is_none();
                let mut permit = None;
                let (records, next) = if let Some(recent) = recent {
                    recent
                } else {
                    permit = self.services.streams.journal_reads.acquire().await.ok();
                    let records = self.services.read_journal(cursor + 1, READ_RECORDS).await?;
                    let Some(last) = records.last().map(|last| last.seq) else { break };
                    // Hundreds of watches may resume at once, and must leave the runtime time for pings.
                    let relevant = raft::offload(move || Vec::from_iter(records.into_iter().filter(may_concern_watches))).await;
                    (relevant.map_err(|error| Refused::fault("read the journal", &error))?, last)
                };
                cursor = next;
                has_missed_change |= records.iter().take_while(|record| record.seq <= began).any(changes_permissions);
                let events = self.visible_events(&records)?;
                // Release the records and the read permit before sending, so that a slow watcher does not hold them.
                drop((records, permit));
                for event in events {
                    if self.sender.send(Ok(event)).await.is_err() {
                        return Ok(());
                    }
                }
            }
            let before = std::mem::replace(&mut access, self.read_access());
            if std::mem::take(&mut has_missed_change) || before != access {
                self.check_access()?;
                if self.sender.send(Ok(v1::WatchEvent { access_changed: true, ..progress(cursor) })).await.is_err() {
                    return Ok(());
                }
            }
            for window in self.new_maintenance(&mut announced) {
                if self.sender.send(Ok(v1::WatchEvent { maintenance: Some(window), ..progress(cursor) })).await.is_err() {
                    return Ok(());
                }
            }
            if let Some(Heartbeat { cut_off }) = heartbeat.take()
                && self.sender.send(Ok(v1::WatchEvent { cut_off, ..progress(cursor) })).await.is_err()
            {
                return Ok(());
            }
            tokio::select! {
                changed = feed.changed() => if changed.is_err() { return Ok(()) },
                () = self.sender.closed() => return Ok(()),
                () = self.services.gate.clone().closed() => return Err(self.services.gate.refusal()),
                () = &mut next_progress => {
                    heartbeat = Some(self.next_heartbeat().await?);
                    self.check_access()?;
                    next_progress.set(tokio::time::sleep(PROGRESS_INTERVAL));
                }
            }
        }
    }

    /// A node that is cut off misses changes. It ends a watch of named paths, whose heartbeats keep the client's cached values alive.
    ///
    /// A watch of a folder is only told, because released clients rely on it to survive an outage, during which no new watch can
    /// be opened.
    async fn next_heartbeat(&self) -> Result<Heartbeat, Refused> {
        let is_up_to_date = tokio::select! {
            is_up_to_date = self.services.forwarder.serving().is_up_to_date() => is_up_to_date,
            () = self.services.gate.clone().closed() => return Err(self.services.gate.refusal()),
        };
        if is_up_to_date || self.scope.paths.is_empty() {
            Ok(Heartbeat { cut_off: !is_up_to_date && !injected_bugs::is_active("cut-off-not-reported") })
        } else {
            Err(Refused::unavailable("no majority confirms that this node is up to date: watch on another node"))
        }
    }

    fn read_access(&self) -> Option<u64> {
        let view = self.services.view();
        let access = self.caller.access(&view, self.caller.token(&view).ok()?);
        // Use the current time, because time-based policy conditions also expire while no request advances the log time.
        let times = self.services.authn.clock.times(&view.state);
        view.state.read_access(&AccessContext { now: times.log, clock: times.clock, ..access }, &self.scope.environment)
    }

    /// The announcements and cancellations of maintenance that are not in `announced` yet. A watcher whose access has ended gets none.
    fn new_maintenance(&self, announced: &mut BTreeSet<(u64, bool)>) -> Vec<v1::PlannedMaintenance> {
        let view = self.services.view();
        let now = self.services.authn.clock.now();
        let current = || view.state.areas().posture.windows().filter(|window| window.ends.as_clock_time() > now);
        let before = std::mem::replace(announced, current().map(|window| (window.id, window.is_cancelled)).collect());
        let new =
            current().filter(|window| !before.contains(&(window.id, window.is_cancelled)) && self.list_filter(&view).is_ok());
        new.map(convert::maintenance_to_proto).collect()
    }

    /// Returns the filter for the paths that the watcher may list. Fails, ending the watch, if its token or a permission was
    /// revoked.
    fn list_filter<'a>(&'a self, view: &'a View) -> Result<ListFilter<'a>, Refused> {
        let Scope { environment, folder, paths } = &self.scope;
        let access = self.caller.access(view, self.caller.token(view)?);
        if let Some(folder) = folder {
            view.state.authorize_listing(&access, environment, folder.clone().into())?;
            view.state.check_unsealed_at(environment, folder.as_str())?;
        }
        // This runs for every write in the cluster, and one path is enough to notice a suspension or a seal.
        if let Some(first) = paths.first() {
            self.check_readable(view, first.as_str())?;
        }
        Ok(view.state.list_filter(&access, environment))
    }

    fn check_access(&self) -> Result<(), Refused> {
        let view = self.services.view();
        self.list_filter(&view)?;
        self.scope.paths.iter().try_for_each(|path| self.check_readable(&view, path.as_str()))
    }

    fn check_readable(&self, view: &View, path: &str) -> Result<(), Refused> {
        let access = self.caller.access(view, self.caller.token(view)?);
        view.state.authorize(&access, Capability::Read, Some(&self.scope.environment), path)?;
        Ok(view.state.check_unsealed_at(&self.scope.environment, path)?)
    }

    /// Returns the events in `records` that are in scope and that the watcher's current permissions allow.
    fn visible_events(&self, records: &[StoredRecord]) -> Result<Vec<v1::WatchEvent>, Refused> {
        let view = self.services.view();
        let filter = self.list_filter(&view)?;
        let mut events = Vec::new();
        let is_skipped =
            |record: &StoredRecord| record.seq.is_multiple_of(100) && injected_bugs::is_active("watch-skips-changes");
        for record in records.iter().filter(|record| !is_skipped(record)) {
            events.extend(self.events(record, &view, &filter)?);
        }
        Ok(events)
    }

    fn events(&self, record: &StoredRecord, view: &View, filter: &ListFilter<'_>) -> Result<Vec<v1::WatchEvent>, Refused> {
        let leaf = Leaf::decode(&record.leaf).map_err(|error| Refused::fault("read the journal", &error))?;
        if leaf.environment != self.scope.environment.as_str() {
            return Ok(Vec::new());
        }
        let event: Event = codec::decode(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))?;
        let Some((change, versions)) = describe_change(&event) else { return Ok(Vec::new()) };
        let moved_to = match &event {
            Event::SecretMoved { to, .. } | Event::SecretRenamed { to, .. } => Some(to.as_str()),
            _ => None,
        };
        let is_visible =
            |path: &&str| self.scope.folder.as_ref().is_some_and(|folder| folder.contains(path)) && filter.allows(path);
        // A folder watch reports a move at its destination, or else at its source. The other path may not be visible to the
        // watcher.
        let listed = moved_to.filter(is_visible).or(Some(leaf.subject).filter(is_visible));
        let mut events = Vec::new();
        for path in std::iter::once(leaf.subject).chain(moved_to) {
            if self.scope.paths.contains(path) {
                self.check_readable(view, path)?;
            } else if listed != Some(path) {
                continue;
            }
            let stamp_ms = leaf.stamp_us / 1000;
            let path = path.to_owned();
            let versions = versions.clone();
            events.push(v1::WatchEvent {
                index: record.seq,
                stamp_ms,
                path,
                change: change.to_string(),
                versions,
                ..Default::default()
            });
        }
        Ok(events)
    }
}

fn changes_permissions(record: &StoredRecord) -> bool {
    let system_leaf = Leaf::decode(&record.leaf).ok().filter(|leaf| leaf.environment.is_empty());
    matches!(
        system_leaf.and_then(|leaf| codec::decode::<Event>(Kind::Event, leaf.detail).ok()),
        Some(
            Event::PolicyPut { .. }
                | Event::PolicyDeleted { .. }
                | Event::RolePut { .. }
                | Event::RoleDeleted { .. }
                | Event::Area(AreaEvent::Entities(_) | AreaEvent::Acl(_))
        )
    )
}

pub(super) fn describe_change(event: &Event) -> Option<(v1::WatchChange, Vec<u64>)> {
    Some(match event {
        Event::SecretVersionAdded { version, .. } => (v1::WatchChange::Put, vec![*version]),
        Event::SecretMetadataChanged { .. } => (v1::WatchChange::Metadata, Vec::new()),
        Event::SecretVersionsDeleted { versions, .. } => (v1::WatchChange::Delete, versions.clone()),
        Event::SecretVersionsUndeleted { versions, .. } => (v1::WatchChange::Undelete, versions.clone()),
        Event::SecretVersionsDestroyed { versions, .. } => (v1::WatchChange::Destroy, versions.clone()),
        Event::SecretMoved { .. } | Event::SecretRenamed { .. } => (v1::WatchChange::Move, Vec::new()),
        _ => return None,
    })
}

impl ServiceContext {
    /// Records from the journal, off the async threads.
    pub(crate) async fn read_journal(&self, from: u64, count: usize) -> Result<Vec<StoredRecord>, Refused> {
        let journal = self.journal.clone();
        let read = raft::offload(move || journal.read(from, count, READ_BYTES)).await;
        let read = read.map_err(|error| Refused::fault("read the journal", &error))?;
        read.map_err(|error| journal_error(&error))
    }
}

/// Converts a journal read error into the error for the caller.
pub(crate) fn journal_error(error: &JournalError) -> Refused {
    if let JournalError::NotKept { first_seq, .. } = error {
        return Refused::out_of_range(format!("this node's journal starts at record {first_seq}: ask another node"));
    }
    tracing::error!(%error, "the journal of this node is damaged");
    Refused::data_loss(format!("the journal of this node is damaged: {error}"))
}
