//! A sample request for each operation, with its prerequisites, so that only a policy can refuse it.

use super::super::archive;
use super::super::guard::{guard, sink, system_command as guard_system_command, test_alert};
use super::super::identity::entities;
use super::super::keys;
use super::super::leases;
use super::super::recovery;
use super::super::rotation;
use super::super::ssh;
use super::super::transit;
use super::super::world::{HOME, bootstrap_spec, wrapped_key};
use super::*;
use node_domain::Command;
use node_domain::areas::leases::{LeaseSelector, LeasesCommand, LeasesSystemCommand};
use node_domain::areas::ssh::SshCommand;
use node_domain::areas::transit::{CreationMode, KeyOperation, KeySettings, KeySettingsChange, TransitCommand};
use node_domain::guard::{
    CharacterClasses, Difference, EnvironmentChange, GuardCommand, GuardSystemCommand, PromotionItem, Reuse, Severity, ValueRule,
};
use node_domain::identity::{
    CertificateLogin, CubbyholeCommand, Grants, IdentityCommand, Issuer, IssuerKeys, JwtLogin, LoginCommand, MachineLogin,
    NameGlob, PasswordChange, PasswordHash, PasswordLogin, SecondFactor, TotpSpec, UserSpec, WrapSpec,
};
use node_domain::ids::{Accessor, ConnectionName, IdentityName, RuleName, SecretPath, SinkName, Stamp};
use node_domain::keys::{BootstrapKeys, KeysCommand, KeysSystemCommand, SealMetadata};
use node_domain::limits;
use node_domain::migration::LEVEL_MIN;
use node_domain::operation::NEWEST_LEVEL;
use node_domain::recovery::{RecoveryCommand, RecoverySystemCommand};
use node_domain::repair::{RepairPart, RepairStep, RepairSystemCommand};
use node_domain::rotation::{RotationCommand, RunStep, Schedule, When};
use std::collections::BTreeMap;

/// How an operation is triggered.
pub(crate) enum Sample {
    /// Requested by a caller with a token.
    Asked(Request),
    /// Requested without a token: a login, or a request that presents another credential.
    Open(Request),
    /// Requested by the cluster itself.
    Itself(Request),
    /// Recorded as a side effect of this request by `root`.
    SideEffectOf(Box<World>, Request),
    /// Written offline, as the first record of a timeline, or only by earlier releases.
    Offline,
}

use Sample::{Asked as By, Itself, Offline, Open, SideEffectOf};

/// Defines `sample`. Operations that are not listed get their sample from their area.
macro_rules! samples {
    ($($operation:ident => $sample:expr,)*) => {
        pub(crate) fn sample(operation: Operation) -> Sample {
            match operation { $(Operation::$operation => $sample,)* _ => area_sample(operation).0 }
        }
    };
}

