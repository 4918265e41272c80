//! Which mount of the Vault API a login, a role or a CA belongs to, and the limits that were set there.
//!
//! The limits are looked up by identity, not by the path of a request, so they apply through every API.

use super::State;
use crate::identity::TokenAttributes;
use crate::ids::{EnvironmentName, IdentityName, Stamp};
use crate::mount_names::{APPROLE, BUILT_IN, USERPASS, name_in_mount};
use crate::policy::vault_settings::{
    AUTH_MOUNTS, AUTH_TYPE, BUILT_IN_MOUNTS, DATABASE, EXTERNAL_AUTH, EXTERNAL_ROLES, FOLDER, MACHINES, PKI, UNMOUNTED, USERS,
    VAULT_ENV,
};
use crate::rejection::Rejection;
use crate::stored::levels;
use crate::token::{Login, Token};
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

/// The auth mount of a user, machine, issuer or certificate role.
#[derive(Debug, PartialEq, Eq)]
pub struct AuthMount {
    /// Its path below `auth/`.
    pub path: String,
    /// Where the settings of the user or role are stored, in the environment `vault`.
    pub role_entry: String,
}

impl AuthMount {
    /// Setting of a role: it has no TTL of its own, so the default of the mount applies.
    pub const NO_TTL: &str = "no_ttl";
    /// Setting of a role: it asks for the longest lifetime that a login can have. Its grants are like those of a role that names none.
    pub const LONGEST_TTL: &str = "longest_ttl";
    /// Setting of a role: the period in which its tokens must be renewed, in milliseconds.
    pub const PERIOD_MS: &str = "period_ms";
    /// Setting of a role: a maximum lifetime that also applies to periodic tokens, in milliseconds.
    pub const EXPLICIT_MAX_MS: &str = "explicit_max_ttl_ms";
    /// Setting of a JWT or Kubernetes role: its tokens can be renewed. Release 0.2.0 set it only for a role with a period or a maximum TTL.
    pub const RENEWABLE: &str = "renewable";
    /// Setting of a role: each token is valid only from the address that logged in.
    pub const BIND_IP: &str = "strictly_bind_ip";
    /// Setting of a JWT or OIDC role: it names claims that prove a second factor.
    pub const MFA_CLAIMS: &str = "mfa_claims";
    /// Setting of a mount's configuration: a digest of the encrypted settings that decide who a login is, such as the provider's CA.
    pub const TRUST: &str = "trust";
    /// Prefix of the settings that show an approver what [`Self::TRUST`] covers.
    pub const TRUST_DETAIL: &str = "trust_";
    /// Setting of a role or a mount: `service` or `batch`, and for a mount also `default-batch`.
    pub const TOKEN_TYPE: &str = "token_type";

    /// Where the configuration of a JWT, Kubernetes or LDAP mount is stored, in the environment `vault`.
    #[must_use]
    pub fn config_entry(&self) -> String {
        format!("{EXTERNAL_AUTH}{}", self.path)
    }
}

/// The `default_lease_ttl` and `max_lease_ttl` of a secrets engine's mount, where they are set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MountTtls {
    /// The lifetime if neither the request nor the role names one, in milliseconds.
    pub default_ms: Option<u64>,
    /// The longest lifetime, in milliseconds.
    pub max_ms: Option<u64>,
}

impl MountTtls {
    fn from_settings(settings: &Settings) -> MountTtls {
        MountTtls { default_ms: lease_ms(settings, "default_lease_ttl"), max_ms: lease_ms(settings, "max_lease_ttl") }
    }

    /// `ms`, or the maximum if that is shorter.
    #[must_use]
    pub fn capped(self, ms: u64) -> u64 {
        self.max_ms.map_or(ms, |max_ms| ms.min(max_ms))
    }

    pub(crate) fn check(self, ms: u64) -> Result<(), Rejection> {
        if self.capped(ms) < ms {
            return Err(Rejection::invalid("ttl is larger than max_lease_ttl of the mount"));
        }
        Ok(())
    }
}

/// The settings that limit a token: those of its auth mount, and those of its user or role.
#[derive(Default)]
pub(crate) struct AuthMountLimits<'a> {
    mount: Option<&'a Settings>,
    pub(crate) role: Option<&'a Settings>,
}

