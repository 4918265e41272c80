//! The sync state of one secret in one external store (a *copy*). A copy has *drifted* if Holdfast and the store disagree about
//! it. The *owner mark* is metadata in the store that names the cluster and environment that sync the secret.

use super::Route;
use crate::ids::{IdentityName, SecretId, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::secret::Secret;
use crate::words::words;
use serde::{Deserialize, Serialize};

words! {
    /// How the two sides disagree. New kinds are added at the end.
    DriftKind, "the kind of drift" {
        /// The copy has a value that Holdfast did not write.
        Edited "edited",
        /// The secret is gone from the store.
        Deleted "deleted",
        /// Both sides had the secret, with different values, before it was first synced.
        Exists "exists",
        /// The secret has the owner mark of another cluster or environment.
        Owned "owned",
        /// Holdfast overwrote another writer's concurrent change, because the store has no conditional writes.
        Displaced "displaced",
        /// A newer value was pulled from the backup store during an outage, and the primary store has recovered with the older
        /// value.
        Behind "behind",
        /// Someone has disabled the current version in the store.
        Disabled "disabled",
    }
}

words! {
    /// The side that wins.
    Keep, "keep" {
        /// Holdfast.
        Ours "ours",
        /// The store.
        Theirs "theirs",
    }
}

words! {
    /// The state of a copy, as users see it.
    CopyState, "the state of a copy" {
        /// Both sides have the same value.
        Synced "synced",
        /// The leader has work to do.
        Pending "pending",
        /// It is stopped until someone resolves it.
        Drift "drift",
        /// The last attempt failed. It is retried.
        Failed "failed",
        /// Its secret is deleted or no longer selected, and the copy stays in the store.
        Kept "kept",
    }
}

/// One secret in one store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreCopy {
    /// The store. For a pull route, always its primary store.
    pub store: IdentityName,
    /// The secret's path in Holdfast.
    pub path: SecretPath,
    /// Invariant: it exists, and [has copies](Route::has_copies_in) in `store`.
    pub route: IdentityName,
    /// The name in the store.
    pub name: String,
    /// The [target](Route::target) from which `name` was derived.
    pub target: String,
    /// The field that is pushed, or empty.
    pub field: String,
    /// The row's revision: the record that last changed it, or 0 for a new row. An update based on another revision is dropped.
    pub turn: u64,
    /// The secret that `version` belongs to.
    pub secret: SecretId,
    /// The version in Holdfast that corresponds to `remote`; 0 if unknown.
    pub version: u64,
    /// The id of the store's version, as last confirmed.
    pub remote: Option<String>,
    /// When the store created that version, by its own clock; 0 if unknown.
    pub remote_created_ms: u64,
    /// Push: the id before `remote`, which a lagging store may still report. Pull: the last id that was seen in the backup.
    pub other_remote: Option<String>,
    /// A keyed hash of the value of `remote`. It is in no journal leaf.
    pub digest: u64,
    /// Push: digests of values that were sent without a reply. Pull: digests of superseded values. The oldest is first.
    pub digests: Vec<u64>,
    /// The first record of a send whose outcome is not recorded; 0 if there is none.
    pub intent: u64,
    /// When the store last confirmed it. Scans that find no change do not update this.
    pub synced: Stamp,
    /// Holdfast created it, and so may delete it.
    pub is_created: bool,
    /// It has the owner mark.
    pub is_marked: bool,
    /// Its value was pulled from the backup store.
    pub is_from_backup: bool,
    /// The start of the current counting window, and the number of writes in it. AWS limits the number of versions per day.
    pub writes: (Stamp, u32),
    /// Set while syncing is stopped because of drift.
    pub drift: Option<Drift>,
    /// The side that an operator chose to resolve the drift, until the leader has applied that choice.
    pub resolution: Option<Keep>,
    /// Why the last attempt failed, or empty.
    pub error: String,
    /// Rotation by the store.
    pub rotation: NativeRotation,
}

/// A disagreement between the two sides.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// What was found.
    pub kind: DriftKind,
    /// The store's current version then, so that a scan need not read it again.
    pub remote: Option<String>,
    /// Foreign versions that are no longer current, oldest first.
    pub displaced: Vec<String>,
}

/// The rotation of a pulled secret by its store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NativeRotation {
    /// The interval of its schedule; 0 for none.
    pub every_ms: u64,
    /// Someone has requested it, and it has not started.
    pub is_wanted: bool,
    /// The record that started it, which makes the request idempotent, and its time.
    pub started: Option<(u64, Stamp)>,
    /// When and why the last one failed.
    pub failure: Option<(Stamp, String)>,
}

impl DriftKind {
    /// Completes "the secret …".
    #[must_use]
    pub fn explanation(self) -> &'static str {
        match self {
            DriftKind::Edited => "was changed in the store",
            DriftKind::Deleted => "was deleted in the store",
            DriftKind::Exists => "already exists on both sides, with different values",
            DriftKind::Owned => "is synced to this store by another cluster or environment",
            DriftKind::Displaced => {
                "was changed in the store while Holdfast wrote it, and that value is now an older version there"
            }
            DriftKind::Behind => "has a newer value from the backup than the store has",
            DriftKind::Disabled => "is disabled in the store",
        }
    }
}

impl StoreCopy {
    /// The row of a secret that has not been synced yet.
    #[must_use]
    pub fn new(route: &Route, store: &IdentityName, path: &SecretPath, name: String) -> StoreCopy {
        StoreCopy {
            store: store.clone(),
            path: path.clone(),
            route: route.name.clone(),
            name,
            target: route.target(path),
            field: route.field.clone(),
            turn: 0,
            secret: SecretId(0),
            version: 0,
            remote: None,
            remote_created_ms: 0,
            other_remote: None,
            digest: 0,
            digests: Vec::new(),
            intent: 0,
            synced: Stamp(0),
            is_created: false,
            is_marked: false,
            is_from_backup: false,
            writes: (Stamp(0), 0),
            drift: None,
            resolution: None,
            error: String::new(),
            rotation: NativeRotation::default(),
        }
    }

    /// Whether the store has the newest version of the secret, in the form that the route wants.
    #[must_use]
    pub fn is_current(&self, route: &Route, secret: &Secret) -> bool {
        (self.secret, self.version, self.intent) == (secret.id, secret.newest, 0)
            && (&self.route, &self.field) == (&route.name, &route.field)
            && self.target == route.target(&self.path)
    }

    /// Whether it has drifted or failed.
    #[must_use]
    pub fn has_problem(&self) -> bool {
        self.drift.is_some() || !self.error.is_empty()
    }

    /// Adds to `digests`, and drops the oldest if there are too many.
    pub fn remember(&mut self, digest: u64) {
        self.digests.push(digest);
        if self.digests.len() > limits::COPY_DIGESTS_MAX {
            self.digests.remove(0);
        }
    }

    /// Removes one occurrence from `digests`: one send is accounted for.
    pub fn forget(&mut self, digest: u64) {
        if let Some(at) = self.digests.iter().position(|known| *known == digest) {
            self.digests.remove(at);
        }
    }
}
