//! The scope of a token that may do only part of what its parent may: read, list names, or use proxies.

use super::capability::Capability;
use super::proxy_paths::{FOLDER, proxy_path};
use crate::folder::Folder;
use crate::ids::IdentityName;
use crate::limits;
use crate::rejection::Rejection;
use std::fmt;

const READ_ONLY: &str = "read-only";
const NAMES_ONLY: &str = "names-only";
const USE_ONLY: &str = "use-only";

/// The part of its parent's access that a scoped token has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenScope {
    /// It lists and reads secrets.
    Secrets {
        /// Whether it may list secrets, but not read them.
        is_names_only: bool,
        /// The folders that it is limited to, in every environment. Empty means all.
        folders: Vec<Folder>,
    },
    /// It uses the proxies of these names, in every environment. Empty means all.
    Proxies(Vec<IdentityName>),
}

impl TokenScope {
    /// Parses a requested read-only, names-only or use-only scope.
    ///
    /// # Errors
    /// If a folder is invalid or empty, or there are too many.
    pub fn new<T: AsRef<str>>(is_names_only: bool, folders: &[T]) -> Result<TokenScope, Rejection> {
        check_size(folders, "folders")?;
        // An unset variable in a script must not select everything.
        if folders.iter().any(|folder| folder.as_ref().is_empty()) {
            return Err(Rejection::invalid("a token's folder is empty: name a folder, or omit it to allow all folders"));
        }
        let folders: Vec<Folder> = folders.iter().map(|folder| Folder::parse(folder.as_ref())).collect::<Result<_, _>>()?;
        // Parsing adds a missing slash.
        check_size(&folders.iter().map(Folder::as_str).collect::<Vec<_>>(), "folders")?;
        Ok(TokenScope::Secrets { is_names_only, folders })
    }

    /// Parses a requested use-only scope.
    ///
    /// # Errors
    /// If a name is invalid or empty, or there are too many.
    pub fn use_only<T: AsRef<str>>(proxies: &[T]) -> Result<TokenScope, Rejection> {
        check_size(proxies, "proxies")?;
        Ok(TokenScope::Proxies(proxies.iter().map(|name| IdentityName::parse(name.as_ref())).collect::<Result<_, _>>()?))
    }

    /// The stored form, such as `read-only shop/api/ shop/shared/`. A path or name contains no space.
    #[must_use]
    pub fn encode(&self) -> String {
        std::iter::once(self.word()).chain(self.items()).collect::<Vec<_>>().join(" ")
    }

    /// Parses the result of [`TokenScope::encode`].
    #[must_use]
    pub fn decode(text: &str) -> Option<TokenScope> {
        let words: Vec<&str> = text.split(' ').collect();
        match words.split_first()? {
            (&READ_ONLY, folders) => TokenScope::new(false, folders).ok(),
            (&NAMES_ONLY, folders) => TokenScope::new(true, folders).ok(),
            (&USE_ONLY, proxies) => TokenScope::use_only(proxies).ok(),
            _ => None,
        }
    }

    /// Whether it includes `capability` on this path. For secrets, it then includes everything that starts with the path.
    pub(crate) fn includes(&self, capability: Capability, path: &str) -> bool {
        let has_path = match self {
            TokenScope::Secrets { folders, .. } => folders.is_empty() || folders.iter().any(|folder| folder.contains(path)),
            TokenScope::Proxies(names) => {
                path.strip_prefix(FOLDER).is_some_and(|rest| names.is_empty() || names.iter().any(|name| name.as_str() == rest))
            }
        };
        has_path && self.has(capability)
    }

    /// Whether it includes `capability` on some path that starts with `prefix`.
    pub(crate) fn includes_some(&self, capability: Capability, prefix: &str) -> bool {
        let has_path_below = match self {
            TokenScope::Secrets { folders, .. } => folders.iter().any(|folder| folder.as_str().starts_with(prefix)),
            TokenScope::Proxies(names) => {
                FOLDER.starts_with(prefix) || names.iter().any(|name| proxy_path(name.as_str()).starts_with(prefix))
            }
        };
        self.includes(capability, prefix) || (has_path_below && self.has(capability))
    }

    /// Whether it includes `capability` anywhere.
    #[must_use]
    pub fn has(&self, capability: Capability) -> bool {
        match self {
            TokenScope::Secrets { is_names_only, .. } => {
                capability == Capability::List || (capability == Capability::Read && !is_names_only)
            }
            TokenScope::Proxies(_) => capability == Capability::Use,
        }
    }

    /// The folders or proxies that it is limited to.
    fn items(&self) -> Vec<&str> {
        match self {
            TokenScope::Secrets { folders, .. } => folders.iter().map(Folder::as_str).collect(),
            TokenScope::Proxies(names) => names.iter().map(IdentityName::as_str).collect(),
        }
    }

    fn word(&self) -> &'static str {
        match self {
            TokenScope::Secrets { is_names_only: true, .. } => NAMES_ONLY,
            TokenScope::Secrets { .. } => READ_ONLY,
            TokenScope::Proxies(_) => USE_ONLY,
        }
    }
}

/// Completes "the token is …".
impl fmt::Display for TokenScope {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items = self.items();
        if items.is_empty() {
            formatter.write_str(self.word())
        } else {
            write!(formatter, "{} and limited to {}", self.word(), items.join(", "))
        }
    }
}

fn check_size<T: AsRef<str>>(items: &[T], what: &str) -> Result<(), Rejection> {
    let count_max = limits::TOKEN_FOLDERS_MAX;
    let bytes_max = limits::TOKEN_FOLDERS_BYTES_MAX;
    if items.len() > count_max || items.iter().map(|item| item.as_ref().len()).sum::<usize>() > bytes_max {
        return Err(Rejection::invalid(format!(
            "a token can be limited to at most {count_max} {what}, of {bytes_max} bytes in all"
        )));
    }
    Ok(())
}
