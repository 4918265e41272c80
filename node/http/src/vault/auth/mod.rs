//! `auth/`: the token store and the auth methods, mapped onto Holdfast's identities.

mod approle;
mod entities;
mod external;
mod grants;
mod lifetimes;
mod network_spelling;
mod role_updates;
mod token_creation;
mod token_roles;
mod token_settings;
mod tokens;
mod userpass;

pub(super) use external::is_browser_role_active;
pub(super) use token_roles::KIND as TOKEN_ROLES;
pub(super) use tokens::{find, revoke, token_path};

use super::Vault;
use super::call::Call;
use super::paths::to_vault_strict;
use super::reply::{Envelope, Refusal, Reply};
use super::settings_store::{Entry, entry};
use super::times::seconds_between;
use entities::TokenDetails;
use node_domain::auth_type::AuthType;
use node_domain::identity::{TokenAttributes, machine_principal, token_principal, user_principal};
use node_domain::ids::{IdentityName, PolicyName, PrincipalName, Stamp};
use node_domain::limits;
use node_domain::mount_names::{BUILT_IN, hashed_name, identity_in_mount, is_hashed, name_in_mount, name_prefix, short_prefix};
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tonic::{Code, Status};

/// The settings store entry kind for auth mounts.
pub(super) const AUTH_MOUNTS: &str = "logins";

/// The policy that every token has in Vault. What it allows needs no policy in Holdfast.
const DEFAULT: &str = "default";

/// The policy that allows everything.
const ROOT: &str = "root";

/// Setting of a user or role that is stored under a hashed name: the name as it was written.
const NAME: &str = "name";

/// The longest name of a user or role.
const NAME_BYTES_MAX: usize = 256;

/// Whether this auth method type is supported.
pub(super) fn is_supported_type(kind: &str) -> bool {
    AuthType::parse(kind).is_ok()
}

/// Whether this is a login path, which needs no token.
pub(super) fn is_login(vault: &Vault, path: &str) -> bool {
    let Some(rest) = path.strip_prefix("auth/") else { return false };
    let mounts = vault.auth_mounts_above(rest);
    find_mount(&mounts, rest).is_some_and(|(mount, rest)| {
        let is_oidc = ["oidc/auth_url", "oidc/callback"].contains(&rest) && supports_oidc(mount.kind);
        is_oidc || rest == "login" || rest.starts_with("login/")
    })
}

/// Whether this auth method type supports OIDC browser logins.
fn supports_oidc(kind: AuthType) -> bool {
    [AuthType::Jwt, AuthType::Oidc].contains(&kind)
}

/// Whether a path below `auth/` belongs to an auth mount.
pub(super) fn is_mounted(vault: &Vault, rest: &str) -> bool {
    find_mount(&vault.auth_mounts_above(rest), rest).is_some()
}

/// Whether a path below `auth/` belongs to an auth mount of this namespace.
pub(super) fn is_in_namespace(vault: &Vault, namespace: &str, rest: &str) -> bool {
    let prefix = format!("{namespace}/");
    let full_path = format!("{namespace}/{rest}");
    find_mount(&vault.auth_mounts_above(&full_path), &full_path).is_some_and(|(mount, _)| mount.path.starts_with(&prefix))
}

/// Returns the mount and the role of a login request.
pub(super) fn login_mount_and_role(vault: &Vault, call: &Call) -> Option<(String, String)> {
    let path = call.path.strip_prefix("auth/")?;
    let mounts = vault.auth_mounts_above(path);
    let (mount, rest) = find_mount(&mounts, path)?;
    let name_in_path = rest.strip_prefix("login")?.trim_matches('/');
    let parameter = |field: &str| call.text(field).ok().flatten();
    let role = match mount.kind {
        AuthType::AppRole => {
            let machine = approle::find_machine(vault, &parameter("role_id")?)?;
            mount.client_name(vault, &mount.stored_name_of(vault, machine.name.as_str())?)
        }
        AuthType::Userpass | AuthType::Ldap => name_in_path.to_owned(),
        AuthType::Cert => parameter("name")?,
        _ => parameter("role")?,
    };
    Some((format!("auth/{}/", mount.path), role))
}

