//! The gRPC service `Secrets`.

use crate::api::cursor;
use crate::api::rotation::{copies, warnings};
use crate::api::{activity, convert, listing, read, watch};
use crate::request::grpc::Messages;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use futures::{Stream, StreamExt};
use node_core::status::{Code, Refused};
use node_domain::areas::posture::ExpirySettings;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::secret::{Secret, VersionState};
use node_domain::state::Environment;
use node_domain::state::ListFilter;
use node_domain::{Command, CommandReply, Rejection};
use proto::v1;
use proto::v1::transact_item::Change;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;

/// The maximum number of secrets that a listing scans on an async worker thread. That takes a millisecond or two.
const INLINE_SCAN_MAX: usize = 5000;
/// The maximum number of a stream's reads that are decided in one batch.
const STREAM_BATCH_SIZE: usize = 64;
/// The maximum number of concurrent batches per stream.
const STREAM_BATCHES_MAX: usize = 8;

/// Responses to streamed reads, in order of completion.
type ReadStream = Pin<Box<dyn Stream<Item = Reply<v1::GetStreamResponse>> + Send>>;

/// Reads, writes, lists and watches secrets.
pub struct SecretsService(pub Arc<ServiceContext>);

/// Builds the response to a write: the new version, its expiry and any warning.
pub(super) fn put_response(caller: &Caller, done: &Committed, environment: &str, path: &str) -> Reply<v1::PutResponse> {
    let CommandReply::Written { version, expires } = done.reply else {
        return Err(Refused::failed_precondition("this request id was used for another request"));
    };
    let mut response =
        v1::PutResponse { version, index: done.index, expires_at_ms: convert::ms_or_zero(expires), ..Default::default() };
    let secret = find_env(done, environment)?.secrets.get(path);
    // Concurrent writes may already have pruned the version, if few versions are retained.
    let Some((secret, added)) = secret.and_then(|secret| Some((secret, secret.version(version)?))) else { return Ok(response) };
    let before = secret.version(version - 1).filter(|before| before.state == VersionState::Live);
    let same =
        before.is_some_and(|before| before.reuse.is_same_value(&added.reuse) && before.seal.structured == added.seal.structured);
    response.expires_at_ms = convert::ms_or_zero(secret.expires_at(added));
    response.rotation_due_at_ms = convert::ms_or_zero(done.view.state.areas().posture.expiry().due_of(secret, added));
    response.unchanged = same && may_read(caller, done, &secret.path, environment);
    response.warning =
        warnings::for_new_version(&done.view.state, environment, path).filter(|_| !response.unchanged).map(i32::from);
    Ok(response)
}

/// Guards `unchanged`, which a caller who may write but not read could otherwise use to guess the value.
fn may_read(caller: &Caller, done: &Committed, path: &SecretPath, environment: &str) -> bool {
    let state = &done.view.state;
    let (Ok(environment), Ok(token)) = (EnvironmentName::parse(environment), caller.token_for_reply(&done.view)) else {
        return false;
    };
    state.authorize(&caller.access(&done.view, token), Capability::Read, Some(&environment), path.as_str()).is_ok()
}

fn transact_response(done: &Committed, message: &v1::TransactRequest, versions: Vec<u64>) -> v1::TransactResponse {
    let changed = message.items.iter().filter(|item| matches!(item.change, Some(Change::Put(_) | Change::Delete(_))));
    let warnings = changed.filter_map(|item| warnings::for_change(&done.view.state, &message.environment, &item.path)).collect();
    v1::TransactResponse { versions, index: done.index, warnings }
}

pub(super) fn versions(done: &Committed) -> Vec<u64> {
    match &done.reply {
        CommandReply::Versions(versions) => versions.clone(),
        CommandReply::Written { version, .. } => vec![*version],
        CommandReply::Done
        | CommandReply::Readable(_)
        | CommandReply::Keys(_)
        | CommandReply::Proxy(_)
        | CommandReply::Identity(_)
        | CommandReply::Guard(_) => Vec::new(),
    }
}