samples! {
    Found => By(initialize(bootstrap_spec(["production"], [8; 32]))),
    SecretPut => By(put("new")),
    SecretPatch => By(patch("live")),
    SecretRead => By(read("live")),
    SecretSetMetadata => By(set_metadata("live", described("x"))),
    SecretList => By(list("")),
    SecretSearch => By(search("")),
    SecretHistory => By(history("live")),
    SecretRollback => By(rollback("live", 1)),
    SecretDelete => By(delete("live")),
    SecretUndelete => By(undelete("hidden")),
    SecretDestroy => By(destroy("live")),
    SecretCopy => By(copy("live", "copied")),
    SecretMove => By(rename("live", "moved")),
    SecretTransact => By(transact(vec![putting("live", None), putting("other", None)])),
    SecretWatch => By(watch("")),
    EnvironmentList => By(list_environments()),
    CatchUp => By(Box::new(|_| Command::CatchUp)),
    EnvironmentCreate => By(create_environment("new")),
    EnvironmentDelete => By(Box::new(|world| {
        world.establish_all([create_environment("unused")]);
        Command::Keys(Box::new(KeysCommand::DeleteEnvironment { environment: environment("unused") }))
    })),
    EnvironmentSet => By(guard(GuardCommand::SetEnvironment {
        environment: environment(HOME),
        change: EnvironmentChange { approvals: Some(2) },
    })),
    TokenCreate => By(create_token("zoe", &["shared"])),
    TokenLookupSelf => By(lookup_self()),
    TokenList => By(list_tokens()),
    TokenRevoke => By(revoke("somebody")),
    TokenRenew => By(Box::new(|world| {
        let mut spec = TokenSpec::plain(world.next_token_hash(), principal("zoe"), vec![policy("shared")], 60_000);
        spec.renewal_ms = 60_000;
        let accessor = Some(Accessor::from_hash(&spec.hash));
        world.establish(Command::CreateToken(Box::new(spec)));
        identity(IdentityCommand::RenewToken { accessor, increment_ms: 0 })
    })),
    TokenLookup => By(Box::new(|world| identity(IdentityCommand::LookupToken { accessor: world.accessor("somebody") }))),
    TokenUse => SideEffectOf(Box::new(with_a_limited_token()), read("live")),
    PolicyPut => By(put_policy("team", vec![rule("read", "*")])),
    PolicyRead => By(read_policy("team")),
    PolicyList => By(list_policies()),
    PolicyDelete => By(delete_policy("team")),
    RolePut => By(put_role("team", &["team"])),
    RoleRead => By(read_role("team")),
    RoleList => By(list_roles()),
    RoleDelete => By(delete_role("team")),
    PolicyTest => By(test_policy(question(TestedCaller::Principal(principal("somebody")), "live"))),
    PolicySimulate => By(simulate_policy("team", vec![])),
    AuditQuery => By(audit_as(Operation::AuditQuery)),
    AuditTail => By(audit_as(Operation::AuditTail)),
    AuditExport => By(audit_as(Operation::AuditExport)),
    AuditHead => By(audit_as(Operation::AuditHead)),
    AuditReaders => By(Box::new(|_| Command::AskReaders { environment: environment(HOME), path: path("live") })),
    AuditSeen => By(audit_as(Operation::AuditSeen)),
    AuditTotals => By(audit_as(Operation::AuditTotals)),
    AuditAccess => By(audit_as(Operation::AuditAccess)),
    ClusterStatus => By(cluster_as(Operation::ClusterStatus)),
    ClusterAddLearner => By(cluster_as(Operation::ClusterAddLearner)),
    ClusterPromote => By(cluster_as(Operation::ClusterPromote)),
    ClusterRemove => By(cluster_as(Operation::ClusterRemove)),
    ClusterTransferLeader => By(cluster_as(Operation::ClusterTransferLeader)),
    ClusterSnapshot => By(cluster_as(Operation::ClusterSnapshot)),
    ClusterDrain => By(cluster_as(Operation::ClusterDrain)),
    ClusterResume => By(cluster_as(Operation::ClusterResume)),
    ClusterReplace => By(cluster_as(Operation::ClusterReplace)),
    ClusterDemote => By(cluster_as(Operation::ClusterDemote)),
    ClusterAddStandby => By(members::with_standby(cluster_as(Operation::ClusterAddStandby))),
    ClusterSwitch => By(members::with_standby(cluster_as(Operation::ClusterSwitch))),
    StandbyMarked => Itself(members::with_standby(members::mark_standbys(&[1], true))),
    StandbyUnmarked => Itself(members::with_standby(members::mark_standbys(&[2], false))),
    MemberAutoPromote => Itself(members::auto_promote(2)),
    MemberSeen => Itself(members::report_members(&[(1, "a", true)])),
    MemberLeft => Itself(Box::new(|world| {
        let both = members::report_members(&[(1, "a", true), (2, "b", true)])(world);
        world.establish(both);
        members::report_members(&[(1, "a", true)])(world)
    })),
    MemberAnnounced => Itself(members::announce(1, NEWEST_LEVEL)),
    LevelRaised => SideEffectOf(Box::new(given_at(LEVEL_MIN, [done(members::report_members(&[(1, "a", true)]))])), members::announce(1, NEWEST_LEVEL)),
    SnapshotSave => By(snapshot_operation(Operation::SnapshotSave)),
    SnapshotSaved => Itself(recovery::system_command(RecoverySystemCommand::Saved(recovery::saved(None, 4)))),
    SnapshotFailed => Itself(recovery::system_command(RecoverySystemCommand::Failed { to: "s3://backups".into(), why: "full".into() })),
    SnapshotList => By(snapshot_operation(Operation::SnapshotList)),
    SnapshotPrune => By(snapshot_operation(Operation::SnapshotPrune)),
    SnapshotPruned => Itself(recovery::system_command(RecoverySystemCommand::Pruned { from: "s3://backups".into(), count: 1, bytes: 9 })),
    SnapshotRestore => By(recovery::ask(RecoveryCommand::Restore { environment: environment(HOME), subject: "db/".into() })),
    DrillReport => By(recovery::ask(RecoveryCommand::ReportDrill(recovery::drill(true)))),
    JournalArchived => Itself(archive::archived(1, 1)),
    ClusterRestored => Offline,
    ClusterRecovered => Offline,
    TimelineForked => Offline,
    VersionsReserved => Offline,
    StandbyPromote => Offline,
    BranchUpload => By(recovery::failback::promoted(recovery::ask(RecoveryCommand::UploadBranch))),
    BranchKept => Itself(recovery::failback::promoted(recovery::system_command(RecoverySystemCommand::KeepBranch(recovery::failback::branch(1, 3, 30))))),
    BranchClose => By(recovery::failback::promoted(recovery::ask(RecoveryCommand::CloseBranch { epoch: 1 }))),
    SealInit => SideEffectOf(Box::new(uninitialized_world()), {
        let keys = BootstrapKeys { system_key: wrapped_key("system"), seal: SealMetadata::default() };
        initialize(BootstrapSpec { keys: Some(keys), ..bootstrap_spec(["production"], [0; 32]) })
    }),
    SealUnseal => Itself(keys::system_command(KeysSystemCommand::NodeUnsealed { node: 2, kind: "shamir".into() })),
    RootMint => Itself(keys::system_command(KeysSystemCommand::MintRoot { token: [8; 32], ttl_ms: 0 })),
    SealSeal => By(keys::ask(KeysCommand::SealNode { node: 2 })),
    SealRekey => By(keys_operation(Operation::SealRekey)),
    KeyRotateRoot => By(keys_operation(Operation::KeyRotateRoot)),
    KeyRotate => By(keys::rotate(HOME, 2)),
    KeyRewrap => Itself(after_root_request(keys::rotate(HOME, 2), keys::rewrap(2, &[("live", 2)]))),
    KeyRetire => Itself(Box::new(|world| {
        world.establish_all([create_environment("empty"), keys::rotate("empty", 2)]);
        Command::System(Box::new(SystemCommand::Keys(KeysSystemCommand::RetireEnvironmentKey { environment: environment("empty"), version: 1 })))
    })),
    EnvironmentSeal => By(keys::seal(HOME)),
    EnvironmentUnseal => By(after_root_request(keys::seal(HOME), keys::unseal(HOME))),
    KeyStatus => By(keys_operation(Operation::KeyStatus)),
    KeyRotateSystem => By(keys::ask(KeysCommand::RotateSystem { version: 1, wrapped_key: wrapped_key("system") })),
    KeyDropRoots => By(keys_operation(Operation::KeyDropRoots)),
    UserCreate => By(Box::new(|_| identity(create_user("zoe")))),
    UserList => By(Box::new(|_| identity(IdentityCommand::ListUsers))),
    UserRead => By(user_request(|name| IdentityCommand::ReadUser { name })),
    UserDisable => By(user_request(|name| IdentityCommand::DisableUser { name })),
    UserEnable => By(user_request(|name| IdentityCommand::EnableUser { name })),
    UserDelete => By(user_request(|name| IdentityCommand::DeleteUser { name })),
    UserPassword => By(user_request(|name| {
        IdentityCommand::SetPassword(PasswordChange { name, password: password(2), proven: None })
    })),
    UserTotpEnrol => By(user_request(enrol)),
    UserTotpConfirm => By(Box::new(|world| {
        world.establish_all([user_request(enrol)]);
        let user = world.state.identity().user(&identity_name("ursula")).unwrap();
        let digest = user.totp_pending.as_ref().unwrap().digest;
        let steps = vec![world.now.0 / limits::TOTP_STEP_US];
        identity(IdentityCommand::ConfirmTotp { name: identity_name("ursula"), digest, steps })
    })),
    UserTotpRemove => By(user_request(|name| IdentityCommand::RemoveTotp { name })),
    UserRequireTotp => By(user_request(|name| IdentityCommand::RequireTotp { name, required: true })),
    UserUnlock => By(user_request(|name| IdentityCommand::UnlockUser { name })),
    LoginPassword => Open(log_in(true)),
    LoginMachine => Open(Box::new(|world| {
        let secret = with_a_machine(world);
        let token = world.next_token_hash();
        Command::Login(Box::new(LoginCommand::Machine(MachineLogin { role_id: [5; 16], secret, token })))
    })),
    LoginCertificate => Open(Box::new(|world| {
        world.establish(identity(cert_role()));
        Command::Login(Box::new(LoginCommand::Certificate(CertificateLogin {
            role: None,
            names: vec!["ci.example.org".into()],
            common_name: String::new(),
            fingerprint: [4; 32],
            not_after: world.now.plus_ms(DAY_MS).as_clock_time(),
            token: world.next_token_hash(),
        })))
    })),
    LoginJwt => Open(Box::new(|world| {
        world.establish(identity(issuer()));
        Command::Login(Box::new(LoginCommand::Jwt(JwtLogin {
            issuer: identity_name("github"),
            version: world.state.identity().issuer(&identity_name("github")).unwrap().version,
            subject: "repo:org/app".into(),
            id: String::new(),
            expires: world.now.plus_ms(DAY_MS).as_clock_time(),
            token: world.next_token_hash(),
        })))
    })),
    LoginFailed => SideEffectOf(Box::new(full_world()), log_in(false)),
    MachineCreate => By(Box::new(|_| identity(create_machine()))),
    MachineList => By(Box::new(|_| identity(IdentityCommand::ListMachines))),
    MachineDelete => By(machine_request(|name| IdentityCommand::DeleteMachine { name })),
    MachineSecretId => By(machine_request(|machine| {
        IdentityCommand::IssueSecretId { machine, hash: [7; 32], ttl_ms: 0, uses: 0 }
    })),
    MachineSecretIds => By(machine_request(|machine| IdentityCommand::ListSecretIds { machine })),
    MachineRevokeSecretId => By(Box::new(|world| {
        let accessor = Accessor::from_hash(&with_a_machine(world));
        identity(IdentityCommand::RevokeSecretId { machine: identity_name("ci"), accessor })
    })),
    Wrap => By(Box::new(|_| identity(wrap([9; 32])))),
    Unwrap => Open(Box::new(|world| {
        world.establish(identity(wrap([9; 32])));
        Command::Login(Box::new(LoginCommand::Unwrap { hash: [9; 32] }))
    })),
    WrapLookup => Open(Box::new(|world| {
        world.establish(identity(wrap([9; 32])));
        Command::Login(Box::new(LoginCommand::LookupWrapped { hash: [9; 32] }))
    })),
    WrapEnd => SideEffectOf(
        Box::new(full_world().and(done(Box::new(|_| identity(wrap([9; 32]))))).and(later_ms(DAY_MS))),
        Box::new(|_| identity(wrap([10; 32]))),
    ),
    CubbyholeWrite => By(cubbyhole_request(|path| CubbyholeCommand::Write { path, payload: wrapped_key("kept") })),
    CubbyholeRead => By(cubbyhole_request(|path| CubbyholeCommand::Read { path })),
    CubbyholeList => By(cubbyhole_request(|_| CubbyholeCommand::List { prefix: String::new() })),
    CubbyholeDelete => By(cubbyhole_request(|path| CubbyholeCommand::Delete { path })),
    CertRolePut => By(Box::new(|_| identity(cert_role()))),
    CertRoleList => By(Box::new(|_| identity(IdentityCommand::ListCertRoles))),
    CertRoleDelete => By(Box::new(|world| {
        world.establish(identity(cert_role()));
        identity(IdentityCommand::DeleteCertRole { name: identity_name("web") })
    })),
    IssuerPut => By(Box::new(|_| identity(issuer()))),
    IssuerList => By(Box::new(|_| identity(IdentityCommand::ListIssuers))),
    IssuerDelete => By(Box::new(|world| {
        world.establish(identity(issuer()));
        identity(IdentityCommand::DeleteIssuer { name: identity_name("github") })
    })),
    RepairBegin => Itself(repair(RepairStep::Began { found: "a block does not read".into() })),
    RepairDone => Itself(repair(RepairStep::Done)),
    RepairFail => Itself(repair(RepairStep::Failed { why: "nobody has it".into() })),
    StateCheck => Itself(Box::new(|world| {
        let revision = world.state.revision();
        let digest = world.state.digest();
        Command::System(Box::new(SystemCommand::Repair(RepairSystemCommand::CheckState { revision, digest })))
    })),
    AlertRaise => SideEffectOf(Box::new(full_world()), keys::seal(HOME)),
    AlertList => By(guard(GuardCommand::ListAlerts)),
    AlertAcknowledge => By(Box::new(|world| {
        let alert = with_an_alert(world);
        Command::Guard(Box::new(GuardCommand::Acknowledge { alert }))
    })),
    AlertTest => By(test_alert(Severity::Note)),
    AlertDeliver => Itself(Box::new(|world| {
        let alert = with_an_alert(world);
        guard_system_command(GuardSystemCommand::Delivered { alert, sink: SinkName::parse("chat").unwrap() })(world)
    })),
    SinkPut => By(sink("chat", Severity::Note)),
    SinkDelete => By(after_root_request(
        sink("chat", Severity::Note),
        guard(GuardCommand::DeleteSink { name: SinkName::parse("chat").unwrap() }),
    )),
    SinkList => By(guard(GuardCommand::ListSinks)),
    AddressSeen => SideEffectOf(Box::new(full_world().and(calling_from(Some("192.0.2.1")))), read("live")),
    PromotionPlan => By(plan()),
    PromotionRead => By(plan_request(|id| GuardCommand::ReadPromotion { id })),
    PromotionApprove => By(plan_request(|id| GuardCommand::ApprovePromotion { id })),
    PromotionReject => By(plan_request(|id| GuardCommand::RejectPromotion { id, reason: "not today".into() })),
    PromotionApply => By(Box::new(|world| {
        let sealed = vec![world.seal("promoted")];
        let id = with_a_plan(world, true);
        Command::Guard(Box::new(GuardCommand::ApplyPromotion { id, sealed }))
    })),
    PromotionCancel => By(Box::new(|world| {
        // Only the requester may cancel a plan. The approver requests it here, so that the table has an allowed caller.
        let command = plan()(world);
        world.establish_as("approver", command);
        let id = world.state.guard().promotions.plans().next_back().unwrap().id;
        Command::Guard(Box::new(GuardCommand::CancelPromotion { id }))
    })),
    RulePut => By(guard(GuardCommand::PutRule(Box::new(value_rule())))),
    RuleDelete => By(after_root_request(
        guard(GuardCommand::PutRule(Box::new(value_rule()))),
        guard(GuardCommand::DeleteRule { name: value_rule().name }),
    )),
    RuleList => By(guard(GuardCommand::ListRules)),
    RuleCheck => By(guard(GuardCommand::CheckRules { environment: None })),
    ConnectionPut => By(rotation::ask(rotation::put_connection(None))),
    ConnectionCheck => By(rotation::ask(rotation::check_connection(None))),
    ConnectionList => By(rotation::ask(RotationCommand::ListConnections { environment: environment(HOME) })),
    ConnectionDelete => By(after_root_request(rotation::ask(rotation::put_connection(None)), rotation::ask(
        RotationCommand::DeleteConnection { environment: environment(HOME), name: ConnectionName::parse("orders-db").unwrap() },
    ))),
    SchedulePut => By(rotation::ask(rotation::put_schedule(daily_schedule()))),
    ScheduleList => By(rotation::ask(RotationCommand::ListSchedules { environment: environment(HOME) })),
    ScheduleDelete => By(after_root_request(rotation::ask(rotation::put_schedule(daily_schedule())), rotation::ask(
        RotationCommand::DeleteSchedule { environment: environment(HOME), target: rotation::of("live") },
    ))),
    RotationNow => By(after_root_request(rotation::ask(rotation::put_schedule(daily_schedule())), rotation::ask(RotationCommand::Now {
        environment: environment(HOME),
        paths: vec![path("live")],
        reason: String::new(),
        is_emergency: false,
    }))),
    RotationStatus => By(rotation::ask(RotationCommand::Status { environment: environment(HOME), prefix: String::new() })),
    RotationResume => By(rotation::with_running_rotation(after_root_request(rotation::step("under-way", rotation::failed()), Box::new(|_| {
        Command::Rotation(Box::new(RotationCommand::Resume { environment: environment(HOME), path: path("under-way") }))
    })))),
    RotationCancel => By(rotation::with_running_rotation(Box::new(|_| {
        Command::Rotation(Box::new(RotationCommand::Cancel { environment: environment(HOME), path: path("under-way") }))
    }))),
    RotationApprove => By(emergency_request(|emergency| RotationCommand::Approve { environment: environment(HOME), emergency })),
    RotationReject => By(emergency_request(|emergency| RotationCommand::Reject {
        environment: environment(HOME),
        emergency,
        reason: String::new(),
    })),
    RotationBegin => Itself(after_root_request(rotation::ask(rotation::put_schedule(daily_schedule())), rotation::begin("live", "next"))),
    RotationFail => Itself(rotation::with_running_rotation(rotation::step("under-way", rotation::failed()))),
    RotationUndo => Itself(rotation::with_running_rotation(after_root_request(
        rotation::step("under-way", RunStep::Refused { why: "no".into() }),
        rotation::step("under-way", RunStep::Undone),
    ))),
    RotationFinish => Itself(after_root_request(rotation::ask(rotation::put_schedule(daily_schedule())), rotation::begin("live", "next"))),
    RotationEnd => Itself(after_root_request(rotation::ask(rotation::put_schedule(daily_schedule())), after_root_request(
        rotation::begin("live", "next"),
        rotation::step("live", RunStep::Ended),
    ))),
    RotationKeyRequest => Itself(rotation::issuing::begun(rotation::issuing::requested())),
    RotationKeyIssue => Itself(rotation::issuing::begun(after_root_request(rotation::issuing::requested(), rotation::issuing::issued()))),
    RotationKeyRevoke => Itself(rotation::issuing::begun(rotation::issuing::revoked())),
    RotationRead => SideEffectOf(
        Box::new(full_world().and(done(rotation::ask(rotation::put_schedule(rotation::schedule(
            rotation::of("live"),
            When::AfterRead(1),
        )))))),
        read("live"),
    ),
    CredsRolePut => By(after_root_request(rotation::ask(rotation::put_connection(None)), leases::ask(leases::put_role()))),
    CredsRoleList => By(leases::ask(LeasesCommand::ListRoles { environment: environment(HOME) })),
    CredsRoleDelete => By(Box::new(|world| {
        leases::with_role(None)(world);
        let name = leases::role_name();
        leases::command(LeasesCommand::DeleteRole { environment: environment(HOME), name })
    })),
    CredsCreate => By(Box::new(|world| {
        leases::with_role(None)(world);
        leases::command(leases::create())
    })),
    CredsMade => Itself(leases::leased(false, |lease| {
        leases::system_command(LeasesSystemCommand::Made { environment: environment(HOME), lease })
    })),
    LeaseList => By(leases::ask(LeasesCommand::List { environment: environment(HOME), prefix: String::new() })),
    LeaseRenew => By(leases::leased(true, |lease| {
        leases::command(LeasesCommand::Renew { environment: environment(HOME), lease, increment_ms: 0 })
    })),
    LeaseRevoke => By(leases::leased(true, |lease| {
        leases::command(LeasesCommand::Revoke { environment: environment(HOME), which: LeaseSelector::One(lease) })
    })),
    LeaseForget => By(leases::leased(true, |lease| {
        leases::command(LeasesCommand::Forget { environment: environment(HOME), which: LeaseSelector::One(lease) })
    })),
    LeaseExpire => Itself(leases::leased(true, |lease| {
        let why = "the answer was lost".to_owned();
        leases::system_command(LeasesSystemCommand::Abandon { environment: environment(HOME), lease, why })
    })),
    LeaseFail => Itself(leases::revoked(|lease| {
        let why = "the database is away".to_owned();
        leases::system_command(LeasesSystemCommand::Fail { environment: environment(HOME), lease, failures: 0, why })
    })),
    LeaseEnd => Itself(leases::revoked(|lease| {
        leases::system_command(LeasesSystemCommand::End { environment: environment(HOME), lease })
    })),
    UserGrant => By(user_request(|name| IdentityCommand::SetUserGrants { name, grants: grants() })),
    MachineGrant => By(machine_request(|name| IdentityCommand::SetMachineGrants { name, grants: grants() })),
    TransitCreate => By(transit::create("new", transit::aes())),
    TransitRead => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Read))),
    TransitList => By(transit::ask(|_| TransitCommand::List { environment: environment(HOME), prefix: String::new() })),
    TransitConfigure => By(transit::with_transit_key(transit::aes(), transit::configure(KeySettingsChange::default()))),
    TransitRotate => By(transit::with_transit_key(transit::aes(), transit::rotate(2))),
    TransitTrim => By(transit::with_transit_key(KeySettings { min_encryption: 1, ..transit::aes() }, transit::trim(1))),
    TransitDelete => By(transit::with_transit_key(KeySettings { deletion_allowed: true, ..transit::aes() }, transit::delete())),
    TransitEncrypt => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Encrypt))),
    TransitDecrypt => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Decrypt))),
    TransitRewrap => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Rewrap))),
    TransitDataKey => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::DataKey))),
    TransitSign => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Sign))),
    TransitVerify => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Verify))),
    TransitHmac => By(transit::with_transit_key(transit::aes(), transit::uses(KeyOperation::Hmac))),
    TransitExport => By(transit::with_transit_key(transit::open(), transit::uses(KeyOperation::ExportEncryptionKey))),
    TransitBackup => By(transit::with_transit_key(transit::open(), transit::uses(KeyOperation::Backup))),
    TransitRestore => By(transit::create_as("new", CreationMode::Restored, transit::aes())),
    SshAuthorityPut => By(ssh::put_authority("ca")),
    SshAuthorityRead => By(ssh::after([ssh::put_authority("ca")], ssh::ask(|_| {
        SshCommand::ReadAuthority { environment: environment(HOME), name: path("ca") }
    }))),
    SshAuthorityDelete => By(ssh::after([ssh::put_authority("ca")], ssh::ask(|_| {
        SshCommand::DeleteAuthority { environment: environment(HOME), name: path("ca") }
    }))),
    SshRolePut => By(ssh::put_web()),
    SshRoleRead => By(ssh::after([ssh::put_web()], ssh::ask(|_| {
        SshCommand::ReadRole { environment: environment(HOME), name: path("web") }
    }))),
    SshRoleList => By(ssh::ask(|_| SshCommand::ListRoles { environment: environment(HOME), prefix: String::new() })),
    SshRoleDelete => By(ssh::after([ssh::put_web()], ssh::ask(|_| {
        SshCommand::DeleteRole { environment: environment(HOME), name: path("web") }
    }))),
    SshSign => By(ssh::after([ssh::put_authority("ca"), ssh::put_web()], ssh::sign())),
    SshPasswordCreate => By(ssh::after([ssh::put_otp_role()], ssh::create_password())),
    SshPasswordUse => Open(ssh::after([ssh::put_otp_role(), ssh::create_password()], ssh::log_in_once())),
    SshPasswordList => By(ssh::ask(|_| SshCommand::ListPasswords { environment: environment(HOME), roles: String::new() })),
    SshPasswordRevoke => By(ssh::after([ssh::put_otp_role(), ssh::create_password()], ssh::revoke_passwords())),
    EntityPut => By(entities::puts_entity()),
    EntityDelete => By(after_root_request(entities::puts_entity(), entities::drops(Operation::EntityDelete, 1))),
    EntityMerge => By(entities::change(Operation::EntityMerge, "entity/ana", |_| Vec::new())),
    EntityRead => By(entities::look(Operation::EntityRead)),
    EntityMet => Itself(entities::meet("ana")),
    GroupPut => By(entities::puts_group()),
    GroupDelete => By(after_root_request(entities::puts_group(), entities::drops(Operation::GroupDelete, 2))),
    GroupRead => By(entities::look(Operation::GroupRead)),
    GroupSync => crate::spec::identity::groups::syncs_groups(),
}

