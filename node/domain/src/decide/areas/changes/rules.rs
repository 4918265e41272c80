//! Setting, weakening and removing the rule of a folder.

use super::to_event;
use crate::areas::changes::{Change, ChangeRequest, ChangeRule, ChangesEvent, Exception};
use crate::areas::stores::Direction;
use crate::decide::guard::alerts;
use crate::decide::{RequestContext, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::Capability;
use crate::redaction::contains_token;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::collections::BTreeSet;

/// Sets a folder's rule. If that weakens it, `enforcement` rejects the result like any other unapproved change.
pub(super) fn set(ctx: &RequestContext<'_>, rule: &ChangeRule) -> Result<Vec<Event>, Rejection> {
    permit_setting(ctx, rule)?;
    let changes = &ctx.state.areas.changes;
    if changes.rule(&rule.environment, &rule.folder).is_none() {
        let folders = changes.rules().filter(|other| other.environment == rule.environment).map(|other| other.folder.as_str());
        quota::CHANGE_RULES.check_folder(changes.rules().count(), &rule.folder, folders)?;
    }
    Ok(vec![to_event(ChangesEvent::RuleSet { rule: with_exceptions(ctx.state, rule)? })])
}

pub(super) fn prepare_change(
    ctx: &RequestContext<'_>,
    named: &ChangeRule,
    after: Option<&ChangeRule>,
) -> Result<Change, Rejection> {
    permit_setting(ctx, named)?;
    let before = ctx.state.areas.changes.rule(&named.environment, &named.folder);
    let before = before.ok_or_else(|| Rejection::missing(ObjectKind::ApprovalRule, named.location()))?.clone();
    let after = after.map(|after| with_exceptions(ctx.state, after)).transpose()?;
    if after.as_ref().is_some_and(|after| *after == before || after.location() != before.location()) {
        return Err(Rejection::invalid(format!("the request would not change the rule of {}", before.location())));
    }
    permit_change(ctx, &before, after.as_ref())?;
    Ok(Change::Rule { before, after })
}

pub(super) fn effects(
    ctx: &RequestContext<'_>,
    before: &ChangeRule,
    after: Option<&ChangeRule>,
) -> Result<Vec<Event>, Rejection> {
    let (event, verb) = match after {
        Some(after) => (ChangesEvent::RuleSet { rule: with_exceptions(ctx.state, after)? }, "changed"),
        None => (ChangesEvent::RuleRemoved { environment: before.environment.clone(), folder: before.folder.clone() }, "removed"),
    };
    let text = format!("{} {verb} the approval rule of {}", ctx.token.principal, before.location());
    let alert = alerts::alert(ctx.state, AlertKind::Governance, Severity::Note, &before.location(), text);
    Ok(std::iter::once(to_event(event)).chain(alert).collect())
}

pub(super) fn check_fresh(state: &State, before: &ChangeRule) -> Result<(), Rejection> {
    if state.areas.changes.rule(&before.environment, &before.folder) == Some(before) {
        return Ok(());
    }
    let path = format!("the rule of {}", before.location());
    Err(Rejection::Conflict { path, found: "changed".into(), expected: "as it was reviewed: propose the change again".into() })
}

/// Whether root may apply a rule change without approvals, after a delay. This lets a team that has lost its approvers recover.
/// They were notified, and any of them could have rejected the request.
pub(super) fn may_override(ctx: &RequestContext<'_>, request: &ChangeRequest) -> bool {
    matches!(request.change, Change::Rule { .. })
        && ctx.holds_root()
        && ctx.context.stamp >= request.created.plus_ms(limits::RULE_OVERRIDE_DELAY_MS)
}

/// Checks the permission to replace a rule or, without `after`, to remove it.
pub(super) fn permit_change(ctx: &RequestContext<'_>, before: &ChangeRule, after: Option<&ChangeRule>) -> Result<(), Rejection> {
    after.map_or_else(|| permit(ctx, Capability::Governance, before), |after| permit_setting(ctx, after))
}

/// Checks the permission to give a folder this rule. The option `auto_apply` lets others write there, so only a writer may turn it
/// on.
pub(super) fn permit_setting(ctx: &RequestContext<'_>, rule: &ChangeRule) -> Result<(), Rejection> {
    permit(ctx, Capability::Governance, rule)?;
    let stored = ctx.state.areas.changes.rule(&rule.environment, &rule.folder);
    if !rule.has_auto_apply() || stored.is_some_and(ChangeRule::has_auto_apply) {
        return Ok(());
    }
    permit(ctx, Capability::Create, rule).and_then(|()| permit(ctx, Capability::Update, rule)).map_err(|denial| {
        denial
            .with_detail("; auto-apply lets others write to this folder, so only someone who may write all of it can turn it on")
    })
}

/// Requires a capability on the whole folder.
pub(super) fn permit(ctx: &RequestContext<'_>, capability: Capability, rule: &ChangeRule) -> Result<(), Rejection> {
    let ChangeRule { environment, folder, .. } = rule;
    let permit = ctx.state.authorize_all_under(&ctx.access(), capability, environment, folder);
    permit.map_err(|rejection| ctx.classify_denial(environment, folder, rejection))?;
    ctx.state.environment(environment)?;
    ctx.state.keys.check_unsealed(environment)
}

pub(super) fn could_approve(state: &State, rule: &ChangeRule, who: &PrincipalName, now: Stamp) -> bool {
    state.could_approve(who, &rule.environment, [any_path(rule).as_str()].as_slice(), now)
}

/// A path that represents the whole folder: no secret has this name, so only a wildcard matches it.
pub(super) fn any_path(rule: &ChangeRule) -> String {
    format!("{}*", rule.folder)
}

/// Validates a rule, and adds exceptions for the schedules and pull routes that already write to its folder, so that they keep
/// working.
fn with_exceptions(state: &State, rule: &ChangeRule) -> Result<ChangeRule, Rejection> {
    if !(1..=limits::APPROVALS_MAX).contains(&rule.approvals) {
        return Err(Rejection::invalid(format!("a rule must require 1 to {} approvals", limits::APPROVALS_MAX)));
    }
    let targets = state.rotation.environment(&rule.environment).schedules.keys().filter(|target| rule.is_reached_by(target));
    let routes = state.areas.stores.of(&rule.environment).routes.values();
    let pulls = routes.filter(|route| route.direction == Direction::Pull && rule.overlaps(&route.prefix));
    let mut exceptions: BTreeSet<_> =
        targets.cloned().map(Exception::Schedule).chain(pulls.map(|route| Exception::Route(route.name.clone()))).collect();
    let others: Vec<_> = rule.exceptions.difference(&exceptions).cloned().collect();
    if others.len() - usize::from(rule.has_auto_apply()) > limits::CHANGE_EXCEPTIONS_MAX {
        return Err(Rejection::Limit(format!("a rule can have at most {} exceptions", limits::CHANGE_EXCEPTIONS_MAX)));
    }
    if contains_token(&rule.folder) || others.iter().any(|exception| contains_token(&exception.to_string())) {
        return Err(Rejection::invalid(
            "the rule contains what looks like a token: remove it, and revoke the token if it is real",
        ));
    }
    exceptions.extend(others);
    Ok(ChangeRule { exceptions, ..rule.clone() })
}
