//! Alerts are kept until they are delivered, are counted when they repeat, and use bounded memory.
//!
//! A *sink* is a destination for alerts, such as a webhook.

use super::*;
use node_domain::guard::EnvironmentChange;
use node_domain::{CommandReply, limits};

fn report_delivered(alert: u64, to: &str) -> Request {
    system_command(GuardSystemCommand::Delivered { alert, sink: sink_name(to) })
}

fn report_failed_attempt(alert: u64, to: &str) -> Request {
    system_command(GuardSystemCommand::Attempted { alert, sink: sink_name(to), error: "connection refused".into() })
}

fn newest_alert(world: &World) -> Alert {
    Alert::clone(world.state.guard().outbox.alerts().next_back().expect("an alert was raised"))
}

fn pending_sinks(world: &World) -> Vec<String> {
    newest_alert(world).owed.iter().map(ToString::to_string).collect()
}

fn due_deliveries(world: &World) -> Vec<String> {
    let due = world.state.guard().outbox.due(world.now);
    due.map(|(sink, alert)| format!("{} {}", sink.name, alert.id)).collect()
}

#[test]
fn an_alert_is_pending_for_every_sink_that_accepts_its_severity_until_delivered() {
    let world = given([done(sink("pager", Severity::Critical)), done(sink("chat", Severity::Note))]);
    let world = world.when("root", test_alert(Severity::Warning)).then_is_done();
    assert_eq!(pending_sinks(&world), ["chat"]);
    let world = world.when("root", test_alert(Severity::Critical)).then_is_done();
    assert_eq!(pending_sinks(&world), ["chat", "pager"]);
    let id = newest_alert(&world).id;
    let outcome = world.when("nobody", report_delivered(id, "chat")).by("holdfast");
    let world = outcome.then_records([&format!("alert.deliver - chat v{id} done")]).then_is_done();
    assert_eq!(pending_sinks(&world), ["pager"]);
    // A second report of the same delivery finds nothing to mark.
    world.when("nobody", report_delivered(id, "chat")).then_refuses(&format!("alert {id} pending for chat does not exist"));
}

#[test]
fn a_failing_sink_backs_off_increasingly_and_other_alerts_are_tried_first() {
    let world = given([done(sink("chat", Severity::Note))]);
    let world = world.when("root", test_alert(Severity::Note)).when("root", test_alert(Severity::Note)).then_is_done();
    let ids: Vec<u64> = world.state.guard().outbox.alerts().map(|alert| alert.id).collect();
    assert_eq!(due_deliveries(&world), [format!("chat {}", ids[0])]);
    let world = world.when("nobody", report_failed_attempt(ids[0], "chat")).then_is_done();
    assert!(due_deliveries(&world).is_empty());
    let world = world.and(later_ms(1_000));
    assert_eq!(due_deliveries(&world), [format!("chat {}", ids[1])], "the one that did not fail comes first");
    let world = world.when("nobody", report_failed_attempt(ids[1], "chat")).then_is_done().and(later_ms(1_990));
    assert!(due_deliveries(&world).is_empty(), "the second wait is longer");
    let world = world.and(later_ms(20));
    assert_eq!(due_deliveries(&world), [format!("chat {}", ids[0])]);
    let world = world.when("nobody", report_delivered(ids[0], "chat")).then_is_done();
    let sink = world.state.guard().outbox.sink(&sink_name("chat")).unwrap().clone();
    assert_eq!((sink.failures, sink.delivered, sink.last_error.as_str()), (0, 1, ""));
    assert_eq!(due_deliveries(&world), [format!("chat {}", ids[1])]);
}

#[test]
fn a_repeated_alert_is_deduplicated_only_within_ten_minutes() {
    let world = given([granted_in("staging", "ana", "read", "*")]);
    let world = world.when("ana", read("a")).when("ana", read("b")).world;
    assert_eq!(alerts(&world), ["violation critical ana in production ×2"]);
    let world = world.and(later_ms(limits::ALERT_REPEAT_MS)).when("ana", read("a")).world;
    assert_eq!(alerts(&world), ["violation critical ana in production ×2", "violation critical ana in production ×1"]);
}

