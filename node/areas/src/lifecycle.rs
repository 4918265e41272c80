//! The gRPC service `Lifecycle`, and the task that disables people at their end date. The rules are in `node-domain`.

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_core::engine::{Engine, View};
use node_domain::areas::lifecycle::{LifecycleCommand, LifecycleSystemCommand};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::ids::{PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::state::{FoundPerson, ListedPerson, PersonStatus};
use node_domain::{Command, Rejection, State, limits};
use node_services::api::audit::offload_read;
use node_services::api::{convert, people};
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use node_services::request::grpc::Routes;
use node_services::request::{Call, Caller, Committed, Reply, ServiceContext, gated, served};
use proto::v1::{self, lifecycle_server::LifecycleServer};
use std::sync::Arc;
use std::time::Duration;

const END_DATES: PeriodicTask = PeriodicTask {
    name: "end-dates",
    period: Duration::from_secs(1),
    failed: "a person could not be disabled at their end date",
};

pub(crate) struct Lifecycle(FeatureContext);

impl Feature for Lifecycle {
    fn new(context: &FeatureContext) -> Lifecycle {
        Lifecycle(context.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, LifecycleServer::new(LifecycleService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        let clock = self.0.clock.clone();
        let plan = move |_: &Engine, view: &View| end_commands(&view.state, clock.log_time(&view.state));
        vec![Box::pin(run_periodically(self.0.services.engine.clone(), self.0.replica.clone(), END_DATES, plan))]
    }
}

fn end_commands(state: &State, now: Stamp) -> Vec<AreaSystemCommand> {
    let due = state.due_departures(now).take(STEPS_MAX);
    due.map(|key| AreaSystemCommand::Lifecycle(LifecycleSystemCommand::End(key.clone()))).collect()
}

struct LifecycleService(Arc<ServiceContext>);

served! { lifecycle_server::Lifecycle for LifecycleService }

impl LifecycleService {
    async fn list(&self, call: Call<v1::ListPeopleRequest>) -> Reply<v1::ListPeopleResponse> {
        let (caller, message) = self.0.receive(call, Operation::PersonList);
        let page = Page::parse(&message);
        let listing = page.as_ref().map(|_| command(LifecycleCommand::List)).map_err(Clone::clone);
        let view = self.0.submit(&caller, &message, listing).await?.view;
        let page = page?;
        offload_read(move || Ok(page.read(&view.state))).await
    }

    async fn set_end_date(&self, call: Call<v1::SetEndDateRequest>) -> Reply<v1::LifecycleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PersonEndDate);
        let ends = Some(Stamp(0).plus_ms(message.ends_at_ms));
        let name = self.resolve(&caller, &message.name).await;
        let parsed = name.clone().map(|name| command(LifecycleCommand::SetEndDate { name, ends }));
        let committed = self.0.submit(&caller, &message, parsed).await?;
        Ok(response(&committed, name.as_ref().ok()))
    }

    async fn delete_end_date(&self, call: Call<v1::DeleteEndDateRequest>) -> Reply<v1::LifecycleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PersonEndDate);
        let name = self.resolve(&caller, &message.name).await;
        let parsed = name.clone().map(|name| command(LifecycleCommand::SetEndDate { name, ends: None }));
        let committed = self.0.submit(&caller, &message, parsed).await?;
        Ok(response(&committed, name.as_ref().ok()))
    }

    async fn sign_out(&self, call: Call<v1::SignOutRequest>) -> Reply<v1::LifecycleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PersonSignOut);
        let name = self.resolve(&caller, &message.name).await;
        let parsed = name.clone().map(|name| command(LifecycleCommand::SignOut { name }));
        let committed = self.0.submit(&caller, &message, parsed).await?;
        Ok(response(&committed, name.as_ref().ok()))
    }

    /// Resolves any name of a person to a login or an entity. A caller who may not look people up must give a principal.
    async fn resolve(&self, caller: &Caller, name: &str) -> Result<PrincipalName, Rejection> {
        let found = people::resolve(&self.0, caller, |state| login_or_entity(state, name)).await;
        let view = self.0.view();
        let may_look_up =
            caller.token(&view).is_ok_and(|token| people::may_look_up(&view.state, &caller.access(&view, token), name));
        if may_look_up { found } else { people::as_principal(name) }
    }
}

fn response(committed: &Committed, name: Option<&PrincipalName>) -> v1::LifecycleResponse {
    let disabled = name.is_some_and(|name| committed.view.state.is_principal_disabled(name));
    v1::LifecycleResponse { index: committed.index, disabled }
}

fn login_or_entity(state: &State, name: &str) -> Result<PrincipalName, Rejection> {
    let person = state.person_named(name)?;
    // A token can have any name, so not all principals are logins.
    let is_login = |login: &&PrincipalName| {
        state.identity().login_source(login).is_some() || state.areas().entities.alias_for(login).is_some()
    };
    let mut logins = person.principals.iter().filter(is_login);
    let login = logins.clone().find(|login| login.as_str() == name).or_else(|| logins.next()).cloned();
    let entity = || PrincipalName::parse(state.areas().entities.entry(person.entity?)?.name()).ok();
    login.or_else(entity).ok_or_else(|| FoundPerson::unknown(name))
}

/// The part of the list that a request asks for.
struct Page {
    after: Option<PrincipalName>,
    limit: usize,
}

impl Page {
    fn parse(request: &v1::ListPeopleRequest) -> Result<Page, Rejection> {
        let limit = if request.limit == 0 { limits::ENTITY_PAGE_MAX } else { request.limit as usize };
        convert::check_count("people", limit, limits::ENTITY_PAGE_MAX)?;
        let after = (!request.cursor.is_empty()).then(|| PrincipalName::parse(&request.cursor)).transpose();
        let after = after.map_err(|_| Rejection::invalid("the cursor is not the next_cursor of a page"))?;
        Ok(Page { after, limit })
    }

    fn read(&self, state: &State) -> v1::ListPeopleResponse {
        let mut people = state.people_after(self.after.as_ref(), self.limit + 1, state.stamp());
        let has_more = people.len() > self.limit;
        people.truncate(self.limit);
        v1::ListPeopleResponse {
            next_cursor: people.last().filter(|_| has_more).map(|last| last.name.to_string()).unwrap_or_default(),
            people: people.iter().map(|person| to_proto(state, person)).collect(),
            tracking_started_at_ms: convert::ms_or_zero(state.activity_tracked_since()),
        }
    }
}

fn to_proto(state: &State, person: &ListedPerson) -> v1::ListedPerson {
    let status = match person.status {
        PersonStatus::Active => v1::PersonState::Active,
        PersonStatus::Invited => v1::PersonState::Invited,
        PersonStatus::Disabled => v1::PersonState::Disabled,
        PersonStatus::NoLogin => v1::PersonState::NoLogin,
    };
    v1::ListedPerson {
        name: person.name.to_string(),
        display_name: person.logins.iter().find_map(|login| state.display_name(login.as_str())).unwrap_or_default(),
        logins: person.logins.iter().map(ToString::to_string).collect(),
        entity: state.areas().entities.entity_for(&person.name).map(|(_, entity)| entity.name.clone()).unwrap_or_default(),
        state: status.to_string(),
        ends_at_ms: convert::ms_or_zero(person.ends),
        last_active_at_ms: convert::ms_or_zero(person.last_activity),
    }
}

fn command(command: LifecycleCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Lifecycle(command)))
}
