//! Audit streams and their cursors, audit retention, and snapshot names.

use super::world::HOME;
use super::*;
use crate::golden::assert_golden;
use matrix::samples::Sample;
use matrix::ways::{DisclosurePath, RequiredAccess};
use node_domain::areas::audit_streams::{
    ApplicationEvent, AuditStreamsCommand as C, AuditStreamsEvent, AuditStreamsRow, AuditStreamsSystemCommand, Destination,
    Stream, StreamFailure, StreamKind,
};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::{IdentityName, Revision, SecretPath, Stamp};
use node_domain::operation::Operation;
use node_domain::state::StateRow;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let sample = match operation {
        O::AuditStreamPut => {
            let way = DisclosurePath {
                discloses: "the whole journal, to a receiver",
                requires: RequiredAccess::Permission(None, "audit"),
            };
            return Some((Sample::Asked(put_stream("siem", None)), vec![way]));
        }
        O::AuditStreamList => Sample::Asked(ask(C::List)),
        O::AuditStreamDelete => Sample::Asked(with_stream(ask(C::Delete { name: name("siem") }))),
        O::AuditStreamDelivered => Sample::Itself(with_stream(report_caught_up("siem"))),
        O::AuditStreamFailed => Sample::Itself(with_stream(report_failure("siem"))),
        O::AuditRetentionSet => Sample::Asked(set_retention(HOME, 1000)),
        O::AuditRetentionRead => Sample::Asked(ask(C::ReadRetention)),
        O::SnapshotName => Sample::Asked(ask(C::NameSnapshot { name: "year-end".into() })),
        O::SnapshotUnname => Sample::Asked(ask(C::UnnameSnapshot { name: "year-end".into() })),
        O::ApplicationEvent => Sample::Asked(Box::new(|_| {
            Command::Area(Box::new(AreaCommand::AuditStreams(C::RecordEvent(Box::new(application_event())))))
        })),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

#[test]
fn saved_cursors_alone_never_cause_another_record() {
    let mut world = given([done(put_stream("one", None)), done(put_stream("two", None)), added("live", 1)]);
    for stream in ["one", "two"] {
        world = world.when("nobody", report_caught_up(stream)).then_is_done();
    }
    assert_eq!([pending(&world, "one"), pending(&world, "two")], [0, 0]);
    assert!(world.clone().when("nobody", report_caught_up("one")).answer.is_err());
    let world = world.and(added("live", 2));
    assert_eq!(pending(&world, "one"), 1);
    world.when("nobody", report_caught_up("one")).then_is_done();
}

#[test]
fn a_replaced_stream_keeps_its_cursor_and_ignores_reports_about_the_old_receiver() {
    let mut world = given([done(put_stream("siem", None)), added("live", 1)]);
    let cursor = stream(&world, "siem").delivered;
    let late = report_caught_up("siem")(&mut world);
    let world = world.when("root", put_stream("siem", None)).then_is_done();
    assert_eq!(stream(&world, "siem").delivered, cursor);
    let outcome = world.when("nobody", Box::new(|_| late)).then_refuses("the audit stream siem was replaced");
    let world = outcome.when("root", put_stream("siem", Some(1))).then_is_done();
    assert_eq!(stream(&world, "siem").delivered, Revision(0));
    assert!(world.when("root", put_stream("siem", Some(1_000_000))).answer.is_err());
}

#[test]
fn a_failure_is_shown_until_the_cursor_moves() {
    let world = given([done(put_stream("siem", None))]).when("nobody", report_failure("siem")).then_is_done();
    assert_eq!(stream(&world, "siem").failure.as_ref().map(|failure| failure.error.as_str()), Some("refused"));
    let world = world.when("nobody", report_caught_up("siem")).then_is_done();
    assert_eq!(stream(&world, "siem").failure, None);
}

#[test]
fn retention_is_set_and_removed_for_an_environment_that_exists() {
    let settings = |world: &World| world.state.areas().audit_streams.retention_ms().map(|(_, ms)| ms).collect::<Vec<_>>();
    let world = given([done(set_retention(HOME, 5)), done(set_retention(HOME, 7))]);
    assert_eq!(settings(&world), [7]);
    assert!(world.clone().when("root", set_retention("nowhere", 5)).answer.is_err());
    assert!(settings(&world.and(done(set_retention(HOME, 0)))).is_empty());
}

#[test]
fn the_bytes_of_audit_stream_events_and_rows_never_change() {
    use AuditStreamsEvent as E;
    let subject = || "s".to_owned();
    let stream = |kind| Stream {
        name: name("siem"),
        version: Revision(4),
        description: "d".into(),
        destination: Destination { kind, ..destination() },
        delivered: Revision(3),
        failure: Some(StreamFailure { since: Stamp(2), error: "e".into() }),
    };
    let mut events = vec![
        ("Deleted".to_owned(), E::deleted(&name("siem"))),
        ("Delivered".to_owned(), E::Delivered { subject: subject(), name: name("siem"), through: Revision(9) }),
        ("Failed".to_owned(), E::Failed { subject: subject(), name: name("siem"), error: "e".into() }),
        ("RetentionSet".to_owned(), E::RetentionSet { subject: subject(), environment: environment(HOME), keep_ms: 5 }),
        ("Application".to_owned(), E::Application(Box::new(application_event()))),
    ];
    for &kind in StreamKind::ALL {
        events.push((
            format!("Put/{}", kind.word()),
            E::Put { subject: subject(), stream: Box::new(stream(kind)), digest: [1; 32] },
        ));
    }
    let rows = [
        ("Row/Stream", AuditStreamsRow::Stream(stream(StreamKind::File))),
        ("Row/Retention", AuditStreamsRow::Retention(environment(HOME), 5)),
        ("Row/CursorRecords", AuditStreamsRow::CursorRecords(Revision(5), Revision(6))),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let encode_event = |event| hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::AuditStreams(event))));
    let encode_row = |row| hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::AuditStreams(row)))));
    let events = events.into_iter().map(|(name, event)| (name, encode_event(event)));
    assert_golden("audit_streams", &events.chain(rows.map(|(name, row)| (name.to_owned(), encode_row(row)))).collect::<Vec<_>>());
}

