//! Lists of revoked certificates, signed when somebody asks for them first.

use bytes::Bytes;
use moka::sync::Cache;
use node_domain::ids::{EnvironmentName, PkiName, Stamp};
use std::sync::Arc;

/// Which list: what it says follows from its number and the moment when it begins.
type CrlKey = (EnvironmentName, PkiName, PkiName, u64, Stamp);

/// Most bytes of all lists that are kept.
const BYTES_MAX: u64 = 64 << 20;

/// Signed lists, as DER. Strangers may ask for them again and again: each is signed once.
pub struct CrlCache(Cache<CrlKey, Bytes>);

impl Default for CrlCache {
    fn default() -> CrlCache {
        let weigh = |_: &CrlKey, der: &Bytes| u32::try_from(der.len() + 512).unwrap_or(u32::MAX);
        CrlCache(Cache::builder().weigher(weigh).max_capacity(BYTES_MAX).build())
    }
}

impl CrlCache {
    /// The list, or what `sign` makes of it. Other callers wait meanwhile.
    ///
    /// # Errors
    /// Those of `sign`.
    pub(crate) fn cached_or_sign(&self, key: CrlKey, sign: impl FnOnce() -> Result<Bytes, String>) -> Result<Bytes, Arc<String>> {
        self.0.try_get_with(key, sign)
    }
}
