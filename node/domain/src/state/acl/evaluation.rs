//! The merged Vault policies of a token, and the rule that decides a request.

use super::rules::Rules;
use crate::ids::{EnvironmentName, PolicyName};
use crate::policy::acl::{
    AclCapabilities, AclCapability, AclPath, AclPathKind, AclRequest, Constraints, DEFAULT_POLICY, Scope, pattern,
};
use crate::policy::vault_settings::VAULT_ENV;
use crate::policy::{Capabilities, Capability, Conditions, Grants, PathPattern, Policy, Rule, RuleRef};
use crate::state::State;
use crate::token::Token;
use std::sync::Arc;

/// The rules of all Vault policies of one token.
#[derive(Debug)]
pub struct Acl<'a> {
    pub(crate) rules: Rules<'a>,
    /// A rule whose template would be filled with a value that contains `*`, `+` or `/`. As in OpenBao, the token is then denied
    /// everything, because ignoring the rule could allow more.
    poisoned: Option<MatchedRule>,
    /// Whether the token also has native rules that allow something.
    has_native_rules: bool,
    /// Whether to assume that constraints are satisfied, to find out what any request could do.
    pub(super) ignores_constraints: bool,
}

/// All rules with the pattern that decides about a path, merged.
#[derive(Clone, Debug)]
pub(crate) struct MatchedRule {
    pub(crate) policy: PolicyName,
    pub(crate) pattern: String,
    pub(crate) capabilities: AclCapabilities,
    pub(crate) constraints: Constraints,
    pub(crate) is_built_in: bool,
}

/// What the rules say about all paths of a request.
pub(super) enum Outcome {
    Allowed(MatchedRule),
    Denied(MatchedRule),
    /// No rule allows it and none says `deny`. Contains the rule that matches the request's own path, if any.
    NotAllowed(Option<MatchedRule>),
}

/// The decision of a token's Vault policies on a request to the Vault API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AclDecision {
    /// The policies allow the request, so the token gets the capabilities that the request needs.
    Delegated {
        /// The rule that allows it.
        rule: RuleRef,
        /// Whether that rule has `sudo`.
        has_sudo: bool,
    },
    /// Only the policy `default` allows it. The token has the capabilities that it has through gRPC.
    Default,
    /// The Vault policies neither allow nor deny the request. The token's native policies decide.
    NativeRules,
    /// It is refused, for this reason. `None` means that no rule matches.
    Refused(Option<String>),
}

impl State {
    /// The token's Vault policies, if it has any, for this request.
    #[must_use]
    pub fn acl(&self, token: &Token, request: &AclRequest) -> Option<Acl<'_>> {
        let is_relative = request.scope == Scope::OwnToken;
        self.acl_with(token, &self.grants_of(token), request.namespace.as_ref(), is_relative)
    }

    /// Whether the token has a Vault policy that is evaluated as Vault does.
    #[must_use]
    pub fn has_acl(&self, token: &Token) -> bool {
        !self.areas.acl.is_empty() && self.grants_of(token).has_acl()
    }

    /// The built-in `default` applies in `namespace`. With `is_relative`, patterns do not get the namespace of their policy.
    pub(super) fn acl_with(
        &self,
        token: &Token,
        grants: &Grants,
        namespace: Option<&EnvironmentName>,
        is_relative: bool,
    ) -> Option<Acl<'_>> {
        if !grants.has_acl() {
            return None;
        }
        let rules = self.acl_rules(token, grants, namespace, is_relative);
        Some(Acl {
            poisoned: rules.poisoned_rule(),
            rules,
            has_native_rules: grants.allows_something(),
            ignores_constraints: false,
        })
    }

    /// What the paths of a namespace begin with: `staging/`.
    #[must_use]
    pub fn namespace_prefix(&self, environment: &str) -> String {
        format!("{}/", self.namespace_path(environment))
    }
}

