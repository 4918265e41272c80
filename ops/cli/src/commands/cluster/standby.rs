//! `holdfast cluster standby`: manages disaster recovery replicas in a second region.

mod branches;
mod failback;
mod promote;
mod rejoin;

pub(super) use rejoin::Rejoin;

use clap::{Args, Subcommand};
use proto_client::{Client, v1};
use serde_json::json;
use tonic::Code;

use super::{audit_copy, invite, member_json, print_change};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::{table, time},
    risk::{self, Risk},
    settings::Session,
};

/// Standby members.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Show how far each standby is behind; exits 7 unless there are standbys and all are in sync.
    #[command(after_help = "Examples:\n  holdfast cluster standby status\n  holdfast cluster standby status -o json")]
    Status,
    /// Add a new node as a standby, and create a single-use ticket (join token) for its files.
    #[command(after_help = "Continue with `holdfast cluster join` on the node's machine.

Examples:
  holdfast cluster standby invite kit --host 10.1.0.4 --zone west-a --out node4.ticket")]
    Invite(Box<invite::Invite>),
    /// Make a learner a standby, or add a node whose files you have copied yourself.
    #[command(after_help = "`holdfast cluster remove` removes a standby.

Examples:
  holdfast cluster standby add 4
  holdfast cluster standby add 4 --zone west-a --peer-address 10.1.0.4:7200 --client-address 10.1.0.4:7100")]
    Add(Add),
    /// Move all votes to standbys without losing anything. The former voters become standbys.
    #[command(after_help = "Both regions must be reachable. If the command is interrupted, run it again.

Examples:
  holdfast cluster standby switch --to 4,5,6")]
    Switch {
        /// Node ids of the standbys that become the voters.
        #[arg(long, required = true, value_name = "NODE_ID", value_delimiter = ',', value_parser = numbers::parse_id)]
        to: Vec<u64>,
        /// Proceed even if they are fewer than the current voters
        #[arg(long = "force")]
        even_so: bool,
    },
    Promote(promote::Promote),
    Failback(failback::Failback),
    Branches(branches::Branches),
}

#[derive(Args)]
pub(crate) struct Add {
    /// Node id of a learner, or one that has never been used.
    #[arg(value_parser = numbers::parse_id)]
    node_id: u64,
    /// The new node's failure zone.
    #[arg(long, requires = "peer_address")]
    zone: Option<String>,
    /// The address at which other nodes reach the new node.
    #[arg(long, requires = "client_address")]
    peer_address: Option<String>,
    /// The address at which clients reach the new node.
    #[arg(long, requires = "peer_address")]
    client_address: Option<String>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Status => status(session).await,
            Command::Invite(command) => command.run(session, true).await,
            Command::Add(command) => command.run(session).await,
            Command::Promote(command) => command.run(session).await,
            Command::Failback(command) => command.run(session).await,
            Command::Branches(command) => command.run(session).await,
            Command::Switch { to, even_so } => switch(session, to, even_so).await,
        }
    }
}

impl Add {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let node_id = self.node_id;
        if let Some((peer_address, client_address)) = self.peer_address.zip(self.client_address) {
            let learner = v1::AddLearnerRequest {
                node_id,
                zone: self.zone.unwrap_or_default(),
                peer_address,
                client_address,
                auto_promote: false,
            };
            if !invite::learner_exists(&client, &learner).await? {
                check_can_add(&client, node_id).await?;
                // The learner already exists if the response to an earlier attempt was lost.
                if let Err(error) = client.cluster().add_learner(learner.clone()).await
                    && !(error.code == Code::AlreadyExists && invite::learner_exists(&client, &learner).await?)
                {
                    return Err(Failure::from_rpc(&format!("add node {node_id}"), &error));
                }
            }
        }
        let response = mark_standby(&client, node_id).await?;
        print_change(session, &format!("node {node_id} is a standby"), node_id, &response)?;
        audit_copy::follow_member(session, &client, node_id).await;
        Ok(())
    }
}

