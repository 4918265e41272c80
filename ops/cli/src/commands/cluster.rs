//! `holdfast cluster`: status, membership changes and node maintenance.

pub(super) mod audit_copy;
mod certificate_check;
mod health;
pub(super) mod invite;
pub(super) mod join;
mod kit_node;
mod standby;

use std::io::{self, Write};

use clap::Subcommand;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    journal::hex,
    nodes::{self, NodeName},
    numbers,
    output::{missing_records, table},
    risk::{self, Risk},
    settings::Session,
};

/// The cluster.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Show the cluster's status as one node sees it; exits 7 if there is no leader.
    #[command(after_help = "Only the leader knows each member's replication lag and which are unreachable: query it with --node.

Examples:
  holdfast cluster status
  holdfast cluster status --node 2
  holdfast cluster status -o json")]
    Status {
        /// Id or address of the node to ask (default: any; behind a load balancer, the leader).
        #[arg(long)]
        node: Option<NodeName>,
    },
    /// Show the health of every node; exits 7 if one is not serving or fails a check.
    #[command(after_help = "No token is needed. For monitoring, each node serves /health, and Prometheus metrics at /metrics.\n\
        Metrics need a token with the cluster capability, except on the port of the setting listen.health.\n\n\
        Examples:\n  holdfast cluster health\n  holdfast cluster health -o json")]
    Health {
        /// Id or address of the only node to check.
        #[arg(long)]
        node: Option<NodeName>,
    },
    /// Add a new node as a learner, and create a single-use ticket (join token) for its files.
    Invite(Box<invite::Invite>),
    /// Fetch a new node's files with its ticket. Run it on that machine; no token or settings are needed.
    Join(join::Join),
    Rejoin(standby::Rejoin),
    /// Add a learner: a member that replicates everything but does not vote yet.
    #[command(after_help = "Examples:
  holdfast cluster add-learner 4 --zone b --peer-address 10.0.0.4:7101 --client-address 10.0.0.4:7100")]
    AddLearner {
        /// A node id that has never been used.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
        /// The node's failure zone.
        #[arg(long, default_value = "")]
        zone: String,
        /// The address at which other nodes reach it.
        #[arg(long)]
        peer_address: String,
        /// The address at which clients reach it.
        #[arg(long)]
        client_address: String,
    },
    /// Promote a learner to voter.
    #[command(after_help = "Examples:\n  holdfast cluster promote 4")]
    Promote {
        /// Node id of the learner.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
        /// Proceed even if one zone would then hold a majority of the votes
        #[arg(long = "force")]
        even_so: bool,
    },
    /// Demote a voter to a learner, which still replicates and serves requests.
    #[command(
        after_help = "A leader transfers leadership first. `promote` reverses this.\n\nExamples:\n  holdfast cluster demote 4"
    )]
    Demote {
        /// Node id of the voter.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
        /// Proceed even if the remaining reachable voters would not be a majority
        #[arg(long = "force")]
        even_so: bool,
    },
    /// Replace a member with a learner that has caught up, and remove that member permanently.
    #[command(after_help = "Examples:\n  holdfast cluster replace 2 --by 4")]
    Replace {
        /// Node id of the member to remove.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
        /// Node id of the learner that becomes a voter.
        #[arg(long, value_name = "NODE_ID", value_parser = numbers::parse_id)]
        by: u64,
    },
    /// Remove a member. Its node id cannot be reused.
    #[command(after_help = "Examples:\n  holdfast cluster remove 2\n  holdfast cluster remove 2 --yes")]
    Remove {
        /// Node id of the member.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
        /// Proceed even if the remaining reachable voters would not be a majority
        #[arg(long = "force")]
        even_so: bool,
    },
    /// Keep a second region ready to take over.
    #[command(subcommand)]
    Standby(standby::Command),
    /// Transfer leadership to another node.
    #[command(after_help = "Examples:\n  holdfast cluster transfer-leader\n  holdfast cluster transfer-leader 3")]
    TransferLeader {
        /// Node id of the next leader (default: the leader chooses).
        #[arg(default_value_t = 0, hide_default_value = true)]
        node_id: u64,
    },
    /// Drain a node before maintenance: it transfers leadership and accepts no requests.
    #[command(after_help = "Clients switch to the other nodes. The node stays drained until `resume` or a restart.

