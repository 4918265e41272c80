//! The table of operations: the number in a journal leaf, the word people search for, and the right that each takes.
//!
//! Numbers are never used again. A new operation has one above all others.

mod kinds;
#[macro_use]
mod plumbing;
#[macro_use]
mod entities;
#[macro_use]
mod pki;
#[macro_use]
mod ssh;
#[macro_use]
mod transit;

use crate::policy::Capability;
use serde::{Deserialize, Serialize};

pub use kinds::GENERATORS_LEVEL;
pub use kinds::{
    ARCHIVE_LEVEL, CUBBYHOLE_LEVEL, DIRECTORIES_LEVEL, EMERGENCIES_LEVEL, ENTITIES_LEVEL, KEEPING_LEVEL, LEASES_LEVEL,
    NEWEST_LEVEL, PKI_LEVEL, ROLE_IDS_LEVEL, ROTATION_LEVEL, SSH_LEVEL, TRANSIT_LEVEL,
};

/// What else a row can say of its operation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Manner {
    /// It is asked about all that is below a prefix, and the right to anything there is enough.
    Below,
    /// Its subject is a name of the system, and whoever changes that is shown how it stands now.
    Shown,
}

table! {
    // These areas have their rows in files of their own. New areas go to the end.
    [transit ssh pki entities]

    // The capability is `nothing` where any token may ask, where none is shown yet, and where the cluster records something by itself or
    // along with a request. `Below` and `Shown` are explained above.

    /// Begin the journal of a new cluster. Its first record.
    Found = 1 "cluster.found" nothing,
    /// Write a new version of a secret.
    SecretPut = 10 "secret.put" Update,
    /// Change some fields of a structured value, as a new version.
    SecretPatch = 11 "secret.patch" Update,
    /// Read a value.
    SecretRead = 12 "secret.read" Read,
    /// Change what is known besides the value: description, owner, tags, type, expiry.
    SecretSetMetadata = 13 "secret.set-metadata" Metadata,
    /// List paths below a prefix.
    SecretList = 14 "secret.list" List Below,
    /// Find secrets by tag, owner, type or custom metadata.
    SecretSearch = 15 "secret.search" List Below,
    /// List the versions of a secret.
    SecretHistory = 16 "secret.history" List,
    /// Make the value of an older version the newest one.
    SecretRollback = 17 "secret.rollback" Update,
    /// Hide versions.
    SecretDelete = 18 "secret.delete" Delete,
    /// Show hidden versions again.
    SecretUndelete = 19 "secret.undelete" Delete,
    /// Remove values for good.
    SecretDestroy = 20 "secret.destroy" Destroy,
    // A copy, a move and a transaction take the rights of all their parts. The row has that of the first part.
    /// Copy the newest version to another path of the environment.
    SecretCopy = 21 "secret.copy" Read,
    /// Move a secret to another path of the environment.
    SecretMove = 22 "secret.move" Delete,
    /// Make several changes in one environment, all or none.
    SecretTransact = 23 "secret.transact" Update,
    /// Follow changes, without values.
    SecretWatch = 24 "secret.watch" List Below,
    /// List environments.
    EnvironmentList = 40 "environment.list" nothing,
    /// Make an environment.
    EnvironmentCreate = 41 "environment.create" Environments,
    /// Change the settings of an environment, such as the approvals that a promotion needs.
    EnvironmentSet = 42 "environment.set" Governance,
    /// Make a token.
    TokenCreate = 50 "token.create" Tokens,
    /// Look at the token in use.
    TokenLookupSelf = 51 "token.lookup-self" nothing,
    /// List tokens.
    TokenList = 52 "token.list" Tokens,
    /// End a token and the tokens that it made.
    TokenRevoke = 53 "token.revoke" Tokens,
    /// Move the end of a token.
    TokenRenew = 54 "token.renew" Tokens,
    /// Look at a token by its accessor.
    TokenLookup = 55 "token.lookup" Tokens,
    /// Count one use of a token whose uses are limited. Recorded with the request that used it.
    TokenUse = 56 "token.use" nothing,
    /// Write a policy.
    PolicyPut = 60 "policy.put" Policies Shown,
    /// Read a policy.
    PolicyRead = 61 "policy.read" Policies,
    /// List policies.
    PolicyList = 62 "policy.list" Policies,
    /// Delete a policy.
    PolicyDelete = 63 "policy.delete" Policies,
    /// Write a role.
    RolePut = 64 "role.put" Policies Shown,
    /// Read a role.
    RoleRead = 65 "role.read" Policies,
    /// List roles.
    RoleList = 66 "role.list" Policies,
    /// Delete a role.
    RoleDelete = 67 "role.delete" Policies,
    /// Ask whether something would be allowed, and by which rule.
    PolicyTest = 68 "policy.test" Policies,
    // It looks at the journal, and takes `audit`, too.
    /// Ask what changed rules would have refused, by the journal.
    PolicySimulate = 69 "policy.simulate" Policies,
    /// Search the journal.
    AuditQuery = 70 "audit.query" Audit,
    /// Follow the journal.
    AuditTail = 71 "audit.tail" Audit,
    /// Take records with their hashes, to keep or check them elsewhere.
    AuditExport = 72 "audit.export" Audit,
    /// Ask for the number and the hash of the newest record.
    AuditHead = 73 "audit.head" Audit,
    // Takes `audit` on the path of the secret. All other questions to the journal take it on the system.
    /// Ask who has read a secret.
    AuditReaders = 74 "audit.readers" Audit,
    /// Ask what somebody has read.
    AuditSeen = 75 "audit.seen" Audit,
    /// Ask how often secrets were read, changed and refused.
    AuditTotals = 76 "audit.totals" Audit,
    /// Look at members and replication.
    ClusterStatus = 80 "cluster.status" Cluster,
    /// Add a member without a vote.
    ClusterAddLearner = 81 "cluster.add-learner" Cluster,
    /// Let a learner vote.
    ClusterPromote = 82 "cluster.promote" Cluster,
    /// Take a member out.
    ClusterRemove = 83 "cluster.remove" Cluster,
    /// Hand leadership over.
    ClusterTransferLeader = 84 "cluster.transfer-leader" Cluster,
    /// Make a node write a snapshot for its own next start.
    ClusterSnapshot = 85 "cluster.snapshot" Cluster,
    // 90 to 109: keys and seals.
    /// Make the keys of a new cluster.
    SealInit = 90 "seal.init" nothing,
    /// Open a node's seal. Recorded by the node once it runs.
    SealUnseal = 91 "seal.unseal" nothing,
    /// Make a node forget its keys.
    SealSeal = 92 "seal.seal" Keys,
    /// Change the seal: other shares, another passphrase or key service.
    SealRekey = 93 "seal.rekey" Keys,
    /// Make a new root key and wrap all other keys by it.
    KeyRotateRoot = 94 "key.rotate-root" Keys,
    /// Add a version of an environment's key.
    KeyRotate = 95 "key.rotate" Keys,
    /// Bring older values under the newest key of their environment. Recorded by the leader.
    KeyRewrap = 96 "key.rewrap" nothing,
    /// Remove a key by which nothing is encrypted any more. Recorded by the leader.
    KeyRetire = 97 "key.retire" nothing,
    /// Close an environment: its values cannot be read or written.
    EnvironmentSeal = 98 "environment.seal" Keys,
    /// Open a closed environment.
    EnvironmentUnseal = 99 "environment.unseal" Keys,
    /// Look at keys and their versions.
    KeyStatus = 100 "key.status" Keys,
    /// Add a version of the key for the cluster's own secrets.
    KeyRotateSystem = 101 "key.rotate-system" Keys,
    /// Remove older root keys.
    KeyDropRoots = 102 "key.drop-roots" Keys,
    /// Make a user.
    UserCreate = 110 "user.create" Identities Shown,
    /// List users.
    UserList = 111 "user.list" Identities,
    /// Look at a user.
    UserRead = 112 "user.get" Identities,
    /// Refuse new logins of a user.
    UserDisable = 113 "user.disable" Identities,
    /// Allow a disabled user to log in again.
    UserEnable = 114 "user.enable" Identities,
    /// Delete a user.
    UserDelete = 115 "user.delete" Identities,
    /// Set a password.
    UserPassword = 116 "user.password" Identities,
    /// Make a second factor for a user.
    UserTotpEnrol = 117 "user.totp-enrol" Identities,
    /// Put a second factor into force by a first code.
    UserTotpConfirm = 118 "user.totp-confirm" Identities,
    /// Remove a second factor.
    UserTotpRemove = 119 "user.totp-remove" Identities,
    /// Let a user log in again who was locked after wrong passwords.
    UserUnlock = 120 "user.unlock" Identities,
    // Whoever logs in or unwraps has no token yet.
    /// Log in with a password.
    LoginPassword = 121 "login.password" nothing,
    /// Log in with a role id and a secret id.
    LoginMachine = 122 "login.machine" nothing,
    /// Log in with a client certificate.
    LoginCertificate = 123 "login.certificate" nothing,
    /// Log in with a token that another service has signed, or with a password that a directory (LDAP) knows.
    LoginJwt = 124 "login.jwt" nothing,
    /// Say why a login failed. Recorded with the refused login, whose answer does not say it.
    LoginFailed = 125 "login.failed" nothing,
    /// Make a machine: a program that logs in.
    MachineCreate = 126 "machine.create" Identities Shown,
    /// List machines.
    MachineList = 127 "machine.list" Identities,
    /// Delete a machine.
    MachineDelete = 128 "machine.delete" Identities,
    /// Make a secret id for a machine.
    MachineSecretId = 129 "machine.secret-id" Identities Shown,
    /// List the secret ids of a machine, without their texts.
    MachineSecretIds = 130 "machine.secret-ids" Identities,
    /// End a secret id.
    MachineRevokeSecretId = 131 "machine.revoke-secret-id" Identities,
    // A caller may hand over what he has without any right.
    /// Wrap something for hand-over.
    Wrap = 132 "wrap.wrap" nothing,
    /// Open what was wrapped; possible once.
    Unwrap = 133 "wrap.unwrap" nothing,
    /// Ask what is in a wrapping, without opening it.
    WrapLookup = 134 "wrap.lookup" nothing,
    /// Remove a wrapping whose time is up. Recorded with the next one.
    WrapEnd = 135 "wrap.end" nothing,
    /// Say which client certificates log in, and with which rights.
    CertRolePut = 136 "cert-role.put" Identities Shown,
    /// List such roles.
    CertRoleList = 137 "cert-role.list" Identities,
    /// Delete such a role.
    CertRoleDelete = 138 "cert-role.delete" Identities,
    /// Accept the signed tokens of another service.
    IssuerPut = 139 "issuer.put" Identities Shown,
    /// List such services.
    IssuerList = 140 "issuer.list" Identities,
    /// Stop accepting a service's tokens.
    IssuerDelete = 141 "issuer.delete" Identities,
    // The cubbyhole of a token belongs to whoever holds that.
    /// Keep a value in the cubbyhole of the token in use.
    CubbyholeWrite = 142 "cubbyhole.write" nothing,
    /// Read a value from it.
    CubbyholeRead = 143 "cubbyhole.read" nothing,
    /// List what is in it.
    CubbyholeList = 144 "cubbyhole.list" nothing,
    /// Remove a value from it.
    CubbyholeDelete = 145 "cubbyhole.delete" nothing,
    /// Raise an alert. Recorded with the request that caused it, or by a node.
    AlertRaise = 170 "alert.raise" nothing,
    /// List alerts.
    AlertList = 171 "alert.list" Alerts,
    /// Take note of an alert.
    AlertAcknowledge = 172 "alert.acknowledge" Alerts,
    /// Raise an alert to see whether it arrives.
    AlertTest = 173 "alert.test" Alerts,
    /// Say that an alert was delivered, or why not. Recorded by the leader.
    AlertDeliver = 174 "alert.deliver" nothing,
    /// Say where alerts go.
    SinkPut = 175 "sink.put" Alerts Shown,
    /// Stop sending alerts somewhere.
    SinkDelete = 176 "sink.delete" Alerts,
    /// List where alerts go.
    SinkList = 177 "sink.list" Alerts,
    /// Remember an address from which a caller came for the first time. Recorded with the request.
    AddressSeen = 178 "address.seen" nothing,
    /// Ask for values to be carried to another environment.
    PromotionPlan = 180 "promotion.plan" Promote,
    // A plan is shown to who asked for it and to who may promote or approve what it touches. Only the first takes it back.
    /// Look at promotions.
    PromotionRead = 181 "promotion.read" nothing,
    /// Approve a promotion.
    PromotionApprove = 182 "promotion.approve" Approve,
    /// Reject a promotion.
    PromotionReject = 183 "promotion.reject" Approve,
    /// Carry out an approved promotion.
    PromotionApply = 184 "promotion.apply" Promote,
    /// Take a promotion back.
    PromotionCancel = 185 "promotion.cancel" nothing,
    /// Write a rule for values.
    RulePut = 190 "rule.put" Governance Shown,
    /// Delete a rule for values.
    RuleDelete = 191 "rule.delete" Governance,
    /// List rules for values.
    RuleList = 192 "rule.list" Governance,
    /// Ask which stored values break the rules.
    RuleCheck = 193 "rule.check" Governance,
    /// Change what the logins of a user give.
    UserGrant = 196 "user.grant" Identities Shown,
    /// Change what the logins of a machine give.
    MachineGrant = 197 "machine.grant" Identities Shown,
    // 230 to 249: snapshots and restores.
    /// Save a snapshot.
    SnapshotSave = 230 "snapshot.save" Cluster,
    /// Say where a snapshot was saved, with its digest. Recorded by the leader.
    SnapshotSaved = 231 "snapshot.saved" nothing,
    /// Say why a snapshot that was due was not saved. Recorded by the leader.
    SnapshotFailed = 232 "snapshot.failed" nothing,
    /// List snapshots.
    SnapshotList = 233 "snapshot.list" Cluster,
    /// Delete old snapshots.
    SnapshotPrune = 234 "snapshot.prune" Cluster,
    /// Say which snapshots were deleted. Recorded by the leader.
    SnapshotPruned = 235 "snapshot.pruned" nothing,
    /// Bring back values from snapshots into the running cluster.
    SnapshotRestore = 236 "snapshot.restore" Cluster,
    /// Report what a drill has found.
    DrillReport = 237 "drill.report" Cluster,
    /// Begin a cluster anew from a snapshot. Its first record after that.
    ClusterRestored = 238 "cluster.restored" nothing,
    /// Go on with one node after a majority was lost. The first record after that.
    ClusterRecovered = 239 "cluster.recovered" nothing,
    /// Say which records lie in the backup store, so that nodes may let go of theirs. Recorded by the leader.
    JournalArchived = 240 "journal.archived" nothing,
    // 250 to 269: members and their work.
    /// Let a node take no more calls.
    ClusterDrain = 250 "cluster.drain" Cluster,
    /// Let a drained node take calls again.
    ClusterResume = 251 "cluster.resume" Cluster,
    /// Put a learner in a member's place.
    ClusterReplace = 252 "cluster.replace" Cluster,
    /// Take a voter's vote.
    ClusterDemote = 253 "cluster.demote" Cluster,
    /// Note who is a member. Recorded by the leader.
    MemberSeen = 255 "member.seen" nothing,
    /// Note who has left for good. Recorded by the leader.
    MemberLeft = 256 "member.left" nothing,
    /// Say which version a node runs and what it understands. Recorded by the leader.
    MemberAnnounced = 257 "member.announced" nothing,
    /// Begin to use records that all members understand now. Recorded by the leader.
    LevelRaised = 258 "level.raised" nothing,
    // 270 to 279: self-repair.
    /// Say that a node found damage and repairs it.
    RepairBegin = 270 "repair.began" nothing,
    /// Say that a repair is done.
    RepairDone = 271 "repair.done" nothing,
    /// Say why a repair failed.
    RepairFail = 272 "repair.failed" nothing,
    /// Note the digest of the state that a majority has; each node compares its own. Recorded by the leader.
    StateCheck = 273 "state.check" nothing,
    // 300 to 319: rotation.
    // It takes `read` on the secret of the administrator, too.
    /// Log in to an outside system as its administrator, and keep it as a connection.
    ConnectionPut = 300 "connection.put" Governance,
    /// Log in to an outside system as its administrator, to see what is missing there.
    ConnectionCheck = 301 "connection.check" Governance,
    /// List outside systems.
    ConnectionList = 302 "connection.list" Governance Below,
    /// Forget an outside system.
    ConnectionDelete = 303 "connection.delete" Governance,
    // Where new values go to a connection, it takes `read` and `update` on what it is about, too.
    /// Say which secrets change by themselves, when and how.
    SchedulePut = 304 "schedule.put" Governance,
    /// List schedules.
    ScheduleList = 305 "schedule.list" Governance Below,
    /// Delete a schedule.
    ScheduleDelete = 306 "schedule.delete" Governance,
    /// Have a secret changed as soon as possible.
    RotationNow = 307 "rotation.now" Update,
    /// Look at what is due, under way and late.
    RotationStatus = 308 "rotation.status" List Below,
    /// Try a rotation again now.
    RotationResume = 309 "rotation.resume" Update,
    /// Give a rotation up.
    RotationCancel = 310 "rotation.cancel" Update,
    /// Draw a new value for a secret. Recorded by the leader.
    RotationBegin = 311 "rotation.began" nothing,
    /// Say what went wrong with a rotation. Recorded by the leader.
    RotationFail = 312 "rotation.failed" nothing,
    /// Say that an outside system has the current value back. Recorded by the leader.
    RotationUndo = 313 "rotation.undone" nothing,
    /// Give readers the new value. Recorded by the leader.
    RotationFinish = 314 "rotation.finished" nothing,
    /// End the old value. Recorded by the leader.
    RotationEnd = 315 "rotation.ended" nothing,
    /// Note the first read of a version after which the secret changes. Recorded with the request.
    RotationRead = 316 "rotation.read" nothing,
    /// Approve an emergency that somebody else asked for.
    RotationApprove = 317 "rotation.approve" Approve,
    // Whoever asked for an emergency takes it back without any right.
    /// Reject an emergency, or take one's own back.
    RotationReject = 318 "rotation.reject" Approve,
    // 320 to 339: credentials for a while.
    /// Say which credentials can be asked for.
    CredsRolePut = 320 "creds-role.put" Governance,
    /// List which credentials can be asked for.
    CredsRoleList = 321 "creds-role.list" List Below,
    /// Give no more credentials of a role.
    CredsRoleDelete = 322 "creds-role.delete" Governance,
    // Credentials are asked for at the path `creds/ROLE`.
    /// Make a user in an outside system for a while.
    CredsCreate = 323 "creds.create" Read,
    /// Say that the outside system has the user. Recorded by the node that made it.
    CredsMade = 324 "creds.made" nothing,
    /// List leases.
    LeaseList = 325 "lease.list" List Below,
    // Whoever has a lease renews and revokes it without any right.
    /// Move the end of a lease.
    LeaseRenew = 326 "lease.renew" Update,
    /// End leases.
    LeaseRevoke = 327 "lease.revoke" Delete,
    /// Forget leases whose users may still be there.
    LeaseForget = 328 "lease.forget" Governance,
    /// End a lease whose time is up or whose token has ended. Recorded by the leader.
    LeaseExpire = 329 "lease.expired" nothing,
    /// Say why an outside system still has the user. Recorded by the leader.
    LeaseFail = 330 "lease.failed" nothing,
    /// Say that the user is gone. Recorded by the leader.
    LeaseEnd = 331 "lease.ended" nothing,
    /// Ask for the newest state before a request that needs it is answered.
    CatchUp = 280 "door.catch-up" nothing,
    /// Make a root token by opening the seal.
    RootMint = 281 "seal.root" nothing,
}
