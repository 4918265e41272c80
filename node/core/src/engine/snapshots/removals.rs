//! The values that are removed while a snapshot is being written. Looking each value up in the newest state would cost far more.

use crate::engine::values::ValueKey;
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// Empty unless a [`RemovalsGuard`] exists.
#[derive(Default)]
pub(crate) struct Removals(Mutex<Option<BTreeSet<ValueKey>>>);

/// Removals are recorded until this is dropped.
pub(super) struct RemovalsGuard<'a>(&'a Removals);

impl Removals {
    /// Starts to record removals. Only one guard may exist at a time.
    pub(super) fn record(&self) -> RemovalsGuard<'_> {
        *self.0.lock() = Some(BTreeSet::new());
        RemovalsGuard(self)
    }

    pub(crate) fn add(&self, keys: impl IntoIterator<Item = ValueKey>) {
        if let Some(removed) = &mut *self.0.lock() {
            removed.extend(keys);
        }
    }

    pub(super) fn contains(&self, key: ValueKey) -> bool {
        self.0.lock().as_ref().is_some_and(|removed| removed.contains(&key))
    }
}

impl Drop for RemovalsGuard<'_> {
    fn drop(&mut self) {
        *self.0.0.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::SecretId;

    #[test]
    fn removals_are_kept_only_during_a_recording() {
        let removals = Removals::default();
        let before = (SecretId(1), 1);
        let during = (SecretId(1), 2);
        removals.add([before]);
        let recording = removals.record();
        removals.add([during]);
        assert!(removals.contains(during) && !removals.contains(before));
        drop(recording);
        assert!(!removals.contains(during));
    }
}
