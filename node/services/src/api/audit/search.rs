//! `Audit.Query` and `Audit.Search`: the records that match, from this node's disk and from the backup store.

use super::coverage::{self, SearchDepth};
use super::filter::{Filter, parse_subject};
use super::moves::{self, Scope};
use super::names::{self, Caveats};
use super::reader::archive_error;
use super::{AuditService, Records, check_response_allowed, offload_read, spawn_stream, to_proto_with_name};
use crate::api::watch::READ_RECORDS;
use crate::request::streams::OpenStream;
use crate::request::{Call, Caller, Reply, ServiceContext};
use bytes::Bytes;
use node_core::archive::{ArchiveSearch, UnrestoredSearch};
use node_domain::operation::Operation;
use proto::v1;
use std::sync::Arc;
use storage::journal_index::Page;
use tokio::sync::mpsc;

impl AuditService {
    pub(super) async fn query(&self, call: Call<v1::QueryRequest>) -> Reply<Records<v1::AuditRecord>> {
        let (request, _, filter) = self.admit_search(call).await?;
        Ok(spawn_stream(|sender| async move {
            let remaining = filter.limit;
            let wrap = std::convert::identity;
            ResultSender { request, remaining, looks_ahead: false, omitted: None, sender, wrap }.send_all(filter).await
        }))
    }

    pub(super) async fn search(&self, call: Call<v1::QueryRequest>) -> Reply<Records<v1::AuditSearchEvent>> {
        let (mut request, query, filter) = self.admit_search(call).await?;
        let caveats = std::mem::take(&mut request.caveats);
        Ok(spawn_stream(|sender| async move {
            let services = request.services.clone();
            let limit = filter.limit;
            // Computed first, because records that are fetched during the search may be missing from its results.
            let mut coverage = coverage::for_query(&services, &query, request.head).await?;
            caveats.add_to(&mut coverage);
            let wrap = |record| v1::AuditSearchEvent { record: Some(record), coverage: None };
            let mut output = ResultSender { request, remaining: limit, looks_ahead: limit > 0, omitted: None, sender, wrap };
            output.send_all(filter).await?;
            if let Some(next) = &output.omitted {
                coverage::add_gap(&mut coverage, coverage::limit_gap(limit, next, query.oldest_first));
            }
            if let Some(subject) = parse_subject(&query.subject).filter(|_| !query.unrestored && !output.sender.is_closed()) {
                let environment = Some(query.environment).filter(|name| !name.is_empty());
                // A search that stopped early may not have needed the backup store.
                let depth = if output.omitted.is_some() { SearchDepth::Disk } else { SearchDepth::Archive };
                moves::add_gaps(&services, &mut coverage, Scope { environment, subject, followed: None }, depth).await?;
            }
            let _ = output.sender.send(Ok(v1::AuditSearchEvent { record: None, coverage: Some(coverage) })).await;
            Ok(())
        }))
    }

    async fn admit_search(&self, call: Call<v1::QueryRequest>) -> Reply<(AuthorizedSearch, v1::QueryRequest, Filter)> {
        let (caller, message) = self.0.receive(call, Operation::AuditQuery);
        let open = self.0.streams.open(&self.0.view(), &caller);
        let command = open.as_ref().map(|_| Self::command(caller.operation, &message.subject)).map_err(Clone::clone);
        let done = self.0.submit(&caller, &message, command).await?;
        let mut filter = Filter::parse(message.clone())?;
        let caveats = names::resolve(&self.0, &caller, &done.view.state, &message, &mut filter).await?;
        Ok((AuthorizedSearch { services: self.0.clone(), caller, head: done.index, caveats, _open: open? }, message, filter))
    }
}

/// A search that has been authorized and recorded in the journal.
struct AuthorizedSearch {
    services: Arc<ServiceContext>,
    caller: Caller,
    /// The number of the search's own audit record, which is the last record searched.
    head: u64,
    caveats: Caveats,
    _open: OpenStream,
}

/// Streams the results of a search to the caller.
struct ResultSender<T> {
    request: AuthorizedSearch,
    /// How many more records may be sent.
    remaining: usize,
    /// Whether to look for one more record than is sent.
    looks_ahead: bool,
    /// The first match beyond the limit.
    omitted: Option<v1::AuditRecord>,
    sender: mpsc::Sender<Reply<T>>,
    wrap: fn(v1::AuditRecord) -> T,
}

impl<T> ResultSender<T> {
    async fn send_all(&mut self, filter: Filter) -> Reply<()> {
        let index = self.request.services.index.clone();
        let archive = self.request.services.archive.clone();
        let head = self.request.head;
        let is_oldest_first = filter.is_oldest_first();
        if filter.is_unrestored() {
            let search = UnrestoredSearch::new(archive, Box::new(move |leaf| filter.matches(leaf)), is_oldest_first).await;
            return self.send_unrestored(search.map_err(|why| archive_error(&why))?).await;
        }
        let (mut search, mut archived) = offload_read(move || filter.search(index, archive, head)).await?;
        loop {
            if is_oldest_first {
                self.send_archived(&mut archived).await?;
            }
            let Some(limit) = self.next_page_size()? else { return Ok(()) };
            let page;
            (search, page) = offload_read(move || search.next_page(limit).map(|page| (search, page))).await?;
            match page {
                Some(Page::Found(records)) => self.send(&records, false).await?,
                Some(Page::Removed(records)) => archived.extend(records),
                None => return self.send_archived(&mut archived).await,
            }
        }
    }

    /// How many records to fetch next. `None` if the limit is reached, or the caller has disconnected.
    fn next_page_size(&self) -> Reply<Option<usize>> {
        let wanted = self.remaining + usize::from(self.looks_ahead && self.omitted.is_none());
        if wanted == 0 || self.sender.is_closed() {
            return Ok(None);
        }
        check_response_allowed(&self.request.services, &self.request.caller)?;
        Ok(Some(wanted.min(READ_RECORDS)))
    }

    async fn send_archived(&mut self, search: &mut ArchiveSearch) -> Reply<()> {
        while let Some(limit) = self.next_page_size()? {
            let Some(records) = search.next(limit).await.map_err(|why| archive_error(&why))? else { break };
            self.send(&records, true).await?;
        }
        Ok(())
    }

    async fn send_unrestored(&mut self, mut search: UnrestoredSearch) -> Reply<()> {
        while let Some(limit) = self.next_page_size()? {
            let Some(records) = search.next(limit).await.map_err(|why| archive_error(&why))? else { break };
            self.send(&records, false).await?;
        }
        Ok(())
    }

    async fn send(&mut self, records: &[(u64, Bytes)], archived: bool) -> Reply<()> {
        for (_, leaf) in records {
            let record = v1::AuditRecord { archived, ..to_proto_with_name(&self.request.services, leaf)? };
            if self.remaining == 0 {
                self.omitted = Some(record);
                break;
            }
            self.remaining -= 1;
            if self.sender.send(Ok((self.wrap)(record))).await.is_err() {
                break;
            }
        }
        Ok(())
    }
}