/// The mount that a path below `auth/` belongs to, and the rest of the path.
fn find_mount<'a>(mounts: &'a BTreeMap<String, Entry>, rest: &'a str) -> Option<(Mount<'a>, &'a str)> {
    let slashed = format!("{rest}/");
    let found = mounts.iter().filter(|(path, _)| slashed.starts_with(&format!("{path}/"))).max_by_key(|(path, _)| path.len());
    let (path, settings) = found?;
    Some((Mount::new(path, settings)?, rest.get(path.len() + 1..).unwrap_or_default()))
}

impl Vault {
    /// Returns the enabled auth mounts by path. An entry with an unknown type, which other APIs can write, is skipped: the type
    /// determines a mount's names and how its users are authenticated.
    pub(super) fn auth_mounts(&self) -> BTreeMap<String, Entry> {
        enabled_mounts(self.entries(AUTH_MOUNTS), |_| true)
    }

    /// Returns the auth mounts that contain this path below `auth/`.
    pub(super) fn auth_mounts_above(&self, path: &str) -> BTreeMap<String, Entry> {
        enabled_mounts(self.entries_above(AUTH_MOUNTS, path), |kind| path.split('/').next() == Some(kind))
    }

    /// Returns the auth mounts that a user, machine or role with this name can belong to.
    fn auth_mounts_for(&self, identity: &str) -> BTreeMap<String, Entry> {
        let view = self.services.view();
        let paths = view.state.auth_mounts_naming(identity).chain(BUILT_IN).filter_map(to_vault_strict);
        enabled_mounts(paths.filter_map(|path| self.entry(AUTH_MOUNTS, &path).map(|settings| (path, settings))).collect(), |_| {
            true
        })
    }

    /// Returns the auth mounts that may have issued a token.
    pub(super) fn token_auth_mounts(&self, token: &v1::Token) -> BTreeMap<String, Entry> {
        tokens::login_identity(token).map(|identity| self.auth_mounts_for(identity)).unwrap_or_default()
    }
}

/// Merges the wanted built-in mounts with the stored mounts, which override them, and keeps the enabled ones.
fn enabled_mounts(stored: Vec<(String, Entry)>, is_wanted: impl Fn(&str) -> bool) -> BTreeMap<String, Entry> {
    let built_in = |kind: &str| (kind.to_owned(), entry([("type", kind.to_owned())]));
    let mut all: BTreeMap<String, Entry> = BUILT_IN.into_iter().filter(|kind| is_wanted(kind)).map(built_in).collect();
    all.extend(stored);
    all.retain(|_, settings| !settings.contains_key("off") && settings.get("type").is_some_and(|kind| is_supported_type(kind)));
    all
}

/// An auth mount.
struct Mount<'a> {
    kind: AuthType,
    path: &'a str,
}

impl<'a> Mount<'a> {
    /// `settings` is the mount's entry in [`Vault::auth_mounts`], which has only supported types.
    fn new(path: &'a str, settings: &Entry) -> Option<Mount<'a>> {
        Some(Mount { kind: AuthType::parse(settings.get("type")?).ok()?, path })
    }

    /// Whether this is a built-in mount, whose path is its type.
    fn is_built_in(&self) -> bool {
        self.path == self.kind.word() && BUILT_IN.contains(&self.path)
    }

    /// Returns the name under which the mount stores a user or role: the client's name, or a hashed form if that is not a valid
    /// Holdfast name.
    fn stored_name(&self, name: &str) -> String {
        let is_valid = |name: &str| IdentityName::parse(name).is_ok();
        let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte);
        // Other names are refused where they are used. A name that looks hashed is hashed again, so that it cannot alias another
        // role.
        let can_hash = name.len() <= NAME_BYTES_MAX && name.bytes().all(is_legal) && name.get(..1).is_some_and(is_valid);
        if can_hash && (is_hashed(name) || !is_valid(&self.identity(name))) { self.hashed(name) } else { name.to_owned() }
    }

    fn hashed(&self, name: &str) -> String {
        hashed_name(self.path, name, if self.is_built_in() { 0 } else { short_prefix(self.path).len() })
    }

    /// Returns the name that the client wrote: the inverse of [`Mount::stored_name`].
    fn client_name(&self, vault: &Vault, stored: &str) -> String {
        let entry = || match self.kind {
            AuthType::AppRole => vault.entry(approle::ROLES, &self.identity(stored)),
            AuthType::Userpass => vault.entry(userpass::USERS, &self.identity(stored)),
            _ => vault.entry(external::ROLES, &format!("{}/{stored}", self.path)),
        };
        let written = is_hashed(stored).then(entry).flatten().and_then(|mut entry| entry.remove(NAME));
        written.filter(|name| self.hashed(name) == stored).unwrap_or_else(|| stored.to_owned())
    }

