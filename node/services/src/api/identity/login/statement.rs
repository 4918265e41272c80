//! Builds a login's `ProviderAssertion` (the user's attributes, groups and alias name) from the provider's verified claims.

use crate::authn::jwt_rules::JwtRules;
use crate::authn::user_claim::{alias_name, is_reserved_name};
use node_domain::State;
use node_domain::identity::{Attributes, Issuer, ProviderAssertion};
use serde_json::{Map, Value};
use uuid::Uuid;

/// The claims in which providers give an account name, most standard first.
const USERNAME_CLAIMS: [&str; 4] = ["preferred_username", "upn", "unique_name", "username"];

/// Builds the statement for a user of this issuer.
pub(super) fn from_claims(
    state: &State,
    issuer: &Issuer,
    rules: &JwtRules,
    claims: &Map<String, Value>,
    groups: Option<Vec<String>>,
) -> ProviderAssertion {
    let alias_name = state.user_claim(issuer).and_then(|claim| alias_name(claim, claims)).filter(|name| !is_reserved_name(name));
    let attributes = Attributes { groups, mfa: rules.proves_mfa(claims), ..attributes(claims) };
    ProviderAssertion { attributes, alias_name, ids: new_ids(), ..ProviderAssertion::default() }
}

pub(super) fn new_ids() -> [[u8; 16]; 2] {
    [(); 2].map(|()| Uuid::new_v4().into_bytes())
}

fn attributes(claims: &Map<String, Value>) -> Attributes {
    let text = |name: &str| claims.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    // Amazon Cognito sends `email_verified` as a string.
    let email_verified =
        claims.get("email_verified").filter(|value| !value.is_null()).map(|value| *value == true || *value == "true");
    let factors = claims.get("amr").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    Attributes {
        name: text("name"),
        username: USERNAME_CLAIMS.into_iter().map(text).find(|name| !name.is_empty()).unwrap_or_default(),
        email: text("email"),
        email_verified,
        factors: factors.map(str::to_owned).collect(),
        ..Attributes::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_address_is_verified_only_if_the_provider_says_true() {
        for (stated, verified) in [
            (json!(true), Some(true)),
            (json!("true"), Some(true)),
            (json!(false), Some(false)),
            (json!("false"), Some(false)),
            (json!(1), Some(false)),
            (json!(null), None),
        ] {
            let claims = json!({ "email": "ana@example.org", "email_verified": stated });
            assert_eq!(attributes(claims.as_object().unwrap()).email_verified, verified, "{stated}");
        }
    }

    #[test]
    fn claims_of_another_type_are_left_out() {
        let claims = json!({ "name": 7, "upn": "ana@corp.example.org", "email": ["a"], "amr": ["pwd", 3, "otp"] });
        let expected = Attributes {
            username: "ana@corp.example.org".into(),
            factors: vec!["pwd".into(), "otp".into()],
            ..Default::default()
        };
        assert_eq!(attributes(claims.as_object().unwrap()), expected);
    }
}
