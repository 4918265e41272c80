//! The macro that turns the table into the enum `Reason` and its methods.

/// An entry is `Variant "code" Kind { fields } => (message, as for format!);`. One that the previous release lacks
/// has `since LEVEL` after its kind.
macro_rules! reasons {
    ($(
        $(#[$doc:meta])+
        $variant:ident $code:literal $kind:ident $(since $level:literal)?
        { $($(#[$field_doc:meta])+ $field:ident: $type:ty,)* } => ($($message:tt)+);
    )+) => {
        /// Why a request failed, where code acts on that. Its `Display` is the message, whose wording may change.
        #[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[non_exhaustive]
        pub enum Reason {
            $($(#[$doc])+ $variant { $($(#[$field_doc])+ $field: $type,)* },)+
        }

        impl Reason {
            /// All codes, in the order of the table.
            pub const CODES: &'static [&'static str] = &[$($code),+];

            /// The stable code, such as `secret-version`.
            #[must_use]
            pub fn code(&self) -> &'static str {
                match self {
                    $(Reason::$variant { .. } => $code,)+
                }
            }

            /// The class of failures that it belongs to.
            #[must_use]
            pub fn kind(&self) -> Kind {
                match self {
                    $(Reason::$variant { .. } => Kind::$kind,)+
                }
            }

            /// The feature level from which every member of a cluster can decode it, or 0 if every member can.
            #[must_use]
            pub fn level(&self) -> u32 {
                match self {
                    $($(Reason::$variant { .. } => $level,)?)+
                    _ => 0,
                }
            }

            /// The fields, as servers send them.
            #[must_use]
            pub fn fields(&self) -> Fields {
                let mut fields = Fields::new();
                match self {
                    $(Reason::$variant { $($field),* } => {
                        $(Field::write($field, stringify!($field), &mut fields);)*
                    })+
                }
                fields
            }

            /// Rebuilds a reason from what a server sent. It is `None` if the code is not in this release's table, or a field is
            /// missing. Unknown fields are ignored.
            #[must_use]
            pub fn from_fields(code: &str, fields: &Fields) -> Option<Reason> {
                Some(match code {
                    $($code => Reason::$variant { $($field: Field::read(stringify!($field), fields)?),* },)+
                    _ => return None,
                })
            }

            /// Its text fields, so that a server can redact them.
            pub fn texts_mut(&mut self) -> Vec<&mut String> {
                let mut texts = Vec::new();
                match self {
                    $(Reason::$variant { $($field),* } => {
                        $(texts.extend(Field::texts_mut($field));)*
                    })+
                }
                texts
            }
        }

        impl std::fmt::Display for Reason {
            #[allow(unused_variables, reason = "a message need not show every field")]
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self {
                    $(Reason::$variant { $($field),* } => write!(formatter, $($message)+),)+
                }
            }
        }
    };
}

pub(crate) use reasons;
