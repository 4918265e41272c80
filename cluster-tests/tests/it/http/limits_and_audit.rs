//! Limits come before work, and the journal tells the truth without holding a credential: single cases, beside the guards in `every_route`.

use super::curl::{Answer, curl};
use super::vault::Client;
use super::{JSON, world};
use cluster_tests::processes::{ProcessCluster, binary};
use cluster_tests::waiting::until;
use futures::TryStreamExt;
use proto::v1;
use serde_json::{Value, json};

const NONE: Value = Value::Null;

async fn rest(client: &Client<'_>, method: &str, path: &str, body: &str) -> Answer {
    let token = format!("authorization: Bearer {}", client.token);
    let arguments = [&["--request", method, "--header", &token][..], &JSON].concat();
    curl(client.cluster, 0, &format!("/api/v1/{path}"), &arguments, body.as_bytes()).await
}

/// A token called `name` with one rule. `terms` are more fields of the token.
async fn holder<'a>(
    root: &Client<'a>,
    name: &str,
    environment: &str,
    path: &str,
    capabilities: &[&str],
    mut terms: Value,
) -> Client<'a> {
    let rules = json!({ "rules": [{ "environment": environment, "path": path, "capabilities": capabilities }] });
    assert_eq!(rest(root, "PUT", &format!("policies/{name}"), &rules.to_string()).await.code, 200);
    terms["principal"] = name.into();
    terms["policies"] = json!([name]);
    let made = rest(root, "POST", "tokens", &terms.to_string()).await.json();
    Client { cluster: root.cluster, token: made["token"].as_str().unwrap().to_owned() }
}

/// The records of an operation, newest first.
async fn records(cluster: &ProcessCluster, operation: &str) -> Vec<v1::AuditRecord> {
    let query = v1::QueryRequest { operation: operation.into(), ..Default::default() };
    cluster.client(None).await.audit().query(query).await.unwrap().try_collect().await.unwrap()
}

/// What the command line prints for root, on both streams.
async fn holdfast(cluster: &ProcessCluster, arguments: &[&str]) -> String {
    let mut command = tokio::process::Command::new(binary("holdfast"));
    command.args(arguments).env("HOLDFAST_CONFIG", cluster.kit().join("client.toml")).env("XDG_STATE_HOME", cluster.kit());
    let output = command.env("HOLDFAST_TOKEN", cluster.root_token().expose()).env("CLICOLOR_FORCE", "1").output().await.unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{arguments:?}: {printed}");
    printed
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_and_permissions_are_checked_before_work() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    a_large_body_is_not_parsed_for_a_caller_who_may_not_write(&root).await;
    a_value_is_refused_or_every_api_reads_it(&root).await;
    long_lists_and_deep_policies_are_refused(&root).await;
    a_refused_request_leaves_no_settings_behind(&root).await;
    a_large_write_is_denied_as_a_small_one_is(&root).await;
    oversized_logins_and_key_requests_are_recorded(&root).await;
}

async fn a_large_write_is_denied_as_a_small_one_is(root: &Client<'_>) {
    let creator = holder(root, "creator", "production", "new/*", &["create"], json!({})).await;
    let put = async |path: &str, bytes: usize| {
        let answer =
            rest(&creator, "PUT", &format!("environments/{path}"), &json!({ "value": "a".repeat(bytes) }).to_string()).await;
        let record = records(root.cluster, "secret.put").await.swap_remove(0);
        (answer.code, record.outcome, record.reason)
    };
    assert_eq!(put("production/secrets/new/a", 100_000).await.0, 200);
    for path in ["production/secrets/new/a", "production/secrets/other", "staging/secrets/new/a"] {
        let small = put(path, 10).await;
        assert_eq!((small.0, put(path, 100_000).await), (403, small));
    }
    assert_eq!(put("production/secrets/other", 1_100_000).await.0, 403, "the value is not looked at");
}

