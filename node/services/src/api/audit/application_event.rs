//! Events that applications add to the audit log.

use super::AuditService;
use crate::api::convert;
use crate::request::{Call, Reply};
use node_domain::areas::AreaCommand;
use node_domain::areas::audit_streams::{ApplicationEvent, AuditStreamsCommand};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use proto::v1;

convert::audited_in_env! { v1::RecordEventRequest: path }

impl AuditService {
    pub(super) async fn record_event(&self, call: Call<v1::RecordEventRequest>) -> Reply<v1::RecordEventResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ApplicationEvent);
        Ok(v1::RecordEventResponse { record: self.0.submit(&caller, &message, command(&message)).await?.index })
    }
}

fn command(message: &v1::RecordEventRequest) -> Result<Command, Rejection> {
    let v1::RecordEventRequest { environment, path, principal, action, result, details } = message.clone();
    let environment = EnvironmentName::parse(&environment)?;
    let path = SecretPath::parse(&path)?;
    let event = ApplicationEvent { environment, path, principal, action, result, details };
    Ok(Command::Area(Box::new(AreaCommand::AuditStreams(AuditStreamsCommand::RecordEvent(Box::new(event))))))
}
