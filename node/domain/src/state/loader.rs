//! Builds a state from its pieces. The maps of secrets are built at the end and in key order, which avoids most cache misses.

use super::{BadPieces, Piece, State};
use crate::guard::ReuseIndex;
use crate::ids::EnvironmentName;
use crate::keys::tally;
use crate::secret::Secret;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A state that is being read from [`State::pieces`].
#[derive(Debug)]
pub struct StateLoader {
    state: State,
    secrets: BTreeMap<EnvironmentName, Vec<Arc<Secret>>>,
}

impl StateLoader {
    /// Starts with the first piece.
    ///
    /// # Errors
    /// When the piece is not a head.
    pub fn start(piece: Piece) -> Result<StateLoader, BadPieces> {
        Ok(StateLoader { state: State::start(piece)?, secrets: BTreeMap::new() })
    }

    /// Takes in one more piece.
    ///
    /// # Errors
    /// When the piece cannot stand here.
    pub fn take(&mut self, piece: Piece) -> Result<(), BadPieces> {
        let Piece::Secret(name, secret) = piece else { return self.state.take(piece) };
        if !self.state.environments.contains_key(&name) {
            return Err(BadPieces::OutOfPlace);
        }
        self.state.keys.uses.shift(&name, &Vec::new(), &tally(&secret));
        self.secrets.entry(name).or_default().push(secret);
        Ok(())
    }

    /// The state of all pieces so far. Its [digest](State::check_digest) shows whether they were complete.
    #[must_use]
    pub fn finish(self) -> State {
        let StateLoader { mut state, secrets } = self;
        state.reuse = ReuseIndex::of(&secrets);
        for (name, secrets) in secrets {
            let environment = state.environments.get_mut(&name).expect("take checked that the environment exists");
            environment.by_id = secrets.clone().into();
            environment.secrets = secrets.into();
        }
        state
    }
}