Examples:
  holdfast cluster drain 2")]
    Drain {
        /// The node id.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
    },
    /// Let a drained node accept requests again.
    #[command(after_help = "Examples:\n  holdfast cluster resume 2")]
    Resume {
        /// The node id.
        #[arg(value_parser = numbers::parse_id)]
        node_id: u64,
    },
    /// Write a local Raft snapshot on one node.
    #[command(after_help = "Examples:\n  holdfast cluster raft-snapshot --node 2")]
    RaftSnapshot {
        /// Id or address of the node (default: any).
        #[arg(long)]
        node: Option<NodeName>,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        // Awaited only where needed, because `join` runs without connection settings.
        let client = session.client();
        match self {
            Command::Status { node } => status(session, node.as_ref()).await,
            Command::Health { node } => health::run(session, node.as_ref()).await,
            Command::Invite(command) => command.run(session, false).await,
            Command::Standby(command) => command.run(session).await,
            Command::Rejoin(command) => command.run(session).await,
            Command::Join(command) => command.run(session).await,
            Command::AddLearner { node_id, zone, peer_address, client_address } => {
                let request = v1::AddLearnerRequest { node_id, zone, peer_address, client_address, auto_promote: false };
                add_learner(session, &client.await?, request).await
            }
            Command::Promote { node_id, even_so } => {
                let response = client.await?.cluster().promote(member(node_id, even_so)).await;
                let response = response.context(|| format!("promote node {node_id}"))?;
                print_change(session, &format!("node {node_id} is a voter"), node_id, &response)
            }
            Command::Demote { node_id, even_so } => {
                let response = client.await?.cluster().demote(member(node_id, even_so)).await;
                let response = response.context(|| format!("demote node {node_id}"))?;
                print_change(session, &format!("node {node_id} is a learner"), node_id, &response)
            }
            Command::Replace { node_id, by } => {
                risk::confirm(
                    session,
                    &Risk::Disruption(format!("Remove node {node_id} from the cluster, and make node {by} a voter instead?")),
                )?;
                let request = v1::ReplaceRequest { node_id, by_node_id: by };
                let response = client.await?.cluster().replace(request).await.context(|| format!("replace node {node_id}"))?;
                print_change(session, &format!("node {by} is a voter, and node {node_id} was removed"), node_id, &response)
            }
            Command::Remove { node_id, even_so } => {
                risk::confirm(session, &Risk::Disruption(format!("Remove node {node_id} from the cluster?")))?;
                let response = client.await?.cluster().remove(member(node_id, even_so)).await;
                let response = response.context(|| format!("remove node {node_id}"))?;
                print_change(session, &format!("node {node_id} was removed"), node_id, &response)
            }
            Command::TransferLeader { node_id } => {
                let response = client.await?.cluster().transfer_leader(member(node_id, false)).await;
                let response = response.context(|| "transfer leadership".to_owned())?;
                print_change(session, "leadership was transferred", node_id, &response)
            }
            Command::Drain { node_id } => {
                let response = client.await?.cluster().drain(member(node_id, false)).await;
                let response = response.context(|| format!("drain node {node_id}"))?;
                print_change(session, &format!("node {node_id} is drained and accepts no requests"), node_id, &response)
            }
            Command::Resume { node_id } => {
                let response = client.await?.cluster().resume(member(node_id, false)).await;
                let response = response.context(|| format!("resume node {node_id}"))?;
                print_change(session, &format!("node {node_id} accepts requests again"), node_id, &response)
            }
            Command::RaftSnapshot { node } => {
                let response =
                    client_for(session, node.as_ref()).await?.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await;
                let response = response.context(|| "create a snapshot".to_owned())?;
                session.out.done(&json!({ "index": response.index }), &format!("snapshot at index {}", response.index))
            }
        }
    }
}

async fn add_learner(session: &Session, client: &Client, request: v1::AddLearnerRequest) -> Result<(), Failure> {
    let node_id = request.node_id;
    let response = client.cluster().add_learner(request).await.context(|| format!("add node {node_id}"))?;
    print_change(session, &format!("node {node_id} is a learner"), node_id, &response)?;
    audit_copy::follow_member(session, client, node_id).await;
    Ok(())
}

fn member(node_id: u64, force: bool) -> v1::MemberRequest {
    v1::MemberRequest { node_id, even_so: force }
}

fn print_change(session: &Session, message: &str, node_id: u64, response: &v1::MembershipResponse) -> Result<(), Failure> {
    let document = json!({ "node_id": node_id, "leader_id": response.leader_id });
    session.out.done(&document, &format!("{message}; the leader is node {}", response.leader_id))
}

async fn client_for(session: &Session, node: Option<&NodeName>) -> Result<Client, Failure> {
    match node {
        Some(name) => nodes::find(session, name).await?.client().cloned(),
        None => session.client().await,
    }
}

async fn status(session: &Session, node: Option<&NodeName>) -> Result<(), Failure> {
    let client = client_for(session, node).await?;
    let mut status = client.cluster().status(v1::StatusRequest {}).await.context(|| "get the cluster status".to_owned())?;
    // A load balancer chooses any node, but only the leader knows which members are unreachable.
    if let (None, [address]) = (node, session.addresses.as_slice())
        && ![0, status.node_id].contains(&status.leader_id)
        && nodes::member_at(&client, address).await.is_none()
    {
        let leader = client.for_node(status.leader_id).with_timeout(health::TIMEOUT);
        status = leader.cluster().status(v1::StatusRequest {}).await.unwrap_or(status);
    }
    session.out.show(&status_json(&status), |out| write_status(out, &status))?;
    if status.leader_id != 0 {
        return Ok(());
    }
    let why = format!("node {} knows of no leader", status.node_id);
    Err(Failure::new(Exit::Unavailable, "the cluster cannot serve requests", why).hint(
        "check that a majority of the nodes is running and can reach each other; if it is lost, see operate/region-loss.md",
    ))
}

