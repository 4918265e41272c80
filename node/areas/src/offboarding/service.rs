//! The gRPC service `Offboarding`.

use super::verdict;
use crate::exposures::settled_view;
use node_domain::areas::AreaCommand;
use node_domain::areas::offboarding::{
    Action, ActionKind, Item, ItemId, LISTED_ITEMS_MAX, Leaver, OffboardingCommand, OwnerState,
};
use node_domain::ids::PrincipalName;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::state::FoundPerson;
use node_domain::{Command, Rejection, State};
use node_services::api::audit::coverage::SearchDepth;
use node_services::api::audit::offload_read;
use node_services::api::leavers::{leftover_warning, search_audit_log};
use node_services::api::people;
use node_services::request::{Call, Caller, Committed, Reply, ServiceContext, served};
use proto::v1;
use std::sync::Arc;

pub(super) struct OffboardingService(pub(super) Arc<ServiceContext>);

served! { offboarding_server::Offboarding for OffboardingService }

impl OffboardingService {
    async fn get(&self, call: Call<v1::GetOffboardingRequest>) -> Reply<v1::OffboardingInventory> {
        let (caller, message) = self.0.receive(call, Operation::OffboardRead);
        let names = self.resolve_names(&caller, &message.name).await;
        let read = names.clone().map(|names| command(OffboardingCommand::Read { name: names.main }));
        let committed = self.0.submit(&caller, &message, read).await?;
        let state = &committed.view.state;
        let LeaverNames { main, literal, is_known } = names?;
        if !is_known && !self.has_traces(state, &main, SearchDepth::Archive).await {
            return Err(FoundPerson::unknown(&message.name).into());
        }
        let mut person = state.leaver(&main);
        let mut name = main;
        if let Some(literal) = literal
            && self.has_traces(state, &literal, SearchDepth::Disk).await
        {
            person.principals.insert(literal.clone());
            name = literal;
        }
        let verdict = if message.with_verdict { Some(self.verdict(&caller, &committed, &person).await?) } else { None };
        let all = state.inventory(&person);
        let access = caller.token_for_reply(&committed.view).ok().map(|token| caller.access(&committed.view, token));
        let is_visible = |item: &Item| access.as_ref().is_some_and(|access| state.may_list_item(access, item));
        let items: Vec<_> =
            all.iter().filter(|item| is_visible(item)).take(LISTED_ITEMS_MAX).map(|item| to_proto(state, item)).collect();
        let unknown = state.owned_objects().filter(|item| state.owner_of(&item.id).1 == OwnerState::Unknown && is_visible(item));
        let unknown_owner = unknown.take(LISTED_ITEMS_MAX).map(|item| item.id.to_string()).collect();
        Ok(v1::OffboardingInventory {
            name: message.name.clone(),
            principals: person.principals.iter().map(ToString::to_string).collect(),
            display_name: person.principals.iter().find_map(|login| state.display_name(login.as_str())).unwrap_or_default(),
            omitted: (all.len() - items.len()) as u64,
            items,
            unknown_owner,
            remaining: leftover_warning(state, &name, is_visible).unwrap_or_default(),
            index: committed.index,
            verdict,
            unowned_logins: unowned_logins(&caller, &committed, &person),
        })
    }

    /// It first waits for the leader's pending searches, which also cover the records that a restore has discarded.
    async fn verdict(&self, caller: &Caller, committed: &Committed, person: &Leaver) -> Reply<v1::OffboardingVerdict> {
        let token = caller.token_for_reply(&committed.view)?.clone();
        let may_audit =
            committed.view.state.authorize(&caller.access(&committed.view, &token), Capability::Audit, None, "").is_ok();
        let mut search = None;
        if may_audit {
            settled_view(&self.0).await;
            search = Some(search_audit_log(&self.0, person).await);
        }
        // The search may have seen a newer state than the request.
        let view = self.0.view();
        let caller = caller.clone();
        let person = person.clone();
        offload_read(move || {
            let access = caller.access(&view, &token);
            let verdict = view.state.offboarding_verdict(&person, &access, search.as_ref());
            Ok(verdict::to_proto(&view.state, &person, &verdict, |item| view.state.may_list_item(&access, item)))
        })
        .await
    }

