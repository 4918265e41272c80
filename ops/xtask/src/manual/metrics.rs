//! The page of metrics, from the tables named `METRICS`.

use std::fmt::Write;

use syn::{Expr, Item};

use super::{Page, cell, text_of};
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

/// A line of the table.
struct Number {
    kind: String,
    texts: Vec<String>,
}

pub(super) fn page(workspace: &Workspace) -> Result<Page, Finding> {
    let numbers = numbers(workspace)?;
    let mut text = HEAD.to_owned();
    for Number { kind, texts } in &numbers {
        if let [name, labels, about] = texts.as_slice() {
            let _ = writeln!(text, "| `{name}` | {kind} | {labels} | {} |", cell(about));
        }
    }
    Ok(Page { path: "ops/docs/reference/metrics.md", text: text + TAIL })
}

/// The names in the table.
pub(crate) fn names(workspace: &Workspace) -> Result<Vec<String>, Finding> {
    Ok(numbers(workspace)?.into_iter().filter_map(|number| number.texts.into_iter().next()).collect())
}

fn numbers(workspace: &Workspace) -> Result<Vec<Number>, Finding> {
    let of_features = workspace.files.iter().filter(|path| path.starts_with(FEATURES) && path.ends_with("/metrics.rs"));
    let tables = std::iter::once(SOURCE).chain(of_features.map(String::as_str)).map(|path| table(workspace, path));
    Ok(tables.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
}

fn table(workspace: &Workspace, path: &str) -> Result<Vec<Number>, Finding> {
    let wrong = |what: String| Finding::new("manual", path, 0, what);
    let source = workspace.text_of(path).ok_or_else(|| wrong("cannot be read".to_owned()))?;
    let file = syn::parse_file(&source).map_err(|error| wrong(error.to_string()))?;
    let table = file.items.into_iter().find_map(|item| match item {
        Item::Const(table) if table.ident == "METRICS" => Some(*table.expr),
        _ => None,
    });
    let Some(Expr::Reference(table)) = table else { return Err(wrong("has no table METRICS".to_owned())) };
    let Expr::Array(lines) = *table.expr else { return Err(wrong("METRICS is no list".to_owned())) };
    Ok(lines.elems.iter().filter_map(number).collect())
}

/// `counter("name", "labels", "what it says")`.
fn number(line: &Expr) -> Option<Number> {
    let Expr::Call(call) = line else { return None };
    let Expr::Path(kind) = &*call.func else { return None };
    Some(Number { kind: kind.path.get_ident()?.to_string(), texts: call.args.iter().filter_map(text_of).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_the_table_is_read() {
        let line = syn::parse_str(r#"histogram("holdfast_x_seconds", "operation", "How long", &SECONDS)"#).unwrap();
        let number = number(&line).unwrap();
        assert_eq!(
            (number.kind.as_str(), number.texts.join("|")),
            ("histogram", "holdfast_x_seconds|operation|How long".to_owned())
        );
    }
}
