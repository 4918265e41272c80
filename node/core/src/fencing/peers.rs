//! Exchanges succession records with other nodes. Such a record is a restored, recovered or promoted cluster's signed statement
//! of the epochs that it supersedes.

use crate::engine::{Barrier, PublishedView};
use node_domain::recovery::BOOTSTRAP_EPOCH;
use proto::peer::v1::timelines_client::TimelinesClient;
use proto::peer::v1::timelines_server::{Timelines, TimelinesServer};
use proto::peer::v1::{SuccessionRequest, SuccessionResponse};
use raft::MemberState;
use raft::transport::grpc::PeerChannels;
use std::sync::Arc;
use storage_backup::Succession;
use storage_crypto::hex;
use tonic::{Request, Response, Status};

/// Derives this timeline's succession record from the state.
#[derive(Clone)]
pub struct Announcer {
    pub published: Arc<PublishedView>,
    pub barrier: Arc<Barrier>,
}

/// The service on the peer port. It must also answer nodes that are no longer members.
pub fn timelines_service(announcer: Announcer) -> TimelinesServer<Announcer> {
    TimelinesServer::new(announcer)
}

impl Announcer {
    pub(super) fn own_succession(&self) -> Option<Succession> {
        succession(&self.published, &self.barrier)
    }
}

/// This timeline's record as it is sent. Empty if there is none.
pub fn signed_succession(published: &PublishedView, barrier: &Barrier) -> Vec<u8> {
    succession(published, barrier).map(|own| own.sign(&barrier.signer())).unwrap_or_default()
}

/// Builds this timeline's record, or `None` if it is not live or has no recorded fork. Timelines that release 0.2.0 began have no
/// record either, because they may be test copies.
fn succession(published: &PublishedView, barrier: &Barrier) -> Option<Succession> {
    published.check_timeline().ok()?;
    let view = published.view();
    let fork = view.state.recovery().fork()?;
    let (own, earlier) = view.state.recovery().timelines().split_last()?;
    let promoted = view.state.recovery().failback_into(own.epoch).into_iter().flat_map(|failback| &failback.failover.voters);
    Some(Succession {
        cluster: hex::encode(view.state.cluster()),
        epoch: own.epoch,
        ancestors: std::iter::once(BOOTSTRAP_EPOCH).chain(earlier.iter().map(|timeline| timeline.epoch)).collect(),
        revision: fork.revision.0,
        chain: hex::encode(&fork.chain),
        since_us: own.since.0,
        supersedes: fork.supersedes.clone(),
        promoted: promoted.copied().filter(|node| !view.state.members().has_left(*node)).collect(),
        signer: barrier.signer().public().to_string(),
        is_takeover: false,
        is_revoked: false,
    })
}

#[tonic::async_trait]
impl Timelines for Announcer {
    async fn succession(&self, _: Request<SuccessionRequest>) -> Result<Response<SuccessionResponse>, Status> {
        let record = signed_succession(&self.published, &self.barrier);
        Ok(Response::new(SuccessionResponse { record: record.into() }))
    }
}

/// Fetches a member's succession record. `None` if it has none, or is down.
pub(super) async fn fetch_succession(channels: &PeerChannels, member: &MemberState) -> Option<Succession> {
    let mut client = TimelinesClient::new(channels.urgent(member.id, &member.member.peer_address));
    Succession::parse(&client.succession(SuccessionRequest {}).await.ok()?.into_inner().record)
}
