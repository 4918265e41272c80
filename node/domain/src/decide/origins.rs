//! Determines the origin of a new version: if its value already exists, the version inherits that value's age and generator.
//!
//! Both are visible without `read`. So a value that a client sends is compared only with values that the caller may read:
//! otherwise the inherited due date would confirm a guess.

use super::comparisons::visible_matches;
use super::{RequestContext, SYSTEM_PRINCIPAL};
use crate::event::Cause;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::secret::fingerprints::{Fingerprints, GeneratedFor, Origin, ValueKind};
use crate::secret::{Secret, SecretType, Version};
use crate::state::State;

/// Of the other secrets with the same credential that the caller may read, only this many of the oldest are considered.
const COMPARED_SECRETS: usize = 8;

type Source<'a> = (&'a EnvironmentName, &'a Secret, &'a Version);

impl RequestContext<'_> {
    /// The origin of a value that is about to be written over `existing`.
    pub(super) fn origin(
        &self,
        environment: &EnvironmentName,
        existing: Option<&Secret>,
        new: &Fingerprints,
        cause: &Cause,
    ) -> Option<Origin> {
        new.kind()?;
        let now = self.context.stamp;
        let own = existing.and_then(|secret| {
            let version = secret.versions.iter().rfind(|old| shares_credential(secret, old, new))?;
            self.may_compare(environment, secret).then_some((environment, secret, version))
        });
        let inherit = |source| self.state.origin_from(source, new);
        let mut origin = match cause {
            Cause::Rollback { to } => inherit((environment, existing?, existing?.version(*to)?)),
            Cause::Copy { from, version } => inherit(self.source_at(environment, from, *version)?),
            Cause::Promotion(from) => inherit(self.source_at(&from.environment, &from.path, from.version)?),
            // A restore from a snapshot supplies the origin itself.
            Cause::Transaction if new.origin().is_some() => new.origin()?.clone(),
            // The caller has not sent the other fields. A match with a secret of theirs would confirm a guess of those.
            Cause::Patch if !self.may_compare(environment, existing?) => return None,
            _ => inherit(own.or_else(|| self.source_by_credential(new))?),
        };
        for (created, credential) in origin.created.iter_mut().zip(new.primary()) {
            *created = own.and_then(|(.., old)| old.credential_created(credential)).unwrap_or(now).min(*created);
        }
        let rotation = self.state.rotation.environment(environment);
        // After a cancelled rotation, writing the same value again restarts the rotation interval.
        let continued =
            own.filter(|(_, secret, old)| old.number == secret.newest && !rotation.cancelled.contains_key(&secret.id));
        origin.in_use_since = continued.map_or(now, |(.., old)| old.in_use_since()).max(*origin.created.iter().min()?);
        origin.generated = match existing {
            Some(secret) if rotation.in_target.contains_key(&secret.id) || rotation.target_of(secret).is_some() => {
                GeneratedFor::No
            }
            Some(secret) if secret.id == origin.source.0 => origin.generated,
            _ if origin.generated == GeneratedFor::No => GeneratedFor::No,
            _ => GeneratedFor::Elsewhere,
        };
        Some(origin)
    }

    fn source_at(&self, environment: &EnvironmentName, path: &SecretPath, number: u64) -> Option<Source<'_>> {
        let env = self.state.environments.get(environment)?;
        let secret = env.secrets.get(path)?;
        Some((&env.metadata.name, secret, secret.version(number)?))
    }

    fn source_by_credential(&self, new: &Fingerprints) -> Option<Source<'_>> {
        let credential = new.primary().first().filter(|_| new.kind() == Some(ValueKind::Credential))?;
        let holders = self.state.secrets_with_credential(*credential);
        let mut visible =
            visible_matches(holders, |(environment, secret)| self.may_compare(environment, secret), COMPARED_SECRETS);
        visible.find_map(|(environment, secret)| {
            let version = secret.versions.last().filter(|old| shares_credential(secret, old, new))?;
            Some((environment, secret, version))
        })
    }
}

impl State {
    /// The origin that `new` inherits from `source`. Credentials that the source lacks get the maximum timestamp as their
    /// creation time.
    #[must_use]
    pub fn origin_from(&self, source: Source<'_>, new: &Fingerprints) -> Origin {
        let (environment, secret, version) = source;
        let unparsed = version.reuse.kind().is_none().then_some(version.created);
        let created: Vec<_> =
            new.primary().iter().map(|credential| version.credential_created(credential).or(unparsed)).collect();
        Origin {
            source: (secret.id, version.number),
            generated: if created.contains(&None) { GeneratedFor::No } else { self.generated(environment, secret, version) },
            created: created.into_iter().map(|stamp| stamp.unwrap_or(Stamp(u64::MAX))).collect(),
            in_use_since: version.in_use_since(),
        }
    }

    fn generated(&self, environment: &EnvironmentName, secret: &Secret, version: &Version) -> GeneratedFor {
        let rotation = self.rotation.environment(environment);
        if rotation.in_target.contains_key(&secret.id) || rotation.target_of(secret).is_some() {
            return GeneratedFor::No;
        }
        let is_rotated = |version: &Version| version.created_by.as_str() == SYSTEM_PRINCIPAL;
        // The stored generator refers only to the latest generated version. Walk back from it through rotations and inherited
        // values to find the earlier ones.
        let latest = rotation.generated.get(&secret.id).and_then(|(number, _)| secret.version(*number));
        let mut ancestors = std::iter::successors(latest, |later| match later.reuse.origin() {
            Some(origin) => {
                secret.version(origin.source.1).filter(|old| origin.source.0 == secret.id && old.number < later.number)
            }
            None => secret.version(later.number - 1).filter(|_| is_rotated(later)),
        });
        match version.inherited_generator() {
            GeneratedFor::No if is_rotated(version) || ancestors.any(|old| old.number == version.number) => GeneratedFor::Here,
            inherited => inherited,
        }
    }
}

/// Whether `new` has the value or a credential of `old`. For TLS secrets only the whole value is compared, because a certificate
/// renewed for the same key is a new value.
fn shares_credential(secret: &Secret, old: &Version, new: &Fingerprints) -> bool {
    old.reuse.is_same_value(new)
        || (secret.about.kind != SecretType::Tls && new.primary().iter().any(|credential| old.credentials().contains(credential)))
}
