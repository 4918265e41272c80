//! What the handlers of entities and of groups share: submitting a command, and paging through a list.

use node_domain::areas::AreaCommand;
use node_domain::areas::entities::{Action, ENTITIES_FOLDER, EntitiesCommand, EntityId, Entry, GROUPS_FOLDER, NamedCommand};
use node_domain::limits::ENTITY_PAGE_MAX;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{Command, Rejection, State};
use node_services::api::cursor;
use node_services::request::{Caller, Committed, Reply, RequestScope, ServiceContext};
use uuid::Uuid;

/// Submits an action on the entity or group with this name.
pub(super) async fn submit(
    services: &ServiceContext,
    caller: &Caller,
    message: &(dyn RequestScope + Sync),
    name: &str,
    action: Result<Action, Rejection>,
) -> Reply<Committed> {
    let ids = [(); 2].map(|()| EntityId(Uuid::new_v4().into_bytes()));
    let command = action.map(|action| EntitiesCommand::Named(Box::new(NamedCommand { name: name.to_owned(), action, ids })));
    services.submit(caller, message, command.map(area)).await
}

/// The pagination parameters of a list request.
pub(super) struct Page<'a> {
    pub(super) prefix: &'a str,
    pub(super) after: &'a str,
    pub(super) limit: u32,
}

/// Returns one page of the entities or groups that the caller may see, and the cursor of the next page.
pub(super) async fn list<T>(
    services: &ServiceContext,
    caller: &Caller,
    message: &(dyn RequestScope + Sync),
    page: Page<'_>,
    convert: impl FnOnce(&State, &[&Entry]) -> T,
) -> Reply<(T, String)> {
    let is_group = caller.operation == Operation::GroupRead;
    let folder = if is_group { GROUPS_FOLDER } else { ENTITIES_FOLDER };
    let command = EntitiesCommand::Look { operation: caller.operation, subject: format!("{folder}{}", page.prefix), entry: None };
    let committed = services.submit(caller, message, Ok(area(command))).await?;
    let state = &committed.view.state;
    let access = caller.access(&committed.view, caller.token_for_reply(&committed.view)?);
    let may_see =
        |entry: &&Entry| state.authorize(&access, Capability::Identities, None, format!("{folder}{}", entry.name())).is_ok();
    let after = cursor::decode(page.after);
    let mut visible = state.areas().entities.by_name(is_group, page.prefix, &after).map(|entry| &**entry).filter(may_see);
    let limit = if page.limit == 0 { ENTITY_PAGE_MAX } else { ENTITY_PAGE_MAX.min(page.limit as usize) };
    let entries: Vec<&Entry> = visible.by_ref().take(limit).collect();
    let next = visible.next().and(entries.last()).map(|last| cursor::encode(last.name().to_owned()));
    Ok((convert(state, &entries), next.unwrap_or_default()))
}

fn area(command: EntitiesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Entities(command)))
}
