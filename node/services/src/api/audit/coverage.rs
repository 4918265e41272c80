//! Computes which records an audit result covers, and its gaps. Every result that could be read as "nobody" or "never" reports
//! its coverage.

use crate::request::{Reply, ServiceContext};
use node_core::status::Refused;
use node_domain::ids::{Revision, Stamp};
use node_domain::limits::TIMELINES_MAX;
use node_domain::recovery::{Failback, Timeline};
use proto::v1;
use proto_record::leaf::Leaf;

/// Which records a result was computed from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchDepth {
    /// The indexed records on this node's disk.
    Disk,
    /// The records on disk, and those archived in the backup store.
    Archive,
}

/// Returns the coverage of a result that has read all records of a period, to `depth`. Both times are inclusive; 0 means
/// unbounded.
///
/// # Errors
/// If the journal cannot be read.
pub async fn for_period(services: &ServiceContext, from_ms: u64, to_ms: u64, depth: SearchDepth) -> Reply<v1::Coverage> {
    let view = services.view();
    let first_local = services.journal.first_seq();
    let missing = services.missing_records();
    let first = missing.as_ref().map_or(1, |missing| missing.records.end);
    let now_ms = view.state.stamp().as_ms();
    let mut gaps = Vec::new();
    if let Some(missing) = missing {
        let source = if missing.is_lost() { "an earlier export" } else { "another node or an export" };
        let text = format!("{missing}; {source} may have them");
        gaps.push(gap(v1::GapKind::Missing, 0, record_time(services, first).await?.latest_ms, first, text));
    }
    if depth == SearchDepth::Disk && first_local > first {
        let until_ms = record_time(services, first_local - 1).await?.latest_ms;
        let text = format!(
            "records until {} are archived and were not counted; `holdfast audit query` searches them",
            format_utc(until_ms)
        );
        // Counting starts after the end of the cluster's archived segment, because this node's local segments may have other
        // boundaries.
        let counted_from =
            view.state.areas().archive.segment_of(Revision(first_local - 1)).map_or(first_local, |segment| segment.last.0 + 1);
        gaps.push(gap(v1::GapKind::Archived, 0, until_ms, counted_from, text));
    }
    let timelines = view.state.recovery().timelines();
    if let Some(oldest) = timelines.first().filter(|_| timelines.len() >= TIMELINES_MAX) {
        let text = format!("only the last {TIMELINES_MAX} restores are listed; there may have been earlier ones");
        gaps.push(gap(v1::GapKind::Restore, 0, oldest.since.as_ms(), oldest.after.0 + 1, text));
    }
    for timeline in timelines {
        let from_ms = record_time(services, timeline.after.0).await?.earliest_ms;
        gaps.push(match view.state.recovery().failback_into(timeline.epoch) {
            Some(failback) => failover_gap(timeline, failback, from_ms),
            None => restore_gap(timeline, from_ms),
        });
    }
    if let Some(copied) = timelines.last().filter(|_| view.state.recovery().is_test_copy()) {
        let since_ms = copied.since.as_ms();
        let text =
            format!("this is a test copy, made at {}; ask the live cluster about its requests since then", format_utc(since_ms));
        gaps.push(gap(v1::GapKind::Restore, since_ms, 0, view.state.revision().0 + 1, text));
    }
    let to_ms = if to_ms == 0 { now_ms } else { to_ms.min(now_ms) };
    gaps.retain(|gap| gap.from_ms <= to_ms && (gap.to_ms == 0 || gap.to_ms >= from_ms));
    Ok(v1::Coverage { complete: gaps.is_empty(), from_ms, to_ms, gaps, notes: Vec::new() })
}

/// Adds a gap, and marks the result as incomplete.
pub fn add_gap(coverage: &mut v1::Coverage, gap: v1::CoverageGap) {
    coverage.complete = false;
    coverage.gaps.push(gap);
}

/// Like [`for_period`], for a count of the records on this node's disk, up to the record `last`.
pub(super) async fn for_count(services: &ServiceContext, from_ms: u64, last: u64) -> Reply<v1::Coverage> {
    for_period(services, from_ms, record_time(services, last).await?.latest_ms, SearchDepth::Disk).await
}

/// The coverage of a search up to the record `head`, which may be bounded by record numbers as well as by times.
pub(super) async fn for_query(services: &ServiceContext, request: &v1::QueryRequest, head: u64) -> Reply<v1::Coverage> {
    if request.unrestored {
        let text = "only records that reached the audit backup were searched; the last ones before the loss may be missing";
        let view = services.view();
        let recovery = view.state.recovery();
        let timelines = view.state.recovery().timelines();
        let has_branch = |timeline: &Timeline| recovery.failback_into(timeline.epoch).is_some_and(Failback::is_complete);
        let complete = (1..TIMELINES_MAX).contains(&timelines.len()) && timelines.iter().all(has_branch);
        let gaps = if complete { Vec::new() } else { vec![gap(v1::GapKind::Missing, 0, 0, 0, text.to_owned())] };
        let to_ms = if request.to_ms == 0 { services.view().state.stamp().as_ms() } else { request.to_ms };
        let notes = complete
            .then(|| "only the branches of old primaries were searched, not the journal".to_owned())
            .into_iter()
            .collect();
        return Ok(v1::Coverage { complete, from_ms: request.from_ms, to_ms, gaps, notes });
    }
    let from_ms = request.from_ms.max(record_time(services, request.from_seq).await?.earliest_ms);
    let last = if request.to_seq == 0 { head } else { request.to_seq.min(head) };
    let ends = [request.to_ms, record_time(services, last).await?.latest_ms];
    let to_ms = ends.into_iter().filter(|end| *end > 0).min().unwrap_or(0);
    Ok(drop_gaps_before(request.from_seq, for_period(services, from_ms, to_ms, SearchDepth::Archive).await?))
}

