//! `holdfastd kit`.

use crate::{Failure, KitSeal, failed, print_line};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use node::boot::Platform;
use node::kit::{self, NameScope, NodePlan};
use node_core::certificates::{CaStep, describe_expiry};
use std::path::{Path, PathBuf};

pub(crate) const KIT_EXAMPLES: &str = "Examples:
  # One server. Clients connect to `client`, and other nodes to `peer`.
  holdfastd kit --out kit --node id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200

  # Three servers.
  holdfastd kit --out kit \\
    --node id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200 \\
    --node id=2,zone=b,client=10.0.0.2:7100,peer=10.0.0.2:7200 \\
    --node id=3,zone=c,client=10.0.0.3:7100,peer=10.0.0.3:7200";

pub(crate) const RESTORE_STEPS: &str = "On a machine with the package, use `holdfast install --restore` instead.
Otherwise, first create new nodes from a directory with the old seal.json and seal.key.
Use node ids that the old cluster never had. This prints the restore command:

  holdfastd kit --out new --around SEAL_DIRECTORY \\
    --node id=11,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200

Add --like OLD_KIT to keep the CA and the settings.";

// The flags for automatic renewal and for the CA.
#[derive(clap::Args)]
pub(crate) struct Lifecycle {
    /// With --renew: whether the certificates renew themselves until the CA expires (default: as before; on in a new kit)
    #[arg(long, value_name = "MODE", requires = "renew", value_parser = PossibleValuesParser::new(["on", "off"]).map(|mode| mode == "on"))]
    #[arg(conflicts_with_all = ["add", "around", "nodes", "seal", "port", "read_nodes", "ids", "replace_ca"])]
    pub(crate) auto_renew: Option<bool>,
    /// Replace the cluster's CA without an outage: prepare, switch, then finish. Copy each node's tls/ after every step
    #[arg(long, value_name = "STEP", value_parser = parse_step)]
    #[arg(conflicts_with_all = ["add", "around", "nodes", "seal", "port", "read_nodes", "ids", "renew", "names"])]
    #[arg(conflicts_with_all = ["public_certificate", "public_certificate_key"])]
    pub(crate) replace_ca: Option<CaStep>,
}

// The flags for the public certificate.
#[derive(clap::Args)]
pub(crate) struct PublicFiles {
    /// A certificate chain from your company's CA or a public one, for clients that connect by its names. Later nodes get it too
    #[arg(long, value_name = "FILE", requires = "public_certificate_key")]
    public_certificate: Option<PathBuf>,
    /// The private key of that certificate
    #[arg(long, value_name = "FILE", requires = "public_certificate")]
    public_certificate_key: Option<PathBuf>,
}

impl PublicFiles {
    /// Validates the files, runs `change` on the kit, and installs them for the nodes `ids`, or for all if there are none.
    pub(crate) fn install_after(
        &self,
        out: &Path,
        ids: &[u64],
        change: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let files = self.public_certificate.as_deref().zip(self.public_certificate_key.as_deref());
        let public = files.map(|(chain, key)| kit::PublicCertificate::read(chain, key)).transpose().map_err(failed)?;
        change()?;
        if let Some(public) = public {
            public.install(out, ids).map_err(failed)?;
        }
        for note in ids.iter().flat_map(|id| kit::certificate_notes(out, *id)) {
            print_line(&format!("# {note}"));
        }
        Ok(())
    }
}

fn parse_step(text: &str) -> Result<CaStep, &'static str> {
    [CaStep::Prepare, CaStep::Switch, CaStep::Finish]
        .into_iter()
        .find(|step| step.name() == text)
        .ok_or("use prepare, switch or finish")
}

pub(crate) fn create_kit(
    out: &Path,
    nodes: &[NodePlan],
    add: bool,
    restore_from: Option<(&Path, Option<&Path>)>,
    seal: KitSeal,
) -> Result<(), Failure> {
    if add {
        nodes.iter().try_for_each(|node| kit::add_node(out, node)).map_err(failed)?;
    } else if let Some((seal, old_kit)) = restore_from {
        kit::create_from_seal(out, nodes, seal, old_kit, &*Platform::real().entropy).map_err(failed)?;
        print_restore_steps(out, nodes);
    } else if seal == KitSeal::KeyFile {
        kit::create(out, nodes).map_err(failed)?;
    } else {
        kit::create_without_keys(out, nodes).map_err(failed)?;
    }
    for node in nodes {
        print_line(&format!("holdfastd server --config {}/holdfast.toml", kit::node_directory(out, node.id).display()));
    }
    print_line(
        "# To run a node on another machine, copy its directory there. With the package, run `holdfast install --from DIRECTORY`.",
    );
    if !add && restore_from.is_none() {
        print_line(match seal {
            KitSeal::KeyFile => {
                "# Keep a copy of one node's seal.json and seal.key elsewhere: no backup can be restored without them."
            }
            KitSeal::None => "# When the nodes run, generate their keys with `holdfast operator init`.",
        });
    }
    if !add {
        print_line(&format!("export HOLDFAST_CONFIG={}/client.toml", out.display()));
    }
    Ok(())
}

