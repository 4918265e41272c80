//! `Audit.Query` and `Audit.Search`: the records that match, from this node's disk and from the backup store.

use super::coverage::{self, Reach};
use super::filter::{Filter, subject};
use super::moves::{self, Scope};
use super::reader::unreached;
use super::{AuditService, Records, check_answer_allowed, offloaded, shown_with_name, stream};
use crate::api::people;
use crate::api::watch::READ_RECORDS;
use crate::request::streams::OpenStream;
use crate::request::{Call, Caller, Reply, ServiceContext};
use bytes::Bytes;
use node_core::archive::{PastSearch, UnrestoredSearch};
use node_domain::Rejection;
use node_domain::operation::Operation;
use proto::v1;
use std::sync::Arc;
use storage::journal_index::Page;
use tokio::sync::mpsc;

/// The actor of a request without a valid token.
const UNAUTHENTICATED: &str = "-";
/// The kind of gap for an actor that nobody is or was. The command line and the web UI show it as an error.
const UNKNOWN_ACTOR: &str = "unknown-actor";

impl AuditService {
    pub(super) async fn query(&self, call: Call<v1::QueryRequest>) -> Reply<Records<v1::AuditRecord>> {
        let (request, _, filter) = self.admit_search(call).await?;
        Ok(stream(|sender| async move {
            let (left, wrap) = (filter.limit, std::convert::identity);
            Answer { request, left, looks_ahead: false, omitted: None, sender, wrap }.send_all(filter).await
        }))
    }

    pub(super) async fn search(&self, call: Call<v1::QueryRequest>) -> Reply<Records<v1::AuditSearchEvent>> {
        let (mut request, asked, filter) = self.admit_search(call).await?;
        let actor_gaps = std::mem::take(&mut request.actor_gaps);
        Ok(stream(|sender| async move {
            let (services, limit) = (request.services.clone(), filter.limit);
            // First, because records that are fetched during the search may not be in its answer.
            let mut covered = coverage::of_query(&services, &asked, request.head).await?;
            actor_gaps.into_iter().for_each(|gap| coverage::add_gap(&mut covered, gap));
            let wrap = |record| v1::AuditSearchEvent { record: Some(record), coverage: None };
            let mut answer = Answer { request, left: limit, looks_ahead: limit > 0, omitted: None, sender, wrap };
            answer.send_all(filter).await?;
            if let Some(next) = &answer.omitted {
                coverage::add_gap(&mut covered, coverage::of_limit(limit, next, asked.oldest_first));
            }
            if let Some(subject) = subject(&asked.subject).filter(|_| !asked.unrestored && !answer.sender.is_closed()) {
                let environment = Some(asked.environment).filter(|name| !name.is_empty());
                // A search that stopped early may not have needed the backup store.
                let reach = if answer.omitted.is_some() { Reach::Disk } else { Reach::Archive };
                moves::add(&services, &mut covered, Scope { environment, subject, followed: None }, reach).await?;
            }
            let _ = answer.sender.send(Ok(v1::AuditSearchEvent { record: None, coverage: Some(covered) })).await;
            Ok(())
        }))
    }

    async fn admit_search(&self, call: Call<v1::QueryRequest>) -> Reply<(Request, v1::QueryRequest, Filter)> {
        let (caller, message) = self.0.receive(call, Operation::AuditQuery);
        let open = self.0.streams.open(&self.0.view(), &caller);
        let command = open.as_ref().map(|_| Self::command(caller.operation, &message.subject)).map_err(Clone::clone);
        let done = self.0.submit(&caller, &message, command).await?;
        let (mut filter, mut actor_gaps) = (Filter::parse(message.clone())?, Vec::new());
        if !["", UNAUTHENTICATED].contains(&message.actor.as_str()) {
            let state = &done.view.state;
            match people::logins(&self.0, &caller, state, &message.actor, Reach::Archive).await {
                // The restored cluster knows nothing of those who came after its restore point.
                Err(Rejection::NotFound { .. }) if message.unrestored => {}
                // Released programs search for actors that may have no record, and expect an empty list.
                Err(why @ Rejection::NotFound { .. }) => {
                    actor_gaps.push(v1::CoverageGap {
                        kind: UNKNOWN_ACTOR.to_owned(),
                        text: why.to_string(),
                        ..Default::default()
                    });
                }
                logins => {
                    let logins = logins?;
                    filter.set_actors(&logins);
                    actor_gaps = people::duplicate_gaps(state, &logins);
                }
            }
        }
        Ok((Request { services: self.0.clone(), caller, head: done.index, actor_gaps, _open: open? }, message, filter))
    }
}

