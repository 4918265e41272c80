//! Permissions that a write needs besides `update`: a write cannot change metadata or destroy versions without them.

use super::*;
use node_domain::secret::{MetadataPatch, SecretType};

const HOUR_MS: u64 = 60 * 60 * 1000;

/// Ana may read and write values, but may not change metadata or destroy versions.
fn ana_may_write() -> Fact {
    granted("ana", "update create read list", "*")
}

fn version_numbers(world: &World, secret_path: &str) -> Vec<u64> {
    world.secret(secret_path).versions.iter().map(|version| version.number).collect()
}

fn put_item_with_metadata(secret_path: &'static str, metadata: MetadataPatch) -> Item {
    Box::new(move |world| {
        let change = node_domain::command::TransactChange::Put { sealed: Box::new(world.seal("x")), about: Box::new(metadata) };
        node_domain::command::TransactItem { path: path(secret_path), expect: None, change }
    })
}

#[test]
fn changing_the_metadata_of_an_existing_secret_requires_the_metadata_capability() {
    let expected = "ana may not change the metadata of a in production: no rule allows it; you can still write the value alone";
    let changes = [described("mine"), tagged(&["mine"]), of_type(SecretType::Token), valid_for_ms(1), max_versions(100)];
    for about in changes {
        given([added("a", 1), ana_may_write()])
            .when("ana", put_about("a", about.clone()))
            .then_denies(expected)
            .then_records(["secret.put production a denied"])
            .when("ana", transact(vec![putting("b", None), put_item_with_metadata("a", about.clone())]))
            .then_denies(expected)
            .when("ana", put("a"))
            .then_writes(2)
            .and(granted("ana", "metadata", "a"))
            .when("ana", put_about("a", about))
            .then_writes(3);
    }
}

#[test]
fn the_creator_of_a_secret_may_set_its_metadata_and_repeating_it_changes_nothing() {
    let about = MetadataPatch { tags: Some(vec!["db".into(), "app".into()]), ..described("the password") };
    let outcome = given([ana_may_write()]).when("ana", put_about("a", about.clone())).then_writes(1);
    let outcome = outcome.when("ana", put_about("a", about)).then_writes(2);
    let recorded = outcome.decision.events.iter().find_map(|event| match event {
        node_domain::Event::SecretVersionAdded { about, .. } => Some(about.clone()),
        _ => None,
    });
    assert_eq!(recorded, Some(MetadataPatch::default()), "the record says what changes");
}

#[test]
fn a_copy_that_changes_the_metadata_of_its_target_requires_the_metadata_capability() {
    given([done(put_about("a", described("of a"))), added("b", 1), ana_may_write()])
        .when("ana", copy_if("a", "b", 1))
        .then_denies("ana may not change the metadata of b in production: no rule allows it; you can still write the value alone")
        .when("ana", copy("a", "c"))
        .then_writes(1)
        .when("ana", copy_if("a", "c", 1))
        .then_writes(2);
}

#[test]
fn lowering_max_versions_below_the_version_count_requires_destroy() {
    let expected =
        |versions| format!("ana may not destroy a in production: policy of-ana denies a; keep at least {versions} versions");
    let facts = || {
        let permissions = [ana_may_write(), granted("ana", "metadata", "*"), denied("ana", "destroy", "a")];
        given([added("a", 1), added("a", 2), added("a", 3)])
            .and(Box::new(|world| permissions.into_iter().for_each(|fact| fact(world))))
    };
    let outcome = facts()
        .when("ana", put_about("a", max_versions(1)))
        .then_denies(&expected(4))
        .then_records(["secret.put production a denied"])
        .when("ana", transact(vec![put_item_with_metadata("a", max_versions(3))]))
        .then_denies(&expected(4))
        .when("ana", set_metadata("a", max_versions(2)))
        .then_denies(&expected(3));
    assert_eq!(version_numbers(&outcome.world, "a"), [1, 2, 3]);
    outcome.when("root", read_version("a", 1)).then_reads(["a v1"]).when("ana", put_about("a", max_versions(4))).then_writes(4);
    let world =
        facts().and(granted("bob", "update metadata destroy", "a")).when("bob", put_about("a", max_versions(1))).then_is_done();
    assert_eq!(version_numbers(&world, "a"), [4]);
    // Destroyed versions do not need to be retained.
    let world =
        facts().and(done(destroy_those("a", these(&[1, 2])))).when("ana", set_metadata("a", max_versions(1))).then_is_done();
    assert_eq!(version_numbers(&world, "a"), [1, 2, 3]);
}

