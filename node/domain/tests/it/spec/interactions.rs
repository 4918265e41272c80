//! Interactions between parts of the domain: seals and promotions, alerts and logins, bound tokens and plans, and retries.
//!
//! A *promotion* is an approved copy of values to another environment. A *sealed* environment has its keys removed from memory.

use super::guard::{alerts, guard, sink};
use super::keys::{ask, rotate, seal, unseal};
use super::world::{HOME, STAGING, wrapped_key};
use super::*;
use node_domain::command::{SystemCommand, TokenSpec};
use node_domain::guard::{Difference, DifferenceKind, GuardCommand, PromotionItem, Severity};
use node_domain::identity::{
    Grants, IdentityCommand, IdentityEvent, LoginCommand, PasswordHash, PasswordLogin, SecondFactor, TotpSpec, UserSpec, WrapSpec,
};
use node_domain::ids::{Accessor, IdentityName};
use node_domain::keys::{KeysCommand, KeysReply, KeysSystemCommand, WrappedKeys};
use node_domain::policy::AccessContext;
use node_domain::replay::Requirement;
use node_domain::{Command, CommandReply, Event, Rejection, limits};

const SEALED: &str = "environment production is sealed: run holdfast env unseal production";

/// Plans a promotion of the current versions of these secrets from staging to production.
fn plan(items: &'static [(&'static str, DifferenceKind)]) -> Request {
    Box::new(move |world| {
        let newest = |place, secret_path| world.secret_in(place, secret_path).map_or(0, |secret| secret.newest);
        let item = |(secret_path, kind): &(&'static str, DifferenceKind)| PromotionItem {
            from: path(secret_path),
            from_version: newest(STAGING, secret_path),
            to: path(secret_path),
            to_version: newest(HOME, secret_path),
            difference: Difference { kind: *kind, ..Difference::default() },
        };
        let from = environment(STAGING);
        let to = environment(HOME);
        Command::Guard(Box::new(GuardCommand::PlanPromotion { from, to, items: items.iter().map(item).collect() }))
    })
}

fn newest_plan(world: &World) -> u64 {
    world.state.guard().promotions.plans().next_back().unwrap().id
}

fn apply(id: u64) -> Request {
    Box::new(move |world| {
        let count = world.state.guard().promotions.plan(id).map_or(0, |plan| plan.items_to_write().count());
        let sealed = (0..count).map(|index| world.seal(&format!("promoted {index}"))).collect();
        Command::Guard(Box::new(GuardCommand::ApplyPromotion { id, sealed }))
    })
}

fn approve(id: u64) -> Request {
    guard(GuardCommand::ApprovePromotion { id })
}

fn read_plan(id: u64) -> Request {
    guard(GuardCommand::ReadPromotion { id })
}

const NEW: &[(&str, DifferenceKind)] = &[("app/key", DifferenceKind::New)];

/// Ana has planned to promote `app/key`, and bob may approve.
fn world_with_plan() -> (World, u64) {
    let facts = [
        granted_in(STAGING, "ana", "promote read", "app/*"),
        granted_in(HOME, "ana", "promote", "app/*"),
        granted_in(HOME, "bob", "approve", "app/*"),
        added_in(STAGING, "app/key", 1),
        added("app/db", 1),
        added_in(STAGING, "app/db", 1),
    ];
    let world = given(facts).when("ana", plan(NEW)).then_is_done();
    let id = newest_plan(&world);
    (world, id)
}

#[test]
fn nothing_is_planned_approved_shown_or_applied_while_either_side_is_sealed() {
    for place in [HOME, STAGING] {
        let message = SEALED.replace(HOME, place);
        let (world, id) = world_with_plan();
        let world = world.when("bob", approve(id)).and(done(seal(place)));
        let sees_plan = |world: &World, who: &str| {
            let token = world.state.token_by_accessor(&world.accessor(who)).unwrap().clone();
            let context = AccessContext::at(&token, world.now);
            let plan = world.state.guard().promotions.plan(id).unwrap();
            world.state.may_see_promotion(&context, plan)
        };
        assert!(!sees_plan(&world, "ana"), "a listing must not show plans for a sealed environment");
        let outcome = world
            .when("ana", plan(NEW))
            .then_refuses(&message)
            .when("ana", read_plan(id))
            .then_refuses(&message)
            .when("ana", apply(id))
            .then_refuses(&message);
        let world = outcome.and(done(unseal(place)));
        assert!(sees_plan(&world, "ana"));
        world.when("ana", read_plan(id)).when("ana", apply(id)).then_versions([1]);
    }
}

