//! The state of proxies, and how events change it.

use super::{ProxiesCommand, ProxiesEvent, ProxiesSystemCommand, Proxy, SecretUse, Usage, UsageRow};
use crate::areas::Area;
use crate::ids::{EnvironmentName, IdentityName, SecretId};
use crate::record::{Digest, RecordContext, Table};
use crate::rejection::{ObjectKind, Rejection};
use crate::schemas;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const NO_PROXY: &str = "its proxy does not exist";

type ProxyKey = (EnvironmentName, IdentityName);

/// The proxies of all environments.
#[derive(Clone, Debug, Default)]
pub struct Proxies {
    definitions: Table<ProxyRows>,
    /// Invariant: derived from `definitions`, without empty maps.
    by_secret: OrdMap<SecretId, OrdMap<IdentityName, Arc<Proxy>>>,
    /// Invariant: each key is one of `definitions`.
    usage: OrdMap<ProxyKey, Usage>,
}

/// One row of the state. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProxiesRow {
    Proxy(Arc<Proxy>),
}

schemas! {
    kind = Proxies::ROWS;
    ProxyRows = |_: &ProxyKey, proxy: &Arc<Proxy>| ProxiesRow::Proxy(proxy.clone());
}

impl Proxies {
    /// All proxies, by environment and name.
    pub fn all(&self) -> impl ExactSizeIterator<Item = &Arc<Proxy>> {
        self.definitions.values()
    }

    /// The proxies of one environment, by name.
    pub fn of<'a>(&'a self, environment: &'a EnvironmentName) -> impl Iterator<Item = &'a Arc<Proxy>> {
        self.all().filter(move |proxy| proxy.environment == *environment)
    }

    /// The proxies that send this secret, by name.
    pub fn of_secret(&self, secret: SecretId) -> impl Iterator<Item = &Arc<Proxy>> {
        self.by_secret.get(&secret).into_iter().flat_map(OrdMap::values)
    }

    /// The proxy with this name.
    #[must_use]
    pub fn get(&self, environment: &EnvironmentName, name: &IdentityName) -> Option<&Arc<Proxy>> {
        self.definitions.get(&(environment.clone(), name.clone()))
    }

    /// Like [`get`](Proxies::get).
    ///
    /// # Errors
    /// If it does not exist.
    pub fn named(&self, environment: &EnvironmentName, name: &IdentityName) -> Result<&Arc<Proxy>, Rejection> {
        self.get(environment, name).ok_or_else(|| Rejection::missing(ObjectKind::Proxy, name))
    }

    /// The calls of a proxy. `None` if there was none.
    #[must_use]
    pub fn usage(&self, proxy: &Proxy) -> Option<&Usage> {
        self.usage.get(&key_of(proxy))
    }

    pub(crate) fn pause(&mut self, environment: &EnvironmentName, name: &str, digest: &mut Digest) -> Result<(), &'static str> {
        let proxy = self.get(environment, &IdentityName::parse(name).map_err(|_| NO_PROXY)?).ok_or(NO_PROXY)?;
        self.put(Arc::new(Proxy { is_paused: true, ..Proxy::clone(proxy) }), digest);
        Ok(())
    }

    /// The rows of the counters, which are not part of the digest.
    pub(crate) fn usage_rows(&self) -> impl Iterator<Item = UsageRow> + '_ {
        self.usage.iter().flat_map(|((environment, name), usage)| {
            let Usage { count, last_used, .. } = *usage;
            let total = UsageRow::Total { environment: environment.clone(), name: name.clone(), count, last_used };
            std::iter::once(total).chain(usage.callers.iter().map(move |(principal, usage)| UsageRow::Caller {
                environment: environment.clone(),
                name: name.clone(),
                principal: principal.clone(),
                usage: *usage,
            }))
        })
    }

    pub(crate) fn load_usage(&mut self, row: UsageRow) {
        match row {
            UsageRow::Total { environment, name, count, last_used } => {
                let usage = self.usage.entry((environment, name)).or_default();
                usage.count = count;
                usage.last_used = last_used;
            }
            UsageRow::Caller { environment, name, principal, usage } => {
                self.usage.entry((environment, name)).or_default().callers.insert(principal, usage);
            }
        }
    }

    fn put(&mut self, proxy: Arc<Proxy>, digest: &mut Digest) {
        if let Some(old) = self.definitions.put(key_of(&proxy), proxy.clone(), digest) {
            self.unindex(&old);
        }
        self.by_secret.entry(proxy.secret).or_default().insert(proxy.name.clone(), proxy);
    }

    fn unindex(&mut self, proxy: &Proxy) {
        let others = self.by_secret.remove(&proxy.secret).map(|proxies| proxies.without(&proxy.name));
        if let Some(others) = others.filter(|others| !others.is_empty()) {
            self.by_secret.insert(proxy.secret, others);
        }
    }

    fn count(&mut self, used: &SecretUse, ctx: &RecordContext<'_>) {
        let Some(proxy) = self.get(&used.environment, &used.proxy).cloned() else { return };
        let Some(caller) = ctx.actor else { return };
        let usage = self.usage.entry(key_of(&proxy)).or_default();
        usage.count_call(caller, ctx.stamp);
        if let (Some(allowance), Some(limit)) = (&used.allowance, proxy.settings.rate_limit) {
            usage.charge(allowance, limit, ctx.stamp);
        }
    }
}

impl Area for Proxies {
    type Command = ProxiesCommand;
    type SystemCommand = ProxiesSystemCommand;
    type Event = ProxiesEvent;
    type Row = ProxiesRow;

    const ROWS: u8 = 251;

    fn fold(&mut self, event: &ProxiesEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            ProxiesEvent::Put { proxy, .. } => self.put(proxy.clone(), digest),
            ProxiesEvent::Restricted { proxy, .. } => {
                self.get(&proxy.environment, &proxy.name).ok_or(NO_PROXY)?;
                self.put(proxy.clone(), digest);
            }
            ProxiesEvent::Deleted { environment, name, .. } => {
                let key = (environment.clone(), name.clone());
                let old = self.definitions.remove(&key, digest).ok_or(NO_PROXY)?;
                self.unindex(&old);
                self.usage.remove(&key);
            }
            ProxiesEvent::SecretUsed(used) => self.count(used, ctx),
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = ProxiesRow> + '_ {
        self.all().cloned().map(ProxiesRow::Proxy)
    }

    fn load_row(&mut self, row: ProxiesRow) {
        let ProxiesRow::Proxy(proxy) = row;
        self.put(proxy, &mut Digest::disabled());
    }

    fn new_names<'a>(&self, event: &'a ProxiesEvent) -> Vec<&'a str> {
        let ProxiesEvent::Put { proxy, .. } = event else { return Vec::new() };
        let settings = &proxy.settings;
        let header = &settings.header;
        let mut names = vec![proxy.name.as_str(), settings.origin.as_str(), header.name(), header.basic_user()];
        names.extend([&settings.field, &settings.upstream_ca].into_iter().chain(&settings.variables).map(String::as_str));
        names.extend(settings.allow.iter().map(|rule| rule.as_str()));
        names.extend(settings.url_variables.iter().flat_map(|url| [url.name.as_str(), url.path.as_str()]));
        names
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}

fn key_of(proxy: &Proxy) -> ProxyKey {
    (proxy.environment.clone(), proxy.name.clone())
}
