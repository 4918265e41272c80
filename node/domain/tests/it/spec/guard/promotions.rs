//! A promotion copies values between environments atomically, following a plan that another person approved.

use super::*;
use node_domain::command::TokenSpec;
use node_domain::guard::{Difference, DifferenceKind, EnvironmentChange, PromotionItem};
use node_domain::limits;

fn item(world: &World, from: &str, to: &str, kind: DifferenceKind) -> PromotionItem {
    let newest = |environment, secret_path| world.secret_in(environment, secret_path).map_or(0, |secret| secret.newest);
    PromotionItem {
        from: path(from),
        from_version: newest("staging", from),
        to: path(to),
        to_version: newest("production", to),
        difference: Difference { kind, ..Difference::default() },
    }
}

/// Plans a promotion of these paths from staging to production, as if the API layer had just compared their current values.
pub(in crate::spec) fn plan(items: &'static [(&'static str, &'static str)]) -> Request {
    plan_kinds(items.iter().map(|(from, to)| (*from, *to, DifferenceKind::Changed)).collect())
}

pub(super) fn plan_kinds(items: Vec<(&'static str, &'static str, DifferenceKind)>) -> Request {
    Box::new(move |world| {
        let items = items.into_iter().map(|(from, to, kind)| item(world, from, to, kind)).collect();
        let from = environment("staging");
        let to = environment("production");
        Command::Guard(Box::new(GuardCommand::PlanPromotion { from, to, items }))
    })
}

pub(in crate::spec) fn approve(id: u64) -> Request {
    guard(GuardCommand::ApprovePromotion { id })
}

/// Applies a plan, as if the API layer had decrypted the sources and re-encrypted them for production.
pub(super) fn apply(id: u64) -> Request {
    Box::new(move |world| {
        let plan = world.state.guard().promotions.plan(id).map(|plan| plan.items_to_write().count());
        let sealed = (0..plan.unwrap_or(0)).map(|index| world.seal(&format!("promoted {index}"))).collect();
        Command::Guard(Box::new(GuardCommand::ApplyPromotion { id, sealed }))
    })
}

pub(super) fn require_approvals(approvals: u32) -> Request {
    let change = EnvironmentChange { approvals: Some(approvals) };
    guard(GuardCommand::SetEnvironment { environment: environment("production"), change })
}

/// Ana may read in staging and promote; bob and carol may approve. Staging has `app/db` and `app/key`, and production has `app/db` v1.
fn world() -> World {
    world_at(node_domain::operation::NEWEST_LEVEL)
}

fn world_at(level: u32) -> World {
    given_at(
        level,
        [
            granted_in("staging", "ana", "promote read", "app/*"),
            granted_in("production", "ana", "promote", "app/*"),
            granted_in("production", "bob", "approve", "app/*"),
            granted_in("production", "carol", "approve", "app/*"),
            added_in("staging", "app/db", 1),
            added_in("staging", "app/db", 2),
            added_in("staging", "app/key", 1),
            added("app/db", 1),
        ],
    )
}

pub(super) fn planned() -> (World, u64) {
    let world = world().when("ana", plan(&[("app/db", "app/db"), ("app/key", "app/key")])).then_is_done();
    let id = world.state.guard().promotions.plans().next_back().unwrap().id;
    (world, id)
}

fn status(world: &World, id: u64) -> &'static str {
    let plan = world.state.guard().promotions.plan(id).unwrap();
    plan.word(world.state.approvals_needed(plan), world.now)
}

