//! Types for names and ids. All parsing of names happens here.

mod time;

pub use time::{ClockTime, Stamp, Times};

use crate::limits;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use serde::{Deserialize, Deserializer, Serialize};
use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

/// Sixteen random bytes that identify a cluster.
pub type ClusterId = [u8; 16];
/// Sixteen random bytes that permanently identify an environment. Keys and ciphertexts are bound to it.
pub type EnvironmentId = [u8; 16];
/// The caller's id of one request.
pub type RequestId = [u8; 16];
/// A keyed hash of a token's text: the text itself is never kept.
pub type TokenHash = [u8; 32];

/// Sequence number of a journal record; also the revision of the state after it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Revision(pub u64);

/// The number of the record that created a secret. It is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SecretId(pub u64);

/// The error for an invalid name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{kind} {quoted}: {why}")]
pub struct BadName {
    /// The expected kind of name.
    pub kind: String,
    /// The input, truncated and escaped. Only its length, if it may be a misplaced secret.
    pub quoted: String,
    /// The rule it breaks.
    pub why: String,
}

fn bad_name(kind: &'static str, text: &str, why: &str) -> BadName {
    let mut end = text.len().min(limits::QUOTE_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    BadName { kind: kind.into(), quoted: format!("{:?}", &text[..end]), why: why.into() }
}

/// Like `bad_name`, but omits the input. For fields into which users paste secrets by mistake.
pub(crate) fn bad_name_redacted(kind: &'static str, text: &str, why: &str) -> BadName {
    BadName { kind: kind.into(), quoted: format!("of length {}", text.len()), why: why.into() }
}

/// Parses a name from the decoder's own bytes, without a copy in between.
struct NameVisitor<T>(fn(&str) -> Result<T, BadName>);

impl<T> serde::de::Visitor<'_> for NameVisitor<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a string")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<T, E> {
        (self.0)(text).map_err(E::custom)
    }
}

/// One word wide, where `Arc<str>` takes two.
type SharedText = Arc<Box<str>>;

/// Shares the text with an equal name that this thread parsed recently. Every version and receipt names its principal, and most name the same few.
fn intern(text: &str) -> SharedText {
    const SLOTS: usize = 64;
    thread_local! {
        static RECENT: [Cell<Option<SharedText>>; SLOTS] = const { [const { Cell::new(None) }; SLOTS] };
    }
    let slot = text.bytes().fold(0_usize, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into())) % SLOTS;
    let shared = RECENT.try_with(|recent| {
        let shared = recent[slot].take().filter(|cached| ***cached == *text).unwrap_or_else(|| Arc::new(text.into()));
        recent[slot].set(Some(shared.clone()));
        shared
    });
    shared.unwrap_or_else(|_| Arc::new(text.into()))
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $check:path) => {
        name!($(#[$doc])* $name, $check, Arc<str>, Arc::from);
    };
    ($(#[$doc:meta])* $name:ident, $check:path, $text:ty, $store:path) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        pub struct $name($text);

        impl $name {
            /// Parses the name: the only constructor.
            ///
            /// # Errors
            /// When the text breaks a rule; the error names it.
            pub fn parse(text: &str) -> Result<$name, BadName> {
                $check(text)?;
                Ok($name($store(text)))
            }

            /// The text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<$name, D::Error> {
                deserializer.deserialize_str(NameVisitor($name::parse))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, formatter)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(&self.0)
            }
        }

        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }
    };
}

name!(
    /// A name of an environment: `production`.
    EnvironmentName,
    check_environment,
    SharedText,
    intern
);
name!(
    /// The path of a secret in its environment: `db/primary/password`.
    SecretPath,
    check_path
);
name!(
    /// A name of a policy.
    PolicyName,
    check_policy
);
name!(
    /// The name of a role (a set of policies).
    RoleName,
    check_role
);
name!(
    /// The name of a sink (an alert destination).
    SinkName,
    check_sink
);
name!(
    /// The name of a value rule.
    RuleName,
    check_rule
);
name!(
    /// The name of a connection to an external system, such as a database.
    ConnectionName,
    check_connection
);
name!(
    /// The name of a caller: a person, service or pipeline.
    PrincipalName,
    check_principal,
    SharedText,
    intern
);

name!(
    /// A name of a user, a machine, a certificate role or an issuer.
    IdentityName,
    check_identity
);
name!(
    /// A name of a role for dynamic credentials. In a Vault mount, it begins with the mount's path.
    CredsRoleName,
    check_creds_role
);
name!(
    /// A lease id: its credentials role and the number of its first record, as in `orders-db/1842`.
    LeaseName,
    check_lease
);

name!(
    /// The name of a CA, or of one of its roles, keys or issuers. It is a single path segment.
    PkiName,
    check_pki
);
name!(
    /// A certificate's serial number in display form: `39:dd:2e:90`.
    SerialNumber,
    check_serial
);

impl LeaseName {
    /// The lease of this role that begins with this record.
    #[must_use]
    pub fn new(role: &CredsRoleName, record: u64) -> LeaseName {
        LeaseName(Arc::from(format!("{role}/{record}")))
    }

    /// The role that issued the lease.
    #[must_use]
    pub fn role(&self) -> &str {
        self.0.split('/').next().unwrap_or_default()
    }
}