impl AuthMountLimits<'_> {
    pub(crate) fn role_has(&self, setting: &str) -> bool {
        self.role.is_some_and(|role| role.contains_key(setting))
    }

    /// Users store their period under the name that Vault has for it.
    pub(crate) fn is_periodic(&self) -> bool {
        self.role_has(AuthMount::PERIOD_MS) || self.role_has("token_period")
    }

    pub(crate) fn default_ms(&self) -> Option<u64> {
        lease_ms(self.mount?, "default_lease_ttl")
    }

    pub(crate) fn max_ms(&self) -> Option<u64> {
        lease_ms(self.mount?, "max_lease_ttl")
    }

    /// When a token that was created at `created` expires at the latest. The maximum of the mount limits each period of a periodic
    /// token, but not their number.
    pub(crate) fn deadline(&self, created: Stamp) -> Option<Stamp> {
        let explicit = self.role.and_then(|role| number(role, AuthMount::EXPLICIT_MAX_MS));
        let mount_max = self.max_ms().filter(|_| !self.is_periodic());
        explicit.into_iter().chain(mount_max).min().map(|ms| created.plus_ms(ms))
    }

    /// A token type that the mount enforces overrides the role's, which overrides the mount's default.
    pub(crate) fn is_batch(&self) -> bool {
        let [mount, role] = [self.mount, self.role].map(|settings| Some(settings?.get(AuthMount::TOKEN_TYPE)?.as_str()));
        matches!(
            (mount, role),
            (Some("batch"), _) | (Some("default-batch"), None) | (None | Some("default-batch"), Some("batch"))
        )
    }
}

impl State {
    /// The auth mount of the user, machine, issuer or certificate role with this name. `None` for tokens that come from no login.
    #[must_use]
    pub fn auth_mount(&self, login: Login, name: &str) -> Option<AuthMount> {
        let kinds: &[&str] = match login {
            Login::Machine => &[APPROLE],
            Login::Password => &[USERPASS],
            Login::Certificate => &["cert"],
            Login::Jwt => &["jwt", "kubernetes", "ldap", "oidc", "aws"],
            _ => return None,
        };
        let enabled = self.auth_mounts_naming(name).find_map(|path| {
            let kind = self.vault_setting(&format!("{AUTH_MOUNTS}{path}"))?.get(AUTH_TYPE)?.as_str();
            let has_prefix = kinds.contains(&kind) && !(kind == path && BUILT_IN.contains(&kind));
            Some((path, name_in_mount(path, name).filter(|_| has_prefix)?))
        });
        // Roles of the built-in mounts have no prefix. Only its entry tells a role of `kubernetes` from one of `jwt`.
        let has_role = |mount: &str| self.vault_setting(&format!("{EXTERNAL_ROLES}{mount}/{name}")).is_some();
        let is_kubernetes = login == Login::Jwt && has_role("kubernetes") && !has_role("jwt");
        let (path, role) = enabled.unwrap_or((if is_kubernetes { "kubernetes" } else { kinds[0] }, name));
        let role_entry = match login {
            Login::Machine => format!("{MACHINES}{name}"),
            Login::Password => format!("{USERS}{name}"),
            _ => format!("{EXTERNAL_ROLES}{path}/{role}"),
        };
        Some(AuthMount { path: path.to_owned(), role_entry })
    }

