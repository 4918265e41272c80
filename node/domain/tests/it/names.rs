//! Parsing and matching of names, folders and patterns.

use node_domain::folder::Folder;
use node_domain::glob;
use node_domain::identity::{NameGlob, certificate_principal, jwt_principal};
use node_domain::ids::{Accessor, IdentityName, LeaseName, PkiName, SecretPath, SerialNumber};
use node_domain::limits;
use node_domain::policy::PathPattern;

#[test]
fn a_path_is_segments_of_plain_characters() {
    for good in ["a", "db/password", "a.b/c-d/e_f", "v1:x@y", "APP=1", "a/b/c/d/e"] {
        assert!(SecretPath::parse(good).is_ok(), "{good}");
    }
    for bad in ["", "/", "/a", "a/", "a//b", "a/../b", ".", "a/*", "a b", "a/+/b", "é", "a\n", "a\0"] {
        assert!(SecretPath::parse(bad).is_err(), "{bad:?}");
    }
    assert!(SecretPath::parse(&"x".repeat(512)).is_ok());
    assert!(SecretPath::parse(&"x".repeat(513)).is_err());
    assert!(SecretPath::parse(&vec!["x"; 33].join("/")).is_err());
}

#[test]
fn a_lease_is_named_by_its_role_and_a_number() {
    let lease = LeaseName::new(&node_domain::ids::CredsRoleName::parse("orders-db").unwrap(), 1842);
    assert_eq!((LeaseName::parse("orders-db/1842").unwrap(), lease.role()), (lease.clone(), "orders-db"));
    for bad in ["orders-db", "orders-db/", "/1842", "orders-db/x", "orders-db/1/2", "a b/1", "x/123456789012345678901"] {
        assert!(LeaseName::parse(bad).is_err(), "{bad:?}");
    }
}

#[test]
fn a_serial_number_is_bytes_with_colons() {
    assert!(SerialNumber::parse("39:dd:2e:90").is_ok());
    for bad in ["", "39:d", "39:DD", "39-dd", "39:dd:", &["39"; 30].join(":")] {
        assert!(SerialNumber::parse(bad).is_err(), "{bad:?}");
    }
    assert!(PkiName::parse("web").is_ok() && PkiName::parse("a/b").is_err() && PkiName::parse("").is_err());
}

#[test]
fn an_error_about_a_name_quotes_a_bounded_piece_of_it() {
    let error = IdentityName::parse(&"é".repeat(1000)).unwrap_err();
    assert!(error.to_string().len() < 400, "{error}");
}

#[test]
fn an_accessor_reads_back() {
    let accessor = Accessor::from_hash(&[9; 32]);
    assert_eq!(Accessor::parse(&accessor.to_string()).unwrap(), accessor);
    let pasted = format!("hf_{}", "0123456789abcdef".repeat(4));
    assert!(!Accessor::parse(&pasted).unwrap_err().to_string().contains("0123"), "a token in its place is not quoted");
}

#[test]
fn a_subject_cannot_impersonate_another_by_spelling_out_its_shortened_name() {
    let issuer = IdentityName::parse("k8s").unwrap();
    let name = |subject: &str| jwt_principal(&issuer, subject).unwrap();
    let victim = name("system:serviceaccount:payments:payments-api-worker-eu-central");
    assert_eq!(victim.as_str().len(), limits::NAME_BYTES_MAX);
    for victim in [victim, name("auth0|5f7c"), name("team|5f7c-11ec-9a3b")] {
        assert_ne!(name(victim.as_str().strip_prefix("jwt/k8s/").unwrap()), victim);
    }
    // A name of the maximum length that ends in twelve hex digits, like a truncated one, stays unchanged.
    let uuid = "people-of-the-hall/6f9619ff-8b86-d011-b42d-00c04fc964f";
    assert_eq!(name(&format!("{uuid}f")).as_str(), format!("jwt/k8s/{uuid}f"));
}

#[test]
fn two_names_never_become_one_principal() {
    let role = IdentityName::parse(&"r".repeat(limits::IDENTITY_NAME_BYTES_MAX)).unwrap();
    let long = |end: &str| certificate_principal(&role, &format!("{}{end}", "x".repeat(300))).unwrap();
    assert_ne!(long("a"), long("b"));
    assert_ne!(jwt_principal(&role, "a b").unwrap(), jwt_principal(&role, "a-b").unwrap());
    let github = IdentityName::parse("github").unwrap();
    assert_eq!(jwt_principal(&github, "repo:org/app:ref:main").unwrap().as_str(), "jwt/github/repo:org/app:ref:main");
    assert!(jwt_principal(&github, "").is_ok() && jwt_principal(&github, "ümlaut").is_ok());
}

#[test]
fn a_folder_is_the_same_with_and_without_its_slash_and_never_its_neighbour() {
    for text in ["app", "app/"] {
        let folder = Folder::parse(text).unwrap();
        assert_eq!(folder.as_str(), "app/");
        assert!(folder.contains("app/key") && folder.contains("app/db/password"));
        assert!(!folder.contains("app") && !folder.contains("app2/key") && !folder.contains("app-billing/stripe"));
    }
    assert!(Folder::parse("").unwrap().contains("anything/at/all"));
}

