//! The macros that generate `Operation` from its table, and conversions to and from its number.

use super::Operation;

impl From<Operation> for u16 {
    fn from(operation: Operation) -> u16 {
        operation as u16
    }
}

impl TryFrom<u16> for Operation {
    type Error = String;

    fn try_from(number: u16) -> Result<Operation, String> {
        Operation::from_number(number).ok_or_else(|| format!("there is no operation {number}"))
    }
}

/// Collects the table: each area macro in the bracketed list appends its rows in turn.
macro_rules! table {
    ([] $($rows:tt)*) => { operations! { $($rows)* } };
    ([$area:ident $($others:ident)*] $($rows:tt)*) => { $area! { [$($others)*] $($rows)* } };
}

/// Generates `Operation` from documented rows of the form `Name = number "word" Capability Effect GrantClass Flag…,`. Only the
/// flags are optional.
macro_rules! operations {
    ($($(#[$doc:meta])* $name:ident = $number:literal $word:literal $capability:ident $effect:ident $grant:ident $($flag:ident)*,)*) => {
        /// The kind of a request or audit record.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(into = "u16", try_from = "u16")]
        #[allow(missing_docs)]
        #[repr(u16)]
        pub enum Operation { $($(#[$doc])* $name = $number,)* }

        impl Operation {
            /// Every operation.
            pub const ALL: &[Operation] = &[$(Operation::$name,)*];

            /// Its name in audit records and queries.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Operation::$name => $word,)* }
            }

            /// The operation with this number.
            #[must_use]
            pub fn from_number(number: u16) -> Option<Operation> {
                match number { $($number => Some(Operation::$name),)* _ => None }
            }

            /// The capability that the operation requires, if any. This is the only mapping from operations to capabilities.
            ///
            /// A put of a new secret needs `create` instead. A copy, move or transaction needs those of all its parts; this
            /// returns the first. No capability is needed to read a policy or role that one holds, to look up, renew, revoke or
            /// test one's own token, or to view and change one's own account.
            #[must_use]
            pub fn capability(self) -> Option<Capability> {
                match self { $(Operation::$name => needed!($capability),)* }
            }

            /// What it does.
            #[must_use]
            pub fn effect(self) -> Effect {
                match self { $(Operation::$name => Effect::$effect,)* }
            }

            /// What the profile of a break-glass grant must allow for it.
            #[must_use]
            pub fn grant_class(self) -> GrantClass {
                match self { $(Operation::$name => GrantClass::$grant,)* }
            }

            fn has(self, flag: Flag) -> bool {
                let flags: &[Flag] = match self { $(Operation::$name => &[$(Flag::$flag),*],)* };
                flags.contains(&flag)
            }
        }
    };
}

macro_rules! needed {
    (nothing) => {
        None
    };
    ($capability:ident) => {
        Some(Capability::$capability)
    };
}
