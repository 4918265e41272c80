//! What the leader has done, or is about to do, for a batch of secrets in one store.
//!
//! The leader planned on an older state, so each update is checked again, and one that is outdated or refused does not affect the others.

use super::system_command::{store_alert, truncate};
use super::{conflict, copy_event};
use crate::areas::AreaEvent;
use crate::areas::stores::{
    CopyStep, CopyUpdate, Direction, EnvironmentStores, Route, Store, StoreCopy, StoresEvent, UpdateResult, store_path,
    store_principal,
};
use crate::decide::disclosure::{Gate, Recipient};
use crate::decide::guard::Incoming;
use crate::decide::secrets::{check_not_expired, check_sealed};
use crate::decide::{CommandReply, DecideResult};
use crate::event::{Cause, Event};
use crate::guard::Severity;
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::limits;
use crate::redaction::contains_token;
use crate::rejection::Rejection;
use crate::sealed::Sealed;
use crate::secret::{MetadataPatch, Secret, SecretMetadata};
use crate::state::{Environment, State};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Accumulates the events of one batch of updates.
struct Batch<'a> {
    state: &'a State,
    now: Stamp,
    name: &'a EnvironmentName,
    environment: &'a Environment,
    stores: &'a EnvironmentStores,
    store: &'a Store,
    events: Vec<Event>,
    sending: Vec<Arc<StoreCopy>>,
    alerts: Vec<Event>,
}

pub(super) fn decide(state: &State, now: Stamp, name: &EnvironmentName, store: &Store, updates: &[CopyUpdate]) -> DecideResult {
    let paths: BTreeSet<_> = updates.iter().map(|update| &update.copy.path).collect();
    if paths.len() != updates.len() || updates.len() > limits::COPY_UPDATES_MAX {
        return Err(Rejection::invalid(format!("a batch has up to {} different secrets", limits::COPY_UPDATES_MAX)));
    }
    let environment = state.environment(name)?;
    let stores = state.areas.stores.of(name);
    let mut batch =
        Batch { state, now, name, environment, stores, store, events: Vec::new(), sending: Vec::new(), alerts: Vec::new() };
    let results = updates.iter().map(|update| batch.add(update) as u64).collect();
    let Batch { mut events, sending, alerts, .. } = batch;
    if events.is_empty() {
        return Err(conflict("each secret of the batch", "changed", "as the leader knew it"));
    }
    if !sending.is_empty() {
        let environment = name.clone();
        let subject = store_path(store.name.as_str());
        events.push(Event::Area(AreaEvent::Stores(StoresEvent::Sending { environment, subject, copies: sending })));
    }
    events.extend(alerts);
    Ok((events, CommandReply::Versions(results)))
}

