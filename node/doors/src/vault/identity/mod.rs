//! `identity/`: entities, groups, the names that they log in under, and the tokens that say who somebody is.
//!
//! Entities and groups are those of the domain (`node_domain::areas::entities`), where their policies count. This door makes of a request the
//! entries as they shall be, and the domain says whether that is allowed.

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

pub(super) use oidc::{are_own, is_open, key_set, own_keys};

use super::Vault;
use super::call::{Call, Verb};
use super::reply::{Answer, Refusal};
use context::Book;
use scope::Scope;

/// Parts of Vault's `identity/` that have no equal, and what there is instead.
const WITHOUT_EQUAL: [(&str, &str); 3] = [
    ("mfa", "two-factor login is configured per user: run `holdfast user totp`"),
    ("persona", "use identity/entity-alias"),
    ("alias", "use identity/entity-alias"),
];

pub(super) async fn answer(vault: &Vault, call: &Call, rest: &str) -> Result<Answer, Refusal> {
    if call.namespace.is_some() && rest.split('/').next() == Some("oidc") && !is_open(rest) {
        return Err(Refusal::bad("identity tokens have one issuer for the whole cluster: send the request without a namespace"));
    }
    let book = Book { vault, call, scope: Scope::of(call.namespace.as_deref()) };
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    match (parts.as_slice(), call.verb) {
        (["oidc", rest @ ..], _) => oidc::answer(vault, call, rest).await,
        (["lookup", "entity"], Verb::Write) => lookup::entity(&book).await,
        (["lookup", "group"], Verb::Write) => lookup::group(&book).await,
        (["entity", "merge"], Verb::Write) => merge::merge(&book).await,
        (["entity", "batch-delete"], Verb::Write) => entities::delete_all(&book).await,
        (["entity", rest @ ..], _) => entities::answer(&book, rest).await,
        (["group", rest @ ..], _) => groups::answer(&book, rest).await,
        (["entity-alias", rest @ ..], _) => aliases::answer(&book, rest, false).await,
        (["group-alias", rest @ ..], _) => aliases::answer(&book, rest, true).await,
        ([area, ..], _) => match WITHOUT_EQUAL.iter().find(|(name, _)| name == area) {
            Some((name, instead)) => Err(Refusal::bad(format!("identity/{name} is not supported by Holdfast: {instead}"))),
            None => Err(Refusal::unsupported_path()),
        },
        _ => Err(Refusal::unsupported_path()),
    }
}
