//! The client listener: TLS, the gRPC services, health, reflection and the HTTP APIs.

use crate::leader_hint::LeaderHint;
use crate::timeline_header::TimelineHeader;
use node_areas::Features;
use node_core::certificates::ClientTls;
use node_core::clock::Clock;
use node_core::config::{Config, HttpConfig, UiConfig, VaultConfig};
use node_core::failover::Promoter;
use node_http::in_process::InProcess;
use node_http::vault::{self, Vault};
use node_http::{ProtocolRouter, edits, service};
use node_services::api::Services;
use node_services::api::seal::SealService;
use node_services::connections::ConnectionLimiter;
use node_services::connections::admission::Admission;
use node_services::connections::file_limit;
use node_services::connections::forwarding::ForwardService;
use node_services::connections::reverse_proxy::ReverseProxy;
use node_services::health::Health;
use node_services::health::endpoints::HealthState;
use node_services::member_list::MemberList;
use node_services::request::ServiceContext;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic_health::ServingStatus;

/// Maximum concurrent calls per connection. Further calls wait.
const CALLS_PER_CONNECTION_MAX: usize = 1024;
/// Calls and open streams of one connection.
const STREAMS_PER_CONNECTION_MAX: u32 = 1024;
/// Maximum concurrent connections to a node that is not unsealed.
const SEALED_CONNECTIONS_MAX: u32 = 1024;
/// How long in-flight calls may take at shutdown.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Like `DRAIN_TIMEOUT`, for a node that is not unsealed.
const SEALED_DRAIN: Duration = Duration::from_millis(1500);
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// How often the gRPC health status is updated.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// The services reported as serving only while the node is ready. The empty name means the whole node.
const PROBED_SERVICES: [&str; 5] =
    ["", "holdfast.v1.Secrets", "holdfast.v1.Login", "holdfast.v1.Audit", "holdfast.v1.Environments"];
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// What a node buffers of a request stream that it does not read, such as an upload to a slow upstream server. It is a fraction of the
/// connection's window, so that the other calls on that connection continue.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;

/// The services and settings of the client listener.
pub(crate) struct ClientApi {
    pub(crate) routes: Routes,
    pub(crate) ctx: Arc<ServiceContext>,
    pub(crate) features: Arc<Features>,
    pub(crate) health: Arc<Health>,
    /// The status that the HTTP health endpoints report.
    pub(crate) health_state: HealthState,
    /// Maximum concurrent connections.
    pub(crate) connections_max: u32,
    pub(crate) seal: SealService,
    pub(crate) vault: VaultConfig,
    pub(crate) replica: raft::Replica,
}

impl ClientApi {
    /// Builds the gRPC routes and collects the dependencies of the HTTP APIs.
    pub(crate) fn new(
        services: Services,
        promoter: &Arc<Promoter>,
        features: Arc<Features>,
        config: &Config,
        health_state: HealthState,
    ) -> ClientApi {
        let ctx = services.context.clone();
        let health = services.health.clone();
        let seal = services.seal.clone();
        let connections_max = config.limits.connections_max;
        let vault = config.vault;
        let replica = services.replica.clone();
        health_state.set(Some(health.clone()));
        ClientApi {
            routes: edits::with_edits(features.grpc_routes(services.routes(promoter.clone())), &ctx),
            ctx,
            features,
            health,
            health_state,
            connections_max,
            seal,
            vault,
            replica,
        }
    }
}

/// Serves clients until `stop`, and then drains in-flight calls.
pub(crate) async fn clients(
    listener: TcpListener,
    tls: Arc<ClientTls>,
    api: ClientApi,
    stop: CancellationToken,
) -> Result<(), String> {
    let ClientApi { routes, ctx, features, health, health_state, connections_max, seal, vault: vault_config, replica } = api;
    let members = seal.members.clone();
    let member_tls = tls.clone();
    let vault_api =
        Vault::new(InProcess::new(routes.clone(), Some(ctx.clone())), ctx.clone(), seal, vault_config.unauthenticated_shares);
    let routes = vault::with_sso(routes, &vault_api);
    let local = InProcess::new(routes.clone(), Some(ctx.clone()));
    let extra_routes = vault::running_routes(vault_api).merge(features.http_routes());
    let http_routes = service::running_service(local, health_state, ctx.clone(), extra_routes);
    let (reporter, probes) = tonic_health::server::health_reporter();
    let routes = with_reflection(routes.add_service(probes));
    let health_task = tokio::spawn(report_health(reporter, health.clone()));
    let acceptor = Arc::new(ConnectionLimiter::new(file_limit::connection_limits(connections_max)));
    let drain_task = tokio::spawn(acceptor.clone().close(stop.clone(), DRAIN_TIMEOUT));
    let incoming = acceptor.open(listener, tls, ctx.http.proxy_protocol_networks());
    let proxy = ReverseProxy::new(&ctx.http);
    let services = TimelineHeader { inner: ProtocolRouter::new(routes, http_routes), engine: ctx.engine.clone() };
    let services = ForwardService::new(services, members, member_tls, Some(&*ctx));
    let services = LeaderHint::new(Admission::new(services, Some(ctx)), replica);
    let services = tower::ServiceExt::map_request(services, move |mut request: Request<Body>| {
        features.authenticate(request.headers_mut());
        proxy.resolve(request)
    });
    let result = server().serve_with_incoming_shutdown(services, incoming, stop.cancelled_owned()).await;
    health_task.abort();
    drain_task.abort();
    result.map_err(|error| format!("cannot serve clients: {error:?}"))
}

