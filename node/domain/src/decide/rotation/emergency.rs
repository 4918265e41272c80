//! Approval of emergency rotations. They revoke old values immediately, so without approval one person, or one stolen token,
//! could stop every service.

use super::done;
use crate::decide::guard::alerts;
use crate::decide::two_person::{ApprovalKind, ApprovalRequest};
use crate::decide::{CommandReply, DecideResult, RequestContext, quota};
use crate::event::Event;
use crate::guard::{AlertKind, EnvironmentChange, Severity};
use crate::ids::{EnvironmentName, PrincipalName, RequestId, SecretPath};
use crate::limits;
use crate::policy::{AccessContext, Capability};
use crate::quantity;
use crate::rejection::{ObjectKind, Rejection};
use crate::rotation::{Emergency, RotationEvent};
use crate::state::State;
use std::sync::Arc;

impl RequestContext<'_> {
    pub(super) fn set_emergency_approvals(&self, environment: EnvironmentName, approvals: u32) -> DecideResult {
        self.permit_system(Capability::Governance, environment.as_str())?;
        self.state.environment(&environment)?;
        if approvals > limits::APPROVALS_MAX {
            return Err(Rejection::invalid(format!(
                "an emergency rotation can require 0 to {} approvals",
                limits::APPROVALS_MAX
            )));
        }
        let warning = (approvals == 0 && self.state.rotation.environment(&environment).approvals > 0).then(|| {
            let who = &self.token.principal;
            let text = format!("{who} allowed emergency rotations in {environment} without a second person's approval");
            let subject = format!("emergencies in {environment}");
            alerts::alert(self.state, AlertKind::Governance, Severity::Warning, &subject, text)
        });
        let set = Event::Rotation(RotationEvent::ApprovalsSet { environment, approvals });
        Ok((std::iter::once(set).chain(warning.flatten()).collect(), CommandReply::Done))
    }

    /// Sets the approvals for promotions and emergency rotations atomically, in one record.
    pub(super) fn set_all_approvals(&self, environment: EnvironmentName, promotions: u32, emergencies: u32) -> DecideResult {
        let change = EnvironmentChange { approvals: Some(promotions) };
        let (promotion_events, _) = self.set_environment(environment.clone(), change)?;
        let (emergency_events, _) = self.set_emergency_approvals(environment.clone(), emergencies)?;
        let set = Event::Rotation(RotationEvent::AllApprovalsSet { environment, promotions, emergencies });
        // This record replaces the first event of each list. The rest are alerts.
        let alerts = promotion_events.into_iter().skip(1).chain(emergency_events.into_iter().skip(1));
        Ok((std::iter::once(set).chain(alerts).collect(), CommandReply::Done))
    }

    /// Records an emergency rotation that awaits approval. `versions` has a 0 for each secret that cannot be rotated.
    pub(super) fn request_approval(
        &self,
        environment: &EnvironmentName,
        reason: &str,
        paths: Vec<SecretPath>,
        events: Vec<Event>,
        versions: Vec<u64>,
    ) -> DecideResult {
        self.check_emergency_quota(environment)?;
        let paths = paths.into_iter().zip(&versions).filter(|(_, version)| **version > 0);
        let emergency = Emergency {
            id: self.seq(0).0,
            paths: paths.map(|(path, _)| path).collect(),
            reason: reason.to_owned(),
            asked_by: self.token.principal.clone(),
            makers: self.state.recorded_creators(self.token),
            request: self.context.request,
            asked: self.context.stamp,
            approved_by: Vec::new(),
        };
        let Emergency { id, asked_by: requester, .. } = &emergency;
        let text = format!(
            "{requester} requested an emergency rotation of {} in {environment}; a second person can approve it with \
             `holdfast rotate approve {id} -e {environment}`: {reason}",
            quantity::count(emergency.paths.len(), "secret", "secrets")
        );
        let subject = format!("emergency {id} in {environment}");
        let alert = alerts::alert(self.state, AlertKind::Rotation, Severity::Critical, &subject, text);
        let requested = RotationEvent::EmergencyAsked { environment: environment.clone(), emergency: Box::new(emergency) };
        // The final approval records the rotation requests. Only refusals are recorded now.
        let refused = events.into_iter().filter(|event| matches!(event, Event::Refused { .. }));
        Ok((std::iter::once(Event::Rotation(requested)).chain(refused).chain(alert).collect(), CommandReply::Versions(versions)))
    }

    fn check_emergency_quota(&self, environment: &EnvironmentName) -> Result<(), Rejection> {
        let now = self.context.stamp;
        let who = &self.token.principal;
        let waiting = self.state.rotation.environment(environment).emergencies.values().filter(|pending| now < pending.expires());
        let waiting: Vec<_> = waiting.collect();
        let all_names = self.state.areas.entities.all_logins_of(who);
        quota::EMERGENCIES
            .check(waiting.len(), who, || waiting.iter().filter(|pending| all_names.contains(&pending.asked_by)).count())
    }

    pub(super) fn approve_emergency(&self, environment: &EnvironmentName, id: u64) -> DecideResult {
        let emergency = self.emergency_to_review(environment, id)?;
        let now = self.context.stamp;
        let who = &self.token.principal;
        let request = ApprovalRequest {
            kind: ApprovalKind::EmergencyRotation,
            requested_by: &emergency.asked_by,
            creators: emergency.makers.as_slice(),
            created: emergency.asked,
            approved_by: &emergency.approved_by,
        };
        let why = self.check_approval(&request).err().map(|refusal| refusal.to_string());
        if let Some(why) = why.or_else(|| self.why_lapsed(environment, emergency)) {
            return Err(Rejection::Denied {
                principal: who.to_string(),
                capability: "approve".into(),
                subject: format!("emergency {id}"),
                environment: environment.to_string(),
                why,
            });
        }
        let is_same = |other: &PrincipalName| self.state.are_one_person(who, other, now);
        let valid = self.state.approvals_of_emergency(environment, emergency, now).valid;
        let others = valid.into_iter().filter(|other| !is_same(other)).count();
        let needed = self.state.rotation.environment(environment).approvals as usize;
        let is_enough = others + 1 >= needed;
        // A repeated approval is accepted if it completes the required number. That happens if another approver lost the
        // permission and then regained it.
        if !is_enough && emergency.approved_by.iter().any(is_same) {
            return Err(Rejection::Exists {
                what: "approval of emergency".into(),
                name: format!("{id} by {}", self.state.label(who)),
            });
        }
        let approved = RotationEvent::EmergencyApproved { environment: environment.clone(), emergency: id, is_enough };
        let approved = std::iter::once(Event::Rotation(approved));
        if !is_enough {
            return Ok((approved.collect(), CommandReply::Done));
        }
        let Emergency { paths, reason, asked_by: requester, .. } = &**emergency;
        let reason = limits::truncate(format!("requested by {requester}: {reason}"), limits::TEXT_BYTES_MAX);
        let (rotations, versions) = self.request_rotations(environment, paths, reason.as_str(), true, Capability::Approve)?;
        let alert = self.emergency_started_alert(environment, &versions, &reason);
        Ok((approved.chain(rotations).chain(alert).collect(), CommandReply::Versions(versions)))
    }

    /// Why a request can no longer be approved. The rotation also runs on behalf of the requester, who must still have `update`
    /// on its secrets.
    fn why_lapsed(&self, environment: &EnvironmentName, emergency: &Emergency) -> Option<String> {
        let requester = &emergency.asked_by;
        let paths = emergency.paths.iter().map(SecretPath::as_str).collect::<Vec<_>>();
        let is_allowed = self.state.could_access(requester, Capability::Update, environment, &paths, self.context.stamp);
        (!is_allowed).then(|| {
            let requester = self.state.label(requester);
            format!("{requester} requested it, but no longer has permission to rotate all of those secrets: request it again")
        })
    }

    pub(super) fn emergency_started_alert(&self, environment: &EnvironmentName, versions: &[u64], reason: &str) -> Option<Event> {
        let secrets = quantity::count(versions.iter().filter(|version| **version > 0).count(), "secret", "secrets");
        let text = format!("{} started an emergency rotation of {secrets} in {environment}: {reason}", self.token.principal);
        alerts::alert(self.state, AlertKind::Rotation, Severity::Critical, &format!("emergency in {environment}"), text)
    }

    pub(super) fn reject_emergency(&self, environment: EnvironmentName, id: u64, reason: String) -> DecideResult {
        let pending = self.state.rotation.environment(&environment).emergencies.get(&id);
        if !pending.is_some_and(|pending| is_own(&self.access(), &environment, pending)) {
            self.emergency_to_review(&environment, id)?;
        }
        if reason.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("a reason is at most {} bytes", limits::TEXT_BYTES_MAX)));
        }
        done(RotationEvent::EmergencyRejected { environment, emergency: id, reason })
    }

    /// Rejects a retried approval if the caller may no longer see the request, because the reply shows its current state.
    pub(super) fn check_emergency_visible(&self, environment: &EnvironmentName, id: u64) -> Result<(), Rejection> {
        let pending = self.state.rotation.environment(environment).emergencies.get(&id);
        let is_visible = pending.is_none_or(|pending| self.state.may_see_emergency(&self.access(), environment, pending));
        if is_visible { Ok(()) } else { Err(Rejection::missing(ObjectKind::Emergency, id)) }
    }

    /// Looks up a request to approve or reject. One that the caller may not see is reported as not found.
    fn emergency_to_review(&self, environment: &EnvironmentName, id: u64) -> Result<&Arc<Emergency>, Rejection> {
        let permit = self.state.authorize_under(&self.access(), Capability::Approve, environment, String::new());
        permit.map_err(|rejection| self.classify_denial(environment, "", rejection))?;
        self.state.environment(environment)?;
        self.state.keys.check_unsealed(environment)?;
        let pending = self.state.rotation.environment(environment).emergencies.get(&id);
        let pending = pending.filter(|pending| self.state.may_see_emergency(&self.access(), environment, pending));
        pending.ok_or_else(|| Rejection::missing(ObjectKind::Emergency, id))
    }
}

