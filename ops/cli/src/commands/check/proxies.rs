//! The problems of a project's proxies, and of the variables that need their keys.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::{Client, v1};

use super::findings::{Finding, Kind};
use crate::{
    commands::permissions::has_permission,
    delivery::{ProxiedSecrets, Reader},
    exit::{ErrorContext, Exit, Failure},
    project_view::{Problem, ProjectView, Source, VariableList},
    proxy::ProxySet,
    settings::ProxyName,
};

/// Checks the proxies themselves, and makes `reader` leave out their secrets as it does for `run`.
pub(super) async fn find(
    client: &Client,
    view: &ProjectView,
    allow: &[String],
    reader: &mut Reader,
) -> Result<Vec<Finding>, Failure> {
    let mut findings = Vec::new();
    let named = BTreeSet::from_iter(view.file.proxies.iter().map(|text| ProxyName::with_default(text, &view.environment)));
    let mut proxies = Vec::new();
    let mut unlisted = BTreeMap::new();
    for environment in BTreeSet::from_iter(named.iter().map(|proxy| &proxy.environment)) {
        // Unlike a request for one proxy, a listing is not denied to a caller who may only list secrets.
        let listed = client.proxies().list(v1::ListProxiesRequest { environment: environment.clone() }).await;
        match listed.context(|| format!("list the proxies of {environment}")) {
            Err(failure) if *environment != view.environment && matches!(failure.exit, Exit::Denied | Exit::NotFound) => {
                unlisted.insert(environment, failure.exit);
            }
            listed => proxies.extend(listed?.proxies),
        }
    }
    proxies.retain(|proxy| named.contains(&ProxyName { environment: proxy.environment.clone(), name: proxy.name.clone() }));
    for ProxyName { environment, name } in &named {
        let path = format!("proxy/{name}");
        let is_permitted = async |capability| has_permission(client, environment, &path, capability).await;
        let (kind, state) = match proxies.iter().find(|proxy| proxy.environment == *environment && proxy.name == *name) {
            Some(proxy) if proxy.paused => (Kind::Proxy, "is paused".to_owned()),
            Some(proxy) if !proxy.blocked.is_empty() => (Kind::Proxy, format!("refuses calls: {}", proxy.blocked)),
            Some(_) => continue,
            None if unlisted.get(environment) == Some(&Exit::NotFound) => (Kind::Proxy, "does not exist".to_owned()),
            None if !unlisted.contains_key(environment) && (is_permitted("use").await? || is_permitted("metadata").await?) => {
                (Kind::Proxy, "does not exist".to_owned())
            }
            None => (Kind::Unverified, "is not one that you may see, so its variables count as missing".to_owned()),
        };
        let prefix = if *environment == view.environment { String::new() } else { format!("{environment}:") };
        findings.push(Finding { kind, name: format!("{prefix}{path}"), message: format!("proxy {prefix}{name} {state}") });
    }
    let proxies = ProxySet::new(proxies)?;
    if let Err(failure) = proxies.check_settings(allow) {
        findings.push(Finding { kind: Kind::Proxy, name: "proxies".to_owned(), message: format!("{failure:#}") });
    }
    reader.proxied = proxies.proxied_secrets();
    Ok(findings)
}

/// The variables that need a value which the program does not get because of a proxy.
pub(super) fn find_needs(proxied: &ProxiedSecrets, environment: &str, list: &VariableList) -> Vec<Finding> {
    let finding = |name: &str, needed: &str, proxy: &str| Finding {
        kind: Kind::Proxy,
        name: name.to_owned(),
        message: format!("{name} needs the value of {needed}, which the program does not get with proxy {proxy}"),
    };
    let mut findings = Vec::new();
    for (name, variable) in &list.variables {
        match &variable.source {
            Source::EnvFile { reference: Some(to), .. } | Source::Override { reference: Some(to) } => {
                let proxy = proxied.proxy_of_secret(to.environment.as_deref().unwrap_or(environment), &to.path);
                findings.extend(proxy.map(|proxy| finding(name, &to.path, proxy)));
            }
            Source::Composed { names } => {
                findings.extend(names.iter().filter_map(|used| Some(finding(name, used, proxied.proxy_of_variable(used)?))));
            }
            _ => {}
        }
    }
    for problem in &list.problems {
        if let Problem::Missing { name, needed_by } = problem
            && let Some(proxy) = proxied.proxy_withholding(name).filter(|_| proxied.proxy_of_variable(name).is_none())
        {
            findings.push(finding(needed_by.as_deref().unwrap_or("required"), name, proxy));
        }
    }
    findings
}

/// Whether a proxy supplies the missing variable, or [`find_needs`] reports it.
pub(super) fn explains(proxied: &ProxiedSecrets, problem: &Problem) -> bool {
    match problem {
        Problem::Missing { name, .. } => proxied.proxy_withholding(name).is_some(),
        Problem::Unverified { name, .. } => proxied.proxy_of_variable(name).is_some(),
        Problem::Collision { .. } | Problem::Cycle { .. } | Problem::Empty { .. } => false,
    }
}
