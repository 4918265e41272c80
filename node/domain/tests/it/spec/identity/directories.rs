//! LDAP logins, and the policies that users get from their directory groups.

use super::entities::are_one;
use super::*;
use node_domain::Rejection;
use node_domain::identity::{GROUPS, Issuer, IssuerKeys, JwtLogin, LdapLogin, PERSON};
use node_domain::policy::Rule;

/// Writes an LDAP role at this mount for users who have the claim, or for all users if there is no claim.
fn put_ldap_role(name: &str, mount: &str, claim: Option<(&str, &str)>, policy: &str) -> Request {
    identity_request(IdentityCommand::PutIssuer(Box::new(Issuer {
        name: identity_name(name),
        url: "ldaps://dc1.example.org".into(),
        audience: "-".into(),
        keys: IssuerKeys::for_ldap(mount),
        bound_claims: claim.into_iter().map(|(claim, wanted)| (claim.to_owned(), wanted.to_owned())).collect(),
        grants: login_grants(&[policy]),
        version: 0,
        updated: Stamp(0),
    })))
}

pub(super) fn role(name: &str, mount: &str, claim: Option<(&str, &str)>, policy: &str) -> Fact {
    done(put_ldap_role(name, mount, claim, policy))
}

fn world_with_ldap() -> World {
    let policies = ["staff", "ops", "hers", "admin"].map(|name| done(put_policy(name, vec![rule("read", "*")])));
    let world = policies.into_iter().fold(given([]), World::and);
    let roles = [
        role("ldap.people", "ldap", None, "staff"),
        role("ldap.groups.ops", "ldap", Some((GROUPS, "ops")), "ops"),
        role("ldap.groups.admin", "ldap", Some((GROUPS, "admin")), "admin"),
        role("ldap.users.ana", "ldap", Some((PERSON, "ana")), "hers"),
        role("corp.groups.ops", "corp", Some((GROUPS, "ops")), "admin"),
    ];
    roles.into_iter().fold(world, World::and)
}

/// A login of `name`, whose password the directory has accepted. The API lists the roles that may apply to the user.
fn ldap_login(issuer: &'static str, name: &'static str, roles: &'static [&'static str]) -> Request {
    Box::new(move |world| {
        let token = world.next_token_hash();
        world.use_token(name, token);
        let version = world.state.identity().issuer(&identity_name(issuer)).map_or(0, |issuer| issuer.version);
        let expires = world.now.plus_ms(30_000).as_clock_time();
        let person = JwtLogin { issuer: identity_name(issuer), version, subject: name.into(), id: String::new(), expires, token };
        let roles = roles.iter().map(|role| identity_name(role)).collect();
        let login = LdapLogin { person, groups: vec!["ops".to_owned()], roles, uses: 2, is_bare: true };
        Command::Login(Box::new(LoginCommand::Directory(Box::new(login))))
    })
}

#[test]
fn a_user_gets_the_policies_of_the_directory_their_groups_and_their_user_entry() {
    let named = &["ldap.groups.ops", "ldap.groups.admin", "ldap.users.ana", "corp.groups.ops", "ldap.groups.gone"];
    for (name, policies) in [("ana", &["staff", "ops", "hers"][..]), ("bob", &["staff", "ops"])] {
        let world = world_with_ldap().when("nobody", ldap_login("ldap.people", name, named)).then_is_done();
        let principal = format!("jwt/ldap.people/{name}");
        let token = world.state.tokens().find(|token| token.principal.as_str() == principal).unwrap();
        assert_eq!(token.policies.iter().map(|policy| policy.as_str()).collect::<Vec<_>>(), policies);
        assert_eq!(token.terms.uses_left, Some(2));
        let note = world.state.identity().token_attributes(&token.accessor).unwrap();
        assert!(note.is_bare && note.metadata["username"] == name, "{note:?}");
    }
}

#[test]
fn a_user_cannot_remove_a_denial_that_comes_from_their_directory_group() {
    let denial = Rule { deny: true, ..rule("read", "a") };
    let world = world_with_ldap().and(done(put_policy("no-a", vec![denial])));
    let world = world.and(done(put_policy("keepers", vec![rule("identities", "*")])));
    let world = world.and(role("ldap.people", "ldap", None, "keepers"));
    let world = world.and(role("ldap.groups.ops", "ldap", Some((GROUPS, "ops")), "no-a"));
    let world = world.when("nobody", ldap_login("ldap.people", "ana", &["ldap.groups.ops"])).then_is_done();
    let held = "you cannot change a policy that you hold, unless you hold the policy root";
    let refused = format!("jwt/ldap.people/ana may not remove policy no-a in the system: {held}");
    let without = put_ldap_role("ldap.groups.ops", "ldap", Some((GROUPS, "ops")), "keepers");
    let delete_role = identity_request(IdentityCommand::DeleteIssuer { name: identity_name("ldap.groups.ops") });
    let outcome = world.when("ana", without).then_denies(&refused).when("ana", delete_role).then_denies(&refused);
    outcome.and(role("ldap.groups.ops", "ldap", Some((GROUPS, "ops")), "keepers"));
}

#[test]
fn a_user_cannot_write_a_policy_that_a_directory_group_may_grant_them() {
    let writers = done(put_policy("writers", vec![rule("policies", "*")]));
    let world =
        world_with_ldap().and(writers).and(holds_token("boss", &["writers"], 0)).and(are_one(["boss", "jwt/ldap.people/ana"]));
    let widens = |name| put_policy(name, vec![rule("read update", "*")]);
    let expected = |name: &str, why: &str| format!("boss may not write policy {name} in the system: {why}");
    let unknown =
        "one of your LDAP groups may grant it to you: log in through LDAP again, or ask another administrator to change it";
    let world = world.when("boss", widens("admin")).then_denies_because(&expected("admin", unknown)).world;
    // Logging in through LDAP records which groups she is in.
    let named = &["ldap.groups.ops", "ldap.groups.admin"];
    let world = world.when("nobody", ldap_login("ldap.people", "ana", named)).then_is_done();
    let held =
        "it is held by a token with your name, or by a parent or child of your token: another administrator must change it";
    let world = world.when("boss", widens("ops")).then_denies_because(&expected("ops", held)).world;
    let world = world.when("boss", widens("admin")).then_versions([2]).world;
    // She may be a member of this group, which had no role when she logged in.
    let world = world.and(role("ldap.groups.dev", "ldap", Some((GROUPS, "dev")), "admin"));
    world.when("boss", widens("admin")).then_denies_because(&expected("admin", unknown));
}

#[test]
fn a_jwt_issuer_does_not_accept_ldap_logins() {
    let jwt_issuer = done(identity_request(IdentityCommand::PutIssuer(Box::new(Issuer {
        name: identity_name("ci"),
        url: "https://ci.example.org".into(),
        audience: "holdfast".into(),
        keys: IssuerKeys::Inline("{}".into()),
        bound_claims: Default::default(),
        grants: login_grants(&["staff"]),
        version: 0,
        updated: Stamp(0),
    }))));
    let outcome = world_with_ldap().and(jwt_issuer).when("nobody", ldap_login("ci", "ana", &[]));
    assert!(matches!(outcome.rejection(), Rejection::NotLoggedIn(_)), "{}", outcome.rejection());
}
