//! The agent: keeps files up to date with the secrets in them.
//!
//! It works in rounds. A round renders every template, replaces the files that differ, and runs their commands. Between rounds it waits on
//! the watch stream and renews its token and leases. A template that fails leaves its file as it is, and does not hold up the others.

mod auth;
mod config;

use std::{os::unix::net::UnixDatagram, pin::pin, time::Duration};

use proto_client::Client;
use rustix::process::Signal;

pub(crate) use self::{auth::Auth, config::Config};
use crate::{
    delivery::{Backoff, Interest, Leases, Reader, Watcher},
    exit::{Exit, Failure},
    output::time,
    process::{Signals, is_stop},
    settings::Session,
    templates::{Hook, Template},
};

/// Timers stand still while a machine is suspended, so a long wait looks at the clock this often.
const SLEEP_MS_MAX: u64 = 30_000;

/// Why the wait between two rounds has ended.
enum Wake {
    Render,
    Reload,
    Stop,
}

/// Templates, and the login and leases that they need.
pub(crate) struct Agent {
    settings: Session,
    auth: Auth,
    templates: Vec<Template>,
    leases: Leases,
    /// Commands whose files have changed, until they succeed.
    due_hooks: Vec<Hook>,
}

impl Agent {
    pub(crate) fn new(settings: Session, auth: Auth, templates: Vec<Template>) -> Agent {
        Agent { settings, auth, templates, leases: Leases::default(), due_hooks: Vec::new() }
    }

    /// One round, as an init container does it.
    pub(crate) async fn run_once(mut self) -> Result<(), Failure> {
        let client = self.auth.client(&self.settings).await?;
        let (_, mut failures) = self.round(&client).await;
        self.leases.warn_unrenewed(&self.settings.out);
        self.finish().await;
        let last = failures.pop();
        failures.iter().for_each(|failure| self.warn(failure));
        last.map_or(Ok(()), Err)
    }

    /// Runs until it is told to stop. `reload` gives the templates again after SIGHUP.
    pub(crate) async fn run(mut self, reload: impl Fn() -> Result<Vec<Template>, Failure>) -> Result<(), Failure> {
        let (mut signals, mut watcher, mut backoff) = (Signals::listen()?, Watcher::default(), Backoff::default());
        loop {
            match self.round_and_wait(&mut watcher, &mut signals).await {
                Ok(Wake::Render) => backoff = Backoff::default(),
                Ok(Wake::Reload) => match reload() {
                    Ok(templates) => self.templates = templates,
                    Err(failure) => self.settings.out.warn(&format!("{failure:#}; the previous templates stay in use")),
                },
                Ok(Wake::Stop) => break,
                Err(failure) if !self.auth.can_log_in() && failure.exit != Exit::Unavailable => return Err(failure),
                Err(failure) => {
                    self.warn(&failure);
                    self.forget_login();
                    if tokio::time::timeout(backoff.next(), signals.next_stop()).await.is_ok() {
                        break;
                    }
                }
            }
        }
        self.finish().await;
        Ok(())
    }

    /// Fails only when there is no valid token.
    async fn round_and_wait(&mut self, watcher: &mut Watcher, signals: &mut Signals) -> Result<Wake, Failure> {
        let client = self.auth.client(&self.settings).await?;
        let (interest, failures) = self.round(&client).await;
        let has_failed = !failures.is_empty();
        for failure in failures {
            if failure.exit == Exit::NotAuthenticated {
                return Err(failure);
            }
            self.warn(&failure);
        }
        let out = self.settings.out.clone();
        let mut changed = pin!(watcher.wait(&client, &interest, has_failed, &out));
        let (mut backoff, mut retry_ms) = (Backoff::default(), 0);
        loop {
            let due_ms = self.auth.due_ms().into_iter().chain(self.leases.due_ms()).min();
            tokio::select! {
                watched = &mut changed => return watched.map(|()| Wake::Render),
                signal = signals.next() => match signal {
                    Signal::HUP => return Ok(Wake::Reload),
                    signal if is_stop(signal) => return Ok(Wake::Stop),
                    _ => {}
                },
                () = sleep_until(due_ms.map(|due_ms| due_ms.max(retry_ms))) => match self.renew(&client).await {
                    Ok(true) => {}
                    Ok(false) => return Ok(Wake::Render),
                    Err(failure) if failure.exit == Exit::NotAuthenticated => return Err(failure),
                    Err(failure) => {
                        self.warn(&failure);
                        retry_ms = time::now_ms() + u64::try_from(backoff.next().as_millis()).unwrap_or(SLEEP_MS_MAX);
                    }
                },
            }
        }
    }

    async fn round(&mut self, client: &Client) -> (Interest, Vec<Failure>) {
        let (mut reader, mut failures) = (Reader::online(&self.settings, client), Vec::new());
        for Template { body, destination, hook } in &self.templates {
            match body.render(&mut reader, &mut self.leases).await.and_then(|contents| destination.write(&contents)) {
                Ok(false) => {}
                Ok(true) => {
                    self.settings.out.note(&format!("wrote {}", destination.path.display()));
                    self.due_hooks.extend(hook.clone().filter(|hook| !self.due_hooks.contains(hook)));
                }
                Err(failure) => {
                    let concerns_all = matches!(failure.exit, Exit::Unavailable | Exit::NotAuthenticated);
                    failures.push(failure);
                    if concerns_all {
                        break;
                    }
                }
            }
        }
        if failures.is_empty() {
            // Before the commands: one that reloads a service which starts after this one would wait for ever.
            notify_ready();
        }
        for hook in std::mem::take(&mut self.due_hooks) {
            if let Err(failure) = hook.run(self.settings.token()).await {
                failures.push(failure);
                self.due_hooks.push(hook);
            }
        }
        (reader.interest, failures)
    }

    /// Renews the token or a lease. Returns false if it has to be replaced, which takes a round.
    async fn renew(&mut self, client: &Client) -> Result<bool, Failure> {
        if !self.auth.due_ms().is_some_and(time::has_passed) {
            return self.leases.renew_next(client).await;
        }
        let is_renewed = self.auth.renew().await?;
        if !is_renewed {
            self.forget_login();
        }
        Ok(is_renewed)
    }

    /// Leases end with their token, so the next login needs new ones.
    fn forget_login(&mut self) {
        self.auth.forget();
        self.leases = Leases::default();
    }

    /// Revokes the agent's token, unless an application still uses credentials that would end with it.
    async fn finish(&mut self) {
        if self.leases.is_empty()
            && let Err(failure) = self.auth.log_out().await
        {
            self.warn(&failure);
        }
    }

    fn warn(&self, failure: &Failure) {
        self.settings.out.warn(&format!("{failure:#}"));
    }
}

async fn sleep_until(due_ms: Option<u64>) {
    let Some(due_ms) = due_ms else { return std::future::pending().await };
    while let Some(left_ms) = due_ms.checked_sub(time::now_ms()).filter(|left_ms| *left_ms > 0) {
        tokio::time::sleep(Duration::from_millis(left_ms.min(SLEEP_MS_MAX))).await;
    }
}

/// Tells systemd that every file exists (sd_notify(3)).
fn notify_ready() {
    if let (Some(path), Ok(socket)) = (std::env::var_os("NOTIFY_SOCKET"), UnixDatagram::unbound()) {
        // A message that is lost shows as a start timeout.
        let _ = socket.set_nonblocking(true).and_then(|()| socket.send_to(b"READY=1", path));
    }
}