    /// Returns the Holdfast name of the user, machine or role with this stored name. It is prefixed with the mount's path, unless
    /// the mount is built in.
    fn identity(&self, stored: &str) -> String {
        if self.is_built_in() { stored.to_owned() } else { identity_in_mount(self.path, stored) }
    }

    /// The stored name of a user or machine with the name `identity` in Holdfast. `None` if it belongs to another mount.
    fn stored_name_of(&self, vault: &Vault, identity: &str) -> Option<String> {
        if !self.is_built_in() {
            return name_in_mount(self.path, identity).map(str::to_owned);
        }
        let is_other_mount = |path: &String| path != self.kind.word() && name_in_mount(path, identity).is_some();
        (!vault.auth_mounts_for(identity).keys().any(is_other_mount)).then(|| identity.to_owned())
    }

    /// Refuses a name through which a built-in mount would reach a user or role of another mount, bypassing the policies on that
    /// mount's path.
    fn check_ownership(&self, vault: &Vault, identity: &str) -> Result<(), Refusal> {
        let mounts = vault.auth_mounts_for(identity);
        let (owner, _) =
            tokens::owner_mount(&mounts, if self.kind == AuthType::Kubernetes { AuthType::Jwt } else { self.kind }, identity);
        if !self.is_built_in() || owner.is_built_in() {
            return Ok(());
        }
        let prefix = name_prefix(owner.path);
        let path = owner.path;
        Err(Refusal::invalid(format!(
            "names that begin with {prefix:?} belong to auth/{path}: use that path, or choose another name"
        )))
    }
}

pub(super) async fn route(vault: &Vault, call: &Call, rest: &str) -> Result<Reply, Refusal> {
    let mut mounts = vault.auth_mounts_above(rest);
    // Behind a load balancer, the mount may have been created a moment ago through another node.
    if find_mount(&mounts, rest).is_none() && !vault.is_unauthenticated(call) {
        vault.catch_up(call).await;
        mounts = vault.auth_mounts_above(rest);
    }
    let unknown = || Refusal::no_handler(&format!("auth/{rest}"));
    let (mount, rest) = find_mount(&mounts, rest).ok_or_else(unknown)?;
    let reply = match mount.kind {
        AuthType::Token => return tokens::route(vault, call, rest).await,
        AuthType::AppRole => approle::route(vault, call, &mount, rest).await,
        AuthType::Userpass => userpass::route(vault, call, &mount, rest).await,
        _ => external::route(vault, call, &mount, rest).await,
    }?;
    // Skip secret id requests: their `ttl` applies to the secret id, not to a token.
    if let Some(settings) = mounts.get(mount.path).filter(|_| !rest.ends_with("secret-id")) {
        token_settings::warn_about_ttls(call, settings);
    }
    Ok(reply)
}

/// Whether a write to this path below `auth/` creates a role or a user. Vault checks this only for these paths.
pub(super) fn would_create(vault: &Vault, call: &Call, rest: &str) -> bool {
    let mounts = vault.auth_mounts_above(rest);
    let view = vault.services.view();
    let Some((mount, rest)) = find_mount(&mounts, rest) else { return false };
    let Some((folder, name)) = rest.trim_end_matches('/').split_once('/').filter(|(_, name)| !name.contains('/')) else {
        return false;
    };
    let identity = || IdentityName::parse(&mount.identity(&mount.stored_name(name))).ok();
    match (mount.kind, folder) {
        (AuthType::Token, "roles") => token_roles::Role::find_in_namespace(vault, call, name).is_none(),
        (AuthType::AppRole, "role") => identity().is_none_or(|name| view.state.identity().machine(&name).is_none()),
        (AuthType::Userpass, "users") => identity().is_none_or(|name| view.state.identity().user(&name).is_none()),
        (AuthType::Jwt | AuthType::Kubernetes | AuthType::Aws | AuthType::Oidc, "role") => {
            !external::has_role(vault, &mount, name)
        }
        _ => false,
    }
}