fn daily_schedule() -> Schedule {
    rotation::schedule(rotation::of("live"), When::Every(DAY_MS))
}

/// Builds a command for an emergency rotation requested by `ines`, who has logged in with her own password.
fn emergency_request(build_command: impl FnOnce(u64) -> RotationCommand + 'static) -> Request {
    Box::new(|world| {
        world.rule("ines", Some(HOME), "update", "*", false);
        has_logged_in(world, "ines");
        Command::Rotation(Box::new(build_command(rotation::emergency::request_emergency_rotation(world, "ines"))))
    })
}

/// Runs `first` as root, then builds `then`.
fn after_root_request(first: Request, then: Request) -> Request {
    Box::new(|world| {
        world.establish_all([first]);
        then(world)
    })
}

/// A world in which `root` uses a token with a use limit and the policy root.
fn with_a_limited_token() -> World {
    let mut world = full_world();
    let spec = TokenSpec::plain(world.next_token_hash(), principal("root"), vec![policy("root")], 0);
    let hash = spec.hash;
    world.establish(Command::CreateToken(Box::new(TokenSpec { uses_max: 3, ..spec })));
    world.use_token("root", hash);
    world
}

fn keys_operation(operation: Operation) -> Request {
    keys::ask(KeysCommand::Ask { operation, subject: "x".into() })
}

