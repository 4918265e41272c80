//! The table of operations: the number in a journal leaf, the name, the required capability and the effect of each.
//!
//! Numbers are never used again. A new operation has one above all others.

mod effect;
mod levels;
#[macro_use]
mod macros;
#[macro_use]
mod acl;
#[macro_use]
mod administration;
#[macro_use]
mod audit_streams;
#[macro_use]
mod break_glass;
#[macro_use]
mod changes;
#[macro_use]
mod credentials;
#[macro_use]
mod entities;
#[macro_use]
mod exposures;
#[macro_use]
mod lifecycle;
#[macro_use]
mod lockout;
#[macro_use]
mod offboarding;
#[macro_use]
mod people;
#[macro_use]
mod issued_keys;
#[macro_use]
mod pipelines;
#[macro_use]
mod pki;
#[macro_use]
mod posture;
#[macro_use]
mod proofs;
#[macro_use]
mod protection;
#[macro_use]
mod proxies;
#[macro_use]
mod reviews;
#[macro_use]
mod scan;
#[macro_use]
mod scim;
#[macro_use]
mod ssh;
#[macro_use]
mod stores;
#[macro_use]
mod transit;
#[macro_use]
mod vault;

use crate::policy::Capability;
use effect::Flag;
use serde::{Deserialize, Serialize};

pub use effect::{Effect, GrantClass};
pub use levels::{NEWEST_LEVEL, SAFE_DEFAULTS_LEVEL};

