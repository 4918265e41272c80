//! Copy and move, within one environment.

use super::*;
use node_domain::secret::{MetadataPatch, SecretType};

#[test]
fn a_copy_takes_the_newest_value_and_its_metadata() {
    let about = MetadataPatch { tags: Some(vec!["db".into()]), max_versions: Some(3), ..of_type(SecretType::Token) };
    let outcome = given([added("a", 1), done(put_about("a", about))])
        .when("root", copy("a", "b"))
        .then_writes(1)
        .that_expires_in(Some(30 * DAY_MS))
        .then_records(["secret.read production a v2 done", "secret.copy production b v1 done"]);
    let source = outcome.world.secret("a");
    let copied = outcome.world.secret("b");
    assert_eq!(copied.versions[0].seal, source.versions[1].seal);
    assert_eq!((&copied.about.tags, copied.about.kind), (&source.about.tags, SecretType::Token));
    assert_eq!(copied.about.max_versions, 0, "how many versions are kept is not copied");
    assert_ne!(copied.id, source.id);
    assert_eq!(copied.id.0, outcome.world.state.revision().0, "the copy is named by its own record, not by that of the read");
    outcome.when("root", read("b")).then_reads(["new value"]).when("root", read("a")).then_reads(["new value"]);
}

#[test]
fn a_copy_overwrites_a_live_secret_only_if_it_expects_its_version() {
    given([added("a", 1), added("b", 1), added("b", 2)])
        .when("root", copy("a", "b"))
        .then_refuses("b already exists (version 2)")
        .then_records(["secret.copy production a refused"])
        .when("root", copy_if("a", "b", 1))
        .then_refuses("b is at v2, not v1")
        .when("root", copy_if("a", "b", 2))
        .then_writes(3)
        .when("root", read("b"))
        .then_reads(["a v1"])
        .and(done(delete("b")))
        .when("root", copy("a", "b"))
        .then_writes(4);
}

#[test]
fn a_missing_or_deleted_secret_cannot_be_copied() {
    given([added("a", 1)])
        .when("root", copy("none", "b"))
        .then_refuses("secret none does not exist")
        .and(done(delete("a")))
        .when("root", copy("a", "b"))
        .then_refuses("a v1 is deleted: undelete it, or name another version");
}

#[test]
fn an_expired_value_cannot_be_copied() {
    let world = given([done(put_about("a", valid_for_ms(60_000)))]);
    let end = world.secret("a").versions[0].expires.get().unwrap();
    world
        .and(later_ms(60_000))
        .when("root", copy("a", "b"))
        .then_refuses(&format!("a v1 expired at {}: put a new version", proto_reason::format_time(end.as_ms())))
        .then_records(["secret.copy production a refused"]);
}

#[test]
fn a_copy_of_a_stale_version_is_refused() {
    given([added("a", 1), added("a", 2)])
        .when(
            "root",
            Box::new(|world| {
                let sealed = world.fetch("production", "a", Some(1));
                let from = path("a");
                let to = path("b");
                node_domain::Command::Copy { environment: environment("production"), from, to, sealed, expect: None }
            }),
        )
        .then_refuses("a is at v2, not the version that this change started from");
}

#[test]
fn a_copy_needs_read_on_the_source_and_create_or_update_on_the_target() {
    given([
        granted("ana", "read", "a"),
        granted("ana", "create", "new/*"),
        granted("ana", "update", "old"),
        added("a", 1),
        added("old", 1),
    ])
    .when("ana", copy("a", "new/b"))
    .then_writes(1)
    .when("ana", copy_if("a", "old", 1))
    .then_writes(2)
    .when("ana", copy("new/b", "new/c"))
    .then_denies("ana may not read new/b in production: no rule allows it");
}

#[test]
fn a_move_takes_all_versions_and_leaves_nothing_to_read_behind() {
    let world = given([added("a", 1), added("a", 2), done(delete("a"))]);
    let before = world.secret("a");
    let outcome = world.when("root", rename("a", "b")).then_versions([2]).then_records(["secret.move production a done"]);
    let after = outcome.world.secret("b");
    assert_eq!((after.id, &after.versions, &after.about), (before.id, &before.versions, &before.about));
    assert!(after.updated > before.updated);
    outcome.when("root", history("a")).then_refuses("secret a does not exist").when("root", put("a")).then_writes(3);
}

#[test]
fn a_move_onto_an_existing_or_soft_deleted_secret_is_refused() {
    given([added("a", 1), added("b", 1)])
        .when("root", rename("a", "b"))
        .then_refuses("secret b exists already")
        .then_records(["secret.move production a refused"])
        .and(done(delete("b")))
        .when("root", rename("a", "b"))
        .then_refuses("secret b exists already")
        .when("root", rename("a", "a"))
        .then_refuses("secret a exists already")
        .when("root", rename("none", "c"))
        .then_refuses("secret none does not exist");
}

#[test]
fn a_move_needs_delete_and_read_on_the_source_and_create_on_the_target() {
    given([granted("ana", "delete", "a"), granted("bob", "create", "b"), added("a", 1)])
        .when("ana", rename("a", "b"))
        .then_denies("ana may not read a in production: no rule allows it")
        .and(granted("ana", "read", "a"))
        .when("ana", rename("a", "b"))
        .then_denies("ana may not create b in production: no rule allows it")
        .then_records(["secret.move production a denied"])
        .when("bob", rename("a", "b"))
        .then_denies("bob may not delete a in production: no rule allows it")
        .and(granted("ana", "create", "b"))
        .when("ana", rename("a", "b"))
        .then_versions([1]);
}

#[test]
fn a_conditional_write_never_matches_a_new_secret_at_the_same_path() {
    given([added("a", 1), added("a", 2), done(rename("a", "b"))])
        .when("root", put("a"))
        .then_writes(3)
        .when("root", put_if("a", 2))
        .then_refuses("a is at v3, not v2")
        .when("root", patch_if("a", 2))
        .then_refuses("a is at v3, not v2")
        .and(done(rename("a", "c")))
        .when("root", copy("c", "a"))
        .then_writes(4);
}

#[test]
fn a_secret_cannot_move_to_a_path_that_had_higher_version_numbers() {
    given([added("a", 1), added("a", 2), added("b", 1), added("c", 1), added("c", 2), added("c", 3), done(rename("a", "old"))])
        .when("root", rename("b", "a"))
        .then_refuses("b is at v1, not above v2, the last version that a had: copy it there instead")
        .then_records(["secret.move production b refused"])
        .when("root", rename("c", "a"))
        .then_versions([3]);
}

#[test]
fn a_secret_can_be_moved_back_to_its_former_path() {
    given([added("a", 1), done(rename("a", "b"))])
        .when("root", rename("b", "a"))
        .then_versions([1])
        .when("root", put_if("a", 1))
        .then_writes(2)
        .when("root", put("b"))
        .then_writes(2);
}
