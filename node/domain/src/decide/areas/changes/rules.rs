//! Setting, weakening and removing the rule of a folder.

use super::record;
use crate::areas::changes::{Change, ChangeRequest, ChangeRule, ChangesEvent, Exception};
use crate::areas::stores::Direction;
use crate::decide::guard::alerts;
use crate::decide::{Desk, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::Capability;
use crate::redaction::holds_token;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

/// A weaker rule is refused by `enforcement`, like any other unapproved change.
pub(super) fn set(desk: &Desk<'_>, rule: &ChangeRule) -> Result<Vec<Event>, Rejection> {
    permit_setting(desk, rule)?;
    let changes = &desk.state.areas.changes;
    if changes.rule(&rule.environment, &rule.folder).is_none() {
        let folders = changes.rules().filter(|other| other.environment == rule.environment).map(|other| other.folder.as_str());
        quota::CHANGE_RULES.check_folder(changes.rules().count(), &rule.folder, folders)?;
    }
    Ok(vec![record(ChangesEvent::RuleSet { rule: completed(desk.state, rule)? })])
}

pub(super) fn reviewed(desk: &Desk<'_>, named: &ChangeRule, after: Option<&ChangeRule>) -> Result<Change, Rejection> {
    permit_setting(desk, named)?;
    let before = desk.state.areas.changes.rule(&named.environment, &named.folder);
    let before = before.ok_or_else(|| Rejection::not_found("approval rule", named.place()))?.clone();
    let after = after.map(|after| completed(desk.state, after)).transpose()?;
    if after.as_ref().is_some_and(|after| *after == before || after.place() != before.place()) {
        return Err(Rejection::invalid(format!("the request would not change the rule of {}", before.place())));
    }
    Ok(Change::Rule { before, after })
}

pub(super) fn effects(desk: &Desk<'_>, before: &ChangeRule, after: Option<&ChangeRule>) -> Result<Vec<Event>, Rejection> {
    let (event, verb) = match after {
        Some(after) => (ChangesEvent::RuleSet { rule: completed(desk.state, after)? }, "changed"),
        None => (ChangesEvent::RuleRemoved { environment: before.environment.clone(), folder: before.folder.clone() }, "removed"),
    };
    let text = format!("{} {verb} the approval rule of {}", desk.token.principal, before.place());
    let alert = alerts::alert(desk.state, AlertKind::Governance, Severity::Note, &before.place(), text);
    Ok(std::iter::once(record(event)).chain(alert).collect())
}

pub(super) fn check_fresh(state: &State, before: &ChangeRule) -> Result<(), Rejection> {
    if state.areas.changes.rule(&before.environment, &before.folder) == Some(before) {
        return Ok(());
    }
    let path = format!("the rule of {}", before.place());
    Err(Rejection::Conflict { path, found: "changed".into(), expected: "as it was reviewed: propose the change again".into() })
}

/// The way out for a team that has lost its approvers. They were notified, and any of them could have rejected the request.
pub(super) fn may_override(desk: &Desk<'_>, request: &ChangeRequest) -> bool {
    matches!(request.change, Change::Rule { .. })
        && desk.holds_root()
        && desk.context.stamp >= request.created.plus_ms(limits::RULE_OVERRIDE_DELAY_MS)
}

pub(super) fn permit_setting(desk: &Desk<'_>, rule: &ChangeRule) -> Result<(), Rejection> {
    permit(desk, Capability::Governance, rule)
}

/// Requires a capability on the whole folder.
pub(super) fn permit(desk: &Desk<'_>, capability: Capability, rule: &ChangeRule) -> Result<(), Rejection> {
    let ChangeRule { environment, folder, .. } = rule;
    let permit = desk.state.authorize_all_under(&desk.asking(), capability, environment, folder);
    permit.map_err(|rejection| desk.sharpened(environment, folder, rejection))?;
    desk.state.environment(environment)?;
    desk.state.keys.check_open(environment)
}

pub(super) fn could_approve(state: &State, rule: &ChangeRule, who: &PrincipalName, now: Stamp) -> bool {
    state.could_approve(who, (&rule.environment, [any_path(rule).as_str()].as_slice()), now)
}

/// Stands for the whole folder: no secret has this name, so only a wildcard matches it.
pub(super) fn any_path(rule: &ChangeRule) -> String {
    format!("{}*", rule.folder)
}

/// Validates a rule, and names the schedules and pull routes that already write to its folder: protecting it must not stop them.
fn completed(state: &State, rule: &ChangeRule) -> Result<ChangeRule, Rejection> {
    if !(1..=limits::APPROVALS_MAX).contains(&rule.approvals) {
        return Err(Rejection::invalid(format!("a rule must require 1 to {} approvals", limits::APPROVALS_MAX)));
    }
    let targets = state.rotation.of(&rule.environment).schedules.keys().filter(|target| rule.is_reached_by(target));
    let routes = state.areas.stores.of(&rule.environment).routes.values();
    let pulls = routes.filter(|route| route.direction == Direction::Pull && rule.overlaps(&route.prefix));
    let mut exceptions: BTreeSet<_> =
        targets.cloned().map(Exception::Schedule).chain(pulls.map(|route| Exception::Route(route.name.clone()))).collect();
    let others: Vec<_> = rule.exceptions.difference(&exceptions).cloned().collect();
    if others.len() > limits::CHANGE_EXCEPTIONS_MAX {
        return Err(Rejection::Limit(format!("a rule can have at most {} exceptions", limits::CHANGE_EXCEPTIONS_MAX)));
    }
    if holds_token(&rule.folder) || others.iter().any(|exception| holds_token(&exception.to_string())) {
        return Err(Rejection::invalid(
            "the rule contains what looks like a token: remove it, and revoke the token if it is real",
        ));
    }
    exceptions.extend(others);
    Ok(ChangeRule { exceptions, ..rule.clone() })
}
