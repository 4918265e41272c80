//! Changes of maps and sets that keep the digest of the state up to date.

use super::value::ValueId;
use crate::record::Digest;
use imbl::{OrdMap, OrdSet};
use serde::Serialize;

/// The tag of the exposure rows in the state digest.
pub(super) const ROWS: u8 = 245;

/// The entries of one value. `min_key` is the smallest possible second component of a key.
pub(super) fn rows_of<K: Ord + Clone, V: Clone>(
    map: &OrdMap<(ValueId, K), V>,
    value: ValueId,
    min_key: K,
) -> impl Iterator<Item = (&K, &V)> {
    map.range((value, min_key)..).take_while(move |(key, _)| key.0 == value).map(|(key, entry)| (&key.1, entry))
}

pub(super) fn clear<K: Ord + Clone, V: Clone + PartialEq, R: Serialize>(
    map: &mut OrdMap<(ValueId, K), V>,
    (value, min_key): (ValueId, K),
    row: fn((ValueId, K), V) -> R,
    digest: &mut Digest,
) {
    let keys: Vec<K> = rows_of(map, value, min_key).map(|(key, _)| key.clone()).collect();
    for key in keys {
        set(map, (value, key), None, row, digest);
    }
}

pub(super) fn set<K: Ord + Clone, V: Clone + PartialEq, R: Serialize>(
    map: &mut OrdMap<K, V>,
    key: K,
    new: Option<V>,
    row: fn(K, V) -> R,
    digest: &mut Digest,
) {
    if map.get(&key) == new.as_ref() {
        return;
    }
    let old = match new {
        Some(new) => {
            digest.add(ROWS, &row(key.clone(), new.clone()));
            map.insert(key.clone(), new)
        }
        None => map.remove(&key),
    };
    if let Some(old) = old {
        digest.subtract(ROWS, &row(key, old));
    }
}

pub(super) fn set_member<K: Ord + Clone, R: Serialize>(
    members: &mut OrdSet<K>,
    key: K,
    is_member: bool,
    row: fn(K) -> R,
    digest: &mut Digest,
) {
    if members.remove(&key).is_some() {
        digest.subtract(ROWS, &row(key.clone()));
    }
    if is_member {
        digest.add(ROWS, &row(key.clone()));
        members.insert(key);
    }
}

/// Gives `to` the entries of `from` that it lacks.
pub(super) fn copy<K: Ord + Clone, V: Clone + PartialEq, R: Serialize>(
    map: &mut OrdMap<(ValueId, K), V>,
    (from, min_key): (ValueId, K),
    to: ValueId,
    row: fn((ValueId, K), V) -> R,
    digest: &mut Digest,
) {
    let copied = rows_of(map, from, min_key).map(|(key, entry)| ((to, key.clone()), entry.clone()));
    for (key, entry) in copied.filter(|(key, _)| !map.contains_key(key)).collect::<Vec<_>>() {
        set(map, key, Some(entry), row, digest);
    }
}

/// Changes a set that is derived from rows.
pub(super) fn update_index<K: Ord + Clone>(members: &mut OrdSet<K>, key: K, is_member: bool) {
    match (members.contains(&key), is_member) {
        (false, true) => members.insert(key),
        (true, false) => members.remove(&key),
        _ => None,
    };
}