impl State {
    /// Whether the caller may see a pending emergency rotation: they requested it, or may approve all its paths.
    #[must_use]
    pub fn may_see_emergency(&self, access: &AccessContext<'_>, environment: &EnvironmentName, emergency: &Emergency) -> bool {
        let may_approve =
            |path: &SecretPath| self.authorize(access, Capability::Approve, Some(environment), path.as_str()).is_ok();
        let is_waiting = access.now < emergency.expires() && self.keys.check_unsealed(environment).is_ok();
        is_waiting && (is_own(access, environment, emergency) || emergency.paths.iter().all(may_approve))
    }

    /// The pending emergency rotation that `who` requested under this request id. The id alone is not enough: others can see it
    /// in the journal and reuse it.
    #[must_use]
    pub fn emergency_of(
        &self,
        who: &PrincipalName,
        environment: &EnvironmentName,
        request: &RequestId,
    ) -> Option<&Arc<Emergency>> {
        let mut pending = self.rotation.environment(environment).emergencies.values();
        pending.find(|pending| pending.request == *request && pending.asked_by == *who)
    }
}

fn is_own(access: &AccessContext<'_>, environment: &EnvironmentName, emergency: &Emergency) -> bool {
    emergency.asked_by == access.token.principal && !access.is_out_of_scope(Some(environment))
}
