//! The items of an inventory that other systems accept, or that are in another name: leases, certificates and machine logins.

use super::State;
use crate::areas::leases::{Lease, Phase, creds_prefix};
use crate::areas::offboarding::{Holding, IssuedCredentials, Item, ItemId, ItemKind, Leaver, MachineAccess, NEVER};
use crate::identity::machine_principal;
use crate::ids::{IdentityName, LeaseName, PkiName, PrincipalName, SerialNumber, Stamp};
use crate::token::Token;
use std::collections::{BTreeMap, BTreeSet};

/// The most tokens that the description of a machine's logins names.
const TOKENS_NAMED_MAX: usize = 5;

/// A machine that has logged in with someone's secret id, so that they may know what it has read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsedMachine {
    /// The machine's name in the audit log.
    pub principal: PrincipalName,
    /// When they could no longer act as the machine.
    pub until: Option<Stamp>,
}

impl State {
    /// The machines that have logged in with a secret id that one of `issuers` created.
    #[must_use]
    pub fn machines_used_by(&self, issuers: &BTreeSet<PrincipalName>) -> Vec<UsedMachine> {
        let all = issuers.iter().flat_map(|issuer| self.machine_access(issuer));
        all.filter_map(|(item, access)| {
            Some(UsedMachine { principal: machine_principal(&machine_name(item)?), until: access.ended })
        })
        .collect()
    }

    /// A lease is listed until its database user has been removed.
    pub(super) fn lease_items(&self, person: &Leaver) -> Vec<Item> {
        let leases = &self.areas.leases;
        let own = person.principals.iter().flat_map(|name| leases.owned_by(name));
        let held = person.principals.iter().flat_map(|name| self.areas.offboarding.holdings.held_by(name, ItemKind::Lease));
        let others = held.filter_map(|(id, _)| leases.lease(id.environment.as_ref()?, &LeaseName::parse(&id.name).ok()?));
        let mut seen = BTreeSet::new();
        own.chain(others).map(|lease| lease_item(lease)).filter(|item| seen.insert(item.id.clone())).collect()
    }

    /// One item for each CA or forgotten lease, with the credentials that are neither expired nor revoked.
    pub(super) fn issued_items(&self, person: &Leaver, kind: ItemKind) -> Vec<Item> {
        let mut valid = BTreeMap::<&ItemId, (&PrincipalName, IssuedCredentials)>::new();
        for holder in &person.principals {
            for (id, holding) in self.areas.offboarding.holdings.held_by(holder, kind) {
                let Holding::Issued(issued) = holding else { continue };
                let (_, all) = valid.entry(id).or_insert_with(|| (holder, IssuedCredentials::default()));
                let listed = issued.listed.iter().filter(|one| self.stamp < one.expires && !self.is_revoked(id, &one.name));
                all.listed.extend(listed.cloned());
                all.others_expire = all.others_expire.max(issued.others_expire.filter(|expires| self.stamp < *expires));
            }
        }
        let items = valid.into_iter().filter_map(|(id, (holder, issued))| {
            let expires = Some(issued.expires()?).filter(|expires| *expires != NEVER);
            Some(Item { id: id.clone(), subject: holder.to_string(), is_active: true, detail: describe(kind, &issued), expires })
        });
        items.collect()
    }

    /// The logins that outlast a spent, expired or revoked secret id. While the secret id exists, its own item covers them.
    pub(super) fn machine_items(&self, person: &Leaver) -> Vec<Item> {
        let mut items = BTreeMap::new();
        for issuer in &person.principals {
            for (id, access) in self.machine_access(issuer).filter(|(id, _)| !self.has_secret_id(issuer, id, self.stamp)) {
                let tokens: Vec<&Token> = self.machine_tokens(id, access, self.stamp).collect();
                if tokens.is_empty() {
                    continue;
                }
                let named: Vec<String> = tokens.iter().take(TOKENS_NAMED_MAX).map(|token| token.accessor.to_string()).collect();
                let more = if tokens.len() > named.len() { ", and more" } else { "" };
                let detail = format!("it logged in with their secret id, and still has these tokens: {}{more}", named.join(", "));
                let expires = last_expiry(&tokens);
                items.insert(id, Item { id: id.clone(), subject: issuer.to_string(), is_active: true, detail, expires });
            }
        }
        items.into_values().collect()
    }

