//! What a call records, which version it sends, and what stops it.

use super::*;
use node_domain::areas::exposures::Access;
use node_domain::areas::pipelines::{Outcome, Pipeline};
use node_domain::areas::protection::{Action, RuleKind};
use node_domain::areas::proxies::Origin;
use node_domain::guard::AlertKind;
use node_domain::policy::{AccessContext, Capabilities};
use node_domain::{Event, limits};

fn may_use(world: &World, who: &str) -> bool {
    let token = world.state.token(&world.credential(who)).unwrap();
    world.state.may_use_proxy(&AccessContext::at(token, world.now), proxy(world))
}

fn measure(action: Action) -> Fact {
    Box::new(move |world| {
        let rule = protection::set(RuleKind::Volume, protection::with_actions(&[action]));
        world.establish_all([rule, protection::report(RuleKind::Volume, Some("agent"))]);
    })
}

#[test]
fn a_call_records_the_version_the_method_and_the_rule_but_not_the_url() {
    let world = with_proxy();
    let digest = world.state.digest();
    let outcome = world.when("agent", send("POST", "/v1/patient-17?q=private")).by("agent");
    let outcome = outcome.then_records(["secret.use production ai/key v1 done"]);
    let used = outcome.decision.events[0].used().unwrap();
    assert_eq!((used.proxy.as_str(), used.method.as_str(), used.rule.as_str()), (NAME, "POST", "POST /v1/*"));
    assert_eq!(cleared(&outcome).readable.index, outcome.world.state.revision());
    assert_eq!(cleared(&outcome).proxy.settings.origin.as_str(), URL);
    assert_eq!(outcome.world.state.digest(), digest);
    let refused = outcome.world.clone().when("agent", send("GET", "/v1/patient-17?q=private"));
    let command = send("GET", "/v1/patient-17?q=private")(&mut outcome.world.clone());
    for text in [format!("{:?}", outcome.decision), format!("{:?}", refused.decision), format!("{command:?}")] {
        assert!(!text.contains("patient") && !text.contains("private"), "{text}");
    }
}

#[test]
fn a_repeated_request_id_gets_a_new_record_and_a_new_decision() {
    let first = with_proxy().when_with_id(1, 1, "agent", call());
    let index = cleared(&first).readable.index;
    let second = first.when_with_id(1, 1, "agent", call()).then_records(["secret.use production ai/key v1 done"]);
    assert!(cleared(&second).readable.index > index);
    second.and(done(delete_proxy(NAME))).when_with_id(1, 1, "agent", call()).then_refuses("proxy openai does not exist");
}

#[test]
fn the_id_of_an_earlier_change_clears_no_call() {
    let world = with_proxy().when_with_id(1, 1, "root", put("other")).then_is_done();
    assert!(!matches!(world.when_with_id(1, 1, "root", call()).answer, Ok(CommandReply::Proxy(_))));
}

#[test]
fn read_does_not_imply_use_and_the_denial_names_the_rule() {
    let world = with_proxy().and(granted("ana", "read list metadata governance", "*"));
    assert!(may_use(&world, "agent") && !may_use(&world, "ana"));
    world
        .when("ana", call())
        .then_denies(
            "ana may not use proxy/openai in production: no rule allows it; it needs the policy rule production:proxy/openai:use",
        )
        .then_records(["secret.use production proxy/openai denied"]);
}

#[test]
fn a_rule_with_all_capabilities_of_earlier_releases_allows_or_denies_use() {
    let all = Capabilities::EVERY.words().collect::<Vec<_>>().join(" ");
    let mut world = with_proxy();
    world.rule("admin", None, &all, "*", false);
    world.rule("agent", None, &all, "proxy/*", true);
    assert!(may_use(&world, "root") && may_use(&world, "admin") && !may_use(&world, "agent"));
}

#[test]
fn use_yields_the_value_through_no_operation() {
    let world = matrix::full_world().without_invariant_checks().and(granted("agent", "use", "*"));
    for operation in Operation::ALL {
        let Sample::Asked(request) = matrix::samples::sample(*operation) else { continue };
        let outcome = world.clone().when("agent", request);
        let has_value = matches!(&outcome.answer, Ok(CommandReply::Readable(items)) if items.iter().any(Result::is_ok));
        assert!(!has_value && outcome.decision.events.iter().all(|event| event.released().is_none()), "{}", operation.word());
    }
}

#[test]
fn a_call_from_another_environment_is_a_violation_and_a_read_in_its_own_is_not() {
    let world = with_proxy().and(granted_in(STAGING, "tester", "use", "proxy/*"));
    assert!(world.clone().when("tester", call()).rejection().is_violation());
    assert_eq!(world.when("agent", read(KEY)).rejection().code(), "no-rule");
}

#[test]
fn conditions_apply_to_use() {
    let world = with_proxy().and(granted_when("ana", "use", "proxy/*", within(&["192.0.2.0/24"])));
    let world = world.when_from("192.0.2.1", "ana", call()).then_is_done();
    assert!(world.when_from("198.51.100.1", "ana", call()).rejection().is_denial());
}

#[test]
fn a_request_outside_the_rules_is_denied() {
    let outcome = with_proxy().when("agent", send("DELETE", "/v1/files"));
    assert_eq!(outcome.rejection().code(), "proxy-rule");
    outcome
        .then_denies("agent may not send this DELETE request through proxy/openai in production: no rule of the proxy allows it");
    let world = with_settings(allowing(&["* /*"])).when("agent", send("TRACE", "/")).then_fails_with("always refused");
    let world = world.when("agent", send("GET", "/v1/%2e%2e/admin")).then_fails_with("dot segment");
    assert!(world.state.areas().proxies.usage(proxy(&world)).is_none());
}

