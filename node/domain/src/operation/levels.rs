//! Feature levels, the level that each operation requires, and predicates that classify operations.

use super::{Flag, Operation};

/// From this feature level on, tokens have cubbyholes, and secret ids can have their own networks and metadata.
pub const CUBBYHOLE_LEVEL: u32 = 3;
/// From this feature level on there are connections, schedules and rotations.
pub const ROTATION_LEVEL: u32 = 3;
/// The feature level of dynamic credentials and leases.
pub const LEASES_LEVEL: u32 = 4;
/// The feature level of transit keys.
pub const TRANSIT_LEVEL: u32 = 4;
/// From this feature level on, old records are archived in the backup store.
pub const ARCHIVE_LEVEL: u32 = 4;
/// From this feature level on, keys are signed for SSH.
pub const SSH_LEVEL: u32 = 5;

/// From this feature level on there are certificate authorities.
pub const PKI_LEVEL: u32 = 5;
/// From this feature level on, there are entities and groups, and their policies apply to tokens.
pub const ENTITIES_LEVEL: u32 = 5;
/// From this feature level on, an environment can require approvals for emergency rotations.
pub const EMERGENCIES_LEVEL: u32 = 5;
/// From this feature level on, a cancelled rotation waits for its next scheduled time, and a request made while a rotation is
/// being aborted queues a new one.
pub const ROTATION_CANCEL_LEVEL: u32 = 6;
/// From this feature level on, a generated value can be rotated without a schedule.
pub const GENERATORS_LEVEL: u32 = 7;
/// The feature level of Slack and PagerDuty sinks, and of routing alerts by kind.
pub const SINK_ROUTING_LEVEL: u32 = 7;
/// The feature level of LDAP logins, and of restricted access to their bind passwords.
pub const LDAP_LEVEL: u32 = 6;
/// From this feature level on, the journal does not record role ids.
pub const ROLE_IDS_LEVEL: u32 = 7;
/// The feature level of operations 412 to 619: break-glass, pipelines, other stores, proofs, protection and posture.
const BREAK_GLASS_LEVEL: u32 = 7;
/// From this feature level on, Vault policies are evaluated on the request's own path, and external groups have policies.
pub const ACL_LEVEL: u32 = 8;
/// From this feature level on, owners, credential resets and forwarded secrets are recorded.
pub const CONTROLS_LEVEL: u32 = 9;
/// From this feature level on, timeline roles, witnesses and invitations are recorded.
pub const RECOVERY_LEVEL: u32 = 10;
/// From this feature level on, standby members and their promotion are recorded.
pub const STANDBY_LEVEL: u32 = 11;
/// From this feature level on, a login through an identity provider records the user's profile, and is linked to its entity in
/// the same decision.
pub const PEOPLE_LEVEL: u32 = 12;
/// From this feature level on, a rotation target can issue the new value.
pub const ISSUED_KEYS_LEVEL: u32 = PEOPLE_LEVEL;
/// From this feature level on, environments can be deleted, and a new TTL never applies to existing versions.
pub const LIFECYCLE_LEVEL: u32 = 13;
/// From this feature level on, the state keeps exposures, and backup locations have an owner.
pub const MAINTENANCE_LEVEL: u32 = 14;
/// From this feature level on, the state remembers changes that were refused or had nothing to do.
pub const FINAL_ANSWERS_LEVEL: u32 = 15;
/// From this feature level on, the state records the time of the latest evicted warning or critical alert, and stored credentials
/// can be marked as exposed.
pub const EVIDENCE_LEVEL: u32 = FINAL_ANSWERS_LEVEL;
/// From this feature level on, versions have the fingerprints and the age of their credentials, and revocations are recorded.
pub const CREDENTIALS_LEVEL: u32 = 16;
/// From this feature level on, edits of policies and identity providers can be approved, and proposed values can be revealed.
pub const APPROVALS_LEVEL: u32 = 17;
/// From this feature level on, the server plans moves and copies of folders.
pub const FOLDERS_LEVEL: u32 = 18;
/// From this feature level on, a comparison is not recorded as a read, and a change of a secret voids the approvals of its pending
/// emergency rotation.
pub const COMPARISONS_LEVEL: u32 = 19;
/// From this feature level on, the state tracks the last activity of people, and their access can end without an administrator.
pub const DEPARTURES_LEVEL: u32 = 19;
/// From this feature level on, a child token can be read-only, names-only or use-only.
pub const SCOPED_TOKENS_LEVEL: u32 = 19;
/// From this feature level on, there are credential proxies.
pub const PROXIES_LEVEL: u32 = 19;
/// From this feature level on, a rule for secrets signs no certificate, and the state records changes of the seal.
pub const SAFE_DEFAULTS_LEVEL: u32 = 20;
/// This build's feature level, which applies to the last range of operation numbers. A release that raises `LEVEL` in
/// `node/core/src/feature_level.rs` closes that range in [`Operation::level`], and starts a new one at its own first operation. An empty
/// range simply takes the new level.
pub const NEWEST_LEVEL: u32 = 20;

