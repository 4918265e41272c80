//! Builds a state from snapshot rows. The maps of secrets are built at the end and in key order, which avoids most cache misses.

use super::{LoadStateError, State, StateRow};
use crate::guard::ReuseIndex;
use crate::ids::EnvironmentName;
use crate::keys::tally;
use crate::secret::Secret;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A state that is being read from [`State::rows`].
#[derive(Debug)]
pub struct StateLoader {
    state: State,
    secrets: BTreeMap<EnvironmentName, Vec<Arc<Secret>>>,
}

impl StateLoader {
    /// Starts with the first row.
    ///
    /// # Errors
    /// If it is not the header.
    pub fn start(row: StateRow) -> Result<StateLoader, LoadStateError> {
        Ok(StateLoader { state: State::from_header(row)?, secrets: BTreeMap::new() })
    }

    /// Loads the next row.
    ///
    /// # Errors
    /// If the row is out of order, or repeats a token.
    pub fn load_row(&mut self, row: StateRow) -> Result<(), LoadStateError> {
        let StateRow::Secret(name, secret) = row else { return self.state.load_row(row) };
        if !self.state.environments.contains_key(&name) {
            return Err(LoadStateError::OutOfOrder);
        }
        self.state.keys.uses.update(&name, &Vec::new(), &tally(&secret));
        self.secrets.entry(name).or_default().push(secret);
        Ok(())
    }

    /// Returns the loaded state. Its [digest](State::check_digest) shows whether the rows were complete.
    #[must_use]
    pub fn finish(self) -> State {
        let StateLoader { mut state, secrets } = self;
        state.reuse = ReuseIndex::build(&secrets);
        for (name, secrets) in secrets {
            let environment = state.environments.get_mut(&name).expect("take checked that the environment exists");
            environment.by_id = secrets.clone().into();
            environment.secrets = secrets.into();
        }
        state
    }
}
