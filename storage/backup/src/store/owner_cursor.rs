//! Follows a cluster's owner records, the numbered heartbeats of the leader that writes the backup. A listing costs as much as a
//! write, so a reader lists once and then requests the next number. Where a listing must read a large folder whole, the routine
//! ones are that much rarer.

use super::owner_log::owner_record_path;
use super::{Store, StoreError};
use bytes::Bytes;
use futures::future::{try_join, try_join3};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const BYTES_MAX: u64 = 16 << 10;
/// A reader that has seen no change for this long lists again. It is longer than a lease, and shorter than pruning keeps a record.
const LIST_AFTER: Duration = Duration::from_secs(20);
/// A reader that is further behind lists instead.
const PROBES_MAX: usize = 8;
/// Records between two prunings.
const MAINTAIN_EVERY: u64 = 64;

/// By cluster.
pub(super) type OwnerCursors = BTreeMap<String, OwnerCursor>;

/// What this process last saw of a cluster's owner.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnerCursor {
    pub(crate) seen: OwnerObjects,
    /// When it last found that there is no newer record.
    pub(crate) current_at: Option<Instant>,
    list_at: Option<Instant>,
    /// The cost of the last listing, or 0.
    listing_cost: u32,
    is_versioned: bool,
    pruned_number: u64,
}

/// Unverified contents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OwnerObjects {
    /// The number of the newest record, or 0.
    pub(crate) number: u64,
    pub(crate) record: Option<Bytes>,
    /// The single object of an old location.
    pub(crate) single: Option<Bytes>,
}

impl OwnerCursor {
    fn is_fresh(&self) -> bool {
        self.list_at.is_some_and(|at| Instant::now() < at)
    }

    fn list_interval(&self) -> Duration {
        LIST_AFTER * self.listing_cost.max(1)
    }

    fn advance(&mut self, seen: OwnerObjects) {
        if self.is_fresh() && self.seen != seen {
            self.list_at = Some(Instant::now() + self.list_interval());
        }
        self.seen = seen;
    }
}

impl Store {
    pub(crate) fn owner_cursor(&self, cluster: &str) -> OwnerCursor {
        self.with_cursor(cluster, |cursor| cursor.clone())
    }

    /// Makes the next read begin with a listing.
    pub(crate) fn expire_owner_cursor(&self, cluster: &str) {
        self.with_cursor(cluster, |cursor| cursor.list_at = None);
    }

    /// Reads the newest record and the single object.
    pub(crate) async fn read_owner_objects(&self, cluster: &str) -> Result<OwnerObjects, StoreError> {
        let before = self.owner_cursor(cluster);
        let began = Instant::now();
        let probed = if self.can_probe(&before) { self.probe_owner(cluster, &before.seen).await? } else { None };
        let is_listed = probed.is_none();
        let seen = match probed {
            Some(seen) => seen,
            None => self.list_owner(cluster).await?,
        };
        self.with_cursor(cluster, |cursor| {
            // A slow read must not undo another task's progress.
            if cursor.seen == before.seen || cursor.seen.number < seen.number {
                cursor.advance(seen.clone());
                cursor.current_at = Some(began);
                if is_listed {
                    cursor.list_at = Some(began + cursor.list_interval());
                }
            }
        });
        Ok(seen)
    }

    /// Asks only for the next record, unless a listing is due.
    pub(crate) async fn poll_owner_objects(&self, cluster: &str) -> Result<OwnerObjects, StoreError> {
        let before = self.owner_cursor(cluster);
        let began = Instant::now();
        if !self.can_probe(&before) {
            return self.read_owner_objects(cluster).await;
        }
        let number = before.seen.number + 1;
        let record = self.read_owner_record(cluster, number).await?;
        Ok(self.with_cursor(cluster, |cursor| {
            if record.is_none() {
                cursor.current_at = Some(began);
            } else if cursor.seen == before.seen {
                cursor.advance(OwnerObjects { number, record, single: before.seen.single.clone() });
            }
            cursor.seen.clone()
        }))
    }

    pub(crate) async fn read_owner_record(&self, cluster: &str, number: u64) -> Result<Option<Bytes>, StoreError> {
        if number == 0 {
            return Ok(None);
        }
        match self.read_unless_archived(owner_record_path(cluster, number)).await {
            // One unreadable record is treated like a damaged one. Two in a row may hide an owner that is still writing.
            Err(error @ StoreError::Unreadable { .. }) if number > 1 => {
                let previous = self.read_unless_archived(owner_record_path(cluster, number - 1)).await?;
                previous.map(|_| Some(Bytes::new())).ok_or(error)
            }
            read => read,
        }
    }

    /// Adds a record after the newest one that this process has seen.
    pub(crate) async fn append_owner_record(&self, cluster: &str, bytes: Vec<u8>) -> Result<(), StoreError> {
        let number = self.owner_cursor(cluster).seen.number + 1;
        let is_versioned = self.write_owner_record(cluster, number, bytes.clone()).await?;
        self.with_cursor(cluster, |cursor| {
            let single = cursor.seen.single.clone();
            cursor.advance(OwnerObjects { number, record: Some(bytes.into()), single });
            cursor.is_versioned = is_versioned;
        });
        Ok(())
    }

    /// Deletes old owner records. It makes no request until enough new ones were written.
    ///
    /// # Errors
    /// If a store request fails.
    pub async fn prune_owner_records(&self, cluster: &str) -> Result<(), StoreError> {
        let before = self.owner_cursor(cluster);
        if before.seen.number.abs_diff(before.pruned_number) < MAINTAIN_EVERY * u64::from(before.listing_cost.max(1)) {
            return Ok(());
        }
        self.with_cursor(cluster, |cursor| cursor.pruned_number = before.seen.number);
        // Probing does not find records behind a gap, such as those copied from another location.
        self.expire_owner_cursor(cluster);
        self.delete_old_owner_records(cluster, before.is_versioned).await
    }

