//! JSON lines in a file on the leader.
//!
//! An API caller chooses only a file name. The directory is a setting of the node, so callers cannot write anywhere else.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::Path;

/// The node's standard output, as in Vault.
const STDOUT: &str = "stdout";
/// The allowed file extensions. A node's own files use neither, so they are safe even if the stream directory is the data
/// directory.
const EXTENSIONS: [&str; 2] = [".log", ".jsonl"];
const NAME_BYTES_MAX: usize = 128;

/// Validates `address`, which is a file name or a path directly in `directory`, and returns the file name.
pub(super) fn file_name(directory: &Path, address: &str) -> Result<String, String> {
    let name = Path::new(address).strip_prefix(directory).ok().and_then(Path::to_str).unwrap_or(address);
    if name.contains('/') {
        return Err(
            "a file stream can write only to the directory in the nodes' setting journal.stream_directory: give a file name \
                    such as audit.log, or change that setting"
                .to_owned(),
        );
    }
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    let is_plain = name.len() <= NAME_BYTES_MAX && !name.starts_with('.') && name.chars().all(is_allowed);
    if name == STDOUT || (is_plain && EXTENSIONS.iter().any(|extension| name.ends_with(extension))) {
        return Ok(name.to_owned());
    }
    Err(format!(
        "the file name must end in .log or .jsonl, and have at most {NAME_BYTES_MAX} letters, digits, dots, dashes or underscores"
    ))
}

/// Appends whole lines, durably. The file is opened each time, so it can be rotated without a signal.
pub(super) fn append(directory: &Path, name: &str, lines: &str) -> Result<(), String> {
    if name == STDOUT {
        let mut out = io::stdout().lock();
        let written = out.write_all(lines.as_bytes()).and_then(|()| out.flush());
        return written.map_err(|error| format!("cannot write to standard output: {error}"));
    }
    let path = directory.join(name);
    append_to(directory, &path, lines).map_err(|error| format!("cannot write {}: {error}", path.display()))
}

fn append_to(directory: &Path, path: &Path, lines: &str) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o750).create(directory)?;
    if path.symlink_metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut file = OpenOptions::new().read(true).append(true).create(true).mode(0o640).open(path)?;
    let length = file.metadata()?.len();
    let mut last = *b"\n";
    match length.checked_sub(1) {
        Some(offset) => file.read_exact_at(&mut last, offset)?,
        None => File::open(directory)?.sync_all()?,
    }
    // A crash may have cut the last line short. Its record is sent again, on a line of its own.
    let start = if last == *b"\n" { "" } else { "\n" };
    file.write_all([start, lines].concat().as_bytes())?;
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_log_file_directly_in_the_directory_is_accepted() {
        let name = |address| file_name(Path::new("/srv/audit"), address).ok();
        for address in ["a.log", "/srv/audit/a.log", "/srv/audit//a.log"] {
            assert_eq!(name(address).as_deref(), Some("a.log"), "{address}");
        }
        for address in
            ["", ".log", "identity.json", "../a.log", "/srv/a.log", "/srv/audit/../a.log", "/srv/audit", "b/a.log", "a\n.log"]
        {
            assert_eq!(name(address), None, "{address}");
        }
    }
}
