//! Restores an environment's secrets into the running cluster. Old values are written as new versions, with the caller's
//! permissions.
//!
//! History is preserved: nothing is rewound, and every restored value is a write in the journal. Unchanged values are skipped, so
//! repeating an interrupted restore resumes it.
//!
//! The running state is compared with one replayed from snapshots, and the differences are written as ordinary transactions, so
//! value rules apply. Each item expects the version that was compared: a concurrent write wins, and the restore reports it.

use crate::api::rotation::warnings;
use crate::api::write::WriteTarget;
use crate::request::{Caller, ServiceContext};
use node_core::engine::values::ValueKey;
use node_core::restore::FoldedState;
use node_core::status::Refused;
use node_domain::command::{Expectation, TransactChange, TransactItem};
use node_domain::decide::Purpose;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::{add_writer, is_author_bound, is_mount};
use node_domain::sealed::Payload;
use node_domain::secret::{MetadataPatch, Secret, SecretMetadata, Version};
use node_domain::{Command, ObjectKind, Rejection, State, limits};
use proto::v1;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The maximum number of values that are read ahead of the writer.
const QUEUE_MAX: usize = 64;

/// The scope and options of an in-place restore.
#[derive(Clone, Debug)]
pub(crate) struct RestoreSpec {
    pub(crate) environment: EnvironmentName,
    /// One secret, or all below a folder.
    pub(crate) scope: Scope,
    /// Whether to delete the secrets that had no value at the restore point.
    pub(crate) delete_newer: bool,
    /// Whether to also restore values that were destroyed after the restore point.
    pub(crate) include_destroyed: bool,
}

/// The secrets of an environment to restore.
#[derive(Clone, Debug)]
pub(crate) enum Scope {
    Secret(SecretPath),
    Folder(Folder),
}

impl Scope {
    /// The subject for audit records.
    pub(crate) fn as_str(&self) -> &str {
        match self {
            Scope::Secret(path) => path.as_str(),
            Scope::Folder(folder) => folder.as_str(),
        }
    }
}

/// How one path differs from the restore point.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) path: SecretPath,
    pub(crate) kind: ChangeKind,
    /// The newest version in the current state, or 0 if the path has no secret.
    current_version: u64,
    /// The key, version and metadata at the restore point. `None` for a newer secret.
    past: Option<(ValueKey, Version, SecretMetadata)>,
    current_bytes: u32,
    /// Whether the value at the restore point was destroyed afterwards.
    pub(crate) is_destroyed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    /// The secret has no readable value now.
    Missing,
    /// The secret has a different value now.
    Modified,
    /// The secret had no readable value at the restore point.
    Newer,
}

impl Change {
    /// The key of the value at the restore point.
    pub(crate) fn value(&self) -> Option<ValueKey> {
        self.past.as_ref().map(|(key, ..)| *key)
    }

    /// Converts the change for the client, without any secret contents.
    pub(crate) fn to_proto(&self, current: &State, spec: &RestoreSpec) -> v1::RestoreDifference {
        let (then_version, then_bytes) =
            self.past.as_ref().map_or((0, 0), |((_, version), past, _)| (*version, past.seal.size_bytes));
        let kind = match self.kind {
            ChangeKind::Missing => v1::RestoreDifferenceKind::ComesBack,
            ChangeKind::Modified => v1::RestoreDifferenceKind::ChangesBack,
            ChangeKind::Newer => v1::RestoreDifferenceKind::Newer,
        };
        let warn = if self.kind == ChangeKind::Newer { warnings::for_removal } else { warnings::for_write };
        v1::RestoreDifference {
            path: self.path.to_string(),
            kind: kind.into(),
            now_version: self.current_version,
            then_version,
            now_bytes: self.current_bytes,
            then_bytes,
            destroyed: self.is_destroyed,
            warning: if spec.includes(self) {
                warn(current, &spec.environment, self.path.as_str())
            } else {
                self.is_destroyed.then(|| {
                    format!("{} v{then_version} was destroyed, and is restored only with --include-destroyed", self.path)
                })
            },
        }
    }
}

