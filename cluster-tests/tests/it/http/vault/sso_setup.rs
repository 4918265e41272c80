//! An administrator without root sets up single sign-on, and unauthenticated clients can list the auth method.

use super::oidc::{Issuer, parameter};
use super::*;

const REDIRECT: &str = "http://localhost:8250/oidc/callback";

/// Returns a client whose token has only these rules, in a Holdfast policy.
async fn client_with_rules<'a>(root: &Client<'a>, name: &str, rules: Value) -> Client<'a> {
    let token = format!("authorization: Bearer {}", root.token);
    let arguments = [&["--request", "PUT", "--header", &token][..], &crate::http::JSON].concat();
    let body = json!({ "rules": rules }).to_string();
    let response = curl(root.cluster, 0, &format!("/api/v1/policies/{name}"), &arguments, body.as_bytes()).await;
    assert_eq!(response.code, 200, "{response:?}");
    let created = root.expect_ok("POST", "auth/token/create", json!({ "policies": [name], "ttl": "1h" }), &[]).await;
    Client { cluster: root.cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() }
}

/// Calls the REST API for single sign-on at this mount.
async fn sso(client: &Client<'_>, method: &str, mount: &str, body: Value) -> Response {
    let token = format!("authorization: Bearer {}", client.token);
    let json: &[&str] = if body.is_null() { &[] } else { &crate::http::JSON };
    let arguments = [&["--request", method, "--header", &token][..], json].concat();
    let body = if body.is_null() { String::new() } else { body.to_string() };
    curl(client.cluster, 0, &format!("/api/v1/sso/{mount}"), &arguments, body.as_bytes()).await
}

async fn log_in<'a>(anonymous: &Client<'a>, issuer: &Issuer) -> Client<'a> {
    let started = anonymous.expect_ok("POST", "auth/oidc/oidc/auth_url", json!({ "redirect_uri": REDIRECT }), &[]).await;
    let url = started["data"]["auth_url"].as_str().unwrap();
    *issuer.claims.lock().unwrap() = json!({ "sub": "7", "groups": ["staff"], "nonce": parameter(url, "nonce") });
    let callback = format!("auth/oidc/oidc/callback?state={}&code=abc", parameter(url, "state"));
    let created = anonymous.expect_ok("GET", &callback, Value::Null, &[]).await;
    Client { cluster: anonymous.cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_can_create_a_role_without_policies_and_its_logins_lack_the_default_policy() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let issuer = Issuer::start().await;
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "sys/mounts/team", json!({ "type": "kv" }), &[]).await;
    root.expect_ok("POST", "team/db", json!({ "password": "one" }), &[]).await;
    root.expect_ok("POST", "secret/data/default/db", json!({ "data": { "password": "two" } }), &[]).await;
    let settings =
        |path: &str| json!({ "environment": "vault", "path": path, "capabilities": ["read", "create", "update", "metadata"] });
    // Where the auth mount, its configuration, its roles and its OIDC client secret are stored.
    let rules = json!([
        { "environment": "*", "path": "*", "capabilities": ["identities"] },
        settings("logins/oidc"),
        settings("logins-elsewhere/oidc"),
        settings("roles-elsewhere/oidc/*"),
        { "environment": "vault", "path": "~directories/oidc", "capabilities": ["create", "update"] },
    ]);
    let admin = client_with_rules(&root, "sso-setup", rules).await;

    admin.expect_ok("POST", "sys/auth/oidc", json!({ "type": "oidc" }), &[]).await;
    let config = json!({ "oidc_discovery_url": issuer.url, "oidc_client_id": "holdfast", "oidc_client_secret": "hunter2", "default_role": "people" });
    admin.expect_ok("POST", "auth/oidc/config", config.clone(), &[]).await;
    let role = json!({ "user_claim": "sub", "groups_claim": "groups", "allowed_redirect_uris": [REDIRECT] });
    admin.expect_ok("POST", "auth/oidc/role/people", role.clone(), &[]).await;
    assert_eq!(admin.expect_error("GET", "team/db", Value::Null).await, 403);

    // The administrator lacks the `default` policy, so this role's tokens do not get it, even after root rewrites the configuration.
    root.put_native_policy("default").await;
    root.expect_ok("POST", "auth/oidc/config", config, &[]).await;
    admin.expect_ok("POST", "auth/oidc/role/people", role, &[]).await;
    let colleague = log_in(&anonymous, &issuer).await;
    colleague.expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await;
    assert_eq!(colleague.expect_error("GET", "secret/data/default/db", Value::Null).await, 403);
    assert_eq!(admin.expect_error("POST", "auth/oidc/role/people", json!({ "token_policies": ["default"] })).await, 403);

    check_the_service_has_the_same_rules(&root, &admin, &issuer).await;
}

