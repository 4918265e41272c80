//! Finds old members that are sealed. They neither write to the backup location nor answer peers, but they are not lost.

use futures::future::join_all;
use node_adapters::http_client;
use proto::v1;
use raft::Member;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use storage_crypto::hex;

const TIMEOUT: Duration = Duration::from_secs(3);
const BYTES_MAX: usize = 16 << 10;

#[derive(Deserialize)]
struct SealStatus {
    node_id: u64,
    cluster_id: String,
    phase: String,
}

/// Describes those that answer as sealed, if any do. A fenced node does not answer this request.
pub(super) async fn find(cluster: &[u8; 16], members: &BTreeMap<u64, Member>) -> Option<String> {
    // Certificates are not verified, because the new node may have another CA. Nothing secret is sent, and a forged response can
    // only keep a cluster from going live without an explicit takeover.
    let client = &http_client::builder().no_proxy().tls_danger_accept_invalid_certs(true).timeout(TIMEOUT).build().ok()?;
    let queries = members.iter().filter(|(id, _)| !raft::is_read_node(**id)).map(|(id, member)| async move {
        let status = seal_status(client, &member.client_address).await?;
        let is_sealed = status.node_id == *id
            && status.cluster_id == hex::encode(cluster)
            && v1::SealPhase::parse(&status.phase) == Some(v1::SealPhase::Sealed);
        is_sealed.then(|| format!("node {id} at {} is sealed", member.client_address))
    });
    let sealed: Vec<String> = join_all(queries).await.into_iter().flatten().collect();
    (!sealed.is_empty()).then(|| sealed.join(", "))
}

async fn seal_status(client: &reqwest::Client, address: &str) -> Option<SealStatus> {
    let mut response = client.get(format!("https://{address}/api/v1/seal")).send().await.ok()?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.ok()?.filter(|_| body.len() < BYTES_MAX) {
        body.extend_from_slice(&chunk);
    }
    serde_json::from_slice(&body).ok()
}
