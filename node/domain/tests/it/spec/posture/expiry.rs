//! Notices before a secret reaches the due date for its type.

use super::*;
use node_domain::rotation::When;
use node_domain::secret::MetadataPatch;

fn due_notice(world: &World, secret_path: &str) -> Option<Stage> {
    world.state.due_notice(&environment(HOME), &world.secret(secret_path), world.now)
}

#[test]
fn thirty_days_before_its_due_date_a_value_gets_a_notice_and_is_not_replaced() {
    let world = given([password_generated("ours"), password_written("theirs"), days_later(59)]);
    assert_eq!([due_notice(&world, "ours"), due_notice(&world, "theirs")], [None; 2]);
    let world = world.and(days_later(2));
    assert_eq!([due_notice(&world, "ours"), due_notice(&world, "theirs")], [Some(Stage::Expiring); 2]);
    world.when("root", rotate_expiring("ours")).then_fails_with("a due date replaces no value");
}

#[test]
fn an_owner_is_notified_once_for_each_version_and_stage() {
    let owned = MetadataPatch { owner: Some("payments".into()), ..MetadataPatch::default() };
    let world =
        given([password_written("key"), done(set_metadata("key", owned)), days_later(61), done(notify("key", Stage::Expiring))]);
    assert_eq!(guard::alerts(&world), ["expiry warning expiring in production: owner payments ×1"]);
    let world = world.and(days_later(1));
    assert_eq!(due_notice(&world, "key"), None);
    let world = world.and(days_later(30)).and(done(notify("key", Stage::Overdue))).and(days_later(300));
    assert_eq!(due_notice(&world, "key"), None);
    assert_eq!(due_notice(&world.and(done(put("key"))).and(days_later(61)), "key"), Some(Stage::Expiring));
}

#[test]
fn a_notice_waits_until_it_would_not_be_merged_into_an_earlier_alert() {
    let world = given([password_written("a"), password_written("b"), days_later(61), done(notify("a", Stage::Expiring))]);
    let world =
        world.when("root", notify("b", Stage::Expiring)).then_fails_with("due expiry notice in production does not exist");
    let world = world.and(later_ms(11 * 60_000)).when("root", notify("b", Stage::Expiring)).then_is_done();
    assert_eq!(guard::alerts(&world).len(), 2);
}

#[test]
fn a_changed_period_applies_to_existing_secrets_and_never_makes_one_unreadable() {
    let world = given([password_written("key"), days_later(8), done(set_periods(SecretType::Password, Some(10), Some(1)))]);
    assert_eq!(due_notice(&world, "key"), None);
    let world = world.and(done(set_periods(SecretType::Password, None, Some(3))));
    assert_eq!(due_notice(&world, "key"), Some(Stage::Expiring));
    let world = world.and(days_later(3));
    assert_eq!(due_notice(&world, "key"), Some(Stage::Overdue));
    let world = world.when("root", read("key")).then_reads(["new value"]).world;
    assert_eq!(due_notice(&world.and(done(set_periods(SecretType::Password, Some(0), None))).and(days_later(999)), "key"), None);
}

#[test]
fn a_lead_time_as_long_as_the_period_starts_halfway() {
    let world = given([password_generated("key"), done(set_periods(SecretType::Password, Some(30), None)), days_later(14)]);
    assert_eq!(due_notice(&world, "key"), None);
    assert_eq!(due_notice(&world.and(days_later(2)), "key"), Some(Stage::Expiring));
}

#[test]
fn a_schedule_or_a_ttl_takes_precedence_and_a_manual_schedule_gets_notices() {
    let never = done(rotation::ask(rotation::put_schedule(rotation::schedule(rotation::of("manual"), When::Never))));
    let short = done(put_about("short", MetadataPatch { kind: Some(SecretType::Password), ..valid_for_ms(70 * DAY_MS) }));
    let world = given([
        password_generated("daily"),
        rotation::daily("daily"),
        password_generated("manual"),
        never,
        short,
        days_later(61),
    ]);
    assert_eq!(
        ["daily", "manual", "short"].map(|secret_path| due_notice(&world, secret_path)),
        [None, Some(Stage::Expiring), None]
    );
}

#[test]
fn a_setting_without_effect_or_out_of_range_is_refused() {
    let change = |kind, period_ms| {
        ask(PostureCommand::SetExpiry(ExpiryChange { automatic: None, kind, periods: TypePeriods { period_ms, lead_ms: None } }))
    };
    for (request, message) in [
        (change(None, None), "name at least one setting"),
        (change(None, Some(DAY_MS)), "needs the type"),
        (change(Some(SecretType::Tls), None), "give the period or the lead time"),
        (change(Some(SecretType::Tls), Some(u64::MAX)), "between one second and ten years"),
    ] {
        given([]).when("root", request).then_fails_with(message);
    }
}
