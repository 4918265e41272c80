//! Limits of CI pipelines and their runs.

/// Pipelines in a cluster.
pub const PIPELINES_MAX: usize = 1_000;
/// Folders that one pipeline reads, and that it writes.
pub const PIPELINE_FOLDERS_MAX: usize = 64;
/// Proxies that the runs of one pipeline may use.
pub const PIPELINE_PROXIES_MAX: usize = 32;
/// Audiences of one pipeline, and patterns of one bound claim.
pub const PIPELINE_ALTERNATIVES_MAX: usize = 16;
/// The lifetime of a run, unless its pipeline sets one.
pub const PIPELINE_TTL_MS_DEFAULT: u64 = 60 * 60 * 1000;
/// The longest lifetime of a run, and the longest hold after a failure.
pub const PIPELINE_TTL_MS_MAX: u64 = 24 * PIPELINE_TTL_MS_DEFAULT;
/// The shortest lifetime of a run, and the shortest heartbeat timeout.
pub const PIPELINE_TTL_MS_MIN: u64 = 1_000;
/// Runs that the cluster remembers. The audit log keeps older ones.
pub const PIPELINE_RUNS_MAX: usize = 20_000;
/// Runs of one pipeline that have access at the same time.
pub const PIPELINE_OPEN_RUNS_MAX: usize = 1_000;
/// Deployments of one run.
pub const PIPELINE_DEPLOYMENTS_MAX: usize = 32;
/// A claim that describes a job is cut to this length.
pub const PIPELINE_CLAIM_BYTES_MAX: usize = 255;