/// Whether the token role restricts the policies of its tokens.
pub(super) fn role_limits_policies(vault: &Vault, call: &Call, role: &str) -> bool {
    token_roles::Role::find(vault, call, role).is_some_and(|role| role.limits_policies(call))
}

/// Returns the principals that log in under an alias name at a mount, as far as they can be known before the first login.
pub(super) fn alias_principals(vault: &Vault, kind: &str, path: &str, name: &str) -> Vec<PrincipalName> {
    let Ok(kind) = AuthType::parse(kind) else { return Vec::new() };
    let mount = Mount { kind, path };
    match kind {
        AuthType::Userpass => user_for_alias(vault, &mount, name).iter().map(user_principal).collect(),
        AuthType::Token => token_principal(&name.to_lowercase()).into_iter().collect(),
        AuthType::AppRole => {
            approle::machine_for_alias(vault, name).iter().map(|machine| machine_principal(&machine.name)).collect()
        }
        AuthType::Ldap => external::ldap_principal(vault, &mount, name).into_iter().collect(),
        _ => external::alias_principals(vault, &mount, name).into_iter().take(limits::ALIAS_PRINCIPALS_MAX).collect(),
    }
}

/// Returns a warning if the `user_claim` of one of the mount's roles is unsuitable for aliases.
pub(super) fn warning_for_alias(vault: &Vault, kind: &str, path: &str) -> Option<String> {
    external::warning_for_alias(vault, &Mount { kind: AuthType::parse(kind).ok()?, path })
}

/// Finds the user for an alias name. The match is case-insensitive, but an exact match takes precedence.
fn user_for_alias(vault: &Vault, mount: &Mount<'_>, name: &str) -> Option<IdentityName> {
    let name = IdentityName::parse(&mount.identity(&mount.stored_name(name))).ok()?;
    let view = vault.services.view();
    let identity = view.state.identity();
    let is_match = |user: &&IdentityName| {
        user.as_str().eq_ignore_ascii_case(name.as_str()) && mount.stored_name_of(vault, user.as_str()).is_some()
    };
    let other = || identity.users().map(|user| &user.name).find(is_match);
    Some(identity.user(&name).map(|user| &user.name).or_else(other).unwrap_or(&name).clone())
}

/// Deletes everything that belongs to a mount. A built-in mount keeps its users, and machines created through other APIs, because
/// they have other uses.
pub(super) async fn remove_all(vault: &Vault, call: &Call, path: &str) -> Result<(), Refusal> {
    let mounts = vault.auth_mounts();
    let Some(mount) = mounts.get(path).and_then(|settings| Mount::new(path, settings)) else { return Ok(()) };
    match mount.kind {
        AuthType::Token => Ok(()),
        AuthType::Userpass if path == "userpass" => Ok(()),
        AuthType::AppRole => approle::remove_all(vault, call, &mount).await,
        AuthType::Userpass => userpass::remove_all(vault, call, &mount).await,
        _ => external::remove_all(vault, call, &mount).await,
    }
}

/// Builds the `auth` response to a login, or to the creation or renewal of a token.
pub(super) fn auth_reply(vault: &Vault, client_token: &str, token: &v1::Token, metadata: Value, now: Stamp) -> Reply {
    let details = TokenDetails::load(vault, token);
    let policies = token_policies(token, details.attrs.as_ref());
    let mut auth = json!({
        "client_token": client_token,
        "accessor": token.accessor,
        "policies": policies,
        "token_policies": policies,
        "metadata": metadata,
        "lease_duration": seconds_left(token, now),
        "renewable": is_renewable(token),
        "token_type": "service",
        "orphan": token.parent.is_empty(),
        "mfa_requirement": null,
        "num_uses": token.uses_left.unwrap_or(0),
    });
    details.add_to(&mut auth, token);
    Envelope { auth, ..Envelope::default() }.into()
}

/// The policies of a token, as Vault names them.
fn token_policies(token: &v1::Token, attributes: Option<&TokenAttributes>) -> Vec<String> {
    let mut policies = token.policies.clone();
    if attributes.is_some_and(|attributes| attributes.is_bare) {
        policies.retain(|policy| policy != DEFAULT);
    } else if !policies.iter().any(|policy| policy == ROOT) {
        policies.push(DEFAULT.to_owned());
    }
    policies.sort();
    policies.dedup();
    policies
}

