//! Runs the user's editor on a private temporary file, which is removed however this process ends.

use std::{
    env, fs,
    io::{self, IsTerminal, Write},
    os::unix::{
        fs::PermissionsExt,
        process::{CommandExt, ExitStatusExt},
    },
    path::PathBuf,
    process::{self, Command, ExitStatus, Stdio},
    time::Duration,
};

use tempfile::TempDir;
use zeroize::Zeroizing;

use crate::{
    exit::Failure,
    input,
    process::{Child, Intent, Signals, exit_like},
};

/// Time for the editor to restore the terminal before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// How much the text may grow: four times what one transaction can save, to allow for escapes and UTF-16.
const GROWTH_BYTES_MAX: u64 = 16 << 20;
/// Vim would keep text in its history, swap, undo and backup files, and obey a modeline in a value.
const VIM_OPTIONS: [&str; 7] =
    ["-n", "-i", "NONE", "--cmd", "autocmd BufReadPre * set nomodeline", "-c", "set noundofile nobackup nowritebackup"];

pub(super) struct Editor {
    /// A shell command, such as `code --wait`.
    command: String,
    signals: Signals,
}

impl Editor {
    /// Selects the editor and installs signal handlers. Afterwards, a signal terminates the process only within `edit` and
    /// `unless_signalled`.
    pub(super) fn new() -> Result<Editor, Failure> {
        let chosen = ["VISUAL", "EDITOR"].into_iter().filter_map(|name| env::var(name).ok()).find(|text| !text.trim().is_empty());
        let command = chosen.or_else(|| io::stdin().is_terminal().then(|| "vi".to_owned())).ok_or_else(|| {
            Failure::usage(
                "cannot start an editor",
                "there is no terminal",
                "set EDITOR, or use `holdfast put` or `holdfast import`",
            )
        })?;
        Ok(Editor { command, signals: Signals::listen_for_control()? })
    }

    /// Returns the text that the user saved.
    pub(super) async fn edit(&mut self, file_name: &str, text: &[u8]) -> Result<Zeroizing<Vec<u8>>, Failure> {
        let failed = |error: io::Error| Failure::io("cannot edit a temporary file", &error);
        let scratch = Scratch::create().map_err(failed)?;
        let path = scratch.folder.path().join(file_name);
        proto_file::create_new(&path).and_then(|mut file| file.write_all(text)).map_err(failed)?;
        let mut command = Command::new("/bin/sh");
        // Ctrl-C is the editor's to handle: neither its shell nor this process may exit.
        command.arg("-c").arg(format!("trap : INT QUIT; {} \"$@\"", self.command)).arg("sh");
        command.args(if self.is_vim() { &VIM_OPTIONS[..] } else { &[] }).arg(&path);
        let mut child = Child::spawn(command, None).map_err(failed)?;
        let status = loop {
            tokio::select! {
                biased;
                signal = self.signals.next() => if Intent::from_signal(signal) == Intent::MaybeStop {
                    child.forward(signal);
                } else {
                    let _ = child.stop(STOP_TIMEOUT).await;
                    drop(scratch);
                    exit_like(ExitStatus::from_raw(signal.as_raw()));
                },
                status = child.wait() => break status.map_err(failed)?,
            }
        };
        if !status.success() {
            let why = format!("the editor `{}` failed ({status})", self.command);
            return Err(Failure::usage("nothing was changed", why, "to use another editor, set VISUAL or EDITOR"));
        }
        input::read_file(&path, text.len() as u64 + GROWTH_BYTES_MAX)
    }

    pub(super) async fn unless_signalled<T>(&mut self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            done = work => done,
            signal = self.signals.next() => exit_like(ExitStatus::from_raw(signal.as_raw())),
        }
    }

    /// Whether the editor is Vim. Resolves symlinks, because `vi` and `editor` often point to it.
    fn is_vim(&self) -> bool {
        let program = self.command.split_whitespace().next().unwrap_or_default();
        let folders = env::var_os("PATH").unwrap_or_default();
        let target = env::split_paths(&folders).find_map(|folder| folder.join(program).canonicalize().ok());
        let mut names = target.into_iter().chain([PathBuf::from(program)]);
        names.any(|path| path.file_stem().is_some_and(|name| ["vim", "nvim", "gvim", "mvim"].iter().any(|vim| name == *vim)))
    }
}

/// A private temporary folder, on a memory-backed file system if there is one. It also holds the editor's swap and backup files.
struct Scratch {
    folder: TempDir,
    /// Removes the folder when its standard input closes, which also happens when this process is killed.
    cleaner: process::Child,
}

impl Scratch {
    fn create() -> io::Result<Scratch> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("holdfast-edit-").permissions(fs::Permissions::from_mode(0o700));
        let in_memory = env::var_os("XDG_RUNTIME_DIR").into_iter().chain(["/dev/shm".into()]).map(PathBuf::from);
        let folder = in_memory.filter(|parent| parent.is_absolute()).find_map(|parent| builder.tempdir_in(parent).ok());
        let folder = folder.map_or_else(|| builder.tempdir(), Ok)?;
        let mut cleaner = Command::new("/bin/sh");
        cleaner.args(["-c", "trap '' HUP INT TERM; read -r _; command -p rm -rf -- \"$1\"", "sh"]).arg(folder.path());
        let cleaner = cleaner.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        Ok(Scratch { folder, cleaner })
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // `wait` closes the cleaner's input. If the cleaner is gone, `TempDir` removes the folder.
        let _ = self.cleaner.wait();
    }
}