fn identity(command: IdentityCommand) -> Command {
    Command::Identity(Box::new(command))
}

fn identity_name(name: &str) -> IdentityName {
    IdentityName::parse(name).unwrap()
}

fn password(seed: u8) -> PasswordHash {
    PasswordHash { salt: [seed; 16], hash: [seed; 32], memory_kib: 64, passes: 1, lanes: 1 }
}

fn grants() -> Grants {
    Grants { policies: vec![policy("shared")], ttl_ms: 60_000, ttl_ms_max: 180_000, ..Grants::default() }
}

fn create_user(name: &str) -> IdentityCommand {
    IdentityCommand::CreateUser(UserSpec {
        name: identity_name(name),
        password: password(1),
        grants: grants(),
        requires_totp: false,
    })
}

/// Builds a command for the user `ursula`, creating her first if necessary.
fn user_request(build_command: impl FnOnce(IdentityName) -> IdentityCommand + 'static) -> Request {
    Box::new(|world| {
        if world.state.identity().user(&identity_name("ursula")).is_none() {
            world.establish(identity(create_user("ursula")));
        }
        identity(build_command(identity_name("ursula")))
    })
}

fn enrol(name: IdentityName) -> IdentityCommand {
    IdentityCommand::EnrolTotp(TotpSpec { name, sealed: wrapped_key("totp"), recovery: vec![[3; 32]] })
}

