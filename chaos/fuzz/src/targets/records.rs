//! The codec's envelopes, and the leaves (encoded records) of the journal.

use crate::input::{Input, assert_stable_encoding};
use node_domain::head::RequestMeta;
use node_domain::sealed::Payload;
use node_domain::{Batch, Command, Event};
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use serde::{Serialize, de::DeserializeOwned};

/// The golden files with the encoding of every event, batch and leaf that was ever released.
const GOLDEN: [&str; 16] = [
    include_str!("../../../../node/domain/tests/golden/events.txt"),
    include_str!("../../../../node/domain/tests/golden/identity_events.txt"),
    include_str!("../../../../node/domain/tests/golden/guard_events.txt"),
    include_str!("../../../../node/domain/tests/golden/identity_pieces.txt"),
    include_str!("../../../../node/domain/tests/golden/repair_events.txt"),
    include_str!("../../../../node/domain/tests/golden/pieces.txt"),
    include_str!("../../../../node/domain/tests/golden/batch.txt"),
    include_str!("../../../../node/domain/tests/golden/left_pieces.txt"),
    include_str!("../../../../node/domain/tests/golden/members_events.txt"),
    include_str!("../../../../node/domain/tests/golden/recovery_events.txt"),
    include_str!("../../../../node/domain/tests/golden/administration.txt"),
    include_str!("../../../../node/domain/tests/golden/changes.txt"),
    include_str!("../../../../node/domain/tests/golden/exposures.txt"),
    include_str!("../../../../node/domain/tests/golden/people.txt"),
    include_str!("../../../../node/domain/tests/golden/offboarding.txt"),
    include_str!("../../../../node/domain/tests/golden/final_answer_pieces.txt"),
];

/// The byte strings in the golden files.
pub(super) fn golden() -> Vec<Vec<u8>> {
    let lines = GOLDEN.iter().flat_map(|text| text.lines());
    lines.filter_map(|line| storage_crypto::hex::decode(line.rsplit_once(": ")?.1).ok()).collect()
}

fn reencode<T: Serialize + DeserializeOwned>(kind: Kind) -> impl Fn(&[u8]) -> Option<Vec<u8>> {
    move |bytes| Some(codec::encode(kind, &codec::decode::<T>(kind, bytes).ok()?))
}

/// Tries the input as every type. The kind in its envelope determines which one decodes.
pub(super) fn run(bytes: &[u8]) {
    assert_stable_encoding(bytes, reencode::<Batch>(Kind::Batch));
    assert_stable_encoding(bytes, reencode::<Event>(Kind::Event));
    assert_stable_encoding(bytes, reencode::<(RequestMeta, Command)>(Kind::Command));
    assert_stable_encoding(bytes, reencode::<Payload>(Kind::Row));
    assert_stable_encoding(bytes, node::fuzzing::reencode_outcome);
    assert_stable_encoding(bytes, node::fuzzing::reencode_snapshot_record);
    assert_stable_encoding(bytes, raft::fuzzing::roundtrip_vote);
    assert_stable_encoding(bytes, raft::fuzzing::roundtrip_log_id);
    assert_stable_encoding(bytes, raft::fuzzing::roundtrip_entry);
    // A Raft log record is an envelope with a length prefix.
    let mut input = Input(bytes);
    let head = usize::from(input.byte());
    let record = [&u32::try_from(head).unwrap_or(0).to_le_bytes()[..], input.0].concat();
    assert_stable_encoding(&record, raft::fuzzing::roundtrip_entry);
    if let Ok(position) = raft::timeline::read_position(bytes) {
        assert!(position.members.len() <= bytes.len(), "more members than bytes");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = golden();
    let events: Vec<Event> = seeds.iter().filter_map(|bytes| codec::decode(Kind::Event, bytes).ok()).collect();
    let decision = |events: Vec<Event>| node_domain::Decision {
        stamp: node_domain::ids::Stamp(1_790_000_000_000_000),
        actor: None,
        accessor: None,
        policies: node_domain::ids::Revision(1),
        request: [7; 16],
        fingerprint: 3,
        source: "1/127.0.0.1".to_owned(),
        events,
    };
    for events in events.chunks(4) {
        let batch = Batch { based_on: node_domain::ids::Revision(0), decisions: vec![decision(events.to_vec())] };
        seeds.push(codec::encode(Kind::Batch, &batch));
    }
    seeds
}

pub(super) fn leaf(bytes: &[u8]) {
    let Ok(leaf) = Leaf::decode(bytes) else { return };
    assert_eq!(leaf.encode(), bytes, "a leaf has more than one encoding");
    let proto_record::source::Source { origin, program, .. } = proto_record::source::Source::parse(leaf.source);
    assert!(
        origin.len() + program.len() <= leaf.source.len() && !program.contains(' '),
        "the program is not a single word from the source field"
    );
    assert_stable_encoding(leaf.detail, reencode::<Event>(Kind::Event));
}

pub(super) fn leaf_seeds() -> Vec<Vec<u8>> {
    let leaf = |detail: &[u8]| {
        let leaf = Leaf {
            cluster: [3; 16],
            epoch: 1,
            seq: 42,
            stamp_us: 1_790_000_000_000_000,
            operation: 7,
            outcome: Outcome::Denied,
            version: 2,
            secret: 9,
            policies: 4,
            accessor: [6; 12],
            request: [5; 16],
            actor: "ana",
            source: "2/127.0.0.1",
            environment: "production",
            subject: "db/password",
            reason: "no rule allows read",
            detail,
        };
        leaf.encode()
    };
    golden().iter().take(20).map(|detail| leaf(detail)).collect()
}
