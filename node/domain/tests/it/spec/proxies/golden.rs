//! The stored bytes of proxies.

use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::Event;
use node_domain::areas::proxies::{CallerUsage, KeyHeader, ProxiesEvent, ProxiesRow, SecretUse, UsageRow};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::{SecretId, Stamp};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

fn full_proxy() -> Proxy {
    let text = SettingsText {
        field: "token",
        url: URL,
        allow: &texts(&["GET,POST /v1/*"]),
        upstream_ca: "-----BEGIN CERTIFICATE-----",
        variables: &texts(&["KEY"]),
        url_variables: &texts(&["URL=/v1"]),
        rate_limit: 5,
        rate_window_ms: 60_000,
        ..SettingsText::default()
    };
    Proxy {
        environment: environment(HOME),
        name: name(NAME),
        secret: SecretId(7),
        path: path(KEY),
        settings: ProxySettings::parse(&text).unwrap(),
        is_paused: true,
        version: 9,
        updated: Stamp(3),
    }
}

#[test]
fn the_bytes_of_proxy_events_and_rows_never_change() {
    use ProxiesEvent as E;
    let event = |name: &str, event| (name.to_owned(), hex(&codec::encode(Kind::Event, &Event::Area(AreaEvent::Proxies(event)))));
    let row = |name: &str, row: StateRow| (name.to_owned(), hex(&codec::encode(Kind::StateRow, &row)));
    let usage_row = |name: &str, usage| row(name, StateRow::ProxyUsage(Box::new(usage)));
    let mut basic = full_proxy();
    basic.settings.header = KeyHeader::Basic { user: "me".into() };
    let used = SecretUse {
        environment: environment(HOME),
        path: path(KEY),
        secret: SecretId(7),
        version: 2,
        proxy: name(NAME),
        method: "POST".into(),
        rule: "POST /v1/*".into(),
        allowance: Some(principal("ana")),
    };
    let usage = CallerUsage { count: 4, last_used: Stamp(6), window_begins: Stamp(5), window_calls: 2 };
    let lines = [
        event("Put", E::Put { subject: "s".into(), proxy: Arc::new(full_proxy()) }),
        event("Deleted", E::Deleted { subject: "s".into(), environment: environment(HOME), name: name(NAME) }),
        event("SecretUsed", E::SecretUsed(used)),
        event("Restricted", E::Restricted { subject: "s".into(), proxy: Arc::new(basic) }),
        row("Row/Proxy", StateRow::Area(Box::new(AreaRow::Proxies(ProxiesRow::Proxy(Arc::new(full_proxy())))))),
        usage_row(
            "Row/Total",
            UsageRow::Total { environment: environment(HOME), name: name(NAME), count: 8, last_used: Stamp(6) },
        ),
        usage_row(
            "Row/Caller",
            UsageRow::Caller { environment: environment(HOME), name: name(NAME), principal: principal("ana"), usage },
        ),
    ];
    assert_golden("proxies", &lines);
}
