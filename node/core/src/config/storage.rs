//! Settings for caches and files.

use super::ConfigError;
use serde::{Deserialize, Serialize};

const CACHE_BYTES: u64 = 128 << 20;
/// With a smaller budget, databases that background tasks use concurrently would keep evicting each other.
const CACHE_BYTES_MIN: u64 = 32 << 20;

/// Memory and disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StorageConfig {
    /// Memory budget for the caches of values, database pages, the Raft log and the journal together, in bytes: at least 32 MiB. If it is not
    /// set, the budget is 128 MiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cache_bytes: Option<u64>,
    /// Size of the cache of recently read encrypted values, in bytes, instead of its 9/16 of the budget. If `cache_bytes` is set too, it must
    /// not exceed that share.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_cache_bytes: Option<u64>,
    /// Size of one file of the log and of the journal, in bytes: 256 KiB to 1 GiB.
    pub segment_bytes: u64,
}

/// Each cache's share of the budget, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CacheBudget {
    pub(crate) values: u64,
    pub(crate) pages: u64,
    pub(crate) log: u64,
    pub(crate) journal: u64,
}

impl Default for StorageConfig {
    fn default() -> StorageConfig {
        StorageConfig { cache_bytes: None, value_cache_bytes: None, segment_bytes: storage::segment::SEGMENT_BYTES }
    }
}

impl StorageConfig {
    pub(crate) fn cache_budget(&self) -> CacheBudget {
        let shares = CacheBudget::divide(self.cache_bytes.unwrap_or(CACHE_BYTES));
        CacheBudget { values: self.value_cache_bytes.unwrap_or(shares.values), ..shares }
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let invalid = |key, cause: &str| Err(ConfigError::Value { key, cause: cause.into() });
        if self.segment_bytes < 1 << 18 || self.segment_bytes > 1 << 30 {
            return invalid("storage.segment_bytes", "use 256 KiB to 1 GiB");
        }
        let Some(total) = self.cache_bytes else { return Ok(()) };
        if total < CACHE_BYTES_MIN {
            return invalid("storage.cache_bytes", "use at least 33554432 (32 MiB)");
        }
        let share = CacheBudget::divide(total).values;
        if self.value_cache_bytes.is_some_and(|bytes| bytes > share) {
            let cause = format!("it does not fit into storage.cache_bytes: remove it, or use at most {share}");
            return invalid("storage.value_cache_bytes", &cause);
        }
        Ok(())
    }
}

impl CacheBudget {
    fn divide(total: u64) -> CacheBudget {
        let pages = total / 4;
        let log = total / 8;
        let journal = total / 16;
        CacheBudget { values: total - pages - log - journal, pages, log, journal }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget_mib(total: Option<u64>, values: Option<u64>) -> Result<[u64; 4], String> {
        let [cache_bytes, value_cache_bytes] = [total, values].map(|mib| mib.map(|mib| mib << 20));
        let config = StorageConfig { cache_bytes, value_cache_bytes, ..StorageConfig::default() };
        config.check().map_err(|error| error.to_string())?;
        let CacheBudget { values, pages, log, journal } = config.cache_budget();
        Ok([values, pages, log, journal].map(|bytes| bytes >> 20))
    }

    #[test]
    fn the_shares_add_up_to_the_budget() {
        assert_eq!(budget_mib(None, None), Ok([72, 32, 16, 8]));
        assert_eq!(budget_mib(Some(32), None), Ok([18, 8, 4, 2]));
        assert!(budget_mib(Some(31), None).unwrap_err().contains("storage.cache_bytes"));
    }

    #[test]
    fn the_size_of_the_value_cache_applies_unless_it_contradicts_the_budget() {
        assert_eq!(budget_mib(None, Some(1024)), Ok([1024, 32, 16, 8]));
        assert_eq!(budget_mib(Some(32), Some(0)), Ok([0, 8, 4, 2]));
        assert!(budget_mib(Some(32), Some(64)).unwrap_err().contains("remove it, or use at most 18874368"));
    }
}
