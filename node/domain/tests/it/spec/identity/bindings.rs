//! Creating an issuer or certificate role that admits more people than intended causes a warning.
//!
//! An *issuer* is an identity provider whose JWTs are accepted for login.

use super::*;
use node_domain::identity::{CertRole, Issuer, IssuerKeys, NONCE, NameGlob, OIDC_ONLY};

fn grants() -> Grants {
    Grants { ttl_ms: 1, ..Grants::default() }
}

fn issuer(url: &str, claims: &[&str]) -> Issuer {
    Issuer {
        name: identity_name("issuer"),
        url: url.into(),
        audience: "holdfast".into(),
        keys: IssuerKeys::Inline(String::new()),
        bound_claims: claims.iter().map(|claim| ((*claim).to_owned(), "x".to_owned())).collect(),
        grants: grants(),
        version: 0,
        updated: Stamp(0),
    }
}

#[test]
fn a_binding_that_matches_unrelated_accounts_causes_a_warning() {
    let github = "https://token.actions.githubusercontent.com";
    let too_broad = [
        (github, vec![]),
        (github, vec!["ref"]),
        (github, vec!["environment", "actor", "job_workflow_ref"]),
        ("https://gitlab.com/", vec!["ref_protected"]),
        ("https://accounts.google.com", vec!["aud", "azp"]),
        ("https://issuer.example.org", vec![]),
        ("https://issuer.example.org", vec!["aud"]),
        ("https://kubernetes.default.svc", vec!["/kubernetes.io/serviceaccount/name"]),
    ];
    for (url, claims) in too_broad {
        assert_eq!(issuer(url, &claims).warnings().len(), 1, "{url} {claims:?}");
    }
    let narrow_enough = [
        (github, vec!["repository", "ref"]),
        (github, vec!["sub"]),
        ("https://gitlab.com", vec!["namespace_path"]),
        ("https://gitlab.com", vec!["groups"]),
        ("https://accounts.google.com", vec!["email", "email_verified"]),
        ("https://issuer.example.org", vec!["groups"]),
        ("https://kubernetes.default.svc", vec!["/kubernetes.io/serviceaccount/name", "/kubernetes.io/namespace"]),
    ];
    for (url, claims) in narrow_enough {
        assert_eq!(issuer(url, &claims).warnings(), Vec::<String>::new(), "{url} {claims:?}");
    }
}

#[test]
fn an_oidc_only_issuer_causes_no_warning_unless_its_provider_is_public() {
    let mut people = issuer("https://issuer.example.org", &[NONCE]);
    assert!(!people.is_oidc_only(), "an ordinary nonce binding is not OIDC-only");
    people.bound_claims.insert(NONCE.into(), OIDC_ONLY.into());
    assert!(people.is_oidc_only() && people.warnings().is_empty());
    people.url = "https://accounts.google.com".into();
    assert_eq!(people.warnings().len(), 1, "anyone can have an account at this provider");
}

#[test]
fn a_role_that_matches_every_certificate_causes_a_warning() {
    let role = |globs: &[&str]| CertRole {
        name: identity_name("role"),
        names: NameGlob::parse_all(globs).unwrap(),
        common_names: Vec::new(),
        grants: grants(),
        updated: Stamp(0),
    };
    assert_eq!(role(&["*@*.*", "ci.example.org", "spiffe://*/*"]).warnings().len(), 2);
    assert_eq!(role(&["*@example.org", "spiffe://example.org/*", "*.example.org"]).warnings(), Vec::<String>::new());
}
