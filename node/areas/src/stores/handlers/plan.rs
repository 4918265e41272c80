//! The dry run of a route. It lists the store, and reads no value on either side.

use super::{RoutesService, STORE_TIMEOUT, command, routes};
use crate::stores::client;
use crate::stores::names::{pulled_path, remote_prefix};
use crate::stores::sync::collision;
use node_adapters::stores::{Page, list_all};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::stores::{Direction, EnvironmentStores, Route, Store, StoresCommand};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::state::Environment;
use node_services::request::{Call, Reply};
use proto::v1;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

const ITEMS_MAX: usize = 1_000;
/// Actions, those that need attention first.
const ORDER: [&str; 5] = ["fail", "compare", "update", "create", "unchanged"];

/// A simulation of the route against one of its stores and the names in that store.
struct DryRun<'a> {
    stores: &'a EnvironmentStores,
    environment: &'a Environment,
    route: &'a Route,
    store: &'a Store,
    names: &'a BTreeSet<String>,
}

impl RoutesService {
    pub(super) async fn plan(&self, call: Call<v1::PutRouteRequest>) -> Reply<v1::RoutePlan> {
        let (caller, message) = self.0.services.receive(call, Operation::RoutePlan);
        let parsed = routes::parse(&message);
        let plan = parsed.clone().map(|(environment, route)| {
            command(StoresCommand::PutRoute { environment, route: Box::new(route), is_dry_run: true })
        });
        let committed = self.0.services.submit(&caller, &message, plan).await?;
        let (name, route) = parsed?;
        let route = Arc::new(route);
        let env = committed.view.state.areas().stores.of(&name).with_route(route.clone());
        let stores: Vec<Arc<Store>> = env.stores.values().filter(|store| route.has_copies_in(&store.name)).cloned().collect();
        let listings: Vec<_> = stores.iter().map(|store| self.names_in(&committed.view, &name, store, &route)).collect();
        let listings = futures::future::join_all(listings).await;
        let environment = committed.view.state.environment(&name)?.clone();
        let index = committed.index;
        let planned = raft::offload(move || {
            let mut plan = v1::RoutePlan { index, ..Default::default() };
            for (store, listed) in stores.iter().zip(listings) {
                let listed = listed.unwrap_or_else(|why| {
                    plan.warnings
                        .push(format!("store {} could not be listed, so the plan assumes that it is empty: {why}", store.name));
                    plan.unlisted_stores.push(store.name.to_string());
                    Page::default()
                });
                plan.warnings
                    .extend(listed.denied.iter().take(ITEMS_MAX).map(|folder| format!("store {}: {folder}", store.name)));
                let names: BTreeSet<String> = listed.entries.into_iter().map(|entry| entry.name).collect();
                let dry_run = DryRun { stores: &env, environment: &environment, route: &route, store, names: &names };
                plan.items.extend(if route.direction == Direction::Push { dry_run.pushes() } else { dry_run.pulls() });
            }
            let others = env.routes.values().filter(|other| other.name != route.name && route.may_take_secrets_from(other));
            plan.warnings
                .extend(others.map(|other| format!("route {} no longer syncs the secrets that this route selects", other.name)));
            summarize(plan)
        });
        planned.await.map_err(|error| Refused::fault("plan a route", &error))
    }

    async fn names_in(&self, view: &View, environment: &EnvironmentName, store: &Store, route: &Route) -> Result<Page, String> {
        let client = client::connect(&self.0, view, environment, store).await?;
        let prefix = remote_prefix(route, client::kind_of(store));
        let listed = tokio::time::timeout(STORE_TIMEOUT, list_all(&*client, &prefix)).await;
        listed.map_err(|_| "it did not answer in time".to_owned())?.map_err(|error| error.to_string())
    }
}

fn summarize(mut plan: v1::RoutePlan) -> v1::RoutePlan {
    plan.items.iter().for_each(|item| *plan.counts.entry(item.action.clone()).or_default() += 1);
    plan.items.sort_by_key(|item| (item.note.is_empty(), ORDER.iter().position(|action| *action == item.action)));
    plan.items.truncate(ITEMS_MAX);
    if plan.items.is_empty() && plan.warnings.is_empty() {
        plan.warnings.push("the route selects no secret now".to_owned());
    }
    plan
}

impl DryRun<'_> {
    fn item(&self, path: &str, remote_name: String, action: &str, note: String) -> v1::PlannedCopy {
        v1::PlannedCopy {
            path: path.to_owned(),
            store: self.store.name.to_string(),
            remote_name,
            action: action.to_owned(),
            note,
        }
    }

    fn pushes(&self) -> Vec<v1::PlannedCopy> {
        let kind = client::kind_of(self.store);
        let store = &self.store.name;
        let written = self.stores.copies_from(store, "").filter(|copy| copy.remote.is_some());
        let mut claims: HashMap<String, &SecretPath> = written.map(|copy| (copy.name.clone(), &copy.path)).collect();
        // Azure ignores case, and its remote names are in lower case.
        let names: BTreeSet<String> =
            self.names.iter().map(|name| kind.remote_name(name).unwrap_or_else(|_| name.clone())).collect();
        let mut items = Vec::new();
        for secret in self.stores.pushed_by(self.route, store, &self.environment.secrets) {
            let path = &secret.path;
            let name = match kind.remote_name(&self.route.target(path)) {
                Ok(name) => name,
                Err(error) => {
                    items.push(self.item(path.as_str(), String::new(), "fail", error.to_string()));
                    continue;
                }
            };
            let owner = *claims.entry(name.clone()).or_insert(path);
            // Only the size is known. Encoded fields are about as large as their JSON.
            let size = secret.live().filter(|_| self.route.field.is_empty()).map(|live| live.seal.size_bytes as usize);
            let size_error = size.and_then(|size| kind.check_value(&vec![b'x'; size]).err()).map(|error| error.to_string());
            let has_no_fields = !self.route.field.is_empty() && secret.live().is_some_and(|live| !live.seal.structured);
            let problem = (owner != path)
                .then(|| collision(&name, owner))
                .or(size_error)
                .or(has_no_fields.then(|| "the value has no fields".to_owned()));
            let action = match self.stores.copy(store, path).filter(|copy| copy.name == name && copy.remote.is_some()) {
                _ if problem.is_some() => "fail",
                Some(copy) if copy.drift.is_some() => "compare",
                Some(copy) if (copy.secret, copy.version, &copy.field) == (secret.id, secret.newest, &self.route.field) => {
                    "unchanged"
                }
                Some(_) => "update",
                None if names.contains(&name) => "compare",
                None => "create",
            };
            let note = problem.or_else(|| kind.name_warning(&name)).unwrap_or_default();
            items.push(self.item(path.as_str(), name, action, note));
        }
        items
    }

    fn pulls(&self) -> Vec<v1::PlannedCopy> {
        let plan_one = |name: &String| {
            let Some(path) = pulled_path(self.route, client::kind_of(self.store), name) else {
                return Some(self.item("", name.clone(), "fail", "the name cannot be a path in Holdfast".to_owned()));
            };
            self.stores.pull_route(&path).filter(|own| own.name == self.route.name)?;
            let action = match self.environment.secrets.get(&path).and_then(|secret| secret.live()) {
                None => "create",
                Some(_) if self.stores.pulled(&path).is_some() => "unchanged",
                Some(_) => "compare",
            };
            Some(self.item(path.as_str(), name.clone(), action, String::new()))
        };
        self.names.iter().filter_map(plan_one).collect()
    }
}
