//! The state of break-glass, and how events change it.

use super::{
    Action, Activity, BreakGlassCommand, BreakGlassEvent, BreakGlassSystemCommand, Effect, Exposure, ExposureKey, ExposureState,
    Incident, Profile, Step, Tally, Usage,
};
use crate::areas::Area;
use crate::ids::{Accessor, EnvironmentName, IdentityName, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext, Set, Table, variant};
use crate::schemas;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Profiles, requests, and what was done under their grants.
#[derive(Clone, Debug, Default)]
pub struct BreakGlass {
    profiles: Table<ProfileRows>,
    /// `(profile, approver, setter)`: `setter` was the last to set the approver's password while the profile listed that
    /// approver.
    resets: Set<ResetRows>,
    incidents: Table<IncidentRows>,
    activities: OrdMap<u64, Activity>,
    /// Invariant: the `credentials` of all `activities`, each with the id of its request.
    credentials: Table<CredentialRows>,
}

/// One row of the state. The numbers are ids of requests. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum BreakGlassRow {
    Profile(Arc<Profile>),
    PasswordReset(IdentityName, PrincipalName, PrincipalName),
    Incident(Arc<Incident>),
    Exposure(u64, ExposureKey, Exposure),
    Action(u64, Action, Tally),
    Credential(u64, Accessor),
}

schemas! {
    kind = BreakGlass::ROWS;
    ProfileRows = |_: &IdentityName, profile: &Arc<Profile>| BreakGlassRow::Profile(profile.clone());
    ResetRows = |(profile, approver, by): &(IdentityName, PrincipalName, PrincipalName)| reset_row(profile.clone(), approver.clone(), by.clone());
    IncidentRows = |_: &u64, incident: &Arc<Incident>| BreakGlassRow::Incident(incident.clone());
    pub ExposureRows = |id: &u64, key: &ExposureKey, value: &Exposure| BreakGlassRow::Exposure(*id, key.clone(), value.clone());
    pub ActionRows = |id: &u64, action: &Action, tally: &Tally| variant(4, (id, action, tally));
    CredentialRows = |credential: &Accessor, id: &u64| BreakGlassRow::Credential(*id, *credential);
}

impl BreakGlass {
    /// All profiles, by name.
    pub fn profiles(&self) -> impl ExactSizeIterator<Item = &Arc<Profile>> {
        self.profiles.values()
    }

    /// The profile with this name.
    #[must_use]
    pub fn profile(&self, name: &IdentityName) -> Option<&Arc<Profile>> {
        self.profiles.get(name)
    }

    /// All requests, the oldest first.
    pub fn incidents(&self) -> impl DoubleEndedIterator<Item = &Arc<Incident>> {
        self.incidents.values()
    }

    /// The request with this id.
    #[must_use]
    pub fn incident(&self, id: u64) -> Option<&Arc<Incident>> {
        self.incidents.get(&id)
    }

    /// What was done under the grant of a request; `None` if it never had a token.
    #[must_use]
    pub fn activity(&self, id: u64) -> Option<&Activity> {
        self.activities.get(&id)
    }

    /// The request from whose grant a token or wrapping derives.
    #[must_use]
    pub fn origin_of(&self, credential: &Accessor) -> Option<&Arc<Incident>> {
        self.incidents.get(self.credentials.get(credential)?)
    }

    /// Everyone who is recorded as having set this user's password.
    pub(crate) fn password_setters<'a>(&'a self, user: &'a PrincipalName) -> impl Iterator<Item = &'a PrincipalName> {
        self.resets.iter().filter(move |(_, approver, _)| approver == user).map(|(.., by)| by)
    }