    async fn apply(&self, call: Call<v1::ApplyOffboardingRequest>) -> Reply<v1::ApplyOffboardingResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::OffboardApply);
        let parsed = self.parse(&caller, &message).await;
        let committed = self.0.submit(&caller, &message, parsed.map(command)).await?;
        Ok(v1::ApplyOffboardingResponse { index: committed.index })
    }

    async fn parse(&self, caller: &Caller, message: &v1::ApplyOffboardingRequest) -> Result<OffboardingCommand, Rejection> {
        let LeaverNames { main, literal, .. } = self.resolve_names(caller, &message.name).await?;
        let item = ItemId::parse(&message.item)?;
        let has_item = |name: &PrincipalName| {
            let view = self.0.view();
            view.state.items_of_kind(&view.state.leaver(name), item.kind).iter().any(|listed| listed.id == item)
        };
        let name = literal.filter(|_| !has_item(&main)).filter(has_item).unwrap_or(main);
        let is_sign_off = message.action() == Some(v1::OffboardingAction::SignOff);
        if !is_sign_off && !message.reason.is_empty() {
            return Err(Rejection::invalid("only a sign-off has a reason: omit reason"));
        }
        let action = match (message.action(), message.new_owner.as_str()) {
            (Some(v1::OffboardingAction::Revoke), "") => Action::Revoke,
            (Some(v1::OffboardingAction::Pause), "") => Action::Pause,
            (Some(v1::OffboardingAction::SignOff), "") => Action::SignOff { reason: message.reason.clone() },
            (Some(v1::OffboardingAction::Revoke | v1::OffboardingAction::Pause | v1::OffboardingAction::SignOff), _) => {
                return Err(Rejection::invalid("only a transfer has a new owner: omit new_owner"));
            }
            (Some(v1::OffboardingAction::Transfer), "") => return Err(Rejection::invalid("a transfer needs new_owner")),
            // This kind of item cannot be transferred. The domain rejects the command, so there is no need to resolve the owner.
            (Some(v1::OffboardingAction::Transfer), owner) if !item.kind.actions().contains(&ActionKind::Transfer) => {
                Action::Transfer(people::as_principal(owner)?)
            }
            (Some(v1::OffboardingAction::Transfer), owner) => {
                self.authorize(caller, name.as_str()).await?;
                Action::Transfer(people::resolve(&self.0, caller, |state| new_owner(state, owner)).await?)
            }
            _ => return Err(Rejection::invalid("the action must be one of revoke, pause, transfer, sign-off")),
        };
        Ok(OffboardingCommand::Apply { name, item, action })
    }

    /// Resolves `name` to principals. The caller learns the result only with permission on that name, or on the person's
    /// principal.
    async fn resolve_names(&self, caller: &Caller, name: &str) -> Result<LeaverNames, Rejection> {
        let found =
            match (people::resolve(&self.0, caller, |state| LeaverNames::resolve(state, name)).await, PrincipalName::parse(name))
            {
                (Err(Rejection::NotFound { .. }), Ok(main)) => Ok(LeaverNames { main, literal: None, is_known: false }),
                (Ok(names), _) if names.main.as_str() != name => {
                    let permitted = self.authorize(caller, names.main.as_str()).await;
                    permitted.map(|()| names)
                }
                (found, _) => found,
            };
        match found {
            Err(why) => self.authorize(caller, name).await.and(Err(why)),
            found => found,
        }
    }

    async fn authorize(&self, caller: &Caller, name: &str) -> Result<(), Rejection> {
        let view = self.0.view();
        let may_audit = |token| view.state.evaluate(&caller.access(&view, token), Capability::Audit, None, "").is_allowed();
        if caller.operation == Operation::OffboardRead && caller.token(&view).is_ok_and(may_audit) {
            return Ok(());
        }
        self.0.authorize(caller, Capability::Identities, None, name).await
    }

    /// Whether a principal without a current login still has an inventory item or appears in the audit log.
    async fn has_traces(&self, state: &State, name: &PrincipalName, depth: SearchDepth) -> bool {
        !state.inventory(&state.leaver(name)).is_empty() || people::has_acted(&self.0, name, depth).await == Some(true)
    }
}

