//! Where a variable comes from.

use std::fmt;

use super::reference::Reference;
use crate::settings::{OVERRIDE_FILE, PROJECT_FILE};

/// The source of a variable. It contains no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// A secret of a folder, by its full path. Every folder but the last one is shared.
    Secret { path: String, is_shared: bool },
    /// A line of an env file: a reference, or else literal text.
    EnvFile { file: String, reference: Option<Reference> },
    /// A line of `[variables]`, with the variables that it names.
    Composed { names: Vec<String> },
    /// A line of the personal override: a reference, or else literal text.
    Override { reference: Option<Reference> },
}

impl Source {
    /// The path, if this is a secret of a folder.
    pub(crate) fn folder_path(&self) -> Option<&str> {
        if let Source::Secret { path, .. } = self { Some(path) } else { None }
    }
}

/// The secret's path, or the file with the line.
impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Secret { path, .. } => formatter.write_str(path),
            Source::EnvFile { file, .. } => formatter.write_str(file),
            Source::Composed { .. } => write!(formatter, "[variables] in {PROJECT_FILE}"),
            Source::Override { .. } => formatter.write_str(OVERRIDE_FILE),
        }
    }
}
