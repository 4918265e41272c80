//! Opens a copy of `seal.json` with any of its seals, for commands that read backups without the cluster.

use std::{
    io::{self, IsTerminal},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use clap::Args;
use storage_backup::SealParts;
use storage_crypto::{SealFile, SealKey, SealKind, SealedWith, SecretBytes, Shares};
use zeroize::Zeroizing;

use super::operator::seal_input;
use crate::{
    exit::{Exit, Failure},
    input, server,
};

/// How to open the seal file.
#[derive(Args, Default)]
pub(crate) struct UnsealOptions {
    /// Open the seal with shares, the passphrase or the key from standard input, one a line, even if it has a KMS key.
    #[arg(long)]
    unseal_stdin: bool,
    /// A node's settings, for reaching the KMS (default: /etc/holdfast/holdfast.toml if it exists, and the environment).
    #[arg(long, value_name = "FILE", conflicts_with = "unseal_stdin")]
    server_config: Option<PathBuf>,
}

impl UnsealOptions {
    /// Uses the first that applies: standard input if asked for, the key file, the KMS keys, a prompt. The default `key_file` is
    /// `seal.key` beside the seal file.
    pub(super) fn open(&self, path: &Path, key_file: Option<&Path>) -> Result<SealParts, Failure> {
        let json = std::fs::read(path).map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
        let file = SealFile::parse(&json).map_err(|error| open_failure(path, error))?;
        let default_key = path.with_file_name("seal.key");
        let uses_default = file.kind() == SealKind::KeyFile && (!file.has_kms() || default_key.exists());
        let key = if self.unseal_stdin {
            prompt_key(path, &file)?
        } else if self.server_config.is_some() {
            self.decrypt_with_kms(path, &file)?
        } else if let Some(key_file) = key_file.or(uses_default.then_some(default_key.as_path())) {
            SealKey::from_key_file(&input::read_text_file(key_file)?).map_err(|error| open_failure(path, error))?
        } else if file.has_kms() {
            self.decrypt_with_kms(path, &file)?
        } else if io::stdin().is_terminal() {
            prompt_key(path, &file)?
        } else {
            return Err(open_failure(path, format!("the seal is of kind {}", file.kind()))
                .hint("give the shares or the passphrase with --unseal-stdin"));
        };
        let keyring = file.open(&key).map_err(|error| open_failure(path, error))?;
        Ok((file, key, keyring))
    }

    /// Decrypts the seal key by running `holdfastd`, which alone has the KMS clients. The key comes back through a pipe.
    fn decrypt_with_kms(&self, path: &Path, file: &SealFile) -> Result<SealKey, Failure> {
        let mut command = Command::new(server::program(None)?);
        command.args(["seal-key", "--seal-file"]).arg(path).stdin(Stdio::null());
        // A config file beside the copy is never used implicitly: it names a library to load and where credentials are sent.
        if let Some(config) = &self.server_config {
            command.arg("--config").arg(config);
        }
        let other = if file.kms().is_none() { ", or use the other seal with --unseal-stdin" } else { "" };
        let printed = server::run(&mut command, Exit::Unavailable).map(Zeroizing::new);
        let printed =
            printed.map_err(|failure| failure.hint(format!("name settings that reach the KMS with --server-config{other}")))?;
        if !file.additional().is_empty() {
            crate::output::to_stderr("one KMS key opened the seal; this does not test the other seals");
        }
        let key = SealKey::from_key_file(&String::from_utf8_lossy(&printed)).map_err(|error| open_failure(path, error))?;
        Ok(file.seal_key(key.key().duplicate()))
    }
}

fn prompt_key(path: &Path, file: &SealFile) -> Result<SealKey, Failure> {
    let key = match file.sealed_with() {
        SealedWith::Shamir(set) => {
            let mut shares = Shares::new(set);
            for text in seal_input::prompt_current_keys(Some(storage_crypto::SealKind::Shamir), set.threshold.into())? {
                shares.add(&text).map_err(|error| open_failure(path, error))?;
            }
            SealKey::from_shares(&shares).map_err(Into::into)
        }
        SealedWith::Passphrase(kdf) => {
            SealKey::from_passphrase(&SecretBytes::from(seal_input::prompt_secret("passphrase")?.to_string()), kdf)
        }
        SealedWith::KeyFile => SealKey::from_key_file(&seal_input::prompt_secret("contents of the key file")?),
        SealedWith::Kms(_) => return Err(open_failure(path, "only KMS keys open it").hint("omit --unseal-stdin")),
    };
    key.map_err(|error| open_failure(path, error))
}

fn open_failure(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::usage(
        format!("cannot open the seal in {}", path.display()),
        why.to_string(),
        "give the cluster's seal file and the key that belongs to it",
    )
}