#[test]
fn ten_denials_within_a_minute_are_a_burst_and_nine_are_not() {
    let mut world = given([granted("ana", "read", "web/*")]);
    for _ in 0..9 {
        world = world.when("ana", read("db/password")).world;
    }
    assert!(alerts(&world).is_empty());
    // The denials drop out of the window after a minute.
    world = world.and(later_ms(limits::BURST_WINDOW_MS));
    for _ in 0..10 {
        world = world.when("ana", read("db/password")).world;
    }
    assert_eq!(alerts(&world), ["refusals warning ana ×1"]);
    for _ in 0..100 {
        world = world.when("ana", read("db/password")).world;
    }
    assert_eq!(alerts(&world), ["refusals warning ana ×1"], "one burst is one alert");
}

#[test]
fn unauthenticated_refusals_raise_a_burst_alert_by_address() {
    let mut world = given([]);
    for _ in 0..10 {
        world = world.when_from("198.51.100.7", "nobody", read("a")).world;
    }
    assert_eq!(alerts(&world), ["refusals warning address 198.51.100.7 ×1"]);
}

#[test]
fn the_first_address_of_a_principal_is_recorded_and_a_second_one_raises_an_alert() {
    let world = given([granted("ana", "read", "*"), added("a", 1)]);
    let outcome = world.when_from("192.0.2.1", "ana", read("a"));
    let world = outcome.then_records(["secret.read production a v1 done", "address.seen - ana done"]).world;
    assert!(alerts(&world).is_empty());
    let outcome = world.when_from("192.0.2.1", "ana", read("a")).then_records(["secret.read production a v1 done"]);
    let outcome = outcome.world.when_from("192.0.2.2", "ana", read("a"));
    let world =
        outcome.then_records(["secret.read production a v1 done", "address.seen - ana done", "alert.raise - ana done"]).world;
    assert_eq!(alerts(&world), ["new-address note ana ×1"]);
}

#[test]
fn replicas_beyond_the_remembered_addresses_write_no_extra_records_and_a_new_network_is_still_reported() {
    let mut world = given([granted("ana", "read", "*"), added("a", 1)]);
    for last in 0..limits::KNOWN_ADDRESSES_MAX {
        world = world.when_from(&format!("192.0.2.{last}"), "ana", read("a")).world;
    }
    world = world.and(later_ms(limits::ALERT_REPEAT_MS));
    for last in 0..30 {
        world = world
            .when_from(&format!("192.0.2.{last}"), "ana", read("a"))
            .then_records(["secret.read production a v1 done"])
            .world;
    }
    world = world.when_from("198.51.100.7", "ana", read("a")).world;
    assert_eq!(newest_alert(&world).text, "ana connected from 198.51.100.7 for the first time");
    let known = world.state.guard().addresses.get(&principal("ana")).unwrap();
    assert_eq!(known.addresses.len(), limits::KNOWN_ADDRESSES_MAX);
    assert!(!known.addresses.contains(&"192.0.2.0".parse().unwrap()));
    world.when_from("203.0.113.7", "ana", read("a")).then_records(["secret.read production a v1 done"]);
}

#[test]
fn a_retried_read_from_a_new_address_still_returns_the_value() {
    let world = given([granted("ana", "read", "*"), added("a", 1)]);
    let world = world.when_with_id_from("192.0.2.1", 9, 0, "ana", read("a")).world;
    let outcome = world.when_with_id_from("192.0.2.9", 9, 0, "ana", read("a"));
    assert!(matches!(outcome.answer, Ok(CommandReply::Readable(_))), "{:?}", outcome.answer);
}

#[test]
fn a_full_outbox_evicts_delivered_alerts_first_then_the_oldest_and_counts_the_loss() {
    let mut world = given([done(sink("chat", Severity::Warning))]);
    let raise = |world: World, severity| world.when_unchecked("root", test_alert(severity));
    // No sink accepts the second alert, so it is treated as delivered.
    world = raise(world, Severity::Warning);
    world = raise(world, Severity::Note);
    let ids: Vec<u64> = world.state.guard().outbox.alerts().map(|alert| alert.id).collect();
    for _ in 2..limits::ALERTS_MAX {
        world = raise(world, Severity::Warning);
    }
    let counts = |world: &World| (world.state.guard().outbox.counts().dropped, world.state.guard().outbox.counts().lost);
    assert_eq!(counts(&world), (0, 0));
    world = raise(world, Severity::Warning);
    assert_eq!(counts(&world), (1, 0));
    assert!(world.state.guard().outbox.alert(ids[1]).is_none() && world.state.guard().outbox.alert(ids[0]).is_some());
    world = raise(world, Severity::Warning);
    assert_eq!(counts(&world), (2, 1));
    assert!(world.state.guard().outbox.alert(ids[0]).is_none());
    world.when("root", test_alert(Severity::Warning)).then_is_done();
}

