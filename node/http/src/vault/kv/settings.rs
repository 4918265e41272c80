//! `config`: mount-wide KV settings.

use super::check_may_list;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::Location;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{Entry, encode_number, entry, number};
use crate::vault::times::go_duration;
use node_domain::retention::MOUNT_VERSIONS;
use serde_json::json;

const KIND: &str = "config";

/// Settings that apply to every secret of a mount.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::vault) struct Settings {
    /// 0 if unset.
    pub(super) max_versions: u32,
    pub(super) cas_required: bool,
    /// 0 if unset.
    pub(super) ttl_ms: u64,
}

impl Settings {
    fn parse(entry: &Entry) -> Settings {
        Settings {
            max_versions: u32::try_from(number(entry, MOUNT_VERSIONS)).unwrap_or(0),
            cas_required: entry.contains_key("cas_required"),
            ttl_ms: number(entry, "ttl_ms"),
        }
    }

    /// Combines these settings with a secret's own version limit and TTL. The higher limit and the shorter non-zero TTL win.
    pub(super) fn combine(&self, max_versions: u32, ttl_ms: u64) -> (u32, u64) {
        let shorter = [self.ttl_ms, ttl_ms].into_iter().filter(|ms| *ms > 0).min();
        (self.max_versions.max(max_versions), shorter.unwrap_or(0))
    }
}

impl Vault {
    pub(super) fn kv_settings(&self, location: &Location) -> Settings {
        self.entry(KIND, &entry_name(location)).map(|entry| Settings::parse(&entry)).unwrap_or_default()
    }
}

/// Deletes the settings of a mount that is being disabled.
pub(super) async fn delete(vault: &Vault, call: &Call, location: &Location) -> Result<(), Refusal> {
    if vault.entry(KIND, &entry_name(location)).is_none() {
        return Ok(());
    }
    vault.delete_entry(call, KIND, &entry_name(location)).await
}

fn entry_name(location: &Location) -> String {
    format!("{}/{}", location.environment, location.folder).trim_end_matches('/').to_owned()
}

pub(super) async fn read(vault: &Vault, call: &Call, location: &Location) -> Result<Reply, Refusal> {
    check_may_list(call, location).await?;
    let Settings { max_versions, cas_required, ttl_ms } = vault.kv_settings(location);
    Ok(Reply::data(json!({
        "cas_required": cas_required,
        "delete_version_after": go_duration(ttl_ms),
        "max_versions": max_versions,
        "metadata_cas_required": false,
    })))
}

pub(super) async fn write(vault: &Vault, call: &Call, location: &Location) -> Result<Reply, Refusal> {
    if call.is_on("metadata_cas_required")? {
        return Err(Refusal::invalid("metadata_cas_required is not supported by Holdfast"));
    }
    let current = vault.kv_settings(location);
    let max_versions = call.number("max_versions")?.unwrap_or(current.max_versions.into());
    let cas_required = call.flag("cas_required")?.unwrap_or(current.cas_required);
    // A negative value clears the TTL.
    let ttl_ms = call.signed_duration_ms("delete_version_after")?.map_or(current.ttl_ms, |ms| u64::try_from(ms).unwrap_or(0));
    if max_versions > u64::from(node_domain::limits::VERSIONS_MAX) {
        return Err(Refusal::invalid(format!("at most {} versions can be kept", node_domain::limits::VERSIONS_MAX)));
    }
    // The settings affect every secret of the mount, so authorize a random path, which only a mount-wide rule can match.
    vault.authorize(call, "metadata", &location.environment, &format!("{}{}", location.folder, uuid::Uuid::new_v4())).await?;
    let entry = entry([
        (MOUNT_VERSIONS, encode_number(max_versions)),
        ("cas_required", if cas_required { "true".into() } else { String::new() }),
        ("ttl_ms", encode_number(ttl_ms)),
    ]);
    vault.put_entry(call, KIND, &entry_name(location), entry, "").await?;
    Ok(Reply::NoContent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_keeps_more_versions_for_a_shorter_time() {
        let settings = Settings { max_versions: 5, cas_required: false, ttl_ms: 1000 };
        assert_eq!(settings.combine(3, 0), (5, 1000));
        assert_eq!(settings.combine(8, 500), (8, 500));
        assert_eq!(Settings::default().combine(0, 0), (0, 0));
    }
}
