//! The rate limit of a proxy, and its table of callers.

use super::*;
use node_domain::areas::proxies::RateLimit;
use node_domain::limits;

const WINDOW_MS: u64 = 60_000;

fn limited(calls: u32) -> World {
    with_settings(ProxySettings { rate_limit: Some(RateLimit { calls, window_ms: WINDOW_MS }), ..settings() })
}

fn counts(world: &World) -> Vec<String> {
    let callers = world.state.areas().proxies.usage(proxy(world)).into_iter().flat_map(|usage| usage.callers());
    callers.map(|(caller, usage)| format!("{caller} {}", usage.count)).collect()
}

#[test]
fn a_caller_over_the_limit_waits_until_their_window_ends() {
    let outcome = limited(2).when("agent", call()).when("agent", call()).when("agent", call());
    assert_eq!(outcome.rejection().code(), "proxy-rate-limit");
    let wait_ms = outcome.rejection().retry_ms().unwrap();
    assert!((WINDOW_MS - 10..WINDOW_MS).contains(&wait_ms), "{wait_ms}");
    let world = outcome
        .then_fails_with("the caller has reached the rate limit of proxy openai, 2/1m: try again in 1m")
        .and(later_ms(wait_ms));
    let world = world.when("agent", call()).then_is_done().when("agent", call()).then_is_done();
    assert_eq!(counts(&world), ["agent 4"]);
    assert!(world.when("agent", call()).answer.is_err());
}

#[test]
fn refused_calls_and_other_callers_use_none_of_the_allowance() {
    let world = limited(1).and(holds_token("other", &["of-agent"], 0));
    let world = world.when("agent", send("GET", "/")).then_fails_with("no rule of the proxy");
    world.when("root", call()).then_is_done().when("other", call()).then_is_done().when("agent", call()).then_is_done();
}

#[test]
fn child_tokens_share_the_allowance_of_their_parent() {
    let mut world = limited(1).and(granted("agent", "tokens", "*"));
    world.token_for("agent", "helper", vec![policy("of-agent")], 0);
    let world = world.when("helper", call()).then_is_done().when("agent", call()).then_fails_with("has reached");
    assert_eq!(counts(&world), ["helper 1"]);
}

#[test]
fn the_logins_of_one_person_share_an_allowance() {
    let mut world = limited(1);
    for who in ["ana", "ana2"] {
        world = world.and(done(break_glass::create_user(who, &["of-agent"]))).and(break_glass::logged_in(who));
    }
    let world = world.and(identity::entities::are_one(["ana", "ana2"])).when("ana2", call()).then_is_done();
    world.when("ana", call()).then_fails_with("has reached the rate limit");
}

#[test]
fn counts_survive_a_write_and_a_snapshot_but_not_a_deletion() {
    let world = limited(1).when("agent", call()).then_is_done();
    let same = proxy(&world).settings.clone();
    let world = world.and(done(put_proxy(KEY, same))).when("agent", call()).then_fails_with("rate limit");
    crate::invariants::encoded_rows_round_trip(&world.state);
    let world = world.and(done(delete_proxy(NAME))).and(done(put_proxy(KEY, settings())));
    assert_eq!(counts(&world), [""; 0]);
}

#[test]
fn the_caller_with_the_oldest_call_is_evicted() {
    let mut world = limited(1).without_invariant_checks().when_unchecked("agent", call());
    for number in 0..limits::PROXY_CALLERS_MAX {
        let who = format!("job-{number}");
        world.token_for("root", &who, vec![policy("of-agent")], 0);
        world = world.when_unchecked(&who, call());
    }
    let usage = world.state.areas().proxies.usage(proxy(&world)).unwrap();
    assert_eq!((usage.callers().count(), usage.count), (limits::PROXY_CALLERS_MAX, limits::PROXY_CALLERS_MAX as u64 + 1));
    assert!(usage.callers().all(|(caller, _)| caller.as_str() != "agent"));
}
