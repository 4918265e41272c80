//! Quotas: how many requests one address may send to a part of this API. Every node counts for itself. Where several quotas are
//! about a request, only the most specific one counts it.

use super::call::Call;
use super::reply::Refusal;
use super::settings_store::{Entry, HOME, all_of, entry, mark, one_of};
use super::{Vault, auth};
use node_core::network::{Network, network};
use node_core::unauthenticated::rate_limit::{Buckets, Measure};
use node_domain::prefix_map::PrefixMap;
use node_domain::state::Environment;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The kind of entries for quotas.
pub(super) const SHELF: &str = "quotas/rate-limit";
/// The kind and the name of the entry with settings for all quotas.
pub(super) const SETTINGS: (&str, &str) = ("quotas", "config");

/// Maximum number of addresses that each quota remembers.
const ADDRESSES_MAX: usize = 4096;

/// Paths that no quota counts, unless the settings name others. Operators need them to help a cluster in trouble.
const EXEMPT: [&str; 7] = [
    "sys/generate-recovery-token/attempt",
    "sys/generate-recovery-token/update",
    "sys/generate-root/attempt",
    "sys/generate-root/update",
    "sys/health",
    "sys/seal-status",
    "sys/unseal",
];

/// One quota.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Quota {
    /// Empty for everything. One that ends in `/` is about all below it, one that ends in `*` about all that begins so.
    pub(super) path: String,
    /// Where it is not empty, only logins by this role of the mount are counted.
    pub(super) role: String,
    /// Requests in each interval.
    pub(super) rate: f64,
    pub(super) interval_ms: u64,
    /// How long an address that sent more is refused altogether.
    pub(super) block_ms: u64,
    /// Whether a quota without a path counts requests in namespaces, too.
    pub(super) is_inherited: bool,
}

impl Quota {
    pub(super) fn kept(&self) -> Entry {
        entry([
            ("path", self.path.clone()),
            ("role", self.role.clone()),
            ("rate", self.rate.to_string()),
            ("interval_ms", self.interval_ms.to_string()),
            ("block_ms", self.block_ms.to_string()),
            ("inheritable", mark(self.is_inherited)),
        ])
    }

    pub(super) fn of(kept: &Entry) -> Option<Quota> {
        let text = |name: &str| kept.get(name).cloned().unwrap_or_default();
        Some(Quota {
            path: text("path"),
            role: text("role"),
            rate: text("rate").parse().ok().filter(|rate: &f64| rate.is_finite() && *rate > 0.0)?,
            interval_ms: text("interval_ms").parse().ok().filter(|ms| *ms > 0)?,
            block_ms: text("block_ms").parse().unwrap_or(0),
            is_inherited: kept.contains_key("inheritable"),
        })
    }

    /// How specific the quota is for a request; `None` where it is not about it. A role counts more than a long path, and that
    /// more than an exact one.
    fn closeness(&self, asked: &Asked) -> Option<(bool, usize, bool)> {
        let is_about = match &asked.login {
            _ if self.path.is_empty() => self.is_inherited || !asked.is_in_namespace,
            // Directories take another case for the same name, and spaces around it.
            Some((mount, role)) if !self.role.is_empty() => {
                *mount == self.path && role.trim().to_lowercase() == self.role.trim().to_lowercase()
            }
            _ => self.role.is_empty() && asked.everywhere.iter().chain([&asked.path]).any(|path| covers(&self.path, path)),
        };
        let named = self.path.trim_end_matches('*');
        is_about.then_some((!self.role.is_empty(), named.len(), named == self.path))
    }
}

/// Whether a pattern is about a path.
fn covers(pattern: &str, path: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => path.starts_with(start),
        None if pattern.ends_with('/') => format!("{path}/").starts_with(pattern),
        None => path == pattern,
    }
}

/// What quotas see of a request.
struct Asked {
    /// With the namespace before it.
    path: String,
    /// The path without the namespace, if it leads to the same in all of them. So nobody avoids a quota by naming a namespace.
    everywhere: Option<String>,
    is_in_namespace: bool,
    /// The mount and role of somebody who logs in, where there are quotas for roles.
    login: Option<(String, String)>,
}

/// Settings for all quotas.
pub(super) struct Settings {
    /// Whether refused requests are on the journal.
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
    /// Positions in `all`, by how every path that the quota covers starts.
    by_path: PrefixMap<usize>,
    has_roles: bool,
}

impl Quotas {
    fn of(home: &Environment) -> Quotas {
        let all = all_of(home, SHELF).into_iter().filter_map(|(name, kept)| Some((name, Quota::of(&kept)?))).collect();
        let kept = one_of(home, SETTINGS.0, SETTINGS.1).unwrap_or_default();
        let exempt = kept.get("exempt").and_then(|json| serde_json::from_str(json).ok());
        let exempt = exempt.unwrap_or_else(|| Settings::default().exempt);
        Quotas::new(all, Settings { is_recorded: kept.contains_key("recorded"), exempt })
    }