#[test]
fn an_approved_plan_writes_all_versions_atomically_and_the_journal_records_both_sides() {
    let (world, id) = planned();
    assert_eq!(status(&world, id), "open");
    let world = world
        .when("bob", approve(id))
        .then_records([
            &format!("promotion.approve production promotion v{id} done"),
            &format!("alert.raise - promote {id} approved done"),
        ])
        .world;
    assert_eq!(status(&world, id), "approved");
    let world = world
        .when("ana", apply(id))
        .then_versions([2, 1])
        .then_records([
            "secret.compare staging app/db v2 done",
            "promotion.apply production app/db v2 done",
            "secret.compare staging app/key v1 done",
            "promotion.apply production app/key v1 done",
            &format!("promotion.apply production promotion v{id} done"),
            &format!("alert.raise - promotion {id} to production done"),
        ])
        .by("ana")
        .then_is_done();
    assert_eq!(status(&world, id), "applied");
    assert_eq!(world.secret("app/db").versions.last().unwrap().created_by, principal("ana"));
    world
        .when("ana", apply(id))
        .then_refuses(&format!("promotion {id} is applied, but must be open"))
        .when("root", read("app/key"))
        .then_reads(["promoted 1"]);
}

#[test]
fn a_plan_refused_by_a_rule_records_reads_up_to_the_refused_item() {
    use super::rules::{checked, put_rule, regex_rule};
    let (world, id) = planned();
    let world = world.when("bob", approve(id)).and(done(put_rule(regex_rule("strong"))));
    let apply_checked = move |broken: [Option<&'static str>; 2]| -> Request {
        Box::new(move |world| {
            let seal = |broken| {
                let sealed = world.seal("promoted");
                checked(world, sealed, node_domain::secret::SecretType::Generic, broken)
            };
            Command::Guard(Box::new(GuardCommand::ApplyPromotion { id, sealed: broken.map(seal).into() }))
        })
    };
    for (broken, read) in [([Some("strong"), None], vec!["app/db"]), ([None, Some("strong")], vec!["app/db", "app/key"])] {
        let outcome = world.clone().when("ana", apply_checked(broken));
        let events = outcome.decision.events.iter();
        let recorded_reads: Vec<_> = events
            .filter_map(|event| match event {
                node_domain::Event::SecretRead { environment, path, .. } => Some((environment.as_str(), path.as_str())),
                _ => None,
            })
            .collect();
        let read: Vec<_> = read.into_iter().map(|path| ("staging", path)).collect();
        assert_eq!(recorded_reads, read);
    }
}

#[test]
fn retrying_an_approval_does_not_reveal_the_promotion_after_permission_is_lost() {
    let (world, id) = planned();
    let world = world.when_with_id(1, 1, "bob", approve(id)).when_with_id(1, 1, "bob", approve(id)).then_is_done();
    let outcome = world.and(denied("bob", "approve", "*")).when_with_id(1, 1, "bob", approve(id));
    outcome.then_refuses(&format!("promotion {id} does not exist"));
}

#[test]
fn one_requester_can_neither_exhaust_the_promotion_limit_nor_repeat_a_plan() {
    let plan_to = |target: &'static str| plan(vec![("app/db", target)].leak());
    let mut world = world().when("ana", plan_to("app/db")).then_is_done();
    let id = world.state.guard().promotions.plans().next().unwrap().id;
    world =
        world.when("ana", plan_to("app/db")).then_refuses(&format!("the same plan of ana, promotion {id}, exists already")).world;
    for number in 1..16 {
        world = world.when("ana", plan_to(format!("app/{number}").leak())).then_is_done();
    }
    let outcome = world.when("ana", plan_to("app/16")).then_refuses("ana has 16 open promotions already, and the rest of the limit of 256 is reserved for others: apply, reject or cancel some");
    outcome.when("ana", guard(GuardCommand::CancelPromotion { id })).when("ana", plan_to("app/16")).then_is_done();
}

#[test]
fn a_requester_cannot_approve_their_own_plan_with_any_token() {
    let world = world().and(granted_in("production", "ana", "approve", "app/*"));
    let outcome = world.when("ana", plan(&[("app/db", "app/db")]));
    let id = outcome.world.state.guard().promotions.plans().next().unwrap().id;
    let expected = format!(
        "ana may not approve promotion {id} in production: the requester of a promotion cannot approve it: another principal must"
    );
    let world = outcome.when("ana", approve(id)).then_denies(&expected).world;
    // Another token of the same principal is the same principal.
    let mut world = world;
    world.token_for("root", "ana", vec![policy("of-ana")], 0);
    world.when("ana", approve(id)).then_denies(&expected);
}

