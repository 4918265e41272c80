//! `holdfastd export-branch` and `holdfastd set-aside`: the offline steps of `holdfast cluster rejoin`.
//!
//! A branch is the audit records that an old primary wrote after the standbys were promoted.

use crate::{Failure, failed, prepare_offline, print_line, runtime, usage};
use node::boot::Platform;
use node::restore::{OldNode, export_branch, set_aside};
use std::path::PathBuf;

#[derive(clap::Args)]
pub(crate) struct ExportBranch {
    /// The node's settings file (holdfast.toml)
    #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG")]
    config: PathBuf,
    /// A file with the live cluster's succession record
    #[arg(long, value_name = "FILE")]
    succession: PathBuf,
    /// A replaced epoch, and the record after which its export begins (repeatable)
    #[arg(long = "after", value_name = "EPOCH=RECORD", value_parser = parse_fork, required_unless_present = "or_fence")]
    forks: Vec<(u32, u64)>,
    /// If --after does not name the node's epoch, only fence the node
    #[arg(long)]
    or_fence: bool,
    /// An existing directory for the encrypted files
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Read unseal shares or the passphrase from standard input, one per line
    #[arg(long)]
    unseal_stdin: bool,
}

impl ExportBranch {
    pub(crate) fn run(self) -> Result<(), Failure> {
        if self.forks.iter().any(|fork| self.forks.iter().any(|other| fork.0 == other.0 && fork.1 != other.1)) {
            return Err(usage("--after gives one epoch two records. Name each epoch once"));
        }
        let succession = std::fs::read(&self.succession);
        let succession = succession.map_err(|error| usage(format!("--succession {}: {error}", self.succession.display())))?;
        let (config, shares) = prepare_offline(&self.config, self.unseal_stdin)?;
        let platform = Platform::real();
        let exported = export_branch(&config, &platform, shares, &succession, &self.forks, !self.or_fence, &self.out);
        let branch = runtime()?.block_on(exported).map_err(failed)?;
        print_line(
            &serde_json::json!({ "node": branch.node, "epoch": branch.epoch, "last": branch.head.revision.0 }).to_string(),
        );
        Ok(())
    }
}

#[derive(clap::Args)]
pub(crate) struct SetAside {
    /// The node's settings file (holdfast.toml)
    #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG")]
    config: PathBuf,
    /// The epoch that the node joins; without it, the node is only described
    #[arg(long)]
    epoch: Option<u32>,
}

impl SetAside {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let (config, _) = prepare_offline(&self.config, false)?;
        if let Some(epoch) = self.epoch {
            set_aside(&config, &*Platform::real().disk, epoch).map_err(failed)?;
        }
        print_line(&serde_json::to_string(&OldNode::from_config(&config)).map_err(failed)?);
        Ok(())
    }
}

fn parse_fork(text: &str) -> Result<(u32, u64), &'static str> {
    text.split_once('=').and_then(|(epoch, record)| epoch.parse().ok().zip(record.parse().ok())).ok_or("write it as 1=48211")
}
