//! Emergency rotations that require approval by other people.

use super::*;
use node_domain::CommandReply;

/// Sets the number of approvals that an emergency rotation requires.
fn require_approvals(approvals: u32) -> Request {
    Box::new(move |_| command(RotationCommand::SetApprovals { environment: environment(HOME), approvals }))
}

fn emergency(at: &str) -> Request {
    let environment = environment(HOME);
    let paths = vec![path(at)];
    let reason = "a laptop is gone".to_owned();
    ask(RotationCommand::Now { environment, paths, reason, is_emergency: true })
}

fn approve(emergency: u64) -> Request {
    ask(RotationCommand::Approve { environment: environment(HOME), emergency })
}

fn reject(emergency: u64) -> Request {
    ask(RotationCommand::Reject { environment: environment(HOME), emergency, reason: "a drill".into() })
}

fn newest(world: &World) -> u64 {
    let home = world.state.rotation().environment(&environment(HOME));
    home.emergencies.get_max().expect("an emergency rotation is pending").0
}

/// `who` requests an emergency rotation of the secret `live`, which needs approval. Returns the id of the request.
pub(crate) fn request_emergency_rotation(world: &mut World, who: &str) -> u64 {
    world.establish_all([require_approvals(1), ask(put_schedule(on_request("live")))]);
    let asked = emergency("live")(world);
    world.establish_as(who, asked);
    newest(world)
}

#[test]
fn nothing_changes_in_an_emergency_before_another_person_has_approved_it() {
    let world = given([
        done(require_approvals(1)),
        added("db/a", 1),
        daily("db/a"),
        granted("ana", "update approve", "db/*"),
        granted("bob", "approve", "db/*"),
        granted("eve", "approve", "db/other"),
    ]);
    let asked = world.when("ana", emergency("db/a")).then_versions([1]);
    let id = newest(&asked.world);
    let home = |world: &World| world.state.rotation().environment(&environment(HOME)).clone();
    assert!(home(&asked.world).queued.is_empty(), "nothing changes yet");
    let asked = asked.when("ana", approve(id)).then_denies(&format!(
        "ana may not approve emergency {id} in production: the requester of an emergency cannot approve it: another principal \
         must"
    ));
    let asked = asked.when("eve", approve(id)).then_refuses(&format!("emergency {id} does not exist"));
    let asked = asked.when("bob", approve(id)).then_versions([1]);
    let home = home(&asked.world);
    let spec = home.queued.values().next().expect("the rotation is queued");
    assert!(spec.asked.is_emergency && spec.asked.reason == "requested by ana: a laptop is gone", "{spec:?}");
    assert!(home.emergencies.is_empty());
}

#[test]
fn an_emergency_needs_the_number_of_approvals_set_for_its_environment() {
    let people = ["ana", "bob", "cleo"].map(|who| granted(who, "update approve", "db/*"));
    let world = people.into_iter().fold(given([done(require_approvals(2)), added("db/a", 1), daily("db/a")]), World::and);
    let asked = world.when("ana", emergency("db/a"));
    let id = newest(&asked.world);
    let asked = asked.when("bob", approve(id));
    assert_eq!(asked.answer, Ok(CommandReply::Done));
    let asked = asked.when("bob", approve(id)).then_refuses(&format!("approval of emergency {id} by bob exists already"));
    let gone = format!("emergency {id} does not exist");
    asked.world.clone().when("ana", reject(id)).when("cleo", approve(id)).then_refuses(&gone);
    let late = asked.world.clone().and(later_ms(DAY_MS)).when("cleo", approve(id)).then_refuses(&gone);
    let late = late.when("ana", emergency("db/a")).then_is_done();
    assert_eq!(late.state.rotation().environment(&environment(HOME)).emergencies.len(), 1, "the expired request was removed");
    asked.when("cleo", approve(id)).then_versions([1]);
}

#[test]
fn an_approval_is_valid_only_while_the_approver_still_has_permission() {
    let people = ["bob", "cleo", "dora"].map(|who| granted(who, "approve", "db/*"));
    let world = given([done(require_approvals(2)), added("db/a", 1), daily("db/a"), granted("ana", "update", "db/*")]);
    let asked = people.into_iter().fold(world, World::and).when("ana", emergency("db/a"));
    let id = newest(&asked.world);
    let world = asked.when("bob", approve(id)).then_is_done().and(denied("bob", "approve", "*"));
    let asked = world.when("cleo", approve(id));
    assert_eq!(asked.answer, Ok(CommandReply::Done), "bob's approval is no longer valid");
    let mut again = asked.world.clone();
    again.token_for("root", "bob", vec![policy("of-cleo")], 0);
    again.when("bob", approve(id)).then_versions([1]);
    asked.world.clone().when("dora", approve(id)).then_versions([1]);
    asked.and(done(revoke("ana"))).when("dora", approve(id)).then_denies(&format!(
        "dora may not approve emergency {id} in production: ana requested it, but no longer has permission to rotate all of \
         those secrets: request it again"
    ));
}

