//! Describes a request for the token's Vault policies, and has the leader refuse it before anything else is done.
//!
//! The decision is the domain's ([`node_domain::state::acl`]). The description travels with each command that the request leads to.

use super::call::{Call, Verb};
use super::mounts::{DATABASE, Mount, PKI, TRANSIT};
use super::operations::{Asked, without_credential};
use super::paths::to_holdfast;
use super::reply::Refusal;
use super::settings_store::SIGNED_FOR;
use super::{Vault, auth, database, kv, legacy_policies, pki};
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::acl::AclCommand;
use node_domain::ids::{Accessor, EnvironmentName, SecretPath, Stamp};
use node_domain::policy::Asking;
use node_domain::policy::acl::{AclCapability, AclRequest, Constraints, ParameterValue, Scope, Spelling, SpellingKind};
use node_domain::policy::vault_settings::{FOLDER, HOME};
use node_domain::redaction::vault_path_or_placeholder;
use node_domain::state::acl::{Delegation, Standing};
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
const OF_OWN_TOKEN: [&str; 7] = [
    "auth/token/lookup-self",
    "auth/token/renew-self",
    "auth/token/revoke-self",
    "cubbyhole/*",
    "sys/capabilities-self",
    "sys/tools/*",
    "sys/wrapping/*",
];

/// Paths that no policy decides about, besides those that need no token. Key shares or the paths' own rules protect them.
const WITHOUT_POLICY: [&str; 4] = ["sys/generate-root/*", "sys/internal/ui/mounts", "sys/internal/ui/mounts/*", "sys/rekey/*"];

