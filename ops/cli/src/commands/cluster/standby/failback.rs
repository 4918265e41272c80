//! `holdfast cluster standby failback`: uploads an old primary node's last audit records to the promoted cluster.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use clap::Args;
use proto_client::{Client, v1};
use serde::Deserialize;

use super::branches;
use crate::{
    commands::cluster::join::Join,
    exit::{ErrorContext, Exit, Failure},
    server,
    settings::Session,
};

/// After a promotion: keep an old node's last audit records, and list its lost changes. `cluster rejoin` does this too.
#[derive(Args)]
#[command(
    after_help = "Run it on each old machine while its node is stopped, and address the promoted nodes. The old node never starts again.

Examples:
  holdfast cluster standby failback --server-config /etc/holdfast/holdfast.toml
  holdfast cluster standby failback --server-config node1/holdfast.toml --ticket @node7.ticket --out node7"
)]
pub(crate) struct Failback {
    /// Settings file of the old node on this machine.
    #[arg(long, value_name = "PATH")]
    server_config: PathBuf,
    /// Then fetch a new standby's files with this ticket from `cluster standby invite`: @FILE, - or ?.
    #[arg(long, value_name = "FROM")]
    ticket: Option<String>,
    /// The new standby's directory; it must not exist, or be empty.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Have the server read shares or the passphrase from standard input.
    #[arg(long)]
    unseal_stdin: bool,
    /// Path of holdfastd (default: the one beside this program).
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
}

/// What `holdfastd export-branch` prints.
#[derive(Deserialize)]
struct ExportOutput {
    node: u64,
    epoch: u32,
}

impl Failback {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client_for_long_calls().await?;
        let listed = branches::list(&client).await?;
        if listed.branches.is_empty() {
            let failure =
                Failure::new(Exit::Conflict, "there is nothing to fail back", "the cluster that answers was never promoted");
            return Err(failure.hint("address the promoted nodes"));
        }
        let node = LocalNode { config: self.server_config, server: self.server, unseal_stdin: self.unseal_stdin };
        let verified = node.upload_branch(&client, &listed, true).await?.unwrap_or_default();
        let mut document = branches::to_json(&verified);
        if let Some((ticket, out)) = self.ticket.zip(self.out) {
            document["start"] = Join { ticket, out }.fetch(session).await?.into();
        }
        session.out.show(&document, |out| {
            branches::write_text(out, &verified)?;
            document["start"].as_str().map_or(Ok(()), |start| writeln!(out, "start the new standby: {start}"))
        })
    }
}

/// The old node on this machine.
pub(super) struct LocalNode {
    pub(super) config: PathBuf,
    pub(super) server: Option<PathBuf>,
    pub(super) unseal_stdin: bool,
}

impl LocalNode {
    /// Fences the node, and uploads its branch: the audit records that the live cluster lacks. Returns `None` if its epoch was
    /// not replaced by a standby promotion.
    pub(super) async fn upload_branch(
        &self,
        client: &Client,
        listed: &v1::ListBranchesResponse,
        needs_branch: bool,
    ) -> Result<Option<v1::VerifyBranchResponse>, Failure> {
        let scratch = tempfile::tempdir().map_err(|error| Failure::io("cannot create a temporary directory", &error))?;
        let files = scratch.path().join("branch");
        let exported = self.export(listed, &files, needs_branch)?;
        if listed.branches.iter().all(|branch| branch.epoch != exported.epoch) {
            return Ok(None);
        }
        upload(client, exported.node, &files).await?;
        branches::verify(client, exported.epoch).await.map(Some)
    }

    fn export(&self, listed: &v1::ListBranchesResponse, files: &Path, needs_branch: bool) -> Result<ExportOutput, Failure> {
        let succession = files.with_extension("succession");
        let written = fs::create_dir(files).and_then(|()| fs::write(&succession, &listed.succession));
        written.map_err(|error| Failure::io("cannot write a temporary file", &error))?;
        let mut command = Command::new(server::program(self.server.clone())?);
        command.args(["export-branch", "--config"]).arg(&self.config).arg("--succession").arg(succession).arg("--out").arg(files);
        command.args(listed.branches.iter().map(|branch| format!("--after={}={}", branch.epoch, branch.export_after)));
        command.args(self.unseal_stdin.then_some("--unseal-stdin"));
        command.args((!needs_branch).then_some("--or-fence"));
        command.stdin(if self.unseal_stdin { Stdio::inherit() } else { Stdio::null() });
        let hint = "nothing was uploaded; name the settings of a stopped or fenced node of the old primary";
        let stdout = server::run(&mut command, Exit::Conflict).map_err(|failure| failure.hint(hint))?;
        serde_json::from_slice(&stdout)
            .map_err(|error| Failure::new(Exit::Unexpected, "cannot read the output of holdfastd", error.to_string()))
    }
}

async fn upload(client: &Client, node_id: u64, directory: &Path) -> Result<(), Failure> {
    let unreadable = |error| Failure::io("cannot read the exported records", &error);
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(unreadable)?;
    let mut names: Vec<String> = entries.iter().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    // Record file names begin with digits, so `head` sorts last.
    names.sort();
    for file in names {
        let backup = fs::read(directory.join(&file)).map_err(unreadable)?.into();
        let uploaded = client.branches().upload(v1::UploadBranchRequest { node_id, file, backup }).await;
        uploaded.context(|| format!("upload the records of node {node_id}"))?;
    }
    Ok(())
}
