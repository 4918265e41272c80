//! The gRPC service `Environments`.

use crate::api::convert;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::engine::View;
use node_domain::guard::{EnvironmentChange, GuardCommand};
use node_domain::ids::EnvironmentName;
use node_domain::keys::KeysCommand;
use node_domain::operation::Operation;
use node_domain::rotation::RotationCommand;
use node_domain::state::Environment;
use node_domain::{Command, State};
use proto::v1;
use std::sync::Arc;

pub(crate) struct EnvironmentsService(pub(crate) Arc<ServiceContext>);

served! { environments_server::Environments for EnvironmentsService }

impl EnvironmentsService {
    async fn list(&self, call: Call<v1::ListEnvironmentsRequest>) -> Reply<v1::ListEnvironmentsResponse> {
        let (caller, message) = self.0.receive(call, Operation::EnvironmentList);
        let done = self.0.submit(&caller, &message, Ok(Command::ListEnvironments)).await?;
        let environments = done.view.state.environments().map(|environment| to_proto(&done.view, environment)).collect();
        Ok(v1::ListEnvironmentsResponse { environments, index: done.index })
    }

    async fn create(&self, call: Call<v1::CreateEnvironmentRequest>) -> Reply<v1::Environment> {
        let (caller, message) = self.0.receive_change(call, Operation::EnvironmentCreate);
        let name = convert::environment(&message.name);
        let command = name.map(|name| self.create_command(name, message.description.clone()));
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = done.view.state.environment(&convert::environment(&message.name)?)?;
        Ok(to_proto(&done.view, environment))
    }

    fn create_command(&self, name: EnvironmentName, description: String) -> Command {
        let version = self.0.view().state.first_key_version(&name);
        let (id, wrapped_key) = self.0.barrier.new_environment_at(version);
        if version == 1 {
            return Command::CreateEnvironment { name, id, description, wrapped_key };
        }
        Command::Keys(Box::new(KeysCommand::RecreateEnvironment { environment: name, id, description, version, wrapped_key }))
    }

    async fn delete(&self, call: Call<v1::DeleteEnvironmentRequest>) -> Reply<v1::DeleteEnvironmentResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::EnvironmentDelete);
        let name = convert::environment(&message.name);
        let command = name.clone().map(|environment| Command::Keys(Box::new(KeysCommand::DeleteEnvironment { environment })));
        let before = self.0.view();
        let done = self.0.submit(&caller, &message, command).await?;
        warn_after_deletion(&caller, &name?, &before.state, &done.view.state);
        Ok(v1::DeleteEnvironmentResponse { index: done.index })
    }

    async fn set(&self, call: Call<v1::SetEnvironmentRequest>) -> Reply<v1::Environment> {
        let (caller, message) = self.0.receive_change(call, Operation::EnvironmentSet);
        let name = convert::environment(&message.name);
        let rotation = |command| Command::Rotation(Box::new(command));
        let command = name.clone().map(|environment| match (message.approvals, message.emergency_approvals) {
            (Some(promotions), Some(emergencies)) => {
                rotation(RotationCommand::SetAllApprovals { environment, promotions, emergencies })
            }
            (None, Some(approvals)) => rotation(RotationCommand::SetApprovals { environment, approvals }),
            (approvals, None) => {
                let change = EnvironmentChange { approvals };
                Command::Guard(Box::new(GuardCommand::SetEnvironment { environment, change }))
            }
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = done.view.state.environment(&name?)?;
        Ok(to_proto(&done.view, environment))
    }
}

fn warn_after_deletion(caller: &Caller, name: &EnvironmentName, before: &State, after: &State) {
    if after
        .policies()
        .any(|policy| policy.native_rules().iter().any(|rule| !rule.deny && rule.environment.as_ref() == Some(name)))
    {
        caller.warn(format!("policies still grant access to {name}, and would apply to a new environment of that name"));
    }
    let [old, new] = [before, after].map(|state| state.default_environment().map(|default| default.metadata.name.as_str()));
    if old != new {
        caller.warn(format!("for Vault clients without a namespace, secret/ now leads to {}", new.unwrap_or("no environment")));
    }
}

fn to_proto(view: &View, environment: &Environment) -> v1::Environment {
    let metadata = &environment.metadata;
    v1::Environment {
        name: metadata.name.to_string(),
        description: metadata.description.clone(),
        created_at_ms: metadata.created.as_ms(),
        secrets: environment.secrets.len() as u64,
        key_version: metadata.newest_key(),
        approvals: view.state.guard().settings.get(&metadata.name).approvals,
        emergency_approvals: view.state.rotation().environment(&metadata.name).approvals,
    }
}
