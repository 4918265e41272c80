//! Bounds of what is stored about people.

/// Most logins with a stored profile. Beyond it, the one that has been unchanged longest is forgotten.
pub const PROFILES_MAX: usize = 100_000;
/// Longest name, username or email address in a profile, in bytes.
pub const PROFILE_TEXT_BYTES_MAX: usize = 256;
/// Most bytes of group names in a profile. Above this limit no groups are stored, and they are treated as unknown.
pub const PROFILE_GROUPS_BYTES_MAX: usize = 32 << 10;
/// Most former names in a profile. Beyond it, the oldest and the newest stay.
pub const PROFILE_FORMER_NAMES_MAX: usize = 8;
/// Most authentication methods in a profile.
pub const PROFILE_FACTORS_MAX: usize = 16;
/// Most pairs of logins that were declared different people, together with the logins whose owner, or lack of one, is recorded.
pub const DISTINCT_PAIRS_MAX: usize = 100_000;
/// Most pairs in a list of likely duplicates.
pub const LISTED_DUPLICATES_MAX: usize = 1_000;
/// Most logins from which one login was unlinked without a confirmation.
pub const FORMER_LOGINS_MAX: usize = 256;
/// Most linked logins whose owners are accepted by the upgrade, which must fit into one decision. The others accept them themselves.
pub const LINKS_ACCEPTED_AT_UPGRADE_MAX: usize = 5_000;
/// Most bytes of admissions that one decision records. That is enough for about 10,000 workloads.
pub const ADMISSION_RECORDS_BYTES_MAX: usize = 2 << 20;
/// A login's last activity is updated at most once in this many milliseconds, so that a busy client does not rewrite it with each request.
pub const ACTIVITY_RESOLUTION_MS: u64 = 1_000;
/// Most end dates that have not passed. A person has one for their entity, and one for each login.
pub const END_DATES_MAX: usize = 200_000;
/// How far in the future an end date can be, in milliseconds: ten years.
pub const END_DATE_MS_MAX: u64 = 3_653 * 24 * 60 * 60 * 1000;
