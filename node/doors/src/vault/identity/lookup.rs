//! `identity/lookup/`: entities and groups by whatever is known of them.

use super::context::{Book, id_of};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use node_domain::areas::entities::{Entities, Entity, EntityId, Group, Owned};
use node_domain::operation::Operation;

/// By what something is looked up.
enum By {
    Id(String),
    Name(String),
    Alias(String),
    Login { mount: String, name: String },
}

impl By {
    fn read(call: &Call) -> Result<By, Refusal> {
        let text = |name: &str| call.text(name);
        let said = (text("id")?, text("name")?, text("alias_id")?, text("alias_name")?, text("alias_mount_accessor")?);
        match said {
            (None, None, None, None, None) => Err(Refusal::bad("query parameter not supplied")),
            (Some(id), None, None, None, None) => Ok(By::Id(id)),
            (None, Some(name), None, None, None) => Ok(By::Name(name)),
            (None, None, Some(alias), None, None) => Ok(By::Alias(alias)),
            (None, None, None, Some(name), Some(mount)) => Ok(By::Login { mount, name }),
            (None, None, None, ..) => Err(Refusal::bad("both 'alias_name' and 'alias_mount_accessor' needs to be set")),
            _ => Err(Refusal::bad("query parameter conflict; please supply distinct set of query parameters")),
        }
    }

    fn entity<'a>(&self, known: &'a Entities, scope: &Scope) -> Option<Owned<'a, Entity>> {
        known.entity(self.id(known, scope, false)?)
    }

    fn group<'a>(&self, known: &'a Entities, scope: &Scope) -> Option<Owned<'a, Group>> {
        known.group(self.id(known, scope, true)?)
    }

    /// The id of what is looked up. One that the client names may belong to an entry of another kind, or to none.
    fn id(&self, known: &Entities, scope: &Scope, is_group: bool) -> Option<EntityId> {
        let id = match self {
            By::Id(id) => id_of(id),
            By::Name(name) => scope.by_name(known, is_group, name).map(|entry| entry.id),
            By::Alias(id) => known.alias(id_of(id)?).map(|(_, alias)| alias.of),
            By::Login { mount, name } => known.login(is_group, mount, name).map(|(_, alias)| alias.of),
        };
        id.filter(|id| known.entry(*id).is_some_and(|entry| scope.has(known, entry)))
    }
}

pub(super) async fn entity(book: &Book<'_>) -> Result<Answer, Refusal> {
    let by = By::read(book.call)?;
    let view = book
        .look(Operation::EntityRead, &book.all(false), |known| by.entity(known, &book.scope).map(|(entry, _)| entry.id))
        .await?;
    let known = &view.state.areas().entities;
    let Some((entry, entity)) = by.entity(known, &book.scope) else { return Ok(Answer::Nothing) };
    Ok(Answer::data(response::entity(known, &Mounts::of(book), entry, entity)))
}

pub(super) async fn group(book: &Book<'_>) -> Result<Answer, Refusal> {
    let by = By::read(book.call)?;
    let view =
        book.look(Operation::GroupRead, &book.all(true), |known| by.group(known, &book.scope).map(|(entry, _)| entry.id)).await?;
    let known = &view.state.areas().entities;
    let Some((entry, group)) = by.group(known, &book.scope) else { return Ok(Answer::Nothing) };
    Ok(Answer::data(response::group(known, &Mounts::of(book), entry, group)))
}
