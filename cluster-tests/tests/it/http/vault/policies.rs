//! Vault policies for administrators, in namespaces, and through the native API. The domain's tests cover how policies are
//! evaluated.

use super::*;
use crate::command_line::CliFixture;

const ALL: &str = "create read update delete list sudo";
const PASSWORD: &str = "correct horse battery staple";

#[tokio::test(flavor = "multi_thread")]
async fn vault_policies_are_evaluated_on_the_request_path() {
    let cli = CliFixture::start(1).await;
    let root = Client::new(&cli.cluster, cli.cluster.root_token().expose());
    a_vault_administrator_cannot_take_over_native_administrators(&cli, &root).await;
    a_role_has_one_path(&root).await;
    the_endpoint_for_one_setting_changes_no_other_setting(&root).await;
    a_trailing_slash_makes_no_difference(&root).await;
    a_required_parameter_must_be_in_the_body(&root).await;
    a_lease_is_revoked_only_at_its_own_path(&root).await;
    a_token_without_default_does_not_pass_it_on(&root).await;
    a_token_role_allows_what_it_does_not_disallow(&root).await;
    a_periodic_token_needs_sudo(&root).await;
    a_namespace_has_its_own_administrator(&root).await;
    a_policy_can_be_read_and_written_back(&cli, &root).await;
    a_simulation_predicts_what_writing_back_does(&cli, &root).await;
}

/// Writes a policy in a namespace (`team/`, or empty), and returns a client that holds it.
async fn client_with_policy<'a>(root: &Client<'a>, namespace: &str, name: &str, lines: &[(&str, &str)]) -> Client<'a> {
    let line = |(path, capabilities): &(&str, &str)| {
        format!("path {path:?} {{ capabilities = {:?} }}\n", Vec::from_iter(capabilities.split(' ')))
    };
    let text: String = lines.iter().map(line).collect();
    root.post(&format!("{namespace}sys/policies/acl/{name}"), json!({ "policy": text })).await;
    let created = root.post(&format!("{namespace}auth/token/create"), json!({ "policies": [name] })).await;
    Client::new(root.cluster, created["auth"]["client_token"].as_str().unwrap())
}

async fn a_vault_administrator_cannot_take_over_native_administrators(cli: &CliFixture, root: &Client<'_>) {
    cli.stdout_of(&["policy", "put", "native", "--allow", "*:*:identities,policies"]);
    root.post("auth/userpass/users/operator", json!({ "password": PASSWORD, "policies": "native" })).await;
    root.post("auth/approle/role/operator-job", json!({ "policies": "native" })).await;
    let admin = client_with_policy(root, "", "admin", &[("*", ALL)]).await;
    admin.post("auth/userpass/users/ana", json!({ "password": PASSWORD, "policies": "admin" })).await;
    admin.post("sys/mounts/old", json!({ "type": "kv" })).await;
    admin.post("sys/remount", json!({ "from": "old", "to": "new" })).await;
    for (method, path, body) in [
        ("POST", "auth/userpass/users/operator/password", json!({ "password": PASSWORD })),
        ("DELETE", "auth/userpass/users/operator", Value::Null),
        ("POST", "auth/approle/role/operator-job/secret-id", Value::Null),
        ("POST", "auth/userpass/users/ana", json!({ "policies": "native" })),
        ("POST", "auth/token/create", json!({ "policies": ["native"] })),
        ("POST", "auth/token/create", json!({ "policies": ["root"] })),
        ("POST", "auth/token/revoke", json!({ "token": root.token })),
        ("POST", "identity/entity", json!({ "name": "ana", "policies": ["native"] })),
        ("DELETE", "sys/policies/acl/native", Value::Null),
        ("POST", "vault/secret/data/users/operator", json!({ "data": { "a": 1 } })),
    ] {
        assert_eq!(admin.expect_error(method, path, body).await, 403, "{method} {path}");
    }
    let bearer = format!("authorization: Bearer {}", admin.token);
    assert_eq!(curl(&cli.cluster, 0, "/api/v1/users", &["--header", &bearer], b"").await.code, 403);
}

