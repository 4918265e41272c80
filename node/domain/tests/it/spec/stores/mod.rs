//! External stores. `bao` and `aws` are stores, `apps` pushes `app/` to `bao`, and `rds_route` pulls `rds/` from `aws`.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it.

mod definitions;
mod facts;
mod golden;
mod pulling;
mod pushing;
pub(super) mod restore;

use super::world::HOME;
use super::*;
use matrix::samples::Sample;
use matrix::ways::{DisclosurePath, RequiredAccess};
use node_domain::Command;
use node_domain::areas::stores::{
    CopyStep, CopyUpdate, Direction, Drift, DriftKind, EnvironmentStores, Keep, OnDelete, OnDrift, Route, RouteAction,
    RouteStatus, Scan, Store, StoreCopy, StoreKind, StoresCommand, StoresSystemCommand,
};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::Operation;

const MINUTE_MS: u64 = 60_000;

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let environment = environment(HOME);
    let needs_read = |discloses| vec![DisclosurePath { discloses, requires: RequiredAccess::Permission(Some(HOME), "read") }];
    let (request, ways) = match operation {
        O::StorePut => {
            (put_store(store("new", StoreKind::Vault)), needs_read("its credential, at an address that the caller chooses"))
        }
        O::RoutePut => (put_route(push("other", "other/", "bao")), needs_read("values of its folder, in a store")),
        O::RouteResolve => {
            (after([drifted("app/db")], resolve("app/db", Keep::Theirs)), needs_read("the store's value, as a version"))
        }
        O::RoutePlan => {
            let plan = StoresCommand::PutRoute { environment, route: Box::new(apps()), is_dry_run: true };
            (ask(plan), needs_read("names in the store, and whether a value fits there"))
        }
        O::StoreList => (ask(StoresCommand::ListStores { environment }), Vec::new()),
        O::StoreCheck => (ask(StoresCommand::CheckStore { environment, name: name("bao"), passed: None }), Vec::new()),
        O::StoreDelete => (after([done(change("apps", RouteAction::Delete))], delete_store("bao")), Vec::new()),
        O::RouteList => (ask(StoresCommand::ListRoutes { environment }), Vec::new()),
        O::RouteStatus => (ask(StoresCommand::RouteStatus { environment }), Vec::new()),
        O::RouteCheck => (change("apps", RouteAction::Check), Vec::new()),
        O::RoutePause => (change("apps", RouteAction::Pause), Vec::new()),
        O::RouteResume => (change("apps", RouteAction::Resume), Vec::new()),
        O::RouteDelete => (change("apps", RouteAction::Delete), Vec::new()),
        O::RouteCopies => (ask(StoresCommand::ListCopies { environment, prefix: String::new() }), Vec::new()),
        O::RouteRotate => (after([done(pull("rds/main"))], rotate("rds/main")), Vec::new()),
        _ => return Some((leader_sample(operation)?, Vec::new())),
    };
    Some((Sample::Asked(after([routes()], request)), ways))
}

fn leader_sample(operation: Operation) -> Option<Sample> {
    use Operation as O;
    let internal_sample = |request| Sample::Itself(after([routes()], request));
    // These are recorded under the name of the store.
    let by_store = |request| Sample::SideEffectOf(Box::new(given([routes()])), request);
    let step = |step| by_store(after([synced("app/db")], update("bao", "app/db", step, |_, _| {})));
    Some(match operation {
        O::StoreDown | O::RouteFailover => internal_sample(set_breaker("aws", true)),
        O::StoreUp | O::RouteReturn => internal_sample(after([done(set_breaker("aws", true))], set_breaker("aws", false))),
        O::RouteScanned => internal_sample(report_scanned("rds", "aws")),
        O::RouteRemoved => internal_sample(after([done(change("apps", RouteAction::Remove))], report_removed("apps"))),
        O::SyncSend => step(CopyStep::Sending),
        O::SyncConfirm => step(CopyStep::Confirmed),
        O::SyncDrift => step(CopyStep::Drifted),
        O::SyncFail => step(CopyStep::Failed),
        O::SyncResolve => step(CopyStep::Resolved),
        O::SyncRemove => step(CopyStep::Removed),
        O::SyncPull => by_store(pull("rds/main")),
        O::SyncRotate => {
            by_store(after([done(pull("rds/main"))], update("aws", "rds/main", CopyStep::RotationStarted, |_, _| {})))
        }
        _ => return None,
    })
}

