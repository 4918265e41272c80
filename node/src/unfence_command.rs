//! `holdfastd unfence`.

use crate::{Failure, SETTINGS, failed, prepare_offline, print_line, runtime};
use node::boot::Platform;
use node_core::fencing::{Unfenced, unfence};
use std::path::PathBuf;

#[derive(clap::Args)]
pub(crate) struct Unfence {
    /// The node's settings file (holdfast.toml)
    #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG", default_value = SETTINGS)]
    config: PathBuf,
    /// The epoch to revoke (default: the one that has fenced this node)
    #[arg(long)]
    epoch: Option<u32>,
    /// Revoke the epoch even if it has saved changes over more than an hour
    #[arg(long)]
    force: bool,
    /// Read unseal shares or the passphrase from standard input, one per line
    #[arg(long)]
    unseal_stdin: bool,
}

impl Unfence {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let (config, shares) = prepare_offline(&self.config, self.unseal_stdin)?;
        let platform = Platform::real();
        let Unfenced { epoch, location } =
            runtime()?.block_on(unfence(&config, &platform, shares, self.epoch, self.force)).map_err(failed)?;
        print_line(&match location {
            Some(location) => format!(
                "Epoch {epoch} is revoked, and restores ignore it. Fenced nodes that read {location} restart within seconds; run this \
                 command on any others too."
            ),
            None => {
                format!("Epoch {epoch} is revoked on this node. It has no backup.to, so run this command on each fenced node.")
            }
        });
        Ok(())
    }
}
