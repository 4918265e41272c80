//! What a request leaves behind if it is rejected, or if it contains a password.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_created_when_the_response_cannot_be_wrapped() {
    let fixture = start_cluster(&[]).await;
    let [a, b, _] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    let tokens = async || a.tokens().list(v1::ListTokensRequest::default()).await.unwrap().tokens.len();
    let create = v1::CreateMachineRequest { name: "ci".into(), grants: grants(), ..Default::default() };
    a.machines().create(create).await.unwrap();
    let before = tokens().await;

    let month_ms = 30 * 24 * 3_600_000;
    let token = v1::CreateTokenRequest {
        principal: "eve".into(),
        policies: vec!["developer".into()],
        wrap_ttl_ms: month_ms,
        ..Default::default()
    };
    let refused = b.tokens().create(token.clone()).await.unwrap_err();
    assert!(refused.message.contains("the TTL of a wrapping token must be 1 to 604800000 ms"), "{}", refused.message);
    assert_eq!(tokens().await, before, "the rejected request left a token behind");
    let issue = v1::IssueSecretIdRequest { name: "ci".into(), wrap_ttl_ms: month_ms, ..Default::default() };
    assert_eq!(code(b.machines().issue_secret_id(issue.clone()).await), Code::InvalidArgument);
    let ids = v1::MachineRequest { name: "ci".into() };
    assert!(a.machines().list_secret_ids(ids.clone()).await.unwrap().secret_ids.is_empty());

    // With a valid wrapping TTL both requests succeed, so the TTL was the reason for the rejections.
    b.tokens().create(v1::CreateTokenRequest { wrap_ttl_ms: 60_000, ..token }).await.unwrap();
    b.machines().issue_secret_id(v1::IssueSecretIdRequest { wrap_ttl_ms: 60_000, ..issue }).await.unwrap();
    assert_eq!(tokens().await, before + 1);
    assert_eq!(a.machines().list_secret_ids(ids).await.unwrap().secret_ids.len(), 1);
}

/// To recognize a retry with the same request ID, the log stores a fast hash of the request. If that hash covered the password,
/// anyone with the log could use it to guess passwords offline. The test shows that it does not: two requests that differ only in
/// their password are treated as the same request.
#[tokio::test(flavor = "multi_thread")]
async fn the_request_hash_used_for_deduplication_excludes_passwords() {
    let fixture = start_cluster(&[]).await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    let create = |name: &str, password: &str| v1::CreateUserRequest {
        name: name.into(),
        password: password.into(),
        grants: grants(),
        requires_totp: false,
    };
    let with_id = |client: &Client, id: u128| client.with_request_id(uuid::Uuid::from_u128(id));
    with_id(a, 1).users().create(create("ana", PASSWORD)).await.unwrap();
    with_id(b, 1).users().create(create("ana", "another horse battery")).await.unwrap();
    assert!(with_id(b, 1).users().create(create("bob", PASSWORD)).await.is_err(), "the hash covers the other fields");
    c.login().password(password("ana", PASSWORD, "")).await.unwrap();
    assert_eq!(code(c.login().password(password("ana", "another horse battery", "")).await), Code::Unauthenticated);

    let set = |password: &str| v1::SetPasswordRequest { name: "ana".into(), password: password.into(), ..Default::default() };
    with_id(a, 2).users().set_password(set("the second horse battery")).await.unwrap();
    with_id(b, 2).users().set_password(set("the third horse battery")).await.unwrap();
    c.login().password(password("ana", "the second horse battery", "")).await.unwrap();
}
