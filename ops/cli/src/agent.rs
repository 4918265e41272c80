//! The agent: keeps files up to date with the secrets in them.
//!
//! It works in rounds. A round renders every template, replaces the files that differ, and runs their commands. Between rounds it waits on
//! the watch stream and renews its token and leases. A template that fails holds up only the files that share its command.

mod config;

use std::{os::unix::net::UnixDatagram, pin::pin, time::Duration};

use proto_client::Client;
use proto_time::Backoff;
use rustix::process::Signal;

pub(crate) use self::config::Config;
use crate::{
    delivery::{Leases, RETRY, ReadSet, Reader, TokenSource, Watcher},
    exit::{Exit, Failure},
    output::time,
    process::{Signals, is_stop},
    settings::Session,
    templates::{Template, Writer, groups},
};

/// Timers stop while a machine is suspended, so a long wait checks the clock this often.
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
    tokens: TokenSource,
    templates: Vec<Template>,
    leases: Leases,
    writer: Writer,
}

impl Agent {
    pub(crate) fn new(settings: Session, tokens: TokenSource, templates: Vec<Template>) -> Agent {
        Agent { settings, tokens, templates, leases: Leases::default(), writer: Writer::default() }
    }

    /// One round, as an init container does it.
    pub(crate) async fn run_once(mut self) -> Result<(), Failure> {
        let client = self.tokens.client(&self.settings).await?;
        let (_, mut failures) = self.round(&client).await;
        self.leases.warn_unrenewed(&self.settings.out);
        self.finish().await;
        let last = failures.pop();
        failures.iter().for_each(|failure| self.warn(failure));
        last.map_or(Ok(()), Err)
    }

    /// Runs until a stop signal. `reload` reloads the templates after SIGHUP.
    pub(crate) async fn run(mut self, reload: impl Fn() -> Result<Vec<Template>, Failure>) -> Result<(), Failure> {
        let mut signals = Signals::listen_for_control()?;
        let mut watcher = Watcher::default();
        let mut backoff = RETRY;
        if !self.tokens.can_log_in() {
            // A token that is rejected at startup is a configuration error, so fail instead of waiting for a replacement.
            self.tokens.client(&self.settings).await.err().filter(|failure| !is_temporary(failure)).map_or(Ok(()), Err)?;
        }
        loop {
            let wake = match self.round_and_wait(&mut watcher, &mut signals, &mut backoff).await {
                Ok(wake) => wake,
                Err(failure) => tokio::select! {
                    wake = next_request(&mut signals) => wake,
                    recovered = self.recover(failure, backoff.next_delay()) => recovered.map(|()| Wake::Render)?,
                },
            };
            match wake {
                Wake::Render => {}
                Wake::Reload => match reload() {
                    Ok(templates) => self.templates = templates,
                    Err(failure) => self.settings.out.warn(&format!("{failure:#}; the previous templates stay in use")),
                },
                Wake::Stop => break,
            }
        }
        self.finish().await;
        Ok(())
    }

    /// Waits until it is worth asking for a token again, or returns `failure` if it never will be.
    async fn recover(&mut self, failure: Failure, pause: Duration) -> Result<(), Failure> {
        self.forget_login();
        if self.tokens.can_log_in() || is_temporary(&failure) {
            self.warn(&failure);
            // Halve the pause during an outage, to at most 30 s. Another agent may read this agent's token file, and waits only
            // 45 s for a new token after the outage.
            tokio::time::sleep(if failure.exit == Exit::Unavailable { pause / 2 } else { pause }).await;
            return Ok(());
        }
        if self.tokens.follows_file() {
            self.settings.out.warn(&format!("{failure:#}; waiting for a new token in the token file"));
        }
        if self.tokens.wait_for_replacement().await { Ok(()) } else { Err(failure) }
    }

    /// Fails only when there is no valid token.
    async fn round_and_wait(
        &mut self,
        watcher: &mut Watcher,
        signals: &mut Signals,
        backoff: &mut Backoff,
    ) -> Result<Wake, Failure> {
        let client = self.tokens.client(&self.settings).await?;
        let (read_set, failures) = self.round(&client).await;
        let has_failed = !failures.is_empty();
        for failure in failures {
            if failure.exit == Exit::NotAuthenticated {
                return Err(failure);
            }
            self.warn(&failure);
        }
        let out = self.settings.out.clone();
        let mut changed = pin!(watcher.wait(&client, &read_set, has_failed, &out));
        let is_watching = !read_set.first_index.is_empty();
        let mut retry_ms = 0;
        *backoff = RETRY;
        loop {
            tokio::select! {
                biased;
                wake = next_request(signals) => return Ok(wake),
                watched = &mut changed => return watched.map(|()| Wake::Render),
                kept = self.tokens.keep_alive(is_watching, &out) => {
                    self.forget_login();
                    return kept.map(|()| Wake::Render);
                }
                () = sleep_until(self.leases.due_ms().map(|due_ms| due_ms.max(retry_ms))) => {}
            }
            match self.leases.renew_next(&client).await {
                Ok(true) => {}
                Ok(false) => return Ok(Wake::Render),
                Err(failure) if failure.exit == Exit::NotAuthenticated => return Err(failure),
                Err(failure) => {
                    self.warn(&failure);
                    retry_ms = time::now_ms() + u64::try_from(backoff.next_delay().as_millis()).unwrap_or(SLEEP_MS_MAX);
                }
            }
        }
    }

    async fn round(&mut self, client: &Client) -> (ReadSet, Vec<Failure>) {
        let mut reader = Reader::online(&self.settings, client);
        let mut failures = Vec::new();
        let mut written = Vec::new();
        for group in groups(&self.templates) {
            let rendered = Template::render_all(&group, &mut reader, &mut self.leases).await;
            match rendered.and_then(|rendered| self.writer.write(&group, &rendered, &self.settings.out)) {
                Ok(_) => written.push(group),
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
            // Notify before running the commands. A command that reloads a service ordered after this agent would otherwise
            // deadlock.
            notify_ready();
        }
        for group in written {
            failures.extend(self.writer.run_pending(&group, &self.settings).await.err());
        }
        (reader.read_set, failures)
    }

    /// Leases are revoked with their token, so the next login needs new ones.
    fn forget_login(&mut self) {
        self.tokens.forget();
        self.leases = Leases::default();
    }

    /// Revokes the agent's token, unless an application still uses credentials that would be revoked with it.
    async fn finish(&mut self) {
        if self.leases.is_empty()
            && let Err(failure) = self.tokens.log_out().await
        {
            self.warn(&failure);
        }
    }

    fn warn(&self, failure: &Failure) {
        self.settings.out.warn(&format!("{failure:#}"));
    }
}

fn is_temporary(failure: &Failure) -> bool {
    matches!(failure.exit, Exit::Unavailable | Exit::OverLimit)
}

async fn next_request(signals: &mut Signals) -> Wake {
    loop {
        match signals.next().await {
            Signal::HUP => return Wake::Reload,
            signal if is_stop(signal) => return Wake::Stop,
            _ => {}
        }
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
        // Ignore errors: systemd reports a lost notification as a start timeout.
        let _ = socket.set_nonblocking(true).and_then(|()| socket.send_to(b"READY=1", path));
    }
}
