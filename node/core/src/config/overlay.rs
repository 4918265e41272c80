//! Overrides the settings file with environment variables and flags.
//!
//! `HOLDFAST_LISTEN_CLIENT` and `--set listen.client=…` mean the key `client` of the table `listen`.

use super::{
    AdvertiseConfig, BackupConfig, CheckpointsConfig, Config, ConfigError, HttpConfig, JournalConfig, KeysConfig, LimitsConfig,
    ListenConfig, LogConfig, LoginConfig, NodeConfig, OutgoingConfig, ReplicationConfig, ScalingConfig, ScrubConfig, SealConfig,
    StorageConfig, TelemetryConfig, TlsConfig, UiConfig, VaultConfig,
};
use storage_backup::{is_service_link, trim_value};
use toml::{Table, Value};

const PREFIX: &str = "HOLDFAST_";

/// Applies environment variables. Ignores those of unknown tables (`HOLDFAST_ADDR` is the client's), and those that Kubernetes
/// creates for a Service. An empty variable is treated as unset, because Compose's `${X:-}` produces one.
pub(super) fn apply_variables(table: &mut Table, variables: impl Iterator<Item = (String, String)>) -> Result<(), ConfigError> {
    let schema = settings_schema();
    for (name, value) in variables {
        let Some(rest) = name.strip_prefix(PREFIX).map(str::to_ascii_lowercase) else { continue };
        let Some((section, key)) = rest.split_once('_') else { continue };
        let Some(keys) = schema.get(section) else { continue };
        let is_known = keys.get(key).is_some();
        if (is_known && trim_value(&value).is_empty()) || (!is_known && is_service_link(&name)) {
            continue;
        }
        set(table, &schema, section, key, &value).map_err(|cause| ConfigError::Overlay { origin: name, cause })?;
    }
    Ok(())
}

/// Applies flags of the form `table.key=value`.
pub(super) fn apply_flags(table: &mut Table, flags: &[String]) -> Result<(), ConfigError> {
    let schema = settings_schema();
    for (index, flag) in flags.iter().enumerate() {
        // Errors quote only the name, because the value may hold a password. So may any part of a malformed flag.
        let is_in_name = |character: char| character.is_alphanumeric() || "._-".contains(character);
        let (name, rest) = flag.split_at(flag.find(|character| !is_in_name(character)).unwrap_or(flag.len()));
        let parts = name.split_once('.');
        let value = rest.strip_prefix('=');
        let is_name = parts.is_some_and(|(section, _)| value.is_some() || schema.contains_key(section));
        let origin = if is_name { format!("--set {name}") } else { format!("--set ({} of {})", index + 1, flags.len()) };
        let invalid = |cause: String| ConfigError::Overlay { origin: origin.clone(), cause };
        let ((section, key), value) = parts.zip(value).ok_or_else(|| invalid("use table.key=value".into()))?;
        set(table, &schema, section, key, value).map_err(invalid)?;
    }
    Ok(())
}

fn set(table: &mut Table, schema: &Table, section: &str, key: &str, text: &str) -> Result<(), String> {
    let keys = schema.get(section).and_then(Value::as_table).ok_or_else(|| {
        let sections: Vec<_> = schema.keys().map(String::as_str).collect();
        format!("there is no table {section}; tables are {}", sections.join(", "))
    })?;
    let kind = keys.get(key).ok_or_else(|| {
        let keys: Vec<_> = keys.keys().map(String::as_str).collect();
        format!("there is no key {section}.{key}; keys are {}", keys.join(", "))
    })?;
    let text = trim_value(text);
    let value = match kind {
        Value::Integer(_) => {
            let unit = [("_ms", " of milliseconds"), ("_bytes", " of bytes")].into_iter().find(|(end, _)| key.ends_with(end));
            let unit = unit.map_or("", |(_, unit)| unit);
            Value::Integer(parse_integer(text).ok_or_else(|| format!("{section}.{key} must be a whole number{unit}"))?)
        }
        Value::Boolean(_) => {
            let boolean: bool =
                text.to_ascii_lowercase().parse().map_err(|_| format!("{section}.{key} must be true or false"))?;
            Value::Boolean(boolean)
        }
        Value::Array(_) => {
            let items = text.trim_matches(['[', ']']).split(',').map(|item| item.trim().trim_matches('"'));
            Value::Array(items.filter(|item| !item.is_empty()).map(|item| Value::String(item.to_owned())).collect())
        }
        _ => Value::String(text.to_owned()),
    };
    let section = table.entry(section.to_owned()).or_insert_with(|| Value::Table(Table::new()));
    if let Some(section) = section.as_table_mut() {
        section.insert(key.to_owned(), value);
    }
    Ok(())
}

/// Parses an integer as TOML writes it (`1_000`), or as Helm charts write a large one (`6.048e+08`).
fn parse_integer(text: &str) -> Option<i64> {
    let digits = text.replace('_', "");
    digits.parse().ok().or_else(|| digits.parse::<f64>().ok()?.to_string().parse().ok())
}

