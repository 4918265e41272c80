//! The lag of streams, as health and metrics. Every node reports it from the saved cursors, so alerts do not depend on which one leads.

use crate::feature::FeatureContext;
use node_core::archive::Archive;
use node_domain::State;
use node_domain::areas::audit_streams::{Stream, StreamKind};
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::Operation;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};
use node_services::request::ServiceContext;
use parking_lot::Mutex;
use proto_record::leaf::Leaf;
use std::sync::Arc;
use std::time::Duration;

const UPDATE_PERIOD: Duration = Duration::from_secs(2);
/// Health warns when a record has waited this long.
const LAG_MS_MAX: u64 = 300_000;
/// How many records are read to find the oldest undelivered one. It may be preceded by a cursor record of every stream, and those
/// are skipped.
const RECORDS_READ: usize = 64;
const BYTES_READ: usize = 1 << 20;

/// The streams that are far behind.
#[derive(Default)]
pub(super) struct Monitor(Mutex<Vec<IdentityName>>);

/// How far one stream is behind.
#[derive(Clone, Copy, Default)]
pub(super) struct Lag {
    pub(super) records: u64,
    /// The time of the oldest pending record, if this node has it.
    pub(super) oldest: Option<Stamp>,
}

impl Monitor {
    pub(super) async fn run(self: Arc<Self>, FeatureContext { services, clock, .. }: FeatureContext) {
        loop {
            let view = services.view();
            let mut lags = Vec::new();
            for stream in view.state.areas().audit_streams.all() {
                let Lag { records, oldest } = lag(&services, &view.state, stream).await;
                // If the oldest pending record is no longer on this node, use the oldest local record as a lower bound of the
                // lag.
                let oldest = if records > 0 && oldest.is_none() { stamp_after(&services, 0).await } else { oldest };
                lags.push((
                    stream,
                    records,
                    oldest.map_or(0, |oldest| clock.log_time(&view.state).as_ms().saturating_sub(oldest.as_ms())),
                ));
            }
            for kind in StreamKind::ALL {
                let of_kind = || lags.iter().filter(|(stream, ..)| stream.destination.kind == *kind);
                let records = of_kind().map(|(_, records, _)| *records).max().unwrap_or(0);
                let age_ms = of_kind().map(|(.., age_ms)| *age_ms).max().unwrap_or(0);
                let failing = of_kind().filter(|(stream, ..)| stream.failure.is_some()).count();
                ::metrics::gauge!("holdfast_audit_stream_lag_records", "kind" => kind.word()).set(records as f64);
                ::metrics::gauge!("holdfast_audit_stream_lag_seconds", "kind" => kind.word()).set(age_ms as f64 / 1000.0);
                ::metrics::gauge!("holdfast_audit_streams_failing", "kind" => kind.word()).set(failing as f64);
            }
            *self.0.lock() =
                lags.iter().filter(|(.., age_ms)| *age_ms > LAG_MS_MAX).map(|(stream, ..)| stream.name.clone()).collect();
            drop(lags);
            drop(view);
            tokio::time::sleep(UPDATE_PERIOD).await;
        }
    }

    /// Returns the health indicator, or `None` without streams. At worst it warns. Stream names appear only in the details, which
    /// need a token.
    pub(super) fn indicator(&self, state: &State) -> Option<Indicator> {
        const NAME: &str = "audit-streams";
        let streams = &state.areas().audit_streams;
        let behind = self.0.lock();
        let lag = streams.all().map(|stream| streams.pending(stream, state.revision())).max()?;
        let problem = |stream: &Stream| match &stream.failure {
            Some(failure) => Some(format!("{}: {}", stream.name, failure.error)),
            None => behind.contains(&stream.name).then(|| format!("{} is more than 5 minutes behind", stream.name)),
        };
        let problems: Vec<String> = streams.all().filter_map(problem).collect();
        let indicator = match problems.is_empty() {
            true => pass(NAME, "all audit streams deliver".to_owned()),
            false => warn(NAME, "an audit stream is failing or behind".to_owned()).with_details(problems.join("; ")),
        };
        Some(indicator.with_value(lag as f64, "records behind"))
    }
}

/// `None` if this node neither copies audit records nor has tried to read the copies.
pub(super) fn backup_indicator(archive: &Archive) -> Option<Indicator> {
    const NAME: &str = "audit-backup";
    let status = archive.backup_status();
    if let Some(why) = status.upload_error {
        return Some(warn(NAME, "new audit records are not copied to the backup store".to_owned()).with_details(why));
    }
    if let Some(why) = status.reattach_error {
        return Some(warn(NAME, "earlier audit records cannot be read from the backup store".to_owned()).with_details(why));
    }
    archive.has_backup().then(|| pass(NAME, "the leader copies audit records to the backup store".to_owned()))
}

pub(super) async fn lag(services: &ServiceContext, state: &State, stream: &Stream) -> Lag {
    let records = state.areas().audit_streams.pending(stream, state.revision());
    let is_held = stream.delivered.0 + 1 >= services.journal.first_seq();
    Lag { records, oldest: if records > 0 && is_held { stamp_after(services, stream.delivered.0).await } else { None } }
}

/// The time of the first record on this node after `seq` that is not a saved cursor.
async fn stamp_after(services: &ServiceContext, seq: u64) -> Option<Stamp> {
    let journal = services.journal.clone();
    let read = raft::offload(move || journal.read(journal.first_seq().max(seq + 1), RECORDS_READ, BYTES_READ));
    let records = read.await.ok()?.ok()?;
    let mut leaves = records.iter().filter_map(|record| Leaf::decode(&record.leaf).ok());
    leaves.find(|leaf| leaf.operation != Operation::AuditStreamDelivered as u16).map(|leaf| Stamp(leaf.stamp_us))
}
