//! `run --mask`, `run --file`, `run --proxy` and `run --watch`, where this process supervises the program as its child.
//!
//! The program is running, waiting for its restart, or stopping: see [`State`]. Changes in the cluster are watched in every
//! state, so a restart uses the newest variables, however long the old program took to exit.

use std::{process::ExitStatus, sync::Arc, time::Duration};

use futures::FutureExt;
use rustix::process::Signal;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};
use zeroize::Zeroizing;

use super::{
    launch::Launch,
    proxies::ServedProxies,
    secret_files::SecretFiles,
    updates::{Update, UpdatePublisher},
};
use crate::{
    delivery::{Reader, SelectedVariables, Selection, Watcher},
    dev_session::SecretAccess,
    exit::Failure,
    masking::{Mask, Scope},
    process::{Child, Intent, Signals, exit_like},
    proxy::ProxySet,
};

/// The minimum time for which restarts are postponed after a signal that may or may not mean "exit". A program that is still
/// running afterwards is assumed not to be exiting.
const AMBIGUOUS_SIGNAL_WAIT: Duration = Duration::from_secs(30);

/// What happens to the program when its variables change.
#[derive(Clone, Copy)]
pub(super) struct OnChange {
    /// Sent instead of a restart.
    pub(super) signal: Option<Signal>,
    /// Between SIGTERM and SIGKILL.
    pub(super) stop_timeout: Duration,
    /// The longest random delay.
    pub(super) splay: Duration,
}

pub(super) struct Supervisor<'a> {
    pub(super) access: &'a SecretAccess,
    pub(super) selection: &'a Selection,
    pub(super) launch: Launch<'a>,
    pub(super) files: &'a SecretFiles,
    pub(super) proxies: &'a ProxySet,
    pub(super) masking: Option<Scope>,
    /// None without `--watch`.
    pub(super) on_change: Option<OnChange>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    /// Changes are applied at this time, and not before.
    Waiting(Instant),
    /// The program was asked to exit. It is never started again.
    Stopping,
}

struct Program {
    child: Child,
    mask: Option<Mask>,
    /// The variables in its environment.
    started_with: Arc<Update>,
    /// The update for which it was last started or signalled.
    applied: Arc<Update>,
}

type UpdateReceiver = watch::Receiver<Arc<Update>>;

