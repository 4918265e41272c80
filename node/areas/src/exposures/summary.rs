//! Summarizes audit records into facts that stay in the state after the records are gone.
//!
//! The facts are who knows each value and which token names they created. For records from before the upgrade to exposure
//! tracking, they also include leaks and copies.
//!
//! Nodes keep a record on disk until it is summarized, so the archive is read only for records that an earlier release archived.

use super::task::submit;
use node_core::archive::{ArchiveError, ArchiveSearch};
use node_core::journal_index;
use node_core::status::Refused;
use node_core::stored::promotion_reads;
use node_domain::areas::archive::ArchivedSegment;
use node_domain::areas::exposures::{Access, BATCH_SIZE, ExposuresSystemCommand, Fact, Progress, VersionId};
use node_domain::ids::{PrincipalName, Revision, SecretId};
use node_domain::operation::Operation;
use node_domain::{Event, State};
use node_services::api::audit::offload_read;
use node_services::request::{Reply, ServiceContext};
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use proto_record::stored::promotion_reads::PromotionReads;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use storage::journal_index::{RecordFilter, Search};

/// Records on the disk that one step summarizes. It bounds the step's memory.
const STEP_RECORDS: u64 = 500_000;
const COPY_OPERATIONS: [Operation; 3] = [Operation::SecretCopy, Operation::SecretRollback, Operation::PromotionApply];

/// Summarizes the next records. Returns whether any were due.
pub(super) async fn advance(services: &ServiceContext) -> Reply<bool> {
    let view = services.view();
    let first_local = services.journal.first_seq();
    let archive = &view.state.areas().archive;
    let Progress { through, upgraded, .. } = view.state.areas().exposures.progress();
    if through >= upgraded.max(archive.newest()) {
        return Ok(false);
    }
    let first = (through.0 + 1).max(services.archive.first_seq());
    if first > through.0 + 1 {
        journal_index::check_fetched(&services.engine).map_err(|why| Refused::unavailable(why.to_string()))?;
    }
    let step = match archive.segment_of(Revision(first)).copied().filter(|_| first < first_local) {
        Some(segment) => {
            ExposuresSystemCommand::Advance { through: segment.last, is_unread: !summarize_segment(services, segment).await? }
        }
        None => {
            let last = view.state.revision().0.min(first + STEP_RECORDS);
            record_facts(services, facts_on_disk(services, first..last + 1, upgraded).await?, None).await?;
            ExposuresSystemCommand::Advance { through: Revision(last), is_unread: false }
        }
    };
    submit(services, step).await.map(|()| true)
}

/// Retries the segments that could not be read, until several have failed.
pub(super) async fn retry_unread(services: &ServiceContext) -> Reply<()> {
    const FAILURES: usize = 8;
    let view = services.view();
    let mut failures = 0;
    let areas = view.state.areas();
    let unread: Vec<ArchivedSegment> =
        areas.exposures.unread().filter_map(|last| areas.archive.segment_of(last).copied()).collect();
    // Start with the newest segment, because the oldest files are the most likely to be gone from the backup store.
    for segment in unread.into_iter().rev() {
        if summarize_segment(services, segment).await? {
            submit(services, ExposuresSystemCommand::Advance { through: segment.last, is_unread: false }).await?;
        } else if failures == FAILURES {
            break;
        } else {
            failures += 1;
        }
    }
    Ok(())
}

/// Returns whether the segment could be read.
async fn summarize_segment(services: &ServiceContext, segment: ArchivedSegment) -> Reply<bool> {
    match facts_in_archive(services, segment).await {
        Ok(facts) => record_facts(services, facts, Some(segment.first)).await.map(|()| true),
        Err(why) => {
            tracing::warn!(%why, "archived audit records could not be searched for exposures; they will be retried");
            Ok(false)
        }
    }
}

async fn record_facts(services: &ServiceContext, facts: BTreeSet<Fact>, archived: Option<Revision>) -> Reply<()> {
    let (copies, others): (Vec<Fact>, Vec<Fact>) = facts.into_iter().partition(|fact| matches!(fact, Fact::Copied { .. }));
    for mut facts in [copies, others] {
        let view = services.view();
        let new = offload_read(move || {
            facts.retain(|fact| view.state.is_new_fact(fact));
            Ok(facts)
        });
        let new = new.await?;
        for batch in new.chunks(BATCH_SIZE) {
            submit(services, ExposuresSystemCommand::Note { facts: batch.to_vec(), archived }).await?;
        }
    }
    Ok(())
}

