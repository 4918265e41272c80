//! Stores Vault-only state: mounts, policy texts and settings. Each entry is a secret of the environment `vault`. Its fields are
//! that secret's custom metadata, which every node can read locally. Changes are audited like those of any secret, and also
//! require permission on the object that the entry configures.
//!
//! The Vault API finds the mount of a request by the prefixes of its path (`entries_above`). `Vault::entries`, `mounts` and
//! `auth_mounts` read all entries, so use them only to list or change mounts.

use super::call::Call;
use super::paths::{to_holdfast, to_vault_strict};
use super::reply::{Refusal, ignore_code};
use super::{Vault, client};
use crate::in_process::Requester;
use axum::http::StatusCode;
use node_core::status::http_status;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretPath, Stamp};
use node_domain::policy::acl::{AclCapability, AclRequest, Scope};
use node_domain::policy::vault_settings::{is_login_setting, writers};
use node_domain::state::Environment;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tonic::{Code, Status};

/// The environment that stores the entries. Writing there also requires permission on the object that an entry configures.
pub(super) use node_domain::policy::vault_settings::VAULT_ENV;

/// The kind of the entries that store identity token roles. Policies refer to these entries.
pub(super) const OIDC_ROLES: &str = "oidc/roles";

/// A settings entry: string fields by name.
pub(super) type Entry = BTreeMap<String, String>;

/// Builds an entry, omitting empty values.
pub(super) fn entry<const N: usize>(pairs: [(&str, String); N]) -> Entry {
    pairs.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), text)).collect()
}

/// Updates one field. An empty value removes it, and `None` leaves it unchanged.
pub(super) fn set_field(fields: &mut Entry, name: &str, value: Option<String>) {
    match value {
        None => {}
        Some(text) if text.is_empty() => drop(fields.remove(name)),
        Some(text) => drop(fields.insert(name.to_owned(), text)),
    }
}

/// Encodes a flag for [`entry`] and [`set_field`]. False is the empty string.
pub(super) fn encode_flag(is_on: bool) -> String {
    if is_on { "yes".to_owned() } else { String::new() }
}

/// Encodes a number for [`entry`] and [`set_field`]. 0 is the empty string, since [`number`] reads a missing field as 0.
pub(super) fn encode_number(number: u64) -> String {
    if number == 0 { String::new() } else { number.to_string() }
}