    fn apply_step(&mut self, id: u64, step: &Step, now: Stamp, digest: &mut Digest) -> Result<(), &'static str> {
        let mut incident = Incident::clone(self.incidents.get(&id).ok_or("its break-glass request does not exist")?);
        match step {
            Step::Approved { approval, is_enough } => {
                incident.approvals.push(approval.clone());
                incident.approved = incident.approved.or(is_enough.then_some(approval.at));
            }
            Step::Activated(grant) => {
                if incident.grant.replace(grant.clone()).is_some() {
                    return Err("its break-glass request was activated before");
                }
                if let Some(token) = grant.token {
                    self.put_credential(id, token, digest);
                }
            }
            Step::Used { usage, fingerprints } => {
                self.add_usage(id, usage, fingerprints, now, digest);
                if usage.omitted == 0 {
                    return Ok(());
                }
                incident.omitted += usage.omitted;
            }
            Step::Reminded => {
                incident.reminders = incident.reminders.saturating_add(1);
                incident.reminded = now;
            }
            Step::Closed(closure) => incident.closure = Some(closure.clone()),
            Step::CleanedUp { exposures, is_complete } => {
                for (key, state) in exposures {
                    let existing = self.activity(id).and_then(|activity| activity.exposures.get(key));
                    let exposure = Exposure { state: *state, ..existing.ok_or("its exposure does not exist")?.clone() };
                    self.put_exposure(id, key.clone(), exposure, digest);
                }
                incident.cleaned_up = incident.cleaned_up.or(is_complete.then_some(now));
            }
            Step::Reviewed(review) => incident.review = Some(review.clone()),
        }
        self.incidents.put(id, Arc::new(incident), digest);
        Ok(())
    }

    fn add_usage(&mut self, id: u64, usage: &Usage, fingerprints: &[Option<[u8; 16]>], at: Stamp, digest: &mut Digest) {
        for (index, (key, path, record)) in usage.reads.iter().enumerate() {
            let existing = self.activity(id).and_then(|activity| activity.exposures.get(key)).cloned();
            let mut exposure = existing.unwrap_or_else(|| Exposure {
                path: path.clone(),
                fingerprint: fingerprints.get(index).copied().flatten(),
                reads: Tally { record: *record, at, count: 0 },
                state: ExposureState::Exposed,
            });
            exposure.reads.count += 1;
            self.put_exposure(id, key.clone(), exposure, digest);
        }
        for (action, record) in &usage.actions {
            let existing = self.activity(id).and_then(|activity| activity.actions.get(action)).copied();
            let tally = existing.unwrap_or(Tally { record: *record, at, count: 0 });
            let actions = &mut self.activities.entry(id).or_default().actions;
            actions.put_in(&id, action.clone(), Tally { count: tally.count + 1, ..tally }, digest);
            if let Effect::Derived(credential) = action.effect {
                self.put_credential(id, credential, digest);
            }
        }
    }

    fn put_exposure(&mut self, id: u64, key: ExposureKey, exposure: Exposure, digest: &mut Digest) {
        let activity = self.activities.entry(id).or_default();
        if exposure.state.is_final() {
            activity.unresolved.remove(&key);
        } else {
            activity.unresolved.insert(key.clone());
        }
        activity.exposures.put_in(&id, key, exposure, digest);
    }

    fn put_credential(&mut self, id: u64, credential: Accessor, digest: &mut Digest) {
        // A caller can choose the ID of a revoked token again. Snapshots of 0.4.0 then have a row for each request.
        let old = self.credentials.put(credential, id, digest);
        if let Some(activity) = old.and_then(|old| self.activities.get_mut(&old)) {
            activity.credentials.remove(&credential);
        }
        self.activities.entry(id).or_default().credentials.insert(credential);
    }

    fn remove_resets(&mut self, name: &IdentityName, is_selected: impl Fn(&PrincipalName) -> bool, digest: &mut Digest) {
        self.resets.remove_where(digest, |(profile, user, _)| profile == name && is_selected(user));
    }

    fn remove_incident(&mut self, id: u64, digest: &mut Digest) -> Result<(), &'static str> {
        self.incidents.remove(&id, digest).ok_or("the break-glass request that it replaces does not exist")?;
        let mut activity = self.activities.remove(&id).unwrap_or_default();
        activity.exposures.clear_in(&id, digest);
        activity.actions.clear_in(&id, digest);
        for credential in &activity.credentials {
            self.credentials.remove(credential, digest);
        }
        Ok(())
    }
}

