//! Resolves the names of people in a request to entities and logins. Unknown names are passed on for the domain to reject.

use node_domain::areas::entities::{ENTITIES_FOLDER, GROUPS_FOLDER};
use node_domain::ids::PrincipalName;
use node_domain::policy::Capability;
use node_domain::state::NameMatch;
use node_domain::{ObjectKind, Rejection, State, limits};
use node_services::api::people;
use node_services::request::{Caller, ServiceContext};

/// Maximum shadowing checks per request. Each scans all people, and a group can have thousands of members.
const EMPTY_ENTITIES_CHECKED: usize = 16;

/// What a command does to the entity that it names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The entity may gain a login or a permission, so it must not be matched by a name that users can choose themselves.
    Gain,
    Other,
}

/// Resolves the names in one request.
pub(super) struct NameResolver<'a> {
    pub(super) services: &'a ServiceContext,
    pub(super) caller: &'a Caller,
}

impl NameResolver<'_> {
    /// Resolves `name` to an entity name, if the caller may know it. Otherwise returns `name`.
    pub(super) async fn entity(&self, name: &str, effect: Effect) -> Result<String, Rejection> {
        if self.is_entity(name) {
            // No warning for `Gain`: naming an entity without logins is expected when its first login is being linked.
            if effect == Effect::Other {
                self.warn_if_shadowing(name).await;
            }
            return Ok(name.to_owned());
        }
        match people::resolve(self.services, self.caller, |state| entity_name(state, name, effect)).await {
            Ok(found) => {
                let may_know = self.is_own(&found) || self.authorize(ENTITIES_FOLDER, &found).await.is_ok();
                Ok(if may_know { found } else { name.to_owned() })
            }
            Err(Rejection::NotFound { .. }) => Ok(name.to_owned()),
            Err(why) => self.authorize(ENTITIES_FOLDER, name).await.and(Err(why)),
        }
    }

    /// The entities that become members of a group.
    pub(super) async fn members(&self, group: &str, names: &[String]) -> Result<Vec<String>, Rejection> {
        self.entities(GROUPS_FOLDER, group, names).await
    }

    /// The entities that are merged into `target`.
    pub(super) async fn sources(&self, target: &str, names: &[String]) -> Result<Vec<String>, Rejection> {
        self.entities(ENTITIES_FOLDER, target, names).await
    }

    /// The login that is linked to an entity, or unlinked from it.
    pub(super) async fn login(&self, entity: &str, name: &str) -> Result<PrincipalName, Rejection> {
        if let Some(exact) = people::exact_login(&self.services.view().state, name) {
            return Ok(exact);
        }
        // An owner accepts a link without any permission.
        if let Some(own) = self.own_login(name) {
            return Ok(own);
        }
        self.authorize(ENTITIES_FOLDER, entity).await?;
        match (
            people::resolve(self.services, self.caller, |state| people::one_login(state, name)).await,
            PrincipalName::parse(name),
        ) {
            (Err(Rejection::NotFound { .. }), Ok(literal)) => Ok(literal),
            (found, _) => found,
        }
    }

    async fn entities(&self, folder: &str, target: &str, names: &[String]) -> Result<Vec<String>, Rejection> {
        let mut found = names.to_vec();
        if names.len() > limits::GROUP_MEMBERS_MAX {
            return Ok(found);
        }
        if names.iter().all(|name| self.is_entity(name)) {
            for name in names.iter().filter(|name| self.is_empty_entity(name)).take(EMPTY_ENTITIES_CHECKED) {
                self.warn_if_shadowing(name).await;
            }
            return Ok(found);
        }
        // Authorize first, because resolving a name scans all people.
        self.authorize(folder, target).await?;
        for name in found.iter_mut().filter(|name| !self.is_entity(name)) {
            *name = self.entity(name, Effect::Gain).await?;
            if !self.is_entity(name) {
                break;
            }
        }
        Ok(found)
    }

    /// Returns a warning if an entity without logins shadows a person of the same name, whom a command would then miss.
    pub(super) async fn shadow_warning(&self, name: &str) -> Option<String> {
        if !self.is_empty_entity(name) || self.authorize(ENTITIES_FOLDER, "").await.is_err() {
            return None;
        }
        let view = self.services.view();
        let person = view.state.find_person(name).ok().flatten().filter(|person| person.matched != NameMatch::Principal)?;
        let login = person.principals.first()?;
        Some(format!(
            "the entity {name} has no login, and is not the entity of {}: name that one as {login}",
            view.state.label(login)
        ))
    }

    async fn warn_if_shadowing(&self, name: &str) {
        if let Some(why) = self.shadow_warning(name).await {
            self.caller.warn(why);
        }
    }

    fn is_empty_entity(&self, name: &str) -> bool {
        let view = self.services.view();
        let entities = &view.state.areas().entities;
        entities.find(false, name).is_some_and(|entry| entities.aliases_of(entry.id).next().is_none())
    }

    fn is_entity(&self, name: &str) -> bool {
        self.services.view().state.areas().entities.find(false, name).is_some()
    }

    fn is_own(&self, entity: &str) -> bool {
        let view = self.services.view();
        self.caller.token(&view).ok().and_then(|token| view.state.entity_of(token)).is_some_and(|(_, own)| own.name == entity)
    }

    /// The login with this name, if it is linked to the caller's.
    fn own_login(&self, name: &str) -> Option<PrincipalName> {
        let view = self.services.view();
        let token = self.caller.token(&view).ok()?;
        let login = people::one_login(&view.state, name).ok()?;
        view.state.leaver(&token.principal).principals.contains(&login).then_some(login)
    }

    async fn authorize(&self, folder: &str, name: &str) -> Result<(), Rejection> {
        let subject = format!("{folder}{name}");
        self.services.authorize(self.caller, Capability::Identities, None, &subject).await
    }
}

fn entity_name(state: &State, name: &str, effect: Effect) -> Result<String, Rejection> {
    let missing = || Rejection::missing(ObjectKind::Entity, name);
    let found = state.find_entity(name)?.ok_or_else(missing)?;
    let entity = found.entity.and_then(|id| state.areas().entities.entry(id)).ok_or_else(missing)?.name();
    if effect == Effect::Gain && found.matched == NameMatch::SelfAsserted {
        return Err(Rejection::invalid(format!(
            "users can choose the name {name:?} themselves: name this person by a verified email address, or as {entity}"
        )));
    }
    Ok(entity.to_owned())
}
