//! Names of the users, machines and roles that belong to an auth mount of Vault. Those of the mount `team/ldap` begin with `team.ldap.`
//!
//! Vault allows longer names than Holdfast. Where path and name do not fit together, the path is shortened first and then the name, each
//! with a hash of the whole. Names that fit are never changed, because they are stored.

use crate::limits::IDENTITY_NAME_BYTES_MAX;

/// The maximum length of a [`short_prefix`].
const PREFIX_BYTES_MAX: usize = 20;
/// Hexadecimal digits of the hash in a shortened path, and in a shortened name.
const PATH_DIGITS: usize = 12;
const NAME_DIGITS: usize = 16;

/// The type of auth mount at which users log in with a password.
pub const USERPASS: &str = "userpass";
/// The type of auth mount at which machines log in.
pub const APPROLE: &str = "approle";
/// Types of auth mounts that are built in. Each is mounted from the start, at the path of its name.
pub const BUILT_IN: [&str; 6] = ["token", APPROLE, USERPASS, "jwt", "kubernetes", "cert"];

/// The prefix of the identity names of the mount at this path.
#[must_use]
pub fn name_prefix(path: &str) -> String {
    format!("{}.", path.replace('/', "."))
}

/// Like [`name_prefix`], but shortened with a hash if it leaves too little space for a name.
#[must_use]
pub fn short_prefix(path: &str) -> String {
    let prefix = name_prefix(path);
    if prefix.len() <= PREFIX_BYTES_MAX {
        return prefix;
    }
    let head = &prefix[..prefix.floor_char_boundary(PREFIX_BYTES_MAX - PATH_DIGITS - 2)];
    format!("{}@{}.", head.replace('.', "-"), &blake3::hash(prefix.as_bytes()).to_hex()[..PATH_DIGITS])
}

/// The name in Holdfast of what the mount at `path` stores as `name`.
#[must_use]
pub fn identity_in_mount(path: &str, name: &str) -> String {
    let whole = format!("{}{name}", name_prefix(path));
    if whole.len() <= IDENTITY_NAME_BYTES_MAX { whole } else { format!("{}{name}", short_prefix(path)) }
}

/// The opposite of [`identity_in_mount`]. `None` for a name of another mount.
#[must_use]
pub fn name_in_mount<'a>(path: &str, identity: &'a str) -> Option<&'a str> {
    // The hash is computed only where it can match.
    let shortened = || identity.contains('@').then(|| identity.strip_prefix(&short_prefix(path))).flatten();
    identity.strip_prefix(&name_prefix(path)).or_else(shortened)
}

/// A shortened name, made unique by a hash of mount path and name. It fits after a prefix of `prefix_bytes` bytes.
#[must_use]
pub fn hashed_name(path: &str, name: &str, prefix_bytes: usize) -> String {
    let bytes_max = IDENTITY_NAME_BYTES_MAX.saturating_sub(prefix_bytes + NAME_DIGITS + 1);
    let hash = blake3::hash(format!("{path} {name}").as_bytes()).to_hex();
    format!("{}@{}", &name[..name.floor_char_boundary(bytes_max)], &hash[..NAME_DIGITS])
}

/// Whether a name has the form of a [`hashed_name`].
#[must_use]
pub fn is_hashed(name: &str) -> bool {
    name.rsplit_once('@').is_some_and(|(_, end)| end.len() == NAME_DIGITS && end.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Whether a path or a name of one mount could also be one of the other mount.
#[must_use]
pub fn names_overlap(first: &str, other: &str) -> bool {
    let prefixes = |path: &str| [name_prefix(path), short_prefix(path)];
    let others = prefixes(other);
    prefixes(first).iter().any(|first| others.iter().any(|other| first.starts_with(other) || other.starts_with(first)))
}
