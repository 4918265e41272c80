//! Shows one entry of a list: `get` for the objects that the API only lists.

use serde_json::Value;

use super::{Output, table, time};
use crate::{
    exit::{Exit, Failure},
    secret_path::may_be_environment,
};

/// The requested entry.
#[derive(Clone)]
pub(crate) struct EntrySelector {
    /// The words between `holdfast` and `list`.
    pub(crate) group: &'static str,
    pub(crate) noun: &'static str,
    /// The fields that can identify an entry, in order of precedence.
    pub(crate) keys: &'static [&'static str],
    pub(crate) name: String,
}

impl EntrySelector {
    /// Splits the environment off a name such as `production:db/orders`, if entries are named by a secret's path.
    pub(crate) fn take_environment(&mut self) -> Option<String> {
        let (environment, path) =
            self.name.split_once(':').filter(|(name, _)| self.keys.contains(&"path") && may_be_environment(name))?;
        let environment = environment.to_owned();
        let path = path.to_owned();
        self.name = path;
        Some(environment)
    }

    /// `list` is the document of the `list` command.
    pub(super) fn show(&self, out: &Output, list: &Value) -> Result<(), Failure> {
        let entries = || list.as_object().into_iter().flat_map(|fields| fields.values()).filter_map(Value::as_array).flatten();
        let found = self.keys.iter().find_map(|key| entries().find(|entry| text(&entry[*key]) == self.name));
        let entry = found.filter(|_| !self.name.is_empty()).ok_or_else(|| {
            let what = format!("cannot show the {} {}", self.noun, self.name);
            Failure::new(Exit::NotFound, what, "it does not exist, or this token may not see it")
                .hint(format!("`holdfast {} list` shows what exists", self.group))
        })?;
        let rows = rows("", entry);
        Output { entry: None, ..out.clone() }
            .show(entry, |out| table::key_values(out, rows.iter().map(|(name, value)| (name.as_str(), value.clone()))))
    }
}

/// One row for each field, also for nested ones.
fn rows(name: &str, value: &Value) -> Vec<(String, String)> {
    if let Some(fields) = value.as_object() {
        return fields.iter().flat_map(|(key, field)| rows(format!("{name} {key}").trim_start(), field)).collect();
    }
    match value.as_u64().filter(|_| name.contains("_ms")) {
        Some(0) => Vec::new(),
        Some(duration_ms) => vec![(name.replace("_ms", ""), time::span(duration_ms))],
        None => vec![(name.to_owned(), text(value))],
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Bool(is_set) => if *is_set { "yes" } else { "no" }.to_owned(),
        Value::String(string) => string.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}
