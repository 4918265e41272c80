//! Tracks exposures: credentials that may be known to someone who should not have them, for example after a leak, a break-glass
//! grant or a person's departure (a leaver). Used by posture, reports and offboarding.

mod fold;
mod history;
mod location;
mod revocations;
mod view;

pub use location::ValueLocation;
pub use view::{CredentialStatus, ExposedCredential, ExposureView};

use super::State;
use crate::areas::exposures::{ExposureCause, Fact, Revocation, ValueId, VersionId};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, PrincipalName, SecretId, Stamp};
use crate::policy::vault_settings::{ADMINISTRATORS, PROVIDER_SECRETS, is_setting};
use crate::secret::fingerprints::Fingerprint;
use crate::secret::{Secret, Version};
use crate::stored::levels;
use std::collections::BTreeSet;

impl State {
    /// Whether the leader has yet to find the credentials in values that an earlier release wrote.
    #[must_use]
    pub fn has_unparsed_values(&self) -> bool {
        self.reuse.unparsed > 0
    }

    /// Why equal credentials may be missed.
    #[must_use]
    pub fn comparison_gap(&self) -> Option<&'static str> {
        let why =
            "values from before the upgrade have not all been compared, which waits for sealed environments and damaged values";
        self.has_unparsed_values().then_some(why)
    }

    /// Why the recorded exposures may be incomplete.
    #[must_use]
    pub fn exposure_gap(&self) -> Option<&'static str> {
        let exposures = &self.areas.exposures;
        if exposures.unread().next().is_some() {
            Some("archived audit records cannot be read; `holdfast audit verify` names the files")
        } else if exposures.has_backlog() {
            Some("audit records from before the upgrade are still being searched")
        } else {
            let why =
                "the search for what a leaver knows is unfinished; `holdfast audit verify` shows if audit records are missing";
            let searching = exposures.pending().next().map(|_| why);
            searching.or(self.comparison_gap().filter(|_| exposures.count() > 0))
        }
    }

    /// The credentials in a version. For a pruned version, the credentials that it may have had.
    #[must_use]
    pub fn values_of(&self, version: VersionId) -> Vec<ValueId> {
        if let Some(kept) = self.kept_version(version) {
            // A version that was destroyed before the upgrade cannot be parsed, but its copies were.
            let is_unparsed =
                levels::compares_credentials(self.members.level()) && kept.reuse.kind().is_none() && !kept.is_unparsed();
            let copied = if is_unparsed { self.areas.exposures.possible_values(version) } else { Vec::new() };
            return ValueId::all_in(version.secret, kept).chain(copied).collect();
        }
        let forgotten = levels::compares_credentials(self.members.level()).then(|| ValueId::forgotten(version.secret));
        self.areas.exposures.possible_values(version).into_iter().chain(forgotten).collect()
    }

    /// A version by which a record can refer to this credential, preferably one in which every credential satisfies `is_known`.
    pub fn version_naming(&self, value: ValueId, is_known: impl Fn(&ValueId) -> bool) -> Option<VersionId> {
        let is_excluded = self.find_secret(value.secret).is_some() && self.locate(value).is_none();
        if is_excluded {
            return None;
        }
        let kept = self.locate(value).into_iter().flat_map(ValueLocation::versions).map(|version| version.number);
        let pruned = self.areas.exposures.lineage(value).into_iter().flat_map(|lineage| [lineage.first, lineage.last]);
        let mut fallback = None;
        for number in kept.chain(pruned).chain([0]) {
            let version = VersionId { secret: value.secret, number };
            let values = self.values_of(version);
            if values.contains(&value) && values.iter().all(&is_known) {
                return Some(version);
            }
            fallback = fallback.or(values.contains(&value).then_some(version));
        }
        fallback.or_else(|| self.version_with(value))
    }

    /// Whether this credential of this secret is recorded as exposed by this cause.
    #[must_use]
    pub fn is_exposed_by(&self, value: ValueId, cause: &ExposureCause) -> bool {
        let exposures = &self.areas.exposures;
        let values =
            if levels::compares_credentials(self.members.level()) { vec![value] } else { exposures.linked_copies(value) };
        values.into_iter().any(|value| exposures.causes_of(value).any(|(other, _)| other == cause))
    }

    /// The leavers by whom a credential of this version is recorded as exposed.
    #[must_use]
    pub fn leavers_exposing(&self, version: VersionId) -> BTreeSet<&PrincipalName> {
        let causes = self.values_of(version).into_iter().flat_map(|value| self.areas.exposures.causes_of(value));
        causes.filter_map(|(cause, _)| if let ExposureCause::Leaver(name) = cause { Some(name) } else { None }).collect()
    }

    /// The causes that have exposed a secret which no longer exists, such as one of a deleted environment.
    #[must_use]
    pub fn causes_of_removed_secrets(&self) -> BTreeSet<&ExposureCause> {
        let removed = self.areas.exposures.exposed_values().filter(|(value, _)| self.find_secret(value.secret).is_none());
        removed.map(|(_, cause)| cause).collect()
    }

    /// Whether recording this fact would add anything.
    #[must_use]
    pub fn is_new_fact(&self, fact: &Fact) -> bool {
        let exposures = &self.areas.exposures;
        match fact {
            Fact::Copied { to, .. } => self.kept_version(*to).is_some(),
            Fact::Leaked(version) => {
                self.values_of(*version).iter().any(|value| !self.is_exposed_by(*value, &ExposureCause::Leak))
            }
            Fact::Known(version, name, access) => {
                self.values_of(*version).iter().any(|value| !exposures.is_held(*value, name, *access))
            }
            Fact::TokenCreated { creator, name } => !exposures.token_names.contains(creator, name),
        }
    }

    /// The version from which this event copies, promotes or restores a value, and the version that it adds.
    #[must_use]
    pub fn copy_in(&self, event: &Event) -> Option<(VersionId, VersionId)> {
        let Event::SecretVersionAdded { environment, secret, version, cause, .. } = event else { return None };
        let added = VersionId { secret: *secret, number: *version };
        let (env, path, number) = match cause {
            Cause::Rollback { to } => return Some((VersionId { number: *to, ..added }, added)),
            Cause::Copy { from, version } => (environment, from, *version),
            Cause::Promotion(from) => (&from.environment, &from.path, from.version),
            _ => return None,
        };
        let env = self.environments.get(env)?;
        let source = env.secrets.get(path).map(|source| source.id).or(env.vacated.get(path).map(|moved| moved.secret))?;
        Some((VersionId { secret: source, number }, added))
    }

    /// The secrets that have rows about a value which no version has any more.
    #[must_use]
    pub fn prunable_exposures(&self) -> BTreeSet<SecretId> {
        let values = self.areas.exposures.values(SecretId(0), SecretId(u64::MAX));
        values.into_iter().filter(|value| self.is_prunable(*value)).map(|value| value.secret).collect()
    }

    /// When a secret first had this credential, among the versions that it keeps.
    #[must_use]
    pub fn first_written(&self, value: ValueId) -> Option<Stamp> {
        Some(self.locate(value)?.versions().next()?.created)
    }

    /// Whether the secret may have had this credential at that time. It may, if the first version with it is no longer kept.
    #[must_use]
    pub fn may_have_existed_at(&self, value: ValueId, at: Stamp) -> bool {
        let first = self.locate(value).and_then(|location| location.secret.version(self.first_version_with(location)?));
        first.is_none_or(|version| version.created <= at)
    }

    /// The secrets whose newest version contains this credential, oldest first.
    pub(crate) fn secrets_with_credential(&self, credential: Fingerprint) -> impl Iterator<Item = (&EnvironmentName, &Secret)> {
        self.reuse.candidates(credential).filter_map(move |(id, environment)| {
            let secret = self.environments.get(environment)?.secret_by_id(id)?;
            secret.indexed_fingerprints()?.credentials().contains(&credential).then_some((environment, &**secret))
        })
    }

    fn secrets_that_had(&self, credential: Fingerprint) -> impl Iterator<Item = SecretId> {
        self.secrets_with_credential(credential).map(|(_, secret)| secret.id).chain(self.areas.exposures.secrets_with(credential))
    }

    /// Finds the secret that `value` refers to. Vault API settings are excluded, unless they store credentials.
    fn locate(&self, value: ValueId) -> Option<ValueLocation<'_>> {
        let (environment, secret) = self.find_secret(value.secret)?;
        let is_credential = levels::exposes_stored_credentials(self.members.level())
            && [ADMINISTRATORS, PROVIDER_SECRETS].iter().any(|folder| secret.path.as_str().starts_with(folder));
        (is_credential || !is_setting(environment, &secret.path)).then_some(ValueLocation { environment, secret, value })
    }

    /// The secrets that have or had this credential. One may appear more than once.
    fn locations_of(&self, value: ValueId) -> impl Iterator<Item = ValueLocation<'_>> {
        let is_compared = levels::compares_credentials(self.members.level());
        let own = if is_compared { vec![value] } else { self.areas.exposures.linked_copies(value) };
        let equal = self.secrets_that_had(value.fingerprint).take_while(move |_| is_compared);
        let equal = equal.filter(move |secret| *secret != value.secret).map(move |secret| ValueId { secret, ..value });
        own.into_iter().chain(equal).filter_map(|value| self.locate(value))
    }

    fn version_with(&self, value: ValueId) -> Option<VersionId> {
        self.locations_of(value).find_map(|location| location.version())
    }

    fn first_version_with(&self, location: ValueLocation<'_>) -> Option<u64> {
        let pruned = self.areas.exposures.lineage(location.value).map(|lineage| lineage.first);
        location.versions().map(|version| version.number).take(1).chain(pruned).min()
    }

    /// Whether no version has the credential any more, and no exposure of it is open.
    fn is_prunable(&self, value: ValueId) -> bool {
        let exposures = &self.areas.exposures;
        let is_unrevoked =
            |location: ValueLocation<'_>| exposures.revocation(location.value).is_some_and(|row| *row != Revocation::Confirmed);
        self.version_with(value).is_none()
            && (exposures.exposures_of_credential(value).is_empty() || !self.locations_of(value).any(is_unrevoked))
    }

    fn kept_version(&self, VersionId { secret, number }: VersionId) -> Option<&Version> {
        self.find_secret(secret)?.1.version(number)
    }

    fn find_secret(&self, id: SecretId) -> Option<(&EnvironmentName, &Secret)> {
        self.environments.iter().find_map(|(name, env)| Some((name, &**env.secret_by_id(id)?)))
    }
}
