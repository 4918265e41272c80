//! Lists exposures (credentials that may be compromised), limited to what one caller may learn.
//!
//! An exposure applies to every secret with the same credential. A caller could exploit that by writing a guessed value and
//! checking whether it is reported as exposed. So values that a caller wrote are compared only with secrets that they may read.
//! `governance` on the system removes this limit, as it does for the report of reused values.

use super::location::ValueLocation;
use crate::areas::exposures::{Exposure, ExposureCause, Revocation, SignOff, ValueId};
use crate::ids::{EnvironmentName, PrincipalName};
use crate::policy::{AccessContext, Capability};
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
    access: Option<&'a AccessContext<'a>>,
    /// All principals under which the caller may have written values.
    names: BTreeSet<PrincipalName>,
    /// Non-auditors see only copies, and equal values of which they may read both.
    is_auditor: bool,
}

/// The status of a credential in one secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CredentialStatus {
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
pub struct ExposedCredential<'a> {
    pub location: ValueLocation<'a>,
    pub status: CredentialStatus,
    pub cause: &'a ExposureCause,
    pub exposure: &'a Exposure,
    pub sign_off: Option<&'a SignOff>,
}

impl CredentialStatus {
    /// Whether an exposure of it needs action or a sign-off.
    #[must_use]
    pub fn is_in_use(self) -> bool {
        matches!(self, CredentialStatus::Current | CredentialStatus::Unrevoked)
    }
}

impl ExposedCredential<'_> {
    /// Whether it is in use, and not signed off.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.status.is_in_use() && self.sign_off.is_none()
    }
}

impl<'a> ExposureView<'a> {
    /// A view of all exposures. It must not be shown to a caller.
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
    pub fn for_caller(state: &'a State, access: &'a AccessContext<'a>) -> ExposureView<'a> {
        let may = |capability| state.evaluate(access, capability, None, "").is_allowed();
        if may(Capability::Governance) || state.compares_all_values(access) {
            return ExposureView::unrestricted(state);
        }
        let names = state.areas.entities.all_logins_of(&access.token.principal);
        ExposureView { state, restriction: Some(Restriction { access: Some(access), names, is_auditor: may(Capability::Audit) }) }
    }

    /// Every secret that has or had a credential which is exposed by one of the `wanted` causes.
    pub fn list(&self, wanted: impl Fn(&ExposureCause) -> bool) -> Vec<ExposedCredential<'a>> {
        let mut searched = BTreeSet::new();
        let mut locations = BTreeMap::new();
        for value in self.exposed_values(&wanted) {
            let is_new = searched.insert(value.fingerprint);
            let found = if is_new { self.state.locations_of(value).collect() } else { Vec::from_iter(self.state.locate(value)) };
            locations.extend(found.into_iter().map(|location| (location.value, location)));
        }
        locations.into_values().flat_map(|location| self.exposures_at(location)).filter(|exposed| wanted(exposed.cause)).collect()
    }

