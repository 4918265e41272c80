//! Verifies JWTs: signature, validity period, issuer, audience and bound claims.

use super::claims::{alternatives, patterns, texts};
use super::jwt_rules::{JwtRules, SUPPORTED_ALGS};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, JwkSet, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Header, Validation};
use node_domain::glob;
use node_domain::identity::{Issuer, LoginFailure};
use node_domain::ids::ClockTime;
use serde_json::{Map, Value};

/// Maximum size of a token.
const BYTES_MAX: usize = 16 << 10;

/// The identity in a verified token.
#[derive(Debug, PartialEq, Eq)]
pub struct VerifiedJwt {
    pub subject: String,
    pub id: String,
    pub expires: ClockTime,
}

/// Why a token is invalid: a cause and a detailed message. A plain JWT login reveals neither to the client; OIDC browser logins
/// and CI jobs receive the message.
pub type JwtError = (LoginFailure, String);

pub(super) fn reject<T>(cause: LoginFailure, why: impl Into<String>) -> Result<T, JwtError> {
    Err((cause, why.into()))
}

/// Returns the `kid` in a token's header.
///
/// # Errors
/// If the token is too large or malformed, or its algorithm is unsupported.
pub(crate) fn key_id(jwt: &str) -> Result<Option<String>, JwtError> {
    if jwt.len() > BYTES_MAX {
        return reject(LoginFailure::Signature, format!("the token is larger than {BYTES_MAX} bytes"));
    }
    let header = header(jwt)?;
    if !SUPPORTED_ALGS.contains(&header.alg) {
        return reject(LoginFailure::Signature, format!("its algorithm {:?} is not supported", header.alg));
    }
    Ok(header.kid)
}

/// Checks a token of `issuer` with its keys, at `now` by this node's clock.
pub fn verify(issuer: &Issuer, jwt: &str, keys: &JwkSet, now: ClockTime) -> Result<VerifiedJwt, JwtError> {
    let (claims, expires) = verify_signed(issuer, &JwtRules::default(), jwt, keys, now)?;
    verify_claims(issuer, &claims, expires)
}

/// Verifies a token's signature, issuer, audience and validity period, but not the bound claims. Returns its claims and expiry.
pub(crate) fn verify_signed(
    issuer: &Issuer,
    rules: &JwtRules,
    jwt: &str,
    keys: &JwkSet,
    now: ClockTime,
) -> Result<(Map<String, Value>, ClockTime), JwtError> {
    let key_id = key_id(jwt)?;
    let algorithm = header(jwt)?.alg;
    if !rules.algorithms.contains(&algorithm) {
        return reject(
            LoginFailure::Signature,
            format!("its algorithm {algorithm:?} is not among {:?} (jwt_supported_algs)", rules.algorithms),
        );
    }
    let mut claims = reject(LoginFailure::Keys, "the issuer has no such key");
    for key in keys_for(keys, key_id.as_deref()) {
        claims = decode_with_key(issuer, jwt, key);
        // Another key may still verify the signature.
        if !matches!(claims, Err((LoginFailure::Signature | LoginFailure::Keys, _))) {
            break;
        }
    }
    let claims = claims?;
    let expires = check_validity(&claims, rules, now)?;
    Ok((claims, expires))
}

/// Checks verified claims against the bound claims of `issuer`, and returns the identity.
pub(crate) fn verify_claims(issuer: &Issuer, claims: &Map<String, Value>, expires: ClockTime) -> Result<VerifiedJwt, JwtError> {
    check_bound(issuer, claims)?;
    if !issuer.has_audience() && claims.get("aud").is_some_and(|audience| !audience.is_null()) {
        return reject(LoginFailure::Claims, "the token has an audience, but none is configured for its issuer");
    }
    let text = |name: &str| claims.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let subject = Some(text("sub")).filter(|subject| issuer.requires_iss() || !subject.is_empty()).unwrap_or_else(|| text("iss"));
    if subject.is_empty() {
        return reject(LoginFailure::Claims, "the token has no subject");
    }
    Ok(VerifiedJwt { subject, id: text("jti"), expires })
}

/// Checks `exp` and `nbf` against `now`. Returns the expiry, including the leeway.
fn check_validity(claims: &Map<String, Value>, rules: &JwtRules, now: ClockTime) -> Result<ClockTime, JwtError> {
    let now = now.as_ms() / 1000;
    let expires = seconds(claims, "exp").map_or_else(|| reject(LoginFailure::Claims, "the token has no expiry time"), Ok)?;
    if now >= expires.saturating_add(rules.after_expiry_seconds) {
        return reject(LoginFailure::Time, "the token has expired");
    }
    if seconds(claims, "nbf").is_some_and(|from| from > now.saturating_add(rules.before_start_seconds)) {
        return reject(LoginFailure::Time, "the token is not valid yet");
    }
    Ok(ClockTime(expires.saturating_add(rules.after_expiry_seconds).saturating_mul(1_000_000)))
}