impl Operation {
    /// Whether it is requested with the shared command for journal queries.
    #[must_use]
    pub fn is_journal_query(self) -> bool {
        self.has(Flag::OfJournal)
    }

    /// Whether it changes a setting of the Vault API, and is recorded beside the write of the secret that stores it.
    #[must_use]
    pub fn is_vault_setting(self) -> bool {
        (Operation::MountPut as u16..=Operation::NamespaceDelete as u16).contains(&(self as u16))
    }

    /// Whether it saves, lists or prunes snapshots.
    #[must_use]
    pub fn is_snapshot_request(self) -> bool {
        self.has(Flag::OfSnapshots)
    }

    /// Whether it shows the cluster's status or manages its members.
    #[must_use]
    pub fn is_cluster_request(self) -> bool {
        self.has(Flag::OfCluster)
    }
}

impl Operation {
    /// The feature level that the operation requires. Older builds cannot decode its number.
    #[must_use]
    pub fn level(self) -> u32 {
        match self as u16 {
            142..=145 => CUBBYHOLE_LEVEL,
            240 => ARCHIVE_LEVEL,
            300..317 => ROTATION_LEVEL,
            317..320 => EMERGENCIES_LEVEL,
            320..340 => LEASES_LEVEL,
            340..360 => TRANSIT_LEVEL,
            400..412 => SSH_LEVEL,
            380..400 => PKI_LEVEL,
            360..380 => ENTITIES_LEVEL,
            412..620 => BREAK_GLASS_LEVEL,
            620..670 => ACL_LEVEL,
            670..750 => CONTROLS_LEVEL,
            750..860 => RECOVERY_LEVEL,
            860..880 => STANDBY_LEVEL,
            880..900 => PEOPLE_LEVEL,
            900..910 => LIFECYCLE_LEVEL,
            910..984 => MAINTENANCE_LEVEL,
            984..996 => APPROVALS_LEVEL,
            996..1080 => PROXIES_LEVEL,
            1080.. => NEWEST_LEVEL,
            _ => 0,
        }
    }

    /// The operation to record at this feature level: itself if supported, or else an older substitute.
    #[must_use]
    pub fn for_level(self, level: u32) -> Operation {
        match self as u16 {
            _ if level >= self.level() => self,
            142..=145 => Operation::TokenLookupSelf,
            800 => Operation::LoginJwt,
            _ if self.is_vault_setting() && self.word().ends_with("delete") => Operation::SecretDelete,
            _ if self.is_vault_setting() => Operation::SecretPut,
            _ => Operation::EnvironmentSet,
        }
    }

    /// Whether its subject is a prefix, so that a permission for anything below it is enough.
    #[must_use]
    pub fn has_prefix_subject(self) -> bool {
        self.has(Flag::Below)
    }

    /// Whether its response shows the current state of the object that it changed.
    pub(crate) fn returns_current_state(self) -> bool {
        self.has(Flag::Shown)
    }

    /// Whether it shows key status, or starts a change of the root key or seal.
    #[must_use]
    pub fn is_key_request(self) -> bool {
        self.has(Flag::OfKeys)
    }
}