/// Ana creates a token for `zoe` with her own permissions.
fn with_zoe() -> World {
    let world = world().and(granted_in("production", "ana", "approve", "app/*")).and(granted("ana", "tokens", "*"));
    world.and(Box::new(|world| world.token_for("ana", "zoe", vec![policy("of-ana")], 0)))
}

#[test]
fn the_creator_of_the_requesting_token_cannot_approve_even_after_it_is_revoked() {
    let expected = |id, who| {
        format!(
            "{who} may not approve promotion {id} in production: you and the requester zoe count as one person, because {who} may hold a \
             token of zoe: ask another approver"
        )
    };
    let outcome = with_zoe().when("zoe", plan(&[("app/db", "app/db")]));
    let id = outcome.world.state.guard().promotions.plans().next().unwrap().id;
    // Ana created zoe's token, and root created ana's.
    let world = outcome.when("ana", approve(id)).then_denies(&expected(id, "ana")).world;
    let world = world.when("root", approve(id)).then_denies(&expected(id, "root")).world;
    let world = world.when("ana", revoke("zoe")).then_is_done();
    let world = world.when("ana", approve(id)).then_denies(&expected(id, "ana")).world;
    world.when("bob", approve(id)).then_records([
        &format!("promotion.approve production promotion v{id} done"),
        &format!("alert.raise - promote {id} approved done"),
    ]);
}

#[test]
fn the_requester_cannot_approve_with_a_token_created_under_another_name() {
    let outcome = with_zoe().when("ana", plan(&[("app/db", "app/db")]));
    let id = outcome.world.state.guard().promotions.plans().next().unwrap().id;
    outcome.when("zoe", approve(id)).then_denies(&format!(
        "zoe may not approve promotion {id} in production: you and the requester ana count as one person, because ana may hold a token \
         of zoe: ask another approver"
    ));
}

#[test]
fn the_requester_cannot_approve_as_a_user_they_created() {
    use node_domain::identity::{Grants, IdentityCommand, LoginCommand, PasswordHash, PasswordLogin, SecondFactor, UserSpec};
    let name = || node_domain::ids::IdentityName::parse("zed").unwrap();
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let grants = Grants { policies: vec![policy("of-ana")], ttl_ms: 60_000, ..Grants::default() };
    let spec = UserSpec { name: name(), password, grants, requires_totp: false };
    let world = world().and(granted_in("production", "ana", "approve", "app/*")).and(granted("ana", "identities", "*"));
    let create: Request = Box::new(move |_| Command::Identity(Box::new(IdentityCommand::CreateUser(spec))));
    let world = world.when("ana", create).then_is_done();
    let log_in: Request = Box::new(move |world| {
        let token = world.next_token_hash();
        let credential = world.state.identity().user(&name()).unwrap().credential;
        world.use_token("zed", token);
        let login = PasswordLogin { user: name(), credential, password_fits: true, factor: SecondFactor::None, token };
        Command::Login(Box::new(LoginCommand::Password(login)))
    });
    let outcome = world.when("nobody", log_in).when("ana", plan(&[("app/db", "app/db")]));
    let id = outcome.world.state.guard().promotions.plans().next().unwrap().id;
    outcome.when("zed", approve(id)).then_denies_because(&format!(
        "zed may not approve promotion {id} in production: you and the requester ana count as one person, because ana created the login \
         of zed: ask another approver. If they are two people, have that confirmed for later requests: `holdfast user confirm zed --propose`"
    ));
}

#[test]
fn a_token_from_the_creator_of_the_requester_cannot_approve() {
    let world = with_zoe();
    let world = world.and(granted_in("vault", "ana", "identities", "token/create-orphan"));
    // Neither can an orphan.
    for orphan in [false, true] {
        let yan: Request = Box::new(move |world| {
            let spec = TokenSpec::plain(world.next_token_hash(), principal("yan"), vec![policy("of-ana")], 60_000);
            world.use_token("yan", spec.hash);
            Command::CreateToken(Box::new(TokenSpec { orphan, ..spec }))
        });
        let outcome = world.clone().when("ana", yan).when("zoe", plan(&[("app/db", "app/db")]));
        let id = outcome.world.state.guard().promotions.plans().next().unwrap().id;
        outcome.when("yan", approve(id)).then_fails_with("needs a person's own login");
    }
}

