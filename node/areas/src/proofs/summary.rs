//! Counts the records of a period by operation and outcome. A report is composed of these counts.

use super::records::{Records, offload};
use super::{checks, copies};
use bytes::Bytes;
use node_core::status::Refused;
use node_domain::State;
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::policy::ROOT;
use node_domain::token::Token;
use node_services::api::audit;
use node_services::api::audit::coverage::{self, SearchDepth};
use node_services::request::{Caller, ServiceContext};
use proto::v1;
use proto_record::leaf::{Leaf, LeafError, Outcome};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The time budget of one page, well within the deadline of a call.
const PAGE_TIME: Duration = Duration::from_secs(2);
const ACTORS_MAX: usize = 1_000;
const NEWEST_MAX: usize = 20;
const DAY_US: u64 = 86_400_000_000;

/// One page of the records up to `head`.
pub(super) async fn page(
    services: &Arc<ServiceContext>,
    caller: Caller,
    token: Token,
    request: &v1::SummarizeRequest,
    head: u64,
) -> Result<v1::SummarizeResponse, Refused> {
    let to_us = if request.to_ms == 0 { u64::MAX } else { request.to_ms.saturating_mul(1000) };
    let mut counts = Counts { period_us: request.from_ms.saturating_mul(1000)..to_us, groups: BTreeMap::new(), is_past: false };
    let end = if request.to_seq == 0 { head } else { request.to_seq.min(head) } + 1;
    let mut records = Records::new(services);
    let oldest_seq = services.archive.first_seq();
    let mut next = match request.from_seq {
        0 => start_of(services, counts.period_us.start).await?.max(oldest_seq),
        from_seq => from_seq,
    };
    let deadline = Instant::now() + PAGE_TIME;
    while next < end && !counts.is_past && Instant::now() < deadline {
        let leaves = records.read(next..end).await?;
        next += leaves.len() as u64;
        counts = offload(move || counts.add(&leaves).map(|()| counts)).await?.map_err(|error| unreadable(&error))?;
    }
    let next_seq = if next < end && !counts.is_past { next } else { 0 };
    let view = if request.from_seq == 0 { crate::exposures::settled_view(services).await } else { services.view() };
    let groups = counts
        .groups
        .into_iter()
        .map(|((operation, outcome), group)| group.into_proto(&view.state, operation, outcome))
        .collect();
    let mut page = v1::SummarizeResponse { groups, next_seq, oldest_seq, ..Default::default() };
    if request.from_seq == 0 {
        page.coverage =
            Some(coverage::for_period(services, request.from_ms, request.to_ms.saturating_sub(1), SearchDepth::Archive).await?);
        page.checks_version = checks::VERSION;
        let period = Stamp(counts.period_us.start)..Stamp(to_us);
        let dates = crate::posture::ValueDates::new(services);
        let people = super::leavers::search(services, view.clone(), caller.clone(), token.clone()).await?;
        (page.copies, page.checks) = offload(move || {
            (copies::count(&view.state), checks::run(&view.state, &caller.access(&view, &token), &dates, &people, period))
        })
        .await?;
    }
    Ok(page)
}

/// A record at or shortly before the first one of the period. No archived file is read to find it.
async fn start_of(services: &ServiceContext, from_us: u64) -> Result<u64, Refused> {
    let index = services.index.clone();
    let on_disk = audit::offload_read(move || index.first_since(from_us)).await?;
    if on_disk > services.journal.first_seq() {
        return Ok(on_disk);
    }
    Ok(on_disk.min(services.view().state.areas().archive.last_before(Stamp(from_us)).0 + 1))
}

fn unreadable(error: &LeafError) -> Refused {
    Refused::data_loss(format!("the journal of this node is damaged: {error}"))
}

struct Counts {
    period_us: Range<u64>,
    groups: BTreeMap<(u16, Outcome), Group>,
    /// A record after the period has been seen.
    is_past: bool,
}

impl Counts {
    fn add(&mut self, leaves: &[Bytes]) -> Result<(), LeafError> {
        for leaf in leaves {
            let leaf = Leaf::decode(leaf)?;
            self.is_past = leaf.stamp_us >= self.period_us.end;
            if self.period_us.contains(&leaf.stamp_us) {
                self.groups.entry((leaf.operation, leaf.outcome)).or_default().add(&leaf);
            }
        }
        Ok(())
    }
}

#[derive(Default)]
struct Group {
    count: u64,
    days: Vec<v1::DayCount>,
    actors: HashMap<String, u64>,
    first: Option<u64>,
    newest: VecDeque<u64>,
}

impl Group {
    fn add(&mut self, leaf: &Leaf<'_>) {
        self.count += 1;
        let day = (leaf.stamp_us / DAY_US) as u32;
        match self.days.last_mut().filter(|last| last.day == day) {
            Some(last) => last.count += 1,
            None => self.days.push(v1::DayCount { day, count: 1 }),
        }
        if let Some(count) = self.actors.get_mut(leaf.actor) {
            *count += 1;
        } else if self.actors.len() < ACTORS_MAX || leaf.actor == ROOT {
            // Reports test whether root was used, so it is always counted.
            self.actors.insert(leaf.actor.to_owned(), 1);
        }
        self.first.get_or_insert(leaf.seq);
        if self.newest.len() == NEWEST_MAX {
            self.newest.pop_front();
        }
        self.newest.push_back(leaf.seq);
    }

    fn into_proto(self, state: &State, operation: u16, outcome: Outcome) -> v1::RecordGroup {
        let named = |(actor, count): (String, u64)| {
            let actor_name = state.display_name(&actor).unwrap_or_default();
            v1::ActorCount { actor, count, actor_name }
        };
        let mut actors: Vec<_> = self.actors.into_iter().map(named).collect();
        actors.sort_by(|left, right| left.actor.cmp(&right.actor));
        let name = Operation::from_number(operation).map_or("unknown", Operation::word);
        v1::RecordGroup {
            operation: name.to_owned(),
            operation_name: name.to_owned(),
            operation_number: operation.into(),
            outcome: outcome.word().to_owned(),
            count: self.count,
            days: self.days,
            actors,
            first_seq: self.first.unwrap_or_default(),
            newest_seqs: self.newest.into(),
        }
    }
}
