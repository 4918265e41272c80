//! Controls what callers can learn from rotations: account names, and secrets that share a value.

use crate::decide::comparisons::visible_matches;
use crate::decide::{RequestContext, SYSTEM_PRINCIPAL};
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::{AccessContext, Capability, ROOT};
use crate::rejection::Rejection;
use crate::rotation::{KeyLedger, RotationCommand};
use crate::secret::Secret;
use crate::state::State;
use std::sync::Arc;

/// How many secrets with the same value are examined. Each may need a scan of all tokens.
const SAME_VALUES_MAX: usize = 32;

impl RequestContext<'_> {
    /// Rejects a retry if the caller may no longer see the changed object, because the reply shows its current state.
    pub(in crate::decide) fn check_rotation_visible(&self, command: &RotationCommand) -> Result<(), Rejection> {
        use RotationCommand as C;
        match command {
            C::Approve { environment, emergency } => self.check_emergency_visible(environment, *emergency),
            C::PutConnection { environment, connection } => self.permit_connection(environment, &connection.name),
            C::PutSchedule { environment, schedule } => self.permit_governance(environment, schedule.target.prefix()),
            C::Resume { environment, path } | C::Cancel { environment, path } => {
                self.permit(Capability::Update, environment, path.clone()).map(drop)
            }
            // The other replies show no state, or the node checks the permission for each item that it shows.
            _ => Ok(()),
        }
    }
}

impl State {
    /// Whether the caller may see the name of the account being rotated. If the schedule does not name it, it comes from the
    /// value, and so needs `read`.
    #[must_use]
    pub fn may_see_user(&self, access: &AccessContext<'_>, environment: &EnvironmentName, path: &SecretPath, user: &str) -> bool {
        let secret = self.environments.get(environment).and_then(|env| env.secrets.get(path));
        let schedule = secret.and_then(|secret| self.rotation.environment(environment).schedule(secret));
        let remote = schedule.and_then(|schedule| schedule.outside.as_ref());
        // An empty user (not yet known) must not match a schedule that leaves the user unset.
        remote.is_some_and(|remote| !user.is_empty() && (remote.user == user || remote.second_user == user))
            || self.authorize(access, Capability::Read, Some(environment), path.as_str()).is_ok()
    }

    /// Other secrets of the environment with the same value fingerprint. A rotation stops and names them, so one is included only
    /// if the writer of each value may read the other. Otherwise this would confirm a guess.
    #[must_use]
    pub fn same_values(&self, environment: &EnvironmentName, secret: &Secret) -> Vec<&Arc<Secret>> {
        let value = secret.live().and_then(|newest| newest.reuse.whole());
        let (Some(env), Some(value)) = (self.environments.get(environment), value) else { return Vec::new() };
        let others = self.secrets_within(value, environment).filter(|other| *other != secret.id);
        let is_no_guess = |other: &&Arc<Secret>| {
            self.writer_may_read(&secret.path, environment, other) && self.writer_may_read(&other.path, environment, secret)
        };
        visible_matches(others.filter_map(|other| env.secret_by_id(other)), is_no_guess, SAME_VALUES_MAX).collect()
    }

    /// Returns the other secrets, in any environment, that hold the same issued key as `secret`. They are found through their own
    /// key ledgers, or by an equal value as in [`same_values`](State::same_values).
    #[must_use]
    pub fn holders_of_key(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        ledger: &KeyLedger,
    ) -> Vec<(&EnvironmentName, &Arc<Secret>)> {
        let Some(key) = ledger.key_of(secret.newest) else { return Vec::new() };
        let mut holders = Vec::new();
        for (name, env) in self.rotation.environments() {
            for (id, stored) in env.ledgers.iter().filter(|(_, stored)| stored.address == ledger.address) {
                let other = self.environments.get(name).and_then(|secrets| secrets.secret_by_id(*id));
                let other = other.filter(|other| other.live().is_some() && stored.key_of(other.newest) == Some(key));
                holders.extend(other.map(|other| (name, other)));
            }
        }
        let value = secret.live().and_then(|newest| newest.reuse.whole());
        for (id, name) in value.into_iter().flat_map(|value| self.secrets_with(value)).take(SAME_VALUES_MAX) {
            let Some(other) = self.environments.get(name).and_then(|secrets| secrets.secret_by_id(id)) else { continue };
            if self.writer_may_read(&secret.path, environment, other) && self.writer_may_read(&other.path, name, secret) {
                holders.push((name, other));
            }
        }
        holders.retain(|(name, other)| *name != environment || other.id != secret.id);
        holders
    }

    /// Whether the writer of `secret`'s newest value may read `path`. Always true for root, and for Holdfast itself, which
    /// generates values and guesses none.
    fn writer_may_read(&self, path: &SecretPath, environment: &EnvironmentName, secret: &Secret) -> bool {
        let writer = secret.live().map(|newest| &newest.created_by);
        writer.is_some_and(|writer| {
            [SYSTEM_PRINCIPAL, ROOT].contains(&writer.as_str())
                || self.could_access(writer, Capability::Read, environment, &[path.as_str()], self.stamp())
        })
    }
}
