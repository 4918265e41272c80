//! Derives the entity alias name of an external login, from a JWT claim or the name in a certificate.

use super::{ROLES, stored_roles};
use crate::vault::Vault;
use crate::vault::auth::Mount;
use crate::vault::auth::tokens::login_role;
use crate::vault::settings_store::Entry;
use node_domain::State;
use node_domain::auth_type::AuthType;
use node_domain::identity::{Issuer, certificate_principal, jwt_principal};
use node_domain::ids::{Accessor, IdentityName, PrincipalName};
pub(super) use node_services::authn::user_claim::is_reserved_name;
use node_services::authn::user_claim::{SUBJECT, alias_name, is_identity_claim};
use proto::v1;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Key in a role's entry: its `user_claim`, or for Kubernetes its `alias_name_source`.
pub(super) const ALIAS_SOURCE: &str = "named_by";

/// Returns the mount and the alias name of a new login. `role_entry` looks up a role by `mount/role`. `claims` is empty for a
/// certificate login.
///
/// Both come from the role that was used, not from the request's path, so that all names at a mount come from the same issuer. If
/// the role belongs to no mount, the alias is the principal's name, which includes the role.
pub(super) fn login_alias<'a>(
    role_entry: impl Fn(&str) -> Option<Entry>,
    mounts: &'a BTreeMap<String, Entry>,
    token: &'a v1::Token,
    claims: &Map<String, Value>,
) -> (Mount<'a>, String) {
    let (mount, role) = login_role(mounts, token);
    let entry_at = |path: &str| role_entry(&format!("{path}/{role}"));
    // Roles of `jwt/` and `kubernetes/` have no prefix, so only their entry shows which mount they belong to.
    let is_kubernetes = mount.path == "jwt" && entry_at("jwt").is_none() && entry_at("kubernetes").is_some();
    let mount = if is_kubernetes { Mount { kind: AuthType::Kubernetes, path: "kubernetes" } } else { mount };
    let alias = entry_at(mount.path)
        .and_then(|entry| name_from_claims(mount.kind, &entry, token, claims))
        .filter(|name| !is_reserved_name(name));
    (mount, alias.unwrap_or_else(|| token.principal.clone()))
}

/// Returns the issuer that a token logged in with. Changing an issuer's keys revokes its tokens, so while the token exists, the
/// issuer has the keys that verified the login.
pub(super) fn token_issuer<'a>(state: &'a State, token: &v1::Token) -> Option<&'a Issuer> {
    let login = state.token_by_accessor(&Accessor::parse(&token.accessor).ok()?)?;
    let issuer = login.principal.as_str().strip_prefix("jwt/")?.split('/').next()?;
    state.identity().issuer(&IdentityName::parse(issuer).ok()?)
}

/// Returns a warning if a role's `user_claim` is not a stable identifier of the user.
pub(super) fn claim_warning(claim: &str) -> Option<String> {
    let is_unstable = !claim.is_empty() && !is_identity_claim(claim);
    is_unstable
        .then(|| format!("{claim:?} can differ between tokens with the same subject, so aliases with such names match no user"))
}

/// Whether the mount has any entity alias. Only then does the `user_claim` of its roles matter.
pub(super) fn has_aliases(vault: &Vault, mount: &Mount<'_>) -> bool {
    let view = vault.services.view();
    let accessor = mount.accessor();
    view.state.areas().entities.entries().any(|entry| entry.alias().is_some_and(|alias| alias.mount == accessor))
}

/// Returns the warning for an alias written at a mount where some role has an unstable `user_claim`.
pub(in crate::vault::auth) fn warning_for_alias(vault: &Vault, mount: &Mount<'_>) -> Option<String> {
    // Kubernetes roles have no configurable `user_claim`.
    if mount.kind == AuthType::Kubernetes {
        return None;
    }
    let alias_source = |role: String| vault.entry(ROLES, &format!("{}/{role}", mount.path))?.remove(ALIAS_SOURCE);
    stored_roles(vault, mount).into_iter().filter_map(alias_source).find_map(|claim| claim_warning(&claim))
}

/// Returns the alias name of a login, or `None` if the token lacks the role's claim or the claim does not identify the user. It
/// does not fall back to the subject, which could be another user's alias name.
fn name_from_claims(kind: AuthType, role: &Entry, token: &v1::Token, claims: &Map<String, Value>) -> Option<String> {
    if kind == AuthType::Cert {
        return token.principal.splitn(3, '/').nth(2).map(str::to_owned);
    }
    let value = match (kind, role.get(ALIAS_SOURCE).map_or("", String::as_str)) {
        (AuthType::Aws, _) => claims.get("canonical_arn"),
        (AuthType::Kubernetes, "serviceaccount_name") => {
            let subject = claims.get(SUBJECT)?.as_str()?;
            return Some(subject.trim_start_matches("system:serviceaccount:").replacen(':', "/", 1));
        }
        (AuthType::Kubernetes, _) => node_services::authn::jwt::claim(claims, "/kubernetes.io/serviceaccount/uid"),
        (_, claim) => return alias_name(claim, claims),
    };
    value?.as_str().map(str::to_owned)
}

