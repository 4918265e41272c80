//! Break-glass on three real nodes whose leader is killed at each step, through REST, gRPC and the Vault API.

mod api;

use api::{Api, Call, call};
use cluster_tests::checks::assert_nodes_agree;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::{poll_for, until};
use futures::{StreamExt, TryStreamExt};
use proto::v1;
use proto::v1::break_glass_client::BreakGlassClient;
use proto_client::Token;
use serde_json::{Value, json};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

const PASSWORD: &str = "correct horse battery staple";
const SECRET: &str = "environments/production/secrets/db/password";

/// The tokens of the requester (ana) and the two approvers.
struct Team {
    ana: String,
    ben: String,
    cat: String,
}

#[tokio::test(flavor = "multi_thread")]
async fn with_the_leader_killed_at_each_step_a_grant_activates_once_expires_on_time_and_is_cleaned_up() {
    let directory = tempfile::tempdir().unwrap();
    let keys = directory.path();
    let mut api = Api::start(ProcessCluster::prepare(keys, 3).with_shipped_defaults()).await;
    let team = set_up(&api, keys).await;

    let body = json!({ "profile": "db", "reason": "the orders database is down" });
    let id = api.ok_while_killing_the_leader(&call(&team.ana, "POST", "break-glass/requests", body)).await["id"].clone();
    check_bad_signatures(&api, &team, &id, keys).await;
    for (name, token) in [("ben", &team.ben), ("cat", &team.cat)] {
        let approval = signed_approval(&api, name, token, &id, keys).await;
        api.ok_while_killing_the_leader(&approval).await;
    }
    let activation = post_action(&team.ana, &id, "activate", json!({}));
    let grant = text(&api.ok_while_killing_the_leader(&activation).await["token"]);
    assert_eq!(api.ok(&activation).await["token"], grant, "a retry after a lost response returns the same token");
    assert_eq!(api.send(&post_action(&team.ana, &id, "activate", json!({}))).await.1["reason"], "conflict");
    assert_eq!(
        records(&api, "break-glass.activate").await.iter().filter(|record| record.detail.contains("approved_by")).count(),
        1
    );
    assert_eq!(api.ok_while_killing_the_leader(&call(&grant, "GET", SECRET, Value::Null)).await["value"], "hunter2");

    check_revocation_in_every_api(&mut api, &team, &id, &grant).await;
    let report = wait_for_cleanup(&api, &team, &id).await;
    check_report(&report, keys);
    let root = api.cluster.root_token();
    assert_ne!(api.ok(&call(root.expose(), "GET", SECRET, Value::Null)).await["value"], "hunter2");
    let inbox = api.ok(&call(&team.ben, "GET", "approvals", Value::Null)).await;
    assert_eq!((&inbox["items"][0]["kind"], &inbox["items"][0]["actionable"]), (&json!("break-glass-review"), &json!(true)));
    let review = post_action(&team.ben, &id, "review", json!({ "notes": "as expected" }));
    assert_eq!(api.ok_while_killing_the_leader(&review).await["state"], "reviewed");

    check_expiry_without_a_leader(&mut api, &team, keys).await;
    api.cluster.ready().await;
    assert_nodes_agree(&futures::future::join_all((0..3).map(|node| api.cluster.client(Some(node)))).await).await;
}

async fn set_up(api: &Api, keys: &Path) -> Team {
    let root = api.cluster.root_token();
    let admin = |method, path: &str, body| call(root.expose(), method, path, body);
    let rules = json!([
        { "environment": "production", "path": "*", "capabilities": ["read", "list", "update"] },
        { "environment": "*", "path": "*", "capabilities": ["tokens", "policies"] },
    ]);
    api.ok(&admin("PUT", "policies/emergency", json!({ "rules": rules }))).await;
    api.ok(&admin(
        "PUT",
        "policies/basic",
        json!({ "rules": [{ "environment": "development", "path": "*", "capabilities": ["read"] }] }),
    ))
    .await;
    api.ok(&admin("PUT", SECRET, json!({ "value": "hunter2" }))).await;
    api.ok(&admin("PUT", "environments/production/secrets/vendor/key", json!({ "value": "issued elsewhere" }))).await;
    let schedule =
        json!({ "path": "db/password", "every": "monthly", "strategy": "immediate", "generator": { "kind": "password" } });
    api.ok(&admin("PUT", "environments/production/schedules", schedule)).await;
    let mut tokens = Vec::new();
    for name in ["ana", "ben", "cat"] {
        let grants = json!({ "policies": ["basic"], "ttl_ms": 7_200_000 });
        api.ok(&admin("POST", "users", json!({ "name": name, "password": PASSWORD, "grants": grants }))).await;
        tokens
            .push(text(&api.ok(&admin("POST", "login/password", json!({ "user": name, "password": PASSWORD }))).await["token"]));
    }
    let approvers = ["ben", "cat"].map(|name| {
        ssh_keygen(keys, &["-q", "-t", "ed25519", "-N", "", "-C", "a comment", "-f", name], "").unwrap();
        json!({ "name": name, "ssh_keys": [std::fs::read_to_string(keys.join(format!("{name}.pub"))).unwrap()] })
    });
    let profile = json!({ "requesters": ["ana"], "policies": ["emergency"], "approvers": approvers, "require_signature": true });
    api.ok(&admin("PUT", "break-glass/profiles/db", profile)).await;
    let [ana, ben, cat] = tokens.try_into().unwrap();
    Team { ana, ben, cat }
}

