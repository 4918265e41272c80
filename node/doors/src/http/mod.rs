//! Plain HTTP on the port for clients: the REST API, health, and problems in words for what nobody serves.

pub(crate) mod body;
pub(crate) mod rest;

#[doc(hidden)]
pub use rest::fuzzing as rest_fuzzing;

use super::in_process::{InProcess, Requester, client};
use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, CONNECTION, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use body::HttpError;
use node_core::status::problem;
use node_services::health::endpoints::{self, HealthState};
use node_services::request::ServiceContext;
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tonic::codegen::Service;
use tonic::{Code, Request, Status};

/// How long a look at the numbers waits for its record.
const RECORD_TIMEOUT: Duration = Duration::from_millis(500);

/// How a look ends that says nothing of whoever looks.
const TRANSIENT_CODES: [Code; 4] = [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::ResourceExhausted];

/// All addresses of plain HTTP, with what is done for each request to them.
#[derive(Clone)]
pub struct HttpService {
    routes: Router,
    /// `None` on a node that is not unsealed.
    services: Option<Arc<ServiceContext>>,
}

/// What a running node answers, with what other doors add.
pub fn running_service(
    in_process: InProcess,
    health: HealthState,
    services: Arc<ServiceContext>,
    extra_routes: Router,
) -> HttpService {
    let (metrics_health, metrics_services) = (health.clone(), services.clone());
    let metrics = get(move |requester: Requester| metrics(requester, metrics_services, metrics_health));
    let metrics = Router::new().route("/metrics", metrics).with_state(in_process.clone());
    let routes =
        endpoints::routes(health).merge(rest::all_routes(in_process)).merge(metrics).merge(extra_routes).fallback(not_found);
    HttpService::new(routes, Some(services))
}

/// What a node answers that is not unsealed, with what other doors add.
pub fn sealed_service(in_process: InProcess, health: HealthState, extra_routes: Router) -> HttpService {
    if let Some(reason) = health.fenced().map(str::to_owned) {
        let refuse = move || std::future::ready(problem(&Status::unavailable(reason.clone())));
        return HttpService::new(endpoints::routes(health).fallback(refuse), None);
    }
    let routes = endpoints::routes(health).merge(rest::seal_routes(in_process)).merge(extra_routes).fallback(async || {
        problem(&Status::unavailable(
            "this node is sealed: run holdfast operator unseal (holdfast operator status shows details)",
        ))
    });
    HttpService::new(routes, None)
}

impl HttpService {
    fn new(routes: Router, services: Option<Arc<ServiceContext>>) -> HttpService {
        // With a state, the handlers become services now and not for each request.
        HttpService { routes: routes.method_not_allowed_fallback(wrong_method).with_state(()), services }
    }

    /// A request is answered when it has come to its end: a client that still sends may take an early answer for a broken connection.
    pub(super) async fn serve(mut self, request: axum::extract::Request<tonic::body::Body>) -> Response<tonic::body::Body> {
        // Later versions have other means to close a connection.
        let can_close = request.version() < Version::HTTP_2;
        let (head, incoming) = request.into_parts();
        let mut response = match body::read(Body::new(incoming)).await {
            Ok(bytes) => self.routes.call(axum::extract::Request::from_parts(head, Body::from(bytes))).await.into_response(),
            Err(error) => error.into_response(),
        };
        count_request(response.status());
        add_security_headers(response.headers_mut());
        if can_close && self.should_close_connection() {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response.map(tonic::body::Body::new)
    }

    /// A node that is sealed or unsealed starts anew, and requests on old connections would get no answer.
    fn should_close_connection(&self) -> bool {
        self.services.as_ref().is_none_or(|services| services.gate.is_closed())
    }
}

/// The URL is not repeated: a value with slashes in the place of a name leads here.
async fn not_found() -> Response<tonic::body::Body> {
    problem(&Status::not_found("this URL is not an endpoint of this API: /api/openapi.json lists them"))
}

async fn wrong_method(method: Method) -> Response<tonic::body::Body> {
    let status = Status::unimplemented(format!("this endpoint does not support {method}"));
    node_core::status::problem_with(&status, StatusCode::METHOD_NOT_ALLOWED)
}

/// Numbers for whoever may see the cluster. They are wanted most where nobody can record who looks, or too much is asked: then this node
/// judges alone.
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
        // A label that is known beforehand is neither copied nor hashed.
        StatusCode::OK => ::metrics::counter!("holdfast_http_requests_total", "code" => "200").increment(1),
        other => ::metrics::counter!("holdfast_http_requests_total", "code" => other.as_str().to_owned()).increment(1),
    }
}

/// No answer is kept by a cache, or taken for something else than it is.
fn add_security_headers(headers: &mut HeaderMap) {
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}