/// Reads a numeric field, or 0 if it is missing or invalid.
pub(super) fn number(fields: &Entry, name: &str) -> u64 {
    fields.get(name).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Reads one entry from the [`VAULT_ENV`] environment.
pub(super) fn read_entry(env: &Environment, kind: &str, name: &str) -> Option<Entry> {
    let secret = env.secrets.get(entry_path(kind, name).as_str())?;
    secret.live().map(|_| secret.about.custom.clone())
}

/// Reads all entries of a kind from the [`VAULT_ENV`] environment, with their names.
pub(super) fn read_entries(env: &Environment, kind: &str) -> Vec<(String, Entry)> {
    let Ok(folder) = Folder::parse(kind) else { return Vec::new() };
    let live = env.under(&folder, "").filter(|secret| secret.live().is_some());
    let entries = live.filter_map(|secret| {
        let name = to_vault_strict(&secret.path.as_str()[folder.as_str().len()..])?;
        Some((name, secret.about.custom.clone()))
    });
    entries.collect()
}

impl Vault {
    /// Returns an environment from local state. The clone is cheap.
    pub(super) fn environment(&self, name: &str) -> Option<Environment> {
        self.services.view().state.environment(&EnvironmentName::parse(name).ok()?).ok().cloned()
    }

    pub(super) fn has_environment(&self, name: &str) -> bool {
        self.environment(name).is_some()
    }

    /// Returns an entry from local state.
    pub(super) fn entry(&self, kind: &str, name: &str) -> Option<Entry> {
        read_entry(&self.environment(VAULT_ENV)?, kind, name)
    }

    /// Returns who last wrote an entry, and when.
    pub(super) fn last_write(&self, kind: &str, name: &str) -> Option<(PrincipalName, Stamp)> {
        let env = self.environment(VAULT_ENV)?;
        let stored = env.secrets.get(entry_path(kind, name).as_str())?.live()?;
        Some((stored.created_by.clone(), stored.created))
    }

    /// Returns the last version number used for an entry, even if its secret no longer exists, or 0 if it was never written.
    pub(super) fn last_used_version(&self, kind: &str, name: &str) -> u64 {
        let (Some(env), Ok(path)) = (self.environment(VAULT_ENV), SecretPath::parse(&entry_path(kind, name))) else { return 0 };
        env.secrets.get(&path).map_or_else(|| env.first_version(&path) - 1, |stored| stored.newest)
    }

    /// Returns an entry's recorded authors and its last writer, except the caller.
    pub(super) fn other_authors(&self, call: &Call, kind: &str, name: &str) -> BTreeSet<String> {
        let view = self.services.view();
        let stored = self.entry(kind, name).unwrap_or_default();
        let (credential, _) = call.token_and_ip();
        let caller = credential.and_then(|hash| view.state.token(&hash)).map(|token| token.principal.to_string());
        let last = self.last_write(kind, name).map(|(writer, _)| writer.to_string());
        writers(&stored).map(str::to_owned).chain(last).filter(|writer| caller.as_ref() != Some(writer)).collect()
    }

    /// Returns all entries of a kind, with their names.
    pub(super) fn entries(&self, kind: &str) -> Vec<(String, Entry)> {
        self.environment(VAULT_ENV).map(|env| read_entries(&env, kind)).unwrap_or_default()
    }

    /// The entries of this kind whose name is `path` or a folder above it, the shortest first.
    pub(super) fn entries_above(&self, kind: &str, path: &str) -> Vec<(String, Entry)> {
        let Some(env) = self.environment(VAULT_ENV) else { return Vec::new() };
        let mut stored = kind.to_owned();
        let mut end = 0;
        let mut found = Vec::new();
        for segment in path.split('/') {
            stored.extend(["/", to_holdfast(segment).as_str()]);
            // Usually ends the search right after the mount, however long the path is.
            let next = env.secrets.values_from(stored.as_str()).next();
            let Some(secret) = next.filter(|next| next.path.as_str().starts_with(&stored)) else { break };
            if secret.path.as_str() == stored && secret.live().is_some() {
                found.push((path[..end + segment.len()].to_owned(), secret.about.custom.clone()));
            }
            end += segment.len() + 1;
        }
        found
    }

    /// Creates or replaces an entry. `text` is stored as the secret's value, so it may be long.
    pub(super) async fn put_entry(&self, call: &Call, kind: &str, name: &str, entry: Entry, text: &str) -> Result<(), Refusal> {
        self.put_entry_if(call, kind, name, entry, text, None).await.map(drop)
    }

    /// Like `put_entry`, but if `expected` is set, it must be the current version. Returns the new version.
    ///
    /// # Errors
    /// [A mismatch](Refusal::cas_mismatch) if the entry was written in the meantime.
    pub(super) fn put_entry_if(
        &self,
        call: &Call,
        kind: &str,
        name: &str,
        entry: Entry,
        text: &str,
        expected: Option<u64>,
    ) -> impl Future<Output = Result<u64, Refusal>> + Send {
        async move {
            self.ensure_settings_env(call).await?;
            let json = [("text".to_owned(), serde_json::Value::from(text).to_string())].into();
            let put = v1::PutRequest {
                environment: VAULT_ENV.to_owned(),
                path: entry_path(kind, name),
                value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) }),
                expect: expected.map(|expected| v1::Expectation { kind: Some(v1::expectation::Kind::Version(expected)) }),
                metadata: Some(v1::Metadata {
                    custom: Some(v1::Custom { entries: entry.into_iter().collect() }),
                    ..Default::default()
                }),
                allow_empty: true,
                ..Default::default()
            };
            let is_mismatch =
                |status: &Status| status.code() == Code::FailedPrecondition && http_status(status) == StatusCode::CONFLICT;
            let requester = self.entry_writer(call, &put.path);
            match client!(requester, secrets_client::SecretsClient).put(put).await {
                Err(status) if expected.is_some() && is_mismatch(&status) => Err(Refusal::cas_mismatch()),
                put => Ok(put?.into_inner().version),
            }
        }
    }

    /// Reads an entry's text. The caller needs permission to read its secret.
    pub(super) async fn entry_text(&self, call: &Call, kind: &str, name: &str) -> Result<Option<String>, Refusal> {
        let request = v1::GetRequest { environment: VAULT_ENV.to_owned(), path: entry_path(kind, name), version: 0 };
        let read = match client!(call.requester(), secrets_client::SecretsClient).get(request).await {
            Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => return Ok(None),
            read => read?.into_inner(),
        };
        let Some(v1::value::Kind::Fields(fields)) = read.value.and_then(|value| value.kind) else { return Ok(None) };
        Ok(fields.json.get("text").and_then(|json| serde_json::from_str(json).ok()))
    }

    pub(super) fn delete_entry(&self, call: &Call, kind: &str, name: &str) -> impl Future<Output = Result<(), Refusal>> + Send {
        async move {
            let request =
                v1::VersionsRequest { environment: VAULT_ENV.to_owned(), path: entry_path(kind, name), ..Default::default() };
            let requester = self.entry_writer(call, &request.path);
            let deleted = client!(requester, secrets_client::SecretsClient).delete(request).await;
            match deleted {
                Err(status) if !matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => Err(status.into()),
                _ => Ok(()),
            }
        }
    }

    /// Returns the requester for a write of the entry at `path`. The leader accepts a write of a login setting only as part of a
    /// Vault API request. A token with Vault policies has its request attached already, and others get one that allows nothing.
    fn entry_writer(&self, call: &Call, path: &str) -> Requester {
        let mut requester = call.requester();
        let view = self.services.view();
        let token = call.token_and_ip().0.and_then(|hash| view.state.token(&hash));
        let needs_marker = EnvironmentName::parse(VAULT_ENV).is_ok_and(|environment| is_login_setting(&environment, path))
            && !token.is_some_and(|token| view.state.has_acl(token));
        if needs_marker && requester.vault.is_none() {
            requester.vault = Some(Arc::new(AclRequest::new(AclCapability::Deny, "", Scope::Other)));
        }
        requester
    }

    pub(super) async fn ensure_settings_env(&self, call: &Call) -> Result<(), Refusal> {
        if self.has_environment(VAULT_ENV) {
            return Ok(());
        }
        let description = "internal: the mounts, roles and settings of the Vault API".to_owned();
        let request = v1::CreateEnvironmentRequest { name: VAULT_ENV.to_owned(), description };
        let created = client!(call.requester(), environments_client::EnvironmentsClient).create(request).await;
        ignore_code(created, Code::AlreadyExists)
    }
}

/// Recursively lists the names under a folder that the caller may see, decoded for Vault clients.
pub(super) async fn names_below(call: &Call, environment: &str, folder: &str) -> Result<Vec<String>, Refusal> {
    let environment = environment.to_owned();
    let prefix = folder.to_owned();
    let request = v1::ListRequest { environment, prefix, recursive: true, names_only: true, ..Default::default() };
    let entries = list_all(call, request).await?;
    Ok(entries.iter().filter_map(|entry| entry.path.strip_prefix(folder)).filter_map(to_vault_strict).collect())
}

/// Lists secrets, following all pages.
pub(super) fn list_all(
    call: &Call,
    mut request: v1::ListRequest,
) -> impl Future<Output = Result<Vec<v1::ListEntry>, Status>> + Send {
    async move {
        let mut entries = Vec::new();
        loop {
            let page = client!(call.requester(), secrets_client::SecretsClient).list(request.clone()).await?.into_inner();
            entries.extend(page.entries);
            if page.next_cursor.is_empty() {
                return Ok(entries);
            }
            request.cursor = page.next_cursor;
        }
    }
}

fn entry_path(kind: &str, name: &str) -> String {
    format!("{kind}/{}", to_holdfast(name))
}
