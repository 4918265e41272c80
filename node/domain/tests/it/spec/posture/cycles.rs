//! The phases of a PDCA (plan, do, check, act) cycle.
//!
//! A cycle fixes security findings automatically. A *standing* action is one that stays allowed because it helped.

use super::*;
use node_domain::CommandReply;
use node_domain::areas::posture::limits::CYCLES_MAX;
use node_domain::recovery::RecoverySystemCommand;
use node_domain::rotation::RotationSystemCommand;

const ROTATE: &[Action] = &[Action::RotateOverdue];
const REVOKE: &[Action] = &[Action::RevokeUnusedToken];

pub(super) fn on_secret(action: Action, secret_path: &'static str) -> impl FnOnce(&World) -> Vec<(Action, Target)> {
    move |world| {
        let secret = world.secret(secret_path);
        vec![(
            action,
            Target::Secret { environment: environment(HOME), path: path(secret_path), secret: secret.id, version: secret.newest },
        )]
    }
}

fn on_tokens(holders: &'static [&'static str]) -> impl FnOnce(&World) -> Vec<(Action, Target)> {
    move |world| {
        let target = |who: &&str| Target::Token { accessor: world.accessor(who), principal: principal(who) };
        holders.iter().map(|who| (Action::RevokeUnusedToken, target(who))).collect()
    }
}

fn states(world: &World) -> Vec<&'static str> {
    newest_cycle(world).tasks.iter().map(|task| task.state.word()).collect()
}

fn standing_actions(world: &World) -> Vec<Action> {
    world.state.areas().posture.pdca().standing.keys().copied().collect()
}

fn scheduled_secret() -> World {
    given([password_written("key"), rotation::daily("key")])
}

/// The leader could not produce a new value.
fn failed_to_begin(secret_path: &'static str) -> Fact {
    done(Box::new(move |world| {
        let Command::System(mut command) = rotation::begin(secret_path, "unused")(world) else {
            panic!("expected a system command")
        };
        let SystemCommand::Rotation(begin) = &mut *command else { panic!("expected a rotation command") };
        let RotationSystemCommand::Begin { beginning, failure, .. } = &mut **begin else {
            panic!("expected the start of a rotation")
        };
        beginning.candidate = None;
        *failure = "no password field".into();
        Command::System(command)
    }))
}

fn scheduled_plan() -> Request {
    let step =
        CycleStep::Plan { apply: true, allow: [].into(), before: Measurement::default(), tasks: Vec::new(), omitted_tasks: 0 };
    Box::new(|_| system_command(PostureSystemCommand::Cycle(step)))
}

#[test]
fn an_action_that_helped_becomes_a_standing_rule_and_one_that_fails_is_undone_dropped_and_escalated() {
    let world = scheduled_secret().and(password_written("other")).and(rotation::daily("other"));
    let world = world
        .and(done(plan(true, ROTATE, on_secret(Action::RotateOverdue, "key"))))
        .and(done(pdca_do(&[])))
        .and(done(pdca_check()));
    assert_eq!(states(&world), ["pending"], "a request is not a result");
    let world = world.and(done(rotation::begin("key", "fresh"))).and(done(pdca_check())).and(done(pdca_act()));
    assert_eq!((states(&world), standing_actions(&world), guard::alerts(&world).len()), (vec!["fixed"], ROTATE.to_vec(), 0));

    let world = world.and(done(plan(true, &[], on_secret(Action::RotateOverdue, "other")))).and(done(pdca_do(&[])));
    let world = world.and(failed_to_begin("other")).and(done(pdca_check()));
    assert_eq!((states(&world), newest_cycle(&world).tasks[0].note.as_str()), (vec!["failed"], "no password field"));
    let world = world.and(done(pdca_act()));
    assert_eq!(
        (states(&world), standing_actions(&world), newest_cycle(&world).escalation.as_str()),
        (vec!["undone"], vec![], "failed tasks: 1")
    );
    assert!(!world.state.rotation().environment(&environment(HOME)).runs.contains_key(&world.secret("other").id));
    assert_eq!(guard::alerts(&world), [format!("pdca warning cycle {} ×1", newest_cycle(&world).id)]);
}

#[test]
fn a_dry_run_and_an_action_that_is_not_allowed_change_nothing() {
    for (apply, allow, state) in [(false, ROTATE, "dry-run"), (true, REVOKE, "not-allowed")] {
        let outcome =
            scheduled_secret().and(done(plan(apply, allow, on_secret(Action::RotateOverdue, "key")))).when("root", pdca_do(&[]));
        assert_eq!((outcome.decision.events.len(), states(&outcome.world)), (1, vec![state]));
        assert_eq!(standing_actions(&outcome.world.and(done(pdca_check())).and(done(pdca_act()))), []);
    }
}

#[test]
fn a_task_is_skipped_if_its_secret_has_changed_or_cannot_be_replaced_or_the_plan_is_old() {
    let planned = |world: World| world.and(done(plan(true, ROTATE, on_secret(Action::RotateOverdue, "key"))));
    for (world, note) in [
        (planned(scheduled_secret()).and(done(put("key"))), "the secret has changed"),
        (planned(given([password_written("key")])), "Holdfast can no longer rotate the secret"),
        (planned(scheduled_secret()).and(days_later(1)), "the plan is more than an hour old"),
    ] {
        let outcome = world.when("root", pdca_do(&[]));
        assert_eq!((outcome.decision.events.len(), newest_cycle(&outcome.world).tasks[0].note.as_str()), (1, note));
    }
}

