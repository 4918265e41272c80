//! Encodes a hash or an id eight bytes at a time, for `#[serde(with)]`. The result is the same as without it.
//!
//! serde visits an array byte by byte, which is most of the cost of encoding a version. Its only call for a run of bytes adds a
//! length, and bincode shortens integers. An `f64` is the one type that bincode copies as it is, in little-endian order, so it
//! carries the bytes here. Nothing computes with it, and Rust preserves the bits of a float that is only moved.

use serde::de::{Error, SeqAccess, Visitor};
use serde::ser::SerializeTuple;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

const WORD_BYTES: usize = size_of::<f64>();

pub(crate) fn serialize<S: Serializer, const N: usize>(bytes: &[u8; N], serializer: S) -> Result<S::Ok, S::Error>
where
    [u8; N]: Serialize,
{
    if serializer.is_human_readable() {
        return Serialize::serialize(bytes, serializer);
    }
    let mut words = serializer.serialize_tuple(word_count::<N>())?;
    for word in bytes.as_chunks::<WORD_BYTES>().0 {
        words.serialize_element(&f64::from_le_bytes(*word))?;
    }
    words.end()
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>, const N: usize>(deserializer: D) -> Result<[u8; N], D::Error>
where
    [u8; N]: Deserialize<'de>,
{
    if deserializer.is_human_readable() {
        return <[u8; N] as Deserialize<'de>>::deserialize(deserializer);
    }
    deserializer.deserialize_tuple(word_count::<N>(), WordsVisitor::<N>)
}

fn word_count<const N: usize>() -> usize {
    const { assert!(N.is_multiple_of(WORD_BYTES)) };
    N / WORD_BYTES
}

struct WordsVisitor<const N: usize>;

impl<'de, const N: usize> Visitor<'de> for WordsVisitor<N> {
    type Value = [u8; N];

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{N} bytes")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut words: A) -> Result<[u8; N], A::Error> {
        let mut bytes = [0; N];
        for (index, chunk) in bytes.as_chunks_mut::<WORD_BYTES>().0.iter_mut().enumerate() {
            let word: f64 = words.next_element()?.ok_or_else(|| A::Error::invalid_length(index * WORD_BYTES, &self))?;
            *chunk = word.to_le_bytes();
        }
        Ok(bytes)
    }
}
