//! What the table of operations is made into, and how an operation becomes a number and comes back.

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

/// The rows of the first file. Each area that is named before them adds its own, one after the other.
macro_rules! table {
    ([] $($rows:tt)*) => { operations! { $($rows)* } };
    ([$area:ident $($others:ident)*] $($rows:tt)*) => { $area! { [$($others)*] $($rows)* } };
}

/// `/// meaning  Name = number "word" Capability Effect GrantClass Flag…,` for each. Only the flags are optional.
macro_rules! operations {
    ($($(#[$doc:meta])* $name:ident = $number:literal $word:literal $capability:ident $effect:ident $grant:ident $($flag:ident)*,)*) => {
        /// What was asked.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(into = "u16", try_from = "u16")]
        #[allow(missing_docs)]
        #[repr(u16)]
        pub enum Operation { $($(#[$doc])* $name = $number,)* }

        impl Operation {
            /// Every operation.
            pub const ALL: &[Operation] = &[$(Operation::$name,)*];

            /// The word people search for.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Operation::$name => $word,)* }
            }

            /// The operation with this number.
            #[must_use]
            pub fn from_number(number: u16) -> Option<Operation> {
                match number { $($number => Some(Operation::$name),)* _ => None }
            }

            /// The capability that whoever asks for it must hold, where one is needed: the one map from operations to capabilities.
            ///
            /// A put needs `create` instead where nothing stands yet; a copy, move or transaction needs what its parts need, here its
            /// first. The holder of a policy or role may read it, a token may look at, renew, end and be tested by itself, and users see
            /// and change what is theirs, without any.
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
