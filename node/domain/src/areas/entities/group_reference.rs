//! How a list of people refers to a group.

use super::GROUPS_FOLDER;
use crate::ids::PrincipalName;

/// Marks a group in a list of people. No login has such a principal, because the name of a user cannot contain a colon.
pub(crate) const GROUP_PREFIX: &str = "group:";

/// The name in `group:NAME`, or in `group/NAME` as policies and grants write it. `None` for all other texts.
#[must_use]
pub fn group_name(text: &str) -> Option<&str> {
    let text = text.trim();
    text.strip_prefix(GROUP_PREFIX).or_else(|| text.strip_prefix(GROUPS_FOLDER))
}

/// Whether an entry of a stored list of people refers to a group.
#[must_use]
pub(crate) fn is_group_reference(entry: &PrincipalName) -> bool {
    entry.as_str().starts_with(GROUP_PREFIX)
}
