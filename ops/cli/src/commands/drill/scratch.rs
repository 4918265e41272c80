//! The drill's scratch cluster: three local server processes in a temporary directory, all removed on drop.

use std::{
    fs::File,
    io::Write,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    time::{Duration, Instant},
};

use proto_client::{Client, ClientConfig, Token, v1};
use serde::Deserialize;
use storage_crypto::{Key, Keyring, OsEntropy, SealFile, SealKey, Signer};
use zeroize::Zeroizing;

use crate::{
    exit::{Exit, Failure},
    server,
};

/// How long three nodes may take to agree on a leader.
const READY_TIMEOUT: Duration = Duration::from_secs(600);
/// The first scratch node id, far above the ids that real clusters use.
const FIRST_ID: u64 = 1 << 40;
const NODES: u64 = 3;

/// The output of `holdfastd restore --json`.
#[derive(Debug, Deserialize)]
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
    pub(super) audit: Option<AuditHistory>,
    pub(super) restorable: Option<storage_backup::Restorable>,
}

/// The extent of the audit backup that the restore found.
#[derive(Debug, Deserialize)]
pub(super) struct AuditHistory {
    pub(super) first: u64,
    pub(super) complete: bool,
}

/// The scratch cluster.
pub(super) struct ScratchCluster {
    server: PathBuf,
    directory: tempfile::TempDir,
    /// The client and peer address of each node.
    addresses: Vec<(String, String)>,
    cluster: [u8; 16],
    keyring: Keyring,
    /// The key of the scratch seal. It is never written to disk, so a killed drill leaves nothing readable.
    seal_key: Zeroizing<String>,
    children: Vec<Child>,
    /// One for each node.
    watchdogs: Vec<Child>,
}

impl ScratchCluster {
    /// Creates a kit for three nodes that use the cluster's keyring under a new, temporary seal.
    pub(super) fn prepare(server: Option<PathBuf>, file: &SealFile, keyring: Keyring) -> Result<ScratchCluster, Failure> {
        let server = server::program(server)?;
        let directory = tempfile::tempdir().map_err(|error| Failure::io("cannot create a temporary directory", &error))?;
        let (cluster, seal) = (file.cluster(), directory.path().to_owned());
        let seal_key = write_seal(&seal, file, &keyring)?;
        let scratch = ScratchCluster {
            server,
            directory,
            addresses: free_addresses()?,
            cluster,
            keyring,
            seal_key,
            children: Vec::new(),
            watchdogs: Vec::new(),
        };
        let mut arguments = vec!["kit".to_owned(), "--out".to_owned(), scratch.kit().display().to_string()];
        arguments.extend(["--around".to_owned(), seal.display().to_string()]);
        for (id, (client, peer)) in (FIRST_ID..).zip(&scratch.addresses) {
            arguments.extend(["--node".to_owned(), format!("id={id},zone=zone-{id},client={client},peer={peer}")]);
        }
        scratch.run(&arguments)?;
        Ok(scratch)
    }

    fn kit(&self) -> PathBuf {
        self.directory.path().join("kit")
    }

    fn node_dir(&self, number: u64) -> PathBuf {
        self.kit().join(format!("node{}", FIRST_ID + number))
    }

    pub(super) fn identity_key(&self) -> &Key {
        self.keyring.identity()
    }

    pub(super) fn signer(&self) -> Result<Signer, Failure> {
        Ok(self.keyring.snapshot_signer(&self.cluster))
    }

