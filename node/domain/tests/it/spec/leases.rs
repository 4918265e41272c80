//! Dynamic credentials: who gets them, and how their leases expire or are revoked.
//!
//! A *lease* tracks a database user that is created for one caller and removed when it expires.

mod walk;

use super::*;
use crate::golden::assert_golden;
use node_domain::areas::leases::{
    CredsRole, Lease, LeaseRow, LeaseSelector, LeaseSpec, LeasesCommand, LeasesEvent, LeasesSystemCommand, Phase,
};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::{SystemCommand, TokenSpec};
use node_domain::guard::AlertKind;
use node_domain::ids::{Accessor, ConnectionName, CredsRoleName, LeaseName, Stamp};
use node_domain::state::StateRow;
use node_domain::{Command, Event, limits};
use proto_record::codec::{self, Kind};
use std::sync::Arc;
use words::{Fact, Request};
use world::HOME;

const MINUTE_MS: u64 = 60_000;

pub(crate) fn ask(inner_command: LeasesCommand) -> Request {
    Box::new(move |_| Command::Area(Box::new(AreaCommand::Leases(inner_command))))
}

pub(crate) fn role_name() -> CredsRoleName {
    CredsRoleName::parse("orders").unwrap()
}

fn role(ttl_ms: u64, ttl_ms_max: u64) -> CredsRole {
    CredsRole {
        name: role_name(),
        connection: ConnectionName::parse("orders-db").unwrap(),
        rights_of: "reader".into(),
        ttl_ms,
        ttl_ms_max,
        version: 0,
        updated: Stamp(0),
        updated_by: principal("x"),
    }
}

pub(crate) fn put_role() -> LeasesCommand {
    LeasesCommand::PutRole { environment: environment(HOME), role: Box::new(role(MINUTE_MS, 3 * MINUTE_MS)) }
}

pub(crate) fn create() -> LeasesCommand {
    create_for_ms(0)
}

fn create_for_ms(ttl_ms: u64) -> LeasesCommand {
    LeasesCommand::Create { environment: environment(HOME), role: role_name(), user: "hf_orders_x".into(), ttl_ms }
}

/// Creates a role for dynamic credentials. If `admin` names a secret, the creator must be allowed to read it.
pub(crate) fn with_role(admin: Option<&'static str>) -> Fact {
    Box::new(move |world| {
        world.establish_all([rotation::ask(rotation::put_connection(admin)), ask(put_role())]);
    })
}

/// Sends `request` for a new lease of `root`. Its database user has been created if `is_made` is true.
pub(crate) fn leased(is_created: bool, request: impl FnOnce(LeaseName) -> Command + 'static) -> Request {
    Box::new(move |world| {
        if world.state.areas().leases.role(&environment(HOME), &role_name()).is_none() {
            with_role(None)(world);
        }
        let create_lease = ask(create())(world);
        world.establish(create_lease);
        let lease = newest(world).name;
        if is_created {
            world.establish(system_command(LeasesSystemCommand::Made { environment: environment(HOME), lease: lease.clone() }));
        }
        request(lease)
    })
}

/// Like `leased`, but the lease has been revoked.
pub(crate) fn revoked(request: impl FnOnce(LeaseName) -> Command + 'static) -> Request {
    Box::new(move |world| {
        let revoke = leased(true, |lease| {
            command(LeasesCommand::Revoke { environment: environment(HOME), which: LeaseSelector::One(lease) })
        });
        let revoke = revoke(world);
        world.establish(revoke);
        request(newest(world).name)
    })
}

pub(crate) fn command(inner_command: LeasesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Leases(inner_command)))
}

pub(crate) fn system_command(inner_command: LeasesSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Leases(inner_command))))
}

/// A system command of the leader about the newest lease.
fn for_newest_lease(inner_command: impl FnOnce(LeaseName) -> LeasesSystemCommand + 'static) -> Request {
    Box::new(|world| system_command(inner_command(newest(world).name)))
}

pub(super) fn confirm_created() -> Request {
    for_newest_lease(|lease| LeasesSystemCommand::Made { environment: environment(HOME), lease })
}

pub(super) fn expire() -> Request {
    for_newest_lease(|lease| LeasesSystemCommand::Expire { environment: environment(HOME), lease })
}

pub(super) fn end() -> Request {
    for_newest_lease(|lease| LeasesSystemCommand::End { environment: environment(HOME), lease })
}

pub(super) fn fail(failures: u32) -> Request {
    for_newest_lease(move |lease| LeasesSystemCommand::Fail {
        environment: environment(HOME),
        lease,
        failures,
        why: "the database is away".into(),
    })
}

