//! Changes that cause a secret to be forwarded by a sync route or a rotation connection.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it. A *connection* is an external
//! system, such as a database, whose credentials are rotated.

use super::matrix::under_grant;
use super::*;
use node_domain::areas::break_glass::ExposureState;
use node_domain::areas::protection::Action;
use node_domain::areas::stores::RouteAction;
use node_domain::rotation::{RotationCommand, Target, When};
use node_domain::secret::SecretType;
use node_domain::{Command, Event, limits};

const TO_STORE: &str = "this change would send its value to store/bao";
const TO_WEBHOOK: &str = "this change would send its value to connection/orders-db";

fn without_read<const N: usize>(requests: [Request; N]) -> World {
    let mut world = world_with_destinations().and(ana_has([]));
    world.establish_all(requests);
    world
}

fn webhook_for(target: Target) -> Request {
    rotation::ask(rotation::put_schedule(rotation::schedule_with_target(target)))
}

#[test]
fn a_route_records_each_secret_once_under_its_author() {
    let outcome = world_with_destinations().when("ana", stores::put_route(apps_route())).by("ana");
    assert!(outcome.lines().contains(&"secret.forward production app/db v1 done".to_owned()), "{:?}", outcome.lines());
    let again = outcome.when("ana", stores::put_route(Route { every_ms: 120_000, ..apps_route() }));
    assert!(again.answer.is_ok() && again.decision.events.iter().all(|event| event.disclosed().is_none()));
}

#[test]
fn a_tag_or_type_needs_read_however_it_is_set() {
    let tag = || tagged(&["partner"]);
    let world = without_read([stores::put_route(route_by_tag()), webhook_for(Target::Kind(SecretType::Password))]);
    let world = world.when("ana", put_about(SECRET, tag())).then_fails_with(TO_STORE);
    let world = world.when("ana", set_metadata(SECRET, of_type(SecretType::Password))).then_fails_with(TO_WEBHOOK);
    world.and(done(delete(SECRET))).when("ana", set_metadata(SECRET, tag())).then_fails_with(TO_STORE);
}

#[test]
fn a_writer_without_read_still_writes_under_a_route() {
    let world = without_read([stores::put_route(apps_route())]).when("ana", put("app/new")).then_is_done();
    world.when("ana", put_about(SECRET, tagged(&["other"]))).then_is_done();
}

#[test]
fn deleting_a_route_or_schedule_that_shadows_a_wider_one_needs_read() {
    let spare = stores::put_store(stores::store("spare", StoreKind::Vault));
    let wide = stores::push("all", "", "bao");
    let world = without_read([spare, stores::put_route(stores::push("apps", "app/", "spare")), stores::put_route(wide)]);
    world.when("ana", stores::change("apps", RouteAction::Delete)).then_fails_with(TO_STORE);

    let own = rotation::ask(rotation::put_schedule(rotation::schedule(rotation::of(SECRET), When::Never)));
    let delete = RotationCommand::DeleteSchedule { environment: environment(HOME), target: rotation::of(SECRET) };
    without_read([own, webhook_for(Target::Folder("app/".into()))])
        .when("ana", rotation::ask(delete))
        .then_fails_with(TO_WEBHOOK);
}

#[test]
fn a_conditional_read_permission_does_not_allow_forwarding_even_while_its_condition_holds() {
    let world = without_read([stores::put_route(route_by_tag())]).and(calling_from(Some("192.0.2.1")));
    let world = world.and(ana_has([Rule { conditions: within(&["192.0.2.0/24"]), ..rule("read", "*") }]));
    let world = world.when("ana", read(SECRET)).then_is_done();
    let route = stores::put_route(stores::push("new", "empty/", "bao"));
    let tag = set_metadata(SECRET, tagged(&["partner"]));
    for request in [route, tag, webhook_for(Target::Folder("empty/".into()))] {
        world.clone().when("ana", request).then_fails_with("only under conditions");
    }
}

#[test]
fn a_grant_forwards_nothing_unless_its_profile_allows_lasting_credentials() {
    let world = under_grant(without_read([stores::put_route(route_by_tag())]), false);
    let tag = set_metadata(SECRET, tagged(&["partner"]));
    let connection = rotation::ask(rotation::put_connection(None));
    for request in [tag, connection, webhook_for(Target::Folder("empty/".into()))] {
        world.clone().when("ana", request).then_fails_with("credentials that outlive the grant");
    }
}

#[test]
fn the_clean_up_after_a_grant_sends_no_replacement_to_the_grants_own_webhook() {
    let world =
        under_grant(world_with_destinations(), true).when("ana", schedule()).when("ana", break_glass::end()).then_is_done();
    let world = world.and(break_glass::due_steps_done());
    let states: Vec<_> = break_glass::activity(&world).exposures.values().map(|exposure| exposure.state).collect();
    assert_eq!(states, [ExposureState::NeedsReplacement]);
    assert!(world.state.rotation().environment(&environment(HOME)).queued.is_empty());
}

#[test]
fn a_grant_writes_a_proxy_only_with_lasting_credentials_and_no_replacement_is_sent_to_it() {
    let put_proxy = || proxies::put_proxy(SECRET, proxies::settings());
    under_grant(world_with_destinations(), false).when("ana", put_proxy()).then_fails_with("credentials that outlive the grant");
    let world =
        under_grant(world_with_destinations(), true).when("ana", put_proxy()).when("ana", break_glass::end()).then_is_done();
    let world = world.and(break_glass::due_steps_done());
    let states: Vec<_> = break_glass::activity(&world).exposures.values().map(|exposure| exposure.state).collect();
    assert_eq!(states, [ExposureState::NeedsReplacement]);
}

#[test]
fn a_canary_with_a_protective_action_blocks_the_route_and_suspends_its_author() {
    let world = world_with_destinations().and(added("app/bait", 1)).and(protection::canary_with_actions(&[Action::Suspend]));
    let world = world.when("ana", stores::put_route(apps_route())).then_fails_with("the detection rule canary");
    assert!(world.state.areas().stores.of(&environment(HOME)).routes.is_empty());
    world.when("ana", read(SECRET)).then_fails_with("suspended");
}

#[test]
fn a_large_folder_has_a_bounded_number_of_records_that_include_its_canaries() {
    let mut world = world_with_destinations().without_invariant_checks();
    for number in 0..limits::FORWARDED_RECORDS_MAX + 2 {
        let mut command = put(SECRET)(&mut world);
        if let Command::Put { path: at, .. } = &mut command {
            *at = path(&format!("app/{number}"));
        }
        world = world.when_unchecked("root", Box::new(|_| command));
    }
    under_grant(world.clone(), true).when("ana", stores::put_route(apps_route())).then_fails_with("choose a smaller folder");
    let outcome = world.and(done(protection::add_canary(SECRET))).when("ana", stores::put_route(apps_route()));
    let records: Vec<_> = outcome.decision.events.iter().filter(|event| event.disclosed().is_some()).collect();
    assert_eq!(records.len(), limits::FORWARDED_RECORDS_MAX + 1);
    assert!(matches!(records.last(), Some(Event::SecretForwarded { path, unlisted: 2, .. }) if path.as_str() == SECRET));
}
