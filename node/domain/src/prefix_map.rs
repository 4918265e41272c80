//! Finds the keys that a text starts with, without looking at the others.

/// An immutable map in which a key can have several values.
#[derive(Debug)]
pub struct PrefixMap<T> {
    /// Each key with the position of its value. Invariant: sorted.
    keys: Vec<(String, usize)>,
    values: Vec<T>,
}

impl<T> PrefixMap<T> {
    /// The values of all keys that are a prefix of `text`, in insertion order.
    pub fn matching<'a>(&'a self, text: &str) -> impl Iterator<Item = &'a T> + use<'a, T> {
        let mut keys = self.keys.as_slice();
        let mut text = text.as_bytes();
        let mut found = Vec::new();
        while let Some(((key, at), before)) = keys[..keys.partition_point(|(key, _)| key.as_bytes() <= text)].split_last() {
            let shared = key.as_bytes().iter().zip(text).take_while(|(one, other)| one == other).count();
            if shared == key.len() {
                found.push(*at);
            }
            // A smaller key that is a prefix of the text is a prefix of this key too.
            keys = before;
            text = &text[..shared];
        }
        found.sort_unstable();
        found.into_iter().map(move |at| &self.values[at])
    }
}

impl<T> FromIterator<(String, T)> for PrefixMap<T> {
    fn from_iter<I: IntoIterator<Item = (String, T)>>(entries: I) -> PrefixMap<T> {
        let numbered = entries.into_iter().enumerate().map(|(at, (key, value))| ((key, at), value));
        let (mut keys, values): (Vec<_>, Vec<_>) = numbered.unzip();
        keys.sort_unstable();
        PrefixMap { keys, values }
    }
}

impl<T> Default for PrefixMap<T> {
    fn default() -> PrefixMap<T> {
        PrefixMap { keys: Vec::new(), values: Vec::new() }
    }
}
