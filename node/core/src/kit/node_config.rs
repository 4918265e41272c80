//! The configuration that a kit starts with: `holdfast.toml` for each node, and `client.toml` for the command line.

use super::plan::{NodePlan, hostname_port};
use crate::config::{
    AdvertiseConfig, BackupConfig, CheckpointsConfig, Config, HttpConfig, JournalConfig, KeysConfig, LimitsConfig, ListenConfig,
    LogConfig, LoginConfig, NodeConfig, OutgoingConfig, ReplicationConfig, ScalingConfig, ScrubConfig, SealConfig, StorageConfig,
    TelemetryConfig, TlsConfig, UiConfig, VaultConfig,
};

pub(super) fn settings(node: &NodePlan) -> Config {
    let (client, client_name) = listen_address(&node.client);
    let (peer, peer_name) = listen_address(&node.peer);
    Config {
        node: NodeConfig { id: node.id, zone: node.zone.clone(), data: "data".into() },
        listen: ListenConfig { client, peer, health: None },
        advertise: AdvertiseConfig { client: client_name, peer: peer_name },
        tls: TlsConfig {
            ca: "tls/ca.pem".into(),
            peer_certificate: "tls/peer.pem".into(),
            peer_key: "tls/peer.key".into(),
            client_certificate: "tls/client.pem".into(),
            client_key: "tls/client.key".into(),
            public_certificate: None,
            public_certificate_key: None,
            client_ca: None,
            client_crl: None,
        },
        seal: SealConfig { file: "seal.json".into(), key_file: "seal.key".into(), ..SealConfig::default() },
        log: LogConfig::default(),
        replication: ReplicationConfig::default(),
        scaling: ScalingConfig::default(),
        storage: StorageConfig::default(),
        keys: KeysConfig::default(),
        limits: LimitsConfig::default(),
        login: LoginConfig::default(),
        outgoing: OutgoingConfig::default(),
        backup: BackupConfig::default(),
        journal: JournalConfig::default(),
        checkpoints: CheckpointsConfig::default(),
        scrub: ScrubConfig::default(),
        vault: VaultConfig::default(),
        ui: UiConfig::default(),
        http: HttpConfig::default(),
        telemetry: TelemetryConfig::default(),
    }
}

/// Returns the contents of `client.toml`: the cluster's addresses, the CA file and the `token` line.
pub(super) fn client_settings(nodes: &[NodePlan], token: &str) -> String {
    let addresses: Vec<String> = nodes.iter().map(|node| format!("\"https://{}\"", node.client)).collect();
    format!(
        "# Settings for the command line: HOLDFAST_CONFIG names this file.\naddr = [{}]\nca_file = \"ca.pem\"\n{token}",
        addresses.join(", ")
    )
}

/// Returns the listen address and, for a host name, the advertised one. A name's IP address may change, so the node then listens
/// on all interfaces.
fn listen_address(address: &str) -> (String, Option<String>) {
    match hostname_port(address) {
        Some(port) => (format!("[::]:{port}"), Some(address.to_owned())),
        None => (address.to_owned(), None),
    }
}
