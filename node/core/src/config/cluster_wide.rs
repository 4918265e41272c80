//! Extracts, compares and applies the common settings: those that should be equal on all nodes (see `scope.rs`).

use super::scope::{Scope, all_settings};
use super::{Config, ConfigError, LimitsConfig};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

/// Settings that name a file without secrets. Backups include these files.
const PUBLIC_FILES: [&str; 5] = ["tls.client_ca", "tls.client_crl", "outgoing.ca", "seal.vault_ca", "checkpoints.witnesses"];
/// Settings that name a file or directory that the operator must provide on each machine.
const LOCAL_FILES: [&str; 6] = [
    "seal.vault_credential_file",
    "seal.azure_credential_file",
    "seal.gcp_credential_file",
    "seal.pkcs11_module",
    "seal.pkcs11_pin_file",
    "journal.stream_directory",
];
/// Settings that hold a URL or the path of a shared directory.
const LOCATIONS: [&str; 2] = ["backup.to", "checkpoints.to"];

/// Values by `table.key`; null if not set. Not printable, because a URL may have a password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommonSettings(BTreeMap<String, Value>);

impl CommonSettings {
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// The settings that name a file, with its path.
    pub(crate) fn files(&self) -> impl Iterator<Item = (&'static str, &str)> {
        PUBLIC_FILES.into_iter().chain(LOCAL_FILES).filter_map(|name| Some((name, self.text(name)?)))
    }

    pub(crate) fn public_files(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.files().filter(|(name, _)| PUBLIC_FILES.contains(name))
    }

    /// Keeps the settings that would change `own` where it has the `default`. A file that this machine lacks is left out, because a
    /// node would not start without it.
    pub(crate) fn missing_in(&self, own: &CommonSettings, default: &CommonSettings) -> CommonSettings {
        let mut missing = self.0.clone();
        missing.retain(|name, value| {
            let is_usable = !is_file(name) || value.as_str().is_some_and(|path| Path::new(path).exists());
            is_usable && own.0.get(name).is_some_and(|own| own != value && Some(own) == default.0.get(name))
        });
        CommonSettings(missing)
    }

    /// Omits URLs that may hold a credential, and also returns their names. A webhook's path is often its secret.
    pub(crate) fn without_credentials(&self) -> (CommonSettings, Vec<String>) {
        let (secret, plain): (BTreeMap<_, _>, _) = self.0.clone().into_iter().partition(|(name, value)| {
            let url = value.as_str().filter(|text| text.contains("://"));
            url.is_some_and(|url| name == "checkpoints.webhook" || url.contains(['@', '?']))
        });
        (CommonSettings(plain), secret.into_keys().collect())
    }

    /// Normalizes the values for comparison between nodes. Paths are reduced to file names, because each node may use another
    /// directory, and lists are sorted.
    pub(crate) fn comparable(&self) -> BTreeMap<String, String> {
        let comparable = |name: &str, value: &Value| match value {
            Value::String(path) if is_file(name) => path.rsplit('/').next().unwrap_or_default().to_owned(),
            Value::String(text) => text.trim_start_matches("file://").trim_end_matches('/').to_owned(),
            Value::Array(items) => {
                let mut items: Vec<String> = items.iter().map(Value::to_string).collect();
                items.sort();
                items.join(",")
            }
            // Earlier releases report this number when it is not set.
            Value::Null if name == "limits.streams_per_principal" => LimitsConfig::STREAMS_DEFAULT.to_string(),
            Value::Null => String::new(),
            other => other.to_string(),
        };
        self.0.iter().map(|(name, value)| (name.clone(), comparable(name, value))).collect()
    }

    /// Returns the names of the settings that have different values in `self` and `other`. Settings that only one of them has are
    /// ignored.
    pub(crate) fn differences(&self, other: &CommonSettings) -> Vec<String> {
        let other = other.comparable();
        let differing = self.comparable().into_iter().filter(|(name, own)| other.get(name).is_some_and(|other| other != own));
        differing.map(|(name, _)| name).collect()
    }
}

impl Config {
    /// The common settings, with absolute paths.
    #[must_use]
    pub fn common(&self) -> CommonSettings {
        let tables = self.tables();
        let values = all_settings().filter(|(_, scope)| *scope != Scope::Own).map(|(name, _)| {
            let value = match value_in(&tables, &name) {
                Value::String(path) if is_file(&name) || (LOCATIONS.contains(&name.as_str()) && !path.contains("://")) => {
                    Value::from(absolute(Path::new(path)).to_string_lossy())
                }
                value => value.clone(),
            };
            (name, value)
        });
        CommonSettings(values.collect())
    }

    /// A node's own settings on which load balancers and clients depend, if they are set.
    pub(crate) fn endpoints(&self) -> BTreeMap<String, String> {
        let certificate = self.tls.public_files().map(|[chain, _]| chain.display().to_string());
        let values = [("listen.health", self.listen.health.clone()), ("tls.public_certificate", certificate)];
        values.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }

