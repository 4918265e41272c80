//! A secret as Vault clients see it.

use crate::vault::times::{go_duration, rfc3339};
use node_domain::ids::SecretId;
use node_domain::retention::VAULT_FLAGS;
use node_domain::secret::{Secret, SecretMetadata, Version, VersionState};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Vault-only attributes of a secret. They are stored in one custom metadata entry, which is hidden from Vault clients.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct KvAttributes {
    /// Versions up to this one were removed with their metadata. Native version numbers never restart, so Vault clients see them
    /// reduced by this offset.
    pub(super) version_offset: u64,
    /// The secret is visible even though it has no visible version.
    pub(super) is_metadata_only: bool,
    /// Each write has to name the version that it expects.
    pub(super) cas_required: bool,
    /// The secret's own version limit and TTL in milliseconds, if the mount's settings override them.
    pub(super) own_retention: Option<(u32, u64)>,
}

impl KvAttributes {
    /// Parses a secret's attributes. Copies and promotions inherit the text of their source, so the offset applies only if the
    /// secret id matches.
    fn parse(metadata: &SecretMetadata, secret: SecretId) -> KvAttributes {
        let mut attrs = KvAttributes { own_retention: metadata.own_retention(), ..KvAttributes::default() };
        for word in metadata.custom.get(VAULT_FLAGS).into_iter().flat_map(|text| text.split(' ')) {
            match word.split_once('=') {
                Some(("after", value)) => {
                    let matching = value.split_once('@').filter(|(_, id)| *id == secret.0.to_string());
                    attrs.version_offset = matching.and_then(|(number, _)| number.parse().ok()).unwrap_or(0);
                }
                None if word == "kept" => attrs.is_metadata_only = true,
                None if word == "cas" => attrs.cas_required = true,
                _ => {}
            }
        }
        attrs
    }

    /// Returns `custom` with these attributes embedded.
    pub(super) fn embed(&self, secret: SecretId, mut custom: BTreeMap<String, String>) -> BTreeMap<String, String> {
        custom.remove(VAULT_FLAGS);
        if *self != KvAttributes::default() {
            custom.insert(VAULT_FLAGS.to_owned(), self.encode(secret));
        }
        custom
    }

    fn encode(&self, secret: SecretId) -> String {
        let mut words = Vec::new();
        words.extend((self.version_offset > 0).then(|| format!("after={}@{}", self.version_offset, secret.0)));
        words.extend(self.is_metadata_only.then(|| "kept".to_owned()));
        words.extend(self.cas_required.then(|| "cas".to_owned()));
        words.extend(self.own_retention.map(|(versions, ms)| format!("own={versions}/{ms}")));
        words.join(" ")
    }
}

/// A secret with its Vault-only attributes.
pub(super) struct KvSecret {
    pub(super) secret: Arc<Secret>,
    pub(super) attrs: KvAttributes,
}

impl KvSecret {
    pub(super) fn new(secret: Arc<Secret>) -> KvSecret {
        let attrs = KvAttributes::parse(&secret.about, secret.id);
        KvSecret { secret, attrs }
    }

    /// Whether the secret exists for Vault clients.
    pub(super) fn exists(&self) -> bool {
        self.newest() > 0 || self.attrs.is_metadata_only
    }

    /// The newest version number as Vault clients see it, or 0 if no version is visible.
    pub(super) fn newest(&self) -> u64 {
        self.secret.newest.saturating_sub(self.attrs.version_offset)
    }

    /// The visible versions, numbered as Vault clients see them.
    pub(super) fn versions(&self) -> impl Iterator<Item = (u64, &Version)> {
        let visible = self.secret.versions.iter().filter(|version| version.number > self.attrs.version_offset);
        visible.map(|version| (version.number - self.attrs.version_offset, version))
    }

    /// The version with this number; 0 is the newest.
    pub(super) fn version(&self, number: u64) -> Option<(u64, &Version)> {
        if number == 0 { self.versions().last() } else { self.versions().find(|(visible, _)| *visible == number) }
    }

    pub(super) fn custom(&self) -> BTreeMap<String, String> {
        let mut custom = self.secret.about.custom.clone();
        custom.remove(VAULT_FLAGS);
        custom
    }

