//! Signal handling. SIGTERM, SIGINT and SIGQUIT shut the server down gracefully, as do SIGPWR (LXC stopping a container) and
//! SIGXCPU (the soft CPU time limit). SIGHUP reloads the settings. Unused signals such as SIGUSR1, which would terminate the
//! process, are ignored.

use crate::logging;
use futures::future::{join_all, select_all};
use node_core::config::{Config, ConfigError};
use rustix::process::Signal;
use std::sync::Arc;
use tokio::signal::unix::{SignalKind, signal};

const SHUTDOWN: &[Signal] = &[
    Signal::TERM,
    Signal::INT,
    Signal::QUIT,
    Signal::XCPU,
    #[cfg(target_os = "linux")]
    Signal::POWER,
];

/// Waits for a shutdown signal.
pub async fn wait_for_shutdown() {
    let streams = SHUTDOWN.iter().copied().map(signal_kind).map(signal);
    // Skip signals for which no handler can be installed.
    let mut streams: Vec<_> = streams.filter_map(Result::ok).collect();
    if streams.is_empty() {
        return std::future::pending().await;
    }
    select_all(streams.iter_mut().map(|stream| Box::pin(stream.recv()))).await;
}

fn signal_kind(signal: Signal) -> SignalKind {
    SignalKind::from_raw(signal.as_raw())
}

/// Handles the signals that must not terminate the process. `current` is the configuration in use, and `read` reloads it.
pub async fn watch_nonfatal(current: Config, read: impl Fn() -> Result<Config, ConfigError> + Send + Sync + 'static) {
    // The system sends SIGXFSZ when a write would exceed the largest file size that this process may have. The write fails as well, and its
    // caller reports that. The handler stays, although nobody waits for the signal.
    let _ = signal(signal_kind(Signal::XFSZ));
    let others = [Signal::USR1, Signal::USR2, Signal::ALARM, Signal::VTALARM, Signal::PROF, Signal::IO].map(signal_kind);
    tokio::join!(join_all(others.map(ignore)), reload(current, Arc::new(read)));
}

async fn ignore(kind: SignalKind) {
    let Ok(mut stream) = signal(kind) else { return };
    while stream.recv().await.is_some() {
        tracing::info!(signal = kind.as_raw_value(), "ignoring a signal that this node does not use");
    }
}

/// Reads the settings again at each SIGHUP: `systemctl reload`, hooks of certbot and logrotate, and a closed terminal send it. Certificates
/// need no signal.
async fn reload(mut current: Config, read: Arc<impl Fn() -> Result<Config, ConfigError> + Send + Sync + 'static>) {
    let Ok(mut stream) = signal(SignalKind::hangup()) else { return };
    while stream.recv().await.is_some() {
        let loader = read.clone();
        match raft::offload(move || loader()).await {
            Ok(Ok(new)) => {
                let summary = apply_settings(&mut current, &new);
                tracing::info!("{summary}");
            }
            Ok(Err(error)) => {
                tracing::warn!(%error, "the reloaded settings are invalid: this node keeps its current settings")
            }
            Err(error) => tracing::warn!(%error, "the settings could not be reloaded"),
        }
    }
}

/// Applies the settings that can change at runtime. Returns a log message that lists those that need a restart.
fn apply_settings(current: &mut Config, new: &Config) -> String {
    if current.log.level != new.log.level {
        match logging::change_level(&new.log.level) {
            Ok(()) => current.log.level.clone_from(&new.log.level),
            Err(error) => tracing::warn!(error, "the log level could not be changed"),
        }
    }
    let level = &current.log.level;
    let pending = current.differences(new);
    let pending = if pending.is_empty() { String::new() } else { format!("; after a restart: {}", pending.join(", ")) };
    format!("the settings were reloaded: log.level is {level}{pending}")
}
