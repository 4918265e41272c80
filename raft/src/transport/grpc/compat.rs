//! The wire format of Raft messages for which openraft has no type, or one with another layout.
//!
//! Nodes of different releases run together during an upgrade, and bincode has no optional fields. So no message may change its bytes. The tests
//! pin them, also for the messages that are sent as openraft defines them.

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, StreamAppendResult, VoteRequest};
use serde::{Deserialize, Serialize};

use crate::types::{LogId, TypeConfig, Vote};

/// A request for a vote or a pre-vote.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct WireVoteRequest {
    pub(super) vote: Vote,
    pub(super) last_log_id: Option<LogId>,
    /// The leader asked the candidate to take over, so the voter does not wait for the leader's lease to expire.
    pub(super) is_transfer: bool,
}

impl From<VoteRequest<TypeConfig>> for WireVoteRequest {
    fn from(VoteRequest { vote, last_log_id, leadership_transfer_from }: VoteRequest<TypeConfig>) -> WireVoteRequest {
        WireVoteRequest { vote, last_log_id, is_transfer: leadership_transfer_from.is_some() }
    }
}

/// The response to a single append, such as a heartbeat.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum WireAppendResponse {
    Success,
    /// Never sent by any release. It preserves the discriminants of the later variants.
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<TypeConfig>> for WireAppendResponse {
    fn from(result: AppendResult<TypeConfig>) -> WireAppendResponse {
        match result {
            Ok(_) => WireAppendResponse::Success,
            Err(AppendError::Conflict { .. }) => WireAppendResponse::Conflict,
            Err(AppendError::HigherVote(vote)) => WireAppendResponse::HigherVote(vote),
        }
    }
}

impl WireAppendResponse {
    /// Adds the log ids that the response leaves out. `None` if it cannot be a response to `request`.
    pub(super) fn into_result(self, request: &AppendEntriesRequest<TypeConfig>) -> Option<AppendResult<TypeConfig>> {
        Some(match self {
            WireAppendResponse::Success => Ok(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)),
            WireAppendResponse::PartialSuccess(_) => return None,
            WireAppendResponse::Conflict => Err(AppendError::Conflict { log_id: request.prev_log_id?, hint: None }),
            WireAppendResponse::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// A response in a stream of appends. It has no conflict hint, so the leader finds the last common entry by binary search.
pub(crate) type WireStreamResponse = StreamAppendResult<TypeConfig>;

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use openraft::{
        EntryPayload,
        raft::{SnapshotResponse, StreamAppendError, TransferLeaderRequest, TransferLeaderResponse, VoteResponse},
    };
    use serde::de::DeserializeOwned;

    use super::*;
    use crate::{
        transport::grpc::message::{decode, encode},
        types::Entry,
    };

    fn vote() -> Vote {
        Vote::new_committed(3, 2)
    }

    fn log_id(index: u64) -> LogId {
        LogId::new(vote().leader_id, index)
    }

    #[track_caller]
    fn assert_bytes<T: Serialize + DeserializeOwned + PartialEq + Debug>(message: &T, bytes: &[u8]) {
        let encoded = encode(message);
        assert_eq!(&encoded.body[2..], bytes);
        assert_eq!(&decode::<T>(&encoded).unwrap(), message);
    }

    #[test]
    fn election_messages_keep_their_released_bytes() {
        let request = VoteRequest::new(Vote::new(4, 1), Some(log_id(9)));
        assert_bytes(&WireVoteRequest::from(request.clone()), &[4, 1, 0, 1, 3, 2, 9, 0]);
        let transfer = VoteRequest { leadership_transfer_from: Some(vote()), ..request };
        assert_bytes(&WireVoteRequest::from(transfer), &[4, 1, 0, 1, 3, 2, 9, 1]);
        assert_bytes(&VoteResponse::<TypeConfig>::new(vote(), Some(log_id(9)), false), &[3, 2, 1, 0, 1, 3, 2, 9]);
        assert_bytes(&TransferLeaderRequest::<TypeConfig>::new(vote(), 5, Some(log_id(9))), &[3, 2, 1, 5, 1, 3, 2, 9]);
        assert_bytes::<TransferLeaderResponse<TypeConfig>>(&Ok(()), &[0]);
    }

    #[test]
    fn replication_responses_keep_their_released_bytes() {
        assert_bytes(&WireAppendResponse::Success, &[0]);
        assert_bytes(&WireAppendResponse::Conflict, &[2]);
        assert_bytes(&WireAppendResponse::HigherVote(vote()), &[3, 3, 2, 1]);
        assert_bytes::<WireStreamResponse>(&Ok(Some(log_id(9))), &[0, 1, 3, 2, 9]);
        assert_bytes::<WireStreamResponse>(&Err(StreamAppendError::Conflict(log_id(9))), &[1, 0, 3, 2, 9]);
        assert_bytes::<WireStreamResponse>(&Err(StreamAppendError::HigherVote(vote())), &[1, 1, 3, 2, 1]);
        assert_bytes(&SnapshotResponse::<TypeConfig>::new(vote()), &[3, 2, 1]);
    }

    fn append(previous: Option<u64>, entries: &[u64]) -> AppendEntriesRequest<TypeConfig> {
        let entries = entries.iter().map(|index| Entry { log_id: log_id(*index), payload: EntryPayload::Blank }).collect();
        AppendEntriesRequest { vote: vote(), prev_log_id: previous.map(log_id), entries, leader_commit: None }
    }

    #[test]
    fn the_sender_gets_the_result_that_the_receiver_had() {
        for (request, result) in [
            (append(None, &[]), Ok(None)),
            (append(Some(7), &[]), Ok(Some(log_id(7)))),
            (append(Some(7), &[8, 9]), Ok(Some(log_id(9)))),
            (append(Some(7), &[8]), Err(AppendError::Conflict { log_id: log_id(7), hint: None })),
            (append(None, &[]), Err(AppendError::HigherVote(vote()))),
        ] {
            assert_eq!(WireAppendResponse::from(result.clone()).into_result(&request), Some(result));
        }
    }

    #[test]
    fn a_response_that_does_not_fit_its_request_is_rejected() {
        assert_eq!(WireAppendResponse::Conflict.into_result(&append(None, &[])), None);
        assert_eq!(WireAppendResponse::PartialSuccess(Some(log_id(9))).into_result(&append(Some(7), &[])), None);
    }
}
