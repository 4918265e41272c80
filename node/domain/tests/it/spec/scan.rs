//! Secret scanning: who may export the index, who may consent, and how a leak is recorded.

use super::*;
use crate::golden::assert_golden;
use matrix::samples::Sample;
use matrix::ways::{DisclosurePath, RequiredAccess};
use node_domain::areas::scan::{Consent, ScanCommand, ScanEvent, Scope};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow};
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::SecretId;
use node_domain::operation::Operation;
use node_domain::policy::Capabilities;
use node_domain::state::StateRow;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};
use world::HOME;

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let disclosure = |discloses, capability_names| {
        vec![DisclosurePath { discloses, requires: RequiredAccess::Permission(Some(HOME), capability_names) }]
    };
    let (request, ways) = match operation {
        Operation::ScanExport => (export(""), disclosure("tags that confirm a copy of a value", "scan")),
        Operation::ScanReport => (
            ask(ScanCommand::Report { environment: environment(HOME), prefix: String::new() }),
            disclosure("whether a copy is exact", "scan"),
        ),
        Operation::ScanLeak => (leak("live", 2, true), Vec::new()),
        Operation::ScanConsent => {
            (ask(ScanCommand::Consent(consent("live"))), disclosure("tags of a guessable value, to scanners", "read"))
        }
        Operation::ScanWithdraw => (withdraw_given("live"), Vec::new()),
        Operation::ScanConsentList => {
            (ask(ScanCommand::ListConsents { environment: environment(HOME), prefix: String::new() }), Vec::new())
        }
        _ => return None,
    };
    Some((Sample::Asked(request), ways))
}

fn ask(command: ScanCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Scan(command))))
}

pub(super) fn export(prefix: &str) -> Request {
    ask(ScanCommand::Export { environment: environment(HOME), prefix: prefix.to_owned() })
}

fn leak(secret_path: &str, version: u64, is_current: bool) -> Request {
    ask(ScanCommand::RecordLeak { environment: environment(HOME), path: path(secret_path), version, is_current })
}

fn consent(scope: &str) -> Consent {
    Consent { environment: environment(HOME), scope: Scope::parse(scope).unwrap() }
}

fn withdraw_given(scope: &'static str) -> Request {
    Box::new(move |world| {
        world.establish_all([ask(ScanCommand::Consent(consent(scope)))]);
        ask(ScanCommand::Withdraw(consent(scope)))(world)
    })
}

#[test]
fn an_export_needs_scan_on_something_in_its_folder() {
    let world = given([granted("ci", "scan", "app/*"), granted("ana", "read list", "*")]);
    world.clone().when("ci", export("")).then_records(["scan.export production - done"]);
    assert!(world.clone().when("ci", export("db/")).rejection().is_denial());
    assert!(world.when("ana", export("")).rejection().is_denial());
}

#[test]
fn a_rule_with_all_earlier_capabilities_covers_scan_and_separate_rules_do_not() {
    let all: Vec<&str> = Capabilities::EVERY.words().collect();
    let mut world = given([granted("bob", "scan", "*")]);
    world.rule("ana", Some(HOME), &all.join(" "), "*", false);
    world.rule("bob", Some(HOME), &all.join(" "), "*", true);
    world.rule("eve", Some(HOME), &all[..9].join(" "), "*", false);
    world.rule("eve", Some(HOME), &all[9..].join(" "), "*", false);
    world.clone().when("root", export("")).then_is_done();
    world.clone().when("ana", export("")).then_is_done();
    assert!(world.clone().when("bob", export("")).rejection().is_denial());
    assert!(world.when("eve", export("")).rejection().is_denial());
}

#[test]
fn consent_needs_read_on_all_of_its_scope() {
    let facts =
        [granted("ana", "read metadata", "app/*"), denied("ana", "read", "app/admin/key"), granted("ci", "scan metadata", "*")];
    let world = given(facts);
    for (who, scope) in [("ana", "*"), ("ana", "app/"), ("ana", "app/admin/key"), ("ci", "app/web/key")] {
        assert!(world.clone().when(who, ask(ScanCommand::Consent(consent(scope)))).rejection().is_denial(), "{who} {scope}");
    }
    let world = world.when("ana", ask(ScanCommand::Consent(consent("app/web/")))).then_is_done();
    let covers = |world: &World, environment_name, secret_path| {
        world.state.areas().scan.covers(&environment(environment_name), &path(secret_path))
    };
    assert!(covers(&world, HOME, "app/web/a/key"));
    assert!(!covers(&world, HOME, "app/website") && !covers(&world, "staging", "app/web/key"));
    let world = world.when("ana", ask(ScanCommand::Withdraw(consent("app/web/")))).then_is_done();
    assert!(!covers(&world, HOME, "app/web/a/key"));
    world.when("ana", ask(ScanCommand::Withdraw(consent("app/web/")))).then_refuses("scan consent app/web/ does not exist");
}

#[test]
fn a_leak_is_recorded_and_raises_an_alert_that_is_critical_for_the_current_value() {
    let world = given([added("db/key", 1), added("db/key", 2), granted("ci", "scan", "*")]);
    let outcome = world.when("ci", leak("db/key", 1, false)).when("ci", leak("db/key", 2, true));
    assert_eq!(outcome.lines()[0], "scan.leak production db/key v2 done");
    let alerts = outcome.world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::Leak);
    assert_eq!(alerts.map(|alert| alert.severity).collect::<Vec<_>>(), [Severity::Warning, Severity::Critical]);
    assert_eq!(outcome.world.secret("db/key").newest, 2);
}

#[test]
fn the_bytes_of_scan_events_and_rows_never_change() {
    let found = ScanEvent::LeakFound { environment: environment(HOME), path: path("db/key"), secret: SecretId(7), version: 2 };
    let events = [
        ("LeakFound", found),
        ("ConsentGiven", ScanEvent::ConsentGiven(consent("app/"))),
        ("ConsentWithdrawn", ScanEvent::ConsentWithdrawn(consent("*"))),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events =
        events.map(|(name, event)| (name.to_owned(), hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Scan(event))))));
    let row = StateRow::Area(Box::new(AreaRow::Scan(consent("db/key"))));
    let row = ("Row/Consent".to_owned(), hex(codec::encode(Kind::StateRow, &row)));
    assert_golden("scan", &events.into_iter().chain([row]).collect::<Vec<_>>());
}

#[test]
fn one_folder_cannot_take_all_consents() {
    let give_consent = |scope: &str| -> Request {
        let command = ScanCommand::Consent(consent(scope));
        Box::new(|_| Command::Area(Box::new(AreaCommand::Scan(command))))
    };
    let world = given([]).without_invariant_checks();
    let world = (0..8000).fold(world, |world, number| world.when_unchecked("root", give_consent(&format!("ana/{number}/"))));
    let world = world.when("root", give_consent("ana/more/")).then_fails_with("the folder ana/ has 8000 scan consents already");
    world.when("root", give_consent("bob/")).then_is_done();
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["scan-consents"],
    prepare: |_| {},
    create: |world, number| world.establish_all([ask(ScanCommand::Consent(consent(item(number))))]),
    delete: |world, number| world.establish_all([ask(ScanCommand::Withdraw(consent(item(number))))]),
}];
