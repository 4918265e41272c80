//! Limits are checked before any work is done, and the journal (audit log) is accurate and contains no credentials. These are
//! individual cases; `every_route` has the checks that cover all routes.

use super::curl::{Response, curl};
use super::vault::Client;
use super::{JSON, start_node};
use cluster_tests::processes::{ProcessCluster, binary};
use cluster_tests::wait::until;
use futures::TryStreamExt;
use proto::v1;
use serde_json::{Value, json};

const NONE: Value = Value::Null;

async fn rest(client: &Client<'_>, method: &str, path: &str, body: &str) -> Response {
    let token = format!("authorization: Bearer {}", client.token);
    let arguments = [&["--request", method, "--header", &token][..], &JSON].concat();
    curl(client.cluster, 0, &format!("/api/v1/{path}"), &arguments, body.as_bytes()).await
}

/// Creates a policy with one rule and a token that holds it, both called `name`. `token_fields` are added to the token request.
async fn client_with_rule<'a>(
    root: &Client<'a>,
    name: &str,
    environment: &str,
    path: &str,
    capabilities: &[&str],
    mut token_fields: Value,
) -> Client<'a> {
    let rules = json!({ "rules": [{ "environment": environment, "path": path, "capabilities": capabilities }] });
    assert_eq!(rest(root, "PUT", &format!("policies/{name}"), &rules.to_string()).await.code, 200);
    token_fields["principal"] = name.into();
    token_fields["policies"] = json!([name]);
    let created = rest(root, "POST", "tokens", &token_fields.to_string()).await.json();
    Client { cluster: root.cluster, token: created["token"].as_str().unwrap().to_owned() }
}

/// The records of an operation, newest first.
async fn records(cluster: &ProcessCluster, operation: &str) -> Vec<v1::AuditRecord> {
    let query = v1::QueryRequest { operation: operation.into(), ..Default::default() };
    cluster.client(None).await.audit().query(query).await.unwrap().try_collect().await.unwrap()
}

/// Runs the CLI with the root token, and returns its standard output followed by its standard error.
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
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    a_large_body_is_not_parsed_for_a_caller_who_may_not_write(&root).await;
    a_value_is_either_rejected_or_readable_through_every_api(&root).await;
    long_lists_and_deep_policies_are_refused(&root).await;
    a_refused_request_leaves_no_settings_behind(&root).await;
    large_and_small_writes_are_denied_alike(&root).await;
    oversized_logins_and_key_requests_are_recorded(&root).await;
}

async fn large_and_small_writes_are_denied_alike(root: &Client<'_>) {
    let creator = client_with_rule(root, "creator", "production", "new/*", &["create"], json!({})).await;
    let put = async |path: &str, bytes: usize| {
        let response =
            rest(&creator, "PUT", &format!("environments/{path}"), &json!({ "value": "a".repeat(bytes) }).to_string()).await;
        let record = records(root.cluster, "secret.put").await.swap_remove(0);
        (response.code, record.outcome, record.reason)
    };
    assert_eq!(put("production/secrets/new/a", 100_000).await.0, 200);
    for path in ["production/secrets/new/a", "production/secrets/other", "staging/secrets/new/a"] {
        let small = put(path, 10).await;
        assert_eq!((small.0, put(path, 100_000).await), (403, small));
    }
    assert_eq!(put("production/secrets/other", 1_100_000).await.0, 403, "permission is checked before the size of the value");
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
        let response = rest(root, "POST", path, &body.to_string()).await;
        let all = records(root.cluster, "").await;
        let record = all.iter().find(|record| record.outcome == "refused").unwrap();
        assert!(
            response.code == 400 && record.operation.contains(operation) && record.reason.contains("too large"),
            "{response:?} {record:?}"
        );
    }
}

