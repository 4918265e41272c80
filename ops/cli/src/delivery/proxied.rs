//! The secrets that a program uses through proxies, and so never gets, and the variables that those proxies set.

use std::collections::BTreeMap;

use super::{listed_folder::owner_names, snapshot::SecretId};
use crate::exit::Failure;

/// Each entry has the name of its proxy.
#[derive(Clone, Default)]
pub(crate) struct ProxiedSecrets {
    /// By environment and path.
    secrets: BTreeMap<(String, String), String>,
    variables: BTreeMap<String, String>,
    /// The variables that the secrets would have been in the folders that were listed.
    withheld: BTreeMap<String, String>,
}

impl ProxiedSecrets {
    pub(crate) fn add_secret(&mut self, environment: &str, path: &str, proxy: &str) {
        self.secrets.insert((environment.to_owned(), path.to_owned()), proxy.to_owned());
    }

    pub(crate) fn add_variable(&mut self, name: String, proxy: &str) {
        self.variables.insert(name, proxy.to_owned());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.secrets.is_empty() && self.variables.is_empty()
    }

    /// The proxy whose key is in this secret.
    pub(crate) fn proxy_of_secret(&self, environment: &str, path: &str) -> Option<&str> {
        let mut secrets = self.secrets.iter();
        secrets.find(|(known, _)| known.0 == environment && known.1 == path).map(|(_, proxy)| proxy.as_str())
    }

    /// The proxy that sets this variable to a placeholder or a URL.
    pub(crate) fn proxy_of_variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str)
    }

    /// The proxy because of which no secret supplies this variable.
    pub(crate) fn proxy_withholding(&self, name: &str) -> Option<&str> {
        let of_secret = || owner_names(name).chain([name]).find_map(|name| self.withheld.get(name)).map(String::as_str);
        self.proxy_of_variable(name).or_else(of_secret)
    }

    /// Whether a folder leaves out this secret, which would be the variable `name`.
    pub(super) fn withholds(&mut self, environment: &str, path: &str, name: &str) -> bool {
        let Some(proxy) = self.proxy_of_secret(environment, path).map(str::to_owned) else {
            return self.variables.contains_key(name);
        };
        self.withheld.insert(name.to_owned(), proxy);
        true
    }

    /// Fails if `id` is any version of a proxied secret.
    pub(super) fn check_readable(&self, id: &SecretId) -> Result<(), Failure> {
        let Some(proxy) = self.proxy_of_secret(&id.environment, &id.path) else { return Ok(()) };
        let why = format!("it is the key of proxy {proxy}, which the program must not get");
        Err(Failure::usage(format!("cannot pass on {}", id.path), why, "remove the reference to it, or do not use that proxy"))
    }

    /// Fails if `name`, which has no value, is missing because of a proxy. `user` is what needs it.
    pub(super) fn check_not_needed(&self, name: &str, user: &str) -> Result<(), Failure> {
        let Some(proxy) = self.proxy_withholding(name) else { return Ok(()) };
        let why = format!("{user} needs its value, which the program does not get with proxy {proxy}");
        Err(Failure::usage(format!("cannot pass on {name}"), why, format!("remove it from {user}, or do not use that proxy")))
    }
}
