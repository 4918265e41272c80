//! Plain HTTP on the port for clients: the REST API, health, and problems in words for what nobody serves.

pub(crate) mod body;
pub(crate) mod rest;

#[doc(hidden)]
pub use rest::fuzzing as rest_fuzzing;

use super::in_process::{Asker, Inside, client};
use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, CONNECTION, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use body::Refused;
use node_core::status::problem;
use node_services::health::endpoints::{self, Board};
use node_services::request::ServiceContext;
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tonic::codegen::Service;
use tonic::{Code, Request, Status};

/// How long a look at the numbers waits for its record.
const RECORD_PATIENCE: Duration = Duration::from_millis(500);

/// How a look ends that says nothing of whoever looks.
const HINDERED: [Code; 4] = [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::ResourceExhausted];

/// All addresses of plain HTTP, with what is done for each request to them.
#[derive(Clone)]
pub struct Plain {
    routes: Router,
    /// `None` on a node that is not unsealed.
    door: Option<Arc<ServiceContext>>,
}

/// What a running node answers, with what other doors add.
pub fn running(inside: Inside, board: Board, door: Arc<ServiceContext>, others: Router) -> Plain {
    let (shown, judge) = (board.clone(), door.clone());
    let metrics = get(move |asker: Asker| metrics(asker, judge, shown));
    let metrics = Router::new().route("/metrics", metrics).with_state(inside.clone());
    let routes = endpoints::routes(board).merge(rest::running(inside)).merge(metrics).merge(others).fallback(unknown);
    Plain::new(routes, Some(door))
}

/// What a node answers that is not unsealed, with what other doors add.
pub fn sealed(inside: Inside, board: Board, others: Router) -> Plain {
    if let Some(reason) = board.fenced().map(str::to_owned) {
        let refuse = move || std::future::ready(problem(&Status::unavailable(reason.clone())));
        return Plain::new(endpoints::routes(board).fallback(refuse), None);
    }
    let routes = endpoints::routes(board).merge(rest::sealed(inside)).merge(others).fallback(async || {
        problem(&Status::unavailable(
            "this node is sealed: run holdfast operator unseal (holdfast operator status shows details)",
        ))
    });
    Plain::new(routes, None)
}

impl Plain {
    fn new(routes: Router, door: Option<Arc<ServiceContext>>) -> Plain {
        // With a state, the handlers become services now and not for each request.
        Plain { routes: routes.method_not_allowed_fallback(wrong_method).with_state(()), door }
    }

    /// A request is answered when it has come to its end: a client that still sends may take an early answer for a broken connection.
    pub(super) async fn answer(mut self, request: axum::extract::Request<tonic::body::Body>) -> Response<tonic::body::Body> {
        // Later versions have other means to close a connection.
        let can_close = request.version() < Version::HTTP_2;
        let (head, sent) = request.into_parts();
        let mut answer = match body::read(Body::new(sent)).await {
            Ok(whole) => self.routes.call(axum::extract::Request::from_parts(head, Body::from(whole))).await.into_response(),
            Err(refused) => refused.into_response(),
        };
        count(answer.status());
        guard(answer.headers_mut());
        if can_close && self.is_parting() {
            answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        answer.map(tonic::body::Body::new)
    }

    /// A node that is sealed or unsealed starts anew, and requests on old connections would get no answer.
    fn is_parting(&self) -> bool {
        self.door.as_ref().is_none_or(|door| door.gate.is_closed())
    }
}

/// The URL is not repeated: a value with slashes in the place of a name leads here.
async fn unknown() -> Response<tonic::body::Body> {
    problem(&Status::not_found("this URL is not an endpoint of this API: /api/openapi.json lists them"))
}

async fn wrong_method(method: Method) -> Response<tonic::body::Body> {
    let status = Status::unimplemented(format!("this endpoint does not support {method}"));
    node_core::status::problem_with(&status, StatusCode::METHOD_NOT_ALLOWED)
}

/// Numbers for whoever may see the cluster. They are wanted most where nobody can record who looks, or too much is asked: then this node
/// judges alone.
async fn metrics(asker: Asker, door: Arc<ServiceContext>, board: Board) -> Result<Response, Refused> {
    let mut looking = Request::new(v1::StatusRequest {});
    looking.set_timeout(RECORD_PATIENCE);
    match client!(asker, cluster_client::ClusterClient).status(looking).await {
        Err(lost) if HINDERED.contains(&lost.code()) => {
            let (credential, address) = asker.introduction();
            door.may_see_cluster(credential.as_ref(), address)?;
        }
        looked => drop(looked?),
    }
    Ok(endpoints::numbers(State(board)).await)
}

fn count(status: StatusCode) {
    match status {
        // A label that is known beforehand is neither copied nor hashed.
        StatusCode::OK => ::metrics::counter!("holdfast_http_requests_total", "code" => "200").increment(1),
        other => ::metrics::counter!("holdfast_http_requests_total", "code" => other.as_str().to_owned()).increment(1),
    }
}

/// No answer is kept by a cache, or taken for something else than it is.
fn guard(headers: &mut HeaderMap) {
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}
