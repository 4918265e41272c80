//! Canaries, the effect of each protective action, and the principals that are exempt from them.
//!
//! A *canary* is a decoy secret (honeytoken): every read of it raises an alert. A protective *measure* is an automated response
//! that a detection rule imposes: a rate limit, suspension, rotation or seal.

use super::*;
use node_domain::guard::{AlertKind, Severity};

fn canary_triggered(actions: &[Action]) -> World {
    given([secrets_added(), canary_with_actions(actions), by("mal", read("app/bait"))])
}

#[test]
fn a_canary_is_read_like_any_secret_and_raises_a_critical_alert() {
    let world = given([secrets_added(), done(add_canary("app/bait")), done(rename("app/bait", "app/moved"))]);
    let outcome = world.when("mal", read("app/moved")).then_reads(["app/bait v1"]);
    let alert = last_alert(&outcome.world);
    assert_eq!((alert.kind, alert.severity), (AlertKind::Canary, Severity::Critical));
    assert!(alert.text.starts_with("mal read the canary production:app/moved"), "{}", alert.text);
    assert_eq!(active_measures(&outcome.world), [], "by default a rule only alerts");
    assert_eq!(last_alert(&outcome.when("mal", copy("app/moved", "app/mine")).then_is_done()).count, 2);
}

#[test]
fn a_suspension_denies_every_token_of_the_principal_until_it_expires() {
    let world = canary_triggered(&[Action::Suspend]).and(holds_token("mal", &["of-mal"], 0));
    for request in [read("app/a"), list("app/"), put("app/new"), list_environments()] {
        world.clone().when("mal", request).then_fails_with("suspended");
    }
    world.clone().when("mal", revoke("mal")).then_is_done();
    let world = world.and(later_ms(HOUR_MS)).when("mal", read("app/a")).then_is_done();
    let world = world.and(done(end_measure()));
    assert_eq!(newest_measure(&world).closure.as_ref().map(|closure| closure.at), Some(newest_measure(&world).ends));
    world.when("root", lift_measure()).then_fails_with("over");
}

#[test]
fn a_seal_closes_one_environment_until_it_is_lifted() {
    let world = canary_triggered(&[Action::Seal]).and(added_in("staging", "other", 1));
    for request in [read("app/a"), list(""), put("app/new")] {
        world.clone().when("root", request).then_fails_with("holdfast protect lift");
    }
    world
        .when("root", read_in("staging", "other"))
        .then_is_done()
        .and(done(lift_measure()))
        .when("mal", read("app/a"))
        .then_is_done();
}

#[test]
fn a_rotation_starts_for_what_holdfast_can_rotate_and_names_the_rest() {
    let world =
        canary_triggered(&[Action::Rotate]).and(rotation::daily("app/a")).and(rotation::daily("app/c")).and(added("app/c", 2));
    let world = world.when("root", rotate(&["app/a", "app/b", "app/c", "app/bait"])).then_is_done();
    let wanted: Vec<_> = world.state.rotation().environment(&environment(HOME)).queued.keys().copied().collect();
    assert_eq!(wanted, [world.secret("app/a").id]);
    assert_eq!((newest_measure(&world).rotated, newest_measure(&world).not_rotated, active_measures(&world)), (1, 1, Vec::new()));
    assert!(last_alert(&world).text.contains("cannot rotate: 1"), "{}", last_alert(&world).text);
}

