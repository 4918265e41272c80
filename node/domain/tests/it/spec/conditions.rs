//! Policy rules that apply only under conditions: source network, time of day, token age and second factor.

use super::*;
use node_domain::ids::{ClockTime, Stamp};
use node_domain::limits;
use node_domain::policy::{ConditionContext, Conditions, Hours, Rule, UnmetCondition};
use node_domain::token::{Token, TokenLimits};

/// Every minute of the week.
const ALL_WEEK: &str = "00:00-24:00";

#[test]
fn an_allow_rule_applies_only_within_its_networks() {
    given([granted_when("ana", "read", "*", within(&["10.0.0.0/8", "fd00::/8"])), added("a", 1), calling_from(Some("10.1.2.3"))])
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .and(calling_from(Some("fd00::1")))
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .and(calling_from(Some("192.168.1.1")))
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it")
        .and(calling_from(None))
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it");
}

#[test]
fn a_deny_rule_applies_within_its_networks_and_to_unknown_addresses() {
    given([
        granted("ana", "read", "*"),
        denied_when("ana", "read", "db/*", within(&["10.0.0.0/8"])),
        added("db/a", 1),
        calling_from(Some("192.168.1.1")),
    ])
    .when("ana", read("db/a"))
    .then_reads(["db/a v1"])
    .and(calling_from(Some("10.9.9.9")))
    .when("ana", read("db/a"))
    .then_denies("ana may not read db/a in production: policy of-ana denies db/*")
    .and(calling_from(None))
    .when("ana", read("db/a"))
    .then_denies("ana may not read db/a in production: policy of-ana denies db/*");
}

#[test]
fn a_rule_applies_during_its_hours_according_to_log_time() {
    let world = given([added("a", 1)]);
    // A window that closes one hour after the test's start time, on any day of the week.
    let minute = u16::try_from(world.now.0 / 60_000_000 % (24 * 60)).unwrap();
    let hours = Hours { from_minute: minute, to_minute: (minute + 60) % (24 * 60), ..Hours::parse(ALL_WEEK).unwrap() };
    world
        .and(granted_when("ana", "read", "*", Conditions { hours: Some(hours), ..Conditions::default() }))
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .and(later_ms(3_600_000))
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it");
}

#[test]
fn a_rule_with_a_maximum_token_age_does_not_apply_to_older_tokens() {
    let young = Conditions { token_age_ms_max: Some(60_000), ..Conditions::default() };
    given([granted_when("ana", "read", "*", young), added("a", 1)])
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .and(later_ms(60_000))
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it");
}

#[test]
fn a_rule_that_requires_a_second_factor_does_not_apply_without_one() {
    let mfa = Conditions { mfa: true, ..Conditions::default() };
    given([granted_when("ana", "read", "*", mfa.clone()), added("a", 1)])
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it")
        .and(granted("bob", "read", "*"))
        .and(denied_when("bob", "read", "*", mfa))
        .when("bob", read("a"))
        .then_reads(["a v1"]);
}

#[test]
fn all_conditions_of_a_rule_must_hold() {
    let both = Conditions { token_age_ms_max: Some(60_000), ..within(&["10.0.0.0/8"]) };
    given([granted_when("ana", "read", "*", both), added("a", 1), calling_from(Some("10.0.0.1"))])
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .and(calling_from(Some("11.0.0.1")))
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it")
        .and(calling_from(Some("10.0.0.1")))
        .and(later_ms(60_000))
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it");
}

#[test]
fn conditions_also_apply_to_listing() {
    let office_network = || within(&["10.0.0.0/8"]);
    given([
        granted_when("ana", "list", "db/*", office_network()),
        granted("bob", "list", "*"),
        denied_when("bob", "list", "db/*", office_network()),
    ])
    .and(calling_from(Some("10.0.0.1")))
    .when("ana", list(""))
    .when("bob", list("db/"))
    .then_denies("bob may not list db/ in production: policy of-bob denies db/*")
    .and(calling_from(Some("11.0.0.1")))
    .when("bob", list("db/"))
    .when("ana", list(""))
    .then_denies("ana may not list secrets in production: no rule allows it");
}

#[test]
fn conditions_that_the_api_never_produces_are_refused() {
    let put = |conditions: Conditions| put_policy("p", vec![Rule { conditions, ..rule("read", "*") }]);
    let network = "10.0.0.0/8".parse().unwrap();
    given([])
        .when("root", put(Conditions { addresses: vec![network; limits::RULE_NETWORKS_MAX + 1], ..Conditions::default() }))
        .then_refuses("a rule can have at most 32 networks, not 33")
        .when("root", put(Conditions { token_age_ms_max: Some(0), ..Conditions::default() }))
        .then_refuses("a maximum token age of 0 matches no token: omit it, or give a larger one")
        .when("root", put(Conditions { hours: Some(Hours { days: 0, from_minute: 0, to_minute: 1 }), ..Conditions::default() }))
        .then_refuses("hours need at least one day, and times from 00:00 to 24:00")
        .when("root", put(during("mon-fri/08:00-18:00")))
        .then_versions([1]);
}

