//! Changes top-level settings in the text of a project file, and keeps its comments and layout.

use std::ops::Range;

use serde_json::json;
use toml::de::{DeTable, DeValue};

/// The settings after which new ones are inserted. None of them is a table, so the new ones stay at the top level.
const LEADING_SETTINGS: [&str; 6] = ["version", "environment", "folder", "prefixes", "shared", "required"];

/// The text of a valid project file, with `\n` as its line ending.
pub(super) struct Document(pub(super) String);

/// The positions of a setting's parts in the text.
struct Setting {
    key: Range<usize>,
    value: Range<usize>,
    items: Vec<Range<usize>>,
}

impl Document {
    /// Sets `key` to `value`, which is TOML.
    pub(super) fn set(&mut self, key: &str, value: &str) {
        if let Some(setting) = self.find(key) {
            return self.0.replace_range(setting.value, value);
        }
        if !self.0.ends_with('\n') {
            self.0.push('\n');
        }
        let end = LEADING_SETTINGS.iter().filter_map(|key| self.find(key)).map(|setting| setting.value.end).max();
        let next_line = end.and_then(|end| Some(end + self.0[end..].find('\n')? + 1)).unwrap_or(0);
        self.0.insert_str(next_line, &format!("{key} = {value}\n"));
    }

    /// The strings of a list, as written.
    pub(super) fn list(&self, key: &str) -> Option<Vec<String>> {
        let table = DeTable::parse(&self.0).ok()?.into_inner();
        let (_, value) = table.into_iter().find(|(name, _)| name.get_ref() == key)?;
        let DeValue::Array(items) = value.into_inner() else { return None };
        items
            .into_iter()
            .map(|item| if let DeValue::String(text) = item.into_inner() { Some(text.into_owned()) } else { None })
            .collect()
    }

    pub(super) fn rename(&mut self, key: &str, new_key: &str) {
        if let Some(setting) = self.find(key) {
            self.0.replace_range(setting.key, new_key);
        }
    }

    /// Rewrites a list of strings. `kept` has an entry for each of its items: the new text, or `None` to remove it.
    pub(super) fn set_list(&mut self, key: &str, kept: &[Option<String>], added: &[String]) {
        let with_layout = self.find(key).filter(|setting| self.0[setting.value.clone()].contains('\n'));
        let Some(setting) = with_layout else {
            let items = Vec::from_iter(kept.iter().flatten().chain(added).map(|item| json!(item).to_string()));
            return self.set(key, &format!("[{}]", items.join(", ")));
        };
        let mut list = String::new();
        let mut position = setting.value.start;
        for (span, item) in setting.items.iter().zip(kept) {
            list += &without_commas(&self.0[position..span.start]);
            list.extend(item.as_ref().map(|item| format!("{},", json!(item))));
            position = span.end;
        }
        list += &without_commas(&self.0[position..setting.value.end - 1]);
        for item in added {
            list += &if list.ends_with('\n') { format!("  {},\n", json!(item)) } else { format!(" {},", json!(item)) };
        }
        self.0.replace_range(setting.value, &format!("{list}]"));
    }

    fn find(&self, name: &str) -> Option<Setting> {
        let table = DeTable::parse(&self.0).ok()?.into_inner();
        let (key, value) = table.into_iter().find(|(key, _)| key.get_ref() == name)?;
        let span = value.span();
        let items = match value.into_inner() {
            DeValue::Array(items) => items.into_iter().map(|item| item.span()).collect(),
            _ => Vec::new(),
        };
        Some(Setting { key: key.span(), value: span, items })
    }
}

/// The text between two items of a list, without its separator. Comments keep their commas.
fn without_commas(gap: &str) -> String {
    let strip = |line: &str| {
        let (code, comment) = line.split_at(line.find('#').unwrap_or(line.len()));
        code.replace(',', "") + comment
    };
    gap.split_inclusive('\n').map(strip).collect()
}
