//! The KV secrets engine, versions 1 and 2.

mod metadata;
mod secret;
mod settings;
mod unversioned;
mod values;
mod versions;

pub(super) use metadata::remove_all;
use settings::Settings;
pub(super) use values::to_kv_response;

use super::call::{Call, Verb};
use super::mounts::{Location, Mount};
use super::paths::to_holdfast;
use super::reply::{Refusal, Reply};
use super::{Vault, client};
use axum::http::StatusCode;
use proto::v1;
use secret::KvSecret;

/// Limit on attempts when a secret changes concurrently.
const ATTEMPTS_MAX: usize = 4;

const INVALID_PATH_HINT: &str = "Invalid path for a versioned K/V secrets engine. See the API docs for the appropriate API endpoints to use. \
                           If using the CLI, use 'kv get' for this operation.";
const MOUNT_ROOT_HINT: &str = "Non-listing operations on the root of a K/V v2 mount are not supported.";

/// The secret that a request targets.
pub(super) struct Target<'a> {
    vault: &'a Vault,
    call: &'a Call,
    environment: String,
    path: String,
    settings: Settings,
}

impl<'a> Target<'a> {
    fn new(vault: &'a Vault, call: &'a Call, location: &Location, path: &str) -> Target<'a> {
        Target {
            vault,
            call,
            environment: location.environment.clone(),
            path: format!("{}{}", location.folder, to_holdfast(path)),
            settings: vault.kv_settings(location),
        }
    }

    /// Targets the secret at a native (already encoded) path of an environment.
    pub(super) fn at(vault: &'a Vault, call: &'a Call, environment: &str, path: &str) -> Target<'a> {
        Target { vault, call, environment: environment.to_owned(), path: path.to_owned(), settings: Settings::default() }
    }

    /// Returns the secret from local state. After a service call, that is at least as recent as the service's response.
    fn stored(&self) -> Option<KvSecret> {
        let env = self.vault.environment(&self.environment)?;
        env.secrets.get(self.path.as_str()).cloned().map(KvSecret::new)
    }

    /// Returns the number of versions removed with the secret's metadata. Vault clients see numbering restart at 1 after them.
    fn version_offset(&self) -> u64 {
        self.stored().map_or(0, |stored| stored.attrs.version_offset)
    }
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Reply, Refusal> {
    if !mount.is_versioned {
        return unversioned::route(vault, call, mount, rest).await;
    }
    match route_v2(vault, call, mount, rest).await {
        // This error explains what is wrong with the path, so only callers who may list something in the mount receive it.
        Err(refusal) if refusal.needs_record && refusal.code == StatusCode::NOT_FOUND => {
            check_may_list(call, &mount.location).await?;
            Err(refusal.recorded())
        }
        result => result,
    }
}

/// Whether a write to this path creates a secret. Deleted and destroyed versions leave its metadata, and so it still exists.
pub(super) fn is_missing(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> bool {
    let path =
        if mount.is_versioned { rest.strip_prefix("data/").or_else(|| rest.strip_prefix("metadata/")) } else { Some(rest) };
    path.is_some_and(|path| !Target::new(vault, call, &mount.location, path).stored().is_some_and(|stored| stored.exists()))
}

/// Rejects a scan of anything but KV secrets, because other handlers would treat it as a list.
pub(super) fn check_scan(vault: &Vault, call: &Call) -> Result<(), Refusal> {
    if !call.is_scan {
        return Ok(());
    }
    let is_other = match call.path.split('/').next().unwrap_or_default() {
        "sys" | "auth" | "cubbyhole" => true,
        first => match vault.mount_of(call, &call.path) {
            Some((mount, _)) => mount.engine().is_some(),
            None => matches!(first, "database" | "identity"),
        },
    };
    if is_other {
        let why = "unsupported operation: only key-value secrets can be scanned, so list this path instead";
        return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, vec![why.to_owned()]));
    }
    Ok(())
}

/// Rejects callers who may not list anything at this location. The request is audited either way.
async fn check_may_list(call: &Call, location: &Location) -> Result<(), Refusal> {
    let environment = location.environment.clone();
    let prefix = location.folder.clone();
    let request = v1::ListRequest { environment, prefix, limit: 1, ..Default::default() };
    client!(call.requester(), secrets_client::SecretsClient).list(request).await?;
    Ok(())
}

async fn route_v2(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Reply, Refusal> {
    let (operation, path) = rest.split_once('/').unwrap_or((rest, ""));
    let is_change = matches!(call.verb, Verb::Write | Verb::Patch);
    if is_change && operation != "config" && (rest.is_empty() || rest.ends_with('/')) {
        return Err(Refusal::invalid("cannot write to a path ending in '/'"));
    }
    let target = Target::new(vault, call, &mount.location, path);
    match (operation, call.verb) {
        ("config", Verb::Read) if path.is_empty() => settings::read(vault, call, &mount.location).await,
        ("config", Verb::Write | Verb::Patch) if path.is_empty() => settings::write(vault, call, &mount.location).await,
        ("metadata", Verb::List) => metadata::list(vault, call, &mount.location, path).await,
        ("detailed-metadata", Verb::List) => metadata::list_in_detail(vault, call, &mount.location, path).await,
        ("data" | "metadata" | "delete" | "undelete" | "destroy", _) if path.is_empty() => {
            Err(Refusal::unsupported_with_hint(MOUNT_ROOT_HINT))
        }
        (_, _) if path.is_empty() => Err(Refusal::unsupported_with_hint(INVALID_PATH_HINT)),
        ("data", Verb::Read) => values::read(&target).await,
        ("data", Verb::Write) => values::write(&target).await,
        ("data", Verb::Patch) => values::patch(&target).await,
        ("data", Verb::Delete) => versions::delete_newest(&target).await,
        ("subkeys", Verb::Read) => values::subkeys(&target).await,
        ("metadata", Verb::Read) => metadata::read(&target).await,
        ("metadata", Verb::Write | Verb::Patch) => metadata::write(&target).await,
        ("metadata", Verb::Delete) => metadata::remove(&target).await,
        ("delete", Verb::Write) => versions::change(&target, versions::Change::Delete).await,
        ("undelete", Verb::Write) => versions::change(&target, versions::Change::Undelete).await,
        ("destroy", Verb::Write) => versions::change(&target, versions::Change::Destroy).await,
        ("data" | "subkeys" | "delete" | "undelete" | "destroy", _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_with_hint(INVALID_PATH_HINT)),
    }
}
