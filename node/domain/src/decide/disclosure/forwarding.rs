//! A change that brings a secret under a route, a connection or a proxy is a disclosure by its author.
//!
//! Destinations are compared before and after the change. That also finds the indirect cases: a tag, a move, a store's new address, or
//! deleting a narrow route so that a wider one applies.

use super::ReadBudget;
use crate::areas::AreaEvent;
use crate::areas::break_glass::{Action, Effect, ExposureKey, Incident};
use crate::areas::offboarding::{ItemId, ItemKind};
use crate::areas::proxies::{ProxiesEvent, proxy_path};
use crate::areas::stores::{RouteStep, StoresEvent, store_principal};
use crate::decide::RequestContext;
use crate::decide::areas::break_glass;
use crate::event::Event;
use crate::ids::{ConnectionName, EnvironmentName, IdentityName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::rotation::{CONNECTION_PRINCIPALS, Connection, RotationEvent, Schedule, SystemKind, Target};
use crate::secret::Secret;
use crate::state::State;
use proto_record::leaf::Outcome;
use std::collections::{BTreeMap, BTreeSet};

/// A place that gets the values of a secret, with the settings that decide who can see them there.
#[derive(PartialEq, Eq)]
enum Destination<'a> {
    Store {
        name: &'a IdentityName,
        account: (&'a BTreeMap<String, String>, Option<&'a SecretPath>),
        remote_prefix: &'a str,
        field: &'a str,
    },
    Connection {
        name: &'a ConnectionName,
        kind: SystemKind,
        address: &'a str,
    },
    /// Every write makes it a new destination: a wider rule can reach an endpoint that returns the key.
    Proxy {
        name: &'a IdentityName,
        version: u64,
    },
}

/// The secrets whose destinations an event can change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::decide) enum Scope<'a> {
    Path(&'a str),
    Prefix(&'a str),
}

/// The records of all secrets that `events` give a new destination. Each passes the gate and counts against `budget`.
pub(super) fn records(ctx: &RequestContext<'_>, events: &[Event], budget: &mut ReadBudget<'_>) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let is_connected = |environment: &EnvironmentName| {
        !state.areas.stores.of(environment).stores.is_empty() || !state.rotation.environment(environment).connections.is_empty()
    };
    events.iter().try_for_each(|event| check_proxied_move(ctx, event))?;
    let writes_proxy = events.iter().any(|event| event.operation() == Operation::ProxyPut);
    let scopes = || events.iter().filter_map(scope).filter(|(environment, _)| writes_proxy || is_connected(environment));
    if scopes().next().is_none() {
        return Ok(Vec::new());
    }
    events.iter().try_for_each(|event| check_webhook_schedule(ctx, event))?;
    let after = state.after_events(events, ctx.context.stamp, &ctx.token.principal)?;
    let mut records = Vec::new();
    let mut unlisted = 0;
    for (environment, scope) in scopes().collect::<BTreeSet<_>>() {
        let env = state.environment(environment)?;
        let changed = after.environment(environment)?;
        for secret in env.secrets.values_from::<str>(scope.start()).take_while(|secret| scope.contains(&secret.path)) {
            let Some(changed) = changed.secret_by_id(secret.id) else { continue };
            let previous = destinations(state, environment, secret);
            for destination in destinations(&after, environment, changed).iter().filter(|found| !previous.contains(found)) {
                permit(ctx, environment, scope, secret, destination)?;
                if !after.holds_value(environment, secret.id, changed.newest) {
                    continue;
                }
                let record = Event::SecretForwarded {
                    environment: environment.clone(),
                    path: secret.path.clone(),
                    secret: secret.id,
                    version: changed.newest,
                    destination: destination.principal(),
                    unlisted: 0,
                };
                budget.charge(&record).map_err(|rejection| rejection.with_detail(&destination.explanation()))?;
                if records.len() < limits::FORWARDED_RECORDS_MAX || state.areas.protection.is_canary(secret.id) {
                    records.push(record);
                } else {
                    unlisted += 1;
                }
            }
        }
    }
    finish(ctx, records, unlisted)
}

fn finish(ctx: &RequestContext<'_>, mut records: Vec<Event>, count: u64) -> Result<Vec<Event>, Rejection> {
    break_glass::check_effects(ctx, &records)?;
    if count > 0 && ctx.state.restricting_grant(&ctx.token.accessor).is_some() {
        let max = limits::FORWARDED_RECORDS_MAX;
        return Err(Rejection::Limit(format!("a break-glass grant can forward {max} secrets at once: choose a smaller folder")));
    }
    if let Some(Event::SecretForwarded { unlisted, .. }) = records.last_mut() {
        *unlisted = count;
    }
    Ok(records)
}

