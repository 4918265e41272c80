//! Settings: from a file, then the environment, then flags, each over the one before. Every error names the key.

mod backup;
mod journal;
mod loading;
mod log_level;
mod login;
mod outgoing;
mod overlay;
mod replication;
mod scrub;
mod telemetry;
pub(crate) mod text;
mod vault;

pub use backup::BackupConfig;
pub use journal::JournalConfig;
pub use loading::ConfigError;
pub use log_level::check_level;
pub use login::LoginConfig;
pub use outgoing::OutgoingConfig;
pub use replication::ReplicationConfig;
pub use scrub::ScrubConfig;
pub use telemetry::TelemetryConfig;
pub use vault::VaultConfig;

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// How one node is set up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Number, zone and data directory of this node.
    pub node: NodeConfig,
    /// Addresses on which this node listens.
    pub listen: ListenConfig,
    /// Addresses by which clients and other nodes reach this node, where they are not those of `listen`.
    #[serde(default)]
    pub advertise: AdvertiseConfig,
    /// Certificates and their keys, as PEM files.
    pub tls: TlsConfig,
    /// The seal, which protects the root key on disk.
    pub seal: SealConfig,
    /// Log lines of this node, on standard error.
    #[serde(default)]
    pub log: LogConfig,
    /// Times and sizes of replication. Use the same on all nodes.
    #[serde(default)]
    pub replication: ReplicationConfig,
    /// Use of memory and disk.
    #[serde(default)]
    pub storage: StorageConfig,
    /// Work in the background after a key was rotated.
    #[serde(default)]
    pub keys: KeysConfig,
    /// How much callers may ask of this node. Each node counts for itself; a refusal says when to ask again.
    #[serde(default)]
    pub limits: LimitsConfig,
    /// Costs of checking a password. They are kept with its hash: a change applies to passwords that are set later.
    #[serde(default)]
    pub login: LoginConfig,
    /// How this node reaches webhooks, and servers with the keys of issuers. Object stores, key management services and mail servers do not
    /// use it.
    #[serde(default, skip_serializing_if = "OutgoingConfig::is_default")]
    pub outgoing: OutgoingConfig,
    /// Snapshots for disaster recovery, saved by the leader. Use the same on all nodes.
    #[serde(default)]
    pub backup: BackupConfig,
    /// How long records of the journal stay on the nodes. Use the same on all nodes.
    #[serde(default, skip_serializing_if = "JournalConfig::is_default")]
    pub journal: JournalConfig,
    /// Reading the disk in the background, to find damage before the data is needed.
    #[serde(default)]
    pub scrub: ScrubConfig,
    /// Clients of Vault and OpenBao.
    #[serde(default, skip_serializing_if = "VaultConfig::is_default")]
    pub vault: VaultConfig,
    /// What this node tells other systems of its requests.
    #[serde(default, skip_serializing_if = "TelemetryConfig::is_default")]
    pub telemetry: TelemetryConfig,
}

/// Who a node is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// Number of the node in the cluster, from 1. A number that has left the cluster is never used again.
    pub id: u64,
    /// Name of the place where the node stands. Nodes of one zone may fail together. After a change and a restart the node tells the others.
    #[serde(default)]
    pub zone: String,
    /// Directory of the node's data.
    pub data: PathBuf,
}

/// Where a node listens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenConfig {
    /// `address:port` for clients.
    pub client: String,
    /// `address:port` for other nodes.
    pub peer: String,
    /// `address:port` for health and metrics over plain HTTP. It shows no secret, but belongs to the operators' network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<String>,
}

/// Addresses by which others reach a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvertiseConfig {
    /// `host:port` for clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// `host:port` for other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
}

/// Certificates, as PEM files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsConfig {
    /// Certificate of the cluster's authority.
    pub ca: PathBuf,
    /// Certificate that the node shows to other nodes. Its only DNS name is `node-<id>`.
    pub peer_certificate: PathBuf,
    /// Private key of that certificate.
    pub peer_key: PathBuf,
    /// Certificate that the node shows to clients.
    pub client_certificate: PathBuf,
    /// Private key of that certificate.
    pub client_key: PathBuf,
    /// Authority of client certificates. When it is set, clients can log in with a certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_ca: Option<PathBuf>,
    /// Revocation lists of the authorities of client certificates: one list as its authority publishes it, or several as PEM. It is read again
    /// when it changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_crl: Option<PathBuf>,
}

