//! Policies that an earlier release translated into native rules.

use super::*;
use node_domain::secret::MetadataPatch;

/// A policy as an earlier release left it: its rules, and then its text.
fn translated_policy(name: &'static str, rules: &[(&str, &str)]) -> Fact {
    let in_production = |(pattern, capability_names): &(&str, &str)| match *capability_names {
        "deny" => Rule { environment: Some(environment("production")), deny: true, ..rule("read create update delete", pattern) },
        capability_names => Rule { environment: Some(environment("production")), ..rule(capability_names, pattern) },
    };
    let rules = rules.iter().map(in_production).collect();
    Box::new(move |world| {
        world.establish(Command::PutPolicy { name: policy(name), rules });
        let about = MetadataPatch { custom: Some([("version".to_owned(), "1".to_owned())].into()), ..MetadataPatch::default() };
        let environment = environment("vault");
        let path = path(&format!("policies/{name}"));
        let sealed = world.seal("text");
        world.establish(Command::Put { environment, path, sealed, expect: None, about, patch: false });
    })
}

fn before_upgrade<const N: usize>(facts: [Fact; N]) -> World {
    facts.into_iter().fold(given([done(create_environment("vault"))]), World::and)
}

fn confirm(policy: AclPolicy, version: u64) -> Request {
    acl_request(AclCommand::Confirm { policy: Arc::new(policy), version })
}

fn differences(world: &World, upgraded: &[AclPolicy]) -> Vec<String> {
    let (differences, is_complete) = world.state.upgrade_differences(upgraded);
    assert!(is_complete);
    let lines = differences.into_iter().map(|one| {
        let policies: Vec<_> = one.policies.iter().map(ToString::to_string).collect();
        let change = if one.is_gain { "gains" } else { "loses" };
        let capability_names = Vec::from_iter(one.capabilities).join(",");
        format!("{} {change} {capability_names} {}", policies.join("+"), one.path)
    });
    lines.collect()
}

#[test]
fn a_token_gains_nothing_until_its_policy_is_confirmed_or_written_again() {
    let text = || acl_policy("app", &[("secret/data/app/*", "read"), ("sys/policies/acl/*", "list")]);
    let world = before_upgrade([
        translated_policy("app", &[("app/*", "read")]),
        holds_token("ana", &["app"], 0),
        acl_policy_written("other", &[]),
    ]);
    let list = || via_vault_api(request_for("list", "sys/policies/acl/"), list_policies());
    assert!(is_permitted(&world, "ana", read("app/db")) && !is_permitted(&world, "ana", list()));
    assert_eq!(world.state.translated_policies().map(|stored| stored.text_path).collect::<Vec<_>>(), ["policies/app"]);
    assert_eq!(differences(&world, &[text()]), ["app gains list sys/policies/acl/*"]);
    assert!(!is_permitted(&world, "ana", confirm(text(), 1)));
    for change in [confirm(text(), 1), put_acl(text())] {
        let world = world.clone().when("root", change).then_is_done();
        assert!(is_permitted(&world, "ana", read("app/db")) && is_permitted(&world, "ana", list()));
        assert_eq!(world.state.translated_policies().count(), 0);
    }
}

#[test]
fn no_environment_is_created_until_every_policy_is_confirmed() {
    let world = before_upgrade([translated_policy("app", &[("*", "read")])]);
    let world = world.when("root", create_environment("qa")).then_fails_with("holdfast policy confirm-upgrade --all");
    let world = world.when("root", confirm(acl_policy("app", &[("secret/*", "read")]), 1)).then_is_done();
    world.when("root", create_environment("qa")).then_is_done();
}

#[test]
fn a_policy_that_was_changed_natively_is_not_upgraded() {
    let world = before_upgrade([translated_policy("app", &[("*", "read")]), done(put_policy("app", Vec::new()))]);
    assert_eq!(world.state.translated_policies().count(), 0);
    world.when("root", confirm(acl_policy("app", &[("*", "read")]), 1)).then_fails_with("v2");
}

#[test]
fn the_check_finds_what_changes_only_for_a_combination_of_policies() {
    for (pattern, words, expected) in [
        ("prod/*", "read", "narrow+wide loses update secret/data/app/prod/*"),
        ("prod/*", "", "narrow+wide loses read,update secret/data/app/prod/*"),
    ] {
        let native = format!("app/{pattern}");
        let full_pattern = format!("secret/data/app/{pattern}");
        let rules = [(native.as_str(), words)];
        let narrow = translated_policy("narrow", if words.is_empty() { &[] } else { &rules });
        let world = before_upgrade([translated_policy("wide", &[("app/*", "read update")]), narrow]);
        let texts =
            [acl_policy("wide", &[("secret/data/app/*", "read update")]), acl_policy("narrow", &[(&full_pattern, words)])];
        assert!(differences(&world, &texts).is_empty(), "nobody holds both");
        assert_eq!(differences(&world.and(holds_token("ana", &["wide", "narrow"], 0)), &texts), [expected]);
    }
}

#[test]
fn the_check_finds_a_gain_where_two_patterns_overlap() {
    let world = before_upgrade([
        translated_policy("app", &[("app/*", "read")]),
        translated_policy("guard", &[("+/db", "deny")]),
        holds_token("ana", &["app", "guard"], 0),
    ]);
    let texts = [acl_policy("app", &[("secret/data/app/*", "read")]), acl_policy("guard", &[("secret/data/+/db", "deny")])];
    assert_eq!(differences(&world, &texts), ["app+guard gains read secret/data/app/db"]);
}
