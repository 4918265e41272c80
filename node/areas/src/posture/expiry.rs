//! The handlers of the service `Expiry`.

use super::counts::Counts;
use super::service::{ExpiryService, posture};
use super::viewer::Viewer;
use node_domain::State;
use node_domain::areas::posture::{ExpiryChange, PostureCommand, TypePeriods};
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_domain::secret::SecretType;
use node_services::api::convert;
use node_services::request::{Call, Reply};
use proto::v1;

impl ExpiryService {
    pub(super) async fn status(&self, call: Call<v1::ExpiryStatusRequest>) -> Reply<v1::ExpiryStatus> {
        let (caller, message) = self.0.services().receive(call, Operation::ExpiryStatus);
        let only = convert::optional(&message.environment, EnvironmentName::parse);
        let command = only.clone().map(|environment| posture(PostureCommand::ExpiryStatus { environment }));
        let committed = self.0.services().submit(&caller, &message, command).await?;
        let viewer = Viewer::caller(&self.0, &caller, &committed.view)?;
        let only = only?;
        let counts = self.0.scan(move || Counts::compute(&viewer, only.as_ref())).await?;
        let Counts { secrets, scheduled, expiring, overdue, pending_rotations, failing_rotations, .. } = counts;
        let settings = Some(settings(&committed.view.state));
        let index = committed.index;
        Ok(v1::ExpiryStatus { secrets, scheduled, expiring, overdue, pending_rotations, failing_rotations, settings, index })
    }

    pub(super) async fn set(&self, call: Call<v1::SetExpiryRequest>) -> Reply<v1::ExpirySettings> {
        let (caller, message) = self.0.services().receive_change(call, Operation::ExpirySet);
        let periods = TypePeriods { period_ms: message.period_ms, lead_ms: message.lead_ms };
        let command = convert::optional(&message.r#type, SecretType::parse)
            .map(|kind| posture(PostureCommand::SetExpiry(ExpiryChange { automatic: None, kind, periods })));
        let settings = settings(&self.0.services().submit(&caller, &message, command).await?.view.state);
        let kind = &message.r#type;
        if message.lead_ms.is_some() && settings.types.iter().any(|periods| periods.r#type == *kind && periods.period_ms == 0) {
            caller.warn(format!("the type {kind} has no period, so its lead time affects only secrets with a TTL: set a period"));
        }
        Ok(settings)
    }
}

pub(crate) fn settings(state: &State) -> v1::ExpirySettings {
    let expiry = state.areas().posture.expiry();
    let periods = |kind: SecretType| v1::ExpiryPeriods {
        r#type: kind.word().to_owned(),
        period_ms: expiry.period_ms(kind).unwrap_or(0),
        lead_ms: expiry.lead_ms(kind),
    };
    v1::ExpirySettings { types: SecretType::ALL.map(periods).into() }
}
