//! Folding: where a new timeline starts, and what ends there.

use super::State;
use crate::record::At;
use crate::recovery::RecoveryEvent;

impl State {
    pub(crate) fn fold_recovery(&mut self, event: &RecoveryEvent, at: &At<'_>) -> Result<(), &'static str> {
        let starts = match event {
            RecoveryEvent::Restored(restored) => Some((restored.epoch, restored.revision)),
            RecoveryEvent::Recovered(recovered) => Some((recovered.epoch, recovered.revision)),
            _ => None,
        };
        if let Some((epoch, after)) = starts {
            // The snapshot that a timeline starts from carries its epoch already; epochs between belong to timelines that were left.
            if epoch < self.epoch {
                return Err("its epoch was before");
            }
            if after != self.revision {
                return Err("it does not start where the state stands");
            }
            self.epoch = epoch;
        }
        if matches!(event, RecoveryEvent::Restored(_)) {
            self.end_everything_lent()?;
            self.forget_members();
            self.rotation.pause_connections(&mut self.digest);
            self.areas.stores.pause_all(&mut self.digest);
        }
        self.recovery.fold(event, at, &mut self.digest);
        Ok(())
    }

    /// Whoever holds a token or a wrapping from before a restore may be whom it was restored because of.
    fn end_everything_lent(&mut self) -> Result<(), &'static str> {
        while let Some(accessor) = self.accessors.keys().next().copied() {
            self.end_token(&accessor)?;
        }
        self.identity.end_wrappings(&mut self.digest)
    }

    /// The same state as the beginning of a later timeline. Its first record says where that came from.
    #[must_use]
    pub fn in_epoch(&self, epoch: u32) -> State {
        State { epoch, ..self.clone() }
    }
}
