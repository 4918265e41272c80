//! A box that hides its content from the compiler's `Send` and `Sync` checks, to save build time.
//!
//! The compiler checks every type inside a struct again for each future that holds the struct. For the types that reach the whole
//! node, that took a quarter of the time to build their users. The check stops at a trait object. Each access costs an indirect call.

use std::borrow::Borrow;
use std::ops::Deref;

/// Owns a `T`, and dereferences to it.
pub struct Opaque<T>(Box<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub fn new(content: T) -> Opaque<T> {
        Opaque(Box::new(content))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
