//! Every operation × every kind of caller: the result of the real `decide` in a world where all objects exist.
//!
//! `tests/golden/matrix.txt` is the table. An operation without a sample fails the tests: `samples` has those of most operations, and
//! the areas in `AREAS` keep theirs with their specification. `yes` and `-` apply to callers with a token, and `open` needs no token.
//! `self` is requested by the cluster or recorded as a side effect of a request. `never` is no longer allowed for anyone. `offline` is
//! written before there is a leader, so no request causes it.

mod new_names;
pub(crate) mod samples;
pub(crate) mod ways;

use super::*;
use crate::golden::assert_golden;
use node_domain::command::{BootstrapSpec, SystemCommand, TokenSpec};
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_domain::policy::{AccessContext, Capability, PathPattern, TestedCaller};
use node_domain::replay;
use node_domain::{Command, Rejection};
use samples::{Sample, sample};
use std::collections::HashMap;
use std::sync::LazyLock;
use ways::DisclosurePath;
use world::Asked;

/// For an operation that belongs to the area, returns its sample request and the ways in which it can disclose a value.
pub(crate) type AreaSampler = fn(Operation) -> Option<(Sample, Vec<DisclosurePath>)>;

/// An environment and the capabilities granted in it. `None` means every environment and the system.
type Allowed = (Option<&'static str>, &'static str);

/// Each caller, with the rules of their policy `of-<who>`.
static HOLDERS: [(&str, &[Allowed]); 13] = [
    ("nobody", &[]),
    ("no-policy", &[]),
    ("reader", &[(Some("production"), "read list scan")]),
    ("writer", &[(Some("production"), "read create update list metadata")]),
    ("owner", &[(Some("production"), "read create update list metadata delete destroy use")]),
    ("developer", &[(Some("staging"), "read create update list metadata delete destroy")]),
    ("operator", &[(None, "cluster environments alerts governance")]),
    ("auditor", &[(None, "audit")]),
    ("policy-admin", &[(None, "policies tokens")]),
    ("key-holder", &[(None, "keys")]),
    ("identity-admin", &[(None, "identities")]),
    ("approver", &[(Some("production"), "approve promote"), (Some("staging"), "promote read")]),
    ("root", &[]),
];

/// The approximate length of the longest operation name.
const WORD_CHARS_MAX: usize = 28;

/// A world that contains every object that a sample names, and in which each caller has the permissions in `HOLDERS`.
pub(super) fn full_world() -> World {
    thread_local! {
        // Many samples start from it, and building it checks all invariants after each request.
        static BUILT: World = build_full_world();
    }
    BUILT.with(World::clone)
}

fn build_full_world() -> World {
    let world = given([
        added("live", 1),
        added("live", 2),
        added("hidden", 1),
        done(delete("hidden")),
        done(put_policy("shared", vec![])),
        done(put_policy("team", vec![])),
        done(put_role("team", &["team"])),
        holds_token("somebody", &["team"], 0),
        added_in("staging", "app", 1),
        // These users request and approve the promotions that the samples act on.
        granted_in("staging", "rita", "promote read", "*"),
        granted_in("production", "rita", "promote", "*"),
        granted_in("production", "bob", "approve", "*"),
    ]);
    let mut world = world;
    // The creator of a token cannot approve its requests. Rita logs in herself, so that root can approve hers.
    samples::has_logged_in(&mut world, "rita");
    let holders = HOLDERS.iter().filter(|(who, _)| !["nobody", "root"].contains(who));
    holders.fold(world, |mut world, (who, rules)| {
        for (place, words) in *rules {
            // A rule for secrets does not apply to certificate authorities.
            for pattern in ["*", "pki/*", "ssh/*"] {
                world.rule(who, *place, words, pattern, false);
            }
        }
        let own = format!("of-{who}");
        let policies = [Some("shared"), (!rules.is_empty()).then_some(own.as_str())];
        world.token_for("root", who, policies.into_iter().flatten().map(policy).collect(), 0);
        world
    })
}