fn custom_metadata(name: &str, text: &str) -> MetadataPatch {
    MetadataPatch { custom: Some([(name.to_owned(), text.to_owned())].into()), ..MetadataPatch::default() }
}

/// A world in which `a` has this many versions and Ana may change its metadata.
fn with_versions(versions: u64) -> World {
    let world = given([granted("ana", "metadata", "*"), done(put_about("a", max_versions(50)))]);
    (2..=versions).fold(world, |world, version| world.and(added("a", version)))
}

#[test]
fn destroyed_versions_between_live_ones_count_towards_the_limit() {
    let world = with_versions(5).and(done(destroy_those("a", these(&[2, 3, 4]))));
    let outcome = world.when("ana", set_metadata("a", max_versions(4)));
    let outcome = outcome.then_denies("ana may not destroy a in production: no rule allows it; keep at least 5 versions");
    outcome.when("ana", set_metadata("a", max_versions(5))).then_is_done();
}

#[test]
fn lowering_the_vault_version_limit_below_the_version_count_requires_destroy() {
    for text in ["own=1/0", "own=0/0", "own=50/0 kept own=+11/0"] {
        let outcome = with_versions(12).when("ana", set_metadata("a", custom_metadata("vault", text)));
        outcome.then_denies("ana may not destroy a in production: no rule allows it; keep at least 12 versions");
    }
    let world = with_versions(12).when("ana", set_metadata("a", custom_metadata("vault", "own=12/0"))).then_is_done();
    world.when("root", set_metadata("a", custom_metadata("vault", "own=1/0"))).then_is_done();
}

#[test]
fn moving_a_secret_cannot_gain_permission_to_destroy_it() {
    let world = given([added("app/db", 1), granted("ana", "read delete create", "*")]);
    let expected = |why: &str| {
        format!("ana may not destroy app/db in production: {why}; at own/db it could be destroyed, so copy it there instead")
    };
    let move_secret = || rename("app/db", "own/db");
    // Rules that apply equally to both paths make no difference.
    world.clone().and(granted_when("ana", "destroy", "*", within(&["192.0.2.0/24"]))).when("ana", move_secret()).then_is_done();
    world.clone().and(denied_when("ana", "destroy", "*", within(&["0.0.0.0/0"]))).when("ana", move_secret()).then_is_done();
    let from_other_network = granted_when("ana", "destroy", "own/*", within(&["192.0.2.0/24"]));
    world.clone().and(from_other_network).when("ana", move_secret()).then_denies(&expected("no rule allows it"));
    world.clone().when("ana", move_secret()).then_is_done();
    let outcome = world
        .clone()
        .and(granted("ana", "destroy", "own/*"))
        .when("ana", move_secret())
        .then_denies(&expected("no rule allows it"));
    outcome.and(granted("ana", "destroy", "app/*")).when("ana", move_secret()).then_is_done();
    let outcome = world
        .and(denied("ana", "destroy", "app/*"))
        .when("ana", move_secret())
        .then_denies(&expected("policy of-ana denies app/*"));
    let world = outcome.when("ana", rename("app/db", "app/other")).then_is_done();
    // A conditional deny rule at the destination does not make the move safe, because it may stop applying.
    let for_now = within(&["0.0.0.0/0"]);
    let outcome = world.and(denied_when("ana", "destroy", "own/*", for_now)).when("ana", rename("app/other", "own/db"));
    assert!(outcome.rejection().is_denial());
}

#[test]
fn moving_a_secret_with_a_weaker_token_cannot_gain_permission_to_destroy_it() {
    let policies = [
        done(put_policy("work", vec![rule("read delete create tokens", "*")])),
        done(put_policy("own", vec![rule("destroy", "own/*")])),
    ];
    let holding = |names: &'static [&'static str]| -> Request {
        Box::new(move |world| {
            let hash = world.next_token_hash();
            world.use_token("ana", hash);
            let policies = names.iter().map(|name| policy(name)).collect();
            node_domain::Command::CreateToken(Box::new(node_domain::token::TokenSpec::plain(hash, principal("ana"), policies, 0)))
        })
    };
    let world = given(policies).and(added("app/db", 1)).when("root", holding(&["work", "own"])).then_is_done();
    // She sends this request with her current token, and uses the new one afterwards.
    let world = world.when("ana", holding(&["work"])).then_is_done();
    let expected =
        "ana may not destroy app/db in production: no rule allows it; at own/db it could be destroyed, so copy it there instead";
    world.when("ana", rename("app/db", "own/db")).then_denies(expected);
}

