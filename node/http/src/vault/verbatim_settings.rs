//! Stores settings exactly as a client wrote them, so that reading them back shows no drift. Terraform compares what it wrote
//! with what it reads in every plan.
//!
//! Engines store a normalized form of a setting, and lose its notation: the order of a list, `1440m` or `24h`, the text of an SQL
//! statement. They do not store ignored settings at all. This module keeps both, in one entry per object, if they differ from
//! what the engine reports. When an enforced setting is changed through another API, the stored notations no longer apply, so
//! they never hide the change.

use super::Vault;
use super::call::Call;
use super::paths::to_holdfast;
use super::reply::Refusal;
use super::settings_store::{Entry, VAULT_ENV};
use axum::http::StatusCode;
use node_core::status::Refused;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::VERBATIM as FOLDER;
use serde_json::{Map, Value, json};

/// The JSON type in which Vault returns a setting.
#[derive(Clone, Copy)]
pub(super) enum JsonType {
    Text,
    Flag,
    Number,
    /// A duration, as a number.
    Seconds,
    List,
    /// A list whose items may contain commas.
    Statements,
    Object,
}

/// A field that is read back as it was written.
pub(super) struct Setting {
    name: &'static str,
    json_type: JsonType,
    /// For an ignored setting, the reason why it has no effect.
    unused_because: Option<&'static str>,
}

impl Setting {
    /// A setting that the engine enforces, and stores in its own form.
    pub(super) const fn enforced(name: &'static str, json_type: JsonType) -> Setting {
        Setting { name, json_type, unused_because: None }
    }

    /// A setting without effect. Writing it causes a warning, so it must not be one that restricts access.
    pub(super) const fn unused(name: &'static str, json_type: JsonType, why: &'static str) -> Setting {
        Setting { name, json_type, unused_because: Some(why) }
    }

    /// Returns this setting's value in the request, or `None` if it is absent or has the wrong type.
    fn value_in(&self, call: &Call) -> Option<Value> {
        let name = self.name;
        match self.json_type {
            JsonType::Text => call.text(name).ok()?.map(Value::from),
            JsonType::Flag => call.flag(name).ok()?.map(Value::from),
            JsonType::Number => call.text(name).ok()??.parse::<i64>().ok().map(Value::from),
            JsonType::Seconds => call.duration_ms(name).ok()?.map(|ms| (ms / 1000).into()),
            JsonType::List => call.texts(name).ok()?.map(Value::from),
            JsonType::Statements => match call.field(name)? {
                Value::String(text) => Some(Vec::from_iter((!text.is_empty()).then_some(text)).into()),
                Value::Array(texts) => texts.iter().all(Value::is_string).then(|| texts.into()),
                _ => None,
            },
            JsonType::Object => call.object(name).ok()?.cloned().map(Value::from),
        }
    }
}

/// The settings of one object as the client wrote them. `reported` is always the object as its engine reports it.
pub(super) struct VerbatimSettings<'a> {
    vault: &'a Vault,
    call: &'a Call,
    name: String,
    settings: &'static [Setting],
    stored: Value,
}

impl<'a> VerbatimSettings<'a> {
    /// Loads an object's stored settings without a permission check. Return them only after a service has authorized the caller
    /// to read the object.
    pub(super) async fn load(
        vault: &'a Vault,
        call: &'a Call,
        environment: &str,
        path: &str,
        settings: &'static [Setting],
    ) -> Result<VerbatimSettings<'a>, Refusal> {
        let name = format!("{environment}/{path}");
        let stored = vault.services.read_config(&vault.services.view(), &entry_path(&name)).await.map_err(Refused::from)?;
        Ok(VerbatimSettings { vault, call, name, settings, stored: stored.map_or(Value::Null, Value::Object) })
    }

    /// Returns the object as clients read it: `reported`, overlaid with the settings as written.
    pub(super) fn overlay(&self, mut reported: Value) -> Value {
        for (name, value) in valid_settings(self.settings, &self.stored, &reported) {
            reported[name] = value;
        }
        reported
    }

    /// Completes the request of a partial update with the settings written earlier.
    pub(super) fn complete_request(&self, reported: &Value) -> Call {
        let mut body = valid_settings(self.settings, &self.stored, reported);
        body.retain(|name, _| self.call.peek(name).is_none());
        let mut merged = self.call.body.clone();
        merged.extend(body);
        self.call.rewritten(merged)
    }

    /// Replaces the stored settings with those in `request`. Call it after the engine has accepted them. Returns the object as
    /// clients read it.
    pub(super) async fn store(mut self, request: &Call, reported: Value) -> Result<Value, Refusal> {
        let record = build_record(self.settings, &request.with_body(request.body.clone()), &reported);
        self.warn_unused(request, &record["fields"]);
        if record != self.stored {
            if self.save(&record).await? {
                self.stored = record;
            } else {
                let why = "are not read back as written, because the token may not write";
                self.call.warn(format!("some settings {why} {VAULT_ENV}:{}", entry_path(&self.name)));
            }
        }
        Ok(self.overlay(reported))
    }

    /// Marks the request's settings as used, and warns about those without effect.
    fn warn_unused(&self, request: &Call, differing: &Value) {
        let untracked = request.with_body(request.body.clone());
        for setting in self.settings.iter().filter(|setting| self.call.peek(setting.name).is_some()) {
            let Some(why) = setting.unused_because.filter(|_| setting.value_in(&untracked).is_some()) else { continue };
            self.call.mark_read(setting.name);
            if differing.get(setting.name).is_some() && self.call.is_set(setting.name) {
                self.call.warn(format!("{} is stored but has no effect: {why}", setting.name));
            }
        }
    }

    /// Returns false if the caller lacks the permission.
    async fn save(&self, record: &Value) -> Result<bool, Refusal> {
        let vault = self.vault;
        let call = self.call;
        if record.is_null() {
            return remove(vault, call, &self.name).await;
        }
        let needed = if self.stored.is_null() { Capability::Create } else { Capability::Update };
        if !vault.is_allowed_under(call, needed, VAULT_ENV, &entry_path(&self.name)) {
            return Ok(false);
        }
        unless_denied(vault.put_entry(call, FOLDER, &self.name, Entry::new(), &record.to_string()).await)
    }
}