#[test]
fn the_creators_of_the_requesting_token_are_kept_with_the_plan_in_a_snapshot() {
    let world = with_zoe().when("zoe", plan(&[("app/db", "app/db")])).then_is_done();
    let id = world.state.guard().promotions.plans().next().unwrap().id;
    assert_eq!(world.state.guard().promotions.creators(id), [principal("ana"), principal("holdfast"), principal("root")]);
    crate::invariants::encoded_rows_round_trip_without_digest(&world.state);
}

#[test]
fn a_plan_needs_enough_approvals_from_distinct_approvers() {
    let (world, id) = planned();
    let world = world.and(done(require_approvals(2)));
    world
        .when("ana", apply(id))
        .then_refuses(&format!("promotion {id} is not approved yet: it has 0 of 2 approvals"))
        .when("bob", approve(id))
        .when("bob", approve(id))
        .then_refuses(&format!("approval of promotion {id} by bob exists already"))
        .when("ana", apply(id))
        .then_refuses(&format!("promotion {id} is not approved yet: it has 1 of 2 approvals"))
        .when("carol", approve(id))
        .when("ana", apply(id))
        .then_versions([2, 1]);
}

#[test]
fn a_plan_with_a_changed_source_or_target_is_refused_with_both_versions() {
    let (world, id) = planned();
    let stale_source = world.when("bob", approve(id)).and(added_in("staging", "app/db", 3)).when("ana", apply(id));
    stale_source.then_refuses("staging:app/db is at v3, not v2");
    let (world, id) = planned();
    let stale_target = world.when("bob", approve(id)).and(added("app/key", 1)).when("ana", apply(id));
    let outcome = stale_target.then_refuses("production:app/key already exists (version 1)");
    assert_eq!(outcome.world.secret("app/db").newest, 1, "nothing of it was written");
}

fn moved_in_staging(from: &'static str, to: &'static str) -> Request {
    Box::new(move |_| Command::Move { environment: environment("staging"), from: path(from), to: path(to), held: None })
}

#[test]
fn a_secret_that_replaces_the_approved_source_is_not_promoted() {
    let (world, id) = planned();
    let world = world.when("bob", approve(id)).then_is_done();
    // The approved source is moved away and a new secret is written at its path, in an attempt to match the approved version number.
    let world = world.and(done(moved_in_staging("app/key", "app/key-old"))).and(done(put_in("staging", "app/key")));
    world.clone().when("ana", apply(id)).then_refuses("staging:app/key is at v2, not v1");
    // Moving a secret from another path cannot match the version number either.
    let world = world.and(done(moved_in_staging("app/key", "app/key-2"))).and(done(put_in("staging", "app/other")));
    world
        .when("root", moved_in_staging("app/other", "app/key"))
        .then_refuses("app/other is at v1, not above v2, the last version that app/key had: copy it there instead")
        .when("ana", apply(id))
        .then_refuses("secret app/key does not exist");
}

#[test]
fn a_metadata_edit_makes_a_plan_stale_only_if_a_new_secret_would_inherit_it() {
    let edit =
        |environment_name: &'static str, secret_path: &'static str, metadata: node_domain::secret::MetadataPatch| -> Fact {
            done(Box::new(move |_| Command::SetMetadata {
                environment: environment(environment_name),
                path: path(secret_path),
                about: metadata,
                held: None,
            }))
        };
    let (world, id) = planned();
    let approved = world.when("bob", approve(id)).then_is_done();
    let password = of_type(node_domain::secret::SecretType::Password);
    for metadata in [valid_for_ms(3_600_000), password, tagged(&["partner"]), described("new")] {
        // A new secret gets the metadata of its source, and an existing one keeps its own.
        let outcome = approved.clone().and(edit("staging", "app/key", metadata.clone())).when("ana", apply(id));
        let stale = outcome.then_fails_with("staging:app/key is changed, but must be as it was reviewed");
        stale.when("ana", plan(&[("app/db", "app/db"), ("app/key", "app/key")])).then_is_done();
        for environment_name in ["staging", "production"] {
            approved.clone().and(edit(environment_name, "app/db", metadata.clone())).when("ana", apply(id)).then_versions([2, 1]);
        }
    }
}

