//! Tracks the version numbers that an import changes. The cluster assigns its own, so a pinned version may then refer to another
//! value.

#[derive(Default)]
pub(super) struct VersionMap {
    /// Each version's number in the file and in the cluster, ascending.
    pub(super) pairs: Vec<(u64, u64)>,
    /// The secret keeps the older versions that it had in the cluster, not those of the file.
    pub(super) has_other_history: bool,
}

impl VersionMap {
    /// Describes the renumbering. Returns `None` if every number still refers to the same version.
    pub(super) fn describe(&self) -> Option<String> {
        let runs = self.pairs.chunk_by(|pair, next| (pair.0 + 1, pair.1 + 1) == *next);
        let mut parts: Vec<String> = runs
            .filter_map(|run| match run {
                [(old, new)] if old != new => Some(format!("v{old} of the file is v{new} here")),
                [(old, new), .., (last_old, last_new)] if old != new => {
                    Some(format!("v{old}-v{last_old} of the file are v{new}-v{last_new} here"))
                }
                _ => None,
            })
            .collect();
        if self.has_other_history {
            parts.push("older versions may differ from those of the file".to_owned());
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_numbers_are_described() {
        let describe = |pairs: &[(u64, u64)]| VersionMap { pairs: pairs.to_vec(), has_other_history: false }.describe();
        assert_eq!(describe(&[(1, 1), (2, 2)]), None);
        let expected = "v3-v4 of the file are v2-v3 here; v9 of the file is v4 here";
        assert_eq!(describe(&[(1, 1), (3, 2), (4, 3), (9, 4)]).unwrap(), expected);
    }
}
