//! Prevents moving, replacing or disabling a Vault API mount that serves a folder protected by a change rule.
//!
//! Replacing a mount writes no protected secret, but clients would read different values at the same path. That would bypass
//! the approval that the rule requires.

use crate::areas::changes::ChangeRule;
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::operation::Effect;
use crate::policy::vault_settings::{FOLDER, MOUNTS, UNMOUNTED, VAULT_ENV};
use crate::rejection::Rejection;
use crate::state::State;

const ADVICE: &str = "first have the rule removed, with `holdfast change rule delete --propose`";

/// The settings that determine which secrets a mount serves.
#[derive(PartialEq, Eq)]
struct Target<'a> {
    folder: Option<&'a String>,
    kind: Option<&'a String>,
    is_disabled: bool,
}

pub(super) fn check(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    let mounts: Vec<&str> = events.iter().flat_map(changed_settings).filter_map(|path| path.strip_prefix(MOUNTS)).collect();
    if mounts.is_empty() {
        return Ok(());
    }
    let before = ctx.state;
    let after = ctx.state.after_events(events, ctx.context.stamp, &ctx.token.principal)?;
    for mount in mounts.into_iter().filter(|mount| target(before, mount) != target(&after, mount)) {
        // Moving a mount first creates a second mount for the same folder. So treat the change as a move if an enabled mount
        // already serves that folder.
        let folder = target(&after, mount).and_then(|new| new.folder);
        let is_move = before
            .vault_mounts(MOUNTS)
            .iter()
            .any(|(other, _)| target(before, other).is_some_and(|old| !old.is_disabled && old.folder == folder));
        let is_affected = |rule: &&ChangeRule| serves(before, mount, rule) || (is_move && protects(rule, folder));
        if let Some(rule) = before.areas.changes.rules().find(is_affected) {
            return Err(rule.refusal(format!("moving, replacing or disabling the mount {mount}/"), ADVICE));
        }
    }
    Ok(())
}

fn changed_settings(event: &Event) -> Vec<&str> {
    let target = event.audit_target();
    match event {
        _ if target.environment != VAULT_ENV || event.operation().effect() != Effect::SecretChange => Vec::new(),
        Event::SecretRenamed { from, to, .. } => vec![from.as_str(), to.as_str()],
        _ => vec![target.subject],
    }
}

fn target<'a>(state: &'a State, mount: &str) -> Option<Target<'a>> {
    let settings = state.custom_metadata(&EnvironmentName::parse(VAULT_ENV).ok()?, &format!("{MOUNTS}{mount}"))?;
    Some(Target { folder: settings.get(FOLDER), kind: settings.get("type"), is_disabled: settings.contains_key(UNMOUNTED) })
}

/// Whether the Vault API serves secrets protected by `rule` at `path`, through a mount at that path or at a parent path.
fn serves(state: &State, path: &str, rule: &ChangeRule) -> bool {
    let environment = rule.environment.as_str();
    let mut mounts = path.match_indices('/').map(|(at, _)| path.split_at(at)).chain([(path, "")]);
    mounts.any(|(mount, rest)| match target(state, mount) {
        Some(found) if found.is_disabled => false,
        Some(found) if found.folder.is_some() => protects(rule, found.folder),
        // No folder is configured, so check the built-in mounts: `secret/` serves the caller's own environment, while
        // `<environment>/` and `<environment>/secret/` serve the named one. Other paths below an environment's name belong to
        // its Vault namespace.
        _ => {
            let is_built_in = mount == "secret" || matches!(mount.strip_prefix(environment), Some("" | "/secret"));
            environment != VAULT_ENV && is_built_in && matches!(rest.split('/').nth(1), None | Some("data"))
        }
    })
}

fn protects(rule: &ChangeRule, folder: Option<&String>) -> bool {
    rule.environment.as_str() == VAULT_ENV && folder.is_some_and(|folder| folder.starts_with("kv/") && rule.overlaps(folder))
}
