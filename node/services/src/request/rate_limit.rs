//! Request rate limits per principal and per environment: token buckets that are checked before a request costs an audit record.
//!
//! Unauthenticated callers share one bucket per network, so inventing tokens gains nothing. Each call is checked once, before its
//! fields are parsed or validated. A caller's first refusal in each minute is recorded and raises an alert. The others are only
//! counted, so that they cannot flood the journal.

use crate::request::{Caller, RequestScope};
use node_core::config::LimitsConfig;
use node_core::engine::View;
use node_core::network::Network;
use node_core::unauthenticated::rate_limit::{Buckets, Rate};
use node_domain::ids::{EnvironmentName, PrincipalName};
use node_domain::{Reason, Rejection};
use parking_lot::Mutex;
use std::hash::Hash;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of buckets. Beyond it, those that have refilled are evicted.
const BUCKETS_MAX: usize = 100_000;
/// One refusal per caller and minute is recorded.
const RECORD_RATE: Rate = Rate { burst: 1.0, per_second: 1.0 / 60.0 };

/// The client that a limit applies to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ClientId {
    Principal(PrincipalName),
    /// Without a valid token.
    Network(Network),
}

/// A rate limit rejection.
#[derive(Clone, Debug)]
pub struct Throttled {
    pub(crate) rejection: Rejection,
    /// Whether it is recorded in the journal, as the caller's first in this minute.
    pub is_recorded: bool,
}

/// The buckets of one node. Without limits it has none, and costs nothing.
#[derive(Default)]
pub struct Throttle {
    principals: Option<Mutex<Buckets<ClientId>>>,
    environments: Option<Mutex<Buckets<String>>>,
    /// Limits each caller to half of an environment's rate, so that none can starve the others.
    shares: Option<Mutex<Buckets<(ClientId, String)>>>,
    recorded: Option<Mutex<Buckets<ClientId>>>,
}

impl Throttle {
    pub fn new(limits: &LimitsConfig) -> Throttle {
        let limit = |rate: u32, burst: u32| {
            let per_second = f64::from(rate);
            let capacity = f64::from(if burst == 0 { rate } else { burst });
            (rate > 0).then_some(Rate { burst: capacity, per_second })
        };
        let principals = limit(limits.requests_per_second, limits.burst);
        let environments = limit(limits.environment_requests_per_second, 0);
        let shares = limit(limits.environment_requests_per_second.div_ceil(2), 0);
        let recorded = (principals.is_some() || environments.is_some()).then_some(RECORD_RATE);
        Throttle {
            principals: principals.map(buckets),
            environments: environments.map(buckets),
            shares: shares.map(buckets),
            recorded: recorded.map(buckets),
        }
    }

    /// Charges the request's weight to the buckets of its caller and environment. The error says when to retry.
    pub fn check(&self, view: &View, caller: &Caller, request: &dyn RequestScope) -> Result<(), Box<Throttled>> {
        if self.recorded.is_none() {
            return Ok(());
        }
        let weight = f64::from(u32::try_from(request.weight()).unwrap_or(u32::MAX));
        let client = ClientId::for_caller(view, caller);
        if let Some(wait) = self.principals.as_ref().and_then(|buckets| take(buckets, &client, weight)) {
            return Err(self.throttled(&client, format!("{} exceeded the rate limit", client.name()), wait));
        }
        // Unknown environments get no bucket, because names are free to invent. A caller without access to an environment must
        // not consume its budget.
        let name = request.environment();
        let Some(environments) = self.environments.as_ref().filter(|_| has_any_access(view, caller, name)) else { return Ok(()) };
        let name = name.to_owned();
        let share = self.shares.as_ref().and_then(|shares| take(shares, &(client.clone(), name.clone()), weight));
        if let Some(wait) = share {
            return Err(self.throttled(&client, format!("{} exceeded the rate limit for {name}", client.name()), wait));
        }
        match take(environments, &name, weight) {
            Some(wait) => Err(self.throttled(&client, format!("the rate limit for {name} is exceeded"), wait)),
            None => Ok(()),
        }
    }

    fn throttled(&self, client: &ClientId, what: String, wait: Duration) -> Box<Throttled> {
        metrics::counter!("holdfast_throttled_total").increment(1);
        let is_recorded = self.recorded.as_ref().is_some_and(|recorded| take(recorded, client, 1.0).is_none());
        let retry_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX).max(1);
        Box::new(Throttled { rejection: Reason::RateLimit { detail: what, retry_ms }.into(), is_recorded })
    }
}

/// Whether the environment exists and the caller has any permission in it.
fn has_any_access(view: &View, caller: &Caller, environment: &str) -> bool {
    let Ok(environment) = EnvironmentName::parse(environment) else { return false };
    let token = caller.token(view).ok().filter(|_| view.state.environment(&environment).is_ok());
    token.is_some_and(|token| view.state.has_any_access(token, &environment))
}

fn buckets<K: Hash + Eq + Clone>(limit: Rate) -> Mutex<Buckets<K>> {
    Mutex::new(Buckets::new(limit, BUCKETS_MAX))
}

/// Takes `weight` tokens. Returns `None` on success, or else the time until they are available.
fn take<K: Hash + Eq + Clone>(buckets: &Mutex<Buckets<K>>, key: &K, weight: f64) -> Option<Duration> {
    buckets.lock().take(key, weight.max(1.0), Instant::now()).err()
}

impl ClientId {
    /// Returns the caller's principal if its token is valid in `view`, or else its network.
    pub(crate) fn for_caller(view: &View, caller: &Caller) -> ClientId {
        match caller.token(view) {
            Ok(token) => ClientId::Principal(token.principal.clone()),
            Err(_) => ClientId::Network(caller.network()),
        }
    }

    pub(crate) fn name(&self) -> String {
        match self {
            ClientId::Principal(principal) => principal.to_string(),
            ClientId::Network(Some(network)) => format!("address {network}"),
            ClientId::Network(None) => "an unauthenticated client".to_owned(),
        }
    }
}
