//! The state of the area.

use super::{DistinctPair, LoginProfile, Ownership, PeopleCommand, PeopleEvent, PeopleRow, ProviderChange, RoleHistory};
use crate::areas::Area;
use crate::areas::administration::Grantee;
use crate::areas::credentials::NoRequest;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext, Table};
use crate::schemas;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// Profiles of logins, decisions about duplicates, and the providers of roles.
#[derive(Clone, Debug, Default)]
pub struct People {
    profiles: Table<ProfileRows>,
    distinct: Table<DistinctRows>,
    roles: Table<RoleRows>,
    provider_changes: Table<ProviderChangeRows>,
    /// Invariant: symmetric, and no list is empty.
    former_logins: Table<FormerLoginRows>,
    ownerships: Table<OwnershipRows>,
    owners_required: Table<OwnersRequiredRow>,
}

schemas! {
    kind = People::ROWS;
    ProfileRows = |_: &PrincipalName, profile: &Arc<LoginProfile>| PeopleRow::Profile(profile.clone());
    DistinctRows = |_: &[PrincipalName; 2], pair: &Arc<DistinctPair>| PeopleRow::Distinct(pair.clone());
    RoleRows = |_: &IdentityName, history: &Arc<RoleHistory>| PeopleRow::Role(history.clone());
    ProviderChangeRows = |_: &Grantee, change: &Arc<ProviderChange>| PeopleRow::ProviderChange(change.clone());
    FormerLoginRows = |login: &PrincipalName, former: &Vec<PrincipalName>| PeopleRow::FormerLogins(login.clone(), former.clone());
    OwnershipRows = |_: &PrincipalName, ownership: &Arc<Ownership>| PeopleRow::Ownership(ownership.clone());
    OwnersRequiredRow = |_: &(), since: &Stamp| PeopleRow::OwnersRequired(*since);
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

    /// The profiles whose principals come after `after`.
    pub(crate) fn profiles_after<'a>(&'a self, after: &'a str) -> impl Iterator<Item = &'a LoginProfile> {
        self.profiles.range::<_, str>((Excluded(after), Unbounded)).map(|(_, profile)| &**profile)
    }

    pub(crate) fn distinct_since(&self, first: &PrincipalName, second: &PrincipalName) -> Option<Stamp> {
        self.distinct.get(&DistinctPair::key(first, second)).map(|pair| pair.created)
    }

    /// How many decisions tell people apart.
    pub(crate) fn distinct_count(&self) -> usize {
        self.distinct.len() + self.ownerships.len()
    }

    /// The logins that were linked to this one, and whose split nobody has confirmed.
    pub(crate) fn former_logins(&self, login: &PrincipalName) -> &[PrincipalName] {
        self.former_logins.get(login).map(Vec::as_slice).unwrap_or_default()
    }

    /// The logins that have former logins.
    pub(crate) fn splits(&self) -> impl ExactSizeIterator<Item = &PrincipalName> {
        self.former_logins.keys()
    }

    pub(crate) fn ownership(&self, login: &PrincipalName) -> Option<&Ownership> {
        self.ownerships.get(login).map(|ownership| &**ownership)
    }

    /// `None` if logins have needed owners for as long as the cluster has had an identity provider.
    pub(crate) fn owners_required_since(&self) -> Option<Stamp> {
        self.owners_required.get(&()).copied()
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
}

impl Area for People {
    type Command = PeopleCommand;
    type SystemCommand = NoRequest;
    type Event = PeopleEvent;
    type Row = PeopleRow;

    const ROWS: u8 = 218;

    fn fold(&mut self, event: &PeopleEvent, _ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            PeopleEvent::ProfileSet(profile) => drop(self.profiles.put(profile.principal.clone(), profile.clone(), digest)),
            PeopleEvent::MarkedDistinct { pair, .. } => drop(self.distinct.put(pair.logins.clone(), pair.clone(), digest)),
            PeopleEvent::RoleWritten(history) => drop(self.roles.put(history.issuer.clone(), history.clone(), digest)),
            PeopleEvent::ProfileForgotten(principal) => drop(self.profiles.remove(principal, digest)),
            PeopleEvent::RoleDeleted(issuer) => drop(self.roles.remove(issuer, digest)),
            PeopleEvent::ProviderChanged(change) => drop(self.provider_changes.put(change.role.clone(), change.clone(), digest)),
            PeopleEvent::ProviderChangeCleared(role) => drop(self.provider_changes.remove(role, digest)),
            PeopleEvent::FormerLoginsSet { login, former } => {
                self.former_logins.set(login.clone(), (!former.is_empty()).then(|| former.clone()), digest);
            }
            PeopleEvent::OwnerAccepted(ownership) | PeopleEvent::NoOwnerConfirmed(ownership) => {
                self.ownerships.put(ownership.login.clone(), ownership.clone(), digest);
            }
            PeopleEvent::OwnersRequired(since) => {
                self.owners_required.put((), *since, digest);
            }
            PeopleEvent::LoginRefused { .. } => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = PeopleRow> + '_ {
        let profiles = self.profiles.values().cloned().map(PeopleRow::Profile);
        let distinct = self.distinct.values().cloned().map(PeopleRow::Distinct);
        let changes = self.provider_changes.values().cloned().map(PeopleRow::ProviderChange);
        let former = self.former_logins.iter().map(|(login, former)| PeopleRow::FormerLogins(login.clone(), former.clone()));
        let roles = self.roles.values().cloned().map(PeopleRow::Role);
        let ownerships = self.ownerships.values().cloned().map(PeopleRow::Ownership);
        let required = self.owners_required_since().map(PeopleRow::OwnersRequired);
        profiles.chain(distinct).chain(roles).chain(changes).chain(former).chain(ownerships).chain(required)
    }

    fn load_row(&mut self, row: PeopleRow) {
        match row {
            PeopleRow::Profile(profile) => self.profiles.load(profile.principal.clone(), profile),
            PeopleRow::Distinct(pair) => self.distinct.load(pair.logins.clone(), pair),
            PeopleRow::Role(history) => self.roles.load(history.issuer.clone(), history),
            PeopleRow::ProviderChange(change) => self.provider_changes.load(change.role.clone(), change),
            PeopleRow::FormerLogins(login, former) => self.former_logins.load(login, former),
            PeopleRow::OwnersRequired(since) => self.owners_required.load((), since),
            PeopleRow::Ownership(ownership) => self.ownerships.load(ownership.login.clone(), ownership),
        }
    }

    fn new_names<'a>(&self, _event: &'a PeopleEvent) -> Vec<&'a str> {
        // Tokens are masked in a provider's texts before they are compared with the stored ones.
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