/// Checks that the cluster is fully upgraded and supports standbys, before the new node is added as a plain learner.
pub(super) async fn check_can_add(client: &Client, node_id: u64) -> Result<(), Failure> {
    match client.cluster().add_standby(v1::AddStandbyRequest { node_id }).await {
        Err(error) if error.code != Code::NotFound => Err(Failure::from_rpc(&format!("add node {node_id} as a standby"), &error)),
        _ => Ok(()),
    }
}

/// Makes a learner a standby.
pub(super) async fn mark_standby(client: &Client, node_id: u64) -> Result<v1::MembershipResponse, Failure> {
    client.cluster().add_standby(v1::AddStandbyRequest { node_id }).await.context(|| format!("make node {node_id} a standby"))
}

/// Formats a standby's replication lag for tables.
pub(super) fn format_lag(standby: &v1::Member) -> String {
    match standby.lag_ms {
        None => "unknown".to_owned(),
        Some(lag_ms @ ..10_000) => format!("{lag_ms} ms"),
        Some(lag_ms) => time::span(lag_ms / 1000 * 1000),
    }
}

async fn switch(session: &Session, mut voters: Vec<u64>, force: bool) -> Result<(), Failure> {
    voters.sort_unstable();
    voters.dedup();
    let nodes = node_list(&voters);
    risk::confirm(session, &Risk::Disruption(format!("Move all votes to {nodes}, and make the current voters standbys?")))?;
    let request = v1::SwitchVotersRequest { node_ids: voters.clone(), even_so: force };
    let response = session.client().await?.cluster().switch_voters(request).await.context(|| format!("switch to {nodes}"))?;
    let message = format!("all votes are with {nodes}; the leader is node {}", response.leader_id);
    session.out.done(&json!({ "voters": voters, "leader_id": response.leader_id }), &message)
}

async fn status(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.cluster().status(v1::StatusRequest {}).await;
    let status = response.context(|| "get the status of the standbys".to_owned())?;
    let standbys = || status.members.iter().filter(|member| member.standby);
    let voters: Vec<u64> = status.members.iter().filter(|member| member.voter).map(|member| member.node_id).collect();
    let documents: Vec<_> = standbys().map(member_json).collect();
    let document = json!({ "leader_id": status.leader_id, "voters": voters, "standbys": documents });
    session.out.show(&document, |out| table::rows(out, &["NODE", "STATE", "LAG", "ZONE", "CLIENTS"], standbys().map(row)))?;
    let failure = |why: String| Failure::new(Exit::Unavailable, "the standby region is not ready", why);
    if documents.is_empty() {
        return Err(failure("the cluster has no standbys".to_owned()).hint("add one with `holdfast cluster standby invite`"));
    }
    let behind: Vec<u64> = standbys().filter(|standby| !standby.in_sync).map(|standby| standby.node_id).collect();
    if behind.is_empty() {
        return Ok(());
    }
    let is_copying = |standby: &v1::Member| standby.silent_ms.is_none() && audit_copy::describe(standby).is_some();
    let hint = if standbys().all(|standby| standby.in_sync || is_copying(standby)) {
        "wait until the older audit records are copied; `holdfast cluster status --node ID` says if a copy is stuck"
    } else {
        "check that each is running, unsealed and reachable from the leader"
    };
    Err(failure(format!("out of sync: {}", node_list(&behind))).hint(hint))
}

fn row(standby: &v1::Member) -> [String; 5] {
    let state = match standby.silent_ms {
        Some(silent_ms) => format!("silent for {} s", silent_ms / 1000),
        None if standby.in_sync => "in sync".to_owned(),
        None if standby.lag_ms.is_some() => "behind".to_owned(),
        None => audit_copy::describe(standby).map_or_else(|| "incomplete".to_owned(), |copy| format!("incomplete: {copy}")),
    };
    [standby.node_id.to_string(), state, format_lag(standby), standby.zone.clone(), standby.client_address.clone()]
}

fn node_list(ids: &[u64]) -> String {
    let list = ids.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    format!("{} {list}", if ids.len() == 1 { "node" } else { "nodes" })
}
