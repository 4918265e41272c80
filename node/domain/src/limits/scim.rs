//! Limits of SCIM.

/// Most users of all mounts, including deleted ones. The oldest deleted user makes room for a new one.
pub const SCIM_USERS_MAX: usize = 100_000;
/// Longest value of an attribute, in bytes.
pub const SCIM_TEXT_BYTES_MAX: usize = 512;
/// Most email addresses of one user.
pub const SCIM_EMAILS_MAX: usize = 16;
/// Most earlier names, addresses and external ids by which a user is still matched. The oldest that names no enabled login makes
/// room for a new one.
pub const SCIM_FORMER_NAMES_MAX: usize = 64;
/// Most replaced tokens of one mount that are still recognized as its provider's.
pub const SCIM_REPLACED_TOKENS_MAX: usize = 8;
/// Most changes of attributes in one request.
pub const SCIM_CHANGES_MAX: usize = 100;
/// Largest body of a request, in bytes.
pub const SCIM_BODY_BYTES_MAX: usize = 64 << 10;
/// Largest body in which a deactivation is still looked for, in bytes.
pub const SCIM_NOTICE_BYTES_MAX: usize = 1 << 20;
/// Most users in one page.
pub const SCIM_PAGE_MAX: usize = 1_000;
/// Most leavers, and most uncovered logins, that the status lists for one mount.
pub const SCIM_LISTED_MAX: usize = 1_000;
