//! The auth mounts that the aliases of entities and groups refer to.

use super::State;
use crate::areas::entities::Provider;
use crate::auth_type::AuthType;
use crate::identity::{Issuer, IssuerKeys, LoginSource};
use crate::ids::PrincipalName;
use crate::mount_names::{BUILT_IN, name_in_mount};
use crate::policy::vault_settings::{AUTH_MOUNTS, AUTH_TYPE, UNMOUNTED, accessor};
use crate::token::Login;

/// Setting of a role: the claim that gives its users their alias name.
pub(super) const USER_CLAIM: &str = "named_by";

/// An auth mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AliasMount {
    /// Its type, such as `oidc`.
    pub kind: String,
    /// Its path below `auth/`.
    pub path: String,
}

impl AliasMount {
    /// The accessor by which aliases refer to it.
    #[must_use]
    pub fn accessor(&self) -> String {
        accessor(&self.kind, &format!("auth/{}/", self.path))
    }
}

/// Whether the logins at this type of mount can report groups.
#[must_use]
pub fn has_groups(kind: &str) -> bool {
    matches!(AuthType::parse(kind), Ok(AuthType::Jwt | AuthType::Oidc | AuthType::Ldap))
}

impl State {
    /// All enabled auth mounts.
    #[must_use]
    pub fn auth_mounts(&self) -> Vec<AliasMount> {
        let stored = self.vault_mounts(AUTH_MOUNTS).into_iter().map(|(path, _)| path).filter(|path| !BUILT_IN.contains(path));
        let is_on = |path: &&str| {
            self.vault_setting(&format!("{AUTH_MOUNTS}{path}")).is_none_or(|settings| !settings.contains_key(UNMOUNTED))
        };
        BUILT_IN.into_iter().filter(is_on).chain(stored).map(|path| self.mount_at(path)).collect()
    }

    /// The `user_claim` of an issuer that is a role of a `jwt` or `oidc` mount. Empty means the subject.
    #[must_use]
    pub fn user_claim(&self, issuer: &Issuer) -> Option<&str> {
        self.mount_of_role(issuer).filter(|mount| mount.kind != AuthType::Ldap.word())?;
        let role = self.vault_setting(&self.auth_mount(Login::Jwt, issuer.name.as_str())?.role_entry)?;
        Some(role.get(USER_CLAIM).map_or("", String::as_str))
    }

    /// The path in the Vault API at which the TTLs of an issuer's logins are set. `None` if it is not the role of a mount.
    #[must_use]
    pub fn vault_path_of_role(&self, issuer: &Issuer) -> Option<String> {
        let path = self.mount_of_role(issuer)?.path;
        if issuer.is_ldap() {
            return Some(format!("auth/{path}/config"));
        }
        let entry = self.auth_mount(Login::Jwt, issuer.name.as_str())?.role_entry;
        Some(format!("auth/{path}/role/{}", entry.rsplit('/').next()?))
    }

    /// The values of `Alias::mount` whose group aliases apply to the logins of an issuer.
    pub(crate) fn group_providers(&self, issuer: &Issuer) -> Vec<String> {
        let mount = self.mount_of_role(issuer).map(|mount| mount.accessor());
        mount.into_iter().chain([Provider::key_of_issuer(&issuer.name)]).collect()
    }

    /// The mount's accessor and the name for a new alias of a principal. `None` if its user, machine, role or issuer does not exist.
    ///
    /// All but users are named by their principal, until a login through the Vault API renames the alias.
    pub(crate) fn alias_for(&self, principal: &PrincipalName) -> Option<(String, String)> {
        let (login, name, parts) = match self.identity.login_source(principal)? {
            LoginSource::User(user) => (Login::Password, &user.name, 1..=1),
            LoginSource::Machine(machine) => (Login::Machine, &machine.name, 2..=2),
            LoginSource::CertRole(role) => (Login::Certificate, &role.name, 3..=usize::MAX),
            LoginSource::Issuer(issuer) => (Login::Jwt, &issuer.name, 3..=usize::MAX),
        };
        let mount = self.mount_at(&self.auth_mount(login, name.as_str())?.path);
        let in_mount = name_in_mount(&mount.path, name.as_str()).filter(|_| mount.path != mount.kind);
        let name = if login == Login::Password { in_mount.unwrap_or(name.as_str()) } else { principal.as_str() };
        parts.contains(&principal.as_str().split('/').count()).then(|| (mount.accessor(), name.to_owned()))
    }

    /// The mount with groups that has this issuer as a role. `holdfast issuer` can put an issuer with other keys under a role's name.
    pub(super) fn mount_of_role(&self, issuer: &Issuer) -> Option<AliasMount> {
        let found = self.auth_mount(Login::Jwt, issuer.name.as_str())?;
        let mount = self.mount_at(&found.path);
        let is_role = match AuthType::parse(&mount.kind) {
            Ok(AuthType::Ldap) => issuer.keys == IssuerKeys::for_ldap(&mount.path),
            _ => {
                has_groups(&mount.kind)
                    && self.vault_setting(&found.role_entry).is_some()
                    && self.is_issuer_of(&mount.accessor(), issuer)
            }
        };
        is_role.then_some(mount)
    }

    /// A built-in mount has no settings, and its path is its type.
    fn mount_at(&self, path: &str) -> AliasMount {
        let kind = self.vault_setting(&format!("{AUTH_MOUNTS}{path}")).and_then(|settings| settings.get(AUTH_TYPE));
        AliasMount { kind: kind.map_or(path, String::as_str).to_owned(), path: path.to_owned() }
    }
}