    fn new(all: Vec<(String, Quota)>, settings: Settings) -> Quotas {
        let by_path = all.iter().map(|(_, quota)| quota.path.trim_end_matches(['*', '/']).to_owned()).zip(0..).collect();
        Quotas { has_roles: all.iter().any(|(_, quota)| !quota.role.is_empty()), by_path, all, settings }
    }

    /// The most specific quota for a request; of equal ones, the last by name.
    fn closest(&self, asked: &Asked) -> Option<&(String, Quota)> {
        let paths = asked.everywhere.iter().chain([&asked.path]).chain(asked.login.as_ref().map(|(mount, _)| mount));
        let candidates = paths.flat_map(|path| self.by_path.matching(path));
        let (_, at) = candidates.filter_map(|at| Some((self.all[*at].1.closeness(asked)?, *at))).max()?;
        self.all.get(at)
    }
}

/// The quotas as they were parsed last, with the environment that says them. They are parsed again only after one has changed.
#[derive(Default)]
pub(super) struct Parsed(RwLock<Option<(Environment, Arc<Quotas>)>>);

impl Parsed {
    fn of(&self, home: &Environment) -> Arc<Quotas> {
        let known = self.0.read().clone();
        let is_quota = |path: &str| path.starts_with(SHELF) || path.starts_with(SETTINGS.0);
        let fresh = match known {
            Some((known, quotas)) if known.secrets.ptr_eq(&home.secrets) => return quotas,
            // The secrets of all mounts are in the same environment.
            Some((known, quotas)) if !home.changed_since(&known).any(|entry| is_quota(entry.path.as_str())) => quotas,
            _ => Arc::new(Quotas::of(home)),
        };
        *self.0.write() = Some((home.clone(), fresh.clone()));
        fresh
    }
}

/// What each address has left of one quota.
struct Counter {
    of: Quota,
    left: Buckets<Network>,
    blocked: HashMap<Network, Instant>,
}

impl Counter {
    fn new(of: Quota) -> Counter {
        let seconds = Duration::from_millis(of.interval_ms).as_secs_f64();
        let measure = Measure { most: of.rate.round().max(1.0), per_second: of.rate / seconds };
        Counter { of, left: Buckets::new(measure, ADDRESSES_MAX), blocked: HashMap::new() }
    }

    /// Counts one request.
    ///
    /// # Errors
    /// How long until there may be another.
    fn take(&mut self, from: Network, now: Instant) -> Result<(), Duration> {
        if let Some(until) = self.blocked.get(&from).filter(|until| **until > now) {
            return Err(*until - now);
        }
        let Err(wait) = self.left.take(&from, 1.0, now) else { return Ok(()) };
        if self.of.block_ms == 0 {
            return Err(wait);
        }
        if self.blocked.len() >= ADDRESSES_MAX {
            self.blocked.retain(|_, until| *until > now);
        }
        let block = Duration::from_millis(self.of.block_ms);
        // With too many blocked addresses this one is not blocked: it only waits for its share.
        if let Some(until) = now.checked_add(block).filter(|_| self.blocked.len() < ADDRESSES_MAX) {
            self.blocked.insert(from, until);
        }
        Err(block)
    }
}

/// What was counted at this node, by the name of the quota.
#[derive(Default)]
pub(super) struct Counters(Mutex<HashMap<String, Counter>>);

impl Counters {
    /// Counts a request for the quota that names it most closely.
    fn take(&self, quotas: &Quotas, asked: &Asked, from: Network, now: Instant) -> Result<(), Duration> {
        let Some((name, quota)) = quotas.closest(asked) else { return Ok(()) };
        let (all, mut counters) = (&quotas.all, self.0.lock());
        if counters.len() > all.len() {
            counters.retain(|name, _| all.iter().any(|(known, _)| known == name));
        }
        let counter = counters.entry(name.clone()).or_insert_with(|| Counter::new(quota.clone()));
        if counter.of != *quota {
            *counter = Counter::new(quota.clone());
        }
        counter.take(from, now)
    }
}

impl Vault {
    pub(super) fn quotas(&self) -> Arc<Quotas> {
        self.environment(HOME).map(|home| self.parsed_quotas.of(&home)).unwrap_or_default()
    }

