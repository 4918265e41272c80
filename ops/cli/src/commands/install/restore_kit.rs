//! The options and the output of `holdfastd restore-kit`, which `install --restore` and `drill` both run.

use std::{path::Path, process::Command};

use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use zeroize::Zeroizing;

use super::audit_log::ExpectedAudit;
use crate::{
    exit::{Exit, Failure},
    input,
};

/// What to restore, and with which keys.
#[derive(Args)]
pub(in crate::commands) struct RestoreInputs {
    /// Restore to this time, such as 2026-11-22T10:00:00Z.
    #[arg(long = "at", value_name = "TIME")]
    at_time: Option<String>,
    /// Restore to this audit record (default: the newest).
    #[arg(long = "at-seq", value_name = "RECORD", conflicts_with = "at_time")]
    at_revision: Option<u64>,
    /// Restore this named snapshot.
    #[arg(long, conflicts_with_all = ["at_time", "at_revision", "epoch"])]
    name: Option<String>,
    /// Restore this timeline, if the backup forks (default: the live one).
    #[arg(long)]
    epoch: Option<u32>,
    /// Read shares, the passphrase or the key from standard input, one a line.
    #[arg(long)]
    pub(in crate::commands) unseal_stdin: bool,
    /// Use a retired seal, if the current keys are lost.
    #[arg(long)]
    pub(in crate::commands) allow_earlier_seal: bool,
    /// If no intact state is left, use one that does not match its checksum. The restored node records that with an alert.
    #[arg(long)]
    accept_state_mismatch: bool,
}

impl RestoreInputs {
    /// Whether the restore point is the newest record.
    pub(in crate::commands) fn is_newest(&self) -> bool {
        self.at_time.is_none() && self.at_revision.is_none() && self.name.is_none()
    }

    /// The arguments for `holdfastd restore-kit`. The caller's own `switches` keep their place, because an unfinished
    /// installation is recognized by a digest of its arguments.
    pub(in crate::commands) fn arguments(&self, switches: &[(&str, bool)]) -> Vec<String> {
        let values = [
            ("at-time", self.at_time.clone()),
            ("at-revision", self.at_revision.map(|record| record.to_string())),
            ("name", self.name.clone()),
            ("epoch", self.epoch.map(|epoch| epoch.to_string())),
        ];
        let values = values.into_iter().filter_map(|(name, value)| Some(format!("--{name}={}", value?)));
        let own = [("--allow-earlier-seal", self.allow_earlier_seal), ("--accept-state-mismatch", self.accept_state_mismatch)];
        let switches = switches.iter().copied().chain(own);
        values.chain(switches.filter(|(_, is_given)| *is_given).map(|(name, _)| name.to_owned())).collect()
    }

    /// Shares or the passphrase, one on each line. Empty without `--unseal-stdin`.
    pub(in crate::commands) fn read_keys(&self) -> Result<Zeroizing<String>, Failure> {
        if self.unseal_stdin { input::read_text("-") } else { Ok(Zeroizing::default()) }
    }
}

/// Makes `server` create the new kit in `work/kit`. It reads the unseal keys from standard input.
pub(in crate::commands) fn add_arguments(server: &mut Command, work: &Path, arguments: &[String]) {
    server.args(["restore-kit", "--unseal-stdin", "--work"]).arg(work).args(arguments);
}

/// The output of `holdfastd restore-kit`.
#[derive(Serialize, Deserialize)]
pub(in crate::commands) struct Receipt {
    pub(in crate::commands) node_id: u64,
    pub(in crate::commands) report: Value,
    pub(super) summary: String,
    pub(in crate::commands) notes: Vec<String>,
    /// `None` in a receipt that 0.5.0 has saved.
    pub(in crate::commands) audit: Option<ExpectedAudit>,
    /// A digest of the arguments, which may contain a password.
    #[serde(default)]
    pub(super) arguments: String,
}

impl Receipt {
    pub(in crate::commands) fn parse(output: &[u8]) -> Result<Receipt, Failure> {
        serde_json::from_slice(output)
            .map_err(|error| Failure::new(Exit::Unexpected, "cannot read the output of holdfastd", error.to_string()))
    }
}