fn scope(event: &Event) -> Option<(&EnvironmentName, Scope<'_>)> {
    Some(match event {
        Event::SecretVersionAdded { environment, path, about: metadata, .. }
        | Event::SecretMetadataChanged { environment, path, about: metadata, .. }
            if metadata.tags.is_some() || metadata.kind.is_some() =>
        {
            (environment, Scope::Path(path.as_str()))
        }
        Event::SecretRenamed { environment, from, .. } => (environment, Scope::Path(from.as_str())),
        Event::Area(AreaEvent::Proxies(ProxiesEvent::Put { proxy, .. })) => {
            (&proxy.environment, Scope::Path(proxy.path.as_str()))
        }
        Event::Rotation(RotationEvent::SchedulePut { environment, schedule }) => {
            (environment, Scope::from_target(&schedule.target))
        }
        Event::Rotation(RotationEvent::ScheduleDeleted { environment, target }) => (environment, Scope::from_target(target)),
        // Check the whole environment: a route may have covered another folder before, whose secrets other routes now select.
        Event::Rotation(RotationEvent::ConnectionPut { environment, .. })
        | Event::Area(AreaEvent::Stores(
            StoresEvent::Store { environment, .. }
            | StoresEvent::Route { environment, step: RouteStep::Put | RouteStep::Deleted | RouteStep::Removing, .. },
        )) => (environment, Scope::Prefix("")),
        _ => return None,
    })
}

/// The stores, the connection and the proxies that receive a secret's values. Paused routes and deleted versions are included, because
/// resuming and undeleting need no `read` permission.
fn destinations<'a>(state: &'a State, environment: &EnvironmentName, secret: &Secret) -> Vec<Destination<'a>> {
    let env = state.areas.stores.of(environment);
    let stores = env.stores.values().filter_map(|store| {
        let route = env.selecting_route(&store.name, secret)?;
        let account = (&store.options, store.credential.as_ref());
        Some(Destination::Store { name: &store.name, account, remote_prefix: &route.remote_prefix, field: &route.field })
    });
    let connection =
        state.rotation.environment(environment).schedule(secret).and_then(|schedule| connection_of(state, environment, schedule));
    let connection = connection.map(|to| Destination::Connection { name: &to.name, kind: to.kind, address: &to.address });
    let proxies = state.areas.proxies.of_secret(secret.id).map(|to| Destination::Proxy { name: &to.name, version: to.version });
    stores.chain(connection).chain(proxies).collect()
}

fn connection_of<'a>(state: &'a State, environment: &EnvironmentName, schedule: &Schedule) -> Option<&'a Connection> {
    state
        .rotation
        .environment(environment)
        .connections
        .get(&schedule.outside.as_ref()?.connection)
        .map(|connection| &**connection)
}

fn permit(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    scope: Scope<'_>,
    secret: &Secret,
    destination: &Destination<'_>,
) -> Result<(), Rejection> {
    let is_database = matches!(destination, Destination::Connection { kind, .. } if !kind.is_webhook());
    let mut permit = ctx.gate().admit(environment, &secret.path).map(drop);
    if permit.is_ok() && !is_database {
        permit = ctx.check_unconditional(Capability::Read, environment, Scope::Path(secret.path.as_str()));
    }
    // The caller did not name this path, and may not be allowed to list it.
    if permit.is_err()
        && matches!(scope, Scope::Prefix(_))
        && !ctx.state.list_filter(&ctx.access(), environment).allows(secret.path.as_str())
    {
        permit = permit.map_err(|denial| denial.with_access(|access| access.subject = "an affected secret".to_owned()));
    }
    permit.map_err(|rejection| rejection.with_detail(&destination.explanation()))
}

/// Requires unconditional read access to the whole target of a webhook schedule, because it also covers secrets that are created
/// later.
fn check_webhook_schedule(ctx: &RequestContext<'_>, event: &Event) -> Result<(), Rejection> {
    match event {
        Event::Rotation(RotationEvent::SchedulePut { environment, schedule })
            if connection_of(ctx.state, environment, schedule).is_some_and(|to| to.kind.is_webhook()) =>
        {
            ctx.check_unconditional(Capability::Read, environment, Scope::from_target(&schedule.target))
        }
        _ => Ok(()),
    }
}

