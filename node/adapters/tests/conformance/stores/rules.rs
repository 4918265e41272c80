//! Settings, names and limits, which need no server.

use node_adapters::stores::StoreKind::{self, Aws, Azure, Gcp, Vault};
use node_adapters::stores::{Access, ErrorKind, OPTIONS};
use serde_json::json;

use super::server::{Pairs, connect, settings};

const KINDS: [StoreKind; 4] = [Vault, Aws, Azure, Gcp];
const LOCAL: (&str, &str) = ("endpoint", "http://127.0.0.1:8200");

#[test]
fn an_option_that_is_wrong_or_has_no_effect_is_refused() {
    let cases: [(StoreKind, Pairs<'_>, &str); 15] = [
        (Vault, &[], "needs --endpoint"),
        (Aws, &[], "needs --region"),
        (Vault, &[LOCAL, ("region", "eu-west-1")], "--region does not apply to Vault"),
        (Vault, &[("endpoint", "vault.invalid:8200")], "starts with https://"),
        (Vault, &[("endpoint", "http://vault.invalid")], "--allow-http"),
        (Vault, &[("endpoint", "https://ana:hunter2@vault.invalid")], "must not contain a user"),
        (Vault, &[LOCAL, ("mount", "secret/../sys")], "--mount must be a path"),
        (Aws, &[("region", "x.invalid/")], "--region must be"),
        (Aws, &[("region", "eu-west-1"), ("external-id", "x")], "needs --role"),
        (Azure, &[LOCAL, ("ca-cert", "ca.pem")], "PEM"),
        (Azure, &[LOCAL, ("expiry-days", "0")], "--expiry-days must be"),
        (Gcp, &[("replica-locations", "us-east1,")], "must be a list"),
        (Gcp, &[("replica-locations", "us-east1,us-east1")], "twice"),
        (Gcp, &[("replica-locations", "us-east1"), ("region", "us-east1")], "global secrets"),
        (Gcp, &[("replica-locations", "us-east1"), ("kms-key", "projects/p/locations/global/keyRings/r")], "one key in each"),
    ];
    for (kind, options, expected_text) in cases {
        let message = settings(kind, options).unwrap_err().message;
        assert!(message.contains(expected_text) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn addresses_follow_from_the_options() {
    let address = |kind: StoreKind, options: Pairs<'_>| settings(kind, options).unwrap().address();
    assert_eq!(address(Vault, &[("endpoint", " https://Vault.invalid:8200/v1/\n")]), "https://vault.invalid:8200");
    assert_eq!(address(Vault, &[("endpoint", "http://vault.invalid"), ("allow-http", "true")]), "http://vault.invalid");
    assert_eq!(address(Aws, &[("region", "cn-north-1")]), "https://secretsmanager.cn-north-1.amazonaws.com.cn");
    assert_eq!(address(Gcp, &[("region", "europe-west1")]), "https://secretmanager.europe-west1.rep.googleapis.com");
}

#[test]
fn each_aws_partition_has_its_own_host_and_arns() {
    let partitions = [
        ("eu-west-1", "aws", "amazonaws.com"),
        ("cn-north-1", "aws-cn", "amazonaws.com.cn"),
        ("eusc-de-east-1", "aws-eusc", "amazonaws.eu"),
        ("us-gov-west-1", "aws-us-gov", "amazonaws.com"),
        ("us-iso-east-1", "aws-iso", "c2s.ic.gov"),
        ("us-isob-east-1", "aws-iso-b", "sc2s.sgov.gov"),
        ("eu-isoe-west-1", "aws-iso-e", "cloud.adc-e.uk"),
        ("us-isof-south-1", "aws-iso-f", "csp.hci.ic.gov"),
    ];
    for (region, partition, suffix) in partitions {
        let settings = settings(Aws, &[("region", region)]).unwrap();
        assert_eq!(settings.address(), format!("https://secretsmanager.{region}.{suffix}"));
        let policy = settings.policy(Access { rotate: true, ..Access::default() }, "");
        assert!(
            ["secretsmanager", "lambda"].iter().all(|service| policy.contains(&format!("arn:{partition}:{service}:{region}:")))
        );
    }
}

#[test]
fn a_credential_without_the_fields_of_a_login_is_refused() {
    for kind in KINDS {
        let options = [LOCAL, ("region", if kind == Aws { "eu-west-1" } else { "" })];
        for credential in [json!({ "tokn": "hunter2" }), json!("{\"token\": hunter2}"), json!("// note\nhunter2"), json!("")] {
            let error = connect(&settings(kind, &options).unwrap(), Some(credential), &[]).err().unwrap();
            assert!(error.kind == ErrorKind::Misconfigured && !error.message.contains("hunter2"), "{kind}: {error}");
        }
    }
}

#[test]
fn paths_that_a_store_cannot_tell_apart_have_the_same_remote_name() {
    assert_eq!(["a/b", "a_b", "A-B"].map(|path| Azure.remote_name(path).unwrap()), ["a-b"; 3]);
    assert_eq!(KINDS.map(|kind| kind.remote_name("App/db:1").unwrap()), ["App/db:1", "App/db_1", "app-db-1", "App_db_1"]);
    assert_eq!(KINDS.map(|kind| kind.remote_name(&"x".repeat(256)).is_ok()), [true, true, false, false]);
    assert_eq!(KINDS.map(|kind| kind.name_warning("app/db-secret").is_some()), [false, true, false, false]);
}

#[test]
fn limits_apply_to_the_value_as_it_is_sent() {
    assert!(Azure.check_value(&[0xff; 19_200]).is_ok() && Azure.check_value(&[0xff; 19_201]).is_err());
    assert!(Aws.check_value(&[0xff; 65_536]).is_ok() && Aws.check_value(&vec![b'x'; 65_537]).is_err());
    assert!(Vault.check_value(br#"{"id":[9007199254740991]}"#).is_ok());
    assert!(Vault.check_value(br#"{"id":[9007199254740993]}"#).unwrap_err().message.contains("round"));
    assert!(Vault.is_same_value(br#"{"b": 1.0, "a": 1.10}"#, br#"{"a":1.1,"b":1}"#));
    assert!(!Vault.is_same_value(b"1.0", b"1") && !Aws.is_same_value(br#"{"a": 1}"#, br#"{"a":1}"#));
}

#[test]
fn seeded_text_gives_valid_names_and_stable_settings() {
    let pieces =
        ["/", "..", ".", "a", "Z", "-", "_", "%2F", "?", "#", "\u{fc}", "\n", " ", "https://", "v1", ":", "@", "\"", "*"];
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    for _ in 0..3000 {
        let text: String = (0..below(7)).map(|_| pieces[below(pieces.len())]).collect();
        let kind = KINDS[below(KINDS.len())];
        if let Ok(name) = kind.remote_name(&text) {
            assert_eq!(kind.remote_name(&name).unwrap(), name);
            assert!(kind.remote_prefix(&format!("{text}/x")).starts_with(&name));
        }
        let options = [LOCAL, ("region", if kind == Aws { "eu-west-1" } else { "" }), (OPTIONS[below(OPTIONS.len())], &text)];
        if let Ok(settings) = settings(kind, &options) {
            let url = reqwest::Url::parse(&settings.address()).unwrap();
            assert!(url.query().is_none() && url.fragment().is_none() && url.username().is_empty(), "{text:?}");
        }
    }
}