fn log_in(is_password_correct: bool) -> Request {
    Box::new(move |world| {
        world.establish(identity(create_user("ursula")));
        let token = world.next_token_hash();
        password_login(world, "ursula", is_password_correct, token)
    })
}

fn password_login(world: &World, name: &str, is_password_correct: bool, token: [u8; 32]) -> Command {
    let credential = world.state.identity().user(&identity_name(name)).unwrap().credential;
    let user = identity_name(name);
    let factor = SecondFactor::None;
    Command::Login(Box::new(LoginCommand::Password(PasswordLogin {
        user,
        credential,
        password_fits: is_password_correct,
        factor,
        token,
    })))
}

/// Logs `who` in with their own password and policy, so that no other principal has created their token.
pub(super) fn has_logged_in(world: &mut World, who: &str) {
    let policies = vec![policy(&format!("of-{who}"))];
    let grants = Grants { policies, ttl_ms: DAY_MS, ..Grants::default() };
    let spec = UserSpec { name: identity_name(who), password: password(3), grants, requires_totp: false };
    world.establish(identity(IdentityCommand::CreateUser(spec)));
    let token = world.next_token_hash();
    world.establish(password_login(world, who, true, token));
    world.use_token(who, token);
}

fn create_machine() -> IdentityCommand {
    let name = identity_name("ci");
    let grants = grants();
    IdentityCommand::CreateMachine { name, role_id: [5; 16], grants, secret_ttl_ms: 0, secret_uses: 0 }
}

