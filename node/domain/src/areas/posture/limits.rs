//! Limits and defaults of expiry, the PDCA cycle and maintenance announcements.

const MINUTE_MS: u64 = 60 * 1000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// One day.
pub const DAY_MS: u64 = 24 * HOUR_MS;

/// The shortest period of a type, and the shortest time after which something is unused.
pub const PERIOD_MS_MIN: u64 = 1000;
/// The longest of any period: ten years.
pub const PERIOD_MS_MAX: u64 = 3653 * DAY_MS;
/// The default lead time: how long before its due date a value's owner is notified.
pub const LEAD_MS_DEFAULT: u64 = 30 * DAY_MS;
/// The most secrets in one notice.
pub const NOTICE_SECRETS_MAX: usize = 5_000;

/// The default for how long a secret or token may go unused.
pub const UNUSED_AFTER_MS_DEFAULT: u64 = 90 * DAY_MS;
/// The shortest time between scheduled cycles.
pub const CYCLE_EVERY_MS_MIN: u64 = MINUTE_MS;
/// Cycles that the cluster keeps. The audit log keeps older ones.
pub const CYCLES_MAX: usize = 30;
/// The most tasks in one cycle.
pub const TASKS_MAX: usize = 1_000;
/// The reason for a task's failure is cut to this length.
pub const TASK_NOTE_BYTES_MAX: usize = 256;
/// How long a plan can be carried out.
pub const PLAN_VALID_MS: u64 = HOUR_MS;

/// The most current and future maintenance windows.
pub const WINDOWS_MAX: usize = 32;
/// The longest maintenance window.
pub const WINDOW_MS_MAX: u64 = 7 * DAY_MS;
/// How far ahead a window can be announced.
pub const WINDOW_AHEAD_MS_MAX: u64 = 366 * DAY_MS;
/// The longest text of an announcement.
pub const WINDOW_TEXT_BYTES_MAX: usize = 512;
