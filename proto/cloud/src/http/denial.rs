//! The scope of a denial. Status 403 can mean a missing permission, a rule about one value, or a firewall around the whole store.
//!
//! AWS and Vault have one code for all of these. The sync tells them apart by what else the store denies.

use super::{Response, items};
use crate::{ErrorKind, StoreError};

/// Key Vault's inner error codes for its firewall, and for disabled public network access.
const AZURE_STORE_CODES: &[&str] = &["ForbiddenByFirewall", "ForbiddenByConnection"];
/// Key Vault's inner error code for Azure Policy. `ForbiddenByPolicy` is about access policies, and so about permissions.
const AZURE_POLICY_CODE: &str = "ForbiddenByGovernancePolicy";
/// The values of `google.api.ErrorReason` that concern a whole project or caller.
const GOOGLE_STORE_REASONS: &[&str] = &[
    "SERVICE_DISABLED",
    "BILLING_DISABLED",
    "CONSUMER_INVALID",
    "CONSUMER_SUSPENDED",
    "SECURITY_POLICY_VIOLATED",
    "RESOURCE_USAGE_RESTRICTION_VIOLATED",
    "ORG_RESTRICTION_VIOLATION",
    "ACCESS_TOKEN_SCOPE_INSUFFICIENT",
    "USER_PROJECT_DENIED",
];

/// The error for a response with status 403. It ends with the store's own reason.
pub fn classify(response: &Response) -> StoreError {
    let error = &response.body["error"];
    let code = error["innererror"]["code"].as_str().unwrap_or_default();
    let mut reasons = items(&error["details"]).iter().filter_map(|detail| detail["reason"].as_str());
    if AZURE_STORE_CODES.contains(&code) {
        response.error(ErrorKind::Blocked, &format!("blocks this node with {code}. Check the vault's network rules"))
    } else if let Some(reason) = reasons.find(|reason| GOOGLE_STORE_REASONS.contains(reason)) {
        response.error(ErrorKind::Blocked, &format!("blocks all requests with {reason}. Check the project's settings"))
    } else if code == AZURE_POLICY_CODE {
        response
            .error(ErrorKind::Invalid, "has a policy that refuses the secret. For expiry dates, set the store's --expiry-days")
    } else if response.body.is_object() {
        response.error(ErrorKind::Denied, "denied the request. Run `holdfast store check`")
    } else {
        response.error(ErrorKind::Blocked, "is behind a proxy or firewall that blocks the request")
    }
}
