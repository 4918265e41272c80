//! Looks up audit records for other services, on this node's disk and in the backup store. It checks no permission.

use super::offload_read;
use super::reader::{RecordReader, archive_error};
use crate::api::watch::READ_RECORDS;
use crate::request::{Reply, ServiceContext};
use bytes::Bytes;
use node_core::archive::ArchiveSearch;
use node_domain::operation::Operation;
use proto_record::leaf::Outcome;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;
use storage::journal_index::{Page, RecordFilter, Search, Subject};

/// The record with this number. `None` if it is no longer retained.
pub(crate) async fn record(services: &Arc<ServiceContext>, seq: u64) -> Reply<Option<Bytes>> {
    if seq < services.journal.first_seq().min(services.archive.first_seq()) {
        return Ok(None);
    }
    let records = RecordReader::new(services.clone()).read(seq, 1).await?;
    Ok(records.into_iter().find(|record| record.seq == seq).map(|record| record.leaf))
}

/// Visits the records in `range` of these operations that succeeded on `subject`, oldest first, until `visitor` breaks.
pub(crate) async fn visit(
    services: &ServiceContext,
    subject: &str,
    operations: &[Operation],
    range: RangeInclusive<u64>,
    mut visitor: impl FnMut(&[u8]) -> ControlFlow<()> + Send,
) -> Reply<()> {
    let filter = |operation: &Operation| RecordFilter {
        subject: Some(Subject::Exact(subject.to_owned())),
        operation: Some(*operation as u16),
        outcome: Some(Outcome::Done),
        ..RecordFilter::default()
    };
    let filters: Vec<_> = operations.iter().map(filter).collect();
    let start = *range.start();
    let end = range.end() + 1;
    let index = services.index.clone();
    let on_disk = filters.clone();
    let mut search = offload_read(move || Ok(Search::any_of(index, on_disk, start..end, true))).await?;
    let older = start.max(services.archive.first_seq())..search.retained_from().min(end);
    let mut archived = ArchiveSearch::new(services.archive.clone(), filters, older, 0..u64::MAX, true);
    let mut is_done = |records: Vec<(u64, Bytes)>| records.iter().any(|(_, leaf)| visitor(leaf).is_break());
    loop {
        while let Some(records) = archived.next(READ_RECORDS).await.map_err(|why| archive_error(&why))? {
            if is_done(records) {
                return Ok(());
            }
        }
        let page;
        (search, page) = offload_read(move || search.next_page(READ_RECORDS).map(|page| (search, page))).await?;
        match page {
            Some(Page::Found(records)) => {
                if is_done(records) {
                    return Ok(());
                }
            }
            Some(Page::Removed(records)) => archived.extend(records),
            None => return Ok(()),
        }
    }
}
