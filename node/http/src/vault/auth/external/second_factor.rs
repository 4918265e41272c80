//! The role setting `mfa_claims`, and the warning for policies that need a second factor which a login cannot prove.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::encode_flag;
use node_domain::ids::PolicyName;
use node_domain::state::AuthMount;
use node_services::authn::jwt_rules::mfa_claims;
use serde_json::{Map, Value};

pub(super) const LDAP_REASON: &str = "an LDAP login never proves one";
const NO_CLAIMS_REASON: &str = "this role has no mfa_claims that prove one";

/// Validates `mfa_claims` in a role that grants these policies. If it is set, returns the flag to store in the role's entry.
pub(super) fn check_mfa_claims(
    vault: &Vault,
    call: &Call,
    role: &Map<String, Value>,
    policies: &[String],
) -> Result<Option<(String, String)>, Refusal> {
    if mfa_claims(role).map_err(|why| Refusal::invalid(why).recorded())?.is_empty() {
        warn_if_needed(vault, call, policies, NO_CLAIMS_REASON);
        return Ok(None);
    }
    Ok(Some((AuthMount::MFA_CLAIMS.to_owned(), encode_flag(true))))
}

/// Warns about each of these policies that needs a second factor.
pub(super) fn warn_if_needed(vault: &Vault, call: &Call, policies: &[String], why: &str) {
    let names: Vec<PolicyName> = policies.iter().filter_map(|name| PolicyName::parse(name).ok()).collect();
    let view = vault.services.view();
    for name in view.state.policies_needing_mfa(&names) {
        call.warn(format!("policy {name} has rules that need a second factor (mfa), but {why}"));
    }
}
