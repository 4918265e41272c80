//! The numbered objects that hold a cluster's owner records. Their names count down, so the first page of a listing has the newest.
//!
//! They are below `continuous/`, where operators already have a lifecycle rule, and sort after the clusters' own folders there.

use super::{Store, StoreError};
use crate::entry::CONTINUOUS_FOLDER;
use futures::{StreamExt, TryStreamExt, future::ready, stream};
use object_store::{ObjectMeta, ObjectStoreExt};
use std::io::{self, ErrorKind};
use std::path::Path;

const FOLDER: &str = "continuous/owners";
/// Records that pruning keeps, for readers that are behind.
const RECORDS_KEPT: usize = 32;
/// In a versioned bucket, the kept records fill a listing page of 1,000 names, so that a listing never has to scan the delete
/// markers after them.
const VERSIONED_RECORDS_KEPT: usize = 1100;
/// Maximum deletions per pruning: the size of one Azure batch request.
const DELETED_MAX: usize = 256;

pub(crate) fn owner_record_path(cluster: &str, number: u64) -> String {
    format!("{FOLDER}/{cluster}/{:020}", u64::MAX - number)
}

impl Store {
    /// The numbers of the newest records, newest first.
    pub(crate) async fn owner_record_numbers(&self, cluster: &str, count_max: usize) -> Result<Vec<u64>, StoreError> {
        let folder = format!("{FOLDER}/{cluster}");
        let mut numbers: Vec<u64> = match self.local_path(&folder) {
            Some(path) => {
                let listed = numbers_in(&path).await;
                listed.map_err(|cause| StoreError::Disk { action: "list", path, cause })?
            }
            None => {
                let (mut listed, mut found) = (self.objects.list(Some(&self.key(&folder))), Vec::new());
                while found.len() < count_max {
                    let Some(object) = listed.try_next().await.map_err(self.error_for("list", &folder))? else { break };
                    found.extend(object.location.filename().and_then(parse_number));
                }
                found
            }
        };
        numbers.sort_unstable();
        Ok(numbers.into_iter().rev().take(count_max).collect())
    }

    /// Returns whether the store keeps versions.
    pub(crate) async fn write_owner_record(&self, cluster: &str, number: u64, bytes: Vec<u8>) -> Result<bool, StoreError> {
        let name = owner_record_path(cluster, number);
        let written = self.objects.put(&self.key(&name), bytes.into()).await.map_err(self.error_for("write", &name))?;
        Ok(written.version.is_some())
    }

    /// Stops at the first error.
    pub(crate) async fn delete_old_owner_records(&self, cluster: &str, is_versioned: bool) -> Result<(), StoreError> {
        let kept = if is_versioned { VERSIONED_RECORDS_KEPT } else { RECORDS_KEPT };
        let numbers = self.owner_record_numbers(cluster, kept + DELETED_MAX).await?;
        let old: Vec<_> = numbers.into_iter().skip(kept).rev().map(|old| self.key(&owner_record_path(cluster, old))).collect();
        let deleted = self.objects.delete_stream(stream::iter(old).map(Ok).boxed());
        deleted.try_collect::<Vec<_>>().await.map(drop).map_err(self.error_for("delete", FOLDER))
    }

    /// The continuous backup of all clusters. An object store lists in order, so its owner records cost no request.
    pub(super) async fn continuous_objects(&self) -> Result<Vec<ObjectMeta>, StoreError> {
        let (owners, is_unordered) = (self.key(FOLDER), self.directory.is_some());
        let listed = self.objects.list(Some(&self.key(CONTINUOUS_FOLDER)));
        let listed =
            listed.try_take_while(move |object| ready(Ok(is_unordered || !object.location.prefix_matches(&owners)))).boxed();
        listed.try_collect::<Vec<_>>().await.map_err(self.error_for("list", CONTINUOUS_FOLDER))
    }
}

async fn numbers_in(directory: &Path) -> io::Result<Vec<u64>> {
    let mut entries = match tokio::fs::read_dir(directory).await {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut numbers = Vec::new();
    while let Some(entry) = entries.next_entry().await? {
        numbers.extend(entry.file_name().to_str().and_then(parse_number));
    }
    Ok(numbers)
}

/// Parses a record's number from its name. Names count down from `u64::MAX` and never reach a leading zero, so such names are
/// ignored: a stray file must not exhaust the numbers.
fn parse_number(name: &str) -> Option<u64> {
    name.parse::<u64>().ok().filter(|_| name.len() == 20 && name.starts_with('1')).map(|rest| u64::MAX - rest)
}
