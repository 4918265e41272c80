//! Tells a job's log from a file or a pipeline that receives data. Both are masked, but changed data fails the command.

use std::{
    fs::{self, Metadata},
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::Path,
};

use crate::platform;

/// What standard output is, if standard error goes elsewhere.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Destination {
    /// A terminal, a socket, or whatever collects both output streams of the job.
    Log,
    File,
    /// Another command reads it, as after `|` or in `$(…)`.
    Pipeline,
}

impl Destination {
    pub(super) fn of(stdout: &Metadata, stderr: &Metadata) -> Destination {
        let kind = stdout.file_type();
        if kind.is_file() || kind.is_block_device() {
            if is_job_log(stdout) { Destination::Log } else { Destination::File }
        } else if !kind.is_fifo() {
            Destination::Log
        } else {
            // Without /proc, the only sign of a runner is that it reads standard error from a pipe too.
            let is_log = if Path::new("/proc/self/fd").exists() { is_job_log(stdout) } else { stderr.file_type().is_fifo() };
            if is_log { Destination::Log } else { Destination::Pipeline }
        }
    }
}

pub(super) fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
    one.dev() == other.dev() && one.ino() == other.ino()
}

/// Follows `stdout` up the process tree to the process that has set it up. A runner sends both output streams of its job to one place,
/// or reads both itself. A shell that redirects or captures one command takes only standard output.
fn is_job_log(stdout: &Metadata) -> bool {
    let is_pipe = stdout.file_type().is_fifo();
    let mut id = std::process::id();
    let mut stderr = None;
    loop {
        // A pipe that comes from another user's process, or from outside the container, is the platform's.
        let Some(own_stdout) = descriptor(id, 1) else { return is_pipe };
        if !is_same_file(&own_stdout, stdout) {
            return is_pipe && reads(id, stdout) && stderr.is_some_and(|stderr| reads(id, &stderr));
        }
        stderr = descriptor(id, 2);
        if stderr.as_ref().is_some_and(|stderr| is_same_file(stderr, stdout)) {
            return true;
        }
        let Some(process) = platform::processes(Some(id)).ok().and_then(|mut found| found.pop()) else { return is_pipe };
        id = process.parent;
    }
}

fn descriptor(id: u32, number: u8) -> Option<Metadata> {
    // In a PID namespace, /proc may number this process differently.
    let name = if id == std::process::id() { "self".to_owned() } else { id.to_string() };
    fs::metadata(format!("/proc/{name}/fd/{number}")).ok()
}

/// Whether the process has `pipe` open for reading, which the mode of the descriptor's link shows: see proc_pid_fd(5).
fn reads(id: u32, pipe: &Metadata) -> bool {
    let mut links = fs::read_dir(format!("/proc/{id}/fd")).into_iter().flatten().flatten();
    pipe.file_type().is_fifo()
        && links.any(|link| {
            link.metadata().is_ok_and(|found| found.mode() & 0o400 != 0)
                && fs::metadata(link.path()).is_ok_and(|found| is_same_file(&found, pipe))
        })
}
