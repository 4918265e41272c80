//! The result of reading a selection.

use std::collections::{BTreeMap, BTreeSet};

use zeroize::Zeroizing;

use super::source::Source;
use crate::{
    exit::{Exit, Failure},
    output::Output,
    settings::OVERRIDE_FILE,
    transfer::join_truncated,
    variables::Variables,
};

/// The variables that a selection resolves to, with remarks for the user.
#[derive(Default)]
pub(crate) struct SelectedVariables {
    pub(crate) variables: Variables,
    pub(crate) warnings: Vec<String>,
    pub(super) notes: Vec<String>,
    /// The variables that the personal override sets.
    pub(crate) overridden: Vec<String>,
    /// Values to mask besides the secrets that were read.
    pub(crate) masked: Vec<Zeroizing<Vec<u8>>>,
    /// The environments of the folders.
    pub(crate) environments: BTreeSet<String>,
    /// The variables that were left out because this process has them, with `--preserve-env`.
    pub(crate) preserved: Vec<String>,
    pub(super) origins: BTreeMap<String, Origin>,
    /// The variables that `optional` covers neither by name nor by folder, each with the precedence of its source.
    pub(super) required: BTreeMap<String, usize>,
}

/// What supplies a variable.
pub(super) struct Origin {
    pub(super) source: Source,
    /// The field, if the source is a secret of a folder.
    pub(super) field: Option<String>,
}

impl SelectedVariables {
    /// Prints the warnings and notes.
    pub(crate) fn report(&self, out: &Output) {
        self.warnings.iter().for_each(|warning| out.warn(warning));
        self.notes.iter().for_each(|note| out.note(note));
        if !self.overridden.is_empty() {
            out.note_always(&format!("{OVERRIDE_FILE} sets {}", self.overridden.join(", ")));
        }
    }

    /// Fails if a required variable has disappeared since `previous`.
    pub(crate) fn check_none_lost(&self, previous: &SelectedVariables) -> Result<(), Failure> {
        let present: BTreeSet<_> = self.variables.iter().map(|(name, _)| name).collect();
        let names = previous.variables.iter().map(|(name, _)| name);
        // A variable of the same name from a source with lower precedence is not a substitute.
        let is_lost = |name: &&str| previous.required.get(*name) > self.required.get(*name).filter(|_| present.contains(name));
        let lost: Vec<_> = names.filter(is_lost).collect();
        if lost.is_empty() {
            return Ok(());
        }
        let why = format!("there is no longer a value for {}", join_truncated(&lost));
        Err(Failure::new(Exit::NotFound, "secrets are missing that --optional does not name", why))
    }
}
