//! Who holds the credentials whose own rows do not say so: certificates, machine logins, and leases in another name.
//! `state/holdings.rs` derives these rows from the records that issue such credentials.

use super::state::{HoldingRows, UntrackedRows};
use super::{ItemId, ItemKind, OffboardingRow};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::record::{Digest, Table};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

/// The most holdings that are stored. Programs get only half, because they may use a new name for each job.
pub(crate) const HOLDINGS_MAX: usize = 200_000;
/// The most credentials that one holding lists by name.
const LISTED_MAX: usize = 16;
/// The expiry of what does not expire.
pub(crate) const NEVER: Stamp = Stamp(u64::MAX);

/// What one principal has of one item. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Holding {
    /// Certificates of one CA, the database user of one lease, or the records that set something up in another name.
    Issued(IssuedCredentials),
    /// A machine has logged in with a secret id that the holder issued.
    Machine(MachineAccess),
}

/// Credentials that another system accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedCredentials {
    /// Those that expire last, in order of expiry.
    pub listed: Vec<IssuedCredential>,
    /// When the last of the others expires.
    pub others_expire: Option<Stamp>,
}

/// One certificate or database user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedCredential {
    /// Its serial number, user name or record number.
    pub name: String,
    /// When it expires.
    pub expires: Stamp,
}

/// The period in which the issuer of a secret id could act as its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineAccess {
    /// The first login with one of their secret ids.
    pub first_login: Stamp,
    /// The latest such login.
    pub last_login: Stamp,
    /// When they were found to have neither a secret id nor a token of the machine.
    pub ended: Option<Stamp>,
}

/// All holdings.
#[derive(Clone, Debug, Default)]
pub struct Holdings {
    rows: Table<HoldingRows>,
    /// For people (`true`) and for programs: until when credentials are valid for which there was no capacity.
    untracked: Table<UntrackedRows>,
    /// Invariant: the keys of `rows`, without empty sets.
    holders: OrdMap<ItemId, OrdSet<PrincipalName>>,
    /// Invariant: the keys of `rows`, by expiry.
    expiries: OrdSet<(Stamp, (PrincipalName, ItemId))>,
}

impl IssuedCredentials {
    /// These credentials and a new one, without those that have expired by `now`.
    pub(crate) fn with(mut self, new: IssuedCredential, now: Stamp) -> IssuedCredentials {
        self.listed.retain(|credential| now < credential.expires);
        self.listed.push(new);
        self.listed.sort_by_key(|credential| credential.expires);
        if self.listed.len() > LISTED_MAX {
            self.others_expire = self.others_expire.max(Some(self.listed.remove(0).expires));
        }
        self
    }

    /// When the last of them expires. `None` if there are none.
    pub(crate) fn expires(&self) -> Option<Stamp> {
        self.listed.iter().map(|credential| credential.expires).max().max(self.others_expire)
    }
}

impl MachineAccess {
    /// Whether a login token of the machine may come from one of their secret ids. A token does not record its secret id. The
    /// margin covers the other records of the same login.
    pub(crate) fn covers(&self, token_created: Stamp) -> bool {
        self.ended.is_none() && self.first_login <= token_created.plus_ms(1) && token_created <= self.last_login.plus_ms(1)
    }
}

impl Holding {
    /// What a machine has read stays known, so its row never expires.
    fn expires(&self) -> Stamp {
        match self {
            Holding::Issued(issued) => issued.expires().unwrap_or(Stamp(0)),
            Holding::Machine(_) => NEVER,
        }
    }
}

impl Holdings {
    pub(crate) fn count(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn get(&self, holder: &PrincipalName, item: &ItemId) -> Option<&Holding> {
        self.rows.get(&(holder.clone(), item.clone()))
    }

    /// The holdings of one kind.
    pub(crate) fn held_by<'a>(
        &'a self,
        holder: &'a PrincipalName,
        kind: ItemKind,
    ) -> impl Iterator<Item = (&'a ItemId, &'a Holding)> {
        let rows = self.rows.range((holder.clone(), ItemId::global(kind, ""))..);
        rows.take_while(move |(key, _)| key.0 == *holder && key.1.kind == kind).map(|(key, holding)| (&key.1, holding))
    }

    pub(crate) fn holders_of(&self, item: &ItemId) -> Vec<PrincipalName> {
        self.holders.get(item).into_iter().flatten().cloned().collect()
    }

    /// Whether people, or programs, may have a valid credential that is not stored here.
    pub(crate) fn is_incomplete(&self, is_person: bool, now: Stamp) -> bool {
        self.untracked.get(&is_person).is_some_and(|until| now < *until)
    }

    /// Whether one more holding fits. It first removes a few expired ones, so that removal keeps up with creation.
    pub(crate) fn reserve_capacity(&mut self, is_person: bool, now: Stamp, digest: &mut Digest) -> bool {
        let expired = self.expiries.iter().take_while(|(expires, _)| *expires <= now).take(limits::EXPIRED_SWEPT_MAX);
        for (holder, item) in expired.map(|(_, key)| key.clone()).collect::<Vec<_>>() {
            self.remove(&holder, &item, digest);
        }
        self.rows.len() < if is_person { HOLDINGS_MAX } else { HOLDINGS_MAX / 2 }
    }

    pub(crate) fn mark_untracked(&mut self, is_person: bool, until: Stamp, digest: &mut Digest) {
        let until = self.untracked.get(&is_person).map_or(until, |earlier| until.max(*earlier));
        self.untracked.set(is_person, Some(until), digest);
    }

    pub(crate) fn put(&mut self, holder: &PrincipalName, item: &ItemId, holding: Holding, digest: &mut Digest) {
        let key = (holder.clone(), item.clone());
        let expires = holding.expires();
        if let Some(old) = self.rows.put(key.clone(), holding, digest) {
            self.expiries.remove(&(old.expires(), key.clone()));
        }
        self.expiries.insert((expires, key));
        self.holders.entry(item.clone()).or_default().insert(holder.clone());
    }

    pub(crate) fn remove(&mut self, holder: &PrincipalName, item: &ItemId, digest: &mut Digest) {
        let key = (holder.clone(), item.clone());
        let Some(old) = self.rows.remove(&key, digest) else { return };
        self.expiries.remove(&(old.expires(), key));
        if let Some(holders) = self.holders.get_mut(item) {
            holders.remove(holder);
            if holders.is_empty() {
                self.holders.remove(item);
            }
        }
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = OffboardingRow> + '_ {
        let holdings = self.rows.iter().map(|(key, holding)| OffboardingRow::Holding(key.clone(), holding.clone()));
        holdings.chain(self.untracked.iter().map(|(is_person, until)| OffboardingRow::Untracked(*is_person, *until)))
    }

    pub(super) fn load_untracked(&mut self, is_person: bool, until: Stamp) {
        self.untracked.load(is_person, until);
    }
}
