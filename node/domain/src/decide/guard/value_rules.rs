//! Manages value rules, and enforces them on writes.

use super::alerts;
use super::inspection::Inspection;
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::guard::{AlertKind, GuardEvent, Reuse, Severity, ValueRule};
use crate::ids::{EnvironmentName, RuleName, SecretPath, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::sealed::{RuleCheck, StoredValueCheck};
use crate::secret::{Secret, SecretType, VersionState};
use crate::state::State;

/// A version that is about to be written, moved, or given another type.
pub(crate) struct Incoming<'a> {
    pub(crate) environment: &'a EnvironmentName,
    pub(crate) path: &'a SecretPath,
    pub(crate) kind: SecretType,
    /// The result of the rule check by the node that had the plaintext.
    pub(crate) checked: Option<&'a RuleCheck>,
    pub(crate) reuse: Option<[u8; 16]>,
    pub(crate) created: Stamp,
    pub(crate) expires: Option<Stamp>,
}

impl RequestContext<'_> {
    pub(super) fn put_rule(&self, rule: ValueRule) -> DecideResult {
        self.permit_system(Capability::Governance, rule.name.as_str())?;
        rule.check()?;
        if let Some(environment) = &rule.environment {
            self.state.environment(environment)?;
        }
        let rules = &self.state.guard.rules;
        let old = rules.rule(&rule.name);
        if old.is_none() && rules.count() >= limits::VALUE_RULES_MAX {
            return Err(Rejection::Limit(format!("the limit of {} value rules is reached", limits::VALUE_RULES_MAX)));
        }
        let version = old.map_or(1, |old| old.version + 1);
        let rule = Box::new(ValueRule { version, updated: self.context.stamp, ..rule });
        Ok((vec![Event::Guard(GuardEvent::RulePut { rule })], CommandReply::Versions(vec![version])))
    }

    pub(super) fn delete_rule(&self, name: RuleName) -> DecideResult {
        self.permit_system(Capability::Governance, name.as_str())?;
        self.state.guard.rules.rule(&name).ok_or_else(|| Rejection::missing(ObjectKind::ValueRule, &name))?;
        Ok((vec![Event::Guard(GuardEvent::RuleDeleted { name })], CommandReply::Done))
    }

    pub(super) fn check_rules(&self, environment: Option<EnvironmentName>) -> DecideResult {
        let subject = environment.as_ref().map_or("", EnvironmentName::as_str);
        self.permit_system(Capability::Governance, subject)?;
        // The result lists secrets, so their environments must be unsealed.
        match &environment {
            Some(name) => {
                self.state.environment(name)?;
                self.state.keys.check_unsealed(name)?;
            }
            None => self.state.environments.keys().try_for_each(|name| self.state.keys.check_unsealed(name))?,
        }
        Ok((vec![Event::Observed { operation: Operation::RuleCheck, environment, subject: String::new() }], CommandReply::Done))
    }

    /// Checks a stored value against the rules for its new path or type. Returns the read record, if a rule inspects the value,
    /// and an alert, if a rule raises one.
    pub(crate) fn check_stored_value(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        kind: SecretType,
        secret: &Secret,
        value_check: Option<&StoredValueCheck>,
    ) -> Result<(Option<Event>, Option<Event>), Rejection> {
        // A destroyed version needs no check, but a deleted one can be undeleted.
        let newest = secret.versions.last().filter(|newest| newest.state != VersionState::Destroyed);
        let Some(newest) = newest else { return Ok((None, None)) };
        let read = self.inspect(&Inspection { environment, secret, version: newest.number, to: path, kind })?;
        let alert = self.state.check_value_rules(
            self.token.principal.as_str(),
            &Incoming {
                environment,
                path,
                kind,
                checked: value_check
                    .filter(|value_check| value_check.value_id == newest.seal.value_id)
                    .map(|value_check| &value_check.checked),
                reuse: newest.reuse.whole(),
                created: newest.created,
                expires: newest.expires.get(),
            },
        )?;
        Ok((read, alert))
    }
}

impl State {
    /// Checks a version against the value rules, and returns an alert if a rule raises one.
    ///
    /// The node that received the plaintext has checked its content. This verifies that it used the current rules, and the type
    /// that the secret will have.
    pub(crate) fn check_value_rules(&self, by: &str, incoming: &Incoming<'_>) -> Result<Option<Event>, Rejection> {
        let rules = &self.guard.rules;
        if rules.is_empty() {
            return Ok(None);
        }
        let Incoming { environment, path, kind, checked, reuse, created, expires } = incoming;
        let expected = (rules.changed(), *kind);
        if checked.is_none_or(|checked| (checked.rules, checked.kind) != expected) {
            return Err(Rejection::RulesMoved { path: path.to_string(), rules: rules.changed() });
        }
        let violation = |rule: &ValueRule, why: String| Rejection::AgainstRule {
            path: path.to_string(),
            environment: environment.to_string(),
            rule: rule.name.to_string(),
            why,
        };
        if let Some((name, why)) = checked.and_then(|checked| checked.broken.clone()) {
            let path = path.to_string();
            let environment = environment.to_string();
            return Err(Rejection::AgainstRule { path, environment, rule: name.to_string(), why });
        }
        let reused_in = reuse.as_ref().and_then(|value| self.other_environment_with(*value, environment));
        let mut reuse_alert = None;
        for rule in rules.rules_for(environment, path, *kind) {
            if rule.is_too_long(*created, *expires) {
                let max = proto_time::duration::exact(rule.ttl_ms_max.unwrap_or(0));
                return Err(violation(rule, format!("a version may be valid for {max} at most")));
            }
            match (reused_in, rule.reuse) {
                // The error does not name the other environment, to which the writer may have no access.
                (Some(_), Reuse::Refuse) => return Err(violation(rule, "the value is used in another environment too".into())),
                (Some(other), Reuse::Alert) => reuse_alert = Some((rule.name.clone(), other.clone())),
                _ => {}
            }
        }
        Ok(reuse_alert.and_then(|(rule, other)| {
            let subject = format!("{environment}:{path}");
            let text = format!("rule {rule}: the value that {by} put at {subject} is used in {other} too");
            alerts::alert(self, AlertKind::Governance, Severity::Warning, &subject, text)
        }))
    }
}