    /// Returns these settings, overridden by `common`. A relative file path is kept if the absolute path in `common` ends with
    /// it.
    pub(crate) fn with_common(&self, common: &CommonSettings) -> Result<Config, ConfigError> {
        let invalid = |cause: String| ConfigError::Overlay { origin: "the cluster's settings".into(), cause };
        let mut tables = self.tables();
        for (name, value) in &common.0 {
            let own = value_in(&tables, name);
            let is_same_file =
                is_file(name) && own.as_str().zip(value.as_str()).is_some_and(|(own, new)| Path::new(new).ends_with(own));
            match (Scope::for_setting(name), name.split_once('.')) {
                _ if own == value || is_same_file => {}
                (Some(Scope::Own), _) => {}
                (Some(_), Some((table, key))) if value.is_null() => {
                    drop(tables[table].as_object_mut().map(|keys| keys.remove(key)))
                }
                (Some(_), Some((table, key))) => tables[table][key] = value.clone(),
                _ => return Err(invalid(format!("this release does not know {name}: use the release that the cluster runs"))),
            }
        }
        // The parser's message may quote a password.
        serde_json::from_value(tables).map_err(|_| invalid("a value has the wrong type".into()))
    }

    /// The names of the settings that `new` has changed, such as `limits.burst`.
    #[must_use]
    pub fn differences(&self, new: &Config) -> Vec<String> {
        let own = self.tables();
        let new = new.tables();
        let mut names: Vec<String> =
            all_settings().map(|(name, _)| name).filter(|name| value_in(&own, name) != value_in(&new, name)).collect();
        names.sort();
        names
    }

    /// Includes the tables that a file omits while they have their defaults.
    fn tables(&self) -> Value {
        let mut tables = json(self);
        tables["scaling"] = json(&self.scaling);
        tables["journal"] = json(&self.journal);
        tables["checkpoints"] = json(&self.checkpoints);
        tables["vault"] = json(&self.vault);
        tables["ui"] = json(&self.ui);
        tables["http"] = json(&self.http);
        tables
    }
}

/// Yields null if serialization fails, which only a path that is not UTF-8 causes.
fn json(settings: &impl Serialize) -> Value {
    serde_json::to_value(settings).unwrap_or_default()
}

fn value_in<'a>(tables: &'a Value, name: &str) -> &'a Value {
    name.split('.').fold(tables, |value, part| &value[part])
}

fn is_file(name: &str) -> bool {
    PUBLIC_FILES.contains(&name) || LOCAL_FILES.contains(&name)
}

/// Makes a path absolute and resolves `..` without accessing the file system, where a mount may hang.
fn absolute(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for part in std::path::absolute(path).as_deref().unwrap_or(path).components() {
        if part != Component::ParentDir || !resolved.pop() {
            resolved.push(part);
        }
    }
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUIRED: &str = "node = { id = 1, data = 'data' }\nlisten = { client = '10.0.0.1:1', peer = '10.0.0.1:2' }\n\
        tls = { ca = 'a', peer_certificate = 'b', peer_key = 'c', client_certificate = 'd', client_key = 'e' }\n\
        seal = { file = 'f', key_file = 'g' }";

    fn config(overrides: &[&str]) -> Config {
        let overrides: Vec<String> = overrides.iter().map(|pair| (*pair).to_owned()).collect();
        toml::from_str::<Config>(REQUIRED).unwrap().with_overrides(&overrides).unwrap()
    }

    #[test]
    fn a_node_takes_added_and_removed_common_settings_and_keeps_its_own() {
        let kit = config(&["log.level=debug", "ui.enabled=false", "http.proxy_protocol_from=10.0.0.9", "outgoing.ca=tls/x.pem"]);
        let cluster = config(&["node.id=2", "backup.to=/mnt/a/../b", "outgoing.ca=/etc/holdfast/tls/x.pem"]).common();
        assert_eq!(kit.common().differences(&cluster), ["backup.to", "http.proxy_protocol_from", "ui.enabled"]);
        assert_eq!(kit.with_common(&cluster).unwrap(), config(&["log.level=debug", "backup.to=/mnt/b", "outgoing.ca=tls/x.pem"]));
    }

    #[test]
    fn other_spellings_of_a_value_do_not_differ() {
        let one = config(&["backup.to=/mnt/b/", "limits.streams_per_principal=64", "http.trusted_proxies=10.0.0.1,10.0.0.2"]);
        let other = config(&["backup.to=file:///mnt/b", "http.trusted_proxies=10.0.0.2,10.0.0.1"]);
        assert_eq!(one.common().differences(&other.common()), [""; 0]);
    }

    #[test]
    fn urls_with_credentials_are_withheld() {
        let proxy = "outgoing.proxy=http://ana:hunter2@proxy:3128"; // holdfast:allow
        let all = config(&[proxy, "checkpoints.every_ms=1000", "checkpoints.webhook=https://h/hunter2", "backup.to=s3://b/x"]);
        let (plain, withheld) = all.common().without_credentials();
        assert_eq!(withheld, ["checkpoints.webhook", "outgoing.proxy"]);
        assert_eq!(plain.text("backup.to"), Some("s3://b/x"));
        assert!(!serde_json::to_string(&plain).unwrap().contains("hunter2"));
    }
}
