//! The queue of paths of a lane (sync worker). Each path is processed by one task at a time, and is delayed after a failure.

use node_domain::ids::SecretPath;
use proto_time::Backoff;
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use tokio::time::Instant;

const RETRY: Backoff = Backoff::from_millis(500, 5 * 60_000);

/// Changes that a user waits for come before the bulk work of an initial sync or a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Priority {
    Bulk,
    Urgent,
}

#[derive(Default)]
pub(super) struct Queue {
    /// By priority.
    order: [VecDeque<SecretPath>; 2],
    /// Invariant: the contents of `order`.
    queued: HashSet<(Priority, SecretPath)>,
    /// The paths being processed. If a path was queued again meanwhile, the value is that priority.
    busy: HashMap<SecretPath, Option<Priority>>,
    /// Failures in a row, and the end of the pause if there is one.
    retries: HashMap<SecretPath, (u32, Option<Instant>)>,
    /// Invariant: the pauses of `retries`.
    pauses: BTreeSet<(Instant, SecretPath)>,
}

impl Queue {
    /// Queues a path. One that is paused after a failure is processed when its pause ends.
    pub(super) fn add(&mut self, path: SecretPath, priority: Priority) {
        if self.queued.insert((priority, path.clone())) {
            self.order[priority as usize].push_back(path);
        }
    }

    /// As `add`, and ends its pause: something has changed that may help.
    pub(super) fn wake(&mut self, path: SecretPath, priority: Priority) {
        if let Some(until) = self.retries.get_mut(&path).and_then(|(_, until)| until.take()) {
            self.pauses.remove(&(until, path.clone()));
        }
        self.add(path, priority);
    }

    /// Requeues the paths with a retry delay that has elapsed at `now`. With `None`, requeues all delayed paths and resets their
    /// failure counts.
    pub(super) fn end_pauses(&mut self, now: Option<Instant>) {
        while let Some((_, path)) = self.pauses.first().filter(|(until, _)| now.is_none_or(|now| *until <= now)).cloned() {
            self.wake(path, Priority::Bulk);
        }
        if now.is_none() {
            self.retries.clear();
        }
    }

    /// The next path of at least this priority, with its failures in a row. The caller must `finish` it.
    pub(super) fn take(&mut self, min_priority: Priority) -> Option<(SecretPath, u32)> {
        for priority in [Priority::Urgent, Priority::Bulk].into_iter().filter(|priority| *priority >= min_priority) {
            while let Some(path) = self.order[priority as usize].pop_front() {
                self.queued.remove(&(priority, path.clone()));
                let (failures, pause) = self.retries.get(&path).copied().unwrap_or_default();
                if let Some(again) = self.busy.get_mut(&path) {
                    *again = (*again).max(Some(priority));
                } else if pause.is_none() {
                    self.busy.insert(path.clone(), None);
                    return Some((path, failures));
                }
            }
        }
        None
    }

    pub(super) fn finish(&mut self, path: SecretPath, needs_retry: bool) {
        let again = self.busy.remove(&path).flatten();
        if needs_retry {
            let (failures, pause) = self.retries.entry(path.clone()).or_default();
            let until = Instant::now() + RETRY.delay(*failures);
            *failures = failures.saturating_add(1);
            *pause = Some(until);
            self.pauses.insert((until, path.clone()));
        } else {
            self.retries.remove(&path);
        }
        match again {
            Some(Priority::Urgent) => self.wake(path, Priority::Urgent),
            Some(Priority::Bulk) => self.add(path, Priority::Bulk),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> SecretPath {
        SecretPath::parse(text).unwrap()
    }

    #[test]
    fn a_change_overtakes_the_bulk_and_waits_for_the_task_that_has_its_path() {
        let mut queue = Queue::default();
        ["a", "b"].into_iter().for_each(|text| queue.add(path(text), Priority::Bulk));
        queue.add(path("z"), Priority::Urgent);
        assert_eq!(queue.take(Priority::Bulk), Some((path("z"), 0)));
        queue.add(path("z"), Priority::Urgent);
        assert_eq!(queue.take(Priority::Urgent), None);
        queue.finish(path("z"), false);
        assert_eq!(queue.take(Priority::Bulk), Some((path("z"), 0)));
        assert_eq!(queue.take(Priority::Bulk), Some((path("a"), 0)));
    }

    #[test]
    fn a_failed_path_pauses_until_its_time_or_until_it_is_woken() {
        let mut queue = Queue::default();
        queue.add(path("a"), Priority::Bulk);
        queue.take(Priority::Bulk);
        queue.finish(path("a"), true);
        queue.add(path("a"), Priority::Bulk);
        assert_eq!(queue.take(Priority::Bulk), None);
        queue.end_pauses(Some(Instant::now() + RETRY.max()));
        assert_eq!(queue.take(Priority::Bulk), Some((path("a"), 1)));
        queue.finish(path("a"), true);
        queue.wake(path("a"), Priority::Urgent);
        assert_eq!(queue.take(Priority::Urgent), Some((path("a"), 2)));
    }
}
