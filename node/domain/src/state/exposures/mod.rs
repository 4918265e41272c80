//! Which secrets have an exposed value. Posture, reports and offboarding all ask here.

mod fold;

use super::State;
use crate::areas::exposures::{Exposure, ExposureCause, Fact, SignOff, ValueId, VersionId};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, SecretId};
use crate::operation::{EVIDENCE_LEVEL, MAINTENANCE_LEVEL};
use crate::policy::vault_settings::{ADMINISTRATORS, DIRECTORIES, is_setting};
use crate::secret::{Secret, VersionState};
use std::collections::{BTreeMap, BTreeSet};

/// One reason why a value is exposed.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Exposed<'a> {
    pub cause: &'a ExposureCause,
    pub exposure: &'a Exposure,
    pub sign_off: Option<&'a SignOff>,
}

/// A secret that has a value, or has had it.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct ValuePlace<'a> {
    pub environment: &'a EnvironmentName,
    pub secret: &'a Secret,
    pub value: ValueId,
}

impl ValuePlace<'_> {
    /// Whether readers of the secret get this value.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.secret.live().is_some_and(|live| ValueId::of(self.secret.id, live) == self.value)
    }

    /// The oldest version with the value that is not destroyed.
    #[must_use]
    pub fn version(&self) -> Option<VersionId> {
        let mut held = self.secret.versions.iter().filter(|version| version.state != VersionState::Destroyed);
        let found = held.find(|version| ValueId::of(self.secret.id, version) == self.value)?;
        Some(VersionId { secret: self.secret.id, number: found.number })
    }
}

