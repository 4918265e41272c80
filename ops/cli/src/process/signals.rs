//! Signals that this process receives, and their names.

use std::task::Poll;

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use crate::exit::Failure;

const NAMED: [(&str, Signal); 6] = [
    ("TERM", Signal::TERM),
    ("INT", Signal::INT),
    ("QUIT", Signal::QUIT),
    ("HUP", Signal::HUP),
    ("USR1", Signal::USR1),
    ("USR2", Signal::USR2),
];

/// `HUP`, `SIGHUP` or `hup`.
pub(crate) fn parse_signal(text: &str) -> Result<Signal, String> {
    let upper = text.trim().to_ascii_uppercase();
    let found = NAMED.iter().find(|(name, _)| *name == upper.trim_start_matches("SIG"));
    found.map(|(_, signal)| *signal).ok_or_else(|| format!("use one of {}", NAMED.map(|(name, _)| name).join(", ")))
}

/// Whether the sender wants this process to exit.
pub(crate) fn is_stop(signal: Signal) -> bool {
    [Signal::TERM, Signal::INT, Signal::QUIT].contains(&signal)
}

/// Handlers for the named signals.
pub(crate) struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    /// A signal that is ignored already, as under `nohup`, stays ignored, so that child processes inherit that.
    pub(crate) fn listen() -> Result<Signals, Failure> {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
        let wanted = NAMED.into_iter().filter(|(_, signal)| ignored.unwrap_or(0) & (1 << (signal.as_raw() - 1)) == 0);
        let handlers = wanted.map(|(_, signal)| Ok((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?)));
        handlers.collect::<std::io::Result<_>>().map(Signals).map_err(|error| Failure::io("cannot handle signals", &error))
    }

    pub(crate) async fn next(&mut self) -> Signal {
        std::future::poll_fn(|context| {
            let received =
                self.0.iter_mut().find_map(|(signal, handler)| handler.poll_recv(context).is_ready().then_some(*signal));
            received.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// The next signal that asks this process to exit. Others are dropped.
    pub(crate) async fn next_stop(&mut self) -> Signal {
        loop {
            let signal = self.next().await;
            if is_stop(signal) {
                return signal;
            }
        }
    }
}
