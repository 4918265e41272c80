//! What Vault policies mean for a request through gRPC or REST: never more than they allow through the Vault API.

use super::delegation::{Extent, Target};
use super::evaluation::{Acl, MatchedRule, Outcome};
use super::routes::{MountedPath, Route};
use crate::ids::EnvironmentName;
use crate::policy::acl::{AclCapabilities, AclCapability, AclPath};
use crate::policy::vault_settings::{ORPHAN_ENDPOINT, ORPHANS, OWN_TOKENS, VAULT_ENV};
use crate::policy::{AccessContext, Capability, Grants, Verdict};
use crate::state::State;
use crate::token::Token;

impl State {
    /// The verdict of the token's Vault policies alone.
    pub(super) fn evaluate_native(&self, token: &Token, grants: &Grants, target: Target<'_>, extent: Extent) -> Verdict {
        let (capability, Some(environment), subject) = target else { return Verdict::NoRule };
        let token_path = match (environment.as_str(), capability, subject) {
            (VAULT_ENV, Capability::Tokens, OWN_TOKENS) => Some("auth/token/create"),
            (VAULT_ENV, Capability::Identities, ORPHANS | ORPHAN_ENDPOINT) => Some("auth/token/create-orphan"),
            _ => None,
        };
        let Some(mut acl) = self.acl_with(token, grants, None, false) else { return Verdict::NoRule };
        acl.ignores_constraints = extent == Extent::Possible;
        if let Some(path) = token_path {
            return acl.evaluate_routes(capability, &[route(path, AclCapability::Update)]);
        }
        let routes = self.routes(capability, environment, subject);
        let listed = || self.mounted_secret(environment, subject).filter(|_| capability == Capability::List && routes.is_empty());
        match (extent, listed()) {
            (Extent::One | Extent::Possible, Some(found)) => acl.evaluate_list(&found),
            (Extent::One | Extent::Possible, None) => acl.evaluate_routes(capability, &routes),
            (Extent::Any, None) if capability == Capability::List => acl.evaluate_routes(capability, &routes),
            (extent, found) => {
                let routes = found.map_or(routes, |found| vec![found.secret("metadata", AclCapability::List)]);
                acl.evaluate_prefix(capability, &routes, extent)
            }
        }
    }

    /// Whether the caller may use one specific KV endpoint on a secret, such as `undelete`. The native `capability` covers
    /// several endpoints, so it is not a sufficient check.
    pub(crate) fn may_use_endpoint(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        path: &str,
        operation: AclCapability,
        endpoint: &str,
    ) -> bool {
        let grants = self.grants_of(access.token);
        let (Some(acl), Some(found)) =
            (self.acl_with(access.token, &grants, None, false), self.mounted_secret(environment, path))
        else {
            return true;
        };
        // KV v1 has no endpoints such as `undelete`. There, `update` means writing the secret, so it must not grant this request.
        let exists = found.is_versioned || operation != AclCapability::Update;
        match acl.evaluate_routes(capability, &[Route { grants: exists, ..found.secret(endpoint, operation) }]) {
            Verdict::NoRule => {
                grants.evaluate(capability, Some(environment), path, &self.condition_context(access, &grants)).is_allowed()
            }
            verdict => verdict.is_allowed(),
        }
    }

    /// Whether the token's Vault policies allow anything on the secrets of this environment.
    pub(crate) fn acl_reaches(&self, token: &Token, environment: &EnvironmentName) -> bool {
        self.acl_with(token, &self.grants_of(token), None, false).is_some_and(|acl| {
            let mounts = self.built_in_mounts(environment.as_str(), "secret");
            mounts.iter().any(|mount| acl.rules.find_below(mount, AclCapabilities::allows_something).is_some())
        })
    }

    /// Whether a Vault policy says `deny` on a path of the caller's own token, such as `auth/token/renew-self`.
    pub(crate) fn denies_own_token(&self, token: &Token, path: &str) -> bool {
        let acl = self.acl_with(token, &self.grants_of(token), None, true);
        acl.is_some_and(|acl| matches!(acl.outcome(&route(path, AclCapability::Update)), Outcome::Denied(_)))
    }
}

fn route(path: &str, operation: AclCapability) -> Route {
    Route { paths: vec![AclPath::granting(path.to_owned())], operation, grants: true }
}

impl Acl<'_> {
    /// Constraints cannot be checked for a request of another API, so a rule that has any allows nothing there.
    fn outcome(&self, route: &Route) -> Outcome {
        let passes =
            |rule: &MatchedRule| rule.allows(route.operation, false) && (self.ignores_constraints || rule.constraints.is_empty());
        self.decide(&route.paths, route.operation.is_listing(), passes)
    }

    fn evaluate_routes(&self, capability: Capability, routes: &[Route]) -> Verdict {
        let mut verdict = Verdict::NoRule;
        let mut is_granted = true;
        for route in routes {
            match self.outcome(route) {
                Outcome::Denied(rule) => return Verdict::Denied(rule.to_rule_ref(capability)),
                Outcome::Allowed(rule) if route.grants => verdict = Verdict::Allowed(rule.to_rule_ref(capability)),
                _ => is_granted = false,
            }
        }
        if is_granted { verdict } else { Verdict::NoRule }
    }

    /// Evaluates native `list`, which shows a secret's name and metadata. That needs `list` on its folder, and `read` on either
    /// its metadata or its data, because Vault returns metadata with the data.
    fn evaluate_list(&self, found: &MountedPath) -> Verdict {
        let names = found.folder();
        match self.evaluate_routes(Capability::List, &[names.clone(), found.secret("metadata", AclCapability::Read)]) {
            Verdict::NoRule => {
                match self.evaluate_routes(Capability::List, &[names, found.secret("data", AclCapability::Read)]) {
                    Verdict::Denied(_) => Verdict::NoRule,
                    verdict => verdict,
                }
            }
            verdict => verdict,
        }
    }

    /// Evaluates a prefix. Any rule below it can allow or deny something, but none can guarantee access to all of it.
    fn evaluate_prefix(&self, capability: Capability, routes: &[Route], extent: Extent) -> Verdict {
        let find = |route: &Route| {
            let is_wanted = |has: AclCapabilities| {
                if extent == Extent::All { has.is_deny() } else { route.grants && has.has(route.operation) }
            };
            let below = route.paths.iter().find_map(|spelling| self.rules.find_below(&spelling.path, is_wanted));
            // The exact pattern of a list may lack the final slash.
            below.or_else(|| match self.outcome(route) {
                Outcome::Allowed(rule) if is_wanted(rule.capabilities) => Some(rule),
                _ => None,
            })
        };
        match (routes.iter().find_map(find), extent) {
            (Some(rule), Extent::All) => Verdict::Denied(rule.to_rule_ref(capability)),
            (Some(rule), _) => Verdict::Allowed(rule.to_rule_ref(capability)),
            (None, _) => Verdict::NoRule,
        }
    }
}
