//! The leader's task that rewraps values with the newest key of their environment, and retires unused key versions.
//!
//! Progress is derived from the state alone, so a new leader resumes where the previous one stopped.
//!
//! A rotation adds a version immediately, and new values use it. The leader rewraps the data keys of older values in bounded
//! batches.
//!
//! - The ciphertext and the value id stay the same. A separate record changes the payload and its digest, and nothing else of the
//!   version.
//! - The whole payload passes through the log again. That writes each value once more, but is simpler than combining a partial
//!   payload with stored bytes inside `apply`.
//! - The state counts the values of each key version. The count is derived from the secrets, so no digest covers it. An unused
//!   version is retired after `keys.retire_after_ms`, which is longer than any call can last.
//! - A reader may have the old state and the new bytes, or the reverse. Bytes with an unexpected digest are accepted if they
//!   decrypt under the *same value id*, with the key version in their own header. A value id is never reused, so this yields the
//!   same value or fails.
//! - A snapshot reads values after it has captured the state. If a value now uses a key that this state lacks, the node restarts
//!   the snapshot from a newer state.

use super::KeyTaskContext;
use super::change_watcher::ChangeWatcher;
use node_core::engine::View;
use node_core::fault;
use node_core::seal::rotation::submit;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::keys::{KeysSystemCommand, Rewrap};
use node_domain::limits;
use node_domain::secret::VersionState;
use node_domain::state::Environment;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often the task checks for work.
const PERIOD: Duration = Duration::from_millis(500);
/// Target size of one rewrap record. It is far below the limit of a log batch, so that it never delays requests for long.
const BYTES_MAX: usize = 1 << 20;

const _: () = assert!(BYTES_MAX + limits::SEALED_BYTES_MAX < limits::TRANSACTION_BYTES_MAX);

/// In-memory progress, which is safe to lose.
#[derive(Default)]
struct Progress {
    /// Where the scan resumes in each environment.
    cursors: HashMap<EnvironmentName, SecretPath>,
    /// When each key version was first seen unused.
    idle: HashMap<(EnvironmentName, u32), Instant>,
}

pub(super) async fn run(ctx: KeyTaskContext) {
    let mut progress = Progress::default();
    let mut changes = ChangeWatcher::new(&ctx.engine, &ctx.replica);
    loop {
        tokio::time::sleep(PERIOD).await;
        if !ctx.replica.is_leader() {
            progress = Progress::default();
            changes.next().await;
            continue;
        }
        let view = ctx.engine.view();
        let names: Vec<EnvironmentName> = with_old_keys(&view).map(|environment| environment.metadata.name.clone()).collect();
        drop(view);
        if names.is_empty() {
            changes.next().await;
        }
        for name in names {
            if let Err(why) = rewrap_environment(&ctx, &mut progress, &name).await {
                tracing::warn!(environment = %name, why, "values could not be re-encrypted with the newer key; it will be retried");
            }
        }
    }
}

/// Returns the unsealed environments that have more than one key version.
fn with_old_keys(view: &View) -> impl Iterator<Item = &Environment> {
    view.state.unsealed_environments().filter(|env| env.metadata.keys.len() > 1)
}

