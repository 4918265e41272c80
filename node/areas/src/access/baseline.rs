//! The rows of a baseline: the state that a replay of all earlier records leads to. Like those records, it has no values and no keys.
//!
//! It has the metadata of every secret, but only the secrets that a replay concerns are loaded.

use bytes::Bytes;
use node_core::archive::{Baseline, BaselineError};
use node_domain::State;
use node_domain::areas::AreaRow;
use node_domain::ids::{ClusterId, EnvironmentName};
use node_domain::secret::Secret;
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The key in [`PastState::misfits`] of records that concern every answer.
pub(super) const ALL_QUERIES: u64 = 0;

/// New variants are added at the end.
#[derive(Serialize, Deserialize)]
enum Row {
    Piece(Box<StateRow>),
    Misfit { secret: u64, text: String },
}

/// A replayed state, with some of its secrets.
pub(super) struct PastState {
    pub(super) state: State,
    /// The first record of each secret that could not be replayed. Later answers must still mention it.
    pub(super) errors: BTreeMap<u64, String>,
}

impl PastState {
    /// Without a baseline, it is the state before the first record.
    pub(super) fn load(
        cluster: ClusterId,
        baseline: Option<&Baseline>,
        mut is_wanted: impl FnMut(&EnvironmentName, &Secret) -> bool,
    ) -> Result<PastState, BaselineError> {
        let (mut state, mut errors) = (State::empty(cluster), BTreeMap::new());
        for row in baseline.into_iter().flat_map(Baseline::rows) {
            match decode(&row?)? {
                Row::Misfit { secret, text } => drop(errors.insert(secret, text)),
                Row::Piece(state_row) => match &*state_row {
                    StateRow::Head { .. } => state = State::from_header(*state_row).map_err(undecodable)?,
                    StateRow::Secret(environment, secret) if !is_wanted(environment, secret) => {}
                    _ => state.load_row(*state_row).map_err(undecodable)?,
                },
            }
        }
        Ok(PastState { state, errors })
    }

    /// The rows of the next baseline. Secrets that were not loaded from the `previous` one are carried over.
    pub(super) fn rows<'a>(
        &'a self,
        previous: Option<&'a Baseline>,
        was_loaded: impl Fn(&EnvironmentName, &Secret) -> bool + 'a,
    ) -> impl Iterator<Item = Result<Bytes, BaselineError>> + 'a {
        // Exposures give no access, and would pile up because the records that remove them are not replayed.
        let is_needed =
            |state_row: &StateRow| !matches!(state_row, StateRow::Area(row) if matches!(**row, AreaRow::Exposures(_)));
        let state_rows = self.state.rows().filter(is_needed).map(|state_row| Row::Piece(Box::new(state_row)));
        let errors = self.errors.iter().map(|(secret, text)| Row::Misfit { secret: *secret, text: text.clone() });
        let carry = move |row: Bytes| -> Result<Option<Bytes>, BaselineError> {
            let Row::Piece(state_row) = decode(&row)? else { return Ok(None) };
            let StateRow::Secret(environment, secret) = &*state_row else { return Ok(None) };
            // Its environment may have been deleted, and created again.
            let exists = self.state.environment(environment).is_ok_and(|env| env.metadata.created <= secret.created);
            Ok((exists && !was_loaded(environment, secret)).then_some(row))
        };
        let carried = previous.into_iter().flat_map(Baseline::rows).filter_map(move |row| row.and_then(&carry).transpose());
        state_rows.chain(errors).map(|row| Ok(Bytes::from(codec::encode(Kind::StateRow, &row)))).chain(carried)
    }
}

fn decode(row: &[u8]) -> Result<Row, BaselineError> {
    codec::decode(Kind::StateRow, row).map_err(undecodable)
}

fn undecodable(error: impl std::fmt::Display) -> BaselineError {
    BaselineError::Undecodable(error.to_string())
}
