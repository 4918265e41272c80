//! Showing and changing rules, silences and canaries.

use super::service::{DetectionService, action_names, protection};
use node_domain::areas::protection::{
    Action, Canary, ProtectionCommand, Rule, RuleChange, RuleKind, SILENCE_MS_DEFAULT, Silence,
};
use node_domain::ids::{EnvironmentName, PrincipalName, SecretPath};
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection, State};
use node_services::api::audit::coverage::SearchDepth;
use node_services::api::{convert, people};
use node_services::request::{Call, Caller, Reply};
use proto::v1;

/// The implicit action of every rule. It is ignored in a list of actions, so a list with only this word clears the other actions.
const ALERT: &str = "alert";

impl DetectionService {
    pub(super) async fn list_rules(&self, call: Call<v1::ListDetectionRulesRequest>) -> Reply<v1::ListDetectionRulesResponse> {
        let (caller, message) = self.services.receive(call, Operation::DetectionList);
        let committed = self.services.submit(&caller, &message, Ok(protection(ProtectionCommand::ListRules))).await?;
        let area = &committed.view.state.areas().protection;
        let now = committed.view.state.stamp();
        Ok(v1::ListDetectionRulesResponse {
            rules: RuleKind::ALL.iter().map(|kind| rule_to_proto(area.rule(*kind))).collect(),
            silences: area.silences(now).map(|silence| silence_to_proto(silence)).collect(),
            index: committed.index,
        })
    }

    pub(super) async fn set_rule(&self, call: Call<v1::SetDetectionRuleRequest>) -> Reply<v1::DetectionRule> {
        let (caller, message) = self.services.receive_change(call, Operation::DetectionSet);
        let command = parse_change(&message).map(|(rule, change)| protection(ProtectionCommand::SetRule { rule, change }));
        let command = match command {
            Ok(command) => self.check_enabled(&caller, &message, &command).await.map(|()| command),
            invalid => invalid,
        };
        let committed = self.services.submit(&caller, &message, command).await?;
        Ok(rule_to_proto(committed.view.state.areas().protection.rule(RuleKind::parse(&message.name)?)))
    }

    /// Refuses settings for a rule that is off, unless the request says whether it is to be on.
    async fn check_enabled(
        &self,
        caller: &Caller,
        message: &v1::SetDetectionRuleRequest,
        command: &node_domain::Command,
    ) -> Result<(), Rejection> {
        let name = &message.name;
        let kind = RuleKind::parse(name)?;
        let is_on = |state: &State| state.areas().protection.rule(kind).enabled;
        let is_settled = message.enabled.is_some() || message.reset || is_on(&self.services.view().state);
        if is_settled || self.services.predict_rejection(caller, command).is_some() {
            return Ok(());
        }
        if is_on(&self.services.current_view(caller).await.state) {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "the rule {name} is off, so this would have no effect: turn it on (--on), or keep it off (--off)"
        )))
    }

    pub(super) async fn silence(&self, call: Call<v1::SilenceDetectionRequest>) -> Reply<v1::DetectionSilence> {
        let (caller, message) = self.services.receive_change(call, Operation::DetectionSilence);
        let v1::SilenceDetectionRequest { principal: name, secrets, duration_ms, reason, .. } = &message;
        let duration_ms = if *duration_ms == 0 { SILENCE_MS_DEFAULT } else { *duration_ms };
        let principal = self.pattern_for(&caller, name).await;
        let command = RuleKind::parse(&message.rule).and_then(|rule| {
            let to_command = |principal: &String| {
                let principal = principal.clone();
                let secrets = secrets.clone();
                let reason = reason.clone();
                protection(ProtectionCommand::Silence { rule, principal, secrets, duration_ms, reason })
            };
            principal
                .as_ref()
                .map(to_command)
                .map_err(|why| people::denial_or(&self.services, &caller, &to_command(name), why.clone()))
        });
        let committed = self.services.submit(&caller, &message, command).await?;
        let principal = principal?;
        if !principal.is_empty() && !principal.contains('*') && matches!(committed.view.state.find_person(&principal), Ok(None)) {
            caller.warn(format!("no login or token has the name {principal} today: check it, unless that job has yet to run"));
        }
        // Find the silence by its target. Its id is its record number, which is below `index` if this request was a retry.
        let state = &committed.view.state;
        let same = state.areas().protection.silences(state.stamp()).filter(|silence| {
            let target = (silence.rule.word(), &silence.principal, &silence.secrets);
            silence.id <= committed.index && target == (message.rule.as_str(), &principal, &message.secrets)
        });
        Ok(silence_to_proto(same.last().ok_or_else(|| Rejection::missing(ObjectKind::Silence, committed.index))?))
    }

    /// Resolves `name` to the principal pattern of a silence. A person's name becomes their login.
    ///
    /// Patterns and unknown names are returned unchanged, so that a job can be silenced before its first run. An unknown email
    /// address is an error.
    async fn pattern_for(&self, caller: &Caller, name: &str) -> Result<String, Rejection> {
        if name.is_empty() || name.contains(['*', '/']) {
            return Ok(name.to_owned());
        }
        let found = people::resolve(&self.services, caller, |state| people::one_login(state, name)).await;
        if let (Err(Rejection::NotFound { .. }), Ok(literal)) = (&found, PrincipalName::parse(name))
            && (!name.contains('@') || people::has_acted(&self.services, &literal, SearchDepth::Disk).await == Some(true))
        {
            return Ok(name.to_owned());
        }
        found.map(|login| login.to_string())
    }

    pub(super) async fn unsilence(&self, call: Call<v1::UnsilenceDetectionRequest>) -> Reply<v1::UnsilenceDetectionResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::DetectionUnsilence);
        let command = protection(ProtectionCommand::Unsilence { id: message.id });
        Ok(v1::UnsilenceDetectionResponse { index: self.services.submit(&caller, &message, Ok(command)).await?.index })
    }

    pub(super) async fn add_canary(&self, call: Call<v1::CanaryRequest>) -> Reply<v1::Canary> {
        let (caller, message) = self.services.receive_change(call, Operation::CanaryAdd);
        let command =
            parse_location(&message).map(|(environment, path)| protection(ProtectionCommand::AddCanary { environment, path }));
        let committed = self.services.submit(&caller, &message, command).await?;
        let state = &committed.view.state;
        let (environment, path) = parse_location(&message)?;
        let canary = state.areas().protection.canary(state.environment(&environment)?.secret(&path)?.id);
        Ok(canary_to_proto(state, canary.ok_or_else(|| Rejection::missing(ObjectKind::Canary, &path))?))
    }

    pub(super) async fn remove_canary(&self, call: Call<v1::CanaryRequest>) -> Reply<v1::RemoveCanaryResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::CanaryRemove);
        let command =
            parse_location(&message).map(|(environment, path)| protection(ProtectionCommand::RemoveCanary { environment, path }));
        Ok(v1::RemoveCanaryResponse { index: self.services.submit(&caller, &message, command).await?.index })
    }

    pub(super) async fn list_canaries(&self, call: Call<v1::ListCanariesRequest>) -> Reply<v1::ListCanariesResponse> {
        let (caller, message) = self.services.receive(call, Operation::CanaryList);
        let committed = self.services.submit(&caller, &message, Ok(protection(ProtectionCommand::ListCanaries))).await?;
        let state = &committed.view.state;
        let canaries = state.areas().protection.canaries().map(|canary| canary_to_proto(state, canary)).collect();
        Ok(v1::ListCanariesResponse { canaries, index: committed.index })
    }
}

