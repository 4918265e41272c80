//! Record counts for a period, summed over the server's response pages or over the records of an export.

use std::collections::BTreeMap;

use proto_client::{Client, v1};
use proto_record::leaf::Leaf;

use super::{catalog::Question, cluster_state::Names};
use crate::{
    commands::audit::evidence::operation_name,
    exit::{ErrorContext, Failure},
    settings::Session,
};

/// How many of a question's newest records get a proof if they are exceptions. Otherwise `EXAMPLES_MAX` applies.
const EXCEPTIONS_MAX: usize = 20;
const EXAMPLES_MAX: usize = 2;
const DAY_US: u64 = 86_400_000_000;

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

impl Group {
    /// Counts one record of an export.
    pub(super) fn add(&mut self, leaf: &Leaf<'_>) {
        self.count += 1;
        *self.days.entry((leaf.stamp_us / DAY_US) as u32).or_default() += 1;
        *self.actors.entry(leaf.actor.to_owned()).or_default() += 1;
        self.first.get_or_insert(leaf.seq);
        self.newest.push(leaf.seq);
        self.newest.drain(..self.newest.len().saturating_sub(EXCEPTIONS_MAX));
    }
}

#[derive(Default)]
pub(super) struct Counts {
    /// By operation and outcome.
    pub(super) groups: BTreeMap<(String, String), Group>,
    /// The oldest record that the cluster has.
    pub(super) oldest: u64,
}

impl Counts {
    /// Fetches the counts. Also returns the rest of the first page, which describes the cluster's state. Adds the actors' display
    /// names to `names`.
    pub(super) async fn fetch(
        session: &Session,
        client: &Client,
        mut request: v1::SummarizeRequest,
        names: &mut Names,
    ) -> Result<(Counts, v1::SummarizeResponse), Failure> {
        let mut counts = Counts::default();
        let bar = session.out.progress(request.to_seq, "counting");
        let mut first_page = v1::SummarizeResponse::default();
        loop {
            let mut page = client.proofs().summarize(request).await.context(|| "count the records of the period".to_owned())?;
            let named = page.groups.iter().flat_map(|group| &group.actors).filter(|entry| !entry.actor_name.is_empty());
            names.extend(named.map(|entry| (entry.actor.clone(), entry.actor_name.clone())));
            page.groups.drain(..).for_each(|group| counts.add(group));
            let next_seq = page.next_seq;
            if request.from_seq == 0 {
                counts.oldest = page.oldest_seq;
                first_page = page;
            }
            if next_seq == 0 {
                bar.finish_and_clear();
                return Ok((counts, first_page));
            }
            request.from_seq = next_seq;
            bar.set_position(next_seq);
        }
    }

    fn add(&mut self, page: v1::RecordGroup) {
        // Named by this release, as a recount names it, even if the server is newer.
        let operation = u16::try_from(page.operation_number).map_or(page.operation, operation_name);
        let group = self.groups.entry((operation, page.outcome)).or_default();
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

    /// The number of successful records of one operation.
    pub(super) fn done(&self, operation: &str) -> u64 {
        self.groups.get(&(operation.to_owned(), "done".to_owned())).map_or(0, |group| group.count)
    }

    pub(super) fn matching(&self, question: &Question) -> Vec<(&(String, String), &Group)> {
        self.groups.iter().filter(|((operation, outcome), _)| question.matches(operation, outcome)).collect()
    }

    /// Returns the numbers of the records to prove for a question, in ascending order.
    pub(super) fn evidence(&self, question: &Question) -> Vec<u64> {
        let groups = self.matching(question);
        let mut records: Vec<u64> = groups.iter().flat_map(|(_, group)| group.newest.iter().copied()).collect();
        records.sort_unstable();
        records.drain(..records.len().saturating_sub(if question.exception { EXCEPTIONS_MAX } else { EXAMPLES_MAX }));
        if !question.exception {
            // The newest of each operation, so that a frequent one does not hide a rare one.
            records.extend(groups.iter().filter_map(|(_, group)| group.newest.last()));
            records.extend(groups.iter().filter_map(|(_, group)| group.first).min());
            records.sort_unstable();
            records.dedup();
        }
        records
    }
}