#[test]
fn only_a_dropped_warning_leaves_a_gap_and_only_up_to_its_own_time() {
    let incomplete_until = |world: &World| world.state.guard().outbox.incomplete_until();
    let note = |world: World| world.when_unchecked("root", test_alert(Severity::Note));
    let flood = |world: World| (0..=limits::ALERTS_MAX).fold(world, |world, _| note(world));
    let raise =
        GuardSystemCommand::Raise { kind: AlertKind::Node, severity: Severity::Warning, subject: "a".into(), text: "b".into() };

    let world = given([]).when("nobody", system_command(raise)).then_is_done();
    let alert = newest_alert(&world).id;
    let raised = newest_alert(&world).last;
    let world = flood(world);
    assert!(world.state.guard().outbox.counts().dropped > 0 && incomplete_until(&world).is_none());
    let world = world.when_unchecked("root", guard(GuardCommand::Acknowledge { alert }));
    assert_eq!(incomplete_until(&note(world).when("root", test_alert(Severity::Note)).then_is_done()), Some(raised));

    // Up to level 14, the state did not record what it dropped.
    let earlier = flood(given_at(14, []));
    let unknown_until = Some(newest_alert(&earlier).first);
    assert_eq!(incomplete_until(&earlier), unknown_until);
    assert_eq!(incomplete_until(&note(note(earlier.migrated()))), unknown_until);
}

#[test]
fn a_flood_of_notes_does_not_evict_a_critical_alert_and_evictions_without_a_sink_count_as_lost() {
    let mut world = given([]).when_unchecked("root", test_alert(Severity::Critical));
    let critical = newest_alert(&world).id;
    world = world.when_unchecked("root", test_alert(Severity::Warning));
    let acknowledged = newest_alert(&world).id;
    world = world.when_unchecked("root", guard(GuardCommand::Acknowledge { alert: acknowledged }));
    for _ in 0..limits::ALERTS_MAX - 2 {
        world = world.when_unchecked("root", test_alert(Severity::Note));
    }
    let lost = |world: &World| (world.state.guard().outbox.counts().dropped, world.state.guard().outbox.counts().lost);
    world = world.when_unchecked("root", test_alert(Severity::Note));
    assert!(world.state.guard().outbox.alert(acknowledged).is_none(), "acknowledged alerts are evicted first");
    assert_eq!(lost(&world), (1, 0));
    for _ in 0..8 {
        world = world.when_unchecked("root", test_alert(Severity::Note));
    }
    assert!(world.state.guard().outbox.alert(critical).is_some(), "the critical alert is kept");
    assert_eq!(lost(&world), (9, 8), "the evicted alerts were never delivered");
    world.when("root", test_alert(Severity::Note)).then_is_done();
}

#[test]
fn many_alerts_of_one_kind_do_not_evict_the_only_alert_of_another() {
    let change = EnvironmentChange { approvals: Some(0) };
    let set = guard(GuardCommand::SetEnvironment { environment: environment("production"), change });
    let mut world = given([]).when_unchecked("root", set);
    let only = newest_alert(&world).id;
    for _ in 0..limits::ALERTS_MAX + 8 {
        world = world.when_unchecked("root", test_alert(Severity::Warning));
    }
    assert!(world.state.guard().outbox.alert(only).is_some(), "it is kept although it is the oldest and no more severe");
}

#[test]
fn the_alerts_capability_allows_reading_and_acknowledging_alerts_and_managing_sinks() {
    let world = given([granted("ana", "alerts", "*"), granted("bob", "read", "*")]);
    let world = world.when("ana", sink("chat", Severity::Note)).then_records(["sink.put - chat done"]).then_is_done();
    let outcome = world.when("ana", test_alert(Severity::Note));
    let world = outcome.then_is_done();
    let id = newest_alert(&world).id;
    let world = world.when("ana", guard(GuardCommand::Acknowledge { alert: id })).then_is_done();
    assert_eq!(newest_alert(&world).acknowledged.map(|(by, _)| by.to_string()), Some("ana".to_owned()));
    world
        .when("ana", guard(GuardCommand::Acknowledge { alert: id }))
        .then_refuses(&format!("acknowledgement of alert {id} by ana exists already"))
        .when("ana", guard(GuardCommand::Acknowledge { alert: 1 }))
        .then_refuses("alert 1 does not exist")
        .when("bob", guard(GuardCommand::ListAlerts))
        .then_denies("bob may not see or change alerts: no rule allows it")
        .when("bob", sink("mine", Severity::Note))
        .then_denies("bob may not see or change alerts (mine): no rule allows it")
        .when("ana", guard(GuardCommand::ListSinks))
        .when("ana", guard(GuardCommand::DeleteSink { name: sink_name("chat") }))
        .then_records(["sink.delete - chat done"])
        .when("ana", guard(GuardCommand::DeleteSink { name: sink_name("chat") }))
        .then_refuses("sink chat does not exist");
}

