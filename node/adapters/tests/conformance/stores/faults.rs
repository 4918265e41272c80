//! Conformance cases for every store, with failing requests and concurrent writers.

use node_adapters::stores::{ErrorKind, StoreKind, list_all};
use reqwest::Method;
use serde_json::{Value, json};

use super::cases::{attempt, current, names, put, text, write};
use super::server::{Server, Store, connect, settings};

const NOT_LOGIN: [&str; 4] = ["list", "metadata", "read", "write"];

pub(super) async fn run_all(server: &Server, store: &Store) {
    super::states::each_secret_state_is_distinguished(server, store).await;
    a_write_survives_a_fault_at_each_request(server, store).await;
    a_foreign_write_at_each_request_is_never_lost(server, store).await;
    a_scan_reads_no_values(server, store).await;
    empty_pages_do_not_end_a_list(server, store).await;
    failures_are_classified(server, store).await;
    a_refused_login_does_not_quote_the_credential(server).await;
    a_closed_port_is_unavailable(server).await;
}

fn was_hit(requests: &[Value]) -> bool {
    requests.iter().any(|request| !request["faults"].as_array().unwrap().is_empty())
}

async fn a_write_survives_a_fault_at_each_request(server: &Server, store: &Store) {
    for (index, kind) in ["timeout_after_success", "error_after_success", "throttle", "garbage"].into_iter().enumerate() {
        for is_update in [false, true] {
            for skip in 0.. {
                let name = format!("fault-{index}-{is_update}-{skip}");
                let expected = if is_update { Some(put(store, &name, "old", None).await) } else { None };
                server.reset().await;
                server.inject(json!({ "kind": kind, "operations": NOT_LOGIN, "skip": skip, "count": 1, "seconds": 0 })).await;
                let result = attempt(store, &name, b"new", expected.as_deref()).await;
                if !was_hit(&server.reset().await) {
                    assert!(skip > 0 && result.is_ok(), "{name}: {result:?}");
                    break;
                }
                match result.as_ref().map_err(|error| error.kind) {
                    Err(ErrorKind::Throttled | ErrorKind::Unavailable) => {
                        assert_eq!(current(store, &name).await, expected, "{name}: {result:?} promises that nothing was written");
                    }
                    Ok(_) | Err(ErrorKind::UnknownOutcome) => {}
                    Err(_) => panic!("{name}: {result:?}"),
                }
                let id = put(store, &name, "new", expected.as_deref()).await;
                assert_eq!((current(store, &name).await.unwrap(), text(store, &name, None).await.unwrap()), (id, "new".into()));
                assert_eq!(store.versions(&name).await.unwrap().len(), 1 + usize::from(is_update), "{name}");
            }
        }
    }
}

async fn a_foreign_write_at_each_request_is_never_lost(server: &Server, store: &Store) {
    for state in ["absent", "present", "deleted"] {
        for skip in 0.. {
            let name = format!("race-{state}-{skip}");
            let first = if state == "absent" { None } else { Some(put(store, &name, "old", None).await) };
            if state == "deleted" {
                server.control(Method::POST, "remove", json!({ "name": name })).await;
            }
            server.reset().await;
            server.inject(json!({ "kind": "race", "name": name, "skip": skip, "count": 1, "value": "foreign" })).await;
            let result = write(store, &name, b"ours", first.as_deref().filter(|_| state == "present")).await;
            if !was_hit(&server.reset().await) {
                assert!(skip > 0 && result.is_ok(), "{name}: {result:?}");
                break;
            }
            // The foreign value is still current, where a scan finds it, or the write reports it.
            let mut visible = vec![text(store, &name, None).await];
            match result {
                Ok(written) => {
                    for version in &written.displaced {
                        visible.push(text(store, &name, Some(&version.id)).await);
                    }
                }
                Err(error) => assert_eq!(error.kind, ErrorKind::Conflict, "{name}: {error}"),
            }
            assert!(visible.contains(&Some("foreign".to_owned())), "{name}: {visible:?}");
        }
    }
}

async fn a_scan_reads_no_values(server: &Server, store: &Store) {
    let first = put(store, "scan-ours", "one", None).await;
    let ours = put(store, "scan-ours", "two", Some(&first)).await;
    for value in ["one", "two", "three"] {
        server.control(Method::POST, "put", json!({ "name": "scan-theirs", "value": value })).await;
    }
    let theirs = store.read("scan-theirs", None).await.unwrap().unwrap().version.id;
    // Azure needs one read to order foreign versions from the same second, and remembers the result.
    assert_eq!(current(store, "scan-theirs").await.unwrap(), theirs);
    server.reset().await;
    assert_eq!(names(store, "scan-").await, ["scan-ours", "scan-theirs"]);
    assert_eq!((current(store, "scan-ours").await.unwrap(), current(store, "scan-theirs").await.unwrap()), (ours, theirs));
    let requests = server.reset().await;
    assert!(requests.iter().all(|request| request["access"] == "list" || request["access"] == "metadata"), "{requests:?}");
}