/// The sample and the disclosure paths that the operation's area provides.
fn area_sample(operation: Operation) -> (Sample, Vec<DisclosurePath>) {
    let found = AREAS.iter().find_map(|matrix_sample| matrix_sample(operation));
    found.unwrap_or_else(|| panic!("{} has no sample: its area must provide one", operation.word()))
}

/// The table entry for the outcome of a request.
fn verdict(outcome: &Asked, operation: Operation) -> &'static str {
    match &outcome.answer {
        Ok(_) => "yes",
        Err(rejection) if rejection.is_denial() => "-",
        // A second bootstrap is refused for everyone, regardless of policies.
        Err(_) if operation == Operation::Found => "never",
        // Callers who are not involved in a request get "not found".
        Err(Rejection::NotFound { what, .. })
            if what == "promotion" || what == "change request" || what.starts_with("break-glass") =>
        {
            "-"
        }
        Err(rejection) => panic!("{}: {rejection}", operation.word()),
    }
}

/// Asserts that the operation was recorded. If it was refused, its record must be the first.
fn assert_recorded(outcome: &Asked, operation: Operation) {
    let recorded: Vec<Operation> = outcome.decision.events.iter().map(node_domain::Event::operation).collect();
    let first = recorded.first() == Some(&operation);
    assert!(first || (outcome.answer.is_ok() && recorded.contains(&operation)), "{}: {recorded:?}", operation.word());
}

fn cell(world: &World, who: &str, operation: Operation, sample: Sample) -> &'static str {
    match sample {
        Sample::Asked(request) => {
            let outcome = world.clone().when(who, request);
            assert_recorded(&outcome, operation);
            verdict(&outcome, operation)
        }
        Sample::Open(request) => {
            let outcome = world.clone().when(who, request);
            assert_recorded(&outcome, operation);
            assert_eq!(verdict(&outcome, operation), "yes", "{}", operation.word());
            "open"
        }
        Sample::Itself(request) => {
            // The journal names the cluster as the actor, whichever token was sent.
            let outcome = world.clone().when(who, request).by("holdfast");
            assert_recorded(&outcome, operation);
            assert_eq!(verdict(&outcome, operation), "yes", "{}", operation.word());
            "self"
        }
        Sample::Offline => "offline",
        Sample::SideEffectOf(world, request) => {
            let outcome = world.when("root", request);
            let position = outcome.decision.events.iter().position(|event| event.operation() == operation);
            assert!(position.is_some(), "{} is not a side effect of its sample", operation.word());
            "self"
        }
    }
}

/// The outcome of each operation for each caller, computed once.
static CELLS: LazyLock<HashMap<(Operation, &str), &str>> = LazyLock::new(|| {
    let world = full_world();
    let others = world.clone().without_invariant_checks();
    // Root and the other callers start from the same state.
    let row = |operation: &Operation| {
        let first = sample(*operation);
        // Such a sample has its own world and caller, so every column would repeat the same request.
        let is_uniform = matches!(first, Sample::SideEffectOf(..));
        let of_root = cell(&world, "root", *operation, first);
        HOLDERS.map(|(who, _)| {
            let word = if is_uniform || who == "root" { of_root } else { cell(&others, who, *operation, sample(*operation)) };
            ((*operation, who), word)
        })
    };
    Operation::ALL.iter().flat_map(row).collect()
});

