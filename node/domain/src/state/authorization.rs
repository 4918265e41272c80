//! Who may do what: the rules of a token, asked on the state.

use super::acl::{Extent, Target};
use super::{Permit, Sight, State};
use crate::ids::{EnvironmentName, PolicyName, RoleName};
use crate::policy::vault_settings::{Besides, CONNECTIONS, besides, besides_below};
use crate::policy::{Asking, Capability, Conditions, Explanation, Grants, PolicyView, Verdict};
use crate::rejection::{ALSO_NEEDS, Rejection, SYSTEM};
use crate::token::Token;
use std::collections::BTreeMap;
use std::sync::Arc;

const NATIVE_ONLY: &str = "a Vault policy cannot manage native policies, logins that have them, or another namespace";

impl State {
    /// Asks the token's rules whether it may use `capability` on `subject`.
    ///
    /// # Errors
    /// When no rule allows it or one denies it; the refusal says which.
    pub fn authorize<T: AsRef<str>>(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: T,
    ) -> Result<Permit<T>, Rejection> {
        let verdict = self.judge(asking, capability, environment, subject.as_ref());
        self.permit(&verdict, asking, capability, environment, subject)
    }

    /// Asks the token's rules whether it may list anything at all under `prefix`; what is there makes no difference.
    /// What it is shown is another question: [`State::sight`].
    ///
    /// # Errors
    /// When no rule could allow anything there or one denies all of it; the refusal says which.
    pub fn authorize_listing(
        &self,
        asking: &Asking<'_>,
        environment: &EnvironmentName,
        prefix: String,
    ) -> Result<Permit<String>, Rejection> {
        self.authorize_under(asking, Capability::List, environment, prefix)
    }

    /// Asks the token's rules whether it may use `capability` on anything at all under `prefix`, whatever stands there.
    ///
    /// # Errors
    /// When no rule could allow anything there or one denies all of it; the refusal says which.
    pub fn authorize_under(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: String,
    ) -> Result<Permit<String>, Rejection> {
        let verdict = self.judge_under(asking, capability, environment, &prefix);
        self.permit(&verdict, asking, capability, Some(environment), prefix)
    }

    /// Asks the token's rules whether it may use `capability` on everything that stands under `prefix`, or ever will.
    ///
    /// # Errors
    /// When no rule allows all of it, or one denies any of it at any time; the refusal says which.
    pub fn authorize_all_under(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
    ) -> Result<Permit<String>, Rejection> {
        let verdict = self.judge_by(asking, (capability, Some(environment), prefix), Extent::All, |grants| {
            grants.judge_all_under(capability, environment, prefix, &asking.circumstances())
        });
        let besides = besides_below(capability, environment, prefix).iter().filter(|_| verdict.is_allowed());
        let missing = besides.map(|also| self.judge_one(asking, *also, None, "")).find(|also| !also.is_allowed());
        let verdict = missing.unwrap_or(verdict);
        self.permit(&verdict, asking, capability, Some(environment), prefix.to_owned())
    }

