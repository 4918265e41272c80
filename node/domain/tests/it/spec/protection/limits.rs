//! The limit on distinct secrets, and rate limits. Both are decided with each read.

use super::*;
use node_domain::{CommandReply, Rejection};

fn at_the_limit() -> World {
    given([secrets_added(), distinct_secrets_limit(2), by("mal", read("app/a")), by("mal", read("app/b"))])
}

#[test]
fn the_read_beyond_the_limit_is_denied_and_suspends_in_the_same_decision() {
    let outcome = at_the_limit().when("mal", read("app/a")).then_reads(["app/a v1"]).when("mal", read("app/c"));
    assert_eq!(outcome.rejection().code(), "read-limit");
    assert_eq!(active_measures(&outcome.world), [(Action::Suspend, "mal")]);
    let alert = last_alert(&outcome.world);
    assert_eq!(alert.id, newest_measure(&outcome.world).alert);
    assert!(alert.text.starts_with("mal reached the limit of 2 distinct secrets in 1h"), "{}", alert.text);
    outcome.when("mal", read("app/a")).then_fails_with("the principal is suspended by protective measure");
}

#[test]
fn a_bulk_read_gets_exactly_the_limit() {
    let items = ["app/a", "app/a", "app/missing", "app/b", "app/c", "app/b"].map(|secret_path| (secret_path, None)).to_vec();
    let outcome = given([secrets_added(), distinct_secrets_limit(2)]).when("mal", read_many(items));
    let Ok(CommandReply::Readable(items)) = &outcome.answer else { panic!("{:?}", outcome.answer) };
    assert_eq!(items.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, true, false, true, false, true]);
    assert_eq!(active_measures(&outcome.world), [(Action::Suspend, "mal")]);
}

#[test]
fn a_copy_counts_as_a_read_and_a_new_token_shares_the_count() {
    at_the_limit().when("mal", copy("app/c", "app/mine")).then_fails_with("the limit on distinct secrets is reached");
    let world = at_the_limit().and(holds_token("mal", &["of-mal"], 0));
    world.when("mal", read("app/c")).then_fails_with("the limit on distinct secrets is reached");
}

#[test]
fn a_secret_is_counted_for_one_window() {
    at_the_limit().and(later_ms(HOUR_MS - 1000)).when("mal", read("app/c")).then_fails_with("the limit");
    let world = at_the_limit().and(later_ms(HOUR_MS)).and(by("mal", read("app/c"))).and(by("mal", read("app/a")));
    world.when("mal", read("app/b")).then_fails_with("the limit");
}

#[test]
fn a_new_leader_has_the_counts_and_the_measures() {
    let with_new_leader = |mut world: World| {
        world.state = crate::invariants::restored(&world.state);
        let filler = node_domain::Event::Observed { operation: Operation::CatchUp, environment: None, subject: String::new() };
        world.recorded(vec![filler])
    };
    let world = with_new_leader(at_the_limit()).when("mal", read("app/c")).then_fails_with("the limit");
    with_new_leader(world).when("mal", read("app/a")).then_fails_with("suspended");
}

#[test]
fn lifting_the_suspension_starts_the_count_again() {
    let world = at_the_limit().when("mal", read("app/c")).world.and(done(lift_measure()));
    world.when("mal", read("app/c")).then_reads(["app/c v1"]);
}

#[test]
fn a_silence_exempts_from_the_limit_until_it_expires() {
    let world = at_the_limit().and(done(silence(RuleKind::DistinctSecrets, "m*", "production:app/c")));
    world.clone().when("mal", read("app/bait")).then_fails_with("the limit");
    let world = world.when("mal", read("app/c")).then_is_done().and(done(unsilence()));
    world.when("mal", read("app/c")).then_fails_with("the limit");
}

#[test]
fn without_the_limit_a_read_is_one_record() {
    let world = given([secrets_added(), canary_with_actions(&[Action::Suspend])]);
    world.when("mal", read("app/a")).then_records(["secret.read production app/a v1 done"]);
}

#[test]
fn a_rate_limit_counts_every_item_and_starts_again_each_minute() {
    let slow = RuleChange { reads_per_minute: Some(2), ..with_actions(&[Action::RateLimit]) };
    let world = given([secrets_added(), done(set(RuleKind::Volume, slow)), done(report(RuleKind::Volume, Some("mal")))]);
    let outcome = world.and(by("mal", read("app/a"))).when("mal", read_many(vec![("app/a", None), ("app/b", None)]));
    assert!(
        matches!(&outcome.answer, Ok(CommandReply::Readable(items)) if items[0].is_ok() && items[1].is_err()),
        "{:?}",
        outcome.answer
    );
    let outcome = outcome.when("mal", read("app/a"));
    assert!(matches!(outcome.rejection(), Rejection::Throttled { retry_ms: 59_000..=60_001, .. }), "{}", outcome.rejection());
    let world = outcome.when("mal", list("app/")).then_is_done();
    world.and(later_ms(MINUTE_MS)).when("mal", read("app/a")).then_is_done();
}
