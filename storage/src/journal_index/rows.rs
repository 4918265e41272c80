//! Row encoding for the index. Sorted lists are split into rows, so that a query reads only those that it needs.

use lz4_flex::block::compress_prepend_size;
use proto_record::codec::{self, Kind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::num::Wrapping;
use std::ops::{AddAssign, Range, Sub};

/// Maximum decompressed size of a row. No valid row is larger.
const ROW_BYTES_MAX: usize = 64 << 20;

/// Serializes a row, without compression.
pub(super) fn encode<T: Serialize>(row: &T) -> Vec<u8> {
    codec::encode(Kind::Row, row)
}

pub(super) fn decode<T: DeserializeOwned>(encoded: &[u8]) -> Result<T, String> {
    codec::decode(Kind::Row, encoded).map_err(|error| error.to_string())
}

pub(super) fn compress(encoded: &[u8]) -> Vec<u8> {
    compress_prepend_size(encoded)
}

pub(super) fn decompress(row: &[u8]) -> Result<Vec<u8>, String> {
    crate::lz4::decompress(row, ROW_BYTES_MAX).map_err(|why| format!("it {why}"))
}

/// Splits a list into rows. Each row ends with the entry that brings its weight to `weight_max` or more.
pub(super) fn split_rows<T>(entries: impl IntoIterator<Item = T>, weight_max: usize, weigh: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut rows: Vec<Vec<T>> = Vec::new();
    let mut weight = weight_max;
    for entry in entries {
        if weight >= weight_max {
            rows.push(Vec::new());
            weight = 0;
        }
        weight += weigh(&entry);
        rows.last_mut().expect("the first entry begins a row").push(entry);
    }
    rows
}

/// Returns the rows of a sorted list that may contain a target. `firsts` has the first entry of each row. The predicates say
/// whether an entry sorts before or after the target.
pub(super) fn candidate_rows<T>(firsts: &[T], is_before: impl Fn(&T) -> bool, is_after: impl Fn(&T) -> bool) -> Range<usize> {
    let start = firsts.partition_point(is_before).saturating_sub(1);
    start..firsts.partition_point(|first| !is_after(first)).max(start)
}

/// Encodes ascending numbers as their differences, which serialize to fewer bytes.
pub(super) fn delta_encode<N: Copy + Default>(numbers: &[N]) -> impl Iterator<Item = N>
where
    Wrapping<N>: Sub<Output = Wrapping<N>>,
{
    numbers.iter().scan(N::default(), |last, number| Some((Wrapping(*number) - Wrapping(std::mem::replace(last, *number))).0))
}

/// The inverse of [`delta_encode`].
pub(super) fn delta_decode<N: Copy + Default>(deltas: &[N]) -> impl Iterator<Item = N>
where
    Wrapping<N>: AddAssign<N>,
{
    deltas.iter().scan(Wrapping(N::default()), |sum, delta| {
        *sum += *delta;
        Some(sum.0)
    })
}

/// Many texts in one allocation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Texts {
    joined: String,
    lengths: Vec<u32>,
}

impl Texts {
    /// Iterates over the texts in order. Stops early at an invalid length.
    pub(super) fn iter(&self) -> impl Iterator<Item = &str> {
        self.lengths.iter().scan(self.joined.as_str(), |rest, length| {
            let text;
            (text, *rest) = rest.split_at_checked(*length as usize)?;
            Some(text)
        })
    }
}

impl<'a> FromIterator<&'a str> for Texts {
    fn from_iter<I: IntoIterator<Item = &'a str>>(all: I) -> Texts {
        let mut texts = Texts::default();
        for text in all {
            texts.joined.push_str(text);
            texts.lengths.push(text.len() as u32);
        }
        texts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_reads_back_and_one_that_claims_too_much_is_refused() {
        let row: Vec<(u32, String)> = (0..500).map(|number| (number, format!("text {}", number / 7))).collect();
        let mut packed = compress(&encode(&row));
        assert_eq!(decode::<Vec<(u32, String)>>(&decompress(&packed).unwrap()), Ok(row));
        packed[..4].copy_from_slice(&u32::MAX.to_le_bytes());
        assert!(decompress(&packed).unwrap_err().starts_with("it claims"));
    }

    #[test]
    fn what_is_looked_for_is_in_the_rows_that_may_hold_it() {
        // 30 stands several times, at the end of one row and at the start of the next two.
        let rows = split_rows([10, 20, 30, 30, 30, 30, 40], 3, |_| 1);
        assert_eq!(rows, [vec![10, 20, 30], vec![30, 30, 30], vec![40]]);
        let firsts: Vec<u32> = rows.iter().map(|row| row[0]).collect();
        let rows_with = |wanted: u32| candidate_rows(&firsts, |first| *first < wanted, |first| *first > wanted);
        assert_eq!([5, 10, 20, 30, 35, 40, 50].map(rows_with), [0..0, 0..1, 0..1, 0..2, 1..2, 1..3, 2..3]);
        assert_eq!(candidate_rows(&[] as &[u32], |_| true, |_| false), 0..0);
    }

    #[test]
    fn steps_lead_back_to_their_numbers() {
        let numbers = [0_u16, 0, 7, 300, 65_535];
        let stepped: Vec<_> = delta_encode(&numbers).collect();
        assert_eq!(stepped, [0, 0, 7, 293, 65_235]);
        assert_eq!(delta_decode(&stepped).collect::<Vec<_>>(), numbers);
    }

    #[test]
    fn texts_read_back_and_end_at_a_length_that_cuts_a_letter() {
        let mut texts: Texts = ["db", "", "zoë"].into_iter().collect();
        assert_eq!(texts.iter().collect::<Vec<_>>(), ["db", "", "zoë"]);
        texts.lengths[2] = 3;
        assert_eq!(texts.iter().count(), 2);
    }
}
