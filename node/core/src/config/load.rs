//! Loads and validates a node's settings.

use super::{Config, check_level, overlay, text};
use proto_text::expand_home;
use std::path::{Path, PathBuf};

/// Why settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("read settings {}: {cause}", path.display())]
    Read {
        /// The settings file.
        path: PathBuf,
        /// The I/O error.
        cause: std::io::Error,
    },
    /// The file is not TOML, or a key is unknown, missing or of the wrong type.
    #[error("settings {}: {cause}", path.display())]
    Parse {
        /// The settings file.
        path: PathBuf,
        /// The position and the reason.
        cause: String,
    },
    /// A variable or flag names an unknown key, or has a value of the wrong type.
    #[error("{origin}: {cause}")]
    Overlay {
        /// The variable or flag.
        origin: String,
        /// What is wrong with it.
        cause: String,
    },
    /// A value is invalid.
    #[error("setting {key}: {cause}")]
    Value {
        /// The setting's name.
        key: &'static str,
        /// What is wrong with it.
        cause: String,
    },
}

impl Config {
    /// Reads the file, and applies environment variables and flags. Relative paths are resolved from the file's directory.
    ///
    /// # Errors
    /// If the file is unreadable, or a setting is unknown or invalid. The error names the key.
    pub fn load(
        path: &Path,
        environment: impl Iterator<Item = (String, String)>,
        flags: &[String],
    ) -> Result<Config, ConfigError> {
        let text = text::read(path).map_err(|cause| ConfigError::Read { path: path.to_owned(), cause })?;
        let parse =
            |cause: toml::de::Error| ConfigError::Parse { path: path.to_owned(), cause: text::describe_error(&text, &cause) };
        // The file by itself first, so that its errors carry line numbers.
        let _: Config = toml::from_str(&text).map_err(parse)?;
        let mut table: toml::Table = toml::from_str(&text).map_err(parse)?;
        overlay::apply_variables(&mut table, environment)?;
        overlay::apply_flags(&mut table, flags)?;
        let mut config: Config = table.try_into().map_err(|cause: toml::de::Error| ConfigError::Parse {
            path: path.to_owned(),
            cause: text::describe_overlay_error(&cause),
        })?;
        config.unset_empty();
        config.resolve_paths(path);
        config.check()?;
        Ok(config)
    }

    /// These settings with `table.key=value` pairs applied, and validated.
    pub(crate) fn with_overrides(&self, flags: &[String]) -> Result<Config, ConfigError> {
        let invalid =
            |cause: toml::de::Error| ConfigError::Overlay { origin: "--set".into(), cause: text::describe_overlay_error(&cause) };
        let mut table: toml::Table = toml::from_str(&self.to_toml()).map_err(invalid)?;
        overlay::apply_flags(&mut table, flags)?;
        let mut config: Config = table.try_into().map_err(invalid)?;
        config.unset_empty();
        config.check()?;
        Ok(config)
    }

    /// Optional settings that are empty count as not set. An empty path would otherwise mean the directory of the settings file.
    fn unset_empty(&mut self) {
        let Config { listen, advertise, tls, seal, outgoing, journal, backup, checkpoints, telemetry, scaling, .. } = self;
        let texts = [
            &mut listen.health,
            &mut advertise.client,
            &mut advertise.peer,
            &mut seal.kms_region,
            &mut seal.kms_endpoint,
            &mut seal.vault_address,
            &mut seal.vault_namespace,
            &mut seal.vault_role,
            &mut seal.vault_auth_mount,
            &mut seal.azure_endpoint,
            &mut seal.gcp_endpoint,
            &mut outgoing.proxy,
            &mut outgoing.no_proxy,
            &mut backup.to,
            &mut checkpoints.to,
            &mut checkpoints.webhook,
            &mut telemetry.otlp,
            &mut scaling.join,
        ];
        for text in texts {
            *text = text.take().filter(|text| !text.trim().is_empty());
        }
        let credentials = [
            &mut seal.vault_ca,
            &mut seal.vault_credential_file,
            &mut seal.azure_credential_file,
            &mut seal.gcp_credential_file,
            &mut seal.pkcs11_module,
            &mut seal.pkcs11_pin_file,
            &mut scaling.token_file,
        ];
        for path in [&mut tls.client_ca, &mut tls.client_crl, &mut outgoing.ca, &mut journal.stream_directory]
            .into_iter()
            .chain(credentials)
            .chain([&mut checkpoints.witnesses, &mut tls.public_certificate, &mut tls.public_certificate_key])
        {
            *path = path.take().filter(|path| !path.as_os_str().is_empty());
        }
    }

