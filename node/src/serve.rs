//! The port for clients: TLS, the services, health and reflection, and plain HTTP beside them.

use crate::leader_hint::LeaderHint;
use crate::timeline_header::TimelineHeader;
use node_areas::Features;
use node_core::certificates::ClientTls;
use node_core::clock::Clock;
use node_core::config::{Config, HttpConfig, UiConfig, VaultConfig};
use node_core::failover::Promoter;
use node_doors::in_process::Inside;
use node_doors::vault::{self, Vault};
use node_doors::{Doors, edits, http};
use node_services::api::Services;
use node_services::api::seal::SealService;
use node_services::connections::Doorway;
use node_services::connections::admission::Received;
use node_services::connections::forwarding::Forwarding;
use node_services::connections::reverse_proxy::ReverseProxy;
use node_services::file_limit;
use node_services::health::Health;
use node_services::health::endpoints::Board;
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

/// Calls of one connection under way at once; more wait.
const CALLS_PER_CONNECTION_MAX: usize = 1024;
/// Calls and open streams of one connection.
const STREAMS_PER_CONNECTION_MAX: u32 = 1024;
/// Connections at a time to a node that is not unsealed.
const SEALED_CONNECTIONS_MAX: u32 = 1024;
/// How long calls under way may take when the port is to end.
pub(crate) const DRAIN: Duration = Duration::from_secs(10);
/// As `DRAIN`, for a node that is not unsealed.
const SEALED_DRAIN: Duration = Duration::from_millis(1500);
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// How often gRPC's health service learns how the node is.
const PROBE: Duration = Duration::from_millis(250);
/// The services that answer while the node is ready; the empty name is the node as a whole.
const PROBED: [&str; 5] = ["", "holdfast.v1.Secrets", "holdfast.v1.Login", "holdfast.v1.Audit", "holdfast.v1.Environments"];
const WINDOW_BYTES: u32 = 4 << 20;

/// How the port for clients is served.
pub(crate) struct Serving {
    pub(crate) routes: Routes,
    pub(crate) door: Arc<ServiceContext>,
    pub(crate) features: Arc<Features>,
    pub(crate) health: Arc<Health>,
    /// Health for callers of plain HTTP.
    pub(crate) board: Board,
    /// Connections at a time.
    pub(crate) connections_max: u32,
    pub(crate) seal: SealService,
    pub(crate) vault: VaultConfig,
    pub(crate) replica: raft::Replica,
}

impl Serving {
    /// These services, and what plain HTTP needs beside them.
    pub(crate) fn new(
        services: Services,
        promoter: &Arc<Promoter>,
        features: Arc<Features>,
        config: &Config,
        board: Board,
    ) -> Serving {
        let (door, health, seal) = (services.door.clone(), services.health.clone(), services.seal.clone());
        let (connections_max, vault) = (config.limits.connections_max, config.vault);
        let replica = services.replica.clone();
        board.set(Some(health.clone()));
        Serving {
            routes: edits::with_edits(features.grpc_routes(services.routes(promoter.clone())), &door, node_areas::OBJECT_CATALOG),
            door,
            features,
            health,
            board,
            connections_max,
            seal,
            vault,
            replica,
        }
    }
}

/// Serves clients until `stop`, and then until the calls under way are answered.
pub(crate) async fn clients(
    listener: TcpListener,
    tls: Arc<ClientTls>,
    serving: Serving,
    stop: CancellationToken,
) -> Result<(), String> {
    let Serving { routes, door, features, health, board, connections_max, seal, vault: of_vault, replica } = serving;
    let inside = Inside::new(routes.clone(), Some(door.clone()));
    let (members, member_tls) = (seal.members.clone(), tls.clone());
    let others = Vault::new(inside.clone(), door.clone(), seal, of_vault.unauthenticated_shares);
    let others = vault::running(others).merge(features.http_routes());
    let plain = http::running(inside, board, door.clone(), others);
    let (reporter, probes) = tonic_health::server::health_reporter();
    let routes = reflected(routes.add_service(probes));
    let watching = tokio::spawn(report_health(reporter, health.clone()));
    let doorway = Arc::new(Doorway::new(file_limit::room(connections_max)));
    let closing = tokio::spawn(doorway.clone().close(stop.clone(), DRAIN));
    let incoming = doorway.open(listener, tls, door.http.proxy_protocol_networks());
    let proxy = ReverseProxy::new(&door.http);
    let services = TimelineHeader { inner: Doors::new(routes, plain), engine: door.engine.clone() };
    let services = Forwarding::new(services, members, member_tls, Some(&*door));
    let services = LeaderHint::new(Received::new(services, Some(door)), replica);
    let services = tower::ServiceExt::map_request(services, move |mut request: Request<Body>| {
        features.authenticate(request.headers_mut());
        proxy.resolve(request)
    });
    let served = server().serve_with_incoming_shutdown(services, incoming, stop.cancelled_owned()).await;
    watching.abort();
    closing.abort();
    served.map_err(|error| format!("cannot serve clients: {error:?}"))
}

