//! Value rules: the node that has the plaintext validates it, and the leader verifies that the node used the current rules.

use super::*;
use node_domain::guard::{CharacterClasses, Reuse, ValueRule};
use node_domain::ids::{Revision, RuleName, Stamp};
use node_domain::limits;
use node_domain::policy::PathPattern;
use node_domain::sealed::{RuleCheck, Sealed, StoredValueCheck};
use node_domain::secret::SecretType;

pub(super) fn rule(name: &str) -> ValueRule {
    ValueRule {
        name: RuleName::parse(name).unwrap(),
        kind: None,
        environment: None,
        path: None,
        length_min: 0,
        length_max: 0,
        classes: CharacterClasses::default(),
        regex: None,
        json_schema: None,
        reuse: Reuse::Allow,
        ttl_ms_max: None,
        version: 0,
        updated: Stamp(0),
    }
}

pub(crate) fn put_rule(rule: ValueRule) -> Request {
    guard(GuardCommand::PutRule(Box::new(rule)))
}

/// Attaches the API layer's validation result under the current rules. `broken` names the violated rule, if any.
pub(super) fn checked(world: &World, sealed: Sealed, kind: SecretType, broken: Option<&str>) -> Sealed {
    let broken = broken.map(|name| (RuleName::parse(name).unwrap(), "the value must contain a digit".to_owned()));
    let rules = world.state.guard().rules.changed();
    Sealed { checked: Some(Box::new(RuleCheck { rules, kind, broken })), ..sealed }
}

fn put_checked(environment_name: &'static str, secret_path: &'static str, value: u8, broken: Option<&'static str>) -> Request {
    Box::new(move |world| {
        let sealed = Sealed { reuse: node_domain::sealed::Fingerprints::Unparsed([value; 16]), ..world.seal("value") };
        let sealed = checked(world, sealed, SecretType::Generic, broken);
        let about = node_domain::secret::MetadataPatch::default();
        Command::Put {
            environment: environment(environment_name),
            path: path(secret_path),
            sealed,
            expect: None,
            about,
            patch: false,
        }
    })
}

#[test]
fn without_rules_nothing_has_to_be_checked() {
    given([]).when("root", put("a")).then_writes(1);
}

#[test]
fn a_value_that_breaks_a_rule_is_refused_recorded_and_reported_without_revealing_it() {
    let outcome = given([done(put_rule(rule("strong")))])
        .when("root", put_checked("production", "db/password", 1, Some("strong")))
        .then_refuses("rule strong refuses the value of db/password in production: the value must contain a digit")
        .then_records(["secret.put production db/password refused", "alert.raise - root: rule strong done"]);
    assert_eq!(alerts(&outcome.world), ["governance warning root: rule strong ×1"]);
    outcome.when("root", put_checked("production", "db/password", 1, None)).then_writes(1);
}

#[test]
fn a_value_checked_by_older_rules_or_for_another_type_is_checked_again() {
    let world = given([done(put_rule(rule("strong")))]);
    let changed = world.state.guard().rules.changed();
    let expected = format!("the rules for a have changed at record {}: try again", changed.0);
    let world = world.when("root", put("a")).then_refuses(&expected).world;
    let older: Request = Box::new(|world| {
        let sealed = world.seal("value");
        let mut sealed = checked(world, sealed, SecretType::Generic, None);
        sealed.checked.as_mut().unwrap().rules = Revision(1);
        let environment = environment("production");
        let path = path("a");
        let about = Default::default();
        Command::Put { environment, path, sealed, expect: None, about, patch: false }
    });
    let world = world.when("root", older).then_refuses(&expected).world;
    let other_type: Request = Box::new(|world| {
        let sealed = world.seal("value");
        let sealed = checked(world, sealed, SecretType::Generic, None);
        let environment = environment("production");
        let path = path("a");
        let about = of_type(SecretType::Password);
        Command::Put { environment, path, sealed, expect: None, about, patch: false }
    });
    world.when("root", other_type).then_refuses(&expected);
}

#[test]
fn a_failed_value_check_is_revealed_only_to_callers_who_may_write() {
    given([done(put_rule(rule("strong"))), granted("ana", "read", "*")])
        .when("ana", put_checked("production", "a", 1, Some("strong")))
        .then_denies("ana may not write a in production: no rule allows it");
}