    /// Refuses a request of an address that has sent too many. `path` is the one that it had, with the namespace before it.
    pub(super) async fn check_quotas(&self, call: &Call, path: String, is_in_namespace: bool) -> Result<(), Refusal> {
        let quotas = self.quotas();
        let Quotas { all, settings, .. } = &*quotas;
        if all.is_empty() {
            return Ok(());
        }
        let everywhere = self.is_open(&call.path).then(|| call.path.clone());
        if settings.exempt.iter().any(|pattern| covers(pattern, everywhere.as_ref().unwrap_or(&path))) {
            return Ok(());
        }
        let login = if quotas.has_roles { auth::login_of(self, call) } else { None };
        let is_in_namespace = is_in_namespace && everywhere.is_none();
        let asked = Asked { path, everywhere, is_in_namespace, login };
        let (_, address) = call.introduction();
        let Err(wait) = self.counters.take(&quotas, &asked, address.map(network), Instant::now()) else { return Ok(()) };
        metrics::counter!("holdfast_throttled_total").increment(1);
        if settings.is_recorded {
            // This is for the record. Even a caller without a valid token is told about the quota.
            self.record_quota(call).await;
        }
        Err(Refusal::throttled(format!("request path {:?}: rate limit quota exceeded", asked.path), wait))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Bytes;
    use node_core::testing::unasked;
    use node_domain::event::Cause;
    use node_domain::ids::{EnvironmentName, PrincipalName, SecretId, SecretPath, Stamp};
    use node_domain::sealed::{Payload, Sealed};
    use node_domain::secret::AboutChange;
    use node_domain::{Decision, Event, State};
    use std::net::IpAddr;

    /// The environment that keeps this quota.
    fn home(quota: &Quota) -> Environment {
        let (name, mut state) = (EnvironmentName::parse(HOME).unwrap(), State::empty([1; 16]));
        let made = Event::environment_created(name.clone(), [1; 16], String::new(), Bytes::new());
        state.apply(&unasked(Stamp(1), made)).unwrap();
        let payload = Payload { wrapped_key: Bytes::new(), ciphertext: Bytes::new() };
        let added = Event::SecretVersionAdded {
            environment: name.clone(),
            path: SecretPath::parse(&format!("{SHELF}/all")).unwrap(),
            secret: SecretId(1),
            version: 1,
            sealed: Sealed::new(1, [1; 16], 0, false, payload),
            expires: None,
            oldest_kept: 1,
            about: AboutChange { custom: Some(quota.kept()), ..AboutChange::default() },
            cause: Cause::Put,
        };
        let actor = PrincipalName::parse("ana").ok();
        state.apply(&Decision { actor, ..unasked(Stamp(2), added) }).unwrap();
        state.environment(&name).unwrap().clone()
    }

    #[test]
    fn quotas_are_parsed_again_only_when_something_changes_beside_them() {
        let (slow, fast) = (quota("", "", 1.0), quota("", "", 9.0));
        let (parsed, before, after) = (Parsed::default(), home(&slow), home(&fast));
        let first = parsed.of(&before);
        assert_eq!(first.all, [("all".to_owned(), slow)]);
        assert!(Arc::ptr_eq(&first, &parsed.of(&before.clone())), "nothing has changed");
        assert_eq!(parsed.of(&after).all, [("all".to_owned(), fast)]);
    }

    fn quota(path: &str, role: &str, rate: f64) -> Quota {
        Quota { path: path.into(), role: role.into(), rate, interval_ms: 1000, block_ms: 0, is_inherited: path.is_empty() }
    }

    fn asked(path: &str, login: Option<(&str, &str)>) -> Asked {
        let login = login.map(|(mount, role)| (mount.to_owned(), role.to_owned()));
        Asked { path: path.to_owned(), everywhere: None, is_in_namespace: false, login }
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
            let (counters, now) = (Counters::default(), Instant::now());
            let passed = (0..10).take_while(|_| counters.take(&all, &asked, None, now).is_ok()).count();
            assert_eq!(passed, allowed, "{}", asked.path);
        }
    }

    #[test]
    fn a_namespace_leads_around_no_quota_for_what_is_the_same_in_all() {
        let login = Asked { everywhere: Some("auth/userpass/login/ana".into()), ..asked("x/auth/userpass/login/ana", None) };
        let is_counted = |path: &str| quota(path, "", 1.0).closeness(&login).is_some();
        assert!(is_counted("auth/userpass/") && is_counted("x/auth/") && !is_counted("y/auth/") && !is_counted("auth/approle/"));
    }

    #[test]
    fn an_address_that_asks_too_much_waits_and_others_do_not() {
        let (now, blocking) = (Instant::now(), Quota { block_ms: 60_000, ..quota("", "", 1.0) });
        let (one, other) = (Some(IpAddr::from([192u8, 0, 2, 1])), Some(IpAddr::from([192u8, 0, 2, 2])));
        let (asked, counters) = (asked("a", None), Counters::default());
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
        assert_eq!(Quota::of(&quota.kept()), Some(quota));
        assert_eq!(Quota::of(&entry([("rate", "0".into()), ("interval_ms", "1000".into())])), None);
    }
}