impl Supervisor<'_> {
    /// Starts and supervises the program, and exits with its status. Returns only on failure. `reader` is the reader that
    /// produced `selected`.
    pub(super) async fn run(mut self, selected: SelectedVariables, reader: Reader) -> Result<(), Failure> {
        let Supervisor { access, selection, files, proxies, .. } = self;
        let mut watcher = Watcher::default();
        let has_failed = reader.is_offline();
        if self.on_change.is_some() && !has_failed {
            watcher.check(&access.client, &reader.read_set).await?;
        }
        let first = Arc::new(Update::new(selected, reader.snapshot, self.launch.token));
        let updates = UpdatePublisher {
            access,
            selection,
            files,
            proxy_names: proxies.names(),
            tokens: access.token_source(),
            watcher,
            read_set: reader.read_set,
            has_failed,
        };
        let mut signals = Signals::listen()?;
        // One of the files may have CAs that must stay trusted.
        files.write(&first.selected.variables)?;
        let variables = files.with_paths(&first.selected.variables);
        let client = access.proxy_login().unwrap_or(&access.client);
        let served = ServedProxies::start(proxies, &mut self.launch, client, &variables, &access.settings.out).await?;
        let mut program = self.start(&first, &first)?;
        let (sender, newest) = watch::channel(first);
        let mut status = tokio::select! {
            status = self.supervise(&mut program, &mut signals, newest) => status?,
            never = updates.publish(&sender), if self.on_change.is_some() => match never {},
            never = served.keep_token_valid(access.proxy_token_source(), &access.settings) => match never {},
        };
        drop(served);
        files.remove().unwrap_or_else(|failure| access.settings.out.warn(&format!("{failure:#}")));
        tokio::select! {
            drained = program.child.drain(status) => status = drained,
            // The reader of the output may have stalled.
            _ = signals.next_stop().then(|_| tokio::time::sleep(Duration::from_secs(2))) => {}
        }
        exit_like(status)
    }

    async fn supervise(
        &self,
        program: &mut Program,
        signals: &mut Signals,
        mut newest: UpdateReceiver,
    ) -> Result<ExitStatus, Failure> {
        let mut state = State::Running;
        loop {
            let due = if let State::Waiting(due) = state { Some(due) } else { None };
            tokio::select! {
                biased;
                signal = signals.next() => {
                    state = self.after_signal(state, signal);
                    program.child.forward(signal);
                }
                status = program.child.wait() => {
                    return match self.on_change.filter(|_| state == State::Stopping) {
                        // Also stop the program's descendants: a wrapper shell exits without forwarding the signal to its child.
                        Some(on_change) => program.child.stop(on_change.stop_timeout).await,
                        None => status,
                    }.map_err(|error| wait_failure(&error));
                }
                Ok(()) = newest.changed() => state = self.after_update(state, program, &newest.borrow()),
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    if let Some(status) = self.apply(program, signals, &newest).await? {
                        return Ok(status);
                    }
                    state = State::Running;
                }
            }
        }
    }

    fn after_signal(&self, state: State, signal: Signal) -> State {
        match (Intent::from_signal(signal), self.on_change) {
            (Intent::Stop, _) => State::Stopping,
            (Intent::MaybeStop, Some(on_change)) if state != State::Stopping => {
                State::Waiting(Instant::now() + on_change.stop_timeout.max(AMBIGUOUS_SIGNAL_WAIT))
            }
            _ => state,
        }
    }

    fn after_update(&self, state: State, program: &Program, update: &Update) -> State {
        let Some(on_change) = self.on_change.filter(|_| update.differs_from(&program.applied)) else { return state };
        let out = &self.access.settings.out;
        let name = self.launch.program.to_string_lossy();
        if let Some(mask) = &program.mask {
            mask.set(self.masked_values(&program.started_with, update));
        }
        match state {
            State::Running => {
                let random = uuid::Uuid::new_v4().as_fields().0;
                let delay = on_change.splay.mul_f64(f64::from(random) / f64::from(u32::MAX));
                if !on_change.splay.is_zero() {
                    out.note(&format!("secrets changed; waiting {:.3} s because of --splay", delay.as_secs_f64()));
                }
                return State::Waiting(Instant::now() + delay);
            }
            State::Waiting(_) => {}
            State::Stopping => {
                out.warn(&format!("secrets changed, but {name} was asked to exit and keeps its current variables"))
            }
        }
        state
    }

    /// Restarts or signals the program. Returns its exit status if this process was asked to exit meanwhile.
    async fn apply(
        &self,
        program: &mut Program,
        signals: &mut Signals,
        newest: &UpdateReceiver,
    ) -> Result<Option<ExitStatus>, Failure> {
        let update = Arc::clone(&newest.borrow());
        let Some(on_change) = self.on_change.filter(|_| update.differs_from(&program.applied)) else { return Ok(None) };
        let out = &self.access.settings.out;
        let name = self.launch.program.to_string_lossy();
        update.selected.warnings.iter().for_each(|warning| out.warn(warning));
        if let Some(signal) = on_change.signal {
            self.files.write(&update.selected.variables).unwrap_or_else(|failure| out.warn(&format!("{failure:#}")));
            out.note(&format!("secrets changed; signalling {name}"));
            program.child.signal(signal);
            program.applied = update;
            return Ok(None);
        }
        out.note(&format!("secrets changed; restarting {name}"));
        let deadline = Instant::now() + on_change.stop_timeout;
        let mut is_stopping = false;
        program.child.terminate();
        let status = loop {
            tokio::select! {
                biased;
                signal = signals.next() => {
                    is_stopping |= Intent::from_signal(signal) != Intent::Other;
                    // Many programs take a second SIGTERM as a request to skip their cleanup.
                    if signal != Signal::TERM {
                        program.child.forward(signal);
                    }
                }
                status = program.child.wait_or_kill(deadline) => break status.map_err(|error| wait_failure(&error))?,
            }
        };
        if is_stopping {
            return Ok(Some(status));
        }
        tokio::select! {
            biased;
            _ = signals.next_stop() => return Ok(Some(status)),
            _ = program.child.drain(status) => {}
        }
        let old = Arc::clone(&program.started_with);
        let new = Arc::clone(&newest.borrow());
        *program = self.start(&new, &old).or_else(|failure| {
            out.warn(&format!("{failure:#}; trying its previous variables"));
            self.start(&old, &new)
        })?;
        program.applied = new;
        Ok(None)
    }

    fn start(&self, update: &Arc<Update>, also_masked: &Update) -> Result<Program, Failure> {
        let mut command = self.launch.command(&self.files.with_paths(&update.selected.variables))?;
        self.files.write(&update.selected.variables)?;
        if let Some(token) = update.token.as_ref().filter(|_| self.launch.passes_token) {
            command.env("HOLDFAST_TOKEN", token.expose());
        }
        let mask = self.masking.map(|scope| Mask::new(&self.access.settings.out, scope, self.masked_values(update, also_masked)));
        let child = Child::spawn(command, mask.as_ref()).map_err(|error| self.launch.failure(&error))?;
        Ok(Program { child, mask, started_with: Arc::clone(update), applied: Arc::clone(update) })
    }

    fn masked_values(&self, first: &Update, second: &Update) -> Vec<Zeroizing<Vec<u8>>> {
        [first, second].into_iter().flat_map(|update| update.masked_values(&self.access.settings.out)).cloned().collect()
    }
}

fn wait_failure(error: &std::io::Error) -> Failure {
    Failure::io("cannot wait for the program", error)
}
