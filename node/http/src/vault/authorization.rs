//! Builds the ACL request against which a token's Vault policies are evaluated. If this node would deny it, the leader decides
//! before any handler runs.
//!
//! The evaluation itself is in [`node_domain::state::acl`]. The ACL request is attached to every command that the API request
//! submits.

use super::call::{Call, Verb};
use super::mounts::{DATABASE, Mount, PKI, TRANSIT};
use super::operations::{RequestSummary, without_credential};
use super::paths::to_holdfast;
use super::reply::Refusal;
use super::settings_store::OIDC_ROLES;
use super::{Vault, auth, database, kv, native_rules, pki};
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::acl::AclCommand;
use node_domain::ids::{Accessor, EnvironmentName, SecretPath, Stamp};
use node_domain::policy::AccessContext;
use node_domain::policy::acl::{AclCapability, AclPath, AclPathKind, AclRequest, Constraints, ParameterValue, Scope};
use node_domain::policy::vault_settings::{FOLDER, VAULT_ENV};
use node_domain::redaction::vault_path_or_placeholder;
use node_domain::state::acl::{AclDecision, Delegation};
use node_domain::token::Token;
use node_services::vault_policy::parameter_value;
use serde_json::Map;
use std::sync::Arc;

/// Root-protected paths of the system and of the token store, as in OpenBao. A final `*` matches any rest.
const ROOT_PROTECTED: [&str; 19] = [
    "auth/token/accessors*",
    "auth/token/revoke-orphan*",
    "sys/audit",
    "sys/audit/*",
    "sys/auth/*",
    "sys/config/*",
    "sys/generate-root-token*",
    "sys/internal/inspect/*",
    "sys/leases",
    "sys/leases/lookup/*",
    "sys/leases/revoke-force*",
    "sys/leases/revoke-prefix*",
    "sys/plugins/catalog/*",
    "sys/raw*",
    "sys/remount",
    "sys/revoke-*",
    "sys/rotate*",
    "sys/seal",
    "sys/step-down",
];

/// Paths that concern only the caller's own token.
const OWN_TOKEN_PATHS: [&str; 7] = [
    "auth/token/lookup-self",
    "auth/token/renew-self",
    "auth/token/revoke-self",
    "cubbyhole/*",
    "sys/capabilities-self",
    "sys/tools/*",
    "sys/wrapping/*",
];

/// Paths that are exempt from policy checks, in addition to unauthenticated paths. They are protected by key shares or by checks
/// in their handlers.
const WITHOUT_POLICY: [&str; 4] = ["sys/generate-root/*", "sys/internal/ui/mounts", "sys/internal/ui/mounts/*", "sys/rekey/*"];

/// System paths whose effect is confined to the request's namespace.
const NAMESPACED_PATHS: [&str; 21] = [
    "auth/token/roles*",
    "identity/entity*",
    "identity/group*",
    "identity/lookup/*",
    "auth/token/create*",
    "auth/token/lookup*",
    "auth/token/renew*",
    "auth/token/revoke*",
    "sys/auth",
    "sys/capabilities*",
    "sys/mounts",
    "sys/mounts/*",
    "sys/namespaces",
    "sys/namespaces/*",
    "sys/plugins/reload/backend",
    "sys/policies/*",
    "sys/policy",
    "sys/policy/*",
    "sys/remount",
    "sys/remount/*",
    "sys/internal/*",
];

/// Prefixes under which the root namespace reaches a namespace's objects: `auth/staging/approle` is `auth/approle` in `staging`.
const PREFIXED: [&str; 5] = ["auth/", "sys/auth/", "sys/mounts/", "sys/policies/acl/", "sys/policy/"];

/// The segment after one of these is a case-insensitive name.
const NAME_MARKERS: [&str; 5] = ["/acl/", "/policy/", "/name/", "/groups/", "/users/"];

fn matches_any(patterns: &[&str], path: &str) -> bool {
    patterns.iter().any(|pattern| pattern.strip_suffix('*').map_or(path == *pattern, |start| path.starts_with(start)))
}

impl Vault {
    /// Attaches the ACL request if the token has Vault policies. If this node would deny it, returns a copy of the original
    /// request for [`Vault::authorize_on_leader`].
    pub(super) fn attach_acl(&self, call: &mut Call) -> Option<Call> {
        self.drop_final_slash(call);
        let (request, decision) = self.evaluate_acl(call)?;
        call.set_acl(request);
        matches!(decision, AclDecision::Refused(_)).then(|| call.with_namespace(call.namespace.clone()))
    }

