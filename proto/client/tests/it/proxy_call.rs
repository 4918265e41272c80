//! A proxy call against fake nodes: it moves to another node only if it certainly was not sent.

use std::{
    io,
    sync::{Arc, Mutex},
};

use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use proto::v1::{
    self,
    proxies_server::{Proxies, ProxiesServer},
};
use proto_client::{CODE_METADATA, Client, ClientConfig, ClientError};
use tokio::{net::TcpListener, sync::mpsc};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, Streaming, codegen::Bytes, transport::Server};

/// Large uploads share one budget in a process, so their tests take turns.
static LARGE_UPLOADS: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// It receives the whole request, and then fails with its status or echoes the body.
#[derive(Clone, Default)]
struct Node {
    failure: Option<Status>,
    request_ids: Arc<Mutex<Vec<String>>>,
}

#[tonic::async_trait]
impl Proxies for Node {
    type CallStream = BoxStream<'static, Result<v1::ProxyCallResponse, Status>>;

    async fn call(&self, request: Request<Streaming<v1::ProxyCallRequest>>) -> Result<Response<Self::CallStream>, Status> {
        let request_id = request.metadata().get("x-request-id").unwrap().to_str().unwrap().to_owned();
        self.request_ids.lock().unwrap().push(request_id);
        let messages: Vec<_> = request.into_inner().try_collect().await?;
        assert!(messages[0].head.is_some() && messages.iter().all(|message| message.body.len() <= 64 << 10));
        if !messages.last().unwrap().end {
            return Err(Status::cancelled("the request is incomplete"));
        }
        self.failure.clone().map_or(Ok(()), Err)?;
        let echo = |message: v1::ProxyCallRequest| {
            Ok(v1::ProxyCallResponse { head: message.head.map(|_| v1::ProxyResponseHead::default()), body: message.body })
        };
        Ok(Response::new(stream::iter(messages).map(echo).boxed()))
    }

    async fn put(&self, _: Request<v1::PutProxyRequest>) -> Result<Response<v1::Proxy>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn get(&self, _: Request<v1::ProxyNameRequest>) -> Result<Response<v1::Proxy>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn list(&self, _: Request<v1::ListProxiesRequest>) -> Result<Response<v1::ListProxiesResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn delete(&self, _: Request<v1::ProxyNameRequest>) -> Result<Response<v1::DeleteProxyResponse>, Status> {
        Err(Status::unimplemented(""))
    }
}

impl Node {
    fn failing(failure: Status) -> Node {
        Node { failure: Some(failure), ..Node::default() }
    }

    async fn start(&self) -> String {
        let (listener, address) = listen().await;
        let router = Server::builder().add_service(ProxiesServer::new(self.clone()));
        tokio::spawn(router.serve_with_incoming(TcpListenerStream::new(listener)));
        address
    }

    fn request_ids(&self) -> Vec<String> {
        self.request_ids.lock().unwrap().clone()
    }
}

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    (listener, address)
}

fn not_sent(reason: &'static str) -> Status {
    let mut status = Status::unavailable("not now");
    status.metadata_mut().insert(proto::NOT_SENT_METADATA, "true".parse().unwrap());
    status.metadata_mut().insert(CODE_METADATA, reason.parse().unwrap());
    status.metadata_mut().insert("holdfast-fields", r#"{"detail":"not now"}"#.parse().unwrap());
    status
}

async fn call(addresses: &[String], chunks: Vec<io::Result<Bytes>>) -> Result<Vec<u8>, ClientError> {
    let client = Client::connect(ClientConfig::new(addresses.to_vec())).await.unwrap();
    let (_, body) = client.proxies().call(v1::ProxyRequestHead::default(), Some(stream::iter(chunks).boxed())).await?;
    Ok(body.try_collect::<Vec<_>>().await?.concat())
}

#[tokio::test]
async fn a_call_that_was_not_sent_reaches_the_next_node_whole_and_with_a_new_request_id() {
    let drained = Node::failing(not_sent("unavailable"));
    let busy = Node::failing(not_sent("proxy-busy"));
    let working = Node::default();
    // The kernel accepts connections for a node that hangs.
    let (_silent, silent_address) = listen().await;
    let addresses = [silent_address, drained.start().await, busy.start().await, working.start().await];
    let body: Vec<u8> = (0..200_000_u32).map(|number| (number % 251) as u8).collect();
    assert_eq!(call(&addresses, vec![Ok(body.clone().into())]).await.unwrap(), body);
    let ids = [drained.request_ids(), busy.request_ids(), working.request_ids()].concat();
    assert!(ids.len() == 3 && ids[0] != ids[1] && ids[1] != ids[2], "{ids:?}");
}

#[tokio::test]
async fn a_call_is_not_repeated_if_it_may_have_been_sent_or_cannot_be_sent_whole() {
    let _turn = LARGE_UPLOADS.lock().await;
    let small = || Ok(Bytes::from_static(b"once"));
    for (failure, chunks, may_be_sent) in [
        (Status::unavailable("the leader changed"), vec![small()], true),
        (not_sent("upstream-failed"), vec![small()], false),
        (not_sent("unavailable"), vec![Ok(vec![0; 7 << 20].into())], false),
        (not_sent("unavailable"), vec![small(), Err(io::ErrorKind::UnexpectedEof.into())], true),
    ] {
        let first = Node::failing(failure);
        let second = Node::default();
        let error = call(&[first.start().await, second.start().await], chunks).await.unwrap_err();
        assert_eq!(
            (error.outcome_unknown, first.request_ids().len(), second.request_ids().len()),
            (may_be_sent, 1, 0),
            "{error}"
        );
    }
}

#[tokio::test]
async fn each_busy_node_is_asked_only_once() {
    let busy = Node::failing(not_sent("proxy-busy"));
    let error = call(&[busy.start().await, busy.start().await], Vec::new()).await.unwrap_err();
    assert_eq!((error.reason_code(), error.outcome_unknown, busy.request_ids().len()), (Some("proxy-busy"), false, 2));
}

#[tokio::test]
async fn large_uploads_share_a_budget_until_their_responses_begin_and_a_small_one_is_always_repeated() {
    let _turn = LARGE_UPLOADS.lock().await;
    let addresses = [Node::failing(not_sent("unavailable")).start().await, Node::default().start().await];
    let is_repeated = async |bytes: usize| call(&addresses, vec![Ok(vec![0; bytes].into())]).await.is_ok();
    let client = Client::connect(ClientConfig::new(addresses[1..].to_vec())).await.unwrap();
    let (sent, mut all_sent) = mpsc::unbounded_channel();
    let mut calls = Vec::new();
    for _ in 0..5 {
        let (end, ended) = tokio::sync::oneshot::channel::<()>();
        let client = client.clone();
        let sent = sent.clone();
        let rest = stream::once(async move {
            sent.send(()).unwrap();
            ended.await.unwrap();
            Ok(Bytes::new())
        });
        let body = stream::iter([Ok(vec![0; 5_000_000].into())]).chain(rest).boxed();
        calls.push((end, tokio::spawn(async move { client.proxies().call(Default::default(), Some(body)).await.unwrap() })));
        all_sent.recv().await;
    }
    assert_eq!([is_repeated(200_000).await, is_repeated(2 << 20).await], [true, false]);
    let (end, first) = calls.remove(0);
    end.send(()).unwrap();
    let _unread_response = first.await.unwrap();
    assert!(is_repeated(2 << 20).await);
}
