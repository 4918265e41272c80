//! The gRPC service `Entities`.

use super::names::{Effect, NameResolver};
use super::requests::{Page, list, submit};
use super::views::Views;
use node_domain::areas::AreaCommand;
use node_domain::areas::entities::{Action, AliasRef, EntityId, EntitySettings, Entry};
use node_domain::areas::people::PeopleCommand;
use node_domain::ids::PrincipalName;
use node_domain::operation::Operation;
use node_domain::state::{Duplicate, UnownedLogin};
use node_domain::{Command, ObjectKind, Rejection, State, limits};
use node_services::api::{convert, identity, leavers, people};
use node_services::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use proto::v1;
use std::sync::Arc;
use uuid::Uuid;

pub(super) struct EntitiesService(pub(super) Arc<ServiceContext>);

served! { entities_server::Entities for EntitiesService }

impl EntitiesService {
    async fn put(&self, call: Call<v1::PutEntityRequest>) -> Reply<v1::Entity> {
        let (caller, message) = self.0.receive_change(call, Operation::EntityPut);
        let v1::PutEntityRequest { name, disabled, if_version, .. } = &message;
        let action = convert::policies(&message.policies).map(|policies| {
            let metadata = message.metadata.clone();
            Action::PutEntity(EntitySettings { policies, disabled: *disabled, metadata, if_version: *if_version })
        });
        let shadowed = if *disabled { self.names(&caller).shadow_warning(name).await } else { None };
        let action = shadowed.map_or(action, |why| Err(Rejection::invalid(why)));
        let committed = submit(&self.0, &caller, &message, name, action).await?;
        let remaining =
            leavers::entity_warning(&committed.view.state, name, |item| leavers::is_visible_to(&caller, &committed, item));
        Ok(v1::Entity { warnings: remaining.into_iter().collect(), ..entity_response(&committed, name)? })
    }

    async fn get(&self, call: Call<v1::EntityRequest>) -> Reply<v1::Entity> {
        let (caller, message) = self.0.receive(call, Operation::EntityRead);
        let name = self.names(&caller).entity(&message.name, Effect::Other).await;
        self.submit_and_respond(&caller, &message, name.map(|name| (name, Action::ReadEntity))).await
    }

    async fn list(&self, call: Call<v1::ListEntitiesRequest>) -> Reply<v1::ListEntitiesResponse> {
        let (caller, message) = self.0.receive(call, Operation::EntityRead);
        let page = Page { prefix: &message.prefix, after: &message.cursor, limit: message.limit };
        let to_protos = |state: &State, entries: &[&Entry]| {
            let views = Views::new(state);
            entries.iter().filter_map(|entry| views.entity(entry)).collect::<Vec<_>>()
        };
        let (mut entities, next_cursor) = list(&self.0, &caller, &message, page, to_protos).await?;
        self.add_last_uses(&mut entities).await;
        Ok(v1::ListEntitiesResponse { entities, next_cursor })
    }

    async fn add_last_uses(&self, entities: &mut [v1::Entity]) {
        let principals: Vec<String> = entities.iter().flat_map(principals_of).collect();
        let created_ms = entities.iter().map(|entity| entity.created_at_ms).min();
        let mut uses = identity::last_used_ms(&self.0, principals, created_ms).await.into_iter();
        for entity in entities {
            entity.last_used_at_ms = uses.by_ref().take(principals_of(entity).len()).max().unwrap_or_default();
        }
    }