/// Returns the principals that log in under this alias name with the existing roles. For a JWT role whose `user_claim` is not the
/// subject, the principal is only known at login.
pub(in crate::vault::auth) fn alias_principals(vault: &Vault, mount: &Mount<'_>, name: &str) -> Vec<PrincipalName> {
    if is_reserved_name(name) {
        return PrincipalName::parse(name).into_iter().collect();
    }
    let view = vault.services.view();
    // An inactive role will get its mount's keys when it is activated.
    let belongs_to_mount = |role: &str| {
        let name = IdentityName::parse(&mount.identity(role)).ok();
        let issuer = name.and_then(|name| view.state.identity().issuer(&name));
        issuer.is_none_or(|issuer| view.state.is_issuer_of(&mount.accessor(), issuer))
    };
    let is_predictable = |role: &String| {
        let entry = vault.entry(ROLES, &format!("{}/{role}", mount.path)).unwrap_or_default();
        let is_by_subject = || entry.get(ALIAS_SOURCE).is_some_and(|claim| claim == SUBJECT);
        mount.kind == AuthType::Cert || ((mount.kind == AuthType::Aws || is_by_subject()) && belongs_to_mount(role))
    };
    let principal = |role: String| {
        let role = IdentityName::parse(&mount.identity(&role)).ok()?;
        if mount.kind == AuthType::Cert { certificate_principal(&role, name).ok() } else { jwt_principal(&role, name).ok() }
    };
    stored_roles(vault, mount).into_iter().filter(is_predictable).filter_map(principal).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::settings_store::entry;
    use serde_json::json;

    #[test]
    fn a_login_alias_belongs_to_the_mount_of_its_role_and_never_to_another_issuer() {
        let mounts = [("ci/prod", "jwt"), ("jwt", "jwt"), ("kubernetes", "kubernetes"), ("oidc", "oidc")];
        let logins = BTreeMap::from(mounts.map(|(path, kind)| (path.to_owned(), entry([("type", kind.to_owned())]))));
        let roles = ["ci/prod/app", "jwt/deploy", "kubernetes/web", "oidc/people"];
        let claim = |role: &str| if role.starts_with("kubernetes") { "serviceaccount_name" } else { SUBJECT };
        let kept = |role: &str| roles.contains(&role).then(|| entry([(ALIAS_SOURCE, claim(role).to_owned())]));
        let claims = |subject: &str| Map::from_iter([(SUBJECT.to_owned(), Value::from(subject))]);
        for (principal, subject, path, name) in [
            ("jwt/deploy/ana", "ana", "jwt", "ana"),
            ("jwt/web/ana", "ana", "kubernetes", "ana"),
            ("jwt/ci.prod.app/ana", "ana", "ci/prod", "ana"),
            ("jwt/oidc.people/ana", "ana", "oidc", "ana"),
            ("jwt/idp/ana", "ana", "jwt", "jwt/idp/ana"),
            ("jwt/deploy/JWT/idp/ana", "JWT/idp/ana", "jwt", "jwt/deploy/JWT/idp/ana"),
        ] {
            let token = v1::Token { login: "jwt".into(), principal: principal.into(), ..v1::Token::default() };
            let (mount, known) = login_alias(kept, &logins, &token, &claims(subject));
            assert_eq!((mount.path, known.as_str()), (path, name), "{principal}");
        }
    }

    #[test]
    fn a_role_claim_names_the_alias_only_if_all_tokens_of_the_subject_share_it() {
        let claims = json!({
            "sub": "system:serviceaccount:shop:web",
            "email": "ana@example.org",
            "actor": "ana",
            "kubernetes.io": { "serviceaccount": { "uid": "7f" } },
        });
        let claims = claims.as_object().unwrap();
        let token = v1::Token { principal: "cert/ci/spiffe://shop/web".into(), ..v1::Token::default() };
        for (kind, named_by, name) in [
            ("jwt", "email", Some("ana@example.org")),
            ("jwt", "", Some("system:serviceaccount:shop:web")),
            ("jwt", "name", None),
            ("jwt", "actor", None),
            ("jwt", "/actor", None),
            ("jwt", "/kubernetes.io/serviceaccount/uid", Some("7f")),
            ("kubernetes", "", Some("7f")),
            ("kubernetes", "serviceaccount_name", Some("shop/web")),
            ("cert", "", Some("spiffe://shop/web")),
        ] {
            let found =
                name_from_claims(AuthType::parse(kind).unwrap(), &entry([(ALIAS_SOURCE, named_by.to_owned())]), &token, claims);
            assert_eq!(found.as_deref(), name, "{kind} {named_by}");
        }
        assert!(claim_warning("actor").is_some() && claim_warning("email").is_none() && claim_warning("").is_none());
    }
}
