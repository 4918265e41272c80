//! How records change the exposures. Nothing here fails: after a restore, a record may name versions that do not exist.

use super::view::{ExposedCredential, ExposureView};
use crate::areas::break_glass::{BreakGlassEvent, RequestKind, Step};
use crate::areas::changes::ChangesEvent;
use crate::areas::credentials::CredentialsEvent;
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::exposures::{Access, Departure, ExposureCause, ExposuresEvent, Fact, Progress, SignOff, ValueId, VersionId};
use crate::areas::offboarding::OffboardingEvent;
use crate::areas::{Area, AreaEvent};
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginSource, user_principal};
use crate::ids::{PrincipalName, Revision, Stamp};
use crate::members::MembersEvent;
use crate::record::RecordContext;
use crate::rotation::RotationEvent;
use crate::state::State;
use crate::stored::levels;
use std::collections::BTreeSet;

impl State {
    /// Updates the exposures for a record. Runs before the record itself is folded.
    pub(in crate::state) fn fold_exposures(&mut self, event: &Event, ctx: &RecordContext<'_>) {
        if !levels::tracks_exposures(ctx.level) {
            if matches!(event, Event::Members(MembersEvent::LevelRaised { level }) if levels::tracks_exposures(*level)) {
                self.adopt_exposures(ctx);
            }
            return;
        }
        match event {
            Event::SecretVersionAdded { .. } if !levels::compares_credentials(ctx.level) => self.link_version(event),
            Event::SecretVersionAdded { .. } => self.track_origin(event),
            Event::Rotation(RotationEvent::RunStepped { environment, secret, step, .. }) => {
                self.confirm_revocations(environment, *secret, step);
            }
            // Earlier searches left out stored credentials and pruned versions.
            Event::Members(MembersEvent::LevelRaised { level })
                if !levels::compares_credentials(ctx.level) && levels::compares_credentials(*level) =>
            {
                self.search_all_leavers(ctx);
            }
            Event::Identity(IdentityEvent::UserDisabled { name }) => self.record_departure(&user_principal(name), ctx),
            Event::Identity(IdentityEvent::UserDeleted { name }) => {
                self.record_departure(&user_principal(name), ctx);
                self.areas.exposures.reopen_account(&user_principal(name), None, &mut self.digest);
            }
            Event::Identity(IdentityEvent::UserEnabled { name }) => {
                let principal = user_principal(name);
                if self.is_user_disabled(&principal) && !self.areas.entities.is_disabled(&principal) {
                    self.record_return(&principal);
                }
            }
            Event::Area(AreaEvent::Offboarding(OffboardingEvent::TokensRevoked { principal })) => {
                if levels::tracks_departures(ctx.level) && self.has_enabled_account(principal) {
                    self.cancel_requests(principal, ctx);
                } else {
                    self.record_departure(principal, ctx);
                }
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => {
                changes.iter().for_each(|change| self.follow_entity_status(change, ctx));
            }
            Event::Area(AreaEvent::Credentials(CredentialsEvent::Changed(history))) if ctx.actor.is_some() => {
                self.areas.exposures.reopen_account(&history.user, ctx.actor, &mut self.digest);
            }
            Event::Area(AreaEvent::BreakGlass(BreakGlassEvent::Stepped { id, step, .. })) => self.follow_grant(*id, step, ctx),
            // The viewer may have been offboarded since the request was created. This version did not exist then, so the audit
            // log search could not find it.
            Event::Area(AreaEvent::Changes(ChangesEvent::Seen { id, viewer, version, .. })) => {
                self.record_fact(&Fact::Known(*version, viewer.clone(), Access::Read), Some(Revision(*id)), ctx);
            }
            Event::Area(AreaEvent::Exposures(event)) => self.fold_exposure_event(event, ctx),
            _ => {}
        }
    }

    fn fold_exposure_event(&mut self, event: &ExposuresEvent, ctx: &RecordContext<'_>) {
        match event {
            ExposuresEvent::Opened { cause, versions } => {
                versions.iter().for_each(|(version, access)| self.expose(*version, cause, *access, cause.reopens(), ctx));
            }
            ExposuresEvent::SignedOff { version, causes, reason, .. } => {
                let Some(by) = ctx.actor else { return };
                for key in self.covered_by_sign_off(*version, causes) {
                    let sign_off = SignOff { by: by.clone(), reason: reason.clone(), at: ctx.stamp, record: ctx.seq };
                    self.areas.exposures.set_sign_off(key, sign_off, &mut self.digest);
                }
            }
            ExposuresEvent::Noted { facts, archived } => facts.iter().for_each(|fact| self.record_fact(fact, *archived, ctx)),
            ExposuresEvent::Pruned { secrets } => {
                let values = secrets.iter().flat_map(|secret| self.areas.exposures.values(*secret, *secret));
                let gone: Vec<ValueId> = values.filter(|value| self.is_prunable(*value)).collect();
                gone.into_iter().for_each(|value| self.areas.exposures.forget(value, &mut self.digest));
            }
            ExposuresEvent::Parsed { secrets } => {
                secrets.iter().for_each(|(secret, versions)| self.fold_parsed(*secret, versions))
            }
            ExposuresEvent::Withdrawn { leaver, versions } => {
                let values: Vec<ValueId> = versions.iter().flat_map(|version| self.values_of(*version)).collect();
                for value in values {
                    self.areas.exposures.set_exposure((value, ExposureCause::Leaver(leaver.clone())), None, &mut self.digest);
                }
            }
            ExposuresEvent::AccountSignedOff { .. } | ExposuresEvent::Searched { .. } | ExposuresEvent::Advanced { .. } => {}
        }
    }

    /// The exposures that a sign-off covers: all open ones of its secret with one of `causes`. In a record from before credentials
    /// were compared, only those of the named version.
    fn covered_by_sign_off(&self, version: VersionId, causes: &[ExposureCause]) -> Vec<(ValueId, ExposureCause)> {
        if !levels::compares_credentials(self.members.level()) {
            return causes.iter().filter_map(|cause| Some((self.kept_values(version).pop()?, cause.clone()))).collect();
        }
        let Some((environment, secret)) = self.find_secret(version.secret) else { return Vec::new() };
        let open =
            ExposureView::unrestricted(self).for_secret(environment, secret).into_iter().filter(ExposedCredential::is_open);
        open.map(|exposed| (exposed.location.value, exposed.cause.clone())).filter(|(_, cause)| causes.contains(cause)).collect()
    }

    fn kept_values(&self, id: VersionId) -> Vec<ValueId> {
        self.kept_version(id).into_iter().flat_map(|version| ValueId::all_in(id.secret, version)).collect()
    }

    fn expose(&mut self, version: VersionId, cause: &ExposureCause, access: Access, reopens: bool, ctx: &RecordContext<'_>) {
        // An emergency exposes only the primary credentials, which it rotates.
        let rotated = self.kept_version(version).filter(|_| *cause == ExposureCause::Emergency);
        let count = rotated.map_or(usize::MAX, |kept| kept.reuse.primary().len().max(1));
        for value in self.values_of(version).into_iter().take(count) {
            if reopens || !self.is_exposed_by(value, cause) {
                self.areas.exposures.open((value, cause.clone()), access, ctx, &mut self.digest);
            }
        }
    }

    fn record_fact(&mut self, fact: &Fact, archived: Option<Revision>, ctx: &RecordContext<'_>) {
        match fact {
            Fact::Copied { from, to } => {
                for value in self.kept_values(*to) {
                    self.link_copy(*from, (value, to.number));
                }
            }
            Fact::Leaked(version) => self.expose(*version, &ExposureCause::Leak, Access::Read, false, ctx),
            Fact::Known(version, name, access) => {
                let is_person = self.is_likely_person(name);
                for value in self.values_of(*version) {
                    self.areas.exposures.add_holder(value, name, is_person, *access, &mut self.digest);
                }
                // The search for this leaver could not see these records.
                if archived.zip(self.areas.exposures.departure(name)).is_some_and(|(first, left)| first <= left.record) {
                    self.expose(*version, &ExposureCause::Leaver(name.clone()), *access, false, ctx);
                }
            }
            Fact::TokenCreated { creator, name } => {
                let is_person = self.is_likely_person(creator);
                self.areas.exposures.token_names.add(creator, is_person, name, &mut self.digest);
            }
        }
    }

    fn is_likely_person(&self, name: &PrincipalName) -> bool {
        !name.as_str().contains('/') || self.areas.people.profile(name).is_some()
    }

    /// Links a new version to earlier ones with the same value, and to its source. For records from before credentials were compared.
    fn link_version(&mut self, event: &Event) {
        let Event::SecretVersionAdded { environment, path, secret, version, sealed, .. } = event else { return };
        let value = ValueId { secret: *secret, fingerprint: sealed.reuse.whole().unwrap_or(sealed.seal.value_id) };
        let existing = self.environments.get(environment).and_then(|env| env.secrets.get(path));
        let earlier = existing.and_then(|own| own.versions.iter().find(|old| old.credentials() == [value.fingerprint]));
        if let Some(number) = earlier.map(|old| old.number) {
            self.areas.exposures.link((value, number), (value, *version), &mut self.digest);
        }
        if let Some((from, _)) = self.copy_in(event) {
            self.link_copy(from, (value, *version));
        }
    }

    fn link_copy(&mut self, from: VersionId, to: (ValueId, u64)) {
        let source = ValueId { secret: from.secret, ..to.0 };
        if self.kept_version(from).is_none_or(|kept| kept.credentials().contains(&source.fingerprint)) {
            self.areas.exposures.link((source, from.number), to, &mut self.digest);
        }
    }

    /// Whether a principal has a user or an entity, and neither is disabled. Someone who only loses their tokens has not left.
    fn has_enabled_account(&self, principal: &PrincipalName) -> bool {
        let is_user = matches!(self.identity.login_source(principal), Some(LoginSource::User(_)));
        (is_user || self.areas.entities.entity_for(principal).is_some()) && !self.is_principal_disabled(principal)
    }

    fn cancel_requests(&mut self, principal: &PrincipalName, ctx: &RecordContext<'_>) {
        self.areas.changes.cancel_all_of(principal, ctx, &mut self.digest);
        if levels::cancels_promotions_of_leavers(ctx.level) {
            self.guard.promotions.cancel_all_of(principal, ctx, &mut self.digest);
        }
    }

    fn record_departure(&mut self, principal: &PrincipalName, ctx: &RecordContext<'_>) {
        self.cancel_requests(principal, ctx);
        if levels::tracks_departures(ctx.level) {
            self.areas.offboarding.mark_left(principal, ctx.stamp, &mut self.digest);
            self.end_unused_machine_access(principal, ctx);
        }
        self.areas.exposures.set_departure(principal, Some(Departure { record: ctx.seq, is_searched: false }), &mut self.digest);
    }

    /// Withdraws the departure and exposures of a re-enabled principal. Exposures caused by an earlier user of the same name
    /// remain.
    fn record_return(&mut self, principal: &PrincipalName) {
        self.areas.offboarding.unmark_left(principal, &mut self.digest);
        let Some(created) = self.login_exists_since(principal) else { return };
        self.areas.exposures.set_departure(principal, None, &mut self.digest);
        self.areas.exposures.withdraw(&ExposureCause::Leaver(principal.clone()), created, &mut self.digest);
    }

    fn follow_entity_status(&mut self, change: &Change, ctx: &RecordContext<'_>) {
        let Change::Put(entry) = change else { return };
        let was_disabled = self.areas.entities.entity(entry.id).is_some_and(|(_, entity)| entity.disabled);
        if entry.entity().is_none_or(|entity| entity.disabled == was_disabled) {
            return;
        }
        for principal in self.areas.entities.principals_below(vec![entry.id]) {
            if !was_disabled {
                self.record_departure(&principal, ctx);
            } else if !self.is_user_disabled(&principal) {
                self.record_return(&principal);
            }
        }
    }

    /// Opens the exposures of a break-glass grant when it closes. For a root token, the review withdraws them, because the
    /// reviewer decides what must be replaced.
    fn follow_grant(&mut self, id: u64, step: &Step, ctx: &RecordContext<'_>) {
        let is_root = self.areas.break_glass.incident(id).is_some_and(|incident| incident.request.kind == RequestKind::Root);
        match step {
            Step::Closed(closure) => self.expose_grant(id, closure.at, ctx),
            Step::Reviewed(_) if is_root => {
                self.areas.exposures.withdraw(&ExposureCause::BreakGlass(id), Stamp(0), &mut self.digest)
            }
            _ => {}
        }
    }

    /// Exposes the values read under a grant, and the replacements that its requester wrote before it ended.
    fn expose_grant(&mut self, id: u64, ended: Stamp, ctx: &RecordContext<'_>) {
        let Some((incident, activity)) = self.areas.break_glass.incident(id).zip(self.areas.break_glass.activity(id)) else {
            return;
        };
        if incident.request.kind == RequestKind::Root && incident.review.is_some() {
            return;
        }
        let mut values = Vec::new();
        for (key, exposure) in &activity.exposures {
            let version = VersionId { secret: key.secret, number: key.version };
            let read = match exposure.fingerprint {
                _ if levels::compares_credentials(ctx.level) => self.values_of(version),
                Some(fingerprint) => vec![ValueId { secret: key.secret, fingerprint }],
                None => self.kept_values(version),
            };
            values.extend(read.into_iter().map(|value| (value, Access::Read)));
            let versions = self.find_secret(key.secret).into_iter().flat_map(|(_, secret)| &secret.versions);
            let later = versions.filter(|version| version.number > key.version && version.created <= ended);
            let by_requester = later.filter(|version| version.created_by == incident.request.requester);
            values.extend(
                by_requester.flat_map(|version| ValueId::all_in(key.secret, version)).map(|value| (value, Access::Entered)),
            );
        }
        for (value, access) in values {
            self.areas.exposures.open((value, ExposureCause::BreakGlass(id)), access, ctx, &mut self.digest);
        }
    }

    /// Takes over the grants and leavers from before the upgrade. The leader finds the rest in the audit log.
    fn adopt_exposures(&mut self, ctx: &RecordContext<'_>) {
        if self.secret_count() == 0 {
            return;
        }
        self.areas
            .exposures
            .set_progress(Progress { through: Revision(0), upgraded: ctx.seq, since: ctx.stamp }, &mut self.digest);
        let ended =
            self.areas.break_glass.incidents().filter_map(|incident| Some((incident.id(), incident.closure.as_ref()?.at)));
        for (id, ended) in ended.collect::<Vec<_>>() {
            self.expose_grant(id, ended, ctx);
        }
        self.search_all_leavers(ctx);
    }

    fn search_all_leavers(&mut self, ctx: &RecordContext<'_>) {
        self.disabled_and_deleted_logins().iter().for_each(|name| self.record_departure(name, ctx));
    }

    pub(in crate::state) fn disabled_and_deleted_logins(&self) -> BTreeSet<PrincipalName> {
        let entities = self.areas.entities.entries().filter(|entry| entry.entity().is_some_and(|entity| entity.disabled));
        let mut leavers = self.areas.entities.principals_below(entities.map(|entry| entry.id).collect());
        leavers.extend(self.identity.users().filter(|user| user.disabled).map(|user| user_principal(&user.name)));
        let recorded = self.areas.credentials.rows().map(|history| history.user.clone());
        leavers.extend(recorded.filter(|name| self.identity.login_source(name).is_none()));
        leavers
    }
}
