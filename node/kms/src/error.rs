//! KMS errors, with messages that say what to check.

use std::time::Duration;

/// Why a key management service did not encrypt or decrypt a seal key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KmsError {
    /// The settings are incomplete or invalid.
    #[error("the key management service is not configured: {0}")]
    Settings(String),
    /// The AWS credentials are missing or were rejected.
    #[error(
        "no usable credentials for the key management service ({0}): check the role of this machine, AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
    )]
    Credentials(String),
    /// The service does not accept the node's token, login or PIN.
    #[error("this node cannot log in to the key management service: {0}")]
    Login(String),
    /// The node is authenticated, but permission is denied.
    #[error("{key} may not be used for {action} by this node's identity ({message}): allow it in the key's policy or the role's")]
    NotAllowed {
        /// The service's key.
        key: String,
        /// The service's name for the denied action.
        action: &'static str,
        /// The service's error message.
        message: String,
    },
    /// The key does not exist.
    #[error("the key management service has no key {key} ({message}): check the key's id, the account and the region")]
    UnknownKey {
        /// The service's key.
        key: String,
        /// The service's error message.
        message: String,
    },
    /// The key exists but is unusable, for example because it is disabled.
    #[error("{key} cannot be used ({message}): enable it, or cancel its deletion; without it the cluster cannot be unsealed")]
    UnusableKey {
        /// The service's key.
        key: String,
        /// The service's error message.
        message: String,
    },
    /// The ciphertext belongs to another key or cluster, or is corrupt.
    #[error(
        "{key} cannot decrypt the seal key in this file: it belongs to another key or another cluster, or the file was changed"
    )]
    Mismatch {
        /// The service's key.
        key: String,
    },
    /// The service could not be reached.
    #[error("{endpoint} was not reached ({message}): check the network, the region and a proxy or firewall on the way")]
    Unreachable {
        /// The service's address.
        endpoint: String,
        /// What went wrong.
        message: String,
    },
    /// The request timed out.
    #[error("{endpoint} did not answer within {after:?}: check the network on the way")]
    TimedOut {
        /// The service's address.
        endpoint: String,
        /// The timeout for all attempts together.
        after: Duration,
    },
    /// The service is throttling requests or is temporarily unavailable.
    #[error("the key management service is busy ({0}): the request will be retried")]
    Busy(String),
    /// Any other failure.
    #[error("the key management service refused: {0}")]
    Other(String),
}

impl KmsError {
    /// A message for unauthenticated clients, without the key, region, address or the service's own message.
    #[must_use]
    pub fn public_message(&self) -> &'static str {
        match self {
            KmsError::Settings(_) => "the key management service is not configured",
            KmsError::Credentials(_) | KmsError::Login(_) => "this node has no usable credentials for the key management service",
            KmsError::NotAllowed { .. } => "this node may not use its key of the key management service",
            KmsError::UnknownKey { .. } => "the key management service does not know the key",
            KmsError::UnusableKey { .. } => "the key management service has disabled the key",
            KmsError::Mismatch { .. } => "the key management service does not decrypt this seal's key",
            KmsError::Unreachable { .. } => "the key management service was not reached",
            KmsError::TimedOut { .. } => "the key management service did not answer in time",
            KmsError::Busy(_) => "the key management service is busy",
            KmsError::Other(_) => "the key management service refused",
        }
    }

    /// Whether a later retry may succeed without intervention.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self, KmsError::Unreachable { .. } | KmsError::TimedOut { .. } | KmsError::Busy(_))
    }
}
