//! Every trigger, crossed with every kind of secret.
//!
//! A new trigger does not compile until `fires` and `expected` have it. A new kind does not compile until `kinds!` has examples of it.
//!
//! The kind of a secret is its `Custody`: who can replace its current value.

use super::*;
use node_domain::areas::posture::Stage;
use node_domain::decide::{Custody, Origin, Pin, Trigger};

const KEY: &str = "rds/key";
const DAILY: When = When::Every(DAY_MS);

/// Each kind is used as a value and as a pattern, so the compiler checks that the table is complete.
macro_rules! kinds {
    ($($kind:ident $(($detail:path))? => [$($outcome:ident: [$($fact:expr),*],)*],)+) => {{
        let _is_exhaustive = |custody: Custody| match custody { $(Custody::$kind $(($detail))?)|+ => () };
        vec![$((Custody::$kind $(($detail))?, vec![$((stringify!($($fact),*), Replaced::$outcome, boxed([$($fact),*]))),*])),+]
    }};
}

/// Which triggers replace a value.
#[derive(Clone, Copy, PartialEq)]
enum Replaced {
    Always,
    /// Every trigger except the cluster's own reactions to an incident or a finding.
    NotByReaction,
    /// A canary: only the triggers that would reveal it by skipping it.
    LikeItsNeighbours,
    OnRequest,
    ByName,
    Never,
}

#[test]
fn only_a_schedule_or_a_named_path_is_consent_to_replace_a_value() {
    let table = kinds! {
        Connected => [
            Always: [connected(of(KEY), DAILY)],
            Always: [connected(folder(), DAILY)],
            Always: [connected(of(KEY), DAILY), administrator()],
        ],
        Generated => [
            Always: [generated(), scheduled(folder(), DAILY)],
            Always: [daily(KEY)],
            Always: [zero_ttl(), daily(KEY)],
            Always: [generating_folder()],
            Always: [connected(of(KEY), DAILY), rotated_in_target(), daily(KEY), done(put(KEY)), generated()],
            Always: [generating_folder(), done(begin(KEY, "new")), done(step(KEY, RunStep::Ended)), scheduled(folder(), DAILY)],
        ],
        External(Origin::Entered) => [
            Never: [],
            Never: [scheduled(of(KEY), When::Never)],
            Never: [scheduled(folder(), DAILY)],
            Never: [scheduled(Target::Kind(SecretType::Password), DAILY)],
            Never: [generated(), scheduled(folder(), DAILY), done(put(KEY))],
            Never: [generated(), formless(of(KEY), 0), done(put(KEY))],
            Never: [formless(folder(), 48)],
        ],
        // The end-to-end tests cover copies, which need real fingerprints.
        External(Origin::Copied) => [],
        External(Origin::Disconnected) => [
            Never: [connected(folder(), DAILY), rotated_in_target(), scheduled(folder(), DAILY)],
            Never: [connected(folder(), DAILY), rotated_in_target(), generating_folder()],
            Never: [connected(folder(), DAILY), rotated_in_target(), daily(KEY)],
            Never: [connected(of(KEY), DAILY), rotated_in_target(), daily(KEY)],
            Never: [connected(of(KEY), DAILY), rotated_in_target(), daily(KEY), done(put(KEY))],
            Never: [connected(of(KEY), DAILY), rotated_in_target(), unscheduled(of(KEY)), daily(KEY)],
        ],
        External(Origin::Pulled) => [
            Never: [daily(KEY), stores::routes(), done(stores::pull(KEY))],
        ],
        External(Origin::Login) => [
            ByName: [generated(), administrator()],
            ByName: [generating_folder(), administrator()],
        ],
        Pinned(Pin::Unscheduled) => [
            ByName: [generated()],
            ByName: [generated(), zero_ttl()],
            ByName: [generated(), done(protection::add_canary(KEY))],
        ],
        Pinned(Pin::Never) => [
            ByName: [generated(), scheduled(of(KEY), When::Never)],
            ByName: [generated(), scheduled(folder(), When::Never)],
        ],
        Pinned(Pin::OnRequest) => [
            OnRequest: [connected(of(KEY), When::Never)],
        ],
        Pinned(Pin::ZeroTtl) => [
            ByName: [zero_ttl(), generating_folder()],
            ByName: [zero_ttl(), connected(folder(), DAILY)],
        ],
        Pinned(Pin::Cancelled) => [
            NotByReaction: [connected(of(KEY), DAILY), cancelled()],
        ],
        Pinned(Pin::Canary) => [
            LikeItsNeighbours: [daily(KEY), done(protection::add_canary(KEY))],
        ],
    };
    for (kind, examples) in table {
        for (facts, outcome, world) in examples {
            assert_eq!(world.state.custody(&environment(HOME), &world.secret(KEY)), kind, "[{facts}]");
            for &trigger in Trigger::ALL {
                assert_eq!(fires(trigger, World::clone(&world)), expected(trigger, outcome), "{trigger:?} on [{facts}]");
            }
        }
    }
}