/// `a` has been in use for a day, and then `who` overwrites it `puts` times.
fn after_overwrites(who: &'static str, puts: u64) -> World {
    let mut world = given([added("a", 1), ana_may_write(), later_ms(24 * HOUR_MS)]);
    for _ in 0..puts {
        world = world.when_unchecked(who, put("a"));
    }
    world
}

#[test]
fn a_burst_of_writes_prunes_no_recently_used_version_unless_the_writer_may_destroy() {
    let world = after_overwrites("ana", 300);
    assert_eq!(version_numbers(&world, "a"), [vec![1], (292..=301).collect()].concat());
    crate::invariants::encoded_rows_round_trip(&world.state);
    let world = world.when("ana", read_version("a", 1)).then_reads(["a v1"]).world;
    // For a writer who may destroy, the secret's version limit applies as configured.
    let world = world.when("root", put("a")).then_writes(302).world;
    assert_eq!(version_numbers(&world, "a"), (293..=302).collect::<Vec<_>>());
    assert_eq!(version_numbers(&after_overwrites("root", 10), "a"), (2..=11).collect::<Vec<_>>());
}

#[test]
fn a_burst_of_writes_does_not_prune_the_last_version_of_another_writer() {
    // Root has just replaced a password; ana writes over it.
    let mut world = given([added("a", 1), ana_may_write(), later_ms(24 * HOUR_MS), added("a", 2)]);
    for _ in 0..300 {
        world = world.when_unchecked("ana", put("a"));
    }
    assert_eq!(version_numbers(&world, "a"), [vec![1, 2], (293..=302).collect()].concat());
}

#[test]
fn one_person_with_two_logins_cannot_prune_the_version_of_another_writer() {
    let are_one = crate::spec::identity::entities::are_one(["ana", "ann"]);
    let other = granted("ann", "update create read list", "*");
    let mut world = given([are_one, added("a", 1), ana_may_write(), other, later_ms(24 * HOUR_MS), added("a", 2)]);
    for who in std::iter::once("ann").chain(["ana"; 12]) {
        world = world.when_unchecked(who, put("a"));
    }
    assert_eq!(version_numbers(&world, "a"), [vec![1, 2], (6..=15).collect()].concat());
}

#[test]
fn a_version_is_pruned_normally_after_its_grace_period() {
    let world = after_overwrites("ana", 10).and(later_ms(node_domain::limits::PRUNE_GRACE_MS + HOUR_MS));
    assert_eq!(version_numbers(&world, "a").first(), Some(&1));
    let world = world.when("ana", put("a")).then_writes(12).world;
    // The previous version has been in use since then, so it is now the protected one.
    assert_eq!(version_numbers(&world, "a"), (3..=12).collect::<Vec<_>>());
    let mut world = world;
    for _ in 0..20 {
        world = world.when_unchecked("ana", put("a"));
    }
    assert_eq!(version_numbers(&world, "a"), [vec![11], (23..=32).collect()].concat());
}

#[test]
fn recently_current_versions_are_retained_even_at_the_highest_version_limit() {
    let mut world = given([done(put_about("a", max_versions(100))), ana_may_write()]);
    for _ in 0..80 {
        world = world.and(later_ms(HOUR_MS)).when_unchecked("ana", put("a"));
    }
    for _ in 0..150 {
        world = world.when_unchecked("ana", put("a"));
    }
    let kept = version_numbers(&world, "a");
    assert_eq!(kept.len(), 100);
    // Those of the last three days, and the newest of the others.
    assert!((10..=80).all(|number| kept.contains(&number)), "{kept:?}");
    assert_eq!(kept.last(), Some(&231));
}

#[test]
fn a_deny_of_metadata_applies_to_a_new_secret() {
    let world = given([granted("ana", "create read", "*"), denied("ana", "metadata", "app/*")]);
    let mut world = world.when("ana", put_about("own", tagged(&["approved"]))).then_is_done();
    for request in
        [put_about("app/key", tagged(&["approved"])), put_about("app/key", valid_for_ms(60_000)), copy("own", "app/key")]
    {
        world = world.when("ana", request).then_fails_with("denies app/*; you can still write the value alone");
    }
    world.when("ana", put("app/key")).then_writes(1);
}
