//! What an administrator with Vault policies cannot reach: native policies, their holders, and other namespaces.

use super::world::wrapped_key;
use super::*;
use node_domain::state::namespaces::{description, environment_name};

const ALL: Lines<'static> = &[("*", "create read update delete list sudo")];

fn namespace(path: &'static str) -> Fact {
    done(Box::new(move |world| {
        let name = environment_name(path);
        let id = u128::from(world.next_id()).to_be_bytes();
        Command::CreateEnvironment {
            name: environment(&name),
            id,
            description: description(path),
            wrapped_key: wrapped_key(&name),
        }
    }))
}

#[test]
fn a_vault_administrator_manages_only_vault_policies_and_their_holders() {
    let world = given([
        acl_policy_written("admin", ALL),
        acl_policy_written("app", &[("secret/*", "read")]),
        done(put_policy("native", vec![rule("identities", "*")])),
        holds_token("ana", &["admin"], 0),
        holds_token("app", &["app"], 0),
        holds_token("operator", &["native"], 0),
    ]);
    let is_permitted = |command| is_permitted(&world, "ana", via_vault_api(request_for("update", "auth/any"), command));
    for command in [put_acl(acl_policy("app", ALL)), delete_policy("app"), create_token("new", &["app"]), revoke("app")] {
        assert!(is_permitted(command));
    }
    let protected = [
        put_acl(acl_policy("native", ALL)),
        delete_policy("native"),
        create_token("new", &["native"]),
        create_token("new", &["root"]),
        create_token("operator", &["app"]),
        revoke("operator"),
        revoke("root"),
    ];
    assert_eq!(protected.map(is_permitted), [false; 7]);
}

#[test]
fn a_token_gets_other_policies_than_its_parent_only_with_sudo() {
    for (words, is_allowed) in [("update", false), ("update sudo", true)] {
        let world = given([
            acl_policy_written("app", &[]),
            acl_policy_written("job", &[("auth/token/create", words)]),
            holds_token("ana", &["job"], 0),
        ]);
        let scope = Scope::NewToken { has_role_policies: false, alias: None };
        let create = |policies| {
            via_vault_api(
                AclRequest::new(AclCapability::Update, "auth/token/create", scope.clone()),
                create_token("ana", policies),
            )
        };
        assert_eq!(
            [is_permitted(&world, "ana", create(&["job"])), is_permitted(&world, "ana", create(&["app"]))],
            [true, is_allowed]
        );
    }
}

#[test]
fn the_policy_of_a_namespace_applies_in_it_and_below_it() {
    let own = AclPolicy { namespace: Some(environment("team")), ..acl_policy("team/admin", ALL) };
    // The name of the environment `team--other` only looks like that of a child.
    let others = done(create_environment("team--other"));
    let world = given([namespace("team"), namespace("team/EU_west"), others, done(put_acl(own))]);
    let world = world.and(holds_token("ana", &["team/admin"], 0));
    assert!(!allows(&world, "ana", &request_for("read", "secret/data/db")));
    let in_namespace = |command| {
        let request = AclRequest { namespace: Some(environment("team")), ..request_for("update", "team/any") };
        is_permitted(&world, "ana", via_vault_api(request, command))
    };
    let child = environment_name("team/EU_west");
    for (name, is_inside) in [("team", true), (child.as_str(), true), ("team--other", false), ("production", false)] {
        let environment = environment(name);
        let path = path("db");
        let read = Command::Read { environment, path, version: None };
        assert_eq!(in_namespace(Box::new(|_| read)), is_inside, "{name}");
        assert_eq!(in_namespace(put_acl(acl_policy(&format!("{name}/app"), &[]))), is_inside, "{name}");
    }
    assert!(!in_namespace(query_audit("")) && !in_namespace(revoke("root")));
}