fn describe_responder(status: &v1::StatusResponse) -> String {
    let drained = if status.draining { ", drained" } else { "" };
    let copy = if status.timeline_role() == Some(v1::TimelineRole::TestCopy) { ", a test copy" } else { "" };
    format!("node {}, version {}{drained}{copy}", status.node_id, status.version)
}

fn write_status(out: &mut dyn Write, status: &v1::StatusResponse) -> io::Result<()> {
    let leader = if status.leader_id == 0 { "none".to_owned() } else { format!("node {}", status.leader_id) };
    table::key_values(
        out,
        [
            ("cluster", hex(&status.cluster_id)),
            ("answered by", describe_responder(status)),
            ("leader", format!("{leader}, term {}", status.term)),
            (
                "log",
                format!(
                    "{} appended, {} committed, {} applied",
                    status.last_log_index, status.committed_index, status.applied_index
                ),
            ),
            ("snapshot", format!("at {}", status.snapshot_index)),
            ("journal", format!("record {}, held from {}", status.seq, status.journal_first_seq)),
            ("chain", hex(&status.chain)),
            ("state", hex(&status.state_digest)),
        ],
    )?;
    if let Some(missing) = &status.missing_records {
        writeln!(out, "{}", missing.text)?;
    }
    for damage in &status.damages {
        let repair_status =
            if damage.failed.is_empty() { "being repaired".to_owned() } else { format!("not repaired: {}", damage.failed) };
        writeln!(out, "damage in its {}, {repair_status} ({})", damage.part, damage.found)?;
    }
    writeln!(out)?;
    let row = |member: &v1::Member| {
        let role = match (member.leader, member.voter) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) if member.read_node => "read node",
            (false, false) if member.standby => "standby",
            (false, false) => "learner",
        };
        let lag =
            if member.standby { standby::format_lag(member) } else { member.lag.map(|lag| lag.to_string()).unwrap_or_default() };
        let peer = member.peer_address.clone();
        let client = member.client_address.clone();
        let role = match member.silent_ms {
            Some(silent) => format!("{role}, silent for {} s", silent / 1000),
            None => audit_copy::describe(member).map_or_else(|| role.to_owned(), |copy| format!("{role}, {copy}")),
        };
        [member.node_id.to_string(), role, member.zone.clone(), lag, client, peer]
    };
    table::rows(out, &["NODE", "ROLE", "ZONE", "LAG", "CLIENTS", "PEERS"], status.members.iter().map(row))
}

fn member_json(member: &v1::Member) -> Value {
    json!({
        "node_id": member.node_id,
        "zone": member.zone,
        "peer_address": member.peer_address,
        "client_address": member.client_address,
        "voter": member.voter,
        "leader": member.leader,
        "read_node": member.read_node,
        "lag": member.lag,
        "silent_ms": member.silent_ms,
        "standby": member.standby,
        "lag_ms": member.lag_ms,
        "in_sync": member.standby.then_some(member.in_sync),
        "audit_records_to_copy": member.audit_records_to_copy,
    })
}

fn status_json(status: &v1::StatusResponse) -> Value {
    json!({
        "cluster_id": hex(&status.cluster_id),
        "epoch": status.epoch,
        "timeline_role": status.timeline_role,
        "node_id": status.node_id,
        "leader_id": status.leader_id,
        "term": status.term,
        "last_log_index": status.last_log_index,
        "committed_index": status.committed_index,
        "applied_index": status.applied_index,
        "snapshot_index": status.snapshot_index,
        "seq": status.seq,
        "journal_first_seq": status.journal_first_seq,
        "missing_records": status.missing_records.as_ref().map(missing_records::to_json),
        "chain": hex(&status.chain),
        "state_digest": hex(&status.state_digest),
        "version": status.version,
        "draining": status.draining,
        "damages": status.damages.iter().map(|damage| json!({ "part": damage.part, "found": damage.found, "failed": damage.failed })).collect::<Vec<_>>(),
        "members": status.members.iter().map(member_json).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_does_not_answer_is_shown_as_silent() {
        let silent = v1::Member { node_id: 2, voter: true, silent_ms: Some(65_400), ..Default::default() };
        let mut shown = Vec::new();
        write_status(&mut shown, &v1::StatusResponse { members: vec![silent], ..Default::default() }).unwrap();
        let shown = String::from_utf8(shown).unwrap();
        assert!(shown.contains("voter, silent for 65 s"), "{shown}");
    }
}