/// Serves a node that is not unsealed, until `stop`: health, reflection and `routes`.
pub(crate) async fn sealed(
    listener: TcpListener,
    tls: Arc<ClientTls>,
    (routes, board, clock, members): (Routes, Board, Arc<dyn Clock>, Arc<MemberList>),
    (ui, public): (UiConfig, HttpConfig),
    stop: CancellationToken,
) -> Result<(), String> {
    let inside = Inside::new(routes.clone(), None);
    let plain =
        http::sealed(inside.clone(), board, vault::sealed(inside, clock).merge(node_areas::web::sealed_routes(ui, &public)));
    let (reporter, health) = tonic_health::server::health_reporter();
    for service in PROBED {
        reporter.set_service_status(service, ServingStatus::NotServing).await;
    }
    let routes = reflected(routes.add_service(health));
    let doorway = Arc::new(Doorway::of_strangers(file_limit::room(SEALED_CONNECTIONS_MAX)));
    let closing = tokio::spawn(doorway.clone().close(stop.clone(), SEALED_DRAIN));
    let incoming = doorway.open(listener, tls.clone(), public.proxy_protocol_networks());
    let services = Received::new(Forwarding::new(Doors::new(routes, plain), members, tls, None), None);
    let proxy = ReverseProxy::new(&public);
    let services = tower::ServiceExt::map_request(services, move |request: Request<Body>| proxy.resolve(request));
    let served = server().serve_with_incoming_shutdown(services, incoming, stop.cancelled_owned()).await;
    closing.abort();
    served.map_err(|error| format!("cannot serve clients: {error:?}"))
}

fn server() -> Server {
    Server::builder()
        .accept_http1(true)
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_concurrent_streams(Some(STREAMS_PER_CONNECTION_MAX))
        .concurrency_limit_per_connection(CALLS_PER_CONNECTION_MAX)
}

/// Adds the reflection services. They take megabytes and few clusters use them, so the first request builds them.
fn reflected(routes: Routes) -> Routes {
    static REFLECTION: LazyLock<Routes> = LazyLock::new(|| {
        let described = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(proto::DESCRIPTORS)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        let current = described().build_v1().expect("the contract was compiled");
        // Older tools know only this one.
        let older = described().build_v1alpha().expect("the contract was compiled");
        Routes::new(current).add_service(older)
    });
    let mut router = routes.into_axum_router();
    for version in ["v1", "v1alpha"] {
        let service = tower::service_fn(|request: Request<_>| tower::ServiceExt::oneshot(REFLECTION.clone(), request));
        router = router.route_service(&format!("/grpc.reflection.{version}.ServerReflection/{{*rest}}"), service);
    }
    Routes::from(router)
}

/// What gRPC's own health service says of each service, kept as the node is. The cluster's service answers as long as the node runs; the
/// others only while it is ready.
async fn report_health(reporter: tonic_health::server::HealthReporter, health: Arc<Health>) {
    let mut look = tokio::time::interval(PROBE);
    look.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    reporter.set_service_status("holdfast.v1.Cluster", ServingStatus::Serving).await;
    loop {
        look.tick().await;
        let status = if health.report().await.ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        for service in PROBED {
            reporter.set_service_status(service, status).await;
        }
    }
}
