//! A part of the state with so few rows that each change hashes all of them again.

use super::{Digest, DigestBuilder};
use crate::copy_on_write::CopyOnWrite;
use serde::Serialize;
use std::ops::Deref;

/// Plain data that is hashed as its snapshot rows.
pub(crate) trait Rows {
    type Row: Serialize;

    /// The kind of its rows in the digest.
    const KIND: u8;

    /// Iterates over all snapshot rows.
    fn rows(&self) -> impl Iterator<Item = Self::Row>;

    /// Loads one snapshot row.
    fn load_row(&mut self, row: Self::Row);
}

/// Reads like the `T` that it wraps.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rehashed<T>(CopyOnWrite<T>);

impl<T: Rows + Clone> Rehashed<T> {
    pub(crate) fn change<R>(&mut self, digest: &mut Digest, change: impl FnOnce(&mut T) -> R) -> R {
        self.0.rows().for_each(|row| digest.subtract(T::KIND, &row));
        let outcome = change(&mut self.0);
        self.0.rows().for_each(|row| digest.add(T::KIND, &row));
        outcome
    }

    /// Adds all rows to a digest that is being recomputed.
    pub(crate) fn add_rows(&self, digest: &mut DigestBuilder) {
        self.0.rows().for_each(|row| digest.add(T::KIND, &row));
    }

    /// Loads a snapshot row, which the snapshot's digest already includes.
    pub(crate) fn load_row(&mut self, row: T::Row) {
        self.0.load_row(row);
    }
}

impl<T> Deref for Rehashed<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}
