//! Which writes a folder protection rule refuses, and which it allows.

use super::*;
use node_domain::areas::stores::{Direction, Route, RouteAction};
use node_domain::operation::Effect;
use node_domain::rotation::{GeneratorKind, RotationCommand, Target, When};
use node_domain::secret::SecretType;

const REFUSED: &str = "requires approval";

#[test]
fn no_operation_changes_a_protected_secret() {
    let full = matrix::full_world().without_invariant_checks();
    let secrets =
        |world: &World| world.state.environment(&environment(HOME)).unwrap().secrets.values().cloned().collect::<Vec<_>>();
    for operation in Operation::ALL.iter().filter(|operation| operation.effect() != Effect::Query) {
        let Sample::Asked(request) = matrix::samples::sample(*operation) else { continue };
        let mut world = full.clone();
        let command = request(&mut world);
        let before = secrets(&world);
        let same = command.clone();
        if secrets(&world.clone().when("root", Box::new(|_| same)).world) == before {
            assert_ne!(operation.effect(), Effect::SecretChange, "the sample of {} changes nothing", operation.word());
            continue;
        }
        // The samples of promotions and requests have one approval.
        let world = world.and(done(protect("", 2, &[]))).when("root", Box::new(|_| command)).then_fails_with("approval");
        assert_eq!(secrets(&world), before, "{}", operation.word());
    }
}

#[test]
fn writes_outside_the_folder_succeed_without_an_extra_record() {
    for request in [put("payroll/key"), put("pay"), put_in("staging", "pay/key")] {
        let outcome = world_with_protected_folder(1).when("root", request);
        assert!(outcome.answer.is_ok() && outcome.decision.events.len() == 1, "{:?}", outcome.lines());
    }
}

#[test]
fn a_secret_cannot_be_moved_into_or_out_of_a_protected_folder() {
    let world =
        world_with_protected_folder(1).and(added("free", 1)).when("paul", rename("pay/key", "out")).then_fails_with("--propose");
    world.when("paul", rename("free", "pay/in")).then_fails_with(REFUSED);
}

#[test]
fn a_narrower_rule_does_not_weaken_a_wider_one() {
    let world = world_with_protected_folder(2).and(by("paul", protect("pay/eu/", 1, &["paul"])));
    let world = world.when("paul", put("pay/eu/key")).then_fails_with("production:pay/ is protected, 2 approvals");
    let world = world.and(by("paul", propose_put("pay/eu/key"))).and(by("bea", approve()));
    world.when("paul", apply()).then_fails_with("1 of 2 approvals");
}

#[test]
fn a_rule_gets_stricter_at_once_and_weaker_only_with_approval() {
    let world = world_with_protected_folder(1).when("root", protect("new/", 0, &[])).then_fails_with("1 to 8 approvals");
    let world = world.when("root", protect("pay/", 1, &["paul"])).then_fails_with(REFUSED);
    let world = world.and(done(protect("pay/", 2, &[]))).when("root", protect("pay/", 1, &[])).then_fails_with(REFUSED);
    let world = world.and(by("paul", propose_rule(Some(folder_rule("pay/", 1, &["paul"]))))).and(by("bea", approve()));
    let world = world.when("paul", apply()).then_fails_with("1 of 2").and(by("bo", approve())).and(by("paul", apply()));
    assert!(
        world.when("paul", put("pay/key")).lines().iter().any(|line| line.starts_with("change.exception production pay/key"))
    );
}

#[test]
fn root_removes_a_rule_alone_only_after_the_approvers_had_time_to_object() {
    let after_override_delay = || later_ms(limits::RULE_OVERRIDE_DELAY_MS + 1000);
    let world = world_with_protected_folder(8)
        .and(by("paul", propose_rule(None)))
        .when("root", apply())
        .then_fails_with("0 of 8")
        .and(after_override_delay());
    world.clone().and(by("bea", reject())).when("root", apply()).then_fails_with("rejected");
    world.when("paul", apply()).then_fails_with("0 of 8").and(done(apply())).when("paul", put("pay/key")).then_is_done();
    world_with_protected_folder(1)
        .and(by("paul", propose_put("pay/key")))
        .and(after_override_delay())
        .when("root", apply())
        .then_fails_with("0 of 1");
}

