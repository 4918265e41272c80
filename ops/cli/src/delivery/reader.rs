//! Reads secrets from the cluster or from a cache, and keeps track of what it read.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use proto_client::{Client, Values, v1};
use tokio::sync::OnceCell;
use tonic::Code;
use zeroize::Zeroizing;

use super::{
    proxied::ProxiedSecrets,
    reference::Reference,
    snapshot::{Entry, Folder, Listing, ReadSet, SecretId, Snapshot},
};
use crate::{
    exit::{self, Cause, ErrorContext, Exit, Failure},
    output::time,
    secret_path::{self, relative},
    settings::{OVERRIDE_FILE, Session},
    value::{Plain, stale_warning},
};

enum Origin {
    Cluster(Client),
    Cache(Snapshot),
}

/// One round of reads. Each secret and folder is requested at most once.
pub(crate) struct Reader {
    origin: Origin,
    settings: Session,
    environments: OnceCell<v1::ListEnvironmentsResponse>,
    refusals: BTreeMap<SecretId, v1::Refusal>,
    /// The only environment in which the token of a development session is valid.
    pub(crate) session_environment: Option<String>,
    /// It refuses to read these, and selections leave them out of their folders.
    pub(crate) proxied: ProxiedSecrets,
    pub(crate) read_set: ReadSet,
    pub(crate) snapshot: Snapshot,
}

impl Reader {
    pub(crate) fn online(settings: &Session, client: &Client) -> Reader {
        Reader::new(settings, Origin::Cluster(client.clone()))
    }

    pub(crate) fn offline(settings: &Session, cache: Snapshot) -> Reader {
        Reader::new(settings, Origin::Cache(cache))
    }

    fn new(settings: &Session, origin: Origin) -> Reader {
        Reader {
            origin,
            settings: settings.clone(),
            environments: OnceCell::new(),
            refusals: BTreeMap::new(),
            session_environment: None,
            proxied: ProxiedSecrets::default(),
            read_set: ReadSet::default(),
            snapshot: Snapshot::default(),
        }
    }

    pub(crate) fn settings(&self) -> &Session {
        &self.settings
    }

    pub(crate) fn is_offline(&self) -> bool {
        matches!(self.origin, Origin::Cache(_))
    }

    /// Returns the client, for data that is never cached. Fails when offline, with `what` in the error.
    pub(crate) fn client(&self, what: &str) -> Result<&Client, Failure> {
        match &self.origin {
            Origin::Cluster(client) => Ok(client),
            Origin::Cache(_) => Err(not_cached(what)),
        }
    }

    /// Splits `production:db/password` into environment and path. If the text before the colon is not an environment, the whole
    /// text is a path in the current environment, because paths may contain colons.
    pub(crate) async fn locate(&self, text: &str) -> Result<(String, String), Failure> {
        if let Some((name, path)) = text.split_once(':').filter(|(name, _)| !name.contains('/')) {
            let is_environment = match &self.origin {
                Origin::Cluster(client) => {
                    let service = client.environments();
                    let known = self.environments.get_or_try_init(|| service.list(v1::ListEnvironmentsRequest {})).await;
                    known.context(|| "list the environments".to_owned())?.environments.iter().any(|known| known.name == name)
                }
                // A development session's cache covers only one environment.
                Origin::Cache(_) => self.settings.environment()? == name,
            };
            if is_environment {
                return Ok((name.to_owned(), relative(path).to_owned()));
            }
        }
        Ok((self.settings.environment()?, relative(text).to_owned()))
    }

    /// The folder that `text` names, and the paths of the secrets below it.
    pub(crate) async fn list(&mut self, text: &str) -> Result<(Folder, Vec<String>), Failure> {
        let folder = self.locate_folder(text).await?;
        self.check_session(&folder.environment)?;
        self.read_set.folders.insert(folder.clone());
        let listing = match (self.snapshot.folders.get(&folder), &self.origin) {
            (Some(listing), _) => listing.clone(),
            (None, Origin::Cache(cache)) => {
                let missing = || not_cached(&format!("the folder {}:{}", folder.environment, folder.prefix));
                cache.folders.get(&folder).ok_or_else(missing)?.clone()
            }
            (None, Origin::Cluster(client)) => fetch_listing(client, &folder, &mut self.read_set).await?,
        };
        let paths = listing.paths.clone();
        self.snapshot.folders.insert(folder.clone(), listing);
        Ok((folder, paths))
    }

    async fn locate_folder(&self, text: &str) -> Result<Folder, Failure> {
        let (environment, path) = self.locate(text).await?;
        Ok(Folder { environment, prefix: secret_path::folder(&path) })
    }

