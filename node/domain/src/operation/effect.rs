//! Defines the classes and flags used in the operation table (`operation.rs`, and one file per area in `operation/`).
//!
//! A row such as `SecretRead = 12 "secret.read" Read Disclosure Allowed OnHold` has these columns:
//!
//! 1. `SecretRead`: the variant of [`Operation`].
//! 2. `12`: the number stored in journal (audit log) records. Numbers are never reused.
//! 3. `"secret.read"`: the name shown to users.
//! 4. `Read`: the capability that the caller needs, or `nothing` if the operation requires none.
//! 5. `Disclosure`: the [`Effect`], which says what the operation reveals or changes.
//! 6. `Allowed`: the [`GrantClass`], which says whether a break-glass (emergency access) grant may perform it.
//! 7. `OnHold`: zero or more values of `Flag`, for properties that the other columns do not imply.
//!
//! Other modules query these classes instead of keeping their own lists of operations.
//!
//! `State::apply` must never read the classes: a release may correct one, and nodes of two releases would then diverge.

use super::Operation;

/// The effect of a successful operation. One request can write records of several operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Shows names, settings or records. It reveals no value and changes nothing.
    Query,
    /// Reveals a value or a key, or data that is derived from one.
    Disclosure,
    /// Encrypts, decrypts, signs or calls a server with a key that the caller does not see.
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

/// An optional property of an operation, listed at the end of its row in the operation table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flag {
    /// The operation's subject is a path prefix. A permission on any path below that prefix is enough.
    Below,
    /// The response shows the current state of the system object that the operation changed.
    Shown,
    /// The operation generates a key that exists nowhere else, so the response waits until the key is backed up.
    CreatesKey,
    /// A failed pipeline run that is on hold may perform the operation. Queries are allowed without this flag.
    OnHold,
    /// `holdfast audit access` replays the operation's records to reconstruct past access. Operations with the effect
    /// `AccessChange` or `Destination` are replayed without this flag.
    Replayed,
    /// `holdfast audit access` skips the operation's records, although its effect is `AccessChange` or `Destination`.
    NotReplayed,
    /// The operation is requested through `Command::Audit`, which journal queries share.
    OfJournal,
    /// The operation is requested through `Command::Cluster`, which operations on cluster members share.
    OfCluster,
    /// The operation has no command of its own. It is a parameter of the command that snapshot operations share.
    OfSnapshots,
    /// The operation has no command of its own. It is a parameter of the command that root key and seal operations share.
    OfKeys,
}

impl Operation {
    /// Whether a request for this operation can change the state. If so, a refusal must also apply to all its retries.
    #[must_use]
    pub fn may_change_state(self) -> bool {
        self.effect() != Effect::Query && !matches!(self, Operation::SecretRead | Operation::CubbyholeRead | Operation::SecretUse)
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

    /// Whether this operation's journal records are needed to reconstruct who had access in the past.
    #[must_use]
    pub fn is_replayed_for_access(self) -> bool {
        let changes_access = matches!(self.effect(), Effect::AccessChange | Effect::Destination);
        (changes_access && !self.has(Flag::NotReplayed)) || self.has(Flag::Replayed)
    }
}
