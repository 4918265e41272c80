//! The settings of mounts and roles as a read returns them: what was stored, with Vault's defaults for the rest.

use node_domain::auth_type::AuthType;
use node_services::authn::kubernetes::{REVIEWER_SET, checks_issuer};
use serde_json::{Map, Value, json};

/// Turns settings that were written as one text with commas into lists, and trims the items.
pub(super) fn as_lists(stored: &mut Map<String, Value>, names: &[&str]) {
    for (_, value) in stored.iter_mut().filter(|(name, _)| names.contains(&name.as_str())) {
        let items: Vec<&str> = match &*value {
            Value::String(text) => text.split(',').collect(),
            Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
            _ => continue,
        };
        *value = items.into_iter().map(str::trim).filter(|item| !item.is_empty()).map(Value::from).collect();
    }
}

/// Returns a mount's stored configuration, with defaults for the rest.
pub(super) fn config_to_json(kind: AuthType, mut stored: Map<String, Value>) -> Value {
    as_lists(&mut stored, &["jwt_supported_algs", "jwt_validation_pubkeys", "oidc_response_types", "pem_keys"]);
    let defaults: &[(&str, Value)] = &match kind {
        AuthType::Kubernetes => vec![
            ("kubernetes_ca_cert", json!("")),
            ("pem_keys", json!([])),
            ("issuer", json!("")),
            ("disable_iss_validation", json!(!checks_issuer(&stored))),
            ("disable_local_ca_jwt", json!(false)),
            (REVIEWER_SET, json!(false)),
        ],
        AuthType::Aws => vec![
            ("access_key", json!("")),
            ("endpoint", json!("")),
            ("iam_endpoint", json!("")),
            ("max_retries", json!(-1)),
            ("sts_endpoint", json!("")),
            ("sts_region", json!("")),
        ],
        AuthType::Cert => vec![("disable_binding", json!(false)), ("enable_identity_alias_metadata", json!(false))],
        _ => vec![
            ("bound_issuer", json!("")),
            ("default_role", json!("")),
            ("jwks_ca_pem", json!("")),
            ("jwks_url", json!("")),
            ("jwt_supported_algs", json!([])),
            ("jwt_validation_pubkeys", json!([])),
            ("namespace_in_state", json!(true)),
            ("oidc_client_id", json!("")),
            ("oidc_discovery_ca_pem", json!("")),
            ("oidc_discovery_url", json!("")),
            ("oidc_response_mode", json!("")),
            ("oidc_response_types", json!([])),
            ("provider_config", json!({})),
        ],
    };
    let mut data: Map<String, Value> = defaults.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
    data.extend(stored);
    data.into()
}

/// Returns a role's stored settings other than its token settings, with defaults for the rest.
pub(super) fn role_to_json(kind: AuthType, mut stored: Map<String, Value>) -> Map<String, Value> {
    let defaults: Vec<(&str, Value)> = match kind {
        AuthType::Aws => vec![("auth_type", json!("iam")), ("resolve_aws_unique_ids", json!(false))],
        AuthType::Kubernetes => {
            vec![("alias_name_source", json!("serviceaccount_uid")), ("bound_service_account_namespace_selector", json!(""))]
        }
        _ => vec![
            ("allowed_redirect_uris", Value::Null),
            ("bound_audiences", Value::Null),
            ("bound_claims", Value::Null),
            ("bound_claims_type", json!("string")),
            ("bound_subject", json!("")),
            ("callback_mode", json!("client")),
            ("claim_mappings", Value::Null),
            ("clock_skew_leeway", json!(0)),
            ("expiration_leeway", json!(0)),
            ("groups_claim", json!("")),
            ("max_age", json!(0)),
            ("not_before_leeway", json!(0)),
            ("oauth2_metadata", Value::Null),
            ("oidc_disable_confirmation", json!(false)),
            ("oidc_scopes", Value::Null),
            ("role_type", json!("oidc")),
            ("user_claim", json!("")),
            ("user_claim_json_pointer", json!(false)),
            ("verbose_oidc_logging", json!(false)),
        ],
    };
    let lists = [
        "bound_iam_principal_arn",
        "bound_service_account_names",
        "bound_service_account_namespaces",
        "bound_audiences",
        "allowed_redirect_uris",
        "oidc_scopes",
    ];
    as_lists(&mut stored, &lists);
    let mut data: Map<String, Value> = defaults.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    for (name, value) in stored
        .into_iter()
        .filter(|(name, _)| !name.starts_with("token_") && !["policies", "ttl", "max_ttl", "period"].contains(&name.as_str()))
    {
        let value = match value.as_str() {
            Some(text) if ["bound_claims", "mfa_claims"].contains(&name.as_str()) => serde_json::from_str(text).unwrap_or(value),
            _ => value,
        };
        data.insert(name, value);
    }
    data
}
