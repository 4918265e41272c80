//! Finds the live history when a list of abandoned files cannot be read.
//!
//! A list names only files that are older than itself. So newer files are live, and so is every file that their chain hashes lead back to.

use crate::entry::Entry;
use crate::set::BackupSet;
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
pub(super) struct UnreadableList {
    pub(super) path: String,
    pub(super) cause: String,
    /// By the store's clock, in milliseconds since 1970.
    pub(super) written_ms: i64,
}

impl UnreadableList {
    /// Omits the older files that the live history does not use, and marks undecidable ones as faulty.
    ///
    /// `stored_ms` returns a manifest's modification time in the store. A file's age is trusted only if that time and its signed
    /// creation time agree: copying a location changes the former, and a wrong clock the latter.
    pub(super) fn apply(&self, set: &mut BackupSet, stored_ms: impl Fn(&Entry) -> Option<i64>) {
        let UnreadableList { path, cause, written_ms } = self;
        let are_newer = |entry: &Entry| {
            let created_ms = entry.created_ms.cast_signed();
            [created_ms, stored_ms(entry).unwrap_or(created_ms)].map(|ms| ms >= *written_ms)
        };
        let entries = std::mem::take(&mut set.entries);
        let mut live_chains = BTreeSet::<(&String, &String)>::new();
        let mut live_epochs = BTreeSet::<(&String, u32)>::new();
        for entry in entries.iter().rev() {
            if are_newer(entry) == [true, true] || live_chains.contains(&(&entry.signer, &entry.chain)) {
                live_chains.extend([(&entry.signer, &entry.chain), (&entry.signer, &entry.after_chain)]);
                live_epochs.insert((&entry.signer, entry.epoch));
            }
        }
        for entry in &entries {
            if !live_chains.contains(&(&entry.signer, &entry.chain)) {
                if are_newer(entry) == [false, false] && live_epochs.contains(&(&entry.signer, entry.epoch)) {
                    continue;
                }
                let why = format!("{} may belong to an abandoned history, and {path} cannot be read: {cause}", entry.file);
                set.faults.insert(entry.file.clone(), why);
            }
            set.entries.push(entry.clone());
        }
        set.invalid.push((path.clone(), format!("it cannot be read, so older snapshots may be left out: {cause}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::tests::{full, increment};

    #[test]
    fn a_file_that_may_be_abandoned_is_never_restored() {
        let restorable = |written_ms: i64, copied_ms: Option<i64>| {
            let mut set = BackupSet::new(vec![full(10), Entry { created_ms: 15, ..increment(10, 90) }, increment(10, 30)]);
            UnreadableList { path: "a.0.abandoned".into(), cause: "archived".into(), written_ms }.apply(&mut set, |_| copied_ms);
            (set.restorable().revision, set.restorable().problem.is_some())
        };
        assert_eq!(restorable(20, None), (30, false));
        assert_eq!(restorable(40, None), (0, true), "nothing was saved after the list");
        assert_eq!(restorable(20, Some(50)), (30, true), "the two clocks disagree");
    }
}
