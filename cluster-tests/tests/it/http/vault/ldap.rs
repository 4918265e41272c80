//! People whom a directory (LDAP) knows, with a real OpenLDAP.

use super::*;
use crate::slapd::{FINDER, PASSWORD, Slapd};
use proto::v1;

/// What a client says of a directory.
fn settings(server: &Slapd) -> Value {
    json!({
        "url": format!("ldap://127.0.0.1:{}", server.port),
        "binddn": FINDER[0],
        "bindpass": FINDER[1],
        "userdn": "ou=people,dc=example,dc=org",
        "userattr": "uid",
        "groupdn": "ou=groups,dc=example,dc=org",
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn people_log_in_with_the_password_that_their_directory_knows() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let stranger = Client { cluster: &cluster, token: String::new() };
    root.gets("POST", "secret/data/app/db", json!({ "data": { "password": "one" } }), &[]).await;
    let text = "path \"secret/data/app/*\" { capabilities = [\"read\"] }";
    root.gets("PUT", "sys/policies/acl/ops", json!({ "policy": text }), &[]).await;
    let own = json!({ "password": PASSWORD });
    let nothing = Value::Null;
    root.gets("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    assert_eq!(stranger.is_refused("POST", "auth/corp/login/ana", own.clone()).await, 400, "nobody has said where it is");
    root.gets("POST", "auth/corp/config", settings(&server), &[]).await;
    let shown = root.gets("GET", "auth/corp/config", nothing.clone(), &[]).await["data"].clone();
    assert!(shown["userattr"] == "uid" && !shown.to_string().contains(FINDER[1]), "{shown}");
    root.gets("POST", "auth/corp/groups/ops", json!({ "policies": "ops" }), &[]).await;

    let login =
        async |name: &str| stranger.gets("POST", &format!("auth/corp/login/{name}"), own.clone(), &[]).await["auth"].clone();
    let made = login("Ana").await;
    let told = (&made["policies"], &made["metadata"]);
    assert_eq!(told, (&json!(["default", "ops"]), &json!({ "username": "ana" })), "{made}");
    let ana = Client { cluster: &cluster, token: made["client_token"].as_str().unwrap().to_owned() };
    ana.gets("GET", "secret/data/app/db", nothing.clone(), &[]).await;
    let known = ana.gets("GET", "auth/token/lookup-self", nothing.clone(), &[]).await["data"].clone();
    assert_eq!((&known["path"], &known["entity_id"]), (&json!("auth/corp/login/ana"), &made["entity_id"]));
    // slapd accepts an empty password as an anonymous login. Without escapes, names such as `an*` would be filters that find somebody.
    for (name, password) in
        [("ana", ""), ("ana", "wrong"), ("nobody", PASSWORD), ("*", PASSWORD), ("an*", PASSWORD), ("ana)(uid=*", PASSWORD)]
    {
        let path = format!("auth/corp/login/{name}");
        assert_eq!(stranger.is_refused("POST", &path, json!({ "password": password })).await, 400, "{name} with {password:?}");
    }

    assert_eq!(login("leo").await["policies"], json!(["default"]));
    let told = stranger.gets("POST", "auth/corp/login/leo", own.clone(), &[]).await["warnings"].to_string();
    assert!(told.contains("no LDAP groups found"), "{told}");
    root.gets("POST", "auth/corp/users/leo", json!({ "groups": "ops" }), &[]).await;
    assert_eq!(login("leo").await["policies"], json!(["default", "ops"]));
    // Both the directory's groups and those of the mount match group aliases.
    let mount = root.gets("GET", "sys/auth", nothing.clone(), &[]).await["corp/"]["accessor"].clone();
    let group = root.gets("POST", "identity/group", json!({ "type": "external", "policies": "ops" }), &[]).await;
    let alias = json!({ "name": "ops", "mount_accessor": mount, "canonical_id": group["data"]["id"] });
    root.gets("POST", "identity/group-alias", alias, &[]).await;
    for name in ["ana", "leo"] {
        assert_eq!(login(name).await["identity_policies"], json!(["ops"]), "{name}");
    }
    root.gets("DELETE", &format!("identity/group/id/{}", group["data"]["id"].as_str().unwrap()), nothing.clone(), &[]).await;
    root.gets("DELETE", "auth/corp/groups/ops", nothing.clone(), &[]).await;
    for name in ["ana", "leo"] {
        assert_eq!(login(name).await["policies"], json!(["default"]), "{name}");
    }

    // Settings stay that a request does not name.
    let other = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap().cert.pem();
    root.gets("POST", "auth/corp/config", json!({ "starttls": true, "certificate": other }), &[]).await;
    assert_eq!(stranger.is_refused("POST", "auth/corp/login/ana", own.clone()).await, 503, "anybody could be this server");
    root.gets("POST", "auth/corp/config", json!({ "certificate": server.authority }), &[]).await;
    login("ana").await;

    let asked = v1::GetRequest { environment: "vault".into(), path: "~directories/corp".into(), version: 1 };
    let client = cluster.client(None).await;
    client.secrets().get(asked.clone()).await.unwrap();
    root.gets("DELETE", "sys/auth/corp", nothing.clone(), &[]).await;
    assert!(client.secrets().get(asked).await.is_err(), "the password of who looks for people is destroyed");
    stranger.is_refused("POST", "auth/corp/login/ana", own).await;
    // The next mount there has none.
    root.gets("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    root.gets("POST", "auth/corp/config", json!({ "bindpass": "" }), &[]).await;
    root.gets("DELETE", "sys/auth/corp", nothing, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_is_about_somebody_of_a_directory_in_whatever_case_it_is_written() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let stranger = Client { cluster: &cluster, token: String::new() };
    root.gets("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    // Without `binddn`, an alias is the distinguished name of a person, as in Vault.
    let mut said = settings(&server);
    said.as_object_mut().unwrap().retain(|name, _| !name.starts_with("bind"));
    root.gets("POST", "auth/corp/config", said, &[]).await;
    let text = "path \"secret/data/app/*\" { capabilities = [\"read\"] }";
    root.gets("PUT", "sys/policies/acl/ops", json!({ "policy": text }), &[]).await;
    let ana = root.gets("POST", "identity/entity", json!({ "name": "ana", "policies": "ops" }), &[]).await["data"]["id"].clone();
    let mount = root.gets("GET", "sys/auth", Value::Null, &[]).await["corp/"]["accessor"].clone();
    let alias = json!({ "name": "UID=Ana,ou=People,dc=example,dc=org", "canonical_id": ana, "mount_accessor": mount });
    root.gets("POST", "identity/entity-alias", alias, &[]).await;
    let made = stranger.gets("POST", "auth/corp/login/ana", json!({ "password": PASSWORD }), &[]).await["auth"].clone();
    assert_eq!((&made["entity_id"], &made["identity_policies"]), (&ana, &json!(["ops"])), "{made}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_refused_for_people_of_a_directory_comes_into_force_by_no_later_change_of_root() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let grpc = cluster.client(None).await;
    let all = "capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"]";
    root.put_native_policy("ops").await;
    for (name, path) in [("logins", "auth/*"), ("staff", "secret/data/staff/*")] {
        let text = json!({ "policy": format!("path {path:?} {{ {all} }}") });
        root.gets("PUT", &format!("sys/policies/acl/{name}"), text, &[]).await;
    }
    root.gets("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    root.gets("POST", "auth/corp/config", json!({ "url": "ldap://127.0.0.1" }), &[]).await;
    root.gets("POST", "auth/corp/users/leo", json!({ "groups": "dev" }), &[]).await;

    // Eve looks after logins, and may not give the policy `ops`. What she asks for is refused, and kept.
    let made = json!({ "policies": ["logins", "default"], "ttl": "1h" });
    let made = root.gets("POST", "auth/token/create", made, &[]).await;
    let eve = Client { cluster: &cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
    let own = json!({ "policies": "ops", "groups": "dev" });
    assert_eq!(eve.is_refused("POST", "auth/corp/users/eve", own).await, 403);
    // Settings are not kept, because logins would use them at once.
    let other = json!({ "token_policies": "ops", "url": "ldap://127.0.0.2", "bindpass": "hers" });
    assert_eq!(eve.is_refused("POST", "auth/corp/config", other).await, 403);
    assert_eq!(root.gets("GET", "auth/corp/config", Value::Null, &[]).await["data"]["url"], "ldap://127.0.0.1");
    let password = v1::GetRequest { environment: "vault".into(), path: "~directories/corp".into(), version: 0 };
    assert_eq!(grpc.secrets().get(password).await.unwrap_err().code, tonic::Code::NotFound);
    // What she may give is in force, and she guesses a group that others make later.
    eve.gets("POST", "auth/corp/users/max", json!({ "policies": "default", "groups": "dev" }), &[]).await;

    root.gets("POST", "auth/corp/config", json!({ "userdn": "ou=people,dc=example,dc=org" }), &[]).await;
    let told = root.gets("POST", "auth/corp/groups/dev", json!({ "policies": "staff" }), &[]).await["warnings"].to_string();
    assert!(told.contains("eve") && told.contains("max") && !told.contains("leo"), "{told}");
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let given = issuers.into_iter().map(|issuer| (issuer.name, issuer.grants.unwrap().policies.join(","))).collect::<Vec<_>>();
    let given = given.iter().map(|(name, policies)| (name.as_str(), policies.as_str())).collect::<Vec<_>>();
    let wanted =
        [("corp.groups.dev", "staff"), ("corp.people", "default"), ("corp.users.leo", "staff"), ("corp.users.max", "default")];
    assert_eq!(given, wanted);
    root.gets("DELETE", "sys/auth/corp", Value::Null, &[]).await;
    assert!(grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers.is_empty());
}

#[cfg(debug_assertions)]
#[tokio::test(flavor = "multi_thread")]
async fn nobody_says_where_a_directory_is_while_a_node_of_an_earlier_release_would_show_its_password() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set_variable("HOLDFAST_FEATURE_LEVEL", Some("5"));
    cluster.start_all();
    cluster.ready().await;
    let root = Client { cluster: &cluster, token: cluster.root_token().expose().to_owned() };
    root.gets("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    for (path, said) in [("config", json!({ "bindpass": "hunter2" })), ("groups/ops", json!({ "policies": "ops" }))] {
        let refused = root.ask("POST", &format!("auth/corp/{path}"), said, &[]).await;
        assert!(refused.code == 400 && refused.body.contains("once every node of the cluster runs this release"), "{refused:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_says_nothing_of_the_people_of_a_mount_with_the_same_names() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let stranger = Client { cluster: &cluster, token: String::new() };
    root.gets("POST", "sys/auth/team/ldap", json!({ "type": "ldap" }), &[]).await;
    root.gets("POST", "auth/team/ldap/config", settings(&server), &[]).await;
    // No client of Vault can enable this path, so its entries are written as secrets.
    let inside = ["--header", "x-vault-namespace: vault"];
    let said = json!({ "data": { "text": settings(&server).to_string() } });
    root.gets("POST", "secret/data/logins-elsewhere/team.ldap", said, &inside).await;
    root.gets("POST", "secret/data/~directories/team.ldap", json!({ "data": { "password": FINDER[1] } }), &inside).await;
    root.gets("POST", "secret/data/logins/team.ldap", json!({ "data": { "text": "" } }), &inside).await;
    root.gets("POST", "secret/metadata/logins/team.ldap", json!({ "custom_metadata": { "type": "ldap" } }), &inside).await;

    let own = json!({ "password": PASSWORD });
    stranger.gets("POST", "auth/team/ldap/login/ana", own.clone(), &[]).await;
    assert_eq!(stranger.is_refused("POST", "auth/team.ldap/login/ana", own).await, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ldap_token_that_cannot_be_extended_says_so() {
    let Some(server) = Slapd::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let mut config = settings(&server);
    config["token_ttl"] = json!("1h");
    root.gets("POST", "sys/auth/corp", json!({ "type": "ldap" }), &[]).await;
    root.gets("POST", "auth/corp/config", config, &[]).await;
    let mut ana = Client { cluster: &cluster, token: String::new() };
    let login = ana.gets("POST", "auth/corp/login/ana", json!({ "password": PASSWORD }), &[]).await;
    assert_eq!(login["auth"]["renewable"], false);
    ana.token = login["auth"]["client_token"].as_str().unwrap().into();
    let renewed = ana.gets("POST", "auth/token/renew-self", json!({}), &[]).await;
    assert!(renewed["warnings"].to_string().contains("log in again"), "{renewed}");

    root.gets("POST", "auth/corp/config", json!({ "token_max_ttl": "1h" }), &[]).await;
    ana.token.clear();
    let login = ana.gets("POST", "auth/corp/login/ana", json!({ "password": PASSWORD }), &[]).await;
    assert_eq!(login["auth"]["renewable"], true, "at its maximum TTL, as in Vault");
}
