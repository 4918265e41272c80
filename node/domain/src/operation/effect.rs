//! Classifies operations. Other modules query these classes instead of keeping their own lists of operations.
//!
//! `State::apply` must never read them: a release may correct a class, and nodes of two releases would then diverge.

use super::Operation;

/// The effect of a successful operation. One request can write records of several operations.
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
    /// Needs no allowance in the profile: queries, operations on secrets, revocations, and anything that expires with the grant.
    Allowed,
    /// Changes of permissions and settings. Also the class of operations that no token requests.
    Admin,
    /// Credentials that outlive the grant.
    Lasting,
    /// Needs both `Admin` and `Lasting`. The operation creates a login, a key that signs logins, or a destination where values
    /// stay readable.
    AdminLasting,
    /// No profile allows it. A grant never replaces a second approver, changes break-glass itself, or does what its report cannot show.
    Never,
}

/// The optional flags at the end of a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flag {
    /// Its subject is a prefix, and a permission for anything below it is enough.
    Below,
    /// Its response shows the current state of the system object that it changed.
    Shown,
    /// It generates a key that exists nowhere else.
    CreatesKey,
    /// Allowed for a failed pipeline run that is on hold, although it is not a query.
    OnHold,
    /// `audit access` needs its records, although it is neither an `AccessChange` nor a `Destination`.
    Replayed,
    /// `audit access` does not need its records, although it is an `AccessChange` or a `Destination`.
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
    /// Whether a request for this operation can change the state. If so, a refusal must also apply to all its retries.
    #[must_use]
    pub fn may_change_state(self) -> bool {
        self.effect() != Effect::Query && !matches!(self, Operation::SecretRead | Operation::CubbyholeRead)
    }

    /// Whether the operation generates a key that exists nowhere else. The response then waits until the key is in the backup
    /// location.
    #[must_use]
    pub fn creates_key(self) -> bool {
        self.has(Flag::CreatesKey)
    }

    /// Whether a failed pipeline run may perform this operation while on hold. It may read, revoke its credentials, and end
    /// itself.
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