/// Returns a token's remaining TTL to the nearest second, or 0 if it never expires.
fn seconds_left(token: &v1::Token, now: Stamp) -> u64 {
    // `now` is when the request arrived. A password hash or an identity provider can delay a new token by seconds.
    seconds_between(now.as_ms().max(token.created_at_ms), token.expires_at_ms)
}

/// Whether a token comes from a login, as opposed to token creation or the cluster's bootstrap.
fn is_from_login(token: &v1::Token) -> bool {
    !matches!(token.login(), Some(v1::LoginMethod::Token | v1::LoginMethod::Founding))
}

/// Whether clients may renew the token. In Vault every login token is renewable, even one at its maximum TTL, which a renewal
/// does not extend.
pub(super) fn is_renewable(token: &v1::Token) -> bool {
    token.renewal_ms > 0 || (is_from_login(token) && token.expires_at_ms > 0)
}

/// Creates placeholders for missing policies, as far as the caller may. A Holdfast token needs at least one policy, so an empty
/// list becomes `default`.
async fn ensure_policies(vault: &Vault, call: &Call, policies: &mut Vec<String>) -> Result<(), Refusal> {
    if policies.is_empty() {
        policies.push(DEFAULT.to_owned());
    }
    for name in &*policies {
        vault.ensure_policy(call, name).await?;
    }
    // `default` is implicit in Vault, so it can be dropped if it does not exist here.
    let is_missing = || PolicyName::parse(DEFAULT).is_ok_and(|name| vault.services.view().state.policy(&name).is_none());
    if policies.len() > 1 && policies.iter().any(|policy| policy == DEFAULT) && is_missing() {
        policies.retain(|policy| policy != DEFAULT);
    }
    Ok(())
}

/// Normalizes the case of the policy names in a request. Otherwise an empty placeholder could take the place of a policy with
/// deny rules.
pub(super) fn normalize_policy_names(vault: &Vault, call: &mut Call) {
    for field in ["allowed_policies", "disallowed_policies", "policies", "token_policies"] {
        // A value that is not a list is refused where it is used.
        if let Ok(Some(names)) = call.texts(field) {
            let resolved: Vec<_> = names.iter().map(|name| vault.resolve_policy_name(name)).collect();
            if resolved != names {
                call.body.insert(field.to_owned(), resolved.into());
            }
        }
    }
}

/// Cluster-wide roles and users cannot be changed from a namespace, because the change would affect all others.
fn require_root_namespace(call: &Call) -> Result<(), Refusal> {
    let message = "this auth method belongs to the whole cluster: change it without a namespace, or enable one in the namespace";
    if call.namespace.is_some() { Err(Refusal::invalid(message)) } else { Ok(()) }
}

/// Converts a rejected login to a 400 with the message that Vault clients expect. Other errors pass through.
fn login_error(status: Status, message: &str) -> Refusal {
    match status.code() {
        Code::Unauthenticated | Code::InvalidArgument | Code::NotFound => Refusal::invalid(message).recorded(),
        _ => status.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_that_a_login_takes_is_not_added_to_its_lease() {
        let token = v1::Token { created_at_ms: 5_000, expires_at_ms: 15_000, ..Default::default() };
        assert_eq!([0, 5_000, 8_000].map(|ms| seconds_left(&token, Stamp(0).plus_ms(ms))), [10, 10, 7]);
    }

    #[test]
    fn only_a_mount_that_is_there_from_the_start_has_names_without_its_path() {
        for (kind, path, name) in [
            (AuthType::Jwt, "jwt", "deploy"),
            (AuthType::Jwt, "corp", "corp.deploy"),
            (AuthType::Oidc, "oidc", "oidc.deploy"),
            (AuthType::Ldap, "ldap", "ldap.deploy"),
        ] {
            assert_eq!(Mount { kind, path }.identity("deploy"), name, "{kind:?} at {path}");
        }
    }

    #[test]
    fn every_login_can_be_renewed_and_of_other_tokens_those_that_were_made_so() {
        let token =
            |login: &str, renewal_ms| v1::Token { login: login.into(), renewal_ms, expires_at_ms: 9, ..Default::default() };
        let renewable =
            [("password", 0), ("jwt", 0), ("token", 5), ("token", 0)].map(|(login, ms)| is_renewable(&token(login, ms)));
        assert_eq!(renewable, [true, true, true, false]);
        assert!(!is_renewable(&v1::Token { login: "founding".into(), ..Default::default() }));
    }
}
