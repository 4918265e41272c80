//! Sends requests with the real `curl` binary.

use std::collections::BTreeMap;
use std::process::Stdio;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use cluster_tests::processes::ProcessCluster;

const TIMEOUT_SECONDS: &str = "30";

/// An HTTP response. Header names are in lower case.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) code: u16,
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) body: String,
}

impl Response {
    /// The body as JSON.
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The `reason` field of an error response. Asserts that the response is a problem document (`application/problem+json`).
    pub(crate) fn reason(&self) -> String {
        assert_eq!(self.headers.get("content-type").map(String::as_str), Some("application/problem+json"), "{self:?}");
        let problem = self.json();
        assert_eq!(problem["status"], self.code, "{self:?}");
        problem["reason"].as_str().unwrap().to_owned()
    }
}

/// Requests `path` from node `node`. `arguments` are passed to curl before the URL, and `body` goes to its standard input.
pub(crate) async fn curl(cluster: &ProcessCluster, node: usize, path: &str, arguments: &[&str], body: &[u8]) -> Response {
    let url = format!("https://{}{path}", cluster.client_address(node));
    let mut command = Command::new("curl");
    command
        .args(["--silent", "--show-error", "--include", "--max-time", TIMEOUT_SECONDS, "--cacert"])
        .arg(cluster.kit().join("ca.pem"));
    command.args(["--header", "expect:"]).args(arguments).arg(url);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // The write can fail, because a node may reject a request before it has read the entire body.
    let _ = child.stdin.take().unwrap().write_all(body).await;
    let output = child.wait_with_output().await.unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{}", String::from_utf8_lossy(&output.stderr)));
    let mut lines = head.lines();
    let code = lines.next().and_then(|line| line.split(' ').nth(1)).unwrap().parse().unwrap();
    let headers = lines.filter_map(|line| line.split_once(": ")).map(|(name, value)| (name.to_lowercase(), value.to_owned()));
    Response { code, headers: headers.collect(), body: body.to_owned() }
}
