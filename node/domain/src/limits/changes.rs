//! Bounds of protected folders and change requests.

/// Most protected folders.
pub const CHANGE_RULES_MAX: usize = 1024;
/// Most exceptions of one rule, apart from the schedules and routes that exist.
pub const CHANGE_EXCEPTIONS_MAX: usize = 64;
/// Most stored change requests. The oldest closed one is evicted for a new one.
pub const CHANGE_REQUESTS_MAX: usize = 256;
/// Most open change requests of one person.
pub const OWN_CHANGE_REQUESTS_MAX: usize = 16;
/// Most approvals of one request, including those that have lapsed.
pub const CHANGE_APPROVERS_MAX: usize = 32;
/// Most possible approvers that are listed for a request or a rule.
pub const LISTED_APPROVERS_MAX: usize = 50;
/// Most kinds of tokens, addresses and times of day that are tried for one possible approver.
pub const APPROVER_TRIALS_MAX: usize = 8;
/// Most bytes of paths, metadata and field names in one request.
pub const CHANGE_DESCRIPTION_BYTES_MAX: usize = 256 << 10;
/// With this many bytes of pending values, which every node keeps in memory, no more are accepted.
pub const PENDING_VALUES_BYTES_MAX: usize = 64 << 20;
/// The limit on bytes of pending values for one person.
pub const OWN_PENDING_VALUES_BYTES_MAX: usize = 8 << 20;
/// Most viewers of one request, multiplied by its items. Applying it writes a record for each pair.
pub const CHANGE_VIEWS_MAX: usize = 512;
/// Most bytes of stored values that are revealed together with the pending ones.
pub const REVEALED_BYTES_MAX: usize = 8 << 20;
/// How long a change request stays open.
pub const CHANGE_AGE_MS: u64 = 7 * 24 * 60 * 60 * 1000;
/// How long approvers have to reject a weaker rule before root may apply it alone. It spans a weekend.
pub const RULE_OVERRIDE_DELAY_MS: u64 = 72 * 60 * 60 * 1000;
