//! Vault's API, against the real OpenBao.

use std::process::Command;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use data_encoding::BASE64URL_NOPAD;
use node_adapters::stores::{Access, ErrorKind, StoreKind};
use reqwest::Method;
use serde_json::{Value, json};

use super::cases::{self, WRITE_AND_DELETE, current, names, put, round_trip, text, write};
use super::faults;
use super::server::{Server, file};

#[tokio::test]
async fn vault_conforms() {
    let Some(server) = Server::start(StoreKind::Vault, &[]) else { return };
    let store = server.client();
    cases::run_all(server.kind, &store).await;
    faults::run_all(&server, &store).await;
    a_purged_secret_with_the_same_version_number_is_a_conflict(&server).await;
    the_printed_policy_is_enough_and_each_capability_is_checked(&server).await;
    approle_logs_in_again_when_its_token_is_revoked(&server).await;
    the_service_account_token_is_read_for_each_login(&server).await;
    namespaces_and_mounts_are_isolated(&server).await;
    a_static_role_is_rotated_once_per_request(&server).await;
}

/// A request with the root token, past the proxy.
async fn root(server: &Server, method: Method, path: &str, body: Value) -> Value {
    server
        .send(method, &format!("{}/v1/{path}", server.property("upstream")), &[("x-vault-token", server.property("token"))], body)
        .await
}

async fn post(server: &Server, path: &str, body: Value) -> Value {
    root(server, Method::POST, path, body).await
}

/// A token with only this policy, without the default one.
async fn token_with(server: &Server, name: &str, policy: &str) -> Value {
    post(server, &format!("sys/policies/acl/{name}"), json!({ "policy": policy })).await;
    let request = json!({ "policies": [name], "no_default_policy": true, "period": "1h" });
    post(server, "auth/token/create", request).await["auth"]["client_token"].take()
}

async fn a_purged_secret_with_the_same_version_number_is_a_conflict(server: &Server) {
    let store = server.client();
    let ours = put(&store, "purged", r#"{"user":"app"}"#, None).await;
    assert_eq!(root(server, Method::GET, "secret/data/purged", json!({})).await["data"]["data"], json!({ "user": "app" }));
    root(server, Method::DELETE, "secret/metadata/purged", json!({})).await;
    post(server, "secret/data/purged", json!({ "data": { "value": "foreign" } })).await;
    assert_eq!(write(&store, "purged", b"new", Some(&ours)).await.unwrap_err().kind, ErrorKind::Conflict);
    assert_eq!((text(&store, "purged", Some(&ours)).await, text(&store, "purged", None).await), (None, Some("foreign".into())));

    post(server, "secret/metadata/expiring", json!({ "delete_version_after": "24h" })).await;
    let id = put(&store, "expiring", "x", None).await;
    assert_eq!(current(&store, "expiring").await, Some(id), "a scheduled deletion has not happened yet");
}

async fn the_printed_policy_is_enough_and_each_capability_is_checked(server: &Server) {
    let settings = server.settings(&[]);
    for (index, prefix) in ["team/", "team/x-"].into_iter().enumerate() {
        let store = server.client_with(&[], token_with(server, "sync", &settings.policy(WRITE_AND_DELETE, prefix)).await);
        assert_eq!(store.check(WRITE_AND_DELETE, prefix).await.unwrap().missing, Vec::<String>::new());
        let name = format!("{prefix}{index}/db");
        let first = put(&store, &name, "one", None).await;
        let second = put(&store, &name, "two", Some(&first)).await;
        assert_eq!(names(&store, prefix).await, [name.as_str()]);
        store.delete(&name, &second).await.unwrap();
        assert_eq!(write(&store, "outside", b"x", None).await.unwrap_err().kind, ErrorKind::Denied);
    }
    let reader = server.client_with(&[], token_with(server, "reader", &settings.policy(Access::default(), "team/")).await);
    let missing = reader.check(WRITE_AND_DELETE, "team/").await.unwrap().missing;
    let expected = [("create", "data"), ("update", "data"), ("patch", "metadata"), ("update", "delete")];
    assert_eq!(missing, expected.map(|(capability, section)| format!("{capability} on secret/{section}/team/*")));
}

async fn approle_logs_in_again_when_its_token_is_revoked(server: &Server) {
    post(server, "sys/policies/acl/all", json!({ "policy": server.settings(&[]).policy(WRITE_AND_DELETE, "") })).await;
    post(server, "sys/auth/machines", json!({ "type": "approle" })).await;
    post(server, "auth/machines/role/sync", json!({ "token_policies": ["all"] })).await;
    let role = root(server, Method::GET, "auth/machines/role/sync/role-id", json!({})).await;
    let secret = post(server, "auth/machines/role/sync/secret-id", json!({})).await;
    let credential = json!({ "role_id": role["data"]["role_id"], "secret_id": secret["data"]["secret_id"] });
    let store = server.client_with(&[("auth-mount", "machines")], credential);
    server.reset().await;
    round_trip(&store, "approle").await;
    post(server, "sys/leases/revoke-prefix/auth/machines", json!({ "sync": true })).await;
    round_trip(&store, "approle-again").await;
    assert_eq!(server.reset().await.iter().filter(|request| request["operation"] == "Login").count(), 2);
}

/// The JWT method takes the same request as the Kubernetes method, and needs no API server.
async fn the_service_account_token_is_read_for_each_login(server: &Server) {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    post(server, "sys/auth/kubernetes", json!({ "type": "jwt" })).await;
    post(server, "auth/kubernetes/config", json!({ "jwt_validation_pubkeys": [key.public_key_pem()] })).await;
    let role = json!({ "role_type": "jwt", "user_claim": "sub", "bound_subject": "pod", "token_policies": ["all"] });
    post(server, "auth/kubernetes/role/sync", role).await;
    let now_s = jiff::Timestamp::now().as_second();
    let encode = |part: Value| BASE64URL_NOPAD.encode(part.to_string().as_bytes());
    let claims = json!({ "sub": "pod", "iat": now_s, "nbf": now_s, "exp": now_s + 3600 });
    let message = format!("{}.{}", encode(json!({ "alg": "ES256", "typ": "JWT" })), encode(claims));
    let signer = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &key.serialize_der()).unwrap();
    let signature = signer.sign(&SystemRandom::new(), message.as_bytes()).unwrap();
    let jwt = format!("{message}.{}", BASE64URL_NOPAD.encode(signature.as_ref()));

    let (_file, path) = file("an.expired.token");
    let store = server.node_client(&[("role", "sync")], &[("KUBERNETES_TOKEN_FILE", &path)]);
    assert_eq!(store.describe("x").await.unwrap_err().kind, ErrorKind::Unauthenticated);
    std::fs::write(&path, format!("{jwt}\n")).unwrap();
    round_trip(&store, "pod").await;
    round_trip(&server.client_with(&[("role", "sync")], json!({ "jwt": jwt })), "stored-jwt").await;
}