    /// Removes a trailing slash before ACL evaluation. Handlers ignore it, so `role/ci/` would otherwise let the pattern
    /// `role/ci/*` reach the role `ci` itself. The slash is kept in list requests and secret names, where it is significant.
    fn drop_final_slash(&self, call: &mut Call) {
        if call.verb == Verb::List || !call.path.ends_with('/') || self.token_with_acl(call).is_none() {
            return;
        }
        let (request, resolved) = self.locate(call);
        let is_config =
            self.mount_of(&resolved, &resolved.path).is_some_and(|(mount, rest)| mount.is_versioned && rest == "config/");
        let is_secret = (request.scope == Scope::Secrets && !is_config) || call.path.starts_with("cubbyhole/");
        if !is_secret {
            call.path = call.path.trim_end_matches('/').to_owned();
        }
    }

    /// Like `attach_acl`, for a request whose body is not parsed yet: parameter constraints are assumed to hold. Used only to
    /// choose the body size limit.
    pub(super) fn assume_acl(&self, call: &mut Call) {
        let (Some(token), view) = (self.token_with_acl(call), self.services.view()) else { return };
        let Some(mut request) = self.acl_request(call) else { return };
        request.satisfied = view.state.acl(&token, &request).and_then(|acl| acl.constraints(&request)).unwrap_or_default();
        call.set_acl(request);
    }

    /// Has the leader decide and record any denial, because this node's policies may be stale. `call` is `original` with its
    /// namespace resolved into the path.
    pub(super) async fn authorize_on_leader(&self, original: &Call, call: &mut Call) -> Result<(), Refusal> {
        if self.could_depend_on_existence(original) {
            self.catch_up(call).await;
            self.refresh_acl(original, call);
        }
        let mut target = RequestSummary::new(self, call);
        let stored =
            self.mount_of(call, &call.path).and_then(|(mount, rest)| native_rules::permissions(&mount, &rest).into_iter().next());
        if let Some((_, _, subject)) = stored.filter(|_| call.verb != Verb::List) {
            target.subject = vault_path_or_placeholder(&subject).to_owned();
        }
        let (caller, message) = self.caller(call, &target);
        let RequestSummary { operation, environment, subject, .. } = target;
        let command = AreaCommand::Acl(AclCommand::Authorize { operation, environment, subject });
        self.services.submit(&caller, &message, Ok(Command::Area(Box::new(command)))).await?;
        self.refresh_acl(original, call);
        Ok(())
    }

    fn refresh_acl(&self, original: &Call, call: &mut Call) {
        if let Some((request, _)) = self.evaluate_acl(original) {
            call.set_acl(request);
        }
    }

    /// Returns `None` unless Vault policies allow the request, and otherwise whether they grant `sudo`.
    pub(super) fn acl_sudo(&self, call: &Call) -> Option<bool> {
        let token = self.token_with_acl(call)?;
        let view = self.services.view();
        let delegation = view.state.delegation(&call.access(&token, call.now));
        delegation.map(|Delegation { has_sudo, .. }| has_sudo)
    }

    /// `false` for a token whose policies are all Vault policies, and allow nothing in the mount.
    pub(super) fn can_access_mount(&self, call: &Call, mount: &Mount) -> bool {
        let (Some(token), view) = (self.token_with_acl(call), self.services.view()) else { return true };
        let (request, _) = self.locate(&call.with_path(Verb::Read, &mount.path));
        let mut granting = request.paths.iter().filter(|spelling| spelling.kind == AclPathKind::Granting);
        view.state
            .acl(&token, &request)
            .is_none_or(|acl| acl.has_native_rules() || granting.any(|candidate| acl.reaches(&candidate.path)))
    }

    fn token_with_acl(&self, call: &Call) -> Option<Arc<Token>> {
        let (credential, address) = call.token_and_ip();
        let view = self.services.view();
        let token = view.state.authenticate(credential.as_ref(), address, view.state.stamp()).ok()?;
        (view.state.has_acl(token) && !view.state.has_root(token)).then(|| token.clone())
    }