impl State {
    /// Why the current value of a secret is exposed, the most severe cause first.
    #[must_use]
    pub fn exposures_of(&self, secret: &Secret) -> Vec<Exposed<'_>> {
        let live = secret.live().filter(|_| self.areas.exposures.count() > 0);
        live.map(|live| self.exposures_of_value(ValueId::of(secret.id, live))).unwrap_or_default()
    }

    /// Every secret that has or had a value which is exposed by one of the `wanted` causes.
    pub fn exposures(&self, wanted: impl Fn(&ExposureCause) -> bool) -> Vec<(ValuePlace<'_>, Exposed<'_>)> {
        let values = self.areas.exposures.exposed_values().filter(|(_, cause)| wanted(cause)).map(|(value, _)| *value);
        let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
        for value in values {
            if seen.contains(&value) {
                continue;
            }
            for place in self.places_of(value).into_iter().filter(|place| seen.insert(place.value)) {
                let causes = self.exposures_of_value(place.value).into_iter().filter(|exposed| wanted(exposed.cause));
                found.extend(causes.map(|exposed| (place, exposed)));
            }
        }
        found
    }

    /// For each cause, how many secrets still use a value that it exposed, without a sign-off.
    #[must_use]
    pub fn open_exposure_counts(&self) -> BTreeMap<ExposureCause, usize> {
        let mut counts = BTreeMap::<ExposureCause, usize>::new();
        for (place, exposed) in self.exposures(|_| true) {
            if (place.is_current() || self.awaits_revocation(place)) && exposed.sign_off.is_none() {
                *counts.entry(exposed.cause.clone()).or_default() += 1;
            }
        }
        counts
    }

    /// Whether a rotation is replacing this value, and has not yet recorded its revocation in the target. Until then it may work there,
    /// even if readers get another value or the secret is deleted.
    #[must_use]
    pub fn awaits_revocation(&self, ValuePlace { environment, secret, value }: ValuePlace<'_>) -> bool {
        let run = self.rotation.of(environment).runs.get(&secret.id);
        let run = run.filter(|run| run.beginning.account.is_some() && !run.is_given_up);
        // If the replaced version is no longer kept, it may have had this value.
        run.is_some_and(|run| secret.version(run.beginning.from).is_none_or(|old| ValueId::of(secret.id, old) == value))
    }

    /// Why the recorded exposures may be incomplete.
    #[must_use]
    pub fn exposure_gap(&self) -> Option<&'static str> {
        let known = &self.areas.exposures;
        if self.members.level() < MAINTENANCE_LEVEL {
            Some("exposures are tracked once every node runs this release")
        } else if known.unread().next().is_some() {
            Some("archived audit records cannot be read; `holdfast audit verify` names the files")
        } else if known.has_backlog() {
            Some("audit records from before the upgrade are still being searched")
        } else {
            known.pending().next().map(|_| "the audit log is still being searched for what a leaver knows")
        }
    }

    /// The secrets that have or had this value, by copy or promotion too. Of the Vault API's settings, only credentials are included.
    #[must_use]
    pub fn places_of(&self, value: ValueId) -> Vec<ValuePlace<'_>> {
        let places = self.areas.exposures.copies_of(value).into_iter().filter_map(|value| {
            let (environment, secret) = self.find_secret(value.secret)?;
            Some(ValuePlace { environment, secret, value })
        });
        let is_credential = |place: &ValuePlace<'_>| {
            self.members.level() >= EVIDENCE_LEVEL
                && [ADMINISTRATORS, DIRECTORIES].iter().any(|folder| place.secret.path.as_str().starts_with(folder))
        };
        places.filter(|place| is_credential(place) || !is_setting(place.environment, &place.secret.path)).collect()
    }

    /// The value of a version. For one that is no longer kept: the values that it may have had, and that were written again or copied.
    #[must_use]
    pub fn values_of(&self, version: VersionId) -> Vec<ValueId> {
        self.kept_value(version).map_or_else(|| self.areas.exposures.spanning(version), |value| vec![value])
    }

    /// A version by which a record can name this value. `None` if none has it any more.
    #[must_use]
    pub fn version_with(&self, value: ValueId) -> Option<VersionId> {
        self.places_of(value).iter().find_map(ValuePlace::version)
    }

    /// Whether this value, or a copy of it, is recorded as exposed by this cause.
    #[must_use]
    pub fn is_exposed_by(&self, value: ValueId, cause: &ExposureCause) -> bool {
        self.exposures_of_value(value).iter().any(|exposed| exposed.cause == cause)
    }

    /// Whether recording this fact would add anything.
    #[must_use]
    pub fn is_new_fact(&self, fact: &Fact) -> bool {
        let known = &self.areas.exposures;
        match fact {
            Fact::Copied { to, .. } => self.kept_value(*to).is_some(),
            Fact::Leaked(version) => {
                self.values_of(*version).iter().any(|value| !self.is_exposed_by(*value, &ExposureCause::Leak))
            }
            Fact::Known(version, name, access) => {
                self.values_of(*version).iter().any(|value| !known.is_held(*value, name, *access))
            }
            Fact::TokenCreated { creator, name } => !known.token_names.contains(creator, name),
        }
    }

    /// The version from which this event copies, promotes or restores a value, and the version that it adds.
    #[must_use]
    pub fn copy_in(&self, event: &Event) -> Option<(VersionId, VersionId)> {
        let Event::SecretVersionAdded { environment, secret, version, cause, .. } = event else { return None };
        let added = VersionId { secret: *secret, number: *version };
        let (home, path, number) = match cause {
            Cause::Rollback { to } => return Some((VersionId { number: *to, ..added }, added)),
            Cause::Copy { from, version } => (environment, from, *version),
            Cause::Promotion(from) => (&from.environment, &from.path, from.version),
            _ => return None,
        };
        let home = self.environments.get(home)?;
        let source = home.secrets.get(path).map(|source| source.id).or(home.left.get(path).map(|moved| moved.secret))?;
        Some((VersionId { secret: source, number }, added))
    }

    /// The secrets that have rows about a value which no version has any more.
    #[must_use]
    pub fn prunable_exposures(&self) -> BTreeSet<SecretId> {
        let values = self.areas.exposures.values(SecretId(0), SecretId(u64::MAX));
        values.into_iter().filter(|value| self.version_with(*value).is_none()).map(|value| value.secret).collect()
    }

    pub(crate) fn exposures_of_value(&self, value: ValueId) -> Vec<Exposed<'_>> {
        let (known, mut newest) = (&self.areas.exposures, BTreeMap::<&ExposureCause, &Exposure>::new());
        for (cause, exposure) in known.copies_of(value).into_iter().flat_map(|copy| known.causes_of(copy)) {
            if newest.get(cause).is_none_or(|other| other.record < exposure.record) {
                newest.insert(cause, exposure);
            }
        }
        let all = newest.into_iter().map(|(cause, exposure)| {
            let sign_off = known.sign_off(value, cause).filter(|sign_off| sign_off.record > exposure.record);
            Exposed { cause, exposure, sign_off }
        });
        all.collect()
    }

    /// When a secret first had this value, among the versions that it keeps.
    #[must_use]
    pub fn first_written(&self, value: ValueId) -> Option<crate::ids::Stamp> {
        let mut versions = self.find_secret(value.secret)?.1.versions.iter();
        versions.find(|version| ValueId::of(value.secret, version) == value).map(|version| version.created)
    }

    fn kept_value(&self, VersionId { secret, number }: VersionId) -> Option<ValueId> {
        Some(ValueId::of(secret, self.find_secret(secret)?.1.version(number)?))
    }

    fn find_secret(&self, id: SecretId) -> Option<(&EnvironmentName, &Secret)> {
        self.environments.iter().find_map(|(name, home)| Some((name, &**home.secret_by_id(id)?)))
    }
}
