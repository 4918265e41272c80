//! An exposure (a record that a value may be compromised) follows the value through copies and moves until it is replaced or signed off.

use super::break_glass::{self, by, create_user, disable, identity, logged_in};
use super::*;
use crate::golden::{assert_golden, hex};
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::areas::exposures::{
    self, Access, ExposureCause, ExposuresCommand, ExposuresEvent, ExposuresSystemCommand, VersionId,
};
use node_domain::areas::scan::ScanCommand;
use node_domain::areas::{Area, AreaCommand, AreaEvent, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::identity::IdentityCommand;
use node_domain::ids::{ConnectionName, IdentityName, Revision, SecretId, Stamp};
use node_domain::operation::Operation;
use node_domain::rotation::{RotationCommand, RunStep};
use node_domain::secret::OptionalStamp;
use node_domain::secret::fingerprints::{Fingerprints, GeneratedFor, Origin, ValueKind};
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let sample = match operation {
        Operation::ExposureOpen => Sample::SideEffectOf(Box::new(given([added("live", 1)])), report_leak("live")),
        Operation::ExposureIndex => {
            Sample::Itself(system_command(ExposuresSystemCommand::Advance { through: Revision(1), is_unread: false }))
        }
        Operation::ExposureReport => Sample::Asked(report(Vec::new())),
        Operation::ExposureSignOff => Sample::Asked(Box::new(|world| {
            world.establish_all([report_leak("live")]);
            sign_off("live", "it is public")(world)
        })),
        Operation::AccountSignOff => Sample::Asked(Box::new(|world| {
            world.establish_all([put_policy("guests", vec![rule("list", "none")]), create_user("guest", &["guests"])]);
            let account = principal("guest");
            let leavers = vec![principal("root")];
            ask(AreaCommand::Exposures(ExposuresCommand::SignOffAccount { account, leavers, reason: "checked".into() }))(world)
        })),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

/// The last feature level at which the state kept no exposures.
const BEFORE_EXPOSURES: u32 = 13;
/// The last one at which an exposure followed copies, and not fingerprints.
const BEFORE_FINGERPRINTS: u32 = 15;

fn ask(command: AreaCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(command)))
}

fn system_command(step: ExposuresSystemCommand) -> Request {
    Box::new(|_| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Exposures(step)))))
}

fn report_leak(secret_path: &'static str) -> Request {
    Box::new(move |world| {
        let environment = environment("production");
        let version = world.secret(secret_path).newest;
        ask(AreaCommand::Scan(ScanCommand::RecordLeak { environment, path: path(secret_path), version, is_current: true }))(world)
    })
}

fn report(versions: Vec<(VersionId, Access)>) -> Request {
    ask(AreaCommand::Exposures(ExposuresCommand::Report { cause: ExposureCause::Compromised(principal("ana")), versions }))
}

fn sign_off(secret_path: &str, reason: &str) -> Request {
    let environment = environment("production");
    let path = path(secret_path);
    let reason = reason.to_owned();
    ask(AreaCommand::Exposures(ExposuresCommand::SignOff { environment, path, version: None, causes: Vec::new(), reason }))
}

fn first_version(world: &World, secret_path: &str) -> VersionId {
    VersionId { secret: world.secret(secret_path).id, number: 1 }
}

