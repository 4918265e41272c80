//! The `ValueRules` service: requirements that new secret values must meet.

use crate::api::convert;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::engine::View;
use node_core::engine::rules::check_rule;
use node_core::status::Refused;
use node_domain::guard::{CharacterClasses, GuardCommand, Reuse, ValueRule};
use node_domain::ids::{EnvironmentName, RuleName, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::{AccessContext, Capability, PathPattern};
use node_domain::secret::{Secret, SecretType};
use node_domain::state::Environment;
use node_domain::{Command, Rejection};
use proto::v1;
use std::sync::Arc;

/// Handlers of the `ValueRules` service.
pub(crate) struct ValueRulesService(pub(crate) Arc<ServiceContext>);

/// Maximum number of findings that one check returns.
const FINDINGS_MAX: usize = 1000;

fn guard_command(command: GuardCommand) -> Command {
    Command::Guard(Box::new(command))
}

impl ValueRulesService {
    /// Parses a rule and validates its regex and schema. That is expensive, so it runs after the permission check, on a blocking
    /// thread.
    async fn validate_rule(&self, caller: &Caller, requested: v1::ValueRule) -> Result<ValueRule, Rejection> {
        self.0.authorize(caller, Capability::Governance, None, &requested.name).await?;
        let has_format = !requested.classes.is_empty() || !requested.regex.is_empty() || !requested.json_schema.is_empty();
        let parsed = tokio::task::spawn_blocking(move || parse(&requested)).await;
        let rule = parsed.map_err(|error| Rejection::NodeFault(Refused::fault("test a value rule", &error).to_string()))??;
        let has_bounds = rule.length_min > 0 || rule.length_max > 0 || rule.ttl_ms_max.is_some();
        if !has_bounds && !has_format && rule.reuse == Reuse::Allow {
            let name = &rule.name;
            return Err(Rejection::invalid(format!(
                "the rule {name} has no constraints, so it would accept every value: add one, such as a minimum length"
            )));
        }
        Ok(rule)
    }
}

served! { value_rules_server::ValueRules for ValueRulesService }

impl ValueRulesService {
    async fn put(&self, call: Call<v1::PutValueRuleRequest>) -> Reply<v1::ValueRule> {
        let (caller, message) = self.0.receive_change(call, Operation::RulePut);
        let requested = message.rule.clone().unwrap_or_default();
        let command =
            self.validate_rule(&caller, requested.clone()).await.map(|rule| guard_command(GuardCommand::PutRule(Box::new(rule))));
        let done = self.0.submit(&caller, &message, command).await?;
        let name = RuleName::parse(&requested.name)?;
        let rule = done.view.state.guard().rules.rule(&name);
        let rule = rule.ok_or_else(|| Refused::not_found(format!("rule {name} was deleted meanwhile")))?;
        Ok(to_proto(rule))
    }

    async fn delete(&self, call: Call<v1::DeleteValueRuleRequest>) -> Reply<v1::DeleteValueRuleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::RuleDelete);
        let parse = || Ok::<_, Rejection>(guard_command(GuardCommand::DeleteRule { name: RuleName::parse(&message.name)? }));
        let done = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::DeleteValueRuleResponse { index: done.index })
    }

    async fn list(&self, call: Call<v1::ListValueRulesRequest>) -> Reply<v1::ListValueRulesResponse> {
        let (caller, message) = self.0.receive(call, Operation::RuleList);
        let done = self.0.submit(&caller, &message, Ok(guard_command(GuardCommand::ListRules))).await?;
        let rules = done.view.state.guard().rules.rules().map(|rule| to_proto(rule)).collect();
        Ok(v1::ListValueRulesResponse { rules, index: done.index })
    }

    async fn check(&self, call: Call<v1::CheckValueRulesRequest>) -> Reply<v1::CheckValueRulesResponse> {
        let (caller, message) = self.0.receive(call, Operation::RuleCheck);
        let environment = convert::optional(&message.environment, EnvironmentName::parse);
        let command = environment.clone().map(|environment| guard_command(GuardCommand::CheckRules { environment }));
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = environment?;
        let view = done.view;
        // Scans every secret, so it runs on a blocking thread.
        let scanned = tokio::task::spawn_blocking(move || scan_secrets(&view, &caller, environment.as_ref())).await;
        let mut response = scanned.map_err(|error| Refused::fault("look for values that break rules", &error))?;
        response.index = done.index;
        Ok(response)
    }
}

