//! The names under which roles are stored.
//!
//! Roles of the built-in mounts `jwt/` and `kubernetes/` map to issuers without a mount prefix, so roles with the same name in
//! both would collide. The role that is created second gets a hashed name.

use super::ROLES;
use crate::vault::Vault;
use crate::vault::auth::Mount;
use node_domain::auth_type::AuthType;
use node_domain::ids::IdentityName;

/// The stored name of the role that a client calls `name`, whether it exists or not.
pub(super) fn stored_name(vault: &Vault, mount: &Mount<'_>, name: &str) -> String {
    let plain = mount.stored_name(name);
    if sibling_mount(mount).is_none() || plain != name || has_role(vault, mount.path, name) {
        return plain;
    }
    let hashed = mount.hashed(name);
    if is_taken(vault, mount, name) || has_role(vault, mount.path, &hashed) { hashed } else { plain }
}

pub(super) fn has_role(vault: &Vault, path: &str, stored: &str) -> bool {
    vault.entry(ROLES, &format!("{path}/{stored}")).is_some()
}

/// Whether the other built-in mount has a role with this stored name.
pub(super) fn is_taken(vault: &Vault, mount: &Mount<'_>, stored: &str) -> bool {
    sibling_mount(mount).is_some_and(|other| has_role(vault, other.path, stored))
}

/// Whether the issuer of this name is a role of the other built-in mount. Earlier releases could store a role of one name in both.
pub(super) fn is_issuer_of_other(vault: &Vault, mount: &Mount<'_>, stored: &str) -> bool {
    let view = vault.services.view();
    let issuer = IdentityName::parse(stored).ok().and_then(|name| view.state.identity().issuer(&name));
    is_taken(vault, mount, stored) && issuer.is_some_and(|issuer| !view.state.is_issuer_of(&mount.accessor(), issuer))
}

fn sibling_mount(mount: &Mount<'_>) -> Option<Mount<'static>> {
    match (mount.kind, mount.path) {
        (AuthType::Jwt, "jwt") => Some(Mount { kind: AuthType::Kubernetes, path: "kubernetes" }),
        (AuthType::Kubernetes, "kubernetes") => Some(Mount { kind: AuthType::Jwt, path: "jwt" }),
        _ => None,
    }
}
