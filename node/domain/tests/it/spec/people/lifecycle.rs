//! End dates, signing out, the last activity, and the list of people.

use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::areas::administration::{AdministrationCommand, Grantee, PolicyGrant};
use node_domain::areas::lifecycle::{LifecycleCommand, LifecycleEvent, LifecycleRow, LifecycleSystemCommand, PersonKey};
use node_domain::areas::{AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::decide::after_restore::{AfterRestore, Restore};
use node_domain::identity::{INVITATION_SALT, Invite, Invitee, PasswordHash};
use node_domain::state::{ActivityRow, PersonStatus, StateRow};
use node_domain::{Event, State};
use proto_record::codec::{self, Kind};

const MINUTE_MS: u64 = 60_000;

pub(in crate::spec) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let with_guest = |request: Request| -> Request {
        Box::new(move |world| {
            world.establish_all([put_policy("basic", vec![]), create_user("guest", &["basic"])]);
            request(world)
        })
    };
    let sample = match operation {
        Operation::PersonList => Sample::Asked(with_guest(ask(LifecycleCommand::List))),
        Operation::PersonEndDate => Sample::Asked(with_guest(end_in("guest", Some(MINUTE_MS)))),
        Operation::PersonSignOut => Sample::Asked(with_guest(sign_out("guest"))),
        Operation::PersonEnd => Sample::Itself(with_guest(Box::new(|world| {
            world.establish_all([end_in("guest", Some(MINUTE_MS))]);
            later_ms(MINUTE_MS)(world);
            act_on_due_date()(world)
        }))),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

/// ana logs in with single sign-on, lea with LDAP and uma with a password. Each has a child token, which is held by "child of …".
fn staff() -> World {
    let mut world = company();
    world.establish_all([put_policy("basic", vec![rule("tokens", "*")]), create_user("uma", &["basic"])]);
    world.establish_all([sso("ana"), ldap("lea", &[], "lea@example.org")]);
    let mut world = world.and(logged_in("uma"));
    for (who, _) in STAFF {
        world.token_for(who, &format!("child-of-{who}"), vec![policy("basic")], 30 * MINUTE_MS);
    }
    world
}

const STAFF: [(&str, &str); 3] = [("ana", ANA), ("lea", LEA), ("uma", "uma")];

fn ask(command: LifecycleCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Lifecycle(command))))
}

pub(super) fn end_in(name: &'static str, ms: Option<u64>) -> Request {
    Box::new(move |world| {
        ask(LifecycleCommand::SetEndDate { name: principal(name), ends: ms.map(|ms| world.now.plus_ms(ms)) })(world)
    })
}

fn sign_out(name: &str) -> Request {
    ask(LifecycleCommand::SignOut { name: principal(name) })
}

/// What the leader's task submits.
pub(super) fn act_on_due_date() -> Request {
    Box::new(|world| {
        let key = world.state.due_departures(world.now).next().expect("an end date has passed").clone();
        Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Lifecycle(LifecycleSystemCommand::End(key)))))
    })
}

fn invite(name: &'static str, ends_in_ms: Option<u64>, policies: &[&str]) -> Request {
    let grants = Grants { policies: policies.iter().map(|name| policy(name)).collect(), ttl_ms: MINUTE_MS, ..Grants::default() };
    Box::new(move |world| {
        let placeholder =
            PasswordHash { salt: INVITATION_SALT, hash: world.next_token_hash(), memory_kib: 64, passes: 1, lanes: 1 };
        let is_without_policy = grants.policies.is_empty();
        let invitee = Invitee::New { grants, requires_totp: false };
        let invite = Box::new(Invite { name: called(name), placeholder, ttl_ms: 60 * MINUTE_MS, invitee });
        ask(LifecycleCommand::Invite { invite, ends: ends_in_ms.map(|ms| world.now.plus_ms(ms)), is_without_policy })(world)
    })
}

fn has_access(world: &World, who: &str) -> bool {
    world.clone().when(who, lookup_self()).answer.is_ok()
}

fn has_left(world: &World, login: &str) -> bool {
    world.state.areas().exposures.pending().any(|(leaver, _)| leaver.as_str() == login)
}

fn status(world: &World, login: &str) -> PersonStatus {
    world.state.listed_person(&principal(login), world.now).unwrap().status
}

fn log_in_again(who: &'static str) -> Fact {
    match who {
        "ana" => done(sso("ana")),
        "lea" => done(ldap("lea", &[], "lea@example.org")),
        _ => logged_in(who),
    }
}

