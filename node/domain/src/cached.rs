//! A value that is derived from a part of the state when it is first needed.

use std::fmt;
use std::sync::{Arc, OnceLock};

/// Clones of a state share the value until one of them changes its source and calls [`Cached::invalidate`]. It is in no snapshot or digest.
pub(crate) struct Cached<T>(Arc<OnceLock<T>>);

impl<T> Cached<T> {
    pub(crate) fn get(&self, compute: impl FnOnce() -> T) -> &T {
        self.0.get_or_init(compute)
    }

    /// Other clones keep their value.
    pub(crate) fn invalidate(&mut self) {
        *self = Cached::default();
    }
}

impl<T> Default for Cached<T> {
    fn default() -> Cached<T> {
        Cached(Arc::default())
    }
}

impl<T> Clone for Cached<T> {
    fn clone(&self) -> Cached<T> {
        Cached(self.0.clone())
    }
}

impl<T> fmt::Debug for Cached<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Cached")
    }
}