/// What a node offers its clients before it is unsealed.
pub(crate) struct SealedApi {
    pub(crate) routes: Routes,
    pub(crate) health_state: HealthState,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) members: Arc<MemberList>,
    pub(crate) ui: UiConfig,
    pub(crate) http_config: HttpConfig,
}

/// Serves a node that is not unsealed, until `stop`: health, reflection and `routes`.
pub(crate) async fn sealed(
    listener: TcpListener,
    tls: Arc<ClientTls>,
    api: SealedApi,
    stop: CancellationToken,
) -> Result<(), String> {
    let SealedApi { routes, health_state, clock, members, ui, http_config } = api;
    let local = InProcess::new(routes.clone(), None);
    let http_routes = service::sealed_service(
        local.clone(),
        health_state,
        vault::sealed_routes(local, clock).merge(node_areas::web::sealed_routes(ui, &http_config)),
    );
    let (reporter, health) = tonic_health::server::health_reporter();
    for service in PROBED_SERVICES {
        reporter.set_service_status(service, ServingStatus::NotServing).await;
    }
    let routes = with_reflection(routes.add_service(health));
    let acceptor = Arc::new(ConnectionLimiter::without_rate_limit(file_limit::connection_limits(SEALED_CONNECTIONS_MAX)));
    let drain_task = tokio::spawn(acceptor.clone().close(stop.clone(), SEALED_DRAIN));
    let incoming = acceptor.open(listener, tls.clone(), http_config.proxy_protocol_networks());
    let services = Admission::new(ForwardService::new(ProtocolRouter::new(routes, http_routes), members, tls, None), None);
    let proxy = ReverseProxy::new(&http_config);
    let services = tower::ServiceExt::map_request(services, move |request: Request<Body>| proxy.resolve(request));
    let result = server().serve_with_incoming_shutdown(services, incoming, stop.cancelled_owned()).await;
    drain_task.abort();
    result.map_err(|error| format!("cannot serve clients: {error:?}"))
}

fn server() -> Server {
    Server::builder()
        .accept_http1(true)
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(Some(STREAMS_PER_CONNECTION_MAX))
        .concurrency_limit_per_connection(CALLS_PER_CONNECTION_MAX)
}

/// Adds the reflection services. They take megabytes and few clusters use them, so the first request builds them.
fn with_reflection(routes: Routes) -> Routes {
    static REFLECTION: LazyLock<Routes> = LazyLock::new(|| {
        let builder = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(proto::DESCRIPTORS)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        let current = builder().build_v1().expect("the contract was compiled");
        // Older tools know only this one.
        let older = builder().build_v1alpha().expect("the contract was compiled");
        Routes::new(current).add_service(older)
    });
    let mut router = routes.into_axum_router();
    for version in ["v1", "v1alpha"] {
        let service = tower::service_fn(|request: Request<_>| tower::ServiceExt::oneshot(REFLECTION.clone(), request));
        router = router.route_service(&format!("/grpc.reflection.{version}.ServerReflection/{{*rest}}"), service);
    }
    Routes::from(router)
}

/// Keeps the gRPC health statuses current. `Cluster` is serving as long as the node runs, the others only while it is ready.
async fn report_health(reporter: tonic_health::server::HealthReporter, health: Arc<Health>) {
    let mut ticker = tokio::time::interval(PROBE_INTERVAL);
    ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    reporter.set_service_status("holdfast.v1.Cluster", ServingStatus::Serving).await;
    loop {
        ticker.tick().await;
        let status = if health.report().await.ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        for service in PROBED_SERVICES {
            reporter.set_service_status(service, status).await;
        }
    }
}