    /// The exposures of the credentials that a secret still uses, the current ones first.
    #[must_use]
    pub fn for_secret(&self, environment: &'a EnvironmentName, secret: &'a Secret) -> Vec<ExposedCredential<'a>> {
        let kept = secret.versions.iter().rev().flat_map(|version| ValueId::all_in(secret.id, version));
        let unrevoked = self.state.areas.exposures.revocations_of(secret.id);
        let mut seen = BTreeSet::new();
        let values = kept.chain(unrevoked.map(|(value, _)| value)).filter(|value| seen.insert(*value));
        let locations = values.map(|value| ValueLocation { environment, secret, value });
        locations.flat_map(|location| self.exposures_at(location)).filter(|exposed| exposed.status.is_in_use()).collect()
    }

    /// The secrets in which an exposure of this credential would be open.
    #[must_use]
    pub fn uses_of(&self, value: ValueId) -> Vec<ValueLocation<'a>> {
        self.locations_of(value).filter(|location| self.status(*location).is_in_use()).collect()
    }

    pub(crate) fn locations_of(&self, value: ValueId) -> impl Iterator<Item = ValueLocation<'a>> {
        self.state.locations_of(value).filter(move |location| self.applies(value, *location))
    }

    /// For each cause, the number of secrets with an exposure that is `counted`.
    pub fn counts(&self, counted: impl Fn(&ExposedCredential<'_>) -> bool) -> BTreeMap<ExposureCause, usize> {
        let all = self.list(|_| true).into_iter().filter(|exposed| counted(exposed));
        let mut counts = BTreeMap::<ExposureCause, usize>::new();
        for (cause, _) in all.map(|exposed| (exposed.cause, exposed.location.secret.id)).collect::<BTreeSet<_>>() {
            *counts.entry(cause.clone()).or_default() += 1;
        }
        counts
    }

    /// Why this auditor's list for these causes may be incomplete. The result does not depend on any secret value, so it cannot
    /// confirm a guess.
    pub fn gap(&self, wanted: impl Fn(&ExposureCause) -> bool) -> Option<&'static str> {
        let caller = self.restriction.as_ref().filter(|caller| caller.is_auditor)?;
        let may_write = self.may_be_guess(caller, None);
        let has_written = |secret: &Secret| {
            (may_write && secret.version(1).is_none()) || secret.versions.iter().any(|version| caller.wrote(version))
        };
        let is_writer = || self.state.environments().flat_map(|env| env.secrets.values()).any(|secret| has_written(secret));
        let exposed: Vec<_> = self.exposed_values(&wanted).map(|value| self.state.locate(value)).collect();
        let is_partial = exposed.iter().any(|location| self.may_be_guess(caller, *location))
            || (exposed.iter().any(|location| location.is_none_or(|location| !self.may_read(location))) && is_writer());
        is_partial.then_some(
            "values that you may have written are not compared with secrets that you may not read; ask an administrator",
        )
    }

    /// Whether a replaced credential for which an emergency was requested is neither revoked nor signed off.
    #[must_use]
    pub fn has_unrevoked_emergency(&self, environment: &'a EnvironmentName, secret: &'a Secret) -> bool {
        let pending = self.state.areas.exposures.revocations_of(secret.id).filter(|(_, row)| **row != Revocation::Confirmed);
        let mut exposures = pending.flat_map(|(value, _)| self.exposures_at(ValueLocation { environment, secret, value }));
        exposures.any(|exposed| exposed.is_open() && *exposed.cause == ExposureCause::Emergency)
    }

    /// Returns the status of a credential, as far as the caller may know it.
    #[must_use]
    pub fn status(&self, location: ValueLocation<'_>) -> CredentialStatus {
        if !location.is_current() {
            return match self.state.areas.exposures.revocation(location.value) {
                Some(Revocation::Confirmed) => CredentialStatus::Revoked,
                None => CredentialStatus::Replaced,
                Some(_) => CredentialStatus::Unrevoked,
            };
        }
        // If the caller wrote this credential again and may not read the secret, report it as if they had written a different
        // value. Otherwise the status would confirm a guess.
        let is_rewritten = self.restriction.as_ref().is_some_and(|caller| {
            let is_rollback =
                |version: &Version| version.reuse.origin().is_some_and(|origin| origin.source.0 == location.secret.id);
            let first = self.state.first_version_with(location);
            location.versions().any(|version| Some(version.number) != first && caller.wrote(version) && !is_rollback(version))
        });
        match self.state.rotation.environment(location.environment).target_of(location.secret) {
            _ if !is_rewritten || self.may_read(location) => CredentialStatus::Current,
            Some(_) => CredentialStatus::Unrevoked,
            None => CredentialStatus::Replaced,
        }
    }

    fn exposed_values(&self, wanted: &impl Fn(&ExposureCause) -> bool) -> impl Iterator<Item = ValueId> {
        self.state.areas.exposures.exposed_values().filter(move |(_, cause)| wanted(cause)).map(|(value, _)| *value)
    }

    fn exposures_at(&self, location: ValueLocation<'a>) -> Vec<ExposedCredential<'a>> {
        let exposures = &self.state.areas.exposures;
        let mut decisive = BTreeMap::<&ExposureCause, &Exposure>::new();
        for (source, cause, exposure) in exposures.exposures_of_credential(location.value) {
            let supersedes =
                |other: &&Exposure| (other.record < exposure.record) == cause.reopens() && other.record != exposure.record;
            if decisive.get(cause).is_none_or(supersedes) && self.applies(source, location) {
                decisive.insert(cause, exposure);
            }
        }
        let all = decisive.into_iter().map(|(cause, exposure)| {
            let sign_off = exposures.sign_off(location.value, cause).filter(|sign_off| sign_off.record > exposure.record);
            ExposedCredential { location, status: self.status(location), cause, exposure, sign_off }
        });
        all.collect()
    }

    /// Whether an exposure of `source` is also reported for the equal credential at `location`.
    fn applies(&self, source: ValueId, location: ValueLocation<'_>) -> bool {
        if source == location.value {
            return true;
        }
        let exposures = &self.state.areas.exposures;
        let other = self.state.locate(source);
        let is_copy =
            exposures.are_linked(source, location.value) || other.is_some_and(|other| location.has_common_origin(other));
        if !location.is_confidential(is_copy).unwrap_or(is_copy || exposures.revocation(location.value).is_some()) {
            return false;
        }
        let Some(caller) = self.restriction.as_ref().filter(|_| !is_copy) else { return true };
        (!self.may_be_guess(caller, Some(location)) || other.is_some_and(|other| self.may_read(other)))
            && (!self.may_be_guess(caller, other) || self.may_read(location))
    }

    /// Whether the caller may have written the credential there. Where its first version or its secret is gone, permission to write decides.
    fn may_be_guess(&self, caller: &Restriction<'_>, location: Option<ValueLocation<'_>>) -> bool {
        let Some(access) = caller.access.filter(|_| caller.is_auditor) else { return true };
        let state = self.state;
        let mut writing = [Capability::Create, Capability::Update].into_iter();
        let Some(location) = location else {
            return writing.any(|write| {
                state.environments.keys().any(|name| state.authorize_under(access, write, name, String::new()).is_ok())
            });
        };
        let is_pruned = state.first_version_with(location).is_some_and(|first| location.secret.version(first).is_none());
        location.versions().any(|version| caller.wrote(version))
            || (is_pruned
                && writing.any(|write| {
                    state.evaluate(access, write, Some(location.environment), location.secret.path.as_str()).is_allowed()
                }))
    }

    fn may_read(&self, location: ValueLocation<'_>) -> bool {
        let may = |access| self.state.may_compare(access, location.environment, location.secret.path.as_str());
        self.restriction.as_ref().is_none_or(|caller| caller.access.is_some_and(may))
    }
}

impl Restriction<'_> {
    fn wrote(&self, version: &Version) -> bool {
        self.names.contains(&version.created_by)
    }
}
