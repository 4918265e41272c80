//! Supervises child processes: their output, signals and exit.

mod destination;
mod output;
mod signals;
mod tree;

use std::{
    ffi::OsString,
    io,
    os::unix::process::ExitStatusExt,
    process::{Command, ExitStatus},
    time::Duration,
};

use proto_client::Token;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait, waitpid};
use tokio::{
    signal::unix::{self, SignalKind},
    time::Instant,
};

use self::output::MaskedOutput;
pub(crate) use self::signals::{Intent, Signals, ignored_signals, is_stop, parse_signal};
use crate::masking::Mask;

/// Variables with which a program could authenticate as the caller.
const CREDENTIAL_VARIABLES: [&str; 4] = ["HOLDFAST_TOKEN", "HOLDFAST_TOKEN_FILE", "HOLDFAST_CERT_FILE", "HOLDFAST_KEY_FILE"];

/// Removes the caller's credentials from the environment of `command`, including copies of the token such as `VAULT_TOKEN`.
pub(crate) fn withhold_credentials(command: &mut Command, token: Option<&Token>) {
    let env_token = std::env::var("HOLDFAST_TOKEN").ok().and_then(|text| Token::parse(text).ok());
    let is_token =
        |value: &OsString| token.into_iter().chain(&env_token).any(|token| value.to_string_lossy().trim() == token.expose());
    let copies = std::env::vars_os().filter(|(_, value)| is_token(value)).map(|(name, _)| name);
    for name in copies.chain(CREDENTIAL_VARIABLES.map(OsString::from)) {
        command.env_remove(name);
    }
}

/// A running child process. Only one may exist at a time, because as PID 1, waiting for it also reaps every other child.
pub(crate) struct Child {
    pid: Pid,
    status: Option<ExitStatus>,
    child_exits: unix::Signal,
    /// Recorded when the program is asked to exit, because they are reparented once it has exited.
    descendants: Vec<tree::Process>,
    output: Option<MaskedOutput>,
}

impl Child {
    /// With `mask`, the program writes to pipes, and this process masks what it passes on.
    pub(crate) fn spawn(mut command: Command, mask: Option<&Mask>) -> io::Result<Child> {
        let output = mask.map(|mask| MaskedOutput::attach(&mut command, mask)).transpose()?;
        let child_exits = unix::signal(SignalKind::child())?;
        Ok(Child { pid: Pid::from_child(&command.spawn()?), status: None, child_exits, descendants: Vec::new(), output })
    }

    /// Waits for the program to exit. As PID 1 of a container, also reaps orphaned processes. Safe to cancel.
    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.status {
                return Ok(status);
            }
            let reaped =
                if std::process::id() == 1 { wait(WaitOptions::NOHANG) } else { waitpid(Some(self.pid), WaitOptions::NOHANG) };
            match reaped? {
                Some((pid, status)) => self.status = (pid == self.pid).then(|| ExitStatus::from_raw(status.as_raw())),
                None => self.child_exits.recv().await.ok_or(io::ErrorKind::BrokenPipe)?,
            }
        }
    }

    /// Does nothing once the program has exited.
    pub(crate) fn signal(&self, signal: Signal) {
        if let Some(pid) = self.pid() {
            let _ = kill_process(pid, signal);
        }
    }

    /// Passes on a signal that this process received, unless the terminal has sent it to the program as well.
    pub(crate) fn forward(&mut self, signal: Signal) {
        if is_stop(signal) {
            self.record_descendants();
        }
        if !([Signal::INT, Signal::QUIT].contains(&signal) && tree::is_in_foreground()) {
            self.signal(signal);
        }
    }

    /// Sends SIGTERM to the program and its descendants, and SIGKILL to those that are left after `grace`.
    pub(crate) async fn stop(&mut self, grace: Duration) -> io::Result<ExitStatus> {
        self.terminate();
        self.wait_or_kill(Instant::now() + grace).await
    }

    /// Sends SIGTERM to the program and its descendants.
    pub(crate) fn terminate(&mut self) {
        self.signal_all(Signal::TERM);
    }

    /// After [`Child::terminate`]: waits for the program and its descendants, and kills those left at `deadline`. Safe to cancel.
    pub(crate) async fn wait_or_kill(&mut self, deadline: Instant) -> io::Result<ExitStatus> {
        let all_exited = async {
            let _ = self.wait().await;
            while self.descendants.iter().any(tree::Process::is_running) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        if tokio::time::timeout_at(deadline, all_exited).await.is_err() {
            self.signal_all(Signal::KILL);
        }
        self.wait().await
    }

    /// Signals the program and all its descendants. A wrapper such as a shell or `npm` does not forward signals, so its child
    /// would keep running and hold its port.
    fn signal_all(&mut self, signal: Signal) {
        self.record_descendants();
        self.signal(signal);
        self.descendants.iter().for_each(|process| process.signal(signal));
    }

    fn record_descendants(&mut self) {
        let current = self.pid().map(tree::descendants).unwrap_or_default();
        self.descendants.retain(|process| process.is_running() && !current.contains(process));
        self.descendants.extend(current);
    }

    /// Waits until the output of the exited program has been passed on. Returns `status`, or a failure if data was changed or lost.
    pub(crate) async fn drain(&mut self, status: ExitStatus) -> ExitStatus {
        let Some(output) = self.output.take() else { return status };
        let is_corrupted = output.drain().await;
        // A wait status has the exit code in its second byte.
        if is_corrupted && status.success() { ExitStatus::from_raw(1 << 8) } else { status }
    }

    fn pid(&self) -> Option<Pid> {
        self.status.is_none().then_some(self.pid)
    }
}

/// Ends this process the way the program ended: with its exit code, or by its signal.
pub(crate) fn exit_like(status: ExitStatus) -> ! {
    let signal = status.signal().unwrap_or_default();
    // Re-raise only signals that do not dump core, because a core dump would contain secrets. PID 1 cannot kill itself with a
    // signal.
    let plain = [Signal::HUP, Signal::INT, Signal::TERM, Signal::PIPE, Signal::ALARM, Signal::USR1, Signal::USR2, Signal::KILL];
    if plain.iter().any(|plain| plain.as_raw() == signal) && std::process::id() != 1 {
        let _ = signal_hook::low_level::emulate_default_handler(signal);
    }
    std::process::exit(status.code().unwrap_or(128 + signal))
}
