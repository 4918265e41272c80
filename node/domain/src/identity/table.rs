//! An ordered table that updates the state digest with each change.

use crate::record::Digest;
use imbl::OrdMap;
use serde::Serialize;
use std::borrow::Borrow;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

/// Row kinds in the digest. Identities use 32 to 63.
pub(super) mod row {
    pub(in crate::identity) const USER: u8 = 32;
    pub(in crate::identity) const MACHINE: u8 = 33;
    pub(in crate::identity) const SECRET_ID: u8 = 34;
    pub(in crate::identity) const WRAPPED: u8 = 35;
    pub(in crate::identity) const CERT_ROLE: u8 = 36;
    pub(in crate::identity) const ISSUER: u8 = 37;
    pub(in crate::identity) const WRAP_SOURCE: u8 = 38;
    pub(in crate::identity) const SECRET_ID_OPTIONS: u8 = 39;
    pub(in crate::identity) const CUBBYHOLE: u8 = 40;
    pub(in crate::identity) const TOKEN_ATTRIBUTES: u8 = 41;
    pub(in crate::identity) const GROUPS_CLAIM: u8 = 45;
}

/// The rows of one kind. It is a persistent map, so cloning is cheap.
#[derive(Clone, Debug)]
pub(super) struct Table<K: Ord, V> {
    kind: u8,
    rows: OrdMap<K, Arc<V>>,
}

impl<K: Ord + Clone, V: Serialize + Clone> Table<K, V> {
    pub(super) fn new(kind: u8) -> Table<K, V> {
        Table { kind, rows: OrdMap::new() }
    }

    pub(super) fn find(&self, key: &K) -> Option<&Arc<V>> {
        self.rows.get(key)
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Arc<V>> {
        self.rows.values()
    }

    /// The rows from this key on.
    pub(super) fn values_from<'a>(&'a self, key: &K) -> impl Iterator<Item = &'a Arc<V>> + use<'a, K, V> {
        self.rows.range(key.clone()..).map(|(_, row)| row)
    }

    /// The rows with a key of at least `text`.
    pub(super) fn starting_at<'a>(&'a self, text: &'a str) -> impl Iterator<Item = &'a Arc<V>>
    where
        K: Borrow<str>,
    {
        self.rows.range::<_, str>((Included(text), Unbounded)).map(|(_, row)| row)
    }

    /// Loads a snapshot row without updating the digest.
    pub(super) fn load_row(&mut self, key: K, value: Arc<V>) {
        self.rows.insert(key, value);
    }

    /// Inserts a row. Fails if the key exists.
    pub(super) fn add(&mut self, key: K, value: V, digest: &mut Digest) -> Result<(), &'static str> {
        if self.rows.contains_key(&key) {
            return Err("its row is there already");
        }
        self.put(key, value, digest);
        Ok(())
    }

    /// Inserts or replaces a row.
    pub(super) fn put(&mut self, key: K, value: V, digest: &mut Digest) {
        digest.add(self.kind, &value);
        if let Some(old) = self.rows.insert(key, Arc::new(value)) {
            digest.subtract(self.kind, &*old);
        }
    }

    pub(super) fn change(&mut self, key: &K, digest: &mut Digest, change: impl FnOnce(&mut V)) -> Result<(), &'static str> {
        let slot = self.rows.get_mut(key).ok_or("its row does not exist")?;
        digest.subtract(self.kind, &**slot);
        let row = Arc::make_mut(slot);
        change(row);
        digest.add(self.kind, &*row);
        Ok(())
    }

    pub(super) fn remove(&mut self, key: &K, digest: &mut Digest) -> Result<Arc<V>, &'static str> {
        let old = self.rows.remove(key).ok_or("its row does not exist")?;
        digest.subtract(self.kind, &*old);
        Ok(old)
    }

    pub(super) fn remove_if_present(&mut self, key: &K, digest: &mut Digest) {
        if let Some(old) = self.rows.get(key).cloned() {
            self.rows.remove(key);
            digest.subtract(self.kind, &*old);
        }
    }

    pub(super) fn add_rows(&self, digest: &mut Digest) {
        self.rows.values().for_each(|row| digest.add(self.kind, &**row));
    }
}
