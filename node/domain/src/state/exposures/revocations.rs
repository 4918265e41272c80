//! Which replaced credentials a rotation target may still accept, and which it has revoked.

use super::location::ValueLocation;
use crate::areas::exposures::{Revocation, ValueId};
use crate::ids::{EnvironmentName, SecretId};
use crate::policy::SYSTEM_PRINCIPAL;
use crate::rotation::{EnvironmentRotations, KeyLedger, RunStep};
use crate::secret::{Secret, Version, VersionState};
use crate::state::State;

impl State {
    /// Whether the credential that the last rotation replaced is revoked. `None` without a rotation target, or if the current value was
    /// written by hand.
    #[must_use]
    pub fn is_predecessor_revoked(&self, secret: &Secret) -> Option<bool> {
        secret.versions.last().filter(|newest| is_rotated(newest))?;
        let exposures = &self.areas.exposures;
        let previous = secret.versions.iter().nth_back(1).map_or(0, |version| version.number);
        let replaced = exposures.revocations_of(secret.id).filter_map(|(value, row)| Some((exposures.lineage(value)?.last, row)));
        let (last, is_pending) = replaced.map(|(last, row)| (last, *row != Revocation::Confirmed)).max()?;
        (last >= previous).then_some(!is_pending)
    }

    /// Whether the next rotation of its secret would revoke this replaced credential.
    #[must_use]
    pub fn is_revoked_by_rotation(&self, location: ValueLocation<'_>) -> bool {
        let rotations = self.rotation.environment(location.environment);
        let secret = location.secret;
        let Some((target, live)) = rotations.target_of(secret).zip(secret.live()) else { return false };
        match self.areas.exposures.revocation(location.value) {
            Some(Revocation::Password(connection, account)) => connection == target && *account == live.reuse.account(),
            Some(key) => rotations
                .ledgers
                .get(&secret.id)
                .is_some_and(|ledger| ledger.owned.iter().any(|id| key_revocation(ledger, id) == *key)),
            None => false,
        }
    }

    /// Notes the credentials of `previous` that readers of a connected secret no longer get.
    pub(super) fn expect_revocations(&mut self, environment: &EnvironmentName, previous: &Version, secret: &Secret) {
        let rotations = self.rotation.environment(environment);
        let current = secret.live().map_or(&[][..], Version::credentials);
        // A password can be set again. A key stays revoked.
        for fingerprint in current.iter().filter(|_| !rotations.ledgers.contains_key(&secret.id)) {
            let value = ValueId { secret: secret.id, fingerprint: *fingerprint };
            if self.areas.exposures.revocation(value).is_some() {
                self.areas.exposures.set_revocation(value, None, &mut self.digest);
            }
        }
        if previous.state != VersionState::Live || rotations.target_of(secret).is_none() {
            return;
        }
        let exposures = &mut self.areas.exposures;
        // A rotation replaces exactly the credential that its target knows.
        let is_rotation = secret.live().is_some_and(is_rotated);
        let candidates = if is_rotation { previous.credentials() } else { previous.reuse.primary() };
        for fingerprint in candidates.iter().filter(|fingerprint| !current.contains(fingerprint)) {
            let value = ValueId { secret: secret.id, fingerprint: *fingerprint };
            let expected =
                expected_revocation(rotations, secret, previous, value).filter(|_| is_rotation || candidates.len() == 1);
            let revocation = expected.or_else(|| exposures.revocation(value).cloned()).unwrap_or(Revocation::Unidentified);
            exposures.set_revocation(value, Some(revocation), &mut self.digest);
        }
    }

