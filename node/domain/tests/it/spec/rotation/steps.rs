//! How each step changes a running rotation, and the backoff after a failure.

use super::*;
use node_domain::ids::SecretId;
use node_domain::testing;

fn run() -> Run {
    let beginning = RunStart { from: 1, due: Stamp(0), asked: None, grace_ms: (0, 5), account: None, candidate: None };
    testing::start_run(9, SecretId(3), beginning, Stamp(0))
}

#[test]
fn the_backoff_doubles_after_each_failure_up_to_an_hour() {
    let mut run = run();
    let mut waits = Vec::new();
    for _ in 0..9 {
        testing::apply_step(&mut run, &RunStep::Failed { why: "away".into() }, Stamp(0));
        waits.push(run.next_try.as_ms() / 1000);
    }
    assert_eq!(waits, [60, 120, 240, 480, 960, 1920, 3600, 3600, 3600]);
    run.phase = Phase::Setting;
    run.failures = 0;
    testing::apply_step(&mut run, &RunStep::Failed { why: "away".into() }, Stamp(0));
    assert_eq!(run.next_try, Stamp(0).plus_ms(5_000), "the target may have either value");
}

#[test]
fn a_partly_applied_rotation_is_retried_within_a_minute_after_any_number_of_failures() {
    let waits = |phase| {
        let mut run = Run { phase, ..run() };
        for _ in 0..12 {
            testing::apply_step(&mut run, &RunStep::Failed { why: "away".into() }, Stamp(0));
        }
        run.retry_at().as_ms() / 1000
    };
    let waits = [Phase::Waiting, Phase::Setting, Phase::Undoing, Phase::Ending].map(waits);
    assert_eq!(waits, [3600, 60, 60, 60]);
}

#[test]
fn an_emergency_is_tried_again_within_a_minute_after_any_number_of_failures() {
    let mut run = run();
    testing::expedite(
        &mut run,
        RotationCause { by: principal("ana"), reason: "a laptop is gone".into(), is_emergency: true },
        Stamp(0),
    );
    for _ in 0..12 {
        testing::apply_step(&mut run, &RunStep::Failed { why: "away".into() }, Stamp(0));
    }
    assert_eq!(run.retry_at().as_ms() / 1000, 60);
}

#[test]
fn an_abandoned_rotation_needs_no_rollback_before_the_target_is_contacted() {
    assert!(!testing::apply_step(&mut run(), &RunStep::GivenUp { why: "somebody put a value".into() }, Stamp(1)));
    let mut known = Run { phase: Phase::Setting, ..run() };
    assert!(testing::apply_step(&mut known, &RunStep::GivenUp { why: "cancelled".into() }, Stamp(1)));
    assert_eq!(known.phase, Phase::Undoing);
    assert!(!testing::apply_step(&mut known, &RunStep::Undone, Stamp(2)));
}
