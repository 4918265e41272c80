//! Access reports: who read which secrets, who used them through a proxy, and how often.

use super::coverage::{self, SearchDepth};
use super::moves::{self, Scope};
use super::{AuditService, offload_read};
use crate::api::watch::{READ_RECORDS, journal_error};
use crate::api::{convert, people};
use crate::request::{Call, Reply, ServiceContext};
use node_core::engine::Engine;
use node_core::journal_index::{self, QueryError, ReadVersion};
use node_core::status::Refused;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PrincipalName, Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, State};
use proto::v1;
use proto_record::leaf::Outcome;
use storage::journal_index::{RecordFilter, Search, Subject};

impl AuditService {
    pub(super) async fn readers(&self, call: Call<v1::ReadersRequest>) -> Reply<v1::ReadersResponse> {
        let services = &self.0;
        let (caller, message) = services.receive(call, Operation::AuditReaders);
        let target = convert::environment(&message.environment);
        let target = target.and_then(|environment| Ok((environment, convert::path(&message.path)?)));
        let command = target.clone().map(|(environment, path)| Command::AskReaders { environment, path });
        let committed = services.submit(&caller, &message, command).await?;
        let (environment, path) = target?;
        let env_state = committed.view.state.environment(&environment)?;
        let secret = env_state.secret(&path)?;
        let environment = &environment;
        let path = &path;
        let from_ms = message.from_ms;
        let last = committed.index;
        let count = |since| async move {
            let mut covered = coverage::for_count(services, from_ms, last).await?;
            let scope = Scope {
                environment: Some(environment.to_string()),
                subject: Subject::Exact(path.to_string()),
                followed: Some(secret.id.0),
            };
            moves::add_gaps(services, &mut covered, scope, SearchDepth::Disk).await?;
            if was_deleted(services, environment, since, last).await? {
                let text = format!(
                    "an earlier environment {environment} was deleted, and the reads of its secrets are not included; \
                 `holdfast audit query --subject {environment}:{path}` finds them"
                );
                coverage::add_gap(
                    &mut covered,
                    coverage::gap(v1::GapKind::Deleted, 0, env_state.metadata.created.as_ms(), 0, text),
                );
            }
            let readers = journal_index::readers(services, secret.id, since, Revision(last)).await.map_err(index_error)?;
            let users = journal_index::users(services, secret.id, since, Revision(last)).await.map_err(index_error)?;
            let refused = journal_index::refusals_at(services, environment, path, since).await.map_err(index_error)?;
            Ok((covered, readers, users, refused))
        };
        let ((covered, readers, users, refused), counted_from_ms) = count_from(services, from_ms, count).await?;
        let reader = |reader: journal_index::Reader| v1::SecretReader {
            principal: reader.principal.to_string(),
            display_name: people::display_name(&committed.view.state, reader.principal.as_str()),
            version: reader.version,
            count: reader.count,
            last_at_ms: reader.last.as_ms(),
        };
        let refused = refused.into_iter().map(|(principal, times)| v1::RefusedReader {
            display_name: people::display_name(&committed.view.state, &principal),
            principal,
            count: times.count,
            last_at_ms: Stamp(times.last_us).as_ms(),
        });
        Ok(v1::ReadersResponse {
            readers: readers.into_iter().map(reader).collect(),
            refused: refused.collect(),
            users: users.into_iter().map(reader).collect(),
            secret_id: secret.id.0,
            newest_version: secret.newest,
            counted_from_ms,
            last_seq: committed.index,
            coverage: Some(covered),
        })
    }

    pub(super) async fn seen(&self, call: Call<v1::SeenRequest>) -> Reply<v1::SeenResponse> {
        let (caller, message) = self.0.receive(call, Operation::AuditSeen);
        let committed = self.0.submit(&caller, &message, Ok(Self::command(caller.operation, &message.principal))).await?;
        let state = &committed.view.state;
        let logins = people::resolve_logins(&self.0, &caller, state, &message.principal, SearchDepth::Archive).await?;
        let logins = &logins;
        let from_ms = message.from_ms;
        let count = |since| async move {
            let mut covered = coverage::for_period(&self.0, from_ms, 0, SearchDepth::Disk).await?;
            people::duplicate_gaps(state, logins).into_iter().for_each(|gap| coverage::add_gap(&mut covered, gap));
            let mut secrets = Vec::new();
            let mut used = Vec::new();
            for login in logins {
                let to_proto = |version| seen_secret(state, login, &version);
                secrets
                    .extend(journal_index::read_by(&self.0, login, since).await.map_err(index_error)?.into_iter().map(to_proto));
                used.extend(journal_index::used_by(&self.0, login, since).await.map_err(index_error)?.into_iter().map(to_proto));
            }
            Ok((covered, secrets, used))
        };
        let ((covered, secrets, used), counted_from_ms) = count_from(&self.0, from_ms, count).await?;
        let principals: Vec<String> = logins.iter().map(ToString::to_string).collect();
        let display_names = people::display_names(state, &principals);
        Ok(v1::SeenResponse { secrets, counted_from_ms, coverage: Some(covered), principals, display_names, used })
    }