fn renew(increment_ms: u64) -> Request {
    Box::new(move |world| {
        command(LeasesCommand::Renew { environment: environment(HOME), lease: newest(world).name, increment_ms })
    })
}

pub(crate) fn revoke_those(which: LeaseSelector) -> Request {
    Box::new(|_| command(LeasesCommand::Revoke { environment: environment(HOME), which }))
}

fn forget_leases(which: LeaseSelector) -> Request {
    Box::new(|_| command(LeasesCommand::Forget { environment: environment(HOME), which }))
}

/// How many users can be removed now.
fn removable_count(world: &World) -> usize {
    let leases = &world.state.areas().leases;
    leases.systems_with_removals().map(|system| leases.due_removals(system, world.now).count()).sum()
}

pub(super) fn newest(world: &World) -> Lease {
    let leases = &world.state.areas().leases;
    Lease::clone(leases.all().max_by_key(|lease| lease.begun).expect("there is a lease"))
}

fn lease_count(world: &World) -> usize {
    let leases = &world.state.areas().leases;
    assert_eq!(leases.count(), leases.all().count(), "every lease has a due time");
    leases.count()
}

#[test]
fn reading_the_role_path_issues_credentials_that_are_journaled_before_the_user_is_created() {
    let world = given([with_role(None), granted("ana", "read", "creds/orders"), granted("bob", "read", "db/*")]);
    let outcome = world.when("bob", ask(create()));
    let outcome = outcome.then_denies("bob may not read creds/orders in production: no rule allows it");
    let outcome = outcome.when("ana", ask(create()));
    let name = newest(&outcome.world).name;
    let world = outcome.then_records([&format!("creds.create production {name} done")]).then_is_done();
    assert_eq!(newest(&world).phase, Phase::Making);
    let outcome = world.when("nobody", confirm_created());
    let world = outcome.then_records([&format!("creds.made production {name} done")]).by("holdfast").then_is_done();
    let lease = newest(&world);
    assert_eq!((lease.phase, lease.principal, lease.beginning.token), (Phase::Active, principal("ana"), world.accessor("ana")));
    assert_eq!(lease.beginning.expires, lease.begun.plus_ms(MINUTE_MS));
}

#[test]
fn a_role_may_have_a_long_name_and_set_a_default_but_not_rename_its_user() {
    let put = |name: &str, rights_of: &str| {
        let role =
            CredsRole { name: CredsRoleName::parse(name).unwrap(), rights_of: rights_of.into(), ..role(MINUTE_MS, MINUTE_MS) };
        ask(LeasesCommand::PutRole { environment: environment(HOME), role: Box::new(role) })
    };
    let alter_role_statement = |how: &str| format!("GRANT a TO \"{{{{name}}}}\"; ALTER ROLE \"{{{{name}}}}\" {how}");
    let world = given([]);
    for (name, rights_of) in [("x".repeat(41), "reader".to_owned()), ("x".to_owned(), alter_role_statement("SET role = a"))] {
        world.clone().when("root", put(&name, &rights_of)).then_is_done();
    }
    let refused = world.when("root", put("x", &alter_role_statement("RENAME TO kept"))).rejection().to_string();
    assert!(refused.contains("each statement must begin with GRANT"), "{refused}");
}

#[test]
fn creating_a_role_requires_governance_and_read_access_to_the_admin_secret() {
    let world = given([added("db/admin", 1), granted("gus", "governance", "*")]);
    let world = world.when("root", rotation::ask(rotation::put_connection(Some("db/admin")))).then_is_done();
    let outcome = world.when("gus", ask(put_role()));
    let outcome = outcome.then_denies("gus may not read db/admin in production: no rule allows it");
    let world = outcome.world.and(granted("gus", "read", "db/admin")).when("gus", ask(put_role())).then_is_done();
    let gone = node_domain::rotation::RotationCommand::DeleteConnection {
        environment: environment(HOME),
        name: ConnectionName::parse("orders-db").unwrap(),
    };
    let outcome = world.when("root", rotation::ask(gone));
    outcome.then_refuses("connection orders-db is in use by the role orders for credentials, but must be unused");
}

#[test]
fn creating_the_connection_of_a_pending_role_requires_permission_for_that_role() {
    let connection = || rotation::ask(rotation::put_connection(None));
    let world = given([granted("ana", "governance", "creds/*"), granted("gus", "governance", "~databases/config/*")]);
    let outcome = world.when("ana", ask(put_role()));
    let outcome = outcome
        .then_denies("ana may not see or change rules for values and settings of environments (orders-db): no rule allows it");
    let world = outcome.and(granted("ana", "governance", "~databases/config/orders-db"));
    let outcome = world.when("ana", ask(put_role())).then_is_done().when("gus", connection());
    let outcome = outcome
        .then_denies("gus may not see or change rules for values and settings of environments (creds/orders): no rule allows it");
    outcome.when("ana", connection()).then_is_done();
}

