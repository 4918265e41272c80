//! Vault policies through gRPC and REST, and beside native rules.

use super::*;
use node_domain::command::TokenSpec;
use node_domain::policy::{AccessContext, Capability};

#[test]
fn grpc_and_rest_never_allow_more_than_the_vault_api() {
    let patterns = ["*", "secret/*", "secret/data/app/*", "secret/data/+/db", "secret/data/app/db", "+/data/app*"];
    let capability_names = ["deny", "", "read", "create update", "delete"];
    let world = given([acl_policy_written("one", &[]), holds_token("ana", &["one"], 0)]).without_invariant_checks();
    let lines: Vec<_> =
        patterns.into_iter().flat_map(|pattern| capability_names.map(|capability_names| (pattern, capability_names))).collect();
    let mut allowed = 0;
    for (one, two) in lines.iter().enumerate().flat_map(|(index, one)| lines[index..].iter().map(move |two| (one, two))) {
        let world = world.clone().when_unchecked("root", put_acl(acl_policy("one", &[*one, *two])));
        let token = world.state.token(&world.credential("ana")).unwrap();
        let context = AccessContext::at(token, world.now);
        for (word, name) in ["read", "create", "update", "delete"].into_iter().flat_map(|word| [(word, "app/db"), (word, "x/db")])
        {
            let verdict =
                world.state.evaluate(&context, Capability::parse(word).unwrap(), Some(&environment("production")), name);
            let mounts = ["secret", "production", "production/secret"];
            let by_path = mounts.map(|mount| allows(&world, "ana", &request_for(word, &format!("{mount}/data/{name}"))));
            // A deny at one mount of an environment also applies at its other mounts.
            let is_right = if [one.1, two.1].contains(&"deny") { bool::le } else { bool::eq };
            assert!(is_right(&verdict.is_allowed(), &by_path.contains(&true)), "{word} {name}: {one:?} {two:?}");
            allowed += usize::from(verdict.is_allowed());
        }
    }
    assert!(allowed > 500, "{allowed}");
}

#[test]
fn a_vault_policy_gives_no_system_capability_outside_the_vault_api() {
    let world =
        given([acl_policy_written("all", &[("*", "create read update delete list sudo")]), holds_token("ana", &["all"], 0)]);
    for command in [put_policy("new", Vec::new()), list_policies(), list_tokens(), create_environment("new"), query_audit("")] {
        assert!(!is_permitted(&world, "ana", command));
    }
    assert!(is_permitted(&world, "ana", put("db")) && !is_permitted(&world, "ana", put_in("vault", "approles/ci")));
}

#[test]
fn a_vault_policy_cannot_grant_the_use_of_a_proxy() {
    assert!(AclCapability::ALL.iter().all(|(_, word)| *word != "use"));
    let all = "create read update patch delete list sudo";
    let written = Arc::new(acl_policy("all", &[("*", all), ("proxy/*", all), ("secret/data/proxy/*", all)]));
    let put_with_summary = acl_request(AclCommand::Put { policy: written, summary: vec![rule("use", "*")] });
    let world = given([added("key", 1), done(put_with_summary), holds_token("ana", &["all"], 0)]);
    let world = world.and(done(proxies::put_proxy("key", proxies::settings())));
    assert!(is_permitted(&world, "ana", read("key")) && !is_permitted(&world, "ana", proxies::call()));
}

#[test]
fn a_rule_with_constraints_allows_nothing_outside_the_vault_api() {
    let constraints = Constraints { wrapping_max_ms: 1000, ..Constraints::default() };
    let rules = vec![AclRule { constraints, ..acl_rule("secret/data/*", "read") }];
    let world = given([done(put_acl(AclPolicy { rules, ..acl_policy("app", &[]) })), holds_token("ana", &["app"], 0)]);
    assert!(!is_permitted(&world, "ana", read("db")));
}

#[test]
fn the_summary_of_a_vault_policy_decides_nothing() {
    let put = AclCommand::Put { policy: Arc::new(acl_policy("app", &[])), summary: vec![rule("read", "*")] };
    assert!(!is_permitted(&given([done(acl_request(put)), holds_token("ana", &["app"], 0)]), "ana", read("db")));
}

#[test]
fn deleting_a_secret_does_not_allow_undeleting_it() {
    let world =
        given([added("db", 1), acl_policy_written("app", &[("secret/data/*", "delete")]), holds_token("ana", &["app"], 0)]);
    assert!(is_permitted(&world, "ana", delete("db")) && !is_permitted(&world, "ana", undelete("db")));
}

#[test]
fn a_patch_a_rollback_and_a_move_need_what_they_need_in_vault() {
    let allowed = |lines: Lines<'_>| {
        let world = given([added("db", 1), added("db", 2), acl_policy_written("app", lines), holds_token("ana", &["app"], 0)]);
        [patch("db"), rollback("db", 1), rename("db", "other")].map(|command| is_permitted(&world, "ana", command))
    };
    assert_eq!(allowed(&[("secret/data/*", "update")]), [false, false, false]);
    assert_eq!(allowed(&[("secret/data/*", "update patch")]), [true, false, false]);
    assert_eq!(allowed(&[("secret/data/*", "create read update delete")]), [true, true, false]);
    assert_eq!(allowed(&[("secret/data/*", "create read update delete"), ("secret/metadata/*", "delete")]), [true, true, true]);
}

#[test]
fn a_deny_on_revoking_the_own_token_applies_in_every_api() {
    for (words, is_allowed) in [("update", true), ("deny", false)] {
        let world = given([acl_policy_written("app", &[("auth/token/revoke-self", words)]), holds_token("ana", &["app"], 0)]);
        assert_eq!(is_permitted(&world, "ana", revoke("ana")), is_allowed, "{words}");
    }
}

#[test]
fn a_deny_of_either_kind_overrides_a_policy_of_the_other() {
    let world = given([
        acl_policy_written("vault", &[("secret/data/app/*", "read"), ("secret/data/native/hidden", "deny")]),
        done(put_policy("native", vec![rule("read", "native/*"), Rule { deny: true, ..rule("read", "app/hidden") }])),
        holds_token("ana", &["vault", "native"], 0),
    ]);
    for name in ["app/db", "app/hidden", "native/db", "native/hidden"] {
        let by_path = via_vault_api(request_for("read", &format!("secret/data/{name}")), read(name));
        assert_eq!(
            [read(name), by_path].map(|command| is_permitted(&world, "ana", command)),
            [name.ends_with("db"); 2],
            "{name}"
        );
    }
}

#[test]
fn an_environment_binding_still_applies() {
    let mut world = given([acl_policy_written("all", &[("*", "read")])]);
    let hash = world.next_token_hash();
    let spec = TokenSpec::plain(hash, principal("ana"), vec![policy("all")], 0);
    world.establish(Command::CreateToken(Box::new(TokenSpec { environments: vec![environment("staging")], ..spec })));
    world.use_token("ana", hash);
    for (place, is_allowed) in [("staging", true), ("production", false)] {
        let by_path = via_vault_api(request_for("read", &format!("{place}/data/db")), read_in(place, "db"));
        assert_eq!(
            [read_in(place, "db"), by_path].map(|command| is_permitted(&world, "ana", command)),
            [is_allowed; 2],
            "{place}"
        );
    }
}
