//! The variables that send a program's requests to the listener.

use std::{ffi::OsString, net::SocketAddr, process::Command};

use ipnet::IpNet;
use proto_client::Tunnels;

use super::{origin::Origin, trust::CA_VARIABLES};
use crate::{exit::Failure, variables::Variables};

/// Clients prefer the lower-case form of each.
const HTTPS_PROXY: [&str; 2] = ["https_proxy", "HTTPS_PROXY"];
const ALL_PROXY: [&str; 2] = ["all_proxy", "ALL_PROXY"];
const HTTP_PROXY: [&str; 2] = ["http_proxy", "HTTP_PROXY"];
const NO_PROXY: [&str; 2] = ["no_proxy", "NO_PROXY"];
const NODE_SWITCH: &str = "NODE_USE_ENV_PROXY";
/// A CI job's identity token, with which the program could open a pipeline run.
const IDENTITY_TOKEN: &str = "HOLDFAST_ID_TOKEN";

/// Looks up the value that the program would get without proxies, unless it is empty.
pub(super) type Inherited<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// What a listener changes in a program's environment.
#[derive(Clone)]
pub(crate) struct ProxyEnvironment {
    /// The placeholders and the base URLs.
    pub(crate) variables: Variables,
    /// The settings of HTTP clients. `None` unsets one.
    pub(super) settings: Vec<(&'static str, Option<OsString>)>,
}

impl ProxyEnvironment {
    /// Applies the settings of HTTP clients. They override secrets of the same names, which they already take into account.
    pub(crate) fn configure_clients(&self, command: &mut Command) {
        for (name, value) in &self.settings {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
    }
}

/// Whether a proxy's definition must not set this variable, because the listener depends on it.
pub(super) fn is_reserved(name: &str) -> bool {
    let routes = [HTTPS_PROXY, ALL_PROXY, HTTP_PROXY, NO_PROXY].concat();
    let mut reserved = routes.into_iter().chain(CA_VARIABLES.map(|(name, _)| name)).chain([NODE_SWITCH]);
    reserved.any(|reserved| reserved.eq_ignore_ascii_case(name))
}

/// How the listener reaches other hosts: as the program would have.
pub(super) fn tunnels(inherited: Inherited<'_>) -> Result<Tunnels, Failure> {
    let (name, proxy) = first_of(&[HTTPS_PROXY, ALL_PROXY].concat(), inherited).unwrap_or_default();
    let (_, exceptions) = first_of(&NO_PROXY, inherited).unwrap_or_default();
    Tunnels::new(&proxy, &exceptions).ok_or_else(|| {
        let why = format!("{name} is not an http:// proxy, so requests to other hosts cannot be sent through it");
        Failure::usage("cannot serve proxies", why, format!("set {name} to http://HOST:PORT, or unset it"))
    })
}

/// The settings that send requests for `origins` to the listener at `address`.
pub(super) fn route_settings(
    address: SocketAddr,
    key: &str,
    origins: &[&Origin],
    inherited: Inherited<'_>,
) -> Vec<(&'static str, Option<OsString>)> {
    let url = OsString::from(format!("http://holdfast:{key}@{address}"));
    let mut settings = Vec::from(HTTPS_PROXY.map(|name| (name, Some(url.clone()))));
    settings.extend([(NODE_SWITCH, Some("1".into())), (IDENTITY_TOKEN, None)]);
    let plain_proxies = [HTTP_PROXY, ALL_PROXY].concat();
    let (_, preferred) = first_of(&NO_PROXY, inherited).unwrap_or_default();
    let mut own = None;
    if entries(&preferred).any(|entry| entry == "*") {
        // They did not apply, and would once `*` is removed.
        settings.extend(plain_proxies.into_iter().map(|name| (name, None)));
    } else if first_of(&plain_proxies, inherited).is_some() {
        // A request to a base URL must not go to another proxy. Some clients, such as curl, ignore an entry with a port.
        let is_proxied = origins.iter().any(|origin| origin.address() == Some(address.ip()));
        own = Some(if is_proxied { address.to_string() } else { address.ip().to_string() });
    }
    for name in NO_PROXY {
        let list = first_of(&[name], inherited).map_or_else(|| preferred.clone(), |(_, list)| list);
        let kept = entries(&list).filter(|entry| !origins.iter().any(|origin| may_exempt(entry, origin)));
        let kept = kept.chain(own.as_deref()).collect::<Vec<_>>().join(",");
        settings.push((name, (!kept.is_empty()).then(|| kept.into())));
    }
    settings
}

fn first_of(names: &[&'static str], inherited: Inherited<'_>) -> Option<(&'static str, String)> {
    names.iter().find_map(|name| Some((*name, inherited(name)?.to_string_lossy().into_owned())))
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', ' ']).filter(|entry| !entry.is_empty())
}

/// Whether some client would bypass the listener for `origin` because of this entry of `NO_PROXY`. The broadest reading is Python's, for
/// which any suffix matches.
fn may_exempt(entry: &str, origin: &Origin) -> bool {
    if let Ok(network) = entry.parse::<IpNet>() {
        return origin.address().is_some_and(|address| network.contains(&address));
    }
    let pattern = entry.rsplit("://").next().unwrap_or(entry).trim_start_matches(['*', '.']).trim_end_matches('/');
    let host = Origin::from_authority(pattern).map_or_else(|| pattern.to_ascii_lowercase(), |parsed| parsed.host);
    origin.host.ends_with(&host)
}
