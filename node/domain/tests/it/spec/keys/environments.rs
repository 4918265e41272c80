//! Sealing one environment stops all reads and writes in it, on every node, from that record on.

use super::super::world::{HOME, STAGING};
use super::super::*;
use super::{rewrap, rotate, seal, unseal};

const SEALED_ERROR: &str = "environment production is sealed: run holdfast env unseal production";

#[test]
fn in_a_sealed_environment_nothing_is_read_written_or_listed_not_even_by_root() {
    let world = given([added("a", 1), added("a", 2)])
        .when("root", seal(HOME))
        .then_records(["environment.seal production - done", "alert.raise - production sealed done"])
        .then_is_done();
    let outcome = world
        .when("root", read("a"))
        .then_refuses(SEALED_ERROR)
        .then_records(["secret.read production a refused"])
        .when("root", put("a"))
        .then_refuses(SEALED_ERROR)
        .when("root", put("new"))
        .then_refuses(SEALED_ERROR)
        .when("root", list(""))
        .then_refuses(SEALED_ERROR)
        .when("root", search(""))
        .then_refuses(SEALED_ERROR)
        .when("root", watch(""))
        .then_refuses(SEALED_ERROR)
        .when("root", history("a"))
        .then_refuses(SEALED_ERROR)
        .when("root", set_metadata("a", described("x")))
        .then_refuses(SEALED_ERROR)
        .when("root", delete("a"))
        .then_refuses(SEALED_ERROR)
        .when("root", destroy("a"))
        .then_refuses(SEALED_ERROR)
        .when("root", rollback("a", 1))
        .then_refuses(SEALED_ERROR)
        .when("root", copy("a", "b"))
        .then_refuses(SEALED_ERROR)
        .when("root", rename("a", "b"))
        .then_refuses(SEALED_ERROR)
        .when("root", transact(vec![putting("a", None)]))
        .then_refuses(SEALED_ERROR)
        .when("root", rotate(HOME, 2))
        .then_refuses(SEALED_ERROR)
        .when("holdfast", rewrap(1, &[("a", 1)]))
        .then_refuses(SEALED_ERROR);
    outcome.when("root", put_in(STAGING, "a")).then_writes(1);
}

#[test]
fn a_batch_read_is_refused_per_item() {
    let outcome = given([added("a", 1)]).when("root", seal(HOME)).when("root", read_many(vec![("a", None)]));
    outcome.then_reads([SEALED_ERROR]);
}

#[test]
fn unsealing_restores_access() {
    given([added("a", 1)])
        .when("root", seal(HOME))
        .when("root", unseal(HOME))
        .then_records(["environment.unseal production - done", "alert.raise - production unsealed done"])
        .when("root", put("a"))
        .then_writes(2);
}

#[test]
fn sealing_and_unsealing_need_the_capability_keys() {
    given([granted("ana", "read list create update", "*"), granted("eve", "keys", "production")])
        .when("ana", seal(HOME))
        .then_denies("ana may not see or change keys (production): no rule allows it")
        .when("eve", seal(HOME))
        .by("eve")
        .when("ana", unseal(HOME))
        .then_denies("ana may not see or change keys (production): no rule allows it")
        .when("eve", unseal(HOME))
        .by("eve");
}

#[test]
fn a_caller_without_permission_does_not_learn_that_an_environment_is_sealed() {
    given([granted("ana", "read", "web/*"), granted("eve", "create", "db/*")])
        .when("root", seal(HOME))
        .when("ana", read("db/a"))
        .then_denies("ana may not read db/a in production: no rule allows it")
        .when("ana", put("db/a"))
        .then_denies("ana may not write db/a in production: no rule allows it")
        .when("eve", put("db/a"))
        .then_refuses(SEALED_ERROR);
}

#[test]
fn an_environment_is_sealed_once_and_unsealed_once() {
    given([])
        .when("root", unseal(HOME))
        .then_refuses("the seal of environment production does not exist")
        .when("root", seal(HOME))
        .when("root", seal(HOME))
        .then_refuses("the seal of environment production exists already")
        .when("root", seal("nowhere"))
        .then_refuses("environment nowhere does not exist");
}
