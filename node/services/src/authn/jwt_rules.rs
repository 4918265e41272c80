//! Which algorithms, which CAs and how much clock skew an issuer accepts. Clients of Vault set these on the mount and on the role.

use jsonwebtoken::Algorithm;
use serde_json::{Map, Value};

/// The algorithms that a mount can name. Each has a public key: `none` and those with a shared secret are never accepted.
pub(super) const SUPPORTED: [Algorithm; 9] = [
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
/// Those of an issuer that names none.
const DEFAULT: [Algorithm; 3] = [Algorithm::RS256, Algorithm::ES256, Algorithm::EdDSA];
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
}

impl Default for JwtRules {
    fn default() -> JwtRules {
        JwtRules {
            algorithms: DEFAULT.to_vec(),
            after_expiry_seconds: LEEWAY_SECONDS,
            before_start_seconds: LEEWAY_SECONDS,
            ca_pem: String::new(),
        }
    }
}

impl JwtRules {
    /// The rules in the stored settings of a mount and of its role. `clock_skew_leeway` applies to both ends of a token's validity, and
    /// the other two settings can only narrow it.
    pub(crate) fn of(mount: &Map<String, Value>, role: &Map<String, Value>) -> JwtRules {
        let names: Vec<&str> = match mount.get("jwt_supported_algs") {
            Some(Value::String(text)) => text.split(',').collect(),
            Some(Value::Array(names)) => names.iter().filter_map(Value::as_str).collect(),
            _ => Vec::new(),
        };
        let names: Vec<&str> = names.into_iter().map(str::trim).filter(|name| !name.is_empty()).collect();
        let skew = leeway_seconds(role.get("clock_skew_leeway")).unwrap_or(LEEWAY_SECONDS);
        let narrowed = |name: &str| leeway_seconds(role.get(name)).map_or(skew, |seconds| seconds.min(skew));
        JwtRules {
            algorithms: if names.is_empty() { DEFAULT.to_vec() } else { names.into_iter().filter_map(algorithm).collect() },
            after_expiry_seconds: narrowed("expiration_leeway"),
            before_start_seconds: narrowed("not_before_leeway"),
            ca_pem: ca_pem(mount).to_owned(),
        }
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
    name.parse().ok().filter(|algorithm| SUPPORTED.contains(algorithm))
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
