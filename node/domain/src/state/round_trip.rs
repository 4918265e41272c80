//! Checks that a state would load from its own snapshot rows, and repairs the digest of one that would not.

use super::{LoadStateError, State, StateLoader, StateRow};
use proto_record::codec::{self, Kind};

impl State {
    /// Loads the rows as a restart would, and compares their digest with the incrementally maintained one.
    ///
    /// Secrets are only hashed, because a second copy of them would double the node's memory.
    ///
    /// # Errors
    /// If a snapshot of this state would not load.
    pub fn check_round_trip(&self) -> Result<(), LoadStateError> {
        let mut rows = self.rows();
        let mut loaded = State::from_header(rows.next().ok_or(LoadStateError::NoHeader)?)?;
        for row in rows.filter(|row| !matches!(row, StateRow::Secret(..))) {
            let encoded = codec::encode(Kind::StateRow, &row);
            match codec::decode(Kind::StateRow, &encoded).map_err(|_| LoadStateError::Encoding)? {
                // These are not part of the digest.
                StateRow::Receipt(_) | StateRow::FinalAnswer(_) | StateRow::Activity(_) | StateRow::ProxyUsage(_) => {}
                decoded => loaded.load_row(decoded)?,
            }
        }
        let mut digest = loaded.hash_rows();
        self.environments().for_each(|environment| environment.add_secret_rows(&mut digest));
        if digest.finish() == self.digest { Ok(()) } else { Err(LoadStateError::Digest) }
    }

    /// Returns the state that these rows load as, with a digest that is computed from them. Of two tokens with the same hash or
    /// accessor, the first is kept.
    ///
    /// # Errors
    /// If a row belongs to an environment that does not exist.
    pub fn with_recomputed_digest(&self) -> Result<State, LoadStateError> {
        let mut rows = self.rows();
        let mut loader = StateLoader::start(rows.next().ok_or(LoadStateError::NoHeader)?)?;
        for row in rows {
            match loader.load_row(row) {
                Ok(()) | Err(LoadStateError::DuplicateToken) => {}
                Err(error) => return Err(error),
            }
        }
        let state = loader.finish();
        Ok(State { digest: state.recomputed_digest(), ..state })
    }
}
