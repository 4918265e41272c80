//! Whom logins belong to. A mount knows everybody by one name: a user by his own, a machine by its role id, others by what their token or
//! certificate says. Under that name there is an entity from the first login on.

use super::{Mount, is_of_login, policies};
use crate::vault::Vault;
use crate::vault::mounts::accessor;
use crate::vault::reply::Refusal;
use node_core::status::Refused;
use node_domain::Command;
use node_domain::Rejection;
use node_domain::areas::AreaUpkeep;
use node_domain::areas::entities::{EntitiesUpkeep, EntityId, Meeting};
use node_domain::command::Upkeep;
use node_domain::identity::{TokenNote, certificate_principal};
use node_domain::ids::{Accessor, IdentityName, PrincipalName};
use node_domain::operation::ENTITIES_LEVEL;
use proto::v1;
use serde_json::{Value, json};
use std::time::Duration;
use uuid::Uuid;

/// How long the cluster may take to remember a name.
const PATIENCE: Duration = Duration::from_secs(10);

impl Mount<'_> {
    /// The text by which aliases name the mount.
    pub(super) fn accessor(&self) -> String {
        accessor(self.kind, &format!("auth/{}/", self.path))
    }
}

/// Makes sure that somebody who has just logged in belongs to the entity with his alias: `name` at `mount`. This is the mount of
/// his user, machine or role, which need not be the one in the path of the request.
pub(super) async fn meet(vault: &Vault, mount: &Mount<'_>, token: &v1::Token, name: &str) -> Result<(), Refusal> {
    match PrincipalName::parse(&token.principal) {
        Ok(principal) => meet_as(vault, mount, principal, name).await,
        Err(_) => Ok(()),
    }
}

/// As `meet`, for somebody by his name in the journal.
pub(super) async fn meet_as(vault: &Vault, mount: &Mount<'_>, principal: PrincipalName, name: &str) -> Result<(), Refusal> {
    let view = vault.door.view();
    // A login with a profile was tied to its entity by its own decision.
    if name.is_empty() || view.state.members().level() < ENTITIES_LEVEL || view.state.areas().people.profile(&principal).is_some()
    {
        return Ok(());
    }
    let entities = &view.state.areas().entities;
    let mount = mount.accessor();
    let (own, wanted) = (entities.login_of(&principal), entities.login(false, &mount, name));
    if let Some((entry, alias)) = own {
        let is_same = wanted.is_some_and(|(wanted, _)| wanted.id == entry.id);
        // While the settings of a mount change, its issuers lack its keys for a moment, and give nobody a name there. Whoever has one keeps it.
        let is_nameless = wanted.is_none() && name == principal.as_str() && name.starts_with("jwt/");
        if is_same || (alias.mount == mount && (is_nameless || is_spelt(&principal, &alias.name))) {
            return Ok(());
        }
    }
    let ids = [(); 2].map(|()| EntityId(Uuid::new_v4().into_bytes()));
    let meeting = EntitiesUpkeep::Meet(Meeting { principal, mount, name: name.to_owned(), ids });
    let command = Command::Upkeep(Box::new(Upkeep::Area(AreaUpkeep::Entities(meeting))));
    let met = vault.door.submit_own("login", command, PATIENCE).await.map_err(Refused::from)?;
    match met.0.answer {
        // Another node was faster; or there is no room for one more, or none for such a name: he goes without.
        Ok(_) | Err(Rejection::Exists { .. } | Rejection::Limit(_) | Rejection::Invalid(_)) => Ok(()),
        Err(rejection) => Err(Refused::from(rejection).into()),
    }
}

/// Whether `principal` is the journal's name for a certificate with the name `shown`. The journal changes names that are too long
/// or have signs that it does not allow.
fn is_spelt(principal: &PrincipalName, shown: &str) -> bool {
    let role = principal.as_str().strip_prefix("cert/").and_then(|rest| rest.split('/').next());
    let role = role.and_then(|role| IdentityName::parse(role).ok());
    role.and_then(|role| certificate_principal(&role, shown).ok()).is_some_and(|spelt| spelt == *principal)
}

/// What Vault shows of a token and [`v1::Token`] does not have: the entity of its holder, the policies of that entity, and the
/// note of its maker.
pub(super) struct Holder {
    pub(super) entity: String,
    pub(super) policies: Vec<String>,
    pub(super) note: Option<TokenNote>,
    pub(super) is_periodic: bool,
    /// Whether Vault would extend the token, but Holdfast does not.
    pub(super) needs_new_login: bool,
}

impl Holder {
    pub(super) fn of(vault: &Vault, token: &v1::Token) -> Holder {
        let view = vault.door.view();
        let entities = &view.state.areas().entities;
        let accessor = Accessor::parse(&token.accessor).ok();
        let mut note = accessor.and_then(|accessor| view.state.identity().token_note(&accessor).cloned());
        if let Some(note) = &mut note {
            note.metadata.remove(TokenNote::PERIODIC);
        }
        let stored = accessor.and_then(|accessor| view.state.token_by_accessor(&accessor));
        let is_periodic = stored.is_some_and(|token| view.state.is_periodic(token));
        let needs_new_login = stored.is_some_and(|token| view.state.needs_new_login(token));
        let principal = PrincipalName::parse(&token.principal).ok().filter(|_| is_of_login(token));
        let principal = principal.or_else(|| note.as_ref()?.holder.clone());
        let Some((entry, _)) = principal.and_then(|principal| entities.of_principal(&principal)) else {
            return Holder { entity: String::new(), policies: Vec::new(), note, is_periodic, needs_new_login };
        };
        let policies = entities.policies_of(entry.id).iter().map(ToString::to_string).collect();
        Holder { entity: Uuid::from_bytes(entry.id.0).to_string(), policies, note, is_periodic, needs_new_login }
    }

    /// Adds what counts for a token to what it names itself.
    pub(super) fn show_in(self, shown: &mut Value, token: &v1::Token) {
        shown["entity_id"] = self.entity.into();
        if self.needs_new_login {
            shown["renewable"] = false.into();
        }
        if let Some(note) = &self.note {
            show_note(shown, note);
        }
        if !self.policies.is_empty() {
            let mut all = policies(token, self.note.as_ref());
            all.extend(self.policies.iter().cloned());
            all.sort();
            all.dedup();
            shown["identity_policies"] = json!(self.policies);
            if shown.get("token_policies").is_some() {
                shown["policies"] = all.into();
            }
        }
    }
}

/// Adds the note of a token to what clients are shown of it. The fields have other names in the answer to a login than in a
/// lookup.
fn show_note(shown: &mut Value, note: &TokenNote) {
    let has = |shown: &Value, name: &str| shown.get(name).is_some();
    for name in ["meta", "metadata"] {
        if has(shown, name) && !note.metadata.is_empty() {
            shown[name] = json!(note.metadata);
        }
    }
    for name in ["type", "token_type"] {
        if has(shown, name) && note.is_batch {
            shown[name] = "batch".into();
        }
    }
    if note.is_batch {
        shown["accessor"] = "".into();
        shown["renewable"] = false.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_alias_of_a_certificate_has_the_name_that_it_shows() {
        let role = IdentityName::parse("people").unwrap();
        let ana = certificate_principal(&role, "Ana Maria").unwrap();
        assert!(is_spelt(&ana, "Ana Maria") && !is_spelt(&ana, "Ana-Maria"), "{ana}");
        assert!(!is_spelt(&PrincipalName::parse("ana").unwrap(), "ana"));
    }
}
