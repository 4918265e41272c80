//! Authorization: evaluates a token's policies against the state.
//!
//! Policies have two languages: native rules, and Vault's, in which the most specific pattern decides alone. `State::policy`
//! returns a `PolicyView`, `Native` or `Vault`.
//!
//! - `State::evaluate` combines both evaluators, and decides whether a request is allowed.
//! - `State::token_could` and `State::could_access` ask whether a token or principal could be allowed at some time. They use the
//!   same code, with conditions assumed in their favour.
//! - `State::evaluate_assuming` tells `node/areas/src/access` who can reach a path, now or in the past.

use super::acl::{Extent, Target};
use super::{ListFilter, Permit, State};
use crate::ids::{EnvironmentName, PolicyName, RoleName};
use crate::policy::vault_settings::{CONNECTIONS, ExtraPermission, ROLE_IDS, extra_capabilities_under, extra_permission};
use crate::policy::{AccessContext, Capability, Conditions, Explanation, Grants, PolicyView, Verdict};
use crate::rejection::{Access, Rejection, SYSTEM};
use crate::token::Token;
use std::collections::BTreeMap;
use std::sync::Arc;

const NATIVE_ONLY: &str = "a Vault policy cannot manage native policies, logins that have them, or another namespace";

impl State {
    /// Checks that the token may use `capability` on `subject`.
    ///
    /// # Errors
    /// If no rule allows it or one denies it; the error says which.
    pub fn authorize<T: AsRef<str>>(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: T,
    ) -> Result<Permit<T>, Rejection> {
        let verdict = self.evaluate(access, capability, environment, subject.as_ref());
        self.permit(&verdict, access, capability, environment, subject)
    }

    /// Checks that the token may list something under `prefix`, regardless of what exists there. [`State::list_filter`] decides
    /// which paths it sees.
    ///
    /// # Errors
    /// If no rule could allow anything there or one denies all of it; the error says which.
    pub fn authorize_listing(
        &self,
        access: &AccessContext<'_>,
        environment: &EnvironmentName,
        prefix: String,
    ) -> Result<Permit<String>, Rejection> {
        self.authorize_under(access, Capability::List, environment, prefix)
    }

    /// Checks that the token may use `capability` on some path under `prefix`, regardless of what exists there.
    ///
    /// # Errors
    /// If no rule could allow anything there or one denies all of it; the error says which.
    pub fn authorize_under(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: String,
    ) -> Result<Permit<String>, Rejection> {
        let verdict = self.evaluate_under(access, capability, environment, &prefix);
        self.permit(&verdict, access, capability, Some(environment), prefix)
    }

    /// Checks that the token may use `capability` on every present and future path under `prefix`.
    ///
    /// # Errors
    /// If no rule allows all of it, or one denies any of it at any time; the error says which.
    pub fn authorize_all_under(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
    ) -> Result<Permit<String>, Rejection> {
        let verdict = self.evaluate_with(access, (capability, Some(environment), prefix), Extent::All, |grants| {
            grants.evaluate_all_under(capability, environment, prefix, &self.condition_context(access, grants))
        });
        let extra = extra_capabilities_under(capability, environment, prefix).iter().filter(|_| verdict.is_allowed());
        let missing = extra.map(|second| self.evaluate_one(access, *second, None, "")).find(|second| !second.is_allowed());
        let verdict = missing.unwrap_or(verdict);
        self.permit(&verdict, access, capability, Some(environment), prefix.to_owned())
    }

