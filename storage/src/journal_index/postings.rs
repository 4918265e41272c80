//! Posting lists: for each term, the ascending numbers of the rows or records that have it.
//!
//! A row holds the lists of many terms in two flat vectors, so that reading it takes two allocations however many terms it has.

use super::rows::{delta_decode, delta_encode, split_rows};
use serde::{Deserialize, Serialize};

/// Target count of terms plus numbers in a row. A list is never split, so the last one may exceed it.
const ITEMS_PER_ROW: usize = 2048;

/// One row of posting lists.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Postings {
    /// Terms, ascending, each with the length of its list.
    terms: Vec<(u32, u32)>,
    /// All lists, each delta-encoded, concatenated.
    steps: Vec<u16>,
}

impl Postings {
    /// Packs lists into rows. The terms, and the numbers in each list, must be ascending.
    pub(super) fn rows(lists: impl IntoIterator<Item = (u32, Vec<u16>)>) -> Vec<Postings> {
        let row = |lists: Vec<(u32, Vec<u16>)>| Postings {
            terms: lists.iter().map(|(term, list)| (*term, list.len() as u32)).collect(),
            steps: lists.iter().flat_map(|(_, list)| delta_encode(list)).collect(),
        };
        split_rows(lists, ITEMS_PER_ROW, |(_, list)| 1 + list.len()).into_iter().map(row).collect()
    }

    /// The term that the row begins with.
    pub(super) fn first(&self) -> u32 {
        self.terms.first().map_or(0, |(term, _)| *term)
    }

    /// Returns a term's list, which is empty if the row lacks the term.
    ///
    /// # Errors
    /// If the row is truncated.
    pub(super) fn list(&self, wanted: u32) -> Result<Vec<u16>, String> {
        let Ok(at) = self.terms.binary_search_by_key(&wanted, |(term, _)| *term) else { return Ok(Vec::new()) };
        let start: usize = self.terms[..at].iter().map(|(_, length)| *length as usize).sum();
        let list =
            self.steps.get(start..start + self.terms[at].1 as usize).ok_or("a posting list of the journal index is truncated")?;
        Ok(delta_decode(list).collect())
    }
}

/// Keeps those of the ascending `numbers` that are among the ascending `others`.
pub(super) fn intersect(numbers: &mut Vec<u16>, others: &[u16]) {
    let mut others = others.iter().peekable();
    numbers.retain(|number| {
        while others.next_if(|other| *other < number).is_some() {}
        others.peek() == Some(&number)
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_list_is_found_in_the_row_that_its_term_leads_to() {
        let list = |term: u32| (0..=u16::MAX).step_by(1 + (term as usize * 37) % 9000).collect::<Vec<_>>();
        let rows = Postings::rows((0..600).map(|term| (term * 2, list(term))));
        assert!(rows.len() > 2);
        for term in 0..600 {
            let row = &rows[rows.partition_point(|row| row.first() <= term * 2) - 1];
            assert_eq!((row.list(term * 2), row.list(term * 2 + 1)), (Ok(list(term)), Ok(Vec::new())));
        }
    }

    #[test]
    fn a_row_that_is_shorter_than_its_terms_say_is_damaged() {
        assert!(Postings { terms: vec![(7, 3)], steps: vec![1, 1] }.list(7).is_err());
    }

    #[test]
    fn an_intersection_has_what_both_lists_have() {
        let mut numbers = vec![1, 4, 5, 9, 12];
        intersect(&mut numbers, &[0, 4, 6, 9, 10]);
        assert_eq!(numbers, [4, 9]);
    }
}
