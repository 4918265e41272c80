//! What only clients of Vault know of: mounts, texts of policies, settings. Each entry is a secret of the environment `vault`. What the entry
//! says stands in the custom metadata of that secret, which every node has at hand. Changes are on record like those of all secrets, and also
//! take the right over what the entry is about.

use super::call::Call;
use super::paths::{to_holdfast, to_vault_strict};
use super::reply::{Refusal, ignore_code};
use super::{Vault, client};
use axum::http::StatusCode;
use node_core::status::http_status;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretPath, Stamp};
use node_domain::policy::vault_settings::writers;
use node_domain::state::Environment;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};
use tonic::{Code, Status};

/// The environment of all this. Writing there takes the right over what an entry is about, too.
pub(super) use node_domain::policy::vault_settings::VAULT_ENV;

/// The kind under which it is kept for whom tokens are signed that say who somebody is. Policies are about these entries.
pub(super) const OIDC_ROLES: &str = "oidc/roles";

/// Named texts.
pub(super) type Entry = BTreeMap<String, String>;

/// An entry with these texts; those that are empty are left out.
pub(super) fn entry<const N: usize>(pairs: [(&str, String); N]) -> Entry {
    pairs.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), text)).collect()
}

/// Changes one text of an entry. An empty text removes it, and `None` leaves it as it was.
pub(super) fn set_field(fields: &mut Entry, name: &str, value: Option<String>) {
    match value {
        None => {}
        Some(text) if text.is_empty() => drop(fields.remove(name)),
        Some(text) => drop(fields.insert(name.to_owned(), text)),
    }
}

/// The text of a setting that is on, for [`entry`] and [`put`]: empty where it is off.
pub(super) fn encode_flag(is_on: bool) -> String {
    if is_on { "yes".to_owned() } else { String::new() }
}

/// The text of a number, for [`entry`] and [`put`]: empty for 0, which [`number`] finds where there is none.
pub(super) fn encode_number(number: u64) -> String {
    if number == 0 { String::new() } else { number.to_string() }
}

/// The number that an entry has under this name; 0 where it has none.
pub(super) fn number(fields: &Entry, name: &str) -> u64 {
    fields.get(name).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// What the environment [`HOME`] keeps under this name.
pub(super) fn read_entry(env: &Environment, kind: &str, name: &str) -> Option<Entry> {
    let secret = env.secrets.get(entry_path(kind, name).as_str())?;
    secret.live().map(|_| secret.about.custom.clone())
}

/// Everything of this kind that the environment [`HOME`] keeps, by name.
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
    /// The environment with this name, as this node knows it. It is cheap to have.
    pub(super) fn environment(&self, name: &str) -> Option<Environment> {
        self.services.view().state.environment(&EnvironmentName::parse(name).ok()?).ok().cloned()
    }

    pub(super) fn has_environment(&self, name: &str) -> bool {
        self.environment(name).is_some()
    }

    /// What is kept under this name.
    pub(super) fn entry(&self, kind: &str, name: &str) -> Option<Entry> {
        read_entry(&self.environment(VAULT_ENV)?, kind, name)
    }

    /// Who was the last to write what is kept under this name, and when.
    pub(super) fn last_write(&self, kind: &str, name: &str) -> Option<(PrincipalName, Stamp)> {
        let env = self.environment(VAULT_ENV)?;
        let stored = env.secrets.get(entry_path(kind, name).as_str())?.live()?;
        Some((stored.created_by.clone(), stored.created))
    }

    /// The number of the newest version of what is kept under this name; 0 if nothing was ever kept.
    pub(super) fn last_used_version(&self, kind: &str, name: &str) -> u64 {
        let (Some(env), Ok(path)) = (self.environment(VAULT_ENV), SecretPath::parse(&entry_path(kind, name))) else { return 0 };
        env.secrets.get(&path).map_or_else(|| env.first_version(&path) - 1, |stored| stored.newest)
    }

    /// The number of the newest version that stands there; 0 if none does.
    pub(super) fn entry_version(&self, kind: &str, name: &str) -> u64 {
        let env = self.environment(VAULT_ENV);
        env.and_then(|env| Some(env.secrets.get(entry_path(kind, name).as_str())?.newest)).unwrap_or(0)
    }

    /// Who else than the caller has a part in what is kept under this name.
    pub(super) fn other_authors(&self, call: &Call, kind: &str, name: &str) -> BTreeSet<String> {
        let (view, stored) = (self.services.view(), self.entry(kind, name).unwrap_or_default());
        let (credential, _) = call.token_and_ip();
        let caller = credential.and_then(|hash| view.state.token(&hash)).map(|token| token.principal.to_string());
        let last = self.last_write(kind, name).map(|(writer, _)| writer.to_string());
        writers(&stored).map(str::to_owned).chain(last).filter(|writer| caller.as_ref() != Some(writer)).collect()
    }

    /// Everything of this kind, by name.
    pub(super) fn entries(&self, kind: &str) -> Vec<(String, Entry)> {
        self.environment(VAULT_ENV).map(|env| read_entries(&env, kind)).unwrap_or_default()
    }

    /// The entries of this kind whose name is `path` or a folder above it, the shortest first.
    pub(super) fn entries_above(&self, kind: &str, path: &str) -> Vec<(String, Entry)> {
        let Some(env) = self.environment(VAULT_ENV) else { return Vec::new() };
        let (mut stored, mut end, mut found) = (kind.to_owned(), 0, Vec::new());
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

    /// When something of this kind was last made, changed or taken away.
    pub(super) fn last_changed(&self, kind: &str) -> Option<Stamp> {
        let (env, folder) = (self.environment(VAULT_ENV)?, Folder::parse(kind).ok()?);
        env.under(&folder, "").map(|secret| secret.updated).max()
    }

    /// Keeps it, instead of what was there. `text` may be long.
    pub(super) async fn put_entry(&self, call: &Call, kind: &str, name: &str, entry: Entry, text: &str) -> Result<(), Refusal> {
        self.put_entry_if(call, (kind, name), entry, text, None).await.map(drop)
    }

    /// As `shelve`, only if `newest` is the number of the newest version there. The answer is the number of the new one.
    ///
    /// # Errors
    /// [A mismatch](Refusal::mismatched) where somebody else has kept something there since.
    pub(super) fn put_entry_if(
        &self,
        call: &Call,
        (kind, name): (&str, &str),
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
            };
            let is_mismatch =
                |status: &Status| status.code() == Code::FailedPrecondition && http_status(status) == StatusCode::CONFLICT;
            match client!(call.requester(), secrets_client::SecretsClient).put(put).await {
                Err(status) if expected.is_some() && is_mismatch(&status) => Err(Refusal::cas_mismatch()),
                put => Ok(put?.into_inner().version),
            }
        }
    }

    /// The text that is kept there. Whoever asks has to be allowed to read it.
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
            let deleted = client!(call.requester(), secrets_client::SecretsClient).delete(request).await;
            match deleted {
                Err(status) if !matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => Err(status.into()),
                _ => Ok(()),
            }
        }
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

/// What the caller may list below a folder, as clients of Vault write it.
pub(super) async fn names_below(call: &Call, environment: &str, folder: &str) -> Result<Vec<String>, Refusal> {
    let (environment, prefix) = (environment.to_owned(), folder.to_owned());
    let request = v1::ListRequest { environment, prefix, recursive: true, names_only: true, ..Default::default() };
    let entries = list_all(call, request).await?;
    Ok(entries.iter().filter_map(|entry| entry.path.strip_prefix(folder)).filter_map(to_vault_strict).collect())
}

/// The entries of a list of secrets, from its first page to the last.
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
