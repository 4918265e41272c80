//! Checks that secrets which no client uses any more keep their state.

use crate::{
    final_state::{FinalRegister, VersionContent},
    operation::{Call, Operation, Outcome},
    result::CheckResult,
};

/// Checks that each secret of `earlier` is the same in `later`, except for what `writes` with an unknown outcome can explain. Unlike
/// [`no_lost_writes`](crate::no_lost_writes), this also covers versions whose put was never acknowledged.
#[must_use]
pub fn unchanged_since(earlier: &[FinalRegister], later: &[FinalRegister], writes: &[Operation]) -> CheckResult {
    let changes = earlier.iter().filter_map(|before| {
        let unknown: Vec<&Call> = writes
            .iter()
            .filter(|write| write.key == before.key && write.outcome == Outcome::Unknown)
            .map(|write| &write.call)
            .collect();
        let change = match later.iter().find(|after| after.key == before.key) {
            Some(after) => unexplained_change(before, after, &unknown)?,
            None => "it no longer exists".to_owned(),
        };
        Some(format!("changed at rest: {}: {change}", before.key))
    });
    CheckResult::new("secrets that are no longer written keep their versions and values", earlier.len(), "secrets")
        .with_violations(changes)
}

fn unexplained_change(before: &FinalRegister, after: &FinalRegister, unknown: &[&Call]) -> Option<String> {
    let late_puts = unknown.iter().filter(|call| matches!(call, Call::Put { .. })).count() as u64;
    if !(before.newest..=before.newest + late_puts).contains(&after.newest) {
        return Some(format!("its newest version was v{}, and is now v{}", before.newest, after.newest));
    }
    before.versions.iter().filter(|old| old.version + after.versions_kept > after.newest).find_map(|old| {
        let content = after.versions.iter().find(|new| new.version == old.version).map(|new| &new.content);
        let is_late_delete = content == Some(&VersionContent::Deleted) && unknown.contains(&&Call::Delete);
        let now = content.map_or("missing".to_owned(), |content| format!("{content:?}"));
        (content != Some(&old.content) && !is_late_delete)
            .then(|| format!("v{} was {:?}, and is now {now}", old.version, old.content))
    })
}