/// Removes what was written for an object that was deleted, and for those below its path.
pub(super) async fn remove_all(vault: &Vault, call: &Call, environment: &str, path: &str) -> Result<(), Refusal> {
    let name = format!("{environment}/{}", path.trim_end_matches('/'));
    let below = vault.entries(&format!("{FOLDER}/{}", to_holdfast(&name))).into_iter().map(|(rest, _)| format!("{name}/{rest}"));
    for name in below.chain(vault.entry(FOLDER, &name).map(|_| name.clone())).collect::<Vec<_>>() {
        remove(vault, call, &name).await?;
    }
    Ok(())
}

async fn remove(vault: &Vault, call: &Call, name: &str) -> Result<bool, Refusal> {
    if !vault.is_allowed_under(call, Capability::Delete, VAULT_ENV, &entry_path(name)) {
        return Ok(false);
    }
    unless_denied(vault.delete_entry(call, FOLDER, name).await)
}

fn unless_denied(outcome: Result<(), Refusal>) -> Result<bool, Refusal> {
    match outcome {
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => Ok(false),
        outcome => outcome.map(|()| true),
    }
}

fn entry_path(name: &str) -> String {
    format!("{FOLDER}/{}", to_holdfast(name))
}

/// Builds the JSON to store: the request's settings that differ from `reported`, and the reported values of all enforced
/// settings, which are used to detect later changes. Returns null if nothing differs.
fn build_record(settings: &[Setting], request: &Call, reported: &Value) -> Value {
    let is_empty = |value: &Value| *value == "" || *value == json!([]) || *value == json!({});
    let differing = |setting: &Setting| {
        let value = setting.value_in(request)?;
        let current = &reported[setting.name];
        (value != *current && !(current.is_null() && is_empty(&value))).then(|| (setting.name.to_owned(), value))
    };
    let fields: Map<String, Value> = settings.iter().filter_map(differing).collect();
    if fields.is_empty() { Value::Null } else { json!({ "fields": fields, "reported": enforced_values(settings, reported) }) }
}

fn enforced_values(settings: &[Setting], reported: &Value) -> Value {
    let enforced = settings.iter().filter(|setting| setting.unused_because.is_none());
    enforced.map(|setting| (setting.name, reported[setting.name].clone())).collect()
}

/// The stored settings that still describe the object.
fn valid_settings(settings: &[Setting], stored: &Value, reported: &Value) -> Map<String, Value> {
    let is_unchanged = stored["reported"] == enforced_values(settings, reported);
    let settings = settings.iter().filter(|setting| is_unchanged || setting.unused_because.is_some());
    settings.filter_map(|setting| Some((setting.name.to_owned(), stored["fields"].get(setting.name)?.clone()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETTINGS: &[Setting] = &[
        Setting::enforced("usages", JsonType::List),
        Setting::enforced("ttl", JsonType::Seconds),
        Setting::unused("cleanup", JsonType::Statements, "it is not run"),
    ];

    #[tokio::test]
    async fn nothing_is_stored_if_the_engine_reports_what_was_written() {
        let request = Call::test_write(json!({ "usages": "a, b", "ttl": "1m", "cleanup": [], "password": "secret" })).await;
        assert_eq!(build_record(SETTINGS, &request, &json!({ "usages": ["a", "b"], "ttl": 60 })), Value::Null);
    }

    #[tokio::test]
    async fn a_spelling_never_hides_a_change_through_another_api() {
        let request = Call::test_write(json!({ "usages": ["b", "a"], "cleanup": "DROP a, b" })).await;
        let stored = build_record(SETTINGS, &request, &json!({ "usages": ["a", "b"], "ttl": 60 }));
        let shown = |reported: Value| Value::from(valid_settings(SETTINGS, &stored, &reported));
        assert_eq!(shown(json!({ "usages": ["a", "b"], "ttl": 60 })), json!({ "usages": ["b", "a"], "cleanup": ["DROP a, b"] }));
        assert_eq!(shown(json!({ "usages": ["a", "b", "c"], "ttl": 60 })), json!({ "cleanup": ["DROP a, b"] }));
    }
}
