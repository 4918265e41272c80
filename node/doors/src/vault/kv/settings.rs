//! Settings of all secrets of a mount: `config`.

use super::check_may_list;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::Place;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{Entry, count, entry, number};
use crate::vault::times::of_go;
use node_domain::retention::MOUNT_VERSIONS;
use serde_json::json;

const SHELF: &str = "config";

/// What holds for every secret of a mount.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::vault) struct Settings {
    /// 0: nothing is said.
    pub(super) max_versions: u32,
    pub(super) cas_required: bool,
    /// 0: nothing is said.
    pub(super) ttl_ms: u64,
}

impl Settings {
    fn of(entry: &Entry) -> Settings {
        Settings {
            max_versions: u32::try_from(number(entry, MOUNT_VERSIONS)).unwrap_or(0),
            cas_required: entry.contains_key("cas_required"),
            ttl_ms: number(entry, "ttl_ms"),
        }
    }

    /// How many versions of a secret are kept and for how long, where it says `own` itself: the most versions, and the shorter time.
    pub(super) fn with(&self, (max_versions, ttl_ms): (u32, u64)) -> (u32, u64) {
        let shorter = [self.ttl_ms, ttl_ms].into_iter().filter(|ms| *ms > 0).min();
        (self.max_versions.max(max_versions), shorter.unwrap_or(0))
    }
}

impl Vault {
    pub(super) fn settings(&self, place: &Place) -> Settings {
        self.shelved(SHELF, &name(place)).map(|entry| Settings::of(&entry)).unwrap_or_default()
    }
}

/// Settings go with their mount.
pub(super) async fn forget(vault: &Vault, call: &Call, place: &Place) -> Result<(), Refusal> {
    if vault.shelved(SHELF, &name(place)).is_none() {
        return Ok(());
    }
    vault.unshelve(call, SHELF, &name(place)).await
}

fn name(place: &Place) -> String {
    format!("{}/{}", place.environment, place.folder).trim_end_matches('/').to_owned()
}

pub(super) async fn read(vault: &Vault, call: &Call, place: &Place) -> Result<Answer, Refusal> {
    check_may_list(call, place).await?;
    let Settings { max_versions, cas_required, ttl_ms } = vault.settings(place);
    Ok(Answer::data(json!({
        "cas_required": cas_required,
        "delete_version_after": of_go(ttl_ms),
        "max_versions": max_versions,
        "metadata_cas_required": false,
    })))
}

pub(super) async fn write(vault: &Vault, call: &Call, place: &Place) -> Result<Answer, Refusal> {
    if call.is_on("metadata_cas_required")? {
        return Err(Refusal::bad("metadata_cas_required is not supported by Holdfast"));
    }
    let known = vault.settings(place);
    let max_versions = call.number("max_versions")?.unwrap_or(known.max_versions.into());
    let cas_required = call.flag("cas_required")?.unwrap_or(known.cas_required);
    // Less than none: versions last for ever, whatever was said before.
    let ttl_ms = call.duration_ms("delete_version_after")?.map_or(known.ttl_ms, |ms| u64::try_from(ms).unwrap_or(0));
    if max_versions > u64::from(node_domain::limits::VERSIONS_MAX) {
        return Err(Refusal::bad(format!("at most {} versions can be kept", node_domain::limits::VERSIONS_MAX)));
    }
    // It holds for every secret of the mount, whoever writes that: a path that only a rule for all of them is about.
    vault.check_may(call, "metadata", &place.environment, &format!("{}{}", place.folder, uuid::Uuid::new_v4())).await?;
    let entry = entry([
        (MOUNT_VERSIONS, count(max_versions)),
        ("cas_required", if cas_required { "true".into() } else { String::new() }),
        ("ttl_ms", count(ttl_ms)),
    ]);
    vault.shelve(call, SHELF, &name(place), entry, "").await?;
    Ok(Answer::Nothing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_keeps_more_versions_for_a_shorter_time() {
        let settings = Settings { max_versions: 5, cas_required: false, ttl_ms: 1000 };
        assert_eq!(settings.with((3, 0)), (5, 1000));
        assert_eq!(settings.with((8, 500)), (8, 500));
        assert_eq!(Settings::default().with((0, 0)), (0, 0));
    }
}
