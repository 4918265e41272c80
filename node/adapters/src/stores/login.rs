//! Store authentication: a credential stored in Holdfast, or the node's own identity.

pub(super) use proto_cloud::credential::{Credential, missing_fields};
use storage_crypto::SecretBytes;

use super::StoreError;

/// How to log in. Exactly one of the two must be given.
///
/// They never combine: a user who can edit the credential could otherwise redirect the node's identity.
pub struct StoreLogin {
    /// The value of the credential secret: a JSON object, or a bare Vault token. Its fields select the login method.
    pub credential: Option<SecretBytes>,
    /// Use the identity of the machine or pod. It is shared by all environments, so the caller must have authorized this.
    pub node_identity: bool,
}

impl StoreLogin {
    /// `None`: the node's identity.
    pub(super) fn parse(&self) -> Result<Option<Credential>, StoreError> {
        match (&self.credential, self.node_identity) {
            (Some(credential), false) => Credential::parse(credential.expose()).map(Some),
            (None, true) => Ok(None),
            (Some(_), true) => Err(StoreError::misconfigured("a store uses a credential or the node's identity, not both")),
            (None, false) => Err(StoreError::misconfigured("a store needs a credential or the node's identity to log in")),
        }
    }
}
