//! After a grant: rotation of what was read, and the review.
//!
//! Break-glass is emergency access that two other people approve. A *profile* defines it, and a *grant* is an activated request.

use super::*;
use node_domain::areas::break_glass::{ExposureState, RequestKind};
use node_domain::keys::KeysSystemCommand;
use node_domain::rotation::{RunStep, When};

fn states(world: &World) -> Vec<ExposureState> {
    activity(world).exposures.values().map(|exposure| exposure.state).collect()
}

fn after_reading(world: World) -> World {
    world.and(activated()).and(by("grant", read("db/password"))).and(by("ana", end())).and(due_steps_done())
}

fn scheduled() -> World {
    with_profile(profile()).and(rotation::daily("db/password"))
}

#[test]
fn a_secret_that_is_rotated_only_on_request_needs_manual_replacement() {
    let never = rotation::put_schedule(rotation::schedule(rotation::of("db/password"), When::Never));
    let world = after_reading(with_profile(profile()).and(done(rotation::ask(never))));
    assert_eq!(states(&world), [ExposureState::NeedsReplacement]);
}

#[test]
fn a_scheduled_secret_is_rotated_and_resolved_once_the_old_value_is_revoked() {
    let world = after_reading(scheduled());
    assert_eq!(states(&world), [ExposureState::Rotating]);
    assert!(world.state.rotation().environment(&environment(HOME)).queued.contains_key(&world.secret("db/password").id));
    assert_eq!(alerts(&world)[4..], ["ended", "review due"]);
    let world = world.and(done(rotation::begin("db/password", "new"))).and(due_steps_done());
    assert_eq!((world.secret("db/password").newest, states(&world)), (2, vec![ExposureState::Rotating]));
    let world = world.and(done(rotation::step("db/password", RunStep::Ended))).and(due_steps_done());
    assert_eq!((states(&world), world.state.open_exposures(newest(&world))), (vec![ExposureState::Rotated], 0));
}

#[test]
fn a_secret_in_its_grace_period_is_rotated_when_that_ends() {
    let world = after_reading(scheduled().and(done(rotation::begin("db/password", "read"))));
    assert_eq!(states(&world), [ExposureState::Rotating]);
    let world = world.and(done(rotation::step("db/password", RunStep::Ended)));
    assert!(world.state.rotation().environment(&environment(HOME)).queued.contains_key(&world.secret("db/password").id));
    let world = world.and(done(rotation::begin("db/password", "new"))).and(done(rotation::step("db/password", RunStep::Ended)));
    assert_eq!(states(&world.and(due_steps_done())), [ExposureState::Rotated]);
}

#[test]
fn a_rotation_waits_for_a_sealed_environment() {
    let world = scheduled().and(activated()).and(by("grant", read("db/password"))).and(done(keys::seal(HOME)));
    let world = world.and(by("ana", end())).and(due_steps_done());
    assert_eq!(states(&world), [ExposureState::Exposed]);
    assert_eq!(states(&world.and(done(keys::unseal(HOME))).and(due_steps_done())), [ExposureState::Rotating]);
}

#[test]
fn other_secrets_stay_listed_until_someone_stores_another_value() {
    let value = |fingerprint: u8| {
        put_sealed("db/password", move |world| node_domain::sealed::Sealed {
            reuse: node_domain::sealed::Fingerprints::Unparsed([fingerprint; 16]),
            ..world.seal("value")
        })
    };
    let world = after_reading(with_profile(profile()).and(done(value(1))));
    assert_eq!(states(&world), [ExposureState::NeedsReplacement]);
    let world = world.and(done(value(1))).and(due_steps_done());
    assert_eq!(states(&world), [ExposureState::NeedsReplacement], "the same value again replaces nothing");
    assert_eq!(states(&world.and(done(value(2))).and(due_steps_done())), [ExposureState::Replaced]);
}

#[test]
fn destroying_what_was_read_does_not_count_as_replacing_it_until_the_review() {
    let world = scheduled().and(activated()).and(by("grant", read("db/password"))).and(by("grant", destroy("db/password")));
    let world = world.and(by("ana", end())).and(due_steps_done());
    assert_eq!(states(&world), [ExposureState::NeedsReplacement]);
    assert_eq!(states(&world.and(by("ben", review())).and(due_steps_done())), [ExposureState::Replaced]);
}