    /// Builds the ACL request, with the constraints that the parameters satisfy, and evaluates it against this node's state.
    fn evaluate_acl(&self, call: &Call) -> Option<(AclRequest, AclDecision)> {
        let token = self.token_with_acl(call)?;
        let view = self.services.view();
        let mut request = self.acl_request(call)?;
        let acl = view.state.acl(&token, &request)?;
        // A secret consists of the body alone, so the query of a write cannot supply a required parameter.
        let body_only = (call.verb != Verb::Read && !call.query.is_empty()).then(|| call.with_body(call.body.clone()));
        let is_met = |constraints: &Constraints| {
            body_only.iter().chain([call]).all(|sent| constraints.permit(request.operation, &parameters(sent), call.wrap_ms))
        };
        request.satisfied = acl.constraints(&request).filter(is_met).unwrap_or_default();
        let decision = acl.evaluate(&request);
        Some((request, decision))
    }

    /// Whether a `create` request would be allowed as an `update`, if its target existed.
    fn could_depend_on_existence(&self, call: &Call) -> bool {
        let (Some(token), Some(request), view) = (self.token_with_acl(call), call.acl(), self.services.view()) else {
            return false;
        };
        let other = AclRequest { operation: AclCapability::Update, ..AclRequest::clone(request) };
        request.operation == AclCapability::Create
            && view.state.acl(&token, &other).is_some_and(|acl| acl.capabilities(&other.paths).has(AclCapability::Update))
    }

    /// Builds the ACL request. Returns `None` if the request is not subject to policies.
    fn acl_request(&self, call: &Call) -> Option<AclRequest> {
        let (mut request, resolved) = self.locate(call);
        let mounted = self.mount_of(&resolved, &resolved.path);
        let pki_path =
            mounted.as_ref().filter(|(mount, _)| mount.engine() == Some(PKI)).map(|(_, rest)| rest.trim_end_matches('/'));
        let is_exempt = (self.is_public(&resolved.path) && resolved.path != "sys/wrapping/unwrap")
            || matches_any(&WITHOUT_POLICY, &resolved.path)
            || pki_path.is_some_and(|rest| pki::is_public(rest, call.verb));
        if is_exempt || call.is_help() {
            return None;
        }
        request.operation = match call.verb {
            Verb::Read => AclCapability::Read,
            Verb::List if call.is_scan => AclCapability::Scan,
            Verb::List => AclCapability::List,
            Verb::Patch => AclCapability::Patch,
            Verb::Delete => AclCapability::Delete,
            Verb::Write if self.would_create(&resolved, mounted.as_ref()) => AclCapability::Create,
            Verb::Write => AclCapability::Update,
        };
        let acl_path = with_slash(&call.path, call.verb == Verb::List);
        // The list of auth methods is not protected, with a final slash or without.
        request.needs_sudo = (acl_path != "sys/auth/"
            && [acl_path.as_str(), acl_path.trim_end_matches('/')].iter().any(|path| matches_any(&ROOT_PROTECTED, path)))
            || pki_path.is_some_and(|rest| ["root", "root/sign-self-issued"].contains(&rest));
        Some(request)
    }

