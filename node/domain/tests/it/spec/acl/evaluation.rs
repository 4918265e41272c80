//! Which rule decides. The expected answers are those of OpenBao 2.7.

use super::*;

/// `ana` holds two policies.
fn world_with_policies(one: Lines<'_>, two: Lines<'_>) -> World {
    given([acl_policy_written("one", one), acl_policy_written("two", two), holds_token("ana", &["one", "two"], 0)])
}

#[test]
fn the_most_specific_pattern_of_all_policies_decides_alone() {
    for (weaker, stronger) in [
        ("kv/*", "kv/app/*"),
        ("kv/app/db*", "kv/app/db"),
        ("+/app/db", "kv/*"),
        ("kv/+/db*", "kv/+/db"),
        ("kv/+/+", "kv/+/db"),
        ("kv/+/d*", "kv/+/db*"),
    ] {
        let read = request_for("read", "kv/app/db");
        assert!(
            allows(&world_with_policies(&[(weaker, "deny")], &[(stronger, "read")]), "ana", &read),
            "{stronger} over {weaker}"
        );
        assert!(!allows(&world_with_policies(&[(weaker, "read")], &[(stronger, "")]), "ana", &read), "{stronger} over {weaker}");
    }
}

#[test]
fn rules_with_the_same_pattern_add_up_unless_one_denies() {
    let world = world_with_policies(&[("kv/a", "read"), ("kv/b", "read")], &[("kv/a", "update"), ("kv/b", "deny")]);
    let requests = [("read", "kv/a"), ("update", "kv/a"), ("delete", "kv/a"), ("read", "kv/b")];
    assert_eq!(
        requests.map(|(operation, path)| allows(&world, "ana", &request_for(operation, path))),
        [true, true, false, false]
    );
}

#[test]
fn a_list_is_looked_up_with_its_final_slash_and_then_without() {
    for (denied, is_allowed) in [("kv/+", true), ("kv/app", false), ("kv/app/+", false)] {
        let world = world_with_policies(&[("kv/*", "list")], &[(denied, "deny")]);
        assert_eq!(allows(&world, "ana", &request_for("list", "kv/app/")), is_allowed, "{denied}");
    }
}

#[test]
fn a_root_protected_path_needs_sudo_from_the_same_rule() {
    let world = world_with_policies(&[("sys/*", "sudo update"), ("sys/auth/a", "update")], &[]);
    let may_enable = |path| allows(&world, "ana", &AclRequest { needs_sudo: true, ..request_for("update", path) });
    assert_eq!(["sys/auth/a", "sys/auth/b"].map(may_enable), [false, true]);
}

#[test]
fn a_rule_with_an_unresolved_template_does_not_apply() {
    let world = world_with_policies(&[("kv/{{identity.entity.name}}/*", "read")], &[]);
    assert!(
        !allows(&world, "ana", &request_for("read", "kv/ana/key")) && !allows(&world, "ana", &request_for("read", "kv//key"))
    );
}

#[test]
fn the_policy_default_applies_until_it_is_written() {
    let world = world_with_policies(&[], &[]);
    let wrap = request_for("update", "sys/wrapping/wrap");
    assert!(allows(&world, "ana", &wrap));
    let world = world.and(acl_policy_written("default", &[("kv/shared", "read")]));
    assert!(!allows(&world, "ana", &wrap) && allows(&world, "ana", &request_for("read", "kv/shared")));
}

#[test]
fn a_rule_with_constraints_allows_only_a_request_that_satisfies_them() {
    let text = |text: &str| ParameterValue::Text(text.to_owned());
    let constraints = Constraints {
        allowed: [("color".into(), vec![text("gr*")]), ("*".into(), Vec::new())].into(),
        denied: [("owner".into(), Vec::new())].into(),
        required: ["color".into()].into(),
        ..Constraints::default()
    };
    for (parameters, is_permitted) in [
        (vec![("color", text("green")), ("size", ParameterValue::Other)], true),
        (vec![("color", text("red"))], false),
        (vec![("color", text("green")), ("Owner", text("ana"))], false),
        (vec![], false),
    ] {
        assert_eq!(constraints.permit(AclCapability::Update, &parameters, None), is_permitted, "{parameters:?}");
    }
    let wrapped = Constraints { wrapping_max_ms: 1000, ..Constraints::default() };
    assert_eq!([None, Some(1000), Some(1001)].map(|ms| wrapped.permit(AclCapability::Delete, &[], ms)), [false, true, false]);

    let rules = vec![AclRule { constraints: constraints.clone(), ..acl_rule("kv/a", "update") }];
    let world = world_with_policies(&[], &[]).and(done(put_acl(AclPolicy { rules, ..acl_policy("one", &[]) })));
    let request = request_for("update", "kv/a");
    assert!(!allows(&world, "ana", &request) && allows(&world, "ana", &AclRequest { satisfied: constraints, ..request }));
}

#[test]
fn a_refusal_is_recorded_and_names_the_rule() {
    let world = world_with_policies(&[("secret/data/*", "create update")], &[("secret/data/prod/*", "read")]);
    let outcome = world.when("ana", via_vault_api(request_for("create", "secret/data/prod/db"), put("prod/db")));
    let outcome = outcome.by("ana").then_records(["secret.put production prod/db denied"]);
    outcome.then_fails_with("the most specific rule, secret/data/prod/* in policy two, lacks create and update");
}

#[test]
fn a_denial_does_not_reveal_whether_the_target_exists() {
    let world = world_with_policies(&[("secret/data/listed", "")], &[]);
    for name in ["listed", "other"] {
        let write = |operation| via_vault_api(request_for(operation, &format!("secret/data/{name}")), put(name));
        let [new, existing] = ["create", "update"].map(|operation| world.clone().when("ana", write(operation)).rejection());
        assert_eq!(new, existing);
    }
}

#[test]
fn a_mount_is_shown_only_if_a_merged_rule_allows_something_in_it() {
    for (allowed, denied, is_shown) in [("*", "*", false), ("*", "kv/*", false), ("kv/a", "kv/a", false), ("+/a", "kv/*", true)] {
        let world = world_with_policies(&[(allowed, "read")], &[(denied, "deny")]);
        let token = world.state.token(&world.credential("ana")).unwrap();
        assert_eq!(world.state.acl(token, &request_for("read", "kv/")).unwrap().reaches("kv/"), is_shown, "{allowed} {denied}");
    }
}