#[test]
fn a_plan_into_a_sealed_environment_can_still_be_cancelled() {
    let (world, id) = world_with_plan();
    let world = world.and(done(seal(HOME)));
    world.when("bob", approve(id)).then_refuses(SEALED).when("ana", guard(GuardCommand::CancelPromotion { id })).then_is_done();
}

#[test]
fn a_check_of_the_rules_for_values_lists_nothing_of_a_sealed_environment() {
    let check = |name: Option<&'static str>| guard(GuardCommand::CheckRules { environment: name.map(environment) });
    given([done(seal(HOME))])
        .when("root", check(Some(HOME)))
        .then_refuses(SEALED)
        .when("root", check(None))
        .then_refuses(SEALED)
        .when("root", check(Some(STAGING)))
        .then_records(["rule.check staging - done"]);
}

#[test]
fn a_violation_message_suggests_no_path_in_a_sealed_environment() {
    given([granted_in(STAGING, "ana", "read", "*"), added_in(STAGING, "a", 1), done(seal(STAGING))])
        .when("ana", read("a"))
        .then_denies("ana has no access to production (a); the attempt was recorded as a violation");
}

/// Gives `who` a token with the policy `of-<who>` that is valid only in staging.
fn bound_to_staging(who: &'static str) -> Fact {
    Box::new(move |world| {
        let name = policy(format!("of-{who}").leak());
        let spec = TokenSpec::plain(world.next_token_hash(), principal(who), vec![name], 0);
        let hash = spec.hash;
        let environments = vec![environment(STAGING)];
        world.establish(Command::CreateToken(Box::new(TokenSpec { environments, ..spec })));
        world.use_token(who, hash);
    })
}

#[test]
fn a_token_bound_to_environments_reaches_no_other_one_whatever_its_policies_say() {
    let facts = || [granted("ana", "read list update create", "*"), added_in(STAGING, "a", 1), bound_to_staging("ana")];
    let violation = "ana has no access to production (a); the attempt was recorded as a violation. Did you mean staging:a?";
    let outcome = given(facts()).when("ana", read("a")).then_denies(violation);
    assert_eq!(alerts(&outcome.world), ["violation critical ana in production ×1"]);
    let in_staging = outcome.when("ana", read_in(STAGING, "a")).then_reads(["a v1"]);
    for request in [list("") as Request, search(""), watch(""), transact(vec![putting("a", None)]), copy("a", "b")] {
        let outcome = in_staging.world.clone().when("ana", request);
        assert!(outcome.rejection().is_violation(), "{}", outcome.rejection());
    }
    let token = in_staging.world.state.token_by_accessor(&in_staging.world.accessor("ana")).unwrap();
    let context = AccessContext::at(token, in_staging.world.now);
    assert!(!in_staging.world.state.list_filter(&context, &environment(HOME)).allows("a"));
    assert!(in_staging.world.state.list_filter(&context, &environment(STAGING)).allows("a"));
}

#[test]
fn an_environment_bound_token_has_no_system_access_and_sees_no_plans_for_other_environments() {
    let (world, id) = world_with_plan();
    let world = world.and(granted("ana", "tokens keys identities", "*")).and(bound_to_staging("ana"));
    world
        .when("ana", create_token("zoe", &["of-ana"]))
        .then_denies("ana may not see or change tokens (zoe): the token is valid in staging only")
        .when("ana", seal(HOME))
        .then_denies("ana may not see or change keys (production): the token is valid in staging only")
        .when("ana", read_plan(id))
        .then_refuses(&format!("promotion {id} does not exist"))
        .when("ana", guard(GuardCommand::CancelPromotion { id }))
        .then_refuses(&format!("promotion {id} does not exist"));
}

#[test]
fn a_requester_cannot_approve_with_a_token_they_created_under_another_name() {
    let world = given([
        granted_in(STAGING, "ana", "promote read", "*"),
        granted_in(HOME, "ana", "promote approve", "*"),
        granted("ana", "tokens", "*"),
        added_in(STAGING, "app/key", 1),
    ]);
    let mut world = world.when("ana", plan(NEW)).then_is_done();
    let id = newest_plan(&world);
    world.token_for("ana", "zoe", vec![policy("of-ana")], 0);
    world.when("zoe", approve(id)).then_denies(&format!(
        "zoe may not approve promotion {id} in production: you and the requester ana count as one person, because ana may hold a token \
         of zoe: ask another approver"
    ));
}

