//! The revocations among changes of logins, policies and groups.
//!
//! Removing a policy that denies something would grant access, so such a policy is never taken away.

use super::{Restore, Revocation};
use crate::areas::entities::{Change, EntitiesEvent, Entity, EntityId, Entry, EntryBody, Group};
use crate::event::Event;
use crate::identity::{Grants, IdentityEvent};
use crate::ids::{IdentityName, PolicyName, RoleName};
use crate::operation::Operation;
use crate::policy::{PolicyView, Rule};
use std::sync::Arc;

impl Restore<'_> {
    pub(super) fn policy_revocation(&self, event: &Event) -> Option<Revocation> {
        let is_revocation = match event {
            Event::PolicyDeleted { name } => !self.denies(name),
            Event::RoleDeleted { name } => !self.role_denies(name),
            Event::PolicyPut { name, rules, .. } => is_within(rules, &self.restored.policy(name)?.native()?.rules),
            Event::RolePut { name, description, policies: later, version } => {
                let policies = self.remaining_policies(&self.restored.role(name)?.policies, later);
                let is_complete = policies == *later;
                let is_new = self.current.role(name).is_none_or(|role| role.policies != policies);
                let event = Event::RolePut { name: name.clone(), description: description.clone(), policies, version: *version };
                return is_new.then_some(Revocation { event, is_complete });
            }
            _ => false,
        };
        is_revocation.then(|| Revocation::complete(event.clone()))
    }

    pub(super) fn login_revocation(&self, event: &IdentityEvent) -> Option<Revocation<IdentityEvent>> {
        use IdentityEvent as E;
        let restored = self.restored.identity();
        let current = self.current.identity();
        let is_revocation = match event {
            E::TotpRequirementSet { name, required } => {
                // Lift the requirement only if the restored state did not have it, which merely undoes an earlier reapplied
                // event.
                let was_required = restored.user(name)?.requires_totp;
                *required || !was_required
            }
            E::UserEnabled { name } => !restored.user(name)?.disabled,
            E::SecretIdRevoked { machine, accessor } => current.secret_id_by_accessor(machine, *accessor).is_some(),
            E::SecretIdUsed { machine, accessor, left: Some(left) } => {
                *left < current.secret_id_by_accessor(machine, *accessor)?.uses_left?
            }
            E::UserGrantsSet { name, after, .. } | E::UserGrantsUpdated { name, after, .. } => {
                let before = Box::new(current.user(name)?.grants.clone());
                let after = self.remaining_grants(&restored.user(name)?.grants, &before, after)?;
                return Some(after.map(|after| E::UserGrantsSet { name: name.clone(), before, after }));
            }
            E::MachineGrantsSet { name, after, .. } | E::MachineGrantsUpdated { name, after, .. } => {
                let before = Box::new(current.machine(name)?.grants.clone());
                let after = self.remaining_grants(&restored.machine(name)?.grants, &before, after)?;
                return Some(after.map(|after| E::MachineGrantsSet { name: name.clone(), before, after }));
            }
            _ => false,
        };
        is_revocation.then(|| Revocation::complete(event.clone()))
    }

    /// Leaves the user without a password until an administrator resets it. The restored one may have been replaced because it
    /// leaked, and the later one may be an intruder's.
    pub(super) fn password_revocation(&self, name: &IdentityName) -> Option<Revocation<IdentityEvent>> {
        self.current.identity().user(name)?.password.as_ref()?;
        let event = IdentityEvent::UserPasswordSet { name: name.clone(), password: None, digest: [0; 32] };
        Some(Revocation { event, is_complete: false })
    }

    pub(super) fn entity_revocation(&self, event: &EntitiesEvent) -> Option<Revocation<EntitiesEvent>> {
        let EntitiesEvent::Changed { operation, subject, changes: later } = event;
        // A merge removes entries too, but revokes nothing.
        if *operation == Operation::EntityMerge {
            return None;
        }
        let narrowed: Vec<_> = later.iter().filter_map(|change| self.entry_revocation(change)).collect();
        let is_complete = narrowed.len() == later.len() && narrowed.iter().all(|change| change.is_complete);
        let changes: Vec<_> = narrowed.into_iter().map(|change| change.event).collect();
        (!changes.is_empty()).then(|| Revocation {
            event: EntitiesEvent::Changed { operation: *operation, subject: subject.clone(), changes },
            is_complete,
        })
    }

    /// Returns the revoking part of a change to one entry. A deleted entity or group is stripped of its grants instead of being
    /// removed, because restored entries may refer to it.
    fn entry_revocation(&self, change: &Change) -> Option<Revocation<Change>> {
        let (id, later): (EntityId, Option<&Entry>) = match change {
            Change::Put(entry) => (entry.id, Some(entry)),
            Change::Drop(id) => (*id, None),
        };
        let entities = &self.restored.areas().entities;
        let body = match &entities.entry(id)?.about {
            EntryBody::Entity(entity) => {
                let later = later.and_then(Entry::entity);
                let policies = self.remaining_policies(&entity.policies, later.map_or(&[], |later| &later.policies));
                EntryBody::Entity(Entity {
                    policies,
                    disabled: entity.disabled || later.is_some_and(|later| later.disabled),
                    ..entity.clone()
                })
            }
            EntryBody::Group(group) => {
                let later = later.and_then(Entry::group);
                let denies = group.policies.iter().chain(&entities.policies_of(id)).any(|policy| self.denies(policy));
                EntryBody::Group(Group {
                    policies: self.remaining_policies(&group.policies, later.map_or(&[], |later| &later.policies)),
                    entities: remaining(&group.entities, later.map_or(&[], |later| &later.entities), |_| denies),
                    groups: remaining(&group.groups, later.map_or(&[], |later| &later.groups), |_| denies),
                    ..group.clone()
                })
            }
            EntryBody::Alias(_) => return None,
        };
        let current = self.current.areas().entities.entry(id).filter(|current| current.about != body)?;
        Some(Revocation {
            is_complete: later.is_some_and(|later| later.about == body),
            event: Change::Put(Arc::new(current.next_version(body))),
        })
    }

    fn remaining_grants(&self, restored: &Grants, current: &Grants, later: &Grants) -> Option<Revocation<Box<Grants>>> {
        let grants = Grants {
            policies: self.remaining_policies(&restored.policies, &later.policies),
            roles: remaining(&restored.roles, &later.roles, |role| self.role_denies(role)),
            networks: narrower_limit(&restored.networks, &later.networks),
            environments: narrower_limit(&restored.environments, &later.environments),
            ..restored.clone()
        };
        (grants != *current).then(|| Revocation { is_complete: grants == *later, event: Box::new(grants) })
    }

    fn remaining_policies(&self, restored: &[PolicyName], later: &[PolicyName]) -> Vec<PolicyName> {
        remaining(restored, later, |policy| self.denies(policy))
    }

    fn denies(&self, policy: &PolicyName) -> bool {
        self.restored.policy(policy).is_some_and(PolicyView::has_denials)
    }

    fn role_denies(&self, role: &RoleName) -> bool {
        self.restored.role(role).is_some_and(|role| role.policies.iter().any(|policy| self.denies(policy)))
    }
}

fn remaining<T: Clone + PartialEq>(restored: &[T], later: &[T], must_stay: impl Fn(&T) -> bool) -> Vec<T> {
    restored.iter().filter(|item| later.contains(item) || must_stay(item)).cloned().collect()
}

/// Returns `later` if it is at least as restrictive as `restored`, and otherwise `restored`. An empty list means unlimited.
fn narrower_limit<T: Clone + PartialEq>(restored: &[T], later: &[T]) -> Vec<T> {
    let is_narrower = restored.is_empty() || (!later.is_empty() && later.iter().all(|item| restored.contains(item)));
    if is_narrower { later.to_vec() } else { restored.to_vec() }
}

/// Whether `later` certainly allows nothing that `restored` does not.
fn is_within(later: &[Rule], restored: &[Rule]) -> bool {
    let is_covered = |rule: &Rule, by: &[Rule]| by.iter().any(|other| other.covers(rule));
    later.iter().all(|rule| rule.deny || is_covered(rule, restored))
        && restored.iter().all(|rule| !rule.deny || is_covered(rule, later))
}