#[test]
fn a_value_written_after_a_trigger_has_fired_is_not_replaced() {
    let world = break_glass::expose_by_grant(with([generated(), scheduled(folder(), DAILY)]), KEY);
    assert!(is_requested(&world));
    world.and(done(put(KEY))).when("nobody", begin(KEY, "random")).then_fails_with("was not generated by Holdfast");
}

#[test]
fn a_value_entered_after_a_request_is_not_replaced() {
    let world = with([generated(), scheduled(folder(), DAILY), requested(), done(put(KEY))]);
    world.when("nobody", begin(KEY, "random")).then_fails_with("was not generated by Holdfast");
}

#[test]
fn a_schedule_for_an_entered_value_needs_a_connection_or_a_generator() {
    let plain = Schedule { generator: Generator::default(), ..schedule(of(KEY), DAILY) };
    with([]).when("root", ask(put_schedule(plain))).then_fails_with("or `--generate`");
}

#[test]
fn a_value_that_lost_its_connection_is_not_rotated_on_request() {
    let in_grace: fn() -> Fact = || Box::new(|world| world.establish_all([begin(KEY, "new"), finish(KEY)]));
    for rotated in [rotated_in_target, in_grace] {
        for detached in [daily(KEY), scheduled(of(KEY), When::Never), unscheduled(of(KEY))] {
            let world = with([generated(), connected(of(KEY), DAILY), rotated(), detached]);
            for is_emergency in [false, true] {
                world.clone().when("root", request(is_emergency)).then_fails_with("a connection that it no longer has");
            }
            world.and(connected(of(KEY), DAILY)).when("root", request(true)).then_is_done();
        }
    }
}

#[test]
fn a_request_from_before_the_connection_was_lost_generates_no_value() {
    let world = with([connected(of(KEY), DAILY), rotated_in_target(), requested(), daily(KEY)]);
    world.when("nobody", begin(KEY, "random")).then_fails_with("a connection that it no longer has");
}

#[test]
fn a_schedule_keeps_its_connection_while_nothing_else_shows_that_the_target_uses_its_values() {
    for target in [of(KEY), folder(), Target::Kind(SecretType::Password)] {
        let detach = || ask(put_schedule(schedule(target.clone(), DAILY)));
        let world = with([connected(target.clone(), DAILY)]);
        let world = world.when("root", detach()).then_fails_with("would lose its connection orders-db");
        world.clone().and(rotated_in_target()).when("root", detach()).then_is_done();
        world.and(unscheduled(target.clone())).when("root", detach()).then_is_done();
    }
    with([connected(of("rds/unwritten"), DAILY), daily("rds/unwritten")]);
}

#[test]
fn the_owner_of_a_skipped_value_gets_expiry_notices() {
    let world = with([scheduled(folder(), DAILY), later_ms(61 * DAY_MS)]);
    assert_eq!(world.state.due_notice(&environment(HOME), &world.secret(KEY), world.now), Some(Stage::Expiring));
}

#[test]
fn a_schedule_that_skips_a_value_does_not_extend_its_ttl() {
    let world = with([done(put_about(KEY, valid_for_ms(DAY_MS))), scheduled(folder(), When::BeforeExpiry(1))]);
    world.and(later_ms(2 * DAY_MS)).when("root", read(KEY)).then_fails_with("expired");
}

#[test]
fn a_ttl_of_zero_is_refused_as_an_exemption_from_a_schedule() {
    with([generating_folder()]).when("root", set_metadata(KEY, valid_for_ms(0))).then_fails_with("--never");
}

#[test]
fn removing_a_ttl_under_a_schedule_needs_update() {
    let world = with([done(set_metadata(KEY, valid_for_ms(DAY_MS))), generating_folder(), granted("eve", "metadata", "*")]);
    world.when("eve", set_metadata(KEY, valid_for_ms(0))).then_fails_with("a TTL of 0 decides");
}

#[test]
fn a_target_confirms_only_the_versions_that_were_replaced_there() {
    let confirmed =
        |world: &World| world.state.rotation().environment(&environment(HOME)).in_target.get(&world.secret(KEY).id).cloned();
    let world = with([daily(KEY), done(begin(KEY, "new")), done(step(KEY, RunStep::Ended))]);
    assert_eq!(confirmed(&world), None);
    let world = world.and(connected(of(KEY), DAILY)).and(rotated_in_target()).and(rotated_in_target());
    assert_eq!(confirmed(&world), Some(2..4));
    assert_eq!(confirmed(&world.and(done(put(KEY))).and(rotated_in_target())), Some(5..6));
    let older_cluster = given_at(8, [added(KEY, 1), connected(of(KEY), DAILY), rotated_in_target()]);
    assert_eq!(confirmed(&older_cluster), None);
}