#[test]
fn an_emergency_cannot_be_approved_twice_with_a_token_created_under_another_name() {
    let people = [granted("ana", "update", "db/*"), granted("bob", "tokens approve", "*")];
    let world = people.into_iter().fold(given([done(require_approvals(2)), added("db/a", 1), daily("db/a")]), World::and);
    let asked = world.when("ana", emergency("db/a"));
    let id = newest(&asked.world);
    let mut world = asked.when("bob", approve(id)).then_is_done();
    world.token_for("bob", "zoe", vec![policy("of-bob")], 0);
    world.when("zoe", approve(id)).then_fails_with("needs a person's own login");
}

#[test]
fn one_person_cannot_ask_for_and_approve_an_emergency_with_two_tokens() {
    let mut world =
        given([done(require_approvals(1)), added("db/a", 1), daily("db/a"), granted("ana", "tokens update approve", "*")]);
    for who in ["zoe", "yan"] {
        world.token_for("ana", who, vec![policy("of-ana")], 0);
    }
    let asked = world.when("zoe", emergency("db/a"));
    let id = newest(&asked.world);
    asked.when("yan", approve(id)).then_fails_with("needs a person's own login");
}

#[test]
fn a_change_of_a_secret_voids_the_approvals_of_its_emergency_rotation() {
    let people = [granted("ana", "update", "db/*"), granted("bob", "approve", "db/*")];
    let world = given_at(18, [done(require_approvals(2)), added("db/a", 1), added("db/other", 1), daily("db/a")]);
    let asked = people.into_iter().fold(world, World::and).when("ana", emergency("db/a"));
    let id = newest(&asked.world);
    let before_upgrade = asked.when("bob", approve(id)).then_is_done();
    let world = before_upgrade.clone().migrated();
    let approvals = |world: World| {
        world.state.rotation().environment(&environment(HOME)).emergencies.get(&id).map(|pending| pending.approved_by.len())
    };
    for change in [done(put("db/a")), done(set_metadata("db/a", valid_for_ms(DAY_MS))), daily_with_target("db/a")] {
        assert_eq!(approvals(world.clone().and(change)), Some(0));
    }
    for unrelated in [done(put("db/other")), daily("db/other"), done(read("db/a"))] {
        assert_eq!(approvals(world.clone().and(unrelated)), Some(1));
    }
    assert_eq!(approvals(before_upgrade.and(done(put("db/a")))), Some(1), "an old log keeps the approval");
}

#[test]
fn an_emergency_rotation_does_not_pass_to_the_next_secret_at_its_path() {
    let folder = put_schedule(Schedule { target: Target::Folder("db/".into()), ..on_request("db/a") });
    let world = given([done(require_approvals(1))]);
    let world = world.and(added("db/a", 1)).and(done(ask(folder))).when("root", emergency("db/a")).then_is_done();
    let pending = |world: &World| world.state.rotation().environment(&environment(HOME)).emergencies.len();
    assert_eq!(pending(&world), 1);
    assert_eq!(pending(&world.and(done(rename("db/a", "db/b")))), 0);
}

#[test]
fn only_an_emergency_rotation_is_urgent() {
    let reason = String::new();
    let paths = vec![path("db/a")];
    let normal_rotation = RotationCommand::Now { environment: environment(HOME), paths, reason, is_emergency: false };
    let is_urgent = |world: &World| world.state.rotation().environment(&environment(HOME)).is_urgent(world.secret("db/a").id);
    let world = given([added("db/a", 1), daily("db/a")]).when("root", ask(normal_rotation)).then_is_done();
    assert!(!is_urgent(&world));
    assert!(is_urgent(&world.when("root", emergency("db/a")).then_is_done()));
}

#[test]
fn a_normal_rotation_cannot_replace_an_emergency_rotation() {
    let normal_rotation = || {
        let reason = String::new();
        let paths = vec![path("db/a")];
        ask(RotationCommand::Now { environment: environment(HOME), paths, reason, is_emergency: false })
    };
    let expected_message = "db/a is in an emergency rotation, but must be done with it first: a normal rotation would keep the old value valid for \
         longer";
    let requested = given([added("db/a", 1), daily_with_target("db/a")]).when("root", emergency("db/a")).then_is_done();
    let refused = requested.when("root", normal_rotation()).then_refuses(expected_message);
    let begun = refused.when("nobody", begin("db/a", "drawn")).then_is_done();
    begun.when("root", normal_rotation()).then_refuses(expected_message);
}

