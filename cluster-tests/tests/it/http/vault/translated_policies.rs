//! Vault policies that are translated into native rules. This happens below feature level 8, and afterwards until an operator
//! confirms the policy's upgrade.

use super::*;
use crate::command_line::CliFixture;
use cluster_tests::wait::until;
use futures::future::join_all;
use proto::v1;
use rcgen::KeyPair;
use std::collections::BTreeSet;

async fn level_7_cluster(directory: &std::path::Path, nodes: u64) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(directory, nodes);
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", Some("7"));
    cluster.start_all();
    cluster.ready().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deny_rule_applies_to_mounts_and_environments_created_later() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = level_7_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let line = |(path, capability): &(&str, &str)| format!("path {path:?} {{ capabilities = [{capability:?}] }}\n");
    let write = async |name: &str, lines: &[(&str, &str)]| {
        let text: String = lines.iter().map(line).collect();
        root.expect_ok("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    };
    root.expect_ok("POST", "sys/mounts/old", json!({ "type": "kv" }), &[]).await;
    // The deny rule uses a KV version 2 path. The mount is upgraded to version 2 below.
    write("old", &[("old/*", "read"), ("old/data/payroll/*", "deny")]).await;
    write("no-payroll", &[("+/data/payroll/*", "deny")]).await;
    root.expect_ok("POST", "sys/mounts/old/tune", json!({ "options": { "version": "2" } }), &[]).await;
    root.expect_ok("POST", "sys/mounts/new", json!({ "type": "kv-v2" }), &[]).await;
    cluster
        .client(None)
        .await
        .environments()
        .create(v1::CreateEnvironmentRequest { name: "later".into(), ..Default::default() })
        .await
        .unwrap();
    // This mount is written directly to the mount table, so creating it does not retranslate the deny rule.
    let inside = ["--header", "x-vault-namespace: vault"];
    root.expect_ok("POST", "secret/data/mounts/bare", json!({ "data": { "a": 1 } }), &inside).await;
    let metadata = json!({ "custom_metadata": { "at": "kv/bare/", "version": "2" } });
    root.expect_ok("POST", "secret/metadata/mounts/bare", metadata, &inside).await;
    // A mount that a deny rule covers can be moved, and the rule follows it.
    root.expect_ok("POST", "sys/mounts/spare", json!({ "type": "kv-v2" }), &[]).await;
    root.expect_ok("POST", "sys/remount", json!({ "from": "spare", "to": "moved" }), &[]).await;
    write("new", &[("new/*", "read"), ("later/data/*", "read"), ("bare/*", "read"), ("moved/*", "read")]).await;

    let token = async |policies: &[&str]| {
        let request = json!({ "policies": policies, "ttl": "1h" });
        let created = root.expect_ok("POST", "auth/token/create", request, &[]).await;
        created["auth"]["client_token"].as_str().unwrap().to_owned()
    };
    let both = &["new", "no-payroll"][..];
    for (mount, policies) in [("old", &["old"][..]), ("new", both), ("later", both), ("bare", both), ("moved", both)] {
        let reader = Client { cluster: &cluster, token: token(policies).await };
        for path in ["app", "payroll/ceo"].map(|name| format!("{mount}/data/{name}")) {
            root.expect_ok("POST", &path, json!({ "data": { "a": 1 } }), &[]).await;
            let code = reader.send("GET", &path, Value::Null, &[]).await.code;
            assert_eq!(code, if path.contains("payroll") { 403 } else { 200 }, "{path}");
        }
    }

    // Tamper with the stored entry of the mount `new`, so that it looks unversioned. The deny rule still applies after policies
    // are retranslated.
    let without_versions = json!({ "custom_metadata": { "at": "kv/new/" } });
    root.expect_ok("POST", "secret/metadata/mounts/new", without_versions, &inside).await;
    root.expect_ok("POST", "sys/mounts/more", json!({ "type": "kv" }), &[]).await;
    let reader = Client { cluster: &cluster, token: token(both).await };
    assert_eq!(reader.send("GET", "new/payroll/ceo", Value::Null, &[]).await.code, 403);
    reader.expect_ok("GET", "new/app", Value::Null, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_applies_to_a_mount_that_is_created_concurrently() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = level_7_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let grpc = cluster.client(None).await;
    // Terraform creates resources concurrently, so a mount and its policy may arrive in either order.
    for number in 0..30 {
        let name = format!("team-{number}");
        let text = format!("path \"{name}/payroll/*\" {{ capabilities = [\"deny\"] }}");
        let policy = format!("sys/policies/acl/{name}");
        let mount = format!("sys/mounts/{name}");
        tokio::join!(
            root.expect_ok("PUT", &policy, json!({ "policy": text }), &[]),
            root.expect_ok("POST", &mount, json!({ "type": "kv" }), &[])
        );
        let path = format!("kv/{name}/payroll/*");
        let rules = grpc.policies().get(v1::GetPolicyRequest { name }).await.unwrap().rules;
        assert!(rules.iter().any(|rule| rule.deny && rule.path == path), "{path}: {rules:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deny_rule_applies_to_mounts_created_concurrently_on_several_nodes() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = level_7_cluster(directory.path(), 3).await;
    let token = format!("x-vault-token: {}", cluster.root_token().expose());
    let nodes = &cluster;
    let token = token.as_str();
    let send = |node: usize, method: &'static str, path: String, body: Value| async move {
        let arguments = ["--request", method, "--data-binary", "@-", "--header", token];
        let response = curl(nodes, node, &format!("/v1/{path}"), &arguments, body.to_string().as_bytes()).await;
        assert!(response.code < 300, "{path}: {response:?}");
        response
    };
    let text = "path \"+/payroll/*\" { capabilities = [\"deny\"] }";
    let policy_path = || "sys/policies/acl/no-payroll".to_owned();
    send(0, "PUT", policy_path(), json!({ "policy": text })).await;
    for round in 0..10 {
        let created = (0..3).map(|node| send(node, "POST", format!("sys/mounts/team-{round}-{node}"), json!({ "type": "kv" })));
        join_all(created).await;
    }
    let request = v1::GetPolicyRequest { name: "no-payroll".into() };
    let rules = cluster.client(None).await.policies().get(request).await.unwrap().rules;
    for mount in (0..10).flat_map(|round| (0..3).map(move |node| format!("kv/team-{round}-{node}/payroll/*"))) {
        assert!(rules.iter().any(|rule| rule.deny && rule.path == mount), "{mount}: {rules:?}");
    }
    assert_eq!(
        send(0, "GET", policy_path(), Value::Null).await.json()["data"]["policy"],
        text,
        "the original policy text is preserved"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deny_rule_still_applies_when_its_path_points_to_another_mount() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = level_7_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let inside = ["--header", "x-vault-namespace: vault"];
    let write = async |name: &str, path: &str, capability: &str| {
        let text = format!("path {path:?} {{ capabilities = [{capability:?}] }}");
        root.expect_ok("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    };
    let token = async |policies: &[&str]| {
        let request = json!({ "policies": policies, "ttl": "1h" });
        let created = root.expect_ok("POST", "auth/token/create", request, &[]).await;
        created["auth"]["client_token"].as_str().unwrap().to_owned()
    };
    let mounts = ["moved", "old", "led", "left"];
    for mount in mounts {
        root.expect_ok("POST", &format!("sys/mounts/{mount}"), json!({ "type": "kv-v2" }), &[]).await;
        write(&format!("no-{mount}"), &format!("{mount}/data/payroll/*"), "deny").await;
    }

    // An earlier release did not store which mounts a policy has deny rules for.
    let metadata_path = "secret/metadata/policies/no-old";
    let mut metadata = root.expect_ok("GET", metadata_path, Value::Null, &inside).await["data"]["custom_metadata"].clone();
    assert_eq!(metadata.as_object_mut().unwrap().remove("denies"), Some(json!("/old")));
    root.expect_ok("POST", metadata_path, json!({ "custom_metadata": metadata }), &inside).await;
    for mount in ["moved", "old"] {
        root.expect_ok("POST", "sys/remount", json!({ "from": mount, "to": format!("{mount}-archive") }), &[]).await;
        root.expect_ok("POST", &format!("sys/mounts/{mount}"), json!({ "type": "kv-v2" }), &[]).await;
    }
    // The administrator of a mount can point it at another folder of its name.
    let redirected = json!({ "custom_metadata": { "at": "kv/led~2/", "version": "2" } });
    root.expect_ok("POST", "secret/metadata/mounts/led", redirected, &inside).await;
    // A caller who may not write policies recreates the mount `left` as KV version 1, where the same paths have a different
    // meaning.
    let allowed = [("*", "left", "environments"), ("vault", "*", "create,update,list,metadata,delete,destroy")];
    let allowed = allowed.map(|(environment, path, capabilities)| v1::Rule {
        environment: environment.into(),
        path: path.into(),
        capabilities: capabilities.split(',').map(Into::into).collect(),
        ..Default::default()
    });
    let keeper = v1::Policy { name: "keeper".into(), rules: allowed.into(), ..Default::default() };
    cluster.client(None).await.policies().put(v1::PutPolicyRequest { policy: Some(keeper), expect: None }).await.unwrap();
    let keeper = Client { cluster: &cluster, token: token(&["keeper"]).await };
    keeper.expect_ok("DELETE", "sys/mounts/left", Value::Null, &[]).await;
    keeper.expect_ok("POST", "sys/mounts/left", json!({ "type": "kv" }), &[]).await;

    for mount in mounts {
        write(mount, &format!("{mount}/data/*"), "read").await;
        let denial = format!("no-{mount}");
        let reader = Client { cluster: &cluster, token: token(&[mount, denial.as_str()]).await };
        for (name, code) in [("app", 200), ("payroll/ceo", 403)] {
            let path = format!("{mount}/data/{name}");
            root.expect_ok("POST", &path, json!({ "data": { "a": 1 } }), &[]).await;
            assert_eq!(reader.send("GET", &path, Value::Null, &[]).await.code, code, "{path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_changes_are_applied_with_the_permissions_of_their_author_not_of_root() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = level_7_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let all = "capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"]";
    let text = format!("path \"auth/*\" {{ {all} }}\npath \"sys/*\" {{ {all} }}");
    root.expect_ok("PUT", "sys/policies/acl/admin", json!({ "policy": text }), &[]).await;
    let created = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["admin"], "ttl": "1h" }), &[]).await;
    let ana = Client { cluster: &cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
    ana.expect_ok("POST", "auth/token/create", json!({ "ttl": "1m" }), &[]).await;

    for mount in ["soon", "later"] {
        // In its own mount, the allow rule is more specific than a rule that begins with `+`, so a deny rule has to name that
        // mount too.
        let denials = [mount, "+"].map(|mount| format!("path \"{mount}/pay/*\" {{ capabilities = [\"deny\"] }}")).join("\n");
        let text = format!("path \"{mount}/*\" {{ capabilities = [\"read\"] }}\n{denials}");
        ana.expect_ok("PUT", &format!("sys/policies/acl/{mount}"), json!({ "policy": text }), &[]).await;
    }
    assert_eq!(
        root.expect_ok("POST", "sys/mounts/soon", json!({ "type": "kv" }), &[]).await,
        Value::Null,
        "her policy is translated without warnings"
    );
    // Ana now holds the policy that she wrote for the mount `later`. It must not grant her more when root creates that mount.
    let ana_principal = format!("token-{}", created["auth"]["accessor"].as_str().unwrap());
    root.expect_ok(
        "POST",
        "auth/token/create",
        json!({ "display_name": ana_principal, "policies": ["later"], "ttl": "1h" }),
        &[],
    )
    .await;
    let warnings = root.expect_ok("POST", "sys/mounts/later", json!({ "type": "kv" }), &[]).await["warnings"].to_string();
    assert!(warnings.contains("and may now hold it") && !warnings.contains("soon"), "{warnings}");
    let set_of = |rules: &[&str]| rules.iter().map(ToString::to_string).collect::<BTreeSet<_>>();
    let rules = async |name: &str| {
        let request = v1::GetPolicyRequest { name: name.into() };
        let rules = cluster.client(None).await.policies().get(request).await.unwrap().rules;
        rules.into_iter().map(|rule| format!("{} {}", rule.deny, rule.path)).collect::<BTreeSet<_>>()
    };
    assert_eq!(rules("later").await, set_of(&["true kv/later/pay/*", "true kv/soon/pay/*"]));
    assert_eq!(rules("soon").await, set_of(&["true kv/later/pay/*", "false kv/soon/*", "true kv/soon/pay/*"]));

    // Ana holds the policy `no-pay`, and callers cannot change their own policies. So its deny rule does not cover the mount that she creates, and
    // the policy `staff` grants nothing in that mount until another caller updates the deny rule.
    let write = async |name: &str, (path, capability): (&str, &str)| {
        let text = format!("path {path:?} {{ capabilities = [{capability:?}] }}");
        root.expect_ok("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    };
    write("no-pay", ("+/pay/*", "deny")).await;
    write("staff", ("last/*", "read")).await;
    root.expect_ok(
        "POST",
        "auth/token/create",
        json!({ "display_name": ana_principal, "policies": ["no-pay"], "ttl": "1h" }),
        &[],
    )
    .await;
    let warnings = ana.expect_ok("POST", "sys/mounts/last", json!({ "type": "kv" }), &[]).await["warnings"].to_string();
    assert!(warnings.contains("another policy may deny some of it") && rules("staff").await.is_empty(), "{warnings}");
    // Writing a policy first applies all pending translations, including that of this policy's old text. This happens even if the
    // new text is rejected.
    root.expect_error("PUT", "sys/policies/acl/no-pay", json!({ "policy": "path {" })).await;
    assert_eq!(rules("no-pay").await, set_of(&["true kv/last/pay/*", "true kv/later/pay/*", "true kv/soon/pay/*"]));
    assert_eq!(rules("staff").await, set_of(&["false kv/last/*"]));

    // `lead` may change only the policy `crew`. That policy has its own deny rule and sorts first by name, but its allow rule is
    // still withheld until the deny rules of the other policies cover the new mount.
    let allowed = [("*", "crew", "environments,policies"), ("vault", "+/crew", "create,read,update,metadata")];
    let allowed = allowed.map(|(environment, path, capabilities)| v1::Rule {
        environment: environment.into(),
        path: path.into(),
        capabilities: capabilities.split(',').map(Into::into).collect(),
        ..Default::default()
    });
    let lead = v1::Policy { name: "lead".into(), rules: allowed.into(), ..Default::default() };
    cluster.client(None).await.policies().put(v1::PutPolicyRequest { policy: Some(lead), expect: None }).await.unwrap();
    let created = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["lead"], "ttl": "1h" }), &[]).await;
    let lead = Client { cluster: &cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
    let text = "path \"crew/*\" { capabilities = [\"read\"] }\npath \"crew/own/*\" { capabilities = [\"deny\"] }";
    root.expect_ok("PUT", "sys/policies/acl/crew", json!({ "policy": text }), &[]).await;
    lead.expect_ok("POST", "sys/mounts/crew", json!({ "type": "kv" }), &[]).await;
    assert_eq!(rules("crew").await, set_of(&["true kv/crew/own/*"]));
    write("any", ("secret/data/app", "read")).await;
    assert_eq!(rules("crew").await, set_of(&["false kv/crew/*", "true kv/crew/own/*"]));

    // Once the mount `team` exists, the policy `odd` cannot be translated. Until it is rewritten, it is treated as denying
    // everything.
    let text = "path \"+/pay/*\" { capabilities = [\"deny\"] }\npath \"team/pay/ceo\" { capabilities = [\"read\"] }";
    root.expect_ok("PUT", "sys/policies/acl/odd", json!({ "policy": text }), &[]).await;
    write("team", ("team/*", "read")).await;
    let warnings = root.expect_ok("POST", "sys/mounts/team", json!({ "type": "kv" }), &[]).await["warnings"].to_string();
    assert!(warnings.contains("a denial always wins") && rules("team").await.is_empty(), "{warnings}");
    write("odd", ("+/pay/*", "deny")).await;
    assert_eq!(rules("team").await, set_of(&["false kv/team/*"]));

    // Ana writes a role before root configures its mount. The role allows no logins, because Ana may not grant its policy.
    let role = json!({ "role_type": "jwt", "bound_audiences": "holdfast", "bound_subject": "ana", "token_policies": "later" });
    ana.expect_ok("POST", "auth/jwt/role/mine", role, &[]).await;
    let config = json!({ "bound_issuer": "https://ci.example.org", "jwt_validation_pubkeys": [KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem()] });
    root.expect_ok("POST", "auth/jwt/config", config, &[]).await;
    let issuers = cluster.client(None).await.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    assert!(issuers.is_empty(), "{issuers:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_policy_keeps_its_meaning_until_an_operator_confirms_the_upgrade() {
    let directory = tempfile::tempdir().unwrap();
    let mut cli = CliFixture { cluster: level_7_cluster(directory.path(), 1).await, directory };
    let root = Client::new(&cli.cluster, cli.cluster.root_token().expose());
    let wide =
        r#"path "secret/data/*" { capabilities = ["create", "update"] } path "sys/mounts/*" { capabilities = ["update"] }"#;
    root.post("sys/policies/acl/wide", json!({ "policy": wide })).await;
    root.post("sys/policies/acl/prod", json!({ "policy": r#"path "secret/data/prod/*" { capabilities = ["read"] }"# })).await;
    let created = root.post("auth/token/create", json!({ "policies": ["wide", "prod"] })).await;

    cli.cluster.kill_all();
    cli.cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", None);
    cli.cluster.start_all();
    cli.cluster.ready().await;
    let recorded = |operation: &str| cli.stdout_of(&["audit", "query", "--operation", operation]);
    until("the feature level has been raised", async || {
        recorded("level.raised").contains(&format!("level: {}", node_domain::operation::NEWEST_LEVEL))
    })
    .await;
    let holder = Client::new(&cli.cluster, created["auth"]["client_token"].as_str().unwrap());
    let codes = async || {
        let write = holder.send("POST", "secret/data/prod/db", json!({ "data": { "a": 1 } }), &[]).await;
        [write.code, holder.send("POST", "sys/mounts/new", json!({ "type": "kv" }), &[]).await.code]
    };
    let check = || serde_json::from_str::<Value>(&cli.stdout_of(&["policy", "check-upgrade", "-o", "json"])).unwrap();
    let difference = |policies: &[&str], gained: bool, path: &str, capabilities: &[&str]| json!({ "policies": policies, "gained": gained, "native": false, "path": path, "capabilities": capabilities });
    let found = check();
    for expected in [
        difference(&["wide"], true, "sys/mounts/*", &["update"]),
        difference(&["prod", "wide"], false, "secret/data/prod/*", &["create", "update"]),
    ] {
        assert!(found["differences"].as_array().unwrap().contains(&expected), "{found}");
    }
    assert_eq!(codes().await, [200, 403]);

    cli.stdout_of(&["policy", "confirm-upgrade", "--all"]);
    assert_eq!(codes().await, [403, 204]);
    assert_eq!((check()["policies"].clone(), recorded("policy.enforce").matches("policy.enforce").count()), (json!([]), 2));
}