/// Returns the differences between `past` and `current`, sorted by path. Separately written values are compared only if the
/// caller `may_read` them, because others could use that to test guesses.
///
/// # Errors
/// If the environment does not exist in both states.
pub(crate) fn diff(
    past: &State,
    current: &State,
    spec: &RestoreSpec,
    may_read: impl Fn(&SecretPath) -> bool,
) -> Result<Vec<Change>, Rejection> {
    let past = past.environment(&spec.environment)?;
    let current = current.environment(&spec.environment)?;
    if past.metadata.id != current.metadata.id {
        return Err(Rejection::missing(ObjectKind::Environment, format!("{} at that time", spec.environment)));
    }
    let mut found = Vec::new();
    for old in past.secrets.values().filter(|old| spec.covers(&old.path)) {
        let Ok(version) = old.readable(None) else { continue };
        found.extend(diff_secret(old, version, current.secrets.get(&old.path).map(|current| &**current), may_read(&old.path)));
    }
    for new in current.secrets.values().filter(|new| spec.covers(&new.path)) {
        let existed = past.secrets.get(&new.path).is_some_and(|old| old.readable(None).is_ok());
        let Some(live) = new.readable(None).ok().filter(|_| !existed) else { continue };
        let path = new.path.clone();
        let kind = ChangeKind::Newer;
        found.push(Change {
            path,
            kind,
            current_version: new.newest,
            past: None,
            current_bytes: live.seal.size_bytes,
            is_destroyed: false,
        });
    }
    found.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(found)
}

fn diff_secret(old: &Secret, version: &Version, current: Option<&Secret>, may_read: bool) -> Option<Change> {
    let live = current.and_then(|current| current.readable(None).ok());
    let same_value =
        |live: &Version| live.seal.value_id == version.seal.value_id || (may_read && live.reuse.is_same_value(&version.reuse));
    let kind = match live {
        None => ChangeKind::Missing,
        Some(live) if same_value(live) => return None,
        Some(_) => ChangeKind::Modified,
    };
    Some(Change {
        path: old.path.clone(),
        kind,
        current_version: current.map_or(0, |current| current.newest),
        past: Some(((old.id, version.number), version.clone(), SecretMetadata::clone(&old.about))),
        current_bytes: live.map_or(0, |live| live.seal.size_bytes),
        is_destroyed: false,
    })
}

impl RestoreSpec {
    fn covers(&self, path: &SecretPath) -> bool {
        match &self.scope {
            Scope::Secret(exact) => exact == path,
            Scope::Folder(folder) => folder.contains(path.as_str()),
        }
    }

    /// Whether the restore applies this change.
    pub(crate) fn includes(&self, change: &Change) -> bool {
        (change.kind != ChangeKind::Newer || self.delete_newer) && (!change.is_destroyed || self.include_destroyed)
    }
}