fn name(text: &str) -> IdentityName {
    IdentityName::parse(text).unwrap()
}

fn application_event() -> ApplicationEvent {
    ApplicationEvent {
        environment: environment(HOME),
        path: SecretPath::parse("live").unwrap(),
        principal: "ana".into(),
        action: "read".into(),
        result: "success".into(),
        details: "d".into(),
    }
}

fn destination() -> Destination {
    Destination { kind: StreamKind::Syslog, address: "siem.example.com:6514".into(), sealed: vec![200; 4].into() }
}

fn stream<'a>(world: &'a World, name: &str) -> &'a Stream {
    world.state.areas().audit_streams.get(name).unwrap()
}

fn pending(world: &World, name: &str) -> u64 {
    world.state.areas().audit_streams.pending(stream(world, name), world.state.revision())
}

fn ask(command: C) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::AuditStreams(command))))
}

fn put_stream(stream_name: &str, from: Option<u64>) -> Request {
    ask(C::Put { name: name(stream_name), description: String::new(), destination: destination(), from: from.map(Revision) })
}

fn set_retention(name: &str, keep_ms: u64) -> Request {
    ask(C::SetRetention { environment: environment(name), keep_ms })
}

fn with_stream(request: Request) -> Request {
    Box::new(|world| {
        done(put_stream("siem", None))(world);
        request(world)
    })
}

fn report(command: AuditStreamsSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::AuditStreams(command))))
}

fn report_caught_up(stream_name: &'static str) -> Request {
    Box::new(move |world| {
        let version = stream(world, stream_name).version;
        let through = world.state.revision();
        report(AuditStreamsSystemCommand::Delivered { name: name(stream_name), version, through })
    })
}

fn report_failure(stream_name: &'static str) -> Request {
    Box::new(move |world| {
        report(AuditStreamsSystemCommand::Failed {
            name: name(stream_name),
            version: stream(world, stream_name).version,
            error: "refused".into(),
        })
    })
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["audit-streams"],
    prepare: |_| {},
    create: |world, number| world.establish_all([put_stream(item(number), None)]),
    delete: |world, number| world.establish_all([ask(C::Delete { name: name(item(number)) })]),
}];
