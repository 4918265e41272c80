//! Kinds of issuers, and warnings about bound claims or certificate names that admit more callers than intended.

use super::claim_patterns::is_open_ended;
use super::{CertRole, Issuer, IssuerKeys};
use std::collections::BTreeMap;

/// An issuer that signs a token for any account holder, with any requested audience.
struct PublicIssuer {
    url: &'static str,
    name: &'static str,
    /// The claims that the warning recommends binding.
    advice: &'static str,
    /// Claims that identify a token's owner. An attacker's token can match the others: the branch, the environment name, who
    /// triggered a workflow, or which public workflow it calls.
    owner_claims: &'static [&'static str],
}

const PUBLIC_ISSUERS: [PublicIssuer; 3] = [
    PublicIssuer {
        url: "https://token.actions.githubusercontent.com",
        name: "GitHub",
        advice: "repository or repository_owner",
        owner_claims: &[
            "repository",
            "repository_id",
            "repository_owner",
            "repository_owner_id",
            "sub",
            "workflow_ref",
            "enterprise",
            "enterprise_id",
        ],
    },
    PublicIssuer {
        url: "https://gitlab.com",
        name: "GitLab",
        advice: "project_path or namespace_path for jobs, groups for people",
        owner_claims: &[
            "project_path",
            "project_id",
            "namespace_path",
            "namespace_id",
            "sub",
            "user_login",
            "user_id",
            "user_email",
            "email",
            "groups",
            "groups_direct",
        ],
    },
    PublicIssuer {
        url: "https://accounts.google.com",
        name: "Google",
        advice: "email, or hd for all of a domain",
        owner_claims: &["sub", "email", "hd", "/google/compute_engine/project_id", "/google/compute_engine/project_number"],
    },
];

/// Claims that do not distinguish between callers, at any issuer.
const GENERIC_CLAIMS: [&str; 8] = ["iss", "aud", "exp", "iat", "nbf", "typ", "ver", "email_verified"];

/// Whether this claim does not distinguish between callers.
pub(crate) fn is_generic_claim(claim: &str) -> bool {
    GENERIC_CLAIMS.contains(&claim)
}

/// Whether none of these bound claims identifies the caller.
#[must_use]
pub fn has_no_identity_claim(claims: &BTreeMap<String, String>) -> bool {
    claims.iter().all(|(claim, wanted)| is_generic_claim(claim) || is_open_ended(wanted))
}

/// The prefix of Kubernetes service account claims.
const KUBERNETES: &str = "/kubernetes.io/";
/// Kubernetes claims that are unique in the whole cluster. Other names are unique only within their namespace.
const KUBERNETES_UNIQUE_CLAIMS: [&str; 4] =
    ["/kubernetes.io/namespace", "/kubernetes.io/serviceaccount/uid", "/kubernetes.io/pod/uid", "sub"];

/// The `url` of an issuer whose tokens may have any `iss`, or none.
pub const ANY_ISSUER: &str = "*";
/// The `audience` of an issuer whose tokens must have no `aud`.
pub const NO_AUDIENCE: &str = "-";
/// The placeholder key URL that selects this cluster's own identity token keys, which the nodes already have.
pub const OWN_KEYS: &str = "own:identity/oidc";
/// The placeholder key URL of an issuer that is a role of an `aws` mount. Its `url` is the STS endpoint, and its `audience` the
/// server id that callers sign.
pub const AWS_IAM_KEYS: &str = "sts:GetCallerIdentity";

/// The claim that ties an ID token to one OIDC browser login.
pub const NONCE: &str = "nonce";
/// The bound `nonce` that marks an issuer as OIDC-only. The node checks the ID token against the pending browser login, and
/// rejects a JWT that is presented directly.
pub const OIDC_ONLY: &str = "of a login that began here, in a browser";