/// The claims of a token, without a check of its signature.
pub fn unverified_claims(jwt: &str) -> Map<String, Value> {
    let payload = jwt.split('.').nth(1).and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
    payload.and_then(|payload| serde_json::from_slice(&payload).ok()).unwrap_or_default()
}

/// Refuses a token that has expired or never does, without a check of its signature.
pub(super) fn check_time(jwt: &str, now: ClockTime) -> Result<(), JwtError> {
    check_validity(&unverified_claims(jwt), &JwtRules::default(), now).map(drop)
}

/// Rejects a token that does not match the issuer's bound claims.
pub(crate) fn check_bound(issuer: &Issuer, claims: &Map<String, Value>) -> Result<(), JwtError> {
    for (name, wanted) in &issuer.bound_claims {
        let found = claim(claims, name);
        if !found.is_some_and(|found| claim_matches(found, wanted)) {
            return reject(
                LoginFailure::Claims,
                format!("the token's claim {name} does not match the bound claim of issuer {}", issuer.name),
            );
        }
    }
    Ok(())
}

fn header(jwt: &str) -> Result<Header, JwtError> {
    jsonwebtoken::decode_header(jwt).or_else(|_| reject(LoginFailure::Signature, "the token is not a signed JWT"))
}

/// Verifies the signature with one key, checks the issuer and audience, and returns the claims.
fn decode_with_key(issuer: &Issuer, jwt: &str, key: &Jwk) -> Result<Map<String, Value>, JwtError> {
    let decoding =
        DecodingKey::from_jwk(key).or_else(|_| reject(LoginFailure::Keys, "the token's signing key cannot be used"))?;
    let mut validation = Validation::new(header(jwt)?.alg);
    let mut required = vec!["exp"];
    validation.validate_aud = issuer.has_audience();
    if issuer.has_audience() {
        validation.set_audience(&alternatives(&issuer.audience));
        required.push("aud");
    }
    if issuer.requires_iss() {
        validation.set_issuer(&alternatives(&issuer.url));
        required.extend(["iss", "sub"]);
    }
    validation.set_required_spec_claims(&required);
    // These are checked later against this node's clock, not the library's.
    validation.validate_exp = false;
    validation.validate_nbf = false;
    let claims = jsonwebtoken::decode::<Map<String, Value>>(jwt, &decoding, &validation);
    claims.map(|signed| signed.claims).map_err(|error| {
        let by_claims = matches!(
            error.kind(),
            ErrorKind::InvalidIssuer
                | ErrorKind::InvalidAudience
                | ErrorKind::InvalidSubject
                | ErrorKind::MissingRequiredClaim(_)
        );
        let cause = if by_claims { LoginFailure::Claims } else { LoginFailure::Signature };
        (cause, format!("the token's signature or claims are invalid: {error}"))
    })
}

/// Returns the candidate signing keys: the key with the token's `kid`, or the only key if the token has no `kid`. Falls back to
/// all keys without an id.
fn keys_for<'a>(keys: &'a JwkSet, id: Option<&str>) -> Vec<&'a Jwk> {
    let named = match (id, keys.keys.as_slice()) {
        (Some(id), _) => keys.find(id),
        (None, [only]) => Some(only),
        (None, _) => None,
    };
    let found = match named {
        Some(named) => vec![named],
        None => keys.keys.iter().filter(|key| key.common.key_id.is_none()).collect(),
    };
    let for_signatures = |key: &&Jwk| key.common.public_key_use.as_ref().is_none_or(|used| *used == PublicKeyUse::Signature);
    found.into_iter().filter(for_signatures).collect()
}

/// A time in seconds; fractions are dropped.
fn seconds(claims: &Map<String, Value>, name: &str) -> Option<u64> {
    let value = claims.get(name)?;
    let fraction = || value.as_f64().filter(|seconds| (0.0..1e15).contains(seconds)).map(|seconds| seconds as u64);
    value.as_u64().or_else(fraction)
}

/// Looks up a claim by name, or by JSON pointer (RFC 6901) if the name starts with a slash: `/kubernetes.io/namespace`.
pub fn claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let Some(path) = name.strip_prefix('/') else { return claims.get(name) };
    let mut parts = path.split('/').map(|part| part.replace("~1", "/").replace("~0", "~"));
    let first = claims.get(&parts.next()?)?;
    parts.try_fold(first, |value, part| value.get(&part))
}

