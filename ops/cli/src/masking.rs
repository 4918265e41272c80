//! Hides secret values in the output of programs. `run`, `pipeline run` and the GitHub Action all use this module.
//!
//! | module | job |
//! |---|---|
//! | `values` | which parts of a secret are hidden |
//! | `line_masks` | their encodings, for a CI runner that masks its log itself |
//!
//! The crate `proto-mask` replaces them in a stream.

mod line_masks;
mod values;

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

pub(crate) use proto_mask::{Masker, Patterns, VALUE_BYTES_MIN};

pub(crate) use self::{line_masks::line_masks, values::values_to_mask};
use crate::output::Output;

/// Which output the user expects masking to change. Both streams are always masked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Any, because the user explicitly requested masking.
    All,
    /// Only logs, because masking is on by default. A change to the data of a file or a pipeline fails the command.
    Logs,
}

/// The values to hide in a program's output. Clones share them.
#[derive(Clone)]
pub(crate) struct Mask {
    /// Receives notes and warnings about masking.
    pub(crate) out: Output,
    pub(crate) scope: Scope,
    patterns: Arc<RwLock<Patterns>>,
}

impl Mask {
    pub(crate) fn new(out: &Output, scope: Scope, values: impl IntoIterator<Item: AsRef<[u8]>>) -> Mask {
        Mask { out: out.clone(), scope, patterns: Arc::new(RwLock::new(Patterns::new(values))) }
    }

    /// Replaces the values while the program runs.
    pub(crate) fn set(&self, values: impl IntoIterator<Item: AsRef<[u8]>>) {
        let patterns = Patterns::new(values);
        *self.patterns.write().unwrap_or_else(PoisonError::into_inner) = patterns;
    }

    pub(crate) fn patterns(&self) -> RwLockReadGuard<'_, Patterns> {
        self.patterns.read().unwrap_or_else(PoisonError::into_inner)
    }
}