async fn a_role_has_one_path(root: &Client<'_>) {
    root.post("sys/auth/ci", json!({ "type": "approle" })).await;
    root.post("auth/ci/role/web", json!({})).await;
    let lines = [("auth/approle/*", ALL), ("auth/jwt/role/*", "create"), ("auth/ci/role/long*", "create")];
    let creator = client_with_policy(root, "", "creator", &lines).await;
    assert_eq!(creator.expect_error("POST", "auth/approle/role/ci.web/secret-id", Value::Null).await, 400);
    let service_account = json!({ "bound_service_account_names": "web", "bound_service_account_namespaces": "shop" });
    root.post("auth/kubernetes/role/web", service_account).await;
    // Both are stored under hashed names.
    let jwt = json!({ "role_type": "jwt", "user_claim": "sub", "bound_audiences": "holdfast" });
    for (path, body) in [("auth/jwt/role/web".to_owned(), jwt), (format!("auth/ci/role/{}", "long".repeat(15)), json!({}))] {
        creator.post(&path, body.clone()).await;
        assert_eq!(creator.expect_error("POST", &path, body).await, 403, "{path} exists, so it needs update");
    }
}

async fn the_endpoint_for_one_setting_changes_no_other_setting(root: &Client<'_>) {
    let user = "auth/userpass/users/ben";
    let role = "auth/approle/role/job";
    root.post(user, json!({ "password": PASSWORD, "token_policies": "app" })).await;
    root.post(role, json!({ "token_policies": "app" })).await;
    let lines = [
        ("auth/userpass/users/ben/*", "update"),
        ("auth/approle/role/job/*", "update"),
        ("auth/approle/role/job/policies", "deny"),
    ];
    let ben = client_with_policy(root, "", "self-service", &lines).await;
    ben.post(&format!("{user}/password?policies=admin"), json!({ "password": PASSWORD, "token_policies": "admin" })).await;
    ben.post(&format!("{user}/policies"), json!({ "password": "a password that is not set" })).await;
    root.post("auth/userpass/login/ben", json!({ "password": PASSWORD })).await;
    ben.post(&format!("{role}/token-ttl"), json!({ "token_ttl": 60, "token_policies": "admin" })).await;
    for other_path in ["policies/any", "token_policies", "token-policies", "any"] {
        assert_eq!(
            ben.expect_error("POST", &format!("{role}/{other_path}"), json!({ "token_policies": "admin" })).await,
            404,
            "{other_path}"
        );
    }
    for path in [user, role] {
        assert_eq!(root.expect_ok("GET", path, Value::Null, &[]).await["data"]["token_policies"], json!(["app"]), "{path}");
    }
    assert_eq!(root.expect_ok("GET", role, Value::Null, &[]).await["data"]["token_ttl"], 60);
}

async fn a_trailing_slash_makes_no_difference(root: &Client<'_>) {
    root.post("sys/mounts/drafts", json!({ "type": "kv-v2" })).await;
    for path in
        ["auth/approle/role/job", "auth/userpass/users/ben", "sys/policies/acl/app", "identity/group/name/ops", "drafts/config"]
    {
        let subpaths_only = client_with_policy(root, "", "below", &[(format!("{path}/*").as_str(), ALL)]).await;
        for method in ["GET", "POST", "DELETE"] {
            assert_eq!(subpaths_only.expect_error(method, &format!("{path}/"), Value::Null).await, 403, "{method} {path}");
        }
    }
    let exact = client_with_policy(root, "", "exact", &[("auth/approle/role/job", "read")]).await;
    exact.expect_ok("GET", "auth/approle/role/job/", Value::Null, &[]).await;
}

async fn a_required_parameter_must_be_in_the_body(root: &Client<'_>) {
    root.post("sys/mounts/owned", json!({ "type": "kv" })).await;
    let writer = client_with_policy(root, "", "writer", &[("owned/*", "create")]).await;
    let text = r#"path "owned/*" { capabilities = ["create"], required_parameters = ["owner"] }"#;
    root.post("sys/policies/acl/writer", json!({ "policy": text })).await;
    assert_eq!(writer.expect_error("POST", "owned/db?owner=ana", json!({ "a": "b" })).await, 403);
    writer.post("owned/db", json!({ "owner": "ana" })).await;
}

