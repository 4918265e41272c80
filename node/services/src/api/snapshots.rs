//! The gRPC service `Snapshots`: streams snapshots to the caller or saves them to the backup location, and lists, prunes and
//! restores them.

use crate::api::convert::audited_globally;
use crate::api::restore;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use bytes::Bytes;
use node_core::backups::{BackupError, BackupManager, IncrementBase, StagedSnapshot, TO_CALLER, describe_snapshot};
use node_core::status::Refused;
use node_domain::Command;
use node_domain::operation::Operation;
use node_domain::recovery::{Drill, RecoveryCommand, RecoverySystemCommand};
use proto::v1;
use proto::v1::snapshot_part::Part;
use std::sync::Arc;
use storage_backup::{Entry, Restorable, RetentionPolicy, StoreError};
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The size of one streamed chunk.
const CHUNK_BYTES: usize = 1 << 20;
/// The maximum number of chunks buffered for a slow client.
const QUEUE_MAX: usize = 4;

audited_globally! {
    v1::SaveSnapshotRequest, v1::SaveToStoreRequest, v1::ListSnapshotsRequest, v1::PruneSnapshotsRequest, v1::GetChainHashRequest,
    v1::ReportDrillRequest: from,
}

pub(crate) struct SnapshotsService {
    pub(crate) services: Arc<ServiceContext>,
    pub(crate) manager: Arc<BackupManager>,
}

type PartSender = mpsc::Sender<Reply<v1::SnapshotPart>>;

served! {
    snapshots_server::Snapshots for SnapshotsService
    streams {
        save(v1::SaveSnapshotRequest) -> SaveStream = ReceiverStream<Reply<v1::SnapshotPart>>;
        restore(v1::RestoreInPlaceRequest) -> RestoreStream = ReceiverStream<Reply<v1::RestoreInPlaceEvent>>;
    }
}

impl SnapshotsService {
    async fn save(&self, call: Call<v1::SaveSnapshotRequest>) -> Reply<ReceiverStream<Reply<v1::SnapshotPart>>> {
        let (caller, message) = self.services.receive_change(call, Operation::SnapshotSave);
        self.authorize(&caller, &message, TO_CALLER).await?;
        self.services.check_live()?;
        let after = message.after.map(parse_base).transpose()?;
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        let manager = self.manager.clone();
        let gate = self.services.gate.clone();
        tokio::spawn(async move {
            let redirect = gate.refusal();
            let sent = tokio::select! {
                sent = send_snapshot(&manager, after, &sender) => sent,
                () = gate.closed() => Err(redirect),
            };
            if let Err(refused) = sent {
                // The caller may have disconnected.
                let _ = sender.send(Err(refused)).await;
            }
        });
        Ok(ReceiverStream::new(receiver))
    }

    async fn restore(&self, call: Call<v1::RestoreInPlaceRequest>) -> Reply<ReceiverStream<Reply<v1::RestoreInPlaceEvent>>> {
        let (caller, message) = self.services.receive_change(call, Operation::SnapshotRestore);
        let spec = restore::authorize(&self.services, &caller, &message).await?;
        let (sender, receiver) = mpsc::channel(restore::QUEUE_MAX);
        let manager = self.manager.clone();
        let services = self.services.clone();
        tokio::spawn(async move {
            // A restore that is interrupted between two transactions resumes when the request is repeated.
            let restored = tokio::select! {
                restored = restore::restore(&services, &manager, &caller, &message, &spec, &sender) => restored,
                () = services.gate.clone().closed() => Err(services.gate.refusal()),
            };
            if let Err(refused) = restored {
                // The caller may have disconnected.
                let _ = sender.send(Err(refused)).await;
            }
        });
        Ok(ReceiverStream::new(receiver))
    }

