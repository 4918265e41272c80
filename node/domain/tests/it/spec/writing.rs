//! Put, patch, rollback and metadata: when a version is created, and how long it is valid.

use super::*;
use node_domain::command::Expectation;
use node_domain::limits;
use node_domain::secret::{MetadataPatch, SecretType};
use std::collections::BTreeMap;

#[test]
fn the_first_put_makes_version_one_and_the_next_makes_two() {
    given([])
        .when("root", put("db/password"))
        .then_writes(1)
        .then_records(["secret.put production db/password v1 done"])
        .by("root")
        .when("root", put("db/password"))
        .then_writes(2);
}

#[test]
fn a_conditional_write_fails_when_the_version_has_changed() {
    given([granted("ana", "create update", "db/*"), added("db/password", 1), added("db/password", 2)])
        .when("ana", put_if("db/password", 1))
        .then_refuses("db/password is at v2, not v1")
        .then_records(["secret.put production db/password refused"])
        .when("ana", put_if("db/password", 2))
        .then_writes(3);
}

#[test]
fn a_conditional_write_treats_a_missing_secret_as_version_zero() {
    given([]).when("root", put_if("db/password", 3)).then_refuses("db/password does not exist, but version 3 was expected");
    given([]).when("root", put_if("db/password", 0)).then_writes(1);
    given([added("db/password", 1)])
        .when("root", put_if("db/password", 0))
        .then_refuses("db/password already exists (version 1)");
}

#[test]
fn put_if_absent_fails_on_a_live_secret_and_succeeds_on_a_deleted_one() {
    given([added("db/password", 1)])
        .when("root", put_if_absent("db/password"))
        .then_refuses("db/password already exists (version 1)")
        .and(done(delete("db/password")))
        .when("root", put_if_absent("db/password"))
        .then_writes(2);
    given([]).when("root", put_if_absent("db/password")).then_writes(1);
}

#[test]
fn a_new_version_over_a_deleted_one_is_read_and_the_old_one_stays_deleted() {
    given([added("a", 1), done(delete("a")), added("a", 2)])
        .when("root", read("a"))
        .then_reads(["a v2"])
        .when("root", read_version("a", 1))
        .then_refuses("a v1 is deleted: undelete it, or name another version");
}

#[test]
fn a_patch_adds_a_version_only_where_there_is_a_secret() {
    given([added("db/config", 1)])
        .when("root", patch("db/config"))
        .then_writes(2)
        .then_records(["secret.patch production db/config v2 done"])
        .when("root", patch_if("db/config", 1))
        .then_refuses("db/config is at v2, not v1")
        .when("root", patch("db/other"))
        .then_refuses("secret db/other does not exist")
        .then_records(["secret.patch production db/other refused"]);
}

#[test]
fn a_patch_names_the_version_that_it_was_merged_from() {
    const MESSAGE: &str = "a patch must specify the version that it is based on";
    given([added("a", 1)])
        .when("root", patch_expecting("a", None))
        .then_refuses(MESSAGE)
        .then_records(["secret.patch production a refused"])
        .when("root", patch_expecting("a", Some(Expectation::Absent)))
        .then_refuses(MESSAGE)
        .when("root", patch_expecting("none", Some(Expectation::Absent)))
        .then_refuses(MESSAGE)
        .when("root", patch_if("none", 0))
        .then_refuses("secret none does not exist")
        .and(granted("ana", "read", "*"))
        .when("ana", patch_expecting("a", None))
        .then_denies("ana may not update a in production: no rule allows it");
}

#[test]
fn a_soft_deleted_or_destroyed_version_cannot_be_patched() {
    given([added("a", 1), done(delete("a"))])
        .when("root", patch("a"))
        .then_refuses("a v1 is deleted: undelete it, or name another version")
        .and(done(destroy("a")))
        .when("root", patch("a"))
        .then_refuses("a v1 is destroyed: its value is permanently deleted")
        .and(added("a", 2))
        .when("root", patch("a"))
        .then_writes(3);
}