async fn a_lease_is_revoked_only_at_its_own_path(root: &Client<'_>) {
    let revoker = client_with_policy(root, "", "revoker", &[("sys/leases/revoke/auth/*", "update")]).await;
    let created = root.post("auth/token/create", json!({ "policies": ["exact"] })).await;
    let accessor = created["auth"]["accessor"].as_str().unwrap();
    let token = created["auth"]["client_token"].as_str().unwrap();
    let client = Client::new(root.cluster, token);
    for (path, code) in [("auth/approle/login", 200), ("auth/token/create", 403)] {
        revoker.post(&format!("sys/leases/revoke/{path}/{accessor}"), Value::Null).await;
        assert_eq!(client.send("GET", "auth/token/lookup-self", Value::Null, &[]).await.code, code, "{path}");
    }
}

async fn a_token_without_default_does_not_pass_it_on(root: &Client<'_>) {
    for (capabilities, code) in [("update", 403), ("update sudo", 200)] {
        client_with_policy(root, "", "parent", &[("auth/token/create", capabilities)]).await;
        let created = root.post("auth/token/create", json!({ "policies": ["parent"], "no_default_policy": true })).await;
        let parent = Client::new(root.cluster, created["auth"]["client_token"].as_str().unwrap());
        let created = parent.post("auth/token/create", json!({})).await;
        let child = Client::new(root.cluster, created["auth"]["client_token"].as_str().unwrap());
        assert_eq!(child.send("GET", "auth/token/lookup-self", Value::Null, &[]).await.code, code, "{capabilities}");
    }
}

async fn a_token_role_allows_what_it_does_not_disallow(root: &Client<'_>) {
    root.post("auth/token/roles/nomad", json!({ "disallowed_policies": "admin" })).await;
    let scheduler = client_with_policy(root, "", "nomad", &[("auth/token/create/nomad", "update")]).await;
    for (policy, code) in [("creator", 200), ("admin", 400), ("native", 403)] {
        let response = scheduler.send("POST", "auth/token/create/nomad", json!({ "policies": [policy] }), &[]).await;
        assert_eq!(response.code, code, "{policy}");
    }
}

async fn a_periodic_token_needs_sudo(root: &Client<'_>) {
    for (capabilities, code) in [("update", 400), ("update sudo", 200)] {
        let scheduler = client_with_policy(root, "", "scheduler", &[("auth/token/create", capabilities)]).await;
        assert_eq!(
            scheduler.send("POST", "auth/token/create", json!({ "period": "1h" }), &[]).await.code,
            code,
            "{capabilities}"
        );
    }
}

