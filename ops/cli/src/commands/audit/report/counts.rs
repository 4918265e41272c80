//! The counts of a period, added up over the pages of the server.

use std::collections::BTreeMap;

use proto_client::{Client, v1};

use super::catalog::Question;
use crate::{
    exit::{Doing, Failure},
    settings::Session,
};

/// Records that get a proof: the newest exceptions of a question, or the first and newest examples of another one.
const EXCEPTIONS_MAX: usize = 20;
const EXAMPLES_MAX: usize = 2;

/// The records with one operation and one outcome.
#[derive(Default)]
pub(super) struct Group {
    pub(super) count: u64,
    /// By days since 1970.
    pub(super) days: BTreeMap<u32, u64>,
    pub(super) actors: BTreeMap<String, u64>,
    first: Option<u64>,
    newest: Vec<u64>,
}

#[derive(Default)]
pub(super) struct Counts {
    /// By operation and outcome.
    pub(super) groups: BTreeMap<(String, String), Group>,
    /// The oldest record that the cluster has.
    pub(super) oldest: u64,
    pub(super) copies: Vec<v1::StoreCopyCount>,
}

impl Counts {
    pub(super) async fn fetch(session: &Session, client: &Client, mut request: v1::SummarizeRequest) -> Result<Counts, Failure> {
        let (mut counts, bar) = (Counts::default(), session.out.progress(request.to_seq, "counting"));
        loop {
            let page = client.proofs().summarize(request).await.doing(|| "count the records of the period".to_owned())?;
            page.groups.into_iter().for_each(|group| counts.add(group));
            if request.from_seq == 0 {
                (counts.oldest, counts.copies) = (page.oldest_seq, page.copies);
            }
            if page.next_seq == 0 {
                bar.finish_and_clear();
                return Ok(counts);
            }
            request.from_seq = page.next_seq;
            bar.set_position(page.next_seq);
        }
    }

    fn add(&mut self, page: v1::RecordGroup) {
        let group = self.groups.entry((page.operation, page.outcome)).or_default();
        group.count += page.count;
        for day in page.days {
            *group.days.entry(day.day).or_default() += day.count;
        }
        for actor in page.actors {
            *group.actors.entry(actor.actor).or_default() += actor.count;
        }
        group.first.get_or_insert(page.first_seq);
        group.newest.extend(page.newest_seqs);
        group.newest.drain(..group.newest.len().saturating_sub(EXCEPTIONS_MAX));
    }

    pub(super) fn matching(&self, question: &Question) -> Vec<(&(String, String), &Group)> {
        self.groups.iter().filter(|((operation, outcome), _)| question.matches(operation, outcome)).collect()
    }

    /// The records that are proven for a question, in order.
    pub(super) fn evidence(&self, question: &Question) -> Vec<u64> {
        let groups = self.matching(question);
        let mut records: Vec<u64> = groups.iter().flat_map(|(_, group)| group.newest.iter().copied()).collect();
        records.sort_unstable();
        records.drain(..records.len().saturating_sub(if question.exception { EXCEPTIONS_MAX } else { EXAMPLES_MAX }));
        let first = groups.iter().filter_map(|(_, group)| group.first).min();
        if let Some(first) = first.filter(|first| !question.exception && !records.contains(first)) {
            records.insert(0, first);
        }
        records
    }
}
