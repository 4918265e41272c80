//! Runs servers for tests. Each has its own temporary folder, which is deleted when the server is dropped.

use std::io::Write as _;
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use crate::test_ca::TEST_CA;

/// Some servers refuse to run as root. In the tests they run as nobody.
const NOBODY: u32 = 65534;
/// Runs a server until stdin closes, which also happens when the test is killed. Then it deletes the folder, unless it read `keep`.
const SUPERVISOR: &str = r#"
folder=$1; signal=$2; shift 2
"$@" >> "$folder/log" 2>&1 & server=$!
echo "$server"
read -r word
kill -s "$signal" "$server" 2> /dev/null; kill -s CONT "$server" 2> /dev/null
wait "$server" 2> /dev/null
[ "$word" = keep ] || rm -rf "$folder"
"#;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// Ports for test servers. The system gives higher ones to outgoing connections: such a connection could take the port of a server that has
/// not started yet.
const PORTS: std::ops::Range<u32> = 8_200..12_000;

/// A running server.
pub(crate) struct Server {
    pub(crate) folder: PathBuf,
    pub(crate) port: u16,
    command: Vec<String>,
    signal: &'static str,
    supervisor: Child,
    pid: String,
}

/// Creates a folder for a new server, containing only certificates.
pub(crate) fn folder() -> PathBuf {
    let folder = tempfile::Builder::new().prefix("holdfast-adapters-").tempdir().unwrap().keep();
    TEST_CA.write(&folder);
    chown_to_server_user(&folder);
    folder
}

/// Creates `data` in the folder. An installer takes seconds, so only the first test calls `install`, and the others copy its result.
///
/// Each test may have its own process, so the copy is kept in the target directory, until the installer or the tests change.
pub(crate) fn install_cached(installer: &Path, folder: &Path, install: impl FnOnce()) {
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join(installer.file_name().unwrap());
    std::fs::create_dir_all(&cache).unwrap();
    let lock = std::fs::File::create(cache.join("lock")).unwrap();
    lock.lock().unwrap();
    let programs = [installer.to_owned(), std::env::current_exe().unwrap()];
    let key = format!("{:?}", (is_root(), programs.map(|program| program.metadata().unwrap().mtime())));
    let copy = |from: &Path, to: &Path| run(Command::new("cp").arg("-a").arg(from.join("data")).arg(to));
    if std::fs::read_to_string(cache.join("key")).is_ok_and(|cached| cached == key) {
        copy(&cache, folder);
    } else {
        run(Command::new("rm").args(["-rf", "key", "data"]).current_dir(&cache));
        install();
        copy(folder, &cache);
        std::fs::write(cache.join("key"), key).unwrap();
    }
}

/// Makes the user that the servers run as the owner of a folder and its files.
pub(crate) fn chown_to_server_user(folder: &Path) {
    if is_root() {
        let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
        files.chain([folder.to_owned()]).for_each(|path| chown(path, Some(NOBODY), Some(NOBODY)).unwrap());
    }
}

fn is_root() -> bool {
    std::fs::metadata("/proc/self").unwrap().uid() == 0
}

/// A command line that runs `program` as the servers' user.
pub(crate) fn as_nobody(program: &Path) -> Vec<String> {
    let nobody = NOBODY.to_string();
    let drop = ["setpriv", "--reuid", &nobody, "--regid", &nobody, "--clear-groups"].map(str::to_owned);
    let drop = if is_root() { drop.to_vec() } else { Vec::new() };
    drop.into_iter().chain([program.to_str().unwrap().to_owned()]).collect()
}

/// A free port. Each call in this process returns another one.
pub(crate) fn free_port() -> u16 {
    static PORTS_TRIED: AtomicU32 = AtomicU32::new(0);
    // Each process begins at another port, so that two at once rarely choose the same.
    let first = std::process::id().wrapping_mul(101);
    loop {
        let next = first.wrapping_add(PORTS_TRIED.fetch_add(1, Ordering::Relaxed));
        let port = u16::try_from(PORTS.start + next % (PORTS.end - PORTS.start)).unwrap();
        // The UDP port of the same number keeps other tests away while the server is down.
        if let Ok(claim) = std::net::UdpSocket::bind(("127.0.0.1", port))
            && TcpListener::bind(("127.0.0.1", port)).is_ok()
        {
            std::mem::forget(claim);
            return port;
        }
    }
}

