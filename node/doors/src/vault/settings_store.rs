//! What only clients of Vault know of: mounts, texts of policies, settings. Each entry is a secret of the environment `vault`. What the entry
//! says stands in the custom metadata of that secret, which every node has at hand. Changes are on record like those of all secrets, and also
//! take the right over what the entry is about.

use super::call::Call;
use super::paths::{name_at, to_holdfast};
use super::reply::{Refusal, done_or};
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
pub(super) use node_domain::policy::vault_settings::HOME;

/// The kind under which it is kept for whom tokens are signed that say who somebody is. Policies are about these entries.
pub(super) const SIGNED_FOR: &str = "oidc/roles";

/// Named texts.
pub(super) type Entry = BTreeMap<String, String>;

/// An entry with these texts; those that are empty are left out.
pub(super) fn entry<const N: usize>(texts: [(&str, String); N]) -> Entry {
    texts.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), text)).collect()
}

/// Changes one text of an entry. An empty text removes it, and `None` leaves it as it was.
pub(super) fn put(about: &mut Entry, name: &str, said: Option<String>) {
    match said {
        None => {}
        Some(text) if text.is_empty() => drop(about.remove(name)),
        Some(text) => drop(about.insert(name.to_owned(), text)),
    }
}

/// The text of a setting that is on, for [`entry`] and [`put`]: empty where it is off.
pub(super) fn mark(is_on: bool) -> String {
    if is_on { "yes".to_owned() } else { String::new() }
}

/// The text of a number, for [`entry`] and [`put`]: empty for 0, which [`number`] finds where there is none.
pub(super) fn count(number: u64) -> String {
    if number == 0 { String::new() } else { number.to_string() }
}

