//! Who is listened to on the peer port, once it has shown who it is.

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

/// A refusal that says this is for a node that was removed.
pub(super) const REMOVED: &str = "holdfast-removed";
/// For so long the refusal of a node is not logged again: it calls many times a second.
const LOG_EVERY: Duration = Duration::from_secs(600);
/// Nodes whose refusal is remembered.
const LOGGED_MAX: usize = 256;

/// Refuses nodes that have left, whose certificates may be good for years, and where only members are served, all that are none.
#[derive(Clone)]
pub struct AdmittedPeers {
    published: Arc<PublishedView>,
    /// Where only members are served: who they are.
    members: Option<Replica>,
    /// When the refusal of a node was logged.
    logged: Arc<Mutex<BTreeMap<u64, Instant>>>,
}

impl AdmittedPeers {
    /// For replication: a node that this one has not heard of yet may be the news.
    pub fn for_replication(published: &Arc<PublishedView>) -> AdmittedPeers {
        AdmittedPeers { published: published.clone(), members: None, logged: Arc::default() }
    }

    /// For everything else.
    pub fn members(published: &Arc<PublishedView>, replica: &Replica) -> AdmittedPeers {
        AdmittedPeers { published: published.clone(), members: Some(replica.clone()), logged: Arc::default() }
    }

    fn check(&self, peer: u64) -> Result<(), Status> {
        let view = self.published.view();
        // A node that has rejoined may lead before this one knows of its return. Replication refuses its old data by the epoch.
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
        // Its certificate is valid for any id of a read node, and only voters call for replication.
        if self.members.is_none() && raft::is_read_node(peer) {
            return Err(Status::permission_denied(format!("node {peer} is a read node, which can neither lead nor vote")));
        }
        let members = self.members.as_ref().map(Replica::members).unwrap_or_default();
        // A node that has heard of no member yet cannot tell: whoever speaks to it has proven that it holds the ring.
        if members.is_empty() || members.contains_key(&peer) {
            return Ok(());
        }
        if self.should_log(peer) {
            tracing::warn!(peer, "refused a call of a node that is not a member");
        }
        Err(Status::permission_denied(format!("node {peer} is not a member of this cluster")))
    }

    fn should_log(&self, peer: u64) -> bool {
        let (mut logged, now) = (self.logged.lock(), Instant::now());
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
