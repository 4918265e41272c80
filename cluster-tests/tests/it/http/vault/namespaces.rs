//! What a namespace has of its own.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_has_mounts_policies_and_logins_of_its_own() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let staging = ["--header", "x-vault-namespace: staging"];
    root.gets("POST", "sys/namespaces/staging", Value::Null, &[]).await;
    root.gets("POST", "sys/mounts/notes", json!({ "type": "kv" }), &staging).await;
    root.gets("POST", "notes/app", json!({ "policies": ["staging/a"] }), &staging).await;
    assert_eq!(root.gets("GET", "staging/notes/app", Value::Null, &[]).await["data"]["policies"], json!(["staging/a"]));
    assert!(root.gets("GET", "sys/mounts", Value::Null, &staging).await["data"].get("notes/").is_some());
    assert_eq!(root.ask("GET", "notes/app", Value::Null, &[]).await.code, 404);

    let text = "path \"notes/*\" { capabilities = [\"read\"] }\npath \"secret/data/app\" { capabilities = [\"read\"] }";
    root.gets("PUT", "sys/policies/acl/app", json!({ "policy": text }), &staging).await;
    assert_eq!(root.gets("GET", "sys/policies/acl/staging/app", Value::Null, &[]).await["data"]["policy"], text);
    root.gets("PUT", "sys/policies/acl/staging/app", json!({ "policy": text }), &[]).await;
    // The name of this policy begins with that of the namespace, and yet it was written for the whole cluster.
    let others = json!({ "policy": "path \"others/*\" { capabilities = [\"read\"] }" });
    root.gets("POST", "sys/mounts/others", json!({ "type": "kv" }), &[]).await;
    root.gets("POST", "others/app", json!({ "a": 1 }), &[]).await;
    root.gets("PUT", "sys/policies/acl/staging/others", others.clone(), &[]).await;
    assert_eq!(root.is_refused("PUT", "staging/sys/policies/acl/others", others.clone()).await, 400);
    for policy in ["later", "others"] {
        let made = root.gets("POST", "auth/token/create", json!({ "policies": [policy], "ttl": "1h" }), &staging).await;
        // The whole cluster gets the policy `later` when a token has it already.
        root.gets("PUT", "sys/policies/acl/later", others.clone(), &[]).await;
        let bound = Client { cluster: &cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
        assert_eq!(bound.is_refused("GET", "others/app", Value::Null).await, 403);
    }
    root.gets("POST", "sys/auth/approle", json!({ "type": "approle" }), &staging).await;
    root.gets("POST", "auth/approle/role/web", json!({ "policies": "app" }), &staging).await;
    // The role `ops` names a policy before the namespace has written it. The empty policy in its place must not hide what the cluster's
    // policy of that name denies.
    let at = "sys/policies/acl/no-payroll";
    let named = json!({ "policies": "app,no-payroll" });
    let denial = |mount: &str| json!({ "policy": format!("path \"{mount}/data/payroll\" {{ capabilities = [\"deny\"] }}") });
    root.gets("POST", "auth/approle/role/ops", named.clone(), &staging).await;
    root.gets("PUT", at, denial("staging"), &[]).await;
    assert_eq!(root.gets("GET", at, Value::Null, &staging).await["data"]["policy"], denial("staging")["policy"]);
    assert_eq!(root.is_refused("POST", "staging/auth/approle/role/ops", named.clone()).await, 400);
    root.gets("PUT", at, denial("secret"), &staging).await;
    root.gets("POST", "auth/approle/role/ops", named, &staging).await;
    let role = root.gets("GET", "auth/approle/role/web/role-id", Value::Null, &staging).await["data"]["role_id"].clone();
    let secret = root.gets("POST", "auth/approle/role/web/secret-id", Value::Null, &staging).await["data"]["secret_id"].clone();
    let stranger = Client { cluster: &cluster, token: String::new() };
    let login = json!({ "role_id": role, "secret_id": secret });
    let login = stranger.gets("POST", "auth/approle/login", login, &staging).await["auth"].clone();
    assert_eq!(login["policies"], json!(["default", "app"]));

    for environment in ["production", "staging"] {
        let inside = ["--header", &format!("x-vault-namespace: {environment}")];
        root.gets("POST", "secret/data/app", json!({ "data": { "a": 1 } }), &inside).await;
    }
    let made = json!({ "policies": ["app"], "ttl": "1h" });
    let made = root.gets("POST", "auth/token/create", made, &staging).await["auth"]["client_token"].clone();
    for token in [&login["client_token"], &made] {
        let web = Client { cluster: &cluster, token: token.as_str().unwrap().to_owned() };
        web.gets("GET", "notes/app", Value::Null, &staging).await;
        web.gets("GET", "secret/data/app", Value::Null, &staging).await;
        assert_eq!(web.is_refused("GET", "production/data/app", Value::Null).await, 403);
    }
    let once = json!({ "path": "staging/auth/approle", "rate": 1, "interval": "1h" });
    root.gets("POST", "sys/quotas/rate-limit/logins", once, &[]).await;
    for code in [400, 429] {
        assert_eq!(stranger.ask("POST", "auth/approle/login", json!({ "role_id": "none" }), &staging).await.code, code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_namespace_leaves_nothing_to_a_new_one_of_its_name() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let secret = json!({ "data": { "a": 1 } });
    root.post("secret/data/app", secret.clone()).await;
    root.post("sys/namespaces/team", json!({ "custom_metadata": { "owner": "ana" } })).await;
    assert_eq!(root.post("team/sys/namespaces/EU_west", Value::Null).await["data"]["path"], "team/EU_west/");
    assert_eq!(root.gets("LIST", "team/sys/namespaces", Value::Null, &[]).await["data"]["keys"], json!(["EU_west/"]));
    assert_eq!(root.is_refused("DELETE", "sys/namespaces/team", Value::Null).await, 400, "it has a child");
    assert_eq!(root.is_refused("DELETE", "sys/namespaces/production", Value::Null).await, 400, "it is a native environment");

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
        let own = format!("{parent}sys/namespaces/{name}");
        let inside = |path: &str| format!("{parent}{name}/{path}");
        for (path, body) in &contents {
            root.post(&inside(path), body.clone()).await;
        }
        let made = root.post(&inside("auth/token/create/jobs"), json!({})).await;
        assert_eq!(
            made["auth"]["policies"].as_array().unwrap().iter().filter(|name| *name != "default").collect::<Vec<_>>(),
            ["app"]
        );
        let job = Client { cluster: &cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
        job.gets("GET", "secret/data/app", Value::Null, &["--header", &format!("x-vault-namespace: {parent}{name}")]).await;
        assert_eq!(job.is_refused("DELETE", &own, Value::Null).await, 403);
        assert_eq!(root.is_refused("POST", "auth/token/create/jobs", json!({})).await, 400, "the role is the namespace's");

        root.gets("DELETE", &own, Value::Null, &[]).await;
        assert_eq!(root.is_refused("GET", &own, Value::Null).await, 404);
        assert_eq!(root.ask("POST", &inside("secret/data/app"), secret.clone(), &[]).await.code, 404);
        assert_eq!(root.post(&own, Value::Null).await["data"]["custom_metadata"], json!({}));
        assert_eq!(job.is_refused("GET", "auth/token/lookup-self", Value::Null).await, 403);
        for (path, _) in &contents {
            assert!([400, 404].contains(&root.ask("GET", &inside(path), Value::Null, &[]).await.code), "{path}");
        }
        assert_eq!(root.post(&inside("secret/data/app"), secret.clone()).await["data"]["version"], 1);
        root.gets("DELETE", &own, Value::Null, &[]).await;
    }
    assert_eq!(root.data("secret/data/app").await["data"], secret["data"]);
}
