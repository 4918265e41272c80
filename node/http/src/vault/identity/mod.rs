//! `identity/`: entities, groups, aliases and identity tokens.
//!
//! Entities and groups belong to the domain (`node_domain::areas::entities`), which applies their policies. This module turns a
//! request into the desired entries, and the domain decides whether the change is allowed.

mod aliases;
mod context;
mod entities;
mod groups;
mod lookup;
mod merge;
mod oidc;
mod response;
mod scope;

pub use oidc::template::check as check_identity_template;

pub(super) use oidc::{is_own_jwks_url, is_public, key_set, own_jwks_url};

use super::Vault;
use super::call::{Call, Verb};
use super::reply::{Refusal, Reply};
use context::IdentityContext;
use scope::Scope;

/// Unsupported parts of Vault's `identity/`, each with its alternative.
const UNSUPPORTED: [(&str, &str); 3] = [
    ("mfa", "two-factor login is configured per user: run `holdfast user totp`"),
    ("persona", "use identity/entity-alias"),
    ("alias", "use identity/entity-alias"),
];

pub(super) async fn route(vault: &Vault, call: &Call, rest: &str) -> Result<Reply, Refusal> {
    if call.namespace.is_some() && rest.split('/').next() == Some("oidc") && !is_public(rest) {
        return Err(Refusal::invalid(
            "identity tokens have one issuer for the whole cluster: send the request without a namespace",
        ));
    }
    let ctx = IdentityContext { vault, call, scope: Scope::new(call.namespace.as_deref()) };
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    match (parts.as_slice(), call.verb) {
        (["oidc", rest @ ..], _) => oidc::route(vault, call, rest).await,
        (["lookup", "entity"], Verb::Write) => lookup::entity(&ctx).await,
        (["lookup", "group"], Verb::Write) => lookup::group(&ctx).await,
        (["entity", "merge"], Verb::Write) => merge::merge(&ctx).await,
        (["entity", "batch-delete"], Verb::Write) => entities::batch_delete(&ctx).await,
        (["entity", rest @ ..], _) => entities::route(&ctx, rest).await,
        (["group", rest @ ..], _) => groups::route(&ctx, rest).await,
        (["entity-alias", rest @ ..], _) => aliases::route(&ctx, rest, false).await,
        (["group-alias", rest @ ..], _) => aliases::route(&ctx, rest, true).await,
        ([area, ..], _) => match UNSUPPORTED.iter().find(|(name, _)| name == area) {
            Some((name, instead)) => Err(Refusal::invalid(format!("identity/{name} is not supported by Holdfast: {instead}"))),
            None => Err(Refusal::unsupported_path()),
        },
        _ => Err(Refusal::unsupported_path()),
    }
}
