//! Manages the package's directories and service on this machine.
//!
//! `/etc/holdfast/installing` exists while an installation is unfinished, and records its source. `holdfast.toml` is written
//! last, because the service cannot start without it. Until then the data may be copied again, but never afterwards.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use super::{
    absolute, backups, io_error, is_empty, node_directory::NodeDirectory, remove_directory, restored_node::RESTORE_MARKER,
};
use crate::{
    documents::dotenv,
    exit::{Exit, Failure},
    input,
    node_files::{SEAL, SETTINGS},
    secret_file::write_private,
};

/// Relative to the root of the installation.
pub(super) const DATA: &str = "var/lib/holdfast";
pub(super) const DEFAULT_BACKUPS: &str = "var/backups/holdfast";
const PROGRESS_DIR: &str = "installing";
/// Any of these in the settings directory shows that a node is or was installed.
const NODE_FILES: [&str; 4] = [SETTINGS, SEAL, "seal.key", "tls/peer.key"];
const DROP_IN: &str = "/etc/systemd/system/holdfast.service.d/backup.conf";

pub(super) struct Machine {
    /// `/`, or the directory of `--root`.
    pub(super) root: PathBuf,
    pub(super) settings: PathBuf,
    pub(super) data: PathBuf,
    pub(super) default_backups: PathBuf,
    /// The user and the group of the service, which own the settings directory.
    pub(super) owner: (u32, u32),
    start_command: Option<String>,
    _lock: File,
}

impl Machine {
    pub(super) fn lock(root: Option<&Path>, start_command: Option<String>) -> Result<Machine, Failure> {
        let top = absolute(root.unwrap_or(Path::new("/")))?;
        let settings = top.join("etc/holdfast");
        if root.is_some() {
            DirBuilder::new().recursive(true).mode(0o700).create(&settings).map_err(io_error("create", &settings))?;
        }
        let lock = File::open(&settings).map_err(io_error("open", &settings));
        let lock = lock.map_err(|failure| failure.hint("install the package first, and run this command as root"))?;
        if lock.try_lock().is_err() {
            return Err(Failure::new(Exit::Conflict, "nothing was installed", "another `holdfast install` is running"));
        }
        if start_command.is_none() && !Path::new("/run/systemd/system").exists() {
            return Err(Failure::usage("nothing was installed", "systemd is not running", "give --start-command"));
        }
        let owner = lock.metadata().map(|found| (found.uid(), found.gid())).map_err(io_error("read", &settings))?;
        let data = top.join(DATA);
        let default_backups = top.join(DEFAULT_BACKUPS);
        Ok(Machine { root: top, settings, data, default_backups, owner, start_command, _lock: lock })
    }

    /// Returns whether an unfinished installation from `source` can be resumed. Otherwise fails if the machine has any node files
    /// or data.
    pub(super) fn check_resume(&self, source: &str) -> Result<bool, Failure> {
        let unfinished = fs::read_to_string(self.progress_path("source")).ok();
        if unfinished.as_deref() == Some(source) {
            return Ok(true);
        }
        let files = NODE_FILES.map(|name| self.settings.join(name));
        let why = match files.iter().find(|path| path.symlink_metadata().is_ok()) {
            Some(path) => format!("{} exists", path.display()),
            None if is_empty(&self.data)? => return Ok(false),
            None => format!("{} is not empty", self.data.display()),
        };
        let resume =
            unfinished.map(|source| format!("finish the installation that began with {source}; or, ")).unwrap_or_default();
        let settings = self.settings.display();
        let data = self.data.display();
        let hint = format!("{resume}to replace that node, stop it and move the contents of {settings} and {data} aside");
        Err(Failure::new(Exit::Conflict, "this machine has a node already, and nothing was changed", why).hint(hint))
    }

    pub(super) fn is_unfinished(&self, source: &str) -> bool {
        fs::read_to_string(self.progress_path("source")).is_ok_and(|unfinished| unfinished == source)
    }

    /// Returns the service's environment variables, such as credentials, that this process lacks. As in systemd, the last
    /// assignment wins.
    pub(super) fn service_env(&self) -> Result<Vec<(String, String)>, Failure> {
        let path = self.settings.with_file_name("default/holdfast");
        let text = if path.exists() { input::read_text_file(&path)? } else { Default::default() };
        let by_line = || text.lines().filter_map(|line| dotenv::parse(line).ok()).flat_map(|parsed| parsed.0).collect();
        let entries = dotenv::parse(&text).map_or_else(|_| by_line(), |parsed| parsed.0).into_iter();
        Ok(entries.filter(|entry| std::env::var_os(&entry.name).is_none()).map(|entry| (entry.name, entry.value)).collect())
    }

    /// Deletes a test copy, or a node that has never started. The restore marker, which distinguishes them from a real node, is
    /// deleted last.
    pub(super) fn remove_node(&self) -> Result<(), Failure> {
        let data = self.data.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        let data = data.filter(|path| !path.ends_with("lost+found") && !path.ends_with(RESTORE_MARKER));
        for path in
            NODE_FILES.map(|name| self.settings.join(name)).into_iter().chain(data).chain([self.data.join(RESTORE_MARKER)])
        {
            if path.is_file() { fs::remove_file(&path).map_err(io_error("remove", &path)) } else { remove_directory(&path) }?;
        }
        Ok(())
    }

