//! Rate limit quotas: how many requests one address may send to a part of this API. Each node counts independently. If several
//! quotas match a request, only the most specific one applies.

use super::call::Call;
use super::reply::Refusal;
use super::settings_store::{Entry, VAULT_ENV, encode_flag, entry, read_entries, read_entry};
use super::{Vault, auth};
use node_core::network::{Network, network};
use node_core::unauthenticated::rate_limit::{Buckets, Rate};
use node_domain::prefix_map::PrefixMap;
use node_domain::state::Environment;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The kind of entries for quotas.
pub(super) const QUOTA_KIND: &str = "quotas/rate-limit";
/// The kind and the name of the entry with settings for all quotas.
pub(super) const SETTINGS: (&str, &str) = ("quotas", "config");

/// Maximum number of addresses that each quota tracks.
const ADDRESSES_MAX: usize = 4096;

/// Paths that are exempt by default, because operators need them to recover a cluster.
const EXEMPT: [&str; 7] = [
    "sys/generate-recovery-token/attempt",
    "sys/generate-recovery-token/update",
    "sys/generate-root/attempt",
    "sys/generate-root/update",
    "sys/health",
    "sys/seal-status",
    "sys/unseal",
];

/// A rate limit quota.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Quota {
    /// Empty matches everything. A trailing `/` matches everything below the path, and a trailing `*` makes it a prefix.
    pub(super) path: String,
    /// If not empty, only logins with this role of the mount are counted.
    pub(super) role: String,
    /// Requests in each interval.
    pub(super) rate: f64,
    pub(super) interval_ms: u64,
    /// How long an address is blocked after it exceeds the rate.
    pub(super) block_ms: u64,
    /// Whether a quota without a path counts requests in namespaces, too.
    pub(super) is_inherited: bool,
}

impl Quota {
    pub(super) fn to_entry(&self) -> Entry {
        entry([
            ("path", self.path.clone()),
            ("role", self.role.clone()),
            ("rate", self.rate.to_string()),
            ("interval_ms", self.interval_ms.to_string()),
            ("block_ms", self.block_ms.to_string()),
            ("inheritable", encode_flag(self.is_inherited)),
        ])
    }

    pub(super) fn from_entry(stored: &Entry) -> Option<Quota> {
        let text = |name: &str| stored.get(name).cloned().unwrap_or_default();
        Some(Quota {
            path: text("path"),
            role: text("role"),
            rate: text("rate").parse().ok().filter(|rate: &f64| rate.is_finite() && *rate > 0.0)?,
            interval_ms: text("interval_ms").parse().ok().filter(|ms| *ms > 0)?,
            block_ms: text("block_ms").parse().unwrap_or(0),
            is_inherited: stored.contains_key("inheritable"),
        })
    }

    /// Returns how specific the quota is for a request, or `None` if it does not match. Ranks by role, then path length, then
    /// exactness.
    fn specificity(&self, request: &QuotaRequest) -> Option<(bool, usize, bool)> {
        let is_match = match &request.login {
            _ if self.path.is_empty() => self.is_inherited || !request.is_in_namespace,
            // LDAP ignores case and surrounding spaces in names.
            Some((mount, role)) if !self.role.is_empty() => {
                *mount == self.path && role.trim().to_lowercase() == self.role.trim().to_lowercase()
            }
            _ => self.role.is_empty() && request.global_path.iter().chain([&request.path]).any(|path| covers(&self.path, path)),
        };
        let stem = self.path.trim_end_matches('*');
        is_match.then_some((!self.role.is_empty(), stem.len(), stem == self.path))
    }
}

/// Whether a pattern matches a path.
fn covers(pattern: &str, path: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(prefix) => path.starts_with(prefix),
        None if pattern.ends_with('/') => format!("{path}/").starts_with(pattern),
        None => path == pattern,
    }
}

/// The parts of a request that quotas match on.
struct QuotaRequest {
    /// Includes the namespace prefix.
    path: String,
    /// The path without the namespace, if it is the same endpoint in all of them. This prevents evading a quota by naming a
    /// namespace.
    global_path: Option<String>,
    is_in_namespace: bool,
    /// The mount and role of a login. Set only if some quota has a role.
    login: Option<(String, String)>,
}

