//! The scope of a token that may do only part of what its parent may: read, or list names, optionally in some folders.

use super::capability::Capability;
use crate::folder::Folder;
use crate::limits;
use crate::rejection::Rejection;
use std::fmt;

const READ_ONLY: &str = "read-only";
const NAMES_ONLY: &str = "names-only";

/// The part of its parent's access that a scoped token has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenScope {
    /// Whether it may list secrets, but not read them.
    pub is_names_only: bool,
    /// The folders that it is limited to, in every environment. Empty means all.
    pub folders: Vec<Folder>,
}

impl TokenScope {
    /// Parses a requested scope.
    ///
    /// # Errors
    /// If a folder is invalid or empty, or there are too many.
    pub fn new<T: AsRef<str>>(is_names_only: bool, folders: &[T]) -> Result<TokenScope, Rejection> {
        let count_max = limits::TOKEN_FOLDERS_MAX;
        let bytes_max = limits::TOKEN_FOLDERS_BYTES_MAX;
        let too_many =
            || Rejection::invalid(format!("a token can be limited to at most {count_max} folders, of {bytes_max} bytes in all"));
        if folders.len() > count_max {
            return Err(too_many());
        }
        // An unset variable in a script must not select everything.
        if folders.iter().any(|folder| folder.as_ref().is_empty()) {
            return Err(Rejection::invalid("a token's folder is empty: name a folder, or omit it to allow all folders"));
        }
        let folders: Vec<Folder> = folders.iter().map(|folder| Folder::parse(folder.as_ref())).collect::<Result<_, _>>()?;
        if folders.iter().map(|folder| folder.as_str().len()).sum::<usize>() > bytes_max {
            return Err(too_many());
        }
        Ok(TokenScope { is_names_only, folders })
    }

    /// The stored form, such as `read-only shop/api/ shop/shared/`. A path contains no space.
    #[must_use]
    pub fn encode(&self) -> String {
        std::iter::once(self.word()).chain(self.folders.iter().map(Folder::as_str)).collect::<Vec<_>>().join(" ")
    }

    /// Parses the result of [`TokenScope::encode`].
    #[must_use]
    pub fn decode(text: &str) -> Option<TokenScope> {
        let words: Vec<&str> = text.split(' ').collect();
        let (word, folders) = words.split_first().filter(|(word, _)| [READ_ONLY, NAMES_ONLY].contains(*word))?;
        TokenScope::new(*word == NAMES_ONLY, folders).ok()
    }

    /// Whether it includes `capability` on this path, or on everything that starts with it.
    pub(crate) fn includes(&self, capability: Capability, path: &str) -> bool {
        self.has(capability) && (self.folders.is_empty() || self.folders.iter().any(|folder| folder.contains(path)))
    }

    /// Whether it includes `capability` on some path that starts with `prefix`.
    pub(crate) fn includes_some(&self, capability: Capability, prefix: &str) -> bool {
        self.includes(capability, prefix)
            || (self.has(capability) && self.folders.iter().any(|folder| folder.as_str().starts_with(prefix)))
    }

    /// Whether it includes `capability` anywhere.
    #[must_use]
    pub fn has(&self, capability: Capability) -> bool {
        capability == Capability::List || (capability == Capability::Read && !self.is_names_only)
    }

    fn word(&self) -> &'static str {
        if self.is_names_only { NAMES_ONLY } else { READ_ONLY }
    }
}

/// Completes "the token is …".
impl fmt::Display for TokenScope {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let folders: Vec<&str> = self.folders.iter().map(Folder::as_str).collect();
        if folders.is_empty() {
            formatter.write_str(self.word())
        } else {
            write!(formatter, "{} and limited to {}", self.word(), folders.join(", "))
        }
    }
}