async fn a_large_body_is_not_parsed_for_a_caller_who_may_not_write(root: &Client<'_>) {
    let reader = client_with_rule(root, "reader", "production", "*", &["read"], json!({})).await;
    // The body is invalid JSON, so a 403 shows that permission is checked before parsing.
    let broken = format!(r#"{{"data": {{"a": [{}"#, r#"{"":0},"#.repeat(5000));
    let token = format!("x-vault-token: {}", reader.token);
    let response =
        curl(root.cluster, 0, "/v1/secret/data/big", &[&["--header", &token][..], &JSON].concat(), broken.as_bytes()).await;
    let record = &records(root.cluster, "secret.put").await[0];
    assert_eq!((response.code, &*record.actor, &*record.outcome, &*record.subject), (403, "reader", "denied", "big"));
    let large = json!({ "data": { "a": vec![json!({ "n": 0 }); 5000], "b": "{".repeat(500_000) } });
    root.expect_ok("POST", "secret/data/big", large.clone(), &[]).await;
    assert!(reader.expect_ok("GET", "secret/data/big", NONE, &[]).await["data"]["data"] == large["data"]);
    let batch = json!({ "batch_input": vec![json!({ "plaintext": "YQ==" }); 2000] });
    root.expect_ok("POST", "staging/transit/encrypt/cards", batch.clone(), &[]).await;
    assert_eq!(reader.expect_error("POST", "staging/transit/encrypt/cards", batch).await, 403);
    root.expect_ok("POST", "staging/transit/hmac/cards/sha2-512", json!({ "input": "YWFh".repeat(400_000) }), &[]).await;

    let response = rest(root, "PUT", "roles/wide", &json!({ "description": "a".repeat(40_000) }).to_string()).await;
    let record = &records(root.cluster, "role.put").await[0];
    assert_eq!((response.code, &*record.outcome, &*record.subject), (400, "refused", "wide"), "an oversized request is recorded");
}

async fn a_value_is_either_rejected_or_readable_through_every_api(root: &Client<'_>) {
    let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
    let secrets = root.cluster.client(None).await;
    for (field, is_accepted) in [(nested(120), true), (nested(121), false), (nested(100_000), false), ("1e999".into(), false)] {
        let put = rest(root, "PUT", "environments/production/secrets/deep", &format!(r#"{{"value": {{"a": {field}}}}}"#)).await;
        assert_eq!(put.code, if is_accepted { 200 } else { 400 }, "{put:?}");
        let value = Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json: [("a".into(), field)].into() })) });
        let put = v1::PutRequest { environment: "production".into(), path: "deep".into(), value, ..Default::default() };
        assert_eq!(secrets.secrets().put(put).await.is_ok(), is_accepted);
        root.expect_ok("GET", "secret/data/deep", NONE, &[]).await;
    }
}

async fn long_lists_and_deep_policies_are_refused(root: &Client<'_>) {
    let names = |count: usize| (0..count).map(|number| format!("u{number}")).collect::<Vec<_>>().join(",");
    root.expect_ok("POST", "staging/ssh/config/ca", json!({ "key_type": "ed25519" }), &[]).await;
    root.expect_ok(
        "POST",
        "staging/ssh/roles/any",
        json!({ "key_type": "ca", "allow_user_certificates": true, "allowed_users": "*" }),
        &[],
    )
    .await;
    for (count, code) in [(256, 200), (257, 400), (4000, 400), (100_000, 400)] {
        let before = root.cluster.cpu_time(0);
        let response = root
            .send("POST", "staging/ssh/issue/any", json!({ "key_type": "ed25519", "valid_principals": names(count) }), &[])
            .await;
        let cpu_time = root.cluster.cpu_time(0) - before;
        assert!(response.code == code && cpu_time.as_millis() < 1000, "{count} principals: {} after {cpu_time:?}", response.code);
    }
    assert_eq!(root.expect_error("POST", "identity/entity", json!({ "name": "wide", "policies": names(300) })).await, 400);
    assert_eq!(rest(root, "GET", "policies/u0", "").await.code, 404, "no placeholder policy is left behind");
    for nesting in ["[for x in ", "{for x in ", "\"%{if ", "(", "!", "1+"] {
        assert_eq!(
            root.expect_error("PUT", "sys/policies/acl/deep", json!({ "policy": format!("a = {}", nesting.repeat(1000)) })).await,
            400
        );
    }
}

