//! Lists of revoked certificates, signed when somebody asks for them first.

use bytes::Bytes;
use moka::sync::Cache;
use node_domain::ids::{EnvironmentName, PkiName, Stamp};
use std::sync::Arc;

/// Which list: what it says follows from its number and the moment when it begins.
type Which = (EnvironmentName, PkiName, PkiName, u64, Stamp);

/// Most bytes of all lists that are kept.
const BYTES_MAX: u64 = 64 << 20;

/// Signed lists, as DER. Strangers may ask for them again and again: each is signed once.
pub struct Lists(Cache<Which, Bytes>);

impl Default for Lists {
    fn default() -> Lists {
        let weigh = |_: &Which, der: &Bytes| u32::try_from(der.len() + 512).unwrap_or(u32::MAX);
        Lists(Cache::builder().weigher(weigh).max_capacity(BYTES_MAX).build())
    }
}

impl Lists {
    /// The list, or what `sign` makes of it. Other callers wait meanwhile.
    ///
    /// # Errors
    /// Those of `sign`.
    pub(crate) fn signed(&self, which: Which, sign: impl FnOnce() -> Result<Bytes, String>) -> Result<Bytes, Arc<String>> {
        self.0.try_get_with(which, sign)
    }
}
