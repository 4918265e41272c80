//! What applying a request does, as sentences for its approvers.

use super::rules;
use node_domain::areas::changes::{Change, ChangeItem, ChangeRule, Exception, Step};
use node_domain::ids::EnvironmentName;
use node_domain::policy::Asking;
use node_domain::{State, quantity};
use std::collections::BTreeMap;

pub(super) fn of(state: &State, asking: Option<&Asking<'_>>, change: &Change) -> Vec<String> {
    match change {
        Change::Secrets { environment, items } => of_secrets(environment, items),
        Change::Admin(change) => state.admin_consequences_for(asking, change),
        Change::Rule { before, after } => {
            let mut sentences = of_rule(state, before, after.as_ref());
            if let Some(covered) = asking.and_then(|asking| rules::coverage(state, asking, before)) {
                let bound = if covered.truncated { "at least " } else { "" };
                let secrets = quantity::count(covered.secrets as usize, "secret", "secrets");
                sentences.push(format!("The rule covers {bound}{secrets} that you can see."));
            }
            sentences
        }
    }
}

/// One sentence for each kind of step.
fn of_secrets(environment: &EnvironmentName, items: &[ChangeItem]) -> Vec<String> {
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

fn of_rule(state: &State, before: &ChangeRule, after: Option<&ChangeRule>) -> Vec<String> {
    let place = before.place();
    let Some(after) = after else {
        return vec![format!("Changes in {place} no longer need approval, unless another rule covers them.")];
    };
    let name = |exception: &Exception| match exception {
        Exception::Principal(principal) => state.label(principal),
        other => other.to_string(),
    };
    let mut sentences = Vec::new();
    if after.approvals != before.approvals {
        let approvals = quantity::count(after.approvals as usize, "approval", "approvals");
        sentences.push(format!("Changes in {place} need {approvals} instead of {}.", before.approvals));
    }
    for added in after.exceptions.difference(&before.exceptions) {
        sentences.push(format!("{} is permanently exempt from the approval rule of {place}.", name(added)));
    }
    for removed in before.exceptions.difference(&after.exceptions) {
        sentences.push(format!("{} is no longer exempt from the approval rule of {place}.", name(removed)));
    }
    sentences
}
