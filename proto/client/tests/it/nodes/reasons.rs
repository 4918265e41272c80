//! The client acts on an error's code. It never reads the message.

use proto::v1::secrets_server::SecretsServer;
use proto_client::{ErrorDetails, Kind, Reason};

use super::*;
use crate::read_stream::ReorderingNode;

/// Two errors, each with whether it means `reason`: its code with another message, and its message with another code.
fn variants(code: Code, reason: &Reason, message: &str) -> [(Status, bool); 2] {
    let mut reworded = Status::new(code, "lorem ipsum");
    reworded.metadata_mut().insert("holdfast-code", reason.code().parse().unwrap());
    reworded.metadata_mut().insert("holdfast-fields", proto_reason::fields_to_header(reason.fields()).parse().unwrap());
    let mut other = Status::new(code, message);
    other.metadata_mut().insert("holdfast-code", "limit".parse().unwrap());
    [(reworded, true), (other, false)]
}

async fn is_retried(status: Status) -> bool {
    let client = client(&[Node::with_errors([status]).start().await]).await;
    let client = client.with_rate_limit_timeout(std::time::Duration::from_secs(30));
    client.environments().list(v1::ListEnvironmentsRequest {}).await.is_ok()
}

#[tokio::test]
async fn overload_and_rate_limits_are_retried() {
    for (reason, message) in [
        (Reason::PasswordOverload { retry_ms: 1 }, "this node is checking too many passwords at once: try again in 1 ms"),
        (Reason::UnauthenticatedOverload {}, "too many unauthenticated requests are in progress, so this one was dropped"),
        (Reason::RateLimit { detail: "x".to_owned(), retry_ms: 1 }, "ana exceeded the rate limit: try again in 1 ms"),
    ] {
        for (mut status, is_expected) in variants(Code::ResourceExhausted, &reason, message) {
            status.metadata_mut().insert("retry-after-ms", "1".parse().unwrap());
            assert_eq!(is_retried(status.clone()).await, is_expected, "{status:?}");
        }
    }
}

#[tokio::test]
async fn a_batch_that_is_too_large_is_split() {
    let message = "the requested values exceed 9 bytes in total: request fewer at once";
    for (status, is_expected) in variants(Code::ResourceExhausted, &Reason::ResponseTooLarge { bytes_max: 9 }, message) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Server::builder()
            .add_service(SecretsServer::new(ReorderingNode { batch_error: Some(status.clone()), ..Default::default() }));
        tokio::spawn(router.serve_with_incoming(TcpListenerStream::new(listener)));
        let items = vec![v1::GetManyItem::default(); 2];
        let client = client(&[address]).await;
        assert_eq!(client.secrets().read_all("a", &items, |_| ()).await.is_ok(), is_expected, "{status:?}");
    }
}

#[tokio::test]
async fn a_denial_through_a_proxy_is_final_only_if_a_node_sent_it() {
    let through_proxy = |mut status: Status| {
        status.metadata_mut().insert("server", "envoy".parse().unwrap());
        status
    };
    let reason = Reason::UnauthenticatedTooLarge { bytes_max: 1024, values_max: 9 };
    let message = "no valid token was given: an unauthenticated request can have at most 1 KiB and 9 values";
    for (status, is_expected) in variants(Code::Unauthenticated, &reason, message) {
        let client = client(&[Node::with_errors([through_proxy(status)]).start().await]).await;
        let error = client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
        assert_eq!(error.code, Code::Unauthenticated);
        assert_eq!(error.reason(), is_expected.then(|| reason.clone()));
    }
    assert!(is_retried(through_proxy(Status::unauthenticated("lorem ipsum"))).await);
}

#[tokio::test]
async fn a_call_for_one_member_fails_if_the_response_does_not_name_it() {
    let client = client(&[Node::default().start().await]).await.for_node(2);
    let error = client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
    assert!(error.code == Code::FailedPrecondition && error.message.contains("holdfast-node"), "{error}");
}

#[test]
fn a_code_that_the_client_does_not_know_keeps_its_kind() {
    let mut status = Status::failed_precondition("changing db/a requires approval");
    status.metadata_mut().insert("holdfast-code", "from-a-later-release".parse().unwrap());
    status.metadata_mut().insert("holdfast-reason", "approval-required".parse().unwrap());
    let details = ErrorDetails::from_status(&status);
    assert_eq!((details.reason_code(), details.reason()), (Some("from-a-later-release"), None));
    assert!(details.is_kind(Kind::ApprovalRequired) && !details.is_kind(Kind::Conflict));
}
