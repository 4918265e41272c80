//! Keys that a rule for secrets does not reach, although its pattern matches: those of certificate authorities
//! ([`authorities`]), and for a pipeline those of its own proxies.
//!
//! Both start at [`SAFE_DEFAULTS_LEVEL`], so that all members decide alike, and answers about earlier times stay as they were.

use super::State;
use super::acl::{Extent, Target};
use crate::areas::pipelines::{PRINCIPAL_PREFIX, Pipeline};
use crate::ids::{EnvironmentName, IdentityName};
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::policy::{AccessContext, Capability, Conditions, Grants, Policy, Rule, Verdict, authorities};
use crate::rejection::Rejection;
use crate::token::Token;

impl State {
    /// Checks the permission for an operation of a CA. Unlike [`State::authorize`], it ignores a secret that has the same path.
    pub(crate) fn authorize_for_authority(
        &self,
        access: &AccessContext<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        subject: &str,
    ) -> Result<(), Rejection> {
        if !self.is_authority_operation(capability, subject) {
            return Ok(());
        }
        let target = (capability, Some(environment), subject);
        let verdict = self.evaluate_with(access, target, Extent::One, |grants| {
            let context = self.condition_context(access, grants);
            self.evaluate_for_authority(grants, target, |deny, conditions| conditions.unmet(deny, &context).is_none())
        });
        self.permit(&verdict, access, capability, Some(environment), subject).map(drop)
    }

    /// The verdict of native rules on one path. `applies` decides whether the conditions of a deny or allow rule hold.
    pub(super) fn evaluate_rules(
        &self,
        grants: &Grants,
        target: Target<'_>,
        applies: impl Fn(bool, &Conditions) -> bool,
    ) -> Verdict {
        let (capability, environment, subject) = target;
        if self.is_about_authority(target) {
            self.evaluate_for_authority(grants, target, applies)
        } else {
            grants.evaluate_with(capability, environment, subject, applies)
        }
    }

    /// Whether a rule whose pattern matches the target takes part in the verdict.
    pub(super) fn is_rule_considered(&self, policy: &Policy, rule: &Rule, target: Target<'_>) -> bool {
        rule.deny || !self.is_about_authority(target) || self.reaches_authorities(policy, rule)
    }

    /// The rules of a policy that match `capability` on a path, whatever their conditions.
    pub fn matching_rules<'a>(
        &'a self,
        policy: &'a Policy,
        capability: Capability,
        environment: &'a EnvironmentName,
        path: &'a str,
    ) -> impl Iterator<Item = &'a Rule> {
        policy.rules.iter().filter(move |rule| {
            rule.matches(capability, Some(environment), path)
                && self.is_rule_considered(policy, rule, (capability, Some(environment), path))
        })
    }

    /// What to add to a denial if a rule for secrets matches the path of a CA.
    pub(super) fn authority_advice(&self, access: &AccessContext<'_>, target: Target<'_>) -> Option<String> {
        let (capability, environment, subject) = target;
        let name = environment.filter(|_| self.is_authority_operation(capability, subject))?;
        let grants = self.grants_of(access.token);
        let is_matched = grants.evaluate(capability, environment, subject, &self.condition_context(access, &grants)).is_allowed();
        is_matched.then(|| {
            let word = capability.word();
            format!("; a rule for secrets does not apply to certificate authorities, so a policy needs {name}:{subject}:{word}")
        })
    }

    /// The proxy of the token's pipeline whose key the target would read.
    pub(super) fn own_proxy_with_key(&self, token: &Token, target: Target<'_>) -> Option<IdentityName> {
        let (Capability::Read, Some(environment), subject) = target else { return None };
        let name = token.principal.as_str().strip_prefix(PRINCIPAL_PREFIX).filter(|_| self.has_safe_defaults())?;
        let pipeline = self.areas.pipelines.get(&IdentityName::parse(name).ok()?)?;
        self.pipeline_proxies(pipeline).into_iter().find(|name| {
            self.areas.proxies.get(environment, name).is_some_and(|proxy| self.proxy_secret_path(proxy).as_str() == subject)
        })
    }

    fn evaluate_for_authority(
        &self,
        grants: &Grants,
        target: Target<'_>,
        applies: impl Fn(bool, &Conditions) -> bool,
    ) -> Verdict {
        let (capability, environment, subject) = target;
        match grants.evaluate_with(capability, environment, subject, &applies) {
            Verdict::Allowed(_) => grants.first_allowing(|policy, rule| {
                rule.matches(capability, environment, subject)
                    && applies(false, &rule.conditions)
                    && self.reaches_authorities(policy, rule)
            }),
            refused => refused,
        }
    }

    /// A pipeline's own rules come from its folders of secrets. The translation of a Vault policy keeps its meaning until its
    /// upgrade is confirmed.
    fn reaches_authorities(&self, policy: &Policy, rule: &Rule) -> bool {
        let is_generated = Pipeline::name_of_policy(&policy.name).is_some_and(|name| self.areas.pipelines.get(&name).is_some());
        (rule.applies_to_authorities() && !is_generated) || self.is_translated(policy)
    }

    /// A secret may have a path such as `ssh/creds/bastion`. A question about that path is then about the secret.
    fn is_about_authority(&self, target: Target<'_>) -> bool {
        let (capability, Some(environment), subject) = target else { return false };
        self.is_authority_operation(capability, subject)
            && !self.environments.get(environment).is_some_and(|found| found.secrets.get(subject).is_some())
    }

    fn is_authority_operation(&self, capability: Capability, subject: &str) -> bool {
        authorities::is_privileged(capability, subject) && self.has_safe_defaults()
    }

    fn has_safe_defaults(&self) -> bool {
        self.members.level() >= SAFE_DEFAULTS_LEVEL
    }
}
