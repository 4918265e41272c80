//! What servers up to 0.5.0 say only in words. No other file of the CLI reads Holdfast's messages.
//!
//! Call these functions only if the response lacks the typed field. `proto_client` recovers the reasons of gRPC errors.

use proto_client::v1;

/// Whether the errors of a Vault API response report overload during a login.
pub(crate) fn is_overload(errors: &str) -> bool {
    proto_client::names_overload(errors)
}

/// Whether the errors of a Vault API response report a missing or invalid token.
pub(crate) fn is_unauthenticated(errors: &str) -> bool {
    errors.contains("the token is missing")
}

/// Whether an exposed value is in a protected folder, so that a new one has to be proposed.
pub(crate) fn needs_proposal(manual_reason: &str) -> bool {
    manual_reason.contains("--propose")
}

/// Whether the node presents a certificate that the kit did not issue.
pub(crate) fn has_external_certificate(indicators: &[v1::Indicator]) -> bool {
    indicators.iter().any(|indicator| indicator.says.contains("is from another CA"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vault_api_errors_of_0_5_0_are_recognized() {
        let overload = "this node is checking too many passwords at once: try again in 1000 ms";
        let no_token = "permission denied; the token is missing, unknown, expired or revoked";
        assert!(is_overload(overload) && !is_overload(no_token));
        assert!(is_unauthenticated(no_token) && !is_unauthenticated(overload));
    }

    #[test]
    fn a_protected_folder_of_0_5_0_is_recognized() {
        assert!(needs_proposal("its folder is protected, so a new value needs `holdfast put --propose`"));
        assert!(!needs_proposal("someone has chosen to keep its value"));
    }

    #[test]
    fn an_external_certificate_of_0_5_0_is_recognized() {
        let is_external = |says: &str| has_external_certificate(&[v1::Indicator { says: says.to_owned(), ..Default::default() }]);
        assert!(is_external("expires in 89 days, and is from another CA"));
        assert!(!is_external("expires in 89 days, and renews itself"));
    }
}