async fn empty_pages_do_not_end_a_list(server: &Server, store: &Store) {
    let all = names(store, "").await;
    let versions = store.versions("repeat").await.unwrap();
    server.inject(json!({ "kind": "empty_pages" })).await;
    server.inject(json!({ "kind": "small_pages" })).await;
    assert_eq!((names(store, "").await, store.versions("repeat").await.unwrap()), (all, versions));
    server.reset().await;
}

async fn failures_are_classified(server: &Server, store: &Store) {
    let target = format!("{}/redirected", server.property("endpoint"));
    let expectations = [
        ("throttle", ErrorKind::Throttled),
        ("error", ErrorKind::Unavailable),
        ("reset", ErrorKind::Unavailable),
        ("garbage", ErrorKind::Unavailable),
        ("deny", ErrorKind::Denied),
        ("redirect", ErrorKind::Misconfigured),
    ];
    for (fault, kind) in expectations {
        server.inject(json!({ "kind": fault, "operations": NOT_LOGIN, "value": target })).await;
        // No failure may look like a deleted secret or an empty store.
        let errors = [store.describe("cas").await.err(), store.read("cas", None).await.err(), list_all(&**store, "").await.err()];
        assert_eq!(errors.map(|error| error.map(|error| error.kind)), [Some(kind); 3], "{fault}");
        let requests = server.reset().await;
        assert_eq!(requests.iter().filter(|request| request["access"] != "login").count(), 3, "{fault} was retried or followed");
    }
}

async fn a_refused_login_does_not_quote_the_credential(server: &Server) {
    let mut credential = server.credential();
    let field = match server.kind {
        StoreKind::Vault => "token",
        StoreKind::Aws => "secret_access_key",
        StoreKind::Azure => "client_secret",
        StoreKind::Gcp => "client_email",
    };
    credential[field] = "wrong-but-secret".into();
    let error = server.client_with(&[], credential).describe("cas").await.unwrap_err();
    assert!(error.kind == ErrorKind::Unauthenticated && !error.message.contains("wrong-but-secret"), "{error:?}");
}

async fn a_closed_port_is_unavailable(server: &Server) {
    // Bound, so that nothing else can take the port, but not listening.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let endpoint = format!("http://{}", socket.local_addr().unwrap());
    let mut options = vec![("endpoint", endpoint.as_str())];
    options.extend((server.kind == StoreKind::Aws).then_some(("region", "eu-west-1")));
    let store = connect(&settings(server.kind, &options).unwrap(), Some(server.credential()), &[]).unwrap();
    assert_eq!(attempt(&store, "closed", b"x", None).await.unwrap_err().kind, ErrorKind::Unavailable);
}

/// For stores whose logins issue tokens.
pub(super) async fn calls_share_one_login_and_repeat_it_once(server: &Server, store: &Store, requests_per_login: usize) {
    let logins = |requests: Vec<Value>| requests.iter().filter(|request| request["access"] == "login").count();
    for _ in 0..2 {
        server.reset().await;
        let (one, other) = tokio::join!(store.describe("one"), store.describe("other"));
        assert!(one.is_ok() && other.is_ok(), "{one:?} {other:?}");
        store.describe("third").await.unwrap();
        assert_eq!(logins(server.reset().await), requests_per_login);
        server.control(Method::POST, "revoke", json!({})).await;
    }
}

/// Denies each operation in turn. The check must name its permission, and no other.
pub(super) async fn a_check_names_each_denied_permission(server: &Server, operations: &[(&str, &str)]) {
    let store = server.client();
    let policy = server.settings(&[]).policy(super::cases::WRITE_AND_DELETE, "app");
    for (operation, permission) in operations {
        server.inject(json!({ "kind": "deny", "operations": [operation] })).await;
        let missing = store.check(super::cases::WRITE_AND_DELETE, "app").await.unwrap().missing;
        assert!(missing.len() == 1 && missing[0].ends_with(permission), "{operation}: {missing:?}");
        assert!(policy.contains(&format!("{:?}", missing[0])), "{policy}");
        server.reset().await;
    }
}
