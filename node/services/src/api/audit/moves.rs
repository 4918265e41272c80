//! Finds the moves that hide records from a query by path. A record names the path that its secret had at the time.

use super::coverage::{SearchDepth, add_gap, format_utc, gap};
use super::offload_read;
use super::reader::archive_error;
use crate::api::watch::READ_RECORDS;
use crate::request::{Reply, ServiceContext};
use bytes::Bytes;
use node_core::archive::ArchiveSearch;
use node_core::status::Refused;
use node_domain::Event;
use node_domain::operation::Operation;
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use storage::journal_index::{Page, RecordFilter, Search, Subject};

/// The maximum number of moves listed in one response.
const LISTED_MAX: usize = 10;

/// The paths that a query covers.
pub(super) struct Scope {
    pub(super) environment: Option<String>,
    pub(super) subject: Subject,
    /// The secret whose reads the query follows across moves. The caller may have `audit` on this path only, so no other path is
    /// revealed.
    pub(super) followed: Option<u64>,
}

/// Adds the moves into and out of the scope to the coverage.
pub(super) async fn add_gaps(
    services: &ServiceContext,
    coverage: &mut v1::Coverage,
    scope: Scope,
    depth: SearchDepth,
) -> Reply<()> {
    let filter = RecordFilter {
        environment: scope.environment.clone(),
        operation: Some(Operation::SecretMove as u16),
        outcome: Some(Outcome::Done),
        ..RecordFilter::default()
    };
    let stamps_us = coverage.from_ms.saturating_mul(1000)..(coverage.to_ms + 1) * 1000;
    let index = services.index.clone();
    let view = services.view();
    let on_disk = filter.clone();
    let from_us = stamps_us.start;
    // A move after the period matters too: during the period, the secret still had its former path.
    let end = view.state.revision().0 + 1;
    let mut search =
        offload_read(move || index.first_since(from_us).map(|start| Search::new(index, on_disk, start..end, false))).await?;
    loop {
        let page;
        (search, page) = offload_read(move || search.next_page(READ_RECORDS).map(|page| (search, page))).await?;
        let Some(page) = page else { break };
        if let Page::Found(records) = page
            && !scope.add_all(coverage, &records)?
        {
            return Ok(());
        }
    }
    let view = services.view();
    let archived = services.archive.first_seq()..search.retained_from();
    if depth == SearchDepth::Disk || archived.is_empty() {
        return Ok(());
    }
    // The archive has no index, so a query about one day must not read all later years.
    let archive = &view.state.areas().archive;
    if archive.segment_of(archive.newest()).is_some_and(|segment| segment.stamp.0 >= stamps_us.end) {
        coverage.notes.push("archived records after the period were not searched for moves to this path".to_owned());
    }
    let mut search = ArchiveSearch::new(services.archive.clone(), vec![filter], archived, stamps_us, false);
    while let Some(records) = search.next(READ_RECORDS).await.map_err(|why| archive_error(&why))? {
        if !scope.add_all(coverage, &records)? {
            break;
        }
    }
    Ok(())
}

impl Scope {
    /// Returns `false` if a move exceeded `LISTED_MAX`.
    fn add_all(&self, coverage: &mut v1::Coverage, records: &[(u64, Bytes)]) -> Reply<bool> {
        for (_, bytes) in records {
            let leaf = Leaf::decode(bytes).map_err(|error| Refused::fault("read the journal", &error))?;
            let event: Event =
                codec::decode(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))?;
            let (Event::SecretMoved { from, to, .. } | Event::SecretRenamed { from, to, .. }) = event else { continue };
            let is_moved_in = self.contains(to.as_str());
            let at_ms = leaf.stamp_us / 1000;
            let id = leaf.secret;
            if is_moved_in == self.contains(from.as_str()) {
                continue;
            }
            let at = format_utc(at_ms);
            let search = format!("`holdfast audit query --secret-id {id}` finds them");
            let ((from_ms, to_ms), text) = match self.followed {
                Some(followed) if followed == id => {
                    if is_moved_in && coverage.notes.is_empty() {
                        let note =
                            format!("the secret was moved here at {at}: reads at its former path are included, refusals are not");
                        coverage.notes.push(note);
                    }
                    continue;
                }
                Some(_) if !is_moved_in => (
                    (0, at_ms),
                    format!("another secret had this path until it was moved at {at}, and its reads are not included; {search}"),
                ),
                None if is_moved_in => (
                    (0, at_ms),
                    format!("{to} was moved from {from} at {at}, and its earlier records are not included; {search}"),
                ),
                None if at_ms <= coverage.to_ms => {
                    ((at_ms, 0), format!("{from} was moved to {to} at {at}, and its later records are not included; {search}"))
                }
                _ => continue,
            };
            if coverage.gaps.iter().filter(|gap| gap.kind() == Some(v1::GapKind::Move)).count() == LISTED_MAX {
                coverage
                    .notes
                    .push("more secrets were moved; `holdfast audit query --operation secret.move` lists all".to_owned());
                return Ok(false);
            }
            add_gap(coverage, gap(v1::GapKind::Move, from_ms, to_ms, leaf.seq, text));
        }
        Ok(true)
    }

    fn contains(&self, path: &str) -> bool {
        match &self.subject {
            Subject::Exact(subject) => path == subject,
            Subject::Prefix(start) => path.starts_with(start.as_str()),
        }
    }
}