#[test]
fn a_put_keeps_the_metadata_that_it_does_not_set() {
    let about = MetadataPatch { owner: Some("team-db".into()), ..described("the password") };
    let world = given([]).when("root", put_about("a", about)).when("root", put_about("a", described("rotated"))).then_is_done();
    let about = world.secret("a").about;
    assert_eq!((about.description.as_str(), about.owner.as_str()), ("rotated", "team-db"));
}

#[test]
fn tags_are_sorted_and_deduplicated() {
    let world = given([]).when("root", put_about("a", tagged(&["web", "db", "web"]))).then_is_done();
    assert_eq!(world.secret("a").about.tags, ["db", "web"]);
}

#[test]
fn the_type_of_a_secret_decides_how_long_a_new_version_is_valid() {
    for (kind, days) in [
        (SecretType::Generic, None),
        (SecretType::Token, Some(30)),
        (SecretType::Password, Some(90)),
        (SecretType::ApiKey, Some(90)),
        (SecretType::Database, Some(90)),
        (SecretType::SshKey, Some(365)),
        (SecretType::Tls, Some(365)),
    ] {
        given([]).when("root", put_about("a", of_type(kind))).then_writes(1).that_expires_in(days.map(|days: u64| days * DAY_MS));
    }
}

#[test]
fn an_explicit_ttl_overrides_the_type_and_zero_never_expires() {
    let both = |ttl_ms| MetadataPatch { ttl_ms: Some(ttl_ms), ..of_type(SecretType::Password) };
    given([]).when("root", put_about("a", both(5_000))).then_writes(1).that_expires_in(Some(5_000));
    given([])
        .when("root", put_about("a", both(0)))
        .then_writes(1)
        .that_expires_in(None)
        .when("root", put("a"))
        .then_writes(2)
        .that_expires_in(None);
}

#[test]
fn a_changed_ttl_applies_only_to_new_versions() {
    let world = given([added("a", 1), done(set_metadata("a", valid_for_ms(1_000)))]);
    assert_eq!(world.secret("a").versions[0].expires.get(), None);
    world.when("root", put("a")).then_writes(2).that_expires_in(Some(1_000));
}

#[test]
fn a_version_is_readable_until_it_expires() {
    let world = given([done(put_about("a", valid_for_ms(60_000)))]);
    let end = world.secret("a").versions[0].expires.get().unwrap();
    let mut world = world.and(later_ms(30_000)).when("root", read("a")).then_reads(["new value"]).world;
    // The clock moves by a millisecond before each request; place the request exactly one microsecond before the end.
    world.now.0 = end.0 - 1_001;
    let mut world = world.when("root", read("a")).then_reads(["new value"]).world;
    world.now.0 = end.0 - 1_000;
    world
        .when("root", read("a"))
        .then_refuses(&format!("a v1 expired at {}: put a new version", proto_reason::format_time(end.as_ms())))
        .then_records(["secret.read production a refused"])
        .when("root", put("a"))
        .then_writes(2)
        .when("root", read("a"))
        .then_reads(["new value"]);
}

#[test]
fn a_type_says_when_a_rotation_is_due_and_never_makes_a_value_unreadable() {
    for kind in SecretType::ALL {
        let world = given([done(put_about("a", of_type(kind)))]);
        let secret = world.secret("a");
        let version = &secret.versions[0];
        assert_eq!((secret.expires_at(version), secret.due_at(version)), (None, version.expires.get()));
        let world = world.and(later_ms(366 * DAY_MS)).when("root", read("a")).then_reads(["new value"]).world;
        world.when("root", copy("a", "b")).then_writes(1).when("root", read("b")).then_reads(["new value"]);
    }
}