    fn resolve_paths(&mut self, settings: &Path) {
        let Config { node, tls, seal, .. } = &mut *self;
        let paths = [
            &mut node.data,
            &mut tls.ca,
            &mut tls.peer_certificate,
            &mut tls.peer_key,
            &mut tls.client_certificate,
            &mut tls.client_key,
            &mut seal.file,
            &mut seal.key_file,
        ];
        for path in paths {
            *path = resolve_path(settings, path);
        }
        for to in [&mut self.backup.to, &mut self.checkpoints.to].into_iter().flatten().filter(|to| !to.contains("://")) {
            *to = resolve_path(settings, Path::new(&*to)).to_string_lossy().into_owned();
        }
        let optional = [
            &mut self.tls.public_certificate,
            &mut self.tls.public_certificate_key,
            &mut self.tls.client_ca,
            &mut self.tls.client_crl,
            &mut self.outgoing.ca,
            &mut self.checkpoints.witnesses,
            &mut self.journal.stream_directory,
            &mut self.seal.vault_ca,
            &mut self.seal.vault_credential_file,
            &mut self.seal.azure_credential_file,
            &mut self.seal.gcp_credential_file,
            &mut self.seal.pkcs11_module,
            &mut self.seal.pkcs11_pin_file,
            &mut self.scaling.token_file,
        ];
        for path in optional.into_iter().flatten() {
            *path = resolve_path(settings, path);
        }
    }

    fn check(&self) -> Result<(), ConfigError> {
        let invalid = |key, cause: &str| Err(ConfigError::Value { key, cause: cause.into() });
        self.scaling.check(self.node.id)?;
        let health = self.listen.health.iter().map(|address| ("listen.health", address));
        for (key, address) in
            [("listen.client", &self.listen.client), ("listen.peer", &self.listen.peer)].into_iter().chain(health)
        {
            if address.parse::<std::net::SocketAddr>().is_err() {
                return invalid(key, "use address:port, such as 127.0.0.1:7100 or [::]:7100");
            }
        }
        if self.listen.client == self.listen.peer && !self.listen.client.ends_with(":0") {
            return invalid("listen.peer", "use another port than that of listen.client");
        }
        if let Err(cause) = check_level(&self.log.level) {
            return invalid("log.level", &cause);
        }
        let replication = &self.replication;
        if replication.heartbeat_ms == 0 || replication.heartbeat_ms * 2 > replication.election_min_ms {
            return invalid("replication.election_min_ms", "use at least twice replication.heartbeat_ms");
        }
        if replication.election_min_ms >= replication.election_max_ms {
            return invalid("replication.election_max_ms", "use more than replication.election_min_ms");
        }
        if replication.log_bytes_max.is_some_and(|bytes| bytes < 4 << 20) {
            return invalid("replication.log_bytes_max", "use at least 4194304 (4 MiB)");
        }
        if self.keys.rewrap_per_second == 0 {
            return invalid("keys.rewrap_per_second", "use 1 or more");
        }
        if self.limits.connections_max == 0 {
            return invalid("limits.connections_max", "use at least 1");
        }
        if self.limits.streams_per_principal == Some(0) {
            return invalid("limits.streams_per_principal", "use at least 1");
        }
        if self.limits.proxy_calls_max == Some(0) {
            return invalid("limits.proxy_calls_max", "use at least 1");
        }
        if self.limits.proxy_idle_ms.is_some_and(|ms| !(100..=86_400_000).contains(&ms)) {
            return invalid("limits.proxy_idle_ms", "use 100 to 86400000 (one day)");
        }
        self.storage.check()?;
        if self.tls.client_crl.is_some() && self.tls.client_ca.is_none() {
            return invalid("tls.client_crl", "a revocation list needs tls.client_ca: set that too");
        }
        if self.tls.public_certificate.is_some() != self.tls.public_certificate_key.is_some() {
            return invalid("tls.public_certificate", "set it together with tls.public_certificate_key");
        }
        let has_service = |key: &str| storage_crypto::SealKind::SERVICES.iter().any(|(_, prefix)| key.starts_with(*prefix));
        if !self.seal.own_kms_key.as_deref().is_none_or(has_service) {
            return invalid("seal.own_kms_key", "name the key as `holdfast key status` does, such as aws:alias/holdfast");
        }
        if self.seal.check_every_ms.is_some_and(|every_ms| every_ms < 1000) {
            return invalid("seal.check_every_ms", "use at least 1000");
        }
        self.outgoing.check()?;
        self.telemetry.check()?;
        self.ui.check()?;
        self.http.check()?;
        self.backup.check()?;
        self.checkpoints.check()?;
        self.login.check()
    }
}

