//! Which exposures are open, as far as one caller may know.
//!
//! An exposure applies to every secret with the same credential. A writer could use that to confirm a guess, so what a caller wrote is
//! compared only with secrets that they may read. `governance` on the system lifts that, as it does for the report of reused values.

use super::location::ValuePlace;
use crate::areas::exposures::{Exposure, ExposureCause, Revocation, SignOff, ValueId};
use crate::ids::{EnvironmentName, PrincipalName};
use crate::operation::CREDENTIALS_LEVEL;
use crate::policy::{Asking, Capability};
use crate::secret::{Secret, Version};
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The exposures that one audience may see.
#[derive(Debug)]
pub struct ExposureView<'a> {
    state: &'a State,
    /// `None` compares all values.
    restriction: Option<Restriction<'a>>,
}

#[derive(Debug, Default)]
struct Restriction<'a> {
    asking: Option<&'a Asking<'a>>,
    /// All that the caller may have written as.
    names: BTreeSet<PrincipalName>,
    /// Others see only copies, and equal values of which they may read both.
    is_auditor: bool,
}

/// What has become of a credential in one secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Readers get it.
    Current,
    /// Readers no longer get it, but its rotation target may still accept it.
    Unrevoked,
    /// It was overwritten or deleted, and Holdfast cannot see whether it still works.
    Replaced,
    /// Its rotation target has revoked it.
    Revoked,
}

/// One reason why a credential in one secret is exposed.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Exposed<'a> {
    pub place: ValuePlace<'a>,
    pub standing: Standing,
    pub cause: &'a ExposureCause,
    pub exposure: &'a Exposure,
    pub sign_off: Option<&'a SignOff>,
}

impl Standing {
    /// Whether an exposure of it needs action or a sign-off.
    #[must_use]
    pub fn is_in_use(self) -> bool {
        matches!(self, Standing::Current | Standing::Unrevoked)
    }
}

impl Exposed<'_> {
    /// Whether it is in use, and not signed off.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.standing.is_in_use() && self.sign_off.is_none()
    }
}

impl<'a> ExposureView<'a> {
    /// Everything. It must not be shown to a caller.
    #[must_use]
    pub fn unrestricted(state: &'a State) -> ExposureView<'a> {
        ExposureView { state, restriction: None }
    }

    /// What metrics, health and alerts may depend on.
    #[must_use]
    pub fn public(state: &'a State) -> ExposureView<'a> {
        ExposureView { state, restriction: Some(Restriction::default()) }
    }

    /// What this caller may learn. It does not check their permission to list exposures.
    #[must_use]
    pub fn of(state: &'a State, asking: &'a Asking<'a>) -> ExposureView<'a> {
        let may = |capability| state.judge(asking, capability, None, "").is_allowed();
        if may(Capability::Governance) || state.compares_all_values(asking) {
            return ExposureView::unrestricted(state);
        }
        let names = state.areas.entities.all_logins_of(&asking.token.principal);
        ExposureView { state, restriction: Some(Restriction { asking: Some(asking), names, is_auditor: may(Capability::Audit) }) }
    }

    /// Every secret that has or had a credential which is exposed by one of the `wanted` causes.
    pub fn list(&self, wanted: impl Fn(&ExposureCause) -> bool) -> Vec<Exposed<'a>> {
        let (mut searched, mut places) = (BTreeSet::new(), BTreeMap::new());
        for value in self.recorded(&wanted) {
            let is_new = searched.insert(value.fingerprint) || self.state.members.level() < CREDENTIALS_LEVEL;
            let found = if is_new { self.state.places_of(value).collect() } else { Vec::from_iter(self.state.place_of(value)) };
            places.extend(found.into_iter().map(|place| (place.value, place)));
        }
        places.into_values().flat_map(|place| self.of_place(place)).filter(|exposed| wanted(exposed.cause)).collect()
    }

    /// The exposures of the credentials that a secret still uses, the current ones first.
    #[must_use]
    pub fn of_secret(&self, environment: &'a EnvironmentName, secret: &'a Secret) -> Vec<Exposed<'a>> {
        let kept = secret.versions.iter().rev().flat_map(|version| ValueId::all_in(secret.id, version));
        let (unrevoked, mut seen) = (self.state.areas.exposures.revocations_of(secret.id), BTreeSet::new());
        let values = kept.chain(unrevoked.map(|(value, _)| value)).filter(|value| seen.insert(*value));
        let places = values.map(|value| ValuePlace { environment, secret, value });
        places.flat_map(|place| self.of_place(place)).filter(|exposed| exposed.standing.is_in_use()).collect()
    }

    /// The secrets in which an exposure of this credential would be open.
    #[must_use]
    pub fn uses_of(&self, value: ValueId) -> Vec<ValuePlace<'a>> {
        self.places_of(value).filter(|place| self.standing(*place).is_in_use()).collect()
    }

