//! Generates the settings reference. Names and descriptions come from the doc comments in `node/core/src/config`. Defaults come from a
//! golden file that a test of `node-core` maintains.

use std::{collections::HashMap, fmt::Write};

use syn::{Attribute, Field, ItemStruct, Type};

use super::{Page, cell, doc};
use crate::{finding::Finding, workspace::Workspace};

const FOLDER: &str = "node/core/src/config/";
/// Lists every setting with its default, one per line.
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
        let _ =
            write!(text, "\n## `[{}]`\n\n{}\n\n| setting | default | meaning |\n|---|---|---|\n", table.name, table.description);
        for setting in &table.settings {
            let name = format!("{}.{}", table.name, setting.name);
            let default = match setting.presence {
                Presence::Required => "required".to_owned(),
                Presence::Optional => "not set".to_owned(),
                Presence::Default => {
                    let value = defaults.get(name.as_str());
                    let advice = || format!("{name} is missing from this file: `cargo xtask bless` adds it");
                    format_default(&setting.name, value.ok_or_else(|| Finding::new("manual", GOLDEN, 0, advice()))?)
                }
            };
            let _ = writeln!(text, "| `{}` | {default} | {} |", setting.name, cell(&setting.description));
        }
    }
    Ok(Page { path: "ops/docs/reference/settings.md", text })
}

struct Table {
    name: String,
    description: String,
    settings: Vec<Setting>,
}

struct Setting {
    name: String,
    description: String,
    presence: Presence,
}

/// What happens if a setting is omitted.
enum Presence {
    Required,
    Optional,
    Default,
}

fn tables(workspace: &Workspace) -> Result<Vec<Table>, Finding> {
    let finding = |path: &str, problem: String| Finding::new("manual", path, 0, problem);
    let mut structs = HashMap::new();
    for source in workspace.product_sources().filter(|source| source.path.starts_with(FOLDER)) {
        let file = syn::parse_file(&source.text).map_err(|error| finding(&source.path, error.to_string()))?;
        let found =
            file.items.into_iter().filter_map(|item| if let syn::Item::Struct(found) = item { Some(found) } else { None });
        structs.extend(found.map(|found| (found.ident.to_string(), found)));
    }
    let find_struct = |name: &str| structs.get(name).ok_or_else(|| finding(FOLDER, format!("there is no struct {name}")));
    let config = find_struct("Config")?;
    let table = |field: &Field| {
        let table = find_struct(&type_name(&field.ty))?;
        let settings = table.fields.iter().map(|field| setting(table, field)).collect();
        Ok(Table { name: field_name(field), description: doc(&field.attrs), settings })
    };
    config.fields.iter().map(table).collect()
}

fn setting(table: &ItemStruct, field: &Field) -> Setting {
    let presence = if type_name(&field.ty) == "Option" {
        Presence::Optional
    } else if has_serde_default(&table.attrs) || has_serde_default(&field.attrs) {
        Presence::Default
    } else {
        Presence::Required
    };
    Setting { name: field_name(field), description: doc(&field.attrs), presence }
}

fn field_name(field: &Field) -> String {
    field.ident.as_ref().map(ToString::to_string).unwrap_or_default()
}

fn type_name(field_type: &Type) -> String {
    match field_type {
        Type::Path(path) => path.path.segments.last().map(|segment| segment.ident.to_string()).unwrap_or_default(),
        _ => String::new(),
    }
}

fn has_serde_default(attributes: &[Attribute]) -> bool {
    let serde_attributes = attributes.iter().filter(|attribute| attribute.path().is_ident("serde"));
    serde_attributes.filter_map(|attribute| attribute.meta.require_list().ok()).any(|list| {
        let words = list.tokens.to_string();
        words.split(',').any(|word| word.trim() == "default")
    })
}

/// Formats a default value, with a readable unit if one fits: `86400000 (1 day)`.
fn format_default(name: &str, value: &str) -> String {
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
    let largest_unit = units.iter().find(|(size, _)| number >= *size && number.is_multiple_of(*size));
    match largest_unit {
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
    fn a_setting_has_a_table_a_description_and_a_presence() {
        let config = "pub struct Config {\n    /// Who.\n    pub node: NodeConfig,\n}\n";
        let node = "pub struct NodeConfig {\n    /// Its\n    /// number.\n    pub id: u64,\n    /// Place.\n    #[serde(default)]\n    pub zone: String,\n    pub data: Option<u8>,\n}\n";
        let workspace =
            Workspace::of(vec![source("node/core/src/config/mod.rs", config), source("node/core/src/config/node.rs", node)]);
        let tables = tables(&workspace).unwrap_or_default();
        assert_eq!((tables[0].name.as_str(), tables[0].description.as_str()), ("node", "Who."));
        let [id, zone, data] = &tables[0].settings[..] else { panic!("three settings") };
        assert_eq!(id.description, "Its number.");
        assert!(matches!(
            (&id.presence, &zone.presence, &data.presence),
            (Presence::Required, Presence::Default, Presence::Optional)
        ));
    }

    #[test]
    fn a_default_is_shown_in_the_largest_unit_that_divides_it() {
        assert_eq!(format_default("keep_ms", "604800000"), "`604800000` (7 days)");
        assert_eq!(format_default("full_every_ms", "86400000"), "`86400000` (1 day)");
        assert_eq!(format_default("segment_bytes", "16777216"), "`16777216` (16 MiB)");
        assert_eq!(format_default("heartbeat_ms", "50"), "`50`");
        assert_eq!(format_default("zone", ""), "empty");
    }
}
