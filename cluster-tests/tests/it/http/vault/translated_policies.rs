//! Policies that are translated into native rules, as they are below feature level 8 and until an operator confirms their upgrade.

use super::*;
use crate::command_line::Desk;
use cluster_tests::waiting::until;
use futures::future::join_all;
use proto::v1;
use rcgen::KeyPair;
use std::collections::BTreeSet;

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
        let policy = format!("sys/policies/acl/{name}");
        let mount = format!("sys/mounts/{name}");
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
    let nodes = &cluster;
    let token = token.as_str();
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
    // The administrator of a mount can point it at another folder of its name.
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
    cluster.client(None).await.policies().put(v1::PutPolicyRequest { policy: Some(keeper), expect: None }).await.unwrap();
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
async fn what_an_administrator_wrote_comes_into_force_by_his_rights_and_not_by_those_of_root() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = earlier_cluster(directory.path(), 1).await;
    let root = Client::new(&cluster, cluster.root_token().expose());
    let all = "capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"]";
    let text = format!("path \"auth/*\" {{ {all} }}\npath \"sys/*\" {{ {all} }}");
    root.gets("PUT", "sys/policies/acl/admin", json!({ "policy": text }), &[]).await;
    let made = root.gets("POST", "auth/token/create", json!({ "policies": ["admin"], "ttl": "1h" }), &[]).await;
    let ana = Client { cluster: &cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
    ana.gets("POST", "auth/token/create", json!({ "ttl": "1m" }), &[]).await;

    for mount in ["soon", "later"] {
        // In its own mount, the first line is more specific than one that begins with `+`: the denial has to name that mount, too.
        let denials = [mount, "+"].map(|mount| format!("path \"{mount}/pay/*\" {{ capabilities = [\"deny\"] }}")).join("\n");
        let text = format!("path \"{mount}/*\" {{ capabilities = [\"read\"] }}\n{denials}");
        ana.gets("PUT", &format!("sys/policies/acl/{mount}"), json!({ "policy": text }), &[]).await;
    }
    assert_eq!(root.gets("POST", "sys/mounts/soon", json!({ "type": "kv" }), &[]).await, Value::Null, "it is as she wrote it");
    // Ana now holds the policy that she wrote for the mount `later`. It must not give her more when root makes that mount.
    let own = format!("token-{}", made["auth"]["accessor"].as_str().unwrap());
    root.gets("POST", "auth/token/create", json!({ "display_name": own, "policies": ["later"], "ttl": "1h" }), &[]).await;
    let told = root.gets("POST", "sys/mounts/later", json!({ "type": "kv" }), &[]).await["warnings"].to_string();
    assert!(told.contains("and may now hold it") && !told.contains("soon"), "{told}");
    let of = |rules: &[&str]| rules.iter().map(ToString::to_string).collect::<BTreeSet<_>>();
    let rules = async |name: &str| {
        let asked = v1::GetPolicyRequest { name: name.into() };
        let rules = cluster.client(None).await.policies().get(asked).await.unwrap().rules;
        rules.into_iter().map(|rule| format!("{} {}", rule.deny, rule.path)).collect::<BTreeSet<_>>()
    };
    assert_eq!(rules("later").await, of(&["true kv/later/pay/*", "true kv/soon/pay/*"]));
    assert_eq!(rules("soon").await, of(&["true kv/later/pay/*", "false kv/soon/*", "true kv/soon/pay/*"]));

    // Ana holds the policy `no-pay`, and callers cannot change their own policies. So its deny rule does not cover the mount that she creates, and
    // the policy `staff` grants nothing in that mount until another caller updates the deny rule.
    let write = async |name: &str, (path, word): (&str, &str)| {
        let text = format!("path {path:?} {{ capabilities = [{word:?}] }}");
        root.gets("PUT", &format!("sys/policies/acl/{name}"), json!({ "policy": text }), &[]).await;
    };
    write("no-pay", ("+/pay/*", "deny")).await;
    write("staff", ("last/*", "read")).await;
    root.gets("POST", "auth/token/create", json!({ "display_name": own, "policies": ["no-pay"], "ttl": "1h" }), &[]).await;
    let told = ana.gets("POST", "sys/mounts/last", json!({ "type": "kv" }), &[]).await["warnings"].to_string();
    assert!(told.contains("another policy may deny some of it") && rules("staff").await.is_empty(), "{told}");
    // Writing a policy first puts those in force that wait, the old text of this one included. That holds even when the new text is refused.
    root.is_refused("PUT", "sys/policies/acl/no-pay", json!({ "policy": "path {" })).await;
    assert_eq!(rules("no-pay").await, of(&["true kv/last/pay/*", "true kv/later/pay/*", "true kv/soon/pay/*"]));
    assert_eq!(rules("staff").await, of(&["false kv/last/*"]));

    // `lead` may change the policy `crew` alone. It denies something itself, and its name comes first: what it gives waits all the same, until
    // the denials of the others count in the new mount.
    let may = [("*", "crew", "environments,policies"), ("vault", "+/crew", "create,read,update,metadata")];
    let may = may.map(|(environment, path, words)| v1::Rule {
        environment: environment.into(),
        path: path.into(),
        capabilities: words.split(',').map(Into::into).collect(),
        ..Default::default()
    });
    let lead = v1::Policy { name: "lead".into(), rules: may.into(), ..Default::default() };
    cluster.client(None).await.policies().put(v1::PutPolicyRequest { policy: Some(lead), expect: None }).await.unwrap();
    let made = root.gets("POST", "auth/token/create", json!({ "policies": ["lead"], "ttl": "1h" }), &[]).await;
    let lead = Client { cluster: &cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
    let text = "path \"crew/*\" { capabilities = [\"read\"] }\npath \"crew/own/*\" { capabilities = [\"deny\"] }";
    root.gets("PUT", "sys/policies/acl/crew", json!({ "policy": text }), &[]).await;
    lead.gets("POST", "sys/mounts/crew", json!({ "type": "kv" }), &[]).await;
    assert_eq!(rules("crew").await, of(&["true kv/crew/own/*"]));
    write("any", ("secret/data/app", "read")).await;
    assert_eq!(rules("crew").await, of(&["false kv/crew/*", "true kv/crew/own/*"]));

    // Once there is a mount `team`, the text of `odd` cannot be translated. Until it is written anew, it counts as a denial of everything.
    let text = "path \"+/pay/*\" { capabilities = [\"deny\"] }\npath \"team/pay/ceo\" { capabilities = [\"read\"] }";
    root.gets("PUT", "sys/policies/acl/odd", json!({ "policy": text }), &[]).await;
    write("team", ("team/*", "read")).await;
    let told = root.gets("POST", "sys/mounts/team", json!({ "type": "kv" }), &[]).await["warnings"].to_string();
    assert!(told.contains("a denial always wins") && rules("team").await.is_empty(), "{told}");
    write("odd", ("+/pay/*", "deny")).await;
    assert_eq!(rules("team").await, of(&["false kv/team/*"]));

    // Ana writes a role before root writes the settings of its mount. The role lets nobody in, because Ana may not give the policy that it names.
    let role = json!({ "role_type": "jwt", "bound_audiences": "holdfast", "bound_subject": "ana", "token_policies": "later" });
    ana.gets("POST", "auth/jwt/role/mine", role, &[]).await;
    let about = json!({ "bound_issuer": "https://ci.example.org", "jwt_validation_pubkeys": [KeyPair::generate().unwrap().public_key_pem()] });
    root.gets("POST", "auth/jwt/config", about, &[]).await;
    let issuers = cluster.client(None).await.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    assert!(issuers.is_empty(), "{issuers:?}");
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
    until("the level has risen", async || {
        recorded("level.raised").contains(&format!("level: {}", node_domain::operation::NEWEST_LEVEL))
    })
    .await;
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
