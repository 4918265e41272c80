//! Builds a persistent map in bulk, with little unused space.

use imbl::OrdMap;

/// Entries that are inserted together. They stay in the processor's cache between the two passes over them.
const RUN_ENTRIES: usize = 1024;

/// A map with nearly full leaves if the entries are sorted. Inserting them in that order would leave each leaf half empty, so every
/// second one is inserted later.
pub(crate) fn dense_map<K: Ord + Clone, V: Clone>(entries: impl IntoIterator<Item = (K, V)>) -> OrdMap<K, V> {
    let (mut map, mut skipped) = (OrdMap::new(), Vec::new());
    for (position, (key, value)) in entries.into_iter().enumerate() {
        if position % 2 == 0 {
            map.insert(key, value);
        } else {
            skipped.push((key, value));
        }
        if skipped.len() == RUN_ENTRIES / 2 {
            map.extend(skipped.drain(..));
        }
    }
    map.extend(skipped);
    map
}
