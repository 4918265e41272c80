//! Calls every route with a token that has no permission for it. The journal (audit log) must record `denied` and the request's
//! target.
//!
//! A request must be valid to reach the permission check. `samples.json` has default values by field name, extra fields for
//! individual methods, and the methods that need no permission. The object of every request is called `target`.

use super::wire::{Caller, Response, encode};
use super::{RestRoute, name_of, read_fixture, rest_routes, start, vault_routes};
use cluster_tests::processes::ProcessCluster;
use futures::TryStreamExt;
use prost_reflect::MethodDescriptor;
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

/// Operations that may be recorded as `done` next to a denial. None of them reveals or changes the request's target.
const INCIDENTAL: [&str; 6] =
    ["address.seen", "alert.raise", "door.catch-up", "environment.list", "policy.test", "token.lookup-self"];

struct Auditor {
    root: Caller,
    next_seq: u64,
    failures: Vec<String>,
}

impl Auditor {
    /// The caller's audit records since the previous call.
    async fn new_records(&mut self) -> Vec<v1::AuditRecord> {
        let query = v1::QueryRequest { actor: "eve".into(), from_seq: self.next_seq, oldest_first: true, ..Default::default() };
        let records: Vec<v1::AuditRecord> = self.root.client.audit().query(query).await.unwrap().try_collect().await.unwrap();
        self.next_seq = records.last().map_or(self.next_seq, |last| last.seq + 1);
        records
    }

    /// Checks the response and its audit records, and returns the operation that was denied.
    async fn check(&mut self, label: &str, response: &Response, is_denial: bool, names_target: bool) -> Option<String> {
        let records = self.new_records().await;
        let denial = records.iter().rfind(|record| ["denied", "violation"].contains(&record.outcome.as_str()));
        let is_named =
            denial.is_some_and(|denial| !names_target || denial.subject.contains("target") || denial.reason.contains("target"));
        let has_done = records.iter().any(|record| record.outcome == "done" && !INCIDENTAL.contains(&record.operation.as_str()));
        if !is_denial || !is_named || has_done {
            let summary: Vec<_> =
                records.iter().map(|record| format!("{} {} {}", record.operation, record.outcome, record.subject)).collect();
            self.failures.push(format!("{label}: {} {:.160}; recorded: {summary:?}", response.status, response.text.trim()));
            return None;
        }
        denial.map(|denial| denial.operation.clone())
    }

    fn compare(&mut self, label: &str, found: Option<String>, expected: &str) {
        self.failures
            .extend(found.filter(|found| found != expected).map(|found| format!("{label}: recorded as {found}, not {expected}")));
    }
}

/// A valid request for a method. `null` in a sample removes a default.
pub(super) fn sample(samples: &Value, method: &MethodDescriptor) -> Map<String, Value> {
    let input = method.input();
    let defaults = input
        .fields()
        .filter(|field| !field.is_list())
        .filter_map(|field| Some((field.name().to_owned(), samples["defaults"].get(field.name())?.clone())));
    let mut sample: Map<String, Value> = defaults.collect();
    sample.extend(samples["requests"][name_of(method)].as_object().cloned().unwrap_or_default());
    sample.retain(|_, value| !value.is_null());
    sample
}

/// Converts a request to its REST form: the URL path and the body.
pub(super) fn as_rest(route: &RestRoute, mut sample: Map<String, Value>) -> (String, Vec<u8>) {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    // The body of some routes is one field of the message.
    let is_member = |name: &str| route.members.as_ref().is_none_or(|members| members.iter().any(|member| member == name));
    if let Some(body_field) =
        sample.iter().find(|(name, value)| value.is_object() && !is_member(name)).map(|(name, _)| name.clone())
    {
        let inner = sample.remove(&body_field).unwrap();
        sample.extend(inner.as_object().unwrap().clone());
    }
    let filled = route.path.split('/').map(|segment| match segment.strip_prefix('{') {
        Some(name) => sample.remove(name.trim_end_matches('}')).map_or_else(|| "target".to_owned(), |value| text(&value)),
        None => segment.to_owned(),
    });
    let path = filled.collect::<Vec<_>>().join("/");
    if route.members.is_some() {
        return (path, Value::from(sample).to_string().into());
    }
    let query: Vec<String> = sample.iter().map(|(name, value)| format!("{name}={}", text(value))).collect();
    (format!("{path}?{}", query.join("&")), Vec::new())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_records_a_denial_with_its_target() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let root = start(&mut cluster).await;
    let samples: Value = serde_json::from_str(&read_fixture("samples.json")).unwrap();
    for step in samples["setup"].as_array().unwrap() {
        let response = root.http(step[0].as_str().unwrap(), step[1].as_str().unwrap(), step[2].to_string().into()).await;
        assert!(response.status < 300, "{step}: {response:?}");
    }
    let created =
        root.http("POST", "/api/v1/tokens", json!({ "principal": "eve", "policies": ["nothing"] }).to_string().into()).await;
    let eve = Caller::new(&cluster, serde_json::from_str::<Value>(&created.text).unwrap()["token"].as_str().unwrap()).await;
    let routes = rest_routes(&root).await;
    let mut denied = 0;
    let mut auditor = Auditor { root, next_seq: 1, failures: Vec::new() };

    for route in routes.iter().filter(|route| samples["exempt"].get(name_of(&route.method)).is_none()) {
        let name = name_of(&route.method);
        let sample = sample(&samples, &route.method);
        let is_unnamed = samples["unnamed"].as_array().unwrap().contains(&name.clone().into());
        let names_target = Value::from(sample.clone()).to_string().contains("target") && !is_unnamed;
        let response = eve.grpc(&route.method, &encode(&route.method.input(), &sample.clone().into())).await;
        // `GetMany` succeeds overall and reports a separate result for each item.
        let is_per_item = name == "Secrets.GetMany";
        let is_denial = is_per_item || response.status == Code::PermissionDenied as u16;
        let Some(operation) = auditor.check(&format!("gRPC {name}"), &response, is_denial, names_target).await else { continue };
        let label = format!("REST {name}");
        let (path, body) = as_rest(route, sample);
        let response = eve.http(&route.verb, &path, body).await;
        let found = auditor.check(&label, &response, is_per_item || response.status == 403, names_target).await;
        auditor.compare(&label, found, &operation);
        denied += 2;
    }
    for route in vault_routes() {
        let label = format!("Vault {} {}", route.verb, route.path);
        let response = eve.http(&route.verb, &route.path, route.body.into()).await;
        if route.operation == "open" {
            // The route needs no permission. If the request is refused anyway, the refusal must be recorded.
            let is_recorded = auditor.new_records().await.iter().any(|record| record.outcome != "done");
            let is_login = route.path.contains("/login") || route.path.contains("wrapping/") || route.path.ends_with("/verify");
            if response.status >= 400 && route.verb != "GET" && route.verb != "LIST" && !is_recorded && !is_login {
                auditor.failures.push(format!("{label}: {response:?} has no record of a refusal"));
            }
            continue;
        }
        let found = auditor.check(&label, &response, response.status == 403, route.path.contains("target")).await;
        auditor.compare(&label, found, &route.operation);
        denied += 1;
    }
    println!("{denied} calls were denied");
    assert!(auditor.failures.is_empty(), "{}", auditor.failures.join("\n"));
}
