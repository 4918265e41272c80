//! Tests of the HTTP APIs on the client port.

mod conventions;
pub(crate) mod curl;
mod every_route;
mod limits_and_audit;
mod openssl;
mod pki;
mod ssh;
mod timed;
mod transit;
mod vault;

use cluster_tests::processes::ProcessCluster;
use cluster_tests::receivers::Receiver;
use cluster_tests::wait::until;
use curl::curl;
use proto::v1;

#[tokio::test(flavor = "multi_thread")]
async fn one_port_serves_grpc_http1_and_http2() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, _) = start_node(directory.path()).await;
    cluster.client(None).await.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    for version in ["--http1.1", "--http2"] {
        for (path, body) in [("/healthz", "live"), ("/readyz", "ready")] {
            let response = curl(&cluster, 0, path, &[version], b"").await;
            assert_eq!((response.code, response.body.as_str()), (200, body), "{response:?}");
        }
        let unknown = curl(&cluster, 0, "/nothing", &[version], b"").await;
        assert_eq!((unknown.code, unknown.reason().as_str()), (404, "not-found"));
        let call = ["--data-binary", "@-", "--header", "content-type: application/json", version];
        let not_grpc = curl(&cluster, 0, "/holdfast.v1.Secrets/Get", &call, b"{}").await;
        assert_eq!(not_grpc.code, 404, "{not_grpc:?}");
        assert_eq!(curl(&cluster, 0, "/healthz", &["--request", "DELETE", version], b"").await.code, 405);
        let with_timeout = curl(&cluster, 0, "/healthz", &["--header", "grpc-timeout: 1n", version], b"").await;
        assert_eq!(with_timeout.code, 400, "{with_timeout:?}");
    }
}

/// Starts a single-node cluster. Returns it with the `authorization` header for the root token.
async fn start_node(directory: &std::path::Path) -> (ProcessCluster, String) {
    let mut cluster = ProcessCluster::prepare(directory, 1);
    cluster.start_all();
    cluster.ready().await;
    // The health endpoint reports readiness slightly later than the cluster does.
    until("the node reports that it is ready", async || curl(&cluster, 0, "/readyz", &[], b"").await.code == 200).await;
    let token = std::fs::read_to_string(cluster.kit().join("root-token")).unwrap();
    (cluster, format!("authorization: Bearer {}", token.trim()))
}

