//! Runs one server process: a Holdfast node, or another product that a benchmark compares with it.

use std::{
    ffi::OsString,
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::RigError;

/// How often to check whether a process has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// How long a killed process may take to exit. A hung disk can delay it.
const KILL_TIMEOUT: Duration = Duration::from_secs(30);
/// How much of a log's end is read first. The amount doubles until it contains enough lines.
const INITIAL_TAIL_BYTES: u64 = 16 * 1024;

/// The arguments of `holdfastd server` for the node whose files are in `home`. If a setting is repeated, the last one applies.
pub fn node_arguments(home: &Path, settings: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<OsString> {
    let settings = settings.into_iter().flat_map(|setting| ["--set".into(), setting.as_ref().into()]);
    ["--config".into(), home.join("holdfast.toml").into()].into_iter().chain(settings).collect()
}

/// Returns the last `count` lines of a log, or an empty string if it cannot be read. Reads only the end of the file.
#[must_use]
pub fn last_lines(log: &Path, count: usize) -> String {
    let bytes = File::open(log).and_then(|mut file| read_tail(&mut file, count)).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let mut last: Vec<&str> = text.lines().rev().take(count).collect();
    last.reverse();
    last.join("\n")
}

/// Reads a suffix of `log` that contains its last `count` lines in full. It may start in the middle of an earlier line.
fn read_tail(log: &mut (impl Read + Seek), count: usize) -> io::Result<Vec<u8>> {
    let length = log.seek(SeekFrom::End(0))?;
    let mut tail_bytes = INITIAL_TAIL_BYTES;
    loop {
        let start = log.seek(SeekFrom::Start(length.saturating_sub(tail_bytes)))?;
        let mut tail = Vec::new();
        log.by_ref().take(length - start).read_to_end(&mut tail)?;
        // The first line may be cut off, so one more than `count` is needed.
        if start == 0 || tail.split_inclusive(|byte| *byte == b'\n').count() > count {
            return Ok(tail);
        }
        tail_bytes = tail_bytes.saturating_mul(2);
    }
}

/// A child process. Dropping this value kills the process and waits for it to exit.
#[derive(Debug)]
pub struct Server {
    name: String,
    log: PathBuf,
    child: Child,
    /// The exit status, once the process is reaped. From then on, its id may be reused by another process.
    exit_status: Option<ExitStatus>,
}

impl Server {
    /// Starts the process and appends its standard error to `log`.
    ///
    /// # Errors
    /// Fails if the log cannot be opened or the program cannot be started.
    pub fn start(name: impl Into<String>, mut command: Command, log: &Path) -> Result<Server, RigError> {
        let name = name.into();
        let file = File::options().create(true).append(true).open(log);
        let file = file.map_err(|error| RigError::new(format!("open {}", log.display()), error))?;
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn();
        let child = child.map_err(|error| RigError::new(format!("start {name}"), error))?;
        Ok(Server { name, log: log.to_owned(), child, exit_status: None })
    }

    /// The id of the process.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal without waiting for its effect. Returns whether the process still existed.
    pub fn signal(&self, signal: Signal) -> bool {
        self.exit_status.is_none() && kill_process(Pid::from_child(&self.child), signal).is_ok()
    }

    /// The exit status, or `None` if the process is still running.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.exit_status = self.exit_status.or_else(|| self.child.try_wait().ok().flatten());
        self.exit_status
    }

    /// Checks that the process is still running.
    ///
    /// # Errors
    /// Fails if the process has exited. The error includes the last lines of its log.
    pub fn check_running(&mut self) -> Result<(), RigError> {
        let Some(status) = self.exit_status() else { return Ok(()) };
        Err(RigError::new(
            &self.name,
            format!("the process exited ({status}): {}", last_lines(&self.log, 3).replace('\n', " / ")),
        ))
    }

    /// Waits for the process to exit.
    ///
    /// # Errors
    /// Fails if the process is still running after `timeout`.
    pub async fn wait_for_exit(&mut self, timeout: Duration) -> Result<ExitStatus, RigError> {
        let started = Instant::now();
        loop {
            match self.poll_exit(started, timeout)? {
                Some(status) => return Ok(status),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Like [`wait_for_exit`](Server::wait_for_exit), but blocks the thread.
    ///
    /// # Errors
    /// Fails if the process is still running after `timeout`.
    pub fn blocking_wait_for_exit(&mut self, timeout: Duration) -> Result<ExitStatus, RigError> {
        let started = Instant::now();
        loop {
            match self.poll_exit(started, timeout)? {
                Some(status) => return Ok(status),
                None => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }

    fn poll_exit(&mut self, started: Instant, timeout: Duration) -> Result<Option<ExitStatus>, RigError> {
        match self.exit_status() {
            None if started.elapsed() > timeout => {
                Err(RigError::new(&self.name, format!("the process did not exit within {timeout:?}")))
            }
            status => Ok(status),
        }
    }

    /// Sends `SIGKILL` and waits for the process to exit.
    ///
    /// # Errors
    /// Fails if the process has not exited after 30 seconds, which a hung disk can cause.
    pub async fn kill(&mut self) -> Result<(), RigError> {
        self.signal(Signal::KILL);
        self.wait_for_exit(KILL_TIMEOUT).await.map(drop)
    }

    /// Like [`kill`](Server::kill), but blocks the thread.
    ///
    /// # Errors
    /// Fails if the process has not exited after 30 seconds, which a hung disk can cause.
    pub fn blocking_kill(&mut self) -> Result<(), RigError> {
        self.signal(Signal::KILL);
        self.blocking_wait_for_exit(KILL_TIMEOUT).map(drop)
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

    const EXIT_TIMEOUT: Duration = Duration::from_secs(20);

    fn shell(script: &str, log: &Path) -> Server {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Server::start("a shell", command, log).unwrap()
    }

    #[test]
    fn only_the_end_of_a_long_log_is_read() {
        let mut log = io::Cursor::new("line\n".repeat(100_000));
        assert_eq!(read_tail(&mut log, 3).unwrap().len() as u64, INITIAL_TAIL_BYTES);
    }

    #[test]
    fn the_last_lines_are_complete_even_if_they_are_longer_than_the_first_read() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        assert_eq!(last_lines(&log, 2), "");
        let long = "é".repeat(usize::try_from(INITIAL_TAIL_BYTES).unwrap());
        for ending in ["", "\n"] {
            std::fs::write(&log, format!("first\n{long}\nlast{ending}")).unwrap();
            assert_eq!(last_lines(&log, 0), "");
            assert_eq!(last_lines(&log, 1), "last");
            assert_eq!(last_lines(&log, 2), format!("{long}\nlast"));
            assert_eq!(last_lines(&log, 9), format!("first\n{long}\nlast"));
        }
    }

    #[tokio::test]
    async fn an_exit_is_reported_with_the_last_log_lines_across_restarts() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        shell("echo one >&2; echo two >&2", &log).wait_for_exit(EXIT_TIMEOUT).await.unwrap();
        let mut server = shell("echo three >&2; echo four >&2; exit 3", &log);
        assert_eq!(server.wait_for_exit(EXIT_TIMEOUT).await.unwrap().code(), Some(3));
        assert_eq!(
            server.check_running().unwrap_err().to_string(),
            "a shell: the process exited (exit status: 3): two / three / four"
        );
        assert!(!server.signal(Signal::TERM), "a reaped process must not be signalled, because its id may have been reused");
    }

    #[test]
    fn a_paused_process_does_not_exit_until_it_is_killed() {
        let directory = tempfile::tempdir().unwrap();
        let mut server = shell("exec sleep 60", &directory.path().join("log"));
        assert!(server.signal(Signal::STOP));
        assert!(server.blocking_wait_for_exit(Duration::from_millis(20)).is_err());
        server.check_running().unwrap();
        server.blocking_kill().unwrap();
        assert_eq!(server.exit_status().unwrap().signal(), Some(Signal::KILL.as_raw()));
    }

    #[test]
    fn dropping_a_server_kills_its_process() {
        let directory = tempfile::tempdir().unwrap();
        let server = shell("exec sleep 60", &directory.path().join("log"));
        let process = PathBuf::from(format!("/proc/{}", server.id()));
        assert!(process.exists());
        drop(server);
        assert!(!process.exists());
    }
}
