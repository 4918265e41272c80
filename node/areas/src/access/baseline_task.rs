//! Background task that saves access baselines, the snapshots from which queries about past access start their replay. Every node
//! computes about one per day of audit records, by replaying them on the previous baseline.

use super::baseline::{ALL_QUERIES, PastState};
use super::records::{self, SelectedRecords};
use super::replay::{apply, is_replayed};
use super::selection::{Selection, is_setting};
use crate::feature::FeatureContext;
use bytes::Bytes;
use node_core::archive::{Baseline, BaselineError, BaselineId};
use node_core::status::Refused;
use node_domain::ids::{EnvironmentName, Revision, Stamp};
use node_domain::secret::Secret;
use node_services::api::audit::{archive_error, offload_read};
use node_services::request::{Reply, ServiceContext};
use proto_time::Backoff;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(5);
/// The pause between two baselines while the task catches up.
const PAUSE: Duration = Duration::from_millis(50);
const RETRY: Backoff = Backoff::from_millis(10_000, 3_600_000);
const DAY_MS: u64 = 86_400_000;
/// Minimum number of records that a regular baseline adds. Replaying fewer is faster than reading a baseline.
const RECORDS_MIN: u64 = 256;
/// Maximum baseline size per record covered, a tenth of a typical record. Large baselines are therefore further apart.
const BYTES_PER_RECORD: u64 = 20;
/// A baseline ends early when its selected records take this much memory.
const RECORD_BYTES_MAX: usize = 64 << 20;

/// The newest baseline; zeros if there is none.
#[derive(Clone, Copy, Default)]
struct NewestBaseline {
    record: u64,
    stamp_us: u64,
    bytes: u64,
}

struct BaselineTask {
    context: FeatureContext,
    newest: NewestBaseline,
    /// The situation when baselines were last archived: the newest baseline's record number, the first record in this node's
    /// journal, and whether this node was the leader.
    archived: Option<(u64, u64, bool)>,
}

pub(super) async fn run(context: FeatureContext) {
    let mut task = BaselineTask { context, newest: NewestBaseline::default(), archived: None };
    let mut backoff = RETRY;
    let mut pause = PERIOD;
    loop {
        tokio::time::sleep(pause).await;
        let added = task.add_next().await;
        metrics::gauge!("holdfast_access_baseline_seq").set(task.newest.record as f64);
        pause = match task.archive().await.and(added) {
            Ok(was_added) => {
                backoff = RETRY;
                if was_added { PAUSE } else { PERIOD }
            }
            Err(why) => {
                tracing::warn!(%why, "an access baseline could not be saved; it will be retried");
                backoff.next_delay()
            }
        };
    }
}

impl BaselineTask {
    /// Writes the next baseline if one is due, and returns whether it did.
    async fn add_next(&mut self) -> Reply<bool> {
        let services = self.context.services.clone();
        if services.archive.first_seq() > 1 || next_end(&services, self.newest).await?.is_none() {
            return Ok(false);
        }
        let previous = services.archive.baseline_before(Stamp(u64::MAX)).await;
        self.newest = previous.as_ref().map_or_else(NewestBaseline::default, |baseline| NewestBaseline {
            record: baseline.id.record,
            stamp_us: baseline.id.stamp.0,
            bytes: baseline.bytes,
        });
        let Some(mut end) = next_end(&services, self.newest).await? else { return Ok(false) };
        let mut selected =
            SelectedRecords::new(&services, Arc::new(Selection::for_baseline()), self.newest.record + 1..end + 1).await?;
        let mut leaves = Vec::new();
        let mut bytes = 0;
        while let Some(page) = selected.next().await? {
            bytes += page.iter().map(Bytes::len).sum::<usize>();
            // Copy each record, because a `Bytes` slice would keep its whole block in memory.
            leaves.extend(page.iter().map(|leaf| leaf.to_vec()));
            if let Some(last) = page.last().filter(|_| bytes > RECORD_BYTES_MAX) {
                end = records::decode_leaf(last)?.seq;
                break;
            }
        }
        drop(selected);
        let last = services.archive.record(end).await.map_err(|why| archive_error(&why))?;
        let id = BaselineId { record: end, stamp: Stamp(records::decode_leaf(&last.leaf)?.stamp_us), chain: last.chain };
        let bytes = offload_read(move || Ok(write(&services, previous.as_ref(), &leaves, id))).await??;
        self.newest = NewestBaseline { record: end, stamp_us: id.stamp.0, bytes };
        Ok(true)
    }

    async fn archive(&mut self) -> Reply<()> {
        let services = &self.context.services;
        let is_leader = self.context.replica.is_leader();
        let now = Some((self.newest.record, services.journal.first_seq(), is_leader));
        if self.archived != now && services.view().state.areas().archive.count() > 0 {
            services.archive.archive_baselines(is_leader).await.map_err(unavailable)?;
            self.archived = now;
        }
        Ok(())
    }
}

/// The last record of the next baseline, if one is due.
async fn next_end(services: &ServiceContext, newest: NewestBaseline) -> Reply<Option<u64>> {
    let view = services.view();
    let archive = &view.state.areas().archive;
    let day_later = Stamp(newest.stamp_us).plus_ms(DAY_MS);
    let earliest = newest.record + RECORDS_MIN.max(newest.bytes / BYTES_PER_RECORD);
    // Place a baseline at the last archived record even if a day has not passed, so that queries about the recent past need not
    // read the archive.
    let mut bytes = 0;
    for segment in archive.after(Revision(newest.record)) {
        bytes += segment.bytes;
        if (segment.stamp >= day_later && segment.last.0 >= earliest)
            || (segment.last == archive.newest() && bytes >= newest.bytes)
        {
            return Ok(Some(segment.last.0));
        }
    }
    if earliest >= view.state.revision().0 || view.state.stamp() < day_later {
        return Ok(None);
    }
    let first =
        services.archive.record(services.journal.first_seq().max(newest.record + 1)).await.map_err(|why| archive_error(&why))?;
    let index = services.index.clone();
    let day_end = Stamp(records::decode_leaf(&first.leaf)?.stamp_us).plus_ms(DAY_MS);
    if view.state.stamp() < day_end {
        return Ok(None);
    }
    Ok(Some(earliest.max(offload_read(move || index.first_since(day_end.0)).await? - 1)))
}

/// Replays `leaves` on the previous baseline, and returns the size of the new one.
fn write(services: &ServiceContext, previous: Option<&Baseline>, leaves: &[Vec<u8>], id: BaselineId) -> Reply<u64> {
    let changed =
        leaves.iter().map(|leaf| records::decode_leaf(leaf).map(|leaf| leaf.secret)).collect::<Reply<BTreeSet<u64>>>()?;
    let is_loaded = |environment: &EnvironmentName, secret: &Secret| {
        changed.contains(&secret.id.0) || is_setting(environment.as_str(), secret.path.as_str())
    };
    let cluster = *services.view().state.cluster();
    let mut past = PastState::load(cluster, previous, is_loaded).map_err(unavailable)?;
    for leaf in leaves {
        let leaf = records::decode_leaf(leaf)?;
        let event = records::decode_event(&leaf)?;
        if is_replayed(&event)
            && let Some(error) = apply(&mut past.state, &leaf, event)
        {
            let key = if is_setting(leaf.environment, leaf.subject) { ALL_QUERIES } else { leaf.secret };
            past.errors.entry(key).or_insert(error);
        }
    }
    services.archive.write_baseline(id, past.rows(previous, is_loaded)).map_err(unavailable)
}

fn unavailable(error: BaselineError) -> Refused {
    Refused::unavailable(error.to_string())
}