#[test]
fn an_alert_that_nobody_acknowledges_is_escalated_once_with_its_actions() {
    let escalating = RuleChange { escalate_actions: Some(vec![Action::Suspend]), ..RuleChange::default() };
    let world = given([
        secrets_added(),
        canary_with_actions(&[Action::RateLimit]),
        done(set(RuleKind::Canary, escalating)),
        by("mal", read("app/bait")),
    ]);
    let steps = |world: &World| world.state.protection_due(world.now).count();
    assert_eq!(steps(&world), 0);
    for handled in [world.clone().and(done(acknowledge())).and(done(next_due_step())), world.clone().and(done(lift_measure()))] {
        assert_eq!(steps(&handled.and(later_ms(31 * MINUTE_MS))), 0);
    }
    let world = world.and(later_ms(31 * MINUTE_MS)).and(done(next_due_step()));
    assert_eq!(
        (last_alert(&world).kind, last_alert(&world).id, steps(&world)),
        (AlertKind::Escalation, newest_measure(&world).alert, 0)
    );
    assert_eq!(active_measures(&world), [(Action::RateLimit, "mal"), (Action::Suspend, "mal")]);
}

#[test]
fn the_last_administrator_is_not_suspended() {
    let world = given([secrets_added(), canary_with_actions(&[Action::Suspend]), by("root", read("app/bait"))]);
    assert!(last_alert(&world).text.contains("root is the last administrator"), "{}", last_alert(&world).text);
    assert_eq!(active_measures(&world), []);

    let world =
        world.and(granted("ops", "governance read", "*")).and(by("ops", read("app/bait"))).and(by("root", read("app/bait")));
    assert_eq!(active_measures(&world), [(Action::Suspend, "ops")], "a suspended administrator does not count as another one");
    world.when("ops", lift_measure()).then_fails_with("suspended");
}

#[test]
fn a_suspension_stops_applying_to_the_last_remaining_administrator() {
    let world = given([
        secrets_added(),
        canary_with_actions(&[Action::Suspend]),
        holds_token("ops", &["root"], MINUTE_MS),
        by("root", read("app/bait")),
    ]);
    let world = world.when("root", read("app/a")).then_fails_with("suspended");
    world.and(later_ms(MINUTE_MS)).when("root", lift_measure()).then_is_done();
}

#[test]
fn an_unauthenticated_client_causes_no_measure() {
    let mut world = given([secrets_added(), canary_with_actions(Action::ALL), distinct_secrets_limit(1)]);
    for at in ["app/bait", "app/a", "app/b"] {
        world = world.when("nobody", read(at)).then_is_not_authenticated().world;
    }
    assert_eq!(active_measures(&world), []);
}

#[test]
fn a_finding_of_several_principals_imposes_nothing() {
    let world = given([
        secrets_added(),
        done(set(RuleKind::SecretReads, with_actions(Action::ALL))),
        done(report(RuleKind::SecretReads, None)),
    ]);
    assert_eq!((active_measures(&world), last_alert(&world).kind), (Vec::new(), AlertKind::Anomaly));
}

#[test]
fn a_finding_that_a_new_leader_reports_again_is_refused() {
    let report_at_record = |record| {
        system_command(move |world| {
            ProtectionSystemCommand::Report(Box::new(finding(RuleKind::Volume, record, world, Some("mal"))))
        })
    };
    let world =
        given([secrets_added(), done(report_at_record(5))]).when("root", report_at_record(5)).then_fails_with("does not exist");
    world.when("root", report_at_record(6)).then_is_done();
}

#[test]
fn a_finding_that_counts_replicas_is_a_note_whatever_its_text_says() {
    let severity = |command: fn(Box<Finding>) -> ProtectionSystemCommand, text: &'static str| {
        let report = system_command(move |world| {
            let found = finding(RuleKind::SecretReads, world.state.revision().0, world, None);
            command(Box::new(Finding { text: text.to_owned(), ..found }))
        });
        let world = given([secrets_added()]).when("nobody", report).then_is_done();
        world.state.guard().outbox.alerts().next_back().unwrap().severity.word()
    };
    assert_eq!(severity(ProtectionSystemCommand::ReportReplicas, "many readers"), "note");
    assert_eq!(severity(ProtectionSystemCommand::Report, "many readers"), "warning");
    assert_eq!(severity(ProtectionSystemCommand::Report, "counting every replica, 1001 reads"), "note");
}
