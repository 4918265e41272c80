//! The result of a template, and the rule that a folder which has lost a secret does not replace a working file.

use zeroize::Zeroizing;

use crate::{
    delivery::{Destination, FileRecord, FolderContents, StagedFile},
    exit::{Exit, Failure},
    output::Output,
    transfer::join_truncated,
};

/// The contents of a file, and the required folders that went into them.
pub(crate) struct Rendered {
    pub(crate) contents: Zeroizing<Vec<u8>>,
    pub(super) folders: FolderContents,
}

impl Rendered {
    /// Prepares the file and prints what the user should know about it. `previous` is the record of the last write.
    pub(crate) fn stage(&self, to: &Destination, previous: Option<&FileRecord>, out: &Output) -> Result<StagedFile, Failure> {
        let path = to.path.display();
        let replaces = to.path.metadata().is_ok_and(|found| found.len() > 0) && !to.contains(&self.contents);
        for (folder, paths) in self.folders.iter().filter(|_| replaces) {
            let written = previous.and_then(|record| record.folders.get(folder));
            let removed: Vec<_> = written.into_iter().flat_map(|written| written.difference(paths)).collect();
            if !removed.is_empty() {
                let why = format!("it has secrets that have left {folder}: {}", join_truncated(&removed));
                return Err(Failure::new(Exit::NotFound, format!("{path} was not replaced"), why).hint(
                    "if that is intended, delete the file and render it again; if secrets may leave the folder, write \
                     secrets(\"FOLDER\", optional=true)",
                ));
            }
        }
        if replaces && self.contents.trim_ascii().is_empty() {
            out.warn(&format!("the new contents of {path} are empty"));
        }
        let mut staged = to.stage(&self.contents, previous)?;
        staged.warnings.iter().for_each(|warning| out.warn(warning));
        staged.record.folders.clone_from(&self.folders);
        Ok(staged)
    }
}
