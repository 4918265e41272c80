//! An archive reads back exactly, or is refused as a whole.

use proptest::{
    collection::{btree_map, vec},
    option,
    prelude::*,
    test_runner::RngSeed,
};

use super::*;
use crate::documents::text;

const TEXT: &str = "(?s).{0,12}|[ \r\n\t\"'\\\\#$:a-]{0,8}|null|true|1\\.10|007";

pub(crate) fn seeded() -> ProptestConfig {
    ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() }
}

pub(crate) fn values() -> impl Strategy<Value = Plain> {
    let field = prop_oneof![
        TEXT.prop_map(|text| serde_json::json!(text).to_string()),
        r#"1\.10|12345678901234567890123|null|true|\[\]|\{"b": 1, "a": \["\\u00e9"\]\}"#,
    ];
    prop_oneof![
        TEXT.prop_map(Plain::bytes),
        vec(any::<u8>(), 0..12).prop_map(Plain::bytes),
        btree_map("[a-z é:#]{1,6}", field.prop_map(Zeroizing::new), 0..4).prop_map(Plain::Fields),
    ]
}

fn archive(values: &[Option<Plain>], text: &str, age_ms: u64) -> Archive {
    let created = Timestamp::from_millisecond(1_800_000_000_123).unwrap();
    let version = |(value, version): (&Option<Plain>, u64)| {
        let state = "live".to_owned();
        let expires = (version == 2).then_some(created);
        Version { version, state, created, created_by: text.into(), expires, value: value.clone() }
    };
    let custom = [(text.to_owned(), text.to_owned())].into();
    let metadata = Metadata { description: text.into(), tags: vec![text.into()], custom, ..Metadata::default() };
    let secret = Secret { path: "app/key".into(), metadata, versions: values.iter().zip(1..).map(version).collect() };
    let conditions = Some(v1::Conditions { mfa: true, token_age_ms_max: age_ms, ..Default::default() });
    let rule =
        v1::Rule { environment: "*".into(), path: "app/*".into(), capabilities: vec!["read".into()], deny: true, conditions };
    Archive {
        holdfast_export: FORMAT_VERSION,
        not_included: vec![text.into()],
        protected_folders: vec![protected_folder()],
        environments: vec![Environment { name: "staging".into(), secrets: vec![secret], ..Environment::default() }],
        policies: vec![Policy { name: "app".into(), rules: vec![rule], vault_text: text.into() }],
        roles: vec![Role { name: "app".into(), description: text.into(), policies: vec!["app".into()] }],
    }
}

fn protected_folder() -> ProtectedFolder {
    let exceptions = vec!["a".into(), "b/".into()];
    ProtectedFolder { environment: "staging".into(), folder: "app/".into(), approvals: 2, exceptions, auto_apply: true }
}

fn sample() -> Zeroizing<String> {
    archive(&[Some(Plain::bytes("hunter2")), Some(Plain::bytes([0xff]))], "Köln", 0).to_json()
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn an_archive_reads_back_exactly(values in vec(option::of(values()), 0..5), label in TEXT, age_ms in 0..100_000_000_u64) {
        let written = archive(&values, &label, age_ms);
        let read = Archive::parse(&text::decode(written.to_json().as_bytes()).unwrap()).unwrap();
        prop_assert_eq!(read.to_json(), written.to_json());
        prop_assert!(read.policies == written.policies);
        let versions = &read.environments[0].secrets[0].versions;
        prop_assert_eq!(Vec::from_iter(versions.iter().map(|version| version.value.clone())), values);
    }
}

#[test]
fn an_archive_is_the_same_however_it_was_saved() {
    for bytes in proto_text::samples::variants(&sample()) {
        assert_eq!(Archive::parse(&text::decode(&bytes).unwrap()).unwrap().to_json(), sample());
    }
}

#[test]
fn protected_folders_are_read_from_the_sentences_of_an_export_without_the_field() {
    let sentence = "the approval rule of the protected folder staging:app/; \
        `holdfast change require staging:app/ --approvals 2 --exclude a --exclude b/ --auto-apply` sets it";
    let text = serde_json::json!({ "holdfast_export": 1, "not_included": [NEVER_INCLUDED, sentence], "environments": [] });
    assert_eq!(Archive::parse(&text.to_string()).unwrap().protected_folders, [protected_folder()]);
}

#[test]
fn a_protected_folder_is_covered_by_its_own_rule_and_by_that_of_a_parent() {
    let is_covered_by = |environment: &str, folder: &str| {
        protected_folder().is_covered_by(&v1::ChangeRule {
            environment: environment.into(),
            folder: folder.into(),
            ..Default::default()
        })
    };
    assert!(is_covered_by("staging", "app/") && is_covered_by("staging", ""));
    assert!(!is_covered_by("staging", "app/db/") && !is_covered_by("production", "app/"));
}

#[test]
fn a_truncated_archive_is_refused() {
    let whole = sample();
    assert!(whole.trim_end().char_indices().all(|(end, _)| Archive::parse(&whole[..end]).is_err()));
}

#[test]
fn a_mistake_is_named_without_showing_a_value() {
    for (right, wrong, cause) in [
        ("\"holdfast_export\": 1", "\"holdfast_export\": 2", "format version 2"),
        ("\"text\"", "\"txet\"", "txet"),
        ("\"text\"", "\"base64\": \"\", \"text\"", "exactly one"),
        ("/w==", "hunter2", "invalid base64"),
        ("\"version\": 2", "\"version\": 1", "ascending"),
        ("\"live\"", "\"deleted\"", "has a value"),
        ("\"deny\"", "\"denied\"", "denied"),
    ] {
        let message = Archive::parse(&sample().replace(right, wrong)).err().unwrap().to_string();
        assert!(message.contains(cause) && !message.contains("hunter2"), "{message}");
    }
}