/// Creates the machine `ci` with a secret id, and returns the hash of that id.
fn with_a_machine(world: &mut World) -> [u8; 32] {
    world.establish(identity(create_machine()));
    world.establish(identity(IdentityCommand::IssueSecretId { machine: identity_name("ci"), hash: [6; 32], ttl_ms: 0, uses: 0 }));
    [6; 32]
}

fn machine_request(build_command: impl FnOnce(IdentityName) -> IdentityCommand + 'static) -> Request {
    Box::new(|world| {
        with_a_machine(world);
        identity(build_command(identity_name("ci")))
    })
}

/// Builds a command for the caller's cubbyhole.
fn cubbyhole_request(build_command: impl FnOnce(SecretPath) -> CubbyholeCommand + 'static) -> Request {
    Box::new(|_| identity(IdentityCommand::Cubbyhole(build_command(path("note")))))
}

fn cert_role() -> IdentityCommand {
    let names = vec![NameGlob::parse("*.example.org").unwrap()];
    IdentityCommand::PutCertRole { name: identity_name("web"), names, common_names: Vec::new(), grants: grants() }
}

fn issuer() -> IdentityCommand {
    IdentityCommand::PutIssuer(Box::new(Issuer {
        name: identity_name("github"),
        url: "https://issuer.example.org".into(),
        audience: "holdfast".into(),
        keys: IssuerKeys::Inline("{\"keys\":[]}".into()),
        bound_claims: BTreeMap::new(),
        grants: grants(),
        version: 0,
        updated: Stamp(0),
    }))
}

