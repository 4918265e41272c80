//! The server and client with which members exchange seal files. Both sides have proven that they hold the keyring, and the keys
//! are also encrypted in transit.
//!
//! The file is sent as it is on disk. The seal key that accompanies it is encrypted with keys that only unsealed nodes can
//! derive, from the identity key and a root key that both have. No key is sent unencrypted, even inside mTLS, and none is ever in
//! the log or a snapshot.
//!
//! **Absent nodes catch up.** Each node polls the others every five seconds and fetches a newer file, so an interrupted change
//! completes by itself. A node that joins with an older copy gets the newer one once it knows the members, provided that they
//! share a root key (decision 29). If it needs the file earlier (`kit --add` from an old kit, or snapshots encrypted with a newer
//! root key), it reports that, and `holdfast operator adopt` supplies the file.

use super::kms::SealKms;
use super::{SealStore, remote_kms};
use crate::engine::snapshots::Snapshots;
use crate::engine::{Barrier, PublishedView};
use proto::peer::v1 as peer;
use proto::peer::v1::keys_client::KeysClient;
use proto::peer::v1::keys_server::{Keys, KeysServer};
use raft::transport::grpc::PeerChannels;
use raft::{MemberState, Replica};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};

/// The timeout of a call to another member, which may have to sync a file to disk.
const TIMEOUT: Duration = Duration::from_secs(5);

/// This node's keys, with the state and snapshots that depend on them.
#[derive(Clone)]
pub struct NodeKeys {
    pub seal_store: Arc<SealStore>,
    pub barrier: Arc<Barrier>,
    pub snapshots: Arc<Snapshots>,
    pub published: Arc<PublishedView>,
}

impl NodeKeys {
    /// The root key versions that this node's state and snapshots need. Blocking: it reads file headers.
    pub fn roots_needed(&self) -> std::io::Result<BTreeSet<u32>> {
        let mut needed = self.snapshots.roots()?;
        needed.extend(self.barrier.roots_in(&self.published.view().state));
        Ok(needed)
    }

    /// Installs another node's seal file.
    pub async fn adopt(&self, file: Vec<u8>, handover: Vec<u8>) -> Result<u64, String> {
        let keys = self.clone();
        let adopted = raft::offload(move || {
            let needed = keys.roots_needed().map_err(|error| error.to_string())?;
            let root = keys.barrier.root_version();
            keys.seal_store.adopt(&file, &handover, &needed, root).map_err(|error| error.to_string())
        });
        adopted.await.map_err(|error| error.to_string())?
    }
}

/// The key service of the peer port.
pub fn keys_service(keys: NodeKeys, kms: SealKms) -> KeysServer<KeysService> {
    KeysServer::new(KeysService { keys, kms })
}

pub struct KeysService {
    keys: NodeKeys,
    kms: SealKms,
}

#[tonic::async_trait]
impl Keys for KeysService {
    async fn describe(&self, _request: Request<peer::DescribeRequest>) -> Result<Response<peer::DescribeResponse>, Status> {
        let keys = self.keys.clone();
        let needed = raft::offload(move || keys.roots_needed()).await;
        let needed = needed.map_err(|error| Status::internal(error.to_string()))?;
        let needed = needed.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(peer::DescribeResponse {
            generation: self.keys.seal_store.generation(),
            root_versions: self.keys.seal_store.roots(),
            roots_needed: needed.into_iter().collect(),
            own_kms_key: self.kms.config().own_kms_key.clone().unwrap_or_default(),
        }))
    }

    async fn adopt(&self, request: Request<peer::AdoptRequest>) -> Result<Response<peer::AdoptResponse>, Status> {
        let peer::AdoptRequest { seal_file, handover } = request.into_inner();
        let adopted = self.keys.adopt(seal_file.to_vec(), handover.to_vec()).await;
        adopted.map(|generation| Response::new(peer::AdoptResponse { generation })).map_err(Status::failed_precondition)
    }

    async fn encrypt_seal_key(
        &self,
        request: Request<peer::EncryptSealKeyRequest>,
    ) -> Result<Response<peer::EncryptSealKeyResponse>, Status> {
        Ok(Response::new(remote_kms::encrypt_for_peer(&self.kms, &self.keys.seal_store, request.into_inner()).await?))
    }

    async fn fetch(&self, _request: Request<peer::FetchRequest>) -> Result<Response<peer::FetchResponse>, Status> {
        let (seal_file, handover) = self.keys.seal_store.offer();
        Ok(Response::new(peer::FetchResponse { seal_file: seal_file.into(), handover: handover.into() }))
    }
}

/// A client for the key service of the other members.
#[derive(Clone)]
pub struct Peers {
    replica: Replica,
    channels: PeerChannels,
}

impl Peers {
    pub fn new(replica: Replica, channels: PeerChannels) -> Peers {
        Peers { replica, channels }
    }

    /// Every member but this node, whether it votes or not.
    pub fn others(&self) -> Vec<MemberState> {
        self.replica.members().into_values().filter(|member| member.id != self.replica.id()).collect()
    }

    fn client(&self, member: &MemberState) -> KeysClient<tonic::transport::Channel> {
        KeysClient::new(self.channels.shared(member.id, &member.member.peer_address))
    }

    pub async fn describe(&self, member: &MemberState) -> Result<peer::DescribeResponse, String> {
        let mut client = self.client(member);
        // The first call after the peer has restarted may fail on a stale connection. Both calls share one timeout, or the
        // client's deadline would pass before it learns which member is missing.
        let call = async move {
            match client.describe(peer::DescribeRequest {}).await {
                Err(_) => client.describe(peer::DescribeRequest {}).await,
                response => response,
            }
        };
        with_timeout(member, call).await
    }

    pub async fn adopt(&self, member: &MemberState, file: &[u8], handover: &[u8]) -> Result<u64, String> {
        let mut client = self.client(member);
        let request = peer::AdoptRequest { seal_file: file.to_vec().into(), handover: handover.to_vec().into() };
        with_timeout(member, client.adopt(request)).await.map(|response| response.generation)
    }

    pub(super) async fn encrypt_seal_key(
        &self,
        member: &MemberState,
        request: peer::EncryptSealKeyRequest,
    ) -> Result<peer::EncryptSealKeyResponse, String> {
        let mut client = self.client(member);
        with_timeout(member, client.encrypt_seal_key(request)).await
    }

    pub async fn fetch(&self, member: &MemberState) -> Result<(Vec<u8>, Vec<u8>), String> {
        let mut client = self.client(member);
        let response = with_timeout(member, client.fetch(peer::FetchRequest {})).await?;
        Ok((response.seal_file.to_vec(), response.handover.to_vec()))
    }
}

async fn with_timeout<T>(member: &MemberState, call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, String> {
    let peer_name = || format!("node {} at {}", member.id, member.member.peer_address);
    match tokio::time::timeout(TIMEOUT, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(format!("{}: {}", peer_name(), status.message())),
        Err(_) => Err(format!("{}: no answer within {TIMEOUT:?}", peer_name())),
    }
}