/// The paths of the open exposures.
fn open_exposure_paths(world: &World) -> String {
    let all = node_domain::state::ExposureView::unrestricted(&world.state).list(|_| true);
    all.iter()
        .filter(|exposed| exposed.is_open())
        .map(|exposed| exposed.location.secret.path.as_str())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn withdrawing_the_exposure_of_a_comparison_keeps_other_versions_and_causes() {
    let world = given([added("compared", 1), added("leaked", 1), added("read", 1), done(report_leak("leaked"))]);
    let [compared, leaked, read] = ["compared", "leaked", "read"].map(|secret_path| first_version(&world, secret_path));
    let versions = [compared, leaked, read].map(|version| (version, Access::Read)).into();
    let opened = ExposuresEvent::Opened { cause: ExposureCause::Leaver(principal("ana")), versions };
    let world = world.recorded(vec![Event::Area(AreaEvent::Exposures(opened))]);
    let withdraw =
        system_command(ExposuresSystemCommand::Withdraw { leaver: principal("ana"), versions: vec![compared, leaked] });
    assert!(open_exposure_paths(&world).contains("compared"));
    let world = world.and(done(withdraw));
    let open = open_exposure_paths(&world);
    assert_eq!(["compared", "leaked", "read"].map(|at| open.contains(at)), [false, true, true]);
}

#[test]
fn a_value_that_a_leaver_knows_is_queued_for_rotation_during_a_grace_period() {
    let world = given([added("a", 1), rotation::daily("a"), done(rotation::begin("a", "new"))]);
    let record_known_version = |world: World, number| {
        let versions = vec![(VersionId { secret: world.secret("a").id, number }, Access::Read)];
        let opened = ExposuresEvent::Opened { cause: ExposureCause::Leaver(principal("ana")), versions };
        world.recorded(vec![Event::Area(AreaEvent::Exposures(opened))])
    };
    let rotate = || {
        let reason = "offboarding of ana".to_owned();
        rotation::ask(RotationCommand::Now {
            environment: environment("production"),
            paths: vec![path("a")],
            reason,
            is_emergency: false,
        })
    };
    let world = record_known_version(world, 1).when("root", rotate()).then_fails_with("grace period");
    let world = record_known_version(world, 2).when("root", rotate()).then_is_done();
    let world = world.and(done(rotation::step("a", RunStep::Ended)));
    assert!(world.state.rotation().environment(&environment("production")).queued.contains_key(&world.secret("a").id));
}

#[test]
fn an_exposure_follows_its_value() {
    let mut world = given_at(BEFORE_FINGERPRINTS, [added("a", 1), done(copy("a", "early"))]);
    let steps = [
        (report_leak("a"), "a early"),
        (put("a"), "early"),
        (rename("early", "moved"), "moved"),
        (rollback("a", 1), "a moved"),
        (delete("a"), "moved"),
        (undelete("a"), "a moved"),
        (sign_off("moved", "it is public"), "a"),
        (copy("moved", "late"), "a late"),
        (report_leak("a"), "a moved late"),
    ];
    for (request, expected) in steps {
        world = world.when("root", request).then_is_done();
        assert_eq!(open_exposure_paths(&world), expected);
    }
}

#[test]
fn a_read_of_a_version_that_is_no_longer_kept_exposes_its_copy() {
    let mut world = given_at(BEFORE_FINGERPRINTS, [added("a", 1), done(copy("a", "b"))]);
    world.establish_all((0..12).map(|_| put("a")));
    assert!(world.secret("a").version(1).is_none());
    let read = vec![(first_version(&world, "a"), Access::Read)];
    assert_eq!(open_exposure_paths(&world.when("root", report(read)).then_is_done()), "b");
}

#[test]
fn a_report_needs_update_and_a_sign_off_needs_governance_a_reason_and_another_person() {
    let mut world = given([added("a", 1), granted("ana", "governance", "*"), granted("ben", "update", "*")]);
    world.rule("auditor", None, "audit", "*", false);
    let read = vec![(first_version(&world, "a"), Access::Read)];
    let world = world.when("auditor", report(read.clone())).then_is_done();
    assert_eq!(open_exposure_paths(&world), "");
    let mut world = world.when("root", report(read)).then_is_done();
    for (who, reason, why) in [("ben", "ok", "may not"), ("ana", "ok", "another person"), ("root", " ", "needs a reason")] {
        let outcome = world.when(who, sign_off("a", reason));
        assert!(outcome.rejection().to_string().contains(why), "{}", outcome.rejection());
        world = outcome.world;
    }
    assert_eq!(open_exposure_paths(&world), "a");
}

#[test]
fn a_leaver_from_before_the_upgrade_is_found_in_the_archive_and_forgotten_when_they_return() {
    let mut world = given_at(
        BEFORE_EXPOSURES,
        [added("a", 1), done(put_policy("all", vec![rule("read", "*")])), done(create_user("ana", &["all"]))],
    );
    world = world.and(logged_in("ana")).and(by("ana", read("a"))).and(done(disable("ana"))).migrated();
    let (leaver, left) = world.state.areas().exposures.pending().map(|(name, left)| (name.clone(), left)).next().unwrap();
    let facts = vec![exposures::Fact::Known(first_version(&world, "a"), leaver.clone(), Access::Read)];
    for step in [
        ExposuresSystemCommand::Found { leaver, left, versions: Vec::new(), is_last: true },
        ExposuresSystemCommand::Advance { through: left, is_unread: true },
        ExposuresSystemCommand::Note { facts, archived: Some(Revision(1)) },
        ExposuresSystemCommand::Advance { through: left, is_unread: false },
    ] {
        assert!(world.state.exposure_gap().is_some());
        world = world.when("root", system_command(step)).then_is_done();
    }
    assert_eq!(open_exposure_paths(&world), "a");
    // The search is finished. Only the old values remain to be compared.
    assert!(world.state.exposure_gap().is_some_and(|gap| gap.contains("have not all been compared")));
    let enable = identity(IdentityCommand::EnableUser { name: IdentityName::parse("ana").unwrap() });
    assert_eq!(open_exposure_paths(&world.when("root", enable).then_is_done()), "");
}

#[test]
fn a_leaver_is_searched_again_when_the_archive_shows_a_token_with_another_name() {
    let mut world = given_at(
        BEFORE_EXPOSURES,
        [added("a", 1), done(put_policy("all", vec![rule("read", "*")])), done(create_user("ana", &["all"]))],
    );
    world = world.and(done(disable("ana"))).migrated();
    let left = world.state.areas().exposures.pending().next().unwrap().1;
    let searched = || ExposuresSystemCommand::Found { leaver: principal("ana"), left, versions: Vec::new(), is_last: true };
    let facts = vec![exposures::Fact::TokenCreated { creator: principal("ana"), name: principal("script") }];
    let noted = ExposuresSystemCommand::Note { facts, archived: Some(Revision(1)) };
    for step in [searched(), noted, ExposuresSystemCommand::Advance { through: left, is_unread: false }, searched()] {
        assert!(world.state.exposure_gap().is_some());
        world = world.when("root", system_command(step)).then_is_done();
    }
    assert_eq!(world.state.exposure_gap(), None);
}

#[test]
fn a_program_with_a_token_name_per_job_does_not_displace_the_names_of_other_creators() {
    let created = |creator, name: &str| exposures::Fact::TokenCreated { creator: principal(creator), name: principal(name) };
    let jobs = (0..=exposures::HOLDERS_MAX / 8).map(|job| created("machine/ci", &format!("job-{job}")));
    let facts: Vec<_> = jobs.chain([created("ana", "script")]).collect();
    let mut world = given([]).without_invariant_checks();
    let batches = facts.chunks(exposures::BATCH_SIZE);
    world.establish_all(
        batches.map(|batch| system_command(ExposuresSystemCommand::Note { facts: batch.to_vec(), archived: None })),
    );
    let names = &world.state.areas().exposures.token_names;
    assert_eq!(names.created_by(&principal("ana")), [principal("script")]);
    assert_eq!(["machine/ci", "ana"].map(|name| names.is_incomplete(&principal(name))), [true, false]);
}

#[test]
fn many_readers_are_collapsed_into_a_group_and_rows_are_pruned_with_their_value() {
    let world = given([added("a", 1), done(report_leak("a"))]);
    let version = first_version(&world, "a");
    let facts = (0..500).map(|job| exposures::Fact::Known(version, principal(&format!("jwt/ci/{job}")), Access::Read)).collect();
    let prune = || system_command(ExposuresSystemCommand::Prune { secrets: vec![version.secret] });
    let world = world
        .when("root", system_command(ExposuresSystemCommand::Note { facts, archived: None }))
        .when("root", prune())
        .then_is_done();
    let known = &world.state.areas().exposures;
    assert_eq!(known.value_rows(), 130);
    assert_eq!(["jwt/ci/499", "jwt/people/1", "ana"].map(|name| known.held_by(&[principal(name)].into()).len()), [1, 0, 0]);
    let world = world.when("root", destroy("a")).when("root", prune()).then_is_done();
    assert_eq!(world.state.areas().exposures.value_rows(), 0);
}

#[test]
fn a_sign_off_finishes_the_clean_up_of_a_grant() {
    let world = break_glass::expose_by_grant(given([added("a", 1)]), "a");
    assert_eq!((open_exposure_paths(&world).as_str(), break_glass::activity(&world).unresolved.len()), ("a", 1));
    let world = world.and(done(sign_off("a", "it is public"))).and(break_glass::due_steps_done());
    assert_eq!((open_exposure_paths(&world).as_str(), break_glass::activity(&world).unresolved.len()), ("", 0));
}

#[test]
fn a_rollback_after_the_clean_up_of_a_grant_is_exposed_again() {
    let world = break_glass::expose_by_grant(given([added("a", 1)]), "a").and(done(put("a"))).and(break_glass::due_steps_done());
    assert_eq!(open_exposure_paths(&world), "");
    assert_eq!(open_exposure_paths(&world.and(done(rollback("a", 1)))), "a");
}

fn all_fingerprints() -> Vec<Fingerprints> {
    let kinds = [
        (ValueKind::Credential, GeneratedFor::No),
        (ValueKind::Text, GeneratedFor::Here),
        (ValueKind::Setting, GeneratedFor::Elsewhere),
    ];
    let all = kinds.into_iter().flat_map(|(kind, generated)| {
        let origin = Origin { source: (SecretId(7), 2), created: vec![Stamp(4)], in_use_since: Stamp(5), generated };
        [None, Some(origin)].map(|origin| Fingerprints::Whole(kind, [3; 16]).with_origin(origin))
    });
    all.collect()
}

#[test]
fn versions_of_earlier_releases_keep_their_bytes() {
    for (whole, expires) in [(None, None), (Some([3; 16]), Some(Stamp(u64::MAX)))] {
        let bytes = codec::encode(Kind::Row, &(whole, expires));
        let new = (whole.map_or(Fingerprints::None, Fingerprints::Unparsed), expires.into());
        assert_eq!(codec::decode::<(Fingerprints, OptionalStamp)>(Kind::Row, &bytes).unwrap(), new);
        assert_eq!(codec::encode(Kind::Row, &new), bytes);
    }
}

#[test]
fn events_and_rows_keep_their_bytes() {
    use exposures::{Departure, Exposure, ExposuresRow as R, Fact as F, Holder, Lineage, Progress, SignOff, ValueId};
    use {ExposureCause as C, ExposuresEvent as E};
    let ana = || principal("ana");
    let secret = SecretId(7);
    let record = Revision(9);
    let stamp = Stamp(5);
    let version = VersionId { secret, number: 2 };
    let value = ValueId { secret, fingerprint: [3; 16] };
    let causes = vec![C::Leak, C::BreakGlass(4), C::Compromised(ana()), C::Leaver(ana())];
    let facts = vec![F::Copied { from: version, to: version }, F::Leaked(version), F::Known(version, ana(), Access::Entered)];
    let events = [
        E::Opened { cause: C::Leak, versions: vec![(version, Access::Read)] },
        E::SignedOff { environment: environment("production"), path: path("a"), version, causes, reason: "r".into() },
        E::AccountSignedOff { account: principal("ben"), leavers: vec![ana()], reason: "r".into() },
        E::Searched { leaver: ana() },
        E::Noted { facts, archived: Some(record) },
        E::Advanced { through: record, is_unread: true },
        E::Pruned { secrets: vec![secret] },
        E::Noted { facts: vec![F::TokenCreated { creator: ana(), name: principal("ben") }], archived: None },
        E::Opened { cause: C::Emergency, versions: Vec::new() },
        E::Parsed { secrets: vec![(secret, (1..).zip(all_fingerprints()).collect())] },
        E::Withdrawn { leaver: ana(), versions: vec![VersionId { secret, number: 2 }] },
    ];
    let rows = [
        R::Exposed((value, C::Leak), Exposure { access: Access::Read, since: stamp, record }),
        R::SignedOff((value, C::Leak), SignOff { by: ana(), reason: "r".into(), at: stamp, record }),
        R::Holder((value, Holder::Group("/".into())), Access::Read),
        R::Holder((value, Holder::Named(ana())), Access::Read),
        R::Lineage(value, Lineage { origin: secret, first: 1, last: 2 }),
        R::Departure(ana(), Departure { record, is_searched: true }),
        R::Account((principal("ben"), ana())),
        R::Unread(record),
        R::Progress(Progress { through: record, upgraded: Revision(8), since: stamp }),
        R::TokenName(exposures::TokenName { creator: Holder::Named(ana()), name: Some(principal("ben")) }),
        R::Revocation(ValueId::forgotten(SecretId(1)), exposures::Revocation::Confirmed),
        R::Revocation(ValueId::forgotten(SecretId(2)), exposures::Revocation::Key("k".into())),
        R::Revocation(ValueId::forgotten(SecretId(3)), exposures::Revocation::Password(ConnectionName::parse("db").unwrap(), 6)),
        R::Revocation(value, exposures::Revocation::Unidentified),
    ];
    let mut loaded = exposures::Exposures::default();
    rows.iter().for_each(|row| loaded.load_row(row.clone()));
    assert_eq!(loaded.rows().collect::<Vec<_>>(), rows);
    let events = events.map(|event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Exposures(event))));
    let mut lines: Vec<_> = events.iter().enumerate().map(|(index, bytes)| (format!("Event/{index}"), hex(bytes))).collect();
    lines.extend(rows.iter().enumerate().map(|(index, row)| (format!("Row/{index}"), hex(&codec::encode(Kind::Row, row)))));
    assert_golden("exposures", &lines);
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["exposures"],
    prepare: |_| {},
    create: |world, number| {
        world.establish_all([put("a")]);
        let version = VersionId { number: number.into(), ..first_version(world, "a") };
        world.establish_all([report(vec![(version, Access::Read)])]);
    },
    delete: |world, _| {
        let secrets = vec![world.secret("a").id];
        world.establish_all([destroy("a"), system_command(ExposuresSystemCommand::Prune { secrets })]);
    },
}];