// Alerts.

fn identity_name(name: &str) -> IdentityName {
    IdentityName::parse(name).unwrap()
}

fn identity(command: IdentityCommand) -> Command {
    Command::Identity(Box::new(command))
}

/// Creates the user `ursula` with the policy `shared`.
fn user_ursula() -> [Fact; 2] {
    let grants = Grants { policies: vec![policy("shared")], ttl_ms: 60_000, ..Grants::default() };
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let spec = UserSpec { name: identity_name("ursula"), password, grants, requires_totp: false };
    [done(put_policy("shared", vec![rule("read", "*")])), done(Box::new(|_| identity(IdentityCommand::CreateUser(spec))))]
}

fn logs_in(is_password_correct: bool, token: [u8; 32]) -> Request {
    Box::new(move |world| {
        let credential = world.state.identity().user(&identity_name("ursula")).unwrap().credential;
        let user = identity_name("ursula");
        let factor = SecondFactor::None;
        Command::Login(Box::new(LoginCommand::Password(PasswordLogin {
            user,
            credential,
            password_fits: is_password_correct,
            factor,
            token,
        })))
    })
}

#[test]
fn the_failure_that_locks_a_user_raises_an_alert_and_no_other_failure_does() {
    let mut world = given(user_ursula());
    for failure in 1..=limits::LOGIN_FAILURES_MAX + 2 {
        let outcome = world.when("nobody", logs_in(false, [9; 32]));
        let raised = outcome.lines().contains(&"alert.raise - user ursula done".to_owned());
        assert_eq!(raised, failure == limits::LOGIN_FAILURES_MAX, "failure {failure}: {:?}", outcome.lines());
        world = outcome.world;
    }
    assert_eq!(alerts(&world), ["lockout warning user ursula ×1"]);
}

#[test]
fn a_second_unwrap_or_a_lookup_after_unwrapping_raises_an_alert() {
    let spec =
        || WrapSpec { hash: [9; 32], payload: wrapped_key("token"), about: "token of ana".into(), ttl_ms: 60_000, of: None };
    let wrap: Request = Box::new(move |_| identity(IdentityCommand::Wrap(spec())));
    let unwrap = || -> Request { Box::new(|_| Command::Login(Box::new(LoginCommand::Unwrap { hash: [9; 32] }))) };
    let lookup: Request = Box::new(|_| Command::Login(Box::new(LoginCommand::LookupWrapped { hash: [9; 32] })));
    let subject = "wrapped by root";
    let outcome = given([done(sink("chat", Severity::Critical)), done(wrap)]).when("nobody", unwrap());
    assert!(alerts(&outcome.world).is_empty());
    let outcome = outcome
        .when("nobody", unwrap())
        .then_records(["wrap.unwrap - - denied", &format!("alert.raise - {subject} done")])
        .when("nobody", lookup)
        .then_records(["wrap.lookup - - denied", &format!("alert.raise - {subject} done")]);
    assert_eq!(alerts(&outcome.world), [format!("unwrap-twice critical {subject} ×2")]);
    assert_eq!(outcome.world.state.guard().outbox.alerts().next().unwrap().owed.len(), 1, "it is queued for delivery");
    // After its TTL, the token can no longer be distinguished from an unknown one.
    let outcome = outcome.and(later_ms(60_000)).when("nobody", unwrap());
    assert!(matches!(outcome.rejection(), Rejection::NotLoggedIn(_)));
    assert_eq!(outcome.lines().len(), 1);
}