#[test]
fn a_rotation_due_date_does_not_become_an_expiry_when_a_ttl_is_set_later() {
    for chosen in [0, 1_000, 30 * DAY_MS] {
        given([done(put_about("a", of_type(SecretType::Password))), done(set_metadata("a", valid_for_ms(chosen)))])
            .and(done(set_metadata("a", of_type(SecretType::Generic))))
            .and(later_ms(91 * DAY_MS))
            .when("root", read("a"))
            .then_reads(["new value"]);
    }
}

#[test]
fn a_ttl_equal_to_the_period_of_the_type_expires_only_later_versions() {
    for (kind, period_ms) in SecretType::ALL.into_iter().filter_map(|kind| Some((kind, kind.validity_ms()?))) {
        for set_ttl in [set_metadata, put_about] {
            // In a log of level 12 or below, the same records expire the existing versions too.
            for (level, is_readable) in [(node_domain::operation::NEWEST_LEVEL, true), (12, false)] {
                let world = given_at(level, [done(put_about("a", of_type(kind)))]);
                let world = world.and(done(set_ttl("a", valid_for_ms(period_ms)))).and(done(put("a")));
                let outcome = world.and(later_ms(period_ms + DAY_MS)).when("root", read_version("a", 1));
                assert_eq!(outcome.answer.is_ok(), is_readable, "{kind:?} at level {level}");
                outcome.when("root", read("a")).then_fails_with("expired");
            }
        }
    }
}

#[test]
fn a_version_keeps_its_expiry_when_the_ttl_is_changed_later() {
    for days in [1, 30, 90, 365] {
        let chosen = MetadataPatch { ttl_ms: Some(days * DAY_MS), ..of_type(SecretType::Password) };
        let world = given([done(put_about("a", chosen)), done(put_about("a", valid_for_ms(0)))]);
        let outcome = world.and(later_ms((days + 1) * DAY_MS)).when("root", read("a")).then_reads(["new value"]);
        assert_eq!(
            outcome.when("root", read_version("a", 1)).rejection().kind(),
            node_domain::RejectionKind::NotReadable,
            "{days} days"
        );
    }
}

#[test]
fn ten_versions_are_kept_by_default() {
    let mut world = given([]);
    for number in 1..=12 {
        world = world.and(added("a", number));
    }
    let kept: Vec<u64> = world.secret("a").versions.iter().map(|version| version.number).collect();
    assert_eq!(kept, (3..=12).collect::<Vec<_>>());
    world
        .when("root", read_version("a", 2))
        .then_refuses("version a v2 does not exist")
        .when("root", read_version("a", 3))
        .then_reads(["a v3"]);
}

#[test]
fn fewer_versions_are_kept_from_the_next_write_on() {
    let world = given([added("a", 1), added("a", 2), added("a", 3), done(set_metadata("a", max_versions(1)))]);
    assert_eq!(world.secret("a").versions.len(), 3);
    let world = world.and(added("a", 4));
    assert_eq!(world.secret("a").versions.iter().map(|version| version.number).collect::<Vec<_>>(), [4]);
}

#[test]
fn at_most_a_hundred_versions_are_kept() {
    given([])
        .when("root", put_about("a", max_versions(limits::VERSIONS_MAX + 1)))
        .then_refuses("at most 100 versions can be kept")
        .when("root", put_about("a", max_versions(limits::VERSIONS_MAX)))
        .then_writes(1);
}

#[test]
fn a_secret_keeps_its_id_over_its_versions() {
    let world = given([added("a", 1)]);
    let first = world.secret("a");
    let second = world.and(added("a", 2)).secret("a");
    assert_eq!(first.id, second.id);
    assert_eq!(first.id.0, first.versions[0].index.0, "the id is the record that created the secret");
    assert!(second.updated > first.updated && second.created == first.created);
}

