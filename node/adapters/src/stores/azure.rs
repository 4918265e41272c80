//! Azure Key Vault.
//!
//! It has no conditional write. A write lists the versions before and after, and reports those that someone else added in between.
//! Each of our versions has a tag with the write's token, by which a repeated write finds it.

pub(super) mod keys;
mod properties;
mod versions;
mod write;

use data_encoding::BASE64;
use proto_cloud::azure::{API_VERSION, Entra};
use reqwest::{Method, Url};
use serde_json::{Value, json};

use super::bearer::{BearerSession, Probe};
use super::context::Node;
use super::http::{Http, Response, escape, items, next_page, required};
use super::login::Credential;
use super::store::OWNER_TAG;
use super::{
    Access, Attributes, Entry, ErrorKind, Metadata, Page, Permissions, RemoteState, Reply, Secret, SecretStore, StoreError,
    StoreSettings, Version, Write, WriteResult, version_id,
};
use versions::{TieBreaks, VersionItem};

/// Key Vault stores only text.
const BINARY: &str = "application/octet-stream;base64";

const READ_METADATA: &str = "Microsoft.KeyVault/vaults/secrets/readMetadata/action";
const GET: &str = "Microsoft.KeyVault/vaults/secrets/getSecret/action";
const SET: &str = "Microsoft.KeyVault/vaults/secrets/setSecret/action";
const UPDATE: &str = "Microsoft.KeyVault/vaults/secrets/update/action";
const RECOVER: &str = "Microsoft.KeyVault/vaults/secrets/recover/action";
const DELETE: &str = "Microsoft.KeyVault/vaults/secrets/delete";

pub(super) struct KeyVault {
    session: BearerSession,
    address: String,
    tie_breaks: TieBreaks,
    node: Node,
    expiry_days: Option<u64>,
}

/// The data actions that `access` needs.
pub(super) fn permissions(access: Access) -> Vec<&'static str> {
    let mut permissions = vec![READ_METADATA, GET];
    if access.write {
        permissions.extend([SET, UPDATE, RECOVER]);
    }
    permissions.extend(access.delete.then_some(DELETE));
    permissions
}

fn has_code(response: &Response, code: &str) -> bool {
    let error = &response.body["error"];
    error["code"] == code || error["innererror"]["code"] == code
}

fn is_missing(response: &Response) -> bool {
    response.status == 404 && has_code(response, "SecretNotFound")
}

fn into_body(response: Response) -> Result<Value, StoreError> {
    if response.status == 409 {
        return Err(response.error(ErrorKind::Throttled, "is busy with another change to this secret"));
    }
    response.into_body()
}

impl KeyVault {
    pub(super) fn new(
        settings: &StoreSettings,
        credential: Option<Credential>,
        http: Http,
        node: Node,
    ) -> Result<KeyVault, StoreError> {
        let session = BearerSession::new(http, Box::new(Entra::new(&settings.options, credential, node.clone())?));
        let expiry_days = settings.option("expiry-days").and_then(|days| days.parse().ok());
        Ok(KeyVault { session, address: settings.address(), tie_breaks: TieBreaks::default(), node, expiry_days })
    }

    fn url(&self, path: &str) -> String {
        format!("{}/{path}?{API_VERSION}", self.address)
    }

    /// One page of a list. Only the query of a link is used: behind a gateway it names another host, which must not get the token.
    async fn page(&self, path: &str, link: Option<&str>) -> Result<Value, StoreError> {
        let link = link.map(Url::parse).transpose().map_err(|_| StoreError::malformed("link to the next page"))?;
        let url = match link {
            Some(link) => format!("{}/{path}?{}", self.address, link.query().unwrap_or_default()),
            None => format!("{}&maxresults=25", self.url(path)),
        };
        let response = self.session.send(Method::GET, &url, None).await?;
        if is_missing(&response) { Ok(Value::Null) } else { into_body(response) }
    }

    /// A version with its value. `None`: it does not exist, or is disabled.
    async fn bundle(&self, name: &str, id: Option<&str>) -> Result<Option<Value>, StoreError> {
        let path = id.map_or_else(|| format!("secrets/{name}"), |id| format!("secrets/{name}/{}", escape(id)));
        let response = self.session.send(Method::GET, &self.url(&path), None).await?;
        if is_missing(&response) || has_code(&response, "SecretDisabled") { Ok(None) } else { into_body(response).map(Some) }
    }

    /// The state of a name without versions. Reports `Absent` if the vault has no soft delete, or denies reading deleted secrets.
    async fn deleted_or_absent(&self, name: &str) -> Result<RemoteState, StoreError> {
        let response = self.session.send(Method::GET, &self.url(&format!("deletedsecrets/{name}")), None).await?;
        Ok(if response.is_success() && response.body["id"].is_string() { RemoteState::Deleted } else { RemoteState::Absent })
    }