    /// Returns an ACL request with the call's paths, namespace and scope, and the call with its namespace resolved into the path.
    pub(super) fn locate(&self, call: &Call) -> (AclRequest, Call) {
        let mut resolved = call.with_body(Map::new());
        self.qualify_path(&mut resolved);
        let mounted = self.mount_of(&resolved, &resolved.path).filter(|_| !is_system_path(&resolved.path));
        let is_root_of_mount = mounted.as_ref().is_some_and(|(_, rest)| rest.is_empty());
        let relative = with_slash(without_credential(&call.path), call.verb == Verb::List || is_root_of_mount);
        let scope = self.scope(call, mounted.as_ref().map(|(mount, _)| mount));
        let mut request = AclRequest::new(AclCapability::Read, &relative, scope);
        if request.scope == Scope::OwnToken {
            return (request, resolved);
        }
        let database_mount = || {
            Some((Mount::for_databases(&self.environment_of(&resolved)?), resolved.path.strip_prefix("database/")?.to_owned()))
        };
        let built_in = mounted.clone().or_else(database_mount).filter(|(mount, _)| !mount.entry.contains_key(FOLDER));
        let view = self.services.view();
        let namespace = match (&call.namespace, &built_in) {
            (Some(name), _) => (resolved.namespace.is_none() || !is_system_path(&resolved.path) || is_namespace_local(call))
                .then(|| name.clone()),
            // For a token that is bound to one environment, `secret/` leads there.
            (None, Some((mount, _))) => {
                let environment = &mount.location.environment;
                let engine = mount.engine().unwrap_or("secret");
                (environment == VAULT_ENV || !view.state.built_in_mounts(environment, engine).contains(&mount.path))
                    .then(|| environment.clone())
            }
            (None, None) => None,
        };
        let prefix = namespace.as_ref().map(|name| view.state.namespace_prefix(name)).unwrap_or_default();
        let primary = format!("{prefix}{relative}");
        let mut others = Vec::new();
        if let Some((mount, _)) = &built_in {
            // A namespace inherits the policies of the cluster for the same data.
            let kind = if namespace.is_some() { AclPathKind::Granting } else { AclPathKind::Denying };
            let mounts = view.state.built_in_mounts(&mount.location.environment, mount.engine().unwrap_or("secret"));
            let rest = relative.strip_prefix(&mount.path).unwrap_or_default();
            others.extend(mounts.into_iter().map(|mount| AclPath { path: format!("{mount}{rest}"), kind }));
        } else {
            let other = if namespace.is_some() {
                Some(resolved.path.clone()).filter(|path| *path != call.path)
            } else {
                self.namespaced_path(&relative)
            };
            others.extend(other.map(|path| AclPath { path, kind: AclPathKind::Denying }));
        }
        let is_secret = request.scope == Scope::Secrets;
        let normalized = normalize_path(&relative, call.verb == Verb::List).filter(|_| !is_secret && !is_root_of_mount);
        others.extend(normalized.map(|path| AclPath { path: format!("{prefix}{path}"), kind: AclPathKind::Normalized }));
        others.retain(|other| other.path != primary);
        request.paths = std::iter::once(AclPath::granting(primary)).chain(others).collect();
        request.namespace = namespace.and_then(|name| EnvironmentName::parse(&name).ok());
        (request, resolved)
    }

    /// Moves a namespace from the middle of a path to its front: `auth/staging/approle` becomes `staging/auth/approle`.
    fn namespaced_path(&self, path: &str) -> Option<String> {
        PREFIXED.iter().find_map(|start| {
            let (name, rest) = path.strip_prefix(start)?.split_once('/').filter(|(name, _)| self.has_environment(name))?;
            Some(format!("{}{start}{rest}", self.services.view().state.namespace_prefix(name)))
        })
    }

    fn scope(&self, call: &Call, mount: Option<&Mount>) -> Scope {
        let path = call.path.as_str();
        if matches_any(&OWN_TOKEN_PATHS, path) || path == "cubbyhole" {
            Scope::OwnToken
        } else if let Some(rest) = path.strip_prefix("auth/token/create") {
            let has_role_policies = rest.strip_prefix('/').is_some_and(|role| auth::role_limits_policies(self, call, role));
            let alias = call.peek("entity_alias").and_then(|alias| alias.as_str().map(str::to_lowercase));
            Scope::NewToken { has_role_policies, alias }
        } else if matches_any(&["sys/leases/lookup", "sys/leases/renew*", "sys/renew*"], path) {
            Scope::Lease
        } else if mount.is_some_and(|mount| mount.engine().is_none()) {
            Scope::Secrets
        } else {
            Scope::Other
        }
    }

    /// Vault's existence check: whether a write needs `create`. Where Vault has no such check, every write needs `update`.
    fn would_create(&self, call: &Call, mounted: Option<&(Mount, String)>) -> bool {
        let view = self.services.view();
        match (call.path.split_once('/').unwrap_or_default(), mounted) {
            (("sys", _), _) => false,
            (("auth", rest), _) => auth::would_create(self, call, rest),
            (("cubbyhole", path), _) => {
                let token = call.token_and_ip().0.as_ref().map(Accessor::from_hash);
                let path = SecretPath::parse(&to_holdfast(path));
                token.zip(path.ok()).is_none_or(|(token, path)| view.state.identity().cubbyhole_entry(token, &path).is_none())
            }
            (_, Some((mount, rest))) => match mount.engine() {
                None => kv::is_missing(self, call, mount, rest),
                Some(DATABASE) => database::would_create(self, mount, rest),
                Some(TRANSIT) => rest.strip_prefix("encrypt/").is_some_and(|key| {
                    let key = format!("{}{}", mount.engine_folder(), to_holdfast(key.trim_end_matches('/')));
                    let env = EnvironmentName::parse(&mount.location.environment);
                    env.ok()
                        .zip(SecretPath::parse(&key).ok())
                        .is_none_or(|(env, key)| view.state.areas().transit.key(&env, &key).is_none())
                }),
                Some(_) => false,
            },
            (("database", rest), None) => {
                self.environment_of(call).is_some_and(|name| database::would_create(self, &Mount::for_databases(&name), rest))
            }
            (("identity", rest), None) => match rest.trim_end_matches('/').splitn(3, '/').collect::<Vec<_>>()[..] {
                ["oidc", "key", name] if !name.contains('/') => self.entry("oidc/keys", name).is_none(),
                ["oidc", "role", name] => self.entry(OIDC_ROLES, name).is_none(),
                _ => false,
            },
            _ => false,
        }
    }
}