#[test]
fn knowing_a_request_id_does_not_reveal_an_emergency() {
    let people = [granted("ana", "update", "db/*"), granted("bob", "approve", "db/*"), granted("eve", "update", "db/*")];
    let world = people.into_iter().fold(given([done(require_approvals(2)), added("db/a", 1), daily("db/a")]), World::and);
    let asked = world.when_with_id(7, 7, "ana", emergency("db/a"));
    let id = newest(&asked.world);
    let home = environment(HOME);
    let found = |who: &str| asked.world.state.emergency_of(&principal(who), &home, &[7; 16]).map(|known| known.id);
    assert_eq!((found("ana"), found("eve")), (Some(id), None));
    // An approver who has since lost permission cannot see it either.
    let asked = asked.when_with_id(8, 8, "bob", approve(id)).when_with_id(8, 8, "bob", approve(id));
    let world = asked.then_answers(CommandReply::Done).world.and(denied("bob", "approve", "*"));
    world.when_with_id(8, 8, "bob", approve(id)).then_refuses(&format!("emergency {id} does not exist"));
}

#[test]
fn approvals_of_promotions_and_of_emergencies_are_set_by_one_record_or_not_at_all() {
    let set = |promotions, emergencies| -> Request {
        Box::new(move |_| command(RotationCommand::SetAllApprovals { environment: environment(HOME), promotions, emergencies }))
    };
    let needed = |world: &World| {
        let home = environment(HOME);
        (world.state.guard().settings.get(&home).approvals, world.state.rotation().environment(&home).approvals)
    };
    let world = given([granted("ana", "governance", "*")]);
    let before = needed(&world);
    let refused = world.when("ana", set(3, 1000));
    assert!(refused.answer.is_err());
    assert_eq!(needed(&refused.world), before, "neither of them has changed");
    let asked = refused.when("ana", set(3, 2)).then_records(["environment.set production - done"]);
    assert_eq!(needed(&asked.world), (3, 2));
    let world = asked.when("ana", set(0, 0)).then_is_done();
    for expected in [
        "ana allowed promotions to production to be applied without any approval",
        "ana allowed emergency rotations in production without a second person's approval",
    ] {
        assert!(world.state.guard().outbox.alerts().any(|alert| alert.text == expected), "{expected}");
    }
}

#[test]
fn an_emergency_that_ends_without_a_new_value_raises_an_alert_and_an_ordinary_rotation_does_not() {
    let ends = || {
        let cancel = ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") });
        [("root", cancel), ("nobody", step("db/a", RunStep::GivenUp { why: "somebody put v2 meanwhile".into() }))]
    };
    let alerts = |world: &World| {
        let critical = world.state.guard().outbox.alerts().filter(|alert| alert.severity == Severity::Critical);
        critical.filter(|alert| alert.text.contains("did not happen (")).count()
    };
    let ordinary = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let urgent = ordinary.clone().when("root", emergency("db/a")).then_is_done();
    for (world, raised) in [(ordinary, 0), (urgent, 1)] {
        for (who, end) in ends() {
            assert_eq!(alerts(&world.clone().when(who, end).then_is_done()), raised);
        }
    }
}

#[test]
fn unfinished_rotations_do_not_block_an_emergency_rotation() {
    let all = put_schedule(schedule_with_target(Target::Folder("db/".into())));
    let mut world = given([done(ask(put_connection(None))), done(ask(all)), added("db/a", 1)]);
    for number in 0..node_domain::limits::UNFINISHED_RUNS_MAX {
        let at: &'static str = format!("db/{number}").leak();
        world = world.when_unchecked("root", put(at)).when_unchecked("nobody", begin(at, "drawn"));
    }
    let refused = world.when("nobody", begin("db/a", "drawn")).then_refuses("1000 rotations are already in progress there");
    refused.when("root", emergency("db/a")).then_is_done().when("nobody", begin("db/a", "drawn")).then_is_done();
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["emergency-rotations"],
    prepare: |world| {
        added("db/a", 1)(world);
        daily("db/a")(world);
        world.establish_all([require_approvals(1)]);
    },
    create: |world, _| world.establish_all([emergency("db/a")]),
    delete: |world, _| later_ms(DAY_MS)(world),
}];