#[test]
fn a_stale_plan_can_be_approved_and_is_reported_as_stale() {
    let (world, id) = planned();
    let is_stale_once_approved = |world: World| {
        let world = world.when("bob", approve(id)).then_is_done();
        world.state.is_promotion_stale(world.state.guard().promotions.plan(id).unwrap(), world.now)
    };
    assert!(is_stale_once_approved(world.clone().and(added_in("staging", "app/db", 3))));
    assert!(is_stale_once_approved(world.clone().and(added("app/key", 1))));
    assert!(!is_stale_once_approved(world));
}

#[test]
fn replacing_the_target_secret_makes_a_plan_stale() {
    let (world, id) = planned();
    let world = world.when("bob", approve(id)).then_is_done();
    world
        .and(done(rename("app/db", "app/db-old")))
        .and(done(put("app/db")))
        .when("ana", apply(id))
        .then_refuses("production:app/db is at v2, not v1");
}

#[test]
fn promoting_needs_permission_on_the_source_and_target_of_every_secret() {
    given([
        granted_in("staging", "ana", "promote read", "app/*"),
        granted_in("production", "ana", "promote", "app/key"),
        granted_in("production", "bob", "promote read", "*"),
        added_in("staging", "app/db", 1),
    ])
    .when("ana", plan(&[("app/db", "app/db")]))
    .then_denies("ana may not promote app/db in production: no rule allows it")
    .when("bob", plan(&[("app/db", "app/db")]))
    .then_denies("bob has no access to staging (app/db); the attempt was recorded as a violation");
}

#[test]
fn promote_permission_does_not_grant_read_permission() {
    let (world, _) = planned();
    world
        .when("ana", read("app/db"))
        .then_denies_because("ana may not read app/db in production: no rule allows it")
        .when("bob", read("app/db"))
        .then_denies("bob may not read app/db in production: no rule allows it");
}

#[test]
fn promoting_a_value_requires_read_permission_on_its_source() {
    let down: Request = Box::new(|_| {
        let secret_path = path("app/db");
        let difference = Difference::default();
        let items =
            vec![PromotionItem { from: secret_path.clone(), from_version: 1, to: secret_path, to_version: 2, difference }];
        let from = environment("production");
        let to = environment("staging");
        Command::Guard(Box::new(GuardCommand::PlanPromotion { from, to, items }))
    });
    let outcome = world().when("ana", down).then_denies_because("ana may not read app/db in production: no rule allows it");
    let outcome = outcome.then_records(["promotion.plan production app/db denied"]);
    outcome.when("ana", plan(&[("app/db", "app/db")])).then_is_done();
}

#[test]
fn applying_the_plan_of_another_user_requires_read_permission_on_its_source() {
    let (world, id) = planned();
    let world = world.and(granted_in("staging", "dan", "promote", "*")).and(granted_in("production", "dan", "promote", "*"));
    world
        .when("bob", approve(id))
        .when("dan", apply(id))
        .then_denies("dan may not read app/db in staging: no rule allows it")
        .and(granted_in("staging", "dan", "read", "app/*"))
        .when("dan", apply(id))
        .then_versions([2, 1]);
}

