//! Whether an offboarding is complete. Every client and report shows this verdict, and none computes its own.

use super::{ExposedCredential, ExposureView, State};
use crate::areas::exposures::{Access, ExposureCause, ValueId};
use crate::areas::offboarding::{Ending, Item, ItemKind, Leaver};
use crate::ids::{PrincipalName, SecretId, Stamp};
use crate::policy::{AccessContext, Capability};
use std::collections::{BTreeMap, BTreeSet};

/// What a search of the audit log has found about a person.
#[derive(Clone, Debug, Default)]
pub struct AuditSearch {
    /// The values that each of their logins has read or entered.
    pub known: BTreeMap<PrincipalName, BTreeMap<ValueId, Access>>,
    /// Why they may know more.
    pub gaps: Vec<String>,
}

/// All that keeps an offboarding open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffboardingVerdict {
    /// What the person can still use, and what still works on their behalf.
    pub items: Vec<Item>,
    /// The number of secrets that use a value which they know, and that are not signed off.
    pub secrets: usize,
    /// Why something may be missing from the above.
    pub gaps: Vec<String>,
}

impl OffboardingVerdict {
    /// Whether nothing is open, and nothing can be missing.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.items.is_empty() && self.secrets == 0 && self.gaps.is_empty()
    }
}

impl State {
    /// Judges an offboarding for a caller. It is never complete without a search, or for a caller without `audit`.
    #[must_use]
    pub fn offboarding_verdict(
        &self,
        person: &Leaver,
        access: &AccessContext<'_>,
        search: Option<&AuditSearch>,
    ) -> OffboardingVerdict {
        let mut verdict = OffboardingVerdict { items: self.open_items(person), secrets: 0, gaps: Vec::new() };
        match search.filter(|_| self.authorize(access, Capability::Audit, None, "").is_ok()) {
            Some(search) => {
                verdict.secrets = self.open_secrets(person, &ExposureView::for_caller(self, access), search).len();
                verdict.gaps.clone_from(&search.gaps);
            }
            None => verdict.gaps.push("finding the values that they know needs the capability `audit`".to_owned()),
        }
        if self.has_untracked_holdings(person, self.stamp) {
            let why = "there were too many certificates, leases and machine logins to record who holds each of them";
            verdict.gaps.push(why.to_owned());
        }
        verdict
    }

    /// The items that keep an offboarding open.
    #[must_use]
    pub fn open_items(&self, person: &Leaver) -> Vec<Item> {
        ItemKind::ALL.iter().flat_map(|kind| self.open_items_of_kind(person, *kind)).collect()
    }

    /// Whether a person may be able to use a credential at `now`. Values of secrets that they know do not count.
    #[must_use]
    pub fn has_usable_credential(&self, person: &Leaver, now: Stamp) -> bool {
        let kinds = ItemKind::ALL.iter().filter(|kind| matches!(kind.ending(), Ending::Credential(_)));
        let mut items = kinds.flat_map(|kind| self.open_items_of_kind(person, *kind));
        self.has_untracked_holdings(person, now) || items.any(|item| item.expires.is_none_or(|expires| now < expires))
    }

    /// Since when the leaver with this login has no usable credential, under any of their logins. It is the time of the audit record
    /// `offboard.access-ended`, whose subject is the login, so it is never too early. `None` if they have not left, or still have one.
    #[must_use]
    pub fn access_ended(&self, login: &PrincipalName) -> Option<Stamp> {
        self.areas.offboarding.left(login)?.access_ended
    }

    fn open_items_of_kind(&self, person: &Leaver, kind: ItemKind) -> Vec<Item> {
        if kind.ending() == Ending::WithLogins {
            return Vec::new();
        }
        let mut items = self.items_of_kind(person, kind);
        // An enabled user is blocked by a disabled entity too.
        let is_blocked =
            |item: &Item| kind == ItemKind::User && PrincipalName::parse(&item.id.name).is_ok_and(|name| !self.can_log_in(&name));
        items.retain(|item| item.is_active && !is_blocked(item));
        items
    }

    fn open_secrets(&self, person: &Leaver, view: &ExposureView<'_>, search: &AuditSearch) -> BTreeSet<SecretId> {
        let recorded = view.list(|cause| cause.principal().is_some_and(|name| person.principals.contains(name)));
        let mut open: BTreeSet<SecretId> =
            recorded.into_iter().filter(ExposedCredential::is_open).map(|exposed| exposed.location.secret.id).collect();
        for (login, known) in &search.known {
            let cause = ExposureCause::Leaver(login.clone());
            let unrecorded = known.keys().filter(|value| !self.is_exposed_by(**value, &cause));
            open.extend(unrecorded.flat_map(|value| view.uses_of(*value)).map(|location| location.secret.id));
        }
        open
    }

    /// A deleted user is no longer known as a person, so anyone else may have had either share of the holdings.
    fn has_untracked_holdings(&self, person: &Leaver, now: Stamp) -> bool {
        let holdings = &self.areas.offboarding.holdings;
        holdings.is_incomplete(true, now)
            || (holdings.is_incomplete(false, now) && !person.principals.iter().all(|name| self.is_known_person(name)))
    }
}