/// A table with every setting, used to look up names and types.
fn settings_schema() -> Table {
    let text = String::new;
    let config = Config {
        node: NodeConfig { id: 0, zone: text(), data: text().into() },
        listen: ListenConfig { client: text(), peer: text(), health: Some(text()) },
        advertise: AdvertiseConfig { client: Some(text()), peer: Some(text()) },
        tls: TlsConfig {
            ca: text().into(),
            peer_certificate: text().into(),
            peer_key: text().into(),
            client_certificate: text().into(),
            client_key: text().into(),
            public_certificate: Some(text().into()),
            public_certificate_key: Some(text().into()),
            client_ca: Some(text().into()),
            client_crl: Some(text().into()),
        },
        seal: SealConfig {
            file: text().into(),
            key_file: text().into(),
            kms_region: Some(text()),
            kms_endpoint: Some(text()),
            vault_address: Some(text()),
            vault_namespace: Some(text()),
            vault_ca: Some(text().into()),
            vault_credential_file: Some(text().into()),
            vault_role: Some(text()),
            vault_auth_mount: Some(text()),
            azure_endpoint: Some(text()),
            azure_credential_file: Some(text().into()),
            gcp_endpoint: Some(text()),
            gcp_credential_file: Some(text().into()),
            pkcs11_module: Some(text().into()),
            pkcs11_pin_file: Some(text().into()),
            check_every_ms: Some(300_000),
            own_kms_key: Some("aws:alias/holdfast".into()),
        },
        log: LogConfig::default(),
        replication: ReplicationConfig { log_bytes_max: Some(0), ..ReplicationConfig::default() },
        scaling: ScalingConfig { join: Some(text()), token_file: Some(text().into()), ..ScalingConfig::default() },
        storage: StorageConfig { cache_bytes: Some(0), value_cache_bytes: Some(0), ..StorageConfig::default() },
        keys: KeysConfig::default(),
        limits: LimitsConfig {
            streams_per_principal: Some(LimitsConfig::STREAMS_DEFAULT),
            proxy_calls_max: Some(LimitsConfig::PROXY_CALLS_DEFAULT),
            proxy_idle_ms: Some(LimitsConfig::PROXY_IDLE_MS_DEFAULT),
            ..LimitsConfig::default()
        },
        login: LoginConfig::default(),
        outgoing: OutgoingConfig { ca: Some(text().into()), proxy: Some(text()), no_proxy: Some(text()) },
        backup: BackupConfig { to: Some(text()), continuous_every_ms: Some(0), ..BackupConfig::default() },
        journal: JournalConfig {
            archive_on_low_space: Some(false),
            stream_directory: Some(text().into()),
            ..JournalConfig::default()
        },
        checkpoints: CheckpointsConfig { every_ms: 0, to: Some(text()), webhook: Some(text()), witnesses: Some(text().into()) },
        scrub: ScrubConfig::default(),
        vault: VaultConfig::default(),
        ui: UiConfig::default(),
        http: HttpConfig { public_url: Some(text()), ..HttpConfig::default() },
        telemetry: TelemetryConfig { otlp: Some(text()) },
    };
    let mut keys = Table::try_from(&config).expect("settings are plain tables, texts and numbers");
    // Serialization omits these while they have their defaults, so add them.
    for (name, section) in [("vault", Table::try_from(VaultConfig::default())), ("ui", Table::try_from(UiConfig::default()))] {
        keys.insert(name.to_owned(), Value::Table(section.expect("settings are plain tables, texts and numbers")));
    }
    if let Some(Value::Table(http)) = keys.get_mut("http") {
        http.insert("proxy_protocol_from".to_owned(), Value::Array(Vec::new()));
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    /// The keys of all tables by their full names, such as `limits.burst`.
    fn by_name(tables: Table) -> BTreeMap<String, Value> {
        let named = |(table, keys): (String, Value)| {
            let keys = keys.as_table().cloned().unwrap_or_default();
            keys.into_iter().map(move |(key, value)| (format!("{table}.{key}"), value))
        };
        tables.into_iter().flat_map(named).collect()
    }

    #[test]
    fn variables_of_kubernetes_are_passed_over_and_misspelt_settings_are_not() {
        let lay =
            |name: &str| apply_variables(&mut Table::new(), std::iter::once((name.to_owned(), "tcp://10.0.0.1:7100".to_owned())));
        for of_service in
            ["NODE_1_SERVICE_HOST", "BACKUP_SERVICE_PORT_GRPC", "LOG_PORT", "SEAL_PORT_7100_TCP", "LOGIN_PORT_7100_TCP_ADDR"]
        {
            lay(&format!("HOLDFAST_{of_service}")).unwrap();
        }
        for misspelt in ["LISTEN_CLEINT", "NODE_NAME", "BACKUP_PORTS"] {
            lay(&format!("HOLDFAST_{misspelt}")).unwrap_err();
        }
    }

    #[test]
    fn quotes_around_a_value_are_not_part_of_it() {
        let mut table = Table::new();
        let quoted = [("HOLDFAST_TLS_CLIENT_CA", "\"\""), ("HOLDFAST_NODE_ID", "\"2\"")];
        apply_variables(&mut table, quoted.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()))).unwrap();
        assert_eq!(by_name(table), BTreeMap::from([("node.id".to_owned(), Value::Integer(2))]));
    }

    /// The reference of settings shows these defaults. A text that has none is empty.
    #[test]
    fn the_documented_defaults_are_the_real_ones() {
        let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/settings.txt");
        let shown = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let text: String = by_name(settings_schema()).iter().map(|(name, value)| format!("{name}: {}\n", shown(value))).collect();
        if std::env::var_os("HOLDFAST_BLESS").is_some_and(|set| set == "1") {
            std::fs::write(path, text).unwrap();
            return;
        }
        let golden = std::fs::read_to_string(path).unwrap_or_default();
        assert_eq!(golden, text, "`cargo xtask bless`");
    }
}