async fn oversized_logins_and_key_requests_are_recorded(root: &Client<'_>) {
    let long = "a".repeat(40_000);
    for (path, body, operation) in [
        ("login/password", json!({ "user": "ana", "password": long }), "login.password"),
        ("login/machine", json!({ "secret_id": long }), "login.machine"),
        ("wrappings", json!({ "about": long }), "wrap"),
        ("wrappings/unwrap", json!({ "token": long }), "unwrap"),
        ("keys/rotate", json!({ "environment": long }), "key.rotate"),
        ("keys/rekey", json!({ "current": [long] }), "rekey"),
        ("seal/root-token", json!({ "current": [long] }), "root"),
    ] {
        let answer = rest(root, "POST", path, &body.to_string()).await;
        let all = records(root.cluster, "").await;
        let record = all.iter().find(|record| record.outcome == "refused").unwrap();
        assert!(
            answer.code == 400 && record.operation.contains(operation) && record.reason.contains("too large"),
            "{answer:?} {record:?}"
        );
    }
}

async fn a_large_body_is_not_parsed_for_a_caller_who_may_not_write(root: &Client<'_>) {
    let reader = holder(root, "reader", "production", "*", &["read"], json!({})).await;
    // Not even JSON: the permission is checked first.
    let broken = format!(r#"{{"data": {{"a": [{}"#, r#"{"":0},"#.repeat(5000));
    let token = format!("x-vault-token: {}", reader.token);
    let answer =
        curl(root.cluster, 0, "/v1/secret/data/big", &[&["--header", &token][..], &JSON].concat(), broken.as_bytes()).await;
    let record = &records(root.cluster, "secret.put").await[0];
    assert_eq!((answer.code, &*record.actor, &*record.outcome, &*record.subject), (403, "reader", "denied", "big"));
    let large = json!({ "data": { "a": vec![json!({ "n": 0 }); 5000], "b": "{".repeat(500_000) } });
    root.gets("POST", "secret/data/big", large.clone(), &[]).await;
    assert!(reader.gets("GET", "secret/data/big", NONE, &[]).await["data"]["data"] == large["data"]);
    let batch = json!({ "batch_input": vec![json!({ "plaintext": "YQ==" }); 2000] });
    root.gets("POST", "staging/transit/encrypt/cards", batch.clone(), &[]).await;
    assert_eq!(reader.is_refused("POST", "staging/transit/encrypt/cards", batch).await, 403);
    root.gets("POST", "staging/transit/hmac/cards/sha2-512", json!({ "input": "YWFh".repeat(400_000) }), &[]).await;

    let answer = rest(root, "PUT", "roles/wide", &json!({ "description": "a".repeat(40_000) }).to_string()).await;
    let record = &records(root.cluster, "role.put").await[0];
    assert_eq!((answer.code, &*record.outcome, &*record.subject), (400, "refused", "wide"), "an oversized request is on record");
}

async fn a_value_is_refused_or_every_api_reads_it(root: &Client<'_>) {
    let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
    let secrets = root.cluster.client(None).await;
    for (field, is_accepted) in [(nested(120), true), (nested(121), false), (nested(100_000), false), ("1e999".into(), false)] {
        let put = rest(root, "PUT", "environments/production/secrets/deep", &format!(r#"{{"value": {{"a": {field}}}}}"#)).await;
        assert_eq!(put.code, if is_accepted { 200 } else { 400 }, "{put:?}");
        let value = Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json: [("a".into(), field)].into() })) });
        let put = v1::PutRequest { environment: "production".into(), path: "deep".into(), value, ..Default::default() };
        assert_eq!(secrets.secrets().put(put).await.is_ok(), is_accepted);
        root.gets("GET", "secret/data/deep", NONE, &[]).await;
    }
}