/// Establishes the facts before the request.
fn after<const N: usize>(facts: [Fact; N], request: Request) -> Request {
    Box::new(|world| {
        facts.into_iter().for_each(|fact| fact(world));
        request(world)
    })
}

/// Both stores, both routes, and the secret `app/db`.
pub(super) fn routes() -> Fact {
    Box::new(|world| {
        world.establish_all([put("stores/login"), put("app/db")]);
        world.establish_all([put_store(store("bao", StoreKind::Vault)), put_store(store("aws", StoreKind::Aws))]);
        world.establish_all([put_store(store("spare", StoreKind::Aws)), put_route(apps()), put_route(rds_route())]);
    })
}

fn name(text: &str) -> IdentityName {
    IdentityName::parse(text).unwrap()
}

fn production_stores(world: &World) -> &EnvironmentStores {
    world.state.areas().stores.of(&environment(HOME))
}

pub(super) fn store(object_name: &str, kind: StoreKind) -> Store {
    let options = [("endpoint".to_owned(), "https://store.example.org".to_owned())].into();
    let credential = Some(path("stores/login"));
    Store {
        name: name(object_name),
        kind,
        options,
        credential,
        node_identity: false,
        version: 0,
        updated: Stamp(0),
        is_paused: false,
        outage: None,
    }
}

pub(super) fn push(object_name: &str, prefix: &str, to: &str) -> Route {
    Route {
        name: name(object_name),
        direction: Direction::Push,
        store: name(to),
        backup: None,
        prefix: prefix.to_owned(),
        kind: None,
        tags: Vec::new(),
        remote_prefix: prefix.to_owned(),
        field: String::new(),
        every_ms: MINUTE_MS,
        stale_max_ms: 0,
        on_drift: OnDrift::Stop,
        on_delete: OnDelete::Keep,
        version: 0,
        updated: Stamp(0),
        status: RouteStatus::default(),
    }
}

pub(super) fn apps() -> Route {
    push("apps", "app/", "bao")
}

fn rds_route() -> Route {
    Route { direction: Direction::Pull, backup: Some(name("spare")), stale_max_ms: 60 * MINUTE_MS, ..push("rds", "rds/", "aws") }
}

fn ask(command: StoresCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Stores(command))))
}

pub(super) fn put_store(store: Store) -> Request {
    ask(StoresCommand::PutStore { environment: environment(HOME), store: Box::new(store) })
}

fn delete_store(object_name: &str) -> Request {
    ask(StoresCommand::DeleteStore { environment: environment(HOME), name: name(object_name) })
}

pub(super) fn put_route(route: Route) -> Request {
    ask(StoresCommand::PutRoute { environment: environment(HOME), route: Box::new(route), is_dry_run: false })
}

pub(super) fn change(route: &str, action: RouteAction) -> Request {
    ask(StoresCommand::ChangeRoute { environment: environment(HOME), name: name(route), action })
}

fn resolve(secret_path: &str, keep: Keep) -> Request {
    ask(StoresCommand::Resolve { environment: environment(HOME), path: path(secret_path), store: None, keep })
}

fn rotate(secret_path: &str) -> Request {
    ask(StoresCommand::Rotate { environment: environment(HOME), path: path(secret_path), every_ms: None })
}

fn system_command(command: StoresSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Stores(command))))
}

