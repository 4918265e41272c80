//! Decides which authenticated nodes may call the peer port.

use crate::engine::PublishedView;
use parking_lot::Mutex;
use raft::Replica;
use raft::transport::grpc::PeerIdentity;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tonic::metadata::MetadataValue;
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// The gRPC metadata key that tells a refused node that it was removed.
pub(super) const REMOVED: &str = "holdfast-removed";
/// A node's refusal is logged at most once in this period, since it calls many times a second.
const LOG_EVERY: Duration = Duration::from_secs(600);
/// Maximum nodes tracked for log throttling.
const LOGGED_MAX: usize = 256;

/// Refuses removed nodes, whose certificates may be valid for years, and optionally all non-members.
#[derive(Clone)]
pub struct AdmittedPeers {
    published: Arc<PublishedView>,
    /// The source of the member list, if only members are admitted.
    members: Option<Replica>,
    /// When the refusal of a node was logged.
    logged: Arc<Mutex<BTreeMap<u64, Instant>>>,
}

impl AdmittedPeers {
    /// For replication: also admits unknown nodes, which may be members that this node has not learned of yet.
    pub fn for_replication(published: &Arc<PublishedView>) -> AdmittedPeers {
        AdmittedPeers { published: published.clone(), members: None, logged: Arc::default() }
    }

    /// For other services: admits only members.
    pub fn members(published: &Arc<PublishedView>, replica: &Replica) -> AdmittedPeers {
        AdmittedPeers { published: published.clone(), members: Some(replica.clone()), logged: Arc::default() }
    }

    fn check(&self, peer: u64) -> Result<(), Status> {
        let view = self.published.view();
        // A node that has rejoined may become the leader before this node learns of its return. Admitting it is safe, because
        // replication rejects data from its old epoch.
        let may_lead = self.members.is_none() && view.state.members().may_rejoin(peer);
        if view.state.members().has_left(peer) && !may_lead {
            if self.should_log(peer) {
                tracing::warn!(peer, "refused a request from a node that was removed from the cluster: stop that node");
            }
            let message = format!("node {peer} was removed from the cluster: add it again under a new node id");
            let mut refusal = Status::permission_denied(message);
            refusal.metadata_mut().insert(REMOVED, MetadataValue::from_static("true"));
            return Err(refusal);
        }
        // Only voters send replication requests, and the read nodes' shared certificate is valid for any read node id.
        if self.members.is_none() && raft::is_read_node(peer) {
            return Err(Status::permission_denied(format!("node {peer} is a read node, which can neither lead nor vote")));
        }
        let members = self.members.as_ref().map(Replica::members).unwrap_or_default();
        // A node that knows no members yet cannot check. The caller has at least proven that it holds the keyring.
        if members.is_empty() || members.contains_key(&peer) {
            return Ok(());
        }
        if self.should_log(peer) {
            tracing::warn!(peer, "refused a call of a node that is not a member");
        }
        Err(Status::permission_denied(format!("node {peer} is not a member of this cluster")))
    }

    fn should_log(&self, peer: u64) -> bool {
        let mut logged = self.logged.lock();
        let now = Instant::now();
        logged.retain(|_, at| now.duration_since(*at) < LOG_EVERY);
        let is_new = logged.len() < LOGGED_MAX && !logged.contains_key(&peer);
        if is_new {
            logged.insert(peer, now);
        }
        is_new
    }
}

impl Interceptor for AdmittedPeers {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let Some(PeerIdentity(peer)) = request.extensions().get().copied() else {
            return Err(Status::unauthenticated("a node must present a client certificate"));
        };
        self.check(peer).map(|()| request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::View;
    use node_domain::State;

    #[test]
    fn a_read_node_may_not_call_the_raft_service() {
        let published = Arc::new(PublishedView::new(View { state: State::empty([7; 16]), chain: [0; 32] }));
        let gate = AdmittedPeers::for_replication(&published);
        assert!(gate.check(4).is_ok());
        assert_eq!(gate.check(raft::READ_NODE_IDS.start).unwrap_err().code(), tonic::Code::PermissionDenied);
    }
}
