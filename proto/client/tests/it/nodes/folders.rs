//! Loading folders when `ReadFolders` fails, or cannot be used.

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
async fn a_denial_by_a_proxy_is_an_outage() {
    for status in [Status::unimplemented(""), Status::permission_denied("")] {
        let (first, calls) = start(from_proxy(status)).await;
        let (second, _) = start(Status::not_found("the second node")).await;
        let error = client(&[first, second]).await.secrets().load_folder("production", "app/").await.unwrap_err();
        assert_eq!(error.code, Code::NotFound);
        assert_eq!(*calls.lock().unwrap(), ["read_folders"]);
    }
}

#[tokio::test]
async fn a_request_that_exceeds_the_limits_lists_each_folder() {
    let (address, calls) = start(Status::invalid_argument("too many folders")).await;
    let request = v1::ReadFoldersRequest { folders: vec![v1::FolderQuery::default(); 17], ..Default::default() };
    let listings = client(&[address]).await.secrets().list_with_values(request).await.unwrap();
    assert_eq!(listings.iter().filter(|listing| listing.index == 7 && listing.secrets.len() == 1).count(), 17);
    assert_eq!(*calls.lock().unwrap(), ["list"; 17]);
}

#[tokio::test]
async fn a_denial_by_a_node_is_not_repeated_as_a_listing() {
    let (address, calls) = start(Status::permission_denied("no list permission")).await;
    let error = client(&[address]).await.secrets().load_folder("production", "app/").await.unwrap_err();
    assert_eq!(error.code, Code::PermissionDenied);
    assert_eq!(*calls.lock().unwrap(), ["read_folders"]);
}