    pub(super) fn begin(&self, source: &str) -> Result<(), Failure> {
        self.finish()?;
        write_private(&self.progress_path("source"), source.as_bytes())
    }

    /// Returns the path of a file that is kept until the installation has finished.
    pub(super) fn progress_path(&self, name: &str) -> PathBuf {
        self.settings.join(PROGRESS_DIR).join(name)
    }

    pub(super) fn finish(&self) -> Result<(), Failure> {
        remove_directory(&self.settings.join(PROGRESS_DIR))
    }

    pub(super) fn has_node(&self) -> bool {
        self.settings.join(SETTINGS).exists()
    }

    /// Puts the node's files in place, unless an earlier run has, and starts it.
    pub(super) fn install(&self, node: &NodeDirectory) -> Result<(), Failure> {
        let is_new = !self.has_node();
        if is_new {
            node.check()?;
        }
        backups::prepare(self, node)?;
        if is_new {
            // A restore writes its root token beside the settings by default.
            self.copy(&node.path, &self.settings, &["data", SETTINGS, "root-token"])
                .map_err(io_error("write to", &self.settings))?;
            self.copy(&node.data(), &self.data, &[]).map_err(io_error("write to", &self.data))?;
            self.write_settings(node)?;
        }
        // A node that has lost its data must never start again from this copy.
        remove_directory(&node.data())?;
        self.start(node)
    }

    /// Replaces the settings and the certificates of an unfinished installation.
    pub(super) fn reconfigure(&self, node: &NodeDirectory) -> Result<(), Failure> {
        let tls = self.settings.join("tls");
        self.copy(&node.path.join("tls"), &tls, &[]).map_err(io_error("write to", &tls))?;
        self.write_settings(node)
    }

    fn write_settings(&self, node: &NodeDirectory) -> Result<(), Failure> {
        let path = self.settings.join(SETTINGS);
        let written = self.write(&path, node.settings_with_data(&self.data).as_bytes());
        written.and_then(|()| File::open(&self.settings)?.sync_all()).map_err(io_error("write", &path))
    }

    fn copy(&self, from: &Path, to: &Path, except: &[&str]) -> io::Result<()> {
        fs::create_dir_all(to)?;
        let directory = File::open(to)?;
        directory.set_permissions(fs::Permissions::from_mode(0o700))?;
        fchown(&directory, Some(self.owner.0), Some(self.owner.1))?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            if except.iter().any(|skipped| name == *skipped) {
                continue;
            }
            let from = from.join(&name);
            let to = to.join(&name);
            if from.is_dir() {
                self.copy(&from, &to, &[])?;
            } else {
                self.write(&to, File::open(from)?)?;
            }
        }
        directory.sync_all()
    }

    /// Atomically writes a private file owned by the service user. Removes a temporary file left by an interrupted run.
    fn write(&self, path: &Path, mut contents: impl io::Read) -> io::Result<()> {
        let partial = path.with_file_name(".installing");
        let _ = fs::remove_file(&partial);
        let mut file = File::create_new(&partial)?;
        file.set_permissions(fs::Permissions::from_mode(0o600))?;
        fchown(&file, Some(self.owner.0), Some(self.owner.1))?;
        io::copy(&mut contents, &mut file)?;
        file.sync_all()?;
        fs::rename(partial, path)
    }

    /// Starts or restarts the service, so that a second run picks up corrected settings and credentials.
    fn start(&self, node: &NodeDirectory) -> Result<(), Failure> {
        if let Some(script) = &self.start_command {
            return run_script(script, "see the node's log");
        }
        if let Some(directory) = node.backup_directory.as_ref().filter(|directory| !directory.starts_with(&self.default_backups))
        {
            allow_writes(directory).map_err(io_error("write", Path::new(DROP_IN)))?;
        }
        let script = "systemctl daemon-reload && systemctl enable --quiet holdfast && systemctl restart holdfast";
        run_script(script, "see `journalctl -u holdfast`")
    }
}

/// Writes a systemd drop-in that lets the service write to `directory`, which its sandbox would make read-only.
fn allow_writes(directory: &Path) -> io::Result<()> {
    Path::new(DROP_IN).parent().map_or(Ok(()), fs::create_dir_all)?;
    let escaped = directory.display().to_string().replace('%', "%%").replace('\\', "\\\\").replace('"', "\\\"");
    writeln!(File::create(DROP_IN)?, "[Service]\nReadWritePaths=\"-{escaped}\"")
}

fn run_script(script: &str, hint: &str) -> Result<(), Failure> {
    let status = Command::new("sh").args(["-c", script]).stdin(Stdio::null()).stdout(io::stderr()).status();
    if status.map_err(io_error("run", Path::new("sh")))?.success() {
        return Ok(());
    }
    let failure = Failure::new(Exit::Unavailable, "the node is installed, but did not start", format!("`{script}` failed"));
    Err(failure.hint(format!("{hint}, fix the cause, and run this command again")))
}
