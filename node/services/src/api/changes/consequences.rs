//! What applying a request does, as sentences for its approvers.

use super::rules;
use node_domain::areas::changes::{Change, ChangeItem, ChangeRule, Exception, Step};
use node_domain::ids::EnvironmentName;
use node_domain::policy::AccessContext;
use node_domain::{State, quantity};
use std::collections::BTreeMap;

pub(super) fn describe(state: &State, access: Option<&AccessContext<'_>>, change: &Change) -> Vec<String> {
    match change {
        Change::Secrets { environment, items } => describe_secrets(environment, items),
        Change::Admin(change) => state.admin_consequences_for(access, change),
        Change::Rule { before, after } => {
            let mut sentences = describe_rule(state, before, after.as_ref());
            if let Some(covered) = access.and_then(|access| rules::coverage(state, access, before)) {
                let bound = if covered.truncated { "at least " } else { "" };
                let secrets = quantity::count(covered.secrets as usize, "secret", "secrets");
                sentences.push(format!("The rule covers {bound}{secrets} that you can see."));
            }
            sentences
        }
    }
}

/// One sentence for each kind of step.
fn describe_secrets(environment: &EnvironmentName, items: &[ChangeItem]) -> Vec<String> {
    let mut by_effect: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for item in items {
        let effect = match item.step {
            Step::Put(_) | Step::Copy { .. } if item.reviewed.is_none() => "Creates",
            Step::Put(_) | Step::Copy { .. } | Step::Rollback { .. } => "Replaces the whole value of",
            Step::Patch => "Changes fields of",
            Step::Delete(_) => "Reversibly deletes versions of",
            Step::Undelete(_) => "Restores deleted versions of",
            Step::Destroy(_) => "Permanently destroys versions of",
            Step::Metadata(_) => "Changes the metadata of",
            Step::Move { .. } => "Changes the path, and with it the policies and rules, of",
        };
        by_effect.entry(effect).or_default().push(item.path.as_str());
    }
    let sentence = |(effect, paths): (&str, Vec<&str>)| match paths.as_slice() {
        [path] => format!("{effect} {path} in {environment}."),
        _ => format!("{effect} {} secrets in {environment}.", paths.len()),
    };
    by_effect.into_iter().map(sentence).collect()
}

fn describe_rule(state: &State, before: &ChangeRule, after: Option<&ChangeRule>) -> Vec<String> {
    let scope = before.location();
    let Some(after) = after else {
        return vec![format!("Changes in {scope} no longer need approval, unless another rule covers them.")];
    };
    let name = |exception: &Exception| match exception {
        Exception::Principal(principal) => state.label(principal),
        other => other.to_string(),
    };
    let mut sentences = Vec::new();
    if after.approvals != before.approvals {
        let approvals = quantity::count(after.approvals as usize, "approval", "approvals");
        sentences.push(format!("Changes in {scope} need {approvals} instead of {}.", before.approvals));
    }
    if after.has_auto_apply() != before.has_auto_apply() {
        let verb = if after.has_auto_apply() { "are" } else { "are no longer" };
        sentences.push(format!("Changes in {scope} {verb} applied with their last approval."));
    }
    for added in after.exempt_writers().difference(&before.exempt_writers()) {
        sentences.push(format!("{} is permanently exempt from the approval rule of {scope}.", name(added)));
    }
    for removed in before.exempt_writers().difference(&after.exempt_writers()) {
        sentences.push(format!("{} is no longer exempt from the approval rule of {scope}.", name(removed)));
    }
    sentences
}