/// Paths of the system that stay in the namespace of their request.
const OF_NAMESPACE: [&str; 21] = [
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

/// Where clients without a namespace find what a namespace has: `auth/staging/approle` is `auth/approle` in `staging`.
const PREFIXED: [&str; 5] = ["auth/", "sys/auth/", "sys/mounts/", "sys/policies/acl/", "sys/policy/"];

/// A segment after one of these is a name in which case makes no difference.
const BEFORE_FOLDED_NAME: [&str; 5] = ["/acl/", "/policy/", "/name/", "/groups/", "/users/"];

fn is_among(patterns: &[&str], path: &str) -> bool {
    patterns.iter().any(|pattern| pattern.strip_suffix('*').map_or(path == *pattern, |start| path.starts_with(start)))
}

impl Vault {
    /// Attaches the description to the request of a token with Vault policies. If this node would refuse it, the result is the request as it
    /// was sent, for [`Vault::appeal`].
    pub(super) fn attach_acl(&self, call: &mut Call) -> Option<Call> {
        self.drop_final_slash(call);
        let (request, standing) = self.judged(call)?;
        call.set_acl(request);
        matches!(standing, Standing::Refused(_)).then(|| call.within(call.namespace.clone()))
    }

    /// Handlers ignore a final slash, and with it `role/ci/*` would match the role itself. It matters only in lists and in names of secrets.
    fn drop_final_slash(&self, call: &mut Call) {
        if call.verb == Verb::List || !call.path.ends_with('/') || self.token_with_acl(call).is_none() {
            return;
        }
        let (request, led) = self.locate(call);
        let is_config = self.mount_of(&led, &led.path).is_some_and(|(mount, rest)| mount.is_versioned && rest == "config/");
        let is_secret = (request.scope == Scope::Secrets && !is_config) || call.path.starts_with("cubbyhole/");
        if !is_secret {
            call.path = call.path.trim_end_matches('/').to_owned();
        }
    }

    /// As `attach_acl`, for a request whose body is not parsed yet. It only decides how large the body may be.
    pub(super) fn assume_acl(&self, call: &mut Call) {
        let (Some(token), view) = (self.token_with_acl(call), self.door.view()) else { return };
        let Some(mut request) = self.describe(call) else { return };
        request.satisfied = view.state.acl(&token, &request).and_then(|acl| acl.constraints(&request)).unwrap_or_default();
        call.set_acl(request);
    }

    /// Has the leader decide, and record its refusal. This node's policies may be out of date. `call` is `sent` with its whole path.
    pub(super) async fn appeal(&self, sent: &Call, call: &mut Call) -> Result<(), Refusal> {
        if self.could_depend_on_existence(sent) {
            self.catch_up(call).await;
            self.attach_again(sent, call);
        }
        let mut asked = Asked::by(self, call);
        let stored =
            self.mount_of(call, &call.path).and_then(|(mount, rest)| legacy_policies::rights(&mount, &rest).into_iter().next());
        if let Some((_, _, subject)) = stored.filter(|_| call.verb != Verb::List) {
            asked.subject = vault_path_or_placeholder(&subject).to_owned();
        }
        let (caller, about) = self.caller(call, &asked);
        let Asked { operation, environment, subject, .. } = asked;
        let question = AreaCommand::Acl(AclCommand::Authorize { operation, environment, subject });
        self.door.submit(&caller, &about, Ok(Command::Area(Box::new(question)))).await?;
        self.attach_again(sent, call);
        Ok(())
    }

    fn attach_again(&self, sent: &Call, call: &mut Call) {
        if let Some((request, _)) = self.judged(sent) {
            call.set_acl(request);
        }
    }

    /// Whether Vault policies allow the request, and whether with `sudo`.
    pub(super) fn acl_sudo(&self, call: &Call) -> Option<bool> {
        let (token, view) = (self.token_with_acl(call)?, self.door.view());
        let delegation = view.state.delegation(&call.asking(&token, call.now));
        delegation.map(|Delegation { has_sudo, .. }| has_sudo)
    }

    /// `false` for a token whose policies are all Vault policies, and allow nothing in the mount.
    pub(super) fn reaches(&self, call: &Call, mount: &Mount) -> bool {
        let (Some(token), view) = (self.token_with_acl(call), self.door.view()) else { return true };
        let (request, _) = self.locate(&call.at(Verb::Read, &mount.path));
        let mut granting = request.paths.iter().filter(|spelling| spelling.kind == SpellingKind::Granting);
        view.state.acl(&token, &request).is_none_or(|acl| acl.has_native_rules() || granting.any(|own| acl.reaches(&own.path)))
    }

    fn token_with_acl(&self, call: &Call) -> Option<Arc<Token>> {
        let ((credential, address), view) = (call.introduction(), self.door.view());
        let token = view.state.authenticate(credential.as_ref(), address, view.state.stamp()).ok()?;
        (view.state.has_acl(token) && !view.state.gives_root(token)).then(|| token.clone())
    }

    /// The description, with the constraints that the parameters satisfy, and what this node makes of it.
    fn judged(&self, call: &Call) -> Option<(AclRequest, Standing)> {
        let (token, view) = (self.token_with_acl(call)?, self.door.view());
        let mut request = self.describe(call)?;
        let acl = view.state.acl(&token, &request)?;
        // A secret consists of the body alone, so the query of a write cannot supply a required parameter.
        let body_only = (call.verb != Verb::Read && !call.query.is_empty()).then(|| call.with_body(call.body.clone()));
        let is_met = |constraints: &Constraints| {
            body_only.iter().chain([call]).all(|sent| constraints.permit(request.operation, &parameters(sent), call.wrap_ms))
        };
        request.satisfied = acl.constraints(&request).filter(is_met).unwrap_or_default();
        let standing = acl.standing(&request);
        Some((request, standing))
    }

    /// Whether the request would be allowed if its target existed, or if it did not.
    fn could_depend_on_existence(&self, call: &Call) -> bool {
        let (Some(token), Some(request), view) = (self.token_with_acl(call), call.acl(), self.door.view()) else { return false };
        let other = AclRequest { operation: AclCapability::Update, ..AclRequest::clone(request) };
        request.operation == AclCapability::Create
            && view.state.acl(&token, &other).is_some_and(|acl| acl.capabilities(&other.paths).has(AclCapability::Update))
    }

    /// `None` if no policy decides about the request.
    fn describe(&self, call: &Call) -> Option<AclRequest> {
        let (mut request, led) = self.locate(call);
        let mounted = self.mount_of(&led, &led.path);
        let of_pki =
            mounted.as_ref().filter(|(mount, _)| mount.engine() == Some(PKI)).map(|(_, rest)| rest.trim_end_matches('/'));
        let is_open = (self.is_open(&led.path) && led.path != "sys/wrapping/unwrap")
            || is_among(&WITHOUT_POLICY, &led.path)
            || of_pki.is_some_and(|rest| pki::is_open(rest, call.verb));
        if is_open || call.asks_for_help() {
            return None;
        }
        request.operation = match call.verb {
            Verb::Read => AclCapability::Read,
            Verb::List if call.is_scan => AclCapability::Scan,
            Verb::List => AclCapability::List,
            Verb::Patch => AclCapability::Patch,
            Verb::Delete => AclCapability::Delete,
            Verb::Write if self.is_missing(&led, mounted.as_ref()) => AclCapability::Create,
            Verb::Write => AclCapability::Update,
        };
        let own = with_slash(&call.path, call.verb == Verb::List);
        // The list of auth methods is not protected, with a final slash or without.
        request.needs_sudo = (own != "sys/auth/"
            && [own.as_str(), own.trim_end_matches('/')].iter().any(|path| is_among(&ROOT_PROTECTED, path)))
            || of_pki.is_some_and(|rest| ["root", "root/sign-self-issued"].contains(&rest));
        Some(request)
    }

    /// The paths, the namespace and the scope of a request, and the request with its whole path.
    pub(super) fn locate(&self, call: &Call) -> (AclRequest, Call) {
        let mut led = call.with_body(Map::new());
        self.lead(&mut led);
        let mounted = self.mount_of(&led, &led.path).filter(|_| !is_of_server(&led.path));
        let is_root_of_mount = mounted.as_ref().is_some_and(|(_, rest)| rest.is_empty());
        let relative = with_slash(without_credential(&call.path), call.verb == Verb::List || is_root_of_mount);
        let scope = self.scope(call, mounted.as_ref().map(|(mount, _)| mount));
        let mut request = AclRequest::new(AclCapability::Read, &relative, scope);
        if request.scope == Scope::OwnToken {
            return (request, led);
        }
        let of_databases =
            || Some((Mount::of_databases(&self.environment_of(&led)?), led.path.strip_prefix("database/")?.to_owned()));
        let built_in = mounted.clone().or_else(of_databases).filter(|(mount, _)| !mount.about.contains_key(FOLDER));
        let view = self.door.view();
        let namespace = match (&call.namespace, &built_in) {
            (Some(name), _) => (led.namespace.is_none() || !is_of_server(&led.path) || stays_inside(call)).then(|| name.clone()),
            // For a token that is bound to one environment, `secret/` leads there.
            (None, Some((mount, _))) => {
                let (environment, engine) = (&mount.place.environment, mount.engine().unwrap_or("secret"));
                (environment == HOME || !view.state.built_in_mounts(environment, engine).contains(&mount.path))
                    .then(|| environment.clone())
            }
            (None, None) => None,
        };
        let prefix = namespace.as_ref().map(|name| view.state.namespace_prefix(name)).unwrap_or_default();
        let own = format!("{prefix}{relative}");
        let mut others = Vec::new();
        if let Some((mount, _)) = &built_in {
            // A namespace inherits the policies of the cluster for the same data.
            let kind = if namespace.is_some() { SpellingKind::Granting } else { SpellingKind::Denying };
            let mounts = view.state.built_in_mounts(&mount.place.environment, mount.engine().unwrap_or("secret"));
            let rest = relative.strip_prefix(&mount.path).unwrap_or_default();
            others.extend(mounts.into_iter().map(|mount| Spelling { path: format!("{mount}{rest}"), kind }));
        } else {
            let other = if namespace.is_some() {
                Some(led.path.clone()).filter(|path| *path != call.path)
            } else {
                self.in_its_namespace(&relative)
            };
            others.extend(other.map(|path| Spelling { path, kind: SpellingKind::Denying }));
        }
        let is_secret = request.scope == Scope::Secrets;
        let normalized = normalized(&relative, call.verb == Verb::List).filter(|_| !is_secret && !is_root_of_mount);
        others.extend(normalized.map(|path| Spelling { path: format!("{prefix}{path}"), kind: SpellingKind::Normalized }));
        others.retain(|other| other.path != own);
        request.paths = std::iter::once(Spelling::granting(own)).chain(others).collect();
        request.namespace = namespace.and_then(|name| EnvironmentName::parse(&name).ok());
        (request, led)
    }

    /// For a path with a namespace in the middle, the path of the same request in that namespace.
    fn in_its_namespace(&self, path: &str) -> Option<String> {
        PREFIXED.iter().find_map(|start| {
            let (name, rest) = path.strip_prefix(start)?.split_once('/').filter(|(name, _)| self.has_environment(name))?;
            Some(format!("{}{start}{rest}", self.door.view().state.namespace_prefix(name)))
        })
    }

    fn scope(&self, call: &Call, mount: Option<&Mount>) -> Scope {
        let path = call.path.as_str();
        if is_among(&OF_OWN_TOKEN, path) || path == "cubbyhole" {
            Scope::OwnToken
        } else if let Some(rest) = path.strip_prefix("auth/token/create") {
            let has_role_policies = rest.strip_prefix('/').is_some_and(|role| auth::role_names_policies(self, call, role));
            let alias = call.sent("entity_alias").and_then(|alias| alias.as_str().map(str::to_lowercase));
            Scope::NewToken { has_role_policies, alias }
        } else if is_among(&["sys/leases/lookup", "sys/leases/renew*", "sys/renew*"], path) {
            Scope::Lease
        } else if mount.is_some_and(|mount| mount.engine().is_none()) {
            Scope::Secrets
        } else {
            Scope::Other
        }
    }

    /// Vault's existence check: whether a write needs `create`. Where Vault has no such check, every write needs `update`.
    fn is_missing(&self, call: &Call, mounted: Option<&(Mount, String)>) -> bool {
        let view = self.door.view();
        match (call.path.split_once('/').unwrap_or_default(), mounted) {
            (("sys", _), _) => false,
            (("auth", rest), _) => auth::is_missing(self, call, rest),
            (("cubbyhole", path), _) => {
                let (token, path) = (call.introduction().0.as_ref().map(Accessor::of), SecretPath::parse(&to_holdfast(path)));
                token.zip(path.ok()).is_none_or(|(token, path)| view.state.identity().kept(token, &path).is_none())
            }
            (_, Some((mount, rest))) => match mount.engine() {
                None => kv::is_missing(self, call, mount, rest),
                Some(DATABASE) => database::is_missing(self, mount, rest),
                Some(TRANSIT) => rest.strip_prefix("encrypt/").is_some_and(|key| {
                    let key = format!("{}{}", mount.engine_folder(), to_holdfast(key.trim_end_matches('/')));
                    let home = EnvironmentName::parse(&mount.place.environment);
                    home.ok()
                        .zip(SecretPath::parse(&key).ok())
                        .is_none_or(|(home, key)| view.state.areas().transit.key(&home, &key).is_none())
                }),
                Some(_) => false,
            },
            (("database", rest), None) => {
                self.environment_of(call).is_some_and(|name| database::is_missing(self, &Mount::of_databases(&name), rest))
            }
            (("identity", rest), None) => match rest.trim_end_matches('/').splitn(3, '/').collect::<Vec<_>>()[..] {
                ["oidc", "key", name] if !name.contains('/') => self.shelved("oidc/keys", name).is_none(),
                ["oidc", "role", name] => self.shelved(SIGNED_FOR, name).is_none(),
                _ => false,
            },
            _ => false,
        }
    }
}

impl Call {
    /// Who asks, for the decisions that this node makes ahead of the leader.
    pub(super) fn asking<'a>(&'a self, token: &'a Token, now: Stamp) -> Asking<'a> {
        Asking { token, address: self.introduction().1, now, clock: self.clock, vault: self.acl().map(|request| &**request) }
    }

    /// A request of the same caller in the same namespace, for another path.
    pub(super) fn at(&self, verb: Verb, path: &str) -> Call {
        let mut call = self.with_body(Map::new());
        (call.verb, call.path) = (verb, path.to_owned());
        call
    }
}

/// Whether a path is one of the server's, and not of a secrets engine.
fn is_of_server(path: &str) -> bool {
    matches!(path.split('/').next(), Some("auth" | "cubbyhole" | "identity" | "sys"))
}

/// Whether a request for a path of the server affects only its namespace. Others, such as `sys/audit`, need a policy of the cluster.
fn stays_inside(call: &Call) -> bool {
    let is_of_lease = is_among(&["sys/leases/*", "sys/renew*", "sys/revoke*"], &call.path);
    // Lists of leases include the tokens of the whole cluster.
    is_among(&OF_NAMESPACE, &call.path) || (is_of_lease && call.verb != Verb::List)
}

fn with_slash(path: &str, is_folder: bool) -> String {
    if is_folder && !path.ends_with('/') { format!("{path}/") } else { path.to_owned() }
}

/// The path as handlers take it, if that differs: without spare slashes and spaces, with names in lower case, and with ids in their
/// usual form.
fn normalized(path: &str, is_listing: bool) -> Option<String> {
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
    let name = BEFORE_FOLDED_NAME.iter().filter_map(|marker| Some(plain.find(marker)? + marker.len())).min();
    if let Some(at) = name.filter(|_| is_of_server(path)) {
        plain = format!("{}{}", &plain[..at], plain[at..].to_lowercase());
    }
    (plain != path).then_some(plain)
}

/// Handlers take parameters from the body and from the query, so constraints apply to both.
fn parameters(call: &Call) -> Vec<(&str, ParameterValue)> {
    let of_query = call.query.iter().filter(|(name, _)| !["list", "scan", "help"].contains(&name.as_str()));
    let of_query = of_query.map(|(name, text)| (name.as_str(), ParameterValue::Text(text.clone())));
    call.body.iter().map(|(name, value)| (name.as_str(), parameter_value(value))).chain(of_query).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_handlers_take_for_another_is_also_judged_as_that() {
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
            assert_eq!(normalized(path, false).as_deref(), plain, "{path}");
        }
        assert_eq!(normalized("sys/policies/acl/", true), None);
    }
}