#[test]
fn using_a_webhook_without_an_admin_secret_requires_governance_of_the_connection() {
    let world = given([added("eve/x", 1), done(rotation::ask(rotation::put_connection(None)))]);
    let world =
        world.and(granted("eve", "governance read update", "creds/*")).and(granted("eve", "governance read update", "eve/*"));
    let denied = "eve may not see or change rules for values and settings of environments (orders-db): no rule allows it";
    let outcome = world.when("eve", ask(put_role())).then_denies(denied);
    let outcome = outcome.when("eve", rotation::ask(rotation::entry::of_user("eve/x", "admin"))).then_denies(denied);
    let world = outcome.and(granted("eve", "governance", "orders-db"));
    world.when("eve", ask(put_role())).then_is_done();
}

#[test]
fn redirecting_a_connection_with_leases_requires_read_access_to_its_admin_secret() {
    let redirect = || rotation::ask(rotation::put_connection(None));
    let world = given([added("db/admin", 1), done(rotation::ask(rotation::put_connection(Some("db/admin"))))]);
    let world = world.and(granted("gus", "governance", "*"));
    world.clone().when("gus", redirect()).then_is_done();
    let outcome = world.and(done(ask(put_role()))).when("gus", redirect());
    let outcome = outcome.then_denies("gus may not read db/admin in production: no rule allows it");
    outcome.and(granted("gus", "read", "db/admin")).when("gus", redirect()).then_is_done();
}

#[test]
fn credentials_last_as_long_as_their_role_allows_and_renewals_do_not_go_beyond_that() {
    let outcome = given([with_role(None)]).when("root", ask(create_for_ms(4 * MINUTE_MS)));
    let outcome = outcome.then_refuses("the TTL for credentials of orders must be 1 to 180 seconds, not 240");
    let world = outcome.when("root", ask(create())).when("nobody", confirm_created()).then_is_done();
    let begun = newest(&world).begun;
    let world = world.and(later_ms(MINUTE_MS / 2)).when("root", renew(0)).then_is_done();
    assert!(newest(&world).beginning.expires > begun.plus_ms(MINUTE_MS));
    let world = world.when("root", renew(DAY_MS)).then_is_done();
    assert_eq!(newest(&world).beginning.expires, begun.plus_ms(3 * MINUTE_MS));
    let name = newest(&world).name;
    let outcome = world.and(later_ms(3 * MINUTE_MS)).when("root", renew(0));
    outcome.then_refuses(&format!("lease {name} is being revoked, but must be active"));
}

#[test]
fn a_lease_expires_only_with_its_ttl_or_its_token() {
    let world = given([with_role(None), granted("ana", "read", "creds/*")]);
    let world = world.when("ana", ask(create())).when("nobody", confirm_created()).then_is_done();
    let name = newest(&world).name;
    let outcome = world.when("nobody", expire()).then_refuses(&format!("lease {name} is active, but must be over"));
    let late = outcome.world.clone().and(later_ms(MINUTE_MS)).when("nobody", expire()).then_is_done();
    assert_eq!(newest(&late).phase, Phase::Ending);
    let world = outcome.when("root", revoke("ana")).when("nobody", expire()).then_is_done();
    let outcome = world.when("nobody", end()).then_records([&format!("lease.ended production {name} done")]);
    assert_eq!(lease_count(&outcome.world), 0);
}

#[test]
fn the_last_use_of_a_token_gives_no_credentials() {
    let mut world = given([with_role(None)]);
    let spec = TokenSpec::plain(world.next_token_hash(), principal("ana"), vec![policy("root")], 0);
    let hash = spec.hash;
    world.establish(Command::CreateToken(Box::new(TokenSpec { uses_max: 1, ..spec })));
    world.use_token("ana", hash);
    let outcome = world.when("ana", ask(create()));
    outcome.then_refuses(
        "this was the last use of the token, so the credentials would be revoked with it at once: use a token with more uses",
    );
}