    /// Lists folders and reads their secrets in one call, so that [`Reader::list`] and [`Reader::load`] usually need none.
    ///
    /// The caller must be about to read all of them, from the last folder to the first, until one fails. With `hidden`, it leaves
    /// out the secrets that have one of these variable names, or that a later folder overrides.
    pub(crate) async fn prefetch_folders(&mut self, texts: &[&str], hidden: Option<Vec<String>>) -> Result<(), Failure> {
        let Origin::Cluster(client) = &self.origin else { return Ok(()) };
        let mut folders = Vec::new();
        for text in texts {
            folders.push(self.locate_folder(text).await?);
        }
        let Some(environment) = self.prefetch_environment(&folders) else { return Ok(()) };
        let query = |folder: &Folder| v1::FolderQuery { prefix: folder.prefix.clone(), cursor: String::new() };
        let request = v1::ReadFoldersRequest {
            environment: environment.to_owned(),
            folders: folders.iter().map(query).collect(),
            skip_overridden: hidden.is_some(),
            skip_names: hidden.unwrap_or_default(),
            stop_early: true,
            ..Default::default()
        };
        self.read_set.folders.extend(folders.iter().cloned());
        let listings =
            client.secrets().list_with_values(request).await.context(|| format!("list the secrets of {environment}"))?;
        for (folder, listing) in folders.into_iter().zip(listings) {
            self.read_set.first_index.entry(folder.environment.clone()).or_insert(listing.index);
            let paths = listing.secrets.iter().map(|secret| secret.path.clone()).collect();
            for secret in listing.secrets {
                if let Some(result) = secret.result {
                    self.read_set.secrets.insert(folder.id(&secret.path));
                    self.store(&folder.id(&secret.path), result);
                }
            }
            self.snapshot.folders.insert(folder, Listing { paths, read_at_ms: time::now_ms() });
        }
        Ok(())
    }

    /// The environment of `folders`, unless one call for them could read a secret twice, or one that a proxy withholds.
    fn prefetch_environment<'a>(&self, folders: &'a [Folder]) -> Option<&'a str> {
        let environment = folders.first()?.environment.as_str();
        let is_separate = |folder: &Folder| {
            folder.environment == environment
                && folders.iter().filter(|other| folder.contains(&other.environment, &other.prefix)).count() == 1
                && !self.read_set.folders.contains(folder)
                && !self.read_set.secrets.iter().any(|id| folder.contains(&id.environment, &id.path))
        };
        (self.proxied.is_empty() && self.check_session(environment).is_ok() && folders.iter().all(is_separate))
            .then_some(environment)
    }

    /// Rejects an environment other than the session's. The cluster would deny it too, and record a violation.
    fn check_session(&self, environment: &str) -> Result<(), Failure> {
        let Some(allowed) = self.session_environment.as_deref().filter(|allowed| *allowed != environment) else { return Ok(()) };
        Err(Failure::new(
            Exit::Denied,
            format!("cannot read {environment}"),
            format!("the development session is only for {allowed}"),
        )
        .hint(format!("give -e {environment} or run `holdfast session end`, to use your own token")))
    }

    /// Reads these secrets in batches, so that [`Reader::value`] needs no further calls. Errors for individual secrets are
    /// deferred to that method.
    pub(crate) async fn load(&mut self, ids: &[SecretId]) -> Result<(), Failure> {
        ids.iter().try_for_each(|id| self.check_session(&id.environment))?;
        ids.iter().try_for_each(|id| self.proxied.check_readable(id))?;
        let is_new = |id: &&SecretId| !self.snapshot.secrets.contains_key(*id) && !self.refusals.contains_key(*id);
        let missing: BTreeSet<&SecretId> = ids.iter().filter(is_new).collect();
        let missing: Vec<SecretId> = missing.into_iter().cloned().collect();
        self.read_set.secrets.extend(missing.iter().cloned());
        let client = match &self.origin {
            Origin::Cluster(client) => client,
            Origin::Cache(cache) => {
                self.snapshot.secrets.extend(missing.iter().filter_map(|id| Some((id.clone(), cache.secrets.get(id)?.clone()))));
                return Ok(());
            }
        };
        let groups: Vec<&[SecretId]> = missing.chunk_by(|left, right| left.environment == right.environment).collect();
        let calls: Vec<_> = groups.iter().map(|ids| fetch_values(client, ids)).collect();
        let responses = join_all(calls).await;
        for (ids, values) in groups.into_iter().zip(responses) {
            let values = values?;
            self.read_set.first_index.entry(ids[0].environment.clone()).or_insert(values.index);
            ids.iter().zip(values.results).for_each(|(id, result)| self.store(id, result));
        }
        Ok(())
    }

    /// As [`Reader::load`], but fails if any secret is refused.
    pub(crate) async fn prefetch(&mut self, ids: &[SecretId]) -> Result<(), Failure> {
        self.load(ids).await?;
        BTreeSet::from_iter(ids).into_iter().try_for_each(|id| self.entry(id).map(|_| ()))
    }

    fn store(&mut self, id: &SecretId, result: Result<v1::GetResponse, v1::Refusal>) {
        match result {
            Ok(found) => {
                let v1::Version { version, expires_at_ms, .. } = found.version.unwrap_or_default();
                if expires_at_ms > 0 {
                    self.read_set.first_expiry_ms = Some(expires_at_ms.min(self.read_set.first_expiry_ms.unwrap_or(u64::MAX)));
                }
                if let Some(source) = found.source.as_ref().filter(|source| source.stale) {
                    self.settings.out.warn(&stale_warning(&id.path, source));
                }
                let entry = Entry { plain: Plain::from(found.value), version, read_at_ms: time::now_ms(), expires_at_ms };
                self.snapshot.secrets.insert(id.clone(), entry);
            }
            Err(refusal) => {
                if matches!(Code::from(refusal.code), Code::PermissionDenied | Code::InvalidArgument) {
                    self.read_set.denied.insert(id.clone());
                }
                self.refusals.insert(id.clone(), refusal);
            }
        }
    }

    fn entry(&self, id: &SecretId) -> Result<&Entry, Failure> {
        self.snapshot.secrets.get(id).ok_or_else(|| match self.refusals.get(id) {
            Some(refusal) => exit::item_failure(&format!("read {}", id.path), refusal),
            None if self.settings.project_root().is_some() => not_cached(&id.path).hint(format!(
                "a secret is not cached while {OVERRIDE_FILE} or another source hides it. Set its variable in {OVERRIDE_FILE} for \
                 now, and run `holdfast session start` without that line when the cluster is reachable"
            )),
            None => not_cached(&id.path),
        })
    }

    /// Reads secrets in few calls, and leaves out those that are missing and optional.
    pub(crate) async fn values<'a>(
        &mut self,
        ids: &'a [SecretId],
        is_optional: impl Fn(&SecretId) -> bool,
    ) -> Result<Vec<(&'a SecretId, Plain)>, Failure> {
        self.load(ids).await?;
        let mut values = Vec::new();
        for id in ids {
            match self.value(id).await {
                Err(failure) if is_missing(&failure) && is_optional(id) => {}
                value => values.push((id, value?)),
            }
        }
        Ok(values)
    }

    pub(crate) async fn value(&mut self, id: &SecretId) -> Result<Plain, Failure> {
        self.load(std::slice::from_ref(id)).await?;
        Ok(self.entry(id)?.plain.clone())
    }

    pub(crate) fn secret_id(&self, reference: &Reference) -> Result<SecretId, Failure> {
        let environment = reference.environment.clone().map_or_else(|| self.settings.environment(), Ok)?;
        Ok(SecretId { environment, path: reference.path.clone(), version: reference.version })
    }

    /// Resolves a reference to its bytes. Returns `None` for a field that is null.
    pub(crate) async fn resolve(&mut self, reference: &Reference) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
        let plain = self.value(&self.secret_id(reference)?).await.map_err(|failure| with_syntax_hint(failure, reference))?;
        let Some(field) = &reference.field else { return Ok(Some(plain.raw())) };
        let missing = || {
            let names = plain.field_names().join(", ");
            let why = if names.is_empty() { "the value has no fields".to_owned() } else { format!("its fields are {names}") };
            Failure::new(Exit::NotFound, format!("{} has no field {field}", reference.path), why).hint("correct the reference")
        };
        let value = plain.field(field).ok_or_else(missing)?;
        Ok((!plain.is_null(field)).then_some(value))
    }
}