/// `admin` may configure the mount `oidc`, which exists, and no other. The policy `default` has rules.
async fn check_the_service_has_the_same_rules(root: &Client<'_>, admin: &Client<'_>, issuer: &Issuer) {
    let anonymous = Client { cluster: root.cluster, token: String::new() };
    let first = json!({ "url": issuer.url, "client_id": "holdfast", "client_secret": "hunter2" });
    assert_eq!(sso(admin, "POST", "corp", first.clone()).await.code, 403);
    assert_eq!(sso(admin, "POST", "oidc", json!({ "policies": ["default"], "allow_any_account": true })).await.code, 403);
    assert_eq!(sso(admin, "DELETE", "oidc", Value::Null).await.code, 403);
    assert_eq!(sso(root, "POST", "userpass", first.clone()).await.code, 400);
    assert_eq!(sso(root, "DELETE", "oidc", Value::Null).await.code, 200);
    assert_eq!(sso(root, "GET", "oidc", Value::Null).await.code, 404);

    // Not even root's role grants `default`.
    let created = sso(root, "POST", "oidc", first).await;
    assert_eq!(created.code, 200, "{created:?}");
    assert!(!created.body.contains("hunter2"), "{created:?}");
    let mut expected = created.json();
    let defaults = ["enabled", "listed", "scopes", "mfa_claims", "ttl_ms"].map(|name| expected[name].clone());
    assert_eq!(json!(defaults), json!([true, true, ["profile", "email"], ["amr=mfa"], 28_800_000]));
    let colleague = log_in(&anonymous, issuer).await;
    assert_eq!(colleague.expect_error("GET", "secret/data/default/db", Value::Null).await, 403);

    expected["mfa_claims"] = json!([]);
    assert_eq!(sso(admin, "POST", "oidc", json!({ "client_secret": "hunter3", "mfa_claims": [] })).await.json(), expected);
    colleague.expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unauthenticated_client_sees_only_auth_methods_with_unauth_listing_visibility() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let anonymous = Client { cluster: &cluster, token: String::new() };
    let path = "sys/internal/ui/mounts";
    root.expect_ok("POST", "sys/auth/hidden", json!({ "type": "ldap" }), &[]).await;
    assert_eq!(anonymous.expect_ok("GET", path, Value::Null, &[]).await["data"], json!({ "auth": {}, "secret": {} }));

    let mount = json!({ "type": "oidc", "description": "Okta", "config": { "listing_visibility": "unauth" } });
    assert_eq!(root.expect_ok("POST", "sys/auth/corp", mount, &[]).await, Value::Null, "there is no warning");
    let listed = json!({ "auth": { "corp/": { "type": "oidc", "description": "Okta", "options": null } }, "secret": {} });
    assert_eq!(anonymous.expect_ok("GET", path, Value::Null, &[]).await["data"], listed);
    for other in ["sys/internal/ui/mounts/secret", "production/sys/internal/ui/mounts", "unknown/sys/internal/ui/mounts"] {
        assert_eq!(anonymous.expect_error("GET", other, Value::Null).await, 403, "{other}");
    }
    root.expect_ok("POST", "sys/auth/corp/tune", json!({ "listing_visibility": "hidden" }), &[]).await;
    assert_eq!(anonymous.expect_ok("GET", path, Value::Null, &[]).await["data"]["auth"], json!({}));
}