#[test]
fn permissions_for_every_operation_match_the_golden_table() {
    let columns = HOLDERS.iter().map(|(who, _)| *who);
    // Keeps the columns aligned with their titles for operation names of any length.
    let row = |word: &str, cells: &[String]| {
        let indent = WORD_CHARS_MAX.saturating_sub(word.len());
        (word.to_owned(), format!("{:indent$}{}", "", cells.join(" ").trim_end()))
    };
    let mut lines = vec![row("#", &columns.map(str::to_owned).collect::<Vec<_>>())];
    for operation in Operation::ALL {
        let cells = HOLDERS.iter().map(|(who, _)| {
            let width = who.len();
            format!("{:<width$}", CELLS[&(*operation, *who)])
        });
        lines.push(row(operation.word(), &cells.collect::<Vec<_>>()));
    }
    assert_golden("matrix", &lines);
    // As tests of their own, each would compute the table again in its own process.
    every_allowed_caller_holds_the_capability_that_the_operation_maps_to();
    every_mapped_capability_is_held_by_an_allowed_caller_in_the_table();
}

fn every_allowed_caller_holds_the_capability_that_the_operation_maps_to() {
    for operation in Operation::ALL {
        let Sample::Asked(_) = sample(*operation) else {
            assert_eq!(operation.capability(), None, "{} is never requested with a token", operation.word());
            continue;
        };
        let allowed: Vec<_> = HOLDERS.iter().filter(|(who, _)| *who != "root" && CELLS[&(*operation, *who)] == "yes").collect();
        let Some(capability) = operation.capability() else {
            let needed = allowed.len() < HOLDERS.len() - 2 && !UNMAPPED.contains(operation) && !is_by_identity(operation);
            assert!(!needed, "{} is restricted, but maps to no capability", operation.word());
            continue;
        };
        for (who, rules) in allowed {
            let holds = |word: &str| rules.iter().any(|(_, words)| words.split(' ').any(|held| held == word));
            let fresh = *operation == Operation::SecretPut && holds("create");
            let shows_proxy =
                matches!(operation, Operation::ProxyRead | Operation::ProxyList) && (holds("governance") || holds("audit"));
            let audits = READABLE_WITH_AUDIT.contains(operation) && holds("audit");
            assert!(fresh || shows_proxy || audits || holds(capability.word()), "{who} {}", operation.word());
        }
    }
}

/// Reads for which `audit` replaces their own capability.
const READABLE_WITH_AUDIT: &[Operation] = &[
    Operation::PolicyRead,
    Operation::PolicyList,
    Operation::RoleRead,
    Operation::RoleList,
    Operation::AlertList,
    Operation::PolicyGrantList,
    Operation::OffboardRead,
    Operation::ScimStatus,
    Operation::PersonDuplicates,
];

/// Whether it depends on who the caller is, and on no capability.
fn is_by_identity(operation: &Operation) -> bool {
    *operation == Operation::UserConfirm
        || break_glass::BY_NAME.contains(operation)
        || pipelines::NEEDS_RUN_TOKEN.contains(operation)
        || changes::AUTHORIZED_PER_REQUEST.contains(operation)
}

/// Restricted operations that map to no single capability: a second bootstrap, the list of people, which either of two allows, and
/// promotions, which only those involved may access.
const UNMAPPED: &[Operation] = &[Operation::Found, Operation::PersonList, Operation::PromotionRead, Operation::PromotionCancel];

fn every_mapped_capability_is_held_by_an_allowed_caller_in_the_table() {
    for operation in Operation::ALL.iter().filter(|operation| operation.capability().is_some()) {
        let others = HOLDERS.iter().filter(|(who, _)| *who != "root");
        let allowed_callers = others.filter(|(who, _)| CELLS[&(*operation, *who)] == "yes").count();
        let for_root_alone = ROOT_ONLY.contains(operation);
        assert_eq!(allowed_callers == 0, for_root_alone, "{}: {allowed_callers} besides root", operation.word());
    }
}

/// Operations that need the root token, or two permissions that no caller in the table has together.
const ROOT_ONLY: &[Operation] = &[
    Operation::UserConfirm,
    Operation::SnapshotRestore,
    Operation::SchedulePut,
    Operation::PipelinePut,
    Operation::StorePut,
    Operation::RoutePut,
    Operation::RoutePlan,
    Operation::RouteResolve,
    Operation::RouteRotate,
    Operation::AuditStreamPut,
    Operation::ProxyPut,
];

