//! Cancelling rotations, with and without a cluster member that runs an earlier release.
//!
//! A feature *level* is the cluster version: the newest record formats that all members understand.

use super::*;
use node_domain::rotation::RotationEvent;

/// The feature level of the earlier release.
const PREVIOUS_LEVEL: u32 = ROTATION_CANCEL_LEVEL - 1;

/// A cluster at this feature level in which `db/a` is being rotated, so the target may already have the new value.
fn rotating_at_level(level: u32) -> World {
    let world = given([members::at_feature_level(level), added("db/a", 1), daily_with_target("db/a")]);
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
fn a_cancellation_is_recorded_in_a_format_that_every_member_can_read() {
    for (level, is_kept) in [(PREVIOUS_LEVEL, false), (ROTATION_CANCEL_LEVEL, true)] {
        let asked = rotating_at_level(level).when("root", cancel());
        let [Event::Rotation(RotationEvent::RunStepped { step, .. })] = asked.decision.events.as_slice() else {
            panic!("{:?}", asked.decision.events)
        };
        let why = "root cancelled it".to_owned();
        assert_eq!(*step, if is_kept { RunStep::Cancelled { why } } else { RunStep::GivenUp { why } });
        let kept = &asked.world.state.rotation().environment(&environment(HOME)).cancelled;
        assert_eq!(kept.len(), usize::from(is_kept), "level {level}");
    }
}

#[test]
fn a_rotation_request_keeps_the_meaning_it_had_at_the_level_of_its_record() {
    let world = rotating_at_level(PREVIOUS_LEVEL).when("root", cancel()).when("root", rotate_now()).then_is_done();
    assert!(run(&world, "db/a").beginning.asked.is_some(), "the request is merged into the abandoned rotation");
    let upgraded = world.clone().and(members::at_feature_level(ROTATION_CANCEL_LEVEL));
    assert_eq!([world, upgraded.clone()].map(left_after), [(0, 0), (0, 0)]);
    assert_eq!(left_after(upgraded.when("root", rotate_now()).then_is_done()), (0, 1));
}

#[test]
fn a_concurrent_write_cancels_a_running_rotation_from_the_cancel_level_on() {
    let now = "rotation.now production db/a done";
    let asked = rotating_at_level(PREVIOUS_LEVEL).when("root", put("db/a")).when("root", rotate_now()).then_records([now]);
    assert!(!run(&asked.world, "db/a").is_given_up);
    let asked = rotating_at_level(ROTATION_CANCEL_LEVEL).when("root", put("db/a")).when("root", rotate_now());
    let asked = asked.then_records(["rotation.cancel production db/a done", now]);
    assert!(run(&asked.world, "db/a").is_given_up);
}

#[test]
fn a_generated_value_rotates_without_a_schedule_once_every_member_can_read_that() {
    use node_domain::operation::GENERATORS_LEVEL;
    use node_domain::rotation::{Generator, GeneratorKind};
    let set = |version| {
        let generator = Box::new(Generator { kind: Some(GeneratorKind::Password), ..Generator::default() });
        ask(RotationCommand::SetGenerator { environment: environment(HOME), path: path("db/a"), version, generator })
    };
    let written = |level| {
        given([members::at_feature_level(level), granted("ana", "update", "db/*")]).when("root", put("db/a")).then_is_done()
    };
    assert!(written(GENERATORS_LEVEL - 1).when("root", set(1)).answer.is_err());
    let world = written(GENERATORS_LEVEL);
    for (who, request) in [("root", rotate_now()), ("root", set(2)), ("ana", set(1))] {
        assert!(world.clone().when(who, request).answer.is_err());
    }
    let world = world.when("root", set(1)).then_is_done();
    assert!(world.clone().when("root", rotate_now()).answer.is_ok());
    // A value written later may have been issued by a third party.
    assert!(world.when("root", put("db/a")).when("root", rotate_now()).answer.is_err());
}
