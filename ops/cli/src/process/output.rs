//! Passes a program's standard output and standard error through the masker.

use std::{
    fs::File,
    io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write},
    os::fd::AsFd,
    process::Command,
    sync::{Arc, OnceLock},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::destination::{Destination, is_same_file};
use crate::{
    masking::{Mask, Masker, Scope},
    output::to_stderr,
};

const CHUNK_BYTES: usize = 64 << 10;

/// A daemon that the program left behind keeps the pipes open. Its output is passed on for this long after the program's exit.
const LINGER: Duration = Duration::from_secs(1);
/// The most that a pipe holds (pipe(7)): after this much, all that the program itself wrote has been read.
const PIPE_BYTES_MAX: usize = 1 << 20;
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 500_000_000 };

/// The threads that copy a program's output.
pub(super) struct MaskedOutput {
    mask: Mask,
    threads: Vec<JoinHandle<Outcome>>,
    exited: Arc<OnceLock<Instant>>,
}

impl MaskedOutput {
    pub(super) fn attach(command: &mut Command, mask: &Mask) -> io::Result<MaskedOutput> {
        let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let stderr = File::from(io::stderr().as_fd().try_clone_to_owned()?);
        let stdout_meta = stdout.metadata()?;
        let stderr_meta = stderr.metadata()?;
        let mut output = MaskedOutput { mask: mask.clone(), threads: Vec::new(), exited: Arc::default() };
        // If both streams have the same destination, a single pipe preserves their order. The output is then treated as a log
        // even if it is a file, which is how Jenkins collects a step's output.
        if is_same_file(&stdout_meta, &stderr_meta) {
            let both = output.pipe_to(stdout, "output", Destination::Log)?;
            command.stdout(both.try_clone()?).stderr(both);
            return Ok(output);
        }
        let destination = if mask.scope == Scope::Logs { Destination::of(&stdout_meta, &stderr_meta) } else { Destination::Log };
        command.stdout(output.pipe_to(stdout, "standard output", destination)?);
        command.stderr(output.pipe_to(stderr, "standard error", Destination::Log)?);
        Ok(output)
    }

    fn pipe_to(&mut self, to: File, name: &'static str, destination: Destination) -> io::Result<PipeWriter> {
        let (from, writer) = io::pipe()?;
        let mask = self.mask.clone();
        // The next command of a pipeline would also wait for the last writer, so its input is never cut off.
        let exited = if destination == Destination::Pipeline { Arc::default() } else { Arc::clone(&self.exited) };
        self.threads.push(thread::Builder::new().spawn(move || {
            let mut masker = Masker::default();
            // After an error the pipe is closed, so the program learns that its output goes nowhere.
            let end = copy(from, &to, &mut masker, &mask, &exited);
            Outcome { name, destination, is_changed: masker.has_replaced(), end }
        })?);
        Ok(writer)
    }

    /// Passes on the rest, and then reports what was changed. An earlier message could land inside one of the program's lines.
    /// Returns whether data was changed or lost.
    pub(super) async fn drain(self) -> bool {
        self.exited.get_or_init(Instant::now);
        let MaskedOutput { mask, threads, .. } = self;
        let join = move || {
            let outcomes: Vec<Outcome> = threads.into_iter().filter_map(|thread| thread.join().ok()).collect();
            if let Some(damage) = outcomes.iter().find_map(Outcome::damage) {
                to_stderr(&format!("error: {damage}"));
                return true;
            }
            let changed: Vec<_> = outcomes.iter().filter(|outcome| outcome.is_changed).map(|outcome| outcome.name).collect();
            if !changed.is_empty() {
                let advice = if mask.scope == Scope::Logs { "; if that is data and not a log, add --no-mask" } else { "" };
                mask.out.warn(&format!("masking replaced secret values in the program's {}{advice}", changed.join(" and ")));
            }
            false
        };
        tokio::task::spawn_blocking(join).await.unwrap_or(true)
    }
}

/// What happened to one stream.
struct Outcome {
    name: &'static str,
    destination: Destination,
    is_changed: bool,
    end: io::Result<End>,
}

enum End {
    Closed,
    /// A process that the program left behind could still have written to it.
    CutOff,
}

impl Outcome {
    /// Says why the receiver cannot rely on what it got.
    fn damage(&self) -> Option<String> {
        let name = self.name;
        // A reader that has left wants no more, as with `| head`.
        if let Err(error) = &self.end
            && error.kind() != ErrorKind::BrokenPipe
        {
            return Some(format!("cannot write the program's {name}: {error}"));
        }
        let receiver = match self.destination {
            Destination::Log => return None,
            Destination::File => "a file",
            Destination::Pipeline => "another command",
        };
        let what = match self.end {
            _ if self.is_changed => format!("masking replaced secret values in the {name} that went to {receiver}"),
            Ok(End::CutOff) => format!("the program left a process running, whose {name} no longer goes to {receiver}"),
            _ => return None,
        };
        Some(format!("{what}. Add --no-mask if that output is data, or --mask if it is a log"))
    }
}

fn copy(mut from: PipeReader, to: &File, masker: &mut Masker, mask: &Mask, exited: &OnceLock<Instant>) -> io::Result<End> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut masked = Vec::new();
    let mut bytes_after_exit = 0;
    let end = loop {
        let is_late = exited.get().is_some_and(|at| at.elapsed() >= LINGER);
        let is_ready = wait(&from, PollFlags::IN, if is_late { Timespec::default() } else { POLL_INTERVAL })?;
        if is_late && (!is_ready || bytes_after_exit > PIPE_BYTES_MAX) {
            break End::CutOff;
        }
        if is_ready {
            let count = from.read(&mut chunk)?;
            if count == 0 {
                break End::Closed;
            }
            bytes_after_exit += exited.get().map_or(0, |_| count);
            masker.push(&mask.patterns(), &chunk[..count], &mut masked);
            write_all(to, &masked)?;
            masked.clear();
        }
    };
    masker.finish(&mask.patterns(), &mut masked);
    write_all(to, &masked).map(|()| end)
}

/// Like `Write::write_all`, but also works on a descriptor that another process has made non-blocking, as Node.js does.
fn write_all(mut to: &File, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match to.write(bytes) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(count) => bytes = &bytes[count..],
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                wait(to, PollFlags::OUT, POLL_INTERVAL)?;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Whether the descriptor became ready in time.
fn wait(file: &impl AsFd, flags: PollFlags, timeout: Timespec) -> io::Result<bool> {
    Ok(rustix::io::retry_on_intr(|| poll(&mut [PollFd::new(file, flags)], Some(&timeout)))? > 0)
}
