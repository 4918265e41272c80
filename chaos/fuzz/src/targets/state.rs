//! The replicated state: snapshot rows build it, and log batches advance it. Invalid input must be refused without a panic.

use super::records::golden;
use crate::input::{Input, part};
use node_domain::state::StateRow;
use node_domain::{Batch, State};
use proto_record::codec::{self, Kind};

/// The input is a sequence of state rows and batches, which are distinguished by the kind in their envelope.
pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let mut state = State::empty([0xC1; 16]);
    while !input.0.is_empty() {
        let bytes = input.part();
        if let Ok(row) = codec::decode::<StateRow>(Kind::StateRow, bytes) {
            if let StateRow::Head { .. } = row {
                state = State::from_header(row).expect("a header row starts a state");
            } else {
                drop(state.load_row(row));
            }
        } else if let Ok(batch) = codec::decode::<Batch>(Kind::Batch, bytes) {
            // A batch that cannot be applied stops a real node with an error message. It must not cause a panic.
            if state.apply_batch(&batch).is_err() {
                return;
            }
        }
    }
    drop(state.check_digest());
    let rows: Vec<StateRow> = state.rows().collect();
    let mut rows = rows.into_iter();
    let restored = State::from_header(rows.next().expect("a state has a header row")).map(|state| {
        rows.fold(state, |mut state, row| {
            state.load_row(row).expect("the rows of a state can be loaded");
            state
        })
    });
    let restored = restored.expect("the first row of a state is its header");
    assert_eq!(restored.revision(), state.revision(), "the state changes in a snapshot round trip");
    assert_eq!(restored.recomputed_digest(), state.recomputed_digest(), "the state changes in a snapshot round trip");
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut rows = Vec::new();
    let mut batches = Vec::new();
    for bytes in golden() {
        match bytes.first() {
            Some(kind) if *kind == Kind::StateRow as u8 => rows.push(part(&bytes)),
            Some(kind) if *kind == Kind::Batch as u8 => batches.push(part(&bytes)),
            _ => {}
        }
    }
    let mut seeds = vec![rows.concat(), batches.concat(), [rows.concat(), batches.concat()].concat()];
    seeds.extend(super::records::seeds().iter().filter(|bytes| bytes[0] == Kind::Batch as u8).map(|bytes| part(bytes)));
    let head = rows.iter().find(|row| row.len() > 20).cloned().unwrap_or_default();
    seeds.extend(rows.iter().map(|row| [&head[..], row].concat()));
    seeds
}
