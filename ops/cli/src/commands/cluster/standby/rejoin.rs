//! `holdfast cluster rejoin`: makes a node of a replaced cluster a member of the live one.
//!
//! The node stays fenced until the last step, and each earlier step can be repeated.

use std::{path::PathBuf, process::Command};

use clap::Args;
use proto_client::{Client, v1};
use serde::Deserialize;
use serde_json::json;
use tonic::Code;

use super::{branches, failback::LocalNode, mark_standby};
use crate::{
    commands::cluster::invite::learner_exists,
    exit::{ErrorContext, Exit, Failure},
    server,
    settings::Session,
};

/// After a promotion or a recovery: move an old node's data aside, and make it a member again.
#[derive(Args)]
#[command(
    after_help = "Run it on each old machine while its node is fenced or stopped, and address the live cluster. The node keeps its id,
certificates and settings. After a promotion it uploads its last audit records, and becomes a standby.
If the command is interrupted, run it again.

Examples:
  holdfast cluster rejoin --server-config /etc/holdfast/holdfast.toml"
)]
pub(crate) struct Rejoin {
    /// Settings file of the old node on this machine.
    #[arg(long, value_name = "PATH")]
    server_config: PathBuf,
    /// Have the server read shares or the passphrase from standard input.
    #[arg(long)]
    unseal_stdin: bool,
    /// Path of holdfastd (default: the one beside this program).
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
}

/// What `holdfastd set-aside` prints.
#[derive(Deserialize)]
struct OldNode {
    node: u64,
    zone: String,
    client_address: String,
    peer_address: String,
    data: String,
    is_fenced: bool,
    pinned_epoch: u32,
}

impl Rejoin {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let local = LocalNode { config: self.server_config, server: self.server, unseal_stdin: self.unseal_stdin };
        let old = set_aside(&local, None)?;
        let client = session.client_for_long_calls().await?;
        let listed = branches::list(&client).await?;
        let status = client.cluster().status(v1::StatusRequest {}).await.context(|| "list the members".to_owned())?;
        let id = old.node;
        let epoch = status.epoch;
        let conflict = |why: &str| Failure::new(Exit::Conflict, format!("node {id} cannot rejoin"), why.to_owned());
        if listed.succession.is_empty() {
            return Err(conflict("the cluster that answers has replaced no other").hint("address the live cluster with --addr"));
        }
        let member = status.members.iter().find(|member| member.node_id == id);
        let has_begun = old.pinned_epoch == epoch;
        let mut is_standby = member.is_some_and(|member| member.standby);
        if has_begun && member.is_none() {
            return Err(conflict("it has rejoined before, and was removed").hint("add the machine under a new node id"));
        }
        if !has_begun && member.is_some_and(|member| member.voter) {
            return Err(
                conflict("the cluster has a voter with this id").hint("run this command on a machine that was left behind")
            );
        }
        let mut branch = None;
        if !has_begun {
            branch = local.upload_branch(&client, &listed, false).await?;
            is_standby = branch.is_some();
            add_member(&client, &old, is_standby).await?;
        } else if let Some(uploaded) = listed.branches.iter().rfind(|uploaded| uploaded.nodes.contains(&id)) {
            // The interrupted run may not have shown what was lost.
            branch = Some(branches::verify(&client, uploaded.epoch).await?);
        }
        if !has_begun || old.is_fenced {
            set_aside(&local, Some(epoch))?;
        }
        let old_data = format!("{}/before-epoch-{epoch}", old.data);
        let document = json!({ "node": id, "epoch": epoch, "standby": is_standby, "old_data": old_data,
            "branch": branch.as_ref().map(branches::to_json) });
        session.out.show(&document, |out| {
            if let Some(branch) = &branch {
                branches::write_text(out, branch)?;
            }
            writeln!(out, "node {id} is a member again, and its old data is in {old_data}")?;
            if member.is_some_and(|member| member.voter) {
                return Ok(());
            }
            let next = if is_standby { "standby switch --to NODE_IDS".to_owned() } else { format!("promote {id}") };
            writeln!(out, "start it if it is stopped; `holdfast cluster {next}` then gives it a vote")
        })
    }
}

async fn add_member(client: &Client, old: &OldNode, is_standby: bool) -> Result<(), Failure> {
    let learner = v1::AddLearnerRequest {
        node_id: old.node,
        zone: old.zone.clone(),
        peer_address: old.peer_address.clone(),
        client_address: old.client_address.clone(),
        auto_promote: false,
    };
    if let Err(error) = client.cluster().add_learner(learner.clone()).await
        && !(error.code == Code::AlreadyExists && learner_exists(client, &learner).await?)
    {
        let hint = "its data was not moved; if its id cannot be reused, see operate/members.md#replace-a-dead-node";
        return Err(Failure::from_rpc(&format!("add node {}", old.node), &error).hint(hint));
    }
    if is_standby {
        mark_standby(client, old.node).await?;
    }
    Ok(())
}

/// Runs `holdfastd set-aside` to move the node's old data away. Without an epoch, it only describes the node.
fn set_aside(local: &LocalNode, epoch: Option<u32>) -> Result<OldNode, Failure> {
    let mut command = Command::new(server::program(local.server.clone())?);
    command.args(["set-aside", "--config"]).arg(&local.config).args(epoch.map(|epoch| format!("--epoch={epoch}")));
    serde_json::from_slice(&server::run(&mut command, Exit::Conflict)?)
        .map_err(|error| Failure::new(Exit::Unexpected, "cannot read the output of holdfastd", error.to_string()))
}
