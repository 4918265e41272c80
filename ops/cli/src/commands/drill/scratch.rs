//! The drill's scratch node: a local server process in a temporary directory, both removed on drop.

use std::{
    fs::File,
    io::{self, Read, Write},
    net::TcpListener,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, Command, ExitStatus, Output, Stdio},
    time::Duration,
};

use proto_client::Client;
use serde::Deserialize;
use storage_crypto::{Key, Keyring, SealFile, SealKey, Signer};
use zeroize::Zeroizing;

use crate::{
    commands::install::{
        audit_log::ExpectedAudit,
        connect,
        node_directory::NodeDirectory,
        poll_until_ready,
        restore_kit::{self, Receipt},
        restored_node,
    },
    exit::{Exit, Failure},
    node_files::SETTINGS,
    server,
    settings::Session,
};

/// How long the node may take to start, and to answer a request.
const READY_TIMEOUT: Duration = Duration::from_secs(600);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const EXIT_POLL: Duration = Duration::from_millis(20);

/// The report of the restore, with the other parts of its receipt.
#[derive(Deserialize)]
pub(super) struct RestoreOutput {
    pub(super) cluster: String,
    pub(super) files: Vec<String>,
    pub(super) bytes: u64,
    pub(super) revision: u64,
    pub(super) chain: String,
    pub(super) state_digest: String,
    pub(super) environments: Vec<(String, u64)>,
    pub(super) secrets: u64,
    pub(super) values: u64,
    pub(super) restorable: Option<storage_backup::Restorable>,
    pub(super) warnings: Vec<String>,
    #[serde(skip)]
    pub(super) node_id: u64,
    #[serde(skip)]
    pub(super) notes: Vec<String>,
    #[serde(skip)]
    pub(super) expected_audit: Option<ExpectedAudit>,
}

/// The cluster's keyring, and the key of the temporary seal under which the restore has put it. That key is never written to
/// disk, so a killed drill leaves nothing readable.
pub(super) struct ScratchKeys {
    cluster: [u8; 16],
    keyring: Keyring,
    seal_key: Zeroizing<String>,
}

impl ScratchKeys {
    /// Parses a line in which the restore announces a temporary seal.
    fn parse(line: &[u8]) -> Option<ScratchKeys> {
        #[derive(Deserialize)]
        struct Line<'a> {
            seal: String,
            key: &'a str,
        }
        let line: Line<'_> = serde_json::from_slice(line).ok()?;
        let file = SealFile::parse(line.seal.as_bytes()).ok()?;
        let keyring = file.open(&SealKey::from_key_file(line.key).ok()?).ok()?;
        Some(ScratchKeys { cluster: file.cluster(), keyring, seal_key: Zeroizing::new(line.key.to_owned()) })
    }

    pub(super) fn identity(&self) -> &Key {
        self.keyring.identity()
    }

    pub(super) fn signer(&self) -> Signer {
        self.keyring.snapshot_signer(&self.cluster)
    }
}

pub(super) struct ScratchNode {
    server: PathBuf,
    /// The arguments for `holdfastd restore-kit`.
    arguments: Vec<String>,
    directory: tempfile::TempDir,
    keys: Option<ScratchKeys>,
    /// The restore, and then the node.
    child: Option<Child>,
    watchdog: Option<Child>,
}

impl ScratchNode {
    pub(super) fn prepare(server: Option<PathBuf>, mut arguments: Vec<String>) -> Result<ScratchNode, Failure> {
        let server = server::program(server)?;
        let directory = tempfile::tempdir().map_err(|error| Failure::io("cannot create a temporary directory", &error))?;
        let node = node_on_free_ports().map_err(|error| Failure::io("cannot find a free port", &error))?;
        arguments.extend([format!("--node={node}"), format!("--settings-directory={}", directory.path().display())]);
        Ok(ScratchNode { server, arguments, directory, keys: None, child: None, watchdog: None })
    }

    /// The cluster's keys, once the restore has opened a seal.
    pub(super) fn keys(&self) -> Result<&ScratchKeys, Failure> {
        self.keys.as_ref().ok_or_else(|| Failure::new(Exit::Unexpected, "the restore failed", "it did not open the seal"))
    }

    /// Runs the restore with the operator's unseal `keys`. If the future is dropped, [`stop`](Self::stop) kills the process.
    pub(super) async fn restore(&mut self, keys: Zeroizing<String>) -> Result<RestoreOutput, Failure> {
        let mut command = self.command(|name| name.starts_with("HOLDFAST_SEAL_"));
        restore_kit::add_arguments(&mut command, self.directory.path(), &self.arguments);
        let cannot_run = format!("cannot run {}", self.server.display());
        let mut output = self.run(&mut command, keys).await.map_err(|error| Failure::io(cannot_run, &error))?;
        let stdout = Zeroizing::new(std::mem::take(&mut output.stdout));
        let mut lines = stdout.trim_ascii_end().rsplit(|byte| *byte == b'\n');
        // A wrong key or option, and a KMS that does not answer, say nothing about the backup.
        let input_error = [Exit::Usage, Exit::Unavailable].into_iter().find(|exit| output.status.code() == Some(*exit as i32));
        self.keys = lines.clone().find_map(ScratchKeys::parse).filter(|_| input_error.is_none());
        let exit = input_error.unwrap_or(Exit::Integrity);
        server::check_output(&command, output, exit).map_err(|failure| self.restore_failure(exit, failure.why()))?;
        let Receipt { node_id, report, notes, audit, .. } = Receipt::parse(lines.next().unwrap_or_default())?;
        let report = serde_json::from_value(report)
            .map_err(|error| Failure::new(Exit::Unexpected, "cannot parse the report of the restore", error.to_string()))?;
        Ok(RestoreOutput { node_id, notes, expected_audit: audit, ..report })
    }