impl super::SealConfig {
    /// The settings that `HOLDFAST_SEAL_*` variables give on a machine without a settings file.
    ///
    /// # Errors
    /// When a variable is unknown or invalid.
    pub fn from_variables(variables: impl Iterator<Item = (String, String)>) -> Result<Self, ConfigError> {
        let required: toml::Table = ["file", "key_file"].into_iter().map(|key| (key.to_owned(), toml::Value::from(""))).collect();
        let mut table = toml::Table::from_iter([("seal".to_owned(), toml::Value::Table(required))]);
        overlay::apply_variables(&mut table, variables)?;
        let invalid = |cause: toml::de::Error| ConfigError::Value { key: "seal", cause: text::describe_overlay_error(&cause) };
        table["seal"].clone().try_into().map_err(invalid)
    }
}

/// Resolves a path relative to the settings file, or else to the target of that file's symlink. Earlier releases treated `~` as a
/// folder beside the file, so it is expanded only if no such path exists.
fn resolve_path(settings: &Path, path: &Path) -> PathBuf {
    let directory = settings.parent().unwrap_or(Path::new("."));
    let beside = directory.join(path);
    if beside.exists() {
        return beside;
    }
    let linked = settings.canonicalize().ok().and_then(|settings| Some(settings.parent()?.join(path)));
    linked.filter(|linked| linked.exists()).unwrap_or_else(|| directory.join(expand_home(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"
[node]
id = 1
data = "data"
[listen]
client = "127.0.0.1:7101"
peer = "127.0.0.1:7201"
[tls]
ca = "ca.pem"
peer_certificate = "p.pem"
peer_key = "p.key"
client_certificate = "c.pem"
client_key = "c.key"
[seal]
file = "seal.json"
key_file = "seal.key"
"#;

    fn load(text: &str, environment: &[(&str, &str)], flags: &[&str]) -> Result<Config, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("holdfast.toml");
        std::fs::write(&path, text).unwrap();
        let environment = environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
        Config::load(&path, environment, &flags).map_err(|error| error.to_string())
    }

    #[test]
    fn a_flag_wins_over_the_environment_which_wins_over_the_file() {
        let config = load(GOOD, &[("HOLDFAST_NODE_ID", "2"), ("HOLDFAST_LOG_LEVEL", "debug")], &["node.id=3"]).unwrap();
        assert_eq!(config.node.id, 3);
        assert_eq!(config.log.level, "debug");
        let vault = |text: &str| load(GOOD, &[("HOLDFAST_VAULT_UNAUTHENTICATED_SHARES", text)], &[]);
        assert!(vault("true").unwrap().vault.unauthenticated_shares);
        assert!(vault("yes").unwrap_err().contains("vault.unauthenticated_shares must be true or false"));
    }

    #[test]
    fn what_is_set_to_nothing_counts_as_not_set() {
        for name in ["NODE_DATA", "NODE_ID", "BACKUP_TO", "TLS_CLIENT_CA", "LISTEN_HEALTH", "LOG_LEVEL", "LIMITS_BURST"] {
            let Config { node, tls, listen, log, backup, .. } = load(GOOD, &[(&*format!("HOLDFAST_{name}"), "")], &[]).unwrap();
            assert!(node.id == 1 && node.data.ends_with("data") && log.level == "info", "{name}");
            assert_eq!((tls.client_ca, listen.health, backup.to), (None, None, None), "{name}");
        }
        let config = load(&format!("{GOOD}[backup]\nto = ''\n[outgoing]\nca = ''\nproxy = ''\n"), &[], &[]).unwrap();
        assert_eq!((config.backup.to, config.outgoing.ca, config.outgoing.proxy), (None, None, None));
    }

    #[test]
    fn a_variable_is_taken_as_files_of_windows_and_charts_write_it() {
        let set = [
            ("HOLDFAST_BACKUP_KEEP_MS", "6.048e+08"),
            ("HOLDFAST_LIMITS_BURST", "1_000\r"),
            ("HOLDFAST_LISTEN_HEALTH", "127.0.0.1:7300\r"),
            ("HOLDFAST_VAULT_UNAUTHENTICATED_SHARES", "True"),
        ];
        let config = load(GOOD, &set, &[]).unwrap();
        assert_eq!((config.backup.keep_ms, config.limits.burst), (604_800_000, 1_000));
        assert_eq!(config.listen.health.as_deref(), Some("127.0.0.1:7300"));
        assert!(config.vault.unauthenticated_shares);
        assert!(
            load(GOOD, &[("HOLDFAST_LIMITS_BURST", "1.5")], &[]).unwrap_err().ends_with("limits.burst must be a whole number")
        );
        assert!(load(GOOD, &[], &["backup.keep_ms=7d"]).unwrap_err().ends_with("must be a whole number of milliseconds"));
    }

    #[test]
    fn an_unknown_key_is_named_with_its_line() {
        let error = load(&GOOD.replace("[seal]", "[seal]\nkeyfile = 1"), &[], &[]).unwrap_err();
        assert!(error.contains("keyfile") && error.contains("line") && error.contains("did you mean key_file?"), "{error}");
    }

    #[test]
    fn an_unknown_variable_or_flag_is_named() {
        assert!(load(GOOD, &[("HOLDFAST_NODE_IDD", "2")], &[]).unwrap_err().contains("HOLDFAST_NODE_IDD"));
        assert!(load(GOOD, &[], &["node.idd=1"]).unwrap_err().contains("node.idd"));
        assert!(load(GOOD, &[], &["node.id=x"]).unwrap_err().contains("node.id"));
        assert!(load(GOOD, &[], &["node.id"]).unwrap_err().contains("node.id"));
    }

    #[test]
    fn values_that_cannot_be_right_are_named() {
        assert!(load(GOOD, &[], &["node.id=0"]).unwrap_err().contains("node.id"));
        assert!(load(GOOD, &[], &["listen.peer=nowhere"]).unwrap_err().contains("listen.peer"));
        assert!(load(GOOD, &[], &["replication.log_bytes_max=0"]).unwrap_err().contains("4 MiB"));
        assert!(load(GOOD, &[], &["replication.election_max_ms=1"]).unwrap_err().contains("replication.election"));
        assert!(load(GOOD, &[], &["listen.peer=127.0.0.1:7101"]).unwrap_err().contains("another port"));
        assert!(load(GOOD, &[], &["tls.client_crl=a.crl"]).unwrap_err().contains("tls.client_ca"));
        let format = load(GOOD, &[("HOLDFAST_LOG_FORMAT", "xml")], &[]).unwrap_err();
        assert!(format.contains("log.format: xml is unknown here: use one of text, json"), "{format}");
        let proxy = load(GOOD, &[], &["outgoing.proxy=ana:hunter2@proxy"]).unwrap_err();
        assert!(proxy.contains("outgoing.proxy") && !proxy.contains("hunter2"), "{proxy}");
    }

    #[test]
    fn settings_are_the_same_however_they_were_written_again() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("holdfast.toml");
        let load = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            let config = Config::load(&path, std::iter::empty(), &[]);
            config.unwrap_or_else(|error| panic!("{:?}: {error}", String::from_utf8_lossy(bytes)))
        };
        let text = GOOD.replace("[node]", "# Zürich\n[node]\nzone = \"zürich\"");
        let expected = load(text.as_bytes());
        assert_eq!(expected.node.zone, "zürich");
        for bytes in proto_text::samples::variants(&text) {
            assert_eq!(load(&bytes), expected);
        }
    }

    #[test]
    fn a_tilde_is_the_home_directory_and_other_paths_begin_at_the_file() {
        let config = load(&GOOD.replace("\"data\"", "\"~/data\""), &[], &["backup.to=~/saved"]).unwrap();
        let home = std::env::home_dir().unwrap();
        assert_eq!(config.node.data, home.join("data"));
        assert_eq!(config.backup.to.as_deref(), home.join("saved").to_str());
        assert!(config.seal.file.ends_with("seal.json") && config.seal.file != home.join("seal.json"));
    }

    #[test]
    fn settings_behind_a_link_name_files_beside_the_link_or_beside_themselves() {
        let directory = tempfile::tempdir().unwrap();
        let [kit, linked] = ["kit", "linked"].map(|name| directory.path().canonicalize().unwrap().join(name));
        [&kit, &linked].into_iter().for_each(|folder| std::fs::create_dir(folder).unwrap());
        let settings = kit.join("holdfast.toml");
        let link = linked.join("holdfast.toml");
        let files = [&settings, &kit.join("ca.pem"), &kit.join("p.pem"), &linked.join("p.pem")];
        files.into_iter().for_each(|file| std::fs::write(file, GOOD).unwrap());
        std::os::unix::fs::symlink(&settings, &link).unwrap();
        let Config { node, tls, .. } = Config::load(&link, std::iter::empty(), &[]).unwrap();
        assert_eq!([tls.ca, tls.peer_certificate, node.data], [kit.join("ca.pem"), linked.join("p.pem"), linked.join("data")]);
    }

    #[test]
    fn settings_that_differ_are_named() {
        let before = load(GOOD, &[], &[]).unwrap();
        let mut after = before.clone();
        after.log.level = "debug".to_owned();
        after.journal.keep_ms = 5;
        assert_eq!(before.differences(&after), ["journal.keep_ms", "log.level"]);
        assert!(before.differences(&before.clone()).is_empty());
    }

    #[test]
    fn what_is_written_reads_back() {
        let config = load(GOOD, &[], &[]).unwrap();
        assert_eq!(load(&config.to_toml(), &[], &[]).unwrap(), config);
    }

    #[test]
    fn a_malformed_flag_is_identified_by_its_position() {
        let error = load(GOOD, &[], &["log.level=info", "level=debug"]).unwrap_err();
        assert_eq!(error, "--set (2 of 2): use table.key=value");
    }

    #[test]
    fn no_error_quotes_a_password_from_a_flag_a_variable_or_the_file() {
        let url = "http://ana:hunter2@127.0.0.1:1/?a=b"; // holdfast:allow
        let check = |error: String| assert!(!error.contains("hunter2"), "{error}");
        for flag in [url, "hunter2", &format!("outbond.proxy={url}"), &format!("outgoing.proxy {url}")] {
            check(load(GOOD, &[], &[flag]).unwrap_err());
        }
        for (name, _) in crate::config::scope::all_settings() {
            let variable = format!("HOLDFAST_{}", name.replace('.', "_").to_uppercase());
            let results = [
                load(GOOD, &[], &[format!("{name}={url}").as_str()]),
                load(GOOD, &[(variable.as_str(), url)], &[]),
                load(&format!("{name} = '{url}'{GOOD}"), &[], &[]),
            ];
            results.into_iter().filter_map(Result::err).for_each(check);
        }
    }
}
