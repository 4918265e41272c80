//! Entities and groups through the command line, REST and the Vault API, with an identity provider that reports groups.

use super::oidc::{Issuer, part};
use super::*;
use crate::command_line::Desk;
use proto::v1;

/// Runs a command line whose arguments have no spaces, and returns its JSON.
fn holdfast(desk: &Desk, line: &str) -> Value {
    let arguments: Vec<&str> = line.split(' ').chain(["-o", "json"]).collect();
    serde_json::from_str(&desk.says(&arguments)).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_are_managed_through_every_api_and_follow_the_identity_provider() {
    let desk = Desk::start(1).await;
    let issuer = Issuer::start().await;
    let root = Client { cluster: &desk.cluster, token: desk.cluster.root_token().expose().to_owned() };
    for name in ["deploy", "reader"] {
        let text = format!("path \"secret/data/{name}/*\" {{ capabilities = [\"read\"] }}");
        root.gets("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    }
    native_logins(&desk, &issuer).await;
    logins_at_a_mount(&desk, &root, &issuer).await;
    entities_and_internal_groups(&desk, &root).await;
    namespaces(&root).await;
}

async fn native_logins(desk: &Desk, issuer: &Issuer) {
    let url = &issuer.url;
    let trust = format!("--url {url} --jwks-url {url}/keys --audience holdfast --any-subject --policy reader");
    assert_eq!(holdfast(desk, &format!("issuer put idp {trust} --groups-claim /realm/groups"))["groups_claim"], "/realm/groups");
    holdfast(desk, "group put platform --policy deploy --alias Platform --issuer idp");
    let client = desk.cluster.client(None).await;
    let policies_with = async |groups: Value| {
        *issuer.claims.lock().unwrap() = json!({ "sub": "ana", "realm": { "groups": groups } });
        let login = client.login().jwt(v1::LoginJwtRequest { issuer: "idp".into(), jwt: issuer.signed() }).await.ok()?;
        let lookup = v1::LookupTokenRequest { accessor: login.details.unwrap().accessor };
        Some(client.tokens().lookup(lookup).await.unwrap().identity_policies)
    };
    assert_eq!(policies_with(json!(["platform", "other"])).await.unwrap(), ["deploy"]);
    assert_eq!(policies_with(Value::Null).await, None, "a token without the claim is rejected");
    assert_eq!(holdfast(desk, "group get platform")["member_count"], 1);
    assert!(policies_with(json!([])).await.unwrap().is_empty());
    assert_eq!(desk.says(&["audit", "query", "--operation", "group.sync"]).matches("group.sync").count(), 2);
}

async fn logins_at_a_mount(desk: &Desk, root: &Client<'_>, issuer: &Issuer) {
    let anonymous = Client { cluster: root.cluster, token: String::new() };
    let callback = "http://localhost:8250/oidc/callback";
    root.gets("POST", "sys/auth/sso", json!({ "type": "oidc" }), &[]).await;
    let config = json!({ "oidc_discovery_url": issuer.url, "oidc_client_id": "holdfast", "oidc_client_secret": "hunter2" });
    root.gets("POST", "auth/sso/config", config, &[]).await;
    for (name, kind) in [("people", "oidc"), ("scripts", "jwt")] {
        let mut role = json!({ "role_type": kind, "user_claim": "email", "groups_claim": "groups" });
        role["allowed_redirect_uris"] = callback.into();
        role["bound_audiences"] = "holdfast".into();
        root.gets("POST", &format!("auth/sso/role/{name}"), role, &[]).await;
    }
    let ops = holdfast(desk, "group put ops --policy reader --alias ops --mount sso");
    let url = anonymous.gets("POST", "auth/sso/oidc/auth_url", json!({ "role": "people", "redirect_uri": callback }), &[]).await;
    let url = url["data"]["auth_url"].as_str().unwrap();
    let claims = json!({ "sub": "7", "email": "ana@example.org", "groups": ["ops", "platform"], "nonce": part(url, "nonce") });
    *issuer.claims.lock().unwrap() = claims;
    let path = format!("auth/sso/oidc/callback?state={}&code=abc", part(url, "state"));
    let login = anonymous.gets("GET", &path, Value::Null, &[]).await["auth"].clone();
    assert_eq!(login["identity_policies"], json!(["reader"]), "`platform` is a group of another provider: {login}");
    let entity =
        root.gets("GET", &format!("identity/entity/id/{}", login["entity_id"].as_str().unwrap()), Value::Null, &[]).await;
    assert_eq!(
        (&entity["data"]["aliases"][0]["name"], &entity["data"]["group_ids"]),
        (&json!("ana@example.org"), &json!([ops["id"]]))
    );

    // A login with another role of the mount, and through the native API, also updates the first token.
    *issuer.claims.lock().unwrap() = json!({ "sub": "7", "email": "ana@example.org", "groups": "dev" });
    let request = v1::LoginJwtRequest { issuer: "sso.scripts".into(), jwt: issuer.signed() };
    desk.cluster.client(None).await.login().jwt(request).await.unwrap();
    let own = root.gets("POST", "auth/token/lookup", json!({ "token": login["client_token"] }), &[]).await["data"].clone();
    assert!(own["identity_policies"].is_null() && own["entity_id"] == login["entity_id"], "{own}");
}

async fn entities_and_internal_groups(desk: &Desk, root: &Client<'_>) {
    let password = json!({ "password": "correct horse battery" });
    root.gets("POST", "auth/userpass/users/bob", password.clone(), &[]).await;
    for line in
        ["entity put bob", "entity put temp", "entity link temp bob", "entity merge bob temp", "group put team --policy deploy"]
    {
        holdfast(desk, line);
    }
    assert_eq!(holdfast(desk, "group add team bob")["members"], json!(["bob"]));
    let login = root.gets("POST", "auth/userpass/login/bob", password, &[]).await["auth"].clone();
    assert_eq!((&login["entity_id"], &login["identity_policies"]), (&holdfast(desk, "entity get bob")["id"], &json!(["deploy"])));
    holdfast(desk, "entity disable bob");
    assert_eq!(holdfast(desk, "entity put bob --meta team=a")["disabled"], true, "only `enable` enables");
    assert_eq!(holdfast(desk, "group remove team BOB")["members"], json!([]));
    assert_eq!(holdfast(desk, "entity unlink bob bob")["aliases"], json!([]));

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
    holdfast(desk, "group delete team");
    holdfast(desk, "entity delete bob");
    assert_eq!(rest("GET", "entities/bob", "").await.code, 404);
}

async fn namespaces(root: &Client<'_>) {
    root.gets("POST", "sys/namespaces/shop", json!({}), &[]).await;
    let outside = root.gets("POST", "identity/entity", json!({ "name": "eve" }), &[]).await["data"]["id"].clone();
    let inside =
        root.gets("POST", "shop/identity/entity", json!({ "name": "eve", "policies": "app" }), &[]).await["data"].clone();
    let by_id = |id: &Value| format!("identity/entity/id/{}", id.as_str().unwrap());
    for (namespace, name, policy) in [("shop/", "eve", "app"), ("", "shop/eve", "shop/app")] {
        let shown = root.gets("GET", &format!("{namespace}{}", by_id(&inside["id"])), Value::Null, &[]).await["data"].clone();
        assert_eq!((&shown["name"], &shown["policies"]), (&json!(name), &json!([policy])));
    }
    assert_eq!(root.gets("LIST", "shop/identity/entity/name", Value::Null, &[]).await["data"]["keys"], json!(["eve"]));
    assert_eq!(root.is_refused("GET", &format!("shop/{}", by_id(&outside)), Value::Null).await, 404);
    let mount = root.gets("GET", "sys/auth", Value::Null, &[]).await["userpass/"]["accessor"].clone();
    for (path, body) in [
        (by_id(&outside), json!({ "disabled": true })),
        ("identity/group".to_owned(), json!({ "member_entity_ids": [outside] })),
        ("identity/entity/merge".to_owned(), json!({ "to_entity_id": inside["id"], "from_entity_ids": [outside] })),
        ("identity/entity-alias".to_owned(), json!({ "name": "bob", "canonical_id": inside["id"], "mount_accessor": mount })),
    ] {
        assert_eq!(root.is_refused("POST", &format!("shop/{path}"), body).await, 400, "{path} reaches outside the namespace");
    }
    root.gets("DELETE", "sys/namespaces/shop", Value::Null, &[]).await;
    assert_eq!(root.is_refused("GET", &by_id(&inside["id"]), Value::Null).await, 404);
}
