//! Delete, undelete and destroy: soft-deleted versions can be restored, and destroyed ones cannot.

use super::*;
use node_domain::command::Selection;
use node_domain::secret::VersionState;

fn three_versions() -> World {
    given([added("a", 1), added("a", 2), added("a", 3)])
}

fn states(world: &World) -> Vec<VersionState> {
    world.secret("a").versions.iter().map(|version| version.state).collect()
}

use VersionState::{Deleted, Destroyed, Live};

#[test]
fn delete_soft_deletes_the_newest_version_until_it_is_undeleted() {
    let outcome =
        three_versions().when("root", delete("a")).then_versions([3]).then_records(["secret.delete production a v3 done"]);
    assert_eq!(states(&outcome.world), [Live, Live, Deleted]);
    outcome
        .when("root", read("a"))
        .then_refuses("a v3 is deleted: undelete it, or name another version")
        .when("root", undelete("a"))
        .then_versions([3])
        .then_records(["secret.undelete production a v3 done"])
        .when("root", read("a"))
        .then_reads(["a v3"]);
}

#[test]
fn selected_versions_are_sorted_and_deduplicated() {
    let outcome = three_versions().when("root", delete_those("a", these(&[2, 1, 2]))).then_versions([1, 2]);
    assert_eq!(states(&outcome.world), [Deleted, Deleted, Live]);
}

#[test]
fn selecting_all_skips_versions_to_which_the_operation_does_not_apply() {
    let world = three_versions().and(done(delete_those("a", these(&[2]))));
    let outcome = world.when("root", delete_those("a", Selection::All)).then_versions([1, 3]);
    let outcome = outcome
        .and(done(destroy_those("a", these(&[1]))))
        .when("root", undelete_those("a", Selection::All))
        .then_versions([2, 3]);
    assert_eq!(states(&outcome.world), [Destroyed, Live, Live]);
    outcome.when("root", destroy_those("a", Selection::All)).then_versions([2, 3]);
}

#[test]
fn a_soft_deleted_version_cannot_be_deleted_again() {
    given([added("a", 1), added("a", 2), done(delete("a"))])
        .when("root", delete("a"))
        .then_refuses("a is at v2 (deleted), not live")
        .when("root", delete_those("a", these(&[1, 2])))
        .then_refuses("a is at v2 (deleted), not live")
        .then_records(["secret.delete production a refused"]);
}

#[test]
fn a_live_secret_cannot_be_undeleted() {
    given([added("a", 1)])
        .when("root", undelete("a"))
        .then_refuses("a is at v1 (live), not deleted")
        .then_records(["secret.undelete production a refused"])
        .when("root", undelete_those("a", Selection::All))
        .then_refuses("a is at v1 (live), not deleted");
}

#[test]
fn a_destroyed_version_cannot_be_recovered() {
    given([added("a", 1)])
        .when("root", destroy("a"))
        .then_versions([1])
        .then_records(["secret.destroy production a v1 done"])
        .when("root", read("a"))
        .then_refuses("a v1 is destroyed: its value is permanently deleted")
        .when("root", undelete("a"))
        .then_refuses("a is at v1 (destroyed), not deleted")
        .when("root", delete("a"))
        .then_refuses("a is at v1 (destroyed), not live")
        .when("root", destroy("a"))
        .then_refuses("a is destroyed, but must be a version with a value")
        .then_records(["secret.destroy production a refused"]);
}

#[test]
fn a_deleted_version_can_be_destroyed() {
    given([added("a", 1), done(delete("a"))]).when("root", destroy("a")).then_versions([1]);
}

#[test]
fn destroy_skips_versions_that_are_already_destroyed() {
    three_versions()
        .and(done(destroy_those("a", these(&[1]))))
        .when("root", destroy_those("a", these(&[1, 2])))
        .then_versions([2]);
}

#[test]
fn a_missing_version_cannot_be_deleted_undeleted_or_destroyed() {
    for request in [delete_those as fn(_, _) -> _, undelete_those, destroy_those] {
        given([added("a", 1)])
            .when("root", request("a", these(&[1, 9])))
            .then_refuses("version a v9 does not exist")
            .when("root", request("b", Selection::Newest))
            .then_refuses("secret b does not exist");
    }
}

#[test]
fn a_selection_names_at_least_one_version() {
    for request in [delete_those as fn(_, _) -> _, undelete_those, destroy_those] {
        given([added("a", 1)]).when("root", request("a", these(&[]))).then_refuses("name at least one version");
    }
}

#[test]
fn soft_deleting_needs_delete_and_destroying_needs_destroy() {
    given([granted("ana", "delete", "*"), granted("bob", "destroy", "*"), added("a", 1)])
        .when("ana", destroy("a"))
        .then_denies("ana may not destroy a in production: no rule allows it")
        .when("bob", delete("a"))
        .then_denies("bob may not delete a in production: no rule allows it")
        .when("bob", undelete("a"))
        .then_denies("bob may not delete a in production: no rule allows it")
        .when("ana", delete("a"))
        .then_versions([1])
        .when("ana", undelete("a"))
        .then_versions([1])
        .when("bob", destroy("a"))
        .then_versions([1]);
}