    /// Which rule decides about `capability` on `subject`. Where two rights are needed it is the one that is missing.
    #[must_use]
    pub fn judge(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Verdict {
        self.judge_all_needed((capability, environment, subject), |(capability, environment, subject)| {
            self.judge_one(asking, capability, environment, subject)
        })
    }

    /// Whether [`State::judge`] would allow the token this at some hour and from some place: conditions, and the constraints of Vault
    /// policies, are assumed to be in its favour.
    #[must_use]
    pub fn token_could(
        &self,
        token: &Token,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> bool {
        let asking = Asking::at(token, self.stamp);
        self.judge_assuming(&asking, (capability, environment, subject), |deny, conditions| !deny || conditions.is_empty())
            .is_allowed()
    }

    /// As [`State::judge`], where `applies` says whether a denying or an allowing rule with such conditions applies. The constraints of
    /// Vault policies count as satisfied.
    #[must_use]
    pub fn judge_assuming(
        &self,
        asking: &Asking<'_>,
        target: (Capability, Option<&EnvironmentName>, &str),
        applies: impl Fn(bool, &Conditions) -> bool,
    ) -> Verdict {
        self.judge_all_needed(target, |target| {
            self.judge_by(asking, target, Extent::Possible, |grants| grants.judge_where(target, &applies))
        })
    }

    /// Asks `one` about the target, and about the second permission that it may need.
    fn judge_all_needed(&self, target: Target<'_>, one: impl Fn(Target<'_>) -> Verdict) -> Verdict {
        let ((capability, environment, subject), verdict) = (target, one(target));
        let besides = environment.filter(|_| verdict.is_allowed()).and_then(|home| self.besides(capability, home, subject));
        let Some(besides) = besides else { return verdict };
        let judge = |also: &Capability| match (also, &besides.environment) {
            // In an environment, only administrators of connections need this right besides.
            (Capability::Governance, Some(home)) => of_connection(&besides.subject, |subject| one((*also, Some(home), subject))),
            (also, home) => one((*also, home.as_ref(), &besides.subject)),
        };
        let also = besides.any_of.iter().map(judge).reduce(|one, other| if one.is_allowed() { one } else { other });
        also.unwrap_or(verdict)
    }

    /// The second right that it takes to use `capability` on `subject`, if there is one.
    fn besides(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Option<Besides> {
        besides(capability, environment, subject, |path| self.said_at(environment, path))
    }

    /// The custom metadata of the secret at this path, unless it is deleted. Settings that only Vault has are kept there.
    pub(crate) fn said_at(&self, environment: &EnvironmentName, path: &str) -> Option<&BTreeMap<String, String>> {
        let kept = self.environment(environment).ok()?.secrets.get(path)?;
        kept.live()?;
        Some(&kept.about.custom)
    }

    /// Which rule decides whether the token governs a connection. A rule may name the connection itself, or its path below [`CONNECTIONS`]; a
    /// denial by either counts.
    #[must_use]
    pub fn judge_connection(&self, asking: &Asking<'_>, environment: &EnvironmentName, name: &str) -> Verdict {
        of_connection(name, |subject| self.judge_one(asking, Capability::Governance, Some(environment), subject))
    }

    /// As `authorize`, for `governance` on a connection.
    ///
    /// # Errors
    /// When no rule allows it or one denies it; the refusal says which.
    pub fn authorize_connection(&self, asking: &Asking<'_>, environment: &EnvironmentName, name: &str) -> Result<(), Rejection> {
        let verdict = self.judge_connection(asking, environment, name);
        self.permit(&verdict, asking, Capability::Governance, Some(environment), name).map(drop)
    }

    fn judge_one(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Verdict {
        self.judge_by(asking, (capability, environment, subject), Extent::One, |grants| {
            grants.judge(capability, environment, subject, &asking.circumstances())
        })
    }

    /// Combines the verdict of the token's native rules with its bindings and its Vault policies.
    fn judge_by(
        &self,
        asking: &Asking<'_>,
        target: (Capability, Option<&EnvironmentName>, &str),
        extent: Extent,
        by_rules: impl FnOnce(&Grants) -> Verdict,
    ) -> Verdict {
        let grants = self.grants_of(asking.token);
        if grants.has_acl() {
            return self.judge_with_acl((asking, &grants), target, extent, by_rules(&grants));
        }
        if asking.is_bound_elsewhere(target.1) { Verdict::BoundElsewhere } else { by_rules(&grants) }
    }

    /// Whether a native deny rule or an environment binding refuses this, whatever the token's Vault policies say.
    #[must_use]
    pub fn forbids(&self, asking: &Asking<'_>, capability: Capability, environment: &EnvironmentName, subject: &str) -> bool {
        let verdict = self.grants_of(asking.token).judge(capability, Some(environment), subject, &asking.circumstances());
        asking.is_bound_elsewhere(Some(environment)) || matches!(verdict, Verdict::Denied(_))
    }

    /// Which rule decides whether anything may be listed under `prefix`.
    #[must_use]
    pub fn judge_listing(&self, asking: &Asking<'_>, environment: &EnvironmentName, prefix: &str) -> Verdict {
        self.judge_under(asking, Capability::List, environment, prefix)
    }

    /// Which rule decides whether `capability` can be used on anything at all under `prefix`.
    pub(crate) fn judge_under(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
    ) -> Verdict {
        self.judge_by(asking, (capability, Some(environment), prefix), Extent::Any, |grants| {
            grants.judge_under(capability, environment, prefix, &asking.circumstances())
        })
    }

    /// Which paths of `environment` the token may list.
    #[must_use]
    pub fn sight<'a>(&self, asking: &Asking<'a>, environment: &EnvironmentName) -> Sight<'a> {
        Sight::new(self, *asking, environment.clone())
    }

    /// The verdict, with every rule that is about the request and why it does or does not count.
    #[must_use]
    pub fn explain(
        &self,
        asking: &Asking<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Explanation {
        let verdict = self.judge(asking, capability, environment, subject);
        let grants = self.grants_of(asking.token);
        let with_roles = grants.policies().map(|policy| {
            let given = asking.token.roles.iter().filter(|name| self.gives(name, &policy.name));
            let named = asking.token.policies.contains(&policy.name);
            (policy.clone(), if named { Vec::new() } else { given.cloned().collect() })
        });
        Explanation::of(verdict, with_roles, asking, (capability, environment, subject))
    }

    /// Whether the role gives the policy.
    #[must_use]
    pub fn gives(&self, role: &RoleName, policy: &PolicyName) -> bool {
        self.roles.get(role).is_some_and(|role| role.policies.contains(policy))
    }

    /// Whether the policy denies anything at all.
    pub(crate) fn has_denials(&self, policy: &PolicyName) -> bool {
        self.policy(policy).is_some_and(PolicyView::has_denials)
    }

    /// The rules of a token, made ready to be asked.
    #[must_use]
    pub fn grants_of(&self, token: &Token) -> Arc<Grants> {
        let entity = self.entity_of(token).map(|(entry, _)| (entry.id.0, self.areas.entities.generation.clone()));
        let compile = |policies: &[PolicyName]| {
            let mut grants = Grants::of_views(self.policies_of(policies, &token.roles));
            if grants.has_acl() {
                grants.acl = self.compile_acl(&grants);
            }
            grants
        };
        self.memo.grants(token.accessor, (&token.policies, &token.roles), entity, || self.policies_by_entity(token), compile)
    }

    fn permit<T: AsRef<str>>(
        &self,
        verdict: &Verdict,
        asking: &Asking<'_>,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: T,
    ) -> Result<Permit<T>, Rejection> {
        if verdict.is_allowed() {
            // Checked here too, so that a suspension ends open streams and stops the work that a node does before a decision.
            self.check_not_suspended(asking)?;
            return Ok(Permit { principal: asking.token.principal.clone(), subject });
        }
        let besides = environment.and_then(|environment| self.besides(capability, environment, subject.as_ref()));
        let besides = besides.map(|besides| format!("{ALSO_NEEDS}{} on {:?}, too", besides.any_of[0].word(), besides.subject));
        let is_of_identity = matches!(capability, Capability::Identities | Capability::Policies) && *verdict == Verdict::NoRule;
        let native = (is_of_identity && self.delegation(asking).is_some()).then(|| NATIVE_ONLY.to_owned());
        Err(Rejection::Denied {
            principal: asking.token.principal.to_string(),
            capability: capability.word().into(),
            subject: subject.as_ref().to_owned(),
            environment: environment.map_or_else(|| SYSTEM.to_owned(), ToString::to_string),
            why: native.unwrap_or_else(|| verdict.why(asking.token)) + &besides.unwrap_or_default(),
        })
    }
}

/// The stronger of the verdicts on the name of a connection and on its path.
fn of_connection(name: &str, judge: impl Fn(&str) -> Verdict) -> Verdict {
    let weight = |verdict: &Verdict| match verdict {
        Verdict::NoRule => 0,
        Verdict::Allowed(_) => 1,
        Verdict::Denied(_) | Verdict::BoundElsewhere => 2,
    };
    let (by_name, by_path) = (judge(name), judge(&format!("{CONNECTIONS}{name}")));
    if weight(&by_path) > weight(&by_name) { by_path } else { by_name }
}
