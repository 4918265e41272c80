//! Replays the newest records of this node's journal under a proposed policy.

use crate::api::audit::coverage;
use crate::api::people;
use crate::api::watch::READ_RECORDS;
use crate::request::{Reply, ServiceContext};
use node_core::status::Refused;
use node_domain::Event;
use node_domain::ids::{Accessor, Stamp};
use node_domain::limits;
use node_domain::replay::{RecordedRequest, Replay};
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use proto_record::source::Source;
use std::collections::BTreeMap;
use storage::journal::StoredRecord;

/// The default number of records to replay.
const RECORDS_DEFAULT: usize = 1_000;

/// Replays the `last` records up to `to_seq`.
pub(crate) async fn run(
    services: &ServiceContext,
    mut replay: Replay,
    to_seq: u64,
    last: u32,
) -> Reply<v1::SimulatePolicyResponse> {
    let wanted = if last == 0 { RECORDS_DEFAULT } else { last as usize };
    if wanted > limits::REPLAYED_RECORDS_MAX {
        return Err(Refused::invalid_argument(format!("at most {} records are replayed at once", limits::REPLAYED_RECORDS_MAX)));
    }
    let first_wanted = (to_seq + 1).saturating_sub(wanted as u64);
    let _pin = services.journal_pins.pin().await;
    let from_seq = first_wanted.max(services.journal.first_seq());
    let mut next = from_seq;
    while next <= to_seq {
        let count = usize::try_from(to_seq + 1 - next).unwrap_or(READ_RECORDS).min(READ_RECORDS);
        let records = services.read_journal(next, count).await?;
        let Some(newest) = records.last() else { break };
        next = newest.seq + 1;
        let replayed = tokio::task::spawn_blocking(move || replay_all(replay, &records)).await;
        replay = replayed.map_err(|error| Refused::fault("replay the journal", &error))??;
    }
    let last_read = next.saturating_sub(1);
    let covered = coverage::for_records(services, first_wanted, last_read).await?;
    let response = to_proto(&replay, from_seq, last_read, covered);
    let display_names = people::display_names(&services.view().state, response.changes.iter().map(|change| &change.actor));
    Ok(v1::SimulatePolicyResponse { display_names, ..response })
}

fn replay_all(mut replay: Replay, records: &[StoredRecord]) -> Result<Replay, Refused> {
    for record in records {
        let leaf = Leaf::decode(&record.leaf).map_err(|error| Refused::fault("read the journal", &error))?;
        let event: Event = codec::decode(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))?;
        replay.replay(&RecordedRequest {
            seq: record.seq,
            stamp: Stamp(leaf.stamp_us),
            actor: leaf.actor,
            accessor: (leaf.accessor != [0; 12]).then_some(Accessor(leaf.accessor)),
            address: Source::parse(leaf.source).address(),
            event: &event,
        });
    }
    Ok(replay)
}

fn to_proto(replay: &Replay, from_seq: u64, to_seq: u64, covered: v1::Coverage) -> v1::SimulatePolicyResponse {
    let counts = replay.counts();
    let change = |(allowed, actor, operation, environment, subject, change): (bool, &str, &str, &str, &str, _)| {
        let node_domain::replay::Change { count, seq_last } = change;
        v1::SimulatedChange {
            allowed,
            actor: actor.to_owned(),
            operation: operation.to_owned(),
            environment: environment.to_owned(),
            subject: subject.to_owned(),
            count,
            seq: seq_last,
        }
    };
    v1::SimulatePolicyResponse {
        from_seq,
        to_seq,
        changes: replay.changes().map(change).collect(),
        same: counts.same,
        denied: counts.denied,
        allowed: counts.allowed,
        without_token: counts.without_token,
        token_gone: counts.token_gone,
        need_nothing: counts.need_nothing,
        unknown: counts.unknown,
        differ_from_record: counts.differ_from_record,
        not_listed: counts.not_listed,
        coverage: Some(covered),
        display_names: BTreeMap::new(),
    }
}
