//! The repair client: fetches lost data from other members. Callers must verify what it returns.

use crate::engine::digests::{CATCH_UP_TIMEOUT, Digest};
use crate::engine::values::ValueKey;
use futures::stream::{BoxStream, FuturesUnordered, StreamExt};
use node_domain::ids::{EnvironmentName, Revision};
use node_domain::sealed::Payload;
use proto::peer::v1 as peer;
use proto::peer::v1::repair_client::RepairClient;
use proto_record::chain::Link;
use proto_record::codec::{self, Kind};
use raft::transport::grpc::{PeerChannels, is_not_accepted};
use raft::{Member, Replica};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use storage::journal::Block;
use tonic::Status;
use tonic::transport::Channel;

/// Timeout for a response, and between two messages of a stream.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a digest request.
const DIGEST_TIMEOUT: Duration = CATCH_UP_TIMEOUT.saturating_mul(2);
/// How long a member may take to make a snapshot before it sends one.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(120);
/// Maximum bytes accepted for one records request.
const RECORDS_BYTES_MAX: usize = 64 << 20;
/// Maximum size of a received message.
const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// A client for the other members' repair services.
#[derive(Clone)]
pub struct RepairPeers {
    channels: PeerChannels,
    members: Members,
}

/// The records that a member stores. `span` is `None` if it did not answer.
pub(super) struct SpanAnswer {
    pub(super) id: u64,
    pub(super) member: Member,
    pub(super) span: Option<peer::SpanResponse>,
}

#[derive(Clone)]
enum Members {
    /// The current Raft membership.
    Current(Replica),
    /// The membership when replication last ran.
    Saved(Arc<BTreeMap<u64, Member>>),
}

impl RepairPeers {
    pub fn new(channels: PeerChannels, replica: Replica) -> RepairPeers {
        RepairPeers { channels, members: Members::Current(replica) }
    }

    pub(crate) fn from_members(channels: PeerChannels, members: BTreeMap<u64, Member>) -> RepairPeers {
        RepairPeers { channels, members: Members::Saved(Arc::new(members)) }
    }

    /// Every member but this node.
    pub fn others(&self) -> BTreeMap<u64, Member> {
        let mut members = match &self.members {
            Members::Current(replica) => replica.members().into_iter().map(|(id, state)| (id, state.member)).collect(),
            Members::Saved(members) => BTreeMap::clone(members),
        };
        members.remove(&self.channels.id());
        members
    }

    fn client(&self, id: u64, member: &Member) -> RepairClient<Channel> {
        RepairClient::new(self.channels.shared_bulk(id, &member.peer_address)).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Fetches a version's payload from the first member with a copy that `is_valid` accepts.
    pub async fn value(
        &self,
        environment: &EnvironmentName,
        key: ValueKey,
        is_valid: impl Fn(&Payload) -> bool,
    ) -> Result<Payload, String> {
        let mut failures = Vec::new();
        let mut others = Vec::from_iter(self.others());
        if let Members::Current(replica) = &self.members {
            // A reader is waiting, and standbys are far away or unreachable.
            let voters = replica.voters();
            others.sort_by_key(|(id, _)| !voters.contains(id));
        }
        for (id, member) in others {
            let request = peer::ValueRequest { environment: environment.as_str().to_owned(), secret: key.0.0, version: key.1 };
            let mut client = self.client(id, &member);
            match with_timeout(TIMEOUT, client.value(request)).await.map(tonic::Response::into_inner) {
                Ok(response) if response.sealed.is_empty() => failures.push(format!("node {id} has no copy of the value")),
                Ok(response) => match codec::decode::<Payload>(Kind::Row, &response.sealed) {
                    Ok(payload) if is_valid(&payload) => return Ok(payload),
                    _ => failures.push(format!("node {id} has a copy that does not match the checksum")),
                },
                Err(why) => failures.push(format!("node {id}: {why}")),
            }
        }
        Err(if failures.is_empty() { "there is no other member".to_owned() } else { failures.join("; ") })
    }

    /// Returns these members' state digests at a revision. Members that lack it or do not respond are omitted.
    pub async fn digests(&self, members: Vec<(u64, Member)>, revision: Revision) -> Vec<Digest> {
        let request = peer::DigestRequest { revision: revision.0 };
        let queries = members.iter().map(|(id, member)| async move {
            let response = with_timeout(DIGEST_TIMEOUT, self.client(*id, member).digest(request)).await.ok()?.into_inner();
            Digest::try_from(&*response.digest).ok()
        });
        futures::future::join_all(queries).await.into_iter().flatten().collect()
    }

    /// Returns the other members that are reachable, including those that refuse the request.
    pub async fn running(&self) -> Vec<u64> {
        let others = self.others();
        let queries = others.iter().map(|(id, member)| async move {
            let response = tokio::time::timeout(TIMEOUT, self.client(*id, member).span(peer::SpanRequest {})).await;
            response.is_ok_and(|response| is_from_peer(&response)).then_some(*id)
        });
        futures::future::join_all(queries).await.into_iter().flatten().collect()
    }

    /// Returns the range of records that each responding member stores, sorted by first record.
    pub async fn spans(&self) -> Vec<(u64, Member, peer::SpanResponse)> {
        let answers: Vec<SpanAnswer> = self.ask_for_spans().collect().await;
        let mut spans: Vec<_> = answers.into_iter().filter_map(|answer| Some((answer.id, answer.member, answer.span?))).collect();
        spans.sort_by_key(|(id, _, span)| (span.first_seq, *id));
        spans
    }

    /// Asks all other members at once which records they store. The answers come as they arrive, so that a caller need not wait
    /// for an unreachable region.
    pub(super) fn ask_for_spans(&self) -> BoxStream<'static, SpanAnswer> {
        let queries = FuturesUnordered::new();
        for (id, member) in self.others() {
            let mut client = self.client(id, &member);
            queries.push(async move {
                let response = with_timeout(TIMEOUT, client.span(peer::SpanRequest {})).await;
                if let Err(why) = &response {
                    tracing::debug!(node = id, why, "a member did not report which audit records it stores");
                }
                SpanAnswer { id, member, span: response.ok().map(tonic::Response::into_inner) }
            });
        }
        queries.boxed()
    }

