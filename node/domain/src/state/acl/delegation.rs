//! Delegation: the native capabilities that a token gets for one request that its Vault policies allow.
//!
//! Vault lets an administrator of auth methods or policies grant any policy. Here they can grant only Vault policies. Native
//! policies, and the logins and tokens that have them, are managed by native administrators.

use super::evaluation::AclDecision;
use crate::identity::{LoginSource, machine_principal, user_principal};
use crate::ids::{EnvironmentName, IdentityName, PolicyName, PrincipalName, RoleName};
use crate::policy::acl::{AclCapability, AclRequest, DEFAULT_POLICY, Scope};
use crate::policy::vault_settings::{ADMINISTRATORS, CONNECTIONS, STATIC_ROLES, VAULT_ENV};
use crate::policy::{AccessContext, Capability, Grants, ROOT, Verdict};
use crate::secret::VersionState;
use crate::state::State;
use crate::token::Token;

/// Which paths an authorization check on a subject covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    /// The subject itself.
    One,
    /// The subject itself, by a request that satisfies the constraints of the rules.
    Possible,
    /// Anything that starts with it.
    Any,
    /// Everything that starts with it.
    All,
}

/// A capability in an environment or in the system, on a subject.
pub(crate) type Target<'a> = (Capability, Option<&'a EnvironmentName>, &'a str);

/// A request that Vault policies allow.
#[derive(Clone, Copy, Debug)]
pub struct Delegation<'a> {
    /// The request.
    pub request: &'a AclRequest,
    /// Whether the rule that allows it has `sudo`.
    pub has_sudo: bool,
}

