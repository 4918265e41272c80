//! Google Secret Manager, for global and regional secrets.
//!
//! It has no conditional write, but versions are numbered without gaps. So the number of a new version shows whether someone else
//! added one since the check.

pub(super) mod kms;
mod replication;
mod versions;
mod write;

use proto_cloud::gcp::OAuth;
use proto_cloud::options::is_identifier;
use reqwest::Method;
use serde_json::{Value, json};

use super::bearer::{BearerSession, Probe};
use super::context::Node;
use super::http::{Http, Response, escape, integer, items, next_page, required};
use super::limits::VERSION_PAGES_MAX;
use super::login::Credential;
use super::remote::was_created_empty;
use super::store::OWNER_TAG;
use super::{
    Access, Attributes, Entry, ErrorKind, Metadata, Page, Permissions, RemoteState, Reply, Secret, SecretStore, StoreError,
    StoreSettings, Version, Write, WriteResult, version_id,
};
pub(super) use replication::placement;
use versions::VersionItem;

/// An annotation that only the request that creates a secret sets. Adding the first version is another request.
const CREATED_TAG: &str = "holdfast-created";

const SECRETS_LIST: &str = "secretmanager.secrets.list";
const SECRETS_GET: &str = "secretmanager.secrets.get";
const SECRETS_CREATE: &str = "secretmanager.secrets.create";
const SECRETS_UPDATE: &str = "secretmanager.secrets.update";
const VERSIONS_LIST: &str = "secretmanager.versions.list";
const VERSIONS_GET: &str = "secretmanager.versions.get";
const VERSIONS_ACCESS: &str = "secretmanager.versions.access";
const VERSIONS_ADD: &str = "secretmanager.versions.add";
const VERSIONS_DESTROY: &str = "secretmanager.versions.destroy";

pub(super) struct SecretManager {
    session: BearerSession,
    /// The URL of the collection of secrets.
    secrets: String,
    /// See [`placement`].
    placement: Value,
    keeps_versions: bool,
}

/// The IAM permissions that `access` needs.
pub(super) fn permissions(access: Access, keeps_versions: bool) -> Vec<&'static str> {
    let mut permissions = vec![SECRETS_LIST, SECRETS_GET, VERSIONS_LIST, VERSIONS_GET, VERSIONS_ACCESS];
    if access.write {
        permissions.extend([SECRETS_CREATE, SECRETS_UPDATE, VERSIONS_ADD]);
    }
    permissions.extend(((access.write && !keeps_versions) || access.delete).then_some(VERSIONS_DESTROY));
    permissions
}

fn status(response: &Response) -> &str {
    response.body["error"]["status"].as_str().unwrap_or_default()
}

fn into_body(response: Response) -> Result<Value, StoreError> {
    if status(&response) == "ABORTED" {
        return Err(response.error(ErrorKind::Throttled, "is busy with another change to this secret"));
    }
    response.into_body()
}

impl SecretManager {
    pub(super) fn new(
        settings: &StoreSettings,
        credential: Option<Credential>,
        http: Http,
        node: Node,
    ) -> Result<SecretManager, StoreError> {
        let own_project = credential.as_ref().and_then(|key| key.field("project_id")).map(str::to_owned);
        let source = OAuth::new(&settings.options, credential, node)?;
        let project = settings.option("project").or(own_project.as_deref()).filter(|project| is_identifier(project));
        let project = project.ok_or_else(|| StoreError::misconfigured("Google Secret Manager needs --project"))?;
        let location = settings.option("region").map(|region| format!("/locations/{region}"));
        Ok(SecretManager {
            session: BearerSession::new(http, Box::new(source)),
            secrets: format!("{}/v1/projects/{project}{}/secrets", settings.address(), location.as_deref().unwrap_or_default()),
            placement: placement(settings)?,
            keeps_versions: settings.keeps_versions(),
        })
    }

    fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.secrets)
    }

    /// The attributes of a secret, with the aliases of the version that has this number.
    async fn attributes_of(&self, name: &str, number: u64) -> Result<Attributes, StoreError> {
        let Some(secret) = self.fetch(name).await? else { return Ok(Attributes::default()) };
        let created_ms = version_id::timestamp(&secret["createTime"]).and_then(|time| time.as_millisecond().try_into().ok());
        // Release 0.2.0 did not set the annotation.
        let is_unmarked = secret["annotations"][CREATED_TAG].is_null();
        let is_foreign =
            is_unmarked && self.item(name, 1).await?.is_none_or(|first| was_created_empty(created_ms, &first.version));
        let aliases = secret["versionAliases"].as_object().into_iter().flatten();
        let aliases = aliases.filter(|(_, target)| integer(target) == Some(number)).map(|(alias, _)| alias.clone()).collect();
        Ok(Attributes { is_foreign, created_ms: created_ms.filter(|_| is_unmarked), aliases, replicas: Vec::new() })
    }

    /// A resource below the collection of secrets. `None`: it does not exist.
    async fn fetch(&self, path: &str) -> Result<Option<Value>, StoreError> {
        let response = self.session.send(Method::GET, &self.url(path), None).await?;
        if status(&response) == "NOT_FOUND" { Ok(None) } else { into_body(response).map(Some) }
    }
}

fn page_query(token: Option<&str>) -> String {
    format!("?pageSize=1000{}", token.map(|token| format!("&pageToken={}", escape(token))).unwrap_or_default())
}