    pub(super) fn machine_access<'a>(&'a self, issuer: &'a PrincipalName) -> impl Iterator<Item = (&'a ItemId, MachineAccess)> {
        self.areas.offboarding.holdings.held_by(issuer, ItemKind::Machine).filter_map(|(item, holding)| match holding {
            Holding::Machine(access) => Some((item, *access)),
            Holding::Issued(_) => None,
        })
    }

    /// The valid login tokens of a machine that may come from the secret ids of one issuer.
    pub(super) fn machine_tokens<'a>(
        &'a self,
        item: &ItemId,
        access: MachineAccess,
        now: Stamp,
    ) -> impl Iterator<Item = &'a Token> + use<'a> {
        let logins = machine_name(item).and_then(|machine| self.logins.get(&machine_principal(&machine)));
        let tokens = logins.into_iter().flatten().filter_map(move |accessor| self.token_by_accessor(accessor));
        tokens.filter(move |token| token.is_valid_at(now) && access.covers(token.created))
    }

    pub(super) fn has_secret_id(&self, issuer: &PrincipalName, item: &ItemId, now: Stamp) -> bool {
        let Some(machine) = machine_name(item) else { return false };
        self.identity
            .secret_ids_of(&machine)
            .any(|secret| secret.created_by == *issuer && secret.expires.is_none_or(|end| now < end))
    }

    /// Only a stored X.509 certificate can be revoked. One that its CA no longer stores may still be trusted.
    fn is_revoked(&self, item: &ItemId, serial: &str) -> bool {
        let revoked = || {
            let authority = self.areas.pki.authority(item.environment.as_ref()?, &PkiName::parse(&item.name).ok()?)?;
            authority.certificates.get(&SerialNumber::parse(serial).ok()?)?.revoked
        };
        item.kind == ItemKind::Certificate && revoked().is_some()
    }
}

/// When the last of these tokens expires, however often they are renewed. `None` if one never does.
pub(super) fn last_expiry(tokens: &[&Token]) -> Option<Stamp> {
    let expiries = tokens.iter().map(|token| if token.terms.renewal_ms > 0 { token.terms.expires_latest } else { token.expires });
    expiries.collect::<Option<Vec<Stamp>>>()?.into_iter().max()
}

fn machine_name(item: &ItemId) -> Option<IdentityName> {
    IdentityName::parse(&item.name).ok()
}

fn lease_item(lease: &Lease) -> Item {
    let user = &lease.beginning.user;
    let detail = match lease.phase {
        Phase::Ending if lease.failures > 0 => format!("its database user {user} could not be removed: {}", lease.last_failure),
        Phase::Ending => format!("its database user {user} is being removed"),
        Phase::Making | Phase::Active => "its database user is removed after its token is revoked".to_owned(),
    };
    let id = ItemId::within(ItemKind::Lease, &lease.environment, &lease.name);
    Item { id, subject: creds_prefix(lease.name.role()), is_active: true, detail, expires: None }
}

fn describe(kind: ItemKind, issued: &IssuedCredentials) -> String {
    let mut names = Vec::from_iter(issued.listed.iter().map(|one| one.name.as_str()).collect::<BTreeSet<_>>());
    names.extend(issued.others_expire.map(|_| "more that only the audit log lists"));
    let names = names.join(", ");
    if kind == ItemKind::ForgottenLease {
        format!("it was revoked by force, so its database user {names} was not removed")
    } else {
        format!("valid serial numbers: {names}")
    }
}