/// The statement that creates the user may still reach the database until the deadline.
#[test]
fn an_unconfirmed_user_is_removed_only_after_the_creation_deadline() {
    let world = given([with_role(None)]).when("root", ask(create())).then_is_done();
    let deadline = newest(&world).creation_deadline();
    let revoked = world.clone().when("root", revoke_those(LeaseSelector::Under("orders/".into()))).then_is_done();
    assert_eq!(newest(&revoked).next_try, deadline);
    let again = revoked.when("root", revoke_those(LeaseSelector::One(newest(&world).name))).then_is_done();
    assert_eq!(newest(&again).next_try, deadline, "a second revocation does not move the deadline");
    let name = newest(&world).name;
    let outcome = world.and(later_ms(limits::LEASE_CREATION_MS)).when("nobody", confirm_created());
    let world = outcome.then_refuses(&format!("lease {name} is being revoked, but must be still being created"));
    let world = world.when("nobody", expire()).then_is_done();
    assert_eq!(removable_count(&world), 1);
}

#[test]
fn the_database_user_of_a_revoked_lease_is_removed_when_due() {
    let world = given([with_role(None)]).when("root", ask(create())).when("nobody", confirm_created()).then_is_done();
    assert_eq!(removable_count(&world), 0, "the lease is active");
    let world = world.when("root", revoke_those(LeaseSelector::Under(String::new()))).then_is_done();
    assert_eq!(removable_count(&world), 1);
    let world = world.when("nobody", fail(0)).then_is_done();
    assert_eq!(removable_count(&world), 0, "it has just been tried");
    let world = world.and(later_ms(limits::LEASE_WAIT_MS_MIN));
    assert_eq!(removable_count(&world), 1);
    let world = world.when("nobody", end()).then_is_done();
    assert_eq!(world.state.areas().leases.systems_with_removals().count(), 0);
}

#[test]
fn leases_are_revoked_one_by_one_by_prefix_and_by_principal() {
    let world = given([with_role(None), granted("ana", "read", "creds/*"), granted("bob", "read", "creds/*")]);
    let ana = || LeaseSelector::Of(principal("ana"));
    let world = ["ana", "ana", "bob"]
        .into_iter()
        .fold(world, |world, who| world.when(who, ask(create())).when("nobody", confirm_created()).then_is_done());
    let others = newest(&world).name;
    let outcome = world.when("ana", revoke_those(LeaseSelector::One(others)));
    let outcome = outcome.then_denies("ana may not delete creds/orders in production: no rule allows it");
    let outcome = outcome.when("bob", revoke_those(ana()));
    let outcome = outcome.then_denies("bob may not delete creds/ in production: no rule allows it");
    let outcome = outcome.when("ana", revoke_those(ana())).then_versions([2]);
    let outcome =
        outcome.then_records(["lease.revoke production leases of ana done"]).when("ana", revoke_those(ana())).then_versions([0]);
    let outcome = outcome
        .world
        .and(granted("gil", "delete", "creds/orders"))
        .when("gil", revoke_those(LeaseSelector::Under("orders/".into())));
    let outcome = outcome.then_versions([1]);
    let outcome = outcome.when("gil", forget_leases(LeaseSelector::Under("orders/".into())));
    assert!(outcome.rejection().is_denial(), "{}", outcome.rejection());
    let outcome = outcome.when("root", forget_leases(LeaseSelector::Under("orders/".into()))).then_versions([3]);
    assert_eq!(lease_count(&outcome.world), 0);
}

#[test]
fn a_failed_user_removal_is_retried_and_then_needs_an_operator() {
    let world = given([with_role(None)]).when("root", ask(create())).when("nobody", confirm_created()).then_is_done();
    let mut world = world.when("root", revoke_those(LeaseSelector::Under(String::new()))).then_is_done();
    let alerts = |world: &World| world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::Lease).count();
    let mut waits = Vec::new();
    for failures in 0..limits::LEASE_TRIES_MAX {
        assert!(!newest(&world).is_irrevocable() && alerts(&world) == 0);
        world = world.when("nobody", fail(failures)).then_is_done();
        waits.push((newest(&world).next_try.0 - world.state.stamp().0) / 1_000_000);
    }
    assert_eq!(waits[..4], [5, 10, 20, 40]);
    assert!(newest(&world).is_irrevocable() && alerts(&world) == 1);
    let name = newest(&world).name;
    let outcome = world
        .when("nobody", fail(0))
        .then_refuses(&format!("lease {name} is in another removal attempt, but must be in the one that failed"));
    let world = outcome.when("root", revoke_those(LeaseSelector::One(name))).then_is_done();
    assert!(!newest(&world).is_irrevocable() && newest(&world).next_try <= world.state.stamp(), "it is tried again now");
}

