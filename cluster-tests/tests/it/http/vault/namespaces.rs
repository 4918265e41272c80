//! Isolation of Vault namespaces: their mounts, policies and auth methods.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_has_its_own_mounts_policies_and_auth_methods() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let staging = ["--header", "x-vault-namespace: staging"];
    root.expect_ok("POST", "sys/namespaces/staging", Value::Null, &[]).await;
    root.expect_ok("POST", "sys/mounts/notes", json!({ "type": "kv" }), &staging).await;
    root.expect_ok("POST", "notes/app", json!({ "policies": ["staging/a"] }), &staging).await;
    assert_eq!(root.expect_ok("GET", "staging/notes/app", Value::Null, &[]).await["data"]["policies"], json!(["staging/a"]));
    assert!(root.expect_ok("GET", "sys/mounts", Value::Null, &staging).await["data"].get("notes/").is_some());
    assert_eq!(root.send("GET", "notes/app", Value::Null, &[]).await.code, 404);

    let text = "path \"notes/*\" { capabilities = [\"read\"] }\npath \"secret/data/app\" { capabilities = [\"read\"] }";
    root.expect_ok("PUT", "sys/policies/acl/app", json!({ "policy": text }), &staging).await;
    assert_eq!(root.expect_ok("GET", "sys/policies/acl/staging/app", Value::Null, &[]).await["data"]["policy"], text);
    root.expect_ok("PUT", "sys/policies/acl/staging/app", json!({ "policy": text }), &[]).await;
    // This policy's name begins with the namespace's name, but the policy is cluster-wide.
    let others = json!({ "policy": "path \"others/*\" { capabilities = [\"read\"] }" });
    root.expect_ok("POST", "sys/mounts/others", json!({ "type": "kv" }), &[]).await;
    root.expect_ok("POST", "others/app", json!({ "a": 1 }), &[]).await;
    root.expect_ok("PUT", "sys/policies/acl/staging/others", others.clone(), &[]).await;
    assert_eq!(root.expect_error("PUT", "staging/sys/policies/acl/others", others.clone()).await, 400);
    for policy in ["later", "others"] {
        let created = root.expect_ok("POST", "auth/token/create", json!({ "policies": [policy], "ttl": "1h" }), &staging).await;
        // Create the cluster-wide policy `later` after a token already holds a policy of that name.
        root.expect_ok("PUT", "sys/policies/acl/later", others.clone(), &[]).await;
        let bound = Client { cluster: &cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
        assert_eq!(bound.expect_error("GET", "others/app", Value::Null).await, 403);
    }
    root.expect_ok("POST", "sys/auth/approle", json!({ "type": "approle" }), &staging).await;
    root.expect_ok("POST", "auth/approle/role/web", json!({ "policies": "app" }), &staging).await;
    // The role `ops` refers to a policy that the namespace has not written yet. The empty placeholder policy must not hide the
    // deny rules of the cluster-wide policy with that name.
    let policy_path = "sys/policies/acl/no-payroll";
    let ops_role = json!({ "policies": "app,no-payroll" });
    let denial = |mount: &str| json!({ "policy": format!("path \"{mount}/data/payroll\" {{ capabilities = [\"deny\"] }}") });
    root.expect_ok("POST", "auth/approle/role/ops", ops_role.clone(), &staging).await;
    root.expect_ok("PUT", policy_path, denial("staging"), &[]).await;
    assert_eq!(root.expect_ok("GET", policy_path, Value::Null, &staging).await["data"]["policy"], denial("staging")["policy"]);
    assert_eq!(root.expect_error("POST", "staging/auth/approle/role/ops", ops_role.clone()).await, 400);
    root.expect_ok("PUT", policy_path, denial("secret"), &staging).await;
    root.expect_ok("POST", "auth/approle/role/ops", ops_role, &staging).await;
    let role = root.expect_ok("GET", "auth/approle/role/web/role-id", Value::Null, &staging).await["data"]["role_id"].clone();
    let secret =
        root.expect_ok("POST", "auth/approle/role/web/secret-id", Value::Null, &staging).await["data"]["secret_id"].clone();
    let anonymous = Client { cluster: &cluster, token: String::new() };
    let login = json!({ "role_id": role, "secret_id": secret });
    let login = anonymous.expect_ok("POST", "auth/approle/login", login, &staging).await["auth"].clone();
    assert_eq!(login["policies"], json!(["default", "app"]));

    for environment in ["production", "staging"] {
        let inside = ["--header", &format!("x-vault-namespace: {environment}")];
        root.expect_ok("POST", "secret/data/app", json!({ "data": { "a": 1 } }), &inside).await;
    }
    let request = json!({ "policies": ["app"], "ttl": "1h" });
    let created = root.expect_ok("POST", "auth/token/create", request, &staging).await["auth"]["client_token"].clone();
    for token in [&login["client_token"], &created] {
        let web = Client { cluster: &cluster, token: token.as_str().unwrap().to_owned() };
        web.expect_ok("GET", "notes/app", Value::Null, &staging).await;
        web.expect_ok("GET", "secret/data/app", Value::Null, &staging).await;
        assert_eq!(web.expect_error("GET", "production/data/app", Value::Null).await, 403);
    }
    let quota = json!({ "path": "staging/auth/approle", "rate": 1, "interval": "1h" });
    root.expect_ok("POST", "sys/quotas/rate-limit/logins", quota, &[]).await;
    for code in [400, 429] {
        assert_eq!(anonymous.send("POST", "auth/approle/login", json!({ "role_id": "none" }), &staging).await.code, code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recreated_namespace_inherits_nothing_from_the_deleted_one() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let secret = json!({ "data": { "a": 1 } });
    root.post("secret/data/app", secret.clone()).await;
    root.post("sys/namespaces/team", json!({ "custom_metadata": { "owner": "ana" } })).await;
    assert_eq!(root.post("team/sys/namespaces/EU_west", Value::Null).await["data"]["path"], "team/EU_west/");
    assert_eq!(root.expect_ok("LIST", "team/sys/namespaces", Value::Null, &[]).await["data"]["keys"], json!(["EU_west/"]));
    assert_eq!(root.expect_error("DELETE", "sys/namespaces/team", Value::Null).await, 400, "it has a child");
    assert_eq!(root.expect_error("DELETE", "sys/namespaces/production", Value::Null).await, 400, "it is a native environment");

    let policy = json!({ "policy": "path \"secret/data/*\" { capabilities = [\"read\"] }" });
    let database = json!({
        "plugin_name": "postgresql-database-plugin", "connection_url": "postgresql://admin:password@127.0.0.1:1/shop", "verify_connection": false,
    });
    let contents = [
        ("sys/mounts/notes", json!({ "type": "kv" })),
        ("notes/app", json!({ "a": 1 })),
        ("secret/data/app", secret.clone()),
        ("transit/keys/orders", json!({})),
        ("database/config/shop", database),
        ("sys/policies/acl/app", policy),
        ("sys/auth/ci", json!({ "type": "approle" })),
        ("auth/ci/role/web", json!({ "token_policies": "app" })),
        ("auth/token/roles/jobs", json!({ "allowed_policies": "app", "orphan": true })),
    ];
    for (parent, name) in [("team/", "EU_west"), ("", "team")] {
        let namespace_path = format!("{parent}sys/namespaces/{name}");
        let inside = |path: &str| format!("{parent}{name}/{path}");
        for (path, body) in &contents {
            root.post(&inside(path), body.clone()).await;
        }
        let created = root.post(&inside("auth/token/create/jobs"), json!({})).await;
        assert_eq!(
            created["auth"]["policies"].as_array().unwrap().iter().filter(|name| *name != "default").collect::<Vec<_>>(),
            ["app"]
        );
        let job = Client { cluster: &cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
        job.expect_ok("GET", "secret/data/app", Value::Null, &["--header", &format!("x-vault-namespace: {parent}{name}")]).await;
        assert_eq!(job.expect_error("DELETE", &namespace_path, Value::Null).await, 403);
        assert_eq!(
            root.expect_error("POST", "auth/token/create/jobs", json!({})).await,
            400,
            "the role belongs to the namespace"
        );

        root.expect_ok("DELETE", &namespace_path, Value::Null, &[]).await;
        assert_eq!(root.expect_error("GET", &namespace_path, Value::Null).await, 404);
        assert_eq!(root.send("POST", &inside("secret/data/app"), secret.clone(), &[]).await.code, 404);
        assert_eq!(root.post(&namespace_path, Value::Null).await["data"]["custom_metadata"], json!({}));
        assert_eq!(job.expect_error("GET", "auth/token/lookup-self", Value::Null).await, 403);
        for (path, _) in &contents {
            assert!([400, 404].contains(&root.send("GET", &inside(path), Value::Null, &[]).await.code), "{path}");
        }
        assert_eq!(root.post(&inside("secret/data/app"), secret.clone()).await["data"]["version"], 1);
        root.expect_ok("DELETE", &namespace_path, Value::Null, &[]).await;
    }
    assert_eq!(root.data("secret/data/app").await["data"], secret["data"]);
}
