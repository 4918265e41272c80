//! Extra token attributes for the Vault API. Most tokens have none.

use crate::ids::{Accessor, PrincipalName};
use crate::limits;
use crate::token::TokenSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The extra attributes of a token. They are deleted with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenAttributes {
    /// The token's accessor.
    pub token: Accessor,
    /// The principal that links the token to an entity, if any: see [`token_principal`](super::token_principal).
    pub holder: Option<PrincipalName>,
    /// Whether it was created without Vault's `default` policy. It then cannot look itself up or renew itself, and has no
    /// cubbyhole. To revoke itself, it needs the permission to revoke its principal's tokens.
    pub is_bare: bool,
    /// Whether it is a Vault batch token, which cannot create tokens and has no cubbyhole.
    pub is_batch: bool,
    /// Free-form, non-secret metadata from the token's creator.
    pub metadata: BTreeMap<String, String>,
    /// The direct and indirect creators of an orphan token. A caller-supplied value is ignored.
    pub makers: Vec<PrincipalName>,
}

/// The parameters of a new token with extra attributes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VaultTokenSpec {
    /// The basic parameters.
    pub spec: TokenSpec,
    /// The extra attributes.
    pub note: TokenAttributes,
}

impl TokenAttributes {
    /// A reserved key in `metadata`, hidden from clients: `true` or `false`. A token's stored limits do not distinguish a period
    /// from a TTL.
    pub const PERIODIC: &str = "holdfast:periodic";

    /// A reserved key in `metadata`, hidden from clients: the policies of a child token that its login had through an entity or a
    /// group.
    pub const INHERITED: &str = "holdfast:inherited";

    /// The key in `metadata` of a [scoped](crate::token::Token::is_scoped) token's [`TokenScope`](crate::policy::TokenScope). On any
    /// other token it has no meaning, because callers can write it.
    pub const SCOPE: &str = "holdfast:scope";

    /// Creates empty attributes for a token.
    #[must_use]
    pub fn new(token: Accessor) -> TokenAttributes {
        let metadata = BTreeMap::new();
        let creators = Vec::new();
        TokenAttributes { token, holder: None, is_bare: false, is_batch: false, metadata, makers: creators }
    }

    pub(super) fn varying_bytes(&self) -> usize {
        let metadata: usize = self.metadata.iter().map(|(name, value)| name.len() + value.len() + 8).sum();
        metadata + (self.makers.len() + 1) * (limits::NAME_BYTES_MAX + 2)
    }
}
