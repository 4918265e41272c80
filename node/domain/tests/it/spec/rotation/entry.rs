//! Who may choose the user whose password is rotated in a target, and the password that gives access to it.

use super::*;

/// New values of `at` are the password of this user.
pub(crate) fn of_user(at: &str, user: &str) -> RotationCommand {
    let mut schedule = schedule_with_target(of(at));
    schedule.outside.as_mut().unwrap().user = user.into();
    put_schedule(schedule)
}

#[test]
fn choosing_the_user_to_rotate_requires_read_access_to_the_admin_secret() {
    let world = given([added("db/admin", 1), added("eve/x", 1), granted("eve", "governance read update", "eve/*")]);
    // She gets the same denial whether or not the connection exists.
    let denied = "eve may not see or change rules for values and settings of environments (orders-db): no rule allows it";
    let asked = world.when("eve", ask(of_user("eve/x", "billing"))).then_denies(denied);
    let world = asked.and(done(ask(put_connection(Some("db/admin")))));
    let asked = world.when("eve", ask(of_user("eve/x", "billing"))).then_denies(denied);
    let alone = ask(put_schedule(schedule(of("eve/x"), When::Never)));
    let world = asked.when("eve", alone).then_is_done().and(granted("eve", "read", "db/admin"));
    world.when("eve", ask(of_user("eve/x", "billing"))).then_is_done();
}

#[test]
fn governance_of_a_connection_does_not_extend_to_a_secret_of_the_same_name() {
    let world = given([added("orders-db", 1), granted("ana", "governance", "~databases/config/*")]);
    let world = world.when("ana", ask(put_connection(None))).then_is_done();
    let asked = world.when("ana", ask(put_schedule(schedule(of("orders-db"), When::Never))));
    asked.then_denies("ana may not see or change rules for values and settings of environments (orders-db): no rule allows it");
}

#[test]
fn a_deny_rule_applies_to_a_connection_by_name_or_by_path() {
    let name = "orders-db";
    let path = "~databases/config/orders-db";
    for (allowed, denied_pattern) in [(name, path), (path, name)] {
        let world = given([granted("ana", "governance", allowed), denied("ana", "governance", denied_pattern)]);
        let asked = world.when("ana", ask(put_connection(None)));
        asked.then_denies(&format!("ana may not see or change rules for values and settings of environments (orders-db): policy of-ana denies {denied_pattern}"));
    }
}

#[test]
fn a_folder_or_type_schedule_never_applies_to_a_database_admin_secret() {
    const ADMIN: &str = "~connections/orders-db";
    let everything = Target::Kind(SecretType::Generic);
    let world = given([
        added("db/a", 1),
        added(ADMIN, 1),
        done(ask(put_connection(None))),
        done(ask(put_schedule(schedule_with_target(everything)))),
    ]);
    let changes = |world: &World, at: &str| world.state.may_rotate_now(&environment(HOME), &path(at), false).is_ok();
    assert!(changes(&world, "db/a") && !changes(&world, ADMIN));
    let folder = Target::Folder("~connections/".into());
    let asked = world.when("root", ask(put_schedule(schedule(folder, When::Never))));
    let asked = asked.then_refuses("each database administrator needs its own schedule: name one secret");
    let asked = asked.when("root", ask(put_schedule(on_request(ADMIN))));
    assert!(changes(&asked.then_is_done(), ADMIN), "it has one of its own");
}

#[test]
fn a_refused_rotation_restarts_after_a_new_value_is_written_and_rotation_is_requested() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let refused = RunStep::Refused { why: "no".into() };
    let world = world.when("nobody", step("db/a", refused)).when("nobody", step("db/a", RunStep::Undone)).then_is_done();
    let environment = environment(HOME);
    let paths = vec![path("db/a")];
    let now = RotationCommand::Now { environment: environment.clone(), paths, reason: String::new(), is_emergency: false };
    let asked = world.when("root", put("db/a")).when("root", ask(now));
    let asked = asked.then_records(["rotation.cancel production db/a done", "rotation.now production db/a done"]);
    let home = asked.world.state.rotation().environment(&environment);
    assert_eq!((home.runs.len(), home.queued.len()), (0, 1), "it begins with the new value");
}

#[test]
fn writing_a_value_that_may_reach_a_rotation_target_requires_read_permission() {
    const DENIED: &str =
        "eve may not read db/a in production: no rule allows it; a value written there may be sent to a rotation target";
    let world = given([
        added("db/a", 1),
        added("eve/x", 1),
        granted("eve", "create update", "db/*"),
        granted("eve", "read delete", "eve/*"),
        daily_with_target("db/a"),
    ]);
    // The write is allowed, because a rotation only starts from a value that can log in as the user that it names.
    let world = world.when("eve", put("db/a")).then_writes(2).when("nobody", begin("db/a", "drawn")).then_is_done();
    let onto = || transact(vec![putting("db/a", None)]);
    for asked in [put("db/a"), rollback("db/a", 1), copy_if("eve/x", "db/a", 2), onto()] {
        world.clone().when("eve", asked).then_denies(DENIED);
    }
    let world = world.and(granted("bob", "read update", "db/*")).when("bob", put("db/a")).then_writes(3).world;

    let world = world.and(done(ask(of_user("db/named", "billing"))));
    let denied = DENIED.replace("db/a", "db/named");
    for asked in [put("db/named"), rename("eve/x", "db/named")] {
        world.clone().when("eve", asked).then_denies(&denied);
    }
    world.when("eve", put("db/other")).then_writes(1);
}

#[test]
fn saving_an_unchecked_connection_is_audited_as_a_read_of_its_admin_secret() {
    let unchecked = || {
        let connection = Box::new(Connection { is_paused: true, ..*connection(Some("db/admin")) });
        ask(RotationCommand::PutConnection { environment: environment(HOME), connection })
    };
    let world = given([added("db/admin", 1), granted("eve", "governance read", "*")]);
    let asked = world.clone().when("eve", unchecked());
    asked.then_records(["secret.read production db/admin v1 done", "connection.put production orders-db v1 done"]).then_is_done();
    let refused = world.and(done(delete("db/admin"))).when("eve", unchecked());
    assert_eq!(refused.rejection().kind(), node_domain::RejectionKind::NotReadable, "{}", refused.rejection());
}

#[test]
fn changing_a_type_so_that_a_schedule_applies_requires_write_permission() {
    let passwords = schedule(Target::Kind(SecretType::Password), When::Every(DAY_MS));
    let world = given([added("a", 1), done(ask(put_schedule(passwords))), granted("eve", "metadata", "*")]);
    let asked = world.when("eve", set_metadata("a", of_type(SecretType::Password)));
    let asked = asked
        .then_denies("eve may not update a in production: no rule allows it; a rotation schedule replaces values of that type");
    let world = asked.when("eve", set_metadata("a", of_type(SecretType::Token))).then_is_done();
    world.and(granted("eve", "update", "a")).when("eve", set_metadata("a", of_type(SecretType::Password))).then_is_done();
}