#[test]
fn access_ends_at_the_end_date_before_the_leader_acts_and_the_offboarding_then_opens() {
    for (who, login) in STAFF {
        let child = format!("child-of-{who}");
        let world = staff().and(done(end_in(login, Some(2 * MINUTE_MS)))).and(later_ms(MINUTE_MS));
        assert!(has_access(&world, who) && has_access(&world, &child), "{who}");
        assert_eq!(world.state.due_departures(world.now).count(), 0);

        let world = world.and(later_ms(MINUTE_MS));
        assert!(!has_access(&world, who) && !has_access(&world, &child), "{who}");
        assert!(STAFF.iter().all(|(other, _)| *other == who || has_access(&world, other)));
        assert_eq!((status(&world, login), has_left(&world, login)), (PersonStatus::Disabled, false));
        assert_eq!(world.state.due_departures(world.now).count(), 1);

        let asked = world.when("nobody", act_on_due_date());
        assert!(asked.lines().iter().any(|line| line.starts_with("alert.raise")), "{:?}", asked.lines());
        let world = asked.then_is_done();
        assert!(world.state.is_principal_disabled(&principal(login)) && has_left(&world, login), "{who}");
        assert!([who, &child].iter().all(|holder| world.state.token(&world.credential(holder)).is_none()));
        assert!(world.state.end_date(&PersonKey::Login(principal(login))).is_some());
        assert_eq!(world.state.due_departures(world.now).count(), 0);
    }
}

#[test]
fn nobody_logs_in_after_their_end_date() {
    let world = staff().and(done(end_in(ANA, Some(MINUTE_MS)))).and(later_ms(MINUTE_MS));
    world.when("nobody", sso("ana")).then_fails_with("was not accepted");
}

#[test]
fn a_person_who_is_enabled_again_has_no_end_date() {
    let world = staff().and(done(end_in("uma", Some(MINUTE_MS)))).and(later_ms(MINUTE_MS)).and(done(act_on_due_date()));
    let world = world.and(done(identity(IdentityCommand::EnableUser { name: called("uma") }))).and(logged_in("uma"));
    assert!(has_access(&world, "uma"));
    assert_eq!(world.state.end_date(&PersonKey::Login(principal("uma"))), None);
}

#[test]
fn an_end_date_outlasts_the_entity_but_not_the_user() {
    let world = staff().and(done(end_in(ANA, Some(MINUTE_MS)))).and(done(end_in("uma", Some(MINUTE_MS))));
    let world = world.and(done(on_entity(ANA, Action::DeleteEntity)));
    let world =
        world.and(done(identity(IdentityCommand::DeleteUser { name: called("uma") }))).and(done(create_user("uma", &["basic"])));
    let world = world.and(later_ms(MINUTE_MS)).and(done(act_on_due_date())).and(logged_in("uma"));
    assert!(has_access(&world, "uma") && has_left(&world, ANA));
    world.when("nobody", sso("ana")).then_fails_with("was not accepted");
}

#[test]
fn people_can_bring_their_own_end_date_forward_but_not_postpone_it() {
    let world =
        staff().and(done(put_policy("basic", vec![rule("identities", "*")]))).and(done(end_in("uma", Some(9 * MINUTE_MS))));
    let world = world.when("uma", end_in("uma", Some(5 * MINUTE_MS))).then_is_done();
    let world = world.when("uma", end_in("uma", Some(6 * MINUTE_MS))).then_fails_with("another administrator");
    let world = world.when("child-of-uma", end_in("uma", None)).then_fails_with("another administrator");
    let world = world.when("ana", end_in("uma", None)).then_is_done().and(later_ms(10 * MINUTE_MS));
    assert!(has_access(&world, "uma"));
}

#[test]
fn an_end_date_needs_a_person_and_a_future_time() {
    let world = staff().when("root", end_in("nobody-at-all", Some(MINUTE_MS))).then_fails_with("nobody-at-all");
    let world = world.when("root", end_in("uma", Some(0))).then_fails_with("has passed");
    world.when("root", end_in("uma", Some(u64::MAX))).then_fails_with("ten years");
}

#[test]
fn an_invitation_carries_an_end_date() {
    let world = staff().and(done(invite("carl", Some(MINUTE_MS), &["basic"])));
    assert_eq!(status(&world, "carl"), PersonStatus::Invited);
    let world = world.and(later_ms(MINUTE_MS)).and(done(act_on_due_date()));
    assert!(world.state.identity().user(&called("carl")).unwrap().disabled);
}

#[test]
fn a_user_who_was_invited_without_a_policy_gets_a_temporary_one() {
    let grant = PolicyGrant { to: Grantee::User(called("carl")), policies: vec![policy("db")], ttl_ms: MINUTE_MS };
    let mut world = staff().and(done(invite("carl", None, &[])));
    world.establish(Command::Area(Box::new(AreaCommand::Administration(AdministrationCommand::Grant(grant)))));
    let world = world.and(logged_in("carl")).when("carl", read("db/password")).then_is_done();
    world.when("root", create_user("dora", &[])).then_fails_with("at least one policy");
}

#[test]
fn signing_out_revokes_logins_and_child_tokens_but_makes_nobody_a_leaver() {
    for (who, login) in STAFF {
        for caller in ["root", who] {
            let world = staff().when(caller, sign_out(login)).then_is_done();
            assert!(!has_access(&world, who) && !has_access(&world, &format!("child-of-{who}")), "{who}");
            assert!(STAFF.iter().all(|(other, _)| *other == who || has_access(&world, other)));
            assert_eq!((status(&world, login), has_left(&world, login)), (PersonStatus::Active, false));
            assert!(has_access(&world.and(log_in_again(who)), who));
        }
    }
}

