//! The failover service on the peer port.

use super::Promoter;
use proto::peer::v1::failover_server::{Failover, FailoverServer};
use proto::peer::v1::{
    AnnounceSuccessionRequest, AnnounceSuccessionResponse, PromotionOrder, PromotionOrderResponse, SurveyRequest, SurveyResponse,
};
use raft::transport::grpc::PeerIdentity;
use std::sync::Arc;
use storage_backup::Succession;
use tonic::{Request, Response, Status};

/// Creates the service. It must also answer nodes that are no longer members.
pub fn failover_service(promoter: Arc<Promoter>) -> FailoverServer<Promoter> {
    FailoverServer::from_arc(promoter)
}

#[tonic::async_trait]
impl Failover for Promoter {
    async fn survey(&self, _: Request<SurveyRequest>) -> Result<Response<SurveyResponse>, Status> {
        self.report().await.map(Response::new)
    }

    async fn order(&self, request: Request<PromotionOrder>) -> Result<Response<PromotionOrderResponse>, Status> {
        let view = self.published.view();
        let is_standby = |id: u64| view.state.members().is_marked_standby(id);
        if !is_standby(self.replica.id()) || !request.extensions().get::<PeerIdentity>().is_some_and(|peer| is_standby(peer.0)) {
            return Err(Status::permission_denied("only standbys take part in a promotion"));
        }
        self.accept(request.into_inner()).map(|()| Response::new(PromotionOrderResponse {}))
    }

    async fn announce(
        &self,
        request: Request<AnnounceSuccessionRequest>,
    ) -> Result<Response<AnnounceSuccessionResponse>, Status> {
        let record = Succession::parse(&request.get_ref().record);
        self.announced.send_replace(Some(record.ok_or_else(|| Status::invalid_argument("this is not a succession record"))?));
        Ok(Response::new(AnnounceSuccessionResponse {}))
    }
}
