//! Tracks the newest timeline that a client has seen of each cluster. A timeline is the history that a restore, recovery or
//! standby promotion starts.
//!
//! Every request carries the known timelines, so that nodes on a replaced timeline refuse it.

use std::{
    cmp::Reverse,
    fmt,
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard},
};

use proto::{TIMELINE_METADATA, Timeline};
use tonic::{
    Status,
    metadata::{AsciiMetadataValue, MetadataMap},
};

/// Beyond this many clusters, the one with the lowest epoch is forgotten.
const CLUSTERS_MAX: usize = 16;

/// Keeps a client from returning to a timeline that a restore, recovery or promotion has replaced. Clones share it.
#[derive(Clone, Default)]
pub struct KnownTimelines {
    state: Arc<RwLock<State>>,
    on_new: Option<Arc<dyn Fn(Timeline) + Send + Sync>>,
}

#[derive(Default)]
struct State {
    newest: Vec<Timeline>,
    header: Option<AsciiMetadataValue>,
    /// Counts the changes of `newest`.
    generation: u64,
}

impl KnownTimelines {
    /// Starts with the timelines that an earlier process `saved`, and calls `on_new` with each newer one.
    #[must_use]
    pub fn new(saved: impl IntoIterator<Item = Timeline>, on_new: impl Fn(Timeline) + Send + Sync + 'static) -> KnownTimelines {
        let mut state = State::default();
        for timeline in saved {
            state.insert(timeline);
        }
        KnownTimelines { state: Arc::new(RwLock::new(state)), on_new: Some(Arc::new(on_new)) }
    }

    pub(crate) fn add_to(&self, request: &mut MetadataMap) {
        if let Some(header) = &self.state().header {
            request.insert(TIMELINE_METADATA, header.clone());
        }
    }

    pub(crate) fn generation(&self) -> u64 {
        self.state().generation
    }

    /// Remembers and returns the timeline of a response.
    pub(crate) fn observe(&self, response: &MetadataMap) -> Option<Timeline> {
        let timeline = Timeline::parse(response.get(TIMELINE_METADATA)?.to_str().ok()?)?;
        let is_new = self.state().is_new(timeline);
        let is_inserted = is_new && self.state.write().unwrap_or_else(PoisonError::into_inner).insert(timeline);
        if is_inserted && let Some(on_new) = &self.on_new {
            on_new(timeline);
        }
        Some(timeline)
    }

    fn state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_new(&self, timeline: Timeline) -> bool {
        self.newest.iter().all(|known| known.cluster != timeline.cluster || known.epoch < timeline.epoch)
    }

    fn insert(&mut self, timeline: Timeline) -> bool {
        if !self.is_new(timeline) {
            return false;
        }
        self.newest.retain(|known| known.cluster != timeline.cluster);
        self.newest.sort_by_key(|known| Reverse(known.epoch));
        self.newest.truncate(CLUSTERS_MAX - 1);
        self.newest.push(timeline);
        self.header = self.newest.iter().map(Timeline::to_string).collect::<Vec<_>>().join(",").parse().ok();
        self.generation += 1;
        true
    }
}

impl fmt::Debug for KnownTimelines {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(&self.state().newest).finish()
    }
}

/// The timeline of an open stream. Its node checked the client's header only when the stream was opened.
pub(crate) struct StreamTimeline {
    pub(crate) known: KnownTimelines,
    /// The generation of `known` before the stream was requested.
    pub(crate) generation: u64,
    pub(crate) own: Option<Timeline>,
}

impl StreamTimeline {
    /// Fails once the client has seen a newer timeline.
    pub(crate) fn check(&self) -> Result<(), Status> {
        let state = self.known.state();
        if state.generation == self.generation || self.own.is_some_and(|own| state.newest.contains(&own)) {
            return Ok(());
        }
        Err(Status::unavailable("the cluster has a newer timeline than the node of this stream; open the stream again"))
    }
}
