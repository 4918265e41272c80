//! The gRPC service `SnapshotNames`. Names are stored in the backup location, so a restore can use them when the cluster is lost.

use super::service::audit_streams;
use node_core::status::Refused;
use node_domain::areas::audit_streams::AuditStreamsCommand;
use node_domain::operation::Operation;
use node_domain::recovery::RecoveryCommand;
use node_domain::{Command, ObjectKind, Rejection, limits};
use node_services::request::{Call, Reply, ServiceContext, served};
use proto::v1;
use std::sync::Arc;
use storage_backup::{SnapshotName, Store};
use storage_crypto::hex;

pub(super) struct NamesService(pub(super) Arc<ServiceContext>);

served! { snapshot_names_server::SnapshotNames for NamesService }

impl NamesService {
    async fn put(&self, call: Call<v1::PutSnapshotNameRequest>) -> Reply<v1::SnapshotName> {
        let (caller, message) = self.0.receive_change(call, Operation::SnapshotName);
        self.0
            .submit(&caller, &message, Ok(audit_streams(AuditStreamsCommand::NameSnapshot { name: message.name.clone() })))
            .await?;
        self.0.check_live()?;
        let (store, names) = self.names().await?;
        let new = SnapshotName { name: message.name, cluster: self.cluster(), file: message.file };
        if let Some(old) = names.iter().find(|old| old.name == new.name && old.file != new.file) {
            return Err(Refused::already_exists(format!("{} is already the name of {}", old.name, old.file)));
        }
        if !store.set().await.map_err(unavailable)?.fulls().any(|entry| new.refers_to(entry)) {
            return Err(Refused::not_found(
                "the backup location has no full snapshot in that file; only full snapshots can be named",
            ));
        }
        if !names.contains(&new) {
            if names.len() >= limits::SNAPSHOT_NAMES_MAX {
                let why = format!("the limit of {} snapshot names is reached: remove one", limits::SNAPSHOT_NAMES_MAX);
                return Err(Rejection::Limit(why).into());
            }
            store.put_name(&new).await.map_err(unavailable)?;
            let used = names.len() + 1;
            let max = limits::SNAPSHOT_NAMES_MAX;
            if node_domain::capacity::is_near(used, max) {
                caller.warn(format!("{used} of {max} snapshot names are in use: remove some with `holdfast snapshot unpin`"));
            }
        }
        Ok(to_proto(new))
    }

    async fn list(&self, call: Call<v1::ListSnapshotNamesRequest>) -> Reply<v1::ListSnapshotNamesResponse> {
        let (caller, message) = self.0.receive(call, Operation::SnapshotList);
        let command = RecoveryCommand::Ask { operation: Operation::SnapshotList, subject: "snapshot-names/".to_owned() };
        self.0.submit(&caller, &message, Ok(Command::Recovery(Box::new(command)))).await?;
        let names = if self.0.archive.has_location() { self.names().await?.1 } else { Vec::new() };
        Ok(v1::ListSnapshotNamesResponse { names: names.into_iter().map(to_proto).collect() })
    }

    async fn delete(&self, call: Call<v1::DeleteSnapshotNameRequest>) -> Reply<v1::DeleteSnapshotNameResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SnapshotUnname);
        let command = audit_streams(AuditStreamsCommand::UnnameSnapshot { name: message.name.clone() });
        let index = self.0.submit(&caller, &message, Ok(command)).await?.index;
        self.0.check_live()?;
        let (store, mut names) = self.names().await?;
        names.retain(|known| known.name == message.name);
        if names.is_empty() {
            return Err(Rejection::missing(ObjectKind::Snapshot, &message.name).into());
        }
        for name in &names {
            store.delete_name(name).await.map_err(unavailable)?;
        }
        Ok(v1::DeleteSnapshotNameResponse { index })
    }

    /// The backup store, and this cluster's names in it.
    async fn names(&self) -> Reply<(Store, Vec<SnapshotName>)> {
        if !self.0.archive.has_location() {
            return Err(Refused::failed_precondition("snapshot names are stored in the backup location: set backup.to"));
        }
        let store = self.0.archive.location().store().await.map_err(unavailable)?;
        let mut names = store.names().await.map_err(unavailable)?;
        let cluster = self.cluster();
        names.retain(|name| name.cluster == cluster);
        Ok((store, names))
    }

    fn cluster(&self) -> String {
        hex::encode(&self.0.barrier.cluster())
    }
}

fn to_proto(SnapshotName { name, file, .. }: SnapshotName) -> v1::SnapshotName {
    v1::SnapshotName { name, file }
}

fn unavailable(error: impl std::fmt::Display) -> Refused {
    Refused::RetryLater(error.to_string())
}
