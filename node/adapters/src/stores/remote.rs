//! The state and metadata of a secret in an external store.

/// A secret that is this much older than its first version was created in a separate step, as infrastructure code does.
const CREATION_GAP_MS_MAX: u64 = 5_000;

/// One version of a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// Opaque, at most 128 bytes. It is never reused, even if the secret is purged and its version numbers restart.
    pub id: String,
    /// The creation time by the store's clock, in Unix milliseconds. AWS omits it from `describe` and `write`.
    pub created_ms: Option<u64>,
}

/// Whether a name has a value, and why not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RemoteState {
    /// The name is free.
    #[default]
    Absent,
    /// The secret exists and has never had a value. Azure has no such state.
    Empty,
    /// Someone has disabled this version, which is the newest. Only Azure and Google have this state.
    Disabled(Version),
    /// The secret or its newest version is deleted, and the name is still taken.
    Deleted,
    /// Readers get this version.
    Present(Version),
}

/// The metadata that a scan needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// Whether it has a value.
    pub state: RemoteState,
    /// The store rotates this secret itself, so writes are refused.
    pub is_rotated_by_store: bool,
    /// The expiry date of the current version at Azure, in milliseconds since 1970.
    pub expires_ms: Option<u64>,
}

/// Facts to check before deleting a secret. They take more requests than [`Metadata`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attributes {
    /// The store's history shows that the secret existed before Holdfast first wrote to it. False if that history is gone.
    pub is_foreign: bool,
    /// When the secret was created, in milliseconds since 1970. `None` where the store has better proof of who created it.
    pub created_ms: Option<u64>,
    /// The version aliases and custom staging labels that a deletion would break.
    pub aliases: Vec<String>,
    /// The regions to which someone replicates the secret at AWS.
    pub replicas: Vec<String>,
}

/// Whether a write created, restored or updated the secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// This write created it. Vault responds the same if the name had only settings, which [`Attributes::is_foreign`] reveals.
    Created,
    /// It was deleted, and this write restored it.
    Restored {
        /// The owner mark that it had.
        owner: Option<String>,
    },
    /// It was there before, or the store's answers do not prove otherwise.
    Existing,
}

impl RemoteState {
    /// The version that readers get.
    #[must_use]
    pub fn current(&self) -> Option<&Version> {
        if let RemoteState::Present(version) = self { Some(version) } else { None }
    }
}

impl From<RemoteState> for Metadata {
    fn from(state: RemoteState) -> Metadata {
        Metadata { state, ..Metadata::default() }
    }
}

pub(super) fn was_created_empty(secret_ms: Option<u64>, first: &Version) -> bool {
    secret_ms.zip(first.created_ms).is_some_and(|(secret_ms, first_ms)| first_ms.saturating_sub(secret_ms) > CREATION_GAP_MS_MAX)
}