    /// Evaluates `capability` on `subject`. If two permissions are needed and one is missing, returns the verdict for that one.
    #[must_use]
    pub fn evaluate(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Verdict {
        self.evaluate_required((capability, environment, subject), |(capability, environment, subject)| {
            self.evaluate_one(access, capability, environment, subject)
        })
    }

    /// Whether a secret exists that the caller may update, in an environment that is not sealed. This reveals no more than the error
    /// of a conditional write.
    #[must_use]
    pub fn may_overwrite(
        &self,
        access: &AccessContext<'_>,
        environment: &EnvironmentName,
        path: &crate::ids::SecretPath,
    ) -> bool {
        self.evaluate(access, Capability::Update, Some(environment), path.as_str()).is_allowed()
            && self.check_unsealed_at(environment, path.as_str()).is_ok()
            && self.check_protective_seal(Some(&access.token.accessor), environment, access.now).is_ok()
            && self.environment(environment).is_ok_and(|found| found.secrets.contains_key(path))
    }

    /// Whether [`State::evaluate`] could allow this at some time and from some address: conditions, and the constraints of Vault
    /// policies, are assumed to be in the token's favour.
    #[must_use]
    pub fn token_could(
        &self,
        token: &Token,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> bool {
        let access = AccessContext::at(token, self.stamp);
        self.evaluate_assuming(&access, (capability, environment, subject), |deny, conditions| !deny || conditions.is_empty())
            .is_allowed()
    }

    /// Like [`State::evaluate`], but `applies` decides whether a deny or allow rule with given conditions applies. The
    /// constraints of Vault policies are assumed to be satisfied.
    #[must_use]
    pub fn evaluate_assuming(
        &self,
        access: &AccessContext<'_>,
        target: (Capability, Option<&EnvironmentName>, &str),
        applies: impl Fn(bool, &Conditions) -> bool,
    ) -> Verdict {
        self.evaluate_required(target, |target| {
            self.evaluate_with(access, target, Extent::Possible, |grants| self.evaluate_rules(grants, target, &applies))
        })
    }

    /// Runs `check` on the target, and on the extra permission that it may need.
    fn evaluate_required(&self, target: Target<'_>, check: impl Fn(Target<'_>) -> Verdict) -> Verdict {
        let (capability, environment, subject) = target;
        let verdict = check(target);
        let extra = environment.filter(|_| verdict.is_allowed()).and_then(|env| self.extra_permission(capability, env, subject));
        let Some(extra) = extra else { return verdict };
        let check_extra = |second: &Capability| match (second, &extra.environment) {
            // Within an environment, only the administrator secrets of connections need this extra permission.
            (Capability::Governance, Some(env)) => {
                connection_verdict(&extra.subject, |subject| check((*second, Some(env), subject)))
            }
            (second, env) => check((*second, env.as_ref(), &extra.subject)),
        };
        let second = extra.any_of.iter().map(check_extra).reduce(|check, other| if check.is_allowed() { check } else { other });
        second.unwrap_or(verdict)
    }

    /// The additional permission needed to use `capability` on `subject`, if any.
    fn extra_permission(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Option<ExtraPermission> {
        extra_permission(capability, environment, subject, |path| self.custom_metadata(environment, path))
    }

    /// The custom metadata of the secret at this path, unless it is deleted. Vault-only settings are stored there.
    pub(crate) fn custom_metadata(&self, environment: &EnvironmentName, path: &str) -> Option<&BTreeMap<String, String>> {
        let secret = self.environment(environment).ok()?.secrets.get(path)?;
        secret.live()?;
        Some(&secret.about.custom)
    }

    /// Evaluates `governance` on a connection. A rule may name the connection itself, or its path below [`CONNECTIONS`]; a denial
    /// of either wins.
    #[must_use]
    pub fn evaluate_connection(&self, access: &AccessContext<'_>, environment: &EnvironmentName, name: &str) -> Verdict {
        connection_verdict(name, |subject| self.evaluate_one(access, Capability::Governance, Some(environment), subject))
    }

    /// As `authorize`, for `governance` on a connection.
    ///
    /// # Errors
    /// When no rule allows it or one denies it; the refusal says which.
    pub fn authorize_connection(
        &self,
        access: &AccessContext<'_>,
        environment: &EnvironmentName,
        name: &str,
    ) -> Result<(), Rejection> {
        let verdict = self.evaluate_connection(access, environment, name);
        self.permit(&verdict, access, Capability::Governance, Some(environment), name).map(drop)
    }

    fn evaluate_one(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Verdict {
        let target = (capability, environment, subject);
        self.evaluate_with(access, target, Extent::One, |grants| {
            let context = self.condition_context(access, grants);
            self.evaluate_rules(grants, target, |deny, conditions| conditions.unmet(deny, &context).is_none())
        })
    }

    /// Combines the verdict of the token's native rules with its bindings, its scope and its Vault policies.
    pub(super) fn evaluate_with(
        &self,
        access: &AccessContext<'_>,
        target: (Capability, Option<&EnvironmentName>, &str),
        extent: Extent,
        by_rules: impl FnOnce(&Grants) -> Verdict,
    ) -> Verdict {
        if let Some(scope) = self.excluding_scope(access.token, target, extent) {
            return Verdict::Restricted(Box::new(scope));
        }
        if let Some(proxy) = self.own_proxy_with_key(access.token, target) {
            return Verdict::ProxyKey(proxy);
        }
        let grants = self.grants_of(access.token);
        if grants.has_acl() {
            return self.evaluate_with_acl(access, &grants, target, extent, by_rules(&grants));
        }
        if access.is_out_of_scope(target.1) { Verdict::OutOfScope } else { by_rules(&grants) }
    }

    /// Whether a native deny rule, an environment binding or a scope refuses this, whatever the token's Vault policies say.
    #[must_use]
    pub fn forbids(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        subject: &str,
    ) -> bool {
        let grants = self.grants_of(access.token);
        let verdict = grants.evaluate(capability, Some(environment), subject, &self.condition_context(access, &grants));
        access.is_out_of_scope(Some(environment))
            || matches!(verdict, Verdict::Denied(_))
            || self.excluding_scope(access.token, (capability, Some(environment), subject), Extent::One).is_some()
    }

    /// Evaluates whether anything may be listed under `prefix`.
    #[must_use]
    pub fn evaluate_listing(&self, access: &AccessContext<'_>, environment: &EnvironmentName, prefix: &str) -> Verdict {
        self.evaluate_under(access, Capability::List, environment, prefix)
    }

    /// Evaluates whether `capability` may be used on some path under `prefix`.
    pub(crate) fn evaluate_under(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
    ) -> Verdict {
        self.evaluate_with(access, (capability, Some(environment), prefix), Extent::Any, |grants| {
            grants.evaluate_under(capability, environment, prefix, &self.condition_context(access, grants))
        })
    }

    /// Returns a filter for the paths of `environment` that the token may list.
    #[must_use]
    pub fn list_filter<'a>(&self, access: &AccessContext<'a>, environment: &EnvironmentName) -> ListFilter<'a> {
        ListFilter::new(self, *access, environment.clone())
    }

    /// Returns the verdict, with every rule that matches the request and why it does or does not apply.
    #[must_use]
    pub fn explain(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Explanation {
        let verdict = self.evaluate(access, capability, environment, subject);
        let grants = self.grants_of(access.token);
        let with_roles = grants.policies().map(|policy| {
            let given = access.token.roles.iter().filter(|name| self.role_has_policy(name, &policy.name));
            let named = access.token.policies.contains(&policy.name);
            (policy.clone(), if named { Vec::new() } else { given.cloned().collect() })
        });
        let context = self.condition_context(access, &grants);
        Explanation::new(verdict, with_roles, &context, |policy, rule| {
            rule.matches(capability, environment, subject)
                && self.is_rule_considered(policy, rule, (capability, environment, subject))
        })
    }

    /// Whether the role includes the policy.
    #[must_use]
    pub fn role_has_policy(&self, role: &RoleName, policy: &PolicyName) -> bool {
        self.roles.get(role).is_some_and(|role| role.policies.contains(policy))
    }

    /// Whether the policy denies anything at all.
    pub(crate) fn has_denials(&self, policy: &PolicyName) -> bool {
        self.policy(policy).is_some_and(PolicyView::has_denials)
    }

    /// Returns the token's compiled rules, which are cached. A scoped token has its parent's, of which its scope allows only a part.
    #[must_use]
    pub fn grants_of(&self, token: &Token) -> Arc<Grants> {
        let token = self.policy_holder(token);
        let entity = self.entity_of(token).map(|(entry, _)| (entry.id.0, self.areas.entities.generation.clone()));
        let compile = |policies: &[PolicyName]| {
            let mut grants = Grants::from_views(self.policies_of(policies, &token.roles));
            if grants.has_acl() {
                grants.acl = self.compile_acl(&grants);
            }
            grants
        };
        self.grants_cache.grants(
            token.accessor,
            &self.own_policies(token),
            &token.roles,
            entity,
            || self.policies_by_entity(token),
            compile,
        )
    }

    pub(super) fn permit<T: AsRef<str>>(
        &self,
        verdict: &Verdict,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: T,
    ) -> Result<Permit<T>, Rejection> {
        if verdict.is_allowed() {
            // Checked here too, so that a suspension ends open streams and stops the work that a node does before a decision.
            self.check_not_suspended(access)?;
            return Ok(Permit { principal: access.token.principal.clone(), subject });
        }
        let extra = environment.and_then(|environment| self.extra_permission(capability, environment, subject.as_ref()));
        let extra = extra.map_or(String::new(), |extra| {
            // A role id can be a credential, and this text is recorded.
            let on =
                if subject.as_ref().starts_with(ROLE_IDS) { "the role id".to_owned() } else { format!("{:?}", extra.subject) };
            format!("; it takes {} on {on}, too", extra.any_of[0].word())
        });
        let denied = Access {
            principal: access.token.principal.to_string(),
            capability: capability.word().into(),
            subject: subject.as_ref().to_owned(),
            environment: environment.map_or_else(|| SYSTEM.to_owned(), ToString::to_string),
        };
        let lacks_admin_rule = matches!(capability, Capability::Identities | Capability::Policies) && *verdict == Verdict::NoRule;
        let denial = if lacks_admin_rule && self.delegation(access).is_some() {
            Rejection::denied(denied, NATIVE_ONLY)
        } else {
            verdict.denial(denied, access.token)
        };
        let target = (capability, environment, subject.as_ref());
        let advice = self.authority_advice(access, target).filter(|_| *verdict == Verdict::NoRule);
        Err(denial.with_detail(&advice.unwrap_or(extra)))
    }
}

/// The stronger of the verdicts on the name of a connection and on its path.
fn connection_verdict(name: &str, evaluate: impl Fn(&str) -> Verdict) -> Verdict {
    let weight = |verdict: &Verdict| match verdict {
        Verdict::NoRule => 0,
        Verdict::Allowed(_) => 1,
        Verdict::Denied(_) | Verdict::OutOfScope | Verdict::Restricted(_) | Verdict::ProxyKey(_) => 2,
    };
    let by_name = evaluate(name);
    let by_path = evaluate(&format!("{CONNECTIONS}{name}"));
    if weight(&by_path) > weight(&by_name) { by_path } else { by_name }
}
