//! Emergencies that others have to approve. An emergency ends old values at once, so one person, or a thief of his token, could stop every
//! service.

use super::done;
use crate::decide::guard::alerts;
use crate::decide::{Answer, Decided, Desk, quota};
use crate::event::Event;
use crate::guard::{AlertKind, EnvironmentChange, Severity};
use crate::ids::{EnvironmentName, PrincipalName, RequestId, SecretPath};
use crate::limits;
use crate::operation::EMERGENCIES_LEVEL;
use crate::policy::{Asking, Capability};
use crate::quantity;
use crate::rejection::Rejection;
use crate::rotation::{Emergency, RotationEvent};
use crate::state::State;
use std::sync::Arc;

impl Desk<'_> {
    pub(super) fn set_emergency_approvals(&self, environment: EnvironmentName, approvals: u32) -> Decided {
        self.state.check_feature(EMERGENCIES_LEVEL, "approval of emergency rotations")?;
        self.permit_system(Capability::Governance, environment.as_str())?;
        self.state.environment(&environment)?;
        if approvals > limits::APPROVALS_MAX {
            return Err(Rejection::invalid(format!(
                "an emergency rotation can require 0 to {} approvals",
                limits::APPROVALS_MAX
            )));
        }
        let alone = (approvals == 0 && self.state.rotation.of(&environment).approvals > 0).then(|| {
            let who = &self.token.principal;
            let text = format!("{who} allowed emergency rotations in {environment} without a second person's approval");
            let subject = format!("emergencies in {environment}");
            alerts::alert(self.state, AlertKind::Governance, Severity::Warning, &subject, text)
        });
        let set = Event::Rotation(RotationEvent::ApprovalsSet { environment, approvals });
        Ok((std::iter::once(set).chain(alone.flatten()).collect(), Answer::Done))
    }

    /// Both numbers change by one record, or neither does.
    pub(super) fn set_all_approvals(&self, environment: EnvironmentName, promotions: u32, emergencies: u32) -> Decided {
        let change = EnvironmentChange { approvals: Some(promotions) };
        let (of_promotions, _) = self.set_environment(environment.clone(), change)?;
        let (of_emergencies, _) = self.set_emergency_approvals(environment.clone(), emergencies)?;
        let set = Event::Rotation(RotationEvent::AllApprovalsSet { environment, promotions, emergencies });
        // This record stands for the first of each. What follows them are alerts.
        let alerts = of_promotions.into_iter().skip(1).chain(of_emergencies.into_iter().skip(1));
        Ok((std::iter::once(set).chain(alerts).collect(), Answer::Done))
    }

    /// Records an emergency that waits for approval. `versions` has a 0 for each secret that cannot change.
    pub(super) fn ask_for_approval(
        &self,
        environment: &EnvironmentName,
        reason: &str,
        paths: Vec<SecretPath>,
        (events, versions): (Vec<Event>, Vec<u64>),
    ) -> Decided {
        self.check_room_for_emergency(environment)?;
        let paths = paths.into_iter().zip(&versions).filter(|(_, version)| **version > 0);
        let emergency = Emergency {
            id: self.seq(0).0,
            paths: paths.map(|(path, _)| path).collect(),
            reason: reason.to_owned(),
            asked_by: self.token.principal.clone(),
            makers: self.makers(),
            request: self.context.request,
            asked: self.context.stamp,
            approved_by: Vec::new(),
        };
        let Emergency { id, asked_by, .. } = &emergency;
        let text = format!(
            "{asked_by} requested an emergency rotation of {} in {environment}; a second person can approve it with \
             `holdfast rotate approve {id} -e {environment}`: {reason}",
            quantity::count(emergency.paths.len(), "secret", "secrets")
        );
        let subject = format!("emergency {id} in {environment}");
        let alert = alerts::alert(self.state, AlertKind::Rotation, Severity::Critical, &subject, text);
        let asked = RotationEvent::EmergencyAsked { environment: environment.clone(), emergency: Box::new(emergency) };
        // The last approval records which secrets are to change. Now only refusals are recorded.
        let refused = events.into_iter().filter(|event| matches!(event, Event::Refused { .. }));
        Ok((std::iter::once(Event::Rotation(asked)).chain(refused).chain(alert).collect(), Answer::Versions(versions)))
    }

    fn check_room_for_emergency(&self, environment: &EnvironmentName) -> Result<(), Rejection> {
        let (now, who) = (self.context.stamp, &self.token.principal);
        let waiting = self.state.rotation.of(environment).emergencies.values().filter(|known| now < known.expires());
        let waiting: Vec<_> = waiting.collect();
        let all_names = self.state.areas.entities.all_logins_of(who);
        quota::EMERGENCIES
            .check(waiting.len(), who, || waiting.iter().filter(|known| all_names.contains(&known.asked_by)).count())
    }

    pub(super) fn approve_emergency(&self, environment: &EnvironmentName, id: u64) -> Decided {
        let emergency = self.emergency_to_judge(environment, id)?;
        let (now, who) = (self.context.stamp, &self.token.principal);
        let request = (&emergency.asked_by, emergency.makers.as_slice(), emergency.asked);
        let why = self.why_not_another("an emergency", request, &emergency.approved_by);
        if let Some(why) = why.or_else(|| self.why_lapsed(environment, emergency)) {
            return Err(Rejection::Denied {
                principal: who.to_string(),
                capability: "approve".into(),
                subject: format!("emergency {id}"),
                environment: environment.to_string(),
                why,
            });
        }
        let is_same = |other: &PrincipalName| self.state.are_one(who, other, now);
        let counting = self.state.approvals_of_emergency(environment, emergency, now).counting;
        let others = counting.into_iter().filter(|other| !is_same(other)).count();
        let needed = self.state.rotation.of(environment).approvals as usize;
        let is_enough = others + 1 >= needed;
        // A second approval by the same person is accepted if it is the last one needed. That happens if somebody else had approved too, lost
        // the right to do so, and got it back.
        if !is_enough && emergency.approved_by.iter().any(is_same) {
            return Err(Rejection::Exists {
                what: "approval of emergency".into(),
                name: format!("{id} by {}", self.state.label(who)),
            });
        }
        let approved = RotationEvent::EmergencyApproved { environment: environment.clone(), emergency: id, is_enough };
        let what = format!("emergency {id} in {environment}");
        let asked = (&emergency.asked_by, emergency.makers.as_slice());
        let one_hand = self.one_hand((AlertKind::Rotation, &what), asked, &emergency.approved_by);
        let approved = std::iter::once(Event::Rotation(approved)).chain(one_hand);
        if !is_enough {
            return Ok((approved.collect(), Answer::Done));
        }
        let Emergency { paths, reason, asked_by, .. } = &**emergency;
        let reason = limits::cut(format!("requested by {asked_by}: {reason}"), limits::TEXT_BYTES_MAX);
        let (wanted, versions) = self.wanted(environment, paths, (reason.as_str(), true), Capability::Approve)?;
        let alert = self.tell_of_emergency(environment, &versions, &reason);
        Ok((approved.chain(wanted).chain(alert).collect(), Answer::Versions(versions)))
    }

    /// Why nobody can approve an emergency any more. Its secrets change in the name of the one who asked for it, too, so he must still be
    /// allowed to change them.
    fn why_lapsed(&self, environment: &EnvironmentName, emergency: &Emergency) -> Option<String> {
        let (asked_by, paths) = (&emergency.asked_by, emergency.paths.iter().map(SecretPath::as_str).collect::<Vec<_>>());
        let could = self.state.could(asked_by, Capability::Update, (environment, &paths), self.context.stamp);
        (!could).then(|| {
            let asked_by = self.state.label(asked_by);
            format!("{asked_by} requested it, but no longer has permission to rotate all of those secrets: request it again")
        })
    }

    /// The alert that secrets change at once.
    pub(super) fn tell_of_emergency(&self, environment: &EnvironmentName, versions: &[u64], reason: &str) -> Option<Event> {
        let secrets = quantity::count(versions.iter().filter(|version| **version > 0).count(), "secret", "secrets");
        let text = format!("{} started an emergency rotation of {secrets} in {environment}: {reason}", self.token.principal);
        alerts::alert(self.state, AlertKind::Rotation, Severity::Critical, &format!("emergency in {environment}"), text)
    }

    pub(super) fn reject_emergency(&self, environment: EnvironmentName, id: u64, reason: String) -> Decided {
        let known = self.state.rotation.of(&environment).emergencies.get(&id);
        if !known.is_some_and(|known| is_own(&self.asking(), &environment, known)) {
            self.emergency_to_judge(&environment, id)?;
        }
        if reason.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("a reason is at most {} bytes", limits::TEXT_BYTES_MAX)));
        }
        done(RotationEvent::EmergencyRejected { environment, emergency: id, reason })
    }

    /// Refuses a repeated approval if the caller may not see the emergency any more: the answer shows it as it is now.
    pub(super) fn check_emergency_seen(&self, environment: &EnvironmentName, id: u64) -> Result<(), Rejection> {
        let known = self.state.rotation.of(environment).emergencies.get(&id);
        let is_seen = known.is_none_or(|known| self.state.may_see_emergency(&self.asking(), environment, known));
        if is_seen { Ok(()) } else { Err(Rejection::not_found("emergency", id)) }
    }

    /// The emergency that the caller wants to approve or reject. If he may not see it, he is told that it does not exist.
    fn emergency_to_judge(&self, environment: &EnvironmentName, id: u64) -> Result<&Arc<Emergency>, Rejection> {
        let permit = self.state.authorize_under(&self.asking(), Capability::Approve, environment, String::new());
        permit.map_err(|rejection| self.sharpened(environment, "", rejection))?;
        self.state.environment(environment)?;
        self.state.keys.check_open(environment)?;
        let known = self.state.rotation.of(environment).emergencies.get(&id);
        let known = known.filter(|known| self.state.may_see_emergency(&self.asking(), environment, known));
        known.ok_or_else(|| Rejection::not_found("emergency", id))
    }
}