    /// Builds a server command without the inherited `HOLDFAST_*` settings, except those for object store access. A scratch node
    /// must not write where a real one does.
    fn command(&self) -> Command {
        let mut command = Command::new(&self.server);
        let is_setting = |name: &str| name.starts_with("HOLDFAST_") && !storage_backup::is_store_variable(name);
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_setting(&name.to_string_lossy())) {
            command.env_remove(name);
        }
        // Put temporary files in the scratch directory, because a killed process cannot remove its downloads.
        command.env("TMPDIR", self.directory.path()).stdin(Stdio::null());
        command
    }

    fn run(&self, arguments: &[String]) -> Result<Vec<u8>, Failure> {
        server::run(self.command().args(arguments), Exit::Integrity)
    }

    /// Like `run`, for a long step that reads the seal key. If the future is dropped, [`stop`](Self::stop) kills the process.
    async fn run_in_background(&mut self, arguments: &[String]) -> Result<Vec<u8>, Failure> {
        let failed = |error: std::io::Error| Failure::io("cannot run the server in the scratch directory", &error);
        let [out, log] = ["stdout", "stderr"].map(|name| self.directory.path().join(name));
        let mut command = self.command();
        command.args(arguments).stdout(File::create(&out).map_err(failed)?).stderr(File::create(&log).map_err(failed)?);
        let (stdin, mut pipe) = std::io::pipe().map_err(failed)?;
        pipe.write_all(self.seal_key.as_bytes()).map_err(failed)?;
        drop(pipe);
        command.arg("--unseal-stdin").stdin(stdin);
        let index = self.children.len();
        self.children.push(command.spawn().map_err(failed)?);
        let status = loop {
            match self.children[index].try_wait().map_err(failed)? {
                Some(status) => break status,
                None => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        };
        self.children.truncate(index);
        let output = Output { status, stdout: std::fs::read(out).map_err(failed)?, stderr: std::fs::read(log).map_err(failed)? };
        server::check_output(&command, output, Exit::Integrity)
    }

    /// Restores the first node.
    pub(super) async fn restore(
        &mut self,
        from: &str,
        at_revision: Option<u64>,
        name: Option<&str>,
        epoch: Option<u32>,
    ) -> Result<RestoreOutput, Failure> {
        let config = self.node_dir(0).join("holdfast.toml").display().to_string();
        let token = self.kit().join("root-token").display().to_string();
        // With alert sinks, the scratch cluster would notify operators that their cluster was restored.
        let fixed =
            ["restore", "--without-sinks", "--json", "--config", &config, "--from", from, "--token-file", &token, "--kit"];
        let mut arguments: Vec<String> = fixed.iter().map(|&argument| argument.to_owned()).collect();
        arguments.push(self.kit().display().to_string());
        arguments.extend(at_revision.into_iter().flat_map(|revision| ["--at-revision".to_owned(), revision.to_string()]));
        // Do not reapply later changes, because the checks compare the cluster with the exact restore point.
        arguments.push("--no-reapply".to_owned());
        arguments.extend(epoch.map(|epoch| format!("--epoch={epoch}")));
        arguments.extend(name.map(|name| format!("--name={name}")));
        let stdout = self.run_in_background(&arguments).await?;
        serde_json::from_slice(&stdout)
            .map_err(|error| Failure::new(Exit::Unexpected, "cannot parse the output of the restore", error.to_string()))
    }

    /// Starts and unseals all nodes, and waits until they agree on a leader. Returns a client for each.
    pub(super) async fn start(&mut self) -> Result<Vec<Client>, Failure> {
        for number in 0..NODES {
            let log = File::create(self.kit().join(format!("node{number}.log")));
            let log = log.map_err(|error| Failure::io("cannot write a log", &error))?;
            let child = self
                .command()
                .args(["server", "--config"])
                .arg(self.node_dir(number).join("holdfast.toml"))
                .stdout(Stdio::null())
                .stderr(log)
                .spawn();
            let child = child.map_err(|error| Failure::io("cannot start a node", &error))?;
            let started = spawn_watchdog(child.id());
            self.children.push(child);
            match started {
                Ok(process) => self.watchdogs.push(process),
                // A container image may have no shell. In that case the nodes stop with the container.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => return Err(Failure::io("cannot start the watchdog of a node", &error)),
            }
        }
        let mut clients = Vec::new();
        for (address, _) in &self.addresses {
            clients.push(self.client(address).await?);
        }
        let deadline = Instant::now() + READY_TIMEOUT;
        while !(self.unseal(&clients).await && agree_on_leader(&clients).await) {
            for (number, child) in self.children.iter_mut().enumerate() {
                if child.try_wait().is_ok_and(|status| status.is_some()) {
                    let log = std::fs::read_to_string(self.kit().join(format!("node{number}.log"))).unwrap_or_default();
                    let last = log.lines().last().unwrap_or_default().to_owned();
                    return Err(Failure::new(Exit::Unexpected, "a node of the scratch cluster exited", last));
                }
            }
            if Instant::now() > deadline {
                return Err(Failure::new(
                    Exit::Unavailable,
                    "the scratch cluster has no leader",
                    format!("waited {READY_TIMEOUT:?}"),
                ));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(clients)
    }

    /// Sends the seal key to each node. Returns whether all are unsealed.
    async fn unseal(&self, clients: &[Client]) -> bool {
        let mut are_unsealed = true;
        for client in clients {
            let request = v1::UnsealRequest { key_file: self.seal_key.to_string(), ..Default::default() };
            let status = client.with_timeout(Duration::from_secs(2)).seal().unseal(request).await;
            are_unsealed &= status.is_ok_and(|status| status.phase == "unsealed");
        }
        are_unsealed
    }

    async fn client(&self, address: &str) -> Result<Client, Failure> {
        let read = |name: &str| {
            let path = self.kit().join(name);
            std::fs::read(&path).map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))
        };
        let mut config = ClientConfig::new([format!("https://{address}")]);
        config.ca_pem = Some(read("ca.pem")?);
        let token = Zeroizing::new(String::from_utf8_lossy(&read("root-token")?).into_owned());
        config.token = Some(Token::parse(String::clone(&token))?);
        config.timeout = Duration::from_secs(30);
        Ok(Client::connect(config).await?)
    }

    /// Kills all child processes.
    pub(super) fn stop(&mut self) {
        // Watchdogs first, so that none signals a process id that has been reused.
        for mut child in self.watchdogs.drain(..).chain(self.children.drain(..)) {
            // Errors are ignored, because the process may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Drop for ScratchCluster {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Spawns a shell that kills `pid` when the shell's standard input closes, which happens when this process is killed.
fn spawn_watchdog(pid: u32) -> std::io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "trap '' HUP INT TERM; read -r _; kill -KILL $1", "sh"]).arg(pid.to_string());
    shell.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

/// Whether all nodes report the same leader.
async fn agree_on_leader(clients: &[Client]) -> bool {
    let mut leaders = Vec::new();
    for client in clients {
        let response = client.with_timeout(Duration::from_secs(2)).cluster().status(v1::StatusRequest {}).await;
        leaders.push(response.map_or(0, |status| status.leader_id));
    }
    leaders[0] != 0 && leaders.iter().all(|leader| *leader == leaders[0])
}

/// Finds two free loopback ports per node. All are bound before any is released, so they are distinct.
fn free_addresses() -> Result<Vec<(String, String)>, Failure> {
    let failed = |error: std::io::Error| Failure::io("cannot find a free port", &error);
    let bind = || std::net::TcpListener::bind("127.0.0.1:0");
    let listeners: Result<Vec<_>, _> = (0..NODES).map(|_| Ok((bind()?, bind()?))).collect();
    let address = |listener: &std::net::TcpListener| listener.local_addr().map(|address| address.to_string());
    let found: Result<Vec<_>, _> =
        listeners.map_err(failed)?.iter().map(|(client, peer)| Ok((address(client)?, address(peer)?))).collect();
    found.map_err(failed)
}

/// Writes a `seal.json` that encrypts `keyring` under a new key, and returns the key.
fn write_seal(directory: &Path, file: &SealFile, keyring: &Keyring) -> Result<Zeroizing<String>, Failure> {
    let text = SealKey::generate_key_file(&OsEntropy);
    let sealed = SealKey::from_key_file(&text)
        .and_then(|key| SealFile::create(&key, &file.cluster(), keyring, file.generation(), &OsEntropy));
    let sealed = sealed.map_err(|error| Failure::new(Exit::Unexpected, "cannot create the scratch seal", error.to_string()))?;
    std::fs::write(directory.join("seal.json"), sealed.to_json())
        .map_err(|error| Failure::io("cannot write the scratch seal", &error))?;
    Ok(text)
}