/// `policy simulate` must reach the original decision from the record alone.
#[test]
fn permission_on_one_path_below_a_prefix_suffices_only_for_prefix_operations_also_in_a_replay() {
    let world = full_world();
    for operation in Operation::ALL {
        let Sample::Asked(request) = sample(*operation) else { continue };
        let outcome = world.clone().when("root", request);
        let recorded = outcome.decision.events.iter().find(|event| event.operation() == *operation);
        let Some(replay::Requirement::All(permissions)) = recorded.map(replay::Requirement::from_event) else { continue };
        let permission = &permissions[0];
        let one = format!("{}x", permissions[0].subject);
        if PathPattern::parse(&one).is_err() {
            continue;
        }
        let mut world = world.clone();
        world.rule("kim", permission.environment.as_ref().map(EnvironmentName::as_str), permission.any_of[0].word(), &one, false);
        let Sample::Asked(request) = sample(*operation) else { continue };
        let outcome = world.when("kim", request);
        let was_allowed = !outcome.answer.as_ref().is_err_and(Rejection::is_denial);
        assert_eq!(was_allowed, operation.has_prefix_subject(), "{}: {:?}", operation.word(), outcome.answer);
        let replay::Requirement::All(permissions) = replay::Requirement::from_event(&outcome.decision.events[0]) else {
            continue;
        };
        let state = &outcome.world.state;
        let token = state.token(&outcome.world.credential("kim")).unwrap();
        let context = AccessContext::at(token, state.stamp());
        assert_eq!(
            permissions.iter().all(|permission| permission.is_held(state, &context)),
            was_allowed,
            "{}: {permissions:?}",
            operation.word()
        );
    }
}

/// Retries of these area operations are answered without a permission check. Owners may revoke their leases and passwords without
/// any permission, and learn only their number. A retry never returns the password of a new lease.
const RETRIED_WITHOUT_PERMISSION: &[Operation] =
    &[Operation::CredsCreate, Operation::LeaseRevoke, Operation::LeaseForget, Operation::SshPasswordRevoke];

/// Operations outside the areas whose responses reveal current state.
const REVEALING_STATE: &[Operation] = &[
    Operation::ConnectionPut,
    Operation::SchedulePut,
    Operation::RotationResume,
    Operation::RotationCancel,
    Operation::MachineSecretId,
];

#[test]
fn a_retry_reveals_nothing_in_any_area_after_permissions_are_lost() {
    let every = Capability::ALL.map(|(_, word)| word).join(" ");
    let mut world = full_world();
    world.rule("eve", None, &every, "*", false);
    // Some requests grant policies that the caller must hold.
    world.token_for("root", "eve", vec![policy("of-eve"), policy("shared")], 0);
    let is_open = |operation: &Operation| RETRIED_WITHOUT_PERMISSION.contains(operation) || posture::OPEN.contains(operation);
    for operation in Operation::ALL.iter().filter(|operation| !is_open(operation) && !is_by_identity(operation)) {
        let Sample::Asked(request) = sample(*operation) else { continue };
        let mut world = world.clone();
        let command = request(&mut world);
        if !matches!(command, Command::Area(_)) && !REVEALING_STATE.contains(operation) {
            continue;
        }
        let same = command.clone();
        let outcome = world.when_with_id(1, 1, "eve", Box::new(|_| command));
        assert!(outcome.answer.is_ok(), "{}: {:?}", operation.word(), outcome.answer);
        let mut world = outcome.world;
        world.rule("eve", None, &every, "*", true);
        let rejection = world.when_with_id(1, 1, "eve", Box::new(|_| same)).rejection();
        assert!(rejection.is_denial(), "{}: {rejection}", operation.word());
    }
}
