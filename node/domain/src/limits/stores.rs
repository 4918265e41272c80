//! Limits of external secret stores and their routes.

/// Stores in one environment.
pub const STORES_MAX: usize = 64;
/// Routes in one environment.
pub const ROUTES_MAX: usize = 256;
/// Most secrets, apart from canaries, that get an individual `secret.forward` record in one change. The last record has the
/// number of omitted secrets.
pub const FORWARDED_RECORDS_MAX: usize = 2_000;
/// All options of one store together. A bundle of CA certificates is the largest.
pub const STORE_OPTIONS_BYTES_MAX: usize = 32 << 10;
/// The shortest time between two scans of a route.
pub const ROUTE_SCAN_MS_MIN: u64 = 1_000;
/// The longest time between two scans of a route.
pub const ROUTE_SCAN_MS_MAX: u64 = 30 * 24 * 60 * 60 * 1000;
/// The time between two scans for drift, unless the route sets one.
pub const PUSH_SCAN_MS_DEFAULT: u64 = 5 * 60 * 1000;
/// The time between two pulls, unless the route sets one.
pub const PULL_SCAN_MS_DEFAULT: u64 = 60 * 1000;
/// A pulled value is reported as stale after two missed scans and this much time for the scan itself.
pub const STALE_SLACK_MS: u64 = 30_000;
/// Most copies (secrets as held in an external store) that one leader command updates.
pub const COPY_UPDATES_MAX: usize = 128;
/// Digests of earlier values that a copy remembers.
pub const COPY_DIGESTS_MAX: usize = 8;
/// Most overwritten external versions that are recorded per copy.
pub const COPY_DISPLACED_MAX: usize = 8;
/// Drifted or failed secrets of an environment that get an alert each. Further ones share one alert per route.
pub const COPY_ALERTS_MAX: usize = 20;
/// A store's error message is cut to this length.
pub const STORE_ERROR_BYTES_MAX: usize = 512;
/// Most names from a store that the record of a scan quotes in one list.
pub const SCAN_NAMES_MAX: usize = 3;