    pub(crate) fn places_of(&self, value: ValueId) -> impl Iterator<Item = ValuePlace<'a>> {
        self.state.places_of(value).filter(move |place| self.applies(value, *place))
    }

    /// For each cause, the number of secrets with an exposure that is `counted`.
    pub fn counts(&self, counted: impl Fn(&Exposed<'_>) -> bool) -> BTreeMap<ExposureCause, usize> {
        let all = self.list(|_| true).into_iter().filter(|exposed| counted(exposed));
        let mut counts = BTreeMap::<ExposureCause, usize>::new();
        for (cause, _) in all.map(|exposed| (exposed.cause, exposed.place.secret.id)).collect::<BTreeSet<_>>() {
            *counts.entry(cause.clone()).or_default() += 1;
        }
        counts
    }

    /// Why an auditor's list for these causes may lack entries that another one sees. It does not depend on any value.
    pub fn gap(&self, wanted: impl Fn(&ExposureCause) -> bool) -> Option<&'static str> {
        let caller = self.restriction.as_ref().filter(|caller| caller.is_auditor)?;
        let may_write = self.may_be_guess(caller, None);
        let has_written = |secret: &Secret| {
            (may_write && secret.version(1).is_none()) || secret.versions.iter().any(|version| caller.wrote(version))
        };
        let is_writer = || self.state.environments().flat_map(|home| home.secrets.values()).any(|secret| has_written(secret));
        let exposed: Vec<_> = self.recorded(&wanted).map(|value| self.state.place_of(value)).collect();
        let is_partial = exposed.iter().any(|place| self.may_be_guess(caller, *place))
            || (exposed.iter().any(|place| place.is_none_or(|place| !self.may_read(place))) && is_writer());
        is_partial.then_some(
            "values that you may have written are not compared with secrets that you may not read; ask an administrator",
        )
    }

    /// Whether a replaced credential for which an emergency was requested is neither revoked nor signed off.
    #[must_use]
    pub fn has_unrevoked_emergency(&self, environment: &'a EnvironmentName, secret: &'a Secret) -> bool {
        let pending = self.state.areas.exposures.revocations_of(secret.id).filter(|(_, row)| **row != Revocation::Confirmed);
        let mut exposures = pending.flat_map(|(value, _)| self.of_place(ValuePlace { environment, secret, value }));
        exposures.any(|exposed| exposed.is_open() && *exposed.cause == ExposureCause::Emergency)
    }

    /// What has become of a credential.
    #[must_use]
    pub fn standing(&self, place: ValuePlace<'_>) -> Standing {
        if !place.is_current() {
            return match self.state.areas.exposures.revocation(place.value) {
                Some(Revocation::Confirmed) => Standing::Revoked,
                None if !self.state.is_being_revoked(place) => Standing::Replaced,
                _ => Standing::Unrevoked,
            };
        }
        // Writing it again must look like writing another value.
        let is_rewritten = self.restriction.as_ref().is_some_and(|caller| {
            let is_rollback = |version: &Version| version.reuse.origin().is_some_and(|origin| origin.source.0 == place.secret.id);
            let first = self.state.first_version_with(place);
            place.versions().any(|version| Some(version.number) != first && caller.wrote(version) && !is_rollback(version))
        });
        match self.state.rotation.of(place.environment).target_of(place.secret) {
            _ if !is_rewritten || self.may_read(place) => Standing::Current,
            Some(_) => Standing::Unrevoked,
            None => Standing::Replaced,
        }
    }

    fn recorded(&self, wanted: &impl Fn(&ExposureCause) -> bool) -> impl Iterator<Item = ValueId> {
        self.state.areas.exposures.exposed_values().filter(move |(_, cause)| wanted(cause)).map(|(value, _)| *value)
    }

    fn of_place(&self, place: ValuePlace<'a>) -> Vec<Exposed<'a>> {
        let (known, mut decisive) = (&self.state.areas.exposures, BTreeMap::<&ExposureCause, &Exposure>::new());
        for (source, cause, exposure) in known.exposures_of_credential(place.value) {
            let supersedes =
                |other: &&Exposure| (other.record < exposure.record) == cause.reopens() && other.record != exposure.record;
            if decisive.get(cause).is_none_or(supersedes) && self.applies(source, place) {
                decisive.insert(cause, exposure);
            }
        }
        let all = decisive.into_iter().map(|(cause, exposure)| {
            let sign_off = known.sign_off(place.value, cause).filter(|sign_off| sign_off.record > exposure.record);
            Exposed { place, standing: self.standing(place), cause, exposure, sign_off }
        });
        all.collect()
    }

    /// Whether knowing `source` is shown as knowing the equal credential at `place`.
    fn applies(&self, source: ValueId, place: ValuePlace<'_>) -> bool {
        if source == place.value {
            return true;
        }
        let (known, other) = (&self.state.areas.exposures, self.state.place_of(source));
        let is_copy = known.are_linked(source, place.value) || other.is_some_and(|other| place.has_common_origin(other));
        if !place.is_confidential(is_copy).unwrap_or(is_copy || known.revocation(place.value).is_some()) {
            return false;
        }
        let Some(caller) = self.restriction.as_ref().filter(|_| !is_copy) else { return true };
        (!self.may_be_guess(caller, Some(place)) || other.is_some_and(|other| self.may_read(other)))
            && (!self.may_be_guess(caller, other) || self.may_read(place))
    }

    /// Whether the caller may have written the credential there. Where its first version or its secret is gone, permission to write decides.
    fn may_be_guess(&self, caller: &Restriction<'_>, place: Option<ValuePlace<'_>>) -> bool {
        let Some(asking) = caller.asking.filter(|_| caller.is_auditor) else { return true };
        let (state, mut writing) = (self.state, [Capability::Create, Capability::Update].into_iter());
        let Some(place) = place else {
            return writing.any(|write| {
                state.environments.keys().any(|name| state.authorize_under(asking, write, name, String::new()).is_ok())
            });
        };
        let is_pruned = state.first_version_with(place).is_some_and(|first| place.secret.version(first).is_none());
        place.versions().any(|version| caller.wrote(version))
            || (is_pruned
                && writing
                    .any(|write| state.judge(asking, write, Some(place.environment), place.secret.path.as_str()).is_allowed()))
    }

    fn may_read(&self, place: ValuePlace<'_>) -> bool {
        let may = |asking| self.state.may_compare(asking, place.environment, place.secret.path.as_str());
        self.restriction.as_ref().is_none_or(|caller| caller.asking.is_some_and(may))
    }
}

impl Restriction<'_> {
    fn wrote(&self, version: &Version) -> bool {
        self.names.contains(&version.created_by)
    }
}
