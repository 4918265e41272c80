//! Generates the metrics reference from the tables named `METRICS`.

use std::fmt::Write;

use syn::{Expr, Item};

use super::{Page, cell, string_literal};
use crate::{finding::Finding, workspace::Workspace};

const SOURCE: &str = "node/services/src/prometheus.rs";
/// Each feature below this folder has its own table, in `metrics.rs`.
const FEATURES: &str = "node/areas/src/";

const HEAD: &str = "\
# Metrics

Each node serves Prometheus metrics at `/metrics`, on two ports:

| port | who may read it |
|---|---|
| `listen.client` | a token with the `cluster` capability, which also allows membership changes. Each scrape is recorded in the audit log while there is a leader. A sealed node cannot check tokens and returns 503 |
| `listen.health`, if set | anyone who can reach it, so keep it on an internal network |

```yaml
scrape_configs:
  - job_name: holdfast
    scheme: https
    authorization: { credentials_file: /etc/prometheus/holdfast-token }
    tls_config: { ca_file: /etc/prometheus/holdfast-ca.pem }
    static_configs: [{ targets: [\"node1.example.com:7100\", \"node2.example.com:7100\"] }]
```

Metrics cover one node since its start. No label names a secret, a person or an address. Dashboards and alert rules that use them come
with the package: [monitoring](../operate/install.md#watch-it).

| metric | kind | labels | meaning |
|---|---|---|---|
";

const TAIL: &str = "
This page is generated from `node/services/src/prometheus.rs` and `node/areas/src/*/metrics.rs` by `cargo xtask bless`.
";

/// An entry of a `METRICS` table.
struct Metric {
    kind: String,
    /// The name, the labels and the description.
    arguments: Vec<String>,
}

pub(super) fn page(workspace: &Workspace) -> Result<Page, Finding> {
    let metrics = all_metrics(workspace)?;
    let mut text = HEAD.to_owned();
    for Metric { kind, arguments } in &metrics {
        if let [name, labels, description] = arguments.as_slice() {
            let _ = writeln!(text, "| `{name}` | {kind} | {labels} | {} |", cell(description));
        }
    }
    Ok(Page { path: "ops/docs/reference/metrics.md", text: text + TAIL })
}

/// The names of all metrics.
pub(crate) fn names(workspace: &Workspace) -> Result<Vec<String>, Finding> {
    Ok(all_metrics(workspace)?.into_iter().filter_map(|metric| metric.arguments.into_iter().next()).collect())
}

fn all_metrics(workspace: &Workspace) -> Result<Vec<Metric>, Finding> {
    let feature_files = workspace.files.iter().filter(|path| path.starts_with(FEATURES) && path.ends_with("/metrics.rs"));
    let tables = std::iter::once(SOURCE).chain(feature_files.map(String::as_str)).map(|path| table(workspace, path));
    Ok(tables.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
}

fn table(workspace: &Workspace, path: &str) -> Result<Vec<Metric>, Finding> {
    let finding = |problem: String| Finding::new("manual", path, 0, problem);
    let source = workspace.text_of(path).ok_or_else(|| finding("cannot be read".to_owned()))?;
    let file = syn::parse_file(&source).map_err(|error| finding(error.to_string()))?;
    let table = file.items.into_iter().find_map(|item| match item {
        Item::Const(table) if table.ident == "METRICS" => Some(*table.expr),
        _ => None,
    });
    let Some(Expr::Reference(table)) = table else { return Err(finding("has no table METRICS".to_owned())) };
    let Expr::Array(entries) = *table.expr else { return Err(finding("METRICS is not an array".to_owned())) };
    Ok(entries.elems.iter().filter_map(parse_metric).collect())
}

/// Parses an entry such as `counter("name", "labels", "description")`.
fn parse_metric(entry: &Expr) -> Option<Metric> {
    let Expr::Call(call) = entry else { return None };
    let Expr::Path(kind) = &*call.func else { return None };
    Some(Metric { kind: kind.path.get_ident()?.to_string(), arguments: call.args.iter().filter_map(string_literal).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_entry_is_parsed() {
        let entry = syn::parse_str(r#"histogram("holdfast_x_seconds", "operation", "How long", &SECONDS)"#).unwrap();
        let metric = parse_metric(&entry).unwrap();
        assert_eq!(
            (metric.kind.as_str(), metric.arguments.join("|")),
            ("histogram", "holdfast_x_seconds|operation|How long".to_owned())
        );
    }
}
