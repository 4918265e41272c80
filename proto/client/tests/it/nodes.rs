//! The client against fake nodes with scripted failures, over real sockets.

mod folders;
mod leader_hints;
mod reasons;
mod slow_links;
mod timelines;

use std::{
    collections::VecDeque,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use proto::v1::{
    self,
    environments_server::{Environments, EnvironmentsServer},
};
use proto_client::{Client, ClientConfig, Token};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{
    Code, Request, Response, Status,
    transport::{Identity, Server, ServerTlsConfig},
};

/// A fake node that returns its scripted errors, then succeeds, and records every request.
#[derive(Clone, Default)]
struct Node {
    script: Arc<Mutex<VecDeque<Status>>>,
    requests: Arc<Mutex<Vec<RecordedRequest>>>,
    /// The remote address of each request.
    callers: Arc<Mutex<Vec<SocketAddr>>>,
    /// The leader hint that it adds to responses.
    hint: Arc<Mutex<Option<String>>>,
    /// How long it takes to create an environment.
    delay: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct RecordedRequest {
    request_id: String,
    authorization: String,
    has_timeout: bool,
    timelines: String,
}

impl Node {
    fn with_errors(script: impl IntoIterator<Item = Status>) -> Node {
        Node { script: Arc::new(Mutex::new(script.into_iter().collect())), ..Node::default() }
    }

    fn requests(&self) -> Vec<RecordedRequest> {
        self.requests.lock().unwrap().clone()
    }

    fn answer<T>(&self, request: &Request<impl Sized>, answer: T) -> Result<Response<T>, Status> {
        let text = |name: &str| request.metadata().get(name).map(|value| value.to_str().unwrap().to_owned()).unwrap_or_default();
        let recorded = RecordedRequest {
            request_id: text("x-request-id"),
            authorization: text("authorization"),
            timelines: text("holdfast-timeline"),
            has_timeout: request.metadata().contains_key("grpc-timeout"),
        };
        self.requests.lock().unwrap().push(recorded);
        self.callers.lock().unwrap().extend(request.remote_addr());
        let mut response = Response::new(answer);
        if let Some(hint) = &*self.hint.lock().unwrap() {
            response.metadata_mut().insert("holdfast-leader", hint.parse().unwrap());
        }
        self.script.lock().unwrap().pop_front().map_or(Ok(response), Err)
    }

    async fn start(&self) -> SocketAddr {
        self.start_with(Server::builder()).await
    }

    async fn start_with(&self, mut server: Server) -> SocketAddr {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = server.add_service(EnvironmentsServer::new(self.clone()));
        tokio::spawn(router.serve_with_incoming(TcpListenerStream::new(listener)));
        address
    }
}

#[tonic::async_trait]
impl Environments for Node {
    async fn list(
        &self,
        request: Request<v1::ListEnvironmentsRequest>,
    ) -> Result<Response<v1::ListEnvironmentsResponse>, Status> {
        self.answer(&request, v1::ListEnvironmentsResponse { index: 7, ..Default::default() })
    }

    async fn create(&self, request: Request<v1::CreateEnvironmentRequest>) -> Result<Response<v1::Environment>, Status> {
        if !self.delay.is_zero() {
            tokio::time::sleep(self.delay).await;
        }
        let name = request.get_ref().name.clone();
        self.answer(&request, v1::Environment { name, ..Default::default() })
    }

    async fn delete(
        &self,
        request: Request<v1::DeleteEnvironmentRequest>,
    ) -> Result<Response<v1::DeleteEnvironmentResponse>, Status> {
        self.answer(&request, v1::DeleteEnvironmentResponse::default())
    }

    async fn set(&self, request: Request<v1::SetEnvironmentRequest>) -> Result<Response<v1::Environment>, Status> {
        let name = request.get_ref().name.clone();
        self.answer(&request, v1::Environment { name, ..Default::default() })
    }
}

fn retryable_error() -> Status {
    let mut status = Status::aborted("the leader changed before the batch was committed");
    status.metadata_mut().insert("holdfast-retry", "same-request-id".parse().unwrap());
    status
}

async fn client(nodes: &[SocketAddr]) -> Client {
    let config = ClientConfig {
        token: Some(Token::parse("hf_test").unwrap()),
        timeout: Duration::from_secs(5),
        ..ClientConfig::new(nodes.iter().map(|address| format!("http://{address}")))
    };
    Client::connect(config).await.unwrap()
}

/// An address with a closed port.
async fn closed_address() -> SocketAddr {
    tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap()
}

fn create(name: &str) -> v1::CreateEnvironmentRequest {
    v1::CreateEnvironmentRequest { name: name.to_owned(), ..Default::default() }
}

#[tokio::test]
async fn a_call_fails_over_to_the_next_node_with_the_same_request_id() {
    let first = Node::with_errors([Status::unavailable("no leader"), retryable_error()]);
    let second = Node::with_errors([retryable_error()]);
    let client = client(&[closed_address().await, first.start().await, second.start().await]).await;
    let answer = client.environments().create(create("production")).await.unwrap();
    assert_eq!(answer.name, "production");
    let requests: Vec<_> = first.requests().into_iter().chain(second.requests()).collect();
    assert_eq!(requests.len(), 4);
    assert!(requests.iter().all(|one| *one == requests[0]), "{requests:?}");
    assert_eq!(requests[0].authorization, "Bearer hf_test");
    assert!(requests[0].has_timeout && requests[0].request_id.len() == 36);
}

#[tokio::test]
async fn the_node_that_responded_is_tried_first_next_time() {
    let first = Node::with_errors([Status::unavailable("sealed")]);
    let second = Node::default();
    let client = client(&[first.start().await, second.start().await]).await;
    for _ in 0..3 {
        client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    }
    assert_eq!((first.requests().len(), second.requests().len()), (1, 3));
    let ids: std::collections::HashSet<_> = second.requests().into_iter().map(|one| one.request_id).collect();
    assert_eq!(ids.len(), 3, "each call has its own id");
}

#[tokio::test]
async fn a_definite_error_is_not_retried() {
    for status in
        [Status::permission_denied("ana may not"), Status::aborted("db is at v2, not v1"), Status::not_found("nothing there")]
    {
        let node = Node::with_errors([status.clone()]);
        let client = client(&[node.start().await, closed_address().await]).await;
        let error = client.environments().create(create("a")).await.unwrap_err();
        assert_eq!((error.code, error.message.as_str(), error.attempts), (status.code(), status.message(), 1));
        assert!(!error.outcome_unknown);
        assert_eq!(error.request_id.to_string(), node.requests()[0].request_id);
    }
}

#[tokio::test]
async fn the_hint_of_the_cluster_is_kept() {
    let mut status = Status::permission_denied("ana may not read db/password");
    status.metadata_mut().insert("holdfast-hint", "ask for the policy readers".parse().unwrap());
    let client = client(&[Node::with_errors([status]).start().await]).await;
    let error = client.environments().create(create("a")).await.unwrap_err();
    assert_eq!(error.to_string(), "ana may not read db/password");
    assert_eq!(error.hint.as_deref(), Some("ask for the policy readers"));
    assert!(!error.outcome_unknown);
}

#[tokio::test]
async fn when_no_node_is_reachable_the_error_has_the_cause_and_a_known_outcome() {
    let client = client(&[closed_address().await, closed_address().await]).await.with_timeout(Duration::from_millis(200));
    let error = client.environments().create(create("a")).await.unwrap_err();
    assert_eq!(error.code, Code::Unavailable);
    assert!(error.message.contains("refused"), "{error}");
    assert!(error.attempts > 1 && !error.outcome_unknown);
}

#[tokio::test]
async fn an_attempt_timeout_waits_for_slow_work_but_not_for_a_cluster_that_is_down() {
    let usual = Duration::from_millis(400);
    let long = Duration::from_secs(3600);
    let slow = Node { delay: 2 * usual, ..Node::default() };
    let to_slow = client(&[slow.start().await]).await.with_timeout(usual);
    assert!(to_slow.environments().create(create("a")).await.is_err());
    assert_eq!(to_slow.with_attempt_timeout(long).environments().create(create("a")).await.unwrap().name, "a");

    let to_closed_port = client(&[closed_address().await]).await.with_timeout(usual).with_attempt_timeout(long);
    let failed = tokio::time::timeout(Duration::from_secs(30), to_closed_port.environments().create(create("a"))).await;
    assert_eq!(failed.expect("retries end with the usual timeout").unwrap_err().code, Code::Unavailable);
}

#[tokio::test]
async fn an_error_from_a_node_takes_precedence_over_connection_errors() {
    let node = Node::with_errors((0..1000).map(|_| Status::unavailable("this node reaches no majority")));
    let client = client(&[closed_address().await, node.start().await, closed_address().await])
        .await
        .with_timeout(Duration::from_millis(400));
    let error = client.environments().create(create("a")).await.unwrap_err();
    assert_eq!((error.code, error.message.as_str()), (Code::Unavailable, "this node reaches no majority"));
}

#[tokio::test]
async fn a_redirecting_node_is_retried_over_a_new_connection() {
    let mut drained = Status::unavailable("node 2 takes no calls");
    drained.metadata_mut().insert("holdfast-elsewhere", "true".parse().unwrap());
    // Behind a load balancer, a new connection can reach another node.
    let node = Node::with_errors([Status::unavailable("no leader"), drained]);
    let client = client(&[node.start().await]).await;
    client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    let callers = node.callers.lock().unwrap().clone();
    assert!(callers.len() == 3 && callers[0] == callers[1] && callers[1] != callers[2], "{callers:?}");
}

#[tokio::test]
async fn an_unknown_outcome_stays_unknown_after_a_later_error() {
    let mut unknown = Status::unavailable("the leader changed");
    unknown.metadata_mut().insert("holdfast-outcome", "unknown".parse().unwrap());
    let node = Node::with_errors([unknown, Status::permission_denied("the token was revoked")]);
    let client = client(&[node.start().await]).await;
    let error = client.environments().create(create("a")).await.unwrap_err();
    assert_eq!((error.code, error.attempts, error.outcome_unknown), (Code::PermissionDenied, 2, true));
}

#[tokio::test]
async fn only_a_final_refusal_of_the_same_request_settles_an_unknown_outcome() {
    let id = uuid::Uuid::now_v7();
    for (final_for, is_unknown) in [(id, false), (uuid::Uuid::now_v7(), true)] {
        let mut unknown = Status::unavailable("the leader changed");
        let mut refused = Status::already_exists("a exists");
        unknown.metadata_mut().insert("holdfast-outcome", "unknown".parse().unwrap());
        refused.metadata_mut().insert("holdfast-final", final_for.to_string().parse().unwrap());
        let node = Node::with_errors([unknown, refused]);
        let client = client(&[node.start().await]).await.with_request_id(id);
        assert_eq!(client.environments().create(create("a")).await.unwrap_err().outcome_unknown, is_unknown);
    }
}

#[tokio::test]
async fn a_request_can_be_retried_with_an_explicit_id() {
    let node = Node::default();
    let client = client(&[node.start().await]).await;
    let id = uuid::Uuid::now_v7();
    let same = client.with_request_id(id);
    same.environments().create(create("a")).await.unwrap();
    same.environments().create(create("a")).await.unwrap();
    assert!(node.requests().iter().all(|one| one.request_id == id.to_string()));
}

#[tokio::test]
async fn each_node_can_be_called_individually() {
    let first = Node::default();
    let second = Node::default();
    let client = client(&[first.start().await, second.start().await]).await;
    for (_, one) in client.each_node() {
        one.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    }
    assert_eq!((first.requests().len(), second.requests().len()), (1, 1));
}

#[tokio::test]
async fn a_node_is_trusted_only_with_a_certificate_from_the_ca() {
    let (ca, leaf, key) = ca_and_node_certificate("node.test");
    let node = Node::default();
    let tls = ServerTlsConfig::new().identity(Identity::from_pem(leaf, key));
    let address = node.start_with(Server::builder().tls_config(tls).unwrap()).await;
    let config = |ca: String, name: &str| ClientConfig {
        ca_pem: Some(ca.into_bytes()),
        server_name: Some(name.to_owned()),
        timeout: Duration::from_secs(2),
        ..ClientConfig::new([format!("https://{address}")])
    };
    let good = Client::connect(config(ca.clone(), "node.test")).await.unwrap();
    assert_eq!(good.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap().index, 7);

    let other_ca = ca_and_node_certificate("node.test").0;
    for bad in [config(other_ca, "node.test"), config(ca, "other.test")] {
        // The certificate error is more useful than a refused connection, whichever node was tried last.
        let endpoints = [address, closed_address().await].map(|address| format!("https://{address}")).into();
        let client = Client::connect(ClientConfig { endpoints, ..bad }).await.unwrap().with_timeout(Duration::from_millis(300));
        let error = client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
        assert!(error.message.contains("certificate"), "{error}");
    }
    assert_eq!(node.requests().len(), 1);
}

/// Returns, as PEM, a CA certificate, a certificate that it issued for `name`, and that certificate's key.
fn ca_and_node_certificate(name: &str) -> (String, String, String) {
    let ca_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let mut ca = rcgen::CertificateParams::new(Vec::<String>::new()).unwrap();
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let ca_pem = ca.self_signed(&ca_key).unwrap().pem();
    let issuer = rcgen::Issuer::new(ca, ca_key);
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let leaf = rcgen::CertificateParams::new([name.to_owned()]).unwrap().signed_by(&key, &issuer).unwrap();
    (ca_pem, leaf.pem(), key.serialize_pem())
}

mod timed {
    use super::*;

    #[tokio::test]
    async fn a_node_that_accepts_connections_and_hangs_is_skipped() {
        let (ca, leaf, key) = ca_and_node_certificate("node.test");
        let node = Node::default();
        let tls = ServerTlsConfig::new().identity(Identity::from_pem(leaf, key));
        let address = node.start_with(Server::builder().tls_config(tls).unwrap()).await;
        // The kernel accepts connections on this socket, but nothing reads from them.
        let hung = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let client = Client::connect(ClientConfig {
            ca_pem: Some(ca.into_bytes()),
            server_name: Some("node.test".into()),
            timeout: Duration::from_secs(8),
            ..ClientConfig::new([format!("https://{}", hung.local_addr().unwrap()), format!("https://{address}")])
        });
        let client = client.await.unwrap();
        let began = std::time::Instant::now();
        client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
        assert!(
            began.elapsed() < Duration::from_secs(2),
            "{:?}: another node is tried before the first one times out",
            began.elapsed()
        );
        client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
        assert!(began.elapsed() < Duration::from_secs(2), "the next call begins with the node that answered");
    }
}
