//! Announcements of maintenance.

use super::*;
use node_domain::areas::posture::limits::WINDOWS_MAX;

#[test]
fn an_announcement_and_its_cancellation_each_raise_an_alert() {
    let world = given([done(announce("an upgrade", DAY_MS)), done(cancel_maintenance())]);
    let id = world.state.areas().posture.windows().last().unwrap().id;
    assert_eq!(
        guard::alerts(&world),
        ["announced", "cancelled"].map(|verb| format!("maintenance warning maintenance {id} {verb} ×1"))
    );
    world.when("root", cancel_maintenance()).then_fails_with("does not exist");
}

#[test]
fn a_window_needs_one_line_of_text_and_a_duration_of_at_most_a_week() {
    for (text, duration_ms) in [(" ", DAY_MS), ("two\nlines", DAY_MS), ("a", 0), ("a", 8 * DAY_MS)] {
        assert!(given([]).when("root", announce(text, duration_ms)).answer.is_err(), "{text:?} {duration_ms}");
    }
}

#[test]
fn windows_are_bounded_and_cancelled_or_past_ones_are_evicted() {
    let announced = |world: World| world.when("root", announce("a", DAY_MS));
    let world = (0..WINDOWS_MAX).fold(given([]).without_invariant_checks(), |world, _| announced(world).then_is_done());
    let world = announced(world).then_fails_with("the limit of 32 maintenance windows is reached");
    let world = announced(world.and(done(cancel_maintenance()))).then_is_done();
    assert_eq!(world.state.areas().posture.windows().count(), WINDOWS_MAX);
    assert_eq!(announced(world.and(days_later(3))).then_is_done().state.areas().posture.windows().count(), 1);
}
