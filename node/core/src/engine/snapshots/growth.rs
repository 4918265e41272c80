//! A node whose number of secrets grows takes snapshots while it does, so that a kill during a bulk load does not replay all of it.
//!
//! Rewrites do not count. They would pay for each snapshot again and again, while growth pays a bounded amount per secret.

/// Fewer new secrets are replayed in a few seconds.
const NEW_SECRETS_MIN: u64 = 250_000;

/// The number of secrets at the newest snapshot.
#[derive(Clone, Copy)]
pub(crate) struct GrowthTrigger {
    secrets: u64,
}

impl GrowthTrigger {
    pub(crate) fn new(secrets: u64) -> GrowthTrigger {
        GrowthTrigger { secrets }
    }

    /// Whether a state with this many secrets should be saved now. It must also have grown by half, so that all snapshots of a load
    /// together write at most three times the final state.
    pub(crate) fn is_due(self, secrets: u64) -> bool {
        secrets.saturating_sub(self.secrets) >= NEW_SECRETS_MIN.max(self.secrets / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of secrets in each snapshot of a bulk load.
    fn snapshots_of_load(total: u64) -> Vec<u64> {
        let mut trigger = GrowthTrigger::new(0);
        let mut snapshots = Vec::new();
        for secrets in (0..=total).step_by(1000) {
            if trigger.is_due(secrets) {
                trigger = GrowthTrigger::new(secrets);
                snapshots.push(secrets);
            }
        }
        snapshots
    }

    #[test]
    fn the_total_size_of_snapshots_in_a_bulk_load_is_linear() {
        assert!(snapshots_of_load(100_000).is_empty());
        assert_eq!(snapshots_of_load(1_000_000), [250_000, 500_000, 750_000]);
        assert!(snapshots_of_load(100_000_000).iter().sum::<u64>() <= 300_000_000);
    }

    #[test]
    fn a_state_that_does_not_grow_causes_no_snapshot() {
        let trigger = GrowthTrigger::new(1_000_000);
        assert!(!trigger.is_due(1_000_000) && !trigger.is_due(0));
    }
}
