//! Who owns an object, and what pausing and transferring it does.

use super::*;
use node_domain::areas::offboarding::OwnerState;
use node_domain::areas::stores::StoreKind;
use node_domain::rotation::{Target, When};
use node_domain::secret::SecretType;

const ROUTE: &str = "route:production:apps";

/// ana has set up a pipeline, a route, a store, a connection, and a schedule for each kind of target.
fn with_objects(level: u32) -> World {
    let schedule = |target| by("ana", rotation::ask(rotation::put_schedule(rotation::schedule(target, When::Never))));
    given_at(
        level,
        [
            people(),
            done(put("stores/login")),
            by("ana", put_shop()),
            by("ana", stores::put_store(stores::store("bao", StoreKind::Vault))),
            by("ana", stores::put_route(stores::apps())),
            by("ana", rotation::ask(rotation::put_connection(None))),
            schedule(rotation::of("app/db")),
            schedule(Target::Folder("app/".into())),
            schedule(Target::Kind(SecretType::Password)),
        ],
    )
}

fn owners(world: &World) -> Vec<String> {
    let owners = world.state.owned_objects().map(|item| world.state.owner_of(&item.id));
    owners.map(|(name, state)| format!("{name} {}", state.word())).collect()
}

#[test]
fn objects_outlive_their_owner_and_never_pass_to_a_new_user_of_that_name() {
    let world = with_objects(NEWEST_LEVEL);
    assert_eq!(owners(&world), ["ana active"; 7]);
    let world = world.and(done(disable("ana")));
    assert_eq!(owners(&world), ["ana disabled"; 7]);
    let world = world.and(done(delete_ana())).and(done(create_user("ana", &["admin"])));
    assert_eq!(owners(&world), ["ana deleted"; 7]);
    assert!(world.state.owned_objects().all(|item| item.is_active));
}

#[test]
fn an_object_of_an_earlier_release_has_no_owner_until_it_is_written_unless_it_names_its_writer() {
    let world = with_objects(BEFORE_OWNERS).migrated();
    assert_eq!(owners(&world)[..3], [" unknown"; 3]);
    assert_eq!(owners(&world)[3..], ["ana active"; 4]);
    let world = world.and(by("ben", put_shop()));
    assert_eq!(world.state.owner_of(&id(PIPELINE)), ("ben".into(), OwnerState::Active));
}

#[test]
fn the_last_editor_of_an_object_has_it_in_their_inventory_without_owning_it() {
    let world = given([people(), by("ben", put_shop()), by("ana", put_shop()), done(disable("ana"))]);
    assert_eq!((owners(&world), inventory(&world)), (vec!["ben active".into()], vec![PIPELINE.into()]));
    let world = world.and(done(pipelines::delete_pipeline())).and(done(put_shop()));
    assert_eq!(owners(&world), ["root active"]);
}

#[test]
fn a_transfer_changes_only_the_owner() {
    let mut world = with_objects(NEWEST_LEVEL).and(done(disable("ana")));
    for (owner, why) in [("ana", "is being offboarded"), ("nobody", "cannot log in")] {
        world = world.when("ben", apply(ROUTE, to(owner))).then_fails_with(why);
    }
    let recorded = ["offboard.apply - ana done", "offboard.transfer production route apps to ben done"];
    world = world.when("ben", apply(ROUTE, to("ben"))).then_records(recorded).world;
    for item in inventory(&world) {
        world = world.when("ben", apply(&item, to("ben"))).then_is_done();
    }
    assert_eq!(owners(&world), ["ben active"; 7]);
    assert!(inventory(&world).is_empty() && world.state.owned_objects().all(|item| item.is_active));
}

#[test]
fn an_object_transferred_by_the_leaver_stays_in_their_inventory() {
    let world = given([people(), by("ana", put_shop()), by("ana", apply(PIPELINE, to("ben"))), done(disable("ana"))]);
    assert_eq!(owners(&world), ["ben active"]);
    assert_eq!(inventory(&world), [PIPELINE]);
}

#[test]
fn each_object_that_sends_values_can_be_paused() {
    let mut world = with_objects(NEWEST_LEVEL).and(done(disable("ana")));
    let all = inventory(&world);
    for item in &all[..4] {
        world = world.when("ben", apply(item, Action::Pause)).then_is_done();
    }
    assert_eq!(inventory(&world), all[4..]);
    world.when("ben", apply(&all[4], Action::Pause)).then_fails_with("cannot pause an item of the kind schedule");
}

#[test]
fn a_paused_pipeline_loses_its_runs_and_opens_none_until_it_is_written_again() {
    let world = given([people(), by("ana", put_shop()), done(pipelines::begin(1)), done(apply(PIPELINE, Action::Pause))]);
    let world = world.when("job", read("app/db")).then_is_not_authenticated().world;
    let world = world.when("root", pipelines::begin(2)).then_fails_with("was paused by an offboarding");
    world.and(by("ben", put_shop())).and(done(pipelines::begin(3))).when("job", read("app/db")).then_is_done();
}

#[test]
fn each_item_needs_its_own_permission() {
    let mut world = with_objects(NEWEST_LEVEL).and(granted("helpdesk", "identities", "ana"));
    for item in inventory(&world).iter().filter(|item| *item != "user:ana") {
        let action = if item == "tokens:ana" { Action::Revoke } else { to("ben") };
        world = world.when("helpdesk", apply(item, action)).then_fails_with("that you may manage");
    }
    world.when("helpdesk", apply("user:ana", Action::Revoke)).then_is_done();
}
