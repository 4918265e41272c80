//! One interface for all kinds of receivers.

use super::http::{Http, json_lines};
use super::target::Target;
use super::{file, syslog};
use node_adapters::syslog::Syslog;
use node_domain::areas::audit_streams::{Stream, StreamKind};
use node_services::api::audit::FeedRecord;
use node_services::request::ServiceContext;
use std::path::PathBuf;

pub(super) enum Receiver {
    File { directory: PathBuf, name: String },
    Syslog { sender: Syslog, node_id: u64 },
    Http(Http),
}

impl Receiver {
    /// Opens no connection yet.
    pub(super) fn new(services: &ServiceContext, stream: &Stream) -> Result<Receiver, String> {
        services.check_live().map_err(|why| why.to_string())?;
        let target = Target::open(services, stream)?;
        Ok(match stream.destination.kind {
            StreamKind::File => {
                let directory = services.archive.stream_directory();
                Receiver::File { name: file::file_name(&directory, &target.address)?, directory }
            }
            StreamKind::Syslog => Receiver::Syslog { sender: syslog::sender(&target)?, node_id: services.node_id },
            kind @ (StreamKind::Http | StreamKind::Splunk) => Receiver::Http(Http::new(services, kind, &target)?),
        })
    }

    /// Sends a batch. Returns `true` if its receipt is already confirmed, and `false` if `confirm` must still be called (syslog).
    pub(super) async fn send(&mut self, records: &[FeedRecord]) -> Result<bool, String> {
        match self {
            Receiver::File { directory, name } => {
                let directory = directory.clone();
                let name = name.clone();
                let lines = json_lines(records);
                raft::offload(move || file::append(&directory, &name, &lines)).await.map_err(|error| error.to_string())??;
                Ok(true)
            }
            Receiver::Syslog { sender, node_id } => {
                let messages: Vec<_> = records.iter().map(|record| syslog::message(record, *node_id)).collect();
                sender.send(&messages).await.map(|()| false).map_err(|error| error.to_string())
            }
            Receiver::Http(http) => http.send(records).await.map(|()| true),
        }
    }

    /// Makes sure that the receiver has all batches that were sent.
    pub(super) async fn confirm(&mut self) -> Result<(), String> {
        match self {
            Receiver::Syslog { sender, .. } => sender.confirm().await.map_err(|error| error.to_string()),
            Receiver::File { .. } | Receiver::Http(_) => Ok(()),
        }
    }
}
