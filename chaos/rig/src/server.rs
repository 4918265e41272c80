//! One server process: a node of ours, or a peer's that is measured beside it.

use std::{
    ffi::OsString,
    fs::File,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::RigError;

/// How often a process is asked whether it has ended.
const LOOK: Duration = Duration::from_millis(2);
/// How long one that was killed may take to be gone; a disk that hangs holds it back.
const GONE: Duration = Duration::from_secs(30);

/// What follows `holdfastd server` for the node whose files are in `home`. Of two settings with one name, the later counts.
pub fn node_arguments(home: &Path, settings: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<OsString> {
    let settings = settings.into_iter().flat_map(|setting| ["--set".into(), setting.as_ref().into()]);
    ["--config".into(), home.join("holdfast.toml").into()].into_iter().chain(settings).collect()
}

/// The last lines of a log; none where it cannot be read.
#[must_use]
pub fn last_lines(log: &Path, count: usize) -> String {
    let bytes = std::fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let mut last: Vec<&str> = text.lines().rev().take(count).collect();
    last.reverse();
    last.join("\n")
}

/// A process that was started here. Dropping this kills it, and waits until it is gone.
#[derive(Debug)]
pub struct Server {
    name: String,
    log: PathBuf,
    child: Child,
    /// How it ended, once that is known. From then on its id may be another process's.
    end: Option<ExitStatus>,
}

impl Server {
    /// Starts it. What it writes on standard error is added to `log`.
    ///
    /// # Errors
    /// When the log cannot be opened, or the program not run.
    pub fn start(name: impl Into<String>, mut command: Command, log: &Path) -> Result<Server, RigError> {
        let name = name.into();
        let file = File::options().create(true).append(true).open(log);
        let file = file.map_err(|error| RigError::new(format!("open {}", log.display()), error))?;
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn();
        let child = child.map_err(|error| RigError::new(format!("start {name}"), error))?;
        Ok(Server { name, log: log.to_owned(), child, end: None })
    }

    /// The id of the process.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends it a signal, and does not wait; whether it was there to take it.
    pub fn signal(&self, signal: Signal) -> bool {
        self.end.is_none() && kill_process(Pid::from_child(&self.child), signal).is_ok()
    }

    /// How it ended, where it has.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.end = self.end.or_else(|| self.child.try_wait().ok().flatten());
        self.end
    }

    /// Checks that the process still runs. The error has the last lines of its log.
    ///
    /// # Errors
    /// When it has ended.
    pub fn check_running(&mut self) -> Result<(), RigError> {
        let Some(status) = self.exit_status() else { return Ok(()) };
        Err(RigError::new(&self.name, format!("it ended ({status}): {}", last_lines(&self.log, 3).replace('\n', " / "))))
    }

    /// Waits until it has ended.
    ///
    /// # Errors
    /// When it runs on.
    pub async fn wait_for_exit(&mut self, timeout: Duration) -> Result<ExitStatus, RigError> {
        let since = Instant::now();
        loop {
            match self.look(since, timeout)? {
                Some(status) => return Ok(status),
                None => tokio::time::sleep(LOOK).await,
            }
        }
    }

    /// As [`wait_for_exit`](Server::wait_for_exit), but blocks the thread.
    ///
    /// # Errors
    /// When it runs on.
    pub fn blocking_wait_for_exit(&mut self, timeout: Duration) -> Result<ExitStatus, RigError> {
        let since = Instant::now();
        loop {
            match self.look(since, timeout)? {
                Some(status) => return Ok(status),
                None => std::thread::sleep(LOOK),
            }
        }
    }

    fn look(&mut self, since: Instant, timeout: Duration) -> Result<Option<ExitStatus>, RigError> {
        match self.exit_status() {
            None if since.elapsed() > timeout => Err(RigError::new(&self.name, format!("it did not end within {timeout:?}"))),
            ended => Ok(ended),
        }
    }

    /// `kill -9`, and waits until it is gone.
    ///
    /// # Errors
    /// When a disk holds it back for half a minute.
    pub async fn kill(&mut self) -> Result<(), RigError> {
        self.signal(Signal::KILL);
        self.wait_for_exit(GONE).await.map(drop)
    }

    /// As [`kill`](Server::kill), but blocks the thread.
    ///
    /// # Errors
    /// When a disk holds it back for half a minute.
    pub fn blocking_kill(&mut self) -> Result<(), RigError> {
        self.signal(Signal::KILL);
        self.blocking_wait_for_exit(GONE).map(drop)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // This fails only when a hung disk keeps the process alive, and `drop` cannot return an error.
        let _ = self.blocking_kill();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt as _;

    const SOON: Duration = Duration::from_secs(20);

    fn shell(script: &str, log: &Path) -> Server {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Server::start("a shell", command, log).unwrap()
    }

    #[tokio::test]
    async fn one_that_ends_by_itself_is_told_of_with_the_last_words_of_all_its_lives() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        shell("echo one >&2; echo two >&2", &log).wait_for_exit(SOON).await.unwrap();
        let mut server = shell("echo three >&2; echo four >&2; exit 3", &log);
        assert_eq!(server.wait_for_exit(SOON).await.unwrap().code(), Some(3));
        assert_eq!(server.check_running().unwrap_err().to_string(), "a shell: it ended (exit status: 3): two / three / four");
        assert!(!server.signal(Signal::TERM), "its id may be another process's by now");
    }

    #[test]
    fn one_that_stands_still_does_not_end_until_it_is_killed() {
        let directory = tempfile::tempdir().unwrap();
        let mut server = shell("exec sleep 60", &directory.path().join("log"));
        assert!(server.signal(Signal::STOP));
        assert!(server.blocking_wait_for_exit(Duration::from_millis(20)).is_err());
        server.check_running().unwrap();
        server.blocking_kill().unwrap();
        assert_eq!(server.exit_status().unwrap().signal(), Some(Signal::KILL.as_raw()));
    }

    #[test]
    fn one_that_is_dropped_is_gone() {
        let directory = tempfile::tempdir().unwrap();
        let server = shell("exec sleep 60", &directory.path().join("log"));
        let process = PathBuf::from(format!("/proc/{}", server.id()));
        assert!(process.exists());
        drop(server);
        assert!(!process.exists());
    }
}
