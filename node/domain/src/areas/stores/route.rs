//! A route: which secrets go to a store, or come from it.

use super::{DriftKind, STORES_FOLDER};
use crate::ids::{IdentityName, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::secret::{Secret, SecretType};
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The path prefix by which policies refer to routes.
pub const ROUTES_FOLDER: &str = "routes/";

words! {
    /// Which side writes.
    Direction, "the direction of a route" {
        /// Holdfast writes, and the store has a copy.
        Push "push",
        /// The store writes, and Holdfast has a copy.
        Pull "pull",
    }
}

words! {
    /// What happens when the two sides disagree.
    OnDrift, "on-drift" {
        /// The secret is not synced until someone resolves it.
        Stop "stop",
        /// The side that writes wins, and the losing value is kept as a version.
        Overwrite "overwrite",
    }
}

words! {
    /// What happens to the copy of a secret that is deleted in Holdfast.
    OnDelete, "on-delete" {
        /// It stays.
        Keep "keep",
        /// It is deleted, if Holdfast created it and nobody has changed it.
        Remove "remove",
    }
}

/// A route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// Unique in its environment.
    pub name: IdentityName,
    /// Never changes.
    pub direction: Direction,
    /// Its primary store.
    pub store: IdentityName,
    /// The backup store. A push route always writes it too; a pull route reads it while the primary store is down.
    pub backup: Option<IdentityName>,
    /// A folder with its `/`, or empty for the whole environment.
    pub prefix: String,
    /// Only secrets of this type.
    pub kind: Option<SecretType>,
    /// Only secrets with all of these tags. Invariant: sorted, none twice.
    pub tags: Vec<String>,
    /// Replaces `prefix` in the store's names.
    pub remote_prefix: String,
    /// Only this field is pushed. Empty for the whole value.
    pub field: String,
    /// The time between two scans.
    pub every_ms: u64,
    /// Reads of a pulled value are refused when it has not been confirmed for this long. 0 for never.
    pub stale_max_ms: u64,
    /// What happens when the two sides disagree.
    pub on_drift: OnDrift,
    /// What happens to the copy of a deleted secret.
    pub on_delete: OnDelete,
    /// The record that wrote these settings.
    pub version: u64,
    /// When that was.
    pub updated: Stamp,
    /// What has happened since.
    pub status: RouteStatus,
}

/// The part of a route that changes without `route put`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteStatus {
    /// Nothing is synced.
    pub is_paused: bool,
    /// The route is deleted as soon as its copies are.
    pub is_removing: bool,
    /// A scan is due until one has begun at this record or later.
    pub scan_wanted: u64,
    /// The last scan of each of its stores.
    pub scans: BTreeMap<IdentityName, Scan>,
    /// For a pull route, the start time of the last scan that could list the store.
    pub confirmed: Stamp,
}

/// One pass over all secrets of a route in one store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    /// The newest record when it began.
    pub index: u64,
    /// When it began.
    pub begins: Stamp,
    /// When it ended.
    pub ends: Stamp,
    /// Why the store could not be listed, or which names were skipped. Empty if all went well.
    pub error: String,
}

/// What a scan left out, although it covered the rest of the store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanGaps {
    /// Names that cannot be paths in Holdfast.
    pub skipped_name_count: u64,
    /// Folders that the store did not permit it to list.
    pub unlisted_folder_count: u64,
    /// The prefixes of up to `limits::SCAN_NAMES_MAX` of those folders.
    pub unlisted_folders: Vec<String>,
}

impl Route {
    /// Its primary store, then its backup.
    pub fn stores(&self) -> impl Iterator<Item = &IdentityName> {
        std::iter::once(&self.store).chain(&self.backup)
    }

    /// Whether this is its primary or backup store.
    #[must_use]
    pub fn uses(&self, store: &IdentityName) -> bool {
        self.stores().any(|name| name == store)
    }

    /// Whether the route's copy rows are kept under this store. A pull route keeps all of them under its primary store.
    #[must_use]
    pub fn has_copies_in(&self, store: &IdentityName) -> bool {
        self.store == *store || (self.direction == Direction::Push && self.uses(store))
    }

    /// Whether the path is in its folder. `stores/` holds credentials by convention, so a route has to name that folder to cover it.
    #[must_use]
    pub fn contains(&self, path: &SecretPath) -> bool {
        path.as_str().starts_with(&self.prefix) && !(self.prefix.is_empty() && path.as_str().starts_with(STORES_FOLDER))
    }

