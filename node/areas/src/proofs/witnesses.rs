//! The leader sends the newest checkpoint to each witness, and records its cosignature or its refusal.

use super::checkpoints::{Checkpoints, signed_note};
use super::prover::Prover;
use super::witness_client::{WitnessReply, add_checkpoint};
use node_domain::State;
use node_domain::areas::proofs::{Cosignature, ProofsSystemCommand, SignedCheckpoint, WitnessRefusal};
use proto_proof::{Witness, merkle};
use proto_time::Backoff;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Short, because callers who asked for a checkpoint wait for its cosignatures.
const POLL: Duration = Duration::from_millis(100);
const RETRY: Backoff = Backoff::from_millis(1_000, 60_000);

pub(super) async fn collect_cosignatures(checkpoints: Arc<Checkpoints>) {
    let tasks: Vec<_> = checkpoints.context.witnesses.iter().map(|witness| follow(&checkpoints, witness)).collect();
    futures::future::join_all(tasks).await;
}

/// The configured witnesses that have not cosigned this checkpoint.
pub(super) fn missing(checkpoints: &Checkpoints, state: &State, checkpoint: &SignedCheckpoint) -> Vec<String> {
    let missing = checkpoints.context.witnesses.iter().filter(|witness| !has_cosigned(state, witness, checkpoint));
    missing.map(|witness| witness.name.clone()).collect()
}

/// The newest checkpoint that a witness has cosigned.
pub(super) fn last_cosigned<'a>(state: &'a State, witness: &Witness) -> Option<&'a SignedCheckpoint> {
    Some(&state.areas().proofs.witness(&witness.name)?.cosignature.as_ref()?.checkpoint)
}

fn has_cosigned(state: &State, witness: &Witness, checkpoint: &SignedCheckpoint) -> bool {
    last_cosigned(state, witness).is_some_and(|cosigned| cosigned.round == checkpoint.round)
}

async fn follow(checkpoints: &Checkpoints, witness: &Witness) {
    let context = &checkpoints.context;
    let task = format!("witness {}", witness.name);
    let mut backoff = RETRY;
    let mut tried_round = 0;
    let mut retry_at = Instant::now();
    let mut is_linked = false;
    loop {
        sleep(POLL).await;
        let view = context.services.view();
        let state = &view.state;
        let may_send = context.replica.is_leader() && context.services.check_live().is_ok();
        let is_due =
            |latest: &&SignedCheckpoint| may_send && latest.epoch == state.epoch() && !has_cosigned(state, witness, latest);
        let Some(latest) = state.areas().proofs.latest().filter(is_due) else {
            checkpoints.record_result(&task, Ok(()));
            backoff = RETRY;
            continue;
        };
        if latest.round == tried_round && Instant::now() < retry_at {
            continue;
        }
        let exchange = Exchange { checkpoints, witness, state, latest };
        let linked = if is_linked { Ok(()) } else { exchange.report_discarded().await };
        is_linked = linked.is_ok();
        let sent = match linked {
            Ok(()) => exchange.send().await,
            Err(why) => Err(why),
        };
        let result = if sent == Ok(true) { "ok" } else { "failed" };
        metrics::counter!("holdfast_checkpoint_publications_total", "destination" => "witness", "result" => result).increment(1);
        checkpoints.record_result(&task, sent.map(drop));
        tried_round = latest.round;
        retry_at = Instant::now() + backoff.next_delay();
    }
}

/// One attempt to have `latest` cosigned.
struct Exchange<'a> {
    checkpoints: &'a Checkpoints,
    witness: &'a Witness,
    state: &'a State,
    latest: &'a SignedCheckpoint,
}

