//! Points at which a test may end the process, as a crash would, hold it, or have something go wrong. Nothing in a release build.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// Rows that this process has written, where a test has the others damaged.
static WRITTEN: Mutex<BTreeSet<Vec<u8>>> = Mutex::new(BTreeSet::new());
const ROWS_AT_REST: &str = "stores: rows at rest are damaged";
/// How often whoever is held looks whether it may go on.
const HOLD_POLL_EVERY: Duration = Duration::from_millis(10);

/// Whether a test wants a row to read as damaged: every row always, or each until this process has written it.
pub(crate) fn is_damaged_row(key: &[u8]) -> bool {
    is_set("stores: every row is damaged") || is_set(ROWS_AT_REST) && !WRITTEN.lock().contains(key)
}

/// Notes that a row was written.
pub(crate) fn row_written(key: &[u8]) {
    if is_set(ROWS_AT_REST) {
        WRITTEN.lock().insert(key.to_vec());
    }
}

/// Ends the process here when `HOLDFAST_FAULT` names this point.
pub fn point(name: &str) {
    if is_set(name) {
        tracing::error!(name, "a test ends this process here");
        std::process::abort();
    }
}

/// Waits here for as long as a test holds this point, which may kill the process, or end what it is about to ask.
///
/// `HOLDFAST_HOLD` names a folder. Its file `point` says which point is held, and whoever comes there leaves a file with the process in it.
pub async fn hold(name: &str, label: &str) {
    if !cfg!(debug_assertions) {
        return;
    }
    let Some(folder) = std::env::var_os("HOLDFAST_HOLD") else { return };
    let folder = Path::new(&folder);
    let is_held = || std::fs::read_to_string(folder.join("point")).is_ok_and(|held| held == name);
    if !is_held() {
        return;
    }
    let pid_file = folder.join(label.replace('/', "-"));
    if let Err(error) = std::fs::write(&pid_file, std::process::id().to_string()) {
        tracing::error!(%error, name, "a test does not hear who is held");
    }
    while is_held() {
        tokio::time::sleep(HOLD_POLL_EVERY).await;
    }
}

/// Whether a test wants this to go wrong.
pub fn is_set(name: &str) -> bool {
    cfg!(debug_assertions) && std::env::var("HOLDFAST_FAULT").is_ok_and(|wanted| wanted == name)
}
