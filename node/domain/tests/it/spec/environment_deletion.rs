//! Deleting an environment, and using its name again.

use super::matrix::samples::{Sample, sample};
use super::world::{HOME, wrapped_key};
use super::*;
use crate::invariants::contains_bytes;
use node_domain::areas::{AreaRow, audit_streams::AuditStreamsRow};
use node_domain::command::Selection;
use node_domain::guard::{EnvironmentChange, GuardCommand};
use node_domain::keys::{KeysCommand, KeysRow, KeysSystemCommand, WrappedKeys};
use node_domain::operation::Operation;
use node_domain::state::StateRow;
use node_domain::{Command, limits};
use proto_record::codec::{self, Kind};

pub(super) fn delete_environment(name: &str) -> Request {
    keys::ask(KeysCommand::DeleteEnvironment { environment: environment(name) })
}

fn recreate(version: u32) -> Request {
    let environment = environment(HOME);
    let wrapped_key = wrapped_key("new");
    keys::ask(KeysCommand::RecreateEnvironment { environment, id: [3; 16], description: String::new(), version, wrapped_key })
}

#[test]
fn an_environment_is_deleted_once_every_version_is_destroyed() {
    let world = given([added("a", 1), added("a", 2), done(rename("a", "b"))]);
    let world = world.when("root", delete_environment(HOME)).then_fails_with("in use by secrets (b)").and(done(destroy("b")));
    let world = world.when("root", delete_environment(HOME)).then_fails_with("deleted secrets that are not destroyed (b)");
    let outcome = world.and(done(destroy_those("b", these(&[1])))).when("root", delete_environment(HOME));
    outcome
        .then_records(["environment.delete production - done"])
        .when("root", read("b"))
        .then_refuses("environment production does not exist");
}

#[test]
fn a_refusal_names_only_what_the_caller_may_list() {
    given([added("a", 1), added("b", 1), granted("ana", "environments", "*"), granted("ana", "list", "b")])
        .when("ana", delete_environment(HOME))
        .then_fails_with("in use by secrets (b)");
}

#[test]
fn nothing_that_a_lagging_node_encrypted_for_the_old_environment_enters_the_new_one() {
    let mut world = given([]);
    let sealed = world.seal("late");
    let environments = world
        .state
        .environments()
        .map(|environment_state| (environment_state.metadata.name.clone(), environment_state.metadata.keys.clone()))
        .collect();
    let wrapped = WrappedKeys { environments, system: Vec::new() };
    let world = world.and(done(delete_environment(HOME))).when("root", create_environment(HOME)).then_fails_with("try again");
    let world = world.and(done(recreate(2))).when("root", put_sealed("a", |_| sealed)).then_fails_with("does not have");
    let world = world.when("root", keys::rotate(HOME, 2)).then_fails_with("is at v2");
    world
        .when("nobody", keys::system_command(KeysSystemCommand::RotateRoot { version: 2, wrapped }))
        .then_fails_with("it will be retried");
}

#[test]
fn deleting_an_environment_at_the_limit_allows_a_new_one() {
    let mut world = given([]);
    for at in 2..limits::ENVIRONMENTS_MAX {
        world = world.when_unchecked("root", create_environment(format!("e{at}").leak()));
    }
    let world = world.when("root", create_environment("more")).then_fails_with("limit");
    world.and(done(delete_environment("e2"))).when("root", create_environment("more")).then_is_done();
}

#[test]
fn a_deletion_bypasses_no_other_control() {
    let change = EnvironmentChange { approvals: Some(2) };
    let strict = guard::guard(GuardCommand::SetEnvironment { environment: environment(HOME), change });
    for (request, why) in
        [(keys::seal(HOME), "is sealed"), (strict, "the approvals"), (list_environments(), "would lead to staging")]
    {
        given([granted("ana", "environments", HOME), done(request)]).when("ana", delete_environment(HOME)).then_fails_with(why);
    }
    given([done(create_environment("vault"))]).when("root", delete_environment("vault")).then_fails_with("Vault API");
}

/// Everything that an operation stores about an environment must block its deletion, be removed with it, or be listed in `may_remain`.
#[test]
fn no_operation_leaves_something_for_the_next_environment_of_that_name() {
    let mut deletions = 0;
    let mut leftovers = Vec::new();
    let full = matrix::full_world().without_invariant_checks();
    for operation in Operation::ALL.iter().copied() {
        let (Sample::Asked(request) | Sample::Itself(request)) = sample(operation) else { continue };
        let mut world = full.clone().when("root", request).world;
        let secrets = world.state.environment(&environment(HOME)).unwrap().secrets.clone();
        for path in secrets.keys().cloned() {
            let destroy = Command::Destroy { environment: environment(HOME), path, versions: Selection::All };
            world = world.when("root", Box::new(|_| destroy)).world;
        }
        let outcome = world.when("root", delete_environment(HOME));
        if outcome.answer.is_ok() {
            deletions += 1;
            assert_eq!(outcome.world.state.check_digest(), Ok(()), "{operation:?}");
            let named =
                outcome.world.state.rows().filter(|row| contains_bytes(&codec::encode(Kind::StateRow, row), b"\x0aproduction"));
            leftovers.extend(named.filter(|row| !may_remain(row)).map(|row| format!("{operation:?}: {row:?}")));
        }
    }
    assert!(deletions > 100 && leftovers.is_empty(), "after {deletions} deletions: {leftovers:#?}");
}

fn may_remain(row: &StateRow) -> bool {
    use node_domain::areas::changes::ChangesRow;
    use node_domain::guard::GuardRow;
    match row {
        StateRow::Keys(KeysRow::Deleted(..)) | StateRow::Policy(_) | StateRow::Token(_) => true,
        StateRow::Guard(GuardRow::Promotion(plan)) => !plan.is_open(plan.created),
        StateRow::Guard(GuardRow::Alert(_) | GuardRow::Rule(_)) => true,
        StateRow::Area(row) => match &**row {
            AreaRow::Changes(ChangesRow::Request(request)) => request.closure.is_some(),
            row => matches!(row, AreaRow::AuditStreams(AuditStreamsRow::Retention(..))),
        },
        _ => false,
    }
}
