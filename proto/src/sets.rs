//! Enums for the string fields of the client API that have a closed set of values, such as `state` and `kind`.
//!
//! The fields were released as strings, and stay strings on the wire. Code branches on the accessor with the field's name, as in
//! `request.state() == Some(BreakGlassState::Pending)`, and fills the field from the enum. It displays the field itself, because a
//! newer server may send a value that the enum lacks. A set that is only displayed needs no enum.

/// Defines an enum with a string for each variant, and an accessor for each `Message.field;` that follows it.
macro_rules! closed_set {
    (
        $(#[$attribute:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident $word:literal,)* }
        $($message:ident.$field:ident;)*
    ) => {
        $(#[$attribute])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum $name { $($(#[$doc])* $variant,)* }

        impl $name {
            /// All variants, in the order of their declaration.
            pub const ALL: &[$name] = &[$($name::$variant,)*];

            /// The string on the wire.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $($name::$variant => $word,)* }
            }

            /// Parses a string from the wire. Returns `None` if it is empty or unknown to this release.
            #[must_use]
            pub fn parse(word: &str) -> Option<$name> {
                $name::ALL.iter().copied().find(|known| known.as_str() == word)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.pad(self.as_str())
            }
        }

        $(impl crate::v1::$message {
            #[doc = concat!("The field `", stringify!($field), "` as an enum. `None` if it is empty or unknown to this release.")]
            #[must_use]
            pub fn $field(&self) -> Option<$name> {
                $name::parse(&self.$field)
            }
        })*
    };
}

mod access;
mod approvals;
mod audit;
mod cluster;
mod risks;
mod rotation;
mod secrets;
mod stores;

pub use access::*;
pub use approvals::*;
pub use audit::*;
pub use cluster::*;
pub use risks::*;
pub use rotation::*;
pub use secrets::*;
pub use stores::*;
