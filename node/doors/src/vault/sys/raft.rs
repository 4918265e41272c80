//! `sys/storage/raft/`: members of the cluster.

use crate::vault::call::{Call, Verb};
use crate::vault::client;
use crate::vault::reply::{Answer, Refusal};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

pub(super) async fn answer(call: &Call, path: &str) -> Result<Answer, Refusal> {
    match (path, call.verb) {
        ("raft/configuration", Verb::Read) => {
            let status = client!(call.asker(), cluster_client::ClusterClient).status(v1::StatusRequest {}).await?;
            Ok(Answer::data(members(&status.into_inner())))
        }
        ("raft/snapshot", Verb::Read) => super::snapshots::save(call).await,
        ("raft/snapshot" | "raft/snapshot-force", Verb::Write) => Err(Refusal::bad(
            "the Vault API cannot restore snapshots: use `holdfast snapshot restore` for secrets, or `holdfastd restore` for a \
             lost cluster",
        )),
        ("raft/remove-peer", Verb::Write) => {
            let node_id = call.number("server_id")?.ok_or_else(|| Refusal::bad("no server id provided"))?;
            let asked = v1::MemberRequest { node_id, ..Default::default() };
            client!(call.asker(), cluster_client::ClusterClient).remove(asked).await?;
            Ok(Answer::Nothing)
        }
        ("raft/join", _) => Err(Refusal::bad("to add a node, create a join ticket with `holdfast cluster invite`")),
        (path, _) if path.starts_with("raft/autopilot") => {
            Err(Refusal::bad("autopilot is not supported: `holdfast cluster health` shows the health of every node"))
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Hands leadership to another node. A node without others stays the leader.
pub(super) async fn step_down(call: &Call) -> Result<Answer, Refusal> {
    match client!(call.asker(), cluster_client::ClusterClient).transfer_leader(v1::MemberRequest::default()).await {
        Err(status) if status.code() != Code::FailedPrecondition => Err(status.into()),
        _ => Ok(Answer::Nothing),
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
