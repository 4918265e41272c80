//! Emergency rotations that wait for approvals.

use super::{RotationsService, build_response, rotation};
use crate::api::{convert, people};
use crate::request::{Call, Caller, Committed, Reply, RequestScope};
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_domain::policy::{AccessContext, Capability};
use node_domain::rotation::{Emergency, RotationCommand};
use proto::v1;

impl RotationsService {
    pub(super) async fn approve(&self, call: Call<v1::EmergencyRequest>) -> Reply<v1::RotateNowResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::RotationApprove);
        let environment = convert::environment(&message.environment);
        // The last approval removes the emergency from the state, so its paths are read before.
        let view = self.0.catch_up(&caller).await;
        let waiting =
            |environment: &EnvironmentName| view.state.rotation().environment(environment).emergencies.get(&message.id).cloned();
        let before = environment.as_ref().ok().and_then(waiting);
        let command = environment.clone().map(|environment| {
            let emergency = message.id;
            rotation(RotationCommand::Approve { environment, emergency })
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = environment?;
        if let Some(waiting) = done.view.state.rotation().environment(&environment).emergencies.get(&message.id) {
            let emergency = Some(to_proto(&done, &environment, waiting));
            return Ok(v1::RotateNowResponse { emergency, index: done.index, ..Default::default() });
        }
        let paths = before.map(|before| before.paths.clone()).unwrap_or_default();
        Ok(build_response(&caller, &done, &environment, Capability::Approve, true, paths, None))
    }

    pub(super) async fn reject(&self, call: Call<v1::EmergencyRequest>) -> Reply<v1::RejectEmergencyResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::RotationReject);
        let command = convert::environment(&message.environment).map(|environment| {
            let emergency = message.id;
            let reason = message.reason.clone();
            rotation(RotationCommand::Reject { environment, emergency, reason })
        });
        let done = self.0.submit(&caller, &message, command).await?;
        Ok(v1::RejectEmergencyResponse { index: done.index })
    }
}

/// Adjusts the response to an emergency rotation that needs approvals: nothing rotates yet, so it contains the pending emergency
/// instead of paths.
pub(super) fn with_pending(
    caller: &Caller,
    done: &Committed,
    environment: &EnvironmentName,
    response: v1::RotateNowResponse,
) -> v1::RotateNowResponse {
    let token = caller.token_for_reply(&done.view).ok();
    match token.and_then(|token| done.view.state.emergency_of(&token.principal, environment, &caller.meta.request)) {
        Some(found) => {
            v1::RotateNowResponse { paths: Vec::new(), emergency: Some(to_proto(done, environment, found)), ..response }
        }
        None => response,
    }
}

/// Returns the pending emergencies that the caller has requested or may approve.
pub(super) fn list_visible(done: &Committed, access: &AccessContext<'_>, environment: &EnvironmentName) -> Vec<v1::Emergency> {
    let state = &done.view.state;
    let emergencies = state.rotation().environment(environment).emergencies.values();
    let visible = emergencies.filter(|emergency| state.may_see_emergency(access, environment, emergency));
    visible.map(|emergency| to_proto(done, environment, emergency)).collect()
}

fn to_proto(done: &Committed, environment: &EnvironmentName, emergency: &Emergency) -> v1::Emergency {
    let state = &done.view.state;
    let approved_by = state.approvals_of_emergency(environment, emergency, state.stamp()).valid;
    let asked_by = emergency.asked_by.to_string();
    let approved_by = Vec::from_iter(approved_by.into_iter().map(ToString::to_string));
    v1::Emergency {
        display_name: people::display_name(state, &asked_by),
        id: emergency.id,
        environment: environment.to_string(),
        paths: emergency.paths.iter().map(ToString::to_string).collect(),
        reason: emergency.reason.clone(),
        asked_by,
        asked_at_ms: emergency.asked.as_ms(),
        expires_at_ms: emergency.expires().as_ms(),
        approved_by,
        approvals: state.rotation().environment(environment).approvals,
    }
}

impl RequestScope for v1::EmergencyRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}
