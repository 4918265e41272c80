//! `holdfast cluster rejoin`. The node stays fenced until the last step, and each earlier one can be repeated.

use std::{path::PathBuf, process::Command};

use clap::Args;
use proto_client::{Client, v1};
use serde::Deserialize;
use serde_json::json;
use tonic::Code;

use super::{branches, failback::LocalNode, mark};
use crate::{
    commands::cluster::invite::is_there_now,
    exit::{Doing, Exit, Failure},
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
        let (old, client) = (set_aside(&local, None)?, session.client_for_long_calls().await?);
        let listed = branches::list(&client).await?;
        let status = client.cluster().status(v1::StatusRequest {}).await.doing(|| "list the members".to_owned())?;
        let (id, epoch) = (old.node, status.epoch);
        let refused = |why: &str| Failure::new(Exit::Conflict, format!("node {id} cannot rejoin"), why.to_owned());
        if listed.succession.is_empty() {
            return Err(refused("the cluster that answers has replaced no other").next("address the live cluster with --addr"));
        }
        let member = status.members.iter().find(|member| member.node_id == id);
        let (has_begun, mut is_standby) = (old.pinned_epoch == epoch, member.is_some_and(|member| member.standby));
        if has_begun && member.is_none() {
            return Err(refused("it has rejoined before, and was removed").next("add the machine under a new node id"));
        }
        if !has_begun && member.is_some_and(|member| member.voter) {
            return Err(
                refused("the cluster has a voter with this id").next("run this command on a machine that was left behind")
            );
        }
        let mut branch = None;
        if !has_begun {
            branch = local.keep_branch(&client, &listed, false).await?;
            is_standby = branch.is_some();
            admit(&client, &old, is_standby).await?;
        } else if let Some(kept) = listed.branches.iter().rfind(|kept| kept.nodes.contains(&id)) {
            // The interrupted run may not have shown what was lost.
            branch = Some(branches::verify(&client, kept.epoch).await?);
        }
        if !has_begun || old.is_fenced {
            set_aside(&local, Some(epoch))?;
        }
        let aside = format!("{}/before-epoch-{epoch}", old.data);
        let document = json!({ "node": id, "epoch": epoch, "standby": is_standby, "old_data": aside,
            "branch": branch.as_ref().map(branches::document) });
        session.out.show(&document, |out| {
            if let Some(branch) = &branch {
                branches::describe(out, branch)?;
            }
            writeln!(out, "node {id} is a member again, and its old data is in {aside}")?;
            if member.is_some_and(|member| member.voter) {
                return Ok(());
            }
            let next = if is_standby { "standby switch --to NODE_IDS".to_owned() } else { format!("promote {id}") };
            writeln!(out, "start it if it is stopped; `holdfast cluster {next}` then gives it a vote")
        })
    }
}

async fn admit(client: &Client, old: &OldNode, is_standby: bool) -> Result<(), Failure> {
    let learner = v1::AddLearnerRequest {
        node_id: old.node,
        zone: old.zone.clone(),
        peer_address: old.peer_address.clone(),
        client_address: old.client_address.clone(),
        auto_promote: false,
    };
    if let Err(error) = client.cluster().add_learner(learner.clone()).await
        && !(error.code == Code::AlreadyExists && is_there_now(client, &learner).await?)
    {
        let next = "its data was not moved; if its id cannot be reused, see operate/members.md#replace-a-dead-node";
        return Err(Failure::of_call(&format!("add node {}", old.node), &error).next(next));
    }
    if is_standby {
        mark(client, old.node).await?;
    }
    Ok(())
}

/// Without an epoch, it only describes the node.
fn set_aside(local: &LocalNode, epoch: Option<u32>) -> Result<OldNode, Failure> {
    let mut command = Command::new(server::program(local.server.clone())?);
    command.args(["set-aside", "--config"]).arg(&local.config).args(epoch.map(|epoch| format!("--epoch={epoch}")));
    serde_json::from_slice(&server::run(&mut command, Exit::Conflict)?)
        .map_err(|error| Failure::new(Exit::Unexpected, "cannot read the output of holdfastd", error.to_string()))
}