    /// Whether the secret matches its folder, type and tags.
    #[must_use]
    pub fn selects(&self, secret: &Secret) -> bool {
        self.contains(&secret.path)
            && self.kind.is_none_or(|kind| kind == secret.about.kind)
            && self.tags.iter().all(|tag| secret.about.tags.contains(tag))
    }

    /// Whether a copy is to be deleted, given what is at its path now.
    #[must_use]
    pub fn removes_copy_of(&self, secret: Option<&Secret>) -> bool {
        self.status.is_removing || (self.on_delete == OnDelete::Remove && secret.and_then(Secret::live).is_none())
    }

    /// Whether a push resolves this kind of drift by overwriting. It never overwrites a secret that another cluster owns, because
    /// the two would overwrite each other forever, nor one that was disabled in the store.
    #[must_use]
    pub fn overwrites(&self, drift: DriftKind) -> bool {
        self.on_drift == OnDrift::Overwrite && !matches!(drift, DriftKind::Owned | DriftKind::Disabled)
    }

    /// The name of a secret in the store, before it is translated into the store's alphabet.
    #[must_use]
    pub fn target(&self, path: &SecretPath) -> String {
        [self.remote_prefix.as_str(), path.as_str().strip_prefix(&self.prefix).unwrap_or(path.as_str())].concat()
    }

    /// Of the routes that select a secret, those with the highest value apply.
    pub(crate) fn specificity(&self) -> (usize, usize) {
        (self.prefix.len(), usize::from(self.kind.is_some()) + self.tags.len())
    }

    /// Whether `other` could lose secrets to this route, now or later.
    #[must_use]
    pub fn may_take_secrets_from(&self, other: &Route) -> bool {
        let is_within = self.prefix.starts_with(&other.prefix);
        let shares_store = self.stores().any(|store| other.uses(store));
        let shares_type = self.kind.zip(other.kind).is_none_or(|(kind, other_kind)| kind == other_kind);
        match (self.direction, other.direction) {
            (Direction::Push, Direction::Push) => {
                let is_tied = self.specificity() == other.specificity() && shares_store;
                is_within && shares_type && (self.specificity() > other.specificity() || is_tied)
            }
            (Direction::Pull, Direction::Pull) => is_within,
            (Direction::Pull, Direction::Push) => shares_store && (is_within || other.prefix.starts_with(&self.prefix)),
            (Direction::Push, Direction::Pull) => false,
        }
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        let is_pull = self.direction == Direction::Pull;
        let is_text = |text: &str, max: usize| text.len() <= max && !text.contains(char::is_control);
        let is_tag = |tag: &String| !tag.is_empty() && is_text(tag, limits::TAG_BYTES_MAX);
        let problems = [
            (self.backup.as_ref() == Some(&self.store), "the backup must be another store"),
            (
                is_pull && (self.kind.is_some() || !self.tags.is_empty()),
                "a pull route selects by folder only: omit type and tags",
            ),
            (is_pull && !self.field.is_empty(), "a pull route copies whole values: omit the field"),
            (is_pull && self.on_delete == OnDelete::Remove, "a pull route never deletes anything: omit on-delete"),
            (!is_pull && self.stale_max_ms > 0, "stale-max applies to pull routes only"),
            (!(limits::ROUTE_SCAN_MS_MIN..=limits::ROUTE_SCAN_MS_MAX).contains(&self.every_ms), "scans are 1s to 30d apart"),
            (
                self.stale_max_ms > 0 && self.stale_max_ms < self.every_ms.saturating_mul(2),
                "stale-max must be at least twice the time between two scans, or reads would fail while the store works",
            ),
            (
                self.tags.len() > limits::TAGS_MAX || !self.tags.iter().all(is_tag),
                "a tag is empty or too long, or there are too many",
            ),
            (!is_text(&self.field, limits::TAG_BYTES_MAX), "the field's name is too long or contains a control character"),
            (
                !is_text(&self.remote_prefix, limits::PATH_BYTES_MAX),
                "the remote prefix is too long or contains a control character",
            ),
            (self.prefix.starts_with('~'), "folders that start with ~ hold Holdfast's own settings, and cannot be routed"),
        ];
        problems.into_iter().find(|(is_problem, _)| *is_problem).map_or(Ok(()), |(_, why)| Err(Rejection::invalid(why)))
    }
}

/// The path by which policies and records refer to a route.
#[must_use]
pub fn route_path(name: &str) -> String {
    format!("{ROUTES_FOLDER}{name}")
}
