//! `sys/storage/raft/`: members of the cluster.

use crate::vault::call::{Call, Verb};
use crate::vault::client;
use crate::vault::reply::{Refusal, Reply};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

pub(super) async fn route(call: &Call, path: &str) -> Result<Reply, Refusal> {
    match (path, call.verb) {
        ("raft/configuration", Verb::Read) => {
            let status = client!(call.requester(), cluster_client::ClusterClient).status(v1::StatusRequest {}).await?;
            Ok(Reply::data(members(&status.into_inner())))
        }
        ("raft/snapshot", Verb::Read) => super::snapshots::save(call).await,
        ("raft/snapshot" | "raft/snapshot-force", Verb::Write) => Err(Refusal::invalid(
            "the Vault API cannot restore snapshots: use `holdfast snapshot restore` for secrets, or `holdfastd restore` for a \
             lost cluster",
        )),
        ("raft/remove-peer", Verb::Write) => {
            let node_id = call.number("server_id")?.ok_or_else(|| Refusal::invalid("no server id provided"))?;
            let request = v1::MemberRequest { node_id, ..Default::default() };
            client!(call.requester(), cluster_client::ClusterClient).remove(request).await?;
            Ok(Reply::NoContent)
        }
        ("raft/join", _) => Err(Refusal::invalid("to add a node, create a join ticket with `holdfast cluster invite`")),
        (path, _) if path.starts_with("raft/autopilot") => {
            Err(Refusal::invalid("autopilot is not supported: `holdfast cluster health` shows the health of every node"))
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Transfers leadership to another node. A single node stays the leader.
pub(super) async fn step_down(call: &Call) -> Result<Reply, Refusal> {
    match client!(call.requester(), cluster_client::ClusterClient).transfer_leader(v1::MemberRequest::default()).await {
        Err(status) if status.code() != Code::FailedPrecondition => Err(status.into()),
        _ => Ok(Reply::NoContent),
    }
}

fn members(status: &v1::StatusResponse) -> Value {
    let servers = status.members.iter().map(|member| {
        json!({
            "node_id": member.node_id.to_string(),
            "address": member.peer_address,
            "leader": member.leader,
            "protocol_version": "3",
            "voter": member.voter,
        })
    });
    json!({ "config": { "index": status.committed_index, "servers": servers.collect::<Vec<_>>() } })
}