#[test]
fn a_retried_request_finds_its_lease() {
    let world = given([with_role(None)]).when_with_id(9, 7, "root", ask(create())).then_is_done();
    let world = world.when_with_id(9, 7, "root", ask(create())).then_is_done();
    let found = world.state.areas().leases.find_by_request(&principal("root"), &[9; 16]).map(|lease| lease.name.clone());
    assert_eq!((lease_count(&world), found), (1, Some(newest(&world).name)));
}

fn lease_spec() -> LeaseSpec {
    LeaseSpec {
        connection: ConnectionName::parse("orders-db").unwrap(),
        user: "hf_orders_x".into(),
        rights_of: "reader".into(),
        token: Accessor([7; 12]),
        request: [9; 16],
        ttl_ms: MINUTE_MS,
        expires: Stamp(5),
        latest: Stamp(6),
    }
}

fn name_of(event: &LeasesEvent) -> &'static str {
    match event {
        LeasesEvent::RolePut { .. } => "RolePut",
        LeasesEvent::RoleDeleted { .. } => "RoleDeleted",
        LeasesEvent::Begun { .. } => "Begun",
        LeasesEvent::Made { .. } => "Made",
        LeasesEvent::Renewed { .. } => "Renewed",
        LeasesEvent::Revoked { .. } => "Revoked",
        LeasesEvent::Expired { .. } => "Expired",
        LeasesEvent::Failed { .. } => "Failed",
        LeasesEvent::Ended { .. } => "Ended",
        LeasesEvent::Forgotten { .. } => "Forgotten",
    }
}

#[test]
fn the_bytes_of_every_event_and_row_of_leases_never_drift() {
    let production = || environment(HOME);
    let lease = || LeaseName::parse("orders/1842").unwrap();
    let about = "orders/*".to_owned();
    let leases = vec![lease()];
    let why = "away".to_owned();
    let events = [
        LeasesEvent::RolePut { environment: production(), role: Box::new(role(1000, 2000)) },
        LeasesEvent::RoleDeleted { environment: production(), name: role_name() },
        LeasesEvent::Begun { environment: production(), lease: lease(), beginning: Box::new(lease_spec()) },
        LeasesEvent::Made { environment: production(), lease: lease() },
        LeasesEvent::Renewed { environment: production(), lease: lease(), expires: Stamp(5) },
        LeasesEvent::Revoked { environment: production(), about: about.clone(), leases: leases.clone() },
        LeasesEvent::Expired { environment: production(), lease: lease(), why: why.clone() },
        LeasesEvent::Failed { environment: production(), lease: lease(), why: why.clone() },
        LeasesEvent::Ended { environment: production(), lease: lease() },
        LeasesEvent::Forgotten { environment: production(), about, leases },
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let mut lines: Vec<_> = events
        .into_iter()
        .map(|event| {
            let name = name_of(&event).to_owned();
            let event = Event::Area(AreaEvent::Leases(event));
            let bytes = codec::encode(Kind::Event, &event);
            assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event, "{name} reads back");
            assert!(bytes.len() <= event.size_hint(), "{name}");
            (name, hex(bytes))
        })
        .collect();
    let row = Lease {
        environment: production(),
        name: lease(),
        beginning: lease_spec(),
        principal: principal("ana"),
        begun: Stamp(4),
        phase: Phase::Ending,
        failures: 2,
        last_failure: why,
        next_try: Stamp(8),
    };
    let rows = [("role", LeaseRow::Role(production(), Arc::new(role(1000, 2000)))), ("lease", LeaseRow::Lease(Arc::new(row)))];
    lines.extend(rows.map(|(name, row)| {
        let piece = StateRow::Area(Box::new(AreaRow::Leases(row)));
        (format!("row {name}"), hex(codec::encode(Kind::StateRow, &piece)))
    }));
    assert_golden("leases", &lines);
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["leases", "all-leases"],
        prepare: |world| with_role(None)(world),
        create: |world, _| world.establish_all([ask(create()), confirm_created()]),
        delete: |world, _| world.establish_all([revoke_those(LeaseSelector::One(newest(world).name)), end()]),
    },
    CapacityFixture {
        caps: &["credentials-roles"],
        prepare: |world| with_role(None)(world),
        create: |world, number| {
            let role = Box::new(CredsRole { name: CredsRoleName::parse(item(number)).unwrap(), ..role(MINUTE_MS, MINUTE_MS) });
            world.establish(command(LeasesCommand::PutRole { environment: environment(HOME), role }));
        },
        delete: |world, number| {
            let name = CredsRoleName::parse(item(number)).unwrap();
            world.establish(command(LeasesCommand::DeleteRole { environment: environment(HOME), name }));
        },
    },
];
