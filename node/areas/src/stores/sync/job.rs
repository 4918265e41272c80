//! A sync job: one task for one secret, with its context. The secret's row (`StoreCopy`) is its last recorded sync state in one
//! store.

use super::Leader;
use super::link::{Link, error};
use super::planner::{PlannedTask, Task};
use super::value::Plaintext;
use node_adapters::stores::{ErrorKind, RemoteState, StoreError, StoreKind};
use node_core::engine::View;
use node_core::engine::rules::Candidate;
use node_domain::areas::stores::{CopyStep, CopyUpdate, Drift, DriftKind, Route, StoreCopy};
use node_domain::decide::{Clearance, Purpose};
use node_domain::ids::EnvironmentName;
use node_domain::limits;
use node_domain::sealed::Sealed;
use node_domain::secret::{Secret, VersionState};
use std::sync::Arc;
use storage_crypto::secret_bytes::SecretBytes;

/// For this long after a change, a store that reports the previous version is lagging, and has not been rolled back.
const LAG_MS_MAX: u64 = 60_000;

/// The drift of a secret that has no value in the store.
pub(super) fn drift_without_value(state: &RemoteState) -> DriftKind {
    if matches!(state, RemoteState::Disabled(_)) { DriftKind::Disabled } else { DriftKind::Deleted }
}

/// What is to be recorded after a task, if anything.
pub(super) type Outcome = Result<Option<CopyUpdate>, StoreError>;

pub(super) struct Job {
    pub(super) leader: Arc<Leader>,
    /// The state that it was planned on.
    pub(super) view: Arc<View>,
    pub(super) environment: EnvironmentName,
    pub(super) link: Arc<Link>,
    pub(super) route: Arc<Route>,
    pub(super) copy: StoreCopy,
    pub(super) secret: Option<Arc<Secret>>,
    pub(super) task: Task,
    pub(super) listed_name: Option<String>,
    /// The id of the scan that is waiting for this secret to be compared.
    pub(super) scan: Option<u64>,
    /// Failed attempts in a row before this one.
    pub(super) failures: u32,
}

/// A failure of this one secret.
pub(super) fn invalid(why: impl ToString) -> StoreError {
    error(ErrorKind::Invalid, why.to_string())
}

/// The error for inconsistent responses, as from a store that lags. The task is retried.
pub(super) fn inconsistent() -> StoreError {
    error(ErrorKind::Unavailable, "the store gives conflicting answers about its current version")
}

impl Job {
    pub(super) fn new(
        leader: Arc<Leader>,
        view: Arc<View>,
        environment: EnvironmentName,
        link: Arc<Link>,
        PlannedTask { route, copy, secret, task, listed_name }: PlannedTask,
        scan: Option<u64>,
        failures: u32,
    ) -> Job {
        Job { leader, view, environment, link, route, copy, secret, task, listed_name, scan, failures }
    }

    pub(super) fn update(&self, step: CopyStep, copy: StoreCopy) -> CopyUpdate {
        CopyUpdate { step, copy, newest: self.secret.as_ref().map_or(0, |secret| secret.newest), values: Vec::new() }
    }

    /// Returns the row with its error cleared, as after a successful task.
    pub(super) fn row(&self) -> StoreCopy {
        StoreCopy { error: String::new(), ..self.copy.clone() }
    }

    /// Returns an update only if the row has changed.
    pub(super) fn if_changed(&self, step: CopyStep, copy: StoreCopy) -> Option<CopyUpdate> {
        (copy != self.copy).then(|| self.update(step, copy))
    }

    /// Marks the copy as drifted, which stops its sync. Displaced versions that were found earlier are kept.
    pub(super) fn drifted(&self, mut copy: StoreCopy, kind: DriftKind, remote: Option<String>) -> Option<CopyUpdate> {
        let displaced = copy.drift.take().map(|drift| drift.displaced).unwrap_or_default();
        self.if_changed(CopyStep::Drifted, StoreCopy { drift: Some(Drift { kind, remote, displaced }), ..copy })
    }

    /// Whether a drift resolution chose to replace a disabled remote version. It signals that by leaving `remote` empty and the
    /// version's id in `other_remote`.
    pub(super) fn may_enable(&self) -> bool {
        self.copy.remote.is_none() && self.copy.other_remote.is_some()
    }

    /// When the newest version becomes unreadable. A rotation due date is not an expiry.
    pub(super) fn expires_ms(&self) -> Option<u64> {
        let secret = self.secret.as_ref()?;
        Some(secret.expires_at(secret.live()?)?.as_ms())
    }