impl Call {
    /// Returns the access context for the checks that this node makes ahead of the leader.
    pub(super) fn access<'a>(&'a self, token: &'a Token, now: Stamp) -> AccessContext<'a> {
        AccessContext {
            token,
            address: self.token_and_ip().1,
            now,
            clock: self.clock,
            vault: self.acl().map(|request| &**request),
        }
    }

    /// A request of the same caller in the same namespace, for another path.
    pub(super) fn with_path(&self, verb: Verb, path: &str) -> Call {
        let mut call = self.with_body(Map::new());
        call.verb = verb;
        call.path = path.to_owned();
        call
    }
}

/// Whether a path belongs to a system backend, as opposed to a mounted secrets engine.
fn is_system_path(path: &str) -> bool {
    matches!(path.split('/').next(), Some("auth" | "cubbyhole" | "identity" | "sys"))
}

/// Whether a request for a system path affects only its namespace. Others, such as `sys/audit`, need a cluster-wide policy.
fn is_namespace_local(call: &Call) -> bool {
    let is_lease_path = matches_any(&["sys/leases/*", "sys/renew*", "sys/revoke*"], &call.path);
    // Lists of leases include the tokens of the whole cluster.
    matches_any(&NAMESPACED_PATHS, &call.path) || (is_lease_path && call.verb != Verb::List)
}

fn with_slash(path: &str, is_folder: bool) -> String {
    if is_folder && !path.ends_with('/') { format!("{path}/") } else { path.to_owned() }
}

/// The path as handlers take it, if that differs: without spare slashes and spaces, with names in lower case, and with ids in their
/// usual form.
fn normalize_path(path: &str, is_listing: bool) -> Option<String> {
    let mut segments: Vec<String> =
        path.split('/').map(str::trim).filter(|segment| !segment.is_empty()).map(str::to_owned).collect();
    if let [area, _, key, id] = segments.as_mut_slice()
        && area.as_str() == "identity"
        && key.as_str() == "id"
        && let Ok(parsed) = uuid::Uuid::try_parse(id.as_str())
    {
        *id = parsed.to_string();
    }
    let mut plain = with_slash(&segments.join("/"), is_listing);
    let name = NAME_MARKERS.iter().filter_map(|marker| Some(plain.find(marker)? + marker.len())).min();
    if let Some(at) = name.filter(|_| is_system_path(path)) {
        plain = format!("{}{}", &plain[..at], plain[at..].to_lowercase());
    }
    (plain != path).then_some(plain)
}

/// Handlers take parameters from the body and from the query, so constraints apply to both.
fn parameters(call: &Call) -> Vec<(&str, ParameterValue)> {
    let query = call.query.iter().filter(|(name, _)| !["list", "scan", "help"].contains(&name.as_str()));
    let query = query.map(|(name, text)| (name.as_str(), ParameterValue::Text(text.clone())));
    call.body.iter().map(|(name, value)| (name.as_str(), parameter_value(value))).chain(query).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_also_authorized_in_its_normalized_form() {
        for (path, plain) in [
            ("sys/policies/acl/Admin", Some("sys/policies/acl/admin")),
            ("sys/policies/acl/admin/", Some("sys/policies/acl/admin")),
            ("auth/Team/users/Ana/password", Some("auth/Team/users/ana/password")),
            ("transit//keys/a", Some("transit/keys/a")),
            ("transit/keys/name/A", None),
            ("auth/ldap/groups/Ops ", Some("auth/ldap/groups/ops")),
            (
                "identity/group/id/A6118720E4F847BC03A94D50B13AE7FA",
                Some("identity/group/id/a6118720-e4f8-47bc-03a9-4d50b13ae7fa"),
            ),
        ] {
            assert_eq!(normalize_path(path, false).as_deref(), plain, "{path}");
        }
        assert_eq!(normalize_path("sys/policies/acl/", true), None);
    }
}