async fn a_namespace_has_its_own_administrator(root: &Client<'_>) {
    let secret = json!({ "data": { "a": 1 } });
    let policy = json!({ "policy": r#"path "*" { capabilities = ["read"] }"# });
    root.post("sys/namespaces/team", Value::Null).await;
    let bound = client_with_policy(root, "team/", "admin", &[("*", ALL)]).await;
    // Unlike a token that is created in the namespace, a login is not bound to its environment.
    bound.post("team/sys/auth/people", json!({ "type": "userpass" })).await;
    bound.post("team/auth/people/users/ana", json!({ "password": PASSWORD, "policies": "admin" })).await;
    let login = bound.post("team/auth/people/login/ana", json!({ "password": PASSWORD })).await;
    let admin = Client::new(root.cluster, login["auth"]["client_token"].as_str().unwrap());
    for client in [&bound, &admin] {
        for (path, body) in [
            ("production/data/db", secret.clone()),
            ("sys/namespaces/other", Value::Null),
            ("sys/policies/acl/other", policy.clone()),
            ("team/sys/rotate", Value::Null),
            ("team/auth/approle/role/of-cluster", json!({})),
        ] {
            assert_eq!(client.expect_error("POST", path, body).await, 403, "{path}");
        }
    }
    admin.post("team/sys/namespaces/EU_west", Value::Null).await;
    assert_eq!(bound.expect_ok("LIST", "team/sys/namespaces", Value::Null, &[]).await["data"]["keys"], json!(["EU_west/"]));
    let fill = async |client: &Client<'_>, namespace: &str| {
        for (path, body) in [
            ("secret/data/db", secret.clone()),
            ("sys/mounts/notes", json!({ "type": "kv" })),
            ("notes/db", secret.clone()),
            ("transit/keys/orders", json!({})),
            ("sys/policies/acl/app", policy.clone()),
            ("sys/auth/ci", json!({ "type": "approle" })),
            ("auth/ci/role/web", json!({ "policies": "app" })),
            ("auth/token/roles/jobs", json!({ "allowed_policies": "app" })),
            ("auth/token/create/jobs", json!({})),
            ("identity/entity", json!({ "name": "ben", "policies": ["app"] })),
        ] {
            client.post(&format!("{namespace}/{path}"), body).await;
        }
    };
    fill(&admin, "team/EU_west").await;
    admin.expect_ok("DELETE", "team/sys/namespaces/EU_west", Value::Null, &[]).await;

    root.post("sys/namespaces/other", Value::Null).await;
    fill(root, "other").await;
    let remover = client_with_policy(root, "", "remover", &[("sys/namespaces/other", "delete")]).await;
    remover.expect_ok("DELETE", "sys/namespaces/other", Value::Null, &[]).await;
    for path in ["team/sys/namespaces/EU_west", "sys/namespaces/other", "sys/policies/acl/other/app"] {
        assert_eq!(root.expect_error("GET", path, Value::Null).await, 404, "{path}");
    }
}

async fn a_policy_can_be_read_and_written_back(cli: &CliFixture, root: &Client<'_>) {
    let file = cli.file("policy.yaml");
    let copy = |from: &str, to: &str| {
        std::fs::write(&file, cli.stdout_of(&["policy", "get", from, "-o", "yaml"])).unwrap();
        cli.code_and_output(&["policy", "put", to, file.to_str().unwrap(), "-o", "json"])
    };
    client_with_policy(root, "", "app", &[("secret/data/app/*", "read"), ("sys/mounts", "read")]).await;
    let (same_name_exit, kept) = copy("app", "app");
    let (copy_exit, native) = copy("app", "copy");
    assert!(same_name_exit == Some(0) && kept.contains("sys/mounts"), "{kept}");
    assert!(copy_exit == Some(0) && native.contains("app/*") && !native.contains("vault_text"), "{native}");
    client_with_policy(root, "", "own", &[("secret/data/{{identity.entity.name}}/*", "read")]).await;
    assert!(copy("own", "copy").1.contains("cannot express the templates"));
}

async fn a_simulation_predicts_what_writing_back_does(cli: &CliFixture, root: &Client<'_>) {
    root.post("secret/data/simulated/a", json!({ "data": { "a": "1" } })).await;
    let reader =
        client_with_policy(root, "", "narrow", &[("secret/data/simulated/*", "deny"), ("secret/data/simulated/a", "read")]).await;
    reader.expect_ok("GET", "secret/data/simulated/a", Value::Null, &[]).await;
    let mut document: Value = serde_json::from_str(&cli.stdout_of(&["policy", "get", "narrow", "-o", "json"])).unwrap();
    let file = cli.file("narrow.json");
    for (text, expected) in [
        (document["vault_text"].clone(), ": 0 would be denied"),
        (json!(""), ": 1 would be denied"),
        (json!("# edited"), "vault_text cannot be written here"),
    ] {
        document["vault_text"] = text;
        std::fs::write(&file, document.to_string()).unwrap();
        let (_, output) = cli.code_and_output(&["policy", "simulate", "narrow", file.to_str().unwrap()]);
        assert!(output.contains(expected), "{output}");
    }
}
