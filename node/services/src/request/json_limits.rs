//! Limits on the shape of a JSON document, checked in one pass before it is parsed.
//!
//! A parsed tree takes up to 200 times the memory of its text. This scan keeps only a counter for each open bracket, and stops at the
//! first limit. It does not validate: text that is not JSON is left for the parser to refuse.

use node_domain::limits::{VALUE_BYTES_MAX, VALUE_DEPTH_MAX, VALUE_ELEMENTS_MAX, VALUE_OBJECTS_MAX};
use std::fmt;

/// The most that a document may contain.
#[derive(Clone, Copy, Debug)]
pub struct JsonLimits {
    /// Bytes without whitespace between tokens. An escape sequence counts as one.
    pub bytes: usize,
    pub depth: usize,
    pub values: usize,
    pub objects: usize,
    /// Members of one object.
    pub members: usize,
    /// Items of one list.
    pub items: usize,
}

/// Which limit was exceeded, with its size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excess {
    Bytes(usize),
    Depth(usize),
    Values(usize),
    Objects(usize),
    Members(usize),
    Items(usize),
}

impl fmt::Display for Excess {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Excess::Bytes(max) => write!(formatter, "more than {max} bytes"),
            Excess::Depth(max) => write!(formatter, "more than {max} levels of nesting"),
            Excess::Values(max) => write!(formatter, "more than {max} JSON values"),
            Excess::Objects(max) => write!(formatter, "more than {max} JSON objects"),
            Excess::Members(max) => write!(formatter, "an object with more than {max} members"),
            Excess::Items(max) => write!(formatter, "a list with more than {max} items"),
        }
    }
}

/// What documents have used of their limits. Several documents can share one count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    bytes: usize,
    values: usize,
    objects: usize,
}

impl JsonLimits {
    /// All fields of one secret value together.
    pub const FIELDS: JsonLimits = JsonLimits {
        bytes: VALUE_BYTES_MAX,
        depth: VALUE_DEPTH_MAX,
        values: VALUE_ELEMENTS_MAX,
        objects: VALUE_OBJECTS_MAX,
        members: VALUE_OBJECTS_MAX,
        items: VALUE_ELEMENTS_MAX,
    };

    /// # Errors
    /// The first limit that the document exceeds.
    pub fn check(&self, json: &[u8]) -> Result<(), Excess> {
        self.add(json, &mut Counts::default())
    }

    /// As `check`, for one of several documents that share the limits.
    ///
    /// # Errors
    /// The first limit that the documents exceed.
    pub fn add(&self, json: &[u8], counts: &mut Counts) -> Result<(), Excess> {
        // For each open bracket: how many more entries it may have, and the error for exceeding that.
        let mut open: Vec<(usize, Excess)> = Vec::new();
        let mut at = 0;
        counts.values += 1;
        while at < json.len() {
            let byte = json[at];
            at += 1;
            match byte {
                b' ' | b'\t' | b'\r' | b'\n' => continue,
                b'"' => at = self.skip_string(json, at, counts),
                b'{' | b'[' => {
                    let is_object = byte == b'{';
                    counts.objects += usize::from(is_object);
                    counts.values += 1;
                    let (max, excess) = if is_object {
                        (self.members, Excess::Members(self.members))
                    } else {
                        (self.items, Excess::Items(self.items))
                    };
                    open.push((max.saturating_sub(1), excess));
                    if open.len() > self.depth {
                        return Err(Excess::Depth(self.depth));
                    }
                }
                b'}' | b']' => drop(open.pop()),
                b',' => {
                    counts.values += 1;
                    match open.last_mut() {
                        Some((0, excess)) => return Err(*excess),
                        Some((left, _)) => *left -= 1,
                        None => {}
                    }
                }
                _ => {}
            }
            counts.bytes += 1;
            if counts.bytes > self.bytes {
                return Err(Excess::Bytes(self.bytes));
            } else if counts.values > self.values {
                return Err(Excess::Values(self.values));
            } else if counts.objects > self.objects {
                return Err(Excess::Objects(self.objects));
            }
        }
        Ok(())
    }

    /// The position after the string whose content starts at `at`, or where it has become too long.
    fn skip_string(&self, json: &[u8], mut at: usize, counts: &mut Counts) -> usize {
        while at < json.len() && counts.bytes <= self.bytes {
            let (length, counted) = match json[at] {
                b'"' => return at + 1,
                b'\\' if is_unicode_escape(&json[at..]) => (6, 1),
                b'\\' => (2, 1),
                _ => {
                    let plain = memchr::memchr2(b'"', b'\\', &json[at..]).unwrap_or(json.len() - at);
                    (plain, plain)
                }
            };
            at += length;
            counts.bytes += counted;
        }
        at
    }
}

fn is_unicode_escape(text: &[u8]) -> bool {
    matches!(text, [_, b'u', a, b, c, d, ..] if a.is_ascii_hexdigit() && b.is_ascii_hexdigit() && c.is_ascii_hexdigit() && d.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use storage_crypto::SeededEntropy;
    use storage_crypto::entropy::random;

    const SMALL: JsonLimits = JsonLimits { bytes: 40, depth: 3, values: 9, objects: 3, members: 2, items: 4 };

    #[test]
    fn each_limit_is_reached_but_not_exceeded() {
        for (most, more, excess) in [
            ("[[[1]]]", "[[[[1]]]]", Excess::Depth(3)),
            ("[1,2,3,4]", "[1,2,3,4,5]", Excess::Items(4)),
            (r#"{"a":1,"b":2}"#, r#"{"a":1,"b":2,"c":3}"#, Excess::Members(2)),
            ("[{},{},{}]", "[{},{},{},{}]", Excess::Objects(3)),
            ("[[1,2,3],[1,2,3]]", "[[1,2,3],[1,2,3,4]]", Excess::Values(9)),
            (&format!("  \"{}\"  ", "\\u00e4".repeat(39)), &format!("\"{}\"", "a".repeat(40)), Excess::Bytes(40)),
        ] {
            assert_eq!((SMALL.check(most.as_bytes()), SMALL.check(more.as_bytes())), (Ok(()), Err(excess)), "{most}");
        }
    }

    /// A random document with its depth. Its strings are full of what the scan must not count.
    fn document(dice: &SeededEntropy, levels_left: usize) -> (Value, usize) {
        let [kind, count] = random::<2>(dice).map(usize::from);
        if levels_left == 0 || kind % 3 == 0 {
            return (json!(["[{,", "\\", "\"]", "\\\"[", "\u{1}{"][count % 5]), 0);
        }
        let (values, depths): (Vec<_>, Vec<_>) = (0..count % 4).map(|_| document(dice, levels_left - 1)).unzip();
        let named = |(at, value)| (format!("{{\"{at}"), value);
        let value =
            if kind % 3 == 1 { values.into() } else { Value::Object(values.into_iter().enumerate().map(named).collect()) };
        (value, 1 + depths.into_iter().max().unwrap_or(0))
    }

    #[test]
    fn the_depth_is_that_of_the_parsed_tree_and_no_prefix_panics() {
        let dice = SeededEntropy::new(35);
        for _ in 0..300 {
            let (value, depth) = document(&dice, 5);
            let text = value.to_string().into_bytes();
            let within = |depth| JsonLimits { depth, ..JsonLimits::FIELDS }.check(&text).is_ok();
            assert!(within(depth) && (depth == 0 || !within(depth - 1)), "{value}");
            assert!((0..text.len().min(60)).all(|end| JsonLimits::FIELDS.check(&text[..end]).is_ok()), "{value}");
        }
    }
}
