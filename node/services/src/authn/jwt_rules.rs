//! Which algorithms, which CAs and how much clock skew an issuer accepts. Clients of Vault set these on the mount and on the role.

use super::claims::parse_bound;
use super::jwt::{claim, claim_matches};
use jsonwebtoken::Algorithm;
use node_domain::state::AuthMount;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The algorithms that a mount can name. Each has a public key: `none` and those with a shared secret are never accepted.
pub(super) const SUPPORTED_ALGS: [Algorithm; 9] = [
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::PS384,
    Algorithm::PS512,
    Algorithm::ES256,
    Algorithm::ES384,
    Algorithm::EdDSA,
];
/// The algorithms accepted if the mount names none.
const DEFAULT_ALGS: [Algorithm; 4] = [Algorithm::RS256, Algorithm::ES256, Algorithm::ES384, Algorithm::EdDSA];
/// How far the clocks of issuer and node may be apart by default, in seconds.
pub const LEEWAY_SECONDS: u64 = 60;

/// What a token must satisfy besides its signature and its claims.
#[derive(Debug, PartialEq, Eq)]
pub struct JwtRules {
    pub(super) algorithms: Vec<Algorithm>,
    /// How long after `exp` a token is still accepted.
    pub(super) after_expiry_seconds: u64,
    /// How long before `nbf` a token is already accepted.
    pub(super) before_start_seconds: u64,
    /// The only CAs that are trusted for the issuer's servers. Empty: those of the node.
    pub(crate) ca_pem: String,
    /// Claims with the values that prove a second factor. One match is enough.
    mfa_claims: BTreeMap<String, String>,
    /// The claims that `claim_mappings` names.
    mapped_claims: Vec<String>,
}

impl Default for JwtRules {
    fn default() -> JwtRules {
        JwtRules {
            algorithms: DEFAULT_ALGS.to_vec(),
            after_expiry_seconds: LEEWAY_SECONDS,
            before_start_seconds: LEEWAY_SECONDS,
            ca_pem: String::new(),
            mfa_claims: BTreeMap::new(),
            mapped_claims: Vec::new(),
        }
    }
}

impl JwtRules {
    /// The rules in the stored settings of a mount and of its role. `clock_skew_leeway` applies to both ends of a token's validity, and
    /// the other two settings can only narrow it.
    pub(crate) fn from_settings(mount: &Map<String, Value>, role: &Map<String, Value>) -> JwtRules {
        let names: Vec<&str> = match mount.get("jwt_supported_algs") {
            Some(Value::String(text)) => text.split(',').collect(),
            Some(Value::Array(names)) => names.iter().filter_map(Value::as_str).collect(),
            _ => Vec::new(),
        };
        let names: Vec<&str> = names.into_iter().map(str::trim).filter(|name| !name.is_empty()).collect();
        let skew = leeway_seconds(role.get("clock_skew_leeway")).unwrap_or(LEEWAY_SECONDS);
        let narrowed = |name: &str| leeway_seconds(role.get(name)).map_or(skew, |seconds| seconds.min(skew));
        JwtRules {
            algorithms: if names.is_empty() { DEFAULT_ALGS.to_vec() } else { names.into_iter().filter_map(algorithm).collect() },
            after_expiry_seconds: narrowed("expiration_leeway"),
            before_start_seconds: narrowed("not_before_leeway"),
            ca_pem: ca_pem(mount).to_owned(),
            mfa_claims: mfa_claims(role).unwrap_or_default(),
            mapped_claims: role.get("claim_mappings").map(mapped_claims).unwrap_or_default(),
        }
    }

    /// Whether these verified claims prove a second factor.
    pub(crate) fn proves_mfa(&self, claims: &Map<String, Value>) -> bool {
        self.mfa_claims.iter().any(|(name, wanted)| claim(claims, name).is_some_and(|found| claim_matches(found, wanted)))
    }

    /// The claims that the role reads, besides those that it binds.
    pub(crate) fn read_claims(&self) -> impl Iterator<Item = &str> {
        self.mfa_claims.keys().chain(&self.mapped_claims).map(String::as_str)
    }
}

/// The claims that prove a second factor, by the settings of a role.
///
/// # Errors
/// If the setting is not an object of strings or lists of strings.
pub fn mfa_claims(role: &Map<String, Value>) -> Result<BTreeMap<String, String>, String> {
    let setting = role.get(AuthMount::MFA_CLAIMS).filter(|setting| **setting != "").unwrap_or(&Value::Null);
    parse_bound(setting)
        .map_err(|_| r#"mfa_claims must be an object of claims and their values, such as {"amr": ["mfa", "hwk"]}"#.to_owned())
}

/// The keys of `claim_mappings`. Vault's CLI sends the map as JSON text or as `claim=key` pairs.
fn mapped_claims(mappings: &Value) -> Vec<String> {
    match mappings {
        Value::Object(mappings) => mappings.keys().cloned().collect(),
        Value::Array(pairs) => pairs.iter().flat_map(mapped_claims).collect(),
        Value::String(text) => match serde_json::from_str::<Map<String, Value>>(text) {
            Ok(mappings) => mappings.keys().cloned().collect(),
            Err(_) => text.split(',').filter_map(|pair| Some(pair.split_once('=')?.0.trim().to_owned())).collect(),
        },
        _ => Vec::new(),
    }
}

/// The CAs in the settings of a mount that apply to its source of keys, as PEM. Empty if it names none.
#[must_use]
pub fn ca_pem(mount: &Map<String, Value>) -> &str {
    let text = |name: &str| mount.get(name).and_then(Value::as_str).unwrap_or_default();
    text(if text("oidc_discovery_url").is_empty() { "jwks_ca_pem" } else { "oidc_discovery_ca_pem" })
}

/// Whether tokens that are signed with the algorithm of this name can be verified.
#[must_use]
pub fn is_supported(name: &str) -> bool {
    algorithm(name).is_some()
}

fn algorithm(name: &str) -> Option<Algorithm> {
    name.parse().ok().filter(|algorithm| SUPPORTED_ALGS.contains(algorithm))
}

/// A leeway as Vault defines it: 0 means the default (`None`), and a negative number means no leeway. Earlier releases stored
/// durations as the client wrote them, such as `30s`.
fn leeway_seconds(stored: Option<&Value>) -> Option<u64> {
    let seconds = match stored? {
        Value::String(text) => {
            let duration = || text.parse::<jiff::SignedDuration>().ok().map(|duration| duration.as_secs());
            text.parse().ok().or_else(duration)?
        }
        other => other.as_i64()?,
    };
    (seconds != 0).then(|| u64::try_from(seconds).unwrap_or(0))
}
