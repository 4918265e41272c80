//! Encodes traces as OTLP JSON: ids in hexadecimal, timestamps as strings of nanoseconds.

use super::{Outcome, Trace};
use serde_json::{Value, json};
use std::time::Duration;
use storage_crypto::hex;
use uuid::Uuid;

/// OTLP span kinds: an internal operation, and the handling of a client's request.
const INTERNAL: u8 = 1;
const SERVER: u8 = 2;
/// The OTLP status code of a failed span. A refused request is not a server failure.
const STATUS_ERROR: u8 = 2;

/// The body of a request to a collector.
pub(super) fn body(node: u64, traces: &[Trace]) -> Vec<u8> {
    let spans: Vec<Value> = traces.iter().flat_map(spans).collect();
    let attributes = [
        ("service.name", "holdfast".to_owned()),
        ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
        ("service.instance.id", format!("node-{node}")),
    ];
    let resource = json!({ "attributes": attributes.map(|(key, value)| attribute(key, &value)) });
    let scope = json!({ "scope": { "name": "holdfast" }, "spans": spans });
    json!({ "resourceSpans": [{ "resource": resource, "scopeSpans": [scope] }] }).to_string().into_bytes()
}

fn attribute(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}

fn spans(trace: &Trace) -> [Value; 2] {
    let (outcome, status) = match trace.outcome {
        Outcome::Done => ("done", json!({})),
        Outcome::Refused => ("refused", json!({})),
        Outcome::Lost => ("lost", json!({ "code": STATUS_ERROR })),
    };
    // A request without a parent starts its own trace, whose id is the request id in the journal.
    let (id, parent) = trace.parent.map_or((trace.request, None), |(id, span)| (id, Some(span)));
    let span = |name: &str, kind: u8, duration: Duration| {
        let end_ns = u128::from(trace.ended.0) * 1000;
        json!({
            "traceId": hex::encode(&id),
            "spanId": span_id(),
            "name": name,
            "kind": kind,
            "startTimeUnixNano": end_ns.saturating_sub(duration.as_nanos()).to_string(),
            "endTimeUnixNano": end_ns.to_string(),
            "status": status,
        })
    };
    let mut outer = span(trace.operation, SERVER, trace.duration);
    let mut record = span("record", INTERNAL, trace.commit_duration);
    if let Some(parent) = parent {
        outer["parentSpanId"] = hex::encode(&parent).into();
    }
    record["parentSpanId"] = outer["spanId"].clone();
    let request = Uuid::from_bytes(trace.request).to_string();
    outer["attributes"] = json!([attribute("holdfast.outcome", outcome), attribute("holdfast.request_id", &request)]);
    [outer, record]
}

fn span_id() -> String {
    hex::encode(&Uuid::new_v4().as_bytes()[8..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::ClockTime;

    #[test]
    fn a_request_is_a_span_with_its_record_in_it() {
        let trace = Trace {
            parent: Some(([10; 16], [11; 8])),
            request: [12; 16],
            operation: "secret.read",
            outcome: Outcome::Lost,
            ended: ClockTime(5_000_000),
            duration: Duration::from_millis(3),
            commit_duration: Duration::from_millis(2),
        };
        let [whole, record] = spans(&trace);
        assert_eq!((&whole["traceId"], &whole["parentSpanId"]), (&json!("0a".repeat(16)), &json!("0b".repeat(8))));
        assert_eq!((&whole["startTimeUnixNano"], &whole["endTimeUnixNano"]), (&json!("4997000000"), &json!("5000000000")));
        assert_eq!((&whole["name"], &whole["status"]["code"]), (&json!("secret.read"), &json!(2)));
        assert_eq!((&record["parentSpanId"], &record["startTimeUnixNano"]), (&whole["spanId"], &json!("4998000000")));
        let [own, _] = spans(&Trace { parent: None, ..trace });
        assert_eq!((&own["traceId"], own.get("parentSpanId")), (&json!("0c".repeat(16)), None));
    }
}
