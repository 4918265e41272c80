//! Low-priority threads for unauthenticated work. One runs TLS handshakes, which take up to a millisecond of CPU time and would
//! delay other calls on a worker thread. The others hash passwords during a flood of logins.
//!
//! A socket stays registered with the runtime that accepted it, wherever it is polled. So after its handshake here, a connection
//! continues on that runtime unchanged.

use super::PASSWORD_HASHES;
use super::rate_limit::Buckets;
use parking_lot::Mutex;
use std::future::pending;
use std::io;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::workers;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The thread name, as `ps -L` shows it.
const NAME: &str = "strangers";

/// The threads' nice value. With all CPUs busy, each still gets about a tenth of one, which covers the allowed handshakes. At the
/// lowest priority, new connections could starve, and worker threads would wait for locks that these threads hold.
const NICE: i32 = 10;

/// The low-priority runtime. It starts on first use and never stops. All nodes in the process share it.
static HANDLE: LazyLock<Option<&'static Handle>> = LazyLock::new(|| {
    start().inspect_err(|error| tracing::warn!(%error, "no separate threads could be started for TLS handshakes, so they share the threads that serve requests")).ok()
});

/// What is left of [`PASSWORD_HASHES`].
static HASH_BUDGET: LazyLock<Mutex<Buckets<()>>> = LazyLock::new(|| Mutex::new(Buckets::new(PASSWORD_HASHES, 1)));

/// Set by [`keep_normal_priority`].
static NORMAL_PRIORITY: AtomicBool = AtomicBool::new(false);

/// From now on, handshakes and password checks of this process run on the ordinary threads.
pub fn keep_normal_priority() {
    NORMAL_PRIORITY.store(true, Ordering::Relaxed);
}

/// The low-priority runtime; `None` if it could not be started, or after [`keep_normal_priority`].
pub fn handle() -> Option<&'static Handle> {
    if NORMAL_PRIORITY.load(Ordering::Relaxed) { None } else { *HANDLE }
}

/// Runs one password hash: at normal priority within [`PASSWORD_HASHES`], and at low priority beyond it. Low priority also yields to every
/// other process, so on a busy host it would make an ordinary login time out.
///
/// The caller limits how many run at the same time. `work` must not start threads: they would keep the low priority.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    let is_flood = HASH_BUDGET.lock().take(&(), 1.0, Instant::now()).is_err();
    match handle() {
        Some(threads) if is_flood => threads.spawn_blocking(work),
        _ => tokio::task::spawn_blocking(work),
    }
}

fn start() -> io::Result<&'static Handle> {
    let lower_priority = || workers::lower_priority(NICE);
    let runtime = Builder::new_current_thread().enable_time().thread_name(NAME).on_thread_start(lower_priority).build()?;
    // Never dropped, as its first thread never ends.
    let runtime: &'static Runtime = Box::leak(Box::new(runtime));
    std::thread::Builder::new().name(NAME.to_owned()).spawn(move || {
        lower_priority();
        runtime.block_on(pending::<()>());
    })?;
    Ok(runtime.handle())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn handshakes_and_floods_of_hashes_have_low_priority_and_ordinary_hashes_do_not() {
        let look = || (std::thread::current().name().map(str::to_owned), rustix::process::getpriority_process(None).unwrap());
        let normal = look().1;
        for _ in 0..PASSWORD_HASHES.burst as usize {
            assert_eq!(spawn_blocking(look).await.unwrap().1, normal);
        }
        let looked = [handle().unwrap().spawn(async move { look() }).await, spawn_blocking(look).await];
        for (name, priority) in looked.map(Result::unwrap) {
            assert!(name.as_deref() == Some(NAME) && priority >= NICE, "{name:?} has priority {priority}");
        }
        tokio::time::advance(std::time::Duration::from_secs(3)).await;
        assert_eq!(spawn_blocking(look).await.unwrap().1, normal, "the budget refills after a flood");
    }
}