/// The principal names that identify the person being offboarded.
#[derive(Clone)]
struct LeaverNames {
    /// The principal that `State::leaver` expands to all of the person's logins.
    main: PrincipalName,
    /// The requested name taken literally as a principal, if it was not chosen as `main`. A token or a deleted user may have that
    /// name.
    literal: Option<PrincipalName>,
    /// False if no current identity has this name.
    is_known: bool,
}

impl LeaverNames {
    fn resolve(state: &State, name: &str) -> Result<LeaverNames, Rejection> {
        let found = state.person_named(name)?;
        let literal = PrincipalName::parse(name.trim()).ok();
        let is_enough = |literal: &PrincipalName| {
            let leaver = state.leaver(literal);
            leaver.entity == found.entity && leaver.principals.is_superset(&found.principals)
        };
        if let Some(main) = literal.clone().filter(is_enough) {
            return Ok(LeaverNames { main, literal: None, is_known: true });
        }
        let login = found.principals.iter().find(|login| Some(*login) != literal.as_ref()).cloned();
        let entity = || PrincipalName::parse(state.areas().entities.entry(found.entity?)?.name()).ok();
        let no_login = || Rejection::invalid(format!("{name} has never logged in: run `holdfast entity disable` instead"));
        Ok(LeaverNames { main: login.or_else(entity).ok_or_else(no_login)?, literal, is_known: true })
    }
}

/// Resolves the new owner to one principal. Any of a person's logins will do, and an enabled one is preferred.
fn new_owner(state: &State, name: &str) -> Result<PrincipalName, Rejection> {
    if let Some(exact) = people::exact_login(state, name) {
        return Ok(exact);
    }
    let logins = state.person_to_trust(name)?.principals;
    let login = logins.iter().find(|login| state.can_log_in(login)).or(logins.first());
    login.cloned().ok_or_else(|| Rejection::not_found("a login of", name))
}

/// The enabled logins that a person could own through their identity provider, as far as the caller may manage them.
fn unowned_logins(caller: &Caller, committed: &Committed, person: &Leaver) -> Vec<String> {
    let view = &committed.view;
    let state = &view.state;
    let providers: Vec<String> = person.principals.iter().filter_map(|login| state.provider_path(login)).collect();
    let Some(token) = caller.token_for_reply(view).ok().filter(|_| !providers.is_empty()) else { return Vec::new() };
    let access = caller.access(view, token);
    let possible = state.unowned_logins().into_iter().filter(|found| found.providers.iter().any(|path| providers.contains(path)));
    let others = possible.map(|found| found.login).filter(|login| !person.principals.contains(login));
    let visible = others.filter(|login| state.authorize(&access, Capability::Identities, None, login.as_str()).is_ok());
    visible.take(LISTED_ITEMS_MAX).map(|login| state.label(&login)).collect()
}

fn command(command: OffboardingCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Offboarding(command)))
}

fn to_proto(state: &State, item: &Item) -> v1::OffboardingItem {
    v1::OffboardingItem {
        id: item.id.to_string(),
        kind: item.id.kind.word().to_owned(),
        active: item.is_active,
        detail: item.detail.clone(),
        actions: state.item_actions(item).into_iter().map(|action| action.word().to_owned()).collect(),
    }
}