/// A search that is allowed and recorded.
struct Request {
    services: Arc<ServiceContext>,
    caller: Caller,
    /// Its own record, the last one that it searches.
    head: u64,
    /// Why its actor may not be the person who was meant.
    actor_gaps: Vec<v1::CoverageGap>,
    _open: OpenStream,
}

/// The answer to a search on its way out.
struct Answer<T> {
    request: Request,
    /// How many more records it may have.
    left: usize,
    /// Whether to look for one more record than is sent.
    looks_ahead: bool,
    /// That record.
    omitted: Option<v1::AuditRecord>,
    sender: mpsc::Sender<Reply<T>>,
    wrap: fn(v1::AuditRecord) -> T,
}

impl<T> Answer<T> {
    async fn send_all(&mut self, filter: Filter) -> Reply<()> {
        let (index, archive) = (self.request.services.index.clone(), self.request.services.archive.clone());
        let (head, is_oldest_first) = (self.request.head, filter.is_oldest_first());
        if filter.is_of_unrestored() {
            let search = UnrestoredSearch::new(archive, Box::new(move |leaf| filter.matches(leaf)), is_oldest_first).await;
            return self.send_unrestored(search.map_err(|why| unreached(&why))?).await;
        }
        let (mut search, mut past) = offloaded(move || filter.search(index, archive, head)).await?;
        loop {
            if is_oldest_first {
                self.send_archived(&mut past).await?;
            }
            let Some(most) = self.wanted()? else { return Ok(()) };
            let page;
            (search, page) = offloaded(move || search.next_page(most).map(|page| (search, page))).await?;
            match page {
                Some(Page::Found(records)) => self.send(&records, false).await?,
                Some(Page::Removed(records)) => past.extend(records),
                None => return self.send_archived(&mut past).await,
            }
        }
    }

    /// How many records are wanted next. `None` if the answer is full, or the caller has gone.
    fn wanted(&self) -> Reply<Option<usize>> {
        let wanted = self.left + usize::from(self.looks_ahead && self.omitted.is_none());
        if wanted == 0 || self.sender.is_closed() {
            return Ok(None);
        }
        check_answer_allowed(&self.request.services, &self.request.caller)?;
        Ok(Some(wanted.min(READ_RECORDS)))
    }

    async fn send_archived(&mut self, search: &mut PastSearch) -> Reply<()> {
        while let Some(most) = self.wanted()? {
            let Some(records) = search.next(most).await.map_err(|why| unreached(&why))? else { break };
            self.send(&records, true).await?;
        }
        Ok(())
    }

    async fn send_unrestored(&mut self, mut search: UnrestoredSearch) -> Reply<()> {
        while let Some(most) = self.wanted()? {
            let Some(records) = search.next(most).await.map_err(|why| unreached(&why))? else { break };
            self.send(&records, false).await?;
        }
        Ok(())
    }

    async fn send(&mut self, records: &[(u64, Bytes)], archived: bool) -> Reply<()> {
        for (_, leaf) in records {
            let record = v1::AuditRecord { archived, ..shown_with_name(&self.request.services, leaf)? };
            if self.left == 0 {
                self.omitted = Some(record);
                break;
            }
            self.left -= 1;
            if self.sender.send(Ok((self.wrap)(record))).await.is_err() {
                break;
            }
        }
        Ok(())
    }
}
