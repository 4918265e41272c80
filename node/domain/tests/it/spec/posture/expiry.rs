//! Rotations and notices before a secret reaches the expiry date for its type.

use super::*;
use node_domain::areas::posture::ExpiryStep::{self, Notify, Rotate};
use node_domain::rotation::When;
use node_domain::secret::MetadataPatch;

fn expiry_step(world: &World, secret_path: &str) -> Option<ExpiryStep> {
    world.state.expiry_step(&environment(HOME), &world.secret(secret_path), world.now)
}

#[test]
fn thirty_days_before_expiry_a_generated_value_is_rotated_and_any_other_gets_a_notice() {
    let world = given([password_generated("ours"), password_written("theirs"), days_later(59)]);
    assert_eq!((expiry_step(&world, "ours"), expiry_step(&world, "theirs")), (None, None));
    let world = world.when("root", rotate_expiring("ours")).then_fails_with("expiring secret in production does not exist");
    let world = world.and(days_later(2));
    assert_eq!((expiry_step(&world, "ours"), expiry_step(&world, "theirs")), (Some(Rotate), Some(Notify(Stage::Expiring))));
    let world = world.when("root", rotate_expiring("theirs")).then_fails_with("does not exist");
    let outcome = world.when("root", rotate_expiring("ours")).by("holdfast");
    let outcome = outcome.then_records(["expiry.rotate production - done", "rotation.now production ours done"]);
    assert_eq!(expiry_step(&outcome.world, "ours"), None, "it is requested once");
}

#[test]
fn an_owner_is_notified_once_for_each_version_and_stage() {
    let owned = MetadataPatch { owner: Some("payments".into()), ..MetadataPatch::default() };
    let world =
        given([password_written("key"), done(set_metadata("key", owned)), days_later(61), done(notify("key", Stage::Expiring))]);
    assert_eq!(guard::alerts(&world), ["expiry warning expiring in production: owner payments ×1"]);
    let world = world.and(days_later(1));
    assert_eq!(expiry_step(&world, "key"), None);
    let world = world.and(days_later(30)).and(done(notify("key", Stage::Overdue))).and(days_later(300));
    assert_eq!(expiry_step(&world, "key"), None);
    assert_eq!(expiry_step(&world.and(done(put("key"))).and(days_later(61)), "key"), Some(Notify(Stage::Expiring)));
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
fn an_upgraded_cluster_only_notifies_until_an_operator_agrees() {
    let from_a_release = given([members::at_feature_level(6)]);
    let from_before_levels = given([days_later(1)]);
    for world in [from_a_release, from_before_levels] {
        let world = world.and(password_generated("key")).and(days_later(61));
        assert_eq!(expiry_step(&world, "key"), Some(Notify(Stage::Expiring)));
        assert_eq!(expiry_step(&world.and(done(set_automatic(true))), "key"), Some(Rotate));
    }
    assert_eq!(given([at_posture_level()]).state.areas().posture.expiry().automatic, None, "a new cluster needs no record");
}

/// A cluster of version 0.1.0 between the two entries that raise its level.
fn world_mid_upgrade() -> World {
    let outcome = given([members::at_feature_level(6)]).when("nobody", members::announce(1, 8));
    outcome.then_records(["member.announced - node-1 done", "level.raised - features v7 done"]).then_is_done()
}

#[test]
fn nothing_is_rotated_while_the_level_rises_however_that_ends() {
    let same = members::report_members(&[(1, "a", true)]);
    let joined = members::report_members(&[(1, "a", true), (2, "b", false)]);
    for (next, level) in [(same, 8), (members::announce(1, 8), 8), (joined, 7), (members::announce(1, 7), 7)] {
        let world = world_mid_upgrade().and(password_generated("key")).and(days_later(61));
        assert_eq!(expiry_step(&world, "key"), None);
        let world = world.when("root", rotate_expiring("key")).then_fails_with("does not exist");
        let world = world.when("nobody", next).then_is_done();
        assert_eq!((world.state.members().level(), expiry_step(&world, "key")), (level, Some(Notify(Stage::Expiring))));
    }
}

#[test]
fn what_an_operator_sets_while_the_level_rises_is_kept() {
    let finished = |change| world_mid_upgrade().and(done(change)).and(done(members::report_members(&[(1, "a", true)])));
    assert_eq!(finished(set_automatic(true)).state.areas().posture.expiry().automatic, Some(true));
    let world = finished(set_periods(SecretType::Password, Some(10), Some(1)));
    let settings = world.state.areas().posture.expiry();
    assert_eq!((settings.automatic, settings.types.len()), (Some(false), 1));
}

#[test]
fn a_cluster_that_began_with_expiry_keeps_rotating_at_the_next_level() {
    let world = given([at_posture_level(), members::at_feature_level(8), password_generated("key"), days_later(61)]);
    assert_eq!(expiry_step(&world, "key"), Some(Rotate));
}

#[test]
fn a_changed_period_applies_to_existing_secrets_and_never_makes_one_unreadable() {
    let world = given([password_written("key"), days_later(8), done(set_periods(SecretType::Password, Some(10), Some(1)))]);
    assert_eq!(expiry_step(&world, "key"), None);
    let world = world.and(done(set_periods(SecretType::Password, None, Some(3))));
    assert_eq!(expiry_step(&world, "key"), Some(Notify(Stage::Expiring)));
    let world = world.and(days_later(3));
    assert_eq!(expiry_step(&world, "key"), Some(Notify(Stage::Overdue)));
    let world = world.when("root", read("key")).then_reads(["new value"]).world;
    assert_eq!(expiry_step(&world.and(done(set_periods(SecretType::Password, Some(0), None))).and(days_later(999)), "key"), None);
}

#[test]
fn a_lead_time_as_long_as_the_period_starts_halfway() {
    let world = given([password_generated("key"), done(set_periods(SecretType::Password, Some(30), None)), days_later(14)]);
    assert_eq!(expiry_step(&world, "key"), None);
    assert_eq!(expiry_step(&world.and(days_later(2)), "key"), Some(Rotate));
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
        ["daily", "manual", "short"].map(|secret_path| expiry_step(&world, secret_path)),
        [None, Some(Notify(Stage::Expiring)), None]
    );
}

#[test]
fn changing_the_type_of_a_generated_value_needs_update() {
    let world = given([password_generated("ours"), password_written("theirs"), granted("ana", "metadata", "*")]);
    let world = world.when("ana", set_metadata("theirs", of_type(SecretType::Token))).then_is_done();
    world
        .when("ana", set_metadata("ours", of_type(SecretType::Token)))
        .then_fails_with("the type decides when this generated value");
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