#[test]
fn neither_a_colleague_nor_a_child_token_can_sign_a_person_out() {
    for caller in ["ana", "child-of-uma"] {
        assert!(staff().when(caller, sign_out("uma")).rejection().is_denial(), "{caller}");
    }
}

#[test]
fn the_leases_of_a_person_who_is_signed_out_or_past_their_end_date_are_due_for_revocation() {
    let with_lease = staff().and(leases::with_role(None)).and(done(put_policy("basic", vec![rule("read", "creds/*")])));
    let with_lease = with_lease.when("child-of-uma", leases::ask(leases::create())).then_is_done();
    let is_due = |world: World| {
        let world = world.and(later_ms(1_000)).and(done(lookup_self()));
        let lease = world.state.areas().leases.all().next().unwrap();
        world.state.revocation_reason(lease, world.now).is_some()
    };
    assert!(!is_due(with_lease.clone()));
    assert!(is_due(with_lease.clone().and(done(sign_out("uma")))));
    assert!(is_due(with_lease.and(done(end_in("uma", Some(500))))));
}

#[test]
fn a_request_updates_the_last_activity_without_a_record_or_a_change_of_the_digest() {
    for (who, login) in STAFF {
        let world = staff().and(later_ms(MINUTE_MS));
        let digest = world.state.digest();
        let asked = world.when(who, lookup_self());
        assert_eq!((asked.decision.events.len(), asked.world.state.digest()), (1, digest));
        assert_eq!(asked.world.state.last_activity(&principal(login)), Some(asked.decision.stamp));

        let mut rows = asked.world.state.rows();
        let mut loaded = State::from_header(rows.next().unwrap()).unwrap();
        rows.for_each(|row| loaded.load_row(row).unwrap());
        assert_eq!(loaded.last_activity(&principal(login)), Some(asked.decision.stamp));
    }
}

#[test]
fn activity_is_kept_only_for_logins_that_exist_and_not_from_old_logs() {
    let rows = |world: &World| world.state.rows().filter(|row| matches!(row, StateRow::Activity(_))).count();
    assert_eq!(rows(&company_at(18).and(done(sso("ana")))), 0);
    let world = staff().when("child-of-uma", lookup_self()).then_is_done();
    assert_eq!(rows(&world), 1 + STAFF.len());
    assert_eq!(rows(&world.and(done(identity(IdentityCommand::DeleteUser { name: called("uma") })))), STAFF.len());
}

#[test]
fn pages_of_any_size_list_each_person_once() {
    let mut world = staff();
    world.establish_all([oidc_role("other", PROVIDER), sso_as("ana", "other", stated("ana")), create_user("abe", &["basic"])]);
    for size in 1..=5 {
        let mut names = Vec::new();
        loop {
            let page = world.state.people_after(names.last(), size, world.now);
            if page.is_empty() {
                break;
            }
            names.extend(page.into_iter().map(|person| person.name));
        }
        assert_eq!(names, ["abe", LEA, "jwt/oidc.other/00uana", "uma"].map(principal), "{size}");
    }
}

#[test]
fn a_restore_reapplies_an_end_date_unless_it_prolongs_access() {
    let restored = staff().and(done(end_in("uma", Some(5 * MINUTE_MS))));
    let restore = Restore { restored: &restored.state, current: &restored.state, epoch: 1, is_promotion: false };
    let assess = |ms| restore.assess(&restored.clone().when("root", end_in("uma", ms)).decision.events[0]);
    assert!(matches!(assess(Some(MINUTE_MS)), AfterRestore::Reapply(_)));
    assert_eq!([assess(Some(9 * MINUTE_MS)), assess(None)], [AfterRestore::Review, AfterRestore::Review]);
}

#[test]
fn the_bytes_of_lifecycle_events_and_rows_never_change() {
    let name = || "ana".to_owned();
    let keys = || vec![PersonKey::Login(principal("ana")), PersonKey::Entity(EntityId([7; 16]))];
    let event = |event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Lifecycle(event)));
    let row = |row| codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Lifecycle(row))));
    let activity = |row| codec::encode(Kind::StateRow, &StateRow::Activity(row));
    let lines = [
        ("EndDateSet", event(LifecycleEvent::EndDateSet { name: name(), keys: keys(), ends: Some(Stamp(5)) })),
        ("EndDateReached", event(LifecycleEvent::EndDateReached { name: name(), keys: keys() })),
        ("SignedOut", event(LifecycleEvent::SignedOut { name: name(), logins: vec![principal("ana")] })),
        ("Row/Pending", row(LifecycleRow::Pending(keys().remove(0), Stamp(5)))),
        ("Row/Reached", row(LifecycleRow::Reached(keys().remove(1), Stamp(5)))),
        ("Activity/Since", activity(ActivityRow::Since(Stamp(5)))),
        ("Activity/Last", activity(ActivityRow::Last(principal("ana"), Stamp(6)))),
    ];
    assert_golden("lifecycle", &lines.map(|(name, bytes)| (name.to_owned(), hex(&bytes))));
}