/// Settings for all quotas.
pub(super) struct Settings {
    /// Whether throttled requests are audited.
    pub(super) is_recorded: bool,
    pub(super) exempt: Vec<String>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings { is_recorded: false, exempt: EXEMPT.map(str::to_owned).into() }
    }
}

/// Every quota by its name, and the settings for all of them.
#[derive(Default)]
pub(super) struct Quotas {
    pub(super) all: Vec<(String, Quota)>,
    pub(super) settings: Settings,
    /// Indexes into `all`, keyed by each quota's path prefix.
    by_path: PrefixMap<usize>,
    has_roles: bool,
}

impl Quotas {
    fn load(env: &Environment) -> Quotas {
        let all = read_entries(env, QUOTA_KIND)
            .into_iter()
            .filter_map(|(name, stored)| Some((name, Quota::from_entry(&stored)?)))
            .collect();
        let stored = read_entry(env, SETTINGS.0, SETTINGS.1).unwrap_or_default();
        let exempt = stored.get("exempt").and_then(|json| serde_json::from_str(json).ok());
        let exempt = exempt.unwrap_or_else(|| Settings::default().exempt);
        Quotas::new(all, Settings { is_recorded: stored.contains_key("recorded"), exempt })
    }

    fn new(all: Vec<(String, Quota)>, settings: Settings) -> Quotas {
        let by_path = all.iter().map(|(_, quota)| quota.path.trim_end_matches(['*', '/']).to_owned()).zip(0..).collect();
        Quotas { has_roles: all.iter().any(|(_, quota)| !quota.role.is_empty()), by_path, all, settings }
    }

    /// The most specific quota for a request; of equal ones, the last by name.
    fn best_match(&self, request: &QuotaRequest) -> Option<&(String, Quota)> {
        let paths = request.global_path.iter().chain([&request.path]).chain(request.login.as_ref().map(|(mount, _)| mount));
        let candidates = paths.flat_map(|path| self.by_path.matching(path));
        let (_, at) = candidates.filter_map(|at| Some((self.all[*at].1.specificity(request)?, *at))).max()?;
        self.all.get(at)
    }
}

/// Caches the parsed quotas with the environment that they were read from. They are parsed again only after one changes.
#[derive(Default)]
pub(super) struct QuotaCache(RwLock<Option<(Environment, Arc<Quotas>)>>);

impl QuotaCache {
    fn current(&self, env: &Environment) -> Arc<Quotas> {
        let cached = self.0.read().clone();
        let is_quota = |path: &str| path.starts_with(QUOTA_KIND) || path.starts_with(SETTINGS.0);
        let fresh = match cached {
            Some((cached, quotas)) if cached.secrets.ptr_eq(&env.secrets) => return quotas,
            // This environment also stores the secrets of mounts, so most changes to it do not affect quotas.
            Some((cached, quotas)) if !env.changed_since(&cached).any(|entry| is_quota(entry.path.as_str())) => quotas,
            _ => Arc::new(Quotas::load(env)),
        };
        *self.0.write() = Some((env.clone(), fresh.clone()));
        fresh
    }
}

/// The per-address token buckets and blocks of one quota.
struct Counter {
    quota: Quota,
    buckets: Buckets<Network>,
    blocked: HashMap<Network, Instant>,
}

impl Counter {
    fn new(quota: Quota) -> Counter {
        let seconds = Duration::from_millis(quota.interval_ms).as_secs_f64();
        let limit = Rate { burst: quota.rate.round().max(1.0), per_second: quota.rate / seconds };
        Counter { quota, buckets: Buckets::new(limit, ADDRESSES_MAX), blocked: HashMap::new() }
    }

    /// Counts one request.
    ///
    /// # Errors
    /// The time to wait, if the address is over its limit or blocked.
    fn take(&mut self, source: Network, now: Instant) -> Result<(), Duration> {
        if let Some(until) = self.blocked.get(&source).filter(|until| **until > now) {
            return Err(*until - now);
        }
        let Err(wait) = self.buckets.take(&source, 1.0, now) else { return Ok(()) };
        if self.quota.block_ms == 0 {
            return Err(wait);
        }
        if self.blocked.len() >= ADDRESSES_MAX {
            self.blocked.retain(|_, until| *until > now);
        }
        let block = Duration::from_millis(self.quota.block_ms);
        // If the block list is full, this address is only rate limited.
        if let Some(until) = now.checked_add(block).filter(|_| self.blocked.len() < ADDRESSES_MAX) {
            self.blocked.insert(source, until);
        }
        Err(block)
    }
}

