//! Limits of break-glass (emergency access).

const MINUTE_MS: u64 = 60 * 1000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// Most profiles.
pub const BREAK_GLASS_PROFILES_MAX: usize = 100;
/// Most requesters, approvers or reviewers of one profile.
pub const BREAK_GLASS_PEOPLE_MAX: usize = 64;
/// Most SSH keys of one approver.
pub const BREAK_GLASS_KEYS_MAX: usize = 4;
/// Longest SSH public key, in bytes.
pub const BREAK_GLASS_KEY_BYTES_MAX: usize = 256;
/// Longest SSH signature, in bytes. One by an Ed25519 key has 314.
pub const BREAK_GLASS_SIGNATURE_BYTES_MAX: usize = 2048;
/// Fewest approvals that a profile can require.
pub const BREAK_GLASS_APPROVALS_MIN: u32 = 2;
/// How long a request waits for approvals, in milliseconds.
pub const BREAK_GLASS_PENDING_MS: u64 = HOUR_MS;
/// How long an approved request waits for its activation, in milliseconds.
pub const BREAK_GLASS_APPROVED_MS: u64 = 15 * MINUTE_MS;
/// Longest duration of a grant if its profile names none, in milliseconds.
pub const BREAK_GLASS_TTL_MS_DEFAULT: u64 = HOUR_MS;
/// Longest duration of any grant, in milliseconds.
pub const BREAK_GLASS_TTL_MS_MAX: u64 = 4 * HOUR_MS;
/// Time for a review if the profile names none, in milliseconds.
pub const BREAK_GLASS_REVIEW_MS_DEFAULT: u64 = 72 * HOUR_MS;
/// Longest time for a review, in milliseconds.
pub const BREAK_GLASS_REVIEW_MS_MAX: u64 = 30 * 24 * HOUR_MS;
/// Longest notes of a review, in bytes.
pub const BREAK_GLASS_NOTES_BYTES_MAX: usize = 4096;
/// Time between two reminders of a waiting request, in milliseconds.
pub const BREAK_GLASS_REMINDER_MS: u64 = 5 * MINUTE_MS;
/// Time between two reminders of an overdue review, in milliseconds.
pub const BREAK_GLASS_OVERDUE_REMINDER_MS: u64 = 24 * HOUR_MS;
/// Most requests that are kept. A new one replaces a finished one; the audit log keeps its records.
pub const BREAK_GLASS_INCIDENTS_MAX: usize = 500;
/// Most requests that one person makes with one profile within an hour without activating them.
pub const BREAK_GLASS_UNUSED_REQUESTS_MAX: usize = 30;
/// Once a report has this many entries, requests under its grant are refused, so that none goes unreported.
pub const BREAK_GLASS_ENTRIES_MAX: usize = 4096;
/// Once a report has this many entries, new refusals are only counted, so that they cannot fill it.
pub const BREAK_GLASS_ENTRIES_FOR_REFUSALS_MAX: usize = 1024;
/// Most exposures that one step of the clean-up handles.
pub const BREAK_GLASS_CLEANUP_BATCH_MAX: usize = 256;
