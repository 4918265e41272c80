//! Every way (`DisclosurePath`) in which a value, or part of one, can reach a caller, and the permission that it requires.
//!
//! An operation without a line fails the tests, unless its area lists its ways. `tests/golden/ways.txt` is the table. The test below
//! tries each line with every permission except the one that the line names.

use super::super::guard::rules::{patch_checked, put_rule, regex_rule, retype_stored_value, rollback_checked};
use super::super::leases;
use super::super::rotation;
use super::super::ssh;
use super::super::transit;
use super::samples::{Sample, sample};
use super::*;
use node_domain::Command;
use node_domain::areas::transit::CreationMode;
use node_domain::guard::{GuardCommand, PromotionItem};
use node_domain::identity::LoginCommand;
use node_domain::policy::AccessContext;

/// One way in which an operation discloses information.
pub(crate) struct DisclosurePath {
    /// What is disclosed to the caller, or to a recipient that they choose.
    pub(crate) discloses: &'static str,
    pub(crate) requires: RequiredAccess,
}

/// What a disclosure requires.
pub(crate) enum RequiredAccess {
    /// One of these capabilities, in that environment or in the system. Without them, the operation's sample is denied.
    Permission(Place, &'static str),
    /// Like `Permission`, but for this request instead of the sample.
    PermissionFor(Place, &'static str, fn() -> Request),
    /// Like `Permission`, but without the capabilities the request succeeds and reveals less.
    PermissionToSee(Place, &'static str, fn(&Asked, &str) -> bool),
    /// No token, but a credential handed over by an authorized caller. This request lacks it and is denied.
    HandedCredential(&'static str, fn() -> Request),
}

type Place = Option<&'static str>;

use RequiredAccess::{HandedCredential, Permission, PermissionFor, PermissionToSee};

const HOME: Place = Some("production");
const STAGING: Place = Some("staging");
const SYSTEM: Place = None;

/// Defines `ways`. Operations that are not listed get their ways from their area.
macro_rules! ways {
    (nothing { $($none:ident)* } $($operation:ident { $($discloses:literal: $requires:expr,)* })*) => {
        fn ways(operation: Operation) -> Vec<DisclosurePath> {
            match operation {
                $(Operation::$none)|* => Vec::new(),
                $(Operation::$operation => vec![$(DisclosurePath { discloses: $discloses, requires: $requires }),*],)*
                _ => area_sample(operation).1,
            }
        }
    };
}

ways! {
    nothing {
        Found EnvironmentList EnvironmentCreate EnvironmentDelete EnvironmentSet CatchUp
        // Deleting, undeleting and destroying reveal only version numbers.
        SecretDelete SecretUndelete SecretDestroy
        TokenCreate TokenLookupSelf TokenList TokenRevoke TokenRenew TokenLookup TokenUse
        PolicyPut PolicyRead PolicyList PolicyDelete RolePut RoleRead RoleList RoleDelete PolicyTest
        AuditHead AuditAccess
        ClusterStatus ClusterAddLearner ClusterPromote ClusterRemove ClusterTransferLeader ClusterSnapshot ClusterDrain ClusterResume
        ClusterReplace ClusterDemote MemberSeen MemberLeft MemberAnnounced LevelRaised
        ClusterAddStandby ClusterSwitch StandbyMarked StandbyUnmarked MemberAutoPromote
        SnapshotSaved SnapshotFailed SnapshotList SnapshotPrune SnapshotPruned DrillReport ClusterRestored ClusterRecovered
        TimelineForked VersionsReserved StandbyPromote BranchUpload BranchKept BranchClose
        // Values are rewrapped inside the nodes.
        SealInit SealUnseal SealSeal SealRekey RootMint KeyRotateRoot KeyRotate KeyRewrap KeyRetire EnvironmentSeal EnvironmentUnseal
        KeyRotateSystem KeyDropRoots
        UserCreate UserList UserRead UserDisable UserEnable UserDelete UserPassword UserTotpEnrol UserTotpConfirm UserTotpRemove
        UserUnlock LoginPassword LoginMachine LoginCertificate LoginJwt LoginFailed MachineCreate MachineList MachineDelete
        MachineSecretId MachineSecretIds MachineRevokeSecretId CertRolePut CertRoleList CertRoleDelete IssuerPut IssuerList IssuerDelete
        UserGrant MachineGrant UserRequireTotp
        // Wrapped data was either read before or supplied by the caller.
        Wrap WrapEnd
        // The same applies to the data in a token's cubbyhole.
        CubbyholeWrite CubbyholeRead CubbyholeList CubbyholeDelete
        JournalArchived RepairBegin RepairDone RepairFail StateCheck
        AlertRaise AlertAcknowledge AlertTest AlertDeliver SinkDelete SinkList AddressSeen
        // Cancelling a plan shows its requester nothing new.
        PromotionCancel
        RuleDelete RuleList
        // New values reach only readers and the rotation target that a schedule names. A value that names its own user must already be able to
        // log in as that user, or it is not rotated: see node/services/src/rotation/ownership.rs.
        ConnectionList ConnectionDelete ScheduleList ScheduleDelete RotationNow RotationResume RotationCancel
        RotationApprove RotationReject
        RotationBegin RotationFail RotationUndo RotationFinish RotationEnd RotationRead
        RotationKeyRequest RotationKeyIssue RotationKeyRevoke
        CredsRoleList CredsRoleDelete CredsMade LeaseList LeaseRenew LeaseRevoke LeaseForget LeaseExpire LeaseFail LeaseEnd
        TransitCreate TransitRead TransitList TransitConfigure TransitRotate TransitTrim TransitDelete TransitEncrypt TransitRewrap
        TransitDataKey TransitSign TransitVerify TransitHmac
        // These reveal who has which policies, but nothing about values.
        EntityPut EntityDelete EntityMerge EntityRead EntityMet GroupPut GroupDelete GroupRead GroupSync
        SshAuthorityPut SshAuthorityRead SshAuthorityDelete SshRolePut SshRoleRead SshRoleList SshRoleDelete SshPasswordList
        SshPasswordRevoke
    }
    SecretRead { "the value": Permission(HOME, "read"), }
    SecretCopy { "the value, at another path": Permission(HOME, "read"), }
    SecretMove { "the value, at another path": Permission(HOME, "read"), }
    SecretPut {
        "whether another environment has the value that is put, where a rule refuses it": Permission(HOME, "create"),
        "a login to an outside system, by the password that is put while that changes": PermissionFor(HOME, "read", || {
            rotation::with_running_rotation(put("under-way"))
        }),
    }
    SecretTransact {
        "whether another environment has the value that is put, where a rule refuses it": Permission(HOME, "update"),
    }
    SecretPatch {
        "whether the value has fields": Permission(HOME, "update"),
        "whether the rest of the value fits a rule": PermissionFor(HOME, "read", || under_a_rule(patch_checked(None))),
    }
    SecretRollback {
        "whether an older value fits a rule": PermissionFor(HOME, "read", || under_a_rule(rollback_checked(None))),
    }
    SecretSetMetadata {
        "whether the value fits a rule for another type": PermissionFor(HOME, "read", || under_a_rule(retype_stored_value(None))),
    }
    SecretHistory { "how long each version is, and whether it has fields": Permission(HOME, "list"), }
    SecretList { "that there is a value, and when it was written": Permission(HOME, "list"), }
    SecretSearch { "that there is a value, and when it was written": Permission(HOME, "list"), }
    SecretWatch { "that the value changes": Permission(HOME, "list"), }
    PromotionPlan {
        "how long the value is, and whether another environment has it": Permission(STAGING, "read"),
        "names of fields that differ, and how long the value is that stands at the target": PermissionToSee(HOME, "read", lists_differing_fields),
    }
    PromotionRead {
        "names of fields that differ, in the plan of somebody else": PermissionToSee(HOME, "read approve", sees_changed_fields),
    }
    PromotionApprove { "names of fields that differ": Permission(HOME, "approve"), }
    PromotionReject { "names of fields that differ": Permission(HOME, "approve"), }
    PromotionApply { "the value, in another environment": Permission(STAGING, "read"), }
    AlertList { "which environments have the same value, where a rule says so": Permission(SYSTEM, "alerts audit"), }
    SinkPut { "which environments have the same value, where a rule says so": Permission(SYSTEM, "alerts"), }
    RuleCheck { "which environments have the same value": Permission(SYSTEM, "governance"), }
    RulePut { "whether values that others put from now on fit the rule": Permission(SYSTEM, "governance"), }
    PolicySimulate { "who read what": Permission(SYSTEM, "audit"), }
    AuditQuery { "that a value was read or changed": Permission(SYSTEM, "audit"), }
    AuditTail { "that a value was read or changed": Permission(SYSTEM, "audit"), }
    AuditExport { "how long each version is, and names of fields in plans": Permission(SYSTEM, "audit"), }
    AuditReaders { "who read the value": Permission(HOME, "audit"), }
    AuditSeen { "that a value was read": Permission(SYSTEM, "audit"), }
    AuditTotals { "how often a value was read or changed": Permission(SYSTEM, "audit"), }
    KeyStatus { "the keys of all values, sealed": Permission(SYSTEM, "keys"), }
    SnapshotSave { "all values, sealed": Permission(SYSTEM, "cluster"), }
    SnapshotRestore {
        "which secrets have another value than then, and how long both are": Permission(HOME, "list create update"),
        "an older value, at its path": Permission(SYSTEM, "cluster"),
    }
    ConnectionPut {
        "the password of an administrator, at an address that somebody chooses": PermissionFor(HOME, "read", || {
            rotation::ask(rotation::put_connection(Some("live")))
        }),
        "values of today and new ones, at an address that somebody chooses": PermissionFor(HOME, "read", || redirect_webhook()),
        "what readers get from now on": PermissionFor(HOME, "update", || redirect_webhook()),
    }
    ConnectionCheck {
        "the password of an administrator, at an address that somebody chooses": PermissionFor(HOME, "read", || {
            rotation::ask(rotation::check_connection(Some("live")))
        }),
    }
    SchedulePut {
        "new values, at an address that somebody chooses": PermissionFor(HOME, "read", || schedule_webhook()),
        "what readers get from now on": PermissionFor(HOME, "update", || schedule_webhook()),
        "the password of whomever the administrator of an outside system may change": PermissionFor(HOME, "read", || {
            Box::new(|world| {
                let command = rotation::ask(rotation::put_connection(Some("live")))(world);
                world.establish(command);
                rotation::ask(rotation::entry::of_user("live", "billing"))(world)
            })
        }),
    }
    RotationStatus { "that the value changes, and when": Permission(HOME, "list"), }
    CredsRolePut {
        "what the administrator of a database could do there": PermissionFor(HOME, "read", || {
            Box::new(|world| {
                let command = rotation::ask(rotation::put_connection(Some("live")))(world);
                world.establish(command);
                leases::ask(leases::put_role())(world)
            })
        }),
    }
    CredsCreate { "a new user of a database": Permission(HOME, "read"), }
    TransitDecrypt { "what somebody has encrypted by the key": Permission(HOME, "read"), }
    TransitExport { "the key by which values elsewhere are encrypted, where its terms allow that": Permission(HOME, "read"), }
    TransitBackup { "the key by which values elsewhere are encrypted, where its terms allow that": Permission(HOME, "read"), }
    TransitRestore {
        "what others encrypt by the key from then on": PermissionFor(HOME, "read", || {
            transit::create_as("new", CreationMode::Restored, transit::aes())
        }),
        "the same, by a key in the place of theirs": PermissionFor(HOME, "destroy", || {
            Box::new(|world| {
                let command = transit::create("cards", transit::aes())(world);
                world.establish(command);
                transit::create_as("cards", CreationMode::Replaced, transit::aes())(world)
            })
        }),
    }
    SshSign { "a certificate that hosts let in": Permission(HOME, "update"), }
    SshPasswordCreate { "a password that logs in to a host": Permission(HOME, "update"), }
    SshPasswordUse { "whom the password logs in": HandedCredential("the password", || ssh::log_in([1; 32])), }
    Unwrap {
        "the value that somebody wrapped who read it": HandedCredential("the wrapping token", || {
            Box::new(|_| Command::Login(Box::new(LoginCommand::Unwrap { hash: [1; 32] })))
        }),
    }
    WrapLookup {
        "which secret somebody wrapped": HandedCredential("the wrapping token", || {
            Box::new(|_| Command::Login(Box::new(LoginCommand::LookupWrapped { hash: [1; 32] })))
        }),
    }
}

/// New values of `live` go to a webhook.
fn schedule_webhook() -> Request {
    Box::new(|world| {
        let command = rotation::ask(rotation::put_connection(None))(world);
        world.establish(command);
        rotation::ask(rotation::put_schedule(rotation::schedule_with_target(rotation::of("live"))))(world)
    })
}

/// Changes the address of the webhook that receives new values of `live`.
fn redirect_webhook() -> Request {
    Box::new(|world| {
        let command = schedule_webhook()(world);
        world.establish(command);
        rotation::ask(rotation::put_connection(None))(world)
    })
}

/// Creates `app/db` in production, and a rule that inspects its value.
fn under_a_rule(request: Request) -> Request {
    Box::new(|world| {
        world.establish_all([put("app/db"), put_rule(regex_rule("strong"))]);
        request(world)
    })
}

/// Whether the newest plan lists the fields in which the values differ.
fn lists_differing_fields(outcome: &Asked, _who: &str) -> bool {
    !newest_item(outcome).difference.changed.is_empty()
}

fn newest_item(outcome: &Asked) -> &PromotionItem {
    &outcome.world.state.guard().promotions.plans().next_back().unwrap().items[0]
}

/// Whether `who` may see which fields differ in another user's plan.
fn sees_changed_fields(outcome: &Asked, who: &str) -> bool {
    let state = &outcome.world.state;
    let token = state.token(&outcome.world.credential(who)).unwrap();
    let plan = state.guard().promotions.plans().next_back().unwrap();
    state.may_see_difference(&AccessContext::at(token, state.stamp()), plan, newest_item(outcome))
}

/// The operation's sample. For a promotion plan, the API layer has also found fields that differ.
fn sample_request(operation: Operation) -> Request {
    let request = match sample(operation) {
        Sample::Asked(request) | Sample::Open(request) => request,
        _ => panic!("{} cannot be requested", operation.word()),
    };
    if operation != Operation::PromotionPlan {
        return request;
    }
    Box::new(|world| {
        let mut command = request(world);
        if let Command::Guard(guard) = &mut command
            && let GuardCommand::PlanPromotion { items, .. } = &mut **guard
        {
            items.iter_mut().for_each(|item| item.difference.changed = vec!["password".into()]);
        }
        command
    })
}

/// Grants `eve` every capability except these.
fn with_all_capabilities_except(world: World, environment_name: Place, capability_names: &str) -> World {
    let mut world = world;
    let every = node_domain::policy::Capability::ALL.map(|(_, word)| word).join(" ");
    world.rule("eve", None, &every, "*", false);
    if let Some(environment_name) = environment_name {
        world.rule("eve", Some(environment_name), capability_names, "*", true);
    } else if !capability_names.is_empty() {
        // A rule for every environment also applies to the system. System capabilities are not checked in environments.
        world.rule("eve", None, capability_names, "*", true);
    }
    world
}

#[test]
fn every_disclosure_is_denied_to_a_caller_who_lacks_only_its_permission() {
    let world = full_world();
    let unrestricted = with_all_capabilities_except(world.clone(), SYSTEM, "");
    let mut lines = Vec::new();
    for operation in Operation::ALL {
        for (index, DisclosurePath { discloses, requires }) in ways(*operation).into_iter().enumerate() {
            let named = |capability_names: &str, environment_name: Place| {
                format!("{} in {}", capability_names.replace(' ', " or "), environment_name.unwrap_or("the system"))
            };
            let world_without = |environment_name, capability_names| {
                with_all_capabilities_except(world.clone(), environment_name, capability_names)
            };
            let what = format!("{}: {discloses}", operation.word());
            let assert_denied = |outcome: Asked| assert!(outcome.rejection().is_denial(), "{what}: {}", outcome.rejection());
            let assert_allowed = |outcome: Asked| assert!(outcome.answer.is_ok(), "{what}: {:?}", outcome.answer);
            let right = match requires {
                Permission(environment_name, capability_names) => {
                    assert_denied(world_without(environment_name, capability_names).when("eve", sample_request(*operation)));
                    assert_allowed(unrestricted.clone().when("eve", sample_request(*operation)));
                    named(capability_names, environment_name)
                }
                PermissionFor(environment_name, capability_names, request) => {
                    assert_denied(world_without(environment_name, capability_names).when("eve", request()));
                    assert_allowed(unrestricted.clone().when("eve", request()));
                    named(capability_names, environment_name)
                }
                PermissionToSee(environment_name, capability_names, knows) => {
                    assert!(
                        !knows(&world_without(environment_name, capability_names).when("eve", sample_request(*operation)), "eve"),
                        "{what}"
                    );
                    assert!(knows(&unrestricted.clone().when("eve", sample_request(*operation)), "eve"), "{what}");
                    named(capability_names, environment_name)
                }
                HandedCredential(gift, without) => {
                    assert_denied(unrestricted.clone().when("eve", without()));
                    assert_allowed(unrestricted.clone().when("nobody", sample_request(*operation)));
                    gift.to_owned()
                }
            };
            let nth = if index == 0 { String::new() } else { format!(" ({})", index + 1) };
            lines.push((format!("{}{nth}", operation.word()), format!("{discloses} <- {right}")));
        }
    }
    assert_golden("ways", &lines);
}
