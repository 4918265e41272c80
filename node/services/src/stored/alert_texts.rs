//! Reads alerts that have their facts only in their text.

/// Whether an alert about rejected passwords names the secret at `path`. The newest one is between spaces.
pub(crate) fn names_secret(text: &str, path: &str) -> bool {
    text.contains(&format!(" {path} "))
}

/// The section of the manual that the text names at its end.
///
/// A text can end with what a user typed, so only a page of the operator's manual is accepted, never a URL or a sentence.
pub(crate) fn manual_section(text: &str) -> Option<&str> {
    let section = text.rsplit_once(" (manual: ")?.1.strip_suffix(')')?;
    let is_path = section.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/.#-".contains(&byte));
    (is_path && section.starts_with("operate/")).then_some(section)
}
