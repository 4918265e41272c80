//! The known settings of JWT, Kubernetes, AWS and certificate mounts and their roles.
//!
//! Settings are stored as the client wrote them and interpreted later, so tracking which fields a handler reads cannot detect
//! ignored ones. Unknown fields are not stored, because a misspelt limit that is read back would appear to be in effect.

use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::auth_type::AuthType;
use node_services::authn::jwt_rules::{LEEWAY_SECONDS, is_supported};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Map, Value};

/// Settings of the tokens that a login gets.
pub(super) const TOKEN: &str = "token_bound_cidrs token_explicit_max_ttl token_max_ttl token_no_default_policy token_num_uses \
    token_period token_policies token_strictly_bind_ip token_ttl token_type";
const DEPRECATED_TOKEN: &str = "bound_cidr_list bound_cidrs max_ttl period policies secret_id_bound_cidrs ttl";
const CERTIFICATE_ROLE: &str = "allowed_common_names allowed_dns_sans allowed_email_sans allowed_names \
    allowed_organizational_units allowed_uri_sans certificate display_name ocsp_enabled required_extensions";
const KUBERNETES_ROLE: &str = "alias_name_source audience bound_service_account_names bound_service_account_namespace_selector \
    bound_service_account_namespaces";
const JWT_ROLE: &str = "allowed_redirect_uris bound_audiences bound_claims bound_claims_type bound_subject callback_mode \
    claim_mappings clock_skew_leeway expiration_leeway groups_claim max_age mfa_claims not_before_leeway oauth2_metadata oidc_scopes \
    role_type user_claim user_claim_json_pointer";
const AWS_ROLE: &str = "auth_type bound_iam_principal_arn resolve_aws_unique_ids";
/// Restrictions that Vault checks by asking EC2.
const EC2_BINDINGS: &str = "bound_account_id bound_ami_id bound_ec2_instance_id bound_iam_instance_profile_arn bound_iam_role_arn \
    bound_region bound_subnet_id bound_vpc_id inferred_aws_region inferred_entity_type role_tag";
const AWS_MOUNT: &str = "iam_server_id_header_value sts_endpoint use_sts_region_from_client";
const KUBERNETES_MOUNT: &str =
    "disable_iss_validation disable_local_ca_jwt issuer kubernetes_ca_cert kubernetes_host pem_keys token_reviewer_jwt";
const JWT_MOUNT: &str = "bound_issuer default_role jwks_ca_pem jwks_url jwt_supported_algs jwt_validation_pubkeys oidc_client_id \
    oidc_client_secret oidc_discovery_ca_pem oidc_discovery_url oidc_response_types";

/// Settings that are stored and read back without any effect, and what applies instead.
type IgnoredSettings = [(&'static str, &'static str)];

const UNUSED_CERTIFICATE_ROLE: &IgnoredSettings = &[
    ("allowed_metadata_extensions", "extensions are not copied to metadata"),
    ("ocsp_ca_certificates ocsp_fail_open ocsp_query_all_servers ocsp_servers_override", "OCSP is not used"),
];
const UNUSED_JWT_ROLE: &IgnoredSettings = &[
    ("oidc_disable_confirmation poll_interval", "callback_mode is always client"),
    ("token_policies_template_claims", "policy names are not templates"),
    ("verbose_oidc_logging", "claims are never logged"),
];
const UNUSED_CERTIFICATE_MOUNT: &IgnoredSettings = &[
    ("disable_binding", "renewing a token needs no certificate"),
    ("enable_identity_alias_metadata", "aliases get no metadata from certificates"),
    ("ocsp_cache_size", "OCSP is not used"),
];
const UNUSED_AWS_MOUNT: &IgnoredSettings = &[
    ("allowed_sts_header_values", "only the headers that AWS SDKs sign are sent to STS"),
    ("endpoint iam_endpoint max_retries", "EC2 and IAM are never called"),
    ("sts_region", "the region is that of each login's signature"),
];
const UNUSED_JWT_MOUNT: &IgnoredSettings = &[
    ("override_allowed_server_names", "the provider's certificate must be valid for the host in its URL"),
    ("namespace_in_state oidc_response_mode", "the provider always responds in the query of the redirect URI"),
    ("provider_config", "all providers are treated alike"),
    ("skip_jwks_validation", "keys are fetched when they are first needed"),
];

const LEEWAYS: [&str; 3] = ["clock_skew_leeway", "expiration_leeway", "not_before_leeway"];

/// A request to write a role of this kind of mount, with only the fields that such a role has.
pub(super) fn filter_role(kind: AuthType, call: &Call) -> Result<Call, Refusal> {
    let (used, unused): (&str, &IgnoredSettings) = match kind {
        AuthType::Cert => (CERTIFICATE_ROLE, UNUSED_CERTIFICATE_ROLE),
        AuthType::Aws => {
            check_aws_role(call)?;
            (AWS_ROLE, &[])
        }
        AuthType::Kubernetes => (KUBERNETES_ROLE, &[]),
        _ => (JWT_ROLE, UNUSED_JWT_ROLE),
    };
    call.refuse_any(&["cel_program"], "Restrict the role with bound_claims")?;
    call.refuse_any(&["num_uses"], "Use a short token_max_ttl instead")?;
    call.refuse_any(&["lease"], "Set token_ttl")?;
    let mut fields = known_fields(call, &[TOKEN, DEPRECATED_TOKEN, used], unused);
    for name in LEEWAYS.into_iter().filter(|_| used == JWT_ROLE) {
        if let Some(ms) = call.signed_duration_ms(name)? {
            fields.insert(name.to_owned(), ms.div_euclid(1000).into());
        }
    }
    Ok(call.rewritten(fields))
}

