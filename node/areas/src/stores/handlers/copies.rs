//! Handlers for copies, the sync state of one secret in one external store: listing them, resolving drift, and requesting
//! rotation by the store.

use super::{RoutesService, command, views};
use node_domain::Rejection;
use node_domain::areas::stores::{CopyState, Keep, StoresCommand};
use node_domain::ids::{EnvironmentName, IdentityName, SecretPath};
use node_domain::operation::Operation;
use node_domain::redaction::prefix_or_placeholder;
use node_services::api::{convert, cursor};
use node_services::request::{Call, Reply};
use proto::v1;
use std::sync::Arc;

const PAGE_DEFAULT: usize = 1_000;
const PAGE_MAX: usize = 10_000;

impl RoutesService {
    pub(super) async fn list_copies(&self, call: Call<v1::ListStoreCopiesRequest>) -> Reply<v1::ListStoreCopiesResponse> {
        let (caller, message) = self.0.services.receive(call, Operation::RouteCopies);
        let parsed = parse_listing(&message);
        let list = parsed.clone().and_then(|(environment, ..)| {
            prefix_or_placeholder(&message.prefix).map(|prefix| command(StoresCommand::ListCopies { environment, prefix }))
        });
        let committed = self.0.services.submit(&caller, &message, list).await?;
        let (environment, wanted, limit) = parsed?;
        let state = &committed.view.state;
        let visibility =
            state.list_filter(&caller.access(&committed.view, caller.token_for_reply(&committed.view)?), &environment);
        let env = state.areas().stores.of(&environment);
        let secrets = &state.environment(&environment)?.secrets;
        // A cursor names the first copy of its page. No store has a slash in its name.
        let first = cursor::decode(&message.cursor);
        let prefix = message.prefix.as_str();
        let (first_store, first_path) = first.split_once('/').unwrap_or_default();
        let rows = env.stores.keys().filter(|store| store.as_str() >= first_store).flat_map(|store| {
            let start = if store.as_str() == first_store { first_path.max(prefix) } else { prefix };
            env.copies_from(store, start).take_while(move |copy| copy.path.as_str().starts_with(prefix))
        });
        let mut visible = rows.filter(|copy| {
            let is_wanted = wanted.is_none_or(|wanted| env.state_of(copy, secrets.get(&copy.path).map(Arc::as_ref)) == wanted);
            is_wanted && visibility.allows(copy.path.as_str())
        });
        let copies = visible.by_ref().take(limit).map(|copy| views::copy(state, &environment, copy)).collect();
        let next_cursor = visible.next().map(|copy| cursor::encode(format!("{}/{}", copy.store, copy.path))).unwrap_or_default();
        Ok(v1::ListStoreCopiesResponse { copies, next_cursor, index: committed.index })
    }

    pub(super) async fn resolve(&self, call: Call<v1::ResolveDriftRequest>) -> Reply<v1::StoreCopy> {
        let (caller, message) = self.0.services.receive_change(call, Operation::RouteResolve);
        let resolve = parse_location(&message.environment, &message.path).and_then(|(environment, path)| {
            let store = convert::optional(&message.store, IdentityName::parse)?;
            let keep = Keep::parse(&message.keep)?;
            Ok(command(StoresCommand::Resolve { environment, path, store, keep }))
        });
        let committed = self.0.services.submit(&caller, &message, resolve).await?;
        let (environment, path) = parse_location(&message.environment, &message.path)?;
        let env = committed.view.state.areas().stores.of(&environment);
        let stores = env.stores.keys().filter(|store| message.store.is_empty() || store.as_str() == message.store);
        // The leader's sync task may already have resolved the drift, or removed the copy's row.
        let copy = stores.filter_map(|store| env.copy(store, &path)).max_by_key(|copy| (copy.resolution.is_some(), copy.turn));
        let gone = || v1::StoreCopy { path: message.path.clone(), store: message.store.clone(), ..Default::default() };
        Ok(copy.map_or_else(gone, |copy| views::copy(&committed.view.state, &environment, copy)))
    }

    pub(super) async fn rotate(&self, call: Call<v1::RotateByStoreRequest>) -> Reply<v1::StoreCopy> {
        let (caller, message) = self.0.services.receive_change(call, Operation::RouteRotate);
        let parsed = parse_location(&message.environment, &message.path);
        let every_ms = message.every_ms;
        let rotate = parsed.clone().map(|(environment, path)| command(StoresCommand::Rotate { environment, path, every_ms }));
        let committed = self.0.services.submit(&caller, &message, rotate).await?;
        let (environment, path) = parsed?;
        let pulled = committed.view.state.areas().stores.of(&environment).pulled(&path);
        let (_, copy) = pulled.ok_or_else(|| Rejection::not_found("pulled secret", &path))?;
        Ok(views::copy(&committed.view.state, &environment, copy))
    }
}

fn parse_location(environment: &str, path: &str) -> Result<(EnvironmentName, SecretPath), Rejection> {
    Ok((convert::environment(environment)?, convert::path(path)?))
}

fn parse_listing(message: &v1::ListStoreCopiesRequest) -> Result<(EnvironmentName, Option<CopyState>, usize), Rejection> {
    let limit = if message.limit == 0 { PAGE_DEFAULT } else { message.limit as usize };
    if limit > PAGE_MAX {
        return Err(Rejection::invalid(format!("a page has at most {PAGE_MAX} copies")));
    }
    if !message.cursor.is_empty() && !message.cursor.contains('/') {
        return Err(Rejection::invalid("the cursor must be next_cursor of the previous page"));
    }
    Ok((convert::environment(&message.environment)?, convert::optional(&message.state, CopyState::parse)?, limit))
}