#[test]
fn alerts_for_seals_and_rotations_name_the_caller() {
    let root = |world: &World| {
        let keys = |environment_state: &node_domain::state::Environment| {
            let rewrapped = environment_state.metadata.keys.iter().map(|(version, _)| (*version, wrapped_key("again")));
            (environment_state.metadata.name.clone(), rewrapped.collect())
        };
        let system = world.state.keys().system().map(|(version, _)| (version, wrapped_key("again")));
        WrappedKeys { environments: world.state.environments().map(keys).collect(), system: system.collect() }
    };
    let rotated: fn(u32, WrappedKeys) -> Command =
        |version, wrapped| Command::System(Box::new(SystemCommand::Keys(KeysSystemCommand::RotateRoot { version, wrapped })));
    let outcome = given([granted("ana", "keys", "*")])
        .when("ana", rotate(HOME, 2))
        .when("ana", seal(HOME))
        .when("ana", unseal(HOME))
        .when("ana", ask(KeysCommand::SealNode { node: 3 }))
        .when("holdfast", Box::new(move |world| rotated(2, root(world))))
        // Repeating the same version is not a rotation.
        .when("holdfast", Box::new(move |world| rotated(2, root(world))));
    assert_eq!(
        alerts(&outcome.world),
        [
            "key note the key of production v2 ×1",
            "seal warning production sealed ×1",
            "seal warning production unsealed ×1",
            "seal warning node-3 sealed ×1",
            "key warning the root key v2 ×1",
        ]
    );
    let texts: Vec<_> = outcome.world.state.guard().outbox.alerts().map(|alert| alert.text.clone()).collect();
    assert_eq!(texts[0], "ana rotated the key of production to v2");
    assert_eq!(texts[1], "ana sealed production: its secrets cannot be read or written until it is unsealed");
}

#[test]
fn a_refused_rotation_or_seal_raises_nothing() {
    let outcome = given([]).when("root", rotate(HOME, 7)).when("root", unseal(HOME));
    assert!(alerts(&outcome.world).is_empty());
}

// Use limits.

/// A world in which `ana` has a token that may read and is limited to `uses` requests.
fn world_with_limited_token(uses: u32) -> World {
    let mut world = given([added("a", 1), done(put_policy("readers", vec![rule("read", "*")]))]);
    let spec = TokenSpec::plain(world.next_token_hash(), principal("ana"), vec![policy("readers")], 0);
    let hash = spec.hash;
    world.establish(Command::CreateToken(Box::new(TokenSpec { uses_max: uses, ..spec })));
    world.use_token("ana", hash);
    world
}

#[test]
fn a_refused_a_violating_and_a_malformed_request_each_use_up_a_limited_token() {
    let uses_left = |outcome: &world::Asked| {
        outcome.decision.events.iter().find_map(|event| match event {
            Event::Identity(IdentityEvent::TokenUsed { left, .. }) => Some(*left),
            _ => None,
        })
    };
    let outcome = world_with_limited_token(4).when("ana", put("a"));
    assert_eq!(uses_left(&outcome), Some(3));
    let outcome = outcome.when("ana", read("none")).then_refuses("secret none does not exist");
    assert_eq!(uses_left(&outcome), Some(2));
    let outcome = outcome.when("ana", malformed("a", "no sense in it"));
    assert_eq!(uses_left(&outcome), Some(1));
    let outcome = outcome.when("ana", read("a"));
    assert_eq!(uses_left(&outcome), Some(0));
    let outcome = outcome.when("ana", read("a")).then_is_not_authenticated();
    assert_eq!(uses_left(&outcome), None, "an exhausted token consumes no use");
}

// Retries.

#[test]
fn a_retried_promotion_returns_the_same_response_including_unchanged_items() {
    const MIXED: &[(&str, DifferenceKind)] = &[("app/db", DifferenceKind::Same), ("app/key", DifferenceKind::New)];
    let (world, _) = world_with_plan();
    let world = world.and(granted_in(HOME, "ana", "read", "app/*")).when("ana", plan(MIXED)).then_is_done();
    let id = newest_plan(&world);
    let outcome = world.when("bob", approve(id)).when_with_id(1, 1, "ana", apply(id)).then_versions([0, 1]);
    let digest = outcome.world.state.digest();
    let again = outcome
        .when_with_id(1, 1, "ana", apply(id))
        .then_versions([0, 1])
        .then_records([&format!("promotion.apply - promotion-{id} done")]);
    assert_eq!(again.world.state.digest(), digest);
}