fn set_breaker(store: &'static str, is_open: bool) -> Request {
    Box::new(move |world| {
        let version = production_stores(world).stores[store].version;
        let error = is_open.then(|| "connection refused".to_owned());
        system_command(StoresSystemCommand::SetBreaker { environment: environment(HOME), store: name(store), version, error })
    })
}

fn report_scanned(route: &'static str, store: &'static str) -> Request {
    Box::new(move |world| {
        let scan = Scan { index: world.state.revision().0, begins: world.now, ends: world.now, error: String::new() };
        let environment = environment(HOME);
        let version = production_stores(world).routes[route].version;
        system_command(StoresSystemCommand::Scanned {
            environment,
            route: name(route),
            version,
            store: name(store),
            scan,
            is_complete: true,
        })
    })
}

fn report_removed(route: &'static str) -> Request {
    Box::new(move |_| system_command(StoresSystemCommand::Removed { environment: environment(HOME), route: name(route) }))
}

/// The update that the leader would plan now for one secret.
fn planned_update(world: &World, store: &str, secret_path: &str, step: CopyStep) -> CopyUpdate {
    let route = &production_stores(world).routes[if store == "aws" { "rds" } else { "apps" }];
    let known = production_stores(world).copy(&name(store), &path(secret_path));
    let copy = known.map_or_else(
        || StoreCopy::new(route, &name(store), &path(secret_path), secret_path.to_owned()),
        |known| StoreCopy::clone(known),
    );
    CopyUpdate { step, copy, newest: world.secret_in(HOME, secret_path).map_or(0, |secret| secret.newest), values: Vec::new() }
}

fn submit(store: &'static str, updates: Vec<CopyUpdate>) -> Request {
    Box::new(move |world| {
        system_command(StoresSystemCommand::Update {
            environment: environment(HOME),
            store: name(store),
            version: production_stores(world).stores[store].version,
            updates,
        })
    })
}

pub(super) fn update(
    store: &'static str,
    secret_path: &'static str,
    step: CopyStep,
    change: impl FnOnce(&mut World, &mut CopyUpdate) + 'static,
) -> Request {
    Box::new(move |world| {
        let mut update = planned_update(world, store, secret_path, step);
        change(world, &mut update);
        submit(store, vec![update])(world)
    })
}

/// `bao` has the newest version.
pub(super) fn synced(secret_path: &'static str) -> Fact {
    done(update("bao", secret_path, CopyStep::Confirmed, move |world, update| {
        let secret = world.secret(secret_path);
        let copy = &mut update.copy;
        copy.secret = secret.id;
        copy.version = secret.newest;
        copy.remote = Some("1".to_owned());
        copy.intent = 0;
    }))
}

fn drifted(secret_path: &'static str) -> Fact {
    drifted_by(secret_path, DriftKind::Edited)
}

fn drifted_by(secret_path: &'static str, kind: DriftKind) -> Fact {
    done(update("bao", secret_path, CopyStep::Drifted, move |_, update| {
        update.copy.drift = Some(Drift { kind, remote: None, displaced: Vec::new() })
    }))
}

pub(super) fn pull(secret_path: &'static str) -> Request {
    update("aws", secret_path, CopyStep::Pulled, |world, update| update.values.push(world.seal("pulled")))
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["stores"],
        prepare: |world| world.establish_all([put("stores/login")]),
        create: |world, number| world.establish_all([put_store(store(item(number), StoreKind::Vault))]),
        delete: |world, number| world.establish_all([delete_store(item(number))]),
    },
    CapacityFixture {
        caps: &["routes"],
        prepare: |world| world.establish_all([put("stores/login"), put_store(store("bao", StoreKind::Vault))]),
        create: |world, number| world.establish_all([put_route(push(item(number), &format!("app/{number}/"), "bao"))]),
        delete: |world, number| world.establish_all([change(item(number), RouteAction::Delete)]),
    },
];