/// Rewraps an environment's values in batches, then retires the key versions that are no longer used.
async fn rewrap_environment(ctx: &KeyTaskContext, progress: &mut Progress, name: &EnvironmentName) -> Result<(), String> {
    loop {
        let view = ctx.engine.view();
        let Ok(env) = view.state.environment(name) else { return Ok(()) };
        let newest = env.metadata.newest_key();
        let older: Vec<u32> = env.metadata.keys.iter().map(|(version, _)| *version).filter(|version| *version < newest).collect();
        if older.iter().all(|version| view.state.keys().uses(name, *version) == 0) {
            // A rotation's pending value is not rewrapped, because it soon becomes a version or is discarded. Areas rewrap their
            // data in their own tasks, such as `tasks/pki.rs`.
            let rotation = view.state.rotation();
            let areas = view.state.areas();
            let is_unused = |version: &u32| !rotation.needs_key(name, *version) && areas.sealed_by(name, *version).is_none();
            let unused: Vec<u32> = older.into_iter().filter(is_unused).collect();
            return retire(ctx, progress, name, &unused).await;
        }
        let started = Instant::now();
        let (batch, cursor) = next_batch(ctx, &view, name, progress.cursors.get(name)).await?;
        match cursor {
            Some(cursor) => drop(progress.cursors.insert(name.clone(), cursor)),
            None => drop(progress.cursors.remove(name)),
        }
        if batch.is_empty() {
            // The remaining values are behind the cursor, so the next pass starts from the beginning.
            return Ok(());
        }
        let count = u32::try_from(batch.len()).unwrap_or(u32::MAX);
        fault::point("rewrap: gathered");
        let command = KeysSystemCommand::Rewrap { environment: name.clone(), items: batch };
        match submit(&ctx.engine, "rewrap", command).await.map_err(|refused| refused.to_string())? {
            Ok(_) => metrics::counter!("holdfast_values_rewrapped_total").increment(count.into()),
            Err(rejection) => return Err(rejection.to_string()),
        }
        fault::point("rewrap: committed");
        let pace = Duration::from_secs_f64(f64::from(count) / f64::from(ctx.config.rewrap_per_second));
        tokio::time::sleep(pace.saturating_sub(started.elapsed())).await;
        if !ctx.replica.is_leader() {
            return Ok(());
        }
    }
}

/// Rewraps the next batch of values that use an older key. Also returns the new cursor, or `None` at the end of the scan.
async fn next_batch(
    ctx: &KeyTaskContext,
    view: &Arc<View>,
    name: &EnvironmentName,
    cursor: Option<&SecretPath>,
) -> Result<(Vec<Rewrap>, Option<SecretPath>), String> {
    let engine = ctx.engine.clone();
    let view = view.clone();
    let name = name.clone();
    let cursor = cursor.map(ToString::to_string).unwrap_or_default();
    let task = raft::offload(move || {
        let env = view.state.environment(&name).map_err(|rejection| rejection.to_string())?;
        let newest = env.metadata.newest_key();
        let mut batch = Vec::new();
        let mut bytes = 0;
        for secret in env.under(&Folder::default(), &cursor) {
            let old = secret.versions.iter().filter(|version| version.seal.key_version < newest);
            for version in old.filter(|version| version.state != VersionState::Destroyed) {
                let key = (secret.id, version.number);
                let payload = engine.values.find_uncached(&name, key).map_err(|error| error.to_string())?;
                // Destroyed since the view was taken, or already rewrapped.
                let Some(payload) = payload else { continue };
                let sealed = engine.barrier.rewrap(&env.metadata, &version.seal, &payload).map_err(|error| error.to_string())?;
                let Some(sealed) = sealed else { continue };
                let item = Rewrap { path: secret.path.clone(), secret: secret.id, version: version.number, sealed };
                bytes += item.bytes();
                batch.push(item);
            }
            // All versions of a secret share a batch, because the cursor points between secrets.
            if batch.len() + limits::VERSIONS_MAX as usize > limits::REWRAP_ITEMS_MAX || bytes > BYTES_MAX {
                return Ok((batch, Some(secret.path.clone())));
            }
        }
        Ok((batch, None))
    });
    task.await.map_err(|error| error.to_string())?
}

/// Retires the keys that have wrapped nothing for long enough.
async fn retire(ctx: &KeyTaskContext, progress: &mut Progress, name: &EnvironmentName, versions: &[u32]) -> Result<(), String> {
    progress.idle.retain(|(environment, version), _| environment != name || versions.contains(version));
    for version in versions {
        let since = *progress.idle.entry((name.clone(), *version)).or_insert_with(Instant::now);
        if since.elapsed() < Duration::from_millis(ctx.config.retire_after_ms) {
            continue;
        }
        fault::point("rewrap: retiring");
        let command = KeysSystemCommand::RetireEnvironmentKey { environment: name.clone(), version: *version };
        match submit(&ctx.engine, "rewrap", command).await.map_err(|refused| refused.to_string())? {
            Ok(_) => tracing::info!(environment = %name, version, "retired a key version that no longer encrypts any data"),
            Err(rejection) => return Err(rejection.to_string()),
        }
        progress.idle.remove(&(name.clone(), *version));
    }
    Ok(())
}
