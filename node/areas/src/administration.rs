//! The gRPC service `Administration`, and the task that removes expired grants. The rules are in `node-domain`.

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_core::engine::{Engine, View};
use node_domain::areas::administration::{AdministrationCommand, AdministrationSystemCommand, GrantRecord, Grantee, Workload};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::ids::{IdentityName, PolicyName, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, State};
use node_services::api::{admin_requests, people};
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use node_services::request::grpc::Routes;
use node_services::request::{Call, Reply, ServiceContext, gated, served};
use proto::v1::{self, administration_server::AdministrationServer};
use std::sync::Arc;
use std::time::Duration;

const EXPIRY: PeriodicTask =
    PeriodicTask { name: "grants", period: Duration::from_secs(1), failed: "an expired grant could not be removed" };

pub(crate) struct Administration(FeatureContext);

impl Feature for Administration {
    fn new(context: &FeatureContext) -> Administration {
        Administration(context.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, AdministrationServer::new(AdministrationService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        let clock = self.0.clock.clone();
        let plan = move |_: &Engine, view: &View| expiry_commands(&view.state, clock.log_time(&view.state));
        vec![Box::pin(run_periodically(self.0.services.engine.clone(), self.0.replica.clone(), EXPIRY, plan))]
    }
}

fn expiry_commands(state: &State, now: Stamp) -> Vec<AreaSystemCommand> {
    let due = state.due_grants(now).into_iter().take(STEPS_MAX);
    due.map(|record| AreaSystemCommand::Administration(AdministrationSystemCommand::Expire(Box::new(record.clone())))).collect()
}

struct AdministrationService(Arc<ServiceContext>);

served! { administration_server::Administration for AdministrationService }

impl AdministrationService {
    async fn grant(&self, call: Call<v1::GrantPoliciesRequest>) -> Reply<v1::AdministrationResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PolicyGrant);
        let grantee = admin_requests::resolve_grantee(&self.0, &caller, &message.grantee).await;
        let grant =
            grantee.and_then(|grantee| admin_requests::parse_grant(&v1::GrantPoliciesRequest { grantee, ..message.clone() }));
        let parsed = grant.map(AdministrationCommand::Grant);
        Ok(v1::AdministrationResponse { index: self.0.submit(&caller, &message, parsed.map(command)).await?.index })
    }

    async fn list_grants(&self, call: Call<v1::ListPolicyGrantsRequest>) -> Reply<v1::ListPolicyGrantsResponse> {
        let (caller, message) = self.0.receive(call, Operation::PolicyGrantList);
        let committed = self.0.submit(&caller, &message, Ok(command(AdministrationCommand::ListGrants))).await?;
        let grants: Vec<v1::ExpiringGrant> = committed.view.state.effective_grants().filter_map(to_proto).collect();
        let names = grants.iter().flat_map(|grant| [&grant.grantee, &grant.requested_by]);
        let display_names = people::display_names(&committed.view.state, names);
        Ok(v1::ListPolicyGrantsResponse { grants, display_names, index: committed.index })
    }

    async fn end_grant(&self, call: Call<v1::EndGrantRequest>) -> Reply<v1::AdministrationResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PolicyGrantEnd);
        let grantee = admin_requests::resolve_grantee(&self.0, &caller, &message.grantee).await;
        let parsed = grantee.and_then(|grantee| parse_end(&v1::EndGrantRequest { grantee, ..message.clone() }));
        Ok(v1::AdministrationResponse { index: self.0.submit(&caller, &message, parsed.map(command)).await?.index })
    }

    async fn confirm_user(&self, call: Call<v1::ConfirmUserRequest>) -> Reply<v1::AdministrationResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::UserConfirm);
        let parsed = if message.name.contains('/') {
            Workload::parse(&message.name).map(AdministrationCommand::Admit)
        } else {
            IdentityName::parse(&message.name).map(AdministrationCommand::Confirm).map_err(Rejection::from)
        };
        Ok(v1::AdministrationResponse { index: self.0.submit(&caller, &message, parsed.map(command)).await?.index })
    }
}

fn parse_end(message: &v1::EndGrantRequest) -> Result<AdministrationCommand, Rejection> {
    let grantee = (!message.grantee.is_empty()).then(|| Grantee::parse(&message.grantee)).transpose()?;
    let policies = message.policies.iter().map(|name| PolicyName::parse(name)).collect::<Result<_, _>>()?;
    Ok(AdministrationCommand::EndGrant { grantee, policies })
}

fn command(command: AdministrationCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Administration(command)))
}

fn to_proto(record: &GrantRecord) -> Option<v1::ExpiringGrant> {
    let kind = if record.term.is_temporary() { "temporary" } else { "delegation" };
    Some(v1::ExpiringGrant {
        grantee: record.to.to_string(),
        policy: record.policy.to_string(),
        kind: kind.to_owned(),
        requested_by: record.by.to_string(),
        expires_at_ms: record.term.expiry()?.as_ms(),
    })
}