impl Batch<'_> {
    fn add(&mut self, update: &CopyUpdate) -> UpdateResult {
        let stores = self.stores;
        let environment = self.environment;
        let path = &update.copy.path;
        let old = stores.copy(&self.store.name, path).map(Arc::as_ref);
        let secret = environment.secrets.get(path).map(Arc::as_ref);
        let route = stores.routes.get(&update.copy.route).filter(|route| route.has_copies_in(&self.store.name));
        let is_based_on_row = update.copy.store == self.store.name && update.copy.turn == old.map_or(0, |old| old.turn);
        let Some(route) = route.filter(|route| is_based_on_row && self.still_applies(update, route, old, secret)) else {
            return UpdateResult::Outdated;
        };
        let mut copy = StoreCopy { turn: self.next_seq(), error: truncate(&update.copy.error), ..update.copy.clone() };
        match (update.step, secret) {
            (CopyStep::Sending, Some(secret)) => {
                copy.intent = if copy.intent == 0 { copy.turn } else { copy.intent };
                let has_copy = old.is_some_and(|old| old.remote.is_some());
                let gate = Gate::new(self.state, self.now, if has_copy { Recipient::Integration } else { Recipient::NewStore });
                let Ok(admitted) = gate.admit(self.name, path) else { return UpdateResult::Outdated };
                self.events.push(admitted.record(secret.newest));
                self.sending.push(Arc::new(copy));
                return UpdateResult::Done;
            }
            (CopyStep::DeletionAccepted, Some(secret)) if secret.live().is_some() => {
                let environment = self.name.clone();
                let path = path.clone();
                let versions = vec![secret.newest];
                self.events.push(Event::SecretVersionsDeleted { environment, path, secret: secret.id, versions });
            }
            (CopyStep::RotationStarted, _) => {
                copy.rotation.is_wanted = false;
                copy.rotation.started = Some((copy.turn, self.now));
            }
            (CopyStep::Confirmed | CopyStep::Pulled | CopyStep::Resolved, _) => copy.synced = self.now,
            _ => {}
        }
        match self.add_versions(update, secret) {
            Ok(Some(added)) if route.direction == Direction::Pull => (copy.secret, copy.version) = added,
            Ok(_) => {}
            Err(Rejection::RulesMoved { .. }) => return UpdateResult::Outdated,
            Err(rejection) => {
                let unchanged = old.cloned().unwrap_or_else(|| StoreCopy::new(route, &copy.store, path, copy.name.clone()));
                let failed = StoreCopy { turn: copy.turn, error: truncate(&rejection.to_string()), ..unchanged };
                self.record(CopyStep::Failed, route, old, failed);
                return UpdateResult::Refused;
            }
        }
        self.record(update.step, route, old, copy);
        UpdateResult::Done
    }

    /// Whether an update is still valid. A report of what already happened in the store is recorded regardless of later changes.
    /// A step that is yet to happen, or that changes the secret, must still match the current route and secret.
    fn still_applies(&self, update: &CopyUpdate, route: &Route, old: Option<&StoreCopy>, secret: Option<&Secret>) -> bool {
        let is_same_secret = secret.map_or(0, |secret| secret.newest) == update.newest;
        let is_active = is_same_secret && !route.status.is_paused;
        let is_own = |found: Option<&Arc<Route>>| found.is_some_and(|found| found.name == route.name);
        let is_covered = match route.direction {
            Direction::Pull => is_own(self.stores.pull_route(&update.copy.path)),
            Direction::Push => is_own(secret.and_then(|secret| self.stores.push_route(&self.store.name, secret))),
        };
        match update.step {
            CopyStep::Sending => {
                let is_valid =
                    |secret: &Secret| secret.live().is_some_and(|live| check_not_expired(secret, live, self.now).is_ok());
                let is_readable = secret.is_some_and(is_valid);
                let is_planned = update.copy.target == route.target(&update.copy.path) && update.copy.field == route.field;
                is_active
                    && is_covered
                    && is_readable
                    && is_planned
                    && route.direction == Direction::Push
                    && update.copy.drift.is_none()
            }
            CopyStep::Pulled | CopyStep::Resolved | CopyStep::RotationStarted => is_active && is_covered,
            CopyStep::DeletionAccepted => is_active && is_covered && old.is_some(),
            CopyStep::Removed | CopyStep::Released => old.is_some() && update.values.is_empty(),
            CopyStep::Confirmed
            | CopyStep::Drifted
            | CopyStep::Failed
            | CopyStep::BackupValueRejected
            | CopyStep::RotationFailed => update.values.is_empty(),
            CopyStep::ResolutionRequested | CopyStep::RotationRequested => false,
        }
    }

    /// Adds all values of an update as versions, or none. Returns the secret and its newest version.
    fn add_versions(&mut self, update: &CopyUpdate, secret: Option<&Secret>) -> Result<Option<(SecretId, u64)>, Rejection> {
        let (Some(winner), path) = (update.values.last(), &update.copy.path) else { return Ok(None) };
        update.values.iter().try_for_each(|sealed| check_sealed(sealed, &self.environment.metadata.keys))?;
        if secret.is_none() && contains_token(path.as_str()) {
            return Err(Rejection::invalid("the name contains what looks like a token"));
        }
        let metadata = secret.map_or_else(SecretMetadata::default, |secret| SecretMetadata::clone(&secret.about));
        let principal = store_principal(&self.store.name);
        // If Holdfast's own value is restored, it has already passed the value rules, and keeps its expiry.
        let restored = secret.and_then(Secret::live).filter(|live| live.seal.value_id == winner.seal.value_id);
        let expires = restored.map_or_else(|| metadata.expiry(self.now), |live| live.expires.get());
        if restored.is_none() {
            let checked = winner.checked.as_deref();
            let reuse = winner.reuse.whole();
            let incoming =
                Incoming { environment: self.name, path, kind: metadata.kind, checked, reuse, created: self.now, expires };
            self.alerts.extend(self.state.check_value_rules(principal.as_str(), &incoming)?);
        }
        // The losing values must not be pruned by the versions that are added with them.
        let needed =
            if update.step == CopyStep::Resolved { update.values.len() as u32 + u32::from(restored.is_none()) } else { 1 };
        let max_versions = (metadata.versions_kept() < u64::from(needed)).then_some(needed);
        let kept = metadata.versions_kept().max(u64::from(needed));
        let writer = BTreeSet::from([principal]);
        let id = secret.map_or(SecretId(self.next_seq()), |secret| secret.id);
        let mut version = self.environment.next_version(path) - 1;
        for sealed in &update.values {
            version += 1;
            let floor = (version + 1).saturating_sub(kept);
            self.events.push(Event::SecretVersionAdded {
                environment: self.name.clone(),
                path: path.clone(),
                secret: id,
                version,
                sealed: Sealed { checked: None, ..sealed.clone() },
                expires,
                oldest_kept: secret.and_then(|secret| secret.protected_below(floor, &writer, self.now)).unwrap_or(floor),
                about: MetadataPatch { max_versions, ..MetadataPatch::default() },
                cause: Cause::Put,
            });
        }
        Ok(Some((id, version)))
    }

    fn record(&mut self, step: CopyStep, route: &Route, old: Option<&StoreCopy>, mut copy: StoreCopy) {
        // The route's scans no longer confirm the value from now on, so the row keeps the time of the last confirmation.
        if route.direction == Direction::Pull && copy.has_problem() {
            let last = old.map_or(Stamp(0), |old| old.synced);
            copy.synced = if old.is_some_and(StoreCopy::has_problem) { last } else { last.max(route.status.confirmed) };
        }
        if let Some((topic, severity, text)) = self.alert_for(step, route, old, &copy) {
            let is_one_of_many = self.stores.problem_count() + self.alerts.len() >= limits::COPY_ALERTS_MAX;
            let concerns = if is_one_of_many { format!("routes/{}", route.name) } else { copy.path.to_string() };
            let subject = format!("{topic} in {}: {}:{concerns}", self.store.name, self.name);
            self.alerts.extend(store_alert(self.state, severity, &subject, &text));
        }
        self.events.push(copy_event(self.name, step, copy));
    }

    /// The topic, severity and message of the alert for a step, if it needs one.
    fn alert_for(
        &self,
        step: CopyStep,
        route: &Route,
        old: Option<&StoreCopy>,
        copy: &StoreCopy,
    ) -> Option<(&'static str, Severity, String)> {
        let path = &copy.path;
        let environment = self.name;
        let label = format!("{path} of {environment} ({} in store {})", copy.name, copy.store);
        match (step, &copy.drift) {
            (CopyStep::Drifted, Some(drift)) if old.is_none_or(|old| old.drift.is_none()) => {
                let next = if route.direction == Direction::Push && route.overwrites(drift.kind) {
                    format!("route {} overwrites that, and keeps any foreign value as a version", route.name)
                } else {
                    format!("`holdfast route resolve {path} -e {environment} --keep ours|theirs` settles it")
                };
                Some(("drift", Severity::Critical, format!("{label} {}; {next}", drift.kind.explanation())))
            }
            (CopyStep::Failed | CopyStep::BackupValueRejected, _) if old.is_none_or(|old| old.error.is_empty()) => {
                Some(("failure", Severity::Warning, format!("{label} is not synced: {}", copy.error)))
            }
            (CopyStep::Released, _) if !copy.error.is_empty() => {
                Some(("not removed", Severity::Warning, format!("{label} was not removed: {}", copy.error)))
            }
            (CopyStep::RotationFailed, _) => {
                let (_, why) = copy.rotation.failure.as_ref()?;
                Some(("rotation", Severity::Critical, format!("{label} was not rotated by its store: {why}")))
            }
            _ => None,
        }
    }

    fn next_seq(&self) -> u64 {
        self.state.revision.0 + 1 + self.events.len() as u64
    }
}
