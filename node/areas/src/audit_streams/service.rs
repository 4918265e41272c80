//! The gRPC service `AuditStreams`.

use super::monitor::lag;
use super::target::Target;
use node_domain::areas::AreaCommand;
use node_domain::areas::audit_streams::{AuditStreamsCommand, Stream, stream_path};
use node_domain::ids::{IdentityName, Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{Command, ObjectKind, Rejection, State};
use node_services::request::{Call, Caller, Reply, ServiceContext, served};
use proto::v1;
use std::sync::Arc;

pub(super) struct StreamsService(pub(super) Arc<ServiceContext>);

pub(super) fn audit_streams(command: AuditStreamsCommand) -> Command {
    Command::Area(Box::new(AreaCommand::AuditStreams(command)))
}

served! { audit_streams_server::AuditStreams for StreamsService }

impl StreamsService {
    async fn put(&self, call: Call<v1::PutAuditStreamRequest>) -> Reply<v1::AuditStream> {
        let (caller, message) = self.0.receive_change(call, Operation::AuditStreamPut);
        let command = self.parse(&caller, &message).await;
        let committed = self.0.submit(&caller, &message, command).await?;
        let state = &committed.view.state;
        let stream = state.areas().audit_streams.get(&message.name);
        Ok(self.to_proto(state, stream.ok_or_else(|| Rejection::missing(ObjectKind::AuditStream, &message.name))?).await)
    }

    async fn list(&self, call: Call<v1::ListAuditStreamsRequest>) -> Reply<v1::ListAuditStreamsResponse> {
        let (caller, message) = self.0.receive(call, Operation::AuditStreamList);
        let committed = self.0.submit(&caller, &message, Ok(audit_streams(AuditStreamsCommand::List))).await?;
        let mut streams = Vec::new();
        for stream in committed.view.state.areas().audit_streams.all() {
            streams.push(self.to_proto(&committed.view.state, stream).await);
        }
        Ok(v1::ListAuditStreamsResponse { streams, index: committed.index })
    }

    async fn delete(&self, call: Call<v1::DeleteAuditStreamRequest>) -> Reply<v1::DeleteAuditStreamResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::AuditStreamDelete);
        let name = IdentityName::parse(&message.name).map_err(Rejection::from);
        let command = name.map(|name| audit_streams(AuditStreamsCommand::Delete { name }));
        Ok(v1::DeleteAuditStreamResponse { index: self.0.submit(&caller, &message, command).await?.index })
    }

    async fn parse(&self, caller: &Caller, message: &v1::PutAuditStreamRequest) -> Result<Command, Rejection> {
        let name = IdentityName::parse(&message.name)?;
        // Authorize first: validating the target loads certificates, and its errors reveal details of this node.
        self.0.authorize(caller, Capability::Cluster, None, &stream_path(name.as_str())).await?;
        let destination = Target::seal(&self.0, &name, message)?;
        let from = (message.from_seq > 0).then_some(Revision(message.from_seq));
        let first = self.0.archive.first_seq();
        if from.is_some_and(|from| from.0 < first) {
            return Err(Rejection::invalid(format!("the journal starts at record {first}: start the stream there or later")));
        }
        Ok(audit_streams(AuditStreamsCommand::Put { name, description: message.description.clone(), destination, from }))
    }

    async fn to_proto(&self, state: &State, stream: &Stream) -> v1::AuditStream {
        let lag = lag(&self.0, state, stream).await;
        v1::AuditStream {
            name: stream.name.to_string(),
            kind: stream.destination.kind.word().to_owned(),
            address: stream.destination.address.clone(),
            description: stream.description.clone(),
            delivered_seq: stream.delivered.0,
            lag_records: lag.records,
            oldest_pending_at_ms: lag.oldest.map_or(0, Stamp::as_ms),
            last_error: stream.failure.as_ref().map(|failure| failure.error.clone()).unwrap_or_default(),
            failed_at_ms: stream.failure.as_ref().map_or(0, |failure| failure.since.as_ms()),
        }
    }
}
