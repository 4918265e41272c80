//! Decides whether two logins may belong to the same person.

use crate::ids::PrincipalName;
use crate::state::State;

/// Why two logins may belong to the same person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Likeness {
    /// They are one login, or logins of one entity.
    Linked,
    /// They are likely duplicates, for this reason.
    Duplicate(String),
}

impl State {
    /// `None` if they belong to different people.
    pub(crate) fn likeness(&self, one: &PrincipalName, other: &PrincipalName) -> Option<Likeness> {
        if self.areas.entities.all_logins_of(one).contains(other) {
            return Some(Likeness::Linked);
        }
        self.duplicate_reason(one, other).map(Likeness::Duplicate)
    }

    /// Whether both are logins of one entity, or likely duplicates.
    pub(crate) fn is_same_person(&self, one: &PrincipalName, other: &PrincipalName) -> bool {
        self.likeness(one, other).is_some()
    }
}
