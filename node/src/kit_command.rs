//! `holdfastd kit`.

use crate::{Failure, KitSeal, failed, say};
use node::boot::Ambient;
use node::kit::{self, NodePlan};
use std::path::Path;

pub(crate) const KIT_EXAMPLES: &str = "Examples:
  # One server. Clients connect to `client`, and other nodes to `peer`.
  holdfastd kit --out kit --node id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200

  # Three servers.
  holdfastd kit --out kit \\
    --node id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200 \\
    --node id=2,zone=b,client=10.0.0.2:7100,peer=10.0.0.2:7200 \\
    --node id=3,zone=c,client=10.0.0.3:7100,peer=10.0.0.3:7200";

pub(crate) const RESTORE_STEPS: &str = "First create new nodes from a directory with the old seal.json and seal.key.
Use node ids that the old cluster never had. This prints the restore command:

  holdfastd kit --out new --around SEAL_DIRECTORY \\
    --node id=11,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200";

pub(crate) fn make_kit(out: &Path, nodes: &[NodePlan], add: bool, around: Option<&Path>, seal: KitSeal) -> Result<(), Failure> {
    if add {
        nodes.iter().try_for_each(|node| kit::add_node(out, node)).map_err(failed)?;
    } else if let Some(seal) = around {
        kit::create_around(out, nodes, seal, &*Ambient::real().entropy).map_err(failed)?;
        say_how_to_restore(out, nodes);
    } else if seal == KitSeal::KeyFile {
        kit::create(out, nodes).map_err(failed)?;
    } else {
        kit::create_without_keys(out, nodes).map_err(failed)?;
    }
    for node in nodes {
        say(&format!("holdfastd server --config {}/holdfast.toml", kit::node_directory(out, node.id).display()));
    }
    say("# To run a node on another machine, copy its directory there.");
    if !add && around.is_none() {
        say(match seal {
            KitSeal::KeyFile => {
                "# Keep a copy of one node's seal.json and seal.key elsewhere: no backup can be restored without them."
            }
            KitSeal::None => "# When the nodes run, generate their keys with `holdfast operator init`.",
        });
    }
    if !add {
        say(&format!("export HOLDFAST_CONFIG={}/client.toml", out.display()));
    }
    Ok(())
}

/// The node with the lowest id is restored, because `--kit` makes those with higher ids its members.
fn say_how_to_restore(out: &Path, nodes: &[NodePlan]) {
    let Some(first) = nodes.iter().map(|node| node.id).min() else { return };
    let home = kit::node_directory(out, first);
    let unseal = if home.join("seal.key").exists() { "" } else { " With unseal shares or a passphrase, add --unseal-stdin." };
    let (home, out) = (home.display(), out.display());
    say(&format!("# Restore before you start a node. The node ids must be new to the old cluster.{unseal}"));
    say("# BACKUPS is the location of the snapshots. Omit --test-copy to replace the old cluster.");
    say(&format!(
        "holdfastd restore --config {home}/holdfast.toml --kit {out} --token-file {out}/root-token --from BACKUPS --test-copy"
    ));
}

pub(crate) fn renew_kit(out: &Path, ids: &[u64], names: &[String]) -> Result<(), Failure> {
    for id in kit::renew_for(out, ids, names).map_err(failed)? {
        let node = if raft::is_read_node(id) { "each read node".to_owned() } else { format!("node {id}") };
        let home = kit::node_directory(out, id);
        say(&format!("{}/tls was renewed: copy it to {node}, which loads it within seconds", home.display()));
    }
    Ok(())
}

pub(crate) fn add_read_nodes(out: &Path, names: &[String]) -> Result<(), Failure> {
    let home = kit::add_read_nodes(out, names).map_err(failed)?;
    say(&format!("# Put a token with the cluster capability into {}/token. Then, on each read node:", home.display()));
    say(&format!("holdfastd server --config {}/holdfast.toml", home.display()));
    Ok(())
}
