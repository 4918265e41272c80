//! The proxy's calls, shared by the callers, the upstream server and the checker.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chaos_history::ProxyCalls;
use uuid::Uuid;

use crate::recorder::Recorder;

/// Adds the run's current epoch to each event. Clones share the calls.
#[derive(Clone)]
pub(crate) struct ProxyLog {
    calls: Arc<Mutex<ProxyCalls>>,
    recorder: Recorder,
}

impl ProxyLog {
    pub(super) fn new(recorder: &Recorder) -> ProxyLog {
        ProxyLog { calls: Arc::default(), recorder: recorder.clone() }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, ProxyCalls> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the request id of a new call.
    pub(super) fn begin(&self) -> Uuid {
        let request = ProxyCalls::first_attempt(Uuid::new_v4());
        self.lock().begin(request, self.recorder.epoch());
        request
    }

    pub(super) fn add_arrival(&self, request: Uuid) {
        self.lock().add_arrival(request, self.recorder.epoch());
    }

    pub(super) fn add_response(&self, request: Uuid, record: u64) {
        self.lock().add_response(request, record, self.recorder.epoch());
    }
}
