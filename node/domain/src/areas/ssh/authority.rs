//! An SSH certificate authority.

use crate::areas::transit::{KeyKind, KeyVersion};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A CA key pair that hosts and users trust. Its private key is never returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    /// The key's algorithm.
    pub kind: KeyKind,
    /// The key pair. The private key is encrypted with the environment key.
    pub key: Arc<KeyVersion>,
}
