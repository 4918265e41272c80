//! A part of the state that clones share until one of them changes it.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// Reads and changes like the `T` that it wraps.
///
/// A node clones its state after every batch, and most batches change only secrets. The other parts are hundreds of persistent
/// maps, which this clones with one reference count. Any mutable access copies a shared `T`, so code that runs for every record
/// must take one only when it has something to change.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopyOnWrite<T>(Arc<T>);

impl<T> Deref for CopyOnWrite<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for CopyOnWrite<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}