#[test]
fn the_result_of_a_value_check_is_not_stored_in_the_event() {
    let outcome = given([done(put_rule(rule("strong")))]).when("root", put_checked("production", "a", 1, None));
    let added = outcome.decision.events.iter().find_map(|event| match event {
        node_domain::Event::SecretVersionAdded { sealed, .. } => Some(sealed.clone()),
        _ => None,
    });
    assert_eq!(added.unwrap().checked, None);
}

#[test]
fn the_maximum_ttl_of_a_rule_applies_to_default_and_requested_ttls() {
    let short = ValueRule { ttl_ms_max: Some(DAY_MS), ..rule("short") };
    let put_for = |ttl_ms: u64| -> Request {
        Box::new(move |world| {
            let sealed = world.seal("value");
            let sealed = checked(world, sealed, SecretType::Generic, None);
            let environment = environment("production");
            let path = path("a");
            let about = valid_for_ms(ttl_ms);
            Command::Put { environment, path, sealed, expect: None, about, patch: false }
        })
    };
    let expected = "rule short refuses the value of a in production: a version may be valid for 1d at most";
    given([done(put_rule(short))])
        .when("root", put_checked("production", "a", 1, None))
        .then_refuses(expected)
        .when("root", put_for(DAY_MS + 1))
        .then_refuses(expected)
        .when("root", put_for(DAY_MS))
        .then_writes(1);
}

#[test]
fn a_value_of_another_environment_is_refused_reported_or_allowed_as_the_rule_says() {
    let with = |reuse| ValueRule { reuse, environment: Some(environment("production")), ..rule("own") };
    let world = given([done(put_rule(with(Reuse::Refuse)))]);
    let world = world.when("root", put_checked("staging", "a", 7, None)).then_is_done();
    let expected = "rule own refuses the value of b in production: the value is used in another environment too";
    let outcome = world.when("root", put_checked("production", "b", 7, None)).then_refuses(expected);
    // The rule allows the same value twice in one environment, and it allows a different value.
    let outcome = outcome.when("root", put_checked("staging", "c", 7, None)).then_writes(1);
    let outcome = outcome.when("root", put_checked("production", "b", 8, None)).then_writes(1);
    let world = outcome.world.and(done(put_rule(with(Reuse::Alert))));
    let outcome = world.when("root", put_checked("production", "b", 7, None)).then_writes(2);
    assert_eq!(alerts(&outcome.world), ["governance warning root: rule own ×1", "governance warning production:b ×1"]);
    let found = outcome.world.secret("b");
    let reused_in = outcome.world.state.reused_in(&environment("production"), found.versions.last().unwrap());
    assert_eq!(reused_in, Some(&environment("staging")));
}

#[test]
fn secrets_of_an_environment_with_the_same_value_are_found() {
    let puts = [("production", "a", 7), ("production", "b", 7), ("production", "c", 8), ("staging", "d", 7)];
    let world = puts
        .into_iter()
        .fold(given([]), |world, (place, at, value)| world.when("root", put_checked(place, at, value, None)).then_is_done());
    let same = world.state.same_values(&environment("production"), &world.secret("a"));
    assert_eq!(same.into_iter().map(|other| other.path.as_str()).collect::<Vec<_>>(), ["b"]);
}

#[test]
fn a_rotation_does_not_confirm_a_guess_of_the_value_of_another_secret() {
    let world = given([granted("eve", "create read", "eve/*"), granted("ana", "create read", "*")]);
    let puts = [("root", "db/orders"), ("eve", "eve/guess"), ("ana", "web/orders")];
    let world = puts
        .into_iter()
        .fold(world, |world, (who, secret_path)| world.when(who, put_checked("production", secret_path, 7, None)).then_is_done());
    let same = |secret_path| {
        let same = world.state.same_values(&environment("production"), &world.secret(secret_path));
        same.into_iter().map(|other| other.path.as_str()).collect::<Vec<_>>()
    };
    assert!(same("eve/guess").is_empty(), "eve's rotation reveals nothing to her");
    assert_eq!(same("db/orders"), ["web/orders"], "eve's guess does not block other rotations");
}

