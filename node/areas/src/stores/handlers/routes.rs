//! Writing, listing, changing and deleting routes, and their status.

use super::status::status_of;
use super::{RoutesService, command, may_govern, parse_names, views};
use node_core::status::Refused;
use node_domain::areas::stores::{Direction, OnDelete, OnDrift, Route, RouteAction, RouteStatus, StoresCommand, route_path};
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, IdentityName, Stamp};
use node_domain::operation::Operation;
use node_domain::secret::SecretType;
use node_domain::{ObjectKind, Rejection, limits};
use node_services::api::convert;
use node_services::request::{Call, Committed, Reply};
use proto::v1;
use std::sync::Arc;

impl RoutesService {
    pub(super) async fn put(&self, call: Call<v1::PutRouteRequest>) -> Reply<v1::Route> {
        let (caller, message) = self.0.services.receive_change(call, Operation::RoutePut);
        let put = parse(&message).map(|(environment, route)| {
            command(StoresCommand::PutRoute { environment, route: Box::new(route), is_dry_run: false })
        });
        route_response(&self.0.services.submit(&caller, &message, put).await?, &message.environment, &message.name)
    }

    pub(super) async fn check(&self, call: Call<v1::RouteRequest>) -> Reply<v1::Route> {
        self.change(call, RouteAction::Check).await
    }

    pub(super) async fn pause(&self, call: Call<v1::RouteRequest>) -> Reply<v1::Route> {
        self.change(call, RouteAction::Pause).await
    }

    pub(super) async fn resume(&self, call: Call<v1::RouteRequest>) -> Reply<v1::Route> {
        self.change(call, RouteAction::Resume).await
    }

    async fn change(&self, call: Call<v1::RouteRequest>, action: RouteAction) -> Reply<v1::Route> {
        let (caller, message) = self.0.services.receive_change(call, action.operation());
        let change = parse_names(&message.environment, &message.name)
            .map(|(environment, name)| command(StoresCommand::ChangeRoute { environment, name, action }));
        route_response(&self.0.services.submit(&caller, &message, change).await?, &message.environment, &message.name)
    }

    pub(super) async fn delete(&self, call: Call<v1::DeleteRouteRequest>) -> Reply<v1::DeleteRouteResponse> {
        let (caller, message) = self.0.services.receive_change(call, Operation::RouteDelete);
        let action = if message.remove_copies { RouteAction::Remove } else { RouteAction::Delete };
        let delete = parse_names(&message.environment, &message.name)
            .map(|(environment, name)| command(StoresCommand::ChangeRoute { environment, name, action }));
        let committed = self.0.services.submit(&caller, &message, delete).await?;
        Ok(v1::DeleteRouteResponse { index: committed.index, removing: message.remove_copies })
    }

    pub(super) async fn list(&self, call: Call<v1::ListRoutesRequest>) -> Reply<v1::ListRoutesResponse> {
        let (caller, message) = self.0.services.receive(call, Operation::RouteList);
        let list =
            convert::environment(&message.environment).map(|environment| command(StoresCommand::ListRoutes { environment }));
        let committed = self.0.services.submit(&caller, &message, list).await?;
        let environment = convert::environment(&message.environment)?;
        let routes = committed.view.state.areas().stores.of(&environment).routes.values();
        let routes = routes.filter(|route| may_govern(&caller, &committed, &environment, &route_path(route.name.as_str())));
        Ok(v1::ListRoutesResponse {
            routes: routes.map(|route| views::route(&committed.view.state, &environment, route, committed.index)).collect(),
            index: committed.index,
        })
    }

    pub(super) async fn status(&self, call: Call<v1::RouteStatusRequest>) -> Reply<v1::RouteStatusResponse> {
        let (caller, message) = self.0.services.receive(call, Operation::RouteStatus);
        let parsed = convert::environment(&message.environment)
            .and_then(|environment| Ok((environment, convert::optional(&message.name, IdentityName::parse)?)));
        let status = parsed.clone().map(|(environment, _)| command(StoresCommand::RouteStatus { environment }));
        let committed = self.0.services.submit(&caller, &message, status).await?;
        let (environment, name) = parsed?;
        let is_shown = |route: &&Arc<Route>| {
            name.as_ref().is_none_or(|name| *name == route.name)
                && may_govern(&caller, &committed, &environment, &route_path(route.name.as_str()))
        };
        let routes: Vec<_> =
            committed.view.state.areas().stores.of(&environment).routes.values().filter(is_shown).cloned().collect();
        if let Some(name) = name.filter(|_| routes.is_empty()) {
            return Err(Rejection::missing(ObjectKind::Route, name).into());
        }
        let Committed { index, view, .. } = committed;
        let counted = raft::offload(move || {
            routes.iter().map(|route| status_of(&view.state, &environment, route, index)).collect::<Result<Vec<_>, _>>()
        });
        let routes = counted.await.map_err(|error| Refused::fault("count the secrets of a route", &error))??;
        Ok(v1::RouteStatusResponse { routes, index })
    }
}

fn route_response(committed: &Committed, environment: &str, name: &str) -> Reply<v1::Route> {
    let (environment, name) = parse_names(environment, name)?;
    let route = committed
        .view
        .state
        .areas()
        .stores
        .of(&environment)
        .routes
        .get(&name)
        .ok_or_else(|| Rejection::missing(ObjectKind::Route, &name))?;
    Ok(views::route(&committed.view.state, &environment, route, committed.index))
}

pub(super) fn parse(message: &v1::PutRouteRequest) -> Result<(EnvironmentName, Route), Rejection> {
    let (environment, name) = parse_names(&message.environment, &message.name)?;
    let (direction, store, every_ms) = match (message.to.as_str(), message.from.as_str()) {
        (to, "") if !to.is_empty() => (Direction::Push, to, limits::PUSH_SCAN_MS_DEFAULT),
        ("", from) if !from.is_empty() => (Direction::Pull, from, limits::PULL_SCAN_MS_DEFAULT),
        _ => return Err(Rejection::invalid("a route needs either a store to push to, or one to pull from")),
    };
    let prefix = match message.prefix.as_str() {
        "" => return Err(Rejection::invalid("a route needs a folder: set prefix to it, or to \"/\" for the whole environment")),
        views::NO_PREFIX => String::new(),
        folder => String::from(Folder::parse(folder)?),
    };
    let remote_prefix = match message.remote_prefix.as_str() {
        "" => prefix.clone(),
        views::NO_PREFIX => String::new(),
        // As with `prefix`, a folder may be given without its slash. One that ends in another separator is used as it is.
        text if text.ends_with(char::is_alphanumeric) => format!("{text}/"),
        text => text.to_owned(),
    };
    convert::check_count("tags", message.tags.len(), limits::TAGS_MAX)?;
    let mut tags = message.tags.clone();
    tags.sort();
    tags.dedup();
    let route = Route {
        name,
        direction,
        store: IdentityName::parse(store)?,
        backup: convert::optional(&message.backup, IdentityName::parse)?,
        prefix,
        kind: convert::optional(&message.r#type, SecretType::parse)?,
        tags,
        remote_prefix,
        field: message.field.clone(),
        every_ms: if message.every_ms == 0 { every_ms } else { message.every_ms },
        stale_max_ms: message.stale_max_ms,
        on_drift: convert::optional(&message.on_drift, OnDrift::parse)?.unwrap_or(OnDrift::Stop),
        on_delete: convert::optional(&message.on_delete, OnDelete::parse)?.unwrap_or(OnDelete::Keep),
        version: 0,
        updated: Stamp(0),
        status: RouteStatus::default(),
    };
    Ok((environment, route))
}