fn wrap(hash: [u8; 32]) -> IdentityCommand {
    IdentityCommand::Wrap(WrapSpec {
        hash,
        payload: wrapped_key("wrapped"),
        about: "token of ana".into(),
        ttl_ms: 60_000,
        of: None,
    })
}

fn snapshot_operation(operation: Operation) -> Request {
    recovery::ask(RecoveryCommand::Ask { operation, subject: "s3://backups".into() })
}

/// Raises an alert that has yet to be delivered to the sink `chat`.
fn with_an_alert(world: &mut World) -> u64 {
    world.establish_all([sink("chat", Severity::Note), test_alert(Severity::Note)]);
    world.state.guard().outbox.alerts().next_back().unwrap().id
}

fn plan() -> Request {
    Box::new(|_| {
        let secret_path = path("app");
        let difference = Difference::default();
        let items =
            vec![PromotionItem { from: secret_path.clone(), from_version: 1, to: secret_path, to_version: 0, difference }];
        let from = environment("staging");
        let to = environment("production");
        Command::Guard(Box::new(GuardCommand::PlanPromotion { from, to, items }))
    })
}

/// Creates a promotion plan requested by `rita`. If `approved` is true, `bob` approves it.
fn with_a_plan(world: &mut World, approved: bool) -> u64 {
    let command = plan()(world);
    world.establish_as("rita", command);
    let id = world.state.guard().promotions.plans().next_back().unwrap().id;
    if approved {
        world.establish_as("bob", Command::Guard(Box::new(GuardCommand::ApprovePromotion { id })));
    }
    id
}

fn plan_request(build_command: impl FnOnce(u64) -> GuardCommand + 'static) -> Request {
    Box::new(move |world| Command::Guard(Box::new(build_command(with_a_plan(world, false)))))
}

fn value_rule() -> ValueRule {
    ValueRule {
        name: RuleName::parse("strong").unwrap(),
        kind: None,
        environment: None,
        path: None,
        length_min: 16,
        length_max: 0,
        classes: CharacterClasses::default(),
        regex: None,
        json_schema: None,
        reuse: Reuse::Allow,
        ttl_ms_max: None,
        version: 0,
        updated: Stamp(0),
    }
}

fn repair(step: RepairStep) -> Request {
    let report = RepairSystemCommand::Report { node: 2, part: RepairPart::Journal, step };
    Box::new(move |_| Command::System(Box::new(SystemCommand::Repair(report))))
}
