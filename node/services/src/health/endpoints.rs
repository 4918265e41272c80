//! Health over plain HTTP, for load balancers, orchestrators and people: on a port of its own, and on the one for clients.
//!
//! `/health/live` is 200 unless a restart would help; `/health/ready` is 200 while the node answers requests; `/health` says everything, as
//! JSON, and is 200 if the node is ready and nothing fails. Where nothing else is said there is no port of its own.

use super::{Grade, Health, Report, gauges, indicators};
use crate::evictable_stream::Seated;
use crate::prometheus;
use arc_swap::ArcSwapOption;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::Listener;
use node_core::network::network;
use node_core::seal::SealDesk;
use node_core::unauthenticated::slots::{Place, Places};
use node_core::unauthenticated::{HEALTH_CONNECTIONS_MAX, slots};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

/// What clients and health checks are told by a node whose disk is full.
pub const PAUSED: &str = "this node is paused because its disk is full; it resumes by itself when space is freed: enlarge the \
                          volume, or archive audit records (setting journal.archive_on_low_space)";

/// Whom to ask: the running node, or the desk of its seal while there is none.
#[derive(Clone)]
pub struct Board {
    running: Arc<ArcSwapOption<Health>>,
    paused: Arc<AtomicBool>,
    fenced: Arc<OnceLock<String>>,
    desk: Arc<SealDesk>,
    zone: Arc<str>,
}

impl Board {
    pub fn new(desk: Arc<SealDesk>, zone: &str) -> Board {
        Board { running: Arc::default(), paused: Arc::default(), fenced: Arc::default(), desk, zone: zone.into() }
    }

    /// A board that shows the same pauses, and never a running node.
    #[must_use]
    pub fn without_node(&self) -> Board {
        Board { running: Arc::default(), ..self.clone() }
    }

    /// Sets whether the node is paused by a full disk. Returns whether it was.
    pub fn set_paused(&self, paused: bool) -> bool {
        self.paused.swap(paused, Ordering::Relaxed)
    }

    /// Whether the node is paused by a full disk.
    pub fn is_paused(&self) -> bool {
        self.paused.load(Ordering::Relaxed)
    }

    /// Shows the node as fenced for the rest of this process.
    pub fn set_fenced(&self, reason: String) {
        self.fenced.get_or_init(|| reason);
    }

    /// Why the node is fenced, if it is.
    pub fn fenced(&self) -> Option<&str> {
        self.fenced.get().map(String::as_str)
    }

    /// The node that runs from now on, or none.
    pub fn set(&self, running: Option<Arc<Health>>) {
        self.running.store(running);
    }

    /// For strangers: nobody shows a token here.
    async fn report(&self) -> Report {
        if let Some(health) = self.running.load_full() {
            return health.report().await.for_strangers();
        }
        let status = self.desk.status();
        let sealed = Report::sealed(status.node_id, &self.zone, &status.phase).for_strangers();
        if let Some(reason) = self.fenced() {
            return Report { role: "fenced", indicators: vec![indicators::fail("timeline", reason)], ..sealed };
        }
        if self.is_paused() {
            return Report { role: "paused", indicators: vec![indicators::fail("storage", PAUSED)], ..sealed };
        }
        sealed
    }
}

/// Connections to the port; the oldest gives way to a newcomer, so that nobody takes the files that the node needs.
struct Visits {
    listener: TcpListener,
    places: Arc<Places>,
}

impl Listener for Visits {
    type Io = Seated<TcpStream, Place>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        let (stream, from) = Listener::accept(&mut self.listener).await;
        let place = self.places.enter(Some(network(from.ip())));
        (Seated::new(stream, place.seat().clone(), place), from)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// What is answered from the board. `/healthz` and `/readyz` are the names that orchestrators know.
pub fn routes(board: Board) -> Router {
    Router::new()
        .route("/health", get(whole))
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .route("/healthz", get(live))
        .route("/readyz", get(ready))
        .with_state(board)
}

/// What was counted, and how this node is, for Prometheus.
pub async fn numbers(State(board): State<Board>) -> Response {
    gauges::show(&board.report().await);
    if let Some(health) = board.running.load_full() {
        health.measure();
    }
    gauges::measure_process();
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], prometheus::text()).into_response()
}

/// Serves the board until `stop`.
pub async fn serve(listener: TcpListener, board: Board, stop: CancellationToken) {
    let routes = routes(board.clone()).merge(Router::new().route("/metrics", get(numbers)).with_state(board));
    let visits = Visits { listener, places: places(HEALTH_CONNECTIONS_MAX) };
    if let Err(error) = axum::serve(visits, routes).with_graceful_shutdown(stop.cancelled_owned()).await {
        tracing::error!(%error, "the health port failed");
    }
}

async fn whole(State(board): State<Board>) -> Response {
    let report = board.report().await;
    let code = if report.status == Grade::Fail || !report.ready { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    let text = serde_json::to_string(&report).unwrap_or_default();
    (code, [(CONTENT_TYPE, "application/json")], text).into_response()
}

async fn live(State(board): State<Board>) -> Response {
    let report = board.report().await;
    plain(report.live, "live", "not live")
}

async fn ready(State(board): State<Board>) -> Response {
    let report = board.report().await;
    plain(report.ready, "ready", "not ready")
}

fn plain(good: bool, yes: &'static str, no: &'static str) -> Response {
    if good { (StatusCode::OK, yes).into_response() } else { (StatusCode::SERVICE_UNAVAILABLE, no).into_response() }
}
