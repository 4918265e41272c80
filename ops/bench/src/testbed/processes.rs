//! What a run has started. It is ended by its own handle, never by a name.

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

use crate::error::Fault;

/// How long servers may take until they answer, with a million secrets too, and the wait between two questions.
const READY: Duration = Duration::from_secs(300);
const ASKED_AGAIN: Duration = Duration::from_millis(50);
/// How long a helper that was killed may take to be gone.
const GONE: Duration = Duration::from_secs(5);

/// Children and the directory that they write to.
#[derive(Default)]
pub(crate) struct Processes {
    servers: Vec<Server>,
    /// With what each is called.
    helpers: Vec<(String, Child)>,
    directory: Option<TempDir>,
}

impl Processes {
    /// A new directory below `parent`, or where this machine keeps temporary files; it goes when the processes are cleared.
    pub(crate) fn directory_in(&mut self, parent: Option<&Path>) -> Result<PathBuf, Fault> {
        let parent = parent.map_or_else(std::env::temp_dir, Path::to_owned);
        let made = tempfile::Builder::new().prefix("holdfast-bench-").tempdir_in(&parent);
        let directory = made.map_err(Fault::io("make a directory in", &parent))?;
        Ok(self.directory.insert(directory).path().to_owned())
    }

    /// Starts a server that complains to `log`.
    pub(crate) fn start_server(&mut self, what: String, command: std::process::Command, log: &Path) -> Result<(), Fault> {
        self.servers.push(Server::start(what, command, log)?);
        Ok(())
    }

    /// Starts a process that ends with its standard input, and lends it for a conversation.
    pub(crate) fn start_helper(&mut self, what: String, mut command: Command) -> Result<&mut Child, Fault> {
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let child = spawned.map_err(|error| Fault::Process { what: what.clone(), why: error.to_string() })?;
        Ok(&mut self.helpers.push_mut((what, child)).1)
    }

    /// Leaves the directory where it is when the processes are cleared, and says where.
    pub(crate) fn keep_directory(&mut self) -> PathBuf {
        self.directory.take().map(TempDir::keep).unwrap_or_default()
    }

    /// The ids of the servers.
    pub(crate) fn servers(&self) -> Vec<u32> {
        self.servers.iter().map(Server::id).collect()
    }

    /// Kills the servers, and waits until they are gone.
    pub(crate) async fn end_servers(&mut self) {
        for server in &self.servers {
            server.signal(Signal::KILL);
        }
        for mut server in self.servers.drain(..) {
            if let Err(error) = server.kill().await {
                crate::say(&error.to_string());
            }
        }
    }

    /// Stops the servers with SIGTERM, and calls `sample` every millisecond meanwhile. Fails unless they exit cleanly.
    pub(crate) async fn stop_servers(&mut self, mut sample: impl FnMut()) -> Result<(), Fault> {
        let deadline = Instant::now() + READY;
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

    /// Complains when one of them has ended by itself.
    pub(crate) fn all_run(&mut self) -> Result<(), Fault> {
        for (what, child) in &mut self.helpers {
            if let Ok(Some(status)) = child.try_wait() {
                return Err(Fault::Process { what: what.clone(), why: format!("it ended ({status})") });
            }
        }
        Ok(self.servers.iter_mut().try_for_each(Server::check_running)?)
    }

    /// Asks until there is an answer, as long as all of them run.
    pub(crate) async fn answered<T, E: Display>(
        &mut self,
        doing: &'static str,
        ask: impl AsyncFn() -> Result<T, E>,
    ) -> Result<T, Fault> {
        let deadline = Instant::now() + READY;
        loop {
            let why = match ask().await {
                Ok(answer) => return Ok(answer),
                Err(why) => why.to_string(),
            };
            self.all_run()?;
            if Instant::now() > deadline {
                return Err(Fault::Cluster { doing, why });
            }
            tokio::time::sleep(ASKED_AGAIN).await;
        }
    }

    /// Ends them all, waits until they are gone, and removes the directory.
    pub(crate) async fn clear(mut self) {
        self.end_servers().await;
        for (_, helper) in &mut self.helpers {
            // One that is gone already is what was wanted.
            let _ = tokio::time::timeout(GONE, helper.kill()).await;
        }
        if let Some(directory) = self.directory.take() {
            let path = directory.path().to_owned();
            if let Err(error) = directory.close() {
                crate::say(&format!("{} was left behind: {error}", path.display()));
            }
        }
    }
}