#[test]
fn a_rollback_adds_a_version_with_an_older_value() {
    let world = given([added("a", 1), added("a", 2)])
        .when("root", rollback("a", 1))
        .then_writes(3)
        .then_records(["secret.rollback production a v3 done"])
        .when("root", read("a"))
        .then_reads(["a v1"])
        .world;
    let versions = world.secret("a").versions;
    assert_eq!(versions[2].seal, versions[0].seal);
}

#[test]
fn a_rollback_needs_a_readable_version_and_the_expected_newest() {
    given([added("a", 1), added("a", 2)])
        .when("root", rollback("b", 1))
        .then_refuses("secret b does not exist")
        .when("root", rollback("a", 3))
        .then_refuses("version a v3 does not exist")
        .when("root", rollback_if("a", 1, 1))
        .then_refuses("a is at v2, not v1")
        .and(done(delete_those("a", these(&[1]))))
        .when("root", rollback("a", 1))
        .then_refuses("a v1 is deleted: undelete it, or name another version")
        .and(done(destroy_those("a", these(&[1]))))
        .when("root", rollback("a", 1))
        .then_refuses("a v1 is destroyed: its value is permanently deleted")
        .then_records(["secret.rollback production a refused"]);
}

#[test]
fn a_rollback_takes_only_the_bytes_of_the_version_it_names() {
    given([added("a", 1), added("a", 2)])
        .when(
            "root",
            Box::new(|world| {
                let sealed = world.fetch("production", "a", Some(2));
                node_domain::Command::Rollback {
                    environment: environment("production"),
                    path: path("a"),
                    to: 1,
                    sealed,
                    expect: None,
                }
            }),
        )
        .then_refuses("a is at v1, not the version that this change started from");
}

#[test]
fn metadata_changes_without_a_new_version() {
    let world = given([added("a", 1)])
        .when("root", set_metadata("a", described("what the token is for")))
        .then_records(["secret.set-metadata production a done"])
        .then_is_done();
    let secret = world.secret("a");
    assert_eq!((secret.about.description.as_str(), secret.newest), ("what the token is for", 1));
    assert!(secret.updated > secret.created);
}

#[test]
fn setting_metadata_requires_an_existing_secret_and_a_change() {
    given([added("a", 1)])
        .when("root", set_metadata("b", described("x")))
        .then_refuses("secret b does not exist")
        .when("root", set_metadata("a", MetadataPatch::default()))
        .then_refuses("name at least one thing to change");
}

#[test]
fn secret_metadata_is_bounded() {
    let text = |bytes: usize| Some("x".repeat(bytes));
    let custom = |key: usize, value: usize, entries: usize| {
        let entry = |index: usize| (format!("{index:0>key$}"), "x".repeat(value));
        Some((0..entries).map(entry).collect::<BTreeMap<_, _>>())
    };
    let tags = |bytes: usize, count: usize| Some((0..count).map(|index| format!("{index:0>bytes$}")).collect::<Vec<_>>());
    let about = MetadataPatch::default;
    let fits = [
        MetadataPatch { description: text(1024), owner: text(1024), ..about() },
        MetadataPatch { tags: tags(128, 64), ..about() },
        MetadataPatch { custom: custom(128, 512, 64), ..about() },
    ];
    let exceeds = [
        (MetadataPatch { description: text(1025), ..about() }, "description is longer than 1024 bytes"),
        (MetadataPatch { owner: text(1025), ..about() }, "owner is longer than 1024 bytes"),
        (MetadataPatch { tags: tags(129, 1), ..about() }, "at most 64 tags of 1 to 128 bytes"),
        (MetadataPatch { tags: tags(3, 65), ..about() }, "at most 64 tags of 1 to 128 bytes"),
        (tagged(&[""]), "at most 64 tags of 1 to 128 bytes"),
        (MetadataPatch { custom: custom(129, 1, 1), ..about() }, CUSTOM_LIMIT_MESSAGE),
        (MetadataPatch { custom: custom(1, 513, 1), ..about() }, CUSTOM_LIMIT_MESSAGE),
        (MetadataPatch { custom: custom(2, 1, 65), ..about() }, CUSTOM_LIMIT_MESSAGE),
        (MetadataPatch { custom: Some(BTreeMap::from([(String::new(), String::new())])), ..about() }, CUSTOM_LIMIT_MESSAGE),
    ];
    for about in fits {
        given([added("a", 1)]).when("root", set_metadata("a", about)).then_is_done();
    }
    for (about, message) in exceeds {
        given([added("a", 1)])
            .when("root", set_metadata("a", about.clone()))
            .then_refuses(message)
            .when("root", put_about("a", about))
            .then_refuses(message);
    }
}