/// A proxy follows its secret, and sends what is later written at the new path. So the caller needs `read` there, as for writing the
/// proxy, and the move must not take the secret out of the reach of the person who chose the proxy's server.
fn check_proxied_move(ctx: &RequestContext<'_>, event: &Event) -> Result<(), Rejection> {
    let Event::SecretRenamed { environment, from, to, secret } = event else { return Ok(()) };
    let state = ctx.state;
    for proxy in state.areas.proxies.of_secret(*secret) {
        let name = &proxy.name;
        ctx.permit(Capability::Read, environment, to.clone())
            .and_then(|_| ctx.check_unconditional(Capability::Read, environment, Scope::Path(to.as_str())))
            .map_err(|rejection| rejection.with_detail(&Destination::Proxy { name, version: proxy.version }.explanation()))?;
        let Some(ownership) = state.areas.offboarding.ownership(&ItemId::within(ItemKind::Proxy, environment, name)) else {
            continue;
        };
        let editor = &ownership.editor;
        let reads =
            |path: &SecretPath| state.could_access(editor, Capability::Read, environment, &[path.as_str()], ctx.context.stamp);
        if !reads(to) && reads(from) {
            return Err(Rejection::invalid(format!(
                "proxy {name} would send the values of {to}, which {editor}, who last changed that proxy, may not read: review the \
                 proxy, and first write it yourself or delete it"
            )));
        }
    }
    Ok(())
}

impl State {
    /// Whether a break-glass grant forwarded this version, and a replacement could reach the same place. A review accepts the destination.
    #[must_use]
    pub fn is_still_forwarded(&self, incident: &Incident, key: &ExposureKey, secret: &Secret) -> bool {
        let Some(activity) = self.areas.break_glass.activity(incident.id()).filter(|_| incident.review.is_none()) else {
            return false;
        };
        let is_recorded = |path: &SecretPath| {
            activity.actions.contains_key(&Action {
                operation: Operation::SecretForward as u16,
                environment: key.environment.to_string(),
                subject: path.to_string(),
                version: key.version,
                outcome: Outcome::Done,
                effect: Effect::Unchanged,
            })
        };
        let mut paths = activity.exposures.get(key).map(|exposure| &exposure.path).into_iter().chain([&secret.path]);
        paths.any(is_recorded) && !destinations(self, &key.environment, secret).is_empty()
    }
}

impl RequestContext<'_> {
    /// Refuses to pass on a permission that the caller has only under conditions. A route, webhook, pipeline or proxy has no second
    /// factor, and works at any hour.
    pub(in crate::decide) fn check_unconditional(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        scope: Scope<'_>,
    ) -> Result<(), Rejection> {
        let is_prefix = matches!(scope, Scope::Prefix(_));
        if !self.state.grants_of(self.token).is_conditional(capability, environment, scope.start(), is_prefix) {
            return Ok(());
        }
        Err(Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: format!("grant {} on", capability.word()),
            subject: format!("{}{}", scope.start(), if is_prefix { "*" } else { "" }),
            environment: environment.to_string(),
            why: "you have it only under conditions, which a route, webhook, pipeline or proxy would not have to meet".to_owned(),
        })
    }
}

impl<'a> Scope<'a> {
    fn from_target(target: &'a Target) -> Scope<'a> {
        if let Target::Secret(path) = target { Scope::Path(path.as_str()) } else { Scope::Prefix(target.prefix()) }
    }

    fn start(self) -> &'a str {
        let (Scope::Path(start) | Scope::Prefix(start)) = self;
        start
    }

    fn contains(self, path: &SecretPath) -> bool {
        match self {
            Scope::Path(own) => path.as_str() == own,
            Scope::Prefix(prefix) => path.as_str().starts_with(prefix),
        }
    }
}

impl Destination<'_> {
    /// Its name in the audit log.
    fn principal(&self) -> String {
        match self {
            Destination::Store { name, .. } => store_principal(name).to_string(),
            Destination::Connection { name, .. } => format!("{CONNECTION_PRINCIPALS}{name}"),
            Destination::Proxy { name, .. } => proxy_path(name.as_str()),
        }
    }

    fn explanation(&self) -> String {
        format!("; this change would send its value to {}", self.principal())
    }
}