/// The prefix of the placeholder key URL of an LDAP issuer, followed by the path of its Vault auth mount. Every role of that
/// mount is such an issuer.
const LDAP_PREFIX: &str = "ldap:";
/// The claim that binds a role to an LDAP group.
pub const GROUPS: &str = "groups";
/// The claim that binds a role to one LDAP user.
pub const PERSON: &str = "sub";

impl IssuerKeys {
    /// The placeholder keys for the LDAP auth mount at this path.
    #[must_use]
    pub fn for_ldap(mount: &str) -> IssuerKeys {
        IssuerKeys::Url(format!("{LDAP_PREFIX}{mount}"))
    }
}

impl Issuer {
    /// Whether it is an LDAP directory, which verifies passwords instead of signing tokens.
    #[must_use]
    pub fn is_ldap(&self) -> bool {
        matches!(&self.keys, IssuerKeys::Url(url) if url.starts_with(LDAP_PREFIX))
    }

    /// Whether it is a role of an `aws` mount, whose callers present a signed request to STS.
    #[must_use]
    pub fn is_aws_iam(&self) -> bool {
        matches!(&self.keys, IssuerKeys::Url(url) if url == AWS_IAM_KEYS)
    }

    /// Whether it accepts only OIDC browser logins.
    #[must_use]
    pub fn is_oidc_only(&self) -> bool {
        self.bound_claims.get(NONCE).is_some_and(|wanted| wanted == OIDC_ONLY)
    }

    /// Whether it accepts only interactive logins: OIDC or LDAP.
    #[must_use]
    pub fn is_interactive(&self) -> bool {
        self.is_oidc_only() || self.is_ldap()
    }

    /// Whether the `iss` claim must match its `url`. Only an issuer with inline keys can skip that check.
    #[must_use]
    pub fn requires_iss(&self) -> bool {
        self.url != ANY_ISSUER || !self.has_inline_keys()
    }

    /// Whether the `aud` claim must contain its audience. Otherwise tokens must have no `aud`.
    #[must_use]
    pub fn has_audience(&self) -> bool {
        self.audience != NO_AUDIENCE || !self.has_inline_keys()
    }

    fn has_inline_keys(&self) -> bool {
        matches!(self.keys, IssuerKeys::Inline(_))
    }

    /// Whether no bound claim identifies the caller, so that anyone with a token for its audience can log in.
    #[must_use]
    pub fn admits_anyone(&self) -> bool {
        has_no_identity_claim(&self.bound_claims)
    }

    /// Warnings about bound claims that may admit unintended callers.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        // LDAP uses no tokens, and is meant to admit every user of the directory.
        if self.is_ldap() {
            return Vec::new();
        }
        let bound = |claims: &[&str]| {
            self.bound_claims.iter().any(|(claim, wanted)| claims.contains(&claim.as_str()) && !is_open_ended(wanted))
        };
        // It may be a JSON list of URLs.
        let has_url = |url: &str| self.url.split('"').any(|own| own.trim_end_matches('/') == url);
        if let Some(public) = PUBLIC_ISSUERS.iter().find(|public| has_url(public.url) && !bound(public.owner_claims)) {
            let name = public.name;
            let advice = public.advice;
            let audience = &self.audience;
            return vec![format!(
                "anyone with an account at {name} can get a token for the audience {audience} and log in: bind {advice}"
            )];
        }
        if self.admits_anyone() {
            return vec![
                "no bound claim identifies the caller: anyone who gets a token from the issuer for this audience can log in"
                    .into(),
            ];
        }
        if self.bound_claims.keys().any(|claim| claim.starts_with(KUBERNETES)) && !bound(&KUBERNETES_UNIQUE_CLAIMS) {
            return vec![format!(
                "any Kubernetes namespace can have a service account or pod of this name: bind {} too",
                KUBERNETES_UNIQUE_CLAIMS[0]
            )];
        }
        Vec::new()
    }
}

impl CertRole {
    /// Warnings about name patterns that may admit unintended certificates.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let wide = self.names().filter(|glob| !glob.is_specific());
        wide.map(|glob| format!("{glob} matches every name of its kind that the client CA signs")).collect()
    }
}
