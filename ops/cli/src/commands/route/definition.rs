//! `holdfast route put`, `list` and `delete`. A route syncs secrets to or from a store (an external secrets manager).

use clap::{ArgGroup, Args, builder::NonEmptyStringValueParser};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::{status, wait::Wait};
use crate::{
    commands::{count_secrets, offboard},
    exit::{ErrorContext, Exit, Failure},
    output::{table, time},
    resolver::{Purpose, resolve},
    risk::{self, Risk},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast route put apps -e production --prefix app/ --to bao
  holdfast route put databases -e production --prefix app/ --type database --to aws-eu --backup bao --dry-run
  holdfast route put rds -e production --prefix rds/ --from aws-eu --backup aws-us --every 1m --stale-max 24h
  holdfast route put migration -e production --prefix shop/ --from aws-eu --remote-prefix prod/shop/ --once

If several routes select a secret, the one with the longest folder applies, then the one with the most types and tags.";

/// The arguments of `holdfast route put`.
#[derive(Args)]
#[command(after_help = EXAMPLES, group(ArgGroup::new("direction").required(true).args(["to", "from"])))]
pub(crate) struct Put {
    /// Name of the route.
    name: String,
    /// Push secrets to this store.
    #[arg(long, value_name = "STORE")]
    to: Option<String>,
    /// Pull secrets from this store. They cannot be written in Holdfast then.
    #[arg(long, value_name = "STORE")]
    from: Option<String>,
    /// With --to: a second store that is always written too. With --from: the store that is read while the first is down.
    #[arg(long, value_name = "STORE", value_parser = NonEmptyStringValueParser::new())]
    backup: Option<String>,
    /// The folder in Holdfast.
    #[arg(long, value_name = "FOLDER", value_parser = NonEmptyStringValueParser::new())]
    prefix: Option<String>,
    /// The whole environment, instead of one folder.
    #[arg(long, conflicts_with = "prefix")]
    all: bool,
    /// Push only secrets of this type.
    #[arg(long = "type", value_name = "TYPE", value_parser = NonEmptyStringValueParser::new())]
    kind: Option<String>,
    /// Push only secrets that have all of these tags.
    #[arg(long, value_delimiter = ',')]
    tag: Vec<String>,
    /// What names in the store start with, instead of the folder; / for nothing [default: the folder].
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    remote_prefix: Option<String>,
    /// Push only this field of each value, instead of all fields as JSON.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    field: Option<String>,
    /// The time between two scans [default: 5m with --to, 1m with --from].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    every: Option<u64>,
    /// Refuse reads of a pulled value that no store has confirmed for this long [default: never].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    stale_max: Option<u64>,
    /// On drift, stop that secret, or overwrite the losing side and keep its value as a version [default: stop].
    #[arg(long, value_name = "ACTION", value_parser = ["stop", "overwrite"])]
    on_drift: Option<String>,
    /// Keep or remove the copy of a secret that is deleted in Holdfast [default: keep].
    #[arg(long, value_name = "ACTION", value_parser = ["keep", "remove"])]
    on_delete: Option<String>,
    /// Show the plan, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Migrate: pull once, wait, and delete the route, so that the secrets become writable.
    #[arg(long, conflicts_with_all = ["every", "stale_max", "backup"])]
    once: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Put {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let name = self.name;
        let client = session.client().await?;
        let (environment, prefix) =
            resolve(session, &client, self.prefix.as_deref().unwrap_or_default(), Purpose::Folder).await?;
        // `--prefix "$APP/"` with an unset variable is `/`, which is how the API names the whole environment.
        if prefix.trim_matches('/').is_empty() && !self.all {
            let why = format!("no folder is named, so the route would cover all of {environment}");
            let hint = "give --prefix FOLDER, or --all for the whole environment";
            return Err(Failure::usage(format!("cannot write route {name}"), why, hint));
        }
        let request = v1::PutRouteRequest {
            environment,
            name: name.clone(),
            to: self.to.unwrap_or_default(),
            from: self.from.unwrap_or_default(),
            backup: self.backup.unwrap_or_default(),
            prefix: if self.all { "/".to_owned() } else { prefix },
            r#type: self.kind.unwrap_or_default(),
            tags: self.tag,
            remote_prefix: self.remote_prefix.unwrap_or_default(),
            field: self.field.unwrap_or_default(),
            every_ms: self.every.unwrap_or(0),
            stale_max_ms: self.stale_max.unwrap_or(0),
            on_drift: self.on_drift.unwrap_or_default(),
            on_delete: self.on_delete.unwrap_or_default(),
        };
        if self.dry_run {
            let plan = client.routes().plan(request.clone()).await.context(|| format!("plan route {name}"))?;
            // In a dry run the client only previews the write.
            if session.out.is_dry_run() {
                client.routes().put(request).await.context(|| format!("plan route {name}"))?;
            }
            return show_plan(session, &plan);
        }
        let route = client.routes().put(request).await.context(|| format!("write route {name}"))?;
        if self.once {
            return migrate(session, &client, &route, self.wait).await;
        }
        let next = format!("`holdfast route check {name} -e {}` waits until it is in sync", route.environment);
        session.out.done(
            &to_json(&route),
            &format!("wrote route {name}: {} {}; {next}", format_selection(&route), format_destination(&route)),
        )
    }
}

/// Waits for one scan, then deletes the route. A route with problems stays, so that they can be resolved.
async fn migrate(session: &Session, client: &Client, route: &v1::Route, wait: Wait) -> Result<(), Failure> {
    let environment = route.environment.clone();
    let name = route.name.clone();
    let scanned = status::scan(client, &environment, &name, wait).await?;
    if let Err(failure) = status::check_in_sync(&scanned) {
        status::print(session, std::slice::from_ref(&scanned))?;
        session.out.note(&format!(
            "route {name} stays: fix this and run the command again, or delete the route to keep what has arrived"
        ));
        return Err(failure);
    }
    let request = v1::DeleteRouteRequest { environment, name: name.clone(), remove_copies: false };
    let response = client.routes().delete(request).await.context(|| format!("delete route {name}"))?;
    // The route was temporary, so its changes are not reported.
    drop(session.out.edits.as_ref().map(|log| log.take()));
    status::print_warnings(session, &scanned);
    let count = scanned.stores.first().map_or(0, |store| store.synced);
    let message = format!("{} of store {} are in Holdfast, and can be written there", count_secrets(count as usize), route.store);
    session.out.done(
        &json!({ "name": name, "store": route.store, "pulled": count, "warnings": scanned.warnings, "index": response.index }),
        &message,
    )
}

fn show_plan(session: &Session, plan: &v1::RoutePlan) -> Result<(), Failure> {
    let item_json = |item: &v1::PlannedCopy| json!({ "path": item.path, "store": item.store, "remote_name": item.remote_name, "action": item.action, "note": item.note });
    let items: Vec<_> = plan.items.iter().map(item_json).collect();
    session.out.show(&json!({ "items": items, "counts": plan.counts, "warnings": plan.warnings }), |out| {
        let row =
            |item: &v1::PlannedCopy| [&item.action, &item.path, &item.store, &item.remote_name, &item.note].map(String::clone);
        table::rows(out, &["ACTION", "PATH", "STORE", "NAME IN THE STORE", "NOTE"], plan.items.iter().map(row))
    })?;
    plan.warnings.iter().for_each(|warning| session.out.warn(warning));
    let counts: String = plan.counts.iter().map(|(action, count)| format!("{count} {action}; ")).collect();
    session.out.note(&format!("{counts}nothing was changed"));
    if plan.counts.contains_key("compare") {
        session.out.note("compare: it exists on both sides. Equal values are adopted, and different ones are reported as drift");
    }
    Ok(())
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let listed = session.client().await?.routes().list(v1::ListRoutesRequest { environment: environment.clone() }).await;
    let routes = listed.context(|| format!("list the routes of {environment}"))?.routes;
    let row = |route: &v1::Route| {
        let names = route.remote_prefix.clone();
        let every = time::span(route.every_ms);
        [
            route.name.clone(),
            format_selection(route),
            format_destination(route),
            names,
            every,
            route.on_drift.clone(),
            route.state.clone(),
            offboard::format_owner(&route.owner, &route.owner_state),
        ]
    };
    let titles = ["ROUTE", "SECRETS", "STORES", "REMOTE PREFIX", "EVERY", "ON DRIFT", "STATE", "OWNER"];
    let documents: Vec<_> = routes.iter().map(to_json).collect();
    session.out.show(&json!({ "routes": documents }), |out| table::rows(out, &titles, routes.iter().map(row)))
}

/// A route to be deleted.
#[derive(Args)]
#[command(
    after_help = "Examples:\n  holdfast route delete apps -e production\n  holdfast route delete apps -e production --remove-copies"
)]
pub(crate) struct Delete {
    /// The route.
    name: String,
    /// First delete the copies that Holdfast created, nobody has changed, and no other route uses.
    #[arg(long)]
    remove_copies: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Delete {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let name = self.name;
        let environment = session.environment()?;
        let client = session.client().await?;
        if self.remove_copies {
            risk::confirm(
                session,
                &Risk::Disruption(format!("Services that read the copies of route {name} will no longer find them.")),
            )?;
        }
        let request =
            v1::DeleteRouteRequest { environment: environment.clone(), name: name.clone(), remove_copies: self.remove_copies };
        let response = client.routes().delete(request).await.context(|| format!("delete route {name}"))?;
        let poll = self.wait.start();
        let is_removing = response.removing && !session.out.is_dry_run();
        while is_removing && let Some(status) = status::find(&client, &environment, &name).await? {
            let down = status
                .stores
                .iter()
                .find(|store| store.breaker() != Some(v1::BreakerState::Closed))
                .map(|store| format!("store {} is not available", store.store));
            let failed =
                status.problems.iter().find(|copy| !copy.error.is_empty()).map(|copy| format!("{}: {}", copy.path, copy.error));
            if let Some(why) = down.or(failed).filter(|_| poll.elapsed() > status::PROBE_TIMEOUT) {
                let failure = Failure::new(Exit::Partial, format!("the copies of route {name} are not all removed"), why);
                return Err(
                    failure.hint(format!("Holdfast keeps trying; `holdfast route delete {name}` leaves the rest in the store"))
                );
            }
            poll.pause("the removal").await?;
        }
        if is_removing {
            session.out.note("if a copy had to stay in the store, `holdfast alert list` says why");
        }
        session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted route {name}"))
    }
}

