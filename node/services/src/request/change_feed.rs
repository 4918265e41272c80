//! Reads new journal records once for all watches of a node, and wakes them only for records that can concern them.
//!
//! Most records are reads. If every watch read the journal itself, N watchers that each fetch a changed value would cost N² work.

use node_core::engine::subscription::Subscription;
use node_core::status::Refused;
use node_domain::operation::Operation;
use parking_lot::Mutex;
use proto_record::leaf::Leaf;
use std::collections::VecDeque;
use std::sync::Arc;
use storage::journal::StoredRecord;
use tokio::sync::watch;

/// Records kept in memory. A watch that is further behind reads the journal itself.
const RECORDS_MAX: usize = 256;

/// The feed of one node. Its task runs while a watch is subscribed.
#[derive(Clone, Default)]
pub(crate) struct ChangeFeed(Arc<Mutex<Option<watch::Sender<RecentRecords>>>>);

/// The records after `after` and up to `through`, without reads and openings of watches.
pub(crate) struct RecentRecords {
    after: u64,
    through: u64,
    records: VecDeque<StoredRecord>,
}

impl ChangeFeed {
    /// Starts the task if it does not run. `revision` follows the last applied record, and `read` gives records from a number on.
    pub(crate) fn subscribe<R, F>(&self, mut revision: Subscription, read: R) -> watch::Receiver<RecentRecords>
    where
        R: Fn(u64) -> F + Send + 'static,
        F: Future<Output = Result<Vec<StoredRecord>, Refused>> + Send + 'static,
    {
        let mut running = self.0.lock();
        if let Some(sender) = running.as_ref() {
            return sender.subscribe();
        }
        let applied = revision.mark_seen();
        let (sender, receiver) = watch::channel(RecentRecords::starting_after(applied));
        *running = Some(sender.clone());
        tokio::spawn(self.clone().run(revision, read, sender));
        receiver
    }

    async fn run<R, F>(self, mut revision: Subscription, read: R, sender: watch::Sender<RecentRecords>)
    where
        R: Fn(u64) -> F,
        F: Future<Output = Result<Vec<StoredRecord>, Refused>>,
    {
        loop {
            let applied = revision.mark_seen();
            let through = sender.borrow().through;
            if through < applied {
                let reading = read(through + 1);
                match reading.await {
                    Ok(records) if records.is_empty() => {}
                    Ok(records) => {
                        sender.send_if_modified(|recent| recent.append(records));
                        continue;
                    }
                    // Each watch now reads these records itself, and reports the error to its caller.
                    Err(_) => sender.send_modify(|recent| *recent = RecentRecords::starting_after(applied)),
                }
            }
            let is_stopped = tokio::select! {
                changed = revision.changed() => changed.is_err(),
                () = sender.closed() => false,
            };
            if self.stop_if_done(&sender, is_stopped) {
                return;
            }
        }
    }

    /// Stops the feed if the node has stopped or no subscriber is left. Holds the lock, so that no watch subscribes to a stopped
    /// feed.
    fn stop_if_done(&self, sender: &watch::Sender<RecentRecords>, is_stopped: bool) -> bool {
        let mut running = self.0.lock();
        let is_done = is_stopped || sender.is_closed();
        if is_done {
            *running = None;
        }
        is_done
    }
}

/// Whether the record is not a read, a use through a proxy, or the opening of a watch.
pub(crate) fn may_concern_watches(record: &StoredRecord) -> bool {
    let ignored = [Operation::SecretRead as u16, Operation::SecretUse as u16, Operation::SecretWatch as u16];
    !Leaf::decode(&record.leaf).is_ok_and(|leaf| ignored.contains(&leaf.operation))
}

impl RecentRecords {
    fn starting_after(seq: u64) -> RecentRecords {
        RecentRecords { after: seq, through: seq, records: VecDeque::new() }
    }

    /// The records after `cursor` and the cursor after them; `None` if the feed does not reach back that far.
    pub(crate) fn since(&self, cursor: u64) -> Option<(Vec<StoredRecord>, u64)> {
        let first = self.records.partition_point(|record| record.seq <= cursor);
        (cursor >= self.after).then(|| (self.records.range(first..).cloned().collect(), cursor.max(self.through)))
    }

