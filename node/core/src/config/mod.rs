//! Node settings. Environment variables override the file, and flags override both. Every error names the key.

mod backup;
mod checkpoints;
mod cluster_wide;
mod http;
mod journal;
mod load;
mod log_level;
mod login;
mod outgoing;
mod overlay;
mod replication;
mod scaling;
mod scope;
mod scrub;
mod storage;
mod telemetry;
pub(crate) mod text;
mod ui;
mod vault;

pub(crate) use self::storage::CacheBudget;
pub use self::storage::StorageConfig;
pub use backup::BackupConfig;
pub use checkpoints::CheckpointsConfig;
pub use cluster_wide::CommonSettings;
pub use http::HttpConfig;
pub use journal::JournalConfig;
pub use load::ConfigError;
pub use log_level::check_level;
pub use login::LoginConfig;
pub use outgoing::OutgoingConfig;
pub use replication::ReplicationConfig;
pub use scaling::ScalingConfig;
pub(crate) use scope::Scope;
pub use scrub::ScrubConfig;
pub use telemetry::TelemetryConfig;
pub use ui::UiConfig;
pub use vault::VaultConfig;

use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// How one node is set up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The id, zone and data directory of this node.
    pub node: NodeConfig,
    /// Addresses on which this node listens.
    pub listen: ListenConfig,
    /// Addresses at which clients and other nodes reach this node, if they differ from those in `listen`.
    #[serde(default)]
    pub advertise: AdvertiseConfig,
    /// Certificates and their keys, as PEM files.
    pub tls: TlsConfig,
    /// The seal, which protects the root key on disk.
    pub seal: SealConfig,
    /// This node's log output, written to standard error.
    #[serde(default)]
    pub log: LogConfig,
    /// Raft timeouts and sizes.
    #[serde(default)]
    pub replication: ReplicationConfig,
    /// Read nodes: non-voting members that join and leave by themselves.
    #[serde(default, skip_serializing_if = "ScalingConfig::is_default")]
    pub scaling: ScalingConfig,
    /// Use of memory and disk.
    #[serde(default)]
    pub storage: StorageConfig,
    /// Background re-encryption after a key rotation.
    #[serde(default)]
    pub keys: KeysConfig,
    /// Rate limits and connection limits. Each node enforces them separately; a refusal says when to retry.
    #[serde(default)]
    pub limits: LimitsConfig,
    /// Password hashing costs. They are stored with each hash, so a change applies only to passwords that are set later.
    #[serde(default)]
    pub login: LoginConfig,
    /// Proxy and CA settings for requests to webhooks and identity providers. Mail servers use `ca`, but no proxy. Neither applies to
    /// object stores or key management services.
    #[serde(default, skip_serializing_if = "OutgoingConfig::is_default")]
    pub outgoing: OutgoingConfig,
    /// Snapshots for disaster recovery, saved by the leader.
    #[serde(default)]
    pub backup: BackupConfig,
    /// How long records of the journal (audit log) stay on the nodes, and where they are copied.
    #[serde(default, skip_serializing_if = "JournalConfig::is_default")]
    pub journal: JournalConfig,
    /// Signed checkpoints of the journal (audit log).
    #[serde(default, skip_serializing_if = "CheckpointsConfig::is_default")]
    pub checkpoints: CheckpointsConfig,
    /// Background integrity checks of the disk, which find damage before the data is needed.
    #[serde(default)]
    pub scrub: ScrubConfig,
    /// The Vault-compatible API, for Vault and OpenBao clients.
    #[serde(default, skip_serializing_if = "VaultConfig::is_default")]
    pub vault: VaultConfig,
    /// Request tracing with OpenTelemetry.
    #[serde(default, skip_serializing_if = "TelemetryConfig::is_default")]
    pub telemetry: TelemetryConfig,
    /// The web UI, served at `/ui/` on the client port.
    #[serde(default, skip_serializing_if = "UiConfig::is_default")]
    pub ui: UiConfig,
    /// The public address of the cluster, and the reverse proxies in front of it.
    #[serde(default, skip_serializing_if = "HttpConfig::is_default")]
    pub http: HttpConfig,
}

