//! Converts transit keys to protobuf messages.

use crate::transit::public_key_text;
use node_domain::State;
use node_domain::areas::transit::{KEYS, TransitKey};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::AccessContext;
use proto::v1;

pub(crate) fn key(environment: &EnvironmentName, name: &SecretPath, key: &TransitKey, index: u64) -> v1::TransitKey {
    let settings = &key.settings;
    let versions = key.active_versions().map(|version| v1::TransitKeyVersion {
        version: version.number,
        created_at_ms: version.created.as_ms(),
        public_key: public_key_text(settings.kind, version),
    });
    v1::TransitKey {
        environment: environment.to_string(),
        name: name.to_string(),
        r#type: settings.kind.word().to_owned(),
        derived: settings.derived,
        convergent: settings.convergent,
        exportable: settings.exportable,
        plaintext_backup: settings.plaintext_backup,
        deletion_allowed: settings.deletion_allowed,
        min_decryption_version: settings.min_decryption,
        min_encryption_version: settings.min_encryption,
        min_available_version: settings.min_available,
        rotate_every_ms: settings.rotate_every_ms,
        key_size: settings.size_bytes,
        newest_version: key.newest(),
        versions: versions.collect(),
        index,
    }
}

/// Returns the key names that start with `prefix` and that the caller may list.
pub(super) fn names(state: &State, access: &AccessContext<'_>, environment: &EnvironmentName, prefix: &str) -> Vec<String> {
    let filter = state.list_filter(access, environment);
    let names = state.areas().transit.keys(environment).map(|(name, _)| name.as_str());
    let wanted = names.filter(|name| name.starts_with(prefix) && filter.allows(&format!("{KEYS}{name}")));
    wanted.map(str::to_owned).collect()
}
