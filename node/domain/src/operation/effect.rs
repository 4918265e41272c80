//! What the operation table states about each operation. Features ask here instead of keeping lists of operations.
//!
//! `State::apply` must never read these classes: a release may correct one, and nodes of two releases would then diverge.

use super::Operation;

/// What a successful record of an operation stands for. A request can write records of several operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Shows names, settings or records. It reveals no value and changes nothing.
    Query,
    /// Reveals a value or a key, or data that is derived from one.
    Disclosure,
    /// Encrypts, decrypts or signs with a key that stays in the cluster.
    KeyUse,
    /// Changes the versions, metadata or path of a secret.
    SecretChange,
    /// Changes who can log in, or what they may do.
    AccessChange,
    /// Issues, renews or revokes a temporary credential, such as a token or a lease.
    Credential,
    /// Changes where values, alerts or audit records are sent.
    Destination,
    /// Changes a key, or any other configuration.
    Setting,
    /// Starts, approves or cancels work, such as a snapshot or a rotation.
    Action,
    /// Records the progress of background work, or a fact that accompanies a request.
    Progress,
}

/// What the profile of a break-glass grant must allow for an operation. The grant's policies apply as well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantClass {
    /// Nothing: queries, work on secrets, revocations, and what expires with the grant.
    Allowed,
    /// Changes of permissions and settings. Also the class of operations that no token requests.
    Admin,
    /// Credentials that outlive the grant.
    Lasting,
    /// Both. It creates a login, a key that signs logins, or a place where values stay readable.
    AdminLasting,
    /// No profile allows it. A grant never replaces a second approver, changes break-glass itself, or does what its report cannot show.
    Never,
}

/// The optional words at the end of a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flag {
    /// Its subject is a prefix, and a permission for anything below it is enough.
    Below,
    /// Its answer shows the current state of the system object that it changed.
    Shown,
    /// It generates a key that exists nowhere else.
    CreatesKey,
    /// A held pipeline run may do it, although it is not a query.
    OnHold,
    /// `audit access` needs its records, although it is neither an `AccessChange` nor a `Destination`.
    Replayed,
    /// It is one of those two, but `audit access` does not depend on its records.
    NotReplayed,
    /// It is requested with the shared command for the journal.
    OfJournal,
    /// It is requested with the shared command for members.
    OfCluster,
    /// It is requested with the shared command for snapshots.
    OfSnapshots,
    /// It is requested with the shared command for root keys and the seal.
    OfKeys,
}

impl Operation {
    /// Whether a request for it can be a change, so that its refusal must hold for all its attempts.
    #[must_use]
    pub fn may_change_state(self) -> bool {
        self.effect() != Effect::Query && !matches!(self, Operation::SecretRead | Operation::CubbyholeRead)
    }

    /// Whether it generates a key that exists nowhere else. It is then answered once the key is in the backup location.
    #[must_use]
    pub fn creates_key(self) -> bool {
        self.has(Flag::CreatesKey)
    }

    /// Whether a failed pipeline run may do it while it is held: read, and give up what it has.
    #[must_use]
    pub fn is_allowed_on_hold(self) -> bool {
        self.effect() == Effect::Query || self.has(Flag::OnHold)
    }

    /// Whether its records are needed to find out who had access in the past.
    #[must_use]
    pub fn is_replayed_for_access(self) -> bool {
        let changes_access = matches!(self.effect(), Effect::AccessChange | Effect::Destination);
        (changes_access && !self.has(Flag::NotReplayed)) || self.has(Flag::Replayed)
    }
}
