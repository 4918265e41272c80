//! What offboarding, a restore and the deletion of an environment do with a proxy.

use super::break_glass::{by, create_user, disable, logged_in};
use super::stores::restore::restored;
use super::*;
use node_domain::areas::offboarding::{Action, ItemId, OffboardingCommand};
use node_domain::areas::proxies::{Origin, RateLimit};

const ITEM: &str = "proxy:production:openai";

/// `ana` has written the proxy, and `ben` may only use it.
fn with_people() -> World {
    given([
        added(KEY, 1),
        done(put_policy("admin", vec![rule("read governance", "*")])),
        done(put_policy("users", vec![rule("use", "proxy/*")])),
        done(create_user("ana", &["admin"])),
        done(create_user("ben", &["users"])),
        logged_in("ana"),
        logged_in("ben"),
        by("ana", put_proxy(KEY, settings())),
    ])
}

fn offboard(action: Action) -> Request {
    let command = OffboardingCommand::Apply { name: principal("ana"), item: ItemId::parse(ITEM).unwrap(), action };
    Box::new(|_| Command::Area(Box::new(AreaCommand::Offboarding(command))))
}

fn inventory(world: &World, who: &str) -> Vec<String> {
    let items = world.state.inventory(&world.state.leaver(&principal(who)));
    items.iter().filter(|item| item.is_active).map(|item| item.id.to_string()).collect()
}

#[test]
fn a_leavers_proxy_works_until_it_is_paused_and_again_once_it_is_written() {
    let world = with_people().and(done(disable("ana"))).when("ben", call()).then_is_done();
    assert_eq!(inventory(&world, "ana"), [ITEM]);
    let outcome = world.and(done(offboard(Action::Pause))).when("ben", call());
    assert_eq!(outcome.rejection().code(), "proxy-paused");
    assert_eq!(inventory(&outcome.world, "ana"), [""; 0]);
    outcome.and(done(put_proxy(KEY, settings()))).when("ben", call()).then_is_done();
}

#[test]
fn a_transfer_neither_resumes_a_proxy_nor_lets_the_new_owner_change_it() {
    let world = with_people().and(done(offboard(Action::Pause))).and(done(offboard(Action::Transfer(principal("ben")))));
    assert_eq!(world.state.owner_of(&ItemId::parse(ITEM).unwrap()).0, "ben");
    assert!(proxy(&world).is_paused && world.when("ben", put_proxy(KEY, settings())).rejection().is_denial());
}

#[test]
fn a_call_is_activity_and_leaves_nothing_to_offboard() {
    let mut world = with_people().and(later_ms(2 * DAY_MS));
    world.token_for("root", "ben", vec![policy("users")], 0);
    let before = world.state.last_activity(&principal("ben"));
    let world = world.when("ben", call()).then_is_done();
    assert!(world.state.last_activity(&principal("ben")) > before);
    assert_eq!(inventory(&world.and(done(disable("ben"))), "ben"), [""; 0]);
}

#[test]
fn a_restore_keeps_a_proxy_deleted_or_paused() {
    let (new, to_review) = restored(&with_proxy(), [call(), delete_proxy(NAME)]);
    assert_eq!((new.state.areas().proxies.all().len(), to_review.len()), (0, 0));
    assert!(proxy(&restored(&with_people(), [offboard(Action::Pause), put_proxy(KEY, settings())]).0).is_paused);
}

#[test]
fn a_restore_reapplies_narrower_rules_and_never_wider_ones() {
    let rate_limit = Some(RateLimit { calls: 5, window_ms: 60_000 });
    let narrow = ProxySettings { rate_limit, ..allowing(&["POST /v1/chat", "POST /v1/*/cancel"]) };
    let (new, to_review) = restored(&with_people(), [put_proxy(KEY, narrow.clone())]);
    assert_eq!((&proxy(&new).settings, proxy(&new).is_paused, to_review.len()), (&narrow, false, 0));
    assert_eq!(new.state.owner_of(&ItemId::parse(ITEM).unwrap()).0, "ana");
    let (new, to_review) = restored(&with_proxy(), [put_proxy(KEY, allowing(&["* /*"])), put_named("new", KEY, settings())]);
    assert_eq!((&proxy(&new).settings, proxy(&new).is_paused, to_review.len()), (&settings(), false, 2));
    assert_eq!(new.state.areas().proxies.all().len(), 1);
}

#[test]
fn a_restore_pauses_a_proxy_that_was_changed_in_another_way() {
    let point = with_proxy().and(added("ai/other", 1));
    let redirected = ProxySettings { origin: Origin::parse("https://other.example.test").unwrap(), ..settings() };
    for change in [put_proxy(KEY, redirected), put_proxy("ai/other", settings()), put_proxy(KEY, allowing(&["GET /v1/*"]))] {
        let (new, to_review) = restored(&point, [change]);
        assert_eq!((proxy(&new), to_review), (&Proxy { is_paused: true, ..proxy(&point).clone() }, vec!["proxy.put"]));
    }
}

#[test]
fn an_environment_is_not_deleted_while_it_has_a_proxy() {
    let delete = || environment_deletion::delete_environment(HOME);
    let world = with_proxy().and(done(destroy(KEY))).when("root", delete()).then_fails_with("in use by proxies (openai)");
    world.and(done(delete_proxy(NAME))).when("root", delete()).then_is_done();
}
