//! Signals that this process receives, and their names.

use std::task::Poll;

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use super::tree;
use crate::{exit::Failure, output, platform};

/// Signals with which a daemon is controlled.
const CONTROL: &[(&str, Signal)] = &[
    ("TERM", Signal::TERM),
    ("INT", Signal::INT),
    ("QUIT", Signal::QUIT),
    ("HUP", Signal::HUP),
    ("USR1", Signal::USR1),
    ("USR2", Signal::USR2),
];
/// The other standard signals, except those that report a fault, a limit, a pipe or a child of this very process.
const OTHERS: &[(&str, Signal)] = &[
    ("WINCH", Signal::WINCH),
    ("ALRM", Signal::ALARM),
    ("ABRT", Signal::ABORT),
    ("CONT", Signal::CONT),
    ("URG", Signal::URG),
    ("VTALRM", Signal::VTALARM),
    ("PROF", Signal::PROF),
    ("IO", Signal::IO),
    #[cfg(target_os = "linux")]
    ("PWR", Signal::POWER),
];
/// At a terminal these must suspend this process too. Without one, programs such as gunicorn give them their own meanings.
const JOB_CONTROL: &[(&str, Signal)] = &[("TSTP", Signal::TSTP), ("TTIN", Signal::TTIN), ("TTOU", Signal::TTOU)];

/// `HUP`, `SIGHUP` or `hup`.
pub(crate) fn parse_signal(text: &str) -> Result<Signal, String> {
    let upper = text.trim().to_ascii_uppercase();
    let named = [CONTROL, OTHERS, JOB_CONTROL].concat();
    let found = named.iter().find(|(name, _)| *name == upper.trim_start_matches("SIG"));
    found
        .map(|(_, signal)| *signal)
        .ok_or_else(|| format!("use one of {}", Vec::from_iter(named.iter().map(|(name, _)| *name)).join(", ")))
}

/// Whether the sender wants this process to exit.
pub(crate) fn is_stop(signal: Signal) -> bool {
    [Signal::TERM, Signal::INT, Signal::QUIT].contains(&signal)
}

/// The numbers of the signals that this process ignores, as under `nohup`. A handler would undo that.
pub(crate) fn ignored_signals() -> Vec<i32> {
    platform::ignored_signals().unwrap_or_else(|error| {
        output::to_stderr(&format!("warning: cannot check which signals are ignored ({error}), so nohup has no effect"));
        Vec::new()
    })
}

/// The expected effect of a forwarded signal on the program.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    Stop,
    /// Some programs exit, and others go on: SIGQUIT stops nginx but not Java, and Ctrl-C does not end an interactive shell.
    MaybeStop,
    Other,
}

impl Intent {
    pub(crate) fn from_signal(signal: Signal) -> Intent {
        match signal {
            Signal::INT if tree::is_in_foreground() => Intent::MaybeStop,
            Signal::TERM | Signal::INT => Intent::Stop,
            Signal::QUIT => Intent::MaybeStop,
            // The stop signal of Apache's container images.
            Signal::WINCH if std::process::id() == 1 && !tree::is_in_foreground() => Intent::MaybeStop,
            _ => Intent::Other,
        }
    }
}

/// Handlers for the named signals.
pub(crate) struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    /// Every signal that can be passed on to a program.
    pub(crate) fn listen() -> Result<Signals, Failure> {
        let has_terminal = std::fs::File::open("/dev/tty").is_ok();
        Signals::listen_for(&[CONTROL, OTHERS, if has_terminal { &[] } else { JOB_CONTROL }].concat())
    }

    /// For a daemon that passes no signal on.
    pub(crate) fn listen_for_control() -> Result<Signals, Failure> {
        Signals::listen_for(CONTROL)
    }

    /// A signal that is ignored already, as under `nohup`, stays ignored, so that child processes inherit that.
    fn listen_for(named: &[(&str, Signal)]) -> Result<Signals, Failure> {
        let ignored = ignored_signals();
        let wanted = named.iter().copied().filter(|(_, signal)| !ignored.contains(&signal.as_raw()));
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
