//! Authentication against real clusters: logins through every node, cluster-wide token revocation, response wrapping and external
//! issuers.

mod cli;
mod external;
mod side_effects;
mod timed;

use cluster_tests::processes::ProcessCluster;
use proto::v1;
use proto_client::{Client, ClientError, Token};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tonic::Code;

const PASSWORD: &str = "correct horse battery";

struct Fixture {
    cluster: ProcessCluster,
    clients: Vec<Client>,
    directory: tempfile::TempDir,
}

/// Starts three nodes with these settings, connects a root client to each, and creates the policy `developer`.
async fn start_cluster(settings: &[String]) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    cluster.ready().await;
    let mut clients = Vec::new();
    for node in 0..3 {
        clients.push(cluster.client(Some(node)).await);
    }
    let rules = vec![v1::Rule {
        environment: "development".into(),
        path: "*".into(),
        capabilities: vec!["read".into(), "create".into(), "update".into()],
        deny: false,
        conditions: None,
    }];
    let policy = v1::Policy { name: "developer".into(), rules, ..Default::default() };
    clients[0].policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    Fixture { cluster, clients, directory }
}

fn grants() -> Option<v1::Grants> {
    Some(v1::Grants { policies: vec!["developer".into()], ttl_ms: 600_000, ..Default::default() })
}

fn password(user: &str, password: &str, code: &str) -> v1::LoginPasswordRequest {
    v1::LoginPasswordRequest { user: user.into(), password: password.into(), code: code.into() }
}

fn put(path: &str) -> v1::PutRequest {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(b"value".to_vec().into())) });
    v1::PutRequest { environment: "development".into(), path: path.into(), value, ..Default::default() }
}

fn get(path: &str) -> v1::GetRequest {
    v1::GetRequest { environment: "development".into(), path: path.into(), version: 0 }
}

fn as_token(client: &Client, text: &str) -> Client {
    client.with_token(&Token::parse(text).unwrap()).unwrap()
}

fn code<T: std::fmt::Debug>(outcome: Result<T, ClientError>) -> Code {
    outcome.unwrap_err().code
}