#[test]
fn a_call_for_the_former_origin_is_refused() {
    let expecting = |url| {
        let request = ProxyRequest::parse("POST", "/v1/chat").unwrap();
        ask(ProxiesCommand::Use { environment: environment(HOME), name: name(NAME), request, origin: Origin::parse(url).ok() })
    };
    let world = with_proxy().when("agent", expecting("https://API.example.test:443/")).then_is_done();
    world.when("agent", expecting("https://old.example.test")).then_fails_with("start the program again");
}

#[test]
fn each_call_takes_the_newest_version() {
    let outcome = with_proxy().and(added(KEY, 2)).when("agent", call()).then_records(["secret.use production ai/key v2 done"]);
    assert_eq!(cleared(&outcome).readable.version.number, 2);
}

#[test]
fn a_blocked_proxy_shows_the_reason_that_its_calls_get() {
    let expired: Fact = Box::new(|world| {
        world.establish_all([put_about(KEY, valid_for_ms(60_000))]);
        later_ms(61_000)(world);
    });
    let world = with_proxy();
    assert_eq!(world.state.proxy_blocked(proxy(&world), world.now), None);
    for (cause, code) in [
        (done(delete(KEY)), "not-readable"),
        (done(destroy(KEY)), "version-destroyed"),
        (expired, "version-expired"),
        (done(keys::seal(HOME)), "sealed-environment"),
        (measure(Action::Seal), "protective-seal"),
    ] {
        let world = world.clone().and(cause);
        let blocked = world.state.proxy_blocked(proxy(&world), world.now).unwrap();
        let outcome = world.when("agent", call());
        assert_eq!((blocked.code(), outcome.rejection().code()), (code, code));
        outcome.when("agent", read_proxy()).then_is_done().when("root", delete_proxy(NAME)).then_is_done();
    }
}

#[test]
fn the_advice_for_a_deleted_secret_works_for_a_proxy() {
    let advice = "ai/key v1 is deleted: put a new version, or undelete it";
    let world = with_proxy().and(done(delete(KEY))).when("agent", call()).then_fails_with(advice);
    let world = world.when("root", put_proxy(KEY, settings())).then_fails_with(advice);
    world.and(done(put(KEY))).when("agent", call()).then_is_done();
}

#[test]
fn revocation_and_suspension_apply_to_the_next_call() {
    let world = with_proxy().when("agent", call()).then_is_done();
    world.clone().and(done(revoke("agent"))).when("agent", call()).then_is_not_authenticated();
    assert_eq!(world.and(measure(Action::Suspend)).when("agent", call()).rejection().code(), "suspended");
}

#[test]
fn a_call_is_no_read() {
    let world = with_proxy().and(added("other", 1)).and(granted("agent", "read", "other"));
    let outcome = world.and(protection::distinct_secrets_limit(1)).when("agent", call());
    assert!(outcome.decision.events.iter().all(|event| event.released().is_none()));
    outcome.when("agent", read("other")).then_is_done().when("agent", call()).then_is_done();
    assert_eq!(Access::from_operation(Operation::SecretUse as u16), None);
}

#[test]
fn a_call_trips_a_canary() {
    let world = with_proxy().and(done(protection::add_canary(KEY))).when("agent", call()).then_is_done();
    let mut alerts = world.state.guard().outbox.alerts();
    assert!(alerts.any(|alert| alert.kind == AlertKind::Canary && alert.subject.contains("agent used production:ai/key")));
}

#[test]
fn a_failed_run_on_hold_makes_no_calls() {
    let pipeline = Pipeline { policies: vec![policy("of-agent")], ..pipelines::shop_pipeline() };
    let world = with_proxy().and(done(pipelines::put_pipeline(pipeline))).and(done(pipelines::begin(1)));
    let world = world.when("job", call()).then_is_done().and(done(pipelines::end(Outcome::Failed)));
    assert!(!may_use(&world, "job"));
    world.when("job", call()).then_fails_with("held for reading only");
}

#[test]
fn a_read_only_token_makes_no_calls() {
    let world = with_proxy().and(granted("ana", "use read tokens", "*"));
    let world = world.when("ana", scoped_tokens::create_scoped("read-only", |_| {})).then_is_done();
    assert!(may_use(&world, "ana") && !may_use(&world, "tool"));
    world.when("tool", call()).then_fails_with("the token is read-only");
}

#[test]
fn a_flood_of_echoes_raises_one_alert_a_minute() {
    let is_due = |world: &World| world.state.is_proxy_echo_due(&environment(HOME), &name(NAME), world.now);
    let is_raised = |outcome: &Asked| outcome.decision.events.iter().any(|event| matches!(event, Event::Guard(_)));
    let first = with_proxy().when("nobody", echo());
    assert!(is_raised(&first) && !is_due(&first.world));
    let second = first.when("nobody", echo()).then_records(["proxy.echo production proxy/openai done"]);
    let third = second.and(later_ms(limits::PROXY_ECHO_INTERVAL_MS + 1)).when("nobody", echo());
    assert!(is_raised(&third));
    let alerts = third.world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::ProxyEcho);
    assert_eq!(alerts.map(|alert| alert.count).collect::<Vec<_>>(), [2]);
}
