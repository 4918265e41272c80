//! Proxies as tables and as JSON.

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    commands::offboard,
    output::{display_names, table, time},
};

pub(super) fn write_list(out: &mut dyn Write, proxies: &[v1::Proxy]) -> io::Result<()> {
    let row = |proxy: &v1::Proxy| {
        [
            proxy.name.clone(),
            proxy.url.clone(),
            proxy.secret.clone(),
            state(proxy).to_owned(),
            proxy.use_count.to_string(),
            last_used(proxy),
            offboard::format_owner(&proxy.owner, &proxy.owner_state),
            proxy.allow.join("; "),
        ]
    };
    table::rows(out, &["PROXY", "URL", "SECRET", "STATE", "CALLS", "LAST USED", "OWNER", "ALLOWS"], proxies.iter().map(row))
}

pub(super) fn write_details(out: &mut dyn Write, proxy: &v1::Proxy) -> io::Result<()> {
    let rules = proxy.allow.iter().map(|rule| ("allows", rule.clone()));
    let target = [
        ("name", proxy.name.clone()),
        ("environment", proxy.environment.clone()),
        ("state", state_with_cause(proxy)),
        ("secret", proxy.secret.clone()),
        ("field", proxy.field.clone()),
        ("url", proxy.url.clone()),
        ("upstream CA", if proxy.upstream_ca.is_empty() { "" } else { "its own; -o json shows it" }.to_owned()),
        ("header", proxy.header.clone()),
        ("basic user", proxy.basic_user.clone()),
    ];
    let usage = [
        ("rate limit", rate_limit(proxy)),
        ("variables", proxy.variables.join(", ")),
        ("URL variables", proxy.url_variables.join(", ")),
        ("owner", offboard::format_owner(&proxy.owner, &proxy.owner_state)),
        ("updated", time::local(proxy.updated_at_ms)),
        ("calls", proxy.use_count.to_string()),
        ("last used", last_used(proxy)),
        ("your access", caller_access(proxy).to_owned()),
    ];
    table::key_values(out, target.into_iter().chain(rules).chain(usage))?;
    if proxy.callers.is_empty() {
        return Ok(());
    }
    let row = |caller: &v1::ProxyCaller| {
        let name = display_names::label(&caller.principal, &caller.display_name);
        [name, caller.use_count.to_string(), time::local(caller.last_used_at_ms)]
    };
    writeln!(out)?;
    table::rows(out, &["CALLER", "CALLS", "LAST USED"], proxy.callers.iter().map(row))
}

pub(super) fn to_json(proxy: &v1::Proxy) -> Value {
    json!({
        "environment": proxy.environment,
        "name": proxy.name,
        "secret": proxy.secret,
        "secret_id": proxy.secret_id,
        "field": proxy.field,
        "url": proxy.url,
        "allow": proxy.allow,
        "header": proxy.header,
        "basic_user": proxy.basic_user,
        "upstream_ca": proxy.upstream_ca,
        "variables": proxy.variables,
        "url_variables": proxy.url_variables,
        "rate_limit": proxy.rate_limit,
        "rate_window_ms": proxy.rate_window_ms,
        "updated_at": time::utc(proxy.updated_at_ms),
        "owner": proxy.owner,
        "owner_state": proxy.owner_state,
        "paused": proxy.paused,
        "blocked": proxy.blocked,
        "caller_can_use": proxy.caller_can_use,
        "caller_can_read": proxy.caller_can_read,
        "use_count": proxy.use_count,
        "last_used_at": time::utc(proxy.last_used_at_ms),
        "index": proxy.index,
    })
}

/// Only `Proxies.Get` returns the callers, so an empty list elsewhere would wrongly say that there are none.
pub(super) fn to_json_with_callers(proxy: &v1::Proxy) -> Value {
    let caller_json = |caller: &v1::ProxyCaller| {
        let document = json!({
            "principal": caller.principal,
            "use_count": caller.use_count,
            "last_used_at": time::utc(caller.last_used_at_ms),
        });
        display_names::with_name(document, &caller.display_name)
    };
    let mut document = to_json(proxy);
    document["callers"] = proxy.callers.iter().map(caller_json).collect();
    document
}

/// In the syntax of `--rate-limit`; empty without a limit.
pub(super) fn rate_limit(proxy: &v1::Proxy) -> String {
    match proxy.rate_limit {
        0 => String::new(),
        calls => format!("{calls}/{}", proto_time::duration::exact(proxy.rate_window_ms)),
    }
}

fn state(proxy: &v1::Proxy) -> &'static str {
    match (proxy.paused, proxy.blocked.is_empty()) {
        (true, _) => "paused",
        (false, false) => "blocked",
        (false, true) => "active",
    }
}

fn state_with_cause(proxy: &v1::Proxy) -> String {
    if proxy.blocked.is_empty() { state(proxy).to_owned() } else { format!("{}: {}", state(proxy), proxy.blocked) }
}

fn last_used(proxy: &v1::Proxy) -> String {
    if proxy.last_used_at_ms == 0 { "never".to_owned() } else { time::local(proxy.last_used_at_ms) }
}

fn caller_access(proxy: &v1::Proxy) -> &'static str {
    match (proxy.caller_can_use, proxy.caller_can_read) {
        (true, true) => "you can use it, and can also read its secret",
        (true, false) => "you can use it, but cannot read its secret",
        (false, true) => "you cannot use it, but can read its secret",
        (false, false) => "you can neither use it nor read its secret",
    }
}
