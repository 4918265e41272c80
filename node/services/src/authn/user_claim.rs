//! The name by which a `jwt` or `oidc` mount knows a user: the value of the role's `user_claim`.

use super::jwt::claim;
use serde_json::{Map, Value};

/// The claim that identifies a user in the journal.
pub const SUBJECT: &str = "sub";

/// Claims that are the same in all tokens with one subject: names of people, and what a job or a program belongs to.
///
/// Entities are looked up by subject. The user who started a CI job does not qualify, because all jobs on a branch share one
/// subject.
const IDENTITY_CLAIMS: [&str; 26] = [
    SUBJECT,
    "email",
    "name",
    "nickname",
    "oid",
    "phone_number",
    "preferred_username",
    "uid",
    "unique_name",
    "upn",
    "username",
    "kubernetes.io/namespace",
    "kubernetes.io/serviceaccount/name",
    "kubernetes.io/serviceaccount/uid",
    "namespace_id",
    "namespace_path",
    "project_id",
    "project_path",
    "repository",
    "repository_id",
    "repository_owner",
    "repository_owner_id",
    "terraform_full_workspace",
    "terraform_project_id",
    "terraform_workspace_id",
    "terraform_workspace_name",
];

/// Returns the value of `user_claim`, which defaults to `sub` if empty. Returns `None` if the token lacks the claim, or the claim
/// does not identify a user.
#[must_use]
pub fn alias_name(user_claim: &str, claims: &Map<String, Value>) -> Option<String> {
    let name = Some(if user_claim.is_empty() { SUBJECT } else { user_claim }).filter(|name| is_identity_claim(name))?;
    claim(claims, name)?.as_str().map(str::to_owned)
}

/// Whether a name has a prefix that the journal uses for JWT or certificate logins. No claim may supply such a name. Aliases are
/// case-insensitive, so this check is too.
#[must_use]
pub fn is_reserved_name(name: &str) -> bool {
    let name = name.to_lowercase();
    ["cert/", "jwt/"].iter().any(|prefix| name.starts_with(prefix))
}

/// Whether a claim, or a JSON pointer to one, identifies the token's subject.
#[must_use]
pub fn is_identity_claim(claim: &str) -> bool {
    IDENTITY_CLAIMS.contains(&claim.strip_prefix('/').unwrap_or(claim))
}
