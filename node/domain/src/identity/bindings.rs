//! Whom an issuer or a certificate role lets in beside those that were meant: what is known of issuers that sign for everybody.

use super::claim_patterns::is_open_ended;
use super::{CertRole, Issuer, IssuerKeys};
use std::collections::BTreeMap;

/// An issuer that signs a token for everybody who has an account there, for any audience that he asks for.
struct PublicIssuer {
    url: &'static str,
    name: &'static str,
    /// What to bind.
    advice: &'static str,
    /// Claims that say whose a token is. Others are the same in a stranger's token: a branch, a name of an environment, who set off a
    /// workflow, or whose public workflow it calls.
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

/// Claims that are alike in all tokens for one audience, whoever issues them.
const GENERIC_CLAIMS: [&str; 8] = ["iss", "aud", "exp", "iat", "nbf", "typ", "ver", "email_verified"];

/// Whether this claim has the same value in all tokens for one audience.
pub(crate) fn is_generic_claim(claim: &str) -> bool {
    GENERIC_CLAIMS.contains(&claim)
}

/// Whether none of these bound claims says whose a token is.
#[must_use]
pub fn has_no_identity_claim(claims: &BTreeMap<String, String>) -> bool {
    claims.iter().all(|(claim, wanted)| is_generic_claim(claim) || is_open_ended(wanted))
}

/// Where Kubernetes puts what it says of a service account.
const KUBERNETES: &str = "/kubernetes.io/";
/// The claims of Kubernetes that name one thing in the whole cluster; other names are unique in their namespace only.
const KUBERNETES_UNIQUE_CLAIMS: [&str; 4] =
    ["/kubernetes.io/namespace", "/kubernetes.io/serviceaccount/uid", "/kubernetes.io/pod/uid", "sub"];

/// The `url` of an issuer whose tokens may have any `iss`, or none.
pub const ANY_ISSUER: &str = "*";
/// The `audience` of an issuer whose tokens must have no `aud`.
pub const NO_AUDIENCE: &str = "-";
/// The address of the keys of an issuer that is this very cluster, which signs identity tokens for other services. Nodes have these keys.
pub const OWN_KEYS: &str = "own:identity/oidc";
/// The address of the keys of an issuer that has none, because it is a role of an `aws` mount. Its `url` is the endpoint of STS, and its
/// `audience` the server id that callers sign.
pub const AWS_IAM_KEYS: &str = "sts:GetCallerIdentity";

/// The claim by which a signed token belongs to one login in a browser (OpenID Connect).
pub const NONCE: &str = "nonce";
/// What this claim has to be where people log in in a browser alone. The node that lets somebody in has compared his token with the login that has
/// begun, and no token that is shown by itself counts.
pub const OIDC_ONLY: &str = "of a login that began here, in a browser";

/// How the address of the keys of an issuer begins that has none: it is a directory (LDAP). The path of the mount of Vault follows where its people
/// log in. Every role of that mount is such an issuer.
const LDAP_PREFIX: &str = "ldap:";
/// The claim of a role that is about a group of a directory.
pub const GROUPS: &str = "groups";
/// The claim of a role that is about one person of a directory.
pub const PERSON: &str = "sub";

impl IssuerKeys {
    /// Those of a directory whose people log in at this mount of Vault.
    #[must_use]
    pub fn for_ldap(mount: &str) -> IssuerKeys {
        IssuerKeys::Url(format!("{LDAP_PREFIX}{mount}"))
    }
}

impl Issuer {
    /// Whether it is a directory, which signs no tokens: nodes ask it whether a password is somebody's.
    #[must_use]
    pub fn is_ldap(&self) -> bool {
        matches!(&self.keys, IssuerKeys::Url(url) if url.starts_with(LDAP_PREFIX))
    }

    /// Whether it is a role of an `aws` mount, whose callers present a signed request to STS.
    #[must_use]
    pub fn is_aws_iam(&self) -> bool {
        matches!(&self.keys, IssuerKeys::Url(url) if url == AWS_IAM_KEYS)
    }

    /// Whether its people log in in a browser alone.
    #[must_use]
    pub fn is_oidc_only(&self) -> bool {
        self.bound_claims.get(NONCE).is_some_and(|wanted| wanted == OIDC_ONLY)
    }

    /// Whether only people log in by it: in a browser, or with a directory's password.
    #[must_use]
    pub fn is_interactive(&self) -> bool {
        self.is_oidc_only() || self.is_ldap()
    }

    /// Whether the `iss` of its tokens has to be its `url`. Only an issuer whose keys are kept here can do without that.
    #[must_use]
    pub fn requires_iss(&self) -> bool {
        self.url != ANY_ISSUER || !self.has_inline_keys()
    }

    /// Whether the `aud` of its tokens has to hold its audience. Otherwise they must have no `aud`.
    #[must_use]
    pub fn has_audience(&self) -> bool {
        self.audience != NO_AUDIENCE || !self.has_inline_keys()
    }

    fn has_inline_keys(&self) -> bool {
        matches!(self.keys, IssuerKeys::Inline(_))
    }

    /// Whether no claim that it binds says who: everybody for whom it signs a token for its audience may log in.
    #[must_use]
    pub fn admits_anyone(&self) -> bool {
        has_no_identity_claim(&self.bound_claims)
    }

    /// Whom it lets in that was perhaps not meant to log in, in words.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        // Everybody whom it knows is meant, and no token is needed.
        if self.is_ldap() {
            return Vec::new();
        }
        let bound = |claims: &[&str]| {
            self.bound_claims.iter().any(|(claim, wanted)| claims.contains(&claim.as_str()) && !is_open_ended(wanted))
        };
        // It may be a JSON list of URLs.
        let has_url = |url: &str| self.url.split('"').any(|own| own.trim_end_matches('/') == url);
        if let Some(public) = PUBLIC_ISSUERS.iter().find(|public| has_url(public.url) && !bound(public.owner_claims)) {
            let (name, advice, audience) = (public.name, public.advice, &self.audience);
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
    /// Whom it lets in that was perhaps not meant to log in, in words.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let wide = self.names().filter(|glob| !glob.is_specific());
        wide.map(|glob| format!("{glob} matches every name of its kind that the client CA signs")).collect()
    }
}