impl Exchange<'_> {
    /// Sends the checkpoint and returns whether the witness cosigned it.
    async fn send(&self) -> Result<bool, String> {
        let latest = self.latest;
        let cosigned = last_cosigned(self.state, self.witness)
            .filter(|cosigned| (cosigned.epoch, cosigned.first) == (latest.epoch, latest.first));
        let mut reply = self.request(cosigned.map_or(0, |cosigned| cosigned.size), latest).await?;
        if let WitnessReply::Conflict(size) = reply {
            if let Some(cosigned) = cosigned.filter(|cosigned| size < cosigned.size) {
                self.record_refusal(WitnessRefusal::Forgotten { last: cosigned.last() }).await?;
            }
            reply = if size > latest.size {
                WitnessReply::Refused(WitnessRefusal::Ahead { last: size.saturating_add(latest.first - 1) })
            } else {
                self.request(size, latest).await?
            };
        }
        match reply {
            WitnessReply::Cosigned(signature) => {
                let cosignature = Cosignature { checkpoint: Arc::new(latest.clone()), bytes: signature.bytes };
                self.submit(ProofsSystemCommand::Cosign { witness: self.witness.name.clone(), cosignature }).await.map(|()| true)
            }
            WitnessReply::Refused(refusal) => self.record_refusal(refusal).await.map(|()| false),
            WitnessReply::Conflict(_) => Err("it names another size of its tree in each answer".to_owned()),
        }
    }

    /// After a restore, reports records that the witness cosigned but that the restored journal lacks.
    ///
    /// A witness treats each epoch as a separate log, so this resubmits the old epoch's last cosigned checkpoint to learn how far
    /// that log had grown.
    async fn report_discarded(&self) -> Result<(), String> {
        let old = last_cosigned(self.state, self.witness);
        let replaced = self.state.recovery().fork().and_then(|fork| fork.supersedes.last().copied());
        if let Some(epoch) = replaced.filter(|epoch| old.is_none_or(|old| old.epoch < *epoch)) {
            self.record_refusal(WitnessRefusal::Unlinked { epoch }).await?;
        }
        let Some(old) = old else { return Ok(()) };
        let restores = self.state.recovery().timelines();
        let Some(kept) = restores.iter().find(|timeline| timeline.epoch > old.epoch).map(|timeline| timeline.after.0) else {
            return Ok(());
        };
        match self.request(old.size, old).await? {
            WitnessReply::Conflict(size) if size.saturating_add(old.first - 1) > kept => {
                self.record_refusal(WitnessRefusal::Discarded { first: kept + 1, last: size.saturating_add(old.first - 1) }).await
            }
            WitnessReply::Conflict(size) if size > old.size => Ok(()),
            WitnessReply::Cosigned(_) => Ok(()),
            WitnessReply::Conflict(_) | WitnessReply::Refused(_) => {
                self.record_refusal(WitnessRefusal::Forgotten { last: old.last() }).await
            }
        }
    }

    async fn request(&self, old_size: u64, checkpoint: &SignedCheckpoint) -> Result<WitnessReply, String> {
        let services = &self.checkpoints.context.services;
        let note = signed_note(self.state, checkpoint);
        let mut path = Vec::new();
        if (1..checkpoint.size).contains(&old_size) {
            let ranges = merkle::consistency_ranges(old_size, checkpoint.size);
            path = Prover::new(self.checkpoints, self.state)
                .path(&note.head, ranges)
                .await
                .map_err(|refused| refused.to_string())?;
        }
        add_checkpoint(&services.outgoing, self.witness, old_size, &path, &note).await
    }

    /// Records a refusal once for each checkpoint, however often it is retried.
    async fn record_refusal(&self, refusal: WitnessRefusal) -> Result<(), String> {
        let witness = self.witness.name.clone();
        let round = self.latest.round;
        if self.state.areas().proofs.witness(&witness).is_some_and(|status| status.refusal == Some((round, refusal))) {
            return Ok(());
        }
        self.submit(ProofsSystemCommand::RecordRefusal { witness, round, refusal }).await
    }

    async fn submit(&self, system_command: ProofsSystemCommand) -> Result<(), String> {
        self.checkpoints.submit(system_command).await.map_err(|refused| refused.to_string())
    }
}
