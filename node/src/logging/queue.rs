//! Non-blocking output: lines are queued, and a dedicated thread writes them.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, TrySendError, sync_channel};
use std::time::Duration;

/// Further lines are counted and dropped.
const QUEUE_MAX: usize = 4096;
/// How often a flush retries while the queue is full.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A bounded queue of output lines. Adding a line never blocks.
#[derive(Clone)]
pub struct LineQueue {
    queue: SyncSender<Job>,
    lost: Arc<AtomicU64>,
}

enum Job {
    Line(Vec<u8>),
    /// Acknowledged once all earlier lines were written or have failed.
    Flush(SyncSender<()>),
}

impl LineQueue {
    /// Creates a queue that writes to standard output.
    #[must_use]
    pub fn stdout() -> LineQueue {
        LineQueue::from_fd(io::stdout().as_fd(), |_| ())
    }

    /// Creates a queue that writes to standard error. The number of dropped lines is logged once the queue is empty.
    #[must_use]
    pub(super) fn stderr() -> LineQueue {
        let report = |lost| tracing::warn!(lost, "log lines were dropped here because the log's reader did not keep up");
        LineQueue::from_fd(io::stderr().as_fd(), report)
    }

    /// Uses a duplicate descriptor: a blocked write would otherwise hold the standard library's lock.
    fn from_fd(file: impl AsFd, report_lost: impl Fn(u64) + Send + 'static) -> LineQueue {
        match file.as_fd().try_clone_to_owned() {
            Ok(fd) => LineQueue::spawn(File::from(fd), report_lost),
            Err(_) => LineQueue::spawn(io::sink(), report_lost),
        }
    }

    fn spawn(writer: impl Write + Send + 'static, report_lost: impl Fn(u64) + Send + 'static) -> LineQueue {
        let (queue, jobs) = sync_channel(QUEUE_MAX);
        let lost = Arc::<AtomicU64>::default();
        let counter = lost.clone();
        // Without the thread every line is counted as lost, and the process goes on.
        let _ =
            std::thread::Builder::new().name("log".to_owned()).spawn(move || write_loop(writer, &jobs, &counter, report_lost));
        LineQueue { queue, lost }
    }

    /// Queues `text` and a line break.
    pub fn print_line(&self, text: &str) {
        self.push(format!("{text}\n").into_bytes());
    }

    pub(super) fn push(&self, line: Vec<u8>) {
        if self.queue.try_send(Job::Line(line)).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until all queued lines are written: at most about `timeout` for space in the queue, and as long again for the
    /// writes.
    pub fn flush(&self, timeout: Duration) {
        let (ack, done) = sync_channel(1);
        let mut job = Job::Flush(ack);
        for _ in 0..timeout.as_millis() / POLL_INTERVAL.as_millis() {
            match self.queue.try_send(job) {
                Err(TrySendError::Full(unsent)) => job = unsent,
                // The job was queued, or the writer thread is gone.
                _ => {
                    let _ = done.recv_timeout(timeout);
                    return;
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Writes lines until all senders are dropped. Write errors are ignored, because logging must not stop the node.
fn write_loop(mut writer: impl Write, jobs: &Receiver<Job>, lost: &AtomicU64, report_lost: impl Fn(u64)) {
    loop {
        let job = match jobs.try_recv() {
            Err(TryRecvError::Empty) => {
                // The queue is empty, so the warning fits too.
                match lost.swap(0, Ordering::Relaxed) {
                    0 => {}
                    lost => report_lost(lost),
                }
                jobs.recv().ok()
            }
            job => job.ok(),
        };
        match job {
            Some(Job::Line(line)) => drop(writer.write_all(&line)),
            Some(Job::Flush(ack)) => drop(ack.send(())),
            None => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::sync::mpsc::channel;

    #[test]
    fn a_pipe_that_nobody_reads_holds_nobody_up_and_what_was_left_out_is_counted() {
        let (mut reader, writer) = io::pipe().unwrap();
        let (lost_sender, lost_receiver) = channel();
        let outlet = LineQueue::spawn(writer, move |lost| lost_sender.send(lost).unwrap());
        // Far more than a pipe and the queue hold.
        let line = "x".repeat(99);
        let count = 20 * QUEUE_MAX;
        (0..count).for_each(|_| outlet.print_line(&line));
        outlet.flush(Duration::from_millis(20));
        let reading = std::thread::spawn(move || {
            let mut read = Vec::new();
            reader.read_to_end(&mut read).unwrap();
            read.len() / 100
        });
        let lost = lost_receiver.recv_timeout(Duration::from_secs(20)).unwrap();
        outlet.print_line(&line);
        outlet.flush(Duration::from_secs(20));
        drop(outlet);
        assert!(lost > 0);
        assert_eq!(reading.join().unwrap() + usize::try_from(lost).unwrap(), count + 1);
    }
}
