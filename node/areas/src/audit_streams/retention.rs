//! The gRPC service `AuditRetention`. The archive in `node-core` enforces the settings.

use super::service::audit_streams;
use node_domain::Rejection;
use node_domain::areas::audit_streams::AuditStreamsCommand;
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_services::request::{Call, Committed, Reply, ServiceContext, served};
use proto::v1;
use std::sync::Arc;

pub(super) struct RetentionService(pub(super) Arc<ServiceContext>);

served! { audit_retention_server::AuditRetention for RetentionService }

impl RetentionService {
    async fn set(&self, call: Call<v1::SetAuditRetentionRequest>) -> Reply<v1::AuditRetentionSettings> {
        let (caller, message) = self.0.receive_change(call, Operation::AuditRetentionSet);
        let environment = EnvironmentName::parse(&message.environment).map_err(Rejection::from);
        let command = environment
            .map(|environment| audit_streams(AuditStreamsCommand::SetRetention { environment, keep_ms: message.keep_ms }));
        let mut settings = self.to_proto(&self.0.submit(&caller, &message, command).await?);
        if message.keep_ms > 0 && (settings.keep_ms == 0 || settings.keep_ms >= message.keep_ms) {
            let kept = match settings.keep_ms {
                0 => "indefinitely".to_owned(),
                ms => format!("for {}", proto_time::duration::exact(ms)),
            };
            caller.warn(format!("this has no effect at present: all records stay on the nodes {kept} (setting journal.keep_ms)"));
        }
        // The caller was authorized for one environment only, so hide the settings of the others.
        settings.environments.retain(|setting| setting.environment == message.environment);
        Ok(settings)
    }

    async fn get(&self, call: Call<v1::GetAuditRetentionRequest>) -> Reply<v1::AuditRetentionSettings> {
        let (caller, message) = self.0.receive(call, Operation::AuditRetentionRead);
        Ok(self.to_proto(&self.0.submit(&caller, &message, Ok(audit_streams(AuditStreamsCommand::ReadRetention))).await?))
    }

    fn to_proto(&self, committed: &Committed) -> v1::AuditRetentionSettings {
        let settings = committed.view.state.areas().audit_streams.retention_ms();
        let environments =
            settings.map(|(name, keep_ms)| v1::EnvironmentAuditRetention { environment: name.to_string(), keep_ms });
        v1::AuditRetentionSettings {
            keep_ms: self.0.archive.keep_ms(),
            environments: environments.collect(),
            index: committed.index,
        }
    }
}
