//! One local node: a `holdfastd server` process, with its own disk and network namespace if the plan needs them.

use std::{
    fs::File,
    io::{Read, Seek, SeekFrom},
    path::PathBuf,
    process::{Command, ExitStatus},
    time::{Duration, Instant},
};

use chaos_rig::{Server, Signal, last_lines, node_arguments};

use super::{cpu::CpuMeter, disk::LoopDisk, host, network::Port, throttle::Throttle};
use crate::error::RunError;

const SPAWN_REMEDY: &str = "Check the server's path, the free memory, and the limits on processes and open files.";

/// A node's identity, addresses and files.
#[derive(Clone, Debug)]
pub(crate) struct NodeSpec {
    pub(crate) id: u64,
    pub(crate) zone: String,
    /// The `address:port` for clients, and the one for other nodes.
    pub(crate) client: String,
    pub(crate) peer: String,
    /// Its directory in the kit.
    pub(crate) home: PathBuf,
    /// The file that collects its standard error, across restarts.
    pub(crate) log: PathBuf,
    /// Its port on the virtual switch, which is also the last byte of its address.
    pub(crate) switch_port: Option<Port>,
    /// The network namespace that it runs in.
    pub(crate) namespace: Option<String>,
    /// The path of `holdfastd`.
    pub(crate) binary: PathBuf,
}

/// A node, running or not.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) spec: NodeSpec,
    pub(crate) disk: Option<LoopDisk>,
    pub(crate) throttle: Option<Throttle>,
    /// Settings that override the configuration file.
    pub(crate) settings: Vec<String>,
    /// Environment variables for the next start.
    pub(crate) variables: Vec<(String, String)>,
    server: Option<Server>,
    last_exit: Option<ExitStatus>,
    started_at: Instant,
    log_offset_at_start: u64,
    cpu: CpuMeter,
    /// False once the node was stopped on purpose, so that the supervisor does not report its exit.
    pub(crate) should_run: bool,
    /// True once the node is being removed from the cluster. It may then exit at any time, and no fault targets it.
    pub(crate) is_leaving: bool,
    /// The last snapshot file that the `corrupt-file` fault damaged.
    pub(crate) corrupted_snapshot: Option<PathBuf>,
}

impl Node {
    pub(crate) fn new(spec: NodeSpec, disk: Option<LoopDisk>, throttle: Option<Throttle>, settings: Vec<String>) -> Node {
        let variables = Vec::new();
        let server = None;
        let started_at = Instant::now();
        let cpu = CpuMeter::default();
        Node {
            spec,
            disk,
            throttle,
            settings,
            variables,
            server,
            last_exit: None,
            started_at,
            log_offset_at_start: 0,
            cpu,
            should_run: false,
            is_leaving: false,
            corrupted_snapshot: None,
        }
    }

    pub(crate) fn start(&mut self) -> Result<(), RunError> {
        let spec = &self.spec;
        let mut command = match &spec.namespace {
            Some(namespace) => {
                // `ip netns exec` would copy the mount table, and that copy would keep a disk mounted after its power was cut.
                let mut command = Command::new("nsenter");
                command.arg(format!("--net=/var/run/netns/{namespace}")).arg("--").arg(&spec.binary);
                command
            }
            None => Command::new(&spec.binary),
        };
        command.arg("server").args(node_arguments(&spec.home, &self.settings)).current_dir(&spec.home);
        command.envs(self.variables.iter().map(|(name, value)| (name, value)));
        host::kill_with_runner(&mut command);
        let log_offset_at_start = self.log_bytes();
        let server = Server::start(format!("node {}", spec.id), command, &spec.log).map_err(RunError::harness(SPAWN_REMEDY))?;
        if let Some(throttle) = &self.throttle {
            throttle.add_process(server.id())?;
        }
        self.server = Some(server);
        self.started_at = Instant::now();
        self.log_offset_at_start = log_offset_at_start;
        self.should_run = true;
        Ok(())
    }

    /// Takes effect at the next start.
    pub(crate) fn set_peer_address(&mut self, address: String) {
        self.settings.retain(|setting| !setting.starts_with("listen.peer="));
        self.settings.push(format!("listen.peer={address}"));
        self.spec.peer = address;
    }

