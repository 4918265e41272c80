//! Loading a folder from a node that lacks `ReadFolders`.

use proto::v1::secrets_server::SecretsServer;

use super::*;
use crate::read_stream::ReorderingNode;

/// Returns the node's address, and the methods that it is called with.
async fn start(read_folders_error: Status) -> (SocketAddr, Arc<Mutex<Vec<&'static str>>>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let node = ReorderingNode { read_folders_error: Some(read_folders_error), ..ReorderingNode::default() };
    let calls = node.calls.clone();
    tokio::spawn(Server::builder().add_service(SecretsServer::new(node)).serve_with_incoming(TcpListenerStream::new(listener)));
    (address, calls)
}

fn from_proxy(mut status: Status) -> Status {
    status.metadata_mut().insert("server", "envoy".parse().unwrap());
    status
}

#[tokio::test]
async fn a_missing_method_is_tried_once_and_causes_no_failover() {
    for status in [Status::unimplemented(""), from_proxy(Status::unimplemented("")), from_proxy(Status::permission_denied(""))] {
        let (first, calls) = start(status.clone()).await;
        let (second, other_calls) = start(status).await;
        let client = client(&[first, second]).await;
        for client in [client.clone(), client] {
            let listing = client.secrets().load_folder("production", "app/").await.unwrap();
            assert_eq!(listing.index, 7);
            assert!(matches!(listing.secrets.as_slice(), [secret] if secret.path == "app/key" && secret.result.is_some()));
        }
        assert_eq!(*calls.lock().unwrap(), ["read_folders", "list", "get_many", "list", "get_many"]);
        assert!(other_calls.lock().unwrap().is_empty());
    }
}

#[tokio::test]
async fn a_denial_by_a_node_is_not_repeated_as_a_listing() {
    let (address, calls) = start(Status::permission_denied("no list permission")).await;
    let error = client(&[address]).await.secrets().load_folder("production", "app/").await.unwrap_err();
    assert_eq!(error.code, Code::PermissionDenied);
    assert_eq!(*calls.lock().unwrap(), ["read_folders"]);
}
