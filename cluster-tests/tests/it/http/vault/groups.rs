//! Entities and groups through the command line, REST and the Vault API, with an identity provider that reports groups.

use super::oidc::{Issuer, parameter};
use super::*;
use crate::command_line::CliFixture;
use proto::v1;

/// Runs a command line whose arguments have no spaces, and returns its JSON.
fn holdfast(cli: &CliFixture, line: &str) -> Value {
    let arguments: Vec<&str> = line.split(' ').chain(["-o", "json"]).collect();
    serde_json::from_str(&cli.stdout_of(&arguments)).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_are_managed_through_every_api_and_follow_the_identity_provider() {
    let cli = CliFixture::start(1).await;
    let issuer = Issuer::start().await;
    let root = Client { cluster: &cli.cluster, token: cli.cluster.root_token().expose().to_owned() };
    for name in ["deploy", "reader"] {
        let text = format!("path \"secret/data/{name}/*\" {{ capabilities = [\"read\"] }}");
        root.expect_ok("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    }
    native_logins(&cli, &issuer).await;
    logins_at_a_mount(&cli, &root, &issuer).await;
    entities_and_internal_groups(&cli, &root).await;
    namespaces(&root).await;
}

async fn native_logins(cli: &CliFixture, issuer: &Issuer) {
    let url = &issuer.url;
    let issuer_flags = format!("--url {url} --jwks-url {url}/keys --audience holdfast --any-subject --policy reader");
    assert_eq!(
        holdfast(cli, &format!("issuer put idp {issuer_flags} --groups-claim /realm/groups"))["groups_claim"],
        "/realm/groups"
    );
    holdfast(cli, "group put platform --policy deploy --alias Platform --issuer idp");
    let client = cli.cluster.client(None).await;
    let policies_with = async |groups: Value| {
        *issuer.claims.lock().unwrap() = json!({ "sub": "ana", "realm": { "groups": groups } });
        let login = client.login().jwt(v1::LoginJwtRequest { issuer: "idp".into(), jwt: issuer.signed() }).await.ok()?;
        let lookup = v1::LookupTokenRequest { accessor: login.details.unwrap().accessor };
        Some(client.tokens().lookup(lookup).await.unwrap().identity_policies)
    };
    assert_eq!(policies_with(json!(["platform", "other"])).await.unwrap(), ["deploy"]);
    assert_eq!(policies_with(Value::Null).await, None, "a token without the claim is rejected");
    assert_eq!(holdfast(cli, "group get platform")["member_count"], 1);
    assert!(policies_with(json!([])).await.unwrap().is_empty());
    assert_eq!(cli.stdout_of(&["audit", "query", "--operation", "group.sync"]).matches("group.sync").count(), 2);
}

async fn logins_at_a_mount(cli: &CliFixture, root: &Client<'_>, issuer: &Issuer) {
    let anonymous = Client { cluster: root.cluster, token: String::new() };
    let callback = "http://localhost:8250/oidc/callback";
    root.expect_ok("POST", "sys/auth/sso", json!({ "type": "oidc" }), &[]).await;
    let config = json!({ "oidc_discovery_url": issuer.url, "oidc_client_id": "holdfast", "oidc_client_secret": "hunter2" });
    root.expect_ok("POST", "auth/sso/config", config, &[]).await;
    for (name, kind) in [("people", "oidc"), ("scripts", "jwt")] {
        let mut role = json!({ "role_type": kind, "user_claim": "email", "groups_claim": "groups" });
        role["allowed_redirect_uris"] = callback.into();
        role["bound_audiences"] = "holdfast".into();
        root.expect_ok("POST", &format!("auth/sso/role/{name}"), role, &[]).await;
    }
    let ops = holdfast(cli, "group put ops --policy reader --alias ops --mount sso");
    let url =
        anonymous.expect_ok("POST", "auth/sso/oidc/auth_url", json!({ "role": "people", "redirect_uri": callback }), &[]).await;
    let url = url["data"]["auth_url"].as_str().unwrap();
    let claims =
        json!({ "sub": "7", "email": "ana@example.org", "groups": ["ops", "platform"], "nonce": parameter(url, "nonce") });
    *issuer.claims.lock().unwrap() = claims;
    let path = format!("auth/sso/oidc/callback?state={}&code=abc", parameter(url, "state"));
    let login = anonymous.expect_ok("GET", &path, Value::Null, &[]).await["auth"].clone();
    assert_eq!(login["identity_policies"], json!(["reader"]), "`platform` is a group of another provider: {login}");
    let entity =
        root.expect_ok("GET", &format!("identity/entity/id/{}", login["entity_id"].as_str().unwrap()), Value::Null, &[]).await;
    assert_eq!(
        (&entity["data"]["aliases"][0]["name"], &entity["data"]["group_ids"]),
        (&json!("ana@example.org"), &json!([ops["id"]]))
    );

    // A login with another role of the mount, and through the native API, also updates the first token.
    *issuer.claims.lock().unwrap() = json!({ "sub": "7", "email": "ana@example.org", "groups": "dev" });
    let request = v1::LoginJwtRequest { issuer: "sso.scripts".into(), jwt: issuer.signed() };
    cli.cluster.client(None).await.login().jwt(request).await.unwrap();
    let lookup =
        root.expect_ok("POST", "auth/token/lookup", json!({ "token": login["client_token"] }), &[]).await["data"].clone();
    assert!(lookup["identity_policies"].is_null() && lookup["entity_id"] == login["entity_id"], "{lookup}");
}

async fn entities_and_internal_groups(cli: &CliFixture, root: &Client<'_>) {
    let password = json!({ "password": "correct horse battery" });
    root.expect_ok("POST", "auth/userpass/users/bob", password.clone(), &[]).await;
    for line in
        ["entity put bob", "entity put temp", "entity link temp bob", "entity merge bob temp", "group put team --policy deploy"]
    {
        holdfast(cli, line);
    }
    assert_eq!(holdfast(cli, "group add team bob")["members"], json!(["bob"]));
    let login = root.expect_ok("POST", "auth/userpass/login/bob", password, &[]).await["auth"].clone();
    assert_eq!((&login["entity_id"], &login["identity_policies"]), (&holdfast(cli, "entity get bob")["id"], &json!(["deploy"])));
    holdfast(cli, "entity disable bob");
    assert_eq!(holdfast(cli, "entity put bob --meta team=a")["disabled"], true, "only `enable` enables");
    assert_eq!(holdfast(cli, "group remove team BOB")["members"], json!([]));
    assert_eq!(holdfast(cli, "entity unlink bob bob")["aliases"], json!([]));

    let header = format!("authorization: Bearer {}", root.token);
    let rest = async |method: &str, path: &str, body: &str| {
        let arguments =
            ["--request", method, "--header", &header, "--header", "content-type: application/json", "--data-binary", "@-"];
        curl(root.cluster, 0, &format!("/api/v1/{path}"), &arguments, body.as_bytes()).await
    };
    let page = rest("GET", "groups?limit=2", "").await.json();
    assert_eq!((&page["groups"][0]["alias"]["mount"], &page["next_cursor"]), (&json!("sso"), &json!("platform")), "{page}");
    assert_eq!(rest("GET", "groups?cursor=platform", "").await.json()["groups"][0]["name"], "team");
    let stale = rest("PUT", "groups/team", r#"{"if_version": 1}"#).await;
    assert!(stale.code >= 400 && stale.json().to_string().contains("group/team is at v3, not v1"), "{stale:?}");
    holdfast(cli, "group delete team");
    holdfast(cli, "entity delete bob");
    assert_eq!(rest("GET", "entities/bob", "").await.code, 404);
}

async fn namespaces(root: &Client<'_>) {
    root.expect_ok("POST", "sys/namespaces/shop", json!({}), &[]).await;
    let outside = root.expect_ok("POST", "identity/entity", json!({ "name": "eve" }), &[]).await["data"]["id"].clone();
    let inside =
        root.expect_ok("POST", "shop/identity/entity", json!({ "name": "eve", "policies": "app" }), &[]).await["data"].clone();
    let by_id = |id: &Value| format!("identity/entity/id/{}", id.as_str().unwrap());
    for (namespace, name, policy) in [("shop/", "eve", "app"), ("", "shop/eve", "shop/app")] {
        let read_back =
            root.expect_ok("GET", &format!("{namespace}{}", by_id(&inside["id"])), Value::Null, &[]).await["data"].clone();
        assert_eq!((&read_back["name"], &read_back["policies"]), (&json!(name), &json!([policy])));
    }
    assert_eq!(root.expect_ok("LIST", "shop/identity/entity/name", Value::Null, &[]).await["data"]["keys"], json!(["eve"]));
    assert_eq!(root.expect_error("GET", &format!("shop/{}", by_id(&outside)), Value::Null).await, 404);
    let mount = root.expect_ok("GET", "sys/auth", Value::Null, &[]).await["userpass/"]["accessor"].clone();
    for (path, body) in [
        (by_id(&outside), json!({ "disabled": true })),
        ("identity/group".to_owned(), json!({ "member_entity_ids": [outside] })),
        ("identity/entity/merge".to_owned(), json!({ "to_entity_id": inside["id"], "from_entity_ids": [outside] })),
        ("identity/entity-alias".to_owned(), json!({ "name": "bob", "canonical_id": inside["id"], "mount_accessor": mount })),
    ] {
        assert_eq!(root.expect_error("POST", &format!("shop/{path}"), body).await, 400, "{path} reaches outside the namespace");
    }
    root.expect_ok("DELETE", "sys/namespaces/shop", Value::Null, &[]).await;
    assert_eq!(root.expect_error("GET", &by_id(&inside["id"]), Value::Null).await, 404);
}