impl SecretStore for SecretManager {
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        Box::pin(async move {
            let secret = self.url(&version_id::probe_name(&prefix[..prefix.len().min(200)]));
            let read = |permission: &'static str, url: String| Probe::new(permission, Method::GET, url, None);
            let post = |permission: &'static str, url: String, body: Value| Probe::new(permission, Method::POST, url, Some(body));
            let mut probes = vec![
                read(SECRETS_LIST, format!("{}?pageSize=1", self.secrets)),
                read(SECRETS_GET, secret.clone()),
                read(VERSIONS_LIST, format!("{secret}/versions")),
                read(VERSIONS_GET, format!("{secret}/versions/1")),
                read(VERSIONS_ACCESS, format!("{secret}/versions/1:access")),
                // Without an id, nothing can be created.
                Probe { is_conclusive: false, ..post(SECRETS_CREATE, self.secrets.clone(), json!({})) },
                Probe::new(SECRETS_UPDATE, Method::PATCH, format!("{secret}?updateMask=annotations"), Some(json!({}))),
                post(VERSIONS_ADD, format!("{secret}:addVersion"), json!({ "payload": { "data": "eA==" } })),
                post(VERSIONS_DESTROY, format!("{secret}/versions/1:destroy"), json!({})),
            ];
            probes.retain(|probe| permissions(access, self.keeps_versions).contains(&probe.permission));
            let mut found = self.session.probe(probes).await?;
            found
                .unverified
                .extend(access.write.then(|| "constraints/gcp.resourceLocations (see --replica-locations)".to_owned()));
            Ok(found)
        })
    }

    fn list<'a>(&'a self, prefix: &'a str, page: Option<&'a str>) -> Reply<'a, Page> {
        Box::pin(async move {
            let body = into_body(self.session.send(Method::GET, &format!("{}{}", self.secrets, page_query(page)), None).await?)?;
            let mut entries = Vec::new();
            for secret in items(&body["secrets"]) {
                let name = required(secret, "name")?.rsplit('/').next().unwrap_or_default();
                entries.extend(name.starts_with(prefix).then(|| Entry { name: name.to_owned(), version: None }));
            }
            Ok(Page { entries, denied: Vec::new(), next: next_page(&body["nextPageToken"]) })
        })
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        Box::pin(async move {
            Ok(Metadata::from(match self.newest(name).await? {
                Some(item) if item.is_enabled => RemoteState::Present(item.version),
                Some(item) if item.is_destroyed => RemoteState::Deleted,
                Some(item) => RemoteState::Disabled(item.version),
                None if self.fetch(name).await?.is_some() => RemoteState::Empty,
                None => RemoteState::Absent,
            }))
        })
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        Box::pin(async move {
            let newest = self.newest(name).await?.map_or(0, |item| item.number);
            self.attributes_of(name, newest).await
        })
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        Box::pin(async move {
            let mut all = Vec::new();
            let mut token = None;
            for _ in 0..VERSION_PAGES_MAX {
                let body = self.fetch(&format!("{name}/versions{}", page_query(token.as_deref()))).await?.unwrap_or_default();
                for item in items(&body["versions"]) {
                    all.push(VersionItem::parse(item)?);
                }
                token = next_page(&body["nextPageToken"]);
                if token.is_none() {
                    all.sort_by_key(|item| item.number);
                    return Ok(all.into_iter().filter(|item| item.is_enabled).map(|item| item.version).collect());
                }
            }
            Err(StoreError::invalid(format!("{name} has too many versions to list")))
        })
    }

    fn read<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        Box::pin(async move {
            let item = match id {
                Some(id) => self.item_with_id(name, id).await?,
                None => self.newest(name).await?,
            };
            let Some(item) = item.filter(|item| item.is_enabled) else { return Ok(None) };
            Ok(self.access(name, item.number).await?.map(|value| Secret { version: item.version, value }))
        })
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        Box::pin(self.write_value(write))
    }

    /// Destroys only the current version. Deleting the whole secret is irreversible, and would also remove a version added
    /// concurrently.
    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            match self.newest(name).await?.filter(|item| item.is_enabled) {
                Some(current) if current.version.id == expected => self.destroy(name, &current).await,
                Some(_) => Err(StoreError::conflict(name, Some(expected))),
                None => Ok(()),
            }
        })
    }

    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>> {
        Box::pin(
            async move { Ok(self.fetch(name).await?.unwrap_or_default()["annotations"][OWNER_TAG].as_str().map(str::to_owned)) },
        )
    }

    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let secret = self.fetch(name).await?.ok_or_else(|| StoreError::conflict(name, Some("")))?;
            let mut annotations = secret["annotations"].as_object().cloned().unwrap_or_default();
            annotations.insert(OWNER_TAG.to_owned(), owner.into());
            let body = json!({ "annotations": annotations, "etag": secret["etag"] });
            let response =
                self.session.send(Method::PATCH, &self.url(&format!("{name}?updateMask=annotations")), Some(&body)).await?;
            if status(&response) == "FAILED_PRECONDITION" {
                return Err(response.error(ErrorKind::Throttled, "is busy with another change to this secret"));
            }
            into_body(response).map(drop)
        })
    }

    fn retire<'a>(&'a self, name: &'a str, id: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            if self.keeps_versions {
                return Ok(());
            }
            let Some(item) = self.item_with_id(name, id).await?.filter(|item| item.is_enabled) else { return Ok(()) };
            let is_superseded = self.item(name, item.number.saturating_add(1)).await?.is_some();
            let Attributes { is_foreign, aliases, .. } = self.attributes_of(name, item.number).await?;
            if is_superseded && !is_foreign && aliases.is_empty() { self.destroy(name, &item).await } else { Ok(()) }
        })
    }
}
