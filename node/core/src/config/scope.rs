//! Declares whether each setting is a node's own or common to all. A test fails for a setting that is missing here.

/// Which nodes must agree on a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// It describes one node or its machine.
    Own,
    /// New and restored nodes get it from the cluster, and the health check reports members with a different value.
    Common,
    /// Common, but the standbys may have another value than the primary.
    Regional,
}

const SCOPES: &[(Scope, &str, &[&str])] = &[
    (Scope::Own, "node", &["id", "zone", "data"]),
    (Scope::Own, "listen", &["client", "peer", "health"]),
    (Scope::Own, "advertise", &["client", "peer"]),
    (Scope::Own, "tls", &["ca", "peer_certificate", "peer_key", "client_certificate", "client_key"]),
    (Scope::Own, "tls", &["public_certificate", "public_certificate_key"]),
    (Scope::Own, "seal", &["file", "key_file", "own_kms_key"]),
    (Scope::Own, "log", &["level", "format"]),
    (Scope::Own, "scaling", &["join", "token_file"]),
    (Scope::Own, "storage", &["cache_bytes", "value_cache_bytes", "segment_bytes"]),
    (Scope::Common, "tls", &["client_ca", "client_crl"]),
    (Scope::Common, "seal", &["check_every_ms"]),
    (Scope::Common, "replication", &["heartbeat_ms", "election_min_ms", "election_max_ms"]),
    (Scope::Common, "replication", &["snapshot_entries", "snapshot_bytes", "entries_kept", "log_bytes_max"]),
    (Scope::Common, "scaling", &["remove_after_ms"]),
    (Scope::Common, "keys", &["rewrap_per_second", "retire_after_ms"]),
    (Scope::Common, "limits", &["requests_per_second", "burst", "environment_requests_per_second"]),
    (Scope::Common, "limits", &["connections_max", "streams_per_principal", "proxy_calls_max", "proxy_idle_ms"]),
    (Scope::Common, "login", &["password_memory_kib", "password_passes", "password_lanes"]),
    (Scope::Common, "login", &["passwords_at_once", "weak_passwords"]),
    (Scope::Common, "backup", &["full_every_ms", "incremental_every_ms", "continuous_every_ms"]),
    (Scope::Common, "backup", &["keep", "keep_ms", "drill_every_ms"]),
    (Scope::Common, "journal", &["keep_ms", "archive_on_low_space", "copy_every_ms", "stream_directory"]),
    (Scope::Common, "checkpoints", &["every_ms", "witnesses"]),
    (Scope::Common, "scrub", &["bytes_per_second", "pause_ms", "state_check_ms"]),
    (Scope::Common, "vault", &["unauthenticated_shares"]),
    (Scope::Common, "ui", &["enabled", "idle_timeout_seconds"]),
    (Scope::Regional, "seal", &["kms_region", "kms_endpoint", "pkcs11_module", "pkcs11_pin_file"]),
    (Scope::Regional, "seal", &["vault_address", "vault_namespace", "vault_ca", "vault_credential_file"]),
    (Scope::Regional, "seal", &["vault_role", "vault_auth_mount"]),
    (Scope::Regional, "seal", &["azure_endpoint", "azure_credential_file", "gcp_endpoint", "gcp_credential_file"]),
    (Scope::Regional, "outgoing", &["ca", "proxy", "no_proxy"]),
    (Scope::Regional, "backup", &["to"]),
    (Scope::Regional, "checkpoints", &["to", "webhook"]),
    (Scope::Regional, "telemetry", &["otlp"]),
    (Scope::Regional, "http", &["public_url", "trusted_proxies", "proxy_protocol_from"]),
];

impl Scope {
    /// `None` for a setting of a later release.
    pub(crate) fn for_setting(name: &str) -> Option<Scope> {
        let (table, key) = name.split_once('.')?;
        SCOPES.iter().find(|declared| declared.1 == table && declared.2.contains(&key)).map(|declared| declared.0)
    }
}

/// Every setting, as `table.key`.
pub(super) fn all_settings() -> impl Iterator<Item = (String, Scope)> {
    SCOPES.iter().flat_map(|(scope, table, keys)| keys.iter().map(move |key| (format!("{table}.{key}"), *scope)))
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    /// The fields that serde expects instead of an unknown one. No list in the source can leave one out.
    fn expected_in(text: &str) -> Vec<String> {
        let error = toml::from_str::<Config>(text).unwrap_err();
        error.message().split('`').skip(3).step_by(2).map(str::to_owned).collect()
    }

    #[test]
    fn every_setting_is_declared_once() {
        let keys_of =
            |table: String| expected_in(&format!("[{table}]\nunknown = 1")).into_iter().map(move |key| format!("{table}.{key}"));
        let mut existing: Vec<String> = expected_in("unknown = 1").into_iter().flat_map(keys_of).collect();
        let mut declared: Vec<String> = super::all_settings().map(|(name, _)| name).collect();
        existing.sort();
        declared.sort();
        assert_eq!(existing, declared);
    }
}
