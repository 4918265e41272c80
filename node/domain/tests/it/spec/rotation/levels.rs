//! Cancelling rotations, and what that means in old logs.

use super::*;
use node_domain::operation::NEWEST_LEVEL;
use node_domain::rotation::RotationEvent;

/// A cluster at this feature level in which `db/a` is being rotated, so the target may already have the new value.
fn rotating_at_level(level: u32) -> World {
    let world = given_at(level, [added("db/a", 1), daily_with_target("db/a")]);
    world.when("nobody", begin("db/a", "drawn")).then_is_done()
}

fn cancel() -> Request {
    ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") })
}

fn rotate_now() -> Request {
    let reason = String::new();
    let paths = vec![path("db/a")];
    ask(RotationCommand::Now { environment: environment(HOME), paths, reason, is_emergency: false })
}

/// The numbers of running and queued rotations after the target has been rolled back to the current value.
fn left_after(world: World) -> (usize, usize) {
    let world = world.when("nobody", step("db/a", RunStep::Undone)).then_is_done();
    let home = world.state.rotation().environment(&environment(HOME));
    (home.runs.len(), home.queued.len())
}

#[test]
fn a_cancellation_records_who_cancelled() {
    let asked = rotating_at_level(NEWEST_LEVEL).when("root", cancel());
    let [Event::Rotation(RotationEvent::RunStepped { step, .. })] = asked.decision.events.as_slice() else {
        panic!("{:?}", asked.decision.events)
    };
    assert_eq!(*step, RunStep::Cancelled { why: "root cancelled it".to_owned() });
}

#[test]
fn a_rotation_request_keeps_the_meaning_it_had_at_the_level_of_its_record() {
    let world = rotating_at_level(5).when("root", cancel()).when("root", rotate_now()).then_is_done();
    assert!(run(&world, "db/a").beginning.asked.is_some(), "the request is merged into the abandoned rotation");
    let upgraded = world.clone().migrated();
    assert_eq!([world, upgraded.clone()].map(left_after), [(0, 0), (0, 0)]);
    assert_eq!(left_after(upgraded.when("root", rotate_now()).then_is_done()), (0, 1));
}

#[test]
fn a_concurrent_write_cancels_a_running_rotation() {
    let now = "rotation.now production db/a done";
    let asked = rotating_at_level(NEWEST_LEVEL).when("root", put("db/a")).when("root", rotate_now());
    let asked = asked.then_records(["rotation.cancel production db/a done", now]);
    assert!(run(&asked.world, "db/a").is_given_up);
}

#[test]
fn a_generated_value_rotates_without_a_schedule() {
    use node_domain::rotation::{Generator, GeneratorKind};
    let set = |version| {
        let generator = Box::new(Generator { kind: Some(GeneratorKind::Password), ..Generator::default() });
        ask(RotationCommand::SetGenerator { environment: environment(HOME), path: path("db/a"), version, generator })
    };
    let world = given([granted("ana", "update", "db/*")]).when("root", put("db/a")).then_is_done();
    for (who, request) in [("root", rotate_now()), ("root", set(2)), ("ana", set(1))] {
        assert!(world.clone().when(who, request).answer.is_err());
    }
    let world = world.when("root", set(1)).then_is_done();
    assert!(world.clone().when("root", rotate_now()).answer.is_ok());
    // A value written later may have been issued by a third party.
    assert!(world.when("root", put("db/a")).when("root", rotate_now()).answer.is_err());
}