const JSON: [&str; 4] = ["--data-binary", "@-", "--header", "content-type: application/json"];

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_of_the_manual_work() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, _) = start_node(directory.path()).await;
    let page = include_str!("../../../../ops/docs/use/http.md");
    let examples: String = page.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    let node = format!("https://{}", cluster.client_address(0));
    let examples = examples.replace("https://127.0.0.1:7101", &node).replace("dev/", "./");
    let mut shell = tokio::process::Command::new("bash");
    let output = shell.args(["-euo", "pipefail", "-c", &examples]).current_dir(cluster.kit()).output().await.unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    assert!(stdout.contains(r#""value":"hunter2""#) && stdout.contains(r#""operation":"secret.read""#), "{stdout}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rest_returns_standard_status_codes_and_honors_conditional_headers() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_node(directory.path()).await;
    let secret = "/api/v1/environments/production/secrets/db/password";
    let put = |extra: &'static [&'static str]| [&["--request", "PUT", "--header", &token][..], &JSON, extra].concat();
    let first = curl(&cluster, 0, secret, &put(&["--header", "idempotency-key: one"]), br#"{"value":"a"}"#).await;
    let again = curl(&cluster, 0, secret, &put(&["--header", "idempotency-key: one"]), br#"{"value":"a"}"#).await;
    assert_eq!((first.code, first.headers["etag"].as_str(), &again.headers["etag"]), (200, "\"1\"", &first.headers["etag"]));
    let conflict = curl(&cluster, 0, secret, &put(&["--header", "if-match: \"7\""]), br#"{"value":"b"}"#).await;
    assert_eq!((conflict.code, conflict.reason().as_str()), (412, "conflict"));
    let not_modified = curl(&cluster, 0, secret, &["--header", &token, "--header", "if-none-match: \"1\""], b"").await;
    assert_eq!((not_modified.code, not_modified.body.as_str()), (304, ""));

    let read = curl(&cluster, 0, secret, &["--header", &token, "--http1.1"], b"").await;
    assert_eq!((read.json()["value"].as_str(), read.headers["cache-control"].as_str()), (Some("a"), "no-store"));
    let no_token = curl(&cluster, 0, secret, &[], b"").await;
    assert_eq!((no_token.code, no_token.reason().as_str()), (401, "unauthenticated"));
    let missing = curl(&cluster, 0, "/api/v1/environments/production/secrets/nothing", &["--header", &token], b"").await;
    assert_eq!((missing.code, missing.reason().as_str()), (404, "not-found"));
    let invalid_json = curl(&cluster, 0, secret, &put(&[]), b"{\"value\": hunter2}").await;
    assert!(invalid_json.code == 400 && !invalid_json.body.contains("hunter2"), "{invalid_json:?}");
    let form = curl(&cluster, 0, secret, &["--request", "PUT", "--header", &token, "--data", "value=a"], b"").await;
    assert_eq!(form.code, 415, "{form:?}");
    let huge = curl(&cluster, 0, secret, &put(&["--http1.1"]), &vec![b' '; 13 << 20]).await;
    assert_eq!(huge.code, 413, "{huge:?}");
    // Use HTTP/1.1: over HTTP/2, curl reports a broken stream if the response arrives before the request body has been sent.
    let large_without_token =
        curl(&cluster, 0, secret, &[&["--request", "PUT", "--http1.1"][..], &JSON].concat(), &vec![b' '; 1 << 20]).await;
    assert_eq!(large_without_token.code, 401, "{large_without_token:?}");
    let metrics = curl(&cluster, 0, "/metrics", &["--header", &token], b"").await;
    assert!(
        metrics.body.contains("holdfast_operations_total{operation=\"secret.read\"") && !metrics.body.contains("db/password")
    );
    assert_eq!(curl(&cluster, 0, "/metrics", &[], b"").await.code, 401);
    until("the metric of secret ages appears soon after startup", async || {
        let metrics = curl(&cluster, 0, "/metrics", &["--header", &token], b"").await;
        metrics.body.contains("holdfast_secrets_unchanged{days=\"30\"} 0")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_sends_events_and_resumes_after_the_last_event_id() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_node(directory.path()).await;
    // An empty idempotency key is ignored, so these are three separate writes.
    let put = [&["--request", "PUT", "--header", &token, "--header", "idempotency-key;"][..], &JSON].concat();
    let mut indexes = Vec::new();
    for name in ["a", "b", "c"] {
        let path = format!("/api/v1/environments/production/secrets/{name}");
        let written = curl(&cluster, 0, &path, &put, br#"{"value":"hunter2"}"#).await;
        assert_eq!(written.code, 200, "{written:?}");
        indexes.push(written.json()["index"].to_string());
    }
    let last = format!("last-event-id: {}", indexes[0]);
    let arguments = ["--header", &token, "--header", "accept: text/event-stream", "--header", &last, "--max-time", "5"];
    let watched = curl(&cluster, 0, "/api/v1/environments/production/watch", &arguments, b"").await;
    assert_eq!((watched.code, watched.headers["content-type"].as_str()), (200, "text/event-stream"), "{watched:?}");
    let events = watched.body.split("\n\n").filter_map(|event| event.strip_prefix("id: ")?.split_once("\ndata: "));
    let events = events.map(|(id, data)| (id, serde_json::from_str::<serde_json::Value>(data).unwrap()));
    let changes = events.filter(|(_, event)| event["progress"] == false);
    let changes: Vec<_> = changes.map(|(id, event)| format!("{id} {}", event["path"].as_str().unwrap())).collect();
    assert_eq!(changes, [format!("{} b", indexes[1]), format!("{} c", indexes[2])], "{watched:?}");
    assert!(!watched.body.contains("hunter2"));
}

/// A Python script that sends part of a request's headers and then stalls.
const INCOMPLETE_REQUEST_SCRIPT: &str = "
import socket, ssl, sys, time
address, port = sys.argv[2].split(':')
stream = ssl.create_default_context(cafile=sys.argv[1]).wrap_socket(socket.create_connection((address, port)), server_hostname=address)
stream.sendall(b'GET /healthz HTTP/1.1\\r\\nhost: x\\r\\n')
print('begun', flush=True)
time.sleep(60)
";

#[tokio::test(flavor = "multi_thread")]
async fn a_request_joins_the_trace_of_its_caller_without_leaking_secret_names() {
    const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
    let directory = tempfile::tempdir().unwrap();
    let collector = Receiver::http().await;
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set(&format!("telemetry.otlp=http://{}", collector.address));
    cluster.start_all();
    cluster.ready().await;
    let token = format!("authorization: Bearer {}", cluster.root_token().expose());
    let parent = format!("traceparent: 00-{TRACE}-b7ad6b7169203331-01");
    let put = [&["--request", "PUT", "--header", &token, "--header", &parent][..], &JSON].concat();
    let secret = "/api/v1/environments/production/secrets/app/hunter";
    assert_eq!(curl(&cluster, 0, secret, &put, br#"{"value":"hunter2"}"#).await.code, 200);
    let export = collector.next_containing(TRACE).await;
    let spans: serde_json::Value = serde_json::from_str(&export.body).unwrap();
    let spans = spans["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().unwrap();
    let caller_spans: Vec<_> = spans.iter().filter(|span| span["traceId"] == TRACE).collect();
    let [request_span, record_span] = caller_spans.as_slice() else { panic!("{export:?}") };
    assert_eq!((&request_span["name"], &request_span["parentSpanId"]), (&"secret.put".into(), &"b7ad6b7169203331".into()));
    assert_eq!((&record_span["name"], &record_span["parentSpanId"]), (&"record".into(), &request_span["spanId"]));
    assert!(!export.body.contains("hunter"), "{export:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_reports_its_state_over_http() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let mut status = curl(&cluster, 0, "/healthz", &["--retry", "50", "--retry-delay", "0", "--retry-connrefused"], b"").await;
    assert_eq!((status.code, status.body.as_str()), (200, "live"));
    status = curl(&cluster, 0, "/readyz", &[], b"").await;
    assert_eq!(status.code, 503, "{status:?}");
    let secret = curl(&cluster, 0, "/api/v1/environments/production/secrets/a", &[], b"").await;
    assert_eq!((secret.code, secret.reason().as_str()), (503, "unavailable"));
    assert!(secret.body.contains("sealed") && secret.headers.contains_key("retry-after"), "{secret:?}");
}
