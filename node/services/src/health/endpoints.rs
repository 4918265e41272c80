//! HTTP health endpoints, served on the client port and, if configured, on a dedicated port.
//!
//! `/health/live` returns 200 unless a restart would help. `/health/ready` returns 200 while the node serves requests. `/health`
//! returns the report as JSON, with 200 if the node is ready and no indicator fails.

use super::{Grade, Health, Report, gauges, indicators};
use crate::connections::evictable_stream::EvictableStream;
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
use node_core::seal::SealManager;
use node_core::unauthenticated::slots::{SlotGuard, SlotPool};
use node_core::unauthenticated::{HEALTH_CONNECTIONS_MAX, slot_pool};
use proto::v1;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

/// The message for clients and health checks while the node's disk is full.
pub const PAUSED: &str = "this node is paused because its disk is full; it resumes by itself when space is freed: enlarge the \
                          volume, or archive audit records (setting journal.archive_on_low_space)";

/// The source of health reports: the running node, or the seal status while there is none.
#[derive(Clone)]
pub struct HealthState {
    running: Arc<ArcSwapOption<Health>>,
    paused: Arc<AtomicBool>,
    fenced: Arc<OnceLock<String>>,
    seal: Arc<SealManager>,
    zone: Arc<str>,
}

impl HealthState {
    pub fn new(seal: Arc<SealManager>, zone: &str) -> HealthState {
        HealthState { running: Arc::default(), paused: Arc::default(), fenced: Arc::default(), seal, zone: zone.into() }
    }

    /// Returns a handle that shares the paused and fenced flags, but has no running node.
    #[must_use]
    pub fn without_node(&self) -> HealthState {
        HealthState { running: Arc::default(), ..self.clone() }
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

    /// Sets or clears the running node.
    pub fn set(&self, running: Option<Arc<Health>>) {
        self.running.store(running);
    }

    /// Returns the redacted report, because these endpoints are unauthenticated.
    async fn report(&self) -> Report {
        if let Some(health) = self.running.load_full() {
            return health.report().await.redacted();
        }
        let status = self.seal.status();
        let sealed = Report::sealed(status.node_id, &self.zone, &status.phase).redacted();
        if let Some(reason) = self.fenced() {
            return Report { role: v1::NodeRole::Fenced, indicators: vec![indicators::fail("timeline", reason)], ..sealed };
        }
        if self.is_paused() {
            return Report { role: v1::NodeRole::Paused, indicators: vec![indicators::fail("storage", PAUSED)], ..sealed };
        }
        sealed
    }
}

/// A listener that evicts old connections for new ones, so that clients cannot exhaust the node's file descriptors.
struct LimitedListener {
    listener: TcpListener,
    pool: Arc<SlotPool>,
}

impl Listener for LimitedListener {
    type Io = EvictableStream<TcpStream, SlotGuard>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        let (stream, from) = Listener::accept(&mut self.listener).await;
        let guard = self.pool.acquire(Some(network(from.ip())));
        (EvictableStream::new(stream, guard.slot().clone(), guard), from)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// Returns the health routes. `/healthz` and `/readyz` are aliases for orchestrators.
pub fn routes(health_state: HealthState) -> Router {
    Router::new()
        .route("/health", get(full_report))
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .route("/healthz", get(live))
        .route("/readyz", get(ready))
        .with_state(health_state)
}

/// Serves the Prometheus metrics, including the node's health.
pub async fn serve_metrics(State(health_state): State<HealthState>) -> Response {
    gauges::export_report(&health_state.report().await);
    if let Some(health) = health_state.running.load_full() {
        health.export_metrics();
    }
    gauges::export_process();
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], prometheus::render()).into_response()
}

/// Serves the health endpoints and `/metrics` until `stop`.
pub async fn serve(listener: TcpListener, health_state: HealthState, stop: CancellationToken) {
    let routes = routes(health_state.clone()).merge(Router::new().route("/metrics", get(serve_metrics)).with_state(health_state));
    let limited = LimitedListener { listener, pool: slot_pool(HEALTH_CONNECTIONS_MAX) };
    if let Err(error) = axum::serve(limited, routes).with_graceful_shutdown(stop.cancelled_owned()).await {
        tracing::error!(%error, "the health port failed");
    }
}

async fn full_report(State(health_state): State<HealthState>) -> Response {
    let report = health_state.report().await;
    let code = if report.status == Grade::Fail || !report.ready { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    let text = serde_json::to_string(&report).unwrap_or_default();
    (code, [(CONTENT_TYPE, "application/json")], text).into_response()
}

async fn live(State(health_state): State<HealthState>) -> Response {
    let report = health_state.report().await;
    probe_response(report.live, "live", "not live")
}

async fn ready(State(health_state): State<HealthState>) -> Response {
    let report = health_state.report().await;
    probe_response(report.ready, "ready", "not ready")
}

fn probe_response(is_ok: bool, yes: &'static str, no: &'static str) -> Response {
    if is_ok { (StatusCode::OK, yes).into_response() } else { (StatusCode::SERVICE_UNAVAILABLE, no).into_response() }
}
