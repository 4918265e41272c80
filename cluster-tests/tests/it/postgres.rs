//! Runs the system's PostgreSQL server for one test.

use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;
use tempfile::TempDir;

/// The password of the superuser `postgres`.
pub(super) const PASSWORD: &str = "of the owner";
/// The id of the system user `nobody`. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

pub(super) struct Postgres {
    pub(super) port: u16,
    server: Child,
    _folder: TempDir,
}

impl Postgres {
    /// Starts a server with a table `orders` and a role `readers` that may read it. Returns `None` if PostgreSQL is not
    /// installed.
    pub(super) fn start() -> Option<Postgres> {
        let initdb = find_program("initdb")?;
        let postgres = find_program("postgres")?;
        let folder = tempfile::tempdir().unwrap();
        let path_of = |name: &str| folder.path().join(name);
        std::fs::write(path_of("password"), PASSWORD).unwrap();
        for path in [folder.path().to_owned(), path_of("password")] {
            if is_root() {
                chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
            }
        }
        let mut init_command = as_nobody(&initdb);
        init_command.args([
            "-U",
            "postgres",
            "--auth=scram-sha-256",
            "--no-sync",
            "--no-instructions",
            "--locale=C",
            "-E",
            "UTF8",
        ]);
        let output = init_command
            .arg("-D")
            .arg(path_of("data"))
            .arg("--pwfile")
            .arg(path_of("password"))
            .current_dir(folder.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let port = cluster_tests::ports::free();
        let mut server_command = as_nobody(&postgres);
        server_command.arg("-D").arg(path_of("data")).arg("-k").arg(folder.path()).args([
            "-h",
            "127.0.0.1",
            "-c",
            "fsync=off",
            "-p",
        ]);
        let log = std::fs::File::create(path_of("log")).unwrap();
        let server = server_command.arg(port.to_string()).current_dir(folder.path()).stderr(log).spawn().unwrap();
        let database = Postgres { port, server, _folder: folder };
        let tables = "CREATE TABLE orders (id int); CREATE ROLE readers; GRANT SELECT ON orders TO readers";
        for _ in 0..600 {
            if database.query("postgres", PASSWORD, "SELECT 1").is_ok() {
                database.query("postgres", PASSWORD, tables).unwrap();
                return Some(database);
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("PostgreSQL did not start in time");
    }

    /// The command that logs in and runs `sql`.
    pub(super) fn client(&self, user: &str, password: &str, sql: &str) -> Command {
        let mut psql = Command::new("psql");
        psql.args(["-X", "-q", "-A", "-t", "-h", "127.0.0.1", "-d", "postgres", "-U", user, "-p", &self.port.to_string()]);
        psql.args(["-c", sql]).env("PGPASSWORD", password);
        psql
    }

    /// Logs in and runs `sql`. Returns the output, or the error message.
    pub(super) fn query(&self, user: &str, password: &str, sql: &str) -> Result<String, String> {
        let output = self.client(user, password, sql).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // SIGKILL would leave its child processes running.
        let _ = Command::new("kill").args(["-s", "QUIT", &self.server.id().to_string()]).status();
        let _ = self.server.wait();
    }
}

fn is_root() -> bool {
    std::fs::metadata("/proc/self").unwrap().uid() == 0
}

/// A command that runs as `nobody` if the test runs as root, and exits with the test process even if that is killed.
fn as_nobody(program: &Path) -> Command {
    let mut command = Command::new("setpriv");
    if is_root() {
        let nobody = NOBODY.to_string();
        command.args(["--reuid", &nobody, "--regid", &nobody, "--clear-groups"]);
    }
    command.args(["--pdeathsig", "QUIT"]).arg(program);
    command
}

/// Finds a PostgreSQL program. If it is missing, the test is skipped with a notice, or fails in CI.
fn find_program(program: &str) -> Option<PathBuf> {
    let path = std::env::var("PATH").unwrap_or_default();
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let folders = path.split(':').map(PathBuf::from).chain(versions.map(|version| version.path().join("bin")));
    let found = folders.map(|folder| folder.join(program)).find(|path| path.exists());
    if found.is_none() {
        assert!(std::env::var("CI").as_deref() != Ok("true"), "{program} is missing: install postgresql");
        println!("NOT CHECKED: {program} is missing; install postgresql");
    }
    found
}