impl State {
    /// Whether this caller may see an emergency that waits: he asked for it, or may approve all of it.
    #[must_use]
    pub fn may_see_emergency(&self, asking: &Asking<'_>, environment: &EnvironmentName, emergency: &Emergency) -> bool {
        let may_approve =
            |path: &SecretPath| self.authorize(asking, Capability::Approve, Some(environment), path.as_str()).is_ok();
        let is_waiting = asking.now < emergency.expires() && self.keys.check_open(environment).is_ok();
        is_waiting && (is_own(asking, environment, emergency) || emergency.paths.iter().all(may_approve))
    }

    /// The emergency that `who` asked for by this request, if it still waits. The request id alone is not enough: the journal shows it to others,
    /// and they can use it for a request of their own.
    #[must_use]
    pub fn emergency_of(
        &self,
        who: &PrincipalName,
        environment: &EnvironmentName,
        request: &RequestId,
    ) -> Option<&Arc<Emergency>> {
        let mut known = self.rotation.of(environment).emergencies.values();
        known.find(|known| known.request == *request && known.asked_by == *who)
    }
}

fn is_own(asking: &Asking<'_>, environment: &EnvironmentName, emergency: &Emergency) -> bool {
    emergency.asked_by == asking.token.principal && !asking.is_bound_elsewhere(Some(environment))
}
