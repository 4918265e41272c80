//! Encodes and loads access baselines. A *baseline* is the saved result of replaying the audit records up to some point, so that
//! queries about the past need not start at the first record. Like those records, it contains no secret values or keys.
//!
//! A baseline has the metadata of every secret, but a replay loads only the secrets that it needs.
//!
//! Every node replays each day's records onto its previous baseline, and stores the result encrypted and named by its chain hash.
//! A question starts at the newest baseline before its period. Baselines move to the backup store with their records.
//!
//! # Rejected alternatives
//!
//! - A copy of the live state costs no replay. But it would keep wrapped keys for ever, could not be recomputed to verify it, and
//!   would not exist for history from before an upgrade.
//! - A record on the log for each baseline would make them a part of the state that must never be lost. As a cache, a missing one
//!   costs only time.
//!
//! # Consequences
//!
//! - Every change is applied a second time, in the background. Only the secrets that changed are loaded for that.
//! - A baseline has the metadata of all secrets, so large ones are further apart: at most 20 bytes per record. The end of the
//!   archive gets one as soon as the segments since the last are as large as it is.
//! - A release that replays old records differently must change the version in the file name. Its nodes then read the whole
//!   history once.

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

/// The key in [`PastState::errors`] for records that affect every query.
pub(super) const ALL_QUERIES: u64 = 0;

/// A stored row of a baseline: a state row (`Piece`), or the replay error of a secret (`Misfit`). New variants are added at the
/// end.
#[derive(Serialize, Deserialize)]
enum Row {
    Piece(Box<StateRow>),
    Misfit { secret: u64, text: String },
}

/// A replayed state, with some of its secrets.
pub(super) struct PastState {
    pub(super) state: State,
    /// The first replay error of each secret. Later query results must still mention it.
    pub(super) errors: BTreeMap<u64, String>,
}

impl PastState {
    /// Loads the state from a baseline, with only the secrets that `is_wanted` accepts. Without a baseline, returns the empty
    /// state.
    pub(super) fn load(
        cluster: ClusterId,
        baseline: Option<&Baseline>,
        mut is_wanted: impl FnMut(&EnvironmentName, &Secret) -> bool,
    ) -> Result<PastState, BaselineError> {
        let mut state = State::empty(cluster);
        let mut errors = BTreeMap::new();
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
