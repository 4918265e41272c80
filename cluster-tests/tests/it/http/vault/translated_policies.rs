//! Policies that are translated into native rules, as they are below feature level 8 and until an operator confirms their upgrade.

use super::*;
use crate::command_line::Desk;
use cluster_tests::waiting::until;
use futures::future::join_all;
use proto::v1;

async fn earlier_cluster(directory: &std::path::Path, nodes: u64) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(directory, nodes);
    cluster.set_variable("HOLDFAST_FEATURE_LEVEL", Some("7"));
    cluster.start_all();
    cluster.ready().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_counts_for_what_is_mounted_or_made_after_it() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = earlier_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let line = |(path, word): &(&str, &str)| format!("path {path:?} {{ capabilities = [{word:?}] }}\n");
    let write = async |name: &str, lines: &[(&str, &str)]| {
        let text: String = lines.iter().map(line).collect();
        root.gets("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    };
    root.gets("POST", "sys/mounts/old", json!({ "type": "kv" }), &[]).await;
    // The denial has a path of version 2 of the engine, which this mount gets below.
    write("old", &[("old/*", "read"), ("old/data/payroll/*", "deny")]).await;
    write("no-payroll", &[("+/data/payroll/*", "deny")]).await;
    root.gets("POST", "sys/mounts/old/tune", json!({ "options": { "version": "2" } }), &[]).await;
    root.gets("POST", "sys/mounts/new", json!({ "type": "kv-v2" }), &[]).await;
    cluster
        .client(None)
        .await
        .environments()
        .create(v1::CreateEnvironmentRequest { name: "later".into(), ..Default::default() })
        .await
        .unwrap();
    // This mount is written straight to where mounts are kept, so making it does not translate the denial again.
    let inside = ["--header", "x-vault-namespace: vault"];
    root.gets("POST", "secret/data/mounts/bare", json!({ "data": { "a": 1 } }), &inside).await;
    let about = json!({ "custom_metadata": { "at": "kv/bare/", "version": "2" } });
    root.gets("POST", "secret/metadata/mounts/bare", about, &inside).await;
    // A mount in which something is denied can be moved, and the denial goes along.
    root.gets("POST", "sys/mounts/spare", json!({ "type": "kv-v2" }), &[]).await;
    root.gets("POST", "sys/remount", json!({ "from": "spare", "to": "moved" }), &[]).await;
    write("new", &[("new/*", "read"), ("later/data/*", "read"), ("bare/*", "read"), ("moved/*", "read")]).await;

    let token = async |policies: &[&str]| {
        let made = json!({ "policies": policies, "ttl": "1h" });
        let made = root.gets("POST", "auth/token/create", made, &[]).await;
        made["auth"]["client_token"].as_str().unwrap().to_owned()
    };
    let both = &["new", "no-payroll"][..];
    for (mount, policies) in [("old", &["old"][..]), ("new", both), ("later", both), ("bare", both), ("moved", both)] {
        let reader = Client { cluster: &cluster, token: token(policies).await };
        for path in ["app", "payroll/ceo"].map(|name| format!("{mount}/data/{name}")) {
            root.gets("POST", &path, json!({ "data": { "a": 1 } }), &[]).await;
            let code = reader.ask("GET", &path, Value::Null, &[]).await.code;
            assert_eq!(code, if path.contains("payroll") { 403 } else { 200 }, "{path}");
        }
    }

    // Somebody changes what is kept of the mount `new`: it seems to have no versions now. The denial still counts after policies are translated
    // again.
    let without_versions = json!({ "custom_metadata": { "at": "kv/new/" } });
    root.gets("POST", "secret/metadata/mounts/new", without_versions, &inside).await;
    root.gets("POST", "sys/mounts/more", json!({ "type": "kv" }), &[]).await;
    let reader = Client { cluster: &cluster, token: token(both).await };
    assert_eq!(reader.ask("GET", "new/payroll/ceo", Value::Null, &[]).await.code, 403);
    reader.gets("GET", "new/app", Value::Null, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_counts_for_what_is_mounted_while_somebody_writes_it() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = earlier_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let holdfast = cluster.client(None).await;
    // Terraform makes what it is told at the same time. Each mount and its policy may come in either order.
    for number in 0..30 {
        let name = format!("team-{number}");
        let text = format!("path \"{name}/payroll/*\" {{ capabilities = [\"deny\"] }}");
        let (policy, mount) = (format!("sys/policies/acl/{name}"), format!("sys/mounts/{name}"));
        tokio::join!(
            root.gets("PUT", &policy, json!({ "policy": text }), &[]),
            root.gets("POST", &mount, json!({ "type": "kv" }), &[])
        );
        let path = format!("kv/{name}/payroll/*");
        let rules = holdfast.policies().get(v1::GetPolicyRequest { name }).await.unwrap().rules;
        assert!(rules.iter().any(|rule| rule.deny && rule.path == path), "{path}: {rules:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_counts_for_all_that_several_nodes_mount_at_the_same_time() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = earlier_cluster(directory.path(), 3).await;
    let token = format!("x-vault-token: {}", cluster.root_token().expose());
    let (nodes, token) = (&cluster, token.as_str());
    let ask = |node: usize, method: &'static str, path: String, body: Value| async move {
        let arguments = ["--request", method, "--data-binary", "@-", "--header", token];
        let answer = curl(nodes, node, &format!("/v1/{path}"), &arguments, body.to_string().as_bytes()).await;
        assert!(answer.code < 300, "{path}: {answer:?}");
        answer
    };
    let text = "path \"+/payroll/*\" { capabilities = [\"deny\"] }";
    let at = || "sys/policies/acl/no-payroll".to_owned();
    ask(0, "PUT", at(), json!({ "policy": text })).await;
    for round in 0..10 {
        let made = (0..3).map(|node| ask(node, "POST", format!("sys/mounts/team-{round}-{node}"), json!({ "type": "kv" })));
        join_all(made).await;
    }
    let asked = v1::GetPolicyRequest { name: "no-payroll".into() };
    let rules = cluster.client(None).await.policies().get(asked).await.unwrap().rules;
    for mount in (0..10).flat_map(|round| (0..3).map(move |node| format!("kv/team-{round}-{node}/payroll/*"))) {
        assert!(rules.iter().any(|rule| rule.deny && rule.path == mount), "{mount}: {rules:?}");
    }
    assert_eq!(ask(0, "GET", at(), Value::Null).await.json()["data"]["policy"], text, "it is still known what it was written as");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_stays_at_its_path_when_that_leads_to_another_mount() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = earlier_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let inside = ["--header", "x-vault-namespace: vault"];
    let write = async |name: &str, path: &str, word: &str| {
        let text = format!("path {path:?} {{ capabilities = [{word:?}] }}");
        root.gets("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    };
    let token = async |policies: &[&str]| {
        let made = json!({ "policies": policies, "ttl": "1h" });
        let made = root.gets("POST", "auth/token/create", made, &[]).await;
        made["auth"]["client_token"].as_str().unwrap().to_owned()
    };
    let mounts = ["moved", "old", "led", "left"];
    for mount in mounts {
        root.gets("POST", &format!("sys/mounts/{mount}"), json!({ "type": "kv-v2" }), &[]).await;
        write(&format!("no-{mount}"), &format!("{mount}/data/payroll/*"), "deny").await;
    }

    // An earlier release did not keep where a policy denies something.
    let at = "secret/metadata/policies/no-old";
    let mut said = root.gets("GET", at, Value::Null, &inside).await["data"]["custom_metadata"].clone();
    assert_eq!(said.as_object_mut().unwrap().remove("denies"), Some(json!("/old")));
    root.gets("POST", at, json!({ "custom_metadata": said }), &inside).await;
    for mount in ["moved", "old"] {
        root.gets("POST", "sys/remount", json!({ "from": mount, "to": format!("{mount}-archive") }), &[]).await;
        root.gets("POST", &format!("sys/mounts/{mount}"), json!({ "type": "kv-v2" }), &[]).await;
    }
    // Whoever looks after a mount can lead it to another folder of its name.
    let elsewhere = json!({ "custom_metadata": { "at": "kv/led~2/", "version": "2" } });
    root.gets("POST", "secret/metadata/mounts/led", elsewhere, &inside).await;
    // Somebody who may write no policy makes the mount `left` anew, without versions: paths mean something else there.
    let may = [("*", "left", "environments"), ("vault", "*", "create,update,list,metadata,delete,destroy")];
    let may = may.map(|(environment, path, words)| v1::Rule {
        environment: environment.into(),
        path: path.into(),
        capabilities: words.split(',').map(Into::into).collect(),
        ..Default::default()
    });
    let keeper = v1::Policy { name: "keeper".into(), rules: may.into(), ..Default::default() };
    cluster.client(None).await.policies().put(v1::PutPolicyRequest { policy: Some(keeper) }).await.unwrap();
    let keeper = Client { cluster: &cluster, token: token(&["keeper"]).await };
    keeper.gets("DELETE", "sys/mounts/left", Value::Null, &[]).await;
    keeper.gets("POST", "sys/mounts/left", json!({ "type": "kv" }), &[]).await;

    for mount in mounts {
        write(mount, &format!("{mount}/data/*"), "read").await;
        let denial = format!("no-{mount}");
        let reader = Client { cluster: &cluster, token: token(&[mount, denial.as_str()]).await };
        for (name, code) in [("app", 200), ("payroll/ceo", 403)] {
            let path = format!("{mount}/data/{name}");
            root.gets("POST", &path, json!({ "data": { "a": 1 } }), &[]).await;
            assert_eq!(reader.ask("GET", &path, Value::Null, &[]).await.code, code, "{path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_policy_keeps_its_meaning_until_an_operator_confirms_the_upgrade() {
    let directory = tempfile::tempdir().unwrap();
    let mut desk = Desk { cluster: earlier_cluster(directory.path(), 1).await, directory };
    let root = Client::new(&desk.cluster, desk.cluster.root_token().expose());
    let wide =
        r#"path "secret/data/*" { capabilities = ["create", "update"] } path "sys/mounts/*" { capabilities = ["update"] }"#;
    root.post("sys/policies/acl/wide", json!({ "policy": wide })).await;
    root.post("sys/policies/acl/prod", json!({ "policy": r#"path "secret/data/prod/*" { capabilities = ["read"] }"# })).await;
    let made = root.post("auth/token/create", json!({ "policies": ["wide", "prod"] })).await;

    desk.cluster.kill_all();
    desk.cluster.set_variable("HOLDFAST_FEATURE_LEVEL", None);
    desk.cluster.start_all();
    desk.cluster.ready().await;
    let recorded = |operation: &str| desk.says(&["audit", "query", "--operation", operation]);
    until("the level has risen", async || recorded("level.raised").contains("features 8")).await;
    let holder = Client::new(&desk.cluster, made["auth"]["client_token"].as_str().unwrap());
    let codes = async || {
        let write = holder.ask("POST", "secret/data/prod/db", json!({ "data": { "a": 1 } }), &[]).await;
        [write.code, holder.ask("POST", "sys/mounts/new", json!({ "type": "kv" }), &[]).await.code]
    };
    let check = || serde_json::from_str::<Value>(&desk.says(&["policy", "check-upgrade", "-o", "json"])).unwrap();
    let difference = |policies: &[&str], gained: bool, path: &str, capabilities: &[&str]| json!({ "policies": policies, "gained": gained, "native": false, "path": path, "capabilities": capabilities });
    let found = check();
    for expected in [
        difference(&["wide"], true, "sys/mounts/*", &["update"]),
        difference(&["prod", "wide"], false, "secret/data/prod/*", &["create", "update"]),
    ] {
        assert!(found["differences"].as_array().unwrap().contains(&expected), "{found}");
    }
    assert_eq!(codes().await, [200, 403]);

    desk.says(&["policy", "confirm-upgrade", "--all"]);
    assert_eq!(codes().await, [403, 204]);
    assert_eq!((check()["policies"].clone(), recorded("policy.enforce").matches("policy.enforce").count()), (json!([]), 2));
}
