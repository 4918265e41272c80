//! Reads and writes the policies of any kind of grantee.

use crate::areas::AreaEvent;
use crate::areas::administration::{GrantRecord, Grantee};
use crate::areas::entities::{Change, EntitiesEvent, EntityId, Entry, EntryBody};
use crate::event::Event;
use crate::identity::{CertRole, Grants, GroupsClaim, IdentityEvent, Issuer, Machine, User};
use crate::ids::PolicyName;
use crate::operation::Operation;
use crate::state::State;

/// A grantee that exists.
#[derive(Clone, Copy)]
pub(super) enum Holder<'a> {
    User(&'a User),
    Machine(&'a Machine),
    Entry(&'a Entry),
    Issuer(&'a Issuer),
    CertRole(&'a CertRole),
}

impl<'a> Holder<'a> {
    pub(super) fn find(state: &'a State, grantee: &Grantee) -> Option<Holder<'a>> {
        match grantee {
            Grantee::User(name) => state.identity.user(name).map(Holder::User),
            Grantee::Machine(name) => state.identity.machine(name).map(Holder::Machine),
            Grantee::Entity(name) => Some(Holder::Entry(state.areas.entities.find(false, name)?)),
            Grantee::Group(name) => Some(Holder::Entry(state.areas.entities.find(true, name)?)),
            Grantee::Issuer(name) => state.identity.issuer(name).map(Holder::Issuer),
            Grantee::CertRole(name) => state.identity.cert_role(name).map(Holder::CertRole),
        }
    }

    pub(super) fn from_record(state: &'a State, record: &GrantRecord) -> Option<Holder<'a>> {
        match record.entry {
            Some(id) => Some(Holder::Entry(state.areas.entities.entry(id)?)),
            None => Holder::find(state, &record.to),
        }
    }

    pub(super) fn entry_id(self) -> Option<EntityId> {
        if let Holder::Entry(entry) = self { Some(entry.id) } else { None }
    }

    pub(super) fn policies(self) -> &'a [PolicyName] {
        match self {
            Holder::User(user) => &user.grants.policies,
            Holder::Machine(machine) => &machine.grants.policies,
            Holder::Entry(entry) => entry.policies(),
            Holder::Issuer(issuer) => &issuer.grants.policies,
            Holder::CertRole(role) => &role.grants.policies,
        }
    }

    /// A version stamp that changes when the grantee is recreated, or when an administrator changes who can use it.
    pub(super) fn version(self) -> [u64; 2] {
        match self {
            Holder::User(user) => [user.created.0, user.credential],
            Holder::Machine(machine) => [machine.created.0, 0],
            // Ignore an external group's version, because every first login of a member changes it.
            Holder::Entry(entry) if entry.group().is_some_and(|group| group.is_external) => [entry.created.0, 0],
            Holder::Entry(entry) => [entry.created.0, entry.version],
            Holder::Issuer(issuer) => [issuer.updated.0, 0],
            Holder::CertRole(role) => [role.updated.0, 0],
        }
    }

    /// The events that replace its policies and revoke the tokens that have the former ones.
    pub(super) fn with_policies(self, state: &State, policies: Vec<PolicyName>) -> Vec<Event> {
        let changed = |grants: &Grants| Grants { policies: policies.clone(), ..grants.clone() };
        let events = match self {
            Holder::Entry(entry) => return vec![entry_with_policies(entry, policies)],
            Holder::User(User { name, grants, .. }) => {
                let before = Box::new(grants.clone());
                let after = Box::new(changed(grants));
                vec![IdentityEvent::UserGrantsSet { name: name.clone(), before, after }]
            }
            Holder::Machine(Machine { name, grants, .. }) => {
                let before = Box::new(grants.clone());
                let after = Box::new(changed(grants));
                vec![IdentityEvent::MachineGrantsSet { name: name.clone(), before, after }]
            }
            Holder::CertRole(role) => {
                vec![IdentityEvent::CertRolePut { role: Box::new(CertRole { grants: changed(&role.grants), ..role.clone() }) }]
            }
            Holder::Issuer(old) => {
                let issuer = Box::new(Issuer { grants: changed(&old.grants), version: state.revision().0 + 1, ..old.clone() });
                let mut events = vec![IdentityEvent::IssuerPut { issuer }];
                events.extend(state.identity.groups_claim(&old.name).map(|claim| IdentityEvent::GroupsClaimSet {
                    claim: GroupsClaim { issuer: old.name.clone(), claim: claim.to_owned() },
                }));
                events
            }
        };
        events.into_iter().map(Event::Identity).collect()
    }
}

fn entry_with_policies(entry: &Entry, policies: Vec<PolicyName>) -> Event {
    let mut body = entry.about.clone();
    match &mut body {
        EntryBody::Entity(entity) => entity.policies = policies,
        EntryBody::Group(group) => group.policies = policies,
        EntryBody::Alias(_) => {}
    }
    let operation = if entry.group().is_some() { Operation::GroupPut } else { Operation::EntityPut };
    let subject = Grantee::from_entry(entry).subject();
    let changes = vec![Change::update(entry, body)];
    Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { operation, subject, changes }))
}