pub(crate) fn add_invited_nodes(out: &Path, nodes: &[NodePlan], export: &Path) -> Result<(), Failure> {
    for node in nodes {
        kit::add_invited_node(out, node, export).map_err(failed)?.iter().for_each(|note| print_line(&format!("# {note}")));
    }
    Ok(())
}

/// The node with the lowest id is restored, because `--kit` makes those with higher ids its members.
fn print_restore_steps(out: &Path, nodes: &[NodePlan]) {
    let Some(first) = nodes.iter().map(|node| node.id).min() else { return };
    let node_dir = kit::node_directory(out, first);
    let unseal = if node_dir.join("seal.key").exists() { "" } else { " With unseal shares or a passphrase, add --unseal-stdin." };
    let node_dir = node_dir.display();
    let out = out.display();
    print_line(&format!("# Restore before you start a node. The node ids must be new to the old cluster.{unseal}"));
    print_line("# BACKUPS is the location of the snapshots. For a trial, write --test-copy instead of --take-over.");
    print_line(&format!(
        "holdfastd restore --config {node_dir}/holdfast.toml --kit {out} --token-file {out}/root-token --take-over --from BACKUPS"
    ));
}

/// A name that is given for some of a kit's nodes is not passed on to later ones.
pub(crate) fn name_scope(is_for_some: bool) -> NameScope {
    if is_for_some { NameScope::Own } else { NameScope::Shared }
}

pub(crate) fn renew_kit(out: &Path, ids: &[u64], names: &[String], automatic: Option<bool>) -> Result<(), Failure> {
    let renewed = kit::reissue(out, ids, names, name_scope(!ids.is_empty()), automatic).map_err(failed)?;
    print_copy_steps(out, &renewed.ids, "was renewed");
    for path in &renewed.foreign {
        print_line(&format!("# {} is from another CA, and was not changed.", path.display()));
    }
    if renewed.is_automatic {
        print_line("# The new certificates renew themselves.");
    } else {
        print_line("# The new certificates expire in a year. With --auto-renew on, they renew themselves.");
    }
    if renewed.ca_days < 365 {
        print_line(&format!(
            "# The cluster's CA {}, and --renew does not extend it. Replace it:",
            describe_expiry(renewed.ca_days as f64)
        ));
        print_line(&format!("holdfastd kit --out {} --replace-ca prepare", out.display()));
    }
    Ok(())
}

pub(crate) fn replace_ca(out: &Path, step: CaStep) -> Result<(), Failure> {
    print_copy_steps(
        out,
        &kit::replace_ca(out, step, &*node_core::platform::Platform::real().entropy).map_err(failed)?,
        "has changed",
    );
    let out = out.display();
    let next = match step {
        CaStep::Prepare => {
            print_line(&format!(
                "# Give every client {out}/ca.pem, which has the old and the new CA. A client without it fails after the next step."
            ));
            CaStep::Switch
        }
        CaStep::Switch => CaStep::Finish,
        CaStep::Finish => {
            print_line(&format!("# {out}/ca.pem no longer has the old CA. Give it to the clients, and back up the kit again."));
            print_line("# If a key was stolen, restart the nodes one at a time: open connections are not checked again.");
            return Ok(());
        }
    };
    print_line(&format!("# Continue when `holdfast cluster health` shows the step {} for every node:", step.name()));
    print_line(&format!("holdfastd kit --out {out} --replace-ca {}", next.name()));
    Ok(())
}

fn print_copy_steps(out: &Path, ids: &[u64], change: &str) {
    for &id in ids {
        let node = if raft::is_read_node(id) { "each read node".to_owned() } else { format!("node {id}") };
        let node_dir = kit::node_directory(out, id);
        print_line(&format!("{}/tls {change}: copy it to {node}, which loads it within seconds", node_dir.display()));
    }
}

pub(crate) fn add_read_nodes(out: &Path, names: &[String]) -> Result<(), Failure> {
    let node_dir = kit::add_read_nodes(out, names).map_err(failed)?;
    print_line(&format!("# Put a token with the cluster capability into {}/token. Then, on each read node:", node_dir.display()));
    print_line(&format!("holdfastd server --config {}/holdfast.toml", node_dir.display()));
    Ok(())
}
