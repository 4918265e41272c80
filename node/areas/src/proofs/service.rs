//! The gRPC service `Proofs`.

use super::checkpoints::{Checkpoints, covering, key_file, missing_keys, signed_note};
use super::prover::{Prover, unusable};
use super::{summary, witnesses};
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::proofs::{Destination, ProofsCommand, SignedCheckpoint};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, State};
use node_services::request::{Call, Reply, ServiceContext, served};
use proto::v1;
use proto_proof::Checkpoint;
use std::sync::Arc;
use storage_crypto::hex;
use tokio::sync::Semaphore;

const PROOFS_MAX: usize = 64;
/// Calls that read the journal at once on one node. Others wait.
const READERS_MAX: usize = 4;

pub(super) struct ProofsService {
    checkpoints: Arc<Checkpoints>,
    services: Arc<ServiceContext>,
    readers: Semaphore,
}

served! { proofs_server::Proofs for ProofsService }

fn proofs(command: ProofsCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Proofs(command)))
}

impl ProofsService {
    pub(super) fn new(checkpoints: Arc<Checkpoints>) -> ProofsService {
        ProofsService { services: checkpoints.context.services.clone(), checkpoints, readers: Semaphore::new(READERS_MAX) }
    }

    async fn create_checkpoint(&self, call: Call<v1::CreateCheckpointRequest>) -> Reply<v1::Checkpoint> {
        let (caller, message) = self.services.receive(call, Operation::AuditCheckpoint);
        let index = self.services.submit(&caller, &message, Ok(proofs(ProofsCommand::Checkpoint))).await?.index;
        let view = self.checkpoints.cover(index).await?;
        Ok(to_proto(&self.checkpoints, &view.state, covering(&view.state, index).ok_or_else(no_checkpoint)?))
    }

    async fn get_checkpoint(&self, call: Call<v1::GetCheckpointRequest>) -> Reply<v1::Checkpoint> {
        let (caller, message) = self.services.receive(call, Operation::AuditCheckpointRead);
        let committed = self.services.submit(&caller, &message, Ok(proofs(ProofsCommand::ReadCheckpoint))).await?;
        let state = &committed.view.state;
        Ok(to_proto(&self.checkpoints, state, state.areas().proofs.latest().ok_or_else(no_checkpoint)?))
    }

    async fn get_keys(&self, call: Call<v1::GetCheckpointKeysRequest>) -> Reply<v1::CheckpointKeys> {
        let (caller, message) = self.services.receive(call, Operation::AuditKeys);
        let committed = self.services.submit(&caller, &message, Ok(proofs(ProofsCommand::ReadKeys))).await?;
        // A node's key enters the state only when it signs, so request a checkpoint if the current voters have not signed one.
        if !committed.view.state.has_checkpoint_of_voters() {
            self.checkpoints.cover(committed.index).await?;
        }
        let view = self.checkpoints.await_keys().await;
        let keys = key_file(&view.state);
        Ok(v1::CheckpointKeys {
            text: keys.to_string(),
            fingerprint: keys.fingerprint(),
            missing_nodes: missing_keys(&view.state),
        })
    }

    async fn prove(&self, call: Call<v1::ProveRequest>) -> Reply<v1::ProveResponse> {
        let (caller, message) = self.services.receive(call, Operation::AuditProve);
        let command = match message.records.len() {
            1..=PROOFS_MAX => Ok(proofs(ProofsCommand::Prove { records: message.records.clone() })),
            _ => Err(Rejection::invalid(format!("give 1 to {PROOFS_MAX} record numbers"))),
        };
        let committed = self.services.submit(&caller, &message, command).await?;
        let given = parse_optional(&message.checkpoint)?;
        let mut view = committed.view;
        // The branch of an old primary can be longer than the journal.
        let last = given.as_ref().map_or(0, |given| given.head.last()).max(committed.index);
        if let Some(record) = message.records.iter().find(|record| !(1..=last).contains(record)) {
            return Err(Refused::not_found(format!(
                "record {record} does not exist: the journal has records 1 to {}",
                committed.index
            )));
        }
        for record in message.records.iter().filter(|_| given.is_none()) {
            view = self.checkpoints.cover(*record).await?;
        }
        let _reader = self.readers.acquire().await;
        let state = &view.state;
        let mut proofs = Vec::new();
        let mut prover = Prover::new(&self.checkpoints, state);
        for &record in &message.records {
            let checkpoint = given.clone().or_else(|| covering(state, record).map(|newest| signed_note(state, newest)));
            let proof = prover.inclusion(record, &checkpoint.ok_or_else(no_checkpoint)?).await?;
            proofs.push(v1::InclusionProof { record, text: proof.to_string() });
        }
        Ok(v1::ProveResponse { proofs })
    }

