//! Rotations that are given up, while a member of an earlier release belongs to the cluster, and once none does.

use super::*;
use node_domain::rotation::RotationEvent;

/// What members of that release understand.
const BEFORE: u32 = ROTATION_CANCEL_LEVEL - 1;

/// In a cluster of this feature level, an outside system may know a new value of `db/a`.
fn at_work(level: u32) -> World {
    let world = given([members::all_understand(level), added("db/a", 1), daily_outside("db/a")]);
    world.when("nobody", begin("db/a", "drawn")).then_is_done()
}

fn cancel() -> Request {
    ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") })
}

fn change_now() -> Request {
    let reason = String::new();
    let paths = vec![path("db/a")];
    ask(RotationCommand::Now { environment: environment(HOME), paths, reason, is_emergency: false })
}

/// How many rotations and wishes are left when the outside system has the current value back.
fn left_after(world: World) -> (usize, usize) {
    let world = world.when("nobody", step("db/a", RunStep::Undone)).then_is_done();
    let home = world.state.rotation().environment(&environment(HOME));
    (home.runs.len(), home.queued.len())
}

#[test]
fn a_rotation_is_cancelled_in_words_that_every_member_reads() {
    for (level, is_kept) in [(BEFORE, false), (ROTATION_CANCEL_LEVEL, true)] {
        let asked = at_work(level).when("root", cancel());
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
    let world = at_work(BEFORE).when("root", cancel()).when("root", change_now()).then_is_done();
    assert!(run(&world, "db/a").beginning.asked.is_some(), "it joins the rotation that is given up");
    let risen = world.clone().and(members::all_understand(ROTATION_CANCEL_LEVEL));
    assert_eq!([world, risen.clone()].map(left_after), [(0, 0), (0, 0)]);
    assert_eq!(left_after(risen.when("root", change_now()).then_is_done()), (0, 1));
}

#[test]
fn a_value_that_was_put_meanwhile_ends_a_rotation_under_way_once_every_member_knows_what_follows() {
    let now = "rotation.now production db/a done";
    let asked = at_work(BEFORE).when("root", put("db/a")).when("root", change_now()).recording([now]);
    assert!(!run(&asked.world, "db/a").is_given_up);
    let asked = at_work(ROTATION_CANCEL_LEVEL).when("root", put("db/a")).when("root", change_now());
    let asked = asked.recording(["rotation.cancel production db/a done", now]);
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
        given([members::all_understand(level), granted("ana", "update", "db/*")]).when("root", put("db/a")).then_is_done()
    };
    assert!(written(GENERATORS_LEVEL - 1).when("root", set(1)).answer.is_err());
    let world = written(GENERATORS_LEVEL);
    for (who, request) in [("root", change_now()), ("root", set(2)), ("ana", set(1))] {
        assert!(world.clone().when(who, request).answer.is_err());
    }
    let world = world.when("root", set(1)).then_is_done();
    assert!(world.clone().when("root", change_now()).answer.is_ok());
    // Another value may have been issued by somebody else.
    assert!(world.when("root", put("db/a")).when("root", change_now()).answer.is_err());
}
