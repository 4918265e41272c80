//! Bounds of entities and groups.

use super::TRANSACTION_BYTES_MAX;

/// Most entities, groups and aliases together.
pub const ENTITY_ENTRIES_MAX: usize = 200_000;
/// Longest name of an entity, group or alias, in bytes.
pub const ENTITY_NAME_BYTES_MAX: usize = 512;
/// Most entities and groups in one group.
pub const GROUP_MEMBERS_MAX: usize = 4_096;
/// Most principals of one alias. A JWT login has one for each role.
pub const ALIAS_PRINCIPALS_MAX: usize = 64;
/// Most groups that an identity provider can report at one login.
pub const LOGIN_GROUPS_MAX: usize = 2_048;
/// Most entities or groups on one page of a list.
pub const ENTITY_PAGE_MAX: usize = 1_000;
/// Most entries changed at once.
pub const ENTITY_CHANGES_MAX: usize = 1_024;
/// A CI identity is idle after this long without a login, in milliseconds: longer than the pause of a monthly job.
pub const IDENTITY_IDLE_MS: u64 = 35 * LOGIN_RECORD_INTERVAL_MS;
/// How often the last login time of a CI identity's alias is updated, in milliseconds: once a day.
pub const LOGIN_RECORD_INTERVAL_MS: u64 = 24 * 60 * 60 * 1000;

const _: () = assert!(GROUP_MEMBERS_MAX * 32 < TRANSACTION_BYTES_MAX, "a group is written by one decision");