#[test]
fn an_action_that_is_disallowed_after_the_plan_is_not_taken() {
    let change = |allow: &[Action], disallow: &[Action]| {
        done(set_pdca(PdcaChange {
            allow: allow.iter().copied().collect(),
            disallow: disallow.iter().copied().collect(),
            ..PdcaChange::default()
        }))
    };
    let world = scheduled_secret().and(change(ROTATE, &[])).and(done(plan(true, &[], on_secret(Action::RotateOverdue, "key"))));
    assert_eq!(states(&world.and(change(&[], ROTATE)).and(done(pdca_do(&[])))), ["not-allowed"]);
}

#[test]
fn a_cycle_revokes_unused_families_but_no_token_that_was_used_or_is_an_administrators() {
    let mut world =
        given([granted("parent", "tokens", "child"), granted("busy", "read", "*"), granted("admin", "policies", "*")]);
    world.token_for("parent", "child", vec![policy("of-parent")], 0);
    let world = world.and(done(plan(true, REVOKE, on_tokens(&["parent", "child", "child", "busy", "admin", "root"]))));
    let world = world.and(done(pdca_do(&["parent", "child", "admin", "root"]))).and(done(pdca_check()));
    assert_eq!(states(&world), ["fixed", "fixed", "fixed", "skipped", "skipped", "skipped"]);
    assert_eq!(world.state.token_count(), 3);
}

#[test]
fn a_retry_and_a_snapshot_fail_only_by_what_happens_after_the_do_phase() {
    let snapshot_failed = || {
        done(Box::new(|_| {
            Command::System(Box::new(SystemCommand::Recovery(RecoverySystemCommand::Failed {
                to: "x".into(),
                why: "full".into(),
            })))
        }))
    };
    let tasks =
        |world: &World| [on_secret(Action::RetryRotation, "key")(world), vec![(Action::SaveSnapshot, Target::Cluster)]].concat();
    let world = scheduled_secret().and(failed_to_begin("key")).and(snapshot_failed());
    let outcome = world.and(done(plan(true, &[Action::RetryRotation, Action::SaveSnapshot], tasks))).when("root", pdca_do(&[]));
    assert_eq!(outcome.lines()[1], "rotation.resume production key done");
    let world = outcome.world.and(done(pdca_check()));
    assert_eq!(states(&world), ["pending", "pending"]);
    let world = world.and(done(rotation::step("key", rotation::failed()))).and(snapshot_failed()).and(done(pdca_check()));
    assert_eq!(states(&world), ["failed", "failed"]);
}

#[test]
fn only_a_caller_who_could_take_an_action_everywhere_may_allow_it() {
    let allow_action = |action| set_pdca(PdcaChange { allow: [action].into(), ..PdcaChange::default() });
    let world = given([granted("ana", "governance", "pdca/*"), granted_in(HOME, "ana", "update", "*")]);
    for action in Action::ALL {
        assert!(world.clone().when("ana", allow_action(*action)).rejection().is_denial(), "{action:?}");
        assert!(
            world.clone().when("ana", plan(true, std::slice::from_ref(action), |_| Vec::new())).rejection().is_denial(),
            "{action:?}"
        );
    }
    let shorter = set_pdca(PdcaChange { unused_after_ms: Some(DAY_MS), ..PdcaChange::default() });
    assert!(world.clone().when("ana", shorter).rejection().is_denial());
    assert!(world.clone().and(done(plan(true, REVOKE, |_| Vec::new()))).when("ana", pdca_do(&[])).rejection().is_denial());
    let world = world.and(granted("ana", "update tokens cluster", "*"));
    Action::ALL.iter().for_each(|action| drop(world.clone().when("ana", allow_action(*action)).then_is_done()));
    world
        .and(denied("ana", "tokens", "ci/*"))
        .when("ana", allow_action(Action::RevokeUnusedToken))
        .then_fails_with("denies tokens on ci/*");
}

#[test]
fn phases_are_recorded_in_order_and_a_repeated_plan_opens_no_second_cycle() {
    let outcome = given([]).when_with_id(1, 1, "root", plan(false, &[], |_| Vec::new()));
    let id = newest_cycle(&outcome.world).id;
    let outcome = outcome
        .when_with_id(1, 1, "root", plan(false, &[], |_| Vec::new()))
        .then_answers(CommandReply::Written { version: id, expires: None });
    let mut world = outcome.when("root", pdca_act()).then_fails_with("is phase plan, but must be the phase before act");
    for (request, word) in [(pdca_do(&[]), "do"), (pdca_check(), "check"), (pdca_check(), "check"), (pdca_act(), "act")] {
        world = world.when("root", request).then_records([&format!("pdca.{word} - pdca/cycles/{id} done")]).world;
    }
    let world = world.when("root", pdca_do(&[])).then_fails_with("is phase act");
    assert_eq!(world.state.areas().posture.cycles().len(), 1);
}

#[test]
fn a_scheduled_cycle_starts_once_per_interval_as_a_dry_run_however_many_others_run() {
    let world = given([]).when("root", scheduled_plan()).then_fails_with("no cycle is due");
    let mut world =
        world.and(done(set_pdca(PdcaChange { every_ms: Some(DAY_MS), ..PdcaChange::default() }))).and(done(scheduled_plan()));
    assert!(newest_cycle(&world).is_dry_run);
    for _ in 0..CYCLES_MAX + 2 {
        world = world.and(done(plan(false, &[], |_| Vec::new())));
    }
    assert_eq!(world.state.areas().posture.cycles().len(), CYCLES_MAX);
    let world = world.when("root", scheduled_plan()).then_fails_with("no cycle is due");
    world.and(days_later(1)).when("root", scheduled_plan()).then_is_done();
}
