//! Static roles of the database engine. Each role is a read-only secret whose version is the time of its last rotation.

use reqwest::Method;
use serde_json::{Value, json};

use super::check;
use super::session::Session;
use crate::stores::http::{Effect, items, required};
use crate::stores::{
    Access, Attributes, Entry, Metadata, Page, Permissions, RemoteState, Reply, Secret, SecretStore, StoreError, Version, Write,
    WriteResult, version_id,
};

pub(super) struct StaticRoles(pub(super) Session);

fn version_of(role: &Value) -> Result<Version, StoreError> {
    version_id::numbered(0, &role["last_vault_rotation"])
}

fn read_only<'a, T: Send + 'a>(name: &'a str) -> Reply<'a, T> {
    Box::pin(std::future::ready(Err(StoreError::rotated_by_store(name))))
}

impl SecretStore for StaticRoles {
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        Box::pin(check(&self.0, access, prefix))
    }

    fn list<'a>(&'a self, prefix: &'a str, _page: Option<&'a str>) -> Reply<'a, Page> {
        Box::pin(async move {
            let data = self.0.fetch(&format!("{}?list=true", self.0.path("static-roles", ""))).await?.unwrap_or_default();
            let names = items(&data["keys"]).iter().filter_map(Value::as_str).filter(|name| name.starts_with(prefix));
            Ok(Page { entries: names.map(|name| Entry { name: name.to_owned(), version: None }).collect(), ..Page::default() })
        })
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        Box::pin(async move {
            let role = self.0.fetch(&self.0.path("static-roles", name)).await?;
            let state = role.as_ref().map(version_of).transpose()?.map_or(RemoteState::Absent, RemoteState::Present);
            Ok(Metadata { state, is_rotated_by_store: role.is_some(), expires_ms: None })
        })
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        read_only(name)
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        Box::pin(async move { Ok(self.describe(name).await?.state.current().cloned().into_iter().collect()) })
    }

    fn read<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        Box::pin(async move {
            let response = self.0.send(Method::GET, &self.0.path("static-creds", name), None, Effect::Reads).await?;
            if response.status == 400 && response.explanation().contains("unknown role") {
                return Ok(None);
            }
            let mut data = response.into_body()?["data"].take();
            let version = version_of(&data)?;
            required(&data, "username")?;
            // The other fields, such as the remaining TTL, change without a rotation.
            if let Some(fields) = data.as_object_mut() {
                fields.retain(|field, _| matches!(field.as_str(), "username" | "password" | "rsa_private_key"));
            }
            Ok(id.is_none_or(|id| id == version.id).then(|| Secret { version, value: data.to_string().into() }))
        })
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        read_only(write.name)
    }

    fn delete<'a>(&'a self, name: &'a str, _expected: &'a str) -> Reply<'a, ()> {
        read_only(name)
    }

    fn owner<'a>(&'a self, _name: &'a str) -> Reply<'a, Option<String>> {
        Box::pin(async { Ok(None) })
    }

    fn set_owner<'a>(&'a self, name: &'a str, _owner: &'a str) -> Reply<'a, ()> {
        read_only(name)
    }

    fn rotate<'a>(&'a self, name: &'a str, from: &'a str, _token: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            match self.describe(name).await?.state.current() {
                None => Err(StoreError::invalid(format!("Vault has no static role {name}"))),
                Some(current) if current.id != from => Ok(()),
                Some(_) => {
                    let path = self.0.path("rotate-role", name);
                    self.0.send(Method::POST, &path, Some(&json!({})), Effect::Changes).await?.into_body().map(drop)
                }
            }
        })
    }
}