#[test]
fn retried_approvals_sink_updates_and_rotations_return_the_same_response() {
    let (world, id) = world_with_plan();
    let outcome = world.when_with_id(2, 2, "bob", approve(id)).then_answers(CommandReply::Done);
    let outcome = outcome.when_with_id(2, 2, "bob", approve(id)).then_answers(CommandReply::Done);
    let version = |version| CommandReply::Keys(Box::new(KeysReply::Version(version)));
    outcome
        .when_with_id(3, 3, "root", sink("chat", Severity::Note))
        .then_answers(CommandReply::Done)
        .when_with_id(3, 3, "root", sink("chat", Severity::Note))
        .then_answers(CommandReply::Done)
        .when_with_id(4, 4, "root", rotate(HOME, 2))
        .then_answers(version(2))
        .when("root", rotate(HOME, 3))
        .when_with_id(4, 4, "root", rotate(HOME, 2))
        .then_answers(version(2))
        .when_with_id(5, 5, "root", seal(HOME))
        .then_answers(CommandReply::Done)
        .when_with_id(5, 5, "root", seal(HOME))
        .then_answers(CommandReply::Done);
}

#[test]
fn a_login_leaves_no_receipt_and_a_retry_with_the_same_token_creates_no_second_one() {
    let outcome = given(user_ursula()).when_with_id(1, 1, "nobody", logs_in(true, [9; 32]));
    let world = outcome.by("ursula").then_is_done();
    let tokens = world.state.tokens().count();
    let outcome = world.when_with_id(1, 1, "nobody", logs_in(true, [9; 32])).then_answers(CommandReply::Done);
    assert_eq!(outcome.world.state.tokens().count(), tokens);
    // The same request id with another token is a new login, and reveals nothing about the first.
    let outcome = outcome.when_with_id(1, 1, "nobody", logs_in(true, [8; 32]));
    assert_eq!(outcome.decision.accessor, Some(Accessor::from_hash(&[8; 32])));
    let outcome = outcome.when_with_id(1, 1, "nobody", logs_in(false, [7; 32]));
    assert!(matches!(outcome.rejection(), Rejection::NotLoggedIn(_)));
}

// Second factors of other users.

#[test]
fn enrolling_a_second_factor_requires_the_policies_of_the_user() {
    let enrol = || -> Request {
        Box::new(|_| {
            let name = identity_name("ursula");
            let sealed = wrapped_key("totp");
            let recovery = vec![[3; 32]];
            identity(IdentityCommand::EnrolTotp(TotpSpec { name, sealed, recovery }))
        })
    };
    given(user_ursula())
        .and(granted("helpdesk", "identities", "*"))
        .when("helpdesk", enrol())
        .then_denies_because("helpdesk may not grant policy shared in the system: only the holder of a policy may grant it")
        .when("root", enrol())
        .then_is_done();
}

// Replays.

#[test]
fn a_replay_requires_the_same_permission_as_the_original_request() {
    let assert_requires = |outcome: world::Asked, expected: &str| {
        let event = &outcome.decision.events[0];
        let actual = match Requirement::from_event(event) {
            Requirement::Nothing => "nothing".to_owned(),
            Requirement::Unknown => "unknown".to_owned(),
            Requirement::All(permissions) => {
                let permission = &permissions[0];
                let place = permission.environment.as_ref().map_or("the system", |name| name.as_str());
                format!("{} {} in {place}", permission.any_of[0].word(), permission.subject)
            }
        };
        assert_eq!(actual, expected, "{event:?}");
        outcome
    };
    let outcome = assert_requires(given(user_ursula()).when("root", rotate(HOME, 2)), "keys production in the system");
    let outcome = assert_requires(outcome.when("nobody", rotate(HOME, 3)), "keys production in the system");
    let outcome = assert_requires(outcome.when("root", seal(HOME)), "keys production in the system");
    let outcome = assert_requires(outcome.when("root", unseal(HOME)), "keys production in the system");
    let outcome = assert_requires(outcome.when("root", create_environment("qa")), "environments qa in the system");
    let outcome = assert_requires(outcome.when("nobody", create_environment("qb")), "environments qb in the system");
    let outcome =
        assert_requires(outcome.when("root", guard(GuardCommand::CheckRules { environment: None })), "governance  in the system");
    let outcome = outcome.when("nobody", logs_in(true, [9; 32]));
    let created = outcome.decision.events.iter().find(|event| matches!(event, Event::TokenCreated { .. })).unwrap();
    assert_eq!(Requirement::from_event(created), Requirement::Nothing, "a login needs no permission");
    let (world, id) = world_with_plan();
    assert_requires(world.when("bob", approve(id)).when("ana", guard(GuardCommand::CancelPromotion { id })), "nothing");
    let (world, id) = world_with_plan();
    assert_requires(world.when("bob", approve(id)), "unknown");
}
