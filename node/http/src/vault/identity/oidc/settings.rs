//! Stored settings of the signing keys and roles for identity tokens.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, OIDC_ROLES, VAULT_ENV, read_entries, read_entry};
use node_domain::State;
use node_domain::areas::transit::{KeyKind, KeyVersion, TransitKey};
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The kind of the entries that store key settings.
pub(super) const KEYS: &str = "oidc/keys";

/// The name of the key that is created automatically when a role first references it.
pub(super) const DEFAULT: &str = "default";

/// Signing algorithms: JWS name, key type and hash.
pub(super) const ALGORITHMS: [(&str, KeyKind, &str); 7] = [
    ("RS256", KeyKind::Rsa2048, "sha2-256"),
    ("RS384", KeyKind::Rsa2048, "sha2-384"),
    ("RS512", KeyKind::Rsa2048, "sha2-512"),
    ("ES256", KeyKind::EcdsaP256, "sha2-256"),
    ("ES384", KeyKind::EcdsaP384, "sha2-384"),
    ("ES512", KeyKind::EcdsaP521, "sha2-512"),
    ("EdDSA", KeyKind::Ed25519, ""),
];

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// The settings of a signing key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) algorithm: String,
    pub(super) rotation_seconds: u64,
    pub(super) verification_seconds: u64,
    /// Client ids of the roles that may use this key. `*` allows all.
    pub(super) clients: Vec<String>,
    /// A version, and the maximum verification TTL in seconds for it and all earlier versions. A rotation can set this, so that a
    /// compromised key stops being trusted sooner.
    pub(super) ttl_override: Option<(u32, u64)>,
    /// The version that was newest when the rotation period last changed, and the time at which it starts signing. Pinning this
    /// time keeps the new period from moving it.
    pub(super) pinned_start: Option<(u32, Stamp)>,
}

impl Settings {
    pub(super) fn new() -> Settings {
        Settings {
            algorithm: ALGORITHMS[0].0.to_owned(),
            rotation_seconds: DAY_SECONDS,
            verification_seconds: DAY_SECONDS,
            clients: Vec::new(),
            ttl_override: None,
            pinned_start: None,
        }
    }

    fn from_entry(entry: &Entry) -> Settings {
        let number = |name: &str| entry.get(name).and_then(|text| text.parse().ok());
        // The list is split across fields, because it may exceed the size limit of one.
        let clients: String =
            entry.iter().filter(|(name, _)| name.starts_with("clients")).map(|(_, part)| part.as_str()).collect();
        let pinned = entry.get("pinned").and_then(|text| text.split_once(' '));
        let ttl_override = entry.get("hurried").and_then(|text| text.split_once(' '));
        Settings {
            algorithm: entry.get("algorithm").cloned().unwrap_or_default(),
            rotation_seconds: number("rotation_seconds").unwrap_or(DAY_SECONDS),
            verification_seconds: number("verification_seconds").unwrap_or(DAY_SECONDS),
            clients: clients.split(',').filter(|id| !id.is_empty()).map(str::to_owned).collect(),
            pinned_start: pinned.and_then(|(version, start)| Some((version.parse().ok()?, Stamp(start.parse().ok()?)))),
            ttl_override: ttl_override.and_then(|(version, seconds)| Some((version.parse().ok()?, seconds.parse().ok()?))),
        }
    }

    pub(super) fn to_entry(&self) -> Entry {
        let mut entry: Entry = [
            ("algorithm".to_owned(), self.algorithm.clone()),
            ("rotation_seconds".to_owned(), self.rotation_seconds.to_string()),
            ("verification_seconds".to_owned(), self.verification_seconds.to_string()),
        ]
        .into();
        entry.extend(self.ttl_override.map(|(version, seconds)| ("hurried".to_owned(), format!("{version} {seconds}"))));
        entry.extend(self.pinned_start.map(|(version, start)| ("pinned".to_owned(), format!("{version} {}", start.0))));
        let mut rest = self.clients.join(",");
        let mut number = 0;
        while !rest.is_empty() {
            let more = rest.split_off(rest.floor_char_boundary(CUSTOM_VALUE_BYTES_MAX));
            entry.insert(format!("clients{number:02}"), std::mem::replace(&mut rest, more));
            number += 1;
        }
        entry
    }

    pub(super) fn allows_client(&self, client: &str) -> bool {
        self.clients.iter().any(|id| id == "*" || id == client)
    }