/// A plan for which the API layer found this kind of difference between the values.
pub(super) fn plan_with_difference(kind: DifferenceKind) -> Request {
    Box::new(move |world| {
        let names = |name: &str| vec![name.to_owned()];
        let added = names("port");
        let removed = names("host");
        let changed = names("password");
        let difference = Difference { kind, from_bytes: 7, to_bytes: 9, added, removed, changed };
        let items = vec![PromotionItem { difference, ..item(world, "app/db", "app/db", kind) }];
        let from = environment("staging");
        let to = environment("production");
        Command::Guard(Box::new(GuardCommand::PlanPromotion { from, to, items }))
    })
}

#[test]
fn a_plan_reveals_the_target_value_only_with_read_permission_and_is_recorded_as_a_comparison() {
    let difference_of = |world: &World| world.state.guard().promotions.plans().next_back().unwrap().items[0].difference.clone();
    let outcome = world().when("ana", plan_with_difference(DifferenceKind::Changed));
    let id = outcome.world.state.guard().promotions.plans().next().unwrap().id;
    let planned = format!("promotion.plan production promotion v{id} done");
    let notified = format!("alert.raise - promote {id} done");
    let outcome = outcome.then_records([&planned, &planned, "secret.compare production app/db v1 done", &notified]).by("ana");
    assert_eq!(
        difference_of(&outcome.world),
        Difference { kind: DifferenceKind::Changed, from_bytes: 7, ..Difference::default() }
    );
    // Asking again with another guess about the same versions is the same plan.
    let expected = format!("the same plan of ana, promotion {id}, exists already");
    let world = outcome.when("ana", plan_with_difference(DifferenceKind::Changed)).then_refuses(&expected).world;
    let world = world.and(granted_in("production", "ana", "read", "app/*"));
    let world = world.when("ana", plan_with_difference(DifferenceKind::Changed)).then_is_done();
    assert_eq!((difference_of(&world).to_bytes, difference_of(&world).changed), (9, vec!["password".to_owned()]));
}

#[test]
fn promote_without_read_permission_does_not_reveal_differences_in_the_plans_of_others() {
    let world = world().and(granted_in("production", "ana", "read", "app/*"));
    let world =
        world.and(granted_in("production", "dan", "promote", "*")).and(granted_in("production", "erin", "promote read", "*"));
    let world = world.when("ana", plan_with_difference(DifferenceKind::Changed)).then_is_done();
    let plan = world.state.guard().promotions.plans().next().unwrap();
    let sees = |who: &str| {
        let token = world.state.token(&world.credential(who)).unwrap();
        let context = node_domain::policy::AccessContext::at(token, world.now);
        assert!(world.state.may_see_promotion(&context, plan), "{who}");
        world.state.may_see_difference(&context, plan, &plan.items[0])
    };
    assert_eq!(["ana", "bob", "erin", "dan"].map(sees), [true, true, true, false]);
}

#[test]
fn a_plan_appears_not_to_exist_to_an_unrelated_caller() {
    let (world, id) = planned();
    let world = world.and(granted("dan", "read list", "*"));
    let expected = format!("promotion {id} does not exist");
    world
        .when("dan", guard(GuardCommand::ReadPromotion { id }))
        .then_refuses(&expected)
        .when("dan", approve(id))
        .then_refuses(&expected)
        .when("dan", apply(id))
        .then_refuses(&expected)
        .when("bob", guard(GuardCommand::ReadPromotion { id }))
        .then_records([&format!("promotion.read production promotion-{id} done")]);
}

#[test]
fn an_approver_can_reject_a_plan_and_only_the_requester_can_cancel_it() {
    let (world, id) = planned();
    let reject = |id| guard(GuardCommand::RejectPromotion { id, reason: "not today".into() });
    let world = world
        .when("ana", reject(id))
        .then_denies("ana may not approve app/db in production: no rule allows it")
        .when("bob", guard(GuardCommand::CancelPromotion { id }))
        .then_denies(&format!(
            "bob may not cancel promotion {id} in production: only the requester can cancel a promotion; others can reject it"
        ))
        .when("bob", reject(id))
        .when("ana", apply(id))
        .then_refuses(&format!("promotion {id} is rejected, but must be open"))
        .world;
    let world = world.when("ana", plan(&[("app/db", "app/db")])).then_is_done();
    let id = world.state.guard().promotions.plans().next_back().unwrap().id;
    world
        .when("ana", guard(GuardCommand::CancelPromotion { id }))
        .when("bob", approve(id))
        .then_refuses(&format!("promotion {id} is cancelled, but must be open"));
}

