//! One requester or profile cannot exhaust the limits that all of them share.
//!
//! Break-glass is emergency access that two other people approve. A *profile* defines it, and a *grant* is an activated request.

use super::*;

fn request_with(profile: &str) -> Request {
    let profile = name(profile);
    Box::new(|_| {
        command(BreakGlassCommand::Request { profile, reason: "down".into(), ttl_ms: 0, is_drill: false, nonce: [9; 16] })
    })
}

fn two_profiles() -> World {
    with_profile(profile()).and(done(put_profile(Profile { name: name("web"), ..profile() }))).without_invariant_checks()
}

fn withdrawn(world: World) -> World {
    world.when_unchecked("ana", request()).when_unchecked("ana", withdraw())
}

#[test]
fn unreviewed_grants_of_one_profile_do_not_block_another_profile() {
    let round = |world: World, _| {
        let steps = [("ana", request()), ("ben", approve()), ("cat", approve()), ("ana", activate()), ("ana", end())];
        steps.into_iter().fold(world, |world, (who, step)| world.when_unchecked(who, step))
    };
    let world = (0..400).fold(two_profiles(), round).when("ana", request()).then_fails_with("profile db has 400 unfinished");
    world.when("ana", request_with("web")).then_is_done();
}

#[test]
fn unused_requests_are_limited_per_hour() {
    let world = (0..limits::BREAK_GLASS_UNUSED_REQUESTS_MAX).fold(two_profiles(), |world, _| withdrawn(world));
    let world = world.when("ana", request()).then_fails_with("ana made 30 requests with profile db within an hour");
    world.and(by("ana", request_with("web"))).and(later_ms(HOUR_MS)).when("ana", request()).then_is_done();
}

#[test]
fn a_flood_of_alerts_evicts_only_alerts_of_the_same_series() {
    let world = two_profiles().and(activated()).and(by("ana", set_password("dan")));
    let world = (0..600).fold(world, |world, _| withdrawn(world.and(later_ms(3 * MINUTE_MS))));
    let outbox = &world.state.guard().outbox;
    assert!(outbox.counts().dropped > 100);
    for kept in ["activated", "approved by ben", "ana reset the password"] {
        assert!(outbox.alerts().any(|alert| alert.subject.ends_with(kept)), "{kept}");
    }
}