async fn namespaces_and_mounts_are_isolated(server: &Server) {
    post(server, "sys/namespaces/team", json!({})).await;
    post(server, "team/sys/mounts/kv/apps", json!({ "type": "kv", "options": { "version": "2" } })).await;
    let store = server.client_with(&[("namespace", "team/"), ("mount", "kv/apps")], server.credential());
    // A new mount refuses requests for a moment.
    for _ in 0..3000 {
        if store.describe("x").await.is_ok() {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    round_trip(&store, "namespaced").await;
    assert_eq!(names(&store, "").await, ["namespaced"]);

    post(server, "sys/mounts/old", json!({ "type": "kv" })).await;
    for (mount, expected_text) in
        [("old", "version 1"), ("kv/apps", "no matching secrets engine"), ("cubbyhole", "not a kv engine")]
    {
        let store = server.client_with(&[("mount", mount)], server.credential());
        for error in [
            write(&store, "x", b"x", None).await.err(),
            store.describe("x").await.err(),
            store.check(WRITE_AND_DELETE, "").await.err(),
        ] {
            let error = error.unwrap();
            assert!(error.kind == ErrorKind::Misconfigured && error.message.contains(expected_text), "{mount}: {error}");
        }
    }
}

async fn a_static_role_is_rotated_once_per_request(server: &Server) {
    let Some(postgres) = crate::postgres::server() else { return };
    let url = |user: &str, database: &str| format!("postgresql://{user}@127.0.0.1:{}/{database}?sslmode=disable", postgres.port);
    post(server, "sys/mounts/database", json!({ "type": "database" })).await;
    let plugin = "postgresql-database-plugin";
    let connection = json!({ "plugin_name": plugin, "allowed_roles": "*", "connection_url": url("postgres", "trusting") });
    post(server, "database/config/main", connection).await;
    post(server, "database/static-roles/app", json!({ "db_name": "main", "username": "app", "rotation_period": "24h" })).await;
    let is_accepted = |login: &str| {
        let login: Value = serde_json::from_str(login).unwrap();
        let mut psql = Command::new("psql");
        psql.args([&url(login["username"].as_str().unwrap(), "open"), "-wc", "SELECT 1"]);
        psql.env("PGPASSWORD", login["password"].as_str().unwrap()).output().unwrap().status.success()
    };

    let options = [("engine", "database")];
    let access = Access { rotate: true, ..Access::default() };
    let store = server.client_with(&options, token_with(server, "roles", &server.settings(&options).policy(access, "")).await);
    assert_eq!((store.check(access, "").await.unwrap().missing.len(), names(&store, "").await), (0, vec!["app".to_owned()]));
    assert_eq!((current(&store, "other").await, text(&store, "other", None).await), (None, None));
    let first = current(&store, "app").await.unwrap();
    let old = text(&store, "app", Some(&first)).await.unwrap();
    assert!(is_accepted(&old));
    store.rotate("app", &first, "a").await.unwrap();
    let new = text(&store, "app", None).await.unwrap();
    store.rotate("app", &first, "a").await.unwrap();
    assert!(is_accepted(&new) && !is_accepted(&old) && current(&store, "app").await.unwrap() != first);
    assert_eq!(write(&store, "app", b"x", None).await.unwrap_err().kind, ErrorKind::Invalid);
}