/// Writes the changes in as few transactions as the limits allow, and sends the number of completed paths to `progress`.
///
/// # Errors
/// If the caller may not write a secret, or it has changed since the comparison. Earlier transactions stay committed.
pub(crate) async fn apply(
    services: &Arc<ServiceContext>,
    caller: &Caller,
    spec: &RestoreSpec,
    snapshot: FoldedState,
    changes: Vec<Change>,
    progress: mpsc::Sender<u64>,
) -> Result<u64, Refused> {
    let past = snapshot.applied.state.clone();
    let wanted: HashMap<ValueKey, Change> = changes
        .iter()
        .filter(|change| spec.includes(change))
        .filter_map(|change| change.past.as_ref().map(|(key, ..)| (*key, change.clone())))
        .collect();
    check_moved(services, caller, spec, &changes).await?;
    let mut batch = Batch::new(services, caller, spec);
    for change in changes.iter().filter(|change| change.kind == ChangeKind::Newer && spec.includes(change)) {
        let expect = Some(Expectation::Version(change.current_version));
        batch.add(TransactItem { path: change.path.clone(), expect, change: TransactChange::Delete }, &progress).await?;
    }
    let (sender, mut values) = mpsc::channel(QUEUE_MAX);
    let keys: std::collections::HashSet<ValueKey> = wanted.keys().copied().collect();
    let reader = tokio::task::spawn_blocking(move || {
        snapshot.each_value(
            |key| keys.contains(key),
            |key, payload| {
                // Stop reading if the writer has dropped the receiver.
                sender.blocking_send((key, payload)).is_ok()
            },
        )
    });
    while let Some((key, payload)) = values.recv().await {
        let Some(change) = wanted.get(&key) else { continue };
        match build_item(services, caller, spec, &past, change, &payload) {
            Ok(item) => batch.add(item, &progress).await?,
            Err(rejection) => return Err(batch.record_rejection(change, rejection).await),
        }
    }
    let read = reader.await.map_err(|error| Refused::fault("read a snapshot", &error))?;
    read.map_err(|error| Refused::fault("read a snapshot", &error))?;
    batch.flush(&progress).await?;
    Ok(batch.done)
}

/// A moved secret is protected by its current path, so restoring it at its old path is authorized and recorded as a read of the
/// current one.
async fn check_moved(
    services: &Arc<ServiceContext>,
    caller: &Caller,
    spec: &RestoreSpec,
    changes: &[Change],
) -> Result<(), Refused> {
    let view = services.view();
    let current = view.state.environment(&spec.environment)?;
    let moved = changes.iter().filter(|change| spec.includes(change)).filter_map(|change| {
        let ((id, _), ..) = change.past.as_ref()?;
        let relocated = current.secret_by_id(*id).filter(|secret| secret.path != change.path)?;
        Some(relocated.path.clone())
    });
    let moved: Vec<_> = moved.collect();
    let Err(refused) = services.record_reads(caller, &spec.environment, &moved).await? else { return Ok(()) };
    tracing::debug!(%refused, "a restore was refused because it would have read secrets that were moved");
    // The error omits the current path, which the caller may not be allowed to know.
    Err(Refused::permission_denied(
        "some of the secrets were moved to paths that you may not read: ask someone who may, or restore the others separately",
    ))
}

/// Decrypts one value with the keys of the restore point, and encrypts it with the current ones.
fn build_item(
    services: &ServiceContext,
    caller: &Caller,
    spec: &RestoreSpec,
    past: &State,
    change: &Change,
    payload: &Payload,
) -> Result<TransactItem, Rejection> {
    let Some((_, version, metadata)) = &change.past else {
        return Err(Rejection::invalid("a secret that was created after the restore point cannot be restored"));
    };
    let view = services.view();
    // A value rule that inspects the contents leaks information about them, so it requires permission to read.
    let mut rules = view.state.guard().rules.rules_for(&spec.environment, &change.path, metadata.kind);
    if rules.any(|rule| rule.checks_content()) {
        let access = caller.access(&view, caller.token(&view)?);
        view.state.authorize(&access, Capability::Read, Some(&spec.environment), change.path.clone())?;
    }
    let past_env = past.environment(&spec.environment)?;
    let plaintext = services.barrier.open_uncached(&past_env.metadata, Purpose::Rewrite.clearance(&version.seal), payload);
    let plaintext = plaintext.map_err(|error| Rejection::NodeFault(format!("{}: {error}", change.path)))?;
    let current_env = view.state.environment(&spec.environment)?.metadata.clone();
    let target = WriteTarget {
        environment: &spec.environment,
        path: &change.path,
        kind: metadata.kind,
        structured: version.seal.structured,
    };
    let mut sealed = services.seal_checked(&view, &current_env, &target, plaintext.expose())?;
    let origin = past.origin_from((&spec.environment, past_env.secret(&change.path)?, version), &sealed.reuse);
    sealed.reuse = sealed.reuse.with_origin(Some(origin));
    let expect =
        Some(if change.kind == ChangeKind::Missing { Expectation::Absent } else { Expectation::Version(change.current_version) });
    let patch = restored_metadata(&spec.environment, &change.path, &version.created_by, metadata);
    let put = TransactChange::Put { sealed: Box::new(sealed), about: Box::new(patch) };
    Ok(TransactItem { path: change.path.clone(), expect, change: put })
}