#[test]
fn a_move_exposes_the_older_versions_too() {
    let world = with_profile(profile()).and(done(put("db/password"))).and(activated());
    let world = world.and(by("grant", rename("db/password", "public/db")));
    assert_eq!(activity(&world).exposures.keys().map(|key| key.version).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn a_value_that_the_requester_wrote_under_the_grant_does_not_prevent_the_rotation() {
    let world = scheduled().and(activated()).and(by("grant", read("db/password"))).and(by("grant", put("db/password")));
    assert_eq!(states(&world.and(by("ana", end())).and(due_steps_done())), [ExposureState::Rotating]);
}

#[test]
fn another_person_signs_off_the_review_after_the_end() {
    let world = active().when("ben", review()).then_fails_with("is active, but must be ended");
    let world = world.and(by("ana", end())).when("ana", review()).then_fails_with("a person other than the requester must");
    let empty = on_newest(|id| BreakGlassCommand::Review { id, notes: " ".into() });
    let world = world.when("ben", empty).then_fails_with("a review needs notes");
    let world = world.and(granted("aud", "audit", "*")).when("aud", review()).then_fails_with("only the profile's reviewers");
    let world = world.and(by("ben", review()));
    assert_eq!(status(&world.when("cat", review()).then_fails_with("is reviewed, but")), Status::Reviewed);
}

#[test]
fn an_overdue_review_blocks_the_requesters_next_grant() {
    let world = active().and(by("ana", end())).and(due_steps_done()).and(later_ms(72 * HOUR_MS - MINUTE_MS));
    let first = newest(&world).id();
    let early =
        world.clone().and(by("ana", request())).and(by("ben", approve())).and(by("cat", approve())).and(later_ms(MINUTE_MS));
    early.when("ana", activate()).then_fails_with(&format!("the review of your request {first} is overdue"));
    let world = world.and(later_ms(MINUTE_MS)).and(due_steps_done()).when("ana", request()).then_fails_with("is overdue");
    let world = world.and(later_ms(HOUR_MS)).and(due_steps_done()).and(later_ms(24 * HOUR_MS)).and(due_steps_done());
    assert_eq!(alerts(&world).iter().filter(|subject| *subject == "review overdue").count(), 2);
    world.and(by("dan", review())).when("ana", request()).then_is_done();
}

#[test]
fn a_root_token_from_the_unseal_keys_opens_a_review_and_is_not_restricted() {
    let mut world = scheduled().and(done(keys::system_command(KeysSystemCommand::MintRoot { token: [8; 32], ttl_ms: 0 })));
    world.use_token("minted", [8; 32]);
    let world = world.and(by("minted", read("db/password"))).and(by("minted", put_policy("new", vec![])));
    assert_eq!((newest(&world).request.kind, status(&world), activity(&world).entries()), (RequestKind::Root, Status::Active, 2));
    let world = world.when("minted", review()).then_fails_with("a person other than the requester must");
    let world = world.and(later_ms(72 * HOUR_MS)).and(due_steps_done());
    assert_eq!(alerts(&world), ["review overdue"]);
    let world = world.and(granted("gus", "governance", "break-glass/*")).and(by("gus", review())).and(due_steps_done());
    assert_eq!((status(&world), states(&world)), (Status::Reviewed, vec![ExposureState::NeedsReplacement]));
    assert_eq!(world.when("minted", read("db/password")).lines().len(), 1);
}

#[test]
fn a_token_that_the_root_token_created_does_not_review_it() {
    let mut world =
        with_profile(profile()).and(done(keys::system_command(KeysSystemCommand::MintRoot { token: [8; 32], ttl_ms: 0 })));
    world.use_token("minted", [8; 32]);
    world.use_token("zed", [9; 32]);
    let spec = TokenSpec { orphan: true, ..TokenSpec::plain([9; 32], principal("zed"), vec![policy("root")], HOUR_MS) };
    world.establish_as("minted", Command::CreateToken(Box::new(spec)));
    world.when("zed", review()).then_fails_with("a person other than the requester must");
}

#[test]
fn requests_without_a_grant_are_evicted_first() {
    let world = active().and(by("ana", end())).and(due_steps_done()).and(by("ben", review())).and(later_ms(HOUR_MS));
    let reviewed = newest(&world).id();
    let churn =
        |world: World, _| world.and(later_ms(3 * MINUTE_MS)).when_unchecked("ana", request()).when_unchecked("ana", withdraw());
    let world = (0..limits::BREAK_GLASS_INCIDENTS_MAX).fold(world, churn).and(by("ana", request()));
    let known = &world.state.areas().break_glass;
    assert_eq!((known.incidents().count(), known.incident(reviewed).is_some()), (limits::BREAK_GLASS_INCIDENTS_MAX, true));
}
