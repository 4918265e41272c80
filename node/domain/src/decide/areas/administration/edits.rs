//! Approved edits and removals of policies. They record the same events as direct ones.

use super::grants::end_events;
use super::holder::Holder;
use crate::areas::administration::{Grantee, PolicyEdit, PolicyRemoval};
use crate::decide::RequestContext;
use crate::decide::policies::check_not_root;
use crate::event::Event;
use crate::limits;
use crate::policy::{PolicyView, ROOT};
use crate::rejection::{Reason, Rejection};
use crate::state::State;

pub(super) fn edit(ctx: &RequestContext<'_>, edit: &PolicyEdit) -> Result<Vec<Event>, Rejection> {
    let PolicyEdit { name, rules, if_version } = edit.clone();
    check_not_root(&name)?;
    let version = ctx.state.policy(&name).map_or(0, PolicyView::version);
    if let Some(expected) = if_version.filter(|expected| *expected != version) {
        return Err(Reason::ObjectVersion { object: format!("policy {name}"), found: version, expected }.into());
    }
    let (events, _) = match rules {
        Some(rules) => ctx.write_policy(name, rules)?,
        None => ctx.remove_policy(name)?,
    };
    Ok(events)
}

/// The removal without repeated policies, and with the stored spelling of an entity or group.
pub(super) fn normalize(state: &State, removal: &PolicyRemoval) -> Result<PolicyRemoval, Rejection> {
    if !(1..=limits::TOKEN_POLICIES_MAX).contains(&removal.policies.len()) {
        return Err(Rejection::invalid(format!("name 1 to {} policies to remove", limits::TOKEN_POLICIES_MAX)));
    }
    if removal.policies.iter().any(|policy| policy.as_str() == ROOT) {
        return Err(Rejection::invalid("a change request cannot remove the policy root: omit --propose"));
    }
    let mut removal = removal.clone();
    removal.policies.sort();
    removal.policies.dedup();
    if let Some(Holder::Entry(entry)) = Holder::find(state, &removal.from) {
        removal.from = Grantee::from_entry(entry);
    }
    Ok(removal)
}

pub(super) fn remove(state: &State, PolicyRemoval { from, policies }: &PolicyRemoval) -> Result<Vec<Event>, Rejection> {
    let (kind, name) = from.parts();
    let holder = Holder::find(state, from).ok_or_else(|| Rejection::not_found(kind, name))?;
    if let Some(missing) = policies.iter().find(|policy| !holder.policies().contains(policy)) {
        return Err(Rejection::invalid(format!("{from} does not have the policy {missing}: see `holdfast {kind} get`")));
    }
    let time_limits = state.areas.administration.temporary().filter(|record| {
        record.entry == holder.entry_id() && (record.entry.is_some() || record.to == *from) && policies.contains(&record.policy)
    });
    let kept = holder.policies().iter().filter(|policy| !policies.contains(policy)).cloned().collect();
    Ok(time_limits.flat_map(|record| end_events(state, record)).chain(holder.with_policies(state, kept)).collect())
}
