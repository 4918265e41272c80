//! Schedules and connections refer to secrets by path, which restricts moving those secrets.
//!
//! A *connection* is an external system, such as a database, whose credentials are rotated.

use super::*;

fn folder(name: &str) -> Target {
    Target::Folder(name.to_owned())
}

#[test]
fn a_secret_cannot_be_moved_away_from_its_own_schedule_or_its_rotation_target() {
    let message = |to| {
        format!(
            "db/a is in use by a rotation schedule, but must be unused before it can be moved: first give {to} the same schedule, or \
             delete this one"
        )
    };
    let own = given([added("db/a", 1), daily("db/a")]).when("root", rename("db/a", "db/b")).then_refuses(&message("db/b"));
    own.when("root", ask(put_schedule(schedule(of("db/b"), When::Every(DAY_MS)))))
        .when("root", rename("db/a", "db/b"))
        .then_is_done();

    let schedules = [
        put_connection(None),
        put_schedule(schedule_with_target(folder("db/"))),
        put_schedule(schedule(folder("app/"), When::Every(DAY_MS))),
    ];
    let world =
        schedules.into_iter().fold(given([added("db/a", 1), added("app/c", 1)]), |world, asked| world.and(done(ask(asked))));
    for to in ["app/a", "other"] {
        world.clone().when("root", rename("db/a", to)).then_refuses(&message(to));
    }
    world.when("root", rename("db/a", "db/b")).then_is_done().when("root", rename("app/c", "other")).then_is_done();
}

#[test]
fn an_admin_secret_cannot_be_moved_or_rotated_without_updating_its_target() {
    let world = given([added("db/admin", 1), done(ask(put_connection(Some("db/admin"))))]);
    let home = world.state.rotation().environment(&environment(HOME));
    let locks_out = |schedule: Schedule, at: &str| home.locked_out_by(&schedule, &path(at)).is_some();
    let alone = |target| schedule(target, When::Every(DAY_MS));
    assert!(locks_out(alone(folder("db/")), "db/admin") && locks_out(alone(of("db/admin")), "db/admin"));
    assert!(!locks_out(schedule_with_target(folder("db/")), "db/admin") && !locks_out(alone(folder("db/")), "db/a"));
    let message = "db/admin is in use by a connection, but must be unused before it can be moved: copy it to admin, and set that as the \
         connection's admin secret";
    world.when("root", rename("db/admin", "admin")).then_refuses(message);
}