#[test]
fn a_token_bound_to_environments_cannot_access_others_or_the_system() {
    let world = given([holds_token("ana", &["root"], 0), added("a", 1), added_in("staging", "a", 1)]);
    let token = world.state.token_by_accessor(&world.accessor("ana")).unwrap().clone();
    let bound = Token { terms: TokenLimits { environments: vec![environment("staging")], ..TokenLimits::default() }, ..token };
    let context = node_domain::policy::AccessContext::at(&bound, world.now);
    let request_in = |environment_name: Option<&str>| {
        let environment_name = environment_name.map(environment);
        let permit =
            world.state.authorize(&context, node_domain::policy::Capability::List, environment_name.as_ref(), "a".to_owned());
        permit.map(|permit| permit.subject).map_err(|rejection| rejection.to_string())
    };
    assert_eq!(request_in(Some("staging")), Ok("a".into()));
    assert_eq!(
        request_in(Some("production")).unwrap_err(),
        "ana may not list a in production: the token is valid in staging only"
    );
    assert_eq!(request_in(None).unwrap_err(), "ana may not list a in the system: the token is valid in staging only");
    let listing =
        |environment_name: &str| world.state.authorize_listing(&context, &environment(environment_name), String::new()).is_ok();
    assert!(listing("staging") && !listing("production"));
    let is_listed_in = |environment_name: &str| world.state.list_filter(&context, &environment(environment_name)).allows("a");
    assert!(is_listed_in("staging") && !is_listed_in("production"));
}

/// Monday, 23 November 2026, 00:00 UTC.
const MONDAY_US: u64 = 1_795_392_000_000_000;

fn clock_time(day: u64, hour: u64, minute: u64) -> ClockTime {
    ClockTime(MONDAY_US + ((day * 24 + hour) * 60 + minute) * 60_000_000)
}

#[test]
fn hours_are_days_and_a_window_in_utc() {
    let office = Hours::parse("mon-fri/08:00-18:00").unwrap();
    assert!(office.contains(clock_time(0, 8, 0)) && office.contains(clock_time(4, 17, 59)));
    assert!(
        !office.contains(clock_time(0, 7, 59))
            && !office.contains(clock_time(0, 18, 0))
            && !office.contains(clock_time(5, 12, 0))
    );
}

#[test]
fn a_window_past_midnight_belongs_to_the_day_it_starts() {
    let night = Hours::parse("fri/22:00-06:00").unwrap();
    assert!(night.contains(clock_time(4, 22, 0)) && night.contains(clock_time(5, 5, 59)));
    assert!(
        !night.contains(clock_time(5, 6, 0)) && !night.contains(clock_time(5, 22, 0)) && !night.contains(clock_time(4, 5, 0))
    );
    let sunday = Hours::parse("sun/22:00-06:00").unwrap();
    assert!(sunday.contains(clock_time(7, 5, 0)), "the window wraps around the end of the week");
}

#[test]
fn a_window_with_equal_start_and_end_lasts_24_hours() {
    let day = Hours::parse("tue/08:00-08:00").unwrap();
    assert!(
        day.contains(clock_time(1, 8, 0))
            && day.contains(clock_time(2, 7, 59))
            && !day.contains(clock_time(1, 7, 59))
            && !day.contains(clock_time(2, 8, 0))
    );
}

#[test]
fn hours_round_trip_through_text() {
    for text in ["mon-fri/08:00-18:00", "22:00-06:00", "mon,wed,fri-sun/00:00-24:00"] {
        assert_eq!(Hours::parse(text).unwrap().to_string(), text);
    }
    assert_eq!(Hours::parse("sat-mon/01:00-02:00").unwrap().to_string(), "mon,sat-sun/01:00-02:00");
    assert_eq!(Hours::parse("Mon, Wed/08:00-18:00").unwrap().to_string(), "mon,wed/08:00-18:00");
    for bad in [
        "",
        "mon",
        "mon/",
        "8-18",
        "mon/8:00-18:00",
        "mon/08:00",
        "mon/08:00-24:01",
        "mon/24:00-08:00",
        "day/01:00-02:00",
        "mon/08:60-09:00",
    ] {
        assert!(Hours::parse(bad).is_err(), "{bad:?}");
    }
}

#[test]
fn an_unknown_address_fails_closed() {
    let conditions = Conditions { addresses: vec!["10.0.0.0/8".parse().unwrap()], ..Conditions::default() };
    let context_from = |address: Option<&str>| ConditionContext {
        address: address.map(|text| text.parse().unwrap()),
        now: Stamp(0),
        clock: ClockTime(0),
        mfa: false,
        token_created: Stamp(0),
    };
    assert_eq!(conditions.unmet(false, &context_from(Some("10.1.2.3"))), None);
    assert!(conditions.unmet(false, &context_from(Some("11.1.2.3"))).is_some());
    assert!(conditions.unmet(true, &context_from(Some("11.1.2.3"))).is_some());
    assert_eq!(conditions.unmet(false, &context_from(None)), Some(UnmetCondition::AddressUnknown));
    assert_eq!(conditions.unmet(true, &context_from(None)), None);
}
