//! Administrative requests. A refusal is not a violation: their effects are checked through the clients' history.

use super::clients::{Clients, ENVIRONMENT, REQUEST_TIMEOUT};
use proto::v1;
use proto::v1::cluster_client::ClusterClient;
use proto::v1::keys_client::KeysClient;
use uuid::Uuid;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OperatorAction {
    /// Transfers leadership to the node with this id. With 0, the leader chooses.
    TransferLeadership(u64),
    Snapshot,
    RotateKey,
    Seal,
    Unseal,
}

impl Clients {
    /// Sends the action to a node. Returns whether the node reported success.
    pub(super) async fn perform(&self, node: u64, action: OperatorAction) -> bool {
        let Some((routes, incarnation)) = self.endpoint(node) else { return false };
        let mut cluster = ClusterClient::new(routes.clone());
        let mut keys = KeysClient::new(routes);
        let id = Uuid::new_v4();
        let call = async {
            let seal = v1::SealEnvironmentRequest { environment: ENVIRONMENT.to_owned() };
            match action {
                OperatorAction::TransferLeadership(node_id) => {
                    // `even_so` is the API's name for force.
                    let target = v1::MemberRequest { node_id, even_so: false };
                    cluster.transfer_leader(self.request(target, id)).await.is_ok()
                }
                OperatorAction::Snapshot => {
                    cluster.trigger_snapshot(self.request(v1::TriggerSnapshotRequest {}, id)).await.is_ok()
                }
                OperatorAction::RotateKey => {
                    let rotate = v1::RotateKeyRequest { environment: ENVIRONMENT.to_owned(), system: false };
                    keys.rotate(self.request(rotate, id)).await.is_ok()
                }
                OperatorAction::Seal => keys.seal_environment(self.request(seal, id)).await.is_ok(),
                OperatorAction::Unseal => keys.unseal_environment(self.request(seal, id)).await.is_ok(),
            }
        };
        tokio::select! {
            biased;
            () = incarnation.terminated() => false,
            result = tokio::time::timeout(REQUEST_TIMEOUT, call) => result.unwrap_or(false),
        }
    }
}
