//! Tuning rules, and silences.

use super::*;

#[test]
fn a_setting_without_effect_is_refused() {
    let none = RuleChange::default;
    for (rule, change, message) in [
        (RuleKind::Volume, none(), "at least one setting"),
        (RuleKind::Canary, RuleChange { threshold: Some(3), ..none() }, "has no threshold"),
        (RuleKind::NewNetwork, RuleChange { window_ms: Some(HOUR_MS), ..none() }, "has no window"),
        (RuleKind::Denials, RuleChange { factor: Some(3), ..none() }, "has no factor"),
        (RuleKind::Denials, RuleChange { learning_ms: Some(HOUR_MS), ..none() }, "has no learning time"),
        (RuleKind::Volume, RuleChange { duration_ms: Some(HOUR_MS), ..none() }, "for a duration to apply"),
        (
            RuleKind::Volume,
            RuleChange { reads_per_minute: Some(5), ..with_actions(&[Action::Suspend]) },
            "needs the action rate-limit",
        ),
        (RuleKind::Volume, RuleChange { escalate_actions: Some(vec![Action::Seal]), ..none() }, "after which it escalates"),
        (RuleKind::Denials, with_actions(&[Action::Seal]), "cannot seal"),
        (RuleKind::Volume, RuleChange { window_ms: Some(1000), ..none() }, "between 1m and 1d"),
        (RuleKind::Volume, RuleChange { duration_ms: Some(8 * DAY_MS), ..with_actions(&[Action::Seal]) }, "between 1s and 7d"),
        (RuleKind::DistinctSecrets, RuleChange { threshold: Some(0), ..none() }, "between 1 and 100000"),
    ] {
        given([]).when("root", set(rule, change)).then_fails_with(message);
    }
}

#[test]
fn no_rule_that_is_on_by_default_does_more_than_alert() {
    for rule in RuleKind::ALL.iter().map(|kind| kind.defaults()).filter(|rule| rule.enabled) {
        assert_eq!((rule.actions, rule.escalate_actions), (Vec::new(), Vec::new()), "{:?}", rule.kind);
    }
}

#[test]
fn switching_a_rule_off_raises_an_alert_and_a_reset_restores_its_defaults() {
    let off = RuleChange { enabled: Some(false), threshold: Some(7), ..RuleChange::default() };
    let world = given([done(set(RuleKind::Volume, off))]);
    assert_eq!(last_alert(&world).text, "root switched off the detection rule volume");
    let world = world.and(done(set(RuleKind::Volume, RuleChange { reset: true, ..RuleChange::default() })));
    let rule = world.state.areas().protection.rule(RuleKind::Volume);
    assert_eq!((rule.enabled, rule.threshold), (true, 300));
}

#[test]
fn a_silence_for_all_principals_raises_an_alert() {
    for who in ["", "*"] {
        let world = given([done(silence(RuleKind::Canary, who, "")), done(silence(RuleKind::Volume, "m*", ""))]);
        assert_eq!(last_alert(&world).text, "root silenced the detection rule canary for all principals");
    }
}

#[test]
fn a_silence_that_could_match_nothing_is_refused() {
    for (rule, who, secrets, message) in [
        (RuleKind::Volume, "two words", "", "no principal can match"),
        (RuleKind::Volume, "", "production:app/*", "not for secrets"),
        (RuleKind::SecretReads, "", "app/*", "ENVIRONMENT:PATH"),
        (RuleKind::SecretReads, "", "prod:app/*", "environment prod does not exist"),
        (RuleKind::Volume, "hf_0123456789abcdef", "", "looks like a token"),
    ] {
        given([]).when("root", silence(rule, who, secrets)).then_fails_with(message);
    }
}

#[test]
fn a_silence_expires_automatically() {
    let world = given([
        secrets_added(),
        canary_with_actions(&[Action::Suspend]),
        done(silence(RuleKind::Canary, "mal", "")),
        by("mal", read("app/bait")),
    ]);
    assert_eq!(active_measures(&world), []);
    let world = world.and(later_ms(HOUR_MS)).and(done(silence(RuleKind::Volume, "", ""))).and(by("mal", read("app/bait")));
    assert_eq!(active_measures(&world), [(Action::Suspend, "mal")]);
}

#[test]
fn one_person_cannot_take_all_canaries_or_silences() {
    let mut world = given([secrets_added(), added("bait", 1), granted("eve", "governance", "*")]).without_invariant_checks();
    for number in 0..800 {
        let secret_path: &str = format!("eve/{number}").leak();
        world = world.when_unchecked("root", put(secret_path)).when_unchecked("eve", add_canary(secret_path));
    }
    let world =
        world.when("eve", add_canary("bait")).then_fails_with("eve has 800 canaries already").and(done(add_canary("bait")));
    let silence_importer = || silence(RuleKind::Volume, "importer", "");
    let world = (0..205).fold(world, |world, _| world.when_unchecked("eve", silence_importer()));
    world
        .when("eve", silence_importer())
        .then_fails_with("eve has 205 silences already")
        .when("root", silence_importer())
        .then_is_done();
}