    /// Starts and unseals the node, and waits until it serves. Returns a client with its root token.
    pub(super) async fn start(&mut self, id: u64, session: &Session) -> Result<Client, Failure> {
        let kit = self.directory.path().join("kit");
        let node = NodeDirectory::read(&kit.join(format!("node{id}")))?;
        let log = self.directory.path().join("node.log");
        let mut command = self.command(|_| false);
        command.args(["server", "--config"]).arg(node.path.join(SETTINGS)).stdout(Stdio::null());
        let child = File::create(&log).and_then(|log| command.stderr(log).spawn());
        let child = self.child.insert(child.map_err(|error| Failure::io("cannot start the node", &error))?);
        match spawn_watchdog(child.id()) {
            Ok(watchdog) => self.watchdog = Some(watchdog),
            // A container image may have no shell. In that case the node stops with the container.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(Failure::io("cannot start the watchdog of the node", &error)),
        }
        let seal_key = self.keys()?.seal_key.clone();
        let client = connect(&node, "", session).await?.with_timeout(REQUEST_TIMEOUT);
        tokio::select! {
            failure = restored_node::submit_unseal_keys(&client, id, &seal_key) => return Err(failure),
            ready = poll_until_ready(&client, id, true, READY_TIMEOUT) => {
                ready.map_err(|failure| Failure::new(Exit::Unavailable, "the restored node is not ready", failure.why()))?;
            }
            _ = self.wait_for_exit() => {
                let log = std::fs::read_to_string(log).unwrap_or_default();
                return Err(Failure::new(Exit::Unexpected, "the restored node exited", log.lines().last().unwrap_or_default()));
            }
        }
        restored_node::as_root(&client, &kit)
    }

    /// Kills the child processes.
    pub(super) fn stop(&mut self) {
        // The watchdog first, so that it does not signal a process id that has been reused.
        for mut child in self.watchdog.take().into_iter().chain(self.child.take()) {
            // Errors are ignored, because the process may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// This program chooses the flags of the restore, so a server that does not know one is of an earlier release.
    fn restore_failure(&self, exit: Exit, why: &str) -> Failure {
        if exit == Exit::Usage && why.starts_with("unexpected argument") {
            let why = format!("{} is older than this command line ({why})", self.server.display());
            let hint =
                "upgrade holdfastd on this machine, or name one of this release with --server; it also restores older backups";
            return Failure::usage("the backup was not tested", why, hint);
        }
        Failure::new(exit, "nothing was restored", why)
    }

    /// Builds a server command without the inherited `HOLDFAST_*` settings, except those for object store access and those that
    /// are `needed`. A scratch node must not write where a real one does.
    fn command(&self, needed: impl Fn(&str) -> bool) -> Command {
        let mut command = Command::new(&self.server);
        let is_setting = |name: &str| name.starts_with("HOLDFAST_") && !storage_backup::is_store_variable(name) && !needed(name);
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_setting(&name.to_string_lossy())) {
            command.env_remove(name);
        }
        // It may hold the key of the real seal, which does not open the temporary one.
        command.env_remove("CREDENTIALS_DIRECTORY");
        // Put temporary files in the scratch directory, because a killed process cannot remove its downloads.
        command.env("TMPDIR", self.directory.path()).stdin(Stdio::null());
        command
    }

    /// Standard output is a pipe, because it has a key.
    async fn run(&mut self, command: &mut Command, input: Zeroizing<String>) -> io::Result<Output> {
        let log = self.directory.path().join("stderr");
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(&log)?).spawn()?;
        let child = self.child.insert(child);
        let mut stdin = child.stdin.take().expect("it is piped");
        let mut stdout = child.stdout.take().expect("it is piped");
        let reader = std::thread::spawn(move || {
            // If the child exits without reading, its own error explains why.
            let _ = stdin.write_all(input.as_bytes());
            drop(stdin);
            let mut printed = Vec::new();
            stdout.read_to_end(&mut printed).map(|_| printed)
        });
        let status = self.wait_for_exit().await?;
        let stdout = reader.join().map_err(|_| io::Error::other("its output was lost"))??;
        Ok(Output { status, stdout, stderr: std::fs::read(log)? })
    }

    async fn wait_for_exit(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.child.as_mut().map(Child::try_wait).transpose()?.flatten() {
                return Ok(status);
            }
            tokio::time::sleep(EXIT_POLL).await;
        }
    }
}

impl Drop for ScratchNode {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Spawns a shell that kills `pid` when the shell's standard input closes, which happens when this process is killed.
fn spawn_watchdog(pid: u32) -> io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "trap '' HUP INT TERM; read -r _; kill -KILL $1", "sh"]).arg(pid.to_string());
    shell.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

/// The value of `--node`. Both ports are bound before either is released, so they are distinct.
fn node_on_free_ports() -> io::Result<String> {
    let client = TcpListener::bind("127.0.0.1:0")?;
    let peer = TcpListener::bind("127.0.0.1:0")?;
    Ok(format!("id=1,zone=drill,client={},peer={}", client.local_addr()?, peer.local_addr()?))
}