impl SecretsService {
    async fn change_versions(
        &self,
        call: Call<v1::VersionsRequest>,
        operation: Operation,
        command: impl FnOnce(EnvironmentName, SecretPath, node_domain::command::Selection) -> Command,
    ) -> Reply<v1::VersionsResponse> {
        let (caller, message) = self.0.receive_change(call, operation);
        let parsed = parse_versions(&message).map(|(environment, path, selection)| command(environment, path, selection));
        let done = self.0.submit(&caller, &message, parsed).await?;
        let is_gone = find_env(&done, &message.environment)?
            .secrets
            .get(message.path.as_str())
            .is_some_and(|secret| secret.live().is_none());
        let warning = warnings::for_change(&done.view.state, &message.environment, &message.path).filter(|_| is_gone);
        let versions = versions(&done);
        let is_destroy = operation == Operation::SecretDestroy;
        let has_backup = self.0.archive.has_location();
        let copies = if is_destroy {
            copies::for_destroyed(&caller, &done, &message.environment, &message.path, &versions, has_backup)
        } else {
            Vec::new()
        };
        Ok(v1::VersionsResponse { versions, index: done.index, warning, copies })
    }

    async fn list_page(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        target: Result<(EnvironmentName, Folder), Rejection>,
        page: impl FnOnce(&Environment, &Folder, &ListFilter<'_>, &ExpirySettings) -> listing::Page,
    ) -> Reply<v1::ListResponse> {
        let folder = target.as_ref().map(|(_, folder)| folder.clone()).unwrap_or_default();
        let command = target.map(|(environment, folder)| match caller.operation {
            Operation::SecretSearch => Command::Search { environment, prefix: folder.into() },
            _ => Command::List { environment, prefix: folder.into() },
        });
        let done = self.0.submit(caller, request, command).await?;
        let env = find_env(&done, request.environment())?;
        let token = caller.token_for_reply(&done.view)?;
        let visible = done.view.state.list_filter(&caller.access(&done.view, token), &env.metadata.name);
        let scan = || page(env, &folder, &visible, done.view.state.areas().posture.expiry());
        // A listing may scan every secret of the environment. If there are many, let the runtime move other tasks off this
        // thread. A simulation has no other threads.
        let is_small = env.secrets.len() <= INLINE_SCAN_MAX || storage::workers::are_simulated();
        let listing::Page { entries, next_cursor } = if is_small { scan() } else { tokio::task::block_in_place(scan) };
        Ok(v1::ListResponse { entries, next_cursor: cursor::encode(next_cursor), index: done.index })
    }
}

fn find_env<'a>(done: &'a Committed, environment: &str) -> Result<&'a Environment, Refused> {
    let name = EnvironmentName::parse(environment).map_err(|error| Refused::invalid_argument(error.to_string()))?;
    done.view.state.environment(&name).map_err(Refused::from)
}

/// Parses the environment and folder of a listing, search or watch.
fn parse_folder(environment: &str, prefix: &str) -> Result<(EnvironmentName, Folder), Rejection> {
    Ok((EnvironmentName::parse(environment)?, Folder::parse(prefix)?))
}

fn parse_versions(
    message: &v1::VersionsRequest,
) -> Result<(EnvironmentName, SecretPath, node_domain::command::Selection), Rejection> {
    Ok((EnvironmentName::parse(&message.environment)?, convert::path(&message.path)?, convert::selection(message)?))
}

served! {
    secrets_server::Secrets for SecretsService
    streams {
        get_stream(Messages<v1::GetStreamRequest>) -> GetStreamStream = ReadStream;
        watch(v1::WatchRequest) -> WatchStream = watch::Events;
        watch_paths(v1::WatchPathsRequest) -> WatchPathsStream = watch::Events;
    }
}

