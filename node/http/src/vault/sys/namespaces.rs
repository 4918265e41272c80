//! `sys/namespaces`: environments as namespaces. A nested namespace is an environment like any other.

mod deletion;

use crate::vault::call::{Call, Verb};
use crate::vault::mounts::KV_ENDPOINTS;
use crate::vault::namespaces::{DELETED, NAMESPACE_KIND};
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::{Entry, VAULT_ENV, encode_flag};
use crate::vault::stored::unconfirmed_policies;
use crate::vault::{Vault, client};
use node_domain::state::namespaces::{description, environment_name};
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

/// The prefix of `custom_metadata` keys in a namespace's entry.
const METADATA_PREFIX: &str = "m.";
/// Flag in a namespace's entry: its environment was written through another API while the namespace was deleted. Such a namespace
/// cannot be deleted again, because that would destroy this data.
const HAS_NATIVE_DATA: &str = "native";

/// First segments of paths that every namespace has.
const RESERVED: [&str; 8] = ["audit", "auth", "cubbyhole", "database", "identity", "root", "secret", "sys"];
const PATH_BYTES_MAX: usize = 256;

/// A namespace that a request names, whether it exists or not.
struct Namespace<'a> {
    vault: &'a Vault,
    /// The full path from the root namespace, without a trailing slash.
    path: String,
    environment: String,
}

pub(super) async fn route(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let parent = call.namespace.as_ref().map(|parent| format!("{}/", vault.namespace_path(parent))).unwrap_or_default();
    let path = format!("{parent}{name}");
    let namespace = Namespace { vault, environment: environment_name(&path), path };
    if call.verb != Verb::Write {
        // This call brings the node's state up to date, so that it includes every namespace created before the request.
        client!(call.requester(), environments_client::EnvironmentsClient).list(v1::ListEnvironmentsRequest {}).await?;
    }
    match (call.verb, name) {
        (Verb::List | Verb::Read, "") => list(vault, call, &parent).await,
        (_, "") => Err(Refusal::unsupported_operation()),
        (Verb::Write, _) => namespace.write(call, name).await,
        (Verb::Delete, _) if !namespace.exists() => Ok(Reply::NoContent),
        (Verb::Delete, _) => deletion::delete(&namespace, call).await,
        _ if !visible(vault, call).await?.contains(&namespace.path) => Err(Refusal::not_found()),
        (Verb::Patch, _) => {
            namespace.store(call, with_metadata(call, namespace.entry())?).await?;
            Ok(Reply::data(namespace.to_json()))
        }
        (Verb::Read | Verb::List, _) => Ok(Reply::data(namespace.to_json())),
    }
}

/// The paths of the namespaces that the caller may see.
async fn visible(vault: &Vault, call: &Call) -> Result<Vec<String>, Refusal> {
    let listed = client!(call.requester(), environments_client::EnvironmentsClient).list(v1::ListEnvironmentsRequest {}).await?;
    let mut names: Vec<String> = listed.into_inner().environments.into_iter().map(|environment| environment.name).collect();
    if call.namespace.is_some() && vault.acl_sudo(call).is_some() {
        // A token that is bound to a namespace may see its child namespaces if a Vault policy allows the request. All names are
        // returned here, and the callers of this function expose only those below the namespace.
        names = vault.services.view().state.environments().map(|environment| environment.metadata.name.to_string()).collect();
    }
    Ok(names.into_iter().filter(|name| vault.has_namespace(name)).map(|name| vault.namespace_path(&name)).collect())
}

async fn list(vault: &Vault, call: &Call, parent: &str) -> Result<Reply, Refusal> {
    let children = visible(vault, call).await?.into_iter().filter_map(|path| {
        let key = format!("{}/", path.strip_prefix(parent).filter(|name| !name.contains('/'))?);
        Some((key, Namespace { vault, environment: environment_name(&path), path }.to_json()))
    });
    let info: Map<String, Value> = children.collect();
    if info.is_empty() {
        return Err(Refusal::not_found());
    }
    Ok(Reply::data(json!({ "keys": info.keys().collect::<Vec<_>>(), "key_info": info })))
}