fn check_environment(text: &str) -> Result<(), BadName> {
    let is_valid = text.len() <= limits::NAME_BYTES_MAX
        && text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
    if is_valid {
        Ok(())
    } else {
        Err(bad_name_redacted("environment", text, "use 1 to 63 of a-z, 0-9 and -, starting with a letter"))
    }
}

fn check_name(kind: &'static str, text: &str) -> Result<(), BadName> {
    let is_valid = (1..=limits::NAME_BYTES_MAX).contains(&text.len())
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@:/".contains(&byte));
    if is_valid {
        Ok(())
    } else {
        Err(bad_name(kind, text, "use 1 to 63 ASCII letters, digits and -_.@:/, starting with a letter or digit"))
    }
}

fn check_policy(text: &str) -> Result<(), BadName> {
    check_name("policy", text)
}

fn check_role(text: &str) -> Result<(), BadName> {
    check_name("role", text)
}

fn check_sink(text: &str) -> Result<(), BadName> {
    check_name("sink", text)
}

fn check_rule(text: &str) -> Result<(), BadName> {
    check_name("rule", text)
}

fn check_connection(text: &str) -> Result<(), BadName> {
    check_name("connection", text)
}

fn check_principal(text: &str) -> Result<(), BadName> {
    check_name("principal", text)
}

/// Stricter than for principals, so that no user can be named like `machine/ci` or `jwt/github/…`.
fn check_identity(text: &str) -> Result<(), BadName> {
    check_plain(text, limits::IDENTITY_NAME_BYTES_MAX)
}

fn check_creds_role(text: &str) -> Result<(), BadName> {
    check_plain(text, limits::CREDS_ROLE_NAME_BYTES_MAX)
}

fn check_plain(text: &str, bytes_max: usize) -> Result<(), BadName> {
    let is_valid = (1..=bytes_max).contains(&text.len())
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte));
    if is_valid {
        Ok(())
    } else {
        Err(bad_name(
            "name",
            text,
            &format!("use 1 to {bytes_max} ASCII letters, digits and -_.@, starting with a letter or digit"),
        ))
    }
}

fn check_lease(text: &str) -> Result<(), BadName> {
    let parts = text.split_once('/').filter(|(role, _)| check_creds_role(role).is_ok());
    let is_number = |number: &str| (1..=20).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit());
    let is_valid = parts.is_some_and(|(_, number)| is_number(number));
    if is_valid { Ok(()) } else { Err(bad_name("lease", text, "use a role and a number, such as orders-db/1842")) }
}

fn check_pki(text: &str) -> Result<(), BadName> {
    if text.len() > limits::PKI_NAME_BYTES_MAX {
        return Err(bad_name("name", text, "use 1 to 128 bytes"));
    }
    check_segment(text).map_err(|why| bad_name("name", text, why))
}

fn check_serial(text: &str) -> Result<(), BadName> {
    let is_byte =
        |pair: &str| pair.len() == 2 && pair.bytes().all(|digit| digit.is_ascii_digit() || (b'a'..=b'f').contains(&digit));
    let is_valid = text.len() <= limits::SERIAL_BYTES_MAX && text.split(':').all(is_byte);
    if is_valid {
        Ok(())
    } else {
        Err(bad_name("serial number", text, "use bytes in hexadecimal with colons, such as 39:dd:2e:90"))
    }
}

fn check_path(text: &str) -> Result<(), BadName> {
    if text.is_empty() || text.len() > limits::PATH_BYTES_MAX {
        return Err(bad_name_redacted("path", text, "use 1 to 512 bytes"));
    }
    let mut segments = 0;
    for segment in text.split('/') {
        segments += 1;
        check_segment(segment).map_err(|why| bad_name_redacted("path", text, why))?;
    }
    if segments > limits::PATH_SEGMENTS_MAX {
        return Err(bad_name_redacted("path", text, "use at most 32 segments"));
    }
    Ok(())
}

/// The rule for one segment of a path, shared with path patterns.
pub(crate) fn check_segment(segment: &str) -> Result<(), &'static str> {
    if segment.is_empty() {
        return Err("no segment may be empty (no leading, trailing or double /)");
    }
    if segment == "." || segment == ".." || segment == "+" {
        return Err("no segment may be . or .. or +");
    }
    if segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@:=,+~".contains(&byte)) {
        Ok(())
    } else {
        Err("use ASCII letters, digits and -_.@:=,+~ in segments")
    }
}

/// The public id of a token, for lists and revocation. The token cannot be derived from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Accessor(pub [u8; 12]);

impl Accessor {
    /// The accessor of the token with this hash.
    #[must_use]
    pub fn from_hash(hash: &TokenHash) -> Accessor {
        let derived = blake3::derive_key("holdfast/v1/accessor", hash);
        let mut bytes = [0; 12];
        bytes.copy_from_slice(&derived[..12]);
        Accessor(bytes)
    }

    /// Parses an accessor.
    ///
    /// # Errors
    /// If the text is not 24 hexadecimal digits.
    pub fn parse(text: &str) -> Result<Accessor, BadName> {
        // Do not echo the input: users often pass the token itself instead of its accessor.
        let invalid = || BadName {
            kind: "accessor".into(),
            quoted: format!("of {} bytes", text.len()),
            why: "use the 24 hexadecimal digits that `token list` shows, never the token itself".into(),
        };
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).map_err(|_| invalid())?;
        bytes.try_into().map(Accessor).map_err(|_| invalid())
    }
}

impl fmt::Display for Accessor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        HEXLOWER.encode_write(&self.0, formatter)
    }
}
