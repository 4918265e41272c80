//! An inventory query, and its evaluation against one state.

use super::holders::{self, Holder};
use super::{path_access, proxies, routes, rules, strings};
use node_domain::ids::{Accessor, EnvironmentName, SecretPath, Stamp};
use node_domain::policy::Capability;
use node_domain::secret::Secret;
use node_domain::{Rejection, State};
use node_services::api::convert;
use node_services::api::people::Logins;
use proto::v1;
use std::ops::RangeInclusive;

const ENTRIES_MAX: usize = 100_000;
/// How far in the future a queried time may be, to tolerate clients whose clock is ahead.
const CLOCK_SKEW_MS: u64 = 60_000;

#[derive(Clone)]
pub(super) struct Query {
    pub(super) target: Option<Target>,
    pub(super) when: When,
    pub(super) limit: usize,
    pub(super) is_full_replay: bool,
    pub(super) wants_activity: bool,
    kinds: Vec<v1::AccessKind>,
    name: String,
    /// If `name` refers to a person: their logins, and the name of their entity.
    logins: Logins,
    entity: Option<String>,
}

#[derive(Clone)]
pub(super) struct Target {
    pub(super) environment: EnvironmentName,
    pub(super) path: SecretPath,
    pub(super) capabilities: Vec<Capability>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum When {
    Now,
    At { ms: u64 },
    Period { from_ms: u64, to_ms: u64 },
}

/// A part of the inventory that can be evaluated alone, so that a login does not cause an evaluation of everything.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum InventoryPart {
    Logins,
    /// Routes and proxies.
    Routes,
    Token(Accessor),
}

impl Query {
    pub(super) fn parse(request: &v1::ListAccessRequest) -> Result<Query, Rejection> {
        let when = match (request.at_ms, request.from_ms, request.to_ms) {
            (0, 0, 0) => When::Now,
            (ms, 0, 0) => When::At { ms },
            (0, from_ms, 0) => When::Period { from_ms, to_ms: u64::MAX },
            (0, from_ms, to_ms) if from_ms <= to_ms => When::Period { from_ms, to_ms },
            (0, ..) => return Err(Rejection::invalid("the period ends before it starts")),
            _ => return Err(Rejection::invalid("give either a time or a period, not both")),
        };
        if request.full_replay && when == When::Now {
            return Err(Rejection::invalid("a full replay needs a past time or a period"));
        }
        if request.kinds.iter().any(|kind| v1::AccessKind::parse(kind).is_none()) {
            return Err(Rejection::invalid(format!("a kind must be one of {}", strings(v1::AccessKind::ALL).join(", "))));
        }
        let limit = if request.limit == 0 { ENTRIES_MAX } else { request.limit as usize };
        convert::check_count("entries", limit, ENTRIES_MAX)?;
        let is_wanted =
            |kind: &v1::AccessKind| request.kinds.is_empty() || request.kinds.iter().any(|wanted| wanted == kind.as_str());
        let kinds = v1::AccessKind::ALL.iter().copied().filter(is_wanted).collect();
        Ok(Query {
            target: Target::parse(request)?,
            when,
            limit,
            is_full_replay: request.full_replay,
            wants_activity: request.with_activity,
            kinds,
            name: request.name.clone(),
            logins: Logins::new(),
            entity: None,
        })
    }

    /// Also selects the entries of the person with these logins.
    pub(super) fn add_person(&mut self, state: &State, logins: Logins) {
        let entity =
            state.find_entity(&self.name).ok().flatten().and_then(|found| found.entity).filter(|_| !self.name.contains('/'));
        self.entity = entity.and_then(|id| state.areas().entities.entry(id)).map(|entry| entry.name().to_owned());
        self.logins = logins;
    }

    /// Whether the name is that of something in the inventory, such as a group or a route, whatever its kind and access.
    pub(super) fn is_name_listed(&self, state: &State) -> bool {
        let all = Query { target: None, kinds: v1::AccessKind::ALL.to_vec(), ..self.clone() };
        let mut is_listed = false;
        for part in [InventoryPart::Logins, InventoryPart::Routes] {
            all.visit(state, part, |_| is_listed = true);
        }
        is_listed
    }