    async fn prove_consistency(&self, call: Call<v1::ProveConsistencyRequest>) -> Reply<v1::ProveConsistencyResponse> {
        let (caller, message) = self.services.receive(call, Operation::AuditProve);
        let committed = self.services.submit(&caller, &message, Ok(proofs(ProofsCommand::ProveConsistency))).await?;
        let old = Checkpoint::parse(&message.old_checkpoint).map_err(|why| unusable(&why))?;
        let given = parse_optional(&message.new_checkpoint)?;
        let mut view = committed.view;
        // Sign a fresh checkpoint: the proof should reach the current journal, and the latest existing checkpoint may be the one
        // that the caller sent.
        if given.is_none() {
            view = self.checkpoints.cover(committed.index).await?;
        }
        let state = &view.state;
        let new = given.or_else(|| state.areas().proofs.latest().map(|latest| signed_note(state, latest)));
        let _reader = self.readers.acquire().await;
        let proof = Prover::new(&self.checkpoints, state).consistency(&old, &new.ok_or_else(no_checkpoint)?).await?;
        Ok(v1::ProveConsistencyResponse { text: proof.to_string() })
    }

    async fn summarize(&self, call: Call<v1::SummarizeRequest>) -> Reply<v1::SummarizeResponse> {
        let (caller, message) = self.services.receive(call, Operation::AuditSummary);
        let is_reversed = message.to_ms > 0 && message.to_ms <= message.from_ms;
        let command = if is_reversed {
            Err(Rejection::invalid("the period must end after it begins"))
        } else {
            Ok(proofs(ProofsCommand::Summarize))
        };
        let committed = self.services.submit(&caller, &message, command).await?;
        // A node that is still fetching old records would count too few.
        self.checkpoints.check_complete()?;
        let _reader = self.readers.acquire().await;
        let token = caller.token_for_reply(&committed.view)?.clone();
        summary::page(&self.services, caller, token, &message, committed.index).await
    }

    async fn record_report(&self, call: Call<v1::RecordReportRequest>) -> Reply<v1::RecordReportResponse> {
        let (caller, message) = self.services.receive(call, Operation::AuditReport);
        let digest = hex::decode(&message.digest).ok().and_then(|digest| digest.try_into().ok());
        let digest = digest.ok_or_else(|| Rejection::invalid("the digest must be 64 hexadecimal digits"));
        let command = digest.map(|digest| proofs(ProofsCommand::RecordReport { digest }));
        Ok(v1::RecordReportResponse { record: self.services.submit(&caller, &message, command).await?.index })
    }
}

fn parse_optional(text: &str) -> Reply<Option<Checkpoint>> {
    (!text.is_empty()).then(|| Checkpoint::parse(text)).transpose().map_err(|why| unusable(&why))
}

fn no_checkpoint() -> Refused {
    Refused::not_found("the journal has no checkpoint yet: create one with `holdfast audit checkpoint`")
}

fn to_proto(checkpoints: &Checkpoints, state: &State, checkpoint: &SignedCheckpoint) -> v1::Checkpoint {
    let note = signed_note(state, checkpoint);
    let published = [Destination::Store, Destination::Webhook].into_iter();
    v1::Checkpoint {
        text: note.to_string(),
        origin: note.head.origin.to_string(),
        first_seq: checkpoint.first,
        last_seq: checkpoint.last(),
        root: checkpoint.root.to_vec().into(),
        signers: checkpoint.signatures.iter().map(|signature| signature.node).collect(),
        voters: checkpoint.voters,
        signed_at_ms: checkpoint.at.as_ms(),
        witnesses: note.signatures[checkpoint.signatures.len()..].iter().map(|line| line.name.clone()).collect(),
        missing_witnesses: witnesses::missing(checkpoints, state, checkpoint),
        published: published
            .filter(|to| state.areas().proofs.is_published(checkpoint, *to))
            .map(|to| to.word().to_owned())
            .collect(),
    }
}
