//! `identity/oidc/`: signed identity tokens for services that trust this cluster.
//!
//! Signing keys are transit keys in the environment `vault`, and never leave the node. Key and role settings are stored in the
//! same environment. Permission to read a role allows requesting its tokens, and that read is audited.

mod discovery;
mod keys;
mod roles;
mod settings;
pub(super) mod template;
mod tokens;

pub(in crate::vault) use discovery::{is_own_jwks_url, key_set, own_jwks_url};

use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::entry;
use serde_json::json;

/// Kind and name of the settings entry that stores the issuer URL.
const KIND: &str = "oidc";
const CONFIG: &str = "config";

/// Whether the path needs no authentication. Services that verify identity tokens have no Holdfast token.
pub(in crate::vault) fn is_public(path: &str) -> bool {
    path.strip_prefix("oidc/.well-known/").is_some_and(|file| [discovery::CONFIGURATION, discovery::KEYS].contains(&file))
}

pub(super) async fn route(vault: &Vault, call: &Call, rest: &[&str]) -> Result<Reply, Refusal> {
    match (rest, call.verb) {
        ([".well-known", discovery::CONFIGURATION], Verb::Read) => discovery::configuration(vault),
        ([".well-known", discovery::KEYS], Verb::Read) => Ok(discovery::keys(vault, call)),
        (["config"], Verb::Read) => {
            vault.authenticate(call).await?;
            Ok(Reply::data(json!({ "issuer": configured_issuer(vault) })))
        }
        (["config"], Verb::Write) => configure(vault, call).await,
        (["key"], Verb::List) => keys::list(vault, call).await,
        (["key", name], Verb::Read) => keys::read(vault, call, name).await,
        (["key", name], Verb::Write) => keys::write(vault, call, name).await,
        (["key", name], Verb::Delete) => keys::delete(vault, call, name).await,
        (["key", name, "rotate"], Verb::Write) => keys::rotate(vault, call, name).await,
        (["role"], Verb::List) => roles::list(vault, call).await,
        (["role", name], Verb::Read) => roles::read(vault, call, name).await,
        (["role", name], Verb::Write) => roles::write(vault, call, name).await,
        (["role", name], Verb::Delete) => roles::delete(vault, call, name).await,
        (["token", role], Verb::Read) => tokens::sign(vault, call, role).await,
        (["introspect"], Verb::Write) => tokens::introspect(vault, call).await,
        (["provider" | "client" | "scope" | "assignment", ..], _) => Err(Refusal::invalid(
            "Holdfast cannot act as an OIDC provider for browser logins: use identity/oidc/token to sign tokens",
        )),
        (["config" | "key" | "role" | "token" | "introspect", ..], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Returns the configured base URL of the issuer, or an empty string.
fn configured_issuer(vault: &Vault) -> String {
    vault.entry(KIND, CONFIG).and_then(|mut config| config.remove("issuer")).unwrap_or_default()
}

/// Returns the `iss` claim. It must be configured, because no single node's address is valid for the tokens of all nodes.
fn issuer(vault: &Vault) -> Result<String, Refusal> {
    let address = configured_issuer(vault);
    if address.is_empty() {
        let why = "no issuer is set: set the URL at which services reach this cluster, as in `vault write identity/oidc/config \
             issuer=https://vault.example.org:8200`";
        return Err(Refusal::invalid(why).recorded());
    }
    Ok(format!("{address}/v1/identity/oidc"))
}

async fn configure(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let Some(issuer) = call.text("issuer")? else { return vault.authenticate(call).await.map(|_| Reply::NoContent) };
    let is_origin = |text: &str| {
        let parsed = url::Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()) && url.has_host());
        // Allow only a scheme, a host and a port.
        parsed.is_some() && !text.contains(['?', '#', '@']) && text.matches('/').count() == 2
    };
    if !issuer.is_empty() && !is_origin(&issuer) {
        let why = "invalid issuer, which must include only a scheme, host, and optional port (e.g. https://example.com:8200)";
        return Err(Refusal::invalid(why));
    }
    let is_set = !issuer.is_empty();
    // `kind` keeps the entry from being empty, so that it is stored.
    vault.put_entry(call, KIND, CONFIG, entry([("kind", CONFIG.to_owned()), ("issuer", issuer)]), "").await?;
    if !is_set {
        return Ok(Reply::NoContent);
    }
    let warning =
        "services that verify tokens must be able to reach the issuer at this URL; tokens signed earlier still name the old \
         issuer"
            .to_owned();
    Ok(Reply::done(vec![warning]))
}
