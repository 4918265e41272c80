//! Entry points for the fuzz targets (`chaos/fuzz`) only: the decoders for log records and peer messages.

use bytes::Bytes;
use openraft::raft::{SnapshotResponse, TransferLeaderRequest, VoteResponse};
use proto::peer::v1::{RaftAppend, RaftMessage};
use proto_record::codec::{self, Kind};

use crate::{
    entry,
    transport::grpc::{
        compat::{WireAppendResponse, WireStreamResponse, WireVoteRequest},
        message::{decode, decode_append},
    },
    types::{LogId, SnapshotMeta, TypeConfig, Vote},
};

/// Decodes and re-encodes a log record. Returns `None` if it is malformed.
#[must_use]
pub fn roundtrip_entry(record: &[u8]) -> Option<Vec<u8>> {
    let entry = entry::decode(&Bytes::copy_from_slice(record)).ok()?;
    Some(entry::encode(&entry).to_vec())
}

/// Decodes and re-encodes a stored vote. Returns `None` if it is malformed.
#[must_use]
pub fn roundtrip_vote(bytes: &[u8]) -> Option<Vec<u8>> {
    let vote: Vote = codec::decode(Kind::RaftVote, bytes).ok()?;
    Some(codec::encode(Kind::RaftVote, &vote))
}

/// Decodes and re-encodes a log id. Returns `None` if it is malformed.
#[must_use]
pub fn roundtrip_log_id(bytes: &[u8]) -> Option<Vec<u8>> {
    let log_id: LogId = codec::decode(Kind::RaftLogId, bytes).ok()?;
    Some(codec::encode(Kind::RaftLogId, &log_id))
}

/// Returns the number of entries in an append message, or `None` if it is malformed.
#[must_use]
pub fn count_append_entries(message: RaftAppend) -> Option<usize> {
    decode_append(message).ok().map(|append| append.entries.len())
}

/// Decodes `message` as each of the other message types, and returns how many attempts succeed.
#[must_use]
pub fn count_decodable(message: &RaftMessage) -> usize {
    let decoded = [
        decode::<WireVoteRequest>(message).is_ok(),
        decode::<VoteResponse<TypeConfig>>(message).is_ok(),
        decode::<WireAppendResponse>(message).is_ok(),
        decode::<WireStreamResponse>(message).is_ok(),
        decode::<SnapshotResponse<TypeConfig>>(message).is_ok(),
        decode::<TransferLeaderRequest<TypeConfig>>(message).is_ok(),
        decode::<(Vote, SnapshotMeta)>(message).is_ok(),
    ];
    decoded.into_iter().filter(|decoded| *decoded).count()
}
