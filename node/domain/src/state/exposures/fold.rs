//! How records change the exposures. Nothing here fails: after a restore, a record may name versions that do not exist.

use crate::areas::break_glass::{BreakGlassEvent, RequestKind, Step};
use crate::areas::credentials::CredentialsEvent;
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::exposures::{Access, Departure, ExposureCause, ExposuresEvent, Fact, Progress, SignOff, ValueId, VersionId};
use crate::areas::offboarding::OffboardingEvent;
use crate::areas::{Area, AreaEvent};
use crate::event::Event;
use crate::identity::{IdentityEvent, user_principal};
use crate::ids::{PrincipalName, Revision, Stamp};
use crate::members::MembersEvent;
use crate::operation::MAINTENANCE_LEVEL;
use crate::record::At;
use crate::state::State;

impl State {
    /// It runs before the record itself is folded.
    pub(in crate::state) fn fold_exposures(&mut self, event: &Event, at: &At<'_>) {
        if at.level < MAINTENANCE_LEVEL {
            if matches!(event, Event::Members(MembersEvent::LevelRaised { level }) if *level >= MAINTENANCE_LEVEL) {
                self.adopt_exposures(at);
            }
            return;
        }
        match event {
            Event::SecretVersionAdded { .. } => self.follow_value(event),
            Event::Identity(IdentityEvent::UserDisabled { name }) => self.note_departure(&user_principal(name), at),
            Event::Identity(IdentityEvent::UserDeleted { name }) => {
                self.note_departure(&user_principal(name), at);
                self.areas.exposures.reopen_account(&user_principal(name), None, &mut self.digest);
            }
            Event::Identity(IdentityEvent::UserEnabled { name }) => {
                let principal = user_principal(name);
                if self.is_user_disabled(&principal) && !self.areas.entities.is_disabled(&principal) {
                    self.note_return(&principal);
                }
            }
            Event::Area(AreaEvent::Offboarding(OffboardingEvent::TokensRevoked { principal })) => {
                self.note_departure(principal, at)
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => {
                changes.iter().for_each(|change| self.follow_entity_status(change, at));
            }
            Event::Area(AreaEvent::Credentials(CredentialsEvent::Changed(history))) if at.actor.is_some() => {
                self.areas.exposures.reopen_account(&history.user, at.actor, &mut self.digest);
            }
            Event::Area(AreaEvent::BreakGlass(BreakGlassEvent::Stepped { id, step, .. })) => self.follow_grant(*id, step, at),
            Event::Area(AreaEvent::Exposures(event)) => self.fold_exposure_event(event, at),
            _ => {}
        }
    }

    fn fold_exposure_event(&mut self, event: &ExposuresEvent, at: &At<'_>) {
        match event {
            ExposuresEvent::Opened { cause, versions } => {
                // A value that is found again may have leaked again. A person leaves only once.
                let reopens = matches!(cause, ExposureCause::Leak | ExposureCause::Compromised(_));
                versions.iter().for_each(|(version, access)| self.expose(*version, cause, *access, reopens, at));
            }
            ExposuresEvent::SignedOff { version, causes, reason, .. } => {
                let (Some(value), Some(by)) = (self.kept_value(*version), at.actor) else { return };
                for cause in causes {
                    let sign_off = SignOff { by: by.clone(), reason: reason.clone(), at: at.stamp, record: at.seq };
                    self.areas.exposures.set_sign_off((value, cause.clone()), sign_off, &mut self.digest);
                }
            }
            ExposuresEvent::Noted { facts, archived } => facts.iter().for_each(|fact| self.note_fact(fact, *archived, at)),
            ExposuresEvent::Pruned { secrets } => {
                let values = secrets.iter().flat_map(|secret| self.areas.exposures.values(*secret, *secret));
                let gone: Vec<ValueId> = values.filter(|value| self.version_with(*value).is_none()).collect();
                gone.into_iter().for_each(|value| self.areas.exposures.forget(value, &mut self.digest));
            }
            ExposuresEvent::AccountSignedOff { .. } | ExposuresEvent::Searched { .. } | ExposuresEvent::Advanced { .. } => {}
        }
    }

    fn expose(&mut self, version: VersionId, cause: &ExposureCause, access: Access, reopens: bool, at: &At<'_>) {
        for value in self.values_of(version) {
            if reopens || !self.is_exposed_by(value, cause) {
                self.areas.exposures.open((value, cause.clone()), access, at, &mut self.digest);
            }
        }
    }

    fn note_fact(&mut self, fact: &Fact, archived: Option<Revision>, at: &At<'_>) {
        match fact {
            Fact::Copied { from, to } => {
                if let Some(value) = self.kept_value(*to) {
                    self.link_copy(*from, (value, to.number));
                }
            }
            Fact::Leaked(version) => self.expose(*version, &ExposureCause::Leak, Access::Read, false, at),
            Fact::Known(version, name, access) => {
                let is_person = self.is_likely_person(name);
                for value in self.values_of(*version) {
                    self.areas.exposures.add_holder(value, name, is_person, *access, &mut self.digest);
                }
                // The search for this leaver could not see these records.
                if archived.zip(self.areas.exposures.departure(name)).is_some_and(|(first, left)| first <= left.record) {
                    self.expose(*version, &ExposureCause::Leaver(name.clone()), *access, false, at);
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

    /// Links a new version to the earlier ones with the same value, and to its source.
    fn follow_value(&mut self, event: &Event) {
        let Event::SecretVersionAdded { environment, path, secret, version, sealed, .. } = event else { return };
        let value = ValueId { secret: *secret, fingerprint: sealed.reuse.unwrap_or(sealed.seal.value_id) };
        let existing = self.environments.get(environment).and_then(|home| home.secrets.get(path));
        let earlier = existing.and_then(|own| own.versions.iter().find(|old| ValueId::of(*secret, old) == value));
        if let Some(number) = earlier.map(|old| old.number) {
            self.areas.exposures.link((value, number), (value, *version), &mut self.digest);
        }
        if let Some((from, _)) = self.copy_in(event) {
            self.link_copy(from, (value, *version));
        }
    }

    fn link_copy(&mut self, from: VersionId, to: (ValueId, u64)) {
        let source = ValueId { secret: from.secret, ..to.0 };
        if self.kept_value(from).is_none_or(|kept| kept == source) {
            self.areas.exposures.link((source, from.number), to, &mut self.digest);
        }
    }

    fn note_departure(&mut self, principal: &PrincipalName, at: &At<'_>) {
        self.areas.changes.cancel_all_of(principal, at, &mut self.digest);
        self.areas.exposures.set_departure(principal, Some(Departure { record: at.seq, is_searched: false }), &mut self.digest);
    }

    /// Someone who is enabled again has not left. What an earlier user of the same name knows stays exposed.
    fn note_return(&mut self, principal: &PrincipalName) {
        let Some(created) = self.login_exists_since(principal) else { return };
        self.areas.exposures.set_departure(principal, None, &mut self.digest);
        self.areas.exposures.withdraw(&ExposureCause::Leaver(principal.clone()), created, &mut self.digest);
    }

    fn follow_entity_status(&mut self, change: &Change, at: &At<'_>) {
        let Change::Put(entry) = change else { return };
        let was_disabled = self.areas.entities.entity(entry.id).is_some_and(|(_, entity)| entity.disabled);
        if entry.entity().is_none_or(|entity| entity.disabled == was_disabled) {
            return;
        }
        for principal in self.areas.entities.principals_below(vec![entry.id]) {
            if !was_disabled {
                self.note_departure(&principal, at);
            } else if !self.is_user_disabled(&principal) {
                self.note_return(&principal);
            }
        }
    }

    /// For a root token, the reviewer decides what has to be replaced.
    fn follow_grant(&mut self, id: u64, step: &Step, at: &At<'_>) {
        let is_root = self.areas.break_glass.incident(id).is_some_and(|incident| incident.request.kind == RequestKind::Root);
        match step {
            Step::Closed(closure) => self.expose_grant(id, closure.at, at),
            Step::Reviewed(_) if is_root => {
                self.areas.exposures.withdraw(&ExposureCause::BreakGlass(id), Stamp(0), &mut self.digest)
            }
            _ => {}
        }
    }

    /// What was read under a grant, and what its requester replaced that with before it ended.
    fn expose_grant(&mut self, id: u64, ended: Stamp, at: &At<'_>) {
        let Some((incident, activity)) = self.areas.break_glass.incident(id).zip(self.areas.break_glass.activity(id)) else {
            return;
        };
        if incident.request.kind == RequestKind::Root && incident.review.is_some() {
            return;
        }
        let mut values = Vec::new();
        for (key, exposure) in &activity.exposures {
            let read = exposure.fingerprint.map(|fingerprint| ValueId { secret: key.secret, fingerprint });
            let read = read.or_else(|| self.kept_value(VersionId { secret: key.secret, number: key.version }));
            values.extend(read.map(|value| (value, Access::Read)));
            let versions = self.find_secret(key.secret).into_iter().flat_map(|(_, secret)| &secret.versions);
            let later = versions.filter(|version| version.number > key.version && version.created <= ended);
            let theirs = later.filter(|version| version.created_by == incident.request.requester);
            values.extend(theirs.map(|version| (ValueId::of(key.secret, version), Access::Entered)));
        }
        for (value, access) in values {
            self.areas.exposures.open((value, ExposureCause::BreakGlass(id)), access, at, &mut self.digest);
        }
    }

    /// Takes over the grants and leavers from before the upgrade. The leader finds the rest in the audit log.
    fn adopt_exposures(&mut self, at: &At<'_>) {
        if self.secret_count() == 0 {
            return;
        }
        self.areas.exposures.set_progress(Progress { through: Revision(0), upgraded: at.seq, since: at.stamp }, &mut self.digest);
        let ended =
            self.areas.break_glass.incidents().filter_map(|incident| Some((incident.id(), incident.closure.as_ref()?.at)));
        for (id, ended) in ended.collect::<Vec<_>>() {
            self.expose_grant(id, ended, at);
        }
        let entities = self.areas.entities.entries().filter(|entry| entry.entity().is_some_and(|entity| entity.disabled));
        let mut leavers = self.areas.entities.principals_below(entities.map(|entry| entry.id).collect());
        leavers.extend(self.identity.users().filter(|user| user.disabled).map(|user| user_principal(&user.name)));
        let recorded = self.areas.credentials.rows().map(|history| history.user.clone());
        leavers.extend(recorded.filter(|name| self.identity.login_source(name).is_none()));
        leavers.iter().for_each(|name| self.note_departure(name, at));
    }
}