    /// Appends the relevant records. Returns whether there were any, so that watches must be woken.
    fn append(&mut self, records: Vec<StoredRecord>) -> bool {
        let mut is_relevant = false;
        for record in records {
            self.through = record.seq;
            if !may_concern_watches(&record) {
                continue;
            }
            is_relevant = true;
            // A copy, so that the record does not keep its whole block of the journal in memory.
            self.records.push_back(StoredRecord { leaf: record.leaf.to_vec().into(), ..record });
            if self.records.len() > RECORDS_MAX {
                self.after = self.records.pop_front().map_or(self.after, |oldest| oldest.seq);
            }
        }
        is_relevant
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_record::leaf::Outcome;
    use std::sync::atomic::{AtomicUsize, Ordering};

    fn record(seq: u64, operation: Operation) -> StoredRecord {
        let leaf = Leaf {
            cluster: [0; 16],
            epoch: 0,
            seq,
            stamp_us: seq,
            operation: operation as u16,
            outcome: Outcome::Done,
            version: 0,
            secret: 0,
            policies: 0,
            accessor: [0; 12],
            request: [0; 16],
            actor: "ana",
            source: "",
            environment: "development",
            subject: "db",
            reason: "",
            detail: &[],
        };
        StoredRecord { seq, leaf: leaf.encode().into(), chain: [0; 32] }
    }

    fn numbers(recent: &RecentRecords, cursor: u64) -> Option<(Vec<u64>, u64)> {
        recent.since(cursor).map(|(records, next)| (records.iter().map(|record| record.seq).collect(), next))
    }

    #[test]
    fn reads_move_the_cursor_and_wake_no_watch() {
        let mut recent = RecentRecords::starting_after(4);
        assert!(!recent.append(vec![record(5, Operation::SecretRead), record(6, Operation::SecretWatch)]));
        assert!(recent.append(vec![record(7, Operation::SecretPut), record(8, Operation::SecretRead)]));
        assert_eq!(numbers(&recent, 4), Some((vec![7], 8)));
        assert_eq!(numbers(&recent, 7), Some((vec![], 8)));
        assert_eq!(numbers(&recent, 20), Some((vec![], 20)), "a watch may be ahead of the feed");
        assert_eq!(numbers(&recent, 3), None);
    }

    #[test]
    fn a_watch_that_would_miss_a_dropped_record_is_sent_to_the_journal() {
        let mut recent = RecentRecords::starting_after(0);
        let last = RECORDS_MAX as u64 + 10;
        recent.append((1..=last).map(|seq| record(seq, Operation::SecretPut)).collect());
        assert_eq!(numbers(&recent, 9), None);
        assert_eq!(numbers(&recent, 10), Some(((11..=last).collect(), last)));
    }

    #[tokio::test]
    async fn many_watches_share_one_read_and_a_failed_read_skips_nothing() {
        let feed = ChangeFeed::default();
        let revision = watch::Sender::new(0);
        let reads = Arc::new(AtomicUsize::new(0));
        let subscribe = |_| {
            let reads = reads.clone();
            let applied = Subscription::new(revision.subscribe(), revision.subscribe(), std::time::Duration::ZERO);
            feed.subscribe(applied, move |from| {
                reads.fetch_add(1, Ordering::Relaxed);
                let read = if from == 1 {
                    Ok(vec![record(1, Operation::SecretPut)])
                } else {
                    Err(Refused::data_loss("damaged".to_owned()))
                };
                std::future::ready(read)
            })
        };
        let mut watches: Vec<_> = (0..100).map(subscribe).collect();
        revision.send_replace(1);
        for watch in &mut watches {
            watch.changed().await.unwrap();
            assert_eq!(numbers(&watch.borrow(), 0), Some((vec![1], 1)));
        }
        assert_eq!(reads.load(Ordering::Relaxed), 1);
        revision.send_replace(2);
        watches[0].changed().await.unwrap();
        assert_eq!(numbers(&watches[0].borrow(), 1), None);
    }
}