async fn a_refused_request_leaves_no_settings_behind(root: &Client<'_>) {
    let policy = |path: &str| json!({ "policy": format!(r#"path "{path}" {{ capabilities = ["create", "read", "update", "delete", "list", "sudo"] }}"#) });
    root.put_native_policy("app").await;
    root.expect_ok("PUT", "sys/policies/acl/logins", policy("auth/*"), &[]).await;
    root.expect_ok("POST", "auth/approle/role/web", json!({ "token_policies": "app" }), &[]).await;
    let created =
        root.expect_ok("POST", "auth/token/create", json!({ "policies": ["logins"], "display_name": "eve" }), &[]).await;
    let eve = Client { cluster: root.cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
    for (path, body, entry) in [
        ("auth/approle/role/web/role-id", json!({ "role_id": "chosen-by-eve" }), "role-ids/chosen-by-eve"),
        ("auth/approle/role/own", json!({ "token_policies": "app", "secret_id_ttl": "1h" }), "approles/own"),
        (
            "auth/userpass/users/own",
            json!({ "token_policies": "app", "password": "0123456789abcdef", "token_num_uses": 3 }),
            "users/own",
        ),
    ] {
        assert_eq!(eve.expect_error("POST", path, body).await, 403, "{path}");
        let leftover = rest(root, "GET", &format!("environments/vault/secrets/{entry}"), "").await;
        assert!([404, 410].contains(&leftover.code), "{entry}: {leftover:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_journal_is_accurate_and_contains_no_credentials() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    role_ids_appear_in_no_record_or_listing(&root).await;
    a_query_shows_the_address_and_the_detail(&root).await;
    a_failed_decryption_is_recorded_as_refused(&root).await;
    vault_api_refusals_record_the_requested_path(&root).await;
    a_response_has_the_index_of_its_audit_record(&root).await;
    a_reason_cannot_inject_escape_sequences_into_the_approvers_terminal(&root).await;
    a_bound_token_sees_only_the_mounts_of_its_environments(&root).await;
    sealing_an_environment_makes_its_mounts_unavailable(&root).await;
}

async fn create_role_without_secret_id(root: &Client<'_>, name: &str) -> String {
    let role = json!({ "bind_secret_id": false, "secret_id_bound_cidrs": "127.0.0.0/8", "token_policies": "app" });
    root.expect_ok("POST", &format!("auth/approle/role/{name}"), role, &[]).await;
    root.expect_ok("GET", &format!("auth/approle/role/{name}/role-id"), NONE, &[]).await["data"]["role_id"]
        .as_str()
        .unwrap()
        .to_owned()
}

async fn export_journal(cluster: &ProcessCluster) -> Vec<u8> {
    let records = cluster.client(None).await.audit().export(v1::ExportRequest::default()).await.unwrap();
    records.map_ok(|record| record.leaf.to_vec()).try_concat().await.unwrap()
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

async fn role_ids_appear_in_no_record_or_listing(root: &Client<'_>) {
    let mut ids =
        vec![create_role_without_secret_id(root, "generated").await, create_role_without_secret_id(root, "chosen").await];
    for chosen in ["first-chosen-id", "second-chosen-id"] {
        root.expect_ok("POST", "auth/approle/role/chosen/role-id", json!({ "role_id": chosen }), &[]).await;
        root.expect_ok("POST", "auth/approle/login", json!({ "role_id": chosen }), &[]).await;
        ids.push(chosen.to_owned());
    }
    root.expect_ok("POST", "auth/approle/login", json!({ "role_id": ids[0] }), &[]).await;
    let lister = client_with_rule(root, "lister", "*", "*", &["list", "read", "audit"], json!({})).await;
    let mut listings = Vec::new();
    for path in ["secrets?recursive=true", "search", "history/approles/chosen", "secrets/approles/chosen"] {
        listings.extend(rest(&lister, "GET", &format!("environments/vault/{path}"), "").await.body.into_bytes());
    }
    listings.extend(rest(&lister, "GET", "audit/totals?environment=vault", "").await.body.into_bytes());
    assert_eq!(rest(&lister, "GET", "environments/vault/secrets/role-ids/second-chosen-id", "").await.code, 403);
    assert!(rest(root, "GET", "environments/vault/secrets?recursive=true", "").await.body.contains("second-chosen-id"));
    let journal = export_journal(root.cluster).await;
    assert!(contains(&journal, b"role-ids/~masked"));
    for id in ids {
        assert!(!contains(&listings, id.as_bytes()), "{id} is listed: {}", String::from_utf8_lossy(&listings));
        let raw = storage_crypto::hex::decode(&id).unwrap_or_else(|_| id.clone().into_bytes());
        assert!(!contains(&journal, id.as_bytes()) && !contains(&journal, &raw), "{id} is in the journal");
    }
}

async fn a_query_shows_the_address_and_the_detail(root: &Client<'_>) {
    root.expect_ok(
        "POST",
        "staging/pki/root/generate/internal",
        json!({ "common_name": "Root", "key_type": "ec", "ttl": "24h" }),
        &[],
    )
    .await;
    let role = json!({ "allowed_domains": "example.org", "allow_subdomains": true, "key_type": "ec", "ttl": "1h" });
    root.expect_ok("POST", "staging/pki/roles/web", role, &[]).await;
    let names = json!({ "common_name": "pay.example.org", "alt_names": "shop.example.org" });
    let issued = root.expect_ok("POST", "staging/pki/issue/web", names, &[]).await;
    client_with_rule(root, "payroll", "production", "salaries/*", &["read"], json!({})).await;
    let detail = async |operation: &str| {
        let printed = holdfast(root.cluster, &["audit", "query", "--operation", operation, "--detail", "-o", "json"]).await;
        serde_json::from_str::<Value>(&printed).unwrap()["records"][0]["detail"].clone()
    };
    let certificate = detail("pki.issue").await;
    assert_eq!((&certificate["name"], &certificate["serial"]), (&json!("pay.example.org"), &issued["data"]["serial_number"]));
    assert!(certificate["alternative_names"].to_string().contains("shop.example.org"), "{certificate}");
    let rule = json!({ "environment": "production", "path": "salaries/*", "capabilities": ["read"], "effect": "allow" });
    let recorded_rule = detail("policy.put").await["rules"][0].clone();
    assert!(rule.as_object().unwrap().iter().all(|(name, value)| recorded_rule[name] == *value), "{recorded_rule}");
    let token = detail("token.create").await.to_string();
    assert!(token.contains(r#""policies":["payroll"]"#) && !token.contains("hash"), "{token}");
    let table = holdfast(root.cluster, &["audit", "query", "--operation", "policy.put", "--limit", "1"]).await;
    assert!(table.contains("127.0.0.1") && table.contains("salaries/*"), "{table}");
}

async fn a_failed_decryption_is_recorded_as_refused(root: &Client<'_>) {
    let encrypted = root.expect_ok("POST", "staging/transit/encrypt/cards", json!({ "plaintext": "YQ==" }), &[]).await;
    let good = json!({ "ciphertext": encrypted["data"]["ciphertext"] });
    let bad = json!({ "ciphertext": format!("vault:v1:{}", "A".repeat(40)) });
    let outcomes = async || {
        records(root.cluster, "transit.decrypt").await.into_iter().rev().map(|record| record.outcome).collect::<Vec<_>>()
    };
    assert_eq!(root.expect_error("POST", "staging/transit/decrypt/cards", bad.clone()).await, 400);
    assert_eq!(outcomes().await, ["refused"]);
    assert_eq!(root.expect_ok("POST", "staging/transit/decrypt/cards", good.clone(), &[]).await["data"]["plaintext"], "YQ==");
    root.send("POST", "staging/transit/decrypt/cards", json!({ "batch_input": [good, bad] }), &[]).await;
    assert_eq!(
        outcomes().await,
        ["refused", "done", "done", "refused"],
        "a partly failed batch is recorded as both done and refused"
    );
}

async fn vault_api_refusals_record_the_requested_path(root: &Client<'_>) {
    let newest = async |operation: &str| {
        let record = records(root.cluster, operation).await.remove(0);
        format!("{} {} {}", record.actor, record.outcome, record.subject)
    };
    let anonymous = Client { cluster: root.cluster, token: String::new() };
    assert_eq!(anonymous.expect_error("PUT", "sys/policies/acl/mine", json!({ "policy": "path \"*\" {}" })).await, 403);
    assert_eq!(newest("policy.put").await, "- denied sys/policies/acl/mine");
    assert_eq!(anonymous.expect_error("GET", "auth/token/lookup/a-chosen-token", NONE).await, 403);
    assert_eq!(newest("token.lookup").await, "- denied auth/token/lookup");
    assert_eq!(root.expect_error("PUT", "sys/policies/acl/broken", json!({ "policy": "path {" })).await, 400);
    assert_eq!(newest("policy.put").await, "root refused sys/policies/acl/broken");
}

async fn a_response_has_the_index_of_its_audit_record(root: &Client<'_>) {
    // A token's first request also records the client address and a use of the token, so it has several records.
    let writer = client_with_rule(root, "writer", "staging", "*", &["create"], json!({ "uses_max": 5 })).await;
    let written = rest(&writer, "PUT", "environments/staging/secrets/first", r#"{"value": "a"}"#).await.json();
    assert_eq!(written["index"], records(root.cluster, "secret.put").await[0].seq);
}

async fn a_reason_cannot_inject_escape_sequences_into_the_approvers_terminal(root: &Client<'_>) {
    rest(root, "PUT", "environments/staging/secrets/db", r#"{"value": "0123456789abcdef"}"#).await;
    holdfast(root.cluster, &["rotate", "schedule", "create", "db", "--never", "--generate", "password", "-e", "staging"]).await;
    holdfast(root.cluster, &["env", "update", "staging", "--emergency-approvals", "1"]).await;
    let requester = client_with_rule(root, "asker", "staging", "db", &["update"], json!({})).await;
    let emergency = json!({ "paths": ["db"], "emergency": true, "reason": "x\u{1b}]0;title\u{7}\r\nFORGED" });
    assert_eq!(rest(&requester, "POST", "environments/staging/rotations", &emergency.to_string()).await.code, 200);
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
        root.expect_ok("POST", path, json!({ "type": kind, "description": "confidential" }), &[]).await;
    }
    root.expect_ok("POST", "staging/sys/mounts/own", json!({ "type": "kv" }), &[]).await;
    root.expect_ok("POST", "sys/quotas/rate-limit/confidential", json!({ "rate": 100_000 }), &[]).await;
    let bound = client_with_rule(root, "bound", "staging", "app", &["read"], json!({ "environments": ["staging"] })).await;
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
        assert!(root.send("GET", path, NONE, &[]).await.body.contains("confidential"), "{path}");
        assert!(!bound.send("GET", path, NONE, &[]).await.body.contains("confidential"), "{path}");
    }
    assert!(bound.expect_ok("GET", "staging/sys/mounts", NONE, &[]).await["data"].get("own/").is_some());
}

async fn sealing_an_environment_makes_its_mounts_unavailable(root: &Client<'_>) {
    let in_production = ["--header", "x-vault-namespace: production"];
    root.expect_ok("POST", "sys/mounts/keys", json!({ "type": "transit" }), &in_production).await;
    for path in ["production/merger/db", "staging/own/db"] {
        root.expect_ok("POST", path, json!({ "password": "a" }), &[]).await;
    }
    let wrapped = root.expect_ok("GET", "production/merger/db", NONE, &["--header", "x-vault-wrap-ttl: 5m"]).await;
    let codes = async || {
        [
            root.send("GET", "merger/db", NONE, &in_production).await.code,
            root.send("LIST", "production/merger/", NONE, &[]).await.code,
            root.send("POST", "keys/encrypt/cards", json!({ "plaintext": "YQ==" }), &in_production).await.code,
            rest(root, "GET", "environments/vault/secrets/kv/production/merger/db", "").await.code,
            root.send("POST", "sys/wrapping/unwrap", json!({ "token": wrapped["wrap_info"]["token"] }), &[]).await.code,
            root.send("GET", "staging/own/db", NONE, &[]).await.code,
        ]
    };
    assert_eq!(rest(root, "POST", "environments/production/seal", "").await.code, 200);
    assert_eq!(codes().await, [503, 503, 503, 503, 503, 200]);
    assert_eq!(rest(root, "POST", "environments/production/unseal", "").await.code, 200);
    assert_eq!(codes().await, [200; 6]);
}

#[tokio::test(flavor = "multi_thread")]
async fn health_warns_about_role_ids_that_an_earlier_release_recorded() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    for name in ["early", "late"] {
        create_role_without_secret_id(&root, name).await;
    }
    // An earlier release stored a chosen role id without the mark that its records were masked.
    let inside = ["--header", "x-vault-namespace: vault"];
    root.expect_ok("POST", "secret/data/role-ids/chosen", json!({ "data": { "text": "" } }), &inside).await;
    root.expect_ok("POST", "auth/approle/role/early/role-id", json!({ "role_id": "chosen" }), &[]).await;
    let health = async || rest(&root, "GET", "cluster/health", "").await.body;
    until("health warns", async || health().await.contains("contain: early.")).await;
    root.expect_ok("DELETE", "auth/approle/role/early", NONE, &[]).await;
    until("the warning clears, and the new role does not trigger it", async || !health().await.contains("role-ids")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_the_node_retries_is_reported_as_successful() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    cluster.ready().await;
    let root = Client { cluster: &cluster, token: cluster.root_token().expose().to_owned() };
    let is_done = std::sync::atomic::AtomicBool::new(false);
    let write = async |writer: usize| {
        for number in (0..).take_while(|_| !is_done.load(std::sync::atomic::Ordering::Relaxed)) {
            let path = if writer == 0 { "cubbyhole/note" } else { "identity/entity" };
            let response = root.send("POST", path, json!({ "name": format!("e{writer}-{number}") }), &[]).await;
            assert!(response.code < 300 || response.code == 503, "{response:?}");
        }
    };
    // Pausing the entire cluster ends the leader's term while writes are in flight. Not every run hits the race.
    let stall = async {
        for _ in 0..3 {
            for (signal, ms) in [(libc::SIGCONT, 700), (libc::SIGSTOP, 1000)] {
                (0..3).for_each(|node| cluster.signal(node, signal));
                tokio::time::sleep(std::time::Duration::from_millis(ms)).await;
            }
        }
        (0..3).for_each(|node| cluster.signal(node, libc::SIGCONT));
        is_done.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    tokio::join!(futures::future::join_all((0..4).map(&write)), stall);
}