/// Warns about JWT role settings in `call` that have less effect than in Vault. `role` holds the role's complete merged settings.
pub(super) fn warn_about_jwt_role(call: &Call, role: &Call) -> Result<(), Refusal> {
    if !role.text_map("claim_mappings")?.is_empty() && call.is_set("claim_mappings") {
        call.warn("claim_mappings fills the metadata in the login response only, not that of the token or the entity alias");
    }
    let skew_ms = role.signed_duration_ms(LEEWAYS[0])?.filter(|ms| *ms != 0).unwrap_or(LEEWAY_SECONDS.cast_signed() * 1000);
    for name in &LEEWAYS[1..] {
        if call.signed_duration_ms(name)?.is_some_and(|ms| ms > skew_ms.max(0)) {
            call.warn(format!("{name} is limited by clock_skew_leeway, which is {} seconds", skew_ms.max(0) / 1000));
        }
    }
    if role.text("role_type")?.is_some_and(|kind| kind == "jwt") {
        let oidc_only = ["allowed_redirect_uris", "callback_mode", "oauth2_metadata", "oidc_scopes"];
        for name in oidc_only.into_iter().filter(|name| call.is_set(name)) {
            call.warn(format!("{name} has no effect on a role with role_type=jwt"));
        }
        call.refuse_any(&["max_age"], "It applies only to roles with role_type=oidc")?;
    }
    Ok(())
}

/// A request to configure this kind of mount, with only the fields that such a mount has.
pub(super) fn filter_config(kind: AuthType, call: &Call) -> Result<Call, Refusal> {
    Ok(call.rewritten(match kind {
        AuthType::Cert => known_fields(call, &[], UNUSED_CERTIFICATE_MOUNT),
        AuthType::Aws => known_fields(call, &[AWS_MOUNT], UNUSED_AWS_MOUNT),
        AuthType::Kubernetes => known_fields(call, &[KUBERNETES_MOUNT], &[]),
        _ => {
            check_jwt_mount(call)?;
            known_fields(call, &[JWT_MOUNT], UNUSED_JWT_MOUNT)
        }
    }))
}

fn check_aws_role(call: &Call) -> Result<(), Refusal> {
    let advice = "Holdfast calls neither EC2 nor IAM: use auth_type=iam with bound_iam_principal_arn";
    if call.nonempty_text("auth_type")?.is_some_and(|kind| kind != "iam") {
        return Err(Refusal::invalid(format!("this auth_type is not supported. {advice}")));
    }
    for name in ["allow_instance_migration", "disallow_reauthentication", "resolve_aws_unique_ids"] {
        if call.is_on(name)? {
            return Err(Refusal::invalid(format!(
                "{name} is not supported. Holdfast calls neither EC2 nor IAM: set it to false"
            )));
        }
    }
    call.refuse_any(&Vec::from_iter(EC2_BINDINGS.split(' ')), advice)
}

fn check_jwt_mount(call: &Call) -> Result<(), Refusal> {
    let sources = ["jwks_url", "jwt_validation_pubkeys", "oidc_discovery_url"];
    if sources.into_iter().filter(|name| call.is_set(name)).count() > 1 {
        return Err(Refusal::invalid("exactly one of 'jwks_url', 'jwt_validation_pubkeys' or 'oidc_discovery_url' must be set"));
    }
    check_ca(call, "jwks_ca_pem", "jwks_url")?;
    check_ca(call, "oidc_discovery_ca_pem", "oidc_discovery_url")?;
    match call.texts("jwt_supported_algs")?.unwrap_or_default().iter().find(|name| !is_supported(name)) {
        Some(name) => Err(Refusal::invalid(format!(
            "jwt_supported_algs: {name:?} is not supported. Use RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or EdDSA"
        ))),
        None => Ok(()),
    }
}

/// Checks the setting `name`, which has the CAs for the URL in the setting `url`.
fn check_ca(call: &Call, name: &str, url: &str) -> Result<(), Refusal> {
    let Some(pem) = call.nonempty_text(name)? else { return Ok(()) };
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let (usable, unusable) = RootCertStore::empty().add_parsable_certificates(certificates.unwrap_or_default());
    if usable == 0 || unusable > 0 {
        return Err(Refusal::invalid(format!("{name} is not valid: give one or more CA certificates as PEM")));
    }
    if !call.is_set(url) {
        call.warn(format!("{name} has no effect without {url}"));
    }
    Ok(())
}

/// Returns the fields of the body that are in one of these lists, and warns about those without effect.
pub(super) fn known_fields(call: &Call, used: &[&str], unused: &IgnoredSettings) -> Map<String, Value> {
    for (names, instead) in unused {
        for name in names.split(' ').filter(|name| call.is_set(name)) {
            call.warn(format!("{name} is stored but has no effect: {instead}"));
        }
    }
    let names = used.iter().chain(unused.iter().map(|(names, _)| names)).flat_map(|names| names.split(' '));
    names.filter_map(|name| Some((name.to_owned(), call.raw(name)?.clone()))).collect()
}