    async fn save_to_store(&self, call: Call<v1::SaveToStoreRequest>) -> Reply<v1::SaveToStoreResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::SnapshotSave);
        self.authorize(&caller, &message, self.manager.location().unwrap_or_default()).await?;
        let manager = self.manager.clone();
        // Spawned, so that the save completes even if the caller disconnects.
        let saved = tokio::spawn(async move { manager.save(message.incremental).await });
        let (saved, entry) = saved.await.map_err(|error| Refused::fault("save a snapshot", &error))?.map_err(to_api_error)?;
        Ok(v1::SaveToStoreResponse { entry: json(&entry), place: saved.to, note: saved.note })
    }

    async fn list(&self, call: Call<v1::ListSnapshotsRequest>) -> Reply<v1::ListSnapshotsResponse> {
        let (caller, message) = self.services.receive(call, Operation::SnapshotList);
        self.authorize(&caller, &message, self.manager.location().unwrap_or_default()).await?;
        self.services.backup.check().await;
        let progress = self.services.backup.progress();
        let view = self.services.view();
        let recovery = view.state.recovery();
        let now = view.state.stamp();
        let age = |at: node_domain::ids::Stamp| now.as_ms().saturating_sub(at.as_ms());
        let (set, names, location) = match self.manager.store().await {
            Ok(store) => {
                let names = store.names().await.map_err(|error| to_api_error(error.into()))?;
                (store.set().await.map_err(|error| to_api_error(error.into()))?, names, store.location().to_owned())
            }
            Err(BackupError::NoLocation) => Default::default(),
            Err(error) => return Err(to_api_error(error)),
        };
        Ok(v1::ListSnapshotsResponse {
            entries: set.entries.iter().map(json).collect(),
            place: location,
            bad: set.invalid.into_iter().map(|(name, why)| format!("{name}: {why}")).collect(),
            strays: set.strays,
            has_names: !names.is_empty(),
            saved_age_ms: recovery.last_snapshot().map(|saved| age(saved.at)),
            drill_age_ms: recovery.drill().map(|drill| age(drill.at)),
            drill_passed: recovery.drill().is_some_and(|drill| drill.drill.passed),
            failing: recovery.failed_at().is_some() || progress.failure().is_some(),
            restorable: progress.restorable.map(restorable_to_proto),
            saved_revision: recovery.last_snapshot().map_or(0, |saved| saved.snapshot.revision.0),
            epoch: view.state.epoch(),
            revision: view.state.revision().0,
            signer: self.manager.backups.barrier().signer().public().to_string(),
        })
    }

    async fn get_chain_hash(&self, call: Call<v1::GetChainHashRequest>) -> Reply<v1::GetChainHashResponse> {
        let (caller, message) = self.services.receive(call, Operation::SnapshotList);
        self.authorize(&caller, &message, &format!("record {}", message.record)).await?;
        let revision = self.services.view().state.revision().0;
        let link = if message.record <= revision { self.services.archive.chain_at(message.record).await.ok() } else { None };
        Ok(v1::GetChainHashResponse { chain: link.map(|link| storage_crypto::hex::encode(&link)).unwrap_or_default(), revision })
    }

    async fn prune(&self, call: Call<v1::PruneSnapshotsRequest>) -> Reply<v1::PruneSnapshotsResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::SnapshotPrune);
        self.authorize(&caller, &message, self.manager.location().unwrap_or_default()).await?;
        let times = self.services.authn.clock.times(&self.services.view().state);
        // Without an age, only the number of snapshots decides.
        let now_ms = if message.older_than_ms == 0 { times.log.as_ms() } else { times.retention.as_ms() };
        let keep = RetentionPolicy { fulls: message.keep as usize, since_ms: now_ms.saturating_sub(message.older_than_ms) };
        let (pruned, restorable) = self.manager.prune(keep, message.dry_run).await.map_err(to_api_error)?;
        let location = self.manager.location_name().await.map_err(to_api_error)?;
        Ok(v1::PruneSnapshotsResponse {
            entries: pruned.iter().map(json).collect(),
            place: location,
            restorable: Some(restorable_to_proto(restorable)),
        })
    }

    async fn report_drill(&self, call: Call<v1::ReportDrillRequest>) -> Reply<v1::ReportDrillResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::DrillReport);
        let report = message.report.as_ref().try_into();
        let drill =
            report.map_err(|_| node_domain::Rejection::invalid("the digest of a report has 32 bytes")).map(|report| Drill {
                passed: message.passed,
                from: message.from.clone(),
                revision: node_domain::ids::Revision(message.revision),
                secrets: message.secrets,
                took_ms: message.took_ms,
                report,
            });
        let command = drill.map(|drill| Command::Recovery(Box::new(RecoveryCommand::ReportDrill(drill))));
        let done = self.services.submit(&caller, &message, command).await?;
        Ok(v1::ReportDrillResponse { index: done.index })
    }
}