impl Acl<'_> {
    /// Evaluates the request against the policies.
    #[must_use]
    pub fn evaluate(&self, request: &AclRequest) -> AclDecision {
        if let Some(MatchedRule { policy, pattern, .. }) = &self.poisoned {
            return AclDecision::Refused(Some(format!("an identity value for {pattern} in policy {policy} contains *, + or /")));
        }
        let has_capability = |rule: &MatchedRule| rule.allows(request.operation, request.needs_sudo);
        let passes =
            |rule: &MatchedRule| has_capability(rule) && (rule.constraints.is_empty() || rule.constraints == request.satisfied);
        let why = match self.decide(&request.paths, request.operation.is_listing(), passes) {
            Outcome::Denied(rule) => {
                return AclDecision::Refused(Some(format!("policy {} denies {}", rule.policy, rule.pattern)));
            }
            // Used as a namespace, `VAULT_ENV` would expose the settings and the contents of all mounts.
            _ if request.namespace.as_ref().is_some_and(|name| name.as_str() == VAULT_ENV) => {
                format!("Vault policies do not apply in the namespace {VAULT_ENV}")
            }
            // Ids of leases can be guessed, so `default` covers only the caller's own leases.
            Outcome::Allowed(rule) if rule.is_built_in || (request.scope == Scope::Lease && rule.is_from_default()) => {
                return AclDecision::Default;
            }
            Outcome::Allowed(rule) => {
                let has_sudo = rule.capabilities.has(AclCapability::Sudo);
                return AclDecision::Delegated { rule: rule.to_rule_ref(Capability::Read), has_sudo };
            }
            Outcome::NotAllowed(None) if self.has_native_rules => return AclDecision::NativeRules,
            Outcome::NotAllowed(None) => return AclDecision::Refused(None),
            Outcome::NotAllowed(Some(rule)) if has_capability(&rule) => {
                format!("the parameters or the wrapping TTL are not allowed by {} in policy {}", rule.pattern, rule.policy)
            }
            Outcome::NotAllowed(Some(rule)) => {
                let missing = if rule.capabilities.has(request.operation) { AclCapability::Sudo } else { request.operation };
                // A caller who may not write at all does not learn whether the target exists.
                let writes = [AclCapability::Create, AclCapability::Update];
                let lacks_both = writes.contains(&missing) && !writes.iter().any(|write| rule.capabilities.has(*write));
                let missing = if lacks_both { "create and update" } else { missing.word() };
                format!("the most specific rule, {} in policy {}, lacks {missing}", rule.pattern, rule.policy)
            }
        };
        if self.has_native_rules { AclDecision::NativeRules } else { AclDecision::Refused(Some(why)) }
    }

    /// The constraints of the rule that would allow the request if its parameters satisfy them.
    #[must_use]
    pub fn constraints(&self, request: &AclRequest) -> Option<Constraints> {
        let passes = |rule: &MatchedRule| rule.allows(request.operation, request.needs_sudo);
        match self.decide(&request.paths, request.operation.is_listing(), passes) {
            Outcome::Allowed(rule) => Some(rule.constraints).filter(|constraints| !constraints.is_empty()),
            _ => None,
        }
    }

    /// The answer of `sys/capabilities` for these paths, which ignores constraints. It is `deny` only if a rule says so.
    #[must_use]
    pub fn capabilities(&self, paths: &[AclPath]) -> AclCapabilities {
        let found = |(capability, _): (AclCapability, &str)| match self.decide(paths, true, |rule| rule.allows(capability, false))
        {
            Outcome::Allowed(_) => Some(capability),
            _ => None,
        };
        let allowed: AclCapabilities = AclCapability::ALL.into_iter().filter_map(found).collect();
        let is_denied = !allowed.allows_something() && matches!(self.decide(paths, true, |_| false), Outcome::Denied(_));
        if is_denied { [AclCapability::Deny].into_iter().collect() } else { allowed }
    }

    /// Whether the token also has native rules that allow something.
    #[must_use]
    pub fn has_native_rules(&self) -> bool {
        self.has_native_rules
    }

    /// Whether the token is shown the mount at `prefix`: a rule allows something at it or below it.
    #[must_use]
    pub fn reaches(&self, prefix: &str) -> bool {
        self.rules.reaches(prefix)
    }

    pub(super) fn decide(&self, paths: &[AclPath], is_listing: bool, passes: impl Fn(&MatchedRule) -> bool) -> Outcome {
        if let Some(rule) = &self.poisoned {
            return Outcome::Denied(rule.clone());
        }
        let found: Vec<(&AclPath, MatchedRule)> =
            paths.iter().filter_map(|variant| Some((variant, self.rules.lookup(&variant.path, is_listing)?))).collect();
        let allowed = found.iter().find(|(variant, rule)| variant.kind == AclPathKind::Granting && passes(rule));
        let is_vetoing = |(variant, rule): &&(&AclPath, MatchedRule)| match allowed {
            _ if variant.kind == AclPathKind::Normalized => rule.capabilities.is_deny() || (allowed.is_some() && !passes(rule)),
            // A wide deny that was outranked on the allowed path is outranked on the other paths too.
            Some((own, _)) => rule.capabilities.is_deny() && rule.names_mount() && !pattern::matches(&rule.pattern, &own.path),
            None => rule.capabilities.is_deny(),
        };
        match (found.iter().find(is_vetoing), allowed) {
            (Some((_, rule)), _) if rule.capabilities.is_deny() => Outcome::Denied(rule.clone()),
            (Some((_, rule)), _) => Outcome::NotAllowed(Some(rule.clone())),
            (None, Some((_, rule))) => Outcome::Allowed(rule.clone()),
            (None, None) => {
                let own = found.iter().find(|(variant, _)| variant.kind == AclPathKind::Granting);
                Outcome::NotAllowed(own.map(|(_, rule)| rule.clone()))
            }
        }
    }
}

impl MatchedRule {
    pub(super) fn allows(&self, operation: AclCapability, needs_sudo: bool) -> bool {
        let has = |capability| self.capabilities.has(capability);
        !self.capabilities.is_deny() && has(operation) && (!needs_sudo || has(AclCapability::Sudo))
    }

    /// Converts the rule to the form that verdicts cite.
    pub(super) fn to_rule_ref(&self, capability: Capability) -> RuleRef {
        let rule = Rule {
            environment: None,
            path: PathPattern::verbatim(&self.pattern),
            capabilities: Capabilities::from(capability),
            deny: self.capabilities.is_deny(),
            conditions: Conditions::default(),
        };
        let policy = Policy { name: self.policy.clone(), rules: vec![rule], version: 0, updated: crate::ids::Stamp(0) };
        RuleRef { policy: Arc::new(policy), index: 0 }
    }

    pub(super) fn merge(mut self, other: MatchedRule) -> MatchedRule {
        if !self.capabilities.is_deny() && (other.capabilities.is_deny() || self.is_from_default()) {
            self.policy = other.policy;
        }
        self.capabilities = self.capabilities.union(other.capabilities);
        self.constraints.merge(&other.constraints);
        self.is_built_in &= other.is_built_in;
        self
    }

    fn is_from_default(&self) -> bool {
        self.policy.as_str().rsplit('/').next() == Some(DEFAULT_POLICY)
    }

    /// Whether the pattern names a mount or a namespace, and so is meant for what is stored there.
    fn names_mount(&self) -> bool {
        self.pattern.split('/').take(2).any(|segment| segment != "+" && !segment.ends_with('*'))
    }
}