pub(super) fn parse_change(message: &v1::SetDetectionRuleRequest) -> Result<(RuleKind, RuleChange), Rejection> {
    let change = RuleChange {
        reset: message.reset,
        enabled: message.enabled,
        threshold: message.threshold,
        window_ms: message.window_ms,
        factor: message.factor,
        learning_ms: message.learning_ms,
        actions: parse_actions(&message.actions)?,
        duration_ms: message.duration_ms,
        reads_per_minute: message.reads_per_minute,
        escalate_after_ms: message.escalate_after_ms,
        escalate_actions: parse_actions(&message.escalate_actions)?,
    };
    Ok((RuleKind::parse(&message.name)?, change))
}

fn parse_actions(words: &[String]) -> Result<Option<Vec<Action>>, Rejection> {
    let actions = words.iter().filter(|word| *word != ALERT).map(|word| Action::parse(word));
    (!words.is_empty()).then(|| actions.collect()).transpose()
}

fn parse_location(message: &v1::CanaryRequest) -> Result<(EnvironmentName, SecretPath), Rejection> {
    Ok((convert::environment(&message.environment)?, convert::path(&message.path)?))
}

pub(crate) fn rule_to_proto(rule: &Rule) -> v1::DetectionRule {
    let defaults = rule.kind.defaults();
    v1::DetectionRule {
        name: rule.kind.word().to_owned(),
        enabled: rule.enabled,
        description: rule.description(),
        threshold: (defaults.threshold > 0).then_some(rule.threshold),
        window_ms: (defaults.window_ms > 0).then_some(rule.window_ms),
        factor: (defaults.factor > 0).then_some(rule.factor),
        learning_ms: (defaults.learning_ms > 0).then_some(rule.learning_ms),
        actions: action_names(&rule.actions),
        duration_ms: rule.duration_ms,
        reads_per_minute: rule.reads_per_minute,
        escalate_after_ms: rule.escalate_after_ms,
        escalate_actions: action_names(&rule.escalate_actions),
        allowed_actions: action_names(rule.kind.allowed_actions()),
        updated_at_ms: rule.updated.as_ms(),
    }
}

fn silence_to_proto(silence: &Silence) -> v1::DetectionSilence {
    v1::DetectionSilence {
        id: silence.id,
        rule: silence.rule.word().to_owned(),
        principal: silence.principal.clone(),
        secrets: silence.secrets.clone(),
        reason: silence.reason.clone(),
        created_by: silence.created_by.to_string(),
        ends_at_ms: silence.ends.as_ms(),
    }
}

fn canary_to_proto(state: &State, canary: &Canary) -> v1::Canary {
    let secret = state.environment(&canary.environment).ok().and_then(|env| env.secret_by_id(canary.secret));
    v1::Canary {
        environment: canary.environment.to_string(),
        path: secret.map(|secret| secret.path.to_string()).unwrap_or_default(),
        created_by: canary.created_by.to_string(),
        created_at_ms: canary.created.as_ms(),
    }
}