/// The coverage of a result that has read those of the records `first` to `last` that are on this node's disk.
pub(crate) async fn for_records(services: &ServiceContext, first: u64, last: u64) -> Reply<v1::Coverage> {
    let from_ms = record_time(services, first).await?.earliest_ms;
    Ok(drop_gaps_before(first, for_count(services, from_ms, last).await?))
}

/// Drops the gaps before the record `first`.
fn drop_gaps_before(first: u64, mut coverage: v1::Coverage) -> v1::Coverage {
    coverage.gaps.retain(|gap| first < gap.seq);
    coverage.complete = coverage.gaps.is_empty();
    coverage
}

/// The gap of a search that stopped before the matching record `next`.
pub(super) fn limit_gap(limit: usize, next: &v1::AuditRecord, oldest_first: bool) -> v1::CoverageGap {
    let (which, (from_ms, to_ms)) = if oldest_first { ("newer", (next.stamp_ms, 0)) } else { ("older", (0, next.stamp_ms)) };
    let text = format!(
        "the search stopped at its limit of {limit}, and {which} records match too, starting with record {}; raise the limit or \
         narrow the search",
        next.seq
    );
    gap(v1::GapKind::Limit, from_ms, to_ms, next.seq, text)
}

fn restore_gap(timeline: &Timeline, from_ms: u64) -> v1::CoverageGap {
    let how = if timeline.anew { "restored" } else { "recovered" };
    let last = timeline.after.0;
    let to_ms = timeline.since.as_ms();
    let text = format!(
        "the cluster was {how} to record {last} at {}, and requests between that record and then are not included; \
         `holdfast audit query --unrestored` searches those that were backed up",
        format_utc(to_ms)
    );
    gap(v1::GapKind::Restore, from_ms, to_ms, last + 1, text)
}

/// The gap left by a failover. The old primary may have kept serving alongside the new one, so the gap has no end time until the
/// old primary is known to have stopped.
fn failover_gap(timeline: &Timeline, failback: &Failback, from_ms: u64) -> v1::CoverageGap {
    let last = timeline.after.0;
    let to_ms = failback.stopped_at().map_or(0, |ended| ended.max(timeline.since).as_ms());
    let which = match to_ms {
        _ if failback.is_complete() => "all of them",
        0 => "those that were backed up, and all after `holdfast cluster standby failback`",
        _ => "those that were saved",
    };
    let text = format!(
        "the standbys were promoted at {}, and the old primary's requests after record {last} are not included; \
         `holdfast audit query --unrestored` searches {which}",
        format_utc(timeline.since.as_ms())
    );
    gap(v1::GapKind::Restore, from_ms, to_ms, last + 1, text)
}

pub(super) fn gap(kind: v1::GapKind, from_ms: u64, to_ms: u64, seq: u64, text: String) -> v1::CoverageGap {
    v1::CoverageGap { kind: kind.to_string(), from_ms, to_ms, seq, text }
}

pub(super) fn format_utc(stamp_ms: u64) -> String {
    let time = i64::try_from(stamp_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map(|time| format!("{time:.0}")).unwrap_or_default()
}

/// Bounds of the time of a record. 0 is unknown.
#[derive(Default)]
struct TimeBounds {
    earliest_ms: u64,
    latest_ms: u64,
}

/// Returns bounds on the time of record `seq`. They are exact for a record on this node's disk. An archived record is bounded by
/// the times of its segment, so that the backup store is not needed.
async fn record_time(services: &ServiceContext, seq: u64) -> Reply<TimeBounds> {
    if seq == 0 || seq > services.view().state.revision().0 {
        return Ok(TimeBounds::default());
    }
    if seq >= services.journal.first_seq() {
        let read = services.read_journal(seq, 1).await;
        // The record may have been removed from disk during the read.
        if seq >= services.journal.first_seq() {
            let Some(record) = read?.into_iter().next() else { return Ok(TimeBounds::default()) };
            let leaf = Leaf::decode(&record.leaf).map_err(|error| Refused::fault("read the journal", &error))?;
            let stamp_ms = Stamp(leaf.stamp_us).as_ms();
            return Ok(TimeBounds { earliest_ms: stamp_ms, latest_ms: stamp_ms });
        }
    }
    let view = services.view();
    let archive = &view.state.areas().archive;
    let Some(segment) = archive.segment_of(Revision(seq)) else { return Ok(TimeBounds::default()) };
    let before = archive.segment_of(Revision(segment.first.0.saturating_sub(1)));
    Ok(TimeBounds { earliest_ms: before.map_or(0, |before| before.stamp.as_ms()), latest_ms: segment.stamp.as_ms() })
}
