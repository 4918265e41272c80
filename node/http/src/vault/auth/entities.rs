//! Links logins to entities. Each login has one alias name at its mount: a user's name, a machine's role id, or a name from the
//! JWT or certificate. The first login creates an entity with that alias.

use super::{Mount, is_from_login, token_policies};
use crate::vault::Vault;
use crate::vault::mounts::accessor;
use crate::vault::reply::Refusal;
use node_core::status::Refused;
use node_domain::Command;
use node_domain::RejectionKind;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::entities::{AliasLogin, EntitiesSystemCommand, EntityId};
use node_domain::command::SystemCommand;
use node_domain::identity::{TokenAttributes, certificate_principal};
use node_domain::ids::{Accessor, IdentityName, PrincipalName};
use proto::v1;
use serde_json::{Value, json};
use std::time::Duration;
use uuid::Uuid;

/// Timeout for committing the link to an entity.
const TIMEOUT: Duration = Duration::from_secs(10);

impl Mount<'_> {
    /// Returns the mount accessor, by which aliases refer to the mount.
    pub(super) fn accessor(&self) -> String {
        accessor(self.kind.word(), &format!("auth/{}/", self.path))
    }
}

/// Links a new login to the entity with the alias `name` at `mount`, creating it if needed. `mount` is the one that owns the
/// user, machine or role, which may differ from the request's path.
pub(super) async fn link_entity(vault: &Vault, mount: &Mount<'_>, token: &v1::Token, name: &str) -> Result<(), Refusal> {
    match PrincipalName::parse(&token.principal) {
        Ok(principal) => link_principal(vault, mount, principal, name).await,
        Err(_) => Ok(()),
    }
}

/// Like `link_entity`, for a principal.
pub(super) async fn link_principal(
    vault: &Vault,
    mount: &Mount<'_>,
    principal: PrincipalName,
    name: &str,
) -> Result<(), Refusal> {
    let view = vault.services.view();
    // A login with a profile was already linked to its entity by the login command.
    if name.is_empty() || view.state.areas().people.profile(&principal).is_some() {
        return Ok(());
    }
    let entities = &view.state.areas().entities;
    let mount = mount.accessor();
    let current = entities.alias_for(&principal);
    let wanted = entities.alias_at(false, &mount, name);
    if let Some((entry, alias)) = current {
        let is_same = wanted.is_some_and(|(wanted, _)| wanted.id == entry.id);
        // While a mount is being reconfigured, its issuers briefly lack its keys and yield no alias names. Keep the existing
        // alias.
        let is_nameless = wanted.is_none() && name == principal.as_str() && name.starts_with("jwt/");
        if is_same || (alias.mount == mount && (is_nameless || is_cert_principal(&principal, &alias.name))) {
            return Ok(());
        }
    }
    let ids = [(); 2].map(|()| EntityId(Uuid::new_v4().into_bytes()));
    let link = EntitiesSystemCommand::Meet(AliasLogin { principal, mount, name: name.to_owned(), ids });
    let command = Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Entities(link))));
    let outcome = vault.services.submit_system("login", command, TIMEOUT).await.map_err(Refused::from)?;
    match outcome.0.answer {
        // If another node was faster, a limit is reached or the name is invalid, the login proceeds without a new link.
        Ok(_) => Ok(()),
        Err(rejection) if matches!(rejection.kind(), RejectionKind::Exists | RejectionKind::Limit | RejectionKind::Invalid) => {
            Ok(())
        }
        Err(rejection) => Err(Refused::from(rejection).into()),
    }
}

/// Whether `principal` is the principal for a certificate with this name. Names that are too long or contain invalid characters
/// are rewritten in principals.
fn is_cert_principal(principal: &PrincipalName, name: &str) -> bool {
    let role = principal.as_str().strip_prefix("cert/").and_then(|rest| rest.split('/').next());
    let role = role.and_then(|role| IdentityName::parse(role).ok());
    role.and_then(|role| certificate_principal(&role, name).ok()).is_some_and(|derived| derived == *principal)
}

/// Token details that Vault returns and [`v1::Token`] lacks: the holder's entity, that entity's policies, and the attributes set
/// at creation.
pub(super) struct TokenDetails {
    pub(super) entity: String,
    pub(super) policies: Vec<String>,
    pub(super) attrs: Option<TokenAttributes>,
    pub(super) is_periodic: bool,
    /// Whether Vault would extend the token, but Holdfast does not.
    pub(super) needs_new_login: bool,
}

impl TokenDetails {
    pub(super) fn load(vault: &Vault, token: &v1::Token) -> TokenDetails {
        let view = vault.services.view();
        let entities = &view.state.areas().entities;
        let accessor = Accessor::parse(&token.accessor).ok();
        let mut attrs = accessor.and_then(|accessor| view.state.identity().token_attributes(&accessor).cloned());
        if let Some(attrs) = &mut attrs {
            attrs.metadata.remove(TokenAttributes::PERIODIC);
            attrs.metadata.remove(TokenAttributes::INHERITED);
        }
        let stored = accessor.and_then(|accessor| view.state.token_by_accessor(&accessor));
        let is_periodic = stored.is_some_and(|token| view.state.is_periodic(token));
        let needs_new_login = stored.is_some_and(|token| view.state.needs_new_login(token));
        let principal = PrincipalName::parse(&token.principal).ok().filter(|_| is_from_login(token));
        let principal = principal.or_else(|| attrs.as_ref()?.holder.clone());
        let Some((entry, _)) = principal.and_then(|principal| entities.entity_for(&principal)) else {
            return TokenDetails { entity: String::new(), policies: Vec::new(), attrs, is_periodic, needs_new_login };
        };
        let policies = entities.policies_of(entry.id).iter().map(ToString::to_string).collect();
        TokenDetails { entity: Uuid::from_bytes(entry.id.0).to_string(), policies, attrs, is_periodic, needs_new_login }
    }

    /// Adds these details to an `auth` object or a lookup response.
    pub(super) fn add_to(self, data: &mut Value, token: &v1::Token) {
        data["entity_id"] = self.entity.into();
        if self.needs_new_login {
            data["renewable"] = false.into();
        }
        if let Some(attrs) = &self.attrs {
            add_attributes(data, attrs);
        }
        if !self.policies.is_empty() {
            let mut all = token_policies(token, self.attrs.as_ref());
            all.extend(self.policies.iter().cloned());
            all.sort();
            all.dedup();
            data["identity_policies"] = json!(self.policies);
            if data.get("token_policies").is_some() {
                data["policies"] = all.into();
            }
        }
    }
}

/// Adds a token's attributes to a response. Login and lookup responses use different field names.
fn add_attributes(data: &mut Value, attrs: &TokenAttributes) {
    let has = |data: &Value, name: &str| data.get(name).is_some();
    for name in ["meta", "metadata"] {
        if has(data, name) && !attrs.metadata.is_empty() {
            data[name] = json!(attrs.metadata);
        }
    }
    for name in ["type", "token_type"] {
        if has(data, name) && attrs.is_batch {
            data[name] = "batch".into();
        }
    }
    if attrs.is_batch {
        data["accessor"] = "".into();
        data["renewable"] = false.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_alias_of_a_certificate_has_the_name_that_it_shows() {
        let role = IdentityName::parse("people").unwrap();
        let ana = certificate_principal(&role, "Ana Maria").unwrap();
        assert!(is_cert_principal(&ana, "Ana Maria") && !is_cert_principal(&ana, "Ana-Maria"), "{ana}");
        assert!(!is_cert_principal(&PrincipalName::parse("ana").unwrap(), "ana"));
    }
}
