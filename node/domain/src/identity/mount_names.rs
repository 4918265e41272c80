//! Names of the users, machines and roles that belong to an auth mount of Vault. Those of the mount `team/ldap` begin with `team.ldap.`

use super::IdentityState;

/// The type of auth mount at which users log in with a password.
pub const USERPASS: &str = "userpass";
/// The type of auth mount at which machines log in.
pub const APPROLE: &str = "approle";
/// Types of auth mounts that are built in. Each is mounted from the start, at the path of its name.
pub const BUILT_IN: [&str; 6] = ["token", APPROLE, USERPASS, "jwt", "kubernetes", "cert"];

/// How the names of the mount at this path begin.
#[must_use]
pub fn start_of_names(path: &str) -> String {
    format!("{}.", path.replace('/', "."))
}

/// Whether a path or a name of one mount could also be one of the other mount.
#[must_use]
pub fn names_overlap(one: &str, other: &str) -> bool {
    let (one, other) = (start_of_names(one), start_of_names(other));
    one.starts_with(&other) || other.starts_with(&one)
}

impl IdentityState {
    /// Whether users or machines exist that would belong to a mount of this type at this path.
    #[must_use]
    pub fn has_names_of_mount(&self, kind: &str, path: &str) -> bool {
        let start = start_of_names(path);
        match kind {
            USERPASS => self.users().any(|user| user.name.as_str().starts_with(&start)),
            APPROLE => self.machines().any(|machine| machine.name.as_str().starts_with(&start)),
            _ => false,
        }
    }
}