#[test]
fn a_plan_expires_after_a_day() {
    let (world, id) = planned();
    world
        .when("bob", approve(id))
        .and(later_ms(limits::PROMOTION_AGE_MS_MAX))
        .when("ana", apply(id))
        .then_refuses(&format!("promotion {id} is expired, but must be open"));
}

#[test]
fn an_unchanged_secret_is_not_written() {
    let items = vec![("app/db", "app/db", DifferenceKind::Same), ("app/key", "app/new", DifferenceKind::New)];
    let world = world().and(granted_in("production", "ana", "read", "app/*")).when("ana", plan_kinds(items)).then_is_done();
    let id = world.state.guard().promotions.plans().next().unwrap().id;
    let outcome = world.when("bob", approve(id)).when("ana", apply(id)).then_versions([0, 1]);
    assert_eq!(outcome.world.secret("app/db").newest, 1);
}

#[test]
fn a_correct_guess_of_an_unreadable_target_looks_like_a_wrong_one() {
    for kind in [DifferenceKind::Same, DifferenceKind::Changed] {
        let world = world().when("ana", plan_with_difference(kind)).then_is_done();
        let plan = world.state.guard().promotions.plans().next().unwrap();
        assert_eq!(plan.items[0].difference.kind, DifferenceKind::Changed);
        let id = plan.id;
        world.when("bob", approve(id)).when("ana", apply(id)).then_versions([2]);
    }
}

#[test]
fn a_new_secret_inherits_the_metadata_of_its_source() {
    let world = world().and(done(Box::new(|world| {
        let sealed = world.seal("x");
        Command::Put {
            environment: environment("staging"),
            path: path("app/tls"),
            sealed,
            expect: None,
            about: tagged(&["tier-1"]),
            patch: false,
        }
    })));
    let world = world.when("ana", plan(&[("app/tls", "app/tls")])).then_is_done();
    let id = world.state.guard().promotions.plans().next().unwrap().id;
    let world = world.when("bob", approve(id)).when("ana", apply(id)).then_is_done();
    assert_eq!(world.secret("app/tls").about.tags, ["tier-1"]);
}

#[test]
fn an_invalid_plan_is_refused() {
    let into_itself: Request = Box::new(|world| {
        let items = vec![item(world, "app/db", "app/db", DifferenceKind::New)];
        let from = environment("staging");
        let to = environment("staging");
        Command::Guard(Box::new(GuardCommand::PlanPromotion { from, to, items }))
    });
    world()
        .when("ana", into_itself)
        .then_refuses("a promotion needs two different environments: within one environment, copy the secret instead")
        .when("ana", plan(&[]))
        .then_refuses("a promotion must include 1 to 64 secrets")
        .when("ana", plan(&[("app/db", "app/x"), ("app/key", "app/x")]))
        .then_refuses("app/x is listed twice as a target")
        .when("ana", plan(&[("app/none", "app/x")]))
        .then_refuses("secret app/none does not exist");
}

#[test]
fn promotions_are_bounded_and_finished_ones_are_evicted() {
    let mut world = world();
    let names = (0..limits::PROMOTIONS_MAX / limits::OWN_PROMOTIONS_MAX).map(|number| &*format!("p{number}").leak());
    for name in names {
        for place in ["staging", "production"] {
            world = world.and(granted_in(place, name, "promote read", "app/*"));
        }
        for number in 0..limits::OWN_PROMOTIONS_MAX {
            world = world.when_unchecked(name, plan(vec![("app/db", &*format!("app/{number}").leak())].leak()));
        }
    }
    let full = "the limit of 256 open promotions is reached: apply, reject or cancel some";
    let world = world.when("ana", plan(&[("app/db", "app/db")])).then_refuses(full).world;
    let first = world.state.guard().promotions.plans().next().unwrap().id;
    let world = world.when("p0", guard(GuardCommand::CancelPromotion { id: first })).then_is_done();
    let world = world.when("ana", plan(&[("app/db", "app/db")])).then_is_done();
    assert!(world.state.guard().promotions.plan(first).is_none());
    assert_eq!(world.state.guard().promotions.plans().count(), limits::PROMOTIONS_MAX);
}