/// The number that an entry has under this name; 0 where it has none.
pub(super) fn number(about: &Entry, name: &str) -> u64 {
    about.get(name).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// What the environment [`HOME`] keeps under this name.
pub(super) fn one_of(home: &Environment, kind: &str, name: &str) -> Option<Entry> {
    let secret = home.secrets.get(at(kind, name).as_str())?;
    secret.live().map(|_| secret.about.custom.clone())
}

/// Everything of this kind that the environment [`HOME`] keeps, by name.
pub(super) fn all_of(home: &Environment, kind: &str) -> Vec<(String, Entry)> {
    let Ok(folder) = Folder::parse(kind) else { return Vec::new() };
    let live = home.under(&folder, "").filter(|secret| secret.live().is_some());
    let named = live.filter_map(|secret| {
        let name = name_at(&secret.path.as_str()[folder.as_str().len()..])?;
        Some((name, secret.about.custom.clone()))
    });
    named.collect()
}

impl Vault {
    /// The environment with this name, as this node knows it. It is cheap to have.
    pub(super) fn environment(&self, name: &str) -> Option<Environment> {
        self.door.view().state.environment(&EnvironmentName::parse(name).ok()?).ok().cloned()
    }

    pub(super) fn has_environment(&self, name: &str) -> bool {
        self.environment(name).is_some()
    }

    /// What is kept under this name.
    pub(super) fn shelved(&self, kind: &str, name: &str) -> Option<Entry> {
        one_of(&self.environment(HOME)?, kind, name)
    }

    /// Who was the last to write what is kept under this name, and when.
    pub(super) fn writer_of(&self, kind: &str, name: &str) -> Option<(PrincipalName, Stamp)> {
        let home = self.environment(HOME)?;
        let kept = home.secrets.get(at(kind, name).as_str())?.live()?;
        Some((kept.created_by.clone(), kept.created))
    }

    /// The number of the newest version of what is kept under this name; 0 if nothing was ever kept.
    pub(super) fn version_of(&self, kind: &str, name: &str) -> u64 {
        let (Some(home), Ok(path)) = (self.environment(HOME), SecretPath::parse(&at(kind, name))) else { return 0 };
        home.secrets.get(&path).map_or_else(|| home.first_version(&path) - 1, |kept| kept.newest)
    }

    /// The number of the newest version that stands there; 0 if none does.
    pub(super) fn newest(&self, kind: &str, name: &str) -> u64 {
        let home = self.environment(HOME);
        home.and_then(|home| Some(home.secrets.get(at(kind, name).as_str())?.newest)).unwrap_or(0)
    }

    /// Who else than the caller has a part in what is kept under this name.
    pub(super) fn others_in(&self, call: &Call, kind: &str, name: &str) -> BTreeSet<String> {
        let (view, said) = (self.door.view(), self.shelved(kind, name).unwrap_or_default());
        let (credential, _) = call.introduction();
        let own = credential.and_then(|hash| view.state.token(&hash)).map(|token| token.principal.to_string());
        let last = self.writer_of(kind, name).map(|(writer, _)| writer.to_string());
        writers(&said).map(str::to_owned).chain(last).filter(|writer| own.as_ref() != Some(writer)).collect()
    }

    /// Everything of this kind, by name.
    pub(super) fn shelf(&self, kind: &str) -> Vec<(String, Entry)> {
        self.environment(HOME).map(|home| all_of(&home, kind)).unwrap_or_default()
    }

    /// The entries of this kind whose name is `path` or a folder above it, the shortest first.
    pub(super) fn shelf_above(&self, kind: &str, path: &str) -> Vec<(String, Entry)> {
        let Some(home) = self.environment(HOME) else { return Vec::new() };
        let (mut stored, mut end, mut found) = (kind.to_owned(), 0, Vec::new());
        for segment in path.split('/') {
            stored.extend(["/", to_holdfast(segment).as_str()]);
            // Usually ends the search right after the mount, however long the path is.
            let next = home.secrets.values_from(stored.as_str()).next();
            let Some(secret) = next.filter(|next| next.path.as_str().starts_with(&stored)) else { break };
            if secret.path.as_str() == stored && secret.live().is_some() {
                found.push((path[..end + segment.len()].to_owned(), secret.about.custom.clone()));
            }
            end += segment.len() + 1;
        }
        found
    }

    /// When something of this kind was last made, changed or taken away.
    pub(super) fn changed(&self, kind: &str) -> Option<Stamp> {
        let (home, folder) = (self.environment(HOME)?, Folder::parse(kind).ok()?);
        home.under(&folder, "").map(|secret| secret.updated).max()
    }

    /// Keeps it, instead of what was there. `text` may be long.
    pub(super) async fn shelve(&self, call: &Call, kind: &str, name: &str, entry: Entry, text: &str) -> Result<(), Refusal> {
        self.shelve_after(call, (kind, name), entry, text, None).await.map(drop)
    }

    /// As `shelve`, only if `newest` is the number of the newest version there. The answer is the number of the new one.
    ///
    /// # Errors
    /// [A mismatch](Refusal::mismatched) where somebody else has kept something there since.
    pub(super) fn shelve_after(
        &self,
        call: &Call,
        (kind, name): (&str, &str),
        entry: Entry,
        text: &str,
        newest: Option<u64>,
    ) -> impl Future<Output = Result<u64, Refusal>> + Send {
        async move {
            self.make_home(call).await?;
            let json = [("text".to_owned(), serde_json::Value::from(text).to_string())].into();
            let put = v1::PutRequest {
                environment: HOME.to_owned(),
                path: at(kind, name),
                value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) }),
                expect: newest.map(|newest| v1::Expectation { kind: Some(v1::expectation::Kind::Version(newest)) }),
                metadata: Some(v1::Metadata {
                    custom: Some(v1::Custom { entries: entry.into_iter().collect() }),
                    ..Default::default()
                }),
            };
            let is_taken =
                |status: &Status| status.code() == Code::FailedPrecondition && http_status(status) == StatusCode::CONFLICT;
            match client!(call.asker(), secrets_client::SecretsClient).put(put).await {
                Err(status) if newest.is_some() && is_taken(&status) => Err(Refusal::mismatched()),
                put => Ok(put?.into_inner().version),
            }
        }
    }

    /// The text that is kept there. Whoever asks has to be allowed to read it.
    pub(super) async fn shelved_text(&self, call: &Call, kind: &str, name: &str) -> Result<Option<String>, Refusal> {
        let asked = v1::GetRequest { environment: HOME.to_owned(), path: at(kind, name), version: 0 };
        let read = match client!(call.asker(), secrets_client::SecretsClient).get(asked).await {
            Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => return Ok(None),
            read => read?.into_inner(),
        };
        let Some(v1::value::Kind::Fields(fields)) = read.value.and_then(|value| value.kind) else { return Ok(None) };
        Ok(fields.json.get("text").and_then(|json| serde_json::from_str(json).ok()))
    }

    pub(super) fn unshelve(&self, call: &Call, kind: &str, name: &str) -> impl Future<Output = Result<(), Refusal>> + Send {
        async move {
            let asked = v1::VersionsRequest { environment: HOME.to_owned(), path: at(kind, name), ..Default::default() };
            let deleted = client!(call.asker(), secrets_client::SecretsClient).delete(asked).await;
            match deleted {
                Err(status) if !matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => Err(status.into()),
                _ => Ok(()),
            }
        }
    }

    pub(super) async fn make_home(&self, call: &Call) -> Result<(), Refusal> {
        if self.has_environment(HOME) {
            return Ok(());
        }
        let description = "internal: the mounts, roles and settings of the Vault API".to_owned();
        let asked = v1::CreateEnvironmentRequest { name: HOME.to_owned(), description };
        let made = client!(call.asker(), environments_client::EnvironmentsClient).create(asked).await;
        done_or(made, Code::AlreadyExists)
    }
}

/// What the caller may list below a folder, as clients of Vault write it.
pub(super) async fn names_below(call: &Call, environment: &str, folder: &str) -> Result<Vec<String>, Refusal> {
    let (environment, prefix) = (environment.to_owned(), folder.to_owned());
    let asked = v1::ListRequest { environment, prefix, recursive: true, names_only: true, ..Default::default() };
    let entries = list_all(call, asked).await?;
    Ok(entries.iter().filter_map(|entry| entry.path.strip_prefix(folder)).filter_map(name_at).collect())
}

/// The entries of a list of secrets, from its first page to the last.
pub(super) fn list_all(
    call: &Call,
    mut asked: v1::ListRequest,
) -> impl Future<Output = Result<Vec<v1::ListEntry>, Status>> + Send {
    async move {
        let mut entries = Vec::new();
        loop {
            let page = client!(call.asker(), secrets_client::SecretsClient).list(asked.clone()).await?.into_inner();
            entries.extend(page.entries);
            if page.next_cursor.is_empty() {
                return Ok(entries);
            }
            asked.cursor = page.next_cursor;
        }
    }
}

fn at(kind: &str, name: &str) -> String {
    format!("{kind}/{}", to_holdfast(name))
}
