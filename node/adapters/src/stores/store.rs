//! The trait for secret stores, and the types of its calls.

use std::fmt;

use storage_crypto::SecretBytes;

use super::{Attributes, Metadata, Origin, Reply, StoreError, Version};

/// An external secret store: Vault or OpenBao, AWS Secrets Manager, Azure Key Vault, Google Secret Manager.
///
/// Every call is idempotent, and returns within [`CALL_TIMEOUT`](super::CALL_TIMEOUT). Calls may run concurrently, but only one
/// write or deletion per name at a time. Names are remote names: see [`StoreKind::remote_name`](super::StoreKind::remote_name).
pub trait SecretStore: Send + Sync {
    /// Logs in, and returns the permissions for `access` that are missing on names that start with `prefix`. Changes no secret.
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions>;

    /// One page of the names that start with `prefix`, without values. A page may be empty: the list ends when `next` is `None`.
    /// Lists can lag by minutes, so confirm a difference with [`describe`](SecretStore::describe).
    fn list<'a>(&'a self, prefix: &'a str, page: Option<&'a str>) -> Reply<'a, Page>;

    /// The state of a secret, without its value. A name that does not exist has the default [`Metadata`].
    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata>;

    /// Returns the facts to check before deleting a secret. A name that does not exist has the default [`Attributes`].
    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes>;

    /// The readable versions of a secret, oldest first.
    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>>;

    /// The current value, or that of the version with this id. `None`: it does not exist, or is deleted or disabled.
    fn read<'a>(&'a self, name: &'a str, version: Option<&'a str>) -> Reply<'a, Option<Secret>>;

    /// Adds a version if the current one is [`Write::expected`], and fails with `Conflict` otherwise. Tags, labels, dates and
    /// settings that others have set are kept.
    ///
    /// Repeating a write that took effect adds no version: it returns the same one, with [`WriteResult::is_repeat`].
    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult>;

    /// Deletes a secret if its current version has the id `expected`, and fails with `Conflict` otherwise. Succeeds if there is no
    /// current version. Nothing is purged. Google has no soft delete, so there only that version is destroyed.
    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()>;

    /// The owner mark of a secret. `None`: it has none, or does not exist.
    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>>;

    /// Sets the owner mark of an existing secret, and keeps its other tags.
    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()>;

    /// Destroys a superseded version at Google, which bills for each. The other stores expire versions themselves or cannot, and
    /// do nothing. The current version is never destroyed, nor one with an alias, nor any with the option `keep-versions`.
    fn retire<'a>(&'a self, _name: &'a str, _version: &'a str) -> Reply<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Asks the store to rotate a secret whose current version has the id `from`. Poll `describe` for the new version.
    ///
    /// Does nothing if the current version is another one already, or the rotation with this `token` has started.
    fn rotate<'a>(&'a self, _name: &'a str, _from: &'a str, _token: &'a str) -> Reply<'a, ()> {
        Box::pin(async { Err(StoreError::no_native_rotation()) })
    }
}

/// A value with its version.
pub struct Secret {
    /// The version that was read.
    pub version: Version,
    /// Compare it with [`StoreKind::is_same_value`](super::StoreKind::is_same_value): Vault rewrites JSON.
    pub value: SecretBytes,
}

impl fmt::Debug for Secret {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Secret").field("version", &self.version).finish_non_exhaustive()
    }
}

/// A conditional write.
pub struct Write<'a> {
    /// The remote name.
    pub name: &'a str,
    /// Text, bytes or a JSON object.
    pub value: &'a SecretBytes,
    /// The id of the current version. `None`: there is none; a soft-deleted secret is then recovered first.
    pub expected: Option<&'a str>,
    /// An idempotency token: the same for every attempt of this write, and different for every other write.
    pub token: &'a str,
    /// The owner mark, at most 200 characters of letters, digits and `/:._-`. It is set when the secret is created. At Vault that
    /// takes a second request: leave it out and call `set_owner` later where throughput matters.
    pub owner: Option<&'a str>,
    /// When the value expires, in milliseconds since 1970. Only Azure has such a date for a version.
    pub expires_ms: Option<u64>,
    /// Whether the write may follow a disabled version, which makes the secret readable again. Otherwise that is a `Conflict`.
    pub may_enable: bool,
}

/// The result of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteResult {
    /// The version that holds the value.
    pub version: Version,
    /// The version existed before this call. Vault and Google keep no token, so there it means that the version after the expected
    /// one has this value, no matter who wrote it.
    pub is_repeat: bool,
    /// Versions that someone else added between the check and the write, oldest first. They are no longer current, but can be read
    /// by id. Only Azure and Google have them, because they lack a conditional write.
    pub displaced: Vec<Version>,
    /// Whether this write created the secret.
    pub origin: Origin,
}

/// One page of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// In no particular order.
    pub entries: Vec<Entry>,
    /// Subfolders that could not be listed. Only Vault has folders.
    pub denied: Vec<DeniedFolder>,
    /// Pass it to the next call. `None`: this was the last page.
    pub next: Option<String>,
}

/// A folder whose listing the store denies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeniedFolder {
    /// The prefix of the names in the folder.
    pub prefix: String,
    /// The denial, with the store's reason.
    pub error: StoreError,
}

impl fmt::Display for DeniedFolder {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "cannot list {}*: {}", self.prefix, self.error)
    }
}

/// A secret in a list. It may have no current version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The remote name.
    pub name: String,
    /// The id of the current version, where lists include it (AWS).
    pub version: Option<String>,
}

/// The operations that Holdfast needs in a store. Reading is always included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Create and update secrets.
    pub write: bool,
    /// Delete secrets.
    pub delete: bool,
    /// Ask the store to rotate secrets.
    pub rotate: bool,
}

/// The result of a permission check. Permissions have the store's own names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Permissions {
    /// The store denies these.
    pub missing: Vec<String>,
    /// These cannot be tested without changing something.
    pub unverified: Vec<String>,
    /// The store denies these on single subfolders. The rest of a route works without them.
    pub missing_in_folders: Vec<String>,
    /// The store's own explanations of the denials, each once.
    pub reasons: Vec<String>,
}

/// The tag, annotation or custom metadata that holds the owner mark.
pub(super) const OWNER_TAG: &str = "holdfast-owner";

impl Permissions {
    pub(super) fn deny(&mut self, permission: String, reason: String) {
        self.missing.push(permission);
        if !reason.is_empty() && !self.reasons.contains(&reason) {
            self.reasons.push(reason);
        }
    }
}

impl WriteResult {
    pub(super) fn new(version: Version, is_repeat: bool, origin: Origin) -> WriteResult {
        WriteResult { version, is_repeat, displaced: Vec::new(), origin }
    }
}