impl SecretsService {
    async fn put(&self, call: Call<v1::PutRequest>) -> Reply<v1::PutResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretPut);
        let parse = || self.0.parse_put(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        put_response(&caller, &done, &message.environment, &message.path)
    }

    async fn patch(&self, call: Call<v1::PatchRequest>) -> Reply<v1::PutResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretPatch);
        // Unless the caller expects a version, a patch that was merged into a stale version is merged again.
        let build = || self.0.parse_patch(&caller, &message);
        let done = self.0.submit_rebuilding(&caller, &message, message.expect.is_none(), build).await?;
        put_response(&caller, &done, &message.environment, &message.path)
    }

    pub async fn get(&self, call: Call<v1::GetRequest>) -> Reply<v1::GetResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretRead);
        self.0.get(&caller, &message).await
    }

    async fn get_many(&self, call: Call<v1::GetManyRequest>) -> Reply<v1::GetManyResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretRead);
        self.0.get_many(&caller, &message).await
    }

    async fn get_stream(&self, call: Call<Messages<v1::GetStreamRequest>>) -> Reply<ReadStream> {
        let (caller, messages) = self.0.receive(call, Operation::SecretRead);
        self.0.check_authenticated(&caller).await?;
        let services = self.0.clone();
        let open = services.streams.open(&services.view(), &caller)?;
        // A malformed message ends the stream. Earlier messages still get responses.
        let requests = messages
            .take_until(services.gate.clone().closed())
            .take_while(|message| futures::future::ready(message.is_ok()))
            .filter_map(|message| async { message.ok() });
        let responses = requests
            .ready_chunks(STREAM_BATCH_SIZE)
            .map(move |batch| read_stream_batch(services.clone(), caller.follow_up(), batch))
            .buffer_unordered(STREAM_BATCHES_MAX)
            .flat_map(futures::stream::iter)
            // Holds the stream's slot until the stream is dropped.
            .map(move |response| {
                let _guard = &open;
                response
            });
        Ok(Box::pin(responses))
    }

    async fn set_metadata(&self, call: Call<v1::SetMetadataRequest>) -> Reply<v1::SetMetadataResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretSetMetadata);
        let parse = || self.0.parse_set_metadata(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        Ok(v1::SetMetadataResponse { index: done.index })
    }

    async fn list(&self, call: Call<v1::ListRequest>) -> Reply<v1::ListResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretList);
        self.list_for(&caller, &message).await
    }

    pub(super) async fn list_for(&self, caller: &Caller, message: &v1::ListRequest) -> Reply<v1::ListResponse> {
        let page = |env: &Environment, folder: &Folder, visible: &ListFilter<'_>, expiry: &ExpirySettings| {
            let all = visible.allows_all(folder.as_str());
            let is_visible = |secret: &Secret| all || visible.allows(secret.path.as_str());
            let filter = |secret: &Secret| (message.include_deleted || secret.live().is_some()) && is_visible(secret);
            let to_entry: listing::EntryFn = if message.names_only { listing::path_entry } else { listing::full_entry };
            let cursor = &cursor::decode(&message.cursor);
            let size = listing::page_size(message.limit);
            let query = listing::PageQuery { env, folder, cursor, size, filter, to_entry, expiry };
            if message.recursive { query.list_recursive() } else { query.list_children() }
        };
        let target = parse_folder(&message.environment, &message.prefix);
        self.list_page(caller, message, target, page).await
    }

    async fn search(&self, call: Call<v1::SearchRequest>) -> Reply<v1::ListResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretSearch);
        let page = |env: &Environment, folder: &Folder, visible: &ListFilter<'_>, expiry: &ExpirySettings| {
            let filter = |secret: &Secret| listing::matches(&message, secret) && visible.allows(secret.path.as_str());
            let cursor = &cursor::decode(&message.cursor);
            let size = listing::page_size(message.limit);
            listing::PageQuery { env, folder, cursor, size, filter, to_entry: listing::full_entry, expiry }.list_recursive()
        };
        let target = listing::check_search(&message).and_then(|()| parse_folder(&message.environment, &message.prefix));
        self.list_page(&caller, &message, target, page).await
    }

    async fn find_names(&self, call: Call<v1::FindNamesRequest>) -> Reply<v1::ListResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretSearch);
        let page = |env: &Environment, folder: &Folder, visible: &ListFilter<'_>, expiry: &ExpirySettings| {
            let names: BTreeSet<Vec<u8>> = message.names.iter().map(|name| listing::normalize(name)).collect();
            let filter = |secret: &Secret| {
                let path = secret.path.as_str();
                let is_named = path.strip_prefix(folder.as_str()).is_some_and(|name| names.contains(&listing::normalize(name)));
                is_named && secret.live().is_some() && visible.allows(path)
            };
            let cursor = &cursor::decode(&message.cursor);
            let size = listing::page_size(u32::MAX);
            listing::PageQuery { env, folder, cursor, size, filter, to_entry: listing::full_entry, expiry }.list_recursive()
        };
        self.list_page(&caller, &message, parse_folder(&message.environment, &message.prefix), page).await
    }

    async fn history(&self, call: Call<v1::HistoryRequest>) -> Reply<v1::HistoryResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretHistory);
        let parse = || {
            Ok(Command::History {
                environment: EnvironmentName::parse(&message.environment)?,
                path: convert::path(&message.path)?,
            })
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        let path = convert::path(&message.path)?;
        let secret = find_env(&done, &message.environment)?.secret(&path)?;
        let expiry = done.view.state.areas().posture.expiry();
        let versions: Vec<_> = secret.versions.iter().map(|version| convert::version_to_proto(expiry, secret, version)).collect();
        let display_names = super::people::display_names(&done.view.state, versions.iter().map(|version| &version.created_by));
        Ok(v1::HistoryResponse {
            secret: Some(convert::secret_to_proto(expiry, secret)),
            versions,
            index: done.index,
            display_names,
        })
    }

    async fn activity(&self, call: Call<v1::ActivityRequest>) -> Reply<v1::ActivityResponse> {
        let (caller, message) = self.0.receive(call, Operation::SecretHistory);
        let query = activity::Query::parse(&message);
        let done = self.0.submit(&caller, &message, query.as_ref().map(activity::Query::command).map_err(Clone::clone)).await?;
        activity::page(&self.0, &caller, &done, &query?, &message).await
    }

    async fn rollback(&self, call: Call<v1::RollbackRequest>) -> Reply<v1::PutResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretRollback);
        let parse = || self.0.parse_rollback(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        put_response(&caller, &done, &message.environment, &message.path)
    }

    async fn delete(&self, call: Call<v1::VersionsRequest>) -> Reply<v1::VersionsResponse> {
        let command = |environment, path, versions| Command::Delete { environment, path, versions };
        self.change_versions(call, Operation::SecretDelete, command).await
    }

    async fn undelete(&self, call: Call<v1::VersionsRequest>) -> Reply<v1::VersionsResponse> {
        let command = |environment, path, versions| Command::Undelete { environment, path, versions };
        self.change_versions(call, Operation::SecretUndelete, command).await
    }

    async fn destroy(&self, call: Call<v1::VersionsRequest>) -> Reply<v1::VersionsResponse> {
        let command = |environment, path, versions| Command::Destroy { environment, path, versions };
        self.change_versions(call, Operation::SecretDestroy, command).await
    }

    async fn copy(&self, call: Call<v1::CopyRequest>) -> Reply<v1::PutResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretCopy);
        super::transfers::check_risks(&self.0, &caller, &message).await?;
        let parse = || self.0.parse_copy(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        put_response(&caller, &done, &message.environment, &message.to)
    }

    async fn r#move(&self, call: Call<v1::CopyRequest>) -> Reply<v1::PutResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretMove);
        super::transfers::check_risks(&self.0, &caller, &message).await?;
        let parse = || self.0.parse_move(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        let version = versions(&done).first().copied().unwrap_or(0);
        Ok(v1::PutResponse { version, index: done.index, ..Default::default() })
    }

    async fn transact(&self, call: Call<v1::TransactRequest>) -> Reply<v1::TransactResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretTransact);
        let parse = || self.0.parse_transact(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        Ok(transact_response(&done, &message, versions(&done)))
    }

    async fn transact_many(&self, call: Call<v1::TransactManyRequest>) -> Reply<v1::TransactManyResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretTransact);
        let parse = || self.0.parse_transact_many(&caller, &message);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        let mut versions = versions(&done).into_iter();
        let mut results = Vec::new();
        for part in &message.transactions {
            let result = transact_response(&done, part, versions.by_ref().take(part.items.len()).collect());
            result.warnings.iter().for_each(|warning| caller.warn(format!("{}: {warning}", part.environment)));
            results.push(result);
        }
        Ok(v1::TransactManyResponse { results, index: done.index })
    }

    async fn watch(&self, call: Call<v1::WatchRequest>) -> Reply<watch::Events> {
        let (caller, message) = self.0.receive(call, Operation::SecretWatch);
        let target = parse_folder(&message.environment, &message.prefix);
        let open = self.0.streams.open_watch(&self.0.view(), &caller, 0);
        let command = target.clone().and_then(|(environment, folder)| {
            let command = Command::Watch { environment, prefix: folder.into(), after: message.after_index };
            open.as_ref().map(|_| command).map_err(Clone::clone)
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, folder) = target?;
        let scope = watch::Scope { environment, folder: Some(folder), paths: BTreeSet::new() };
        watch::start(self.0.clone(), caller, scope, message.after_index, done.index, open?)
    }

    async fn watch_paths(&self, call: Call<v1::WatchPathsRequest>) -> Reply<watch::Events> {
        let (caller, message) = self.0.receive(call, Operation::SecretWatch);
        self.0.await_system_key(&caller).await?;
        let opened = watch::Scope::parse(&message).and_then(|scope| {
            let open = self.0.streams.open_watch(&self.0.view(), &caller, scope.bytes())?;
            Ok((scope, open))
        });
        let command = opened.as_ref().map_err(Clone::clone).map(|(scope, _)| Command::WatchPaths {
            environment: scope.environment.clone(),
            paths: scope.paths.iter().cloned().collect(),
            prefix: scope.folder.clone().map(String::from),
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (scope, open) = opened?;
        watch::start(self.0.clone(), caller, scope, message.after_index, done.index, open)
    }
}

/// Decides a batch of streamed reads together for each environment, and decrypts the permitted values.
async fn read_stream_batch(
    services: Arc<ServiceContext>,
    caller: Caller,
    batch: Vec<v1::GetStreamRequest>,
) -> Vec<Reply<v1::GetStreamResponse>> {
    let mut by_environment: BTreeMap<String, (Vec<u64>, Vec<v1::GetManyItem>)> = BTreeMap::new();
    for v1::GetStreamRequest { id, get } in batch {
        let get = get.unwrap_or_default();
        let (ids, items) = by_environment.entry(get.environment).or_default();
        ids.push(id);
        items.push(v1::GetManyItem { path: get.path, version: get.version });
    }
    let mut responses = Vec::new();
    for (environment, (ids, items)) in by_environment {
        let message = v1::GetManyRequest { environment, items };
        let many = services.read_batch(&services.apply_rate_limit(caller.follow_up(), &message), &message, |_| false).await;
        let results = match many {
            Ok(many) => many.results,
            Err(refused) if ids.len() == 1 => vec![read::batch_result(Err(refused))],
            // One read is malformed, or the batch is too large. Retry each separately, so that a bad one fails alone.
            Err(refused) if matches!(refused.code(), Code::InvalidArgument | Code::ResourceExhausted) => {
                read_each(&services, &caller, &message).await
            }
            Err(refused) => ids.iter().map(|_| read::batch_result(Err(refused.clone()))).collect(),
        };
        responses.extend(ids.into_iter().zip(results).map(|(id, result)| Ok(v1::GetStreamResponse { id, result: Some(result) })));
    }
    responses
}

async fn read_each(services: &ServiceContext, caller: &Caller, message: &v1::GetManyRequest) -> Vec<v1::GetManyResult> {
    let gets = message.items.iter().map(|item| v1::GetRequest {
        environment: message.environment.clone(),
        path: item.path.clone(),
        version: item.version,
    });
    futures::stream::iter(gets)
        .then(|get| async move {
            let caller = services.apply_rate_limit(caller.follow_up(), &get);
            read::batch_result(services.get(&caller, &get).await)
        })
        .collect()
        .await
}