#[test]
fn deleting_a_sink_cancels_its_pending_deliveries() {
    let world = given([done(sink("chat", Severity::Note))]).when("root", test_alert(Severity::Note)).then_is_done();
    assert_eq!(pending_sinks(&world), ["chat"]);
    let world = world.when("root", guard(GuardCommand::DeleteSink { name: sink_name("chat") })).then_is_done();
    assert!(pending_sinks(&world).is_empty());
}

#[test]
fn sinks_are_bounded() {
    let mut world = given([]);
    for number in 0..limits::SINKS_MAX {
        world = world.when("root", sink(format!("sink-{number}").leak(), Severity::Note)).then_is_done();
    }
    world.when("root", sink("one-more", Severity::Note)).then_refuses("the limit of 32 alert sinks is reached: delete one");
}

#[test]
fn alert_kinds_and_severities_round_trip_through_text() {
    for kind in AlertKind::ALL {
        assert_eq!(AlertKind::parse(kind.word()), Ok(*kind));
    }
    for severity in Severity::ALL {
        assert_eq!(Severity::parse(severity.word()), Ok(*severity));
    }
    assert_eq!(Severity::parse("loud").unwrap_err().to_string(), "severity must be one of note, warning, critical");
}

fn put_sink_for_kinds(name: &'static str, kind: SinkKind, kinds: &[AlertKind]) -> Request {
    let url = "https://hooks.example.com".to_owned();
    let sealed = wrapped_key("sink");
    let sink = SinkSpec { name: sink_name(name), kind, place: url, sealed, least: Severity::Note };
    guard(GuardCommand::PutRoutedSink { sink, kinds: kinds.to_vec() })
}

#[test]
fn a_routed_sink_gets_only_its_kinds_until_it_is_replaced() {
    let world = given([
        done(sink("all", Severity::Note)),
        done(put_sink_for_kinds("security", SinkKind::Slack, &[AlertKind::Violation])),
        done(put_sink_for_kinds("tests", SinkKind::PagerDuty, &[AlertKind::Test, AlertKind::Seal, AlertKind::Test])),
    ]);
    assert_eq!(world.state.guard().outbox.kinds_of(&sink_name("tests")), [AlertKind::Seal, AlertKind::Test]);
    let raise =
        GuardSystemCommand::Raise { kind: AlertKind::Seal, severity: Severity::Note, subject: "a".into(), text: "b".into() };
    let world = world.when("nobody", system_command(raise.clone())).then_is_done();
    assert_eq!(pending_sinks(&world), ["all", "tests"]);
    let world = world.when("root", guard(GuardCommand::DeleteSink { name: sink_name("tests") })).then_is_done();
    assert!(world.state.guard().outbox.kinds_of(&sink_name("tests")).is_empty());
    let world = world.and(done(sink("security", Severity::Note))).and(later_ms(limits::ALERT_REPEAT_MS));
    assert_eq!(pending_sinks(&world.when("nobody", system_command(raise)).then_is_done()), ["all", "security"]);
}

#[test]
fn a_test_alert_reaches_routed_sinks_too() {
    let world = given([done(put_sink_for_kinds("security", SinkKind::Slack, &[AlertKind::Violation]))]);
    assert_eq!(pending_sinks(&world.when("root", test_alert(Severity::Note)).then_is_done()), ["security"]);
}

fn with_sinks() -> World {
    given([done(sink("chat", Severity::Warning)), done(sink("pager", Severity::Critical))])
}

fn with_alert_raised(world: World, severity: Severity) -> World {
    let raise =
        GuardSystemCommand::Raise { kind: AlertKind::Node, severity, subject: "disk".into(), text: severity.word().into() };
    world.when("nobody", system_command(raise)).then_is_done()
}