    async fn delete(&self, call: Call<v1::EntityRequest>) -> Reply<v1::DeleteEntityResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::EntityDelete);
        let name = self.names(&caller).entity(&message.name, Effect::Other).await;
        let action = name.clone().map(|_| Action::DeleteEntity);
        let name = name.unwrap_or_default();
        let before = self.0.view();
        let committed = submit(&self.0, &caller, &message, &name, action).await?;
        warn_of_enabled_logins(&caller, &before.state, &committed.view.state, &name);
        Ok(v1::DeleteEntityResponse { index: committed.index })
    }

    async fn link(&self, call: Call<v1::LinkEntityRequest>) -> Reply<v1::Entity> {
        let (caller, message) = self.0.receive_change(call, Operation::EntityPut);
        let parse = async {
            let name = self.names(&caller).entity(&message.name, Effect::Gain).await?;
            let login = self.names(&caller).login(&name, &message.principal).await?;
            Ok::<_, Rejection>((name, Action::Link(login)))
        };
        self.submit_link(&caller, &message, parse.await).await
    }

    async fn unlink(&self, call: Call<v1::UnlinkEntityRequest>) -> Reply<v1::Entity> {
        let (caller, message) = self.0.receive_change(call, Operation::EntityPut);
        let parse = async {
            let name = self.names(&caller).entity(&message.name, Effect::Other).await?;
            let alias = match Uuid::try_parse(&message.alias) {
                Ok(id) => AliasRef::Id(EntityId(id.into_bytes())),
                Err(_) => AliasRef::Principal(self.names(&caller).login(&name, &message.alias).await?),
            };
            Ok::<_, Rejection>((name, Action::Unlink(alias)))
        };
        let parsed = parse.await;
        let before = self.0.view();
        let entity = self.submit_and_respond(&caller, &message, parsed).await?;
        warn_of_enabled_logins(&caller, &before.state, &self.0.view().state, &entity.name);
        Ok(entity)
    }

    async fn merge(&self, call: Call<v1::MergeEntitiesRequest>) -> Reply<v1::Entity> {
        let (caller, message) = self.0.receive_change(call, Operation::EntityMerge);
        let parse = async {
            let name = self.names(&caller).entity(&message.name, Effect::Gain).await?;
            let sources = self.names(&caller).sources(&name, &message.sources).await?;
            Ok::<_, Rejection>((name, Action::Merge(sources)))
        };
        self.submit_link(&caller, &message, parse.await).await
    }

    /// Lists likely duplicates, and the logins without a known owner.
    async fn list_duplicates(&self, call: Call<v1::ListDuplicatesRequest>) -> Reply<v1::ListDuplicatesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PersonDuplicates);
        let committed = self.0.submit(&caller, &message, Ok(people_command(PeopleCommand::ListDuplicates))).await?;
        let state = &committed.view.state;
        let login = |principal: &PrincipalName| v1::DuplicateLogin {
            principal: principal.to_string(),
            display_name: people::display_name(state, principal.as_str()),
            entity: state.areas().entities.entity_for(principal).map(|(_, entity)| entity.name.clone()).unwrap_or_default(),
        };
        let pair = |Duplicate { logins: [first, second], reason }: Duplicate| v1::LikelyDuplicate {
            first: Some(login(&first)),
            second: Some(login(&second)),
            reason,
        };
        let unowned = state.unowned_logins().into_iter().take(limits::LISTED_DUPLICATES_MAX);
        Ok(v1::ListDuplicatesResponse {
            duplicates: state.duplicates().into_iter().map(pair).collect(),
            unowned: unowned.map(|found| unowned_to_proto(state, found)).collect(),
        })
    }

    async fn mark_distinct(&self, call: Call<v1::MarkDistinctRequest>) -> Reply<v1::MarkDistinctResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PersonDistinct);
        let names = [message.first.clone(), message.second.clone()];
        let command = if names.iter().all(|name| (1..=limits::ENTITY_NAME_BYTES_MAX).contains(&name.len())) {
            Ok(people_command(PeopleCommand::MarkDistinct { names }))
        } else {
            Err(Rejection::invalid(format!("name two people, each in at most {} bytes", limits::ENTITY_NAME_BYTES_MAX)))
        };
        Ok(v1::MarkDistinctResponse { index: self.0.submit(&caller, &message, command).await?.index })
    }

    async fn confirm_no_owner(&self, call: Call<v1::ConfirmNoOwnerRequest>) -> Reply<v1::ConfirmNoOwnerResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PersonNoOwner);
        let command = if (1..=limits::ENTITY_NAME_BYTES_MAX).contains(&message.name.len()) {
            Ok(people_command(PeopleCommand::ConfirmNoOwner { name: message.name.clone() }))
        } else {
            Err(Rejection::invalid(format!("name a person, in at most {} bytes", limits::ENTITY_NAME_BYTES_MAX)))
        };
        let committed = self.0.submit(&caller, &message, command).await?;
        let state = &committed.view.state;
        let logins = state.person_named(&message.name)?.principals;
        let unowned = logins.iter().filter_map(|login| state.unowned(login)).map(|found| unowned_to_proto(state, found));
        Ok(v1::ConfirmNoOwnerResponse { index: committed.index, unowned: unowned.collect() })
    }

    fn names<'a>(&'a self, caller: &'a Caller) -> NameResolver<'a> {
        NameResolver { services: &self.0, caller }
    }

    /// Like `submit_and_respond`, for an action that gives the entity more logins.
    async fn submit_link(
        &self,
        caller: &Caller,
        message: &(dyn RequestScope + Sync),
        parsed: Result<(String, Action), Rejection>,
    ) -> Reply<v1::Entity> {
        let name = parsed.as_ref().map(|(name, _)| name.clone()).unwrap_or_default();
        let committed = submit(&self.0, caller, message, &name, parsed.map(|(_, action)| action)).await?;
        let entity = entity_response(&committed, &name)?;
        Ok(v1::Entity { warnings: ownership_warnings(&committed.view.state, &entity), ..entity })
    }

    async fn submit_and_respond(
        &self,
        caller: &Caller,
        message: &(dyn RequestScope + Sync),
        parsed: Result<(String, Action), Rejection>,
    ) -> Reply<v1::Entity> {
        let name = parsed.as_ref().map(|(name, _)| name.clone()).unwrap_or_default();
        entity_response(&submit(&self.0, caller, message, &name, parsed.map(|(_, action)| action)).await?, &name)
    }
}