/// This node's counters, by quota name.
#[derive(Default)]
pub(super) struct Counters(Mutex<HashMap<String, Counter>>);

impl Counters {
    /// Counts a request against the most specific matching quota.
    fn take(&self, quotas: &Quotas, request: &QuotaRequest, source: Network, now: Instant) -> Result<(), Duration> {
        let Some((name, quota)) = quotas.best_match(request) else { return Ok(()) };
        let all = &quotas.all;
        let mut counters = self.0.lock();
        if counters.len() > all.len() {
            counters.retain(|name, _| all.iter().any(|(known, _)| known == name));
        }
        let counter = counters.entry(name.clone()).or_insert_with(|| Counter::new(quota.clone()));
        if counter.quota != *quota {
            *counter = Counter::new(quota.clone());
        }
        counter.take(source, now)
    }
}

impl Vault {
    pub(super) fn quotas(&self) -> Arc<Quotas> {
        self.environment(VAULT_ENV).map(|env| self.parsed_quotas.current(&env)).unwrap_or_default()
    }

    /// Rejects a request if its address has exceeded a quota. `path` is the original path, with the namespace prefix.
    pub(super) async fn check_quotas(&self, call: &Call, path: String, is_in_namespace: bool) -> Result<(), Refusal> {
        let quotas = self.quotas();
        let Quotas { all, settings, .. } = &*quotas;
        if all.is_empty() {
            return Ok(());
        }
        let global_path = self.is_public(&call.path).then(|| call.path.clone());
        if settings.exempt.iter().any(|pattern| covers(pattern, global_path.as_ref().unwrap_or(&path))) {
            return Ok(());
        }
        let login = if quotas.has_roles { auth::login_mount_and_role(self, call) } else { None };
        let is_in_namespace = is_in_namespace && global_path.is_none();
        let request = QuotaRequest { path, global_path, is_in_namespace, login };
        let (_, address) = call.token_and_ip();
        let Err(wait) = self.counters.take(&quotas, &request, address.map(network), Instant::now()) else { return Ok(()) };
        metrics::counter!("holdfast_throttled_total").increment(1);
        if settings.is_recorded {
            // This only audits the request. Even a caller without a valid token receives the quota error.
            self.record_quota(call).await;
        }
        Err(Refusal::throttled(format!("request path {:?}: rate limit quota exceeded", request.path), wait))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Bytes;
    use node_core::testing::system_decision;
    use node_domain::event::Cause;
    use node_domain::ids::{EnvironmentName, PrincipalName, SecretId, SecretPath, Stamp};
    use node_domain::sealed::{Payload, Sealed};
    use node_domain::secret::MetadataPatch;
    use node_domain::{Decision, Event, State};
    use std::net::IpAddr;

    /// The environment that keeps this quota.
    fn home(quota: &Quota) -> Environment {
        let name = EnvironmentName::parse(VAULT_ENV).unwrap();
        let mut state = State::empty([1; 16]);
        let made = Event::environment_created(name.clone(), [1; 16], String::new(), Bytes::new());
        state.apply(&system_decision(Stamp(1), made)).unwrap();
        let payload = Payload { wrapped_key: Bytes::new(), ciphertext: Bytes::new() };
        let added = Event::SecretVersionAdded {
            environment: name.clone(),
            path: SecretPath::parse(&format!("{QUOTA_KIND}/all")).unwrap(),
            secret: SecretId(1),
            version: 1,
            sealed: Sealed::new(1, [1; 16], 0, false, payload),
            expires: None,
            oldest_kept: 1,
            about: MetadataPatch { custom: Some(quota.to_entry()), ..MetadataPatch::default() },
            cause: Cause::Put,
        };
        let actor = PrincipalName::parse("ana").ok();
        state.apply(&Decision { actor, ..system_decision(Stamp(2), added) }).unwrap();
        state.environment(&name).unwrap().clone()
    }

    #[test]
    fn quotas_are_parsed_again_only_when_something_changes_beside_them() {
        let slow = quota("", "", 1.0);
        let fast = quota("", "", 9.0);
        let parsed = QuotaCache::default();
        let before = home(&slow);
        let after = home(&fast);
        let first = parsed.current(&before);
        assert_eq!(first.all, [("all".to_owned(), slow)]);
        assert!(Arc::ptr_eq(&first, &parsed.current(&before.clone())), "nothing has changed");
        assert_eq!(parsed.current(&after).all, [("all".to_owned(), fast)]);
    }

    fn quota(path: &str, role: &str, rate: f64) -> Quota {
        Quota { path: path.into(), role: role.into(), rate, interval_ms: 1000, block_ms: 0, is_inherited: path.is_empty() }
    }

    fn asked(path: &str, login: Option<(&str, &str)>) -> QuotaRequest {
        let login = login.map(|(mount, role)| (mount.to_owned(), role.to_owned()));
        QuotaRequest { path: path.to_owned(), global_path: None, is_in_namespace: false, login }
    }

    #[test]
    fn the_closest_quota_counts_alone() {
        let all = [
            ("all".to_owned(), quota("", "", 1.0)),
            ("secret".to_owned(), quota("secret/", "", 2.0)),
            ("apps".to_owned(), quota("secret/data/app*", "", 3.0)),
            ("one".to_owned(), quota("secret/data/app", "", 4.0)),
            ("ci".to_owned(), quota("auth/approle/", "ci", 5.0)),
        ];
        let all = Quotas::new(all.into(), Settings::default());
        let login = |role| asked("auth/approle/login", Some(("auth/approle/", role)));
        for (asked, allowed) in [
            (asked("sys/mounts", None), 1),
            (asked("secret", None), 2),
            (asked("secret/data/apple", None), 3),
            (asked("secret/data/app", None), 4),
            (asked("secrets/data/a", None), 1),
            (login("ci"), 5),
            (login("CI "), 5),
            (login("web"), 1),
        ] {
            let counters = Counters::default();
            let now = Instant::now();
            let passed = (0..10).take_while(|_| counters.take(&all, &asked, None, now).is_ok()).count();
            assert_eq!(passed, allowed, "{}", asked.path);
        }
    }

    #[test]
    fn a_namespace_leads_around_no_quota_for_what_is_the_same_in_all() {
        let login =
            QuotaRequest { global_path: Some("auth/userpass/login/ana".into()), ..asked("x/auth/userpass/login/ana", None) };
        let is_counted = |path: &str| quota(path, "", 1.0).specificity(&login).is_some();
        assert!(is_counted("auth/userpass/") && is_counted("x/auth/") && !is_counted("y/auth/") && !is_counted("auth/approle/"));
    }

    #[test]
    fn an_address_that_asks_too_much_waits_and_others_do_not() {
        let now = Instant::now();
        let blocking = Quota { block_ms: 60_000, ..quota("", "", 1.0) };
        let one = Some(IpAddr::from([192u8, 0, 2, 1]));
        let other = Some(IpAddr::from([192u8, 0, 2, 2]));
        let asked = asked("a", None);
        let counters = Counters::default();
        let take = |quota: &Quota, from, at| {
            counters.take(&Quotas::new(vec![("all".to_owned(), quota.clone())], Settings::default()), &asked, from, at)
        };
        assert_eq!(take(&blocking, one, now), Ok(()));
        assert_eq!(take(&blocking, one, now), Err(Duration::from_secs(60)));
        assert_eq!(
            take(&blocking, one, now + Duration::from_secs(50)),
            Err(Duration::from_secs(10)),
            "though its share is there again"
        );
        assert_eq!((take(&blocking, other, now), take(&blocking, one, now + Duration::from_secs(61))), (Ok(()), Ok(())));
        assert_eq!(take(&quota("", "", 2.0), other, now), Ok(()), "another quota begins anew");
    }

    #[test]
    fn a_quota_is_kept_as_it_is() {
        let quota = Quota { block_ms: 5, ..quota("secret/", "", 16.7) };
        assert_eq!(Quota::from_entry(&quota.to_entry()), Some(quota));
        assert_eq!(Quota::from_entry(&entry([("rate", "0".into()), ("interval_ms", "1000".into())])), None);
    }
}
