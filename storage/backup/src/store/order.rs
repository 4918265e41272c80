//! Lists from an offset, which keeps routine checks cheap where files pile up.
//!
//! Stores promise no order: S3's directory buckets and Storj do not list by name. Such a store may also refuse an offset, ignore
//! it, or apply it in its own order, which omits files. So once any listing is out of order, a small folder is listed whole, and
//! a large one too unless its first names confirm that offsets work. A restore uses no offset.

use super::{Store, StoreError};
use futures::{StreamExt, TryStreamExt, future::ready};
use object_store::{ObjectMeta, path::Path as Location};
use std::collections::BTreeSet;

/// The names that serve as evidence. Most stores return this many for one request, but any page size works.
pub(super) const SAMPLE_NAMES: usize = 1000;

/// What a store has shown about its listings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ListingOrder {
    /// Every listing so far was sorted.
    #[default]
    ByName,
    /// It has another order, but applies offsets by name.
    OffsetsByName,
    Unknown,
}

impl Store {
    /// All objects below a folder with names that sort after `start`, in any order.
    pub(super) async fn objects_from(&self, folder: &str, start: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        let prefix = self.key(folder);
        let offset = self.key(&format!("{folder}/{start}"));
        self.objects_after(&prefix, &offset).await.map_err(self.error_for("list", folder))
    }

    /// Call it with the objects of a listing, as they came.
    pub(super) fn observe_order(&self, objects: &[ObjectMeta]) {
        if !objects.is_sorted_by(|one, next| one.location <= next.location) {
            self.note_unsorted();
        }
    }

    pub(super) fn note_unsorted(&self) {
        let mut order = self.order.lock();
        if *order == ListingOrder::ByName {
            *order = ListingOrder::Unknown;
        }
    }

    /// A directory has no order either, but its offsets are applied by name in this process.
    fn trusts_offsets(&self) -> bool {
        self.directory.is_some() || *self.order.lock() != ListingOrder::Unknown
    }

    async fn objects_after(&self, prefix: &Location, offset: &Location) -> object_store::Result<Vec<ObjectMeta>> {
        // An error may only mean that the store refuses offsets. An outage also fails the listing without one.
        if self.trusts_offsets()
            && let Ok(Some(found)) = self.list_by_offset(prefix, offset).await
        {
            self.observe_order(&found);
            if self.trusts_offsets() {
                return Ok(found);
            }
        }
        *self.order.lock() = ListingOrder::Unknown;
        let mut listed = self.objects.list(Some(prefix));
        let mut wanted: Vec<ObjectMeta> = listed.by_ref().take(SAMPLE_NAMES).try_collect().await?;
        let is_complete = wanted.len() < SAMPLE_NAMES;
        wanted.retain(|object| object.location > *offset);
        if is_complete {
            return Ok(wanted);
        }
        if let Ok(Some(found)) = self.list_by_offset(prefix, offset).await {
            let names: BTreeSet<&Location> = found.iter().map(|object| &object.location).collect();
            if wanted.iter().all(|object| names.contains(&object.location)) {
                *self.order.lock() = ListingOrder::OffsetsByName;
                return Ok(found);
            }
        }
        let rest: Vec<ObjectMeta> = listed.try_filter(|object| ready(object.location > *offset)).try_collect().await?;
        wanted.extend(rest);
        Ok(wanted)
    }

    /// `None` if the store returns an earlier name, and so does not apply the offset by name.
    async fn list_by_offset(&self, prefix: &Location, offset: &Location) -> object_store::Result<Option<Vec<ObjectMeta>>> {
        let mut listed = self.objects.list_with_offset(Some(prefix), offset);
        let mut found = Vec::new();
        while let Some(object) = listed.try_next().await? {
            if object.location < *offset {
                return Ok(None);
            }
            found.push(object);
        }
        Ok(Some(found))
    }
}