pub fn parse(requested: &v1::ValueRule) -> Result<ValueRule, Rejection> {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let rule = ValueRule {
        name: RuleName::parse(&requested.name)?,
        kind: convert::optional(&requested.r#type, SecretType::parse)?,
        environment: convert::optional(&requested.environment, EnvironmentName::parse)?,
        path: convert::optional(&requested.path, PathPattern::parse)?,
        length_min: requested.min_length,
        length_max: requested.max_length,
        classes: CharacterClasses::parse(requested.classes.iter().map(String::as_str))?,
        regex: text(&requested.regex),
        json_schema: text(&requested.json_schema),
        reuse: convert::optional(&requested.reuse, Reuse::parse)?.unwrap_or(Reuse::Allow),
        ttl_ms_max: (requested.ttl_ms_max > 0).then_some(requested.ttl_ms_max),
        version: 0,
        updated: Stamp(0),
    };
    check_rule(&rule)?;
    Ok(rule)
}

pub fn to_proto(rule: &ValueRule) -> v1::ValueRule {
    v1::ValueRule {
        name: rule.name.to_string(),
        r#type: rule.kind.map(|kind| kind.word().to_owned()).unwrap_or_default(),
        environment: rule.environment.as_ref().map(ToString::to_string).unwrap_or_default(),
        path: rule.path.as_ref().map(ToString::to_string).unwrap_or_default(),
        min_length: rule.length_min,
        max_length: rule.length_max,
        classes: rule.classes.words().map(str::to_owned).collect(),
        regex: rule.regex.clone().unwrap_or_default(),
        json_schema: rule.json_schema.clone().unwrap_or_default(),
        reuse: rule.reuse.word().to_owned(),
        ttl_ms_max: rule.ttl_ms_max.unwrap_or(0),
        version: rule.version,
        updated_at_ms: rule.updated.as_ms(),
    }
}

/// Checks the metadata of each secret's newest version against the rules. The values themselves are checked on their next write.
fn scan_secrets(view: &View, caller: &Caller, only: Option<&EnvironmentName>) -> v1::CheckValueRulesResponse {
    let mut response = v1::CheckValueRulesResponse::default();
    let access = caller.token_for_reply(view).ok().map(|token| caller.access(view, token));
    let unchecked = view.state.count_unchecked_for_reuse(access.as_ref(), only);
    response.unchecked_for_reuse = unchecked as u64;
    if unchecked > 0 {
        caller.warn(format!(
            "the check for reused values is incomplete for {unchecked} of the secrets, because only values that you may read are \
             compared: run it with `read` permission in every environment"
        ));
    }
    let envs = view.state.environments().filter(|env| only.is_none_or(|only| *only == env.metadata.name));
    for env in envs {
        for secret in env.secrets.values() {
            response.checked += 1;
            for finding in findings(view, access.as_ref(), env, secret) {
                if response.findings.len() >= FINDINGS_MAX {
                    response.more = true;
                    return response;
                }
                response.findings.push(finding);
            }
        }
    }
    response
}

fn findings(view: &View, access: Option<&AccessContext<'_>>, env: &Environment, secret: &Secret) -> Vec<v1::ValueFinding> {
    let Some(newest) = secret.live() else { return Vec::new() };
    let environment = &env.metadata.name;
    let mut findings = Vec::new();
    let reused_in = access.and_then(|access| view.state.visible_reuse(access, environment, secret));
    for rule in view.state.guard().rules.rules_for(environment, &secret.path, secret.about.kind) {
        let mut report = |why: String| {
            findings.push(v1::ValueFinding {
                environment: environment.to_string(),
                path: secret.path.to_string(),
                version: newest.number,
                rule: rule.name.to_string(),
                why,
            });
        };
        if rule.is_too_long(newest.created, newest.expires.get()) {
            let end = if newest.expires.get().is_some() { "longer than the rule allows" } else { "without an expiry" };
            report(format!("it is valid {end}"));
        }
        if let (Some(other), true) = (reused_in, rule.reuse != Reuse::Allow) {
            report(format!("the same value is used in {other}"));
        }
    }
    findings
}

impl crate::request::RequestScope for v1::PutValueRuleRequest {
    fn subject(&self) -> &str {
        self.rule.as_ref().map_or("", |rule| &rule.name)
    }
}

impl crate::request::RequestScope for v1::CheckValueRulesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

convert::audited_globally! { v1::ListValueRulesRequest, v1::DeleteValueRuleRequest: name }
