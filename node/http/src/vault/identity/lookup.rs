//! `identity/lookup/`: finds entities and groups by id, name or alias.

use super::context::{IdentityContext, parse_id};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use node_domain::areas::entities::{Entities, Entity, EntityId, EntryAndBody, Group};
use node_domain::operation::Operation;

enum Query {
    Id(String),
    Name(String),
    AliasId(String),
    AliasName { mount: String, name: String },
}

impl Query {
    fn parse(call: &Call) -> Result<Query, Refusal> {
        let text = |name: &str| call.text(name);
        let params = (text("id")?, text("name")?, text("alias_id")?, text("alias_name")?, text("alias_mount_accessor")?);
        match params {
            (None, None, None, None, None) => Err(Refusal::invalid("query parameter not supplied")),
            (Some(id), None, None, None, None) => Ok(Query::Id(id)),
            (None, Some(name), None, None, None) => Ok(Query::Name(name)),
            (None, None, Some(alias), None, None) => Ok(Query::AliasId(alias)),
            (None, None, None, Some(name), Some(mount)) => Ok(Query::AliasName { mount, name }),
            (None, None, None, ..) => Err(Refusal::invalid("both 'alias_name' and 'alias_mount_accessor' needs to be set")),
            _ => Err(Refusal::invalid("query parameter conflict; please supply distinct set of query parameters")),
        }
    }

    fn entity<'a>(&self, entities: &'a Entities, scope: &Scope) -> Option<EntryAndBody<'a, Entity>> {
        entities.entity(self.id(entities, scope, false)?)
    }

    fn group<'a>(&self, entities: &'a Entities, scope: &Scope) -> Option<EntryAndBody<'a, Group>> {
        entities.group(self.id(entities, scope, true)?)
    }

    /// Resolves the query to the id of an entry in the namespace. The entry may be of another kind than requested.
    fn id(&self, entities: &Entities, scope: &Scope, is_group: bool) -> Option<EntityId> {
        let id = match self {
            Query::Id(id) => parse_id(id),
            Query::Name(name) => scope.by_name(entities, is_group, name).map(|entry| entry.id),
            Query::AliasId(id) => entities.alias(parse_id(id)?).map(|(_, alias)| alias.of),
            Query::AliasName { mount, name } => entities.alias_at(is_group, mount, name).map(|(_, alias)| alias.of),
        };
        id.filter(|id| entities.entry(*id).is_some_and(|entry| scope.contains(entities, entry)))
    }
}

pub(super) async fn entity(ctx: &IdentityContext<'_>) -> Result<Reply, Refusal> {
    let query = Query::parse(ctx.call)?;
    let view = ctx
        .authorize_read(Operation::EntityRead, &ctx.folder(false), |entities| {
            query.entity(entities, &ctx.scope).map(|(entry, _)| entry.id)
        })
        .await?;
    let entities = &view.state.areas().entities;
    let Some((entry, entity)) = query.entity(entities, &ctx.scope) else { return Ok(Reply::NoContent) };
    Ok(Reply::data(response::entity(entities, &Mounts::new(ctx), entry, entity)))
}

pub(super) async fn group(ctx: &IdentityContext<'_>) -> Result<Reply, Refusal> {
    let query = Query::parse(ctx.call)?;
    let view = ctx
        .authorize_read(Operation::GroupRead, &ctx.folder(true), |entities| {
            query.group(entities, &ctx.scope).map(|(entry, _)| entry.id)
        })
        .await?;
    let entities = &view.state.areas().entities;
    let Some((entry, group)) = query.group(entities, &ctx.scope) else { return Ok(Reply::NoContent) };
    Ok(Reply::data(response::group(entities, &Mounts::new(ctx), entry, group)))
}
