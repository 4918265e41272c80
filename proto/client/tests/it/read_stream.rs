//! Many reads over one stream, against a node that answers out of order.

use std::{
    pin::Pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::{Stream, StreamExt};
use proto::v1::{
    self, get_many_result,
    secrets_server::{Secrets, SecretsServer},
};
use proto_client::{Client, ClientConfig, ReadStream};
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tonic::{Code, Request, Response, Status, Streaming, transport::Server};

/// Answers reads in pairs, the second first. `missing` is refused, and `cut` ends the stream.
#[derive(Default)]
pub(crate) struct ReorderingNode {
    /// The error for a `GetMany` of several secrets.
    pub(crate) batch_error: Option<Status>,
    pub(crate) read_folders_error: Option<Status>,
    /// The calls of `List`, `GetMany` and `ReadFolders`.
    pub(crate) calls: Arc<Mutex<Vec<&'static str>>>,
}

type Outbound<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

macro_rules! refused {
    ($($method:ident($request:ident) -> $answer:ident),* $(,)?) => {
        #[tonic::async_trait]
        impl Secrets for ReorderingNode {
            type GetStreamStream = Outbound<v1::GetStreamResponse>;
            type WatchStream = Outbound<v1::WatchEvent>;
            type WatchPathsStream = Outbound<v1::WatchEvent>;

            async fn get_stream(
                &self,
                request: Request<Streaming<v1::GetStreamRequest>>,
            ) -> Result<Response<Self::GetStreamStream>, Status> {
                Ok(Response::new(respond_in_reverse(request.into_inner())))
            }

            async fn get_many(&self, request: Request<v1::GetManyRequest>) -> Result<Response<v1::GetManyResponse>, Status> {
                self.calls.lock().unwrap().push("get_many");
                match &self.batch_error {
                    Some(status) if request.get_ref().items.len() > 1 => Err(status.clone()),
                    _ => Ok(Response::new(v1::GetManyResponse::default())),
                }
            }

            async fn list(&self, _: Request<v1::ListRequest>) -> Result<Response<v1::ListResponse>, Status> {
                self.calls.lock().unwrap().push("list");
                let entries = vec![v1::ListEntry { path: "app/key".into(), secret: None }];
                Ok(Response::new(v1::ListResponse { entries, next_cursor: String::new(), index: 7 }))
            }

            async fn read_folders(&self, _: Request<v1::ReadFoldersRequest>) -> Result<Response<v1::ReadFoldersResponse>, Status> {
                self.calls.lock().unwrap().push("read_folders");
                Err(self.read_folders_error.clone().unwrap_or_else(|| Status::unimplemented("this node only reads")))
            }

            async fn watch_paths(&self, _: Request<v1::WatchPathsRequest>) -> Result<Response<Self::WatchPathsStream>, Status> {
                Err(Status::unimplemented("this node only reads"))
            }

            async fn watch(&self, _: Request<v1::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
                Err(Status::unimplemented("this node only reads"))
            }

            $(
                async fn $method(&self, _: Request<v1::$request>) -> Result<Response<v1::$answer>, Status> {
                    Err(Status::unimplemented("this node only reads"))
                }
            )*
        }
    };
}

refused! {
    put(PutRequest) -> PutResponse, patch(PatchRequest) -> PutResponse, get(GetRequest) -> GetResponse,
    set_metadata(SetMetadataRequest) -> SetMetadataResponse,
    find_names(FindNamesRequest) -> ListResponse, activity(ActivityRequest) -> ActivityResponse,
    search(SearchRequest) -> ListResponse, history(HistoryRequest) -> HistoryResponse,
    rollback(RollbackRequest) -> PutResponse, delete(VersionsRequest) -> VersionsResponse,
    undelete(VersionsRequest) -> VersionsResponse, destroy(VersionsRequest) -> VersionsResponse,
    copy(CopyRequest) -> PutResponse, r#move(CopyRequest) -> PutResponse, transact(TransactRequest) -> TransactResponse,
    transact_many(TransactManyRequest) -> TransactManyResponse,
}

fn respond_in_reverse(mut reads: Streaming<v1::GetStreamRequest>) -> Outbound<v1::GetStreamResponse> {
    let (sender, receiver) = tokio::sync::mpsc::channel(4);
    tokio::spawn(async move {
        while let Some(Ok(first)) = reads.next().await {
            if first.get.as_ref().unwrap().path == "cut" {
                return;
            }
            let second = reads.next().await.unwrap().unwrap();
            for read in [second, first] {
                sender.send(Ok(answer(read))).await.unwrap();
            }
        }
    });
    Box::pin(ReceiverStream::new(receiver))
}

fn answer(read: v1::GetStreamRequest) -> v1::GetStreamResponse {
    let path = read.get.unwrap().path;
    let result = if path == "missing" {
        get_many_result::Result::Refused(v1::Refusal {
            code: Code::NotFound as i32,
            message: "nothing at missing".into(),
            ..Default::default()
        })
    } else {
        let value = v1::Value { kind: Some(v1::value::Kind::Bytes(path.into_bytes().into())) };
        get_many_result::Result::Found(v1::GetResponse { value: Some(value), ..Default::default() })
    };
    v1::GetStreamResponse { id: read.id, result: Some(v1::GetManyResult { result: Some(result) }) }
}

async fn reads(window: usize) -> ReadStream {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let router = Server::builder().add_service(SecretsServer::new(ReorderingNode::default()));
    tokio::spawn(router.serve_with_incoming(TcpListenerStream::new(listener)));
    let closed_port = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let endpoints = [format!("http://{closed_port}"), format!("http://{address}")];
    let config = ClientConfig { timeout: Duration::from_secs(5), ..ClientConfig::new(endpoints) };
    Client::connect(config).await.unwrap().secrets().get_stream(window).await.unwrap()
}

fn get(path: &str) -> v1::GetRequest {
    v1::GetRequest { path: path.to_owned(), ..Default::default() }
}

fn bytes(answer: v1::GetResponse) -> Vec<u8> {
    match answer.value.unwrap().kind.unwrap() {
        v1::value::Kind::Bytes(bytes) => bytes.to_vec(),
        v1::value::Kind::Fields(_) => panic!("this node has no structured values"),
    }
}

#[tokio::test]
async fn responses_are_matched_to_reads_in_any_order() {
    let stream = reads(8).await;
    let paths: Vec<_> = (0..64).map(|number| format!("db/{number}")).collect();
    let answers = futures::future::join_all(paths.iter().map(|path| stream.read(get(path)))).await;
    for (path, answer) in paths.iter().zip(answers) {
        assert_eq!(bytes(answer.unwrap()), path.as_bytes());
    }
}

#[tokio::test]
async fn an_error_affects_only_its_own_read() {
    let stream = reads(2).await;
    let (refused, found) = tokio::join!(stream.read(get("missing")), stream.read(get("db")));
    let refused = refused.unwrap_err();
    assert_eq!((refused.code, refused.message.as_str()), (Code::NotFound, "nothing at missing"));
    assert_eq!(bytes(found.unwrap()), b"db");
}

#[tokio::test]
async fn reads_fail_instead_of_hanging_when_the_stream_ends() {
    let stream = reads(2).await;
    assert_eq!(stream.read(get("cut")).await.unwrap_err().code, Code::Unavailable);
    assert_eq!(stream.read(get("db")).await.unwrap_err().code, Code::Unavailable);
}