#[test]
fn an_invalid_folder_is_refused_with_a_hint() {
    for (text, hint) in [
        ("/", "omit the folder"),
        ("app/*", "leave the * out"),
        ("app/*/", "leave the * out"),
        ("/app", "must not start with /"),
        ("a//b", "segment"),
    ] {
        let refused = Folder::parse(text).unwrap_err().to_string();
        assert!(refused.starts_with("folder ") && refused.contains(hint), "{refused}");
    }
}

#[test]
fn a_star_matches_any_text() {
    for (pattern, text, expected) in [
        ("spiffe://prod/*", "spiffe://prod/a/b", true),
        ("spiffe://prod/*", "spiffe://other/a", false),
        ("*", "", true),
        ("a*b*c", "a-b-b-c", true),
        ("a*b*c", "a-c", false),
        ("a*a", "a", false),
        ("web-*.x", "web-1.x", true),
        ("a", "a", true),
        ("a*", "a", true),
        ("a*c*e", "abcde", true),
        ("a*c*e", "abde", false),
        ("ab*b", "ab", false),
    ] {
        assert_eq!(glob::is_match(pattern, text), expected, "{pattern} {text}");
    }
}

#[test]
fn a_star_in_a_certificate_name_matches_within_one_label() {
    let is_match = |glob: &str, name: &str| NameGlob::parse(glob).unwrap().matches(name);
    assert!(is_match("ci.example.org", "CI.example.org"));
    assert!(is_match("*.example.org", "ci.example.org"));
    assert!(!is_match("*.example.org", "example.org"));
    assert!(!is_match("*.example.org", "a.b.example.org"));
    assert!(!is_match("*.example.org", ".example.org"));
    assert!(is_match("ci-*-x.org", "ci-7-x.org"));
    assert!(!is_match("ci-*-x.org", "ci-x.org"));
    assert!(is_match("a*b*c", "a1b2c"));
    assert!(!is_match("a*b*c", "ac"));
    assert!(!is_match("ci.example.org", "ci.example.org.evil.com"));
    assert!(!is_match("*.example.org", "spiffe://evil/.example.org"), "a name of another kind");
    assert!(!is_match("*.example.org", "ana@.example.org") && is_match("*@example.org", "ana@example.org"));
    assert!(is_match("spiffe://cluster/*", "spiffe://cluster/db") && !is_match("spiffe://cluster/*", "cluster"));
    assert!(is_match("SPIFFE://Cluster/sa/Deploy", "spiffe://cluster/sa/Deploy") && is_match("URN:Host:App", "urn:Host:App"));
    assert!(!is_match("spiffe://cluster/sa/deploy", "spiffe://cluster/sa/Deploy") && !is_match("urn:host:App", "urn:host:app"));
    for bad in ["", "*", "*.*", "a b", "ä"] {
        assert!(NameGlob::parse(bad).is_err(), "{bad}");
    }
}

fn matches(pattern: &str, path: &str) -> bool {
    PathPattern::parse(pattern).unwrap().matches(path)
}

#[test]
fn a_pattern_matches_exactly_by_segment_or_by_start() {
    assert!(matches("db/password", "db/password"));
    assert!(!matches("db/password", "db/password2"));
    assert!(matches("db/*", "db/a/b"));
    assert!(!matches("db/*", "dbx"));
    assert!(matches("db/pass*", "db/password"));
    assert!(matches("*", "anything/at/all"));
    assert!(matches("db/+/password", "db/one/password"));
    assert!(!matches("db/+/password", "db/one/two/password"));
    assert!(!matches("db/+", "db"));
    assert!(!matches("+", "") && !matches("db/+", "db/") && matches("+*", "") && matches("*", ""));
    assert!(matches("+/x/*", "a/x/b/c"));
    assert!(matches("+/x*", "a/xyz"));
    assert!(!matches("+/x*", "a/yx"));
    assert!(PathPattern::parse("db/").unwrap_err().to_string().contains("as in app/*"));
}

#[test]
fn patterns_overlap_if_some_path_matches_both() {
    let patterns =
        ["*", "a", "ab", "a*", "ab*", "a/*", "a/+", "+", "+/b", "a/b", "a/b*", "a/+/c", "+/b/*", "a/b/c", "b/*", "+/*"];
    // With every path of up to three short segments to try, the answer is exact.
    let words = ["a", "ab", "abc", "b", "bc", "c"];
    let mut paths: Vec<String> = words.iter().map(ToString::to_string).collect();
    for _ in 0..2 {
        let longer: Vec<String> = paths.iter().flat_map(|path| words.map(|word| format!("{path}/{word}"))).collect();
        paths.extend(longer);
    }
    for one in patterns {
        for two in patterns {
            let first = PathPattern::parse(one).unwrap();
            let second = PathPattern::parse(two).unwrap();
            let tried = paths.iter().any(|path| first.matches(path) && second.matches(path));
            assert_eq!(first.overlaps(&second), tried, "{one} and {two}");
        }
    }
}

#[test]
fn a_pattern_with_a_star_inside_is_refused() {
    for bad in ["", "a*b", "*/a", "a//b", "/a", "a/", "a b", "**"] {
        assert!(PathPattern::parse(bad).is_err(), "{bad:?}");
    }
    assert!(PathPattern::parse("app/*/db").unwrap_err().to_string().contains("to match one segment, as in app/+/db"));
}
