//! Signatures make a checkpoint when a majority of the voters agree on the root.
//!
//! A *checkpoint* is a signed tree head: the size and root hash of the Merkle tree of the journal (audit log).

use super::*;
use crate::golden::assert_golden;
use matrix::samples::Sample;
use matrix::ways::{DisclosurePath, RequiredAccess};
use node_domain::areas::proofs::{
    Cosignature, Destination, NodeSignature, Proofs, ProofsCommand, ProofsEvent, ProofsRow, ProofsSystemCommand,
    ROUND_TIMEOUT_MS, Round, SignedCheckpoint, Voters, WitnessRefusal, WitnessStatus,
};
use node_domain::areas::{Area, AreaCommand, AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::Stamp;
use node_domain::members::{Build, MembersSystemCommand};
use node_domain::operation::Operation;
use node_domain::state::StateRow;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};
use std::sync::Arc;

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let reveals = |discloses| vec![DisclosurePath { discloses, requires: RequiredAccess::Permission(None, "audit") }];
    let sample = match operation {
        O::AuditCheckpoint => proofs_sample(ProofsCommand::Checkpoint),
        O::AuditCheckpointRead => proofs_sample(ProofsCommand::ReadCheckpoint),
        O::AuditKeys => proofs_sample(ProofsCommand::ReadKeys),
        O::AuditProve => {
            return Some((proofs_sample(ProofsCommand::Prove { records: vec![1] }), reveals("a record of the journal")));
        }
        O::AuditSummary => return Some((proofs_sample(ProofsCommand::Summarize), reveals("who did what how often"))),
        O::AuditReport => proofs_sample(ProofsCommand::RecordReport { digest: [0xAB; 32] }),
        O::CheckpointRequested => Sample::Itself(after(vec![], request())),
        O::CheckpointSigned => Sample::Itself(after(vec![request()], sign(1, 7))),
        O::CheckpointCompleted => Sample::Itself(after(vec![request(), sign(1, 7)], sign(2, 7))),
        O::CheckpointPublished => Sample::Itself(after(vec![request(), sign(1, 7), sign(2, 7)], publish())),
        O::CheckpointWitnessed => Sample::Itself(after(vec![request(), sign(1, 7), sign(2, 7)], cosign())),
        O::CheckpointWitnessRefused => {
            Sample::Itself(after(vec![request(), sign(1, 7), sign(2, 7)], refuse(WitnessRefusal::Inconsistent)))
        }
        _ => return None,
    };
    Some((sample, Vec::new()))
}

fn proofs_sample(command: ProofsCommand) -> Sample {
    Sample::Asked(Box::new(|_| Command::Area(Box::new(AreaCommand::Proofs(command)))))
}

/// Nodes 1 to 3 vote, and node 4 is a learner.
fn cluster() -> Fact {
    Box::new(|world| {
        done(members::report_members(&[(1, "a", true), (2, "b", true), (3, "c", true), (4, "d", false)]))(world);
        for node in 1..=4 {
            let build = Build { level: node_domain::operation::NEWEST_LEVEL, version: "1".into() };
            done(Box::new(move |_| {
                Command::System(Box::new(SystemCommand::Members(MembersSystemCommand::Announce { node, build })))
            }))(world);
        }
    })
}

fn after(steps: Vec<Request>, last: Request) -> Request {
    Box::new(|world| {
        cluster()(world);
        steps.into_iter().for_each(|step| done(step)(world));
        last(world)
    })
}

fn system_command(step: impl FnOnce(u64) -> ProofsSystemCommand + 'static) -> Request {
    Box::new(|world| {
        let round = world.state.areas().proofs.round().map_or(0, |round| round.id);
        Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Proofs(step(round)))))
    })
}

fn request() -> Request {
    system_command(|_| ProofsSystemCommand::Request { first: 1 })
}

fn signature(node: u64, root: u8) -> NodeSignature {
    NodeSignature { node, key: [node as u8; 32], root: [root; 32], bytes: vec![5; 64] }
}

fn sign(node: u64, root: u8) -> Request {
    system_command(move |round| ProofsSystemCommand::Sign {
        round,
        signature: signature(node, root),
        tiles: Vec::new(),
        tail: Some([root; 32]),
    })
}

fn publish() -> Request {
    system_command(|round| ProofsSystemCommand::Publish { round, destination: Destination::Store })
}

fn cosign() -> Request {
    Box::new(|world| {
        let checkpoint = Arc::new(world.state.areas().proofs.latest().unwrap().clone());
        let cosignature = Cosignature { checkpoint, bytes: vec![3; 76] };
        system_command(move |_| ProofsSystemCommand::Cosign { witness: "w".into(), cosignature })(world)
    })
}

fn refuse(refusal: WitnessRefusal) -> Request {
    system_command(move |round| ProofsSystemCommand::RecordRefusal { witness: "w".into(), round, refusal })
}

#[test]
fn a_witness_is_ahead_only_beyond_the_newest_checkpoint() {
    let world = given([cluster(), done(request()), done(sign(1, 7)), done(sign(2, 7))]);
    let last = world.state.areas().proofs.latest().unwrap().last();
    let world =
        world.when("nobody", refuse(WitnessRefusal::Ahead { last })).then_refuses("the cluster has signed a newer checkpoint");
    let world = world.when("nobody", refuse(WitnessRefusal::Ahead { last: last + 1 })).then_is_done();
    assert!(world.state.guard().outbox.alerts().any(|alert| alert.subject == "witness w: ahead"));
}

/// The nodes in the newest checkpoint after these signatures of one round.
fn signers(signatures: &[(u64, u8)]) -> Option<Vec<u64>> {
    let mut world = given([cluster(), done(request())]);
    for &(node, root) in signatures {
        world = world.when("nobody", sign(node, root)).then_is_done();
    }
    Some(world.state.areas().proofs.latest()?.signatures.iter().map(|signature| signature.node).collect())
}