async fn check_bad_signatures(api: &Api, team: &Team, id: &Value, keys: &Path) {
    let to_sign = text(&api.ok(&fetch_request(&team.ben, id, "")).await["text_to_sign"]);
    let cases = [
        (sign(keys, "cat", "approval@holdfast", &to_sign), "does not list the signing key for ben"),
        (sign(keys, "ben", "git", &to_sign), "another namespace"),
        (
            sign(keys, "ben", "approval@holdfast", &to_sign.replace("3600 seconds", "60 seconds")),
            "does not match this request's text",
        ),
        ("not a signature".to_owned(), "is not in the format"),
        (String::new(), "requires an SSH signature"),
    ];
    for (signature, cause) in cases {
        let (status, body) = api.send(&post_action(&team.ben, id, "approve", json!({ "signature": signature }))).await;
        assert!(status >= 400 && body.to_string().contains(cause), "{cause}: {status} {body}");
    }
}

/// Uses the grant through each API and derived credential, revokes it, and checks that every node then refuses them.
async fn check_revocation_in_every_api(api: &mut Api, team: &Team, id: &Value, grant: &str) {
    let child = api.ok(&call(grant, "POST", "tokens", json!({ "principal": "ana", "policies": ["emergency"] }))).await;
    let child = text(&child["token"]);
    let vendor = "environments/production/secrets/vendor/key";
    api.ok(&call(&child, "GET", "/v1/secret/data/vendor/key", Value::Null)).await;
    api.ok(&call(grant, "PUT", vendor, json!({ "value": "typed in a hurry" }))).await;
    let wrapping = api.ok(&call(grant, "POST", "environments/production/wrap/db/password", json!({ "ttl_ms": 600_000 }))).await;
    let acl = json!({ "policy": "path \"secret/*\" { capabilities = [\"read\"] }" });
    for change in
        [call(grant, "PUT", "policies/wider", json!({ "rules": [] })), call(grant, "POST", "/v1/sys/policies/acl/wider", acl)]
    {
        assert_eq!(api.send(&change).await.0, 403);
    }
    let follower = (api.cluster.ready().await + 1) % 3;
    let grpc = api.cluster.checking_client(Some(follower)).await.with_token(&Token::parse(&child).unwrap()).unwrap();
    let get = || v1::GetRequest { environment: "production".into(), path: "db/password".into(), version: 0 };
    grpc.secrets().get(get()).await.unwrap();
    let watch = v1::WatchRequest { environment: "production".into(), prefix: String::new(), after_index: 0 };
    let mut watch = grpc.secrets().raw().watch(watch).await.unwrap().into_inner();

    assert_eq!(api.ok_while_killing_the_leader(&post_action(&team.ana, id, "end", json!({}))).await["state"], "ended");
    while let Some(Ok(event)) = watch.next().await {
        assert!(event.path.is_empty(), "the watch saw a change after the revocation: {event:?}");
    }
    assert!(grpc.secrets().get(get()).await.is_err());
    for node in 0..3 {
        for (token, path) in [(grant, SECRET), (child.as_str(), SECRET), (grant, "/v1/secret/data/db/password")] {
            let read = call(token, "GET", path, Value::Null);
            let (status, _) = poll_for("the node answers", async || api.attempt(node, &read).await).await;
            assert!([401, 403].contains(&status), "node {node}, {path}: {status}");
        }
    }
    let unwrap = call(&team.ana, "POST", "wrappings/unwrap", json!({ "token": text(&wrapping["token"]) }));
    assert_eq!(api.send(&unwrap).await.0, 401);
}