    /// Whether this node knows the members. A new one learns them a moment after it has installed its first snapshot.
    pub(super) fn knows_members(&self) -> bool {
        match &self.members {
            Members::Current(replica) => !replica.members().is_empty(),
            Members::Saved(_) => true,
        }
    }

    /// Fetches records `from..to` from one member, and computes their chain.
    pub async fn records(&self, id: u64, member: &Member, from: u64, to: u64) -> Result<Block, String> {
        let request = peer::RecordsRequest { from_seq: from, to_seq: to };
        let mut stream = with_timeout(TIMEOUT, self.client(id, member).records(request)).await?.into_inner();
        let mut before = None;
        let mut leaves = Vec::new();
        let mut bytes = 0;
        while let Some(message) = with_timeout(TIMEOUT, stream.message()).await? {
            if before.is_none() {
                before = Link::try_from(&*message.chain_before).ok();
            }
            bytes += message.leaves.iter().map(bytes::Bytes::len).sum::<usize>();
            leaves.extend(message.leaves);
            if bytes > RECORDS_BYTES_MAX || leaves.len() as u64 > to - from {
                return Err("the member sent more records than were requested".to_owned());
            }
        }
        let before = before.ok_or("the member did not send the chain hash that precedes the records")?;
        if leaves.len() as u64 != to - from {
            return Err(format!("it sent {} of {} records", leaves.len(), to - from));
        }
        Ok(Block::new(from, before, leaves))
    }

    /// Downloads a snapshot that includes entry `index_min` from member `id` to a new file at `path`. The caller must verify it.
    pub async fn snapshot(&self, id: u64, index_min: u64, disk: &Arc<dyn Disk>, path: &Path) -> Result<(), String> {
        let member = self.others().remove(&id).ok_or("the node is not a member")?;
        let request = peer::SnapshotRequest { index_min };
        let mut stream = with_timeout(SNAPSHOT_TIMEOUT, self.client(id, &member).snapshot(request)).await?.into_inner();
        if disk.exists(path).map_err(text)? {
            disk.remove(path).map_err(text)?;
        }
        let file = disk.create_new(path).map_err(text)?;
        let mut offset = 0;
        let mut length = 0;
        while let Some(message) = with_timeout(SNAPSHOT_TIMEOUT, stream.message()).await? {
            length = message.length;
            file.write_all_at(&message.chunk, offset).map_err(text)?;
            offset += message.chunk.len() as u64;
        }
        if offset == 0 || offset != length {
            return Err(format!("it sent {offset} of {length} bytes"));
        }
        file.sync_data().map_err(text)
    }
}

/// Whether a result shows that the peer is running: it is a response, a refusal, or failed peer authentication in either
/// direction. Connection failures have several status codes, so the refusals are listed instead.
pub(crate) fn is_from_peer<T>(response: &Result<T, Status>) -> bool {
    use tonic::Code::{InvalidArgument, PermissionDenied, ResourceExhausted, Unauthenticated};
    let refusals = [InvalidArgument, PermissionDenied, ResourceExhausted, Unauthenticated];
    response.as_ref().map_or_else(|status| refusals.contains(&status.code()) || is_not_accepted(status), |_| true)
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

async fn with_timeout<T>(timeout: Duration, call: impl Future<Output = Result<T, Status>>) -> Result<T, String> {
    match tokio::time::timeout(timeout, call).await {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(status)) => Err(status.message().to_owned()),
        Err(_) => Err(format!("no answer within {timeout:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_node_says_is_an_answer() {
        assert!(is_from_peer(&Ok(())));
        assert!(is_from_peer::<()>(&Err(Status::permission_denied("not a member"))));
        for status in
            [Status::unavailable("refused"), Status::unknown("timed out"), Status::cancelled(""), Status::internal("reset")]
        {
            assert!(!is_from_peer::<()>(&Err(status)));
        }
    }
}