impl Namespace<'_> {
    fn exists(&self) -> bool {
        self.vault.namespace_at(&self.path).is_some()
    }

    fn entry(&self) -> Entry {
        self.vault.entry(NAMESPACE_KIND, &self.environment).unwrap_or_default()
    }

    fn to_json(&self) -> Value {
        let metadata =
            self.entry().into_iter().filter_map(|(key, text)| Some((key.strip_prefix(METADATA_PREFIX)?.to_owned(), text.into())));
        let metadata: Map<String, Value> = metadata.collect();
        json!({ "id": self.environment, "path": format!("{}/", self.path), "custom_metadata": metadata, "locked": false, "tainted": false })
    }

    async fn store(&self, call: &Call, entry: Entry) -> Result<(), Refusal> {
        if entry == self.entry() {
            return Ok(());
        }
        self.vault.authorize(call, "environments", "", &self.environment).await?;
        self.vault.put_entry(call, NAMESPACE_KIND, &self.environment, entry, "").await
    }

    /// Creates the namespace, or replaces the metadata of one that exists.
    async fn write(&self, call: &Call, name: &str) -> Result<Reply, Refusal> {
        let vault = self.vault;
        vault.authorize(call, "environments", "", &self.environment).await?;
        if !self.exists() {
            self.check_new(call, name)?;
            unconfirmed_policies::refuse_change(vault, call).await?;
        }
        let mut entry = self.entry();
        let was_deleted = entry.remove(DELETED).is_some();
        if was_deleted && deletion::has_contents(vault, &self.environment) {
            call.warn(format!(
                "the namespace shows what was written to the environment {} through another API",
                self.environment
            ));
            entry.insert(HAS_NATIVE_DATA.to_owned(), encode_flag(true));
        }
        if call.peek("custom_metadata").is_some() {
            entry.retain(|key, _| !key.starts_with(METADATA_PREFIX));
        }
        let entry = with_metadata(call, entry)?;
        // The API's own settings environment is not a client's namespace.
        let description = if self.environment == VAULT_ENV { String::new() } else { description(&self.path) };
        let request = v1::CreateEnvironmentRequest { name: self.environment.clone(), description };
        ignore_code(
            client!(call.requester(), environments_client::EnvironmentsClient).create(request).await,
            Code::AlreadyExists,
        )?;
        if vault.namespace_path(&self.environment) != self.path {
            let why = format!("the namespace needs the environment {}, which is in use: choose another name", self.environment);
            return Err(Refusal::invalid(why).recorded());
        }
        self.store(call, entry).await?;
        if self.is_default() {
            call.warn(format!("secret/ in the namespace {name} is the same store as secret/ without a namespace"));
        }
        unconfirmed_policies::warn(vault, call);
        Ok(Reply::data(self.to_json()))
    }

    /// Whether `secret/` without a namespace shows this environment.
    fn is_default(&self) -> bool {
        self.vault
            .services
            .view()
            .state
            .default_environment()
            .is_some_and(|default_env| default_env.metadata.name.as_str() == self.environment)
    }

    fn check_new(&self, call: &Call, name: &str) -> Result<(), Refusal> {
        if name.contains('/') {
            return Err(Refusal::invalid("a namespace's name must not contain /: send the request in the parent namespace"));
        }
        let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !name.bytes().all(is_legal) || name.starts_with('.') || self.path.len() > PATH_BYTES_MAX {
            let why = format!(
                "a namespace's name must consist of ASCII letters, digits and -_., and its path of at most {PATH_BYTES_MAX} bytes"
            );
            return Err(Refusal::invalid(why));
        }
        let is_plain = self.environment == self.path;
        if is_plain && !self.vault.has_environment(&self.environment) {
            // Creating the environment makes the remaining checks.
            return Ok(());
        }
        if !is_plain && (RESERVED.contains(&name) || KV_ENDPOINTS.contains(&name) || call.namespace.as_deref() == Some(VAULT_ENV))
        {
            return Err(Refusal::invalid(format!("the name {name:?} is reserved here: choose another name")));
        }
        let prefix = format!("{name}/");
        match self.vault.mounts(call).into_keys().find(|mount| mount.starts_with(&prefix)) {
            Some(mount) => Err(Refusal::invalid(format!("path is already in use at {mount}"))),
            None => Ok(()),
        }
    }
}

/// The entry with the request's `custom_metadata` merged in. `null` removes a key.
fn with_metadata(call: &Call, mut entry: Entry) -> Result<Entry, Refusal> {
    for (key, value) in call.object("custom_metadata")?.into_iter().flatten() {
        let key = format!("{METADATA_PREFIX}{key}");
        match value {
            Value::Null => entry.remove(&key),
            Value::String(text) => entry.insert(key, text.clone()),
            _ => return Err(Refusal::invalid("the values of custom_metadata must be strings")),
        };
    }
    Ok(entry)
}