#[test]
fn reuse_detection_tracks_replaced_destroyed_and_restored_values() {
    let refuse = ValueRule { reuse: Reuse::Refuse, environment: Some(environment("production")), ..rule("own") };
    let world = given([done(put_rule(refuse))]).when("root", put_checked("staging", "a", 7, None)).then_is_done();
    // A node that restores the state from a snapshot detects the reuse too.
    let restored = crate::invariants::restored(&world.state);
    let secret = restored.environment(&environment("staging")).unwrap().secret(&path("a")).unwrap().clone();
    let newest = secret.versions.last().unwrap();
    assert_eq!(restored.reused_in(&environment("production"), newest), Some(&environment("staging")));
    let outcome = world.when("root", put_checked("staging", "a", 8, None)).when("root", put_checked("production", "b", 7, None));
    let outcome = outcome.then_writes(1);
    let outcome = outcome.when("root", put_checked("production", "c", 8, None));
    assert!(outcome.rejection().to_string().contains("another environment"), "{}", outcome.rejection());
    let destroy: Request = Box::new(|_| Command::Destroy {
        environment: environment("staging"),
        path: path("a"),
        versions: node_domain::command::Selection::All,
    });
    outcome.when("root", destroy).when("root", put_checked("production", "c", 8, None)).then_writes(1);
}

#[test]
fn a_rule_applies_by_type_path_and_environment() {
    let rule = ValueRule {
        kind: Some(SecretType::Password),
        path: Some(PathPattern::parse("db/*").unwrap()),
        environment: Some(environment("production")),
        ..rule("narrow")
    };
    let applies_to = |environment_name: &str, secret_path: &str, kind| {
        rule.applies_to(&environment(environment_name), &path(secret_path), kind)
    };
    assert!(applies_to("production", "db/a", SecretType::Password));
    assert!(!applies_to("staging", "db/a", SecretType::Password));
    assert!(!applies_to("production", "web/a", SecretType::Password));
    assert!(!applies_to("production", "db/a", SecretType::Token));
}

#[test]
fn rules_need_governance_permission_and_are_versioned_and_bounded() {
    let world = given([granted("ana", "governance", "*"), granted("bob", "read", "*")]);
    let mut world = world
        .when("ana", put_rule(rule("strong")))
        .then_versions([1])
        .then_records(["rule.put - strong done"])
        .when("ana", put_rule(rule("strong")))
        .then_versions([2])
        .when("bob", put_rule(rule("weak")))
        .then_denies("bob may not see or change rules for values and settings of environments (weak): no rule allows it")
        .when("bob", guard(GuardCommand::ListRules))
        .then_denies("bob may not see or change rules for values and settings of environments: no rule allows it")
        .when("ana", guard(GuardCommand::CheckRules { environment: Some(environment("production")) }))
        .then_records(["rule.check production - done"])
        .when("ana", guard(GuardCommand::DeleteRule { name: RuleName::parse("strong").unwrap() }))
        .then_records(["rule.delete - strong done"])
        .when("ana", guard(GuardCommand::DeleteRule { name: RuleName::parse("strong").unwrap() }))
        .then_refuses("rule for values strong does not exist")
        .when("ana", put_rule(ValueRule { environment: Some(environment("nowhere")), ..rule("x") }))
        .then_refuses("environment nowhere does not exist")
        .when("ana", put_rule(ValueRule { length_min: 3, length_max: 2, ..rule("x") }))
        .then_refuses("the rule's minimum length of 3 exceeds its maximum of 2 characters")
        .world;
    for number in 0..limits::VALUE_RULES_MAX {
        world = world.when_unchecked("ana", put_rule(rule(&format!("rule-{number}"))));
    }
    world.when("ana", put_rule(rule("one-more"))).then_refuses("the limit of 256 value rules is reached");
}

/// The API layer's validation result for the newest value of `app/db` in production, checked as type `kind`.
fn stored_value_check(world: &World, kind: SecretType, broken: Option<&str>) -> Option<Box<StoredValueCheck>> {
    let value_id = world.secret("app/db").versions.last().unwrap().seal.value_id;
    let sealed = checked(world, world.clone().seal("x"), kind, broken);
    Some(Box::new(StoredValueCheck { value_id, checked: *sealed.checked? }))
}

fn move_checked(to: &'static str, broken: Option<&'static str>) -> Request {
    Box::new(move |world| {
        let held = stored_value_check(world, SecretType::Generic, broken);
        Command::Move { environment: environment("production"), from: path("app/db"), to: path(to), held }
    })
}

pub(crate) fn retype_stored_value(broken: Option<&'static str>) -> Request {
    Box::new(move |world| {
        let held = stored_value_check(world, SecretType::Password, broken);
        let about = of_type(SecretType::Password);
        Command::SetMetadata { environment: environment("production"), path: path("app/db"), about, held }
    })
}