async fn long_lists_and_deep_policies_are_refused(root: &Client<'_>) {
    let names = |count: usize| (0..count).map(|number| format!("u{number}")).collect::<Vec<_>>().join(",");
    root.gets("POST", "staging/ssh/config/ca", json!({ "key_type": "ed25519" }), &[]).await;
    root.gets(
        "POST",
        "staging/ssh/roles/any",
        json!({ "key_type": "ca", "allow_user_certificates": true, "allowed_users": "*" }),
        &[],
    )
    .await;
    for (count, code) in [(256, 200), (257, 400), (4000, 400), (100_000, 400)] {
        let before = root.cluster.processor_time(0);
        let answer = root
            .ask("POST", "staging/ssh/issue/any", json!({ "key_type": "ed25519", "valid_principals": names(count) }), &[])
            .await;
        let took = root.cluster.processor_time(0) - before;
        assert!(answer.code == code && took.as_millis() < 1000, "{count} principals: {} after {took:?}", answer.code);
    }
    assert_eq!(root.is_refused("POST", "identity/entity", json!({ "name": "wide", "policies": names(300) })).await, 400);
    assert_eq!(rest(root, "GET", "policies/u0", "").await.code, 404, "no placeholder policy is left behind");
    for step in ["[for x in ", "{for x in ", "\"%{if ", "(", "!", "1+"] {
        assert_eq!(
            root.is_refused("PUT", "sys/policies/acl/deep", json!({ "policy": format!("a = {}", step.repeat(1000)) })).await,
            400
        );
    }
}