    /// Call this before blaming Holdfast for the node's exit. Fails if the host is full, the node's disk is broken, or another
    /// program has taken its port. No fault may be active on the node.
    pub(crate) fn rule_out_harness_failure(&self) -> Result<(), RunError> {
        host::require_free_space(&self.spec.home)?;
        self.disk.iter().try_for_each(LoopDisk::self_test)?;
        if self.spec.namespace.is_none() {
            host::require_unused(&self.spec.client)?;
            host::require_unused(&self.spec.peer)?;
        }
        Ok(())
    }

    /// The process id, while the node runs.
    pub(crate) fn process(&self) -> Option<u32> {
        self.server.as_ref().map(Server::id)
    }

    /// How long ago it was last started.
    pub(crate) fn age(&self) -> Duration {
        self.started_at.elapsed()
    }

    /// Whether the process is running. Reaps it if it has exited.
    pub(crate) fn is_running(&mut self) -> bool {
        // The CPU time can no longer be read once the process has been reaped.
        self.cpu.sample(self.process());
        let runs = self.server.as_mut().is_some_and(|server| server.exit_status().is_none());
        if !runs {
            self.record_exit();
        }
        runs
    }

    fn record_exit(&mut self) {
        self.last_exit = self.server.take().and_then(|mut server| server.exit_status()).or(self.last_exit);
        self.cpu.record_exit();
    }

    /// The CPU time across restarts. The time that a process spent shutting down is not included.
    pub(crate) fn cpu(&mut self) -> Duration {
        self.cpu.sample(self.process());
        self.cpu.total()
    }

    /// Sends a signal, and returns whether there was a process to receive it.
    pub(crate) fn signal(&self, signal: Signal) -> bool {
        self.server.as_ref().is_some_and(|server| server.signal(signal))
    }

    /// `kill -9`, without waiting.
    pub(crate) fn send_kill(&mut self) {
        self.should_run = false;
        self.cpu.sample(self.process());
        self.signal(Signal::KILL);
    }

    /// `kill -9`, and waits for the exit.
    pub(crate) async fn kill(&mut self) -> Result<(), RunError> {
        self.send_kill();
        if let Some(server) = &mut self.server {
            server.kill().await?;
            self.record_exit();
        }
        Ok(())
    }

    /// Waits for the exit, and returns its status. Returns `None` if the node was not running.
    pub(crate) async fn wait_for_exit(&mut self, timeout: Duration) -> Result<Option<ExitStatus>, RunError> {
        self.cpu.sample(self.process());
        let Some(server) = &mut self.server else { return Ok(None) };
        let status = server.wait_for_exit(timeout).await?;
        self.record_exit();
        Ok(Some(status))
    }

    /// The last exit status and the last lines of the log. A process that a signal killed has logged nothing about it.
    pub(crate) fn describe_exit(&self) -> String {
        let status = self.last_exit.map_or("no exit status".to_owned(), |status| status.to_string());
        format!("{status}; its log ends with: {}", self.log_tail(3).replace('\n', " / "))
    }

    pub(crate) fn log_tail(&self, lines: usize) -> String {
        last_lines(&self.spec.log, lines)
    }

    /// The current size of the log, for use with `log_after`.
    pub(crate) fn log_bytes(&self) -> u64 {
        std::fs::metadata(&self.spec.log).map_or(0, |file| file.len())
    }

    pub(crate) fn log_since_start(&self) -> String {
        self.log_after(self.log_offset_at_start)
    }

    /// The log from the offset `bytes` to its end.
    pub(crate) fn log_after(&self, bytes: u64) -> String {
        let mut text = Vec::new();
        // A node that never started has no log.
        let _ = File::open(&self.spec.log)
            .and_then(|mut log| log.seek(SeekFrom::Start(bytes)).and_then(|_| log.read_to_end(&mut text)));
        String::from_utf8_lossy(&text).into_owned()
    }

    pub(crate) fn data_directory(&self) -> PathBuf {
        self.disk.as_ref().map_or(self.spec.home.as_path(), LoopDisk::path).join("data")
    }
}
