//! Differences between Linux and macOS. Uses `/proc` where it exists, and falls back to `ps` and `sh`.
//!
//! This file uses only the standard library, so that `rustc --target` can check it alone. Both ways run on Linux, where they are tested.

use std::{
    fs, io,
    os::unix::process::ExitStatusExt,
    path::Path,
    process::{Command, Stdio},
};

/// SIGHUP and SIGINT, which `nohup` and background jobs ignore. POSIX fixes their numbers.
const PROBED_SIGNALS: [i32; 2] = [1, 2];

/// One row of the process table.
#[derive(Debug)]
pub(crate) struct ProcessInfo {
    pub(crate) id: u32,
    pub(crate) parent: u32,
    /// Its process group is the foreground group of its terminal.
    pub(crate) is_foreground: bool,
    pub(crate) is_zombie: bool,
    /// The start time, which distinguishes it from a later process with the same id.
    pub(crate) started: String,
}

/// All processes, or only the one with this id if it exists.
pub(crate) fn processes(only: Option<u32>) -> io::Result<Vec<ProcessInfo>> {
    if Path::new("/proc/self/stat").exists() { from_proc(only) } else { from_ps(only) }
}

/// The numbers of the signals that this process ignores. Without `/proc`, only SIGHUP and SIGINT are checked.
pub(crate) fn ignored_signals() -> io::Result<Vec<i32>> {
    let status = fs::read_to_string("/proc/self/status").ok();
    let mask =
        status.and_then(|text| text.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok()));
    match mask {
        Some(mask) => Ok((1..=64).filter(|signal| mask & (1 << (signal - 1)) != 0).collect()),
        None => survived_signals(""),
    }
}

/// The page size by which Linux limits each environment variable. `None` elsewhere: macOS limits only their sum.
pub(crate) fn page_kib() -> Option<usize> {
    let mappings = fs::read_to_string("/proc/self/smaps").ok()?;
    mappings.lines().find_map(|line| line.strip_prefix("KernelPageSize:")?.split_whitespace().next()?.parse().ok())
}

/// The id of a `user` or `group`, from every source of accounts that the system has.
pub(crate) fn account_id(kind: &str, name: &str) -> io::Result<Option<u32>> {
    let (database, label) = if kind == "user" { ("passwd", "uid: ") } else { ("group", "gid: ") };
    if cfg!(target_os = "macos") {
        let entry = capture_stdout(Command::new("dscacheutil").args(["-q", kind, "-a", "name", name]))?;
        return Ok(entry.lines().find_map(|line| line.strip_prefix(label)?.parse().ok()));
    }
    let entry = capture_stdout(Command::new("getent").args([database, "--", name]))?;
    Ok(entry.split(':').nth(2).and_then(|id| id.parse().ok()))
}

fn from_proc(only: Option<u32>) -> io::Result<Vec<ProcessInfo>> {
    let ids: Vec<u32> = match only {
        Some(id) => vec![id],
        None => fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect(),
    };
    let row = |id: u32| {
        // In a PID namespace, /proc may number this process differently.
        let name = if only == Some(std::process::id()) { "self".to_owned() } else { id.to_string() };
        // It may have exited meanwhile.
        let bytes = fs::read(format!("/proc/{name}/stat")).ok()?;
        // proc_pid_stat(5). The name is in parentheses, and may contain any byte.
        let text = String::from_utf8_lossy(&bytes);
        let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
        let [state, parent, group, _, _, foreground, ..] = fields[..] else { return None };
        let started = (*fields.get(19)?).to_owned();
        Some(ProcessInfo {
            id,
            parent: parent.parse().ok()?,
            is_foreground: group == foreground,
            is_zombie: state == "Z",
            started,
        })
    };
    Ok(ids.into_iter().filter_map(row).collect())
}

fn from_ps(only: Option<u32>) -> io::Result<Vec<ProcessInfo>> {
    let mut ps = Command::new("/bin/ps");
    ps.env("LC_ALL", "C").arg("-A").args(["pid=", "ppid=", "stat=", "lstart="].into_iter().flat_map(|column| ["-o", column]));
    let row = |line: &str| {
        let mut fields = line.split_whitespace();
        let id = fields.next()?.parse().ok()?;
        let parent = fields.next()?.parse().ok()?;
        let state = fields.next()?;
        Some(ProcessInfo {
            id,
            parent,
            is_foreground: state.contains('+'),
            is_zombie: state.starts_with('Z'),
            started: fields.collect(),
        })
    };
    let mut rows: Vec<ProcessInfo> = capture_stdout(&mut ps)?.lines().filter_map(row).collect();
    if rows.is_empty() {
        return Err(io::Error::other("/bin/ps listed no process"));
    }
    rows.retain(|row| only.is_none_or(|id| id == row.id));
    Ok(rows)
}

/// Finds ignored signals without `/proc`: runs a shell that executes `setup` and then signals itself. A child inherits ignored
/// signals, so the shell survives exactly those.
fn survived_signals(setup: &str) -> io::Result<Vec<i32>> {
    let mut survived = Vec::new();
    for signal in PROBED_SIGNALS {
        let status = Command::new("/bin/sh").args(["-c", &format!("{setup} kill -{signal} $$")]).stdin(Stdio::null()).status()?;
        if status.success() {
            survived.push(signal);
        } else if status.signal() != Some(signal) && status.code() != Some(128 + signal) {
            return Err(io::Error::other(format!("/bin/sh ended with {status}")));
        }
    }
    Ok(survived)
}

fn capture_stdout(command: &mut Command) -> io::Result<String> {
    let output = command.output().map_err(|error| io::Error::other(format!("{}: {error}", command.get_program().display())))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn proc_and_ps_both_follow_a_child_until_it_exits() {
        for list in [from_proc, from_ps] {
            let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
            let found = list(None).unwrap().into_iter().find(|row| row.id == child.id()).unwrap();
            assert_eq!((found.parent, found.is_zombie, found.started.is_empty()), (std::process::id(), false, false));
            assert_eq!(list(Some(found.id)).unwrap()[0].is_foreground, from_proc(Some(found.id)).unwrap()[0].is_foreground);
            child.wait().unwrap();
            assert!(list(Some(found.id)).unwrap().is_empty());
        }
    }

    #[test]
    fn a_shell_survives_exactly_the_signals_that_are_ignored() {
        let ignored: Vec<i32> = ignored_signals().unwrap().into_iter().filter(|signal| PROBED_SIGNALS.contains(signal)).collect();
        assert_eq!(survived_signals("").unwrap(), ignored);
        assert_eq!(survived_signals("trap '' HUP INT;").unwrap(), PROBED_SIGNALS);
    }

    #[test]
    fn accounts_are_found_by_name() {
        assert_eq!(["user", "group"].map(|kind| account_id(kind, "root").unwrap()), [Some(0); 2]);
        assert_eq!(account_id("user", "no-such-user").unwrap(), None);
    }
}
