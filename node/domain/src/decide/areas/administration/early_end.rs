//! Ends temporary grants before they expire. That only gives up access, so their requester and their grantee need no permission.

use super::grants::end_events;
use super::holder::Holder;
use crate::areas::administration::{GrantRecord, Grantee};
use crate::decide::RequestContext;
use crate::event::Event;
use crate::identity::user_principal;
use crate::ids::PolicyName;
use crate::limits;
use crate::rejection::Rejection;
use std::collections::BTreeMap;

/// Ends the grants of all these policies, or none. The effects are those of their expiry.
pub(super) fn decide(
    ctx: &RequestContext<'_>,
    grantee: Option<&Grantee>,
    policies: &[PolicyName],
) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    if !(1..=limits::TOKEN_POLICIES_MAX).contains(&policies.len()) {
        return Err(Rejection::invalid(format!("name 1 to {} policies whose grant is to end", limits::TOKEN_POLICIES_MAX)));
    }
    let named = state.areas.administration.temporary().filter(|record| policies.contains(&record.policy));
    let records: Vec<_> = named.filter(|record| is_selected(ctx, grantee, record)).collect();
    for policy in policies {
        // Other people's grants get the same answer as those that do not exist.
        if !records.iter().any(|record| record.policy == *policy) {
            return Err(Rejection::not_found("your temporary grant of", policy));
        }
        if state.has_denials(policy) {
            return Err(Rejection::invalid(format!(
                "the policy {policy} has deny rules, so ending its grant could widen access: wait until it expires, or propose to \
                 remove the policy"
            )));
        }
    }
    let mut events: Vec<_> = records.iter().flat_map(|record| end_events(state, record)).collect();
    // Each holder is written once, because its events are computed from the state before this decision.
    let mut by_holder: BTreeMap<_, Vec<&GrantRecord>> = BTreeMap::new();
    for record in records {
        by_holder.entry(record.entry.ok_or(&record.to)).or_default().push(record);
    }
    for of_holder in by_holder.values() {
        let Some(holder) = Holder::from_record(state, of_holder[0]) else { continue };
        let kept = holder.policies().iter().filter(|policy| !of_holder.iter().any(|record| record.policy == **policy));
        events.extend(holder.with_policies(state, kept.cloned().collect()));
    }
    Ok(events)
}

/// Whether the record is of the grantee that the caller means, and the caller holds or requested it.
fn is_selected(ctx: &RequestContext<'_>, grantee: Option<&Grantee>, record: &GrantRecord) -> bool {
    let state = ctx.state;
    let caller = &ctx.token.principal;
    let is_held = match &record.to {
        Grantee::User(name) => user_principal(name) == *caller,
        _ => state.entity_of(ctx.token).is_some_and(|(entry, _)| record.entry == Some(entry.id)),
    };
    let Some(grantee) = grantee else { return is_held };
    // An entity or group can have been renamed since.
    let is_named = match record.entry {
        Some(id) => Holder::find(state, grantee).and_then(Holder::entry_id) == Some(id),
        None => record.to == *grantee,
    };
    is_named && (is_held || state.areas.entities.all_logins_of(caller).contains(&record.by))
}
