//! Folders of secrets, which define the meaning of a prefix in every request.

use crate::ids::{BadName, SecretPath};

/// Everything below a folder. `app` and `app/` both mean `app/…` and never `app-billing/…`; the empty text, which is the default, means a
/// whole environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Folder(String);

impl Folder {
    /// Parses a folder from user input.
    ///
    /// # Errors
    /// If no secret path could start with it.
    pub fn parse(text: &str) -> Result<Folder, BadName> {
        if text.is_empty() {
            return Ok(Folder(String::new()));
        }
        let name = text.strip_suffix('/').unwrap_or(text);
        let path = SecretPath::parse(name);
        let path =
            path.map_err(|bad| BadName { kind: "folder".into(), why: hint(name).map_or(bad.why, str::to_owned), ..bad })?;
        Ok(Folder(format!("{path}/")))
    }

    /// Whether `path` is below it.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        path.starts_with(&self.0)
    }

    /// The start of every path below it: empty, or ending in `/`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<Folder> for String {
    fn from(folder: Folder) -> String {
        folder.0
    }
}

/// A hint for common mistakes: glob patterns and absolute paths.
fn hint(name: &str) -> Option<&'static str> {
    match name {
        "" => Some("omit the folder to select the whole environment"),
        name if name.ends_with('*') => Some("leave the * out: a folder includes everything below it"),
        name if name.starts_with('/') => Some("a path must not start with /"),
        _ => None,
    }
}
