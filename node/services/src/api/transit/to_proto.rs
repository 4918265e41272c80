//! Keys as the contract has them.

use crate::transit::public_text;
use node_domain::State;
use node_domain::areas::transit::{KEYS, TransitKey};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::Asking;
use proto::v1;

pub(crate) fn key(environment: &EnvironmentName, name: &SecretPath, key: &TransitKey, index: u64) -> v1::TransitKey {
    let terms = &key.terms;
    let versions = key.in_use().map(|version| v1::TransitKeyVersion {
        version: version.number,
        created_at_ms: version.created.as_ms(),
        public_key: public_text(terms.kind, version),
    });
    v1::TransitKey {
        environment: environment.to_string(),
        name: name.to_string(),
        r#type: terms.kind.word().to_owned(),
        derived: terms.derived,
        convergent: terms.convergent,
        exportable: terms.exportable,
        plaintext_backup: terms.plaintext_backup,
        deletion_allowed: terms.deletion_allowed,
        min_decryption_version: terms.min_decryption,
        min_encryption_version: terms.min_encryption,
        min_available_version: terms.min_available,
        rotate_every_ms: terms.rotate_every_ms,
        key_size: terms.size_bytes,
        newest_version: key.newest(),
        versions: versions.collect(),
        index,
    }
}

/// Names that begin so, as far as the caller may list them.
pub(super) fn names(state: &State, asking: &Asking<'_>, environment: &EnvironmentName, prefix: &str) -> Vec<String> {
    let sight = state.sight(asking, environment);
    let names = state.areas().transit.keys(environment).map(|(name, _)| name.as_str());
    let wanted = names.filter(|name| name.starts_with(prefix) && sight.shows(&format!("{KEYS}{name}")));
    wanted.map(str::to_owned).collect()
}