    /// Marks the revocations that a step proves as confirmed. Runs before the step is folded.
    pub(super) fn confirm_revocations(&mut self, environment: &EnvironmentName, id: SecretId, step: &RunStep) {
        let rotations = self.rotation.environment(environment);
        let exposures = &self.areas.exposures;
        let (Some(run), Some((_, secret))) = (rotations.runs.get(&id), self.find_secret(id)) else { return };
        let (proved, current): (Vec<Revocation>, _) = match (step, &run.beginning.account) {
            (RunStep::KeyRevoked { id: key }, _) => {
                (Vec::from_iter(rotations.ledgers.get(&id).map(|ledger| key_revocation(ledger, key))), None)
            }
            // The target now accepts the newest value, and no other password of the old or the new user.
            (RunStep::Ended, Some(account)) if rotations.issuer(&account.connection).is_none() => {
                let versions = [run.beginning.from, run.version].into_iter().filter_map(|number| secret.version(number));
                let kept = versions.map(|version| Revocation::Password(account.connection.clone(), version.reuse.account()));
                let pruned = exposures.revocations_of(id).filter(|(value, row)| {
                    matches!(row, Revocation::Password(..))
                        && exposures.lineage(*value).is_some_and(|lineage| lineage.last == run.beginning.from)
                });
                (kept.chain(pruned.map(|(_, row)| row.clone())).collect(), secret.versions.last())
            }
            _ => return,
        };
        let revoked = exposures.revocations_of(id).filter(|(_, row)| proved.contains(row)).map(|(value, _)| value);
        let revoked = revoked.filter(|value| current.is_none_or(|current| !current.credentials().contains(&value.fingerprint)));
        for value in revoked.collect::<Vec<_>>() {
            self.areas.exposures.set_revocation(value, Some(Revocation::Confirmed), &mut self.digest);
        }
    }

    /// Infers revocations from versions that predate the upgrade. These do not show whether a manually stored key was adopted and
    /// revoked.
    pub(super) fn adopt_revocations(&mut self, environment: &EnvironmentName, secret: &Secret) {
        let rotations = self.rotation.environment(environment);
        let exposures = &mut self.areas.exposures;
        let replaced = rotations.in_target.get(&secret.id);
        let run = rotations.runs.get(&secret.id);
        let first_unrevoked = replaced.map(|versions| versions.end).or(run.map(|run| run.beginning.from));
        let Some(first_unrevoked) = first_unrevoked.filter(|_| rotations.target_of(secret).is_some()) else { return };
        let current = secret.live().map_or(&[][..], Version::credentials);
        for version in secret.versions.iter().rev() {
            let [fingerprint] = version.reuse.primary() else { continue };
            let value = ValueId { secret: secret.id, fingerprint: *fingerprint };
            if current.contains(fingerprint) || exposures.revocation(value).is_some() {
                continue;
            }
            let is_identified = is_rotated(version) || !rotations.ledgers.contains_key(&secret.id);
            let revocation = if version.number >= first_unrevoked {
                Some(expected_revocation(rotations, secret, version, value).unwrap_or(Revocation::Unidentified))
            } else {
                replaced.filter(|versions| is_identified && versions.contains(&version.number)).map(|_| Revocation::Confirmed)
            };
            exposures.set_revocation(value, revocation, &mut self.digest);
        }
    }
}

/// The record that would prove the revocation of a credential in `version`.
fn expected_revocation(
    rotations: &EnvironmentRotations,
    secret: &Secret,
    version: &Version,
    value: ValueId,
) -> Option<Revocation> {
    let connection = rotations.target_of(secret)?;
    if rotations.issuer(connection).is_none() {
        return Some(Revocation::Password(connection.clone(), version.reuse.account()));
    }
    let ledger = rotations.ledgers.get(&secret.id)?;
    let (number, key) = ledger.current.as_ref()?;
    let has_credential = |other: &Version| other.credentials().contains(&value.fingerprint);
    if *number == version.number || secret.version(*number).is_some_and(has_credential) {
        return Some(key_revocation(ledger, key));
    }
    // In a grace period that began before the upgrade, the ledger has already moved on.
    let is_in_grace =
        rotations.runs.get(&secret.id).is_some_and(|run| run.is_published() && run.beginning.from == version.number);
    let [old, _] = ledger.owned.as_slice() else { return None };
    (is_in_grace && (is_rotated(version) || ledger.attempt == 1)).then(|| key_revocation(ledger, old))
}

/// Another target may use the same id, and its ledger has another tag.
fn key_revocation(ledger: &KeyLedger, id: &str) -> Revocation {
    Revocation::Key(format!("{}/{id}", ledger.tag))
}

fn is_rotated(version: &Version) -> bool {
    version.created_by.as_str() == SYSTEM_PRINCIPAL
}
