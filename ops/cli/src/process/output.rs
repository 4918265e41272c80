//! Passes a program's standard output and standard error through the masker.

use std::{
    fs::File,
    io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write},
    os::{
        fd::AsFd,
        unix::fs::{FileTypeExt, MetadataExt},
    },
    process::Command,
    sync::{Arc, OnceLock},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::data_pipe;
use crate::{
    masking::{Mask, Masker, Scope},
    output::to_stderr,
};

const STDOUT: &str = "standard output";
/// Standard output that is only searched for secrets, and passed on unchanged.
const ARCHIVED: &str = "archived output";
const CHUNK_BYTES: usize = 64 << 10;

/// A daemon that the program left behind keeps the pipes open. Its output is passed on for this long after the program's exit.
const LINGER: Duration = Duration::from_secs(1);
/// The most that a pipe holds (pipe(7)): after this much, all that the program itself wrote has been read.
const PIPE_BYTES_MAX: usize = 1 << 20;
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 500_000_000 };

/// The threads that copy a program's output.
pub(super) struct MaskedOutput {
    mask: Mask,
    /// Each returns the name of its stream if it found a secret.
    threads: Vec<JoinHandle<Option<&'static str>>>,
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
        if (stdout_meta.dev(), stdout_meta.ino()) == (stderr_meta.dev(), stderr_meta.ino()) {
            let both = output.pipe_to(stdout, "output")?;
            command.stdout(both.try_clone()?).stderr(both);
            return Ok(output);
        }
        if mask.scope == Scope::Logs && (stdout_meta.is_file() || stdout_meta.file_type().is_block_device()) {
            mask.out.note("standard output is a file, so it is not masked; add --mask if that file is a log");
        } else if mask.scope == Scope::Logs
            && let Some(archiver) = data_pipe::archiver()
        {
            mask.out.note(&format!("standard output goes to {archiver}, so it is not masked; add --mask if it is a log"));
            command.stdout(output.pipe_to(stdout, ARCHIVED)?);
        } else {
            command.stdout(output.pipe_to(stdout, STDOUT)?);
        }
        command.stderr(output.pipe_to(stderr, "standard error")?);
        Ok(output)
    }

    fn pipe_to(&mut self, to: File, name: &'static str) -> io::Result<PipeWriter> {
        let (from, writer) = io::pipe()?;
        let mask = self.mask.clone();
        let exited = Arc::clone(&self.exited);
        self.threads.push(thread::Builder::new().spawn(move || {
            let mut masker = Masker::default();
            // After an error the pipe is closed, so the program learns that its output goes nowhere.
            let _ = copy(from, &to, name != ARCHIVED, &mut masker, &mask, &exited);
            masker.has_replaced().then_some(name)
        })?);
        Ok(writer)
    }

    /// Passes on the rest, and then warns if the output was changed. An earlier warning could land inside one of the program's lines.
    /// Returns whether data was changed although the user did not ask for masking.
    pub(super) async fn drain(self) -> bool {
        self.exited.get_or_init(Instant::now);
        let MaskedOutput { mask, threads, .. } = self;
        let join = move || {
            let found = threads.into_iter().filter_map(|thread| thread.join().ok().flatten());
            let (archived, changed): (Vec<_>, Vec<_>) = found.partition(|name| *name == ARCHIVED);
            if !archived.is_empty() {
                mask.out
                    .warn("secret values were archived unmasked; add --mask if that output is a log, or --no-mask if it is data");
            }
            if mask.scope == Scope::Logs
                && changed.contains(&STDOUT)
                && let Some(consumer) = data_pipe::consumer()
            {
                to_stderr(&format!(
                    "error: masking replaced secret values in the data that {consumer} received. Add --no-mask, or --mask if that is intended"
                ));
                return true;
            }
            if !changed.is_empty() {
                let advice = if mask.scope == Scope::Logs { "; if that is data and not a log, add --no-mask" } else { "" };
                mask.out.warn(&format!("masking replaced secret values in the program's {}{advice}", changed.join(" and ")));
            }
            false
        };
        tokio::task::spawn_blocking(join).await.unwrap_or(false)
    }
}

fn copy(
    mut from: PipeReader,
    to: &File,
    is_masked: bool,
    masker: &mut Masker,
    mask: &Mask,
    exited: &OnceLock<Instant>,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut masked = Vec::new();
    let mut bytes_after_exit = 0;
    loop {
        // Output to an archiver is never cut off after `LINGER`: it is copied until the pipe closes.
        let is_late = is_masked && exited.get().is_some_and(|at| at.elapsed() >= LINGER);
        let is_ready = wait(&from, PollFlags::IN, if is_late { Timespec::default() } else { POLL_INTERVAL })?;
        if is_late && (!is_ready || bytes_after_exit >= PIPE_BYTES_MAX) {
            break;
        }
        if is_ready {
            let count = from.read(&mut chunk)?;
            if count == 0 {
                break;
            }
            bytes_after_exit += exited.get().map_or(0, |_| count);
            masker.push(&mask.patterns(), &chunk[..count], &mut masked);
            write_all(to, if is_masked { &masked } else { &chunk[..count] })?;
            masked.clear();
        }
    }
    masker.finish(&mask.patterns(), &mut masked);
    if is_masked { write_all(to, &masked) } else { Ok(()) }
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
