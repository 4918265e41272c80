//! Limits of Vault policies.

/// `path` blocks of one policy.
pub const ACL_RULES_MAX: usize = 1024;
/// Bytes of one pattern, with its templates.
pub const ACL_PATTERN_BYTES_MAX: usize = 1024;
/// Bytes of all policies together. Every node keeps them in memory.
pub const ACL_BYTES_MAX: usize = 128 << 20;
/// Combinations of policies that the upgrade check compares.
pub const UPGRADE_SETS_MAX: usize = 1000;
/// Most differences that the upgrade check lists.
pub const UPGRADE_DIFFERENCES_MAX: usize = 10_000;
