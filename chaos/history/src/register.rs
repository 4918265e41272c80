//! The sequential model of one secret: a versioned register that can be soft-deleted.

use std::fmt;

use crate::operation::{Call, Expect, Outcome};

/// The state of a secret. Values are interned as ids, and id 0 represents every value that no client read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Register {
    /// The newest version, 0 before the first.
    pub(crate) newest: u64,
    /// Whether the newest version exists and is not soft-deleted.
    pub(crate) live: bool,
    /// The id of the newest version's value.
    pub(crate) value: u32,
}

/// The ids of the values in an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ValueIds {
    /// The value that a put writes.
    pub(crate) put: u32,
    /// The value that a get returned.
    pub(crate) found: u32,
}

impl Register {
    fn satisfies(self, expect: Expect) -> bool {
        match expect {
            Expect::Anything => true,
            Expect::Absent => !self.live,
            Expect::Version(version) => self.newest == version,
        }
    }

    fn with_new_version(self, value: u32) -> Register {
        Register { newest: self.newest + 1, live: true, value }
    }

    /// Returns the state after an operation, or `None` if its outcome is impossible in this state.
    ///
    /// An indeterminate write is assumed to take effect. To model one that never does, the caller leaves it out.
    pub(crate) fn apply(self, call: &Call, outcome: &Outcome, values: ValueIds) -> Option<Register> {
        match (call, outcome) {
            (Call::Put { expect, .. }, Outcome::Written { version }) => {
                (self.satisfies(*expect) && *version == self.newest + 1).then(|| self.with_new_version(values.put))
            }
            (Call::Put { expect, .. }, Outcome::Unknown) => self.satisfies(*expect).then(|| self.with_new_version(values.put)),
            (Call::Put { expect, .. }, Outcome::Refused { found }) => {
                (!self.satisfies(*expect) && self.matches_reported_version(*found)).then_some(self)
            }
            (Call::Get, Outcome::Found { version, .. }) => {
                (self.live && self.newest == *version && self.value == values.found).then_some(self)
            }
            (Call::Get | Call::Delete, Outcome::Refused { found }) => {
                (!self.live && self.matches_reported_version(*found)).then_some(self)
            }
            (Call::List, Outcome::Listed { version, live }) => (self.newest == *version && self.live == *live).then_some(self),
            (Call::Delete, Outcome::Deleted { version }) => {
                (self.live && self.newest == *version).then_some(Register { live: false, ..self })
            }
            (Call::Delete, Outcome::Unknown) => self.live.then_some(Register { live: false, ..self }),
            _ => None,
        }
    }

    fn matches_reported_version(self, found: Option<u64>) -> bool {
        found.is_none_or(|found| found == self.newest)
    }
}

impl fmt::Display for Register {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Register { newest: 0, .. } => write!(formatter, "absent"),
            Register { newest, live: true, .. } => write!(formatter, "at v{newest}"),
            Register { newest, live: false, .. } => write!(formatter, "at v{newest} (soft-deleted)"),
        }
    }
}