/// Whether a claim matches a bound value, which may encode several alternatives or glob patterns.
pub(super) fn claim_matches(found: &Value, wanted: &str) -> bool {
    match patterns(wanted) {
        Some(patterns) => texts(found).iter().any(|text| patterns.iter().any(|pattern| glob::is_match(pattern, text))),
        None => alternatives(wanted).iter().any(|wanted| claim_equals(found, wanted)),
    }
}

fn claim_equals(found: &Value, wanted: &str) -> bool {
    match found {
        Value::String(text) => text == wanted,
        Value::Bool(_) | Value::Number(_) => serde_json::from_str::<Value>(wanted).is_ok_and(|wanted| wanted == *found),
        Value::Array(items) => items.iter().any(|item| item.as_str() == Some(wanted)),
        Value::Null | Value::Object(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use jsonwebtoken::Algorithm;
    use node_domain::ids::Stamp;
    use serde_json::json;

    #[test]
    fn a_claim_is_one_text_or_any_of_a_list() {
        for (found, wanted, is_so) in [
            (json!("a"), "a", true),
            (json!("a"), r#"["b", "a"]"#, true),
            (json!("c"), r#"["b", "a"]"#, false),
            (json!(["x", "a"]), r#"["a"]"#, true),
            (json!("a"), "[]", false),
            (json!(5), "5", true),
            (json!("[1]"), "[1]", true),
        ] {
            assert_eq!(claim_matches(&found, wanted), is_so, "{found} and {wanted}");
        }
    }

    #[test]
    fn an_issuer_without_name_and_audience_is_known_by_its_key() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let (x, y) = key.public_key_raw()[1..].split_at(32);
        let jwk = json!({ "kty": "EC", "crv": "P-256", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) });
        let keys = serde_json::from_value::<JwkSet>(json!({ "keys": [jwk] })).unwrap();
        let subject = |(url, audience): (&str, &str), claims: Value| {
            let issuer = Issuer {
                name: node_domain::ids::IdentityName::parse("ci").unwrap(),
                url: url.to_owned(),
                audience: audience.to_owned(),
                keys: node_domain::identity::IssuerKeys::Inline(String::new()),
                bound_claims: Default::default(),
                grants: Default::default(),
                version: 1,
                updated: Stamp(0),
            };
            let signing = jsonwebtoken::EncodingKey::from_ec_der(&key.serialize_der());
            let jwt = jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &signing).unwrap();
            verify(&issuer, &jwt, &keys, ClockTime(1)).map(|verified| verified.subject).ok()
        };
        let unnamed = ("*", "-");
        assert_eq!(subject(unnamed, json!({ "exp": 9, "iss": "ci" })), Some("ci".to_owned()));
        assert_eq!(subject(unnamed, json!({ "exp": 9, "iss": "ci", "sub": "ana" })), Some("ana".to_owned()));
        assert_eq!(subject(("*", "holdfast"), json!({ "exp": 9, "sub": "ana", "aud": "holdfast" })), Some("ana".to_owned()));
        for (wanted, claims) in [
            (unnamed, json!({ "exp": 9 })),
            (unnamed, json!({ "exp": 9, "sub": "ana", "aud": "others" })),
            (("*", "holdfast"), json!({ "exp": 9, "sub": "ana" })),
            (("ci", "holdfast"), json!({ "exp": 9, "iss": "ci", "aud": "holdfast" })),
        ] {
            assert_eq!(subject(wanted, claims.clone()), None, "{claims}");
        }
    }

    #[test]
    fn a_key_without_an_id_may_have_signed_every_token() {
        let key = |id: Option<&str>| json!({ "kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo", "kid": id });
        let set = |ids: &[Option<&str>]| {
            serde_json::from_value::<JwkSet>(json!({ "keys": ids.iter().map(|id| key(*id)).collect::<Vec<_>>() })).unwrap()
        };
        for (ids, named, count) in [
            (&[Some("a"), Some("b")][..], Some("a"), 1),
            (&[Some("a"), Some("b")], Some("c"), 0),
            (&[Some("a"), Some("b")], None, 0),
            (&[Some("a")], None, 1),
            (&[None, None, Some("a")], Some("c"), 2),
            (&[None, None, Some("a")], Some("a"), 1),
        ] {
            assert_eq!(keys_for(&set(ids), named).len(), count, "{ids:?} and {named:?}");
        }
    }
}