async fn facts_on_disk(services: &ServiceContext, records: Range<u64>, upgraded: Revision) -> Reply<BTreeSet<Fact>> {
    let index = services.index.clone();
    let view = services.view();
    offload_read(move || {
        let earlier = records.start..records.end.min(upgraded.0);
        let mut counts = BTreeMap::<Fact, u64>::new();
        index.count_within(&successful(None), records.clone(), |record, tally| {
            if let Some(fact) = fact(record.operation, record.actor, record.subject, record.secret, record.version) {
                *counts.entry(fact).or_default() += tally.count;
            }
        })?;
        for read in promotion_reads::find(&index, records)?.values() {
            let leaf = read.leaf();
            let known = fact(leaf.operation, leaf.actor, leaf.subject, leaf.secret, leaf.version);
            if let Some(count) = known.and_then(|known| counts.get_mut(&known)) {
                *count = count.saturating_sub(1);
            }
        }
        let mut facts: BTreeSet<Fact> = counts.into_iter().filter(|(_, count)| *count > 0).map(|(fact, _)| fact).collect();
        if !earlier.is_empty() {
            let mut search =
                Search::any_of(index, COPY_OPERATIONS.map(|operation| successful(Some(operation))).to_vec(), earlier, true);
            while let Some(found) = search.next(BATCH_SIZE)? {
                facts.extend(found.iter().filter_map(|(_, leaf)| fact_of_leaf(&view.state, leaf)));
            }
        }
        Ok(facts)
    })
    .await
}

async fn facts_in_archive(services: &ServiceContext, segment: ArchivedSegment) -> Result<BTreeSet<Fact>, ArchiveError> {
    let view = services.view();
    let records = segment.first.0..segment.last.0 + 1;
    let mut facts = BTreeSet::new();
    let mut search = ArchiveSearch::new(services.archive.clone(), vec![successful(None)], records, 0..u64::MAX, true);
    let mut classifier = PromotionReads::default();
    // A fact is held back for one record, which may show that it was no read.
    let mut previous = None;
    while let Some(found) = search.next(usize::MAX).await? {
        for (seq, leaf) in &found {
            let compared = Leaf::decode(leaf).ok().and_then(|leaf| classifier.push(&leaf));
            facts.extend(previous.filter(|_| compared.is_none_or(|read| read == *seq)));
            previous = fact_of_leaf(&view.state, leaf).filter(|_| compared != Some(*seq));
        }
    }
    facts.extend(previous);
    Ok(facts)
}

fn successful(operation: Option<Operation>) -> RecordFilter {
    RecordFilter {
        operation: operation.map(|operation| operation as u16),
        outcome: Some(Outcome::Done),
        ..RecordFilter::default()
    }
}

fn fact_of_leaf(state: &State, leaf: &[u8]) -> Option<Fact> {
    let leaf = Leaf::decode(leaf).ok()?;
    if !COPY_OPERATIONS.iter().any(|operation| *operation as u16 == leaf.operation) {
        return fact(leaf.operation, leaf.actor, leaf.subject, leaf.secret, leaf.version);
    }
    let event: Event = codec::decode(Kind::Event, leaf.detail).ok()?;
    state.copy_in(&event).map(|(from, to)| Fact::Copied { from, to })
}

fn fact(operation: u16, actor: &str, subject: &str, secret: u64, number: u64) -> Option<Fact> {
    if operation == Operation::TokenCreate as u16 && actor != subject {
        return Some(Fact::TokenCreated {
            creator: PrincipalName::parse(actor).ok()?,
            name: PrincipalName::parse(subject).ok()?,
        });
    }
    let version = (secret > 0).then_some(VersionId { secret: SecretId(secret), number })?;
    if operation == Operation::ScanLeak as u16 {
        return Some(Fact::Leaked(version));
    }
    let access = Access::from_operation(operation)?;
    Some(Fact::Known(version, PrincipalName::parse(actor).ok()?, access))
}
