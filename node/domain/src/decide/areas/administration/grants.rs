//! Adds policies to a grantee, and removes them when a temporary grant expires.

use super::holder::Holder;
use super::to_event;
use crate::areas::administration::{
    AdministrationEvent, DELEGATION_TTL_MS, EXPIRING_GRANTS_MAX, GrantRecord, GrantTerms, Grantee, PolicyGrant,
    TEMPORARY_GRANT_MS_MAX,
};
use crate::decide::RequestContext;
use crate::decide::policies::PROPOSE;
use crate::event::Event;
use crate::ids::{PolicyName, PrincipalName, Stamp};
use crate::limits;
use crate::policy::{Capability, ROOT};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use proto_time::duration;
use std::collections::BTreeSet;

impl State {
    /// The records of grants, except temporary ones whose policy was removed early. Those are kept until they expire, to revoke
    /// any token that still has the policy.
    pub fn effective_grants(&self) -> impl Iterator<Item = &GrantRecord> {
        self.areas.administration.grants().filter(|record| {
            !record.term.is_temporary()
                || Holder::from_record(self, record).is_some_and(|holder| holder.policies().contains(&record.policy))
        })
    }

    /// The records that the leader has to remove.
    #[must_use]
    pub fn due_grants(&self, now: Stamp) -> Vec<&GrantRecord> {
        let records = || self.areas.administration.grants();
        let expiring: BTreeSet<(&Grantee, &PolicyName)> =
            records().filter(|record| record.term != GrantTerms::Requested).map(|record| (&record.to, &record.policy)).collect();
        let is_in_use = |record: &GrantRecord| {
            Holder::from_record(self, record).is_some_and(|holder| holder.policies().contains(&record.policy))
                || expiring.contains(&(&record.to, &record.policy))
        };
        records().filter(|record| record.term.expiry().map_or_else(|| !is_in_use(record), |expires| expires <= now)).collect()
    }
}

pub(super) fn apply_directly(ctx: &RequestContext<'_>, grant: &PolicyGrant) -> Result<Vec<Event>, Rejection> {
    let grant = normalize(ctx.state, grant)?;
    ctx.permit_system(Capability::Identities, &grant.to.subject())?;
    let flags =
        if grant.ttl_ms == 0 { PROPOSE.to_owned() } else { format!("--duration {} {PROPOSE}", duration::exact(grant.ttl_ms)) };
    ctx.check_grants_to(Some(&grant.to), &grant.policies, &[], &flags)?;
    add(ctx, &grant, &ctx.token.principal, Vec::new(), temporary)
}

pub(super) fn apply_approved(
    ctx: &RequestContext<'_>,
    grant: &PolicyGrant,
    requester: &PrincipalName,
) -> Result<Vec<Event>, Rejection> {
    add(ctx, grant, requester, role_records(ctx.state, grant, requester), temporary)
}

pub(super) fn delegate(
    ctx: &RequestContext<'_>,
    grant: &PolicyGrant,
    requester: &PrincipalName,
) -> Result<Vec<Event>, Rejection> {
    if grant.ttl_ms > 0 {
        return Err(Rejection::invalid(
            "a delegation has a fixed duration, and what it sets up is permanent: omit the time limit",
        ));
    }
    let state = ctx.state;
    let expires = ctx.context.stamp.plus_ms(DELEGATION_TTL_MS);
    let mut records = role_records(state, grant, requester);
    for name in &grant.policies {
        state.check_not_access_policy(name)?;
        let written = state.policy(name).ok_or_else(|| Rejection::missing(ObjectKind::Policy, name))?.updated();
        records.push(record(state, grant, name, requester, GrantTerms::Delegated { expires, written }));
    }
    Ok(vec![granted_event(state, grant, records)?])
}

pub(super) fn expire(state: &State, record: &GrantRecord, now: Stamp) -> Result<Vec<Event>, Rejection> {
    if !state.due_grants(now).contains(&record) {
        return Err(Rejection::not_found("expired grant to", &record.to));
    }
    let mut events = end_events(state, record);
    if let Some(holder) = Holder::from_record(state, record).filter(|_| record.term.is_temporary()) {
        // Do this even if the grantee no longer has the policy: the Vault API removes a policy without revoking the tokens that
        // have it.
        let others = holder.policies().iter().filter(|policy| **policy != record.policy);
        events.extend(holder.with_policies(state, others.cloned().collect()));
    }
    Ok(events)
}

