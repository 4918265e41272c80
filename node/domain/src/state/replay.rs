//! Rebuilding a past state from the journal.

use super::{ApplyError, PathTombstone, State};
use crate::event::Event;
use crate::ids::{PrincipalName, Revision, Stamp};

impl State {
    /// Folds the journal's copy of an event into a state that is rebuilt from selected records. Such a state answers questions about the
    /// past; it has no keys, and its digest means nothing.
    ///
    /// # Errors
    /// When the record needs one that was left out.
    pub fn replay(
        &mut self,
        event: &Event,
        seq: Revision,
        stamp: Stamp,
        actor: Option<&PrincipalName>,
    ) -> Result<(), ApplyError> {
        // The version numbers may continue those of an earlier secret at this path, whose records were not replayed.
        if let Event::SecretVersionAdded { environment, path, secret, version, .. } = event
            && let Some(env) = self.environments.get_mut(environment).filter(|env| !env.secrets.contains_key(path))
        {
            env.vacated.load(path.clone(), PathTombstone { secret: *secret, newest: version.saturating_sub(1) });
        }
        self.revision = Revision(seq.0.saturating_sub(1));
        let folded = self.fold(event, seq, stamp, actor);
        self.revision = seq;
        self.stamp = stamp;
        folded.map_err(|what| ApplyError { at: seq, what })
    }

    /// Moves the time of a [replayed](State::replay) state forward, without a record.
    pub fn advance_to(&mut self, now: Stamp) {
        self.stamp = self.stamp.max(now);
    }
}