    /// The queried time range. A point in time is the end of its millisecond.
    pub(super) fn span(&self, now: Stamp) -> Result<RangeInclusive<Stamp>, Rejection> {
        let stamp = |ms: u64, us: u64| Stamp(ms.saturating_mul(1000).saturating_add(us)).min(now);
        match self.when {
            When::Now => Ok(now..=now),
            When::At { ms } | When::Period { from_ms: ms, .. } if ms > now.as_ms() + CLOCK_SKEW_MS => {
                Err(Rejection::invalid("that time is in the future: give a past time, or none for the present"))
            }
            When::At { ms } => Ok(stamp(ms, 999)..=stamp(ms, 999)),
            When::Period { from_ms, to_ms } => Ok(stamp(from_ms, 0)..=stamp(to_ms, 999)),
        }
    }

    pub(super) fn is_period(&self) -> bool {
        matches!(self.when, When::Period { .. })
    }

    /// Visits the entries of one part at the time of `state`.
    pub(super) fn visit(&self, state: &State, part: InventoryPart, visit: impl FnMut(v1::AccessEntry)) {
        match part {
            InventoryPart::Routes => {
                routes::entries(state, self.target.as_ref())
                    .into_iter()
                    .chain(proxies::entries(state, self.target.as_ref()))
                    .filter(|entry| entry.kind().is_some_and(|kind| self.matches(kind, &entry.name)))
                    .for_each(visit);
            }
            _ if self.target.as_ref().is_some_and(|target| target.blocked_reason(state).is_some()) => {}
            InventoryPart::Logins => holders::logins(state).filter_map(|holder| self.entry(&holder)).for_each(visit),
            InventoryPart::Token(accessor) => {
                let token = state.token_by_accessor(&accessor).filter(|token| token.is_valid_at(state.stamp()));
                let holder = token.map(|token| Holder::from_token(state, token)).filter(|holder| !holder.is_covered_by_login());
                holder.and_then(|holder| self.entry(&holder)).into_iter().for_each(visit);
            }
        }
    }

    fn matches(&self, kind: v1::AccessKind, name: &str) -> bool {
        let matches_person =
            || self.logins.contains(name) || (kind == v1::AccessKind::Entity && self.entity.as_deref() == Some(name));
        self.kinds.contains(&kind) && (self.name.is_empty() || self.name == name || matches_person())
    }

    fn entry(&self, holder: &Holder<'_>) -> Option<v1::AccessEntry> {
        let mut entry = match &self.target {
            _ if !self.matches(holder.kind(), &holder.name) => return None,
            Some(target) => path_access::entry(holder, target)?,
            None => v1::AccessEntry { rules: rules::for_holder(holder), ..holder.entry() },
        };
        let environments = &holder.token.terms.environments;
        if self.target.is_none() && !environments.is_empty() {
            entry.conditions.push(format!("only in {}", strings(environments).join(", ")));
        }
        if self.is_period() {
            // These change often, and access does not change with them.
            entry.expires_at_ms = 0;
            entry.secret_ids = 0;
        }
        Some(entry)
    }
}

impl Target {
    fn parse(request: &v1::ListAccessRequest) -> Result<Option<Target>, Rejection> {
        if request.environment.is_empty() && request.path.is_empty() && request.capabilities.is_empty() {
            return Ok(None);
        }
        if request.environment.is_empty() || request.path.is_empty() || request.path.ends_with(['/', '*']) {
            return Err(Rejection::invalid(
                "name an environment and the path of one secret; the inventory lists the rules for whole folders",
            ));
        }
        let mut capabilities = request.capabilities.iter().map(|word| Capability::parse(word)).collect::<Result<Vec<_>, _>>()?;
        if capabilities.is_empty() {
            capabilities = vec![Capability::Read, Capability::Use];
        }
        capabilities.sort_by_key(|capability| *capability as u32);
        capabilities.dedup();
        Ok(Some(Target {
            environment: EnvironmentName::parse(&request.environment)?,
            path: SecretPath::parse(&request.path)?,
            capabilities,
        }))
    }

    pub(super) fn secret<'a>(&self, state: &'a State) -> Option<&'a Secret> {
        state.environment(&self.environment).ok()?.secrets.get(&self.path).map(|secret| &**secret)
    }

    /// Why every request is refused, whatever the policies say.
    pub(super) fn blocked_reason(&self, state: &State) -> Option<&'static str> {
        if state.environment(&self.environment).is_err() {
            return Some("the environment did not exist");
        }
        state.check_unsealed_at(&self.environment, self.path.as_str()).err().map(|_| "the environment was sealed")
    }
}
