//! The state of the area.

use super::{DistinctPair, LoginProfile, PeopleCommand, PeopleEvent, PeopleRow, ProviderChange, RoleHistory};
use crate::areas::Area;
use crate::areas::administration::Grantee;
use crate::areas::credentials::NoRequest;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext};
use imbl::OrdMap;
use std::sync::Arc;

/// Profiles of logins, decisions about duplicates, and the providers of roles.
#[derive(Clone, Debug, Default)]
pub struct People {
    profiles: OrdMap<PrincipalName, Arc<LoginProfile>>,
    distinct: OrdMap<[PrincipalName; 2], Arc<DistinctPair>>,
    roles: OrdMap<IdentityName, Arc<RoleHistory>>,
    provider_changes: OrdMap<Grantee, Arc<ProviderChange>>,
}

impl People {
    /// What the provider stated at this principal's last login.
    #[must_use]
    pub fn profile(&self, principal: &PrincipalName) -> Option<&LoginProfile> {
        self.profiles.get(principal).map(|profile| &**profile)
    }

    /// All profiles, by principal.
    pub fn profiles(&self) -> impl ExactSizeIterator<Item = &LoginProfile> {
        self.profiles.values().map(|profile| &**profile)
    }

    pub(crate) fn distinct_since(&self, first: &PrincipalName, second: &PrincipalName) -> Option<Stamp> {
        self.distinct.get(&DistinctPair::key(first, second)).map(|pair| pair.created)
    }

    pub(crate) fn distinct_count(&self) -> usize {
        self.distinct.len()
    }

    pub(crate) fn role(&self, issuer: &IdentityName) -> Option<&RoleHistory> {
        self.roles.get(issuer).map(|history| &**history)
    }

    pub(crate) fn provider_change(&self, role: &Grantee) -> Option<&ProviderChange> {
        self.provider_changes.get(role).map(|change| &**change)
    }

    pub(crate) fn provider_changes(&self) -> impl Iterator<Item = &ProviderChange> {
        self.provider_changes.values().map(|change| &**change)
    }

    /// Returns the row that it replaces.
    fn insert(&mut self, row: PeopleRow) -> Option<PeopleRow> {
        match row {
            PeopleRow::Profile(profile) => self.profiles.insert(profile.principal.clone(), profile).map(PeopleRow::Profile),
            PeopleRow::Distinct(pair) => self.distinct.insert(pair.logins.clone(), pair).map(PeopleRow::Distinct),
            PeopleRow::Role(history) => self.roles.insert(history.issuer.clone(), history).map(PeopleRow::Role),
            PeopleRow::ProviderChange(change) => {
                self.provider_changes.insert(change.role.clone(), change).map(PeopleRow::ProviderChange)
            }
        }
    }
}

impl Area for People {
    type Command = PeopleCommand;
    type SystemCommand = NoRequest;
    type Event = PeopleEvent;
    type Row = PeopleRow;

    const ROWS: u8 = 218;

    fn fold(&mut self, event: &PeopleEvent, _ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let mut put = |people: &mut People, row: PeopleRow| {
            digest.add(Self::ROWS, &row);
            people.insert(row)
        };
        let old = match event {
            PeopleEvent::ProfileSet(profile) => put(self, PeopleRow::Profile(profile.clone())),
            PeopleEvent::MarkedDistinct { pair, .. } => put(self, PeopleRow::Distinct(pair.clone())),
            PeopleEvent::RoleWritten(history) => put(self, PeopleRow::Role(history.clone())),
            PeopleEvent::ProfileForgotten(principal) => self.profiles.remove(principal).map(PeopleRow::Profile),
            PeopleEvent::RoleDeleted(issuer) => self.roles.remove(issuer).map(PeopleRow::Role),
            PeopleEvent::ProviderChanged(change) => put(self, PeopleRow::ProviderChange(change.clone())),
            PeopleEvent::ProviderChangeCleared(role) => self.provider_changes.remove(role).map(PeopleRow::ProviderChange),
            PeopleEvent::LoginRefused { .. } => None,
        };
        if let Some(old) = old {
            digest.subtract(Self::ROWS, &old);
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = PeopleRow> + '_ {
        let profiles = self.profiles.values().cloned().map(PeopleRow::Profile);
        let distinct = self.distinct.values().cloned().map(PeopleRow::Distinct);
        let changes = self.provider_changes.values().cloned().map(PeopleRow::ProviderChange);
        profiles.chain(distinct).chain(self.roles.values().cloned().map(PeopleRow::Role)).chain(changes)
    }

    fn load_row(&mut self, row: PeopleRow) {
        self.insert(row);
    }

    fn new_names<'a>(&self, _event: &'a PeopleEvent) -> Vec<&'a str> {
        // Tokens are masked in a provider's texts before they are compared with the stored ones.
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
