//! Who may write a proxy. Nobody without `read` can have a value sent to their own server.

use super::*;
use node_domain::areas::protection::Action;
use node_domain::limits;

const WOULD_SEND: &str = "this change would send its value to proxy/openai";

/// `eve` manages proxies and may write everything, but reads only her own folder.
fn with_eve() -> World {
    let everything_else = "use governance create update list metadata delete destroy";
    with_proxy().and(granted("eve", everything_else, "*")).and(granted("eve", "read", "eve/*")).and(added("eve/key", 1))
}

#[test]
fn every_write_is_a_disclosure_to_its_author() {
    let records = ["proxy.put production proxy/openai done", "secret.forward production ai/key v1 done"];
    let world = with_proxy().and(granted("ana", "governance", "proxy/openai")).and(granted("ana", "read", KEY));
    let outcome = world.when("ana", put_proxy(KEY, settings())).then_records(records).by("ana");
    outcome.when("ana", put_proxy(KEY, allowing(&["GET /*"]))).then_records(records);
}

#[test]
fn a_write_needs_read_even_if_only_the_rules_change() {
    let world = with_eve().when("eve", put_proxy(KEY, allowing(&["* /*"]))).then_fails_with(WOULD_SEND);
    // The denial does not show whether a secret exists.
    world.when("eve", put_proxy("ai/none", settings())).then_fails_with(WOULD_SEND);
}

#[test]
fn a_write_needs_governance_and_a_read_permission_without_conditions() {
    let world = with_proxy().and(granted("ana", "read use", "*")).and(calling_from(Some("192.0.2.1")));
    assert!(world.clone().when("ana", put_proxy(KEY, settings())).rejection().is_denial());
    assert!(world.clone().when("ana", delete_proxy(NAME)).rejection().is_denial());
    let world = world.and(granted("bob", "governance", "*")).and(granted_when("bob", "read", "*", within(&["192.0.2.0/24"])));
    world.when("bob", read(KEY)).then_is_done().when("bob", put_proxy(KEY, settings())).then_fails_with("only under conditions");
}

#[test]
fn a_proxy_needs_a_secret_with_a_value() {
    let world = with_proxy().when("root", put_proxy("ai/none", settings())).then_fails_with("secret ai/none does not exist");
    world.and(done(delete(KEY))).when("root", put_proxy(KEY, settings())).then_fails_with("is deleted");
}

#[test]
fn a_proxy_follows_its_secret_and_ignores_a_new_one_at_the_old_path() {
    let world = with_proxy().and(done(rename(KEY, "ai/moved"))).and(done(put(KEY)));
    assert_eq!(world.state.proxy_secret_path(proxy(&world)).as_str(), "ai/moved");
    world.when("agent", call()).then_records(["secret.use production ai/moved v1 done"]);
}

#[test]
fn no_write_without_read_brings_a_value_under_a_proxy() {
    let world = with_eve().when("eve", put_proxy("eve/key", settings())).then_is_done();
    for request in [copy_if(KEY, "eve/key", 1), rename(KEY, "eve/other"), rename("eve/key", "db/future")] {
        assert!(world.clone().when("eve", request).rejection().is_denial());
    }
    let world = world.when("eve", rollback(KEY, 1)).then_is_done().when("eve", rename("eve/key", "eve/new")).then_is_done();
    world.when("eve", call()).then_records(["secret.use production eve/new v1 done"]);
}

#[test]
fn nobody_moves_a_proxied_secret_out_of_the_reach_of_the_proxys_author() {
    let world = with_eve().when("eve", put_proxy("eve/key", settings())).then_is_done();
    let world =
        world.when("root", rename("eve/key", "db/future")).then_fails_with("eve, who last changed that proxy, may not read");
    world.and(done(put_proxy("eve/key", settings()))).when("root", rename("eve/key", "db/future")).then_is_done();
}

#[test]
fn a_copy_of_a_secret_has_no_proxy() {
    let world = with_proxy().and(done(copy(KEY, "ai/copy")));
    let count = |secret| world.state.areas().proxies.of_secret(world.secret(secret).id).count();
    assert_eq!((count(KEY), count("ai/copy")), (1, 0));
}

#[test]
fn a_branch_with_the_same_secret_gets_no_copy_of_a_proxy() {
    let world = with_proxy().and(done(copy(KEY, "branch/ai/key"))).and(done(create_environment("branch")));
    let world = world.and(added_in("branch", KEY, 1));
    assert_eq!(world.state.areas().proxies.all().len(), 1);
    let request = ProxyRequest::parse("POST", "/v1/chat").unwrap();
    let in_branch = ask(ProxiesCommand::Use { environment: environment("branch"), name: name(NAME), request, origin: None });
    world.when("root", in_branch).then_fails_with("proxy openai does not exist");
}

#[test]
fn a_session_gets_no_copy_of_a_proxy_or_its_key() {
    let mut world = with_proxy().and(granted("agent", "tokens", "*"));
    world.token_for("agent", "session", vec![policy("of-agent")], 0);
    let world = world.when("session", call()).then_is_done();
    assert!(world.clone().when("session", read(KEY)).rejection().is_denial());
    world.and(done(delete_proxy(NAME))).when("session", call()).then_fails_with("proxy openai does not exist");
}

#[test]
fn a_canary_with_a_protective_action_cannot_be_proxied() {
    let world = given([added("app/bait", 1), granted("ana", "read governance", "*")]);
    let world = world.and(protection::canary_with_actions(&[Action::Suspend]));
    world.when("ana", put_proxy("app/bait", settings())).then_fails_with("the detection rule canary");
}

#[test]
fn a_proxy_is_shown_to_those_who_may_use_or_manage_it() {
    let world = with_proxy().and(granted("reader", "read list", "*")).and(granted("other", "use", "proxy/other"));
    let world = world.when("agent", read_proxy()).then_is_done().when("agent", list_proxies()).then_is_done();
    assert!(world.clone().when("reader", list_proxies()).rejection().is_denial());
    world.when("other", list_proxies()).then_is_done().when("other", read_proxy()).then_fails_with("production:proxy/openai:use");
}

#[test]
fn one_environment_cannot_take_the_reserve_of_proxies() {
    let mut world = given([added(KEY, 1)]).without_invariant_checks();
    let count = limits::unreserved(limits::PROXIES_MAX);
    world.establish_all((0..count).map(|number| put_named(&format!("p{number}"), KEY, settings())));
    let world = world.when("root", put_named("more", KEY, settings())).then_fails_with("reserved for others");
    world.when("root", put_named("p0", KEY, settings())).then_is_done();
}
