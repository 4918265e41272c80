//! `could_access` predicts the result of the principal's real request, in both policy languages.

use super::*;
use crate::oracle::rng::Rng;
use crate::spec::identity::entities::are_one;
use crate::spec::world::HOME;
use node_domain::identity::{Grants, IdentityCommand, LoginCommand, PasswordHash, PasswordLogin, SecondFactor, UserSpec};
use node_domain::ids::IdentityName;
use node_domain::policy::Capability;

const PATHS: [&str; 3] = ["team/ana/key", "team/bob/key", "shared"];
const NATIVE_PATTERNS: [&str; 4] = ["*", "team/*", "team/+/key", "shared"];
const VAULT_PATTERNS: [&str; 5] = ["*", "team/*", "team/+/key", "shared", "team/{{identity.entity.aliases.mount_10.name}}/*"];

/// `ana` has an entity and the policies `native` and `vault`. She has a user, but no token.
fn with_user() -> World {
    let mut world = given(PATHS.map(|secret_path| added(secret_path, 1)))
        .and(done(put_policy("native", Vec::new())))
        .and(acl_policy_written("vault", &[]));
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let grants = Grants { policies: vec![policy("native"), policy("vault")], ttl_ms: 3_600_000, ..Grants::default() };
    let spec = UserSpec { name: IdentityName::parse("ana").unwrap(), password, grants, requires_totp: false };
    world.establish(Command::Identity(Box::new(IdentityCommand::CreateUser(spec))));
    world.and(are_one(["ana", "jwt/idp/ana"])).without_invariant_checks()
}

fn logged_in(mut world: World) -> World {
    let user = IdentityName::parse("ana").unwrap();
    let token = world.next_token_hash();
    let credential = world.state.identity().user(&user).unwrap().credential;
    let login = PasswordLogin { user, credential, password_fits: true, factor: SecondFactor::None, token };
    world.establish(Command::Login(Box::new(LoginCommand::Password(login))));
    world.use_token("ana", token);
    world
}

fn ana_could_access(world: &World, capability: Capability, secret_path: &str) -> bool {
    world.state.could_access(&principal("ana"), capability, &environment(HOME), &[secret_path], world.now)
}

fn native_rules(rng: &mut Rng) -> Vec<Rule> {
    let count = rng.below(3);
    let random_rule = |_| {
        let capability_names = *rng.pick(&["read", "update", "read update delete"]);
        let pattern = *rng.pick(&NATIVE_PATTERNS);
        Rule { deny: rng.once_in(4), ..rule(capability_names, pattern) }
    };
    (0..count).map(random_rule).collect()
}

#[test]
fn could_access_agrees_with_real_requests_regardless_of_the_summary() {
    let start = with_user();
    let mut outcomes = [0; 2];
    for seed in 0..200 {
        let rng = &mut Rng::new(seed);
        let mut text = acl_policy("vault", &[]);
        for _ in 0..rng.below(4) {
            let capability_names = *rng.pick(&["read", "update", "read update delete", "deny"]);
            text.rules.push(acl_rule(&format!("{HOME}/data/{}", rng.pick(&VAULT_PATTERNS)), capability_names));
        }
        let vault = acl_request(AclCommand::Put { policy: Arc::new(text), summary: native_rules(rng) });
        let before = start.clone().and(done(vault)).and(done(put_policy("native", native_rules(rng))));
        let after = logged_in(before.clone());
        for at in PATHS {
            for (capability, request) in
                [(Capability::Read, read(at)), (Capability::Update, put(at)), (Capability::Delete, delete(at))]
            {
                let is_allowed = is_permitted(&after, "ana", request);
                let answers = [&before, &after].map(|world| ana_could_access(world, capability, at));
                assert_eq!(answers, [is_allowed; 2], "seed {seed}: {capability:?} on {at}");
                outcomes[usize::from(is_allowed)] += 1;
            }
        }
    }
    assert!(outcomes.iter().all(|count| *count > 300), "{outcomes:?}");
}

#[test]
fn templates_are_filled_and_constraints_can_be_met() {
    let mut text = acl_policy("vault", &[(&format!("{HOME}/data/{}", VAULT_PATTERNS[4]), "read")]);
    text.rules[0].constraints.wrapping_min_ms = 1000;
    let world = with_user().and(done(put_acl(text)));
    assert_eq!(PATHS.map(|secret_path| ana_could_access(&world, Capability::Read, secret_path)), [true, false, false]);
}

#[test]
fn a_denial_where_a_template_gives_access_is_no_violation() {
    let staging_rule = Rule { environment: Some(environment("staging")), ..rule("read", "*") };
    let world = with_user().and(acl_policy_written("vault", &[(&format!("{HOME}/data/{}", VAULT_PATTERNS[4]), "read")]));
    let world = logged_in(world.and(done(put_policy("native", vec![staging_rule]))));
    assert!(!world.when("ana", read("shared")).rejection().is_violation());
}