#[test]
fn a_checkpoint_needs_a_majority_of_the_voters_on_one_root() {
    assert_eq!(signers(&[(3, 7), (1, 7)]), Some(vec![1, 3]));
    assert_eq!(signers(&[(1, 7)]), None);
    assert_eq!(signers(&[(1, 7), (1, 7)]), None, "a node counts once");
    assert_eq!(signers(&[(1, 7), (4, 7)]), None, "a learner does not count");
    assert_eq!(signers(&[(1, 7), (2, 8)]), None, "the roots differ");
    assert_eq!(signers(&[(1, 7), (2, 8), (2, 7)]), None, "a node cannot change its mind");
    assert_eq!(signers(&[(1, 7), (2, 8), (3, 7)]), Some(vec![1, 3]));
    assert_eq!(signers(&[(1, 7), (2, 7), (3, 7)]), Some(vec![1, 2]), "a late signature does not change the checkpoint");
}

#[test]
fn a_late_signature_registers_its_key_but_does_not_count_in_a_later_round() {
    let world = given([cluster(), done(request()), done(sign(1, 7)), done(sign(2, 7))]);
    let first = world.state.areas().proofs.latest().unwrap().round;
    let late = system_command(move |_| ProofsSystemCommand::Sign {
        round: first,
        signature: signature(3, 7),
        tiles: Vec::new(),
        tail: Some([7; 32]),
    });
    let world = world.and(done(request())).and(done(sign(1, 7))).when("nobody", late).then_is_done();
    let proofs = &world.state.areas().proofs;
    assert_eq!((proofs.latest().unwrap().round, proofs.keys().count()), (first, 3));
}

#[test]
fn an_open_round_is_replaced_only_after_its_timeout_or_a_change_of_voters() {
    let world = given([cluster(), done(request())]);
    world.clone().when("nobody", request()).then_refuses("a checkpoint is already being signed");
    world.clone().and(later_ms(ROUND_TIMEOUT_MS)).when("nobody", request()).then_is_done();
    world.and(done(members::report_members(&[(1, "a", true), (2, "b", true)]))).when("nobody", request()).then_is_done();
}

#[test]
fn signatures_from_non_members_or_with_the_wrong_hashes_are_refused() {
    let world =
        given([cluster(), done(request())]).when("nobody", sign(9, 7)).then_refuses("node 9 is not a member, so it cannot sign");
    let too_many = system_command(|round| ProofsSystemCommand::Sign {
        round,
        signature: signature(1, 7),
        tiles: vec![[1; 32]],
        tail: Some([7; 32]),
    });
    world.when("nobody", too_many).then_refuses("the hashes do not cover the records of the checkpoint");
}

#[test]
fn the_bytes_of_proof_events_and_rows_never_change() {
    let signatures = vec![signature(1, 7)];
    let destination = Destination::Webhook;
    let round =
        Round { id: 9, epoch: 2, first: 3, size: 7, base: 1, voters: vec![1], at: Stamp(4), signatures: signatures.clone() };
    let tail = Some([8; 32]);
    let checkpoint =
        SignedCheckpoint { round: 9, epoch: 2, first: 3, size: 7, root: [7; 32], tail, signatures, voters: 1, at: Stamp(5) };
    let round = Arc::new(round);
    let checkpoint = Arc::new(checkpoint);
    let cosignature = Cosignature { checkpoint: checkpoint.clone(), bytes: vec![3; 76] };
    let refusal = WitnessRefusal::Discarded { first: 4, last: 6 };
    let status =
        WitnessStatus { name: "w".into(), cosignature: Some(cosignature.clone()), refusal: Some((9, refusal)), at: Stamp(6) };
    let events = [
        ("Requested", ProofsEvent::Requested(round.clone())),
        ("Signed", ProofsEvent::Signed { round: 9, signature: signature(1, 7) }),
        ("Completed", ProofsEvent::Completed { checkpoint: checkpoint.clone(), tiles: vec![[6; 32]] }),
        ("Published", ProofsEvent::Published { round: 9, destination }),
        ("Cosigned", ProofsEvent::Cosigned { witness: "w".into(), cosignature }),
        ("WitnessRefused", ProofsEvent::WitnessRefused { witness: "w".into(), round: 9, refusal }),
    ];
    let rows = [
        ("Row/Round", ProofsRow::Round(round)),
        ("Row/Checkpoint", ProofsRow::Checkpoint(checkpoint)),
        ("Row/Key", ProofsRow::Key { node: 1, key: [1; 32] }),
        ("Row/Voters", ProofsRow::Voters(Voters { epoch: 2, from: 5, to: 9, nodes: vec![1] })),
        ("Row/Published", ProofsRow::Published { destination, round: 9 }),
        ("Row/Witness", ProofsRow::Witness(Arc::new(status))),
        ("Row/Tile", ProofsRow::Tile { first: 3, index: 0, hash: [6; 32] }),
    ];
    let mut restored = Proofs::default();
    rows.iter().for_each(|(_, row)| restored.load_row(row.clone()));
    assert!(restored.rows().eq(rows.iter().map(|(_, row)| row.clone())), "a snapshot gives back its rows");
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events = events.map(|(name, event)| (name, codec::encode(Kind::Event, &Event::Area(AreaEvent::Proofs(event)))));
    let rows = rows.map(|(name, row)| (name, codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Proofs(row))))));
    assert_golden(
        "proofs",
        &events.into_iter().chain(rows).map(|(name, bytes)| (name.to_owned(), hex(bytes))).collect::<Vec<_>>(),
    );
}