impl Area for BreakGlass {
    type Command = BreakGlassCommand;
    type SystemCommand = BreakGlassSystemCommand;
    type Event = BreakGlassEvent;
    type Row = BreakGlassRow;

    const ROWS: u8 = 240;

    fn fold(&mut self, event: &BreakGlassEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            BreakGlassEvent::ProfilePut { profile, .. } => {
                self.remove_resets(&profile.name, |user| !profile.is_approver_or_reviewer(user), digest);
                self.profiles.put(profile.name.clone(), profile.clone(), digest);
            }
            BreakGlassEvent::ProfileDeleted { name, .. } => {
                self.remove_resets(name, |_| true, digest);
                self.profiles.remove(name, digest);
            }
            BreakGlassEvent::PasswordReset { profile, approver, by, .. } => {
                self.remove_resets(profile, |user| user == approver, digest);
                for by in by {
                    self.resets.insert((profile.clone(), approver.clone(), by.clone()), digest);
                }
            }
            BreakGlassEvent::Requested { request, replaces, .. } => {
                replaces.map_or(Ok(()), |id| self.remove_incident(id, digest))?;
                let incident = Incident::new(request.clone());
                self.incidents.put(incident.id(), Arc::new(incident), digest);
            }
            BreakGlassEvent::Stepped { id, step, .. } => self.apply_step(*id, step, ctx.stamp, digest)?,
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = BreakGlassRow> + '_ {
        let profiles = self.profiles.values().cloned().map(BreakGlassRow::Profile);
        let incidents = self.incidents.values().cloned().map(BreakGlassRow::Incident);
        let activities = self.activities.iter().flat_map(|(id, activity)| activity_rows(*id, activity));
        profiles
            .chain(self.resets.iter().cloned().map(|(profile, approver, by)| reset_row(profile, approver, by)))
            .chain(incidents)
            .chain(activities)
    }

    fn load_row(&mut self, row: BreakGlassRow) {
        match row {
            BreakGlassRow::Profile(profile) => self.profiles.load(profile.name.clone(), profile),
            BreakGlassRow::PasswordReset(profile, approver, by) => self.resets.load((profile, approver, by)),
            BreakGlassRow::Incident(incident) => self.incidents.load(incident.id(), incident),
            BreakGlassRow::Exposure(id, key, exposure) => self.put_exposure(id, key, exposure, &mut Digest::disabled()),
            BreakGlassRow::Action(id, action, tally) => self.activities.entry(id).or_default().actions.load(action, tally),
            BreakGlassRow::Credential(id, credential) => self.put_credential(id, credential, &mut Digest::disabled()),
        }
    }

    fn new_names<'a>(&self, event: &'a BreakGlassEvent) -> Vec<&'a str> {
        match event {
            BreakGlassEvent::ProfilePut { profile, .. } => vec![profile.name.as_str()],
            _ => Vec::new(),
        }
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}

fn reset_row(profile: IdentityName, approver: PrincipalName, by: PrincipalName) -> BreakGlassRow {
    BreakGlassRow::PasswordReset(profile, approver, by)
}

fn activity_rows(id: u64, activity: &Activity) -> impl Iterator<Item = BreakGlassRow> + '_ {
    let exposures =
        activity.exposures.iter().map(move |(key, exposure)| BreakGlassRow::Exposure(id, key.clone(), exposure.clone()));
    let actions = activity.actions.iter().map(move |(action, tally)| BreakGlassRow::Action(id, action.clone(), *tally));
    let credentials = activity.credentials.iter().map(move |credential| BreakGlassRow::Credential(id, *credential));
    exposures.chain(actions).chain(credentials)
}