    async fn current(&self, name: &str) -> Result<Option<VersionItem>, StoreError> {
        self.current_of(name, &self.list_items(name).await?).await
    }
}

impl SecretStore for KeyVault {
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        Box::pin(async move {
            let name = version_id::probe_name(&prefix[..prefix.len().min(80)]);
            let secret = format!("secrets/{name}");
            let empty = || Some(json!({}));
            let mut probes = vec![
                Probe::new(READ_METADATA, Method::GET, format!("{}&maxresults=1", self.url("secrets")), None),
                Probe::new(GET, Method::GET, self.url(&secret), None),
                Probe { is_conclusive: false, ..Probe::new(SET, Method::PUT, self.url(&secret), empty()) },
                Probe::new(UPDATE, Method::PATCH, self.url(&format!("{secret}/{:032}", 0)), empty()),
                Probe::new(RECOVER, Method::POST, self.url(&format!("deletedsecrets/{name}/recover")), None),
                Probe::new(DELETE, Method::DELETE, self.url(&secret), None),
            ];
            probes.retain(|probe| permissions(access).contains(&probe.permission));
            let mut found = self.session.probe(probes).await?;
            found.unverified.extend(access.write.then(|| "Azure Policy on expiry dates (see --expiry-days)".to_owned()));
            Ok(found)
        })
    }

    fn list<'a>(&'a self, prefix: &'a str, page: Option<&'a str>) -> Reply<'a, Page> {
        Box::pin(async move {
            let body = self.page("secrets", page).await?;
            let prefix = prefix.to_ascii_lowercase();
            let mut entries = Vec::new();
            for secret in items(&body["value"]) {
                let name = required(secret, "id")?.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
                entries.extend(
                    name.to_ascii_lowercase().starts_with(&prefix).then(|| Entry { name: name.to_owned(), version: None }),
                );
            }
            Ok(Page { entries, denied: Vec::new(), next: next_page(&body["nextLink"]) })
        })
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        Box::pin(async move {
            let all = self.list_items(name).await?;
            let Some(item) = self.current_of(name, &all).await? else {
                return Ok(match all.into_iter().rfind(|item| !item.is_enabled) {
                    Some(disabled) => RemoteState::Disabled(disabled.version).into(),
                    None => self.deleted_or_absent(name).await?.into(),
                });
            };
            let expires_ms = item.expires_s.map(|seconds| seconds.saturating_mul(1000));
            Ok(Metadata { state: RemoteState::Present(item.version), is_rotated_by_store: item.is_managed, expires_ms })
        })
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        Box::pin(async move {
            // Versions are never dropped, so the one that Holdfast wrote to a free name is still there.
            let all = self.list_items(name).await?;
            let is_foreign = !all.is_empty() && !all.iter().any(|item| matches!(item.write_tag(), Some((_, 0))));
            Ok(Attributes { is_foreign, ..Attributes::default() })
        })
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        Box::pin(async move {
            let mut items = self.list_items(name).await?;
            let current = self.current_of(name, &items).await?.map(|item| item.version);
            items.sort_by_key(|item| Some(&item.version) == current.as_ref());
            Ok(items.into_iter().filter(|item| item.is_enabled).map(|item| item.version).collect())
        })
    }

    fn read<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        Box::pin(async move {
            let Some(bundle) = self.bundle(name, id).await? else { return Ok(None) };
            let text = bundle["value"].as_str().ok_or_else(|| StoreError::malformed("value"))?.as_bytes();
            // Someone may have replaced the value with text and kept the content type.
            let decoded = BASE64.decode(text).ok().filter(|_| bundle["contentType"] == BINARY);
            Ok(Some(Secret {
                version: VersionItem::parse(&bundle)?.version,
                value: decoded.unwrap_or_else(|| text.to_vec()).into(),
            }))
        })
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        Box::pin(self.write_value(write))
    }

    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let Some(current) = self.current(name).await? else { return Ok(()) };
            if current.version.id != expected {
                return Err(StoreError::conflict(name, Some(expected)));
            }
            let response = self.session.send(Method::DELETE, &self.url(&format!("secrets/{name}")), None).await?;
            if is_missing(&response) { Ok(()) } else { into_body(response).map(drop) }
        })
    }

    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>> {
        Box::pin(async move {
            // Tags belong to one version, and a foreign edit usually has none.
            let mut items = self.list_items(name).await?;
            items.extend(self.current_of(name, &items).await?);
            Ok(items.iter().rev().find_map(VersionItem::owner))
        })
    }

    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let mut current = self.current(name).await?.ok_or_else(|| StoreError::conflict(name, Some("")))?;
            current.tags.insert(OWNER_TAG.to_owned(), owner.into());
            let url = self.url(&format!("secrets/{name}/{}", escape(&current.version.id)));
            into_body(self.session.send(Method::PATCH, &url, Some(&json!({ "tags": current.tags }))).await?).map(drop)
        })
    }
}