/// Reads continuously while the leader is killed and the grant expires. The audit log's timestamps show if a read was late.
async fn check_expiry_without_a_leader(api: &mut Api, team: &Team, keys: &Path) {
    let body = json!({ "profile": "db", "reason": "it is down again", "ttl_ms": 2000 });
    let id = api.ok(&call(&team.ana, "POST", "break-glass/requests", body)).await["id"].clone();
    for (approver, token) in [("ben", &team.ben), ("cat", &team.cat)] {
        api.ok(&signed_approval(api, approver, token, &id, keys).await).await;
    }
    let leader = api.cluster.ready().await;
    let activated = api.ok(&post_action(&team.ana, &id, "activate", json!({}))).await;
    let read = call(&text(&activated["token"]), "GET", SECRET, Value::Null);
    api.send(&read).await;
    api.cluster.kill(leader);
    until("the grant is refused", async || api.send(&read).await.0 == 401).await;
    api.cluster.start(leader);
    api.ok_while_killing_the_leader(&fetch_request(&team.ana, &id, "")).await;
    let report = wait_for_cleanup(api, team, &id).await;
    let mut grpc = BreakGlassClient::new(api.cluster.checking_client(Some(api.cluster.ready().await)).await.service());
    let request = grpc.get(v1::GetBreakGlassRequest { id: number(&id) }).await.unwrap().into_inner();
    let tag = text(&report["audit_tag"]);
    let reads: Vec<_> = records(api, "secret.read").await.into_iter().filter(|record| record.source.ends_with(&tag)).collect();
    assert!(
        reads.iter().all(|record| record.stamp_ms <= request.ends_at_ms),
        "a read succeeded after the grant expired: {reads:?}"
    );
    let reported: u64 = report["exposures"].as_array().into_iter().flatten().map(|exposure| number(&exposure["reads"])).sum();
    assert_eq!((reported, request.close_reason.as_str()), (reads.len() as u64, "its time was up"));
}

/// Waits until no rotation is outstanding, and returns the report.
async fn wait_for_cleanup(api: &Api, team: &Team, id: &Value) -> Value {
    poll_for("the clean-up finishes", async || {
        let report = api.ok(&fetch_request(&team.ana, id, "/report")).await;
        let mut states = report["exposures"].as_array().into_iter().flatten().map(|exposure| text(&exposure["state"]));
        let is_done =
            report["request"]["cleaned_up_at"].is_string() && states.all(|state| !["exposed", "rotating"].contains(&&*state));
        is_done.then_some(report)
    })
    .await
}

fn check_report(report: &Value, keys: &Path) {
    let exposures = report["exposures"]
        .as_array()
        .unwrap()
        .iter()
        .map(|exposure| format!("{} {}", text(&exposure["path"]), text(&exposure["state"])));
    assert_eq!(exposures.collect::<Vec<_>>(), ["db/password rotated", "vendor/key needs-replacement"]);
    let undo = "holdfast secret rollback vendor/key v1 -e production";
    let change = report["changes"].as_array().unwrap().iter().find(|change| change["undo_command"] == undo);
    assert!(change.is_some_and(|change| text(&change["undo_note"]).contains("restores a value that was exposed")), "{report}");
    assert!(!report.to_string().contains("hunter2"));
    std::fs::write(keys.join("signers"), text(&report["allowed_signers"])).unwrap();
    let approvals = report["request"]["approvals"].as_array().unwrap();
    assert_eq!(approvals.len(), 2);
    for approval in approvals {
        std::fs::write(keys.join("signature"), text(&approval["signature"])).unwrap();
        let verify =
            ["-Y", "verify", "-f", "signers", "-I", &text(&approval["approver"]), "-n", "approval@holdfast", "-s", "signature"];
        ssh_keygen(keys, &verify, &text(&approval["signed_text"])).unwrap();
        assert!(ssh_keygen(keys, &verify, "another text\n").is_err());
    }
}

async fn signed_approval(api: &Api, name: &str, token: &str, id: &Value, keys: &Path) -> Call {
    let to_sign = text(&api.ok(&fetch_request(token, id, "")).await["text_to_sign"]);
    // As an editor on Windows would save it.
    let signature = sign(keys, name, "approval@holdfast", &to_sign).replace('\n', "\r\n");
    post_action(token, id, "approve", json!({ "signature": signature }))
}

async fn records(api: &Api, operation: &str) -> Vec<v1::AuditRecord> {
    let query = v1::QueryRequest { operation: operation.into(), outcome: "done".into(), ..Default::default() };
    api.cluster.checking_client(None).await.audit().query(query).await.unwrap().try_collect().await.unwrap()
}

fn post_action(token: &str, id: &Value, action: &str, body: Value) -> Call {
    call(token, "POST", &format!("break-glass/requests/{}/{action}", number(id)), body)
}

fn fetch_request(token: &str, id: &Value, suffix: &str) -> Call {
    call(token, "GET", &format!("break-glass/requests/{}{suffix}", number(id)), Value::Null)
}

fn sign(keys: &Path, name: &str, namespace: &str, text: &str) -> String {
    ssh_keygen(keys, &["-Y", "sign", "-n", namespace, "-f", name], text).unwrap()
}

fn ssh_keygen(directory: &Path, arguments: &[&str], input: &str) -> Result<String, String> {
    let mut command = Command::new("ssh-keygen");
    command.args(arguments).current_dir(directory).env_remove("SSH_AUTH_SOCK");
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let printed = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(printed(output.stdout)) } else { Err(printed(output.stderr)) }
}

#[track_caller]
fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string")).to_owned()
}

#[track_caller]
fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}
