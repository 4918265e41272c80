//! Reads unseal shares, passphrases, keys and setup codes.

use std::io::{self, BufRead, IsTerminal, Read};
use std::path::Path;

use proto_client::{Client, v1};
use storage_crypto::SealKind;
use zeroize::Zeroizing;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    input,
    settings::Session,
    terminal::{self, Accept},
};

/// Longest share, passphrase or key that is read.
const BYTES_MAX: u64 = 4096;

/// Prompts on the terminal without echo. Without a terminal, reads the next line of standard input.
pub(crate) fn prompt_secret(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    let failed = |error: &io::Error| Failure::io(format!("cannot ask for the {prompt}"), error);
    let text = if io::stdin().is_terminal() {
        terminal::read_hidden(prompt, Accept::OneLine).map_err(|error| failed(&error))?
    } else {
        let line = read_line().map_err(|error| failed(&error))?;
        proto_text::decode(&line).map_err(|error| {
            Failure::usage(format!("cannot read the {prompt}"), error.reason, "give it at the prompt, or as a line in UTF-8")
        })?
    };
    let text = text.trim();
    if text.is_empty() {
        return Err(Failure::usage(
            format!("no {prompt} was given"),
            "the input is empty",
            "give it at the prompt or as a line of standard input",
        ));
    }
    Ok(Zeroizing::new(text.to_owned()))
}

/// Reads only one line, and leaves the rest for the next prompt.
fn read_line() -> io::Result<Zeroizing<Vec<u8>>> {
    let mut line = Zeroizing::new(Vec::new());
    io::stdin().lock().take(BYTES_MAX).read_until(b'\n', &mut line)?;
    Ok(line)
}

/// Reads the setup code that uninitialized nodes require, from `file` or else the file beside the profile. Empty if there is
/// neither.
pub(super) fn read_setup_code(session: &Session, file: Option<&Path>) -> Result<Zeroizing<String>, Failure> {
    let Some(path) = file.or(session.setup_code_file.as_deref()) else { return Ok(Zeroizing::default()) };
    Ok(Zeroizing::new(input::read_text_file(path)?.trim().to_owned()))
}

/// Adds a hint about `--setup-code` to a permission error.
pub(super) fn with_setup_code_hint(failure: Failure) -> Failure {
    if failure.exit == Exit::Denied { failure.hint("name the kit's file setup-code with --setup-code FILE") } else { failure }
}

/// Prompts twice for a new passphrase.
pub(super) fn prompt_new_passphrase() -> Result<Zeroizing<String>, Failure> {
    let first = prompt_secret("new passphrase")?;
    if *prompt_secret("new passphrase again")? != *first {
        return Err(Failure::usage("the two passphrases differ", "nothing was sent", "try again"));
    }
    Ok(first)
}

/// Prompts for the current shares, passphrase or key, depending on the seal's kind. Returns nothing for other kinds.
pub(crate) fn prompt_current_keys(kind: Option<SealKind>, threshold: u32) -> Result<Vec<Zeroizing<String>>, Failure> {
    match kind {
        Some(SealKind::Shamir) => {
            (1..=threshold).map(|number| prompt_secret(&format!("current share {number} of {threshold}"))).collect()
        }
        Some(SealKind::Passphrase) => Ok(vec![prompt_secret("current passphrase")?]),
        Some(SealKind::KeyFile) => Ok(vec![prompt_secret("contents of the current key file")?]),
        _ => Ok(Vec::new()),
    }
}

/// Prompts for the unseal keys of the responding node. With `kms` or a KMS seal, prompts for the seal key that the KMS protects.
pub(crate) async fn prompt_unseal_keys(client: &Client, kms: bool) -> Result<Vec<String>, Failure> {
    let status = client.seal().status(v1::SealStatusRequest {}).await.context(|| "get the seal status".to_owned())?;
    let current = match SealKind::parse(&status.kind) {
        kind if super::is_kms(kind) || kms => {
            vec![prompt_secret("seal key, as `holdfastd seal-key --config PATH` prints it on a node's machine")?]
        }
        kind => prompt_current_keys(kind, status.threshold)?,
    };
    Ok(current.iter().map(|text| String::clone(text)).collect())
}
