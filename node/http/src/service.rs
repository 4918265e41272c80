//! Plain HTTP on the client port: the REST API, health, metrics, and error responses for unknown endpoints.

#[doc(hidden)]
pub use crate::rest::fuzzing as rest_fuzzing;

use crate::body::{self, HttpError};
use crate::in_process::{InProcess, Requester, client};
use crate::rest;
use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, CONNECTION, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use node_core::status::problem;
use node_services::health::endpoints::{self, HealthState};
use node_services::request::ServiceContext;
use node_services::scim::{self, ScimError};
use proto::v1;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tonic::codegen::Service;
use tonic::{Code, Request, Status};

/// How long a metrics request waits for its audit record.
const RECORD_TIMEOUT: Duration = Duration::from_millis(500);

/// Status codes that indicate an outage or overload, and say nothing about the caller's permissions.
const TRANSIENT_CODES: [Code; 4] = [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::ResourceExhausted];

/// Building the routes and the descriptors behind them is a large part of a node's start, and a node may never get an HTTP
/// request, so the first one builds them.
type LazyRouter = LazyLock<Router, Box<dyn FnOnce() -> Router + Send>>;

/// All plain HTTP routes, with the processing that every request goes through.
#[derive(Clone)]
pub struct HttpService {
    routes: Arc<LazyRouter>,
    /// `None` on a node that is not unsealed.
    pub(crate) services: Option<Arc<ServiceContext>>,
}

/// Builds the HTTP service of a running node. `extra_routes` are those of other APIs.
pub fn running_service(
    in_process: InProcess,
    health: HealthState,
    services: Arc<ServiceContext>,
    extra_routes: Router,
) -> HttpService {
    let metrics_health = health.clone();
    let metrics_services = services.clone();
    let metrics = get(move |requester: Requester| metrics(requester, metrics_services, metrics_health));
    let metrics = Router::new().route("/metrics", metrics).with_state(in_process.clone());
    let routes = move || {
        endpoints::routes(health).merge(rest::all_routes(in_process)).merge(metrics).merge(extra_routes).fallback(not_found)
    };
    HttpService::new(routes, Some(services))
}

/// Builds the HTTP service of a node that is not unsealed. `extra_routes` are those of other APIs.
pub fn sealed_service(in_process: InProcess, health: HealthState, extra_routes: Router) -> HttpService {
    if let Some(reason) = health.fenced().map(str::to_owned) {
        let refuse = move || std::future::ready(problem(&Status::unavailable(reason.clone())));
        return HttpService::new(move || endpoints::routes(health).fallback(refuse), None);
    }
    let refuse = async || {
        problem(&Status::unavailable(
            "this node is sealed: run holdfast operator unseal (holdfast operator status shows details)",
        ))
    };
    let routes = move || endpoints::routes(health).merge(rest::seal_routes(in_process)).merge(extra_routes).fallback(refuse);
    HttpService::new(routes, None)
}

impl HttpService {
    fn new(routes: impl FnOnce() -> Router + Send + 'static, services: Option<Arc<ServiceContext>>) -> HttpService {
        // `with_state` converts the handlers to services once, instead of on each request.
        let build = move || -> Router { routes().method_not_allowed_fallback(wrong_method).with_state(()) };
        HttpService { routes: Arc::new(LazyRouter::new(Box::new(build))), services }
    }

    /// Reads the whole body before responding: a client that is still sending may mistake an early response for a broken
    /// connection.
    pub(super) async fn serve(self, request: axum::extract::Request<tonic::body::Body>) -> Response<tonic::body::Body> {
        // HTTP/2 and later do not use `Connection: close`.
        let can_close = request.version() < Version::HTTP_2;
        let (head, incoming) = request.into_parts();
        let is_scim = head.uri.path().starts_with(scim::PREFIX);
        let mut response = match body::read(Body::new(incoming)).await {
            Ok(bytes) => {
                let mut routes = Router::clone(&self.routes);
                routes.call(axum::extract::Request::from_parts(head, Body::from(bytes))).await.into_response()
            }
            Err(error) if is_scim => ScimError::new(error.code, error.status.message()).into_response(),
            Err(error) => error.into_response(),
        };
        // A node that is sealed or fenced has no SCIM routes.
        if is_scim && response.status() == StatusCode::SERVICE_UNAVAILABLE {
            response = ScimError::outage("this node cannot serve requests now: try again later").into_response();
        }
        count_request(response.status());
        add_security_headers(response.headers_mut());
        if can_close && self.should_close_connection() {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response.map(tonic::body::Body::new)
    }

    /// Sealing or unsealing restarts the node's server, and requests on old connections would get no response.
    fn should_close_connection(&self) -> bool {
        self.services.as_ref().is_none_or(|services| services.gate.is_closed())
    }
}

/// Does not echo the URL: a secret value with slashes, passed by mistake as a name, is routed here.
async fn not_found() -> Response<tonic::body::Body> {
    problem(&Status::not_found("this URL is not an endpoint of this API: /api/openapi.json lists them"))
}

async fn wrong_method(method: Method) -> Response<tonic::body::Body> {
    let status = Status::unimplemented(format!("this endpoint does not support {method}"));
    node_core::status::problem_with(&status, StatusCode::METHOD_NOT_ALLOWED)
}

/// Serves metrics to callers who may read the cluster status. Metrics matter most during an outage or overload, when the request
/// cannot be recorded, so in that case this node checks the permission locally.
async fn metrics(requester: Requester, services: Arc<ServiceContext>, health: HealthState) -> Result<Response, HttpError> {
    let mut request = Request::new(v1::StatusRequest {});
    request.set_timeout(RECORD_TIMEOUT);
    match client!(requester, cluster_client::ClusterClient).status(request).await {
        Err(status) if TRANSIENT_CODES.contains(&status.code()) => {
            let (credential, address) = requester.token_and_ip();
            services.check_cluster_access(credential.as_ref(), address)?;
        }
        result => drop(result?),
    }
    Ok(endpoints::serve_metrics(State(health)).await)
}

fn count_request(status: StatusCode) {
    match status {
        // A static label is neither copied nor hashed.
        StatusCode::OK => ::metrics::counter!("holdfast_http_requests_total", "code" => "200").increment(1),
        other => ::metrics::counter!("holdfast_http_requests_total", "code" => other.as_str().to_owned()).increment(1),
    }
}

/// Disables MIME sniffing, and caching unless the handler has set `Cache-Control`.
fn add_security_headers(headers: &mut HeaderMap) {
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}
