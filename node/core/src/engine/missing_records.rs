//! Decides which older audit records a node lacks, and whether they can still arrive.
//!
//! A snapshot contains no audit records, so a node that starts from one copies them afterwards (`repair::records`). That task
//! reports what it finds to [`Backfill`]. Every answer about missing records comes from [`Engine::missing_records`].

use super::Engine;
use node_domain::ids::Revision;
use parking_lot::Mutex;
use proto::peer::v1::OwnSources;
use proto::v1;
use std::fmt;
use std::ops::Range;
use storage::injected_bugs;

/// Older audit records that a node can read neither from its disk nor from the archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingRecords {
    pub records: Range<u64>,
    pub state: BackfillState,
}

/// Whether missing records can still arrive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackfillState {
    /// The node is looking for them, or copying them from a source that may not have all.
    Searching,
    /// The node is copying them from a member that has all.
    Copying,
    /// Only these `members` may provide them, or the audit backup if it is unreadable.
    Stalled { members: Vec<u64>, is_backup_unreadable: bool },
    /// Every member and the audit backup have answered, and none can provide them. A failback may still bring them back.
    Lost,
}

/// The result of a node's last search for older records.
#[derive(Default)]
pub struct Backfill(Mutex<Option<Search>>);

struct Search {
    /// The journal's first record afterwards.
    first: u64,
    state: BackfillState,
    own_sources: OwnSources,
}

impl Engine {
    /// The records before the oldest one that this node can read. `None` if it can read all.
    pub fn missing_records(&self) -> Option<MissingRecords> {
        let first_local = self.journal.first_seq();
        let view = self.view();
        let archive = &view.state.areas().archive;
        let first = archive.oldest_before(Revision(first_local)).0;
        if first <= 1 || injected_bugs::is_active("missing-records-ignored") {
            return None;
        }
        let archived = archive.after(Revision(0)).map(|segment| segment.last.0).take_while(|last| *last < first).last();
        // The archive has a gap where a restored cluster lacked the earlier records. No node fills that.
        let state = if first <= archive.newest().0 { BackfillState::Lost } else { self.backfill.state(first_local) };
        Some(MissingRecords { records: archived.unwrap_or(0) + 1..first, state })
    }

    /// Like [`missing_records`](Engine::missing_records), but only if they are lost.
    pub fn lost_records(&self) -> Option<MissingRecords> {
        self.missing_records().filter(MissingRecords::is_lost)
    }
}

impl Backfill {
    /// Stores the result of a search, after which the journal starts at `first`.
    pub(crate) fn record(&self, first: u64, state: BackfillState, own_sources: OwnSources) {
        *self.0.lock() = Some(Search { first, state, own_sources });
    }

    /// The state of the records before `first`. A result for another start of the journal is outdated.
    pub(crate) fn state(&self, first: u64) -> BackfillState {
        match &*self.0.lock() {
            Some(search) if search.first == first => search.state.clone(),
            // A further batch has just arrived.
            Some(search) if search.first > first && search.state == BackfillState::Copying => BackfillState::Copying,
            _ => BackfillState::Searching,
        }
    }

    /// Whether this node may find records before `first` by itself.
    pub(crate) fn own_sources(&self, first: u64) -> OwnSources {
        self.0.lock().as_ref().filter(|search| search.first == first).map_or(OwnSources::Searching, |search| search.own_sources)
    }
}

impl MissingRecords {
    pub fn is_lost(&self) -> bool {
        self.state == BackfillState::Lost
    }

    pub fn to_proto(&self) -> v1::MissingRecords {
        let state = match self.state {
            BackfillState::Searching => v1::MissingRecordsState::Searching,
            BackfillState::Copying => v1::MissingRecordsState::Copying,
            BackfillState::Stalled { .. } => v1::MissingRecordsState::Stalled,
            BackfillState::Lost => v1::MissingRecordsState::Lost,
        };
        let range = v1::AuditRange { first_seq: self.records.start, last_seq: self.records.end - 1 };
        v1::MissingRecords { range: Some(range), state: state.into(), text: self.to_string() }
    }
}

/// Unauthenticated clients see this text, so it contains no paths or system errors.
impl fmt::Display for MissingRecords {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let records = format!("audit records {} to {}", self.records.start, self.records.end - 1);
        match &self.state {
            BackfillState::Searching => write!(formatter, "this node lacks {records}, and is looking for them"),
            BackfillState::Copying => write!(formatter, "this node is still copying {records} from another member"),
            BackfillState::Lost => {
                write!(formatter, "{records} are lost: no member, archive or audit backup can provide them")
            }
            BackfillState::Stalled { members, is_backup_unreadable } => {
                let mut sources: Vec<String> = members.iter().map(|id| format!("node {id}")).collect();
                sources.extend(is_backup_unreadable.then(|| "the audit backup".to_owned()));
                let sources = sources.join(" or ");
                write!(formatter, "this node lacks {records}; only {sources} may have them, and cannot be read")
            }
        }
    }
}

impl std::error::Error for MissingRecords {}
