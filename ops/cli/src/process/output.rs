//! Passes a program's standard output and standard error through the masker.

use std::{
    fs::File,
    io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write},
    os::{fd::AsFd, unix::fs::MetadataExt},
    process::Command,
    sync::{Arc, OnceLock, PoisonError, RwLock},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::masking::{Masker, Patterns};

const CHUNK_BYTES: usize = 64 << 10;

/// A daemon that the program left behind keeps the pipes open. Its output is passed on for this long after the program's exit.
const LINGER: Duration = Duration::from_secs(1);
/// The most that a pipe holds (pipe(7)): after this much, all that the program itself wrote has been read.
const PIPE_BYTES_MAX: usize = 1 << 20;
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 500_000_000 };

/// Patterns that can be replaced while the program runs.
pub(crate) type SharedPatterns = Arc<RwLock<Patterns>>;

/// The threads that copy a program's output.
pub(super) struct MaskedOutput {
    threads: Vec<JoinHandle<()>>,
    exited: Arc<OnceLock<Instant>>,
}

impl MaskedOutput {
    pub(super) fn attach(command: &mut Command, patterns: &SharedPatterns) -> io::Result<MaskedOutput> {
        let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let stderr = File::from(io::stderr().as_fd().try_clone_to_owned()?);
        let identity = |file: &File| file.metadata().map(|found| (found.dev(), found.ino()));
        // Where both streams go to one place, one pipe keeps their order.
        let is_merged = identity(&stdout)? == identity(&stderr)?;
        let mut output = MaskedOutput { threads: Vec::new(), exited: Arc::default() };
        let first = output.pipe_to(stdout, patterns)?;
        let second = if is_merged { first.try_clone()? } else { output.pipe_to(stderr, patterns)? };
        command.stdout(first).stderr(second);
        Ok(output)
    }

    fn pipe_to(&mut self, to: File, patterns: &SharedPatterns) -> io::Result<PipeWriter> {
        let (from, writer) = io::pipe()?;
        let (patterns, exited) = (Arc::clone(patterns), Arc::clone(&self.exited));
        // After an error the pipe is closed, so the program learns that its output goes nowhere.
        self.threads.push(thread::Builder::new().spawn(move || drop(copy(from, &to, &patterns, &exited)))?);
        Ok(writer)
    }

    pub(super) async fn drain(self) {
        self.exited.get_or_init(Instant::now);
        let join = move || self.threads.into_iter().for_each(|thread| drop(thread.join()));
        let _ = tokio::task::spawn_blocking(join).await;
    }
}

fn copy(mut from: PipeReader, to: &File, patterns: &SharedPatterns, exited: &OnceLock<Instant>) -> io::Result<()> {
    let patterns = || patterns.read().unwrap_or_else(PoisonError::into_inner);
    let (mut masker, mut chunk, mut masked) = (Masker::default(), vec![0; CHUNK_BYTES], Vec::new());
    let mut bytes_after_exit = 0;
    loop {
        let is_late = exited.get().is_some_and(|at| at.elapsed() >= LINGER);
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
            masker.push(&patterns(), &chunk[..count], &mut masked);
            write_all(to, &masked)?;
            masked.clear();
        }
    }
    masker.finish(&patterns(), &mut masked);
    write_all(to, &masked)
}

/// Also writes to a descriptor that its other user has made non-blocking, as Node.js does.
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
