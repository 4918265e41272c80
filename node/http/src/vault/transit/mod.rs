//! Vault's `transit` engine (encryption as a service), backed by the `Transit` service. Each mount is a folder of its keys.

mod encryption;
mod export;
mod import;
mod keys;
mod signing;
mod tools;

pub(super) use keys::remove_all;

use super::call::{Call, Verb};
use super::mounts::Mount;
use super::paths::{to_holdfast, to_vault};
use super::reply::{Refusal, Reply};
use super::settings_store::{Entry, number};
use super::{Vault, client};
use node_domain::areas::transit::TransitKey;
use node_domain::ids::{EnvironmentName, SecretPath};
use proto::v1;
use serde_json::json;
use std::sync::Arc;

/// The mount setting that stores the size from `cache-config`.
const CACHE_SIZE: &str = "cache_size";

/// The context of a request to one transit mount.
struct TransitContext<'a> {
    vault: &'a Vault,
    call: &'a Call,
    environment: String,
    /// The path prefix of the mount's keys within the environment: empty, or ending in `/`.
    folder: String,
}

type TransitClient = v1::transit_client::TransitClient<crate::in_process::Requester>;

impl<'a> TransitContext<'a> {
    fn new(vault: &'a Vault, call: &'a Call, mount: &Mount) -> TransitContext<'a> {
        TransitContext { vault, call, environment: mount.location.environment.clone(), folder: mount.engine_folder().to_owned() }
    }

    fn service(&self) -> TransitClient {
        client!(self.call.requester(), transit_client::TransitClient)
    }

    /// Converts a Vault key name to its Holdfast path.
    fn key_path(&self, name: &str) -> String {
        format!("{}{}", self.folder, to_holdfast(name))
    }

    /// Converts a Holdfast key path to its Vault name.
    fn key_name(&self, path: &str) -> String {
        to_vault(path.strip_prefix(&self.folder).unwrap_or(path))
    }

    /// Looks up a key in this node's state, which is at least as new as any earlier service response.
    fn local_key(&self, path: &str) -> Option<Arc<TransitKey>> {
        let environment = EnvironmentName::parse(&self.environment).ok()?;
        let path = SecretPath::parse(path).ok()?;
        self.vault.services.view().state.areas().transit.key(&environment, &path).cloned()
    }

    fn key_request(&self, name: &str) -> v1::TransitKeyRequest {
        v1::TransitKeyRequest { environment: self.environment.clone(), name: self.key_path(name) }
    }
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Reply, Refusal> {
    let ctx = TransitContext::new(vault, call, mount);
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    declare_item_fields(call, parts[0]);
    match (parts.as_slice(), call.verb) {
        (["keys"], Verb::List) => keys::list(&ctx).await,
        (["keys", name], Verb::Read) => keys::read(&ctx, name).await,
        (["keys", name], Verb::Write) => keys::create(&ctx, name).await,
        (["keys", name], Verb::Delete) => keys::delete(&ctx, name).await,
        (["keys", name, "config"], Verb::Write) => keys::configure(&ctx, name).await,
        (["keys", name, "rotate"], Verb::Write) => keys::rotate(&ctx, name).await,
        (["keys", name, "trim"], Verb::Write) => keys::trim(&ctx, name).await,
        (["keys", name, "import"], Verb::Write) => import::import(&ctx, name).await,
        (["keys", name, "import_version"], Verb::Write) => import::import_version(&ctx, name).await,
        (["wrapping_key"], Verb::Read) => import::wrapping_key(&ctx).await,
        (["encrypt", name], Verb::Write) => encryption::encrypt(&ctx, name).await,
        (["decrypt", name], Verb::Write) => encryption::decrypt(&ctx, name).await,
        (["rewrap", name], Verb::Write) => encryption::rewrap(&ctx, name).await,
        (["datakey", form, name], Verb::Write) => encryption::data_key(&ctx, form, name).await,
        (["sign", name], Verb::Write) => signing::sign(&ctx, name, "").await,
        (["sign", name, hash], Verb::Write) => signing::sign(&ctx, name, hash).await,
        (["hmac", name], Verb::Write) => signing::hmac(&ctx, name, "").await,
        (["hmac", name, hash], Verb::Write) => signing::hmac(&ctx, name, hash).await,
        (["verify", name], Verb::Write) => signing::verify(&ctx, name, "").await,
        (["verify", name, hash], Verb::Write) => signing::verify(&ctx, name, hash).await,
        (["export", part, name], Verb::Read) => export::export(&ctx, part, name, "").await,
        (["export", part, name, version], Verb::Read) => export::export(&ctx, part, name, version).await,
        (["backup", name], Verb::Read) => export::backup(&ctx, name).await,
        (["restore"], Verb::Write) => export::restore(&ctx, "").await,
        (["restore", name], Verb::Write) => export::restore(&ctx, name).await,
        (["hash" | "random", ..], Verb::Write) => tools(vault, call, rest).await,
        (["cache-config"], Verb::Read | Verb::Write) => cache_config(vault, call, mount).await,
        (["keys" | "encrypt" | "decrypt" | "rewrap" | "sign" | "verify" | "hmac" | "export" | "backup", ..], _) => {
            Err(Refusal::unsupported_operation())
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Serves `cache-config`. The size is stored but has no effect, because all keys are held in memory.
async fn cache_config(vault: &Vault, call: &Call, mount: &Mount) -> Result<Reply, Refusal> {
    if call.verb == Verb::Read {
        vault.authenticate(call).await?;
        return Ok(Reply::data(json!({ "size": number(&mount.entry, CACHE_SIZE) })));
    }
    let size = call.number("size")?.unwrap_or(0);
    if (1..10).contains(&size) {
        return Err(Refusal::invalid("size must be 0 or a value greater or equal to 10"));
    }
    let change = |mut settings: Entry| {
        settings.insert(CACHE_SIZE.to_owned(), size.to_string());
        Ok(settings)
    };
    vault.change_settings(call, mount, change).await?;
    if size > 0 {
        call.warn("size is stored but has no effect: all keys are held in memory");
    }
    Ok(Reply::data(json!({ "size": size })))
}

/// Routes the operations that need no key. They are also served under `sys/tools/`.
pub(super) async fn tools(vault: &Vault, call: &Call, rest: &str) -> Result<Reply, Refusal> {
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    match parts.as_slice() {
        ["hash", rest @ ..] => tools::hash(vault, call, rest.first().copied()).await,
        ["random", rest @ ..] => tools::random(vault, call, rest).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Declares the fields that an operation reads from each item of `batch_input`, or from the request itself if it is no batch.
fn declare_item_fields(call: &Call, operation: &str) {
    let used: &[&str] = match operation {
        "encrypt" => &["plaintext", "context", "associated_data", "key_version", "reference"],
        "decrypt" | "rewrap" => &["ciphertext", "context", "associated_data", "key_version", "reference"],
        "sign" | "hmac" => &["input", "context", "reference"],
        "verify" => &["input", "context", "signature", "hmac", "reference"],
        _ => return,
    };
    if call.body.get("batch_input").is_some_and(|batch| !batch.is_null()) {
        call.mark_nested_read("batch_input", used);
        // Mark it as used now, because the handler reads it only if an item fails.
        call.mark_read("partial_failure_response_code");
    } else {
        used.iter().filter(|name| call.body.contains_key(**name)).for_each(|name| call.mark_read(name));
    }
}