/// Returns the metadata of a restored secret, which the caller now writes under their own name. Some secrets take effect with
/// their writer's authority ([`is_author_bound`]); these keep a note of the previous writer.
fn restored_metadata(
    environment: &EnvironmentName,
    path: &SecretPath,
    writer: &PrincipalName,
    metadata: &SecretMetadata,
) -> MetadataPatch {
    let mut patch = MetadataPatch::from_metadata(metadata);
    if let Some(custom) = patch.custom.as_mut().filter(|_| is_author_bound(environment, path.as_str())) {
        add_writer(custom, writer);
    }
    patch
}

/// Collects items into transactions.
struct Batch {
    services: Arc<ServiceContext>,
    caller: Caller,
    environment: EnvironmentName,
    items: Vec<TransactItem>,
    bytes: usize,
    done: u64,
}

impl Batch {
    fn new(services: &Arc<ServiceContext>, caller: &Caller, spec: &RestoreSpec) -> Batch {
        let services = services.clone();
        let caller = caller.clone();
        let environment = spec.environment.clone();
        Batch { services, caller, environment, items: Vec::new(), bytes: 0, done: 0 }
    }

    async fn add(&mut self, item: TransactItem, progress: &mpsc::Sender<u64>) -> Result<(), Refused> {
        let full = self.items.len() >= limits::TRANSACTION_ITEMS_MAX;
        if full || is_mount(&self.environment, item.path.as_str()) || self.bytes + item.bytes() > limits::TRANSACTION_BYTES_MAX {
            self.flush(progress).await?;
        }
        self.bytes += item.bytes();
        self.items.push(item);
        Ok(())
    }

    /// Records that a change was rejected, and returns the error.
    async fn record_rejection(&self, change: &Change, rejection: Rejection) -> Refused {
        let environment = self.environment.to_string();
        let item = v1::TransactItem { path: change.path.to_string(), ..v1::TransactItem::default() };
        let request = v1::TransactRequest { environment, items: vec![item] };
        let fallback = rejection.clone();
        let recorded = self
            .services
            .submit(&self.caller.follow_up().with_operation(Operation::SecretTransact), &request, Err(rejection))
            .await;
        recorded.err().unwrap_or_else(|| fallback.into())
    }

    async fn flush(&mut self, progress: &mpsc::Sender<u64>) -> Result<(), Refused> {
        if self.items.is_empty() {
            return Ok(());
        }
        let items = std::mem::take(&mut self.items);
        self.bytes = 0;
        self.done += items.len() as u64;
        let environment = self.environment.clone();
        let request = v1::TransactRequest { environment: environment.to_string(), ..v1::TransactRequest::default() };
        let command = Command::Transact { environment, items };
        self.services.submit(&self.caller.follow_up().with_operation(Operation::SecretTransact), &request, Ok(command)).await?;
        // The receiver may have been dropped.
        let _ = progress.send(self.done).await;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::policy::vault_settings::WRITERS;

    #[test]
    fn restoring_a_vault_setting_records_the_caller_as_its_writer() {
        let eve = PrincipalName::parse("eve").unwrap();
        let writers = |environment: &str, path: &str| {
            let environment = EnvironmentName::parse(environment).unwrap();
            let path = SecretPath::parse(path).unwrap();
            restored_metadata(&environment, &path, &eve, &SecretMetadata::default()).custom.unwrap().remove(WRITERS)
        };
        assert_eq!(writers("vault", "roles-elsewhere/jwt/ci").as_deref(), Some("eve"));
        assert_eq!((writers("vault", "kv/ci"), writers("production", "policies/ci")), (None, None));
    }
}
