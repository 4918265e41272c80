//! The handlers of the service `Maintenance`.

use super::service::{MaintenanceService, new_id, posture};
use jiff::Timestamp;
use node_domain::areas::posture::PostureCommand;
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection, State};
use node_services::api::convert::maintenance_to_proto;
use node_services::request::{Call, Reply};
use proto::v1;

impl MaintenanceService {
    pub(super) async fn announce(&self, call: Call<v1::AnnounceMaintenanceRequest>) -> Reply<v1::PlannedMaintenance> {
        let services = self.0.services();
        let (caller, message) = services.receive_change(call, Operation::MaintenanceAnnounce);
        let starts = if message.starts_at_ms == 0 {
            services.authn.clock.now().as_stamp()
        } else {
            Stamp(0).plus_ms(message.starts_at_ms)
        };
        let text = message.text.clone();
        let duration_ms = message.duration_ms;
        let when = format!("from {} to {} UTC", format_minute(starts), format_minute(starts.plus_ms(duration_ms)));
        let command = posture(PostureCommand::Announce { text, starts, duration_ms, when });
        let committed = services.submit(&caller, &message, Ok(command)).await?;
        find(&committed.view.state, new_id(&committed)?)
    }

    pub(super) async fn list(&self, call: Call<v1::ListMaintenanceRequest>) -> Reply<v1::ListMaintenanceResponse> {
        let (caller, message) = self.0.services().receive(call, Operation::MaintenanceList);
        let committed = self.0.services().submit(&caller, &message, Ok(posture(PostureCommand::ListMaintenance))).await?;
        let state = &committed.view.state;
        let now = self.0.services().authn.clock.now();
        let planned = state.areas().posture.windows().filter(|window| !window.is_cancelled && window.ends.as_clock_time() > now);
        let mut windows: Vec<_> = planned.map(maintenance_to_proto).collect();
        windows.sort_by_key(|window| window.starts_at_ms);
        Ok(v1::ListMaintenanceResponse { windows, index: committed.index })
    }

    pub(super) async fn cancel(&self, call: Call<v1::CancelMaintenanceRequest>) -> Reply<v1::PlannedMaintenance> {
        let (caller, message) = self.0.services().receive_change(call, Operation::MaintenanceCancel);
        let command = posture(PostureCommand::CancelMaintenance { id: message.id });
        find(&self.0.services().submit(&caller, &message, Ok(command)).await?.view.state, message.id)
    }
}

fn find(state: &State, id: u64) -> Reply<v1::PlannedMaintenance> {
    Ok(maintenance_to_proto(
        state.areas().posture.window(id).ok_or_else(|| Rejection::missing(ObjectKind::PlannedMaintenance, id))?,
    ))
}

/// Formats a time to the minute. Returns an empty string for an out-of-range time, which the domain then rejects.
fn format_minute(at: Stamp) -> String {
    let moment = i64::try_from(at.0).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    moment.map(|moment| moment.strftime("%Y-%m-%d %H:%M").to_string()).unwrap_or_default()
}
