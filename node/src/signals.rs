//! Signals to the server. SIGTERM, SIGINT and SIGQUIT stop it in good order, and so do SIGPWR, by which LXC stops a container, and SIGXCPU, which
//! comes before a limit of processor time ends the process. SIGHUP has it read its settings again. Others that would end the process do nothing.

use crate::logging;
use futures::future::{join_all, select_all};
use node_core::config::{Config, ConfigError};
use rustix::process::Signal;
use std::sync::Arc;
use tokio::signal::unix::{SignalKind, signal};

/// Waits until somebody asks this process to stop.
pub async fn asked_to_stop() {
    let rarely = [Signal::POWER, Signal::XCPU].map(of_system);
    let asked = [SignalKind::terminate(), SignalKind::interrupt(), SignalKind::quit()].into_iter().chain(rarely).map(signal);
    // A signal that cannot be waited for never comes.
    let mut asked: Vec<_> = asked.filter_map(Result::ok).collect();
    if asked.is_empty() {
        return std::future::pending().await;
    }
    select_all(asked.iter_mut().map(|one| Box::pin(one.recv()))).await;
}

fn of_system(signal: Signal) -> SignalKind {
    SignalKind::from_raw(signal.as_raw())
}

/// Handles the signals that must not end this process. `known` are the settings in use, and `read` reads them again.
pub async fn go_on(known: Config, read: impl Fn() -> Result<Config, ConfigError> + Send + Sync + 'static) {
    // The system sends SIGXFSZ when a write would exceed the largest file size that this process may have. The write fails as well, and its
    // caller reports that. The handler stays, although nobody waits for the signal.
    let _ = signal(of_system(Signal::XFSZ));
    let others = [Signal::USR1, Signal::USR2, Signal::ALARM, Signal::VTALARM, Signal::PROF, Signal::IO].map(of_system);
    tokio::join!(join_all(others.map(pass_over)), reload(known, Arc::new(read)));
}

async fn pass_over(kind: SignalKind) {
    let Ok(mut asked) = signal(kind) else { return };
    while asked.recv().await.is_some() {
        tracing::info!(signal = kind.as_raw_value(), "ignoring a signal that this node does not use");
    }
}

/// Reads the settings again at each SIGHUP: `systemctl reload`, hooks of certbot and logrotate, and a closed terminal send it. Certificates
/// need no signal.
async fn reload(mut known: Config, read: Arc<impl Fn() -> Result<Config, ConfigError> + Send + Sync + 'static>) {
    let Ok(mut asked) = signal(SignalKind::hangup()) else { return };
    while asked.recv().await.is_some() {
        let reading = read.clone();
        match raft::offload(move || reading()).await {
            Ok(Ok(new)) => {
                let said = take_over(&mut known, &new);
                tracing::info!("{said}");
            }
            Ok(Err(error)) => {
                tracing::warn!(%error, "the reloaded settings are invalid: this node keeps its current settings")
            }
            Err(error) => tracing::warn!(%error, "the settings could not be reloaded"),
        }
    }
}

/// Applies the settings that can change while the node runs. Returns what the log says, with the settings that need a restart.
fn take_over(known: &mut Config, new: &Config) -> String {
    if known.log.level != new.log.level {
        match logging::change_level(&new.log.level) {
            Ok(()) => known.log.level.clone_from(&new.log.level),
            Err(error) => tracing::warn!(error, "the log level could not be changed"),
        }
    }
    let (level, waiting) = (&known.log.level, known.differing(new));
    let waiting = if waiting.is_empty() { String::new() } else { format!("; after a restart: {}", waiting.join(", ")) };
    format!("the settings were reloaded: log.level is {level}{waiting}")
}