/// The TOTP code that an authenticator app would show `offset_seconds` from now.
fn totp(uri: &str, offset_seconds: i64) -> String {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    totp_rs::Totp::from_url(uri).unwrap().generate(now.checked_add_signed(offset_seconds).unwrap()).to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_totp_user_logs_in_through_every_node_and_cannot_reuse_a_code() {
    let fixture = start_cluster(&[]).await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    let create = |name: &str| v1::CreateUserRequest {
        name: name.into(),
        password: PASSWORD.into(),
        grants: grants(),
        requires_totp: false,
    };
    a.users().create(create("ana")).await.unwrap();
    let first = b.login().password(password("ana", PASSWORD, "")).await.unwrap();
    assert_eq!(first.details.as_ref().unwrap().principal, "ana");
    as_token(c, &first.token).secrets().put(put("app/one")).await.unwrap();

    let enrolled = as_token(a, &first.token).users().enrol_totp(v1::UserRequest { name: "ana".into() }).await.unwrap();
    let confirm = |code: String| v1::ConfirmTotpRequest { name: "ana".into(), code };
    assert_eq!(code(b.users().confirm_totp(confirm("000000".into())).await), Code::InvalidArgument);
    b.users().confirm_totp(confirm(totp(&enrolled.uri, 0))).await.unwrap();
    // The code that confirmed the enrollment is spent. The next code is accepted early, because it is within the allowed time
    // window.
    assert_eq!(code(c.login().password(password("ana", PASSWORD, &totp(&enrolled.uri, -30))).await), Code::Unauthenticated);
    assert_eq!(code(c.login().password(password("ana", PASSWORD, "")).await), Code::Unauthenticated);
    let next = totp(&enrolled.uri, 30);
    let login = c.login().password(password("ana", PASSWORD, &next)).await.unwrap();
    assert!(login.details.unwrap().mfa);
    for client in [a, b, c] {
        assert_eq!(
            code(client.login().password(password("ana", PASSWORD, &next)).await),
            Code::Unauthenticated,
            "the code was already used"
        );
    }
    b.login().password(password("ana", PASSWORD, &enrolled.recovery_codes[0])).await.unwrap();
    assert_eq!(code(a.login().password(password("ana", PASSWORD, &enrolled.recovery_codes[0])).await), Code::Unauthenticated);

    // Failed logins through different nodes lock the user out. Even the correct password is then rejected until the user is
    // unlocked.
    a.users().create(create("bob")).await.unwrap();
    for attempt in 0..5 {
        let wrong = fixture.clients[attempt % 3].login().password(password("bob", "wrong horse battery", "")).await;
        assert_eq!(code(wrong), Code::Unauthenticated);
    }
    let locked = c.login().password(password("bob", PASSWORD, "")).await.unwrap_err();
    let unknown = c.login().password(password("nobody", PASSWORD, "")).await.unwrap_err();
    assert_eq!(locked.message, unknown.message, "a lockout does not reveal that the user exists");
    assert!(a.users().get(v1::UserRequest { name: "bob".into() }).await.unwrap().locked_until_ms > 0);
    a.users().unlock(v1::UserRequest { name: "bob".into() }).await.unwrap();
    let bob = b.login().password(password("bob", PASSWORD, "")).await.unwrap();
    c.users().disable(v1::UserRequest { name: "bob".into() }).await.unwrap();
    assert_eq!(code(as_token(a, &bob.token).tokens().lookup_self(v1::LookupSelfRequest {}).await), Code::Unauthenticated);
    drop(fixture.directory);
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_a_token_on_one_node_revokes_it_and_its_children_on_all_nodes() {
    let fixture = start_cluster(&[]).await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    a.secrets().put(put("app/one")).await.unwrap();
    let token_request = |principal: &str| v1::CreateTokenRequest {
        principal: principal.into(),
        policies: vec!["root".into()],
        ..Default::default()
    };
    let parent = a.tokens().create(token_request("parent")).await.unwrap();
    let child = as_token(b, &parent.token).tokens().create(token_request("child")).await.unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let mut readers = Vec::new();
    for (client, text) in fixture.clients.iter().flat_map(|client| [(client, &parent.token), (client, &child.token)]) {
        let client = as_token(client, text);
        let stop = stop.clone();
        client.secrets().get(get("app/one")).await.expect("the token can read before it is revoked");
        readers.push(tokio::spawn(async move {
            let mut reads = Vec::new();
            // The last read begins after the stop, however slow the machine is.
            let mut is_last = false;
            while !is_last {
                is_last = stop.load(Ordering::Relaxed);
                let started = Instant::now();
                let read = client.secrets().get(get("app/one")).await;
                reads.push((started, read.map(drop).map_err(|error| error.code)));
            }
            reads
        }));
    }
    let accessor = parent.details.unwrap().accessor;
    c.tokens().revoke(v1::RevokeTokenRequest { accessor }).await.unwrap();
    let revoked = Instant::now();
    tokio::time::sleep(Duration::from_millis(300)).await;
    stop.store(true, Ordering::Relaxed);
    for reader in readers {
        let reads = reader.await.unwrap();
        let after: Vec<_> = reads.iter().filter(|(started, _)| *started > revoked).collect();
        assert!(!after.is_empty(), "the reader sent requests after the revocation");
        assert!(after.iter().all(|(_, read)| *read == Err(Code::Unauthenticated)), "{after:?}");
    }
}

#[cfg(debug_assertions)]
#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_unwrapped_once_and_without_an_alert_when_the_leaders_response_is_lost() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    // This failpoint drops the leader's response to each forwarded unwrap request.
    cluster.set_env_var("HOLDFAST_FAULT", Some("conduit: the outcome of an opening is lost"));
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await.with_request_id(uuid::Uuid::new_v4());
    let wrap = v1::WrapRequest { contents: "a password".into(), ttl_ms: 600_000, ..Default::default() };
    let request = v1::UnwrapRequest { token: cluster.client(None).await.wrapping().wrap(wrap).await.unwrap().token };
    let unwrapped = client.wrapping().unwrap(request.clone()).await.unwrap();
    assert!(unwrapped.contents == Some(v1::unwrap_response::Contents::Given("a password".into())));
    let alerts = cluster.client(None).await.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    assert!(alerts.iter().all(|alert| alert.kind != "unwrap-twice"), "{alerts:?}");
    // Reusing the request ID does not unwrap the token a second time.
    assert_eq!(code(client.wrapping().unwrap(request).await), Code::PermissionDenied);

    // Of several concurrent calls with the same request ID, only one succeeds.
    let wrap = v1::WrapRequest { contents: "another".into(), ttl_ms: 600_000, ..Default::default() };
    let request = v1::UnwrapRequest { token: cluster.client(None).await.wrapping().wrap(wrap).await.unwrap().token };
    let concurrent = futures::future::join_all((0..8).map(|_| async { client.wrapping().unwrap(request.clone()).await })).await;
    assert_eq!(concurrent.iter().filter(|unwrapped| unwrapped.is_ok()).count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_unwraps_its_secret_id_once_and_logs_in_up_to_the_use_limit() {
    let fixture = start_cluster(&[]).await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    let create = v1::CreateMachineRequest { name: "ci".into(), grants: grants(), secret_id_ttl_ms: 0, secret_id_uses: 2 };
    let machine = a.machines().create(create).await.unwrap();
    let issue = v1::IssueSecretIdRequest { name: "ci".into(), wrap_ttl_ms: 60_000, ..Default::default() };
    let issued = b.machines().issue_secret_id(issue).await.unwrap();
    assert!(issued.secret_id.is_empty(), "the secret ID is returned only in wrapped form");
    let wrapping = issued.wrapped.unwrap();
    assert_eq!(wrapping.about, "secret id of machine ci");

    let anonymous = as_token(c, "hf_nobody");
    let token = || v1::UnwrapRequest { token: wrapping.token.clone() };
    assert_eq!(anonymous.wrapping().lookup(token()).await.unwrap().about, wrapping.about);
    let unwrapped = anonymous.wrapping().unwrap(token()).await.unwrap();
    let Some(v1::unwrap_response::Contents::SecretId(secret)) = unwrapped.contents else {
        panic!("unexpected kind of wrapped contents")
    };
    let second = a.wrapping().unwrap(token()).await.unwrap_err();
    assert_eq!(second.code, Code::PermissionDenied);
    assert!(second.message.contains("intercepted"), "{}", second.message);

    let login = || v1::LoginMachineRequest { role_id: machine.role_id.clone(), secret_id: secret.secret_id.clone() };
    let first = anonymous.login().machine(login()).await.unwrap();
    assert_eq!(first.details.unwrap().principal, "machine/ci");
    as_token(a, &first.token).secrets().put(put("app/ci")).await.unwrap();
    b.login().machine(login()).await.unwrap();
    assert_eq!(code(c.login().machine(login()).await), Code::Unauthenticated, "the secret ID has no uses left");

    let environment = "development".to_owned();
    let path = "app/ci".to_owned();
    let wrap = v1::WrapSecretRequest { environment, path, version: 0, ttl_ms: 60_000 };
    let wrapped = a.wrapping().wrap_secret(wrap).await.unwrap();
    let unwrapped = anonymous.wrapping().unwrap(v1::UnwrapRequest { token: wrapped.token }).await.unwrap();
    let Some(v1::unwrap_response::Contents::Secret(read)) = unwrapped.contents else {
        panic!("unexpected kind of wrapped contents")
    };
    assert!(read.value.is_some());
    a.machines().delete(v1::MachineRequest { name: "ci".into() }).await.unwrap();
    assert_eq!(code(as_token(b, &first.token).secrets().get(get("app/ci")).await), Code::Unauthenticated);
}
