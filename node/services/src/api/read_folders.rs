//! `Secrets.ReadFolders`: a `List` of each folder, then a `GetMany` of each, in one call.
//!
//! It submits the commands of those two methods under the caller's request id. So it has their permissions, rate limits and records.

mod plan;

use self::plan::ReadPlan;
use crate::api::cursor;
use crate::api::secrets::SecretsService;
use crate::request::{Call, Caller, Reply, RequestScope};
use node_core::status::Code;
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{Rejection, limits};
use proto::v1;

/// The most folders in one request.
const FOLDERS_MAX: usize = 16;

impl RequestScope for v1::ReadFoldersRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        self.folders.first().map_or("", |folder| &folder.prefix)
    }

    /// The listings. The reads are charged when their number is known.
    fn weight(&self) -> usize {
        self.folders.len().min(FOLDERS_MAX)
    }
}

impl SecretsService {
    pub(super) async fn read_folders(&self, call: Call<v1::ReadFoldersRequest>) -> Reply<v1::ReadFoldersResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretList);
        if !(1..=FOLDERS_MAX).contains(&message.folders.len()) {
            let rejection = Rejection::invalid(format!("a request can read 1 to {FOLDERS_MAX} folders"));
            self.0.submit(&caller, &message, Err(rejection.clone())).await?;
            return Err(rejection.into());
        }
        let mut response = self.list_folders(&caller, &message).await?;
        let caller = caller.with_operation(Operation::SecretRead);
        let mut plan = ReadPlan::new(&message);
        for (query, page) in message.folders.iter().zip(&mut response.folders).rev() {
            let wanted = plan.wanted(&query.prefix, page);
            let is_first = plan.is_unspent();
            let batch = self.choose_batch(&caller, &message, &mut plan, page, &wanted)?;
            match self.read_entries(&caller, &message.environment, page, batch).await {
                // As with `GetMany`, the client tries another node. Without `list_rest`, an empty page would make it loop.
                Err(refused) if is_first && (refused.code() == Code::Unavailable || !message.list_rest) => return Err(refused),
                // The values of other folders have their records, so they must be returned.
                Err(_) => plan.stop(),
                Ok(()) => {}
            }
            plan.finish_folder(&query.prefix, page);
            let unread = wanted.into_iter().find(|position| page.entries[*position].result.is_none());
            if let Some(position) = unread.filter(|_| !message.list_rest) {
                page.entries.truncate(position);
                page.next_cursor = match page.entries.last() {
                    Some(last) => cursor::encode(last.path.clone()),
                    None if query.cursor.is_empty() => cursor::START.to_owned(),
                    None => query.cursor.clone(),
                };
            }
        }
        Ok(response)
    }

    /// Lists all folders before anything is read, so that a refused listing costs no read.
    async fn list_folders(&self, caller: &Caller, message: &v1::ReadFoldersRequest) -> Reply<v1::ReadFoldersResponse> {
        let limit = if message.list_rest { limits::PAGE_ENTRIES_MAX / message.folders.len() } else { limits::READ_MANY_MAX };
        let mut response = v1::ReadFoldersResponse::default();
        for query in &message.folders {
            let request = v1::ListRequest {
                environment: message.environment.clone(),
                prefix: query.prefix.clone(),
                recursive: true,
                limit: u32::try_from(limit).unwrap_or(u32::MAX),
                cursor: query.cursor.clone(),
                include_deleted: false,
                names_only: true,
            };
            let listed = self.list_for(caller, &request).await?;
            if response.folders.is_empty() {
                response.index = listed.index;
            }
            let entries = listed.entries.into_iter().map(|entry| v1::FolderEntry { path: entry.path, result: None }).collect();
            response.folders.push(v1::FolderPage { entries, next_cursor: listed.next_cursor });
        }
        Ok(response)
    }

    /// Returns the first of the `wanted` positions that fit into the response. It is decided before the reads, so that no value is
    /// recorded as read and then left out.
    fn choose_batch<'a>(
        &self,
        caller: &Caller,
        message: &v1::ReadFoldersRequest,
        plan: &mut ReadPlan,
        page: &v1::FolderPage,
        wanted: &'a [usize],
    ) -> Result<&'a [usize], Rejection> {
        let environment = EnvironmentName::parse(&message.environment)?;
        let view = self.0.view();
        let token = caller.token(&view).ok();
        let access = token.map(|token| caller.access(&view, token));
        // Only values that the caller may read are counted, so the length of a page reveals nothing about the others.
        let size = |position: &usize| {
            let path = page.entries[*position].path.as_str();
            let version = view.state.environment(&environment).ok()?.secrets.get(path)?.readable(None).ok()?;
            let is_allowed = view.state.evaluate(access.as_ref()?, Capability::Read, Some(&environment), path).is_allowed();
            is_allowed.then_some(version.seal.size_bytes as usize)
        };
        let count = plan.reserve(wanted.iter().map(|position| size(position).unwrap_or(0)));
        // Each batch takes one use of a limited token. The caller may need a `GetMany` for the rest, which can then read all.
        let is_limited = token.is_some_and(|token| token.terms.uses_left.is_some());
        let is_partial = count < page.entries.len();
        // A token that the listings have used up is refused once, in that `GetMany`.
        let is_deferred = message.list_rest && ((is_limited && is_partial) || token.is_none());
        Ok(&wanted[..if is_deferred { 0 } else { count }])
    }

    /// Reads the entries at these positions, and stores their results.
    async fn read_entries(&self, caller: &Caller, environment: &str, page: &mut v1::FolderPage, batch: &[usize]) -> Reply<()> {
        if batch.is_empty() {
            return Ok(());
        }
        let item = |position: &usize| v1::GetManyItem { path: page.entries[*position].path.clone(), version: 0 };
        let request = v1::GetManyRequest { environment: environment.to_owned(), items: batch.iter().map(item).collect() };
        let response = self.0.get_many(&self.0.apply_rate_limit(caller.clone(), &request), &request).await?;
        for (position, result) in batch.iter().zip(response.results) {
            page.entries[*position].result = Some(result);
        }
        Ok(())
    }
}