/// The identity of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// Node id, from 1. The id of a node that was removed from the cluster cannot be reused. Read nodes have 0 here.
    pub id: u64,
    /// Name of the node's failure zone, such as a data centre or rack. Nodes of one zone may fail together. A change takes effect after a
    /// restart.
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
    /// `address:port` for health checks and metrics over plain HTTP. It exposes no secrets, but should be reachable only from the
    /// operators' network.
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
    /// Certificate of the cluster's certificate authority (CA).
    pub ca: PathBuf,
    /// Certificate that the node presents to other nodes (mTLS). Its only DNS name is `node-<id>`.
    pub peer_certificate: PathBuf,
    /// Private key of that certificate.
    pub peer_key: PathBuf,
    /// Server certificate that the node presents to clients, unless the public certificate applies.
    pub client_certificate: PathBuf,
    /// Private key of that certificate.
    pub client_key: PathBuf,
    /// Certificate chain from your company's CA or a public one, presented to clients that connect by one of its names. Without this
    /// setting, `public-certificate.pem` and `public-certificate.key` beside `peer_certificate` are used if they exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_certificate: Option<PathBuf>,
    /// Private key of that certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_certificate_key: Option<PathBuf>,
    /// CA that signs client certificates. When it is set, clients can log in with a certificate (mTLS).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_ca: Option<PathBuf>,
    /// Certificate revocation lists (CRLs) of the client CAs: one list as its CA publishes it, or several as PEM. The file is reloaded when
    /// it changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_crl: Option<PathBuf>,
}

impl TlsConfig {
    /// The default file names of the public certificate and its key.
    pub(crate) const PUBLIC_FILES: [&'static str; 2] = ["public-certificate.pem", "public-certificate.key"];

    /// The public certificate and its key, if the node has one now.
    #[must_use]
    pub fn public_files(&self) -> Option<[PathBuf; 2]> {
        let default = Self::PUBLIC_FILES.map(|name| self.peer_certificate.with_file_name(name));
        self.public_settings().or_else(|| default.iter().any(|file| file.symlink_metadata().is_ok()).then_some(default))
    }

    pub(crate) fn public_settings(&self) -> Option<[PathBuf; 2]> {
        let certificate = self.public_certificate.clone().filter(|path| !path.as_os_str().is_empty())?;
        Some([certificate, self.public_certificate_key.clone()?])
    }
}

/// What unseals the root key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SealConfig {
    /// File with the root key, encrypted by the seal key.
    pub file: PathBuf,
    /// File with the seal key, 64 hexadecimal digits. Used only when the seal is of the kind `key-file`.
    pub key_file: PathBuf,
    /// The KMS key of this node's region, as `--kms` names it. The node tries it first, and tests the others only if it fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_kms_key: Option<String>,
    /// Region of the key management service (KMS) for auto-unseal. Overrides the region in the environment and in the seal file, but not that
    /// in the ARN of a single-Region key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_region: Option<String>,
    /// Endpoint of the key management service, if it is not the region's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_endpoint: Option<String>,
    /// URL of the Vault or OpenBao server for auto-unseal by its transit engine. Overrides `VAULT_ADDR`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault_address: Option<String>,
    /// Namespace of the transit engine. Overrides `VAULT_NAMESPACE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault_namespace: Option<String>,
    /// File of CA certificates (PEM) for that server, in addition to the system's. Overrides `VAULT_CACERT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault_ca: Option<PathBuf>,
    /// File with a Vault token, or with JSON that has an AppRole's `role_id` and `secret_id`. Overrides `VAULT_TOKEN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault_credential_file: Option<PathBuf>,
    /// Role for logging in to Vault with the pod's Kubernetes service account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault_role: Option<String>,
    /// Mount of the AppRole or Kubernetes auth method, if it is not `approle` or `kubernetes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault_auth_mount: Option<String>,
    /// URL of Azure Key Vault, if it is not `https://{vault}.vault.azure.net`. `{vault}` is replaced by the name of the vault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub azure_endpoint: Option<String>,
    /// File with JSON that has `tenant_id`, `client_id` and `client_secret`. Default: the workload or managed identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub azure_credential_file: Option<PathBuf>,
    /// URL of Google Cloud KMS, if it is not `https://cloudkms.googleapis.com`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gcp_endpoint: Option<String>,
    /// File with the JSON key of a service account. Default: `GOOGLE_APPLICATION_CREDENTIALS`, or the attached service account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gcp_credential_file: Option<PathBuf>,
    /// Path of the shared library of the hardware security module (HSM), for a PKCS #11 seal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pkcs11_module: Option<PathBuf>,
    /// File with the user PIN of the PKCS #11 token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pkcs11_pin_file: Option<PathBuf>,
    /// How often this node tests that each KMS key opens the seal: at least 1000. Default: five minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_every_ms: Option<u64>,
}