/// The grant without repeated policies, and with the stored spelling of an entity or group, for which permissions are checked.
pub(super) fn normalize(state: &State, grant: &PolicyGrant) -> Result<PolicyGrant, Rejection> {
    if !(1..=limits::TOKEN_POLICIES_MAX).contains(&grant.policies.len()) {
        return Err(Rejection::invalid(format!("name 1 to {} policies to grant", limits::TOKEN_POLICIES_MAX)));
    }
    if grant.policies.iter().any(|policy| policy.as_str() == ROOT) {
        return Err(Rejection::invalid("the policy root cannot be granted this way: use a break-glass profile for emergencies"));
    }
    if grant.ttl_ms > TEMPORARY_GRANT_MS_MAX {
        return Err(Rejection::invalid(format!("a temporary grant lasts at most {}", duration::exact(TEMPORARY_GRANT_MS_MAX))));
    }
    let mut grant = grant.clone();
    grant.policies.sort();
    grant.policies.dedup();
    if let Some(Holder::Entry(entry)) = Holder::find(state, &grant.to) {
        grant.to = Grantee::from_entry(entry);
    }
    Ok(grant)
}

/// `until` makes the terms of a grant that has a time limit.
pub(super) fn add(
    ctx: &RequestContext<'_>,
    grant: &PolicyGrant,
    by: &PrincipalName,
    mut records: Vec<GrantRecord>,
    until: fn(Stamp) -> GrantTerms,
) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let (kind, name) = grant.to.parts();
    let holder = Holder::find(state, &grant.to).ok_or_else(|| Rejection::not_found(kind, name))?;
    if matches!(holder, Holder::Issuer(issuer) if issuer.is_ldap()) && grant.ttl_ms > 0 {
        return Err(Rejection::invalid(
            "the tokens of an LDAP role would outlast the time limit: grant it to a group or an entity",
        ));
    }
    let is_of_holder = |old: &&GrantRecord| old.entry == holder.entry_id() && (old.entry.is_some() || old.to == grant.to);
    let mut policies = holder.policies().to_vec();
    let mut events = Vec::new();
    for policy in &grant.policies {
        state.policy(policy).ok_or_else(|| Rejection::missing(ObjectKind::Policy, policy))?;
        state.check_not_access_policy(policy)?;
        let earlier = state.areas.administration.temporary().filter(is_of_holder).find(|old| old.policy == *policy);
        events.extend(earlier.into_iter().flat_map(|old| end_events(state, old)));
        if !policies.contains(policy) {
            policies.push(policy.clone());
        } else if earlier.is_none() && grant.ttl_ms > 0 {
            return Err(Rejection::invalid(format!("{} already has the policy {policy} without a time limit", grant.to)));
        }
        if grant.ttl_ms > 0 {
            records.push(record(state, grant, policy, by, until(ctx.context.stamp.plus_ms(grant.ttl_ms))));
        }
    }
    if policies.len() > limits::TOKEN_POLICIES_MAX {
        return Err(Rejection::Limit(format!("{} can have at most {} policies", grant.to, limits::TOKEN_POLICIES_MAX)));
    }
    events.push(granted_event(state, grant, records)?);
    if policies != holder.policies() {
        // Running programs keep their tokens, unless those would escape a deny rule.
        let denies = grant.policies.iter().any(|policy| state.has_denials(policy));
        events.extend(holder.with_policies(state, policies).into_iter().map(|event| match event {
            Event::Identity(event) if !denies => Event::Identity(ctx.preserve_tokens(event)),
            other => other,
        }));
    }
    Ok(events)
}

fn temporary(expires: Stamp) -> GrantTerms {
    GrantTerms::Temporary { expires }
}

fn role_records(state: &State, grant: &PolicyGrant, by: &PrincipalName) -> Vec<GrantRecord> {
    let role_policies = grant.policies.iter().filter(|_| matches!(grant.to, Grantee::Issuer(_) | Grantee::CertRole(_)));
    role_policies.map(|policy| record(state, grant, policy, by, GrantTerms::Requested)).collect()
}

fn record(state: &State, grant: &PolicyGrant, policy: &PolicyName, by: &PrincipalName, term: GrantTerms) -> GrantRecord {
    let entry = Holder::find(state, &grant.to).and_then(Holder::entry_id);
    GrantRecord { to: grant.to.clone(), entry, policy: policy.clone(), by: by.clone(), term }
}

fn granted_event(state: &State, grant: &PolicyGrant, records: Vec<GrantRecord>) -> Result<Event, Rejection> {
    if state.areas.administration.grants().chain(&records).filter(|record| record.term != GrantTerms::Requested).count()
        > EXPIRING_GRANTS_MAX
    {
        return Err(Rejection::Limit(format!(
            "the limit of {EXPIRING_GRANTS_MAX} temporary grants is reached: wait until some expire"
        )));
    }
    Ok(to_event(AdministrationEvent::Granted { subject: grant.to.subject(), records }))
}

/// Removes the record of a grant, and the policy that was generated for it.
pub(super) fn end_events(state: &State, record: &GrantRecord) -> Vec<Event> {
    let mut events =
        vec![to_event(AdministrationEvent::Ended { subject: record.to.subject(), record: Box::new(record.clone()) })];
    if matches!(record.term, GrantTerms::Access { .. }) && state.policy(&record.policy).is_some() {
        events.push(Event::PolicyDeleted { name: record.policy.clone() });
    }
    events
}
