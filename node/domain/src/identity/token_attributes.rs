//! Notes on tokens: what only clients of Vault say of a token that they make. Most tokens have no note.

use crate::ids::{Accessor, PrincipalName};
use crate::limits;
use crate::token::TokenSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A note on a token. It ends with the token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenAttributes {
    /// Which token.
    pub token: Accessor,
    /// The name by which the token belongs to an entity, if it does: see [`token_principal`](super::token_principal).
    pub holder: Option<PrincipalName>,
    /// Whether it was made without Vault's policy `default`. Then it may not look at itself or renew itself, and has no cubbyhole. It ends itself
    /// only by the right to end tokens of its name.
    pub is_bare: bool,
    /// Whether it is a batch token of Vault: it makes no tokens, and has no cubbyhole.
    pub is_batch: bool,
    /// Texts for the people who made the token. Nothing secret.
    pub metadata: BTreeMap<String, String>,
    /// Everybody who led to the token, if it has no parent that tells. Whatever a caller sends here is ignored.
    pub makers: Vec<PrincipalName>,
}

/// A token with a note that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VaultTokenSpec {
    /// The token.
    pub spec: TokenSpec,
    /// What is said of it.
    pub note: TokenAttributes,
}

impl TokenAttributes {
    /// A reserved name in `metadata`, which clients do not see: `true` or `false`. The stored terms of a token cannot tell a period from a TTL.
    pub const PERIODIC: &str = "holdfast:periodic";

    /// A note that says nothing yet.
    #[must_use]
    pub fn new(token: Accessor) -> TokenAttributes {
        let (metadata, creators) = (BTreeMap::new(), Vec::new());
        TokenAttributes { token, holder: None, is_bare: false, is_batch: false, metadata, makers: creators }
    }

    pub(super) fn varying_bytes(&self) -> usize {
        let metadata: usize = self.metadata.iter().map(|(name, value)| name.len() + value.len() + 8).sum();
        metadata + (self.makers.len() + 1) * (limits::NAME_BYTES_MAX + 2)
    }
}