    pub(super) async fn totals(&self, call: Call<v1::TotalsRequest>) -> Reply<v1::TotalsResponse> {
        let (caller, message) = self.0.receive(call, Operation::AuditTotals);
        let parse = || Ok::<_, Rejection>((EnvironmentName::parse(&message.environment)?, Folder::parse(&message.prefix)?));
        let target = parse();
        let subject = format!("{}:{}", message.environment, message.prefix);
        let command = target.clone().map(|_| Self::command(caller.operation, &subject));
        self.0.submit(&caller, &message, command).await?;
        let (environment, folder) = target?;
        let environment = &environment;
        let folder = &folder;
        let from_ms = message.from_ms;
        let count = |since| async move {
            let mut covered = coverage::for_period(&self.0, from_ms, 0, SearchDepth::Disk).await?;
            let scope = Scope {
                environment: Some(environment.to_string()),
                subject: Subject::Prefix(folder.as_str().to_owned()),
                followed: None,
            };
            moves::add_gaps(&self.0, &mut covered, scope, SearchDepth::Disk).await?;
            Ok((covered, journal_index::totals(&self.0, environment, folder.as_str(), since).await.map_err(index_error)?))
        };
        let ((covered, totals), counted_from_ms) = count_from(&self.0, from_ms, count).await?;
        let secrets = totals.into_iter().map(|(path, total)| v1::SecretTotals {
            path,
            read: total.read,
            changed: total.changed,
            refused: total.refused,
            used: total.used,
        });
        Ok(v1::TotalsResponse { secrets: secrets.collect(), counted_from_ms, coverage: Some(covered) })
    }
}

/// Names the secret by its current path, if it still exists.
fn seen_secret(state: &State, login: &PrincipalName, seen: &ReadVersion) -> v1::SeenSecret {
    let current = state.environment(&seen.environment).ok().and_then(|env_state| env_state.secret_by_id(seen.secret));
    v1::SeenSecret {
        environment: seen.environment.to_string(),
        path: current.map_or(&seen.path, |current| &current.path).to_string(),
        secret_id: seen.secret.0,
        version: seen.version,
        count: seen.count,
        last_at_ms: seen.last.as_ms(),
        principal: login.to_string(),
    }
}

/// Whether an environment of this name was deleted between `from` and the record `last`.
async fn was_deleted(services: &ServiceContext, environment: &EnvironmentName, from: Stamp, last: u64) -> Reply<bool> {
    let filter = RecordFilter {
        environment: Some(environment.to_string()),
        operation: Some(Operation::EnvironmentDelete as u16),
        outcome: Some(Outcome::Done),
        ..RecordFilter::default()
    };
    let index = services.index.clone();
    offload_read(move || {
        let start = index.first_since(from.0)?;
        let mut search = Search::new(index, filter, start..last + 1, false);
        while let Some(records) = search.next(READ_RECORDS)? {
            if !records.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    })
    .await
}

/// Runs `count` on the part of a period that is on this node's disk. Also returns the start of that part, or 0 if it is the whole period.
async fn count_from<T, F: Future<Output = Reply<T>>>(
    engine: &Engine,
    from_ms: u64,
    count: impl Fn(Stamp) -> F,
) -> Reply<(T, u64)> {
    let requested = Stamp(from_ms.saturating_mul(1000));
    let with_start = |start: Stamp| {
        let future = count(start);
        async move { Ok((future.await?, if start > requested { start.as_ms() } else { 0 })) }
    };
    journal_index::count_since(engine, requested, with_start).await
}

/// Converts the error of a query on the index into the error for the caller.
pub fn index_error(why: QueryError) -> Refused {
    match why {
        QueryError::Missing(missing) => missing.into(),
        QueryError::Archived(_) => Refused::out_of_range(why.to_string()),
        QueryError::Journal(error) => journal_error(&error),
        QueryError::Name(_) | QueryError::Cancelled(_) => Refused::fault("query the journal", &why),
    }
}
