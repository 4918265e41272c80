//! Tracks the child processes of a run. They are killed through their handles, never by name.

use std::{
    fmt::Display,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use chaos_rig::{Server, Signal};
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    time::Instant,
};

use crate::error::BenchError;

/// How long servers may take to start or stop, even with a million secrets.
const SERVER_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a killed helper process may take to exit.
const HELPER_EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The child processes, and the temporary directory that they write to.
#[derive(Default)]
pub(crate) struct Processes {
    servers: Vec<Server>,
    /// Other child processes, with their names.
    helpers: Vec<(String, Child)>,
    directory: Option<TempDir>,
}

impl Processes {
    /// Creates a temporary directory in `parent`, or in the system's default location. `clean_up` deletes it.
    pub(crate) fn directory_in(&mut self, parent: Option<&Path>) -> Result<PathBuf, BenchError> {
        let parent = parent.map_or_else(std::env::temp_dir, Path::to_owned);
        let created = tempfile::Builder::new().prefix("holdfast-bench-").tempdir_in(&parent);
        let directory = created.map_err(BenchError::io("create a directory in", &parent))?;
        Ok(self.directory.insert(directory).path().to_owned())
    }

    /// Starts a server that logs to the file `log`.
    pub(crate) fn start_server(&mut self, name: String, command: std::process::Command, log: &Path) -> Result<(), BenchError> {
        self.servers.push(Server::start(name, command, log)?);
        Ok(())
    }

    /// Starts a helper process that exits when its standard input is closed. Its standard input and output are piped.
    pub(crate) fn start_helper(&mut self, name: String, mut command: Command) -> Result<&mut Child, BenchError> {
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let child = spawned.map_err(|error| BenchError::Process { name: name.clone(), reason: error.to_string() })?;
        Ok(&mut self.helpers.push_mut((name, child)).1)
    }

    /// Excludes the directory from the cleanup, and returns its path.
    pub(crate) fn keep_directory(&mut self) -> PathBuf {
        self.directory.take().map(TempDir::keep).unwrap_or_default()
    }

    /// The process IDs of the servers.
    pub(crate) fn servers(&self) -> Vec<u32> {
        self.servers.iter().map(Server::id).collect()
    }

    /// Kills the servers, and waits for them to exit.
    pub(crate) async fn kill_servers(&mut self) {
        for server in &self.servers {
            server.signal(Signal::KILL);
        }
        for mut server in self.servers.drain(..) {
            if let Err(error) = server.kill().await {
                crate::log_progress(&error.to_string());
            }
        }
    }

    /// Stops the servers with SIGTERM, and calls `sample` every millisecond meanwhile. Fails unless they exit cleanly.
    pub(crate) async fn stop_servers(&mut self, mut sample: impl FnMut()) -> Result<(), BenchError> {
        let deadline = Instant::now() + SERVER_TIMEOUT;
        for mut server in self.servers.drain(..) {
            server.signal(Signal::TERM);
            while server.exit_status().is_none() && Instant::now() < deadline {
                sample();
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            if !server.wait_for_exit(Duration::ZERO).await?.success() {
                server.check_running()?;
            }
        }
        Ok(())
    }

    /// Fails if any child process has exited.
    pub(crate) fn check_running(&mut self) -> Result<(), BenchError> {
        for (name, child) in &mut self.helpers {
            if let Ok(Some(status)) = child.try_wait() {
                return Err(BenchError::Process { name: name.clone(), reason: format!("it exited ({status})") });
            }
        }
        Ok(self.servers.iter_mut().try_for_each(Server::check_running)?)
    }

    /// Retries `attempt` until it succeeds. Fails on timeout, or if a child process exits.
    pub(crate) async fn retry_until_ok<T, E: Display>(
        &mut self,
        action: &'static str,
        attempt: impl AsyncFn() -> Result<T, E>,
    ) -> Result<T, BenchError> {
        let deadline = Instant::now() + SERVER_TIMEOUT;
        loop {
            let reason = match attempt().await {
                Ok(response) => return Ok(response),
                Err(reason) => reason.to_string(),
            };
            self.check_running()?;
            if Instant::now() > deadline {
                return Err(BenchError::Cluster { action, reason });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Kills all child processes, waits for them to exit, and deletes the directory.
    pub(crate) async fn clean_up(mut self) {
        self.kill_servers().await;
        for (_, helper) in &mut self.helpers {
            // An error means that the helper has already exited.
            let _ = tokio::time::timeout(HELPER_EXIT_TIMEOUT, helper.kill()).await;
        }
        if let Some(directory) = self.directory.take() {
            let path = directory.path().to_owned();
            if let Err(error) = directory.close() {
                crate::log_progress(&format!("{} could not be deleted: {error}", path.display()));
            }
        }
    }
}