table! {
    // These areas have their rows in files of their own. New areas go to the end.
    [transit ssh pki entities break_glass scan pipelines audit_streams posture protection proofs stores acl offboarding credentials vault lockout people issued_keys exposures changes administration lifecycle reviews scim proxies]

    // A row is `Variant = number "name" Capability Effect GrantClass Flag…`. `operation/effect.rs` explains the last three. The
    // capability is `nothing` if any token is allowed, if the request is unauthenticated, or if the cluster writes the record by
    // itself or as a side effect.

    /// Initialize a new cluster. This is the first record of its journal.
    Found = 1 "cluster.found" nothing Progress Admin Replayed,
    /// Write a new version of a secret.
    SecretPut = 10 "secret.put" Update SecretChange Allowed,
    /// Change some fields of a structured value, as a new version.
    SecretPatch = 11 "secret.patch" Update SecretChange Allowed,
    /// Read a value.
    SecretRead = 12 "secret.read" Read Disclosure Allowed OnHold,
    /// Change a secret's metadata: description, owner, tags, type, expiry.
    SecretSetMetadata = 13 "secret.set-metadata" Metadata SecretChange Allowed,
    /// List paths below a prefix.
    SecretList = 14 "secret.list" List Query Allowed Below,
    /// Find secrets by tag, owner, type or custom metadata.
    SecretSearch = 15 "secret.search" List Query Allowed Below,
    /// List the versions of a secret.
    SecretHistory = 16 "secret.history" List Query Allowed,
    /// Write the value of an older version as the newest version.
    SecretRollback = 17 "secret.rollback" Update SecretChange Allowed,
    /// Soft-delete versions.
    SecretDelete = 18 "secret.delete" Delete SecretChange Allowed,
    /// Restore soft-deleted versions.
    SecretUndelete = 19 "secret.undelete" Delete SecretChange Allowed,
    /// Permanently delete the values of versions.
    SecretDestroy = 20 "secret.destroy" Destroy SecretChange Allowed,
    // A copy, move or transaction requires the permissions of all its parts. The row lists that of the first part.
    /// Copy the newest version to another path of the environment.
    SecretCopy = 21 "secret.copy" Read SecretChange Allowed,
    /// Move a secret to another path of the environment.
    SecretMove = 22 "secret.move" Delete SecretChange Allowed,
    /// Apply several changes to one environment atomically.
    SecretTransact = 23 "secret.transact" Update SecretChange Allowed,
    /// Watch for changes. Named secrets need `read` instead; the first is recorded.
    SecretWatch = 24 "secret.watch" List Query Allowed Below,
    /// List environments.
    EnvironmentList = 40 "environment.list" nothing Query Allowed,
    /// Create an environment.
    EnvironmentCreate = 41 "environment.create" Environments Setting Admin Replayed,
    /// Change the settings of an environment, such as the approvals that a promotion needs.
    EnvironmentSet = 42 "environment.set" Governance Setting Admin,
    /// Delete an empty environment and its keys.
    EnvironmentDelete = 900 "environment.delete" Environments Setting Admin Replayed,
    /// Create a token.
    TokenCreate = 50 "token.create" Tokens Credential Admin Replayed,
    /// Look up the calling token.
    TokenLookupSelf = 51 "token.lookup-self" nothing Query Allowed,
    /// List tokens.
    TokenList = 52 "token.list" Tokens Query Allowed,
    /// Revoke a token and its child tokens.
    TokenRevoke = 53 "token.revoke" Tokens Credential Allowed OnHold Replayed,
    /// Renew a token.
    TokenRenew = 54 "token.renew" Tokens Credential Allowed Replayed,
    /// Look up a token by its accessor.
    TokenLookup = 55 "token.lookup" Tokens Query Allowed,
    /// Count one use of a token whose uses are limited. Recorded with the request that used it.
    TokenUse = 56 "token.use" nothing Credential Admin Replayed,
    /// Write a policy.
    PolicyPut = 60 "policy.put" Policies AccessChange Admin Shown,
    /// Read a policy. `audit` is enough too.
    PolicyRead = 61 "policy.read" Policies Query Allowed,
    /// List policies. `audit` is enough too.
    PolicyList = 62 "policy.list" Policies Query Allowed,
    /// Delete a policy.
    PolicyDelete = 63 "policy.delete" Policies AccessChange Admin,
    /// Write a role.
    RolePut = 64 "role.put" Policies AccessChange Admin Shown,
    /// Read a role. `audit` is enough too.
    RoleRead = 65 "role.read" Policies Query Allowed,
    /// List roles. `audit` is enough too.
    RoleList = 66 "role.list" Policies Query Allowed,
    /// Delete a role.
    RoleDelete = 67 "role.delete" Policies AccessChange Admin,
    /// Test whether a request would be allowed, and by which rule.
    PolicyTest = 68 "policy.test" Policies Query Allowed,
    // It reads the journal, so it also requires `audit`.
    /// Replay past requests from the journal against a changed policy.
    PolicySimulate = 69 "policy.simulate" Audit Query Allowed,
    /// Search the journal.
    AuditQuery = 70 "audit.query" Audit Query Allowed OfJournal,
    /// Follow the journal.
    AuditTail = 71 "audit.tail" Audit Query Allowed OfJournal,
    /// Export audit records with their hashes, to store or verify them elsewhere.
    AuditExport = 72 "audit.export" Audit Query Allowed OfJournal,
    /// Get the number and hash of the newest audit record.
    AuditHead = 73 "audit.head" Audit Query Allowed OfJournal,
    // Requires `audit` on the secret's path. All other journal queries require it on the system.
    /// List who has read a secret.
    AuditReaders = 74 "audit.readers" Audit Query Allowed,
    /// List the secrets that a principal has read.
    AuditSeen = 75 "audit.seen" Audit Query Allowed OfJournal,
    /// Count the reads, changes and refusals of each secret.
    AuditTotals = 76 "audit.totals" Audit Query Allowed OfJournal,
    /// List who has access to what, now or in the past.
    AuditAccess = 780 "audit.access" Audit Query Allowed OfJournal,
    /// Show the members and the replication status.
    ClusterStatus = 80 "cluster.status" Cluster Query Allowed OfCluster,
    /// Add a non-voting member (learner).
    ClusterAddLearner = 81 "cluster.add-learner" Cluster Action AdminLasting OfCluster,
    /// Promote a learner to voter.
    ClusterPromote = 82 "cluster.promote" Cluster Action Admin OfCluster,
    /// Remove a member.
    ClusterRemove = 83 "cluster.remove" Cluster Action Admin OfCluster,
    /// Transfer leadership to another node.
    ClusterTransferLeader = 84 "cluster.transfer-leader" Cluster Action Allowed OfCluster,
    /// Have a node write a local Raft snapshot.
    ClusterSnapshot = 85 "cluster.snapshot" Cluster Action Allowed OfCluster,
    // 90 to 109: keys and seals.
    /// Generate the keys of a new cluster.
    SealInit = 90 "seal.init" nothing Progress Admin,
    /// Unseal a node. Recorded by the node once it is running.
    SealUnseal = 91 "seal.unseal" nothing Progress Admin,
    /// Seal a node, which drops its keys from memory.
    SealSeal = 92 "seal.seal" Keys Action Admin,
    /// Change the seal to new shares, a new passphrase or a key management service.
    SealRekey = 93 "seal.rekey" Keys Setting AdminLasting OfKeys,
    /// Generate a new root key and re-encrypt all other keys with it.
    KeyRotateRoot = 94 "key.rotate-root" Keys Setting Admin OfKeys,
    /// Add a version of an environment's key.
    KeyRotate = 95 "key.rotate" Keys Setting Admin,
    /// Re-encrypt older values with the newest key of their environment. Recorded by the leader.
    KeyRewrap = 96 "key.rewrap" nothing Progress Admin,
    /// Remove a key version that no longer encrypts any data. Recorded by the leader.
    KeyRetire = 97 "key.retire" nothing Progress Admin,
    /// Seal an environment, so that its values cannot be read or written.
    EnvironmentSeal = 98 "environment.seal" Keys AccessChange Admin,
    /// Unseal an environment.
    EnvironmentUnseal = 99 "environment.unseal" Keys AccessChange Admin,
    /// Show keys and their versions.
    KeyStatus = 100 "key.status" Keys Query Allowed OfKeys,
    /// Rotate the system key, which encrypts the cluster's own secrets.
    KeyRotateSystem = 101 "key.rotate-system" Keys Setting Admin,
    /// Remove older root keys.
    KeyDropRoots = 102 "key.drop-roots" Keys Setting Admin OfKeys,
    /// Create a user.
    UserCreate = 110 "user.create" Identities AccessChange AdminLasting Shown,
    /// List users.
    UserList = 111 "user.list" Identities Query Allowed,
    /// Show a user.
    UserRead = 112 "user.get" Identities Query Allowed,
    /// Disable a user, so that they cannot log in.
    UserDisable = 113 "user.disable" Identities AccessChange Admin,
    /// Allow a disabled user to log in again.
    UserEnable = 114 "user.enable" Identities AccessChange Admin,
    /// Delete a user.
    UserDelete = 115 "user.delete" Identities AccessChange Admin,
    /// Set a password.
    UserPassword = 116 "user.password" Identities AccessChange AdminLasting,
    /// Enrol a second factor (TOTP) for a user.
    UserTotpEnrol = 117 "user.totp-enrol" Identities AccessChange Admin,
    /// Activate a second factor with its first code.
    UserTotpConfirm = 118 "user.totp-confirm" Identities AccessChange Admin,
    /// Remove a second factor.
    UserTotpRemove = 119 "user.totp-remove" Identities AccessChange Admin,
    /// Unlock a user who was locked out after failed logins.
    UserUnlock = 120 "user.unlock" Identities AccessChange Admin NotReplayed,
    // Logins and unwrapping need no token.
    /// Log in with a password.
    LoginPassword = 121 "login.password" nothing Credential Admin,
    /// Log in with a role id and a secret id.
    LoginMachine = 122 "login.machine" nothing Credential Admin Replayed,
    /// Log in with a client certificate.
    LoginCertificate = 123 "login.certificate" nothing Credential Admin,
    /// Log in with a JWT from an identity provider.
    LoginJwt = 124 "login.jwt" nothing Credential Admin,
    /// Record why a login failed. The response to the client does not give the reason.
    LoginFailed = 125 "login.failed" nothing Progress Admin,
    /// Create a machine (service account).
    MachineCreate = 126 "machine.create" Identities AccessChange AdminLasting Shown,
    /// List machines.
    MachineList = 127 "machine.list" Identities Query Allowed,
    /// Delete a machine.
    MachineDelete = 128 "machine.delete" Identities AccessChange Admin,
    /// Create a secret id for a machine.
    MachineSecretId = 129 "machine.secret-id" Identities AccessChange Lasting Shown,
    /// List the secret ids of a machine, without their values.
    MachineSecretIds = 130 "machine.secret-ids" Identities Query Allowed,
    /// Revoke a secret id.
    MachineRevokeSecretId = 131 "machine.revoke-secret-id" Identities AccessChange Allowed,
    // Callers need no permission to wrap data that they already have.
    /// Wrap data in a single-use token (response wrapping).
    Wrap = 132 "wrap.wrap" nothing Credential Allowed,
    /// Unwrap a wrapping token. This works only once.
    Unwrap = 133 "wrap.unwrap" nothing Disclosure Admin,
    /// Look up a wrapping token without unwrapping it.
    WrapLookup = 134 "wrap.lookup" nothing Query Allowed,
    /// Remove an expired wrapping token. Recorded when the next one is created.
    WrapEnd = 135 "wrap.end" nothing Progress Allowed,
    /// Write a certificate role: which client certificates can log in, and with which policies.
    CertRolePut = 136 "cert-role.put" Identities AccessChange AdminLasting Shown,
    /// List certificate roles.
    CertRoleList = 137 "cert-role.list" Identities Query Allowed,
    /// Delete a certificate role.
    CertRoleDelete = 138 "cert-role.delete" Identities AccessChange Admin,
    /// Add or change an issuer (identity provider) whose JWTs can log in.
    IssuerPut = 139 "issuer.put" Identities AccessChange AdminLasting Shown,
    /// List issuers.
    IssuerList = 140 "issuer.list" Identities Query Allowed,
    /// Delete an issuer.
    IssuerDelete = 141 "issuer.delete" Identities AccessChange Admin,
    // A token needs no capability to use its own cubbyhole.
    /// Write a value to the calling token's cubbyhole.
    CubbyholeWrite = 142 "cubbyhole.write" nothing Action Allowed,
    /// Read a value from the cubbyhole.
    CubbyholeRead = 143 "cubbyhole.read" nothing Disclosure Allowed,
    /// List the contents of the cubbyhole.
    CubbyholeList = 144 "cubbyhole.list" nothing Query Allowed,
    /// Delete a value from the cubbyhole.
    CubbyholeDelete = 145 "cubbyhole.delete" nothing Action Allowed,
    /// Raise an alert. Recorded with the request that caused it, or by a node.
    AlertRaise = 170 "alert.raise" nothing Progress Admin,
    /// List alerts. `audit` is enough too.
    AlertList = 171 "alert.list" Alerts Query Allowed,
    /// Acknowledge an alert.
    AlertAcknowledge = 172 "alert.acknowledge" Alerts Action Admin,
    /// Raise a test alert to check its delivery.
    AlertTest = 173 "alert.test" Alerts Action Admin,
    /// Record that an alert was delivered, or why delivery failed. Recorded by the leader.
    AlertDeliver = 174 "alert.deliver" nothing Progress Admin,
    /// Add or change an alert sink (a destination for alerts).
    SinkPut = 175 "sink.put" Alerts Destination Admin Shown NotReplayed,
    /// Delete an alert sink.
    SinkDelete = 176 "sink.delete" Alerts Destination Admin NotReplayed,
    /// List alert sinks.
    SinkList = 177 "sink.list" Alerts Query Allowed,
    /// Record the first request of a caller from a new address. Recorded with the request.
    AddressSeen = 178 "address.seen" nothing Progress Admin,
    /// Request a promotion of values to another environment.
    PromotionPlan = 180 "promotion.plan" Promote Action Admin,
    // A plan is visible to its requester, and to callers who may promote or approve its secrets. Only the requester can cancel
    // it.
    /// Show promotions.
    PromotionRead = 181 "promotion.read" nothing Query Allowed,
    /// Approve a promotion.
    PromotionApprove = 182 "promotion.approve" Approve Action Never,
    /// Reject a promotion.
    PromotionReject = 183 "promotion.reject" Approve Action Admin,
    /// Apply an approved promotion.
    PromotionApply = 184 "promotion.apply" Promote SecretChange Admin,
    /// Cancel a promotion.
    PromotionCancel = 185 "promotion.cancel" nothing Action Admin,
    /// Write a rule for values.
    RulePut = 190 "rule.put" Governance Setting Admin Shown,
    /// Delete a rule for values.
    RuleDelete = 191 "rule.delete" Governance Setting Admin,
    /// List rules for values.
    RuleList = 192 "rule.list" Governance Query Allowed,
    /// List the stored values that violate value rules.
    RuleCheck = 193 "rule.check" Governance Query Allowed,
    /// Change the policies and limits that a user's logins get.
    UserGrant = 196 "user.grant" Identities AccessChange Admin Shown,
    /// Change the policies and limits that a machine's logins get.
    MachineGrant = 197 "machine.grant" Identities AccessChange Admin Shown,
    // 230 to 249: snapshots and restores.
    /// Save a snapshot.
    SnapshotSave = 230 "snapshot.save" Cluster Action Lasting OfSnapshots,
    /// Record where a snapshot was saved, with its digest. Recorded by the leader.
    SnapshotSaved = 231 "snapshot.saved" nothing Progress Admin,
    /// Record why a scheduled snapshot failed. Recorded by the leader.
    SnapshotFailed = 232 "snapshot.failed" nothing Progress Admin,
    /// List snapshots.
    SnapshotList = 233 "snapshot.list" Cluster Query Allowed OfSnapshots,
    /// Delete old snapshots.
    SnapshotPrune = 234 "snapshot.prune" Cluster Action Admin OfSnapshots,
    /// Record which snapshots were deleted. Recorded by the leader.
    SnapshotPruned = 235 "snapshot.pruned" nothing Progress Admin,
    /// Restore values from snapshots into the running cluster.
    SnapshotRestore = 236 "snapshot.restore" Cluster Action Admin,
    /// Report the result of a restore drill.
    DrillReport = 237 "drill.report" Cluster Action Admin,
    /// Restore a cluster from a snapshot. This is the first record afterwards.
    ClusterRestored = 238 "cluster.restored" nothing Progress Admin Replayed,
    /// Recover from quorum loss with one surviving node. This is the first record afterwards.
    ClusterRecovered = 239 "cluster.recovered" nothing Progress Admin Replayed,
    /// Record the role of a new timeline, and which epochs it supersedes. Follows a restore or a recovery.
    TimelineForked = 760 "timeline.forked" nothing Progress Admin,
    /// Reserve the version numbers that a restore has lost, so that they are not used again.
    VersionsReserved = 761 "versions.reserved" nothing Progress Admin Replayed,
    /// Promote the standbys by force, after the loss of the primary region. The seal authorizes it.
    StandbyPromote = 870 "standby.promote" nothing Action Admin,
    /// Upload audit records that an old primary wrote after a promotion.
    BranchUpload = 871 "branch.upload" Cluster Action Admin,
    /// Record the last of those records and its chain hash. Recorded by the node that verified them.
    BranchKept = 872 "branch.kept" nothing Progress Admin,
    /// Declare that the remaining nodes of an old primary are gone.
    BranchClose = 873 "branch.close" Cluster Action Admin,
    /// Record which audit records were archived to the backup store, so that nodes can delete their copies. Recorded by the leader.
    JournalArchived = 240 "journal.archived" nothing Progress Admin,
    // 250 to 269: members and their work.
    /// Drain a node, so that it accepts no more requests.
    ClusterDrain = 250 "cluster.drain" Cluster Action Allowed OfCluster,
    /// Let a drained node accept requests again.
    ClusterResume = 251 "cluster.resume" Cluster Action Allowed OfCluster,
    /// Replace a member with a learner.
    ClusterReplace = 252 "cluster.replace" Cluster Action Admin OfCluster,
    /// Demote a voter to learner.
    ClusterDemote = 253 "cluster.demote" Cluster Action Admin OfCluster,
    /// Record the current members. Recorded by the leader.
    MemberSeen = 255 "member.seen" nothing Progress Admin,
    /// Record that a member was removed permanently. Recorded by the leader.
    MemberLeft = 256 "member.left" nothing Progress Admin,
    /// Record a node's version and feature level. Recorded by the leader.
    MemberAnnounced = 257 "member.announced" nothing Progress Admin,
    /// Raise the cluster's feature level, once all members support it. Recorded by the leader.
    LevelRaised = 258 "level.raised" nothing Progress Admin Replayed,
    /// Make a learner a standby member.
    ClusterAddStandby = 860 "cluster.add-standby" Cluster Action Admin OfCluster,
    /// Move all votes to standby members, and make the former voters standbys.
    ClusterSwitch = 861 "cluster.switch" Cluster Action Admin OfCluster,
    /// Record that a member is a standby, or becomes one when a switch takes its vote. Recorded by the leader.
    StandbyMarked = 862 "standby.marked" nothing Progress Admin,
    /// Record that a member is not a standby, because it votes. Recorded by the leader.
    StandbyUnmarked = 863 "standby.unmarked" nothing Progress Admin,
    /// Record that a new learner becomes a voter once it has caught up. Recorded by the leader.
    MemberAutoPromote = 925 "member.auto-promote" nothing Progress Admin,
    // 270 to 279: self-repair.
    /// Record that a node found damage and is repairing it.
    RepairBegin = 270 "repair.began" nothing Progress Admin,
    /// Record that a repair succeeded.
    RepairDone = 271 "repair.done" nothing Progress Admin,
    /// Record why a repair failed.
    RepairFail = 272 "repair.failed" nothing Progress Admin,
    /// Record the state digest that a majority agrees on; each node compares its own with it. Recorded by the leader.
    StateCheck = 273 "state.check" nothing Progress Admin,
    // 300 to 319: rotation.
    //
    // Also requires `read` on the admin secret.
    /// Add or change a connection to a rotation target, after testing its admin login.
    ConnectionPut = 300 "connection.put" Governance Destination AdminLasting,
    /// Test the admin login of a connection, and report missing privileges.
    ConnectionCheck = 301 "connection.check" Governance Action Admin,
    /// List connections.
    ConnectionList = 302 "connection.list" Governance Query Allowed Below,
    /// Delete a connection.
    ConnectionDelete = 303 "connection.delete" Governance Destination Admin,
    // If new values are sent to a connection, it also requires `read` and `update` on the secrets that it covers.
    /// Write a rotation schedule: which secrets are rotated, when and how.
    SchedulePut = 304 "schedule.put" Governance Destination Admin NotReplayed,
    /// List rotation schedules.
    ScheduleList = 305 "schedule.list" Governance Query Allowed Below,
    /// Delete a rotation schedule.
    ScheduleDelete = 306 "schedule.delete" Governance Destination Admin NotReplayed,
    /// Rotate a secret as soon as possible.
    RotationNow = 307 "rotation.now" Update Action Allowed,
    /// Show which rotations are due, in progress or overdue.
    RotationStatus = 308 "rotation.status" List Query Allowed Below,
    /// Retry a failed rotation now.
    RotationResume = 309 "rotation.resume" Update Action Allowed,
    /// Cancel a rotation.
    RotationCancel = 310 "rotation.cancel" Update Action Allowed,
    /// Generate the new value of a rotation. Recorded by the leader.
    RotationBegin = 311 "rotation.began" nothing Progress Admin,
    /// Record why a rotation failed. Recorded by the leader.
    RotationFail = 312 "rotation.failed" nothing Progress Admin,
    /// Record that the rotation target was rolled back to the current value. Recorded by the leader.
    RotationUndo = 313 "rotation.undone" nothing Progress Admin,
    /// Publish the new value of a rotation to readers. Recorded by the leader.
    RotationFinish = 314 "rotation.finished" nothing SecretChange Admin,
    /// Revoke the old value after a rotation. Recorded by the leader.
    RotationEnd = 315 "rotation.ended" nothing Progress Admin,
    /// Record the first read of a version that is rotated after being read. Recorded with the request.
    RotationRead = 316 "rotation.read" nothing Progress Admin,
    /// Approve an emergency rotation that someone else requested.
    RotationApprove = 317 "rotation.approve" Approve Action Never,
    // The requester needs no permission to cancel an emergency rotation.
    /// Reject an emergency rotation, or cancel your own.
    RotationReject = 318 "rotation.reject" Approve Action Allowed,
    // 320 to 339: dynamic credentials.
    /// Write a role for dynamic credentials.
    CredsRolePut = 320 "creds-role.put" Governance AccessChange Admin NotReplayed,
    /// List roles for dynamic credentials.
    CredsRoleList = 321 "creds-role.list" List Query Allowed Below,
    /// Delete a role for dynamic credentials.
    CredsRoleDelete = 322 "creds-role.delete" Governance AccessChange Admin NotReplayed,
    // Credentials are requested at the path `creds/ROLE`.
    /// Create dynamic credentials: a temporary database user with a lease.
    CredsCreate = 323 "creds.create" Read Credential Allowed,
    /// Record that the database user was created. Recorded by the node that created it.
    CredsMade = 324 "creds.made" nothing Progress Admin,
    /// List leases.
    LeaseList = 325 "lease.list" List Query Allowed Below,
    // The holder of a lease needs no permission to renew or revoke it.
    /// Renew a lease.
    LeaseRenew = 326 "lease.renew" Update Credential Allowed,
    /// Revoke leases.
    LeaseRevoke = 327 "lease.revoke" Delete Credential Allowed OnHold,
    /// Force-remove leases, although their database users may still exist.
    LeaseForget = 328 "lease.forget" Governance Credential Admin,
    /// Revoke a lease that has expired or whose token is no longer valid. Recorded by the leader.
    LeaseExpire = 329 "lease.expired" nothing Progress Admin,
    /// Record why the database user of a lease could not be removed. Recorded by the leader.
    LeaseFail = 330 "lease.failed" nothing Progress Admin,
    /// Record that the database user of a lease was removed. Recorded by the leader.
    LeaseEnd = 331 "lease.ended" nothing Progress Admin,
    /// Wait for the newest state before answering a request that depends on it.
    CatchUp = 280 "door.catch-up" nothing Query Allowed,
    /// Generate a root token with the unseal keys.
    RootMint = 281 "seal.root" nothing Credential Admin,
    /// Bring a secret under a route or a rotation connection. Recorded with the change that does so, which also requires `read`.
    SecretForward = 710 "secret.forward" nothing Disclosure Lasting,
    /// Record that a node compared, checked or promoted a value for the caller, who did not learn it. Recorded with that request.
    SecretCompare = 1015 "secret.compare" nothing Progress Allowed,
}
