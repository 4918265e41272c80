//! Sends an invalid value in every field that takes a path, a prefix or an environment. No error, audit record or log line may
//! repeat the value.

use super::denials::{as_rest, sample};
use super::wire::{Caller, encode};
use super::{name_of, read_fixture, rest_routes, start, vault_routes};
use crate::http::curl::curl;
use cluster_tests::processes::ProcessCluster;
use futures::TryStreamExt;
use prost_reflect::{Kind, MessageDescriptor};
use proto::v1;
use serde_json::{Map, Value, json};

const CANARY: &str = "Xk29pasted";
/// Field name suffixes that indicate a path.
const PATH_FIELDS: [&str; 11] =
    ["path", "paths", "prefix", "prefixes", "folder", "folders", "from", "to", "scope", "admin", "credential"];
/// Fields with such names that take something else: other names, addresses, or free text.
const OTHER_FIELDS: [&str; 7] = [
    "Entities.List prefix",
    "Groups.List prefix",
    "Routes.Put to",
    "Routes.Plan to",
    "Snapshots.ReportDrill from",
    "remote_prefix",
    "oauth_scope",
];

fn invalid_text(method: &str, field: &str) -> Option<String> {
    let last = field.rsplit('_').next().unwrap();
    if last.starts_with("environment") || (method.starts_with("Environments.") && field == "name") {
        // This is a valid path but an invalid environment name, so it catches fields that are validated as paths by mistake.
        return Some(format!("KEY={CANARY}"));
    }
    let is_other = method == "Alerts.PutSink" || OTHER_FIELDS.iter().any(|other| format!("{method} {field}").ends_with(other));
    (PATH_FIELDS.contains(&last) && !is_other).then(|| format!("KEY={CANARY}!"))
}

/// Returns one copy of the valid request for each path or environment field, with that field made invalid.
fn variants(method: &str, message: &MessageDescriptor, valid: &Map<String, Value>, depth: usize) -> Vec<Map<String, Value>> {
    let mut found = Vec::new();
    for field in message.fields().filter(|field| !field.is_map()) {
        let values: Vec<Value> = match field.kind() {
            // Here `prefix` is the start of a generated value, not a path.
            Kind::String if message.name().contains("Generat") => Vec::new(),
            Kind::String => invalid_text(method, field.name()).into_iter().map(Value::from).collect(),
            Kind::Message(inner) if depth > 0 => {
                let part = valid.get(field.name()).and_then(|part| part.get(0).unwrap_or(part).as_object());
                variants(method, &inner, &part.cloned().unwrap_or_default(), depth - 1).into_iter().map(Value::from).collect()
            }
            _ => Vec::new(),
        };
        for value in values {
            let mut request = valid.clone();
            request.insert(field.name().to_owned(), if field.is_list() { json!([value]) } else { value });
            found.push(request);
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn no_invalid_path_or_environment_is_echoed_recorded_or_logged() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let root = start(&mut cluster).await;
    // If a request is wrongly accepted, the node connects only to this test.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let samples = read_fixture("samples.json").replace("127.0.0.1:1", &listener.local_addr().unwrap().to_string());
    let samples: Value = serde_json::from_str(&samples).unwrap();
    root.http("PUT", "/api/v1/policies/nothing", samples["setup"][0][2].to_string().into()).await;
    let token = json!({ "principal": "eve", "policies": ["nothing"] });
    let token: Value = serde_json::from_str(&root.http("POST", "/api/v1/tokens", token.to_string().into()).await.text).unwrap();
    let eve = Caller::new(&cluster, token["token"].as_str().unwrap()).await;

    let mut outputs = Vec::new();
    for route in rest_routes(&root).await {
        let name = name_of(&route.method);
        let input = route.method.input();
        for request in variants(&name, &input, &sample(&samples, &route.method), 2) {
            let allowed = root.grpc(&route.method, &encode(&input, &request.clone().into())).await;
            let (path, body) = as_rest(&route, request);
            outputs.push(format!("{name}: {allowed:?} {:?}", eve.http(&route.verb, &path, body).await));
        }
    }
    // Vault paths can have any character, so only their size makes them invalid.
    let deep = format!("{CANARY}{}", "/a".repeat(32));
    let mounts = ["/v1/secret/", "/v1/plain/", "/v1/nowhere/", "/v1/cubbyhole/", "/v1/sys/internal/ui/mounts/"];
    for route in vault_routes().iter().filter(|route| mounts.iter().any(|mount| route.path.starts_with(mount))) {
        for caller in [&root, &eve] {
            let response = caller.http(&route.verb, &route.path.replace("target", &deep), route.body.clone().into()).await;
            outputs.push(format!("{} {}: {response:?}", route.verb, route.path));
        }
    }
    let token = format!("x-vault-token: {}", cluster.root_token().expose());
    let namespace = format!("x-vault-namespace: KEY={CANARY}");
    outputs
        .push(format!("{:?}", curl(&cluster, 0, "/v1/secret/data/a", &["--header", &token, "--header", &namespace], b"").await));
    for path in [format!("staging/secrets/{CANARY}/"), format!("URL=a://{CANARY}/secrets/a")] {
        outputs.push(root.http("GET", &format!("/api/v1/environments/{path}"), Vec::new()).await.text);
    }

    let query = v1::QueryRequest { limit: 10_000, ..Default::default() };
    let records: Vec<v1::AuditRecord> = root.client.audit().query(query).await.unwrap().try_collect().await.unwrap();
    outputs.extend(records.iter().map(|record| format!("{record:?}")));
    outputs.extend(std::fs::read_to_string(cluster.log(0)).unwrap().lines().map(str::to_owned));
    outputs.retain(|text| text.contains(CANARY));
    assert!(outputs.is_empty(), "{}", outputs.join("\n"));
    for expected in [
        ["secret.put", "staging", "[redacted]", "refused"],
        ["secret.put", "[redacted]", "target", "refused"],
        ["secret.list", "[redacted]", "target/", "refused"],
        ["environment.create", "", "[redacted]", "refused"],
    ] {
        let is_expected = |record: &v1::AuditRecord| {
            [&record.operation, &record.environment, &record.subject, &record.outcome].map(String::as_str) == expected
        };
        assert!(records.iter().any(is_expected), "{expected:?} is not recorded");
    }
}