    /// Whether the next record may be requested by name instead of listing. Never in a directory: listing it is free, and a
    /// network file system may cache that a name is missing.
    fn can_probe(&self, cursor: &OwnerCursor) -> bool {
        self.directory.is_none() && cursor.is_fresh()
    }

    /// `None` if the known record is no longer there, or too many follow it.
    async fn probe_owner(&self, cluster: &str, known: &OwnerObjects) -> Result<Option<OwnerObjects>, StoreError> {
        let (mut record, mut next, single) = try_join3(
            self.read_owner_record(cluster, known.number),
            self.read_owner_record(cluster, known.number + 1),
            self.read_unless_archived(single_owner_path(cluster)),
        )
        .await?;
        if record != known.record {
            return Ok(None);
        }
        for number in (known.number..).take(PROBES_MAX) {
            if next.is_none() {
                return Ok(Some(OwnerObjects { number, record, single }));
            }
            record = next;
            next = self.read_owner_record(cluster, number + 2).await?;
        }
        Ok(None)
    }

    async fn list_owner(&self, cluster: &str) -> Result<OwnerObjects, StoreError> {
        let (single, listing) =
            try_join(self.read_unless_archived(single_owner_path(cluster)), self.list_owner_records(cluster, 1)).await?;
        self.with_cursor(cluster, |cursor| cursor.listing_cost = listing.cost);
        let number = listing.numbers.first().copied().unwrap_or(0);
        Ok(OwnerObjects { number, record: self.read_owner_record(cluster, number).await?, single })
    }

    /// An object in an archive tier is too old to be a running owner's renewal. It reads as empty, because its name is taken.
    async fn read_unless_archived(&self, name: String) -> Result<Option<Bytes>, StoreError> {
        const ARCHIVED: [&str; 3] = ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"];
        match self.read_if_present(&name, BYTES_MAX).await {
            Err(error) if ARCHIVED.iter().any(|code| error.to_string().contains(code)) => Ok(Some(Bytes::new())),
            read => read,
        }
    }

    fn with_cursor<T>(&self, cluster: &str, change: impl FnOnce(&mut OwnerCursor) -> T) -> T {
        change(self.owners.lock().entry(cluster.to_owned()).or_default())
    }
}

/// The one object in which an old location names its owner.
fn single_owner_path(cluster: &str) -> String {
    format!("timelines/{cluster}/owner")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::unordered::{Bucket, ORDERS, Order};

    #[tokio::test]
    async fn readers_find_the_newest_record_after_pruning_and_expiry() {
        for order in ORDERS {
            let bucket = Bucket::new(order);
            let writer = bucket.open();
            let reader = bucket.open();
            let follower = bucket.open();
            for number in 1..=192_u8 {
                writer.append_owner_record("07", vec![number]).await.unwrap();
                writer.prune_owner_records("07").await.unwrap();
                assert_eq!(follower.poll_owner_objects("07").await.unwrap().number, u64::from(number), "{order:?}");
                if [1, 2, 5, 30, 192].contains(&number) {
                    assert_eq!(
                        reader.read_owner_objects("07").await.unwrap().record,
                        Some(Bytes::from(vec![number])),
                        "{order:?}"
                    );
                }
            }
            assert_eq!(bucket.open().read_owner_objects("07").await.unwrap().number, 192, "{order:?}");
            assert!(writer.continuous_objects().await.unwrap().is_empty());
            let kept = writer.list_owner_records("07", usize::MAX).await.unwrap().numbers;
            assert_eq!(kept, (161..=192).rev().collect::<Vec<_>>(), "{order:?}");
            for number in kept {
                writer.delete_object(&owner_record_path("07", number)).await.unwrap();
            }
            assert_eq!(writer.read_owner_objects("07").await.unwrap(), OwnerObjects::default());
            writer.append_owner_record("07", vec![0]).await.unwrap();
            assert_eq!(reader.read_owner_objects("07").await.unwrap().number, 1);
        }
    }

    #[tokio::test]
    async fn the_newest_record_is_found_among_thousands_and_behind_a_gap() {
        for order in ORDERS {
            let bucket = Bucket::new(order);
            for number in (1..=2500).chain(9000..=9003) {
                bucket.open().write_owner_record("07", number, Vec::new()).await.unwrap();
            }
            assert_eq!(bucket.open().read_owner_objects("07").await.unwrap().number, 9003, "{order:?}");
            assert!(order != Order::ByName || bucket.names_listed() <= 1000, "a sorted listing stops early");
        }
    }

    #[tokio::test]
    async fn records_that_cannot_be_deleted_do_not_make_renewals_list_more() {
        for order in ORDERS {
            let bucket = Bucket::without_delete(order);
            let writer = bucket.open();
            for number in 1..=5000 {
                writer.write_owner_record("07", number, Vec::new()).await.unwrap();
            }
            let mut at_start = None;
            for _ in 0..=5 * MAINTAIN_EVERY {
                writer.read_owner_objects("07").await.unwrap();
                writer.append_owner_record("07", Vec::new()).await.unwrap();
                let _ = writer.prune_owner_records("07").await;
                at_start.get_or_insert(bucket.names_listed());
            }
            let listed = bucket.names_listed() - at_start.unwrap();
            assert!(listed <= 5 * 2200, "{order:?}: {listed} names");
        }
    }
}
