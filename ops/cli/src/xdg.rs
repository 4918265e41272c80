//! The user's directories for Holdfast's settings, state and caches.

use std::path::{Path, PathBuf};

/// Looks up an environment variable. Tests inject their own.
pub(crate) type EnvLookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// `$XDG_STATE_HOME/holdfast`.
pub(crate) fn state_home() -> Option<PathBuf> {
    xdg_dir(&|name| std::env::var(name).ok(), "XDG_STATE_HOME", ".local/state")
}

/// `$XDG_CACHE_HOME/holdfast`.
pub(crate) fn cache_home() -> Option<PathBuf> {
    xdg_dir(&|name| std::env::var(name).ok(), "XDG_CACHE_HOME", ".cache")
}

/// Returns `$XDG_…_HOME/holdfast`. If that variable is unset, uses `fallback` under the home directory.
pub(crate) fn xdg_dir(variables: EnvLookup<'_>, name: &str, fallback: &str) -> Option<PathBuf> {
    let configured = variables(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    let base =
        configured.or_else(|| variables("HOME").filter(|home| !home.is_empty()).map(|home| Path::new(&home).join(fallback)))?;
    Some(base.join("holdfast"))
}
