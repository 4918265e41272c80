//! Authorizes requests for audit proofs, and combines node signatures into checkpoints.

use crate::areas::proofs::{
    Hash, NodeSignature, ProofsCommand, ProofsEvent, ProofsSystemCommand, ROUND_TILES_MAX, ROUND_TIMEOUT_MS, Round,
    SignedCheckpoint, TILE_RECORDS, WitnessRefusal,
};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity, with_manual};
use crate::ids::Stamp;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ProofsCommand) -> DecideResult {
    permit(ctx)?;
    let (operation, _, subject) = command.describe();
    Ok((vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done))
}

/// A proof contains a whole record, so it takes the same permission as an export.
pub(super) fn permit(ctx: &RequestContext<'_>) -> Result<(), Rejection> {
    ctx.permit_system(Capability::Audit, "").map(drop)
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &ProofsSystemCommand) -> DecideResult {
    let events = match system_command {
        ProofsSystemCommand::Request { first } => vec![request(state, *first, context.stamp)?],
        ProofsSystemCommand::Sign { round, signature, tiles, tail } => {
            if state.members().members().all(|(node, _)| node != signature.node) {
                return Err(Rejection::invalid(format!("node {} is not a member, so it cannot sign", signature.node)));
            }
            let open = state.areas().proofs.open_round().filter(|open| open.id == *round && open.awaits(signature.node));
            let completed = open.map(|open| complete(open, signature, tiles, *tail, context.stamp)).transpose()?.flatten();
            std::iter::once(ProofsEvent::Signed { round: *round, signature: signature.clone() }).chain(completed).collect()
        }
        ProofsSystemCommand::Publish { round, destination } => {
            if state.areas().proofs.latest().is_none_or(|latest| latest.round < *round) {
                return Err(Rejection::missing(ObjectKind::Checkpoint, round));
            }
            vec![ProofsEvent::Published { round: *round, destination: *destination }]
        }
        ProofsSystemCommand::Cosign { witness, cosignature } => {
            let stored = state.areas().proofs.witness(witness).and_then(|status| status.cosignature.as_ref());
            if stored.is_some_and(|stored| stored.checkpoint.round > cosignature.checkpoint.round) {
                return Err(Rejection::invalid("the witness has cosigned a newer checkpoint"));
            }
            vec![ProofsEvent::Cosigned { witness: witness.clone(), cosignature: cosignature.clone() }]
        }
        ProofsSystemCommand::RecordRefusal { witness, round, refusal } => {
            return record_refusal(state, witness, *round, *refusal);
        }
    };
    Ok((events.into_iter().map(|event| Event::Area(AreaEvent::Proofs(event))).collect(), CommandReply::Done))
}

fn record_refusal(state: &State, witness: &str, round: u64, refusal: WitnessRefusal) -> DecideResult {
    // A deposed leader finds the witness ahead because its successor has sent a newer checkpoint.
    let signed = state.areas().proofs.latest().map_or(0, SignedCheckpoint::last);
    if matches!(refusal, WitnessRefusal::Ahead { last } if last <= signed) {
        return Err(Rejection::invalid("the cluster has signed a newer checkpoint"));
    }
    let text = with_manual(&format!("witness {witness} {refusal}"), "audit/witnesses.md#when-a-witness-refuses");
    let raised = alert(state, AlertKind::Damage, Severity::Critical, &format!("witness {witness}: {}", refusal.word()), text);
    let refused = Event::Area(AreaEvent::Proofs(ProofsEvent::WitnessRefused { witness: witness.to_owned(), round, refusal }));
    Ok((std::iter::once(refused).chain(raised).collect(), CommandReply::Done))
}

fn request(state: &State, first: u64, now: Stamp) -> Result<ProofsEvent, Rejection> {
    if state.is_signing_checkpoint(first, now) {
        return Err(Rejection::invalid("a checkpoint is already being signed"));
    }
    let id = state.revision().0;
    let voters = state.voter_ids();
    if first == 0 || first > id || voters.is_empty() {
        return Err(Rejection::invalid(format!("no tree can begin at record {first} yet")));
    }
    let base = state.areas().proofs.tree(first).map_or(0, |tree| tree.tiles.len() as u64);
    let size = (id + 1 - first).min((base + ROUND_TILES_MAX) * TILE_RECORDS);
    let round = Round { id, epoch: state.epoch(), first, size, base, voters, at: now, signatures: Vec::new() };
    Ok(ProofsEvent::Requested(Arc::new(round)))
}

/// The completion of the round, if this signature makes a majority for its root.
fn complete(
    round: &Round,
    signature: &NodeSignature,
    tiles: &[Hash],
    tail: Option<Hash>,
    at: Stamp,
) -> Result<Option<ProofsEvent>, Rejection> {
    if round.base + tiles.len() as u64 != round.size / TILE_RECORDS || tail.is_none() != round.size.is_multiple_of(TILE_RECORDS) {
        return Err(Rejection::invalid("the hashes do not cover the records of the checkpoint"));
    }
    let all = round.signatures.iter().chain([signature]);
    let mut signatures: Vec<NodeSignature> = all.filter(|other| other.root == signature.root).cloned().collect();
    if signatures.len() * 2 <= round.voters.len() {
        return Ok(None);
    }
    signatures.sort_by_key(|signature| signature.node);
    let Round { id, epoch, first, size, .. } = *round;
    let root = signature.root;
    let voters = round.voters.len() as u32;
    let checkpoint = SignedCheckpoint { round: id, epoch, first, size, root, tail, signatures, voters, at };
    Ok(Some(ProofsEvent::Completed { checkpoint: Arc::new(checkpoint), tiles: tiles.to_vec() }))
}

impl State {
    /// Whether the current voters are signing the tree that begins at `first`, so that a new round would only delay them.
    #[must_use]
    pub fn is_signing_checkpoint(&self, first: u64, now: Stamp) -> bool {
        self.areas().proofs.open_round().is_some_and(|round| {
            (round.epoch, round.first) == (self.epoch(), first)
                && round.voters == self.voter_ids()
                && now < round.at.plus_ms(ROUND_TIMEOUT_MS)
        })
    }

    /// Whether the current voters have signed a checkpoint in this epoch.
    #[must_use]
    pub fn has_checkpoint_of_voters(&self) -> bool {
        self.areas().proofs.voters().last().is_some_and(|voters| voters.epoch == self.epoch() && voters.nodes == self.voter_ids())
    }

    fn voter_ids(&self) -> Vec<u64> {
        self.members().members().filter(|(_, member)| member.placement.voter).map(|(node, _)| node).collect()
    }
}
