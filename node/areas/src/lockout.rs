//! The gRPC service `Lockout`. `node-domain` enforces the period.

use crate::feature::{Feature, FeatureContext};
use node_domain::areas::AreaCommand;
use node_domain::areas::lockout::LockoutCommand;
use node_domain::operation::Operation;
use node_domain::{Command, limits};
use node_services::request::grpc::Routes;
use node_services::request::{Call, Committed, Reply, ServiceContext, gated, served};
use proto::v1;
use proto::v1::lockout_server::LockoutServer;
use std::sync::Arc;

pub(crate) struct Lockout(Arc<ServiceContext>);

impl Feature for Lockout {
    fn new(context: &FeatureContext) -> Lockout {
        Lockout(context.services.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0;
        routes.add_service(gated!(services.gate, LockoutServer::new(LockoutService(services.clone()))))
    }
}

struct LockoutService(Arc<ServiceContext>);

served! { lockout_server::Lockout for LockoutService }

impl LockoutService {
    async fn get(&self, call: Call<v1::GetLockoutRequest>) -> Reply<v1::LockoutSettings> {
        let (caller, message) = self.0.receive(call, Operation::LockoutRead);
        Ok(to_proto(&self.0.submit(&caller, &message, Ok(lockout(LockoutCommand::Read))).await?))
    }

    async fn set(&self, call: Call<v1::SetLockoutRequest>) -> Reply<v1::LockoutSettings> {
        let (caller, message) = self.0.receive_change(call, Operation::LockoutSet);
        let command = lockout(LockoutCommand::Set { period_ms: message.period_ms });
        Ok(to_proto(&self.0.submit(&caller, &message, Ok(command)).await?))
    }
}

fn lockout(command: LockoutCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Lockout(command)))
}

fn to_proto(committed: &Committed) -> v1::LockoutSettings {
    v1::LockoutSettings {
        period_ms: committed.view.state.areas().lockout.period_ms(),
        attempts: limits::LOGIN_FAILURES_MAX as u32,
        window_ms: limits::LOGIN_FAILURES_WINDOW_US / 1000,
        index: committed.index,
    }
}