#[test]
fn a_secret_moved_under_a_rule_is_checked_against_it() {
    let world = given([added("app/db", 1), done(put_rule(rule("strong")))]);
    let outcome = world.when("root", rename("app/db", "db/main"));
    assert!(matches!(outcome.rejection(), node_domain::Rejection::RulesMoved { .. }), "the value has not been validated");
    outcome
        .when("root", move_checked("db/main", Some("strong")))
        .then_refuses("rule strong refuses the value of db/main in production: the value must contain a digit")
        .when("root", move_checked("db/main", None))
        .then_versions([1]);
}

#[test]
fn a_move_checks_soft_deleted_versions_against_the_rules_but_not_destroyed_ones() {
    let world = given([added("app/db", 1), done(put_rule(rule("strong"))), done(delete("app/db"))]);
    world
        .when("root", move_checked("db/main", Some("strong")))
        .then_refuses("rule strong refuses the value of db/main in production: the value must contain a digit")
        .and(done(destroy("app/db")))
        .when("root", rename("app/db", "db/main"))
        .then_versions([1]);
}

#[test]
fn changing_the_type_of_a_secret_checks_the_rules_for_the_new_type() {
    given([added("app/db", 1), done(put_rule(rule("strong")))])
        .when("root", retype_stored_value(Some("strong")))
        .then_refuses("rule strong refuses the value of app/db in production: the value must contain a digit")
        .when("root", set_metadata("app/db", described("as before")))
        .when("root", retype_stored_value(None))
        .then_records(["secret.set-metadata production app/db done"]);
}

pub(crate) fn regex_rule(name: &str) -> ValueRule {
    ValueRule { regex: Some("[a-m].*".into()), ..rule(name) }
}

pub(crate) fn patch_checked(broken: Option<&'static str>) -> Request {
    Box::new(move |world| {
        let sealed = world.seal("merged");
        let sealed = checked(world, sealed, SecretType::Generic, broken);
        let expect = Some(node_domain::command::Expectation::Version(world.secret("app/db").newest));
        let environment = environment("production");
        let path = path("app/db");
        Command::Put { environment, path, sealed, expect, about: Default::default(), patch: true }
    })
}

pub(crate) fn rollback_checked(broken: Option<&'static str>) -> Request {
    Box::new(move |world| {
        let sealed = world.fetch("production", "app/db", Some(1));
        let sealed = checked(world, sealed, SecretType::Generic, broken);
        Command::Rollback { environment: environment("production"), path: path("app/db"), to: 1, sealed, expect: None }
    })
}

#[test]
fn triggering_a_rule_that_inspects_a_value_requires_read_permission_and_is_recorded() {
    let world = || {
        given([
            added("app/db", 1),
            done(put_rule(regex_rule("strong"))),
            granted("eve", "governance metadata update create delete", "*"),
            granted("ana", "metadata update create delete read", "*"),
        ])
    };
    let expected =
        "eve may not read app/db in production: no rule allows it, and the value rule strong inspects the value stored there";
    for broken in [None, Some("strong")] {
        world()
            .when("eve", retype_stored_value(broken))
            .then_denies(expected)
            .when("eve", patch_checked(broken))
            .then_denies(expected)
            .when("eve", rollback_checked(broken))
            .then_denies(expected);
    }
    let read = "secret.read production app/db v1 done";
    world().when("ana", retype_stored_value(None)).then_records([read, "secret.set-metadata production app/db done"]);
    world().when("ana", patch_checked(None)).then_records([read, "secret.patch production app/db v2 done"]);
    world().when("ana", rollback_checked(None)).then_records([read, "secret.rollback production app/db v2 done"]);
    world().when("ana", move_checked("db/main", None)).then_records([read, "secret.move production app/db done"]);
    // A refusal also reveals something about the value.
    let alert = "alert.raise - ana: rule strong done";
    let refused = |request, word: &str| {
        world().when("ana", request).then_records([&format!("secret.{word} production app/db refused"), read, alert]);
    };
    refused(retype_stored_value(Some("strong")), "set-metadata");
    refused(patch_checked(Some("strong")), "patch");
    refused(rollback_checked(Some("strong")), "rollback");
    refused(move_checked("db/main", Some("strong")), "move");
}

#[test]
fn a_rule_that_inspects_no_value_does_not_require_read_permission() {
    let short = ValueRule { reuse: Reuse::Alert, ..rule("short") };
    given([added("app/db", 1), done(put_rule(short)), granted("eve", "metadata update", "*")])
        .when("eve", retype_stored_value(None))
        .then_records(["secret.set-metadata production app/db done"]);
}