/// An unknown environment in a reference is usually the first folder of a path that was written after two slashes.
fn with_syntax_hint(failure: Failure, reference: &Reference) -> Failure {
    match (failure.reason().cloned().and_then(Cause::from_reason), &reference.environment) {
        (Some(Cause::MissingEnvironment(_)), Some(name)) => failure.hint(format!(
            "a reference starts with an environment. If {name} is a folder, write three slashes: holdfast:///{name}/{}",
            reference.path
        )),
        _ => failure,
    }
}

/// Whether a read failed because the secret is missing, deleted or expired. The cluster reports the last two as conflicts.
pub(super) fn is_missing(failure: &Failure) -> bool {
    matches!(failure.exit, Exit::NotFound | Exit::Conflict)
}

async fn fetch_listing(client: &Client, folder: &Folder, read_set: &mut ReadSet) -> Result<Listing, Failure> {
    let request = v1::ListRequest {
        environment: folder.environment.clone(),
        prefix: folder.prefix.clone(),
        recursive: true,
        names_only: true,
        ..Default::default()
    };
    let listed = client.secrets().list_all(request).await.context(|| format!("list the secrets of {}", folder.environment))?;
    read_set.first_index.entry(folder.environment.clone()).or_insert(listed.index);
    Ok(Listing { paths: listed.entries.into_iter().map(|entry| entry.path).collect(), read_at_ms: time::now_ms() })
}

/// Reads one or more secrets of the same environment.
async fn fetch_values(client: &Client, ids: &[SecretId]) -> Result<Values, Failure> {
    let environment = &ids[0].environment;
    let items: Vec<_> = ids.iter().map(|id| v1::GetManyItem { path: id.path.clone(), version: id.version }).collect();
    client.secrets().read_all(environment, &items, |_| ()).await.context(|| format!("read the secrets of {environment}"))
}

fn not_cached(what: &str) -> Failure {
    Failure::new(Exit::Unavailable, format!("cannot read {what} offline"), "it is not in the session's cache")
        .hint("try again when the cluster is reachable; `holdfast session status` shows what is cached")
}