impl Server {
    /// Starts `command`. It is later stopped with `signal`.
    pub(crate) fn start(folder: PathBuf, port: u16, command: Vec<String>, signal: &'static str) -> Server {
        let (supervisor, pid) = supervise(&folder, &command, signal);
        Server { folder, port, command, signal, supervisor, pid }
    }

    /// Kills the server without a clean shutdown, and keeps its folder.
    pub(crate) fn kill(&mut self) {
        let _ = self.supervisor.stdin.take().unwrap().write_all(b"keep\n");
    }

    pub(crate) fn restart(&mut self) {
        self.supervisor.wait().unwrap();
        (self.supervisor, self.pid) = supervise(&self.folder, &self.command, self.signal);
    }

    /// Suspends the server. Connections are still accepted, but get no response.
    pub(crate) fn freeze(&self) {
        run(Command::new("kill").args(["-s", "STOP", &self.pid]));
    }

    pub(crate) fn log(&self) -> String {
        let logs = std::fs::read_dir(&self.folder).unwrap().map(|file| file.unwrap().path());
        let logs = logs.filter(|path| path.to_str().unwrap().ends_with("log"));
        logs.map(|path| String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned()).collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.supervisor.stdin.take());
        let _ = self.supervisor.wait();
    }
}

fn supervise(folder: &Path, command: &[String], signal: &str) -> (Child, String) {
    let mut supervisor = Command::new("sh");
    supervisor.args(["-c", SUPERVISOR, "supervisor"]).arg(folder).arg(signal).args(command);
    let mut supervisor = supervisor.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let pid = first_line(supervisor.stdout.take().unwrap());
    (supervisor, pid)
}

/// The first line of a program's output.
pub(crate) fn first_line(output: std::process::ChildStdout) -> String {
    let mut line = String::new();
    std::io::BufRead::read_line(&mut std::io::BufReader::new(output), &mut line).unwrap();
    line.trim().to_owned()
}

/// Polls a condition in another process until it is true.
pub(crate) fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(started.elapsed() < WAIT_TIMEOUT, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Runs a program that has to succeed.
pub(crate) fn run(command: &mut Command) -> String {
    let result = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&result.stderr).into_owned();
    assert!(result.status.success(), "{command:?}: {stderr}{}", String::from_utf8_lossy(&result.stdout));
    String::from_utf8_lossy(&result.stdout).into_owned()
}

/// Finds an installed program. If it is missing, the test is skipped with a message, or fails in CI.
pub(crate) fn installed(program: &str, package: &str) -> Option<PathBuf> {
    let path = std::env::var("PATH").unwrap_or_default();
    let folders = path.split(':').chain(["/usr/sbin", "/usr/local/sbin"]).map(PathBuf::from);
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut postgres: Vec<PathBuf> = versions.map(|version| version.path().join("bin")).collect();
    postgres.sort();
    let found = folders.chain(postgres).map(|folder| folder.join(program)).find(|path| path.exists());
    if found.is_none() {
        assert!(std::env::var("CI").as_deref() != Ok("true"), "{program} is not here: install {package}");
        eprintln!("NOT CHECKED: {program} is not here; install {package}");
    }
    found
}

/// Kills the server after it has received a call and before it responds, then restarts it.
pub(crate) async fn crash_during_call(server: &mut Server, target: &dyn node_adapters::RotationTarget) {
    use crate::cases::login;
    server.freeze();
    let lost = login("app", "set as the server died");
    let call = target.set_password(&lost, None);
    let (result, ()) = tokio::join!(call, async {
        // The short sleep lets the call be sent first.
        tokio::time::sleep(Duration::from_millis(50)).await;
        server.kill();
    });
    assert!(matches!(result, Err(node_adapters::TargetError::Unavailable(_))), "{result:?}");
    assert!(matches!(target.test(&lost).await, Err(node_adapters::TargetError::Unavailable(_))));
    server.restart();
}