    pub(crate) fn token_limits(&self, token: &Token) -> AuthMountLimits<'_> {
        let principal = token.principal.as_str();
        let name = match token.login {
            // A token without `expires_latest` was exempt from these limits when it was created.
            Login::Token | Login::Scoped if token.terms.expires_latest.is_some() => return self.token_store_limits(),
            Login::Jwt if self.areas.pipelines.run_of_token(&token.accessor).is_some() => return AuthMountLimits::default(),
            Login::Password => principal,
            Login::Machine => principal.strip_prefix("machine/").unwrap_or(principal),
            _ => principal.split('/').nth(1).unwrap_or_default(),
        };
        let Some(found) = self.auth_mount(token.login, name) else { return AuthMountLimits::default() };
        AuthMountLimits {
            mount: self.vault_setting(&format!("{AUTH_MOUNTS}{}", found.path)),
            role: self.vault_setting(&found.role_entry),
        }
    }

    /// Whether each renewal of a token lasts one period, whatever increment is requested.
    #[must_use]
    pub fn is_periodic(&self, token: &Token) -> bool {
        let flag = self
            .identity
            .token_attributes(&token.accessor)
            .and_then(|attributes| attributes.metadata.get(TokenAttributes::PERIODIC));
        let has_period = match token.login {
            Login::Token | Login::Scoped | Login::Founding => {
                flag.map_or(token.terms.expires_latest.is_none(), |flag| flag == "true")
            }
            _ => self.token_limits(token).is_periodic() || self.areas.pipelines.run_of_token(&token.accessor).is_some(),
        };
        has_period && token.terms.renewal_ms > 0
    }

    /// Whether a token cannot be renewed although its role has a longer maximum TTL. That is so for LDAP, because a renewal does not ask the
    /// directory, and for roles without [`AuthMount::RENEWABLE`].
    #[must_use]
    pub fn needs_new_login(&self, token: &Token) -> bool {
        if token.login != Login::Jwt || token.terms.renewal_ms > 0 || self.token_limits(token).role_has(AuthMount::RENEWABLE) {
            return false;
        }
        let role =
            token.principal.as_str().strip_prefix("jwt/").and_then(|rest| IdentityName::parse(rest.split('/').next()?).ok());
        let issuer = role.and_then(|role| self.identity.issuer(&role));
        // `created` is the stamp of the token's record, which is a little later than the time from which its TTL was counted.
        issuer.is_some_and(|issuer| token.expires < Some(token.created.plus_ms(issuer.grants.ttl_ms_max.saturating_sub(1000))))
    }

    /// The limits of `auth/token`, for tokens that are created with another token.
    pub(crate) fn token_store_limits(&self) -> AuthMountLimits<'_> {
        AuthMountLimits { mount: self.vault_setting(&format!("{AUTH_MOUNTS}token")), role: None }
    }

    /// The name that a database role has in its mount, and the `max_lease_ttl` of that mount in milliseconds.
    #[must_use]
    pub fn database_role_in_mount<'n>(&self, environment: &EnvironmentName, role: &'n str) -> (&'n str, Option<u64>) {
        let mounts = if environment.as_str() == VAULT_ENV { self.mounts_above(DATABASE, role) } else { Vec::new() };
        let found = mounts.into_iter().find_map(|(_, settings)| {
            let prefix = settings.get(FOLDER)?.strip_prefix(DATABASE)?.strip_prefix('/')?.replace('/', ".");
            Some((role.strip_prefix(&prefix)?, lease_ms(settings, "max_lease_ttl")))
        });
        found.unwrap_or_else(|| {
            (role, self.built_in(environment, DATABASE).and_then(|mount| MountTtls::from_settings(mount).max_ms))
        })
    }

    /// The TTLs of the mount of `engine` that contains `path`: an SSH role, or a CA's name followed by a slash.
    #[must_use]
    pub fn mount_ttls(&self, environment: &EnvironmentName, engine: &str, path: &str) -> MountTtls {
        self.mount_settings(environment, engine, path).map(MountTtls::from_settings).unwrap_or_default()
    }

    /// All settings of the mount of `engine` that contains `path`.
    #[must_use]
    pub fn mount_settings(&self, environment: &EnvironmentName, engine: &str, path: &str) -> Option<&Settings> {
        let mounts = if environment.as_str() == VAULT_ENV { self.mounts_above(engine, path) } else { Vec::new() };
        let found = mounts.into_iter().find_map(|(_, settings)| {
            let folder = settings.get(FOLDER)?.strip_prefix(engine)?.strip_prefix('/')?;
            (!folder.is_empty() && path.starts_with(folder)).then_some(settings)
        });
        // The built-in PKI mount is the one CA of that name.
        found.or_else(|| self.built_in(environment, engine).filter(|_| engine != PKI || path.strip_suffix('/') == Some(PKI)))
    }

    /// The settings of the mount of `engine` that every environment has.
    fn built_in(&self, environment: &EnvironmentName, engine: &str) -> Option<&Settings> {
        self.vault_setting(&format!("{BUILT_IN_MOUNTS}{environment}/{engine}"))
            .filter(|_| levels::reads_built_in_mounts(self.members.level()))
    }

    pub(super) fn vault_setting(&self, path: &str) -> Option<&Settings> {
        self.custom_metadata(&EnvironmentName::parse(VAULT_ENV).ok()?, path)
    }

    /// The enabled mounts whose entries are in this folder, by path.
    pub(crate) fn vault_mounts(&self, folder: &str) -> Vec<(&str, &Settings)> {
        let enabled = self.live_settings(folder).into_iter().filter(|entry| !entry.about.custom.contains_key(UNMOUNTED));
        enabled.map(|entry| (&entry.path.as_str()[folder.len()..], &entry.about.custom)).collect()
    }
}

fn number(settings: &Settings, name: &str) -> Option<u64> {
    settings.get(name)?.parse().ok().filter(|number| *number > 0)
}

/// Mounts store their durations in seconds.
fn lease_ms(mount: &Settings, name: &str) -> Option<u64> {
    number(mount, name).map(|seconds| seconds.saturating_mul(1000))
}