    fn custom_json(&self) -> Value {
        let custom = self.custom();
        if custom.is_empty() { Value::Null } else { json!(custom) }
    }

    /// The secret's own version limit and TTL in milliseconds, before the mount's settings are applied.
    pub(super) fn own_retention(&self) -> (u32, u64) {
        let metadata = &self.secret.about;
        self.attrs.own_retention.unwrap_or((metadata.max_versions, metadata.ttl_ms.unwrap_or(0)))
    }

    fn lifecycle_fields(&self, version: &Version) -> Map<String, Value> {
        let deleted_at = match version.state {
            VersionState::Live => self.secret.expires_at(version),
            // Only the journal has the exact time. The secret's last update is an upper bound.
            VersionState::Deleted => Some(self.secret.updated),
            VersionState::Destroyed => None,
        };
        let fields = [
            ("created_time", rfc3339(Some(version.created)).into()),
            ("deletion_time", rfc3339(deleted_at).into()),
            ("destroyed", (version.state == VersionState::Destroyed).into()),
        ];
        fields.map(|(name, value): (&str, Value)| (name.to_owned(), value)).into_iter().collect()
    }

    /// The `metadata` object that is returned with a version's value.
    pub(super) fn version_metadata(&self, number: u64, version: &Version) -> Value {
        let mut fields = self.lifecycle_fields(version);
        fields.insert("version".into(), number.into());
        fields.insert("custom_metadata".into(), self.custom_json());
        fields.into()
    }

    /// The response data of `metadata/`.
    pub(super) fn full_metadata(&self) -> Value {
        let (max_versions, ttl_ms) = self.own_retention();
        let versions: Map<String, Value> =
            self.versions().map(|(number, version)| (number.to_string(), self.lifecycle_fields(version).into())).collect();
        let is_pruned = self.versions().next().is_some_and(|(number, _)| number > 1);
        json!({
            "cas_required": self.attrs.cas_required,
            "created_time": rfc3339(Some(self.secret.created)),
            "current_metadata_version": 0,
            "current_version": self.newest(),
            "custom_metadata": self.custom_json(),
            "delete_version_after": go_duration(ttl_ms),
            "max_versions": max_versions,
            "metadata_cas_required": false,
            "oldest_version": if is_pruned { self.versions().next().map_or(0, |(number, _)| number) } else { 0 },
            "updated_time": rfc3339(Some(self.secret.updated)),
            "versions": versions,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::{SecretPath, Stamp};

    fn marked(text: &str) -> SecretMetadata {
        SecretMetadata { custom: [(VAULT_FLAGS.to_owned(), text.to_owned())].into(), ..SecretMetadata::default() }
    }

    #[test]
    fn marks_are_read_back_and_leave_no_trace_where_there_are_none() {
        let marks =
            KvAttributes { version_offset: 3, is_metadata_only: true, cas_required: true, own_retention: Some((5, 60_000)) };
        let id = SecretId(17);
        assert_eq!(marks.encode(id), "after=3@17 kept cas own=5/60000");
        assert_eq!(KvAttributes::parse(&marked(&marks.encode(id)), id), marks);
        let custom: BTreeMap<_, _> = [("team".to_owned(), "a".to_owned())].into();
        assert_eq!(KvAttributes::default().embed(id, marks.embed(id, custom.clone())), custom);
    }

    #[test]
    fn a_copy_counts_its_own_versions() {
        for text in ["after=3@17", "after=3", "after=3@", "after=@18"] {
            assert_eq!(KvAttributes::parse(&marked(text), SecretId(18)).version_offset, 0, "{text}");
        }
    }

    #[test]
    fn a_secret_with_fewer_versions_than_its_mark_says_has_none() {
        let secret = Secret {
            id: SecretId(17),
            path: SecretPath::parse("db").unwrap(),
            about: marked("after=99@17 kept").into(),
            created: Stamp(1),
            updated: Stamp(1),
            newest: 1,
            versions: Box::default(),
        };
        assert_eq!(KvSecret::new(Arc::new(secret)).full_metadata()["current_version"], 0);
    }
}