async fn a_refused_request_leaves_no_settings_behind(root: &Client<'_>) {
    let policy = |path: &str| json!({ "policy": format!(r#"path "{path}" {{ capabilities = ["create", "read", "update", "delete", "list", "sudo"] }}"#) });
    root.put_native_policy("app").await;
    root.gets("PUT", "sys/policies/acl/logins", policy("auth/*"), &[]).await;
    root.gets("POST", "auth/approle/role/web", json!({ "token_policies": "app" }), &[]).await;
    let made = root.gets("POST", "auth/token/create", json!({ "policies": ["logins"], "display_name": "eve" }), &[]).await;
    let eve = Client { cluster: root.cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
    for (path, body, entry) in [
        ("auth/approle/role/web/role-id", json!({ "role_id": "chosen-by-eve" }), "role-ids/chosen-by-eve"),
        ("auth/approle/role/own", json!({ "token_policies": "app", "secret_id_ttl": "1h" }), "approles/own"),
        (
            "auth/userpass/users/own",
            json!({ "token_policies": "app", "password": "0123456789abcdef", "token_num_uses": 3 }),
            "users/own",
        ),
    ] {
        assert_eq!(eve.is_refused("POST", path, body).await, 403, "{path}");
        let left = rest(root, "GET", &format!("environments/vault/secrets/{entry}"), "").await;
        assert!([404, 410].contains(&left.code), "{entry}: {left:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_journal_tells_what_happened_and_holds_no_credential() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    no_record_and_no_listing_has_a_role_id(&root).await;
    a_query_shows_the_address_and_the_detail(&root).await;
    a_failed_decryption_is_recorded_as_refused(&root).await;
    refusals_of_the_vault_api_name_what_was_asked(&root).await;
    an_answer_names_the_record_of_the_request(&root).await;
    a_reason_cannot_drive_the_terminal_of_the_approver(&root).await;
    a_bound_token_sees_only_the_mounts_of_its_environments(&root).await;
    sealing_an_environment_closes_its_mounts(&root).await;
}

async fn open_role(root: &Client<'_>, name: &str) -> String {
    let role = json!({ "bind_secret_id": false, "secret_id_bound_cidrs": "127.0.0.0/8", "token_policies": "app" });
    root.gets("POST", &format!("auth/approle/role/{name}"), role, &[]).await;
    root.gets("GET", &format!("auth/approle/role/{name}/role-id"), NONE, &[]).await["data"]["role_id"]
        .as_str()
        .unwrap()
        .to_owned()
}

async fn exported(cluster: &ProcessCluster) -> Vec<u8> {
    let records = cluster.client(None).await.audit().export(v1::ExportRequest::default()).await.unwrap();
    records.map_ok(|record| record.leaf.to_vec()).try_concat().await.unwrap()
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

async fn no_record_and_no_listing_has_a_role_id(root: &Client<'_>) {
    let mut ids = vec![open_role(root, "generated").await, open_role(root, "chosen").await];
    for chosen in ["first-chosen-id", "second-chosen-id"] {
        root.gets("POST", "auth/approle/role/chosen/role-id", json!({ "role_id": chosen }), &[]).await;
        root.gets("POST", "auth/approle/login", json!({ "role_id": chosen }), &[]).await;
        ids.push(chosen.to_owned());
    }
    root.gets("POST", "auth/approle/login", json!({ "role_id": ids[0] }), &[]).await;
    let lister = holder(root, "lister", "*", "*", &["list", "read", "audit"], json!({})).await;
    let mut shown = Vec::new();
    for path in ["secrets?recursive=true", "search", "history/approles/chosen", "secrets/approles/chosen"] {
        shown.extend(rest(&lister, "GET", &format!("environments/vault/{path}"), "").await.body.into_bytes());
    }
    shown.extend(rest(&lister, "GET", "audit/totals?environment=vault", "").await.body.into_bytes());
    assert_eq!(rest(&lister, "GET", "environments/vault/secrets/role-ids/second-chosen-id", "").await.code, 403);
    assert!(rest(root, "GET", "environments/vault/secrets?recursive=true", "").await.body.contains("second-chosen-id"));
    let journal = exported(root.cluster).await;
    assert!(contains(&journal, b"role-ids/~masked"));
    for id in ids {
        assert!(!contains(&shown, id.as_bytes()), "{id} is listed: {}", String::from_utf8_lossy(&shown));
        let raw = storage_crypto::hex::decode(&id).unwrap_or_else(|_| id.clone().into_bytes());
        assert!(!contains(&journal, id.as_bytes()) && !contains(&journal, &raw), "{id} is in the journal");
    }
}

async fn a_query_shows_the_address_and_the_detail(root: &Client<'_>) {
    root.gets(
        "POST",
        "staging/pki/root/generate/internal",
        json!({ "common_name": "Root", "key_type": "ec", "ttl": "24h" }),
        &[],
    )
    .await;
    let role = json!({ "allowed_domains": "example.org", "allow_subdomains": true, "key_type": "ec", "ttl": "1h" });
    root.gets("POST", "staging/pki/roles/web", role, &[]).await;
    let names = json!({ "common_name": "pay.example.org", "alt_names": "shop.example.org" });
    let issued = root.gets("POST", "staging/pki/issue/web", names, &[]).await;
    holder(root, "payroll", "production", "salaries/*", &["read"], json!({})).await;
    let detail = async |operation: &str| {
        let printed = holdfast(root.cluster, &["audit", "query", "--operation", operation, "--detail", "-o", "json"]).await;
        serde_json::from_str::<Value>(&printed).unwrap()["records"][0]["detail"].clone()
    };
    let certificate = detail("pki.issue").await;
    assert_eq!((&certificate["name"], &certificate["serial"]), (&json!("pay.example.org"), &issued["data"]["serial_number"]));
    assert!(certificate["alternative_names"].to_string().contains("shop.example.org"), "{certificate}");
    let rule = json!({ "environment": "production", "path": "salaries/*", "capabilities": ["read"], "effect": "allow" });
    let shown = detail("policy.put").await["rules"][0].clone();
    assert!(rule.as_object().unwrap().iter().all(|(name, value)| shown[name] == *value), "{shown}");
    let token = detail("token.create").await.to_string();
    assert!(token.contains(r#""policies":["payroll"]"#) && !token.contains("hash"), "{token}");
    let table = holdfast(root.cluster, &["audit", "query", "--operation", "policy.put", "--limit", "1"]).await;
    assert!(table.contains("127.0.0.1") && table.contains("salaries/*"), "{table}");
}

async fn a_failed_decryption_is_recorded_as_refused(root: &Client<'_>) {
    let encrypted = root.gets("POST", "staging/transit/encrypt/cards", json!({ "plaintext": "YQ==" }), &[]).await;
    let good = json!({ "ciphertext": encrypted["data"]["ciphertext"] });
    let bad = json!({ "ciphertext": format!("vault:v1:{}", "A".repeat(40)) });
    let outcomes = async || {
        records(root.cluster, "transit.decrypt").await.into_iter().rev().map(|record| record.outcome).collect::<Vec<_>>()
    };
    assert_eq!(root.is_refused("POST", "staging/transit/decrypt/cards", bad.clone()).await, 400);
    assert_eq!(outcomes().await, ["refused"]);
    assert_eq!(root.gets("POST", "staging/transit/decrypt/cards", good.clone(), &[]).await["data"]["plaintext"], "YQ==");
    root.ask("POST", "staging/transit/decrypt/cards", json!({ "batch_input": [good, bad] }), &[]).await;
    assert_eq!(outcomes().await, ["refused", "done", "done", "refused"], "a batch that fails in part has both records");
}

async fn refusals_of_the_vault_api_name_what_was_asked(root: &Client<'_>) {
    let newest = async |operation: &str| {
        let record = records(root.cluster, operation).await.remove(0);
        format!("{} {} {}", record.actor, record.outcome, record.subject)
    };
    let nobody = Client { cluster: root.cluster, token: String::new() };
    assert_eq!(nobody.is_refused("PUT", "sys/policies/acl/mine", json!({ "policy": "path \"*\" {}" })).await, 403);
    assert_eq!(newest("policy.put").await, "- denied sys/policies/acl/mine");
    assert_eq!(nobody.is_refused("GET", "auth/token/lookup/a-chosen-token", NONE).await, 403);
    assert_eq!(newest("token.lookup").await, "- denied auth/token/lookup");
    assert_eq!(root.is_refused("PUT", "sys/policies/acl/broken", json!({ "policy": "path {" })).await, 400);
    assert_eq!(newest("policy.put").await, "root refused sys/policies/acl/broken");
}

async fn an_answer_names_the_record_of_the_request(root: &Client<'_>) {
    // Its first request also records the address and a use of the token.
    let writer = holder(root, "writer", "staging", "*", &["create"], json!({ "uses_max": 5 })).await;
    let written = rest(&writer, "PUT", "environments/staging/secrets/first", r#"{"value": "a"}"#).await.json();
    assert_eq!(written["index"], records(root.cluster, "secret.put").await[0].seq);
}

async fn a_reason_cannot_drive_the_terminal_of_the_approver(root: &Client<'_>) {
    rest(root, "PUT", "environments/staging/secrets/db", r#"{"value": "0123456789abcdef"}"#).await;
    holdfast(root.cluster, &["rotate", "schedule", "db", "--never", "-e", "staging"]).await;
    holdfast(root.cluster, &["env", "set", "staging", "--emergency-approvals", "1"]).await;
    let asker = holder(root, "asker", "staging", "db", &["update"], json!({})).await;
    let emergency = json!({ "paths": ["db"], "emergency": true, "reason": "x\u{1b}]0;title\u{7}\r\nFORGED" });
    assert_eq!(rest(&asker, "POST", "environments/staging/rotations", &emergency.to_string()).await.code, 200);
    let alerts = rest(root, "GET", "alerts", "").await.json()["alerts"].clone();
    let alert = alerts
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|alert| alert["text"].as_str())
        .find(|text| text.contains("FORGED"))
        .unwrap()
        .to_owned();
    for text in [holdfast(root.cluster, &["rotate", "status", "-e", "staging"]).await, alert] {
        assert!(text.contains("FORGED") && !text.contains("\nFORGED") && !text.contains(['\u{7}', '\r']), "{text:?}");
    }
}

async fn a_bound_token_sees_only_the_mounts_of_its_environments(root: &Client<'_>) {
    for (path, kind) in [("production/sys/mounts/merger", "kv"), ("sys/auth/partners", "userpass"), ("sys/audit/siem", "journal")]
    {
        root.gets("POST", path, json!({ "type": kind, "description": "confidential" }), &[]).await;
    }
    root.gets("POST", "staging/sys/mounts/own", json!({ "type": "kv" }), &[]).await;
    root.gets("POST", "sys/quotas/rate-limit/confidential", json!({ "rate": 100_000 }), &[]).await;
    let bound = holder(root, "bound", "staging", "app", &["read"], json!({ "environments": ["staging"] })).await;
    for path in [
        "production/sys/mounts",
        "production/sys/mounts/merger/tune",
        "production/sys/internal/ui/mounts/merger/a",
        "sys/mounts",
        "sys/mounts/production/merger",
        "sys/internal/ui/mounts",
        "sys/auth",
        "sys/auth/partners",
        "sys/auth/partners/tune",
        "sys/audit",
        "sys/quotas/rate-limit?list=true",
    ] {
        assert!(root.ask("GET", path, NONE, &[]).await.body.contains("confidential"), "{path}");
        assert!(!bound.ask("GET", path, NONE, &[]).await.body.contains("confidential"), "{path}");
    }
    assert!(bound.gets("GET", "staging/sys/mounts", NONE, &[]).await["data"].get("own/").is_some());
}

async fn sealing_an_environment_closes_its_mounts(root: &Client<'_>) {
    let inside = ["--header", "x-vault-namespace: production"];
    root.gets("POST", "sys/mounts/keys", json!({ "type": "transit" }), &inside).await;
    for path in ["production/merger/db", "staging/own/db"] {
        root.gets("POST", path, json!({ "password": "a" }), &[]).await;
    }
    let wrapped = root.gets("GET", "production/merger/db", NONE, &["--header", "x-vault-wrap-ttl: 5m"]).await;
    let codes = async || {
        [
            root.ask("GET", "merger/db", NONE, &inside).await.code,
            root.ask("LIST", "production/merger/", NONE, &[]).await.code,
            root.ask("POST", "keys/encrypt/cards", json!({ "plaintext": "YQ==" }), &inside).await.code,
            rest(root, "GET", "environments/vault/secrets/kv/production/merger/db", "").await.code,
            root.ask("POST", "sys/wrapping/unwrap", json!({ "token": wrapped["wrap_info"]["token"] }), &[]).await.code,
            root.ask("GET", "staging/own/db", NONE, &[]).await.code,
        ]
    };
    assert_eq!(rest(root, "POST", "environments/production/seal", "").await.code, 200);
    assert_eq!(codes().await, [503, 503, 503, 503, 503, 200]);
    assert_eq!(rest(root, "POST", "environments/production/unseal", "").await.code, 200);
    assert_eq!(codes().await, [200; 6]);
}

#[tokio::test(flavor = "multi_thread")]
async fn health_names_the_roles_whose_ids_an_earlier_release_recorded() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set_variable("HOLDFAST_FEATURE_LEVEL", Some("6"));
    cluster.start_all();
    cluster.ready().await;
    let token = cluster.root_token().expose().to_owned();
    let old = open_role(&Client { cluster: &cluster, token: token.clone() }, "early").await;
    let before = exported(&cluster).await;
    assert!(contains(&before, &storage_crypto::hex::decode(&old).unwrap()), "older members must compute the same records");

    cluster.kill_all();
    cluster.set_variable("HOLDFAST_FEATURE_LEVEL", None);
    cluster.start_all();
    cluster.ready().await;
    until("the level has risen", async || records(&cluster, "level.raised").await.len() == 3).await;
    let root = Client { cluster: &cluster, token };
    open_role(&root, "late").await;
    assert!(exported(&cluster).await.starts_with(&before), "old records stay as they are");
    let health = async || rest(&root, "GET", "cluster/health", "").await.body;
    until("health warns", async || health().await.contains("contain: early.")).await;
    root.gets("DELETE", "auth/approle/role/early", NONE, &[]).await;
    until("the warning ends, and a new role raises none", async || !health().await.contains("role-ids")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_the_node_sends_again_is_answered_as_done() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    cluster.ready().await;
    let root = Client { cluster: &cluster, token: cluster.root_token().expose().to_owned() };
    let is_over = std::sync::atomic::AtomicBool::new(false);
    let write = async |writer: usize| {
        for number in (0..).take_while(|_| !is_over.load(std::sync::atomic::Ordering::Relaxed)) {
            let path = if writer == 0 { "cubbyhole/note" } else { "identity/entity" };
            let answer = root.ask("POST", path, json!({ "name": format!("e{writer}-{number}") }), &[]).await;
            assert!(answer.code < 300 || answer.code == 503, "{answer:?}");
        }
    };
    // Each stall of the whole cluster ends the term of the leader while changes are in flight. The race is not hit in every run.
    let stall = async {
        for _ in 0..3 {
            for (signal, ms) in [(libc::SIGCONT, 700), (libc::SIGSTOP, 1000)] {
                (0..3).for_each(|node| cluster.signal(node, signal));
                tokio::time::sleep(std::time::Duration::from_millis(ms)).await;
            }
        }
        (0..3).for_each(|node| cluster.signal(node, libc::SIGCONT));
        is_over.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    tokio::join!(futures::future::join_all((0..4).map(&write)), stall);
}