impl SnapshotsService {
    /// Authorizes and records an operation before it starts.
    async fn authorize(
        &self,
        caller: &Caller,
        request: &(dyn crate::request::RequestScope + Sync),
        subject: &str,
    ) -> Result<(), Refused> {
        let action = RecoveryCommand::Ask { operation: caller.operation, subject: subject.to_owned() };
        let command = Command::Recovery(Box::new(action));
        self.services.submit(caller, request, Ok(command)).await.map(drop)
    }
}

fn parse_base(point: v1::SnapshotPoint) -> Result<IncrementBase, Refused> {
    let chain = point.chain.as_ref().try_into();
    let chain = chain.map_err(|_| Refused::invalid_argument("the chain of a snapshot has 32 bytes"))?;
    let key_version = Some(point.key_version).filter(|version| *version > 0);
    Ok(IncrementBase { epoch: point.epoch, revision: point.revision, chain, log_index: point.log_index, key_version })
}

/// Creates a snapshot and streams it: a header, its bytes, and its signed entry once the save is recorded.
async fn send_snapshot(manager: &BackupManager, after: Option<IncrementBase>, parts: &PartSender) -> Result<(), Refused> {
    let snapshot = manager.backups.clone().create(after).await.map_err(to_api_error)?;
    let start = v1::SnapshotStart { file: snapshot.entry.file.clone(), bytes: snapshot.entry.bytes, note: snapshot.note.clone() };
    send(parts, Part::Start(start)).await?;
    send_file(&snapshot, parts).await?;
    manager.record(RecoverySystemCommand::Saved(describe_snapshot(&snapshot, TO_CALLER))).await.map_err(to_api_error)?;
    send(parts, Part::Entry(snapshot.signed.clone().into())).await
}

async fn send_file(snapshot: &StagedSnapshot, parts: &PartSender) -> Result<(), Refused> {
    let fault = |error: std::io::Error| Refused::fault("read a snapshot", &error);
    let mut file = tokio::fs::File::open(&snapshot.path).await.map_err(fault)?;
    loop {
        let mut part = Vec::with_capacity(CHUNK_BYTES);
        let read = (&mut file).take(CHUNK_BYTES as u64).read_to_end(&mut part).await.map_err(fault)?;
        if read == 0 {
            return Ok(());
        }
        send(parts, Part::Chunk(part.into())).await?;
    }
}

async fn send(parts: &PartSender, part: Part) -> Result<(), Refused> {
    let disconnected = |_| Refused::cancelled("the client that requested the snapshot disconnected");
    parts.send(Ok(v1::SnapshotPart { part: Some(part) })).await.map_err(disconnected)
}

pub(super) fn restorable_to_proto(restorable: Restorable) -> v1::Restorable {
    let Restorable { epoch, revision, stamp_us, known_revision, problem } = restorable;
    v1::Restorable { epoch, revision, stamp_us, known_revision, problem }
}

fn json(entry: &Entry) -> Bytes {
    // Strings and numbers always serialize.
    serde_json::to_vec(entry).unwrap_or_default().into()
}

fn to_api_error(error: BackupError) -> Refused {
    match error {
        BackupError::NoLocation => Refused::no_backup_location(error.to_string()),
        BackupError::NotOwner(_) | BackupError::Store(StoreError::Unmounted(_) | StoreError::BuiltWithoutS3) => {
            Refused::failed_precondition(error.to_string())
        }
        BackupError::NotLive(not_live) => not_live.into(),
        BackupError::Store(_) | BackupError::Unresponsive(_) | BackupError::OwnerUnknown(_) => {
            Refused::RetryLater(error.to_string())
        }
        BackupError::Create(_) | BackupError::Journal(_) => Refused::fault("save a snapshot", &error),
    }
}