#[test]
fn a_retried_plan_request_creates_only_one_plan() {
    let outcome = world().when_with_id(7, 7, "ana", plan(&[("app/db", "app/db")]));
    let Ok(node_domain::CommandReply::Versions(first)) = outcome.answer.clone() else { panic!("{:?}", outcome.answer) };
    let again = outcome.when_with_id(7, 7, "ana", plan(&[("app/db", "app/db")]));
    assert_eq!(again.answer, Ok(node_domain::CommandReply::Versions(first)));
    assert_eq!(again.world.state.guard().promotions.plans().count(), 1);
}

#[test]
fn environment_settings_need_governance_permission_and_are_validated() {
    world()
        .when("root", require_approvals(9))
        .then_refuses("a promotion can require 0 to 8 approvals")
        .when("ana", require_approvals(0))
        .then_denies("ana may not see or change rules for values and settings of environments (production): no rule allows it")
        .when(
            "root",
            guard(GuardCommand::SetEnvironment { environment: environment("production"), change: EnvironmentChange::default() }),
        )
        .then_refuses("name at least one setting to change")
        .when("root", require_approvals(0))
        // Allowing promotions without any approval raises an alert.
        .then_records(["environment.set production - done", "alert.raise - promotions to production done"]);
}

#[test]
fn a_plan_that_needs_approval_notifies_people_and_pages_nobody() {
    let pager = |name: &str, kinds: Vec<AlertKind>| {
        let kind = SinkKind::PagerDuty;
        let url = "https://events.example.com".to_owned();
        let sealed = wrapped_key("sink");
        let sink = SinkSpec { name: sink_name(name), kind, place: url, sealed, least: Severity::Warning };
        done(guard(GuardCommand::PutRoutedSink { sink, kinds }))
    };
    let notified = |world: World| {
        let world = world.when("ana", plan(&[("app/db", "app/db")])).then_is_done();
        let requests = world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::Approval);
        requests.flat_map(|alert| &alert.owed).map(ToString::to_string).collect::<Vec<_>>()
    };
    let with_sinks = world().and(done(sink("chat", Severity::Warning))).and(done(sink("on-call", Severity::Critical)));
    let with_sinks = with_sinks.and(pager("pager", Vec::new())).and(pager("opted-in", vec![AlertKind::Approval]));
    assert_eq!(notified(with_sinks.clone()), ["chat", "opted-in"]);
    let newest = with_sinks.clone().and(pager("outcomes", vec![AlertKind::ApprovalOutcome]));
    let sinks = newest.state.guard().outbox.sinks_for(AlertKind::ApprovalOutcome, Severity::Note);
    assert_eq!(sinks.map(|sink| sink.name.to_string()).collect::<Vec<_>>(), ["outcomes"]);
    assert!(notified(with_sinks.and(done(require_approvals(0)))).is_empty());
}

#[test]
fn a_promotion_is_cancelled_when_its_requester_leaves() {
    use crate::spec::break_glass::{create_user, disable};
    let newest = node_domain::operation::NEWEST_LEVEL;
    // In a log of level 16 or below, it stays open.
    for (level, leaver, state) in [(newest, "ana", "cancelled"), (newest, "bob", "open"), (16, "ana", "open")] {
        let world = world_at(level).when("ana", plan(&[("app/db", "app/db")])).then_is_done();
        let id = world.state.guard().promotions.plans().next_back().unwrap().id;
        let world = world.and(done(create_user(leaver, &["of-bob"]))).and(done(disable(leaver)));
        assert_eq!(status(&world, id), state);
    }
}
