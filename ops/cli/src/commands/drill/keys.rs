//! Where a drill finds the seal and its keys: in a kit, as `install --restore` does, or in a directory with only the seal.

use std::{
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use clap::Args;
use storage_crypto::{SealFile, SealKind};
use zeroize::Zeroizing;

use crate::{
    commands::{
        install::{absolute, restore_kit::RestoreInputs},
        operator::seal_input,
    },
    exit::Failure,
};

const INSTALLED_SETTINGS: &str = "/etc/holdfast/holdfast.toml";

#[derive(Args)]
pub(super) struct KeySource {
    /// The kit to restore with, which has the CA and the seal (default: ./kit).
    #[arg(long, value_name = "DIR")]
    kit: Option<PathBuf>,
    /// Instead of a kit: a directory with the cluster's seal.json, and its seal.key if it has one.
    #[arg(long, value_name = "DIR", conflicts_with = "kit")]
    seal: Option<PathBuf>,
    /// A node's settings, for reaching the KMS (default: the kit's; with --seal, /etc/holdfast/holdfast.toml if it exists).
    #[arg(long, value_name = "FILE", conflicts_with = "unseal_stdin")]
    server_config: Option<PathBuf>,
}

impl KeySource {
    pub(super) fn directory(&self) -> &Path {
        self.seal.as_deref().or(self.kit.as_deref()).unwrap_or(Path::new("kit"))
    }

    /// The settings that replace the kit's for reaching the KMS. A file beside a copy of the seal is never used implicitly,
    /// because it names a library to load and where credentials are sent.
    pub(super) fn server_config(&self) -> Result<Option<PathBuf>, Failure> {
        let Some(path) = &self.server_config else { return Ok(self.seal.as_ref().map(|_| INSTALLED_SETTINGS.into())) };
        path.metadata().map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
        absolute(path).map(Some)
    }

    /// Whether the operator has chosen how to open the seal. A key file beside it must then not make the drill pass.
    pub(super) fn ignores_key_files(&self, inputs: &RestoreInputs) -> bool {
        self.server_config.is_some() || (self.seal.is_some() && inputs.unseal_stdin)
    }

    /// Whether a retired seal is expected: an earlier restore point is tested with a copy of the seal from that time.
    pub(super) fn allows_earlier_seal(&self, inputs: &RestoreInputs) -> bool {
        self.seal.is_some() && !inputs.is_newest()
    }

    /// Returns the shares or the passphrase, one on each line. With `--seal`, a terminal prompts for them.
    pub(super) fn read(&self, inputs: &RestoreInputs) -> Result<Zeroizing<String>, Failure> {
        let Some(file) = self.seal_file()?.filter(|_| io::stdin().is_terminal()) else { return inputs.read_keys() };
        let is_manual = matches!(file.kind(), SealKind::Shamir | SealKind::Passphrase) && !file.has_kms();
        if !is_manual && !inputs.unseal_stdin {
            return Ok(Zeroizing::default());
        }
        let threshold = file.shamir().map_or(0, |set| set.threshold.into());
        let keys = seal_input::prompt_current_keys(Some(file.kind()), threshold)?;
        Ok(Zeroizing::new(keys.iter().map(|key| key.as_str()).collect::<Vec<_>>().join("\n")))
    }

    /// Checks that the directory exists, and returns the seal file that `--seal` names.
    fn seal_file(&self) -> Result<Option<SealFile>, Failure> {
        const HINT: &str = "name the cluster's kit with --kit, or a directory with its seal.json with --seal";
        let Some(path) = self.seal.as_ref().map(|directory| directory.join("seal.json")) else {
            let unreadable = |error: io::Error| {
                Failure::usage(format!("cannot read the kit {}", self.directory().display()), error.to_string(), HINT)
            };
            return self.directory().read_dir().map(|_| None).map_err(unreadable);
        };
        let json =
            std::fs::read(&path).map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error).hint(HINT))?;
        let file = SealFile::parse(&json);
        file.map(Some)
            .map_err(|error| Failure::usage(format!("cannot open the seal in {}", path.display()), error.to_string(), HINT))
    }
}
