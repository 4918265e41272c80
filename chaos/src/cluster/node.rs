//! One node of ours: a `holdfastd server`, with a disk and a network of its own where the machine has them.

use std::{
    path::PathBuf,
    process::{Command, ExitStatus},
    time::{Duration, Instant},
};

use chaos_rig::{Server, Signal, last_lines, node_arguments};

use super::{cpu::Meter, disk::LoopDisk, throttle::Throttle};
use crate::error::RunError;

/// Where a node's parts are.
#[derive(Clone, Debug)]
pub(crate) struct NodeSpec {
    pub(crate) id: u64,
    pub(crate) zone: String,
    /// `address:port` for clients, and for other nodes.
    pub(crate) client: String,
    pub(crate) peer: String,
    /// Its directory in the kit.
    pub(crate) home: PathBuf,
    /// What it writes to standard error, over all its lives.
    pub(crate) log: PathBuf,
    /// The network namespace that it runs in.
    pub(crate) namespace: Option<String>,
    /// The server.
    pub(crate) binary: PathBuf,
}

/// A node, running or not.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) spec: NodeSpec,
    pub(crate) disk: Option<LoopDisk>,
    pub(crate) throttle: Option<Throttle>,
    /// Settings over those of the file.
    pub(crate) settings: Vec<String>,
    /// Variables for the next start.
    pub(crate) variables: Vec<(String, String)>,
    server: Option<Server>,
    /// When this life began.
    born: Instant,
    /// Bytes of its log before this life.
    log_before: u64,
    cpu: Meter,
    /// Whether it was ended on purpose, so that its end is no news.
    pub(crate) should_run: bool,
}

impl Node {
    pub(crate) fn new(spec: NodeSpec, disk: Option<LoopDisk>, throttle: Option<Throttle>, settings: Vec<String>) -> Node {
        let variables = Vec::new();
        let server = None;
        let born = Instant::now();
        let cpu = Meter::default();
        Node { spec, disk, throttle, settings, variables, server, born, log_before: 0, cpu, should_run: false }
    }

    /// Starts it.
    pub(crate) fn start(&mut self) -> Result<(), RunError> {
        let place = &self.spec;
        let mut command = match &place.namespace {
            Some(namespace) => {
                // Not `ip netns exec`: that gives it mounts of its own, which keep a disk alive whose power was cut.
                let mut command = Command::new("nsenter");
                command.arg(format!("--net=/var/run/netns/{namespace}")).arg("--").arg(&place.binary);
                command
            }
            None => Command::new(&place.binary),
        };
        command.arg("server").args(node_arguments(&place.home, &self.settings)).current_dir(&place.home);
        command.envs(self.variables.iter().map(|(name, value)| (name, value)));
        let log_before = self.log_bytes();
        let server = Server::start(format!("node {}", place.id), command, &place.log)?;
        if let Some(throttle) = &self.throttle {
            throttle.take(server.id())?;
        }
        self.server = Some(server);
        self.born = Instant::now();
        self.log_before = log_before;
        self.should_run = true;
        Ok(())
    }

    /// The process, while it runs.
    pub(crate) fn process(&self) -> Option<u32> {
        self.server.as_ref().map(Server::id)
    }

    /// How long ago it was last started.
    pub(crate) fn age(&self) -> Duration {
        self.born.elapsed()
    }

    /// Whether it runs; notices when it has ended.
    pub(crate) fn is_running(&mut self) -> bool {
        // Once somebody has waited for it, nobody knows any more what it took.
        self.cpu.look(self.process());
        let runs = self.server.as_mut().is_some_and(|server| server.exit_status().is_none());
        if !runs {
            self.end_life();
        }
        runs
    }

    fn end_life(&mut self) {
        self.server = None;
        self.cpu.end_life();
    }

    /// CPU time that it took over all its lives; of one that was asked to stop, all but its last moments.
    pub(crate) fn cpu(&mut self) -> Duration {
        self.cpu.look(self.process());
        self.cpu.total()
    }

    /// Sends it a signal; whether there was somebody to take it.
    pub(crate) fn signal(&self, signal: Signal) -> bool {
        self.server.as_ref().is_some_and(|server| server.signal(signal))
    }

    /// `kill -9`, without waiting.
    pub(crate) fn begin_to_kill(&mut self) {
        self.should_run = false;
        self.cpu.look(self.process());
        self.signal(Signal::KILL);
    }

    /// `kill -9`, and waits until it is gone.
    pub(crate) async fn kill(&mut self) -> Result<(), RunError> {
        self.begin_to_kill();
        if let Some(server) = &mut self.server {
            server.kill().await?;
            self.end_life();
        }
        Ok(())
    }

    /// Waits until it has ended; how, where it ran.
    pub(crate) async fn ended_within(&mut self, timeout: Duration) -> Result<Option<ExitStatus>, RunError> {
        self.cpu.look(self.process());
        let Some(server) = &mut self.server else { return Ok(None) };
        let status = server.wait_for_exit(timeout).await?;
        self.end_life();
        Ok(Some(status))
    }

    /// The last lines that it wrote.
    pub(crate) fn log_tail(&self, lines: usize) -> String {
        last_lines(&self.spec.log, lines)
    }

    /// Bytes of its log so far, to look at what comes after.
    pub(crate) fn log_bytes(&self) -> u64 {
        std::fs::metadata(&self.spec.log).map_or(0, |file| file.len())
    }

    /// What it wrote since it was last started.
    pub(crate) fn log_of_this_life(&self) -> String {
        self.log_after(self.log_before)
    }

    /// Its log after so many bytes.
    pub(crate) fn log_after(&self, bytes: u64) -> String {
        let text = std::fs::read(&self.spec.log).unwrap_or_default();
        String::from_utf8_lossy(text.get(usize::try_from(bytes).unwrap_or(0)..).unwrap_or_default()).into_owned()
    }
}
