//! Reads the selected records of a range in their order: from the archive, and then through this node's index.

use super::selection::Selection;
use bytes::Bytes;
use node_core::archive::Reader;
use node_core::status::Refused;
use node_domain::Event;
use node_services::api::audit::{archive_error, offload_read};
use node_services::request::{Reply, ServiceContext};
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::ops::Range;
use std::sync::Arc;
use storage::journal_index::{Page, Search};

/// Maximum records per page from the index.
const PAGE_RECORDS: usize = 512;

pub(super) struct SelectedRecords {
    selection: Arc<Selection>,
    archive: Reader,
    /// The range still to be read from the archive, which has no index.
    archived: Range<u64>,
    search: Option<Search>,
}

impl SelectedRecords {
    pub(super) async fn new(services: &ServiceContext, selection: Arc<Selection>, range: Range<u64>) -> Reply<SelectedRecords> {
        let index = services.index.clone();
        let wanted = selection.0.clone();
        let searched = range.clone();
        let search = offload_read(move || Ok(Search::any_of(index, wanted, searched, true))).await?;
        let archived = range.start..range.end.min(search.retained_from());
        Ok(SelectedRecords { selection, archive: Reader::new(services.archive.clone()), archived, search: Some(search) })
    }

    /// The number of records that have not been searched yet.
    pub(super) fn remaining(&self) -> u64 {
        self.archived.end.saturating_sub(self.archived.start) + self.search.as_ref().map_or(0, Search::remaining)
    }

    /// The next page, which may be empty. `None` at the end.
    pub(super) async fn next(&mut self) -> Reply<Option<Vec<Bytes>>> {
        let mut leaves: Vec<Bytes>;
        if self.archived.is_empty() {
            self.archive.release();
            let Some(mut search) = self.search.take() else { return Ok(None) };
            let (page, search) = offload_read(move || Ok((search.next_page(PAGE_RECORDS)?, search))).await?;
            self.search = Some(search);
            match page {
                Some(Page::Found(found)) => leaves = found.into_iter().map(|(_, leaf)| leaf).collect(),
                Some(Page::Removed(records)) => {
                    leaves = Vec::new();
                    self.archived = records;
                }
                None => return Ok(None),
            }
        } else {
            let records = self.archive.read_around(self.archived.start).await.map_err(|why| archive_error(&why))?;
            leaves = records.into_iter().filter(|record| self.archived.contains(&record.seq)).map(|record| record.leaf).collect();
            self.archived.start += leaves.len() as u64;
        }
        let selection = self.selection.clone();
        offload_read(move || {
            // A record that cannot be decoded stays, and fails the replay.
            leaves.retain(|leaf| Leaf::decode(leaf).ok().is_none_or(|leaf| selection.contains(&leaf)));
            Ok(Some(leaves))
        })
        .await
    }
}

pub(super) fn decode_leaf(record: &[u8]) -> Reply<Leaf<'_>> {
    Leaf::decode(record).map_err(|error| Refused::fault("read the journal", &error))
}

pub(super) fn decode_event(leaf: &Leaf<'_>) -> Reply<Event> {
    codec::decode(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))
}
