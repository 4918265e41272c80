//! Credential proxies: this node adds a stored key to a caller's HTTPS request. The rules are in `node-domain`.
//!
//! | step of a call | file |
//! |---|---|
//! | read the head, take a slot, commit the record, decrypt | `call`, `slots`, `credential` |
//! | choose the headers that pass | `headers` |
//! | send the request once, and stream both bodies | `exchange`, `upload`, `progress` |
//! | hide the key in the response, and raise the alert | `response_mask`, `echo` |
//!
//! `definitions` and `views` serve the other methods. See `ops/docs/develop/decisions/0072-the-node-adds-the-credential.md`.

mod call;
mod credential;
mod definitions;
mod echo;
mod exchange;
mod headers;
mod limits;
mod metrics;
mod progress;
mod response_mask;
mod slots;
mod upload;
pub(crate) mod views;

use crate::feature::{Feature, FeatureContext};
use exchange::Responses;
use node_core::config::LimitsConfig;
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::proxies::ProxiesCommand;
use node_services::outgoing::ClientPools;
use node_services::prometheus::Metric;
use node_services::request::grpc::{Messages, PROXY_CALL_PATH, Routes};
use node_services::request::{ServiceContext, gated, served};
use progress::Turns;
use proto::v1;
use proto::v1::proxies_server::ProxiesServer;
use slots::Slots;
use std::sync::Arc;
use std::time::Duration;

/// The feature, and its gRPC service. Clones share their state.
#[derive(Clone)]
pub(crate) struct Proxies {
    services: Arc<ServiceContext>,
    clients: Arc<ClientPools>,
    slots: Slots,
    turns: Turns,
    idle_timeout: Duration,
}

served! {
    proxies_server::Proxies for Proxies
    streams {
        call(Messages<v1::ProxyCallRequest>) -> CallStream = Responses;
    }
}

impl Feature for Proxies {
    fn new(context: &FeatureContext) -> Proxies {
        Proxies {
            services: context.services.clone(),
            clients: Arc::new(ClientPools::new(context.services.outgoing.clone(), exchange::configure_client)),
            slots: Slots::new(context.limits.proxy_calls_max.unwrap_or(LimitsConfig::PROXY_CALLS_DEFAULT)),
            turns: Turns::new(),
            idle_timeout: Duration::from_millis(context.limits.proxy_idle_ms.unwrap_or(LimitsConfig::PROXY_IDLE_MS_DEFAULT)),
        }
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        // The messages of a stream are decoded without the checks of `node/http/src/limits.rs`, so they must be small. The handler
        // checks the gate.
        let calls = ProxiesServer::new(self.clone()).max_decoding_message_size(limits::MESSAGE_BYTES_MAX);
        let routes = routes.add_service(gated!(self.services.gate, ProxiesServer::new(self.clone())));
        Routes::from(routes.into_axum_router().route_service(PROXY_CALL_PATH, calls))
    }
}

fn to_command(command: ProxiesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Proxies(command)))
}