#[test]
fn a_token_that_only_has_the_name_of_an_exception_is_not_exempt() {
    let mut world = given([done(protect("pay/", 1, &["deployer"]))]);
    world.rule("eve", None, "tokens create", "*", false);
    world.token_for("eve", "deployer", vec![policy("of-eve")], 0);
    world.when("deployer", put("pay/key")).then_fails_with("your exception applies only to a login");
}

#[test]
fn a_break_glass_grant_writes_with_a_record_of_the_bypass() {
    let outcome = under_a_grant().when("grant", put("pay/key"));
    assert!(outcome.lines().iter().any(|line| line.starts_with("change.bypass production pay/key")), "{:?}", outcome.lines());
}

#[test]
fn a_schedule_needs_its_exception_and_loses_it_when_it_is_deleted() {
    let set = |target| rotation::ask(rotation::put_schedule(rotation::schedule(target, When::Monthly)));
    let mut world = given([added("pay/key", 1), rotation::daily("pay/key"), done(protect("pay/", 1, &[]))]);
    for target in [Target::Folder("pay/eu/".into()), Target::Kind(SecretType::Password)] {
        world = world.when("root", set(target)).then_fails_with("--exclude schedule:");
    }
    let own_target = || rotation::of("pay/key");
    let world = world.and(done(set(own_target()))).and(done(set(Target::Folder("other/".into()))));
    let mut redirected = rotation::schedule(own_target(), When::Monthly);
    redirected.generator.length = 21;
    let world = world.when("root", rotation::ask(rotation::put_schedule(redirected))).then_fails_with("gets its values");
    let world =
        world.and(done(rotation::ask(RotationCommand::DeleteSchedule { environment: environment(HOME), target: own_target() })));
    world.when("root", set(own_target())).then_fails_with(REFUSED);
}

#[test]
fn a_generated_value_is_not_rotated_without_a_schedule() {
    let environment = environment(HOME);
    let secret_path = path("pay/key");
    let mut generator = Box::new(rotation::schedule(rotation::of("pay/key"), When::Never).generator);
    generator.kind = Some(GeneratorKind::Password);
    let set =
        RotationCommand::SetGenerator { environment: environment.clone(), path: secret_path.clone(), version: 1, generator };
    let world = given([added("pay/key", 1), done(rotation::ask(set))]);
    let now = RotationCommand::Now { environment, paths: vec![secret_path], reason: String::new(), is_emergency: false };
    world.and(done(protect("pay/", 1, &[]))).when("root", rotation::ask(now)).then_fails_with(REFUSED);
}

#[test]
fn a_store_writes_only_through_a_route_that_the_rule_names() {
    let pull = |name, prefix| stores::put_route(Route { direction: Direction::Pull, ..stores::push(name, prefix, "aws") });
    let world = given([stores::routes(), done(protect("", 1, &["route:named"])), done(stores::pull("rds/main"))]);
    assert_eq!(world.state.areas().changes.rules().next(), Some(&folder_rule("", 1, &["route:named", "route:rds"])));
    let world =
        world.when("root", pull("other", "new/")).then_fails_with("--exclude route:other").and(done(pull("named", "new/")));
    world.and(done(stores::change("named", RouteAction::Delete))).when("root", pull("named", "new/")).then_fails_with(REFUSED);

    let Sample::Asked(keep_theirs) = matrix::samples::sample(Operation::RouteResolve) else { unreachable!() };
    let mut world = given([]);
    let command = keep_theirs(&mut world);
    world.and(done(protect("app/", 1, &[]))).when("root", Box::new(|_| command)).then_fails_with(REFUSED);
}

#[test]
fn an_environment_with_a_rule_cannot_be_deleted() {
    let world = given([done(protect("pay/", 1, &[]))]);
    world.when("root", environment_deletion::delete_environment(HOME)).then_fails_with("protected folders");
}

#[test]
fn the_gauge_of_protected_folders_is_full_at_the_first_refusal() {
    let cap = node_domain::capacity::caps().find(|cap| cap.name == "protected-folders").unwrap();
    let mut world = given([]).without_invariant_checks();
    world.establish_all((0..cap.max).map(|number| protect(&format!("pay/{number}/"), 1, &[])));
    world.when("root", protect("pay/more/", 1, &[])).then_fails_with("is reserved for others");
}
