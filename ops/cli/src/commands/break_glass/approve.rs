//! `holdfast break-glass approve`. Signing is left to `ssh-keygen`, which handles agents, passphrases and security keys.

use std::{
    io::{self, IsTerminal},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use clap::Args;
use proto_client::{Client, v1};

use super::{profile, status};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    input, numbers,
    output::{
        self, display_names,
        mask::{sanitize, sanitize_lines},
    },
    risk::{self, Risk},
    settings::Session,
};

/// The namespace of approval signatures. A signature in it is valid for nothing else.
const NAMESPACE: &str = "approval@holdfast";

const EXAMPLES: &str = "\
Examples:
  holdfast break-glass approve 57
  holdfast break-glass approve 57 --sign ~/.ssh/id_ed25519 --comment 'confirmed by phone'
  holdfast break-glass approve 57 --signature approval.txt.sig

It shows the request first, and on a terminal asks for confirmation. If the profile requires a signature, your key
is looked for in ~/.ssh.";

/// Approve another person's request.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Approve {
    /// The id of the request.
    #[arg(value_parser = numbers::parse_id)]
    id: u64,
    /// A comment for the report.
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// Sign with this SSH key: a private key, or the public key of one in your agent.
    #[arg(long, value_name = "FILE", conflicts_with = "signature")]
    sign: Option<PathBuf>,
    /// A signature of `show --text-to-sign`, made with `ssh-keygen -Y sign -n approval@holdfast`.
    #[arg(long, value_name = "FILE")]
    signature: Option<PathBuf>,
}

impl Approve {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let id = self.id;
        let request = status::fetch(client, id).await?;
        // The approval is sent even if the request does not allow it, so that the cluster records the attempt and gives the reason.
        let signature = if status::allows(&request, v1::BreakGlassStep::Approve) {
            self.confirm_and_sign(session, client, &request).await?
        } else {
            String::new()
        };
        let message = v1::ApproveBreakGlassRequest { id, comment: self.comment.unwrap_or_default(), signature };
        let approved = client.break_glass().approve(message).await.context(|| format!("approve the request {id}"))?;
        status::print_change(session, &approved)
    }

    /// Shows exactly what is being approved, and asks for confirmation on a terminal. Returns the signature, or an empty string
    /// if unsigned.
    async fn confirm_and_sign(
        &self,
        session: &Session,
        client: &Client,
        request: &v1::BreakGlassRequest,
    ) -> Result<String, Failure> {
        let text = text_to_sign(request)?;
        let key = match &self.sign {
            None if request.require_signature && self.signature.is_none() => Some(enrolled_key(client, request).await?),
            key => key.clone(),
        };
        output::to_stderr(&sanitize_lines(text));
        for rule in &request.rules {
            output::to_stderr(&sanitize_lines(&format!("policy {}: {}", rule.policy, rule.text)));
        }
        if io::stdin().is_terminal() {
            let question = match request.kind() {
                Some(v1::BreakGlassKind::Drill) => "This is a drill. Approve it?".to_owned(),
                _ => format!(
                    "Have you confirmed with {} that this request is theirs?",
                    sanitize(&display_names::lookup(&request.display_names, &request.requester))
                ),
            };
            risk::confirm(session, &Risk::Unverified(question))?;
        }
        match (key, &self.signature) {
            (Some(key), _) => sign(text, &key),
            (None, Some(file)) => read_signature(file),
            (None, None) => Ok(String::new()),
        }
    }
}

pub(super) fn text_to_sign(request: &v1::BreakGlassRequest) -> Result<&str, Failure> {
    let what = format!("cannot sign the request {}", request.id);
    if request.text_to_sign.is_empty() {
        let failure = Failure::new(
            Exit::Denied,
            what,
            format!("its approvers are {}", display_names::list(&request.display_names, &request.approvers)),
        );
        return Err(failure.hint("log in as yourself with `holdfast login NAME`"));
    }
    if !request.text_to_sign.lines().any(|line| line == format!("request: {}", request.id)) {
        return Err(Failure::new(Exit::Integrity, what, "the server sent the text of another request").hint("do not approve it"));
    }
    Ok(&request.text_to_sign)
}

/// The key in `~/.ssh` that the profile lists for the caller.
async fn enrolled_key(client: &Client, request: &v1::BreakGlassRequest) -> Result<PathBuf, Failure> {
    let name = request.text_to_sign.lines().find_map(|line| line.strip_prefix("approver: ")).unwrap_or_default();
    let approvers = profile::fetch(client, &request.profile).await?.approvers;
    let keys = approvers.iter().filter(|approver| approver.name == name).flat_map(|approver| &approver.ssh_keys);
    let enrolled: Vec<&str> = keys.filter_map(|key| key.split_whitespace().nth(1)).collect();
    let is_enrolled = |path: &PathBuf| {
        path.extension().is_some_and(|extension| extension == "pub")
            && std::fs::read_to_string(path).is_ok_and(|text| text.split_whitespace().any(|word| enrolled.contains(&word)))
    };
    let entries = std::env::home_dir().and_then(|home| std::fs::read_dir(home.join(".ssh")).ok());
    let public = entries.into_iter().flatten().flatten().map(|entry| entry.path()).find(is_enrolled).ok_or_else(|| {
        Failure::usage(
            format!("cannot approve the request {}", request.id),
            format!("its profile requires a signature, and no key in ~/.ssh is listed for {name}"),
            format!("give --sign KEY; `holdfast break-glass profile get {}` lists your keys", request.profile),
        )
    })?;
    Ok(Some(public.with_extension("")).filter(|private| private.is_file()).unwrap_or(public))
}

fn sign(text: &str, key: &Path) -> Result<String, Failure> {
    // The text goes through a file, because ssh-keygen needs standard input for the passphrase.
    let failed = |error| Failure::io("cannot write the text to sign to a temporary file", &error);
    let folder = tempfile::tempdir().map_err(failed)?;
    let file = folder.path().join("approval");
    std::fs::write(&file, text).map_err(failed)?;
    let mut command = Command::new("ssh-keygen");
    command.args(["-q", "-Y", "sign", "-n", NAMESPACE, "-f"]).arg(key).arg(&file).stdout(Stdio::null());
    let advice = "install OpenSSH 8.2 or later, or sign `show --text-to-sign` on another machine and give --signature";
    let status = command.status().map_err(|error| Failure::io("cannot run ssh-keygen", &error).hint(advice))?;
    if !status.success() {
        let what = format!("cannot sign with {}", key.display());
        return Err(Failure::usage(what, "ssh-keygen failed; nothing was approved", "check the key and its passphrase"));
    }
    read_signature(&file.with_extension("sig"))
}

/// Reads an SSH signature. Rejects any other content, because it could be a private key, which must not be sent.
fn read_signature(file: &Path) -> Result<String, Failure> {
    let text = proto_text::normalize_newlines(&input::read_text_file(file)?);
    if text.trim_start().starts_with("-----BEGIN SSH SIGNATURE-----") {
        return Ok(format!("{}\n", text.trim()));
    }
    let what = format!("cannot use {}", file.display());
    Err(Failure::usage(what, "it is not an SSH signature", "give the .sig file that ssh-keygen wrote, or use --sign with a key"))
}
