//! Vault policies that release 0.1.0 stored as native rules, until an operator confirms their upgrade.

use super::*;
use crate::command_line::CliFixture;

const ADVICE: &str = "holdfast policy confirm-upgrade --all";

/// Stores a policy as 0.1.0 did: first its native rule, then its text with the version of that rule.
async fn store(cli: &CliFixture, root: &Client<'_>, name: &str, rule: &str, text: &str) {
    cli.stdout_of(&["policy", "put", name, "--allow", rule]);
    let inside = ["--header", "x-vault-namespace: vault"];
    root.expect_ok("POST", &format!("secret/data/policies/{name}"), json!({ "data": { "text": text } }), &inside).await;
    let metadata = json!({ "custom_metadata": { "version": "1" } });
    root.expect_ok("POST", &format!("secret/metadata/policies/{name}"), metadata, &inside).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_policy_keeps_its_meaning_and_blocks_changes_of_mounts_until_it_is_confirmed() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let cli = CliFixture { cluster, directory };
    let root = Client::new(&cli.cluster, &header);
    for path in ["sys/mounts/notes", "sys/mounts/old"] {
        root.expect_ok("POST", path, json!({ "type": "kv" }), &[]).await;
    }
    root.expect_ok("POST", "sys/namespaces/team", json!({}), &[]).await;
    let wide =
        r#"path "secret/data/*" { capabilities = ["create", "update"] } path "sys/mounts/*" { capabilities = ["update"] }"#;
    store(&cli, &root, "wide", "production:*:create,update", wide).await;
    store(&cli, &root, "prod", "production:prod/*:read", r#"path "secret/data/prod/*" { capabilities = ["read"] }"#).await;
    let created = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["wide", "prod"] }), &[]).await;
    let holder = Client::new(&cli.cluster, created["auth"]["client_token"].as_str().unwrap());
    let write = async || holder.send("POST", "secret/data/prod/db", json!({ "data": { "a": 1 } }), &[]).await.code;
    let check = || serde_json::from_str::<Value>(&cli.stdout_of(&["policy", "check-upgrade", "-o", "json"])).unwrap();
    let found = check();
    for (policies, gained, path, capabilities) in [
        (json!(["wide"]), true, "sys/mounts/*", json!(["update"])),
        (json!(["prod", "wide"]), false, "secret/data/prod/*", json!(["create", "update"])),
    ] {
        let expected =
            json!({ "policies": policies, "gained": gained, "native": false, "path": path, "capabilities": capabilities });
        assert!(found["differences"].as_array().unwrap().contains(&expected), "{found}");
    }
    assert_eq!(write().await, 200);

    let changes = [
        ("POST", "sys/mounts/new", json!({ "type": "kv" })),
        ("POST", "sys/mounts/notes/tune", json!({ "options": { "version": "2" } })),
        ("POST", "sys/remount", json!({ "from": "notes", "to": "moved" })),
        ("DELETE", "sys/mounts/old", Value::Null),
        ("POST", "sys/namespaces/later", json!({})),
        ("DELETE", "sys/namespaces/team", Value::Null),
    ];
    for (method, path, body) in changes.clone() {
        let refused = root.send(method, path, body, &[]).await;
        assert!(refused.code == 400 && refused.body.contains(ADVICE), "{method} {path}: {refused:?}");
    }
    let refused = cli.command(&["env", "create", "native"]).output().unwrap();
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains(ADVICE), "{refused:?}");
    // These do not change what a policy's paths refer to.
    root.expect_ok("POST", "sys/mounts/notes/tune", json!({ "description": "notes" }), &[]).await;
    for (path, body) in [("sys/namespaces/team", json!({})), ("team/sys/mounts/transit", json!({ "type": "transit" }))] {
        let warned = root.send("POST", path, body, &[]).await;
        assert!(warned.code == 200 && warned.body.contains(ADVICE), "{path}: {warned:?}");
    }
    let other = json!({ "policy": r#"path "secret/data/other/*" { capabilities = ["read"] }"# });
    let warned = root.send("POST", "sys/policies/acl/other", other.clone(), &[]).await;
    assert!(warned.code == 200 && warned.body.contains(ADVICE), "{warned:?}");

    let records = || cli.stdout_of(&["audit", "query", "--operation", "policy.enforce"]).matches("policy.enforce").count();
    let before = records();
    cli.stdout_of(&["policy", "confirm-upgrade", "--all"]);
    assert_eq!((check()["policies"].clone(), records() - before), (json!([]), 2));
    assert_eq!(write().await, 403);
    cli.stdout_of(&["env", "create", "native"]);
    holder.expect_ok("POST", "sys/mounts/own", json!({ "type": "kv" }), &[]).await;
    for (method, path, body) in changes {
        root.expect_ok(method, path, body, &[]).await;
    }
    assert_eq!(root.send("POST", "sys/policies/acl/other", other, &[]).await.code, 204);
}