#[test]
fn a_rising_severity_reaches_every_sink_although_the_warning_was_delivered_and_acknowledged() {
    let world = with_alert_raised(with_sinks(), Severity::Warning);
    let id = newest_alert(&world).id;
    let outcome = world.when("nobody", report_delivered(id, "chat")).when("root", guard(GuardCommand::Acknowledge { alert: id }));
    let world = with_alert_raised(outcome.then_is_done(), Severity::Critical);
    assert_eq!(pending_sinks(&world), ["chat", "pager"]);
    assert_eq!((newest_alert(&world).text.as_str(), newest_alert(&world).acknowledged), ("critical", None));
    let world = with_alert_raised(with_alert_raised(world, Severity::Warning), Severity::Critical);
    assert_eq!(alerts(&world), ["node warning disk ×1", "node critical disk ×3"], "flapping pages once");
}

#[test]
fn in_a_log_of_level_13_a_rising_severity_is_deduplicated() {
    assert_eq!(
        alerts(&with_alert_raised(with_alert_raised(given_at(13, []), Severity::Warning), Severity::Critical)),
        ["node critical disk ×2"]
    );
}

#[test]
fn a_new_critical_alert_waits_neither_for_a_back_off_nor_for_a_backlog() {
    let world = with_alert_raised(with_sinks().when("root", test_alert(Severity::Warning)).then_is_done(), Severity::Warning);
    let id = newest_alert(&world).id;
    let world = with_alert_raised(world.when("nobody", report_failed_attempt(id, "chat")).then_is_done(), Severity::Warning);
    assert!(due_deliveries(&world).is_empty(), "a repetition does not end the back-off");
    let world = with_alert_raised(world, Severity::Critical).and(later_ms(1));
    let id = newest_alert(&world).id;
    assert_eq!(due_deliveries(&world), [format!("chat {id}"), format!("pager {id}")]);
}

#[test]
fn a_warning_is_deduplicated_again_once_its_critical_alert_is_evicted_as_after_a_snapshot() {
    let world = with_alert_raised(with_sinks(), Severity::Warning);
    let warning = newest_alert(&world).id;
    let world = with_alert_raised(world, Severity::Critical);
    let critical = newest_alert(&world).id;
    let mut world = world.when_unchecked("root", guard(GuardCommand::Acknowledge { alert: critical }));
    for _ in 0..limits::ALERTS_MAX {
        world = world.when_unchecked("root", test_alert(Severity::Note));
    }
    let outbox = &world.state.guard().outbox;
    assert!(outbox.alert(critical).is_none());
    let raised_at = outbox.alert(warning).unwrap().first;
    assert_eq!(outbox.find_duplicate(AlertKind::Node, "disk", raised_at).map(|alert| alert.id), Some(warning));
}

#[test]
fn a_persons_import_into_a_forbidden_environment_is_a_warning_and_minutes_of_writes_are_critical() {
    use crate::spec::break_glass::{create_user, logged_in};
    let mut staging = rule("read", "*");
    staging.environment = Some(environment("staging"));
    let world = with_sinks().and(done(put_policy("staging", vec![staging])));
    let mut world = world.and(done(create_user("ana", &["staging"]))).and(logged_in("ana"));
    for _ in 0..20 {
        world = world.when("ana", put("a")).world;
    }
    assert_eq!((newest_alert(&world).kind, newest_alert(&world).severity), (AlertKind::Violation, Severity::Warning));
    for _ in 0..limits::BURST_DENIALS {
        world = world.and(later_ms(40_000)).when("ana", put("a")).world;
    }
    assert_eq!((newest_alert(&world).kind, newest_alert(&world).severity), (AlertKind::Violation, Severity::Critical));
}

#[test]
fn a_sink_that_names_violations_gets_their_notes_except_in_old_logs() {
    let put_named_sink = |name: &'static str, least| {
        let sink =
            SinkSpec { name: sink_name(name), kind: SinkKind::Log, place: String::new(), sealed: wrapped_key("sink"), least };
        done(guard(GuardCommand::PutRoutedSink { sink, kinds: vec![AlertKind::Violation] }))
    };
    for (level, expected) in [(16, ""), (node_domain::operation::NEWEST_LEVEL, "security")] {
        let world = given_at(
            level,
            [
                done(sink("chat", Severity::Warning)),
                put_named_sink("pager", Severity::Critical),
                put_named_sink("security", Severity::Warning),
            ],
        );
        let raise = GuardSystemCommand::Raise {
            kind: AlertKind::Violation,
            severity: Severity::Note,
            subject: "a".into(),
            text: "b".into(),
        };
        assert_eq!(pending_sinks(&world.when("nobody", system_command(raise)).then_is_done()).join(" "), expected);
    }
}
