//! Default values that Vault clients send unprompted. They match what Holdfast does anyway, so they need no warning.

use serde_json::Value;

/// Parameters of Vault that are off by default. `false` and 0 in any other field may be a misspelt restriction.
const OFF_BY_DEFAULT: &str = "\
    allow_bare_domains allow_commas_in_identity_templates allow_empty_principals allow_host_certificates \
    allow_plaintext_backup allow_slashes_in_identity_templates allow_subdomains allow_user_certificates allow_user_key_ids \
    allow_wildcards_in_identity_templates allowed_domains_template allowed_users_template auto_rebuild auto_rotate_period cas_required \
    convergent_encryption default_extensions_template default_lease_ttl default_user_template derived disable_automated_rotation \
    disable_binding disable_escaping enable_aia_url_templating enable_identity_alias_metadata exportable \
    external_entropy_access force force_no_cache insecure_tls key_bits key_version lease limit local max_age \
    max_connection_lifetime max_idle_connections max_lease_ttl max_open_connections max_ttl migrate num_uses ocsp_fail_open \
    ocsp_query_all_servers oidc_disable_confirmation partial_failure_response_code poll_interval recovery_shares \
    recovery_threshold remove_roots_from_chain require_matching_certificate_algorithms rotation_period rotation_window \
    seal_wrap secret_id_num_uses secret_id_ttl signature_bits skip_import_rotation skip_jwks_validation \
    skip_static_role_import_rotation stored_shares tidy_acme tidy_expired_issuers tidy_invalid_certs \
    tidy_move_legacy_ca_bundle tidy_revocation_list tidy_revoked_cert_issuer_associations token_max_ttl \
    token_policies_template_claims token_strictly_bind_ip token_ttl ttl use_pss verbose_oidc_logging version";

/// Other default values, by parameter. Each matches what Holdfast does anyway.
const DEFAULTS: [(&str, &[&str]); 21] = [
    ("add_basic_constraints", &["false"]),
    ("auto_rebuild_grace_period", &["12h"]),
    ("basic_constraints_valid_for_non_ca", &["true"]),
    ("callback_mode", &["client"]),
    ("credential_type", &["password"]),
    ("delta_rebuild_interval", &["15m"]),
    ("issuer_ref", &["default"]),
    ("listing_visibility", &["hidden"]),
    ("namespace_in_state", &["true"]),
    ("not_before_bound", &["forbid"]),
    ("ocsp_disable", &["true"]),
    ("oidc_response_mode", &["query"]),
    ("private_key_format", &["der", "pem"]),
    ("source", &["platform"]),
    ("sync", &["true", "false"]),
    ("token_type", &["default", "default-service"]),
    ("type", &["aes256-gcm96"]),
    ("user_claim_json_pointer", &["false"]),
    // These choose the operation, before a handler runs.
    ("help", &["0", "false", "1", "true"]),
    ("list", &["0", "false", "False", "1", "true", "True"]),
    ("scan", &["0", "false", "False", "1", "true", "True"]),
];

/// Whether a field is empty, or has the value that it has by default.
pub(super) fn is_default(name: &str, value: &Value) -> bool {
    let printed;
    let text = match value {
        Value::Null => return true,
        Value::Array(items) => return items.is_empty(),
        Value::Object(fields) => return fields.is_empty(),
        Value::String(text) => text.as_str(),
        Value::Bool(_) | Value::Number(_) => {
            printed = value.to_string();
            printed.as_str()
        }
    };
    let is_off = ["false", "0", "0s"].contains(&text) && OFF_BY_DEFAULT.split(' ').any(|known| known == name);
    text.is_empty() || is_off || DEFAULTS.iter().any(|(known, values)| *known == name && values.contains(&text))
}
