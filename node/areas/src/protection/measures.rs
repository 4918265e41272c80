//! Listing and lifting protective measures.

use super::service::{ProtectionService, protection};
use node_domain::areas::protection::{Measure, ProtectionCommand};
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection, State};
use node_services::api::audit::coverage::SearchDepth;
use node_services::api::people;
use node_services::request::{Call, Reply};
use proto::v1;

impl ProtectionService {
    pub(super) async fn list(&self, call: Call<v1::ListMeasuresRequest>) -> Reply<v1::ListMeasuresResponse> {
        let (caller, message) = self.0.receive(call, Operation::ProtectionList);
        let committed = self.0.submit(&caller, &message, Ok(protection(ProtectionCommand::ListMeasures))).await?;
        let state = &committed.view.state;
        let wanted =
            state.areas().protection.measures().rev().filter(|measure| message.include_ended || measure.is_active(state.stamp()));
        Ok(v1::ListMeasuresResponse {
            measures: wanted.map(|measure| to_proto(measure, state)).collect(),
            index: committed.index,
        })
    }

    pub(super) async fn list_of_person(&self, call: Call<v1::ListPersonMeasuresRequest>) -> Reply<v1::ListMeasuresResponse> {
        let (caller, message) = self.0.receive(call, Operation::ProtectionList);
        let committed = self.0.submit(&caller, &message, Ok(protection(ProtectionCommand::ListMeasures))).await?;
        let state = &committed.view.state;
        let logins = people::resolve_logins(&self.0, &caller, state, &message.principal, SearchDepth::Disk).await?;
        let active = state.areas().protection.measures().rev().filter(|measure| measure.is_active(state.stamp()));
        let matching = active.filter(|measure| logins.contains(&measure.principal));
        Ok(v1::ListMeasuresResponse {
            measures: matching.map(|measure| to_proto(measure, state)).collect(),
            index: committed.index,
        })
    }

    pub(super) async fn lift(&self, call: Call<v1::LiftMeasureRequest>) -> Reply<v1::Measure> {
        let (caller, message) = self.0.receive_change(call, Operation::ProtectionLift);
        let command = protection(ProtectionCommand::Lift { id: message.id, reason: message.reason.clone() });
        let committed = self.0.submit(&caller, &message, Ok(command)).await?;
        let measure = committed.view.state.areas().protection.measure(message.id);
        Ok(to_proto(measure.ok_or_else(|| Rejection::missing(ObjectKind::Measure, message.id))?, &committed.view.state))
    }
}

fn to_proto(measure: &Measure, state: &State) -> v1::Measure {
    let lifted_by = measure.closure.as_ref().and_then(|closure| closure.lifted_by.as_ref());
    let phase = match lifted_by {
        Some(_) => "lifted",
        None if measure.is_active(state.stamp()) => "active",
        None => "ended",
    };
    v1::Measure {
        id: measure.id,
        action: measure.action.word().to_owned(),
        rule: measure.rule.word().to_owned(),
        principal: measure.principal.to_string(),
        environment: measure.environment.as_ref().map(ToString::to_string).unwrap_or_default(),
        state: phase.to_owned(),
        display_name: people::display_name(state, measure.principal.as_str()),
        text: measure.text.clone(),
        alert: measure.alert,
        started_at_ms: measure.begins.as_ms(),
        ends_at_ms: measure.closure.as_ref().map_or(measure.ends, |closure| closure.at).as_ms(),
        lifted_by: lifted_by.map(ToString::to_string).unwrap_or_default(),
        reads_per_minute: measure.reads_per_minute,
        rotated: measure.rotated,
        not_rotated: measure.not_rotated,
    }
}
