//! The one-time code that authorizes the initialization of a node. The kit writes it to the node's data directory and beside
//! `client.toml`. The node deletes its copy once it is initialized.
//!
//! `operator init` and `operator adopt` cannot require a token, because no cluster exists yet to check it.
//! `holdfastd kit --seal none` therefore generates a random code. A node compares the code in constant time, rate-limits
//! attempts, and durably deletes its copy after the first success. A ticket includes the code. A node whose directory has no code
//! accepts keys from anyone, and logs a warning.

use crate::config::text;
use crate::status::Refused;
use std::io;
use std::path::Path;
use storage::disk::Disk;
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::hex;
use zeroize::Zeroizing;

/// The file's name, both in a node's data directory and beside the CLI's settings.
pub(crate) const SETUP_CODE_FILE: &str = "setup-code";

/// A new code: 128 random bits as text.
pub(crate) fn generate(entropy: &dyn Entropy) -> Zeroizing<String> {
    Zeroizing::new(hex::encode(&*Zeroizing::new(random::<16>(entropy))))
}

/// Whether this node requires a code. A data directory from an earlier release has none.
pub(crate) fn is_required(data_dir: &Path) -> bool {
    // Fail closed: an unreadable code is still required.
    !matches!(read(data_dir), Ok(None))
}

/// # Errors
/// If the node requires a code and `presented` does not match it, or the code cannot be read.
pub(crate) fn check(data_dir: &Path, presented: &str) -> Result<(), Refused> {
    match read(data_dir) {
        Ok(None) => Ok(()),
        // Hashes are compared in constant time.
        Ok(Some(code)) if blake3::hash(code.as_bytes()) == blake3::hash(presented.trim().as_bytes()) => Ok(()),
        Ok(Some(_)) => Err(Refused::permission_denied(format!(
            "initializing this node requires its setup code, which `holdfastd kit` wrote to the file {SETUP_CODE_FILE} beside \
             client.toml"
        ))),
        Err(error) => {
            tracing::error!(%error, path = %data_dir.join(SETUP_CODE_FILE).display(), "the setup code of this node cannot be read");
            Err(Refused::failed_precondition("this node cannot read its setup code: its log says why"))
        }
    }
}

fn read(data_dir: &Path) -> io::Result<Option<Zeroizing<String>>> {
    let text = match text::read(&data_dir.join(SETUP_CODE_FILE)) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    match text.trim() {
        "" => Err(io::Error::new(io::ErrorKind::InvalidData, "the file is empty")),
        code => Ok(Some(Zeroizing::new(code.to_owned()))),
    }
}

/// Durably deletes the code, if there is one, once the node is initialized.
pub(crate) fn remove(disk: &dyn Disk, data_dir: &Path) {
    let path = data_dir.join(SETUP_CODE_FILE);
    let removed = disk.exists(&path).and_then(|exists| {
        if !exists {
            return Ok(());
        }
        disk.remove(&path)?;
        disk.sync_dir(data_dir)
    });
    if let Err(error) = removed {
        tracing::warn!(%error, path = %path.display(), "the used setup code could not be deleted: the next start removes it");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::RealDisk;
    use storage_crypto::entropy::OsEntropy;

    #[test]
    fn only_the_code_beside_the_data_is_accepted_and_only_until_it_is_used_up() {
        let data = tempfile::tempdir().unwrap();
        let is_accepted = |shown: &str| check(data.path(), shown).is_ok();
        assert!(is_accepted("") && !is_required(data.path()), "an earlier release wrote none");
        let code = generate(&OsEntropy);
        std::fs::write(data.path().join(SETUP_CODE_FILE), format!("{}\n", code.as_str())).unwrap();
        assert!(is_required(data.path()) && is_accepted(&code) && is_accepted(&format!(" {}\n", code.as_str())));
        for wrong in ["", &code[1..], &generate(&OsEntropy), &format!("{}0", code.as_str())] {
            assert!(!is_accepted(wrong), "{wrong}");
        }
        remove(&RealDisk, data.path());
        assert!(!data.path().join(SETUP_CODE_FILE).exists());
        remove(&RealDisk, data.path());
    }

    #[test]
    fn a_code_that_cannot_be_read_lets_nobody_in() {
        let data = tempfile::tempdir().unwrap();
        std::fs::write(data.path().join(SETUP_CODE_FILE), "\n").unwrap();
        assert!(is_required(data.path()) && check(data.path(), "").is_err());
    }
}
