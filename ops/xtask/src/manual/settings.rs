//! The page of settings: names and meanings from the doc comments of `node/core/src/config`, defaults from a golden file that a test of
//! `node-core` keeps.

use std::{collections::HashMap, fmt::Write};

use syn::{Attribute, Field, ItemStruct, Type};

use super::{Page, cell, doc};
use crate::{finding::Finding, workspace::Workspace};

const FOLDER: &str = "node/core/src/config/";
/// Every setting with its default, a line each.
const GOLDEN: &str = "node/core/tests/golden/settings.txt";

const HEAD: &str = "\
# Settings

All settings of `holdfast.toml`. `holdfastd kit` writes the file of each node; most settings can be left out.

| source | example | |
|---|---|---|
| file | `level = \"debug\"` below `[log]` | paths are relative to the file; `~` is the home directory |
| environment | `HOLDFAST_LOG_LEVEL=debug` | overrides the file, unless it is empty |
| flag | `--set log.level=debug` | overrides both |

`holdfastd server --config holdfast.toml --check` validates the settings and exits. An unknown name is an error.

A changed setting applies when the node restarts. Only `log.level` also applies on a reload (SIGHUP). Most must be [equal on all nodes](backups.md#settings-and-the-seal).

Settings of the command line are [options of every command](commands.md#options-of-every-command).

This page is generated from the doc comments in `node/core/src/config` by `cargo xtask bless`.
";

pub(super) fn page(workspace: &Workspace) -> Result<Page, Finding> {
    let golden = workspace.text_of(GOLDEN).unwrap_or_default();
    let defaults: HashMap<&str, &str> = golden.lines().filter_map(|line| line.split_once(": ")).collect();
    let mut text = HEAD.to_owned();
    for table in tables(workspace)? {
        let _ = write!(text, "\n## `[{}]`\n\n{}\n\n| setting | default | meaning |\n|---|---|---|\n", table.name, table.about);
        for setting in &table.settings {
            let name = format!("{}.{}", table.name, setting.name);
            let default = match setting.when_left_out {
                LeftOut::Refused => "required".to_owned(),
                LeftOut::NotSet => "not set".to_owned(),
                LeftOut::Default => {
                    let known = defaults.get(name.as_str());
                    let advice = || format!("{name} has no line here: `cargo xtask bless` adds it");
                    shown(&setting.name, known.ok_or_else(|| Finding::new("manual", GOLDEN, 0, advice()))?)
                }
            };
            let _ = writeln!(text, "| `{}` | {default} | {} |", setting.name, cell(&setting.about));
        }
    }
    Ok(Page { path: "ops/docs/reference/settings.md", text })
}

struct Table {
    name: String,
    about: String,
    settings: Vec<Setting>,
}

struct Setting {
    name: String,
    about: String,
    when_left_out: LeftOut,
}

enum LeftOut {
    Refused,
    NotSet,
    Default,
}

fn tables(workspace: &Workspace) -> Result<Vec<Table>, Finding> {
    let missing = |path: &str, what: String| Finding::new("manual", path, 0, what);
    let mut structs = HashMap::new();
    for source in workspace.product_sources().filter(|source| source.path.starts_with(FOLDER)) {
        let file = syn::parse_file(&source.text).map_err(|error| missing(&source.path, error.to_string()))?;
        let found =
            file.items.into_iter().filter_map(|item| if let syn::Item::Struct(found) = item { Some(found) } else { None });
        structs.extend(found.map(|found| (found.ident.to_string(), found)));
    }
    let structure = |name: &str| structs.get(name).ok_or_else(|| missing(FOLDER, format!("there is no struct {name}")));
    let top = structure("Config")?;
    let table = |field: &Field| {
        let table = structure(&name_of_type(&field.ty))?;
        let settings = table.fields.iter().map(|field| setting(table, field)).collect();
        Ok(Table { name: name_of(field), about: doc(&field.attrs), settings })
    };
    top.fields.iter().map(table).collect()
}

fn setting(table: &ItemStruct, field: &Field) -> Setting {
    let when_left_out = if name_of_type(&field.ty) == "Option" {
        LeftOut::NotSet
    } else if says_default(&table.attrs) || says_default(&field.attrs) {
        LeftOut::Default
    } else {
        LeftOut::Refused
    };
    Setting { name: name_of(field), about: doc(&field.attrs), when_left_out }
}

fn name_of(field: &Field) -> String {
    field.ident.as_ref().map(ToString::to_string).unwrap_or_default()
}

fn name_of_type(of: &Type) -> String {
    match of {
        Type::Path(path) => path.path.segments.last().map(|segment| segment.ident.to_string()).unwrap_or_default(),
        _ => String::new(),
    }
}

fn says_default(attributes: &[Attribute]) -> bool {
    let of_serde = attributes.iter().filter(|attribute| attribute.path().is_ident("serde"));
    of_serde.filter_map(|attribute| attribute.meta.require_list().ok()).any(|list| {
        let words = list.tokens.to_string();
        words.split(',').any(|word| word.trim() == "default")
    })
}

/// A default as people read it: `86400000 (1 day)`.
fn shown(name: &str, value: &str) -> String {
    if value.is_empty() {
        return "empty".to_owned();
    }
    let number: u64 = value.parse().unwrap_or(0);
    let units: &[(u64, &str)] = if name.ends_with("_ms") {
        &[(86_400_000, "days"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")]
    } else if name.ends_with("_bytes") || name.contains("bytes_per") {
        &[(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]
    } else if name.ends_with("_kib") {
        &[(1 << 20, "GiB"), (1 << 10, "MiB")]
    } else {
        &[]
    };
    let fitting = units.iter().find(|(size, _)| number >= *size && number.is_multiple_of(*size));
    match fitting {
        Some((size, unit)) if number / size == 1 => format!("`{value}` (1 {})", unit.trim_end_matches("ays").replace('d', "day")),
        Some((size, unit)) => format!("`{value}` ({} {unit})", number / size),
        None => format!("`{value}`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    #[test]
    fn settings_come_with_their_table_their_meaning_and_what_holds_without_them() {
        let top = "pub struct Config {\n    /// Who.\n    pub node: NodeConfig,\n}\n";
        let node = "pub struct NodeConfig {\n    /// Its\n    /// number.\n    pub id: u64,\n    /// Place.\n    #[serde(default)]\n    pub zone: String,\n    pub data: Option<u8>,\n}\n";
        let workspace =
            Workspace::of(vec![source("node/core/src/config/mod.rs", top), source("node/core/src/config/node.rs", node)]);
        let tables = tables(&workspace).unwrap_or_default();
        assert_eq!((tables[0].name.as_str(), tables[0].about.as_str()), ("node", "Who."));
        let [id, zone, data] = &tables[0].settings[..] else { panic!("three settings") };
        assert_eq!(id.about, "Its number.");
        assert!(matches!(
            (&id.when_left_out, &zone.when_left_out, &data.when_left_out),
            (LeftOut::Refused, LeftOut::Default, LeftOut::NotSet)
        ));
    }

    #[test]
    fn a_number_with_a_unit_is_shown_in_the_largest_one() {
        assert_eq!(shown("keep_ms", "604800000"), "`604800000` (7 days)");
        assert_eq!(shown("full_every_ms", "86400000"), "`86400000` (1 day)");
        assert_eq!(shown("segment_bytes", "16777216"), "`16777216` (16 MiB)");
        assert_eq!(shown("heartbeat_ms", "50"), "`50`");
        assert_eq!(shown("zone", ""), "empty");
    }
}