const CUSTOM_LIMIT_MESSAGE: &str = "at most 64 custom entries, keys of 1 to 128 bytes, values up to 512";

#[test]
fn a_value_is_at_most_a_mebibyte() {
    fn sealed_with_sizes(plain: usize, sealed: usize) -> node_domain::sealed::Sealed {
        let payload = node_domain::sealed::Payload { wrapped_key: vec![1; 60].into(), ciphertext: vec![2; sealed - 60].into() };
        node_domain::sealed::Sealed::new(1, [9; 16], plain as u32, false, payload)
    }
    given([])
        .when("root", put_sealed("a", |_| sealed_with_sizes(limits::VALUE_BYTES_MAX, limits::SEALED_BYTES_MAX)))
        .then_writes(1)
        .when("root", put_sealed("a", |_| sealed_with_sizes(limits::VALUE_BYTES_MAX + 1, 100)))
        .then_refuses("a value can be at most 1048576 bytes")
        .when("root", put_sealed("a", |_| sealed_with_sizes(1, limits::SEALED_BYTES_MAX + 1)))
        .then_refuses("a value can be at most 1048576 bytes");
}

#[test]
fn a_value_must_be_complete_and_encrypted_with_a_key_of_the_environment() {
    given([])
        .when("root", put_sealed("a", |world| node_domain::sealed::Sealed { payload: None, ..world.seal("x") }))
        .then_refuses("the encrypted value is truncated")
        .when(
            "root",
            put_sealed("a", |world| {
                let other = world.seal("y").payload;
                node_domain::sealed::Sealed { payload: other, ..world.seal("x") }
            }),
        )
        .then_refuses("the encrypted value is truncated")
        .when(
            "root",
            put_sealed("a", |world| {
                let payload = world.seal("x").payload.unwrap();
                node_domain::sealed::Sealed::new(2, [1; 16], 1, false, payload)
            }),
        )
        .then_refuses("the value is encrypted with a key that the environment does not have");
}

#[test]
fn metadata_is_encoded_alike_however_it_is_kept_in_memory() {
    use node_domain::secret::{SecretMetadata, StoredMetadata};
    use proto_record::codec::{Kind, decode, encode};
    assert_eq!(StoredMetadata::from(SecretMetadata::default()), StoredMetadata::default());
    for about in
        [SecretMetadata::default(), SecretMetadata { owner: "team-db".into(), ttl_ms: Some(0), ..SecretMetadata::default() }]
    {
        let bytes = encode(Kind::Row, &about);
        let stored = StoredMetadata::from(about.clone());
        assert_eq!(*stored, about);
        assert_eq!(encode(Kind::Row, &stored), bytes);
        assert_eq!(decode::<StoredMetadata>(Kind::Row, &bytes).unwrap(), stored);
    }
}

#[test]
fn a_secret_and_a_version_stay_small_in_memory() {
    use node_domain::secret::{Secret, Version};
    // Every node keeps each of them. With the 16 bytes of its `Arc`, a secret fits the allocator's class of 160 bytes.
    assert!(size_of::<Secret>() <= 144, "{}", size_of::<Secret>());
    assert!(size_of::<Version>() <= 160, "{}", size_of::<Version>());
}
