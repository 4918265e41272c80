//! Why a service did not give what it was asked for, in words that say what to look at.

use std::time::Duration;

/// Why a key management service did not encrypt or decrypt a seal key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KmsError {
    /// The settings do not say enough.
    #[error("the key management service is not configured: {0}")]
    Settings(String),
    /// There is nothing to sign a request with, or the service does not accept it.
    #[error(
        "no usable credentials for the key management service ({0}): check the role of this machine, AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
    )]
    Credentials(String),
    /// The service does not accept the node's token, login or PIN.
    #[error("this node cannot log in to the key management service: {0}")]
    Login(String),
    /// The service knows who asks, and does not allow it.
    #[error("{key} may not be used for {action} by this node's identity ({message}): allow it in the key's policy or the role's")]
    NotAllowed {
        /// The service's key.
        key: String,
        /// What was asked for, by the service's name of it.
        action: &'static str,
        /// What the service said.
        message: String,
    },
    /// There is no such key where it was looked for.
    #[error("the key management service has no key {key} ({message}): check the key's id, the account and the region")]
    UnknownKey {
        /// The service's key.
        key: String,
        /// What the service said.
        message: String,
    },
    /// The key is there, and cannot be used now.
    #[error("{key} cannot be used ({message}): enable it, or cancel its deletion; without it the cluster cannot be unsealed")]
    UnusableKey {
        /// The service's key.
        key: String,
        /// What the service said.
        message: String,
    },
    /// The ciphertext is not this key's, not this cluster's, or not whole.
    #[error(
        "{key} cannot decrypt the seal key in this file: it belongs to another key or another cluster, or the file was changed"
    )]
    Mismatch {
        /// The service's key.
        key: String,
    },
    /// No answer came from the address.
    #[error("{endpoint} was not reached ({message}): check the network, the region and a proxy or firewall on the way")]
    Unreachable {
        /// Where the service should be.
        endpoint: String,
        /// What went wrong.
        message: String,
    },
    /// The answer took too long.
    #[error("{endpoint} did not answer within {after:?}: check the network on the way")]
    TimedOut {
        /// Where the service should be.
        endpoint: String,
        /// How long it was waited for, all tries together.
        after: Duration,
    },
    /// The service is there and asks for patience.
    #[error("the key management service is busy ({0}): the request will be retried")]
    Busy(String),
    /// Something else.
    #[error("the key management service refused: {0}")]
    Other(String),
}

impl KmsError {
    /// The same for somebody who is not known: no key, region, address, nor word of the service.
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

    /// Whether asking again later may help without anybody doing anything.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self, KmsError::Unreachable { .. } | KmsError::TimedOut { .. } | KmsError::Busy(_))
    }
}
