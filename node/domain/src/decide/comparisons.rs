//! Comparisons of secret values: who may learn their result, and how they are recorded.
//!
//! A caller who is told that two values are equal can confirm a guess, so they have *seen* the value, and the record is a read.
//! Otherwise a node has only *used* the value for them, and the record is a comparison. Readers, exposures and detection rules count
//! only reads.

use super::RequestContext;
use super::disclosure::read_record;
use crate::event::Event;
use crate::guard::Reuse;
use crate::ids::EnvironmentName;
use crate::policy::{AccessContext, Capability};
use crate::secret::Secret;
use crate::state::State;

/// What a request did with a value that it did not return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueUse {
    /// The answer can confirm the value, or one of its fields.
    Confirmed,
    /// The answer cannot.
    Compared,
    /// The value was copied to another environment.
    Promoted,
}

impl ValueUse {
    /// The use of a comparison or check, given whether its answer can confirm the value.
    pub(crate) fn of_comparison(can_confirm: bool) -> ValueUse {
        if can_confirm { ValueUse::Confirmed } else { ValueUse::Compared }
    }
}

/// Keeps the first `limit` of the equal `candidates` that `is_visible` accepts.
///
/// Every limited search for equal values uses it. If the limit came first, a hidden match would displace a visible one, and so
/// confirm a guess.
pub(super) fn visible_matches<T>(
    candidates: impl Iterator<Item = T>,
    is_visible: impl FnMut(&T) -> bool,
    limit: usize,
) -> impl Iterator<Item = T> {
    candidates.filter(is_visible).take(limit)
}

impl State {
    /// Whether a caller may learn that a value equals this secret's.
    pub(crate) fn may_compare(&self, access: &AccessContext<'_>, environment: &EnvironmentName, path: &str) -> bool {
        self.authorize(access, Capability::Read, Some(environment), path).is_ok()
            && self.is_unsealed_for(access, environment, path)
    }

    /// Another environment that has the current value of this secret too, if the caller may compare the two secrets.
    #[must_use]
    pub fn visible_reuse(
        &self,
        access: &AccessContext<'_>,
        environment: &EnvironmentName,
        secret: &Secret,
    ) -> Option<&EnvironmentName> {
        let fingerprint = secret.live()?.reuse.whole()?;
        if !self.may_compare(access, environment, secret.path.as_str()) {
            return None;
        }
        let mut others = self.copies_in_other_environments(fingerprint, environment);
        others.find(|(name, other)| self.may_compare(access, name, other.path.as_str())).map(|(name, _)| name)
    }

    /// Counts the secrets under a reuse rule for which [`State::visible_reuse`] may miss a copy, because the caller may not read
    /// them, or some secret of another environment. The count depends on no value, so it confirms no guess.
    #[must_use]
    pub fn count_unchecked_for_reuse(&self, access: Option<&AccessContext<'_>>, only: Option<&EnvironmentName>) -> usize {
        if self.guard.rules.rules().all(|rule| rule.reuse == Reuse::Allow) {
            return 0;
        }
        let is_hidden = |name: &EnvironmentName, secret: &Secret| {
            !access.is_some_and(|access| self.may_compare(access, name, secret.path.as_str()))
        };
        let partly_hidden: Vec<&EnvironmentName> = self
            .environments()
            .filter(|env| env.secrets.values().any(|secret| secret.live().is_some() && is_hidden(&env.metadata.name, secret)))
            .map(|env| &env.metadata.name)
            .collect();
        let mut count = 0;
        for env in self.environments().filter(|env| only.is_none_or(|only| *only == env.metadata.name)) {
            let name = &env.metadata.name;
            let has_hidden_others = partly_hidden.iter().any(|other| *other != name);
            for secret in env.secrets.values().filter(|secret| secret.live().is_some()) {
                let has_rule =
                    self.guard.rules.rules_for(name, &secret.path, secret.about.kind).any(|rule| rule.reuse != Reuse::Allow);
                count += usize::from(has_rule && (has_hidden_others || is_hidden(name, secret)));
            }
        }
        count
    }

    /// The secrets of other environments whose newest version has this fingerprint.
    pub(super) fn copies_in_other_environments<'a>(
        &'a self,
        fingerprint: [u8; 16],
        own: &EnvironmentName,
    ) -> impl Iterator<Item = (&'a EnvironmentName, &'a Secret)> + use<'a> {
        let own = own.clone();
        let others = self.secrets_with(fingerprint).filter(move |(_, name)| **name != own);
        others.filter_map(move |(id, name)| Some((name, &**self.environments.get(name)?.secret_by_id(id)?)))
    }
}

impl RequestContext<'_> {
    /// Whether the result of this request may depend on a value being equal to this secret's. The requester of an approved write
    /// sees its result too, so they need the same permission as the caller who applies it.
    pub(super) fn may_compare(&self, environment: &EnvironmentName, secret: &Secret) -> bool {
        let path = secret.path.as_str();
        let requester = self.context.requester.as_ref().filter(|name| **name != self.token.principal);
        self.state.may_compare(&self.access(), environment, path)
            && requester
                .is_none_or(|name| self.state.could_access(name, Capability::Read, environment, &[path], self.context.stamp))
    }
}

/// The record of a use of a value.
pub(super) fn use_record(environment: &EnvironmentName, secret: &Secret, version: u64, usage: ValueUse) -> Event {
    if usage == ValueUse::Confirmed {
        return read_record(environment, secret, version);
    }
    let is_promoted = usage == ValueUse::Promoted;
    Event::SecretCompared { environment: environment.clone(), path: secret.path.clone(), secret: secret.id, version, is_promoted }
}
