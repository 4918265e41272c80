//! The LDAP auth method, tested against a real OpenLDAP server.

use super::*;
use crate::slapd::{PASSWORD, SEARCH_ACCOUNT, Slapd};
use proto::v1;

/// The auth method's configuration for this server.
fn settings(server: &Slapd) -> Value {
    json!({
        "url": format!("ldap://127.0.0.1:{}", server.port),
        "binddn": SEARCH_ACCOUNT[0],
        "bindpass": SEARCH_ACCOUNT[1],
        "userdn": "ou=people,dc=example,dc=org",
        "userattr": "uid",
        "groupdn": "ou=groups,dc=example,dc=org",
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn users_log_in_with_their_ldap_password() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "secret/data/app/db", json!({ "data": { "password": "one" } }), &[]).await;
    let text = "path \"secret/data/app/*\" { capabilities = [\"read\"] }";
    root.expect_ok("PUT", "sys/policies/acl/ops", json!({ "policy": text }), &[]).await;
    let credentials = json!({ "password": PASSWORD });
    let nothing = Value::Null;
    root.expect_ok("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    assert_eq!(
        anonymous.expect_error("POST", "auth/corp/login/ana", credentials.clone()).await,
        400,
        "the mount is not configured yet"
    );
    root.expect_ok("POST", "auth/corp/config", settings(&server), &[]).await;
    let read_back = root.expect_ok("GET", "auth/corp/config", nothing.clone(), &[]).await["data"].clone();
    assert!(read_back["userattr"] == "uid" && !read_back.to_string().contains(SEARCH_ACCOUNT[1]), "{read_back}");
    root.expect_ok("POST", "auth/corp/groups/ops", json!({ "policies": "ops" }), &[]).await;

    let login = async |name: &str| {
        anonymous.expect_ok("POST", &format!("auth/corp/login/{name}"), credentials.clone(), &[]).await["auth"].clone()
    };
    let auth = login("Ana").await;
    let actual = (&auth["policies"], &auth["metadata"]);
    assert_eq!(actual, (&json!(["default", "ops"]), &json!({ "username": "ana" })), "{auth}");
    let ana = Client { cluster: &cluster, token: auth["client_token"].as_str().unwrap().to_owned() };
    ana.expect_ok("GET", "secret/data/app/db", nothing.clone(), &[]).await;
    let lookup = ana.expect_ok("GET", "auth/token/lookup-self", nothing.clone(), &[]).await["data"].clone();
    assert_eq!((&lookup["path"], &lookup["entity_id"]), (&json!("auth/corp/login/ana"), &auth["entity_id"]));
    // slapd accepts an empty password as an anonymous bind. Without escaping, names such as `an*` would be filters that match a
    // user.
    for (name, password) in
        [("ana", ""), ("ana", "wrong"), ("nobody", PASSWORD), ("*", PASSWORD), ("an*", PASSWORD), ("ana)(uid=*", PASSWORD)]
    {
        let path = format!("auth/corp/login/{name}");
        assert_eq!(anonymous.expect_error("POST", &path, json!({ "password": password })).await, 400, "{name} with {password:?}");
    }

    assert_eq!(login("leo").await["policies"], json!(["default"]));
    let warnings = anonymous.expect_ok("POST", "auth/corp/login/leo", credentials.clone(), &[]).await["warnings"].to_string();
    assert!(warnings.contains("no LDAP groups found"), "{warnings}");
    root.expect_ok("POST", "auth/corp/users/leo", json!({ "groups": "ops" }), &[]).await;
    assert_eq!(login("leo").await["policies"], json!(["default", "ops"]));
    // Both the directory's groups and those of the mount match group aliases.
    let mount = root.expect_ok("GET", "sys/auth", nothing.clone(), &[]).await["corp/"]["accessor"].clone();
    let group = root.expect_ok("POST", "identity/group", json!({ "type": "external", "policies": "ops" }), &[]).await;
    let alias = json!({ "name": "ops", "mount_accessor": mount, "canonical_id": group["data"]["id"] });
    root.expect_ok("POST", "identity/group-alias", alias, &[]).await;
    for name in ["ana", "leo"] {
        assert_eq!(login(name).await["identity_policies"], json!(["ops"]), "{name}");
    }
    root.expect_ok("DELETE", &format!("identity/group/id/{}", group["data"]["id"].as_str().unwrap()), nothing.clone(), &[]).await;
    root.expect_ok("DELETE", "auth/corp/groups/ops", nothing.clone(), &[]).await;
    for name in ["ana", "leo"] {
        assert_eq!(login(name).await["policies"], json!(["default"]), "{name}");
    }

    // An update keeps the settings that it omits.
    let wrong_ca = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap().cert.pem();
    root.expect_ok("POST", "auth/corp/config", json!({ "starttls": true, "certificate": wrong_ca }), &[]).await;
    assert_eq!(
        anonymous.expect_error("POST", "auth/corp/login/ana", credentials.clone()).await,
        503,
        "the server's certificate is not trusted"
    );
    root.expect_ok("POST", "auth/corp/config", json!({ "certificate": server.ca_pem }), &[]).await;
    login("ana").await;

    let bind_password = v1::GetRequest { environment: "vault".into(), path: "~directories/corp".into(), version: 1 };
    let client = cluster.client(None).await;
    client.secrets().get(bind_password.clone()).await.unwrap();
    root.expect_ok("DELETE", "sys/auth/corp", nothing.clone(), &[]).await;
    assert!(client.secrets().get(bind_password).await.is_err(), "the bind password is destroyed");
    anonymous.expect_error("POST", "auth/corp/login/ana", credentials).await;
    // A new mount at the same path has no bind password.
    root.expect_ok("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    root.expect_ok("POST", "auth/corp/config", json!({ "bindpass": "" }), &[]).await;
    root.expect_ok("DELETE", "sys/auth/corp", nothing, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ldap_alias_matches_case_insensitively() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    // Without `binddn`, an alias is the user's distinguished name, as in Vault.
    let mut config = settings(&server);
    config.as_object_mut().unwrap().retain(|name, _| !name.starts_with("bind"));
    root.expect_ok("POST", "auth/corp/config", config, &[]).await;
    let text = "path \"secret/data/app/*\" { capabilities = [\"read\"] }";
    root.expect_ok("PUT", "sys/policies/acl/ops", json!({ "policy": text }), &[]).await;
    let ana =
        root.expect_ok("POST", "identity/entity", json!({ "name": "ana", "policies": "ops" }), &[]).await["data"]["id"].clone();
    let mount = root.expect_ok("GET", "sys/auth", Value::Null, &[]).await["corp/"]["accessor"].clone();
    let alias = json!({ "name": "UID=Ana,ou=People,dc=example,dc=org", "canonical_id": ana, "mount_accessor": mount });
    root.expect_ok("POST", "identity/entity-alias", alias, &[]).await;
    let auth = anonymous.expect_ok("POST", "auth/corp/login/ana", json!({ "password": PASSWORD }), &[]).await["auth"].clone();
    assert_eq!((&auth["entity_id"], &auth["identity_policies"]), (&ana, &json!(["ops"])), "{auth}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denied_ldap_change_is_not_activated_by_a_later_change_by_root() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let grpc = cluster.client(None).await;
    let all = "capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"]";
    root.put_native_policy("ops").await;
    for (name, path) in [("logins", "auth/*"), ("staff", "secret/data/staff/*")] {
        let text = json!({ "policy": format!("path {path:?} {{ {all} }}") });
        root.expect_ok("PUT", &format!("sys/policies/acl/{name}"), text, &[]).await;
    }
    root.expect_ok("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    root.expect_ok("POST", "auth/corp/config", json!({ "url": "ldap://127.0.0.1" }), &[]).await;
    root.expect_ok("POST", "auth/corp/users/leo", json!({ "groups": "dev" }), &[]).await;

    // Eve administers auth methods, but may not grant the policy `ops`. Her request is denied, although its entry stays stored.
    let request = json!({ "policies": ["logins", "default"], "ttl": "1h" });
    let created = root.expect_ok("POST", "auth/token/create", request, &[]).await;
    let eve = Client { cluster: &cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
    let user = json!({ "policies": "ops", "groups": "dev" });
    assert_eq!(eve.expect_error("POST", "auth/corp/users/eve", user).await, 403);
    // A denied configuration is not stored, because logins would use it immediately.
    let config = json!({ "token_policies": "ops", "url": "ldap://127.0.0.2", "bindpass": "hers" });
    assert_eq!(eve.expect_error("POST", "auth/corp/config", config).await, 403);
    assert_eq!(root.expect_ok("GET", "auth/corp/config", Value::Null, &[]).await["data"]["url"], "ldap://127.0.0.1");
    let password = v1::GetRequest { environment: "vault".into(), path: "~directories/corp".into(), version: 0 };
    assert_eq!(grpc.secrets().get(password).await.unwrap_err().code, tonic::Code::NotFound);
    // A policy that she may grant takes effect. She also names a group that root only creates later.
    eve.expect_ok("POST", "auth/corp/users/max", json!({ "policies": "default", "groups": "dev" }), &[]).await;

    root.expect_ok("POST", "auth/corp/config", json!({ "userdn": "ou=people,dc=example,dc=org" }), &[]).await;
    let warnings =
        root.expect_ok("POST", "auth/corp/groups/dev", json!({ "policies": "staff" }), &[]).await["warnings"].to_string();
    assert!(warnings.contains("eve") && warnings.contains("max") && !warnings.contains("leo"), "{warnings}");
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let granted = issuers.into_iter().map(|issuer| (issuer.name, issuer.grants.unwrap().policies.join(","))).collect::<Vec<_>>();
    let granted = granted.iter().map(|(name, policies)| (name.as_str(), policies.as_str())).collect::<Vec<_>>();
    let expected =
        [("corp.groups.dev", "staff"), ("corp.people", "default"), ("corp.users.leo", "staff"), ("corp.users.max", "default")];
    assert_eq!(granted, expected);
    root.expect_ok("DELETE", "sys/auth/corp", Value::Null, &[]).await;
    assert!(grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ldap_mount_cannot_authenticate_the_users_of_a_mount_with_a_colliding_name() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "sys/auth/team/ldap", json!({ "type": "ldap" }), &[]).await;
    root.expect_ok("POST", "auth/team/ldap/config", settings(&server), &[]).await;
    // No Vault client can enable this path, so the test writes its entries directly as secrets.
    let inside = ["--header", "x-vault-namespace: vault"];
    let entry = json!({ "data": { "text": settings(&server).to_string() } });
    root.expect_ok("POST", "secret/data/logins-elsewhere/team.ldap", entry, &inside).await;
    root.expect_ok("POST", "secret/data/~directories/team.ldap", json!({ "data": { "password": SEARCH_ACCOUNT[1] } }), &inside)
        .await;
    root.expect_ok("POST", "secret/data/logins/team.ldap", json!({ "data": { "text": "" } }), &inside).await;
    root.expect_ok("POST", "secret/metadata/logins/team.ldap", json!({ "custom_metadata": { "type": "ldap" } }), &inside).await;

    let credentials = json!({ "password": PASSWORD });
    anonymous.expect_ok("POST", "auth/team/ldap/login/ana", credentials.clone(), &[]).await;
    assert_eq!(anonymous.expect_error("POST", "auth/team.ldap/login/ana", credentials).await, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ldap_token_reports_that_it_cannot_be_extended() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let mut config = settings(&server);
    config["token_ttl"] = json!("1h");
    root.expect_ok("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    root.expect_ok("POST", "auth/corp/config", config, &[]).await;
    let mut ana = Client { cluster: &cluster, token: String::new() };
    let login = ana.expect_ok("POST", "auth/corp/login/ana", json!({ "password": PASSWORD }), &[]).await;
    assert_eq!(login["auth"]["renewable"], false);
    ana.token = login["auth"]["client_token"].as_str().unwrap().into();
    let renewed = ana.expect_ok("POST", "auth/token/renew-self", json!({}), &[]).await;
    assert!(renewed["warnings"].to_string().contains("log in again"), "{renewed}");

    root.expect_ok("POST", "auth/corp/config", json!({ "token_max_ttl": "1h" }), &[]).await;
    ana.token.clear();
    let login = ana.expect_ok("POST", "auth/corp/login/ana", json!({ "password": PASSWORD }), &[]).await;
    assert_eq!(login["auth"]["renewable"], true, "at its maximum TTL, as in Vault");
}