fn format_selection(route: &v1::Route) -> String {
    let kind = Some(&route.r#type).filter(|kind| !kind.is_empty()).map(|kind| format!("type {kind}"));
    let parts =
        std::iter::once(format!("{}*", route.prefix)).chain(kind).chain(route.tags.iter().map(|tag| format!("tag {tag}")));
    parts.collect::<Vec<_>>().join(", ")
}

fn format_destination(route: &v1::Route) -> String {
    let backup = if route.backup.is_empty() { String::new() } else { format!(" (backup {})", route.backup) };
    format!("{} {}{backup}", if route.direction() == Some(v1::RouteDirection::Pull) { "from" } else { "to" }, route.store)
}

pub(super) fn to_json(route: &v1::Route) -> Value {
    json!({
        "environment": route.environment,
        "name": route.name,
        "direction": route.direction,
        "store": route.store,
        "backup": route.backup,
        "prefix": route.prefix,
        "type": route.r#type,
        "tags": route.tags,
        "remote_prefix": route.remote_prefix,
        "field": route.field,
        "every_ms": route.every_ms,
        "stale_max_ms": route.stale_max_ms,
        "on_drift": route.on_drift,
        "on_delete": route.on_delete,
        "state": route.state,
        "updated_at": time::utc(route.updated_at_ms),
        "owner": route.owner,
        "owner_state": route.owner_state,
        "index": route.index,
    })
}