/// Logging.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogConfig {
    /// `error`, `warn`, `info`, `debug`, `trace`, or a list such as `info,raft=debug`. A running node applies a new level on reload
    /// (SIGHUP).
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

/// Rate limits and connection limits. 0 means no limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimitsConfig {
    /// Rate limit per principal, in requests per second; unauthenticated clients are limited per address. 0 means no limit.
    pub requests_per_second: u32,
    /// Number of requests that one principal may send in a burst. 0 means as many as `requests_per_second`.
    pub burst: u32,
    /// Rate limit per environment for all callers together, in requests per second. One principal can use at most half of it. 0 means no
    /// limit.
    pub environment_requests_per_second: u32,
    /// Maximum number of open client connections. If the open-file limit is too low, the node accepts fewer and logs how many.
    pub connections_max: u32,
    /// Maximum open watches, journal tails and streamed reads per principal. If unset: 64, plus 4,096 watches, where each 16 KiB of named
    /// paths counts as another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub streams_per_principal: Option<u32>,
    /// Maximum number of calls through credential proxies that run at once. One caller can have a quarter of them. A large transfer
    /// buffers up to 2 MiB. If unset: 512.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_calls_max: Option<u32>,
    /// How long a call through a credential proxy may pass no data in either direction, in milliseconds. If unset: 15 minutes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_idle_ms: Option<u64>,
}

impl LimitsConfig {
    /// The limit of streams other than watches, unless `streams_per_principal` is set.
    pub const STREAMS_DEFAULT: u32 = 64;
    /// The default of `proxy_calls_max`.
    pub const PROXY_CALLS_DEFAULT: u32 = 512;
    /// The default of `proxy_idle_ms`. A language model may take ten minutes for the first byte of its response.
    pub const PROXY_IDLE_MS_DEFAULT: u64 = 900_000;
}

impl Default for LimitsConfig {
    fn default() -> LimitsConfig {
        LimitsConfig {
            requests_per_second: 0,
            burst: 0,
            environment_requests_per_second: 0,
            connections_max: 10_000,
            streams_per_principal: None,
            proxy_calls_max: None,
            proxy_idle_ms: None,
        }
    }
}

/// Rotation of keys in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct KeysConfig {
    /// Maximum number of values per second that are re-encrypted with the newer key.
    pub rewrap_per_second: u32,
    /// How long an old key version is kept after its last value was re-encrypted, in milliseconds, for requests that are still using it.
    pub retire_after_ms: u64,
}

impl Default for KeysConfig {
    fn default() -> KeysConfig {
        KeysConfig { rewrap_per_second: 2000, retire_after_ms: 65_000 }
    }
}

impl Config {
    /// Serializes the settings as a TOML file.
    #[must_use]
    pub fn to_toml(&self) -> String {
        toml::to_string(self).expect("settings are plain tables, texts and numbers")
    }

    /// This node's advertised addresses and zone.
    #[must_use]
    pub fn member(&self) -> raft::Member {
        raft::Member {
            peer_address: self.advertise.peer.clone().unwrap_or_else(|| self.listen.peer.clone()),
            client_address: self.advertise.client.clone().unwrap_or_else(|| self.listen.client.clone()),
            zone: self.node.zone.clone(),
        }
    }
}