fn principals_of(entity: &v1::Entity) -> Vec<String> {
    entity.aliases.iter().flat_map(|alias| &alias.principals).cloned().collect()
}

fn unowned_to_proto(state: &State, UnownedLogin { login, providers }: UnownedLogin) -> v1::UnownedLogin {
    v1::UnownedLogin {
        principal: login.to_string(),
        display_name: people::display_name(state, login.as_str()),
        providers,
        remedy: state.how_to_settle(&login),
    }
}

/// Names the logins of an entity that have no known owner, for example because the owner has yet to accept the link.
fn ownership_warnings(state: &State, entity: &v1::Entity) -> Vec<String> {
    let logins = principals_of(entity).into_iter().filter_map(|login| PrincipalName::parse(&login).ok());
    let unowned = logins.filter(|login| state.unowned(login).is_some());
    unowned.map(|login| format!("{} has no known owner yet: {}", state.label(&login), state.how_to_settle(&login))).collect()
}

fn people_command(command: PeopleCommand) -> Command {
    Command::Area(Box::new(AreaCommand::People(command)))
}

fn entity_response(committed: &Committed, name: &str) -> Reply<v1::Entity> {
    let state = &committed.view.state;
    let entity = state.areas().entities.find(false, name).and_then(|entry| Views::new(state).entity(entry));
    Ok(entity.ok_or_else(|| Rejection::missing(ObjectKind::Entity, name))?)
}

/// Warns about logins that this change has re-enabled. If a person still exists at their identity provider, only their disabled
/// entity was blocking them.
fn warn_of_enabled_logins(caller: &Caller, before: &State, after: &State, entity: &str) {
    let entities = &before.areas().entities;
    let aliases = entities.find(false, entity).into_iter().flat_map(|entry| entities.aliases_of(entry.id));
    for login in aliases.flat_map(|(_, alias)| &alias.principals) {
        if !before.can_log_in(login) && after.can_log_in(login) {
            caller.warn(format!("{} can log in again: only the disabled entity kept them out", after.label(login)));
        }
    }
}