    /// Whether the store may still report the state from before the last change. AWS is eventually consistent.
    pub(super) fn may_lag(&self) -> bool {
        self.link.kind == StoreKind::Aws && self.leader.now() < self.copy.synced.plus_ms(LAG_MS_MAX)
    }

    /// Notes in a row that the store has the secret's newest version.
    pub(super) fn set_current(&self, copy: &mut StoreCopy) {
        if let Some(secret) = &self.secret {
            copy.secret = secret.id;
            copy.version = secret.newest;
        }
    }

    /// The newest value in Holdfast, as it is stored and decrypted, for comparisons. `None` if there is none.
    pub(super) async fn local_value(&self) -> Result<Option<(Sealed, Plaintext)>, StoreError> {
        let Some(version) = self.secret.as_deref().and_then(Secret::live) else { return Ok(None) };
        self.decrypt(Purpose::Comparison.clearance(&version.seal)).await.map(Some)
    }

    /// The newest value in the form in which it is sent. `recorded` is a view that contains the intent to send it.
    pub(super) async fn outgoing(&self, recorded: &View) -> Result<SecretBytes, StoreError> {
        let clearance =
            self.secret.as_deref().and_then(|secret| recorded.state.push_clearance(&self.environment, &self.copy.store, secret));
        let (_, plain) = self.decrypt(clearance.ok_or_else(|| invalid("the push is not recorded"))?).await?;
        plain.render(&self.route.field).map_err(invalid)
    }

    async fn decrypt(&self, clearance: Clearance<'_>) -> Result<(Sealed, Plaintext), StoreError> {
        let newest = self.secret.as_ref().and_then(|secret| Some((secret.id, secret.live()?)));
        let (id, version) = newest.ok_or_else(|| invalid("it has no value"))?;
        let opened = self.leader.context.services.decrypt_version(&self.view, &self.environment, id, version, clearance).await;
        opened.map(|(sealed, bytes)| (sealed, Plaintext { bytes, is_structured: version.seal.structured })).map_err(invalid)
    }

    /// Whether any readable version of the secret has this value of the store.
    pub(super) async fn has_version_with(&self, remote: &SecretBytes) -> bool {
        let Some(secret) = &self.secret else { return false };
        for version in secret.versions.iter().rev().filter(|version| version.state == VersionState::Live) {
            if let Ok((_, bytes)) = self
                .leader
                .context
                .services
                .decrypt_version(&self.view, &self.environment, secret.id, version, Purpose::Comparison.clearance(&version.seal))
                .await
                && (Plaintext { bytes, is_structured: version.seal.structured }).is_rendered_as(
                    self.link.kind,
                    &self.copy.field,
                    remote,
                )
            {
                return true;
            }
        }
        false
    }

    /// Encrypts a value read from the store. With `is_for_readers`, it will become the current version, and so must pass the
    /// value rules.
    pub(super) fn seal(&self, plain: &Plaintext, is_for_readers: bool) -> Result<Sealed, StoreError> {
        if plain.bytes.len() > limits::VALUE_BYTES_MAX {
            return Err(invalid(format!("the value has {} bytes; the limit is {}", plain.bytes.len(), limits::VALUE_BYTES_MAX)));
        }
        let services = &self.leader.context.services;
        let view = self.leader.view();
        let plaintext = plain.bytes.expose();
        let structured = plain.is_structured;
        let env = &view.state.environment(&self.environment).map_err(invalid)?.metadata;
        let mut sealed = services.barrier.seal(env, plaintext, structured).map_err(invalid)?;
        let kind = self.secret.as_ref().map(|secret| secret.about.kind).unwrap_or_default();
        let candidate = Candidate { environment: &self.environment, path: &self.copy.path, kind, plaintext, structured };
        sealed.checked = is_for_readers.then(|| services.rules.check(&view.state.guard().rules, &candidate)).flatten();
        match sealed.checked.as_ref().and_then(|checked| checked.broken.as_ref()) {
            Some((rule, why)) => Err(invalid(format!("rule {rule} refuses the store's value: {why}"))),
            None => Ok(sealed),
        }
    }

    /// A keyed hash that recognizes a value of this path without keeping it.
    pub(super) fn digest(&self, bytes: &[u8]) -> u64 {
        let input: [&[u8]; 6] =
            [b"store-copy\0", self.environment.as_str().as_bytes(), b"\0", self.copy.path.as_str().as_bytes(), b"\0", bytes];
        self.leader.context.services.barrier.fingerprint(&zeroize::Zeroizing::new(input.concat()))
    }
}