    pub(super) fn kind(&self) -> Option<(KeyKind, &'static str)> {
        ALGORITHMS.iter().find(|(word, ..)| *word == self.algorithm).map(|(_, kind, hash)| (*kind, *hash))
    }

    /// When each version begins to sign.
    pub(super) fn start_times(&self, key: &TransitKey) -> Vec<(u32, Stamp)> {
        let (starts, _) = key.signing_schedule();
        starts.into_iter().map(|start| self.pinned_start.filter(|pinned| pinned.0 == start.0).unwrap_or(start)).collect()
    }

    /// Returns the version to sign with: the newest, unless it is only pre-published and its predecessor has not been withdrawn.
    pub(super) fn signing_version(&self, key: &TransitKey, now: Stamp) -> u32 {
        let is_withdrawn = |number: u32| {
            self.ttl_override.is_some_and(|(up_to, _)| number <= up_to) || key.encryption_version(number, "signing").is_err()
        };
        let is_pending =
            |number: u32, start: Stamp| key.versions.get(&number).is_some_and(|version| now.max(version.created) < start);
        match self.start_times(key)[..] {
            [.., (before, _), (newest, start)] if is_pending(newest, start) && !is_withdrawn(before) => before,
            _ => key.newest(),
        }
    }

    /// Returns the versions that verify signatures: the current one, the next one, and replaced ones within their verification
    /// TTL.
    pub(super) fn trusted_versions<'a>(&self, key: &'a TransitKey, now: Stamp) -> Vec<&'a Arc<KeyVersion>> {
        let starts = self.start_times(key);
        let is_trusted = |version: &Arc<KeyVersion>| {
            let later = starts.iter().filter(|(number, _)| *number > version.number);
            let Some(replaced) = later.map(|(_, start)| *start).min() else { return true };
            let ttl_override = self.ttl_override.filter(|(up_to, _)| version.number <= *up_to);
            let withdrawn = ttl_override.and_then(|(up_to, seconds)| {
                Some(key.versions.get(&(up_to + 1))?.created.min(replaced).plus_ms(seconds.saturating_mul(1000)))
            });
            now < replaced.plus_ms(self.verification_seconds.saturating_mul(1000)) && withdrawn.is_none_or(|end| now < end)
        };
        key.versions.values().filter(|version| is_trusted(version)).collect()
    }
}

/// Returns the transit key path for this key name and algorithm.
pub(super) fn key_path(name: &str, algorithm: &str) -> String {
    format!("identity/{}/{algorithm}", to_holdfast(name))
}

/// Returns the settings of the named key.
pub(super) fn key_settings(vault: &Vault, name: &str) -> Option<Settings> {
    vault.entry(KEYS, name).map(|entry| Settings::from_entry(&entry))
}

/// Returns the transit key, with its private part still encrypted.
pub(super) fn transit_key(vault: &Vault, name: &str, settings: &Settings) -> Option<Arc<TransitKey>> {
    let path = SecretPath::parse(&key_path(name, &settings.algorithm)).ok()?;
    vault.services.view().state.areas().transit.key(&EnvironmentName::parse(VAULT_ENV).ok()?, &path).cloned()
}

/// Returns the keys that roles reference, each with its settings.
pub(super) fn keys_in_use(state: &State) -> Vec<(Settings, Arc<TransitKey>)> {
    let env = EnvironmentName::parse(VAULT_ENV).ok().and_then(|name| state.environment(&name).ok());
    let Some(env) = env else { return Vec::new() };
    let names: BTreeSet<String> = read_entries(env, OIDC_ROLES).iter().map(|(_, role)| Role::from_entry(role).key).collect();
    let load = |name: String| {
        let settings = Settings::from_entry(&read_entry(env, KEYS, &name)?);
        let path = SecretPath::parse(&key_path(&name, &settings.algorithm)).ok()?;
        let key = state.areas().transit.key(&env.metadata.name, &path)?.clone();
        Some((settings, key))
    };
    names.into_iter().filter_map(load).collect()
}

/// Requires the `identities` capability, which is needed to manage these keys and roles.
pub(super) async fn authorize(vault: &Vault, call: &Call) -> Result<(), Refusal> {
    vault.authorize(call, "identities", "", "entity/oidc/").await
}

/// An identity token role. Its template may be long, and is stored separately.
#[derive(Clone)]
pub(super) struct Role {
    pub(super) key: String,
    /// The audience (`aud`) of its tokens.
    pub(super) client_id: String,
    pub(super) ttl_seconds: u64,
}

