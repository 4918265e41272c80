//! Converts a promotion to its protobuf message.

use crate::api::people;
use crate::api::rotation::warnings;
use node_domain::State;
use node_domain::guard::{Difference, Promotion, PromotionItem, PromotionState};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::AccessContext;
use proto::v1;

/// Converts a promotion, masking the differences that the caller may not see.
pub(super) fn promotion(state: &State, access: Option<&AccessContext<'_>>, plan: &Promotion, index: u64) -> v1::Promotion {
    let needed = state.approvals_needed(plan);
    let (reason, written): (String, &[u64]) = match &plan.state {
        PromotionState::Rejected { by, reason } => (format!("{by}: {reason}"), &[]),
        PromotionState::Applied { versions, .. } => (String::new(), versions),
        PromotionState::Open | PromotionState::Cancelled => (String::new(), &[]),
    };
    let new_version = |at: usize| written.get(at).copied().unwrap_or(0);
    let requested_by = plan.requested_by.to_string();
    let approved_by = Vec::from_iter(plan.approved_by.iter().map(ToString::to_string));
    v1::Promotion {
        display_names: people::display_names(state, approved_by.iter().chain([&requested_by])),
        id: plan.id,
        from: plan.from.to_string(),
        to: plan.to.to_string(),
        items: plan.items.iter().enumerate().map(|(at, each)| item(state, access, plan, each, new_version(at))).collect(),
        requested_by,
        created_at_ms: plan.created.as_ms(),
        expires_at_ms: plan.expires().as_ms(),
        approved_by,
        approvals_needed: needed,
        state: plan.word(needed, state.stamp()).to_owned(),
        reason,
        index,
        actions: Vec::new(),
    }
}

fn item(
    state: &State,
    access: Option<&AccessContext<'_>>,
    plan: &Promotion,
    item: &PromotionItem,
    new_version: u64,
) -> v1::PromotionDifference {
    let is_visible = access.is_some_and(|access| state.may_see_difference(access, plan, item));
    let difference = if is_visible {
        item.difference.clone()
    } else {
        Difference { kind: item.difference.kind.masked(), ..Difference::default() }
    };
    v1::PromotionDifference {
        from: item.from.to_string(),
        from_version: item.from_version,
        to: item.to.to_string(),
        to_version: item.to_version,
        kind: difference.kind.word().to_owned(),
        from_bytes: difference.from_bytes,
        to_bytes: difference.to_bytes,
        fields_added: difference.added,
        fields_removed: difference.removed,
        fields_changed: difference.changed,
        from_created_at_ms: created_at_ms(state, &plan.from, &item.from, item.from_version),
        to_created_at_ms: created_at_ms(state, &plan.to, &item.to, item.to_version),
        new_version,
        warning: warnings::for_write(state, &plan.to, item.to.as_str()).filter(|_| is_visible && item.to_version > 0),
    }
}

fn created_at_ms(state: &State, environment: &EnvironmentName, path: &SecretPath, version: u64) -> u64 {
    let env = state.environment(environment).ok();
    let secret = env.and_then(|env| env.secrets.get(path));
    secret.and_then(|secret| secret.version(version)).map_or(0, |version| version.created.as_ms())
}