/// What unseals the root key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SealConfig {
    /// File with the root key, encrypted by the seal key.
    pub file: PathBuf,
    /// File with the seal key, 64 hexadecimal digits. Used only when the seal is of the kind `key-file`.
    pub key_file: PathBuf,
    /// Region of the key management service that keeps the seal key. Set, it replaces the one of the environment and of the seal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_region: Option<String>,
    /// Address of that service, when it is not the region's usual one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_endpoint: Option<String>,
}

/// What a node says about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogConfig {
    /// `error`, `warn`, `info`, `debug`, `trace`, or a list such as `info,raft=debug`. A node that runs takes another one when it is
    /// reloaded (SIGHUP).
    pub level: String,
    /// `text` for people, `json` for programs.
    pub format: LogFormat,
}

/// How log lines look.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// For machines.
    Json,
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig { level: "info".into(), format: LogFormat::Text }
    }
}

/// Memory and disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StorageConfig {
    /// Memory for encrypted values that were used lately, in bytes.
    pub value_cache_bytes: u64,
    /// Size of one file of the log and of the journal, in bytes: 256 KiB to 1 GiB.
    pub segment_bytes: u64,
}

/// How much may be asked of a node. 0 is no limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimitsConfig {
    /// Requests of one principal in a second; of one address, when no valid token is shown. 0: no limit.
    pub requests_per_second: u32,
    /// Requests that one principal may make at once after a pause. 0: as many as in a second.
    pub burst: u32,
    /// Requests of all callers about one environment in a second. One principal can use half of them. 0: no limit.
    pub environment_requests_per_second: u32,
    /// Maximum number of open connections of clients. A node that may not open so many files lets in fewer, and logs how many.
    pub connections_max: u32,
    /// Maximum number of streams that one principal has open: watches, tails of the journal, reads over a stream.
    pub streams_per_principal: u32,
}

impl Default for LimitsConfig {
    fn default() -> LimitsConfig {
        LimitsConfig {
            requests_per_second: 0,
            burst: 0,
            environment_requests_per_second: 0,
            connections_max: 10_000,
            streams_per_principal: 64,
        }
    }
}

impl Default for StorageConfig {
    fn default() -> StorageConfig {
        StorageConfig { value_cache_bytes: 64 << 20, segment_bytes: storage::segment::SEGMENT_BYTES }
    }
}

/// Rotation of keys in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct KeysConfig {
    /// Maximum number of values in a second that are brought under the newer key.
    pub rewrap_per_second: u32,
    /// Time that a key stays after its last value was moved, in milliseconds. Calls under way may still use it.
    pub retire_after_ms: u64,
}

impl Default for KeysConfig {
    fn default() -> KeysConfig {
        KeysConfig { rewrap_per_second: 2000, retire_after_ms: 65_000 }
    }
}

impl Config {
    /// The file's text.
    #[must_use]
    pub fn to_toml(&self) -> String {
        toml::to_string(self).expect("settings are plain tables, texts and numbers")
    }

    /// Names of the settings whose values differ in `new`, such as `limits.burst`.
    #[must_use]
    pub fn differing(&self, new: &Config) -> Vec<String> {
        let tables = |config: &Config| toml::Table::try_from(config).expect("settings are plain tables, texts and numbers");
        let (own, new) = (overlay::by_name(tables(self)), overlay::by_name(tables(new)));
        let names: BTreeSet<&String> = own.keys().chain(new.keys()).collect();
        names.into_iter().filter(|name| own.get(*name) != new.get(*name)).cloned().collect()
    }

    /// What others reach this node by.
    #[must_use]
    pub fn member(&self) -> raft::Member {
        raft::Member {
            peer_address: self.advertise.peer.clone().unwrap_or_else(|| self.listen.peer.clone()),
            client_address: self.advertise.client.clone().unwrap_or_else(|| self.listen.client.clone()),
            zone: self.node.zone.clone(),
        }
    }
}
