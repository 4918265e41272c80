//! Makes Git ignore the personal override.

use std::{fs, io, path::Path};

use super::replace;
use crate::settings::OVERRIDE_FILE;

/// Adds the override to the `.gitignore` in `root`, and returns whether it did. It does nothing outside a working tree, or if a
/// `.gitignore` of that tree has the line. Git itself is not asked, because it also applies rules that colleagues do not have.
pub(super) fn add_override(root: &Path) -> io::Result<bool> {
    let Some(depth) = root.ancestors().position(|folder| folder.join(".git").exists()) else { return Ok(false) };
    let has_line = |text: String| text.lines().any(|line| line.trim_end() == OVERRIDE_FILE);
    if root.ancestors().take(depth + 1).any(|folder| read(&folder.join(".gitignore")).is_ok_and(has_line)) {
        return Ok(false);
    }
    let path = root.join(".gitignore");
    let old = read(&path)?;
    let line_end = if old.contains("\r\n") { "\r\n" } else { "\n" };
    let separator = if old.is_empty() || old.ends_with('\n') { "" } else { line_end };
    replace(&path, &format!("{old}{separator}{OVERRIDE_FILE}{line_end}")).map(|()| true)
}

/// Reads a file that may be missing. Like Git, it follows no symbolic link.
fn read(path: &Path) -> io::Result<String> {
    match path.symlink_metadata() {
        Ok(found) if found.is_file() => fs::read_to_string(path),
        Ok(_) => Err(io::Error::other("it is not a regular file")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(error) => Err(error),
    }
}