/// In a debug build, the table's worlds would not fit on a test's stack.
fn boxed<const N: usize>(facts: [Fact; N]) -> Box<World> {
    Box::new(with(facts))
}

fn expected(trigger: Trigger, outcome: Replaced) -> bool {
    use Replaced::{Always, ByName, LikeItsNeighbours, Never, NotByReaction, OnRequest};
    match trigger {
        Trigger::Schedule => matches!(outcome, Always | NotByReaction | LikeItsNeighbours),
        Trigger::BreakGlass | Trigger::Detection | Trigger::Pdca => outcome == Always,
        Trigger::Offboarding => matches!(outcome, Always | NotByReaction),
        Trigger::Reader => matches!(outcome, Always | NotByReaction | OnRequest),
        Trigger::Selection => !matches!(outcome, ByName | Never),
        Trigger::Named => outcome != Never,
    }
}

/// Whether the trigger's own commands start a rotation.
fn fires(trigger: Trigger, world: World) -> bool {
    let secret = world.secret(KEY);
    match trigger {
        Trigger::Schedule if world.state.rotation().environment(&environment(HOME)).schedule(&secret).is_none() => false,
        Trigger::Schedule => {
            let world = world.when("nobody", begin(KEY, "random")).world;
            world.state.rotation().environment(&environment(HOME)).runs.contains_key(&secret.id)
        }
        // The handler of `rotate now` makes these selections.
        Trigger::Offboarding | Trigger::Reader | Trigger::Selection => {
            world.state.may_replace(trigger, &environment(HOME), &secret)
        }
        Trigger::Named => is_requested(&world.when("root", request(false)).world),
        Trigger::BreakGlass => is_requested(&break_glass::expose_by_grant(world, KEY)),
        Trigger::Detection => is_requested(&protection::attempt_protective_rotation(world, KEY)),
        Trigger::Pdca => is_requested(&posture::attempt_pdca_rotation(world, KEY)),
    }
}

fn is_requested(world: &World) -> bool {
    world.state.rotation().environment(&environment(HOME)).queued.contains_key(&world.secret(KEY).id)
}

/// A person has written a password, and then these facts hold.
fn with<const N: usize>(facts: [Fact; N]) -> World {
    let world = given([done(put_about(KEY, of_type(SecretType::Password)))]);
    facts.into_iter().fold(world, World::and)
}

fn folder() -> Target {
    Target::Folder("rds/".into())
}

fn passwords() -> Generator {
    Generator { kind: Some(GeneratorKind::Password), ..Generator::default() }
}

fn generated() -> Fact {
    done(Box::new(|world| {
        let version = world.secret(KEY).newest;
        let generator = Box::new(passwords());
        command(RotationCommand::SetGenerator { environment: environment(HOME), path: path(KEY), version, generator })
    }))
}

fn unscheduled(target: Target) -> Fact {
    done(ask(RotationCommand::DeleteSchedule { environment: environment(HOME), target }))
}

fn scheduled(target: Target, when: When) -> Fact {
    done(ask(put_schedule(schedule(target, when))))
}

/// A schedule that does not say what to generate. A `length` of 0 is the default.
fn formless(target: Target, length: u32) -> Fact {
    done(ask(put_schedule(Schedule { generator: Generator { length, ..Generator::default() }, ..schedule(target, DAILY) })))
}

fn generating_folder() -> Fact {
    done(ask(put_schedule(Schedule { generator: passwords(), ..schedule(folder(), DAILY) })))
}

fn connected(target: Target, when: When) -> Fact {
    Box::new(|world| {
        world.establish_all([put_connection(None), put_schedule(Schedule { when, ..schedule_with_target(target) })].map(ask))
    })
}

fn administrator() -> Fact {
    done(ask(put_connection(Some(KEY))))
}

fn zero_ttl() -> Fact {
    done(set_metadata(KEY, valid_for_ms(0)))
}

fn requested() -> Fact {
    done(request(false))
}

fn request(is_emergency: bool) -> Request {
    let environment = environment(HOME);
    let paths = vec![path(KEY)];
    ask(RotationCommand::Now { environment, paths, reason: "a drill".into(), is_emergency })
}

fn rotated_in_target() -> Fact {
    Box::new(|world| world.establish_all([begin(KEY, "new"), finish(KEY), step(KEY, RunStep::Ending), step(KEY, RunStep::Ended)]))
}

fn cancelled() -> Fact {
    let cancel = ask(RotationCommand::Cancel { environment: environment(HOME), path: path(KEY) });
    Box::new(|world| world.establish_all([begin(KEY, "new"), cancel, step(KEY, RunStep::Undone)]))
}
