//! Bringing values under the newest key of their environment, and retiring keys that wrap nothing any more. The leader's work.
//!
//! Where it stands follows from the state alone: a new leader goes on where the last one was.

use super::KeyTaskContext;
use crate::changes::ChangeWatcher;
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

/// How often it looks whether there is something to do.
const PERIOD: Duration = Duration::from_millis(500);
/// Bytes in one record: far below what a batch takes, so that it never delays a request for long.
const BYTES_MAX: usize = 1 << 20;

const _: () = assert!(BYTES_MAX + limits::SEALED_BYTES_MAX < limits::TRANSACTION_BYTES_MAX);

/// What one node remembers of its work; nothing of it must survive.
#[derive(Default)]
struct Progress {
    /// Where in each environment the search goes on.
    cursors: HashMap<EnvironmentName, SecretPath>,
    /// Since when a key was seen to wrap nothing.
    idle: HashMap<(EnvironmentName, u32), Instant>,
}

pub(super) async fn run(ctx: KeyTaskContext) {
    let (mut progress, mut changes) = (Progress::default(), ChangeWatcher::new(&ctx.engine, &ctx.replica));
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

/// Environments with more than one key, in which something may be done.
fn with_old_keys(view: &View) -> impl Iterator<Item = &Environment> {
    view.state.unsealed_environments().filter(|env| env.metadata.keys.len() > 1)
}

/// All values of one environment, batch by batch, and then the keys that are left without any.
async fn rewrap_environment(ctx: &KeyTaskContext, progress: &mut Progress, name: &EnvironmentName) -> Result<(), String> {
    loop {
        let view = ctx.engine.view();
        let Ok(env) = view.state.environment(name) else { return Ok(()) };
        let newest = env.metadata.newest_key();
        let older: Vec<u32> = env.metadata.keys.iter().map(|(version, _)| *version).filter(|version| *version < newest).collect();
        if older.iter().all(|version| view.state.keys().uses(name, *version) == 0) {
            // A new value that waits for an outside system is brought under no other key: it is a version soon, or gone.
            // What areas have sealed is brought along by managers of their own, such as `tasks/pki.rs`.
            let (rotation, areas) = (view.state.rotation(), view.state.areas());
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
            // From the start again at the next look: something came in behind the search.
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

/// The next values under an older key, rewrapped; and where the search goes on, unless it is through.
async fn next_batch(
    ctx: &KeyTaskContext,
    view: &Arc<View>,
    name: &EnvironmentName,
    cursor: Option<&SecretPath>,
) -> Result<(Vec<Rewrap>, Option<SecretPath>), String> {
    let (engine, view, name) = (ctx.engine.clone(), view.clone(), name.clone());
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
                // Destroyed since the view was taken, or brought along already.
                let Some(payload) = payload else { continue };
                let sealed = engine.barrier.rewrap(&env.metadata, &version.seal, &payload).map_err(|error| error.to_string())?;
                let Some(sealed) = sealed else { continue };
                let item = Rewrap { path: secret.path.clone(), secret: secret.id, version: version.number, sealed };
                bytes += item.bytes();
                batch.push(item);
            }
            // All versions of a secret go together, so that the cursor stands between secrets.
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
