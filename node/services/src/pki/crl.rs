//! A cache of certificate revocation lists (CRLs), each signed on its first request.

use bytes::Bytes;
use moka::sync::Cache;
use node_domain::ids::{EnvironmentName, PkiName, Stamp};
use std::sync::Arc;

/// Identifies a CRL. Its number and start time determine its content.
type CrlKey = (EnvironmentName, PkiName, PkiName, u64, Stamp);

/// Maximum total size of the cached CRLs.
const BYTES_MAX: u64 = 64 << 20;

/// Signed CRLs as DER, cached because unauthenticated clients can request them repeatedly.
pub struct CrlCache(Cache<CrlKey, Bytes>);

impl Default for CrlCache {
    fn default() -> CrlCache {
        let weigh = |_: &CrlKey, der: &Bytes| u32::try_from(der.len() + 512).unwrap_or(u32::MAX);
        CrlCache(Cache::builder().weigher(weigh).max_capacity(BYTES_MAX).build())
    }
}

impl CrlCache {
    /// Returns the cached CRL, or creates it with `sign` while concurrent callers wait.
    ///
    /// # Errors
    /// If `sign` fails.
    pub(crate) fn cached_or_sign(&self, key: CrlKey, sign: impl FnOnce() -> Result<Bytes, String>) -> Result<Bytes, Arc<String>> {
        self.0.try_get_with(key, sign)
    }
}