impl State {
    /// The caller's request, if it is one to the Vault API that their Vault policies allow.
    #[must_use]
    pub fn delegation<'a>(&self, access: &AccessContext<'a>) -> Option<Delegation<'a>> {
        let request = access.vault?;
        match self.acl(access.token, request)?.evaluate(request) {
            AclDecision::Delegated { has_sudo, .. } => Some(Delegation { request, has_sudo }),
            _ => None,
        }
    }

    /// The verdict for a token with Vault policies. `by_rules` is that of its native policies.
    pub(crate) fn evaluate_with_acl(
        &self,
        access: &AccessContext<'_>,
        grants: &Grants,
        target: Target<'_>,
        extent: Extent,
        by_rules: Verdict,
    ) -> Verdict {
        let (capability, environment, subject) = target;
        let is_outside_binding = access.is_out_of_scope(environment);
        let decision = access.vault.and_then(|request| Some((request, self.acl(access.token, request)?.evaluate(request))));
        let is_denied = matches!(by_rules, Verdict::Denied(_));
        match decision {
            Some((request, AclDecision::Delegated { rule, has_sudo })) if !is_denied => {
                let is_inside = !is_outside_binding || (environment.is_none() && is_in_own_namespace(access.token, request));
                if is_inside && self.delegates(access.token, Delegation { request, has_sudo }, capability, environment, subject) {
                    return Verdict::Allowed(rule);
                }
                if is_outside_binding { Verdict::OutOfScope } else { by_rules }
            }
            _ if is_outside_binding => Verdict::OutOfScope,
            _ if is_denied => by_rules,
            _ => match self.evaluate_native(access.token, grants, target, extent) {
                denied @ Verdict::Denied(_) => denied,
                allowed @ Verdict::Allowed(_) if matches!(decision, None | Some((_, AclDecision::Default))) => allowed,
                _ => by_rules,
            },
        }
    }

    fn delegates(
        &self,
        token: &Token,
        delegation: Delegation<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> bool {
        let request = delegation.request;
        let Some(environment) = environment else { return self.delegates_in_system(token, delegation, capability, subject) };
        let is_inside =
            |namespace: &EnvironmentName| environment.as_str() == VAULT_ENV || self.is_within(namespace, environment.as_str());
        let is_in_scope = match (&request.scope, capability) {
            (Scope::OwnToken, _) | (Scope::Secrets, Capability::Governance) => false,
            // In Vault, a policy for secrets never reaches what the database engine stores.
            (Scope::Secrets, _) if self.is_database_path(environment, subject) => false,
            // The receiving node may have classified the write as a create because its state did not have the secret yet.
            (Scope::Secrets, Capability::Update) if request.operation == AclCapability::Create => {
                let update = || AclRequest { operation: AclCapability::Update, ..request.clone() };
                let may_update = |request: AclRequest| {
                    self.acl(token, &request).is_some_and(|acl| matches!(acl.evaluate(&request), AclDecision::Delegated { .. }))
                };
                !self.has_value(environment, subject) || may_update(update())
            }
            _ => true,
        };
        is_in_scope && request.namespace.as_ref().is_none_or(is_inside)
    }

    fn delegates_in_system(&self, token: &Token, delegation: Delegation<'_>, capability: Capability, subject: &str) -> bool {
        let request = delegation.request;
        match (&request.scope, capability) {
            (Scope::OwnToken, _) => false,
            // Storing the first setting creates this environment.
            (_, Capability::Environments) if subject == VAULT_ENV => true,
            (Scope::Secrets, _) => false,
            (Scope::NewToken { alias, .. }, Capability::Tokens) => {
                subject == token.principal.as_str()
                    || alias.as_deref() == Some(subject)
                    || (delegation.has_sudo && self.is_free_principal(token, request, subject))
            }
            (_, Capability::Identities) => self.manages_identity(token, request, subject),
            (_, Capability::Policies) => self.manages_policy(request, subject),
            (_, Capability::Tokens | Capability::Environments) => true,
            _ => request.namespace.is_none(),
        }
    }

    fn is_database_path(&self, environment: &EnvironmentName, path: &str) -> bool {
        let has_connections = || !self.rotation.environment(environment).connections.is_empty();
        path.starts_with(ADMINISTRATORS) || path.starts_with(CONNECTIONS) || (path.starts_with(STATIC_ROLES) && has_connections())
    }

    fn has_value(&self, environment: &EnvironmentName, path: &str) -> bool {
        let secret = self.environments.get(environment).and_then(|env| env.secrets.get(path));
        secret.is_some_and(|secret| secret.versions.iter().any(|version| version.state != VersionState::Destroyed))
    }

    /// Whether the request may read or change the policy with this name. The empty name stands for the list of policies.
    pub(crate) fn manages_policy(&self, request: &AclRequest, name: &str) -> bool {
        let existing = self.policies.get(name);
        let is_inside = |namespace: &EnvironmentName| {
            let is_cluster_wide = self.areas.acl.get(name).is_some_and(|policy| policy.namespace.is_none());
            (self.is_named_in(namespace, name) && !is_cluster_wide)
                || name.is_empty()
                || (name == DEFAULT_POLICY && existing.is_none())
        };
        let is_reading = matches!(request.operation, AclCapability::Read | AclCapability::List);
        let is_native = existing
            .is_some_and(|policy| !policy.rules.is_empty() && self.areas.acl.get(name).is_none() && !self.is_translated(policy));
        request.namespace.as_ref().is_none_or(is_inside) && (is_reading || !is_native)
    }

    /// Whether the request may grant a policy that the caller does not hold: a Vault policy, or one that allows nothing yet.
    pub(crate) fn is_grantable(&self, request: &AclRequest, name: &PolicyName) -> bool {
        let acl_policy = self.areas.acl.get(name.as_str());
        let is_inside = |namespace: &EnvironmentName| match acl_policy {
            _ if name.as_str() == DEFAULT_POLICY => true,
            Some(policy) => policy.namespace.is_some() && self.is_named_in(namespace, name.as_str()),
            None => self.is_named_in(namespace, name.as_str()),
        };
        let is_empty = self.policies.get(name).is_none_or(|policy| policy.rules.is_empty());
        (acl_policy.is_some() || is_empty) && request.namespace.as_ref().is_none_or(is_inside)
    }

    /// Whether the request could grant all these policies and roles, and so may manage a login or token that has them.
    pub(crate) fn manages(&self, token: &Token, request: &AclRequest, policies: &[PolicyName], roles: &[RoleName]) -> bool {
        policies.iter().all(|name| self.is_grantable(request, name) || self.has_policy(token, name))
            && roles.iter().all(|role| token.roles.contains(role))
    }

    /// Whether the request may manage the user, machine, issuer or certificate role that lets this principal log in.
    pub(crate) fn manages_login(&self, token: &Token, request: &AclRequest, principal: &PrincipalName) -> bool {
        self.identity.login_source(principal).is_none_or(|source| {
            let grants = match source {
                LoginSource::User(user) => &user.grants,
                LoginSource::Machine(machine) => &machine.grants,
                LoginSource::CertRole(role) => &role.grants,
                LoginSource::Issuer(issuer) => &issuer.grants,
            };
            self.manages(token, request, &grants.policies, &grants.roles)
        })
    }

    fn manages_identity(&self, token: &Token, request: &AclRequest, name: &str) -> bool {
        let Ok(name) = IdentityName::parse(name) else { return true };
        let identity = &self.identity;
        let grants = [
            identity.user(&name).map(|user| &user.grants),
            identity.machine(&name).map(|machine| &machine.grants),
            identity.cert_role(&name).map(|role| &role.grants),
            identity.issuer(&name).map(|issuer| &issuer.grants),
        ];
        let logins = [user_principal(&name), machine_principal(&name)];
        let by_entity: Vec<PolicyName> =
            logins.iter().flat_map(|principal| self.areas.entities.login_policies(principal)).collect();
        self.manages(token, request, &by_entity, &[])
            && grants.into_iter().flatten().all(|grants| self.manages(token, request, &grants.policies, &grants.roles))
    }

    /// Whether a new token may have this name: no login uses it, nor any token that the request may not manage.
    pub(crate) fn is_free_principal(&self, token: &Token, request: &AclRequest, name: &str) -> bool {
        let is_managed = |other: &Token| self.manages(token, request, &other.policies, &other.roles);
        PrincipalName::parse(name).is_ok_and(|name| name.as_str() != ROOT && self.identity.login_source(&name).is_none())
            && self.tokens().filter(|other| other.principal.as_str() == name).all(is_managed)
    }

    /// Whether the token belongs to this namespace: it is bound to it, or has one of its policies.
    #[must_use]
    pub fn is_token_of(&self, namespace: &EnvironmentName, token: &Token) -> bool {
        token.terms.environments.iter().any(|bound| self.is_within(namespace, bound.as_str()))
            || token.policies.iter().any(|name| self.is_named_in(namespace, name.as_str()))
    }

    /// Whether a policy has the name of one in this namespace, or in a namespace below it.
    fn is_named_in(&self, namespace: &EnvironmentName, policy: &str) -> bool {
        policy.split_once('/').is_some_and(|(environment, _)| self.is_within(namespace, environment))
    }

    /// Whether the environment is this namespace or one below it.
    fn is_within(&self, namespace: &EnvironmentName, environment: &str) -> bool {
        self.namespace_prefix(environment).starts_with(&self.namespace_prefix(namespace.as_str()))
    }
}

/// Whether a token that is bound to environments acts within one of them. The policies and auth methods of a namespace are system objects,
/// and its settings are stored in [`VAULT_ENV`].
fn is_in_own_namespace(token: &Token, request: &AclRequest) -> bool {
    let bound = &token.terms.environments;
    request.namespace.as_ref().is_some_and(|namespace| bound.contains(namespace))
        && bound.iter().any(|name| name.as_str() == VAULT_ENV)
}