impl Role {
    fn from_entry(entry: &Entry) -> Role {
        let text = |name: &str| entry.get(name).cloned().unwrap_or_default();
        Role { key: text("key"), client_id: text("client_id"), ttl_seconds: text("ttl_seconds").parse().unwrap_or(0) }
    }
}

pub(super) fn role(vault: &Vault, name: &str) -> Option<Role> {
    vault.entry(OIDC_ROLES, name).map(|entry| Role::from_entry(&entry))
}

pub(super) fn roles(vault: &Vault) -> impl Iterator<Item = (String, Role)> + use<> {
    vault.entries(OIDC_ROLES).into_iter().map(|(name, entry)| (name, Role::from_entry(&entry)))
}

/// The roles whose tokens a key signs.
pub(super) fn roles_of_key(vault: &Vault, key: &str) -> impl Iterator<Item = (String, Role)> + use<> {
    let key = key.to_owned();
    roles(vault).filter(move |(_, role)| role.key == key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use node_domain::sealed::{SealRef, Sealed};

    fn version(number: u32, hour: u64) -> (u32, Arc<KeyVersion>) {
        let seal = SealRef { key_version: 1, value_id: [0; 16], digest: [0; 32], size_bytes: 0, structured: false };
        let sealed = Sealed { seal, payload: None, reuse: Default::default(), checked: None };
        (number, Arc::new(KeyVersion { number, created: Stamp(hour * 3_600_000_000), public: Bytes::new(), sealed }))
    }

    #[test]
    fn settings_come_back_as_they_were_written_however_many_clients_there_are() {
        let clients = (0..100).map(|number| format!("{number:026}")).collect();
        let settings = Settings { clients, ttl_override: Some((3, 0)), pinned_start: Some((4, Stamp(5))), ..Settings::new() };
        let written = settings.to_entry();
        assert!(written.values().all(|value| value.len() <= CUSTOM_VALUE_BYTES_MAX));
        assert_eq!(Settings::from_entry(&written), settings);
        assert!(settings.allows_client(&format!("{:026}", 99)) && !settings.allows_client("other"));
    }

    #[test]
    fn a_scheduled_version_is_published_before_it_signs_and_a_manual_one_signs_at_once() {
        let hour = |hour: u64| Stamp(hour * 3_600_000_000);
        let mut key = TransitKey { versions: [version(1, 0), version(2, 12)].into_iter().collect(), ..Default::default() };
        key.settings.rotate_every_ms = DAY_SECONDS * 1000;
        let settings = Settings { verification_seconds: 3600, ..Settings::new() };
        let seen = |settings: &Settings, key: &TransitKey, at| {
            (settings.signing_version(key, hour(at)), settings.trusted_versions(key, hour(at)).len())
        };
        assert_eq!([12, 23, 24, 25].map(|at| seen(&settings, &key, at)), [(1, 2), (1, 2), (2, 2), (2, 1)]);
        assert_eq!(key.signing_schedule().1, Some(hour(36)));
        assert_eq!(seen(&Settings { ttl_override: Some((1, 0)), ..settings.clone() }, &key, 13), (2, 1));

        let pinned = Settings { pinned_start: settings.start_times(&key).pop(), ..settings.clone() };
        key.settings.rotate_every_ms *= 7;
        assert_eq!(seen(&pinned, &key, 23), (1, 2), "a new period invalidates no token");
        key.settings.rotate_every_ms /= 7;
        key.versions.insert(3, version(3, 15).1);
        assert_eq!([15, 16].map(|at| seen(&settings, &key, at)), [(3, 3), (3, 1)]);
    }

    #[test]
    fn a_key_version_stays_valid_for_verification_for_a_while_after_rotation() {
        let key =
            TransitKey { versions: [version(1, 1), version(2, 10), version(3, 20)].into_iter().collect(), ..Default::default() };
        let settings = Settings { verification_seconds: 15 * 3600, ..Settings::new() };
        let valid_versions = |settings: &Settings, hour: u64| {
            settings.trusted_versions(&key, Stamp(hour * 3_600_000_000)).iter().map(|version| version.number).collect::<Vec<_>>()
        };
        assert_eq!(
            (valid_versions(&settings, 21), valid_versions(&settings, 26), valid_versions(&settings, 36)),
            (vec![1, 2, 3], vec![2, 3], vec![3])
        );
        let hurried = Settings { ttl_override: Some((2, 0)), ..settings };
        assert_eq!(valid_versions(&hurried, 21), [3], "nobody believes a key that was lost");
    }
}
