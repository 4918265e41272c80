//! The secrets that a run uses, and which of them are still in use.
//!
//! Time is divided into numbered windows of the plan's `keys_for`, and each window has its own folder of secrets. A client holds a
//! [`Window`] while it has a request in flight, so the checker knows when a window's history is complete.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use crate::{plan::WorkloadPlan, recorder::Recorder};

/// The secrets of one run. No other run uses them.
#[derive(Clone, Debug)]
pub(crate) struct KeySpace {
    pub(crate) environment: String,
    /// The prefix of every path, including the trailing slash.
    pub(crate) prefix: String,
    count: u32,
    window_ms: u64,
    held: Arc<Mutex<BTreeMap<u64, Weak<Window>>>>,
}

/// The secrets of one window. It is not checked until every reference to it has been dropped.
#[derive(Debug)]
pub(crate) struct Window {
    /// Includes the trailing slash.
    pub(crate) folder: String,
    pub(crate) keys: Vec<String>,
}

impl KeySpace {
    pub(crate) fn new(environment: &str, run: &str, plan: &WorkloadPlan) -> KeySpace {
        let window_ms = u64::try_from(plan.keys_for.0.as_millis()).unwrap_or(u64::MAX).max(1);
        let prefix = format!("chaos/{run}/");
        KeySpace { environment: environment.to_owned(), prefix, count: plan.keys, window_ms, held: Arc::default() }
    }

    /// The folder of a window, including the trailing slash.
    pub(crate) fn folder(&self, window: u64) -> String {
        format!("{}{window:04}/", self.prefix)
    }

    /// The folder of the window that contains `path`.
    pub(crate) fn folder_of<'a>(&self, path: &'a str) -> Option<&'a str> {
        Some(&path[..=self.prefix.len() + path.strip_prefix(&self.prefix)?.find('/')?])
    }

    /// The number of the window that new requests use.
    pub(crate) fn current_number(&self, recorder: &Recorder) -> u64 {
        recorder.now_ms() / self.window_ms
    }

    /// Keeps the current window open until the result is dropped.
    pub(crate) fn hold_current(&self, recorder: &Recorder) -> Arc<Window> {
        // The clock is read under the lock, so that `first_open` cannot close the window in between.
        let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let number = self.current_number(recorder);
        held.get(&number).and_then(Weak::upgrade).unwrap_or_else(|| {
            let folder = self.folder(number);
            let window = Arc::new(Window { keys: (0..self.count).map(|key| format!("{folder}k{key}")).collect(), folder });
            held.insert(number, Arc::downgrade(&window));
            window
        })
    }

    /// The oldest window that may still get operations. The history of all earlier ones is complete.
    pub(crate) fn first_open(&self, recorder: &Recorder) -> u64 {
        let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        held.retain(|_, window| window.strong_count() > 0);
        held.keys().next().copied().unwrap_or_else(|| self.current_number(recorder))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::plan::{Plan, PlanDuration};

    #[test]
    fn a_window_stays_open_while_a_request_holds_it() {
        let plan = WorkloadPlan { keys_for: PlanDuration(Duration::from_millis(1)), ..Plan::find("smoke").unwrap().workload };
        let keys = KeySpace::new("development", "run", &plan);
        let recorder = Recorder::new();
        let window = keys.hold_current(&recorder);
        let number = keys.first_open(&recorder);
        assert_eq!(window.folder, keys.folder(number));
        while keys.current_number(&recorder) == number {}
        assert_eq!(keys.first_open(&recorder), number);
        drop(window);
        assert!(keys.first_open(&recorder) > number);
    }
}
