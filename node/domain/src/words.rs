//! A macro for enums whose variants have user-facing names.

/// Defines an enum with a name (`word`) for each variant, and a parser. `Rejection` has to be in scope.
macro_rules! words {
    ($(#[$attribute:meta])* $name:ident, $label:literal { $($(#[$doc:meta])* $variant:ident $word:literal,)* }) => {
        $(#[$attribute])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum $name { $($(#[$doc])* $variant,)* }

        impl $name {
            /// All variants.
            pub const ALL: &[$name] = &[$($name::$variant,)*];

            /// The variant's user-facing name.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $($name::$variant => $word,)* }
            }

            /// Parses a variant's name.
            ///
            /// # Errors
            /// If the name is unknown. The error lists the valid ones.
            pub fn parse(word: &str) -> Result<$name, Rejection> {
                $name::ALL.iter().copied().find(|known| known.word() == word).ok_or_else(|| {
                    let words: Vec<_> = $name::ALL.iter().map(|known| known.word()).collect();
                    Rejection::invalid(format!("{} must be one of {}", $label, words.join(", ")))
                })
            }
        }
    };
}
pub(crate) use words;
