//! Changes of rules, silences and canaries.

use proto_time::duration::single_unit;

use super::{check_length, to_event};
use crate::areas::protection::SILENCE_MS_MAX;
use crate::areas::protection::{ProtectionEvent, Rule, RuleChange, RuleKind, Silence, rule_path};
use crate::decide::{RequestContext, alert, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::rejection::{ObjectKind, Rejection};
use std::sync::Arc;

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn set_rule(ctx: &RequestContext<'_>, kind: RuleKind, change: &RuleChange) -> Events {
    if *change == RuleChange::default() {
        return Err(Rejection::invalid("name at least one setting to change"));
    }
    let old = ctx.state.areas.protection.rule(kind);
    let name = kind.word();
    let rule = Rule { updated: ctx.context.stamp, ..change.apply_to(old)? };
    let switched_off = (old.enabled && !rule.enabled).then(|| {
        let text = format!("{} switched off the detection rule {name}", ctx.token.principal);
        alert(ctx.state, AlertKind::Governance, Severity::Warning, &format!("detection rule {name}"), text)
    });
    let set = to_event(ProtectionEvent::RuleSet { subject: rule_path(name), rule: Arc::new(rule) });
    Ok(std::iter::once(set).chain(switched_off.flatten()).collect())
}

pub(super) fn silence(
    ctx: &RequestContext<'_>,
    rule: RuleKind,
    principal: &str,
    secrets: &str,
    duration_ms: u64,
    reason: &str,
) -> Events {
    let now = ctx.context.stamp;
    check_length("reason", reason)?;
    if reason.trim().is_empty() {
        return Err(Rejection::invalid("a silence needs a reason"));
    }
    if !(1000..=SILENCE_MS_MAX).contains(&duration_ms) {
        return Err(Rejection::invalid(format!("a silence must last between 1s and {}", single_unit(SILENCE_MS_MAX))));
    }
    if !principal.is_empty() && PrincipalName::parse(&principal.replace('*', "a")).is_err() {
        return Err(Rejection::invalid("no principal can match this pattern: write a name such as machine/backup, or machine/*"));
    }
    if !secrets.is_empty() {
        check_secrets_pattern(ctx, rule, secrets)?;
    }
    let protection = &ctx.state.areas.protection;
    let who = &ctx.token.principal;
    let logins = ctx.state.areas.entities.all_logins_of(who);
    let own = || protection.silences(now).filter(|silence| logins.contains(&silence.created_by)).count();
    quota::SILENCES.check(protection.silences(now).count(), who, own)?;
    let silence = Silence {
        id: ctx.seq(0).0,
        rule,
        principal: principal.to_owned(),
        secrets: secrets.to_owned(),
        reason: reason.to_owned(),
        created_by: ctx.token.principal.clone(),
        ends: now.plus_ms(duration_ms),
    };
    let raised = silence_alert(ctx, &silence);
    let silenced = to_event(ProtectionEvent::Silenced { silence: Arc::new(silence) });
    Ok(std::iter::once(silenced).chain(raised).collect())
}

/// Raises an alert for a silence of all principals, which effectively disables its rule. The subject includes the id, so that a
/// later, wider silence is not deduplicated against this one.
fn silence_alert(ctx: &RequestContext<'_>, silence: &Silence) -> Option<Event> {
    if !silence.principal.trim_matches('*').is_empty() {
        return None;
    }
    let name = silence.rule.word();
    let scope = if silence.secrets.is_empty() { String::new() } else { format!(" on {}", silence.secrets) };
    let text = format!("{} silenced the detection rule {name} for all principals{scope}", ctx.token.principal);
    let subject = format!("detection rule {name}: silence {}", silence.id);
    alert(ctx.state, AlertKind::Governance, Severity::Warning, &subject, text)
}

fn check_secrets_pattern(ctx: &RequestContext<'_>, rule: RuleKind, pattern: &str) -> Result<(), Rejection> {
    if !rule.is_about_secrets() {
        return Err(Rejection::invalid(format!("the rule {} can be silenced for principals, but not for secrets", rule.word())));
    }
    let parts = pattern.split_once(':').filter(|(_, path)| SecretPath::parse(&path.replace('*', "a")).is_ok());
    let (environment, _) = parts
        .ok_or_else(|| Rejection::invalid("write the secrets as ENVIRONMENT:PATH, such as production:app/* or *:shared/ca"))?;
    let name = EnvironmentName::parse(&environment.replace('*', "a"))?;
    if environment.contains('*') { Ok(()) } else { ctx.state.environment(&name).map(drop) }
}

pub(super) fn unsilence(ctx: &RequestContext<'_>, id: u64) -> Events {
    let exists = ctx.state.areas.protection.silences(ctx.context.stamp).any(|silence| silence.id == id);
    if exists { Ok(vec![to_event(ProtectionEvent::Unsilenced { id })]) } else { Err(Rejection::missing(ObjectKind::Silence, id)) }
}

pub(super) fn add_canary(ctx: &RequestContext<'_>, environment: &EnvironmentName, path: &SecretPath) -> Events {
    let protection = &ctx.state.areas.protection;
    let secret = ctx.state.environment(environment)?.secret(path)?.id;
    if protection.is_canary(secret) {
        return Err(Rejection::existing(ObjectKind::Canary, path));
    }
    let who = &ctx.token.principal;
    let logins = ctx.state.areas.entities.all_logins_of(who);
    let own = || {
        protection.canaries().filter(|canary| canary.environment == *environment && logins.contains(&canary.created_by)).count()
    };
    quota::CANARIES.check(protection.canaries().len(), format_args!("in {environment}, {who}"), own)?;
    Ok(vec![to_event(ProtectionEvent::CanaryAdded { environment: environment.clone(), path: path.clone(), secret })])
}

pub(super) fn remove_canary(ctx: &RequestContext<'_>, environment: &EnvironmentName, path: &SecretPath) -> Events {
    let secret = ctx.state.environment(environment)?.secrets.get(path).map(|secret| secret.id);
    let secret = secret.filter(|secret| ctx.state.areas.protection.is_canary(*secret));
    let secret = secret.ok_or_else(|| Rejection::missing(ObjectKind::Canary, path))?;
    Ok(vec![to_event(ProtectionEvent::CanaryRemoved { environment: environment.clone(), path: path.clone(), secret })])
}
