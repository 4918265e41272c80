//! The service of environments.

use crate::api::convert;
use crate::request::{Call, Reply, ServiceContext, served};
use node_core::engine::View;
use node_domain::guard::{EnvironmentChange, GuardCommand};
use node_domain::operation::Operation;
use node_domain::rotation::RotationCommand;
use node_domain::state::Environment;
use node_domain::{Command, Rejection};
use proto::v1;
use std::sync::Arc;

/// The service, behind the door.
pub(crate) struct EnvironmentsService(pub(crate) Arc<ServiceContext>);

served! {
    environments_server::Environments for EnvironmentsService {
        list(v1::ListEnvironmentsRequest) -> v1::ListEnvironmentsResponse;
        create(v1::CreateEnvironmentRequest) -> v1::Environment;
        set(v1::SetEnvironmentRequest) -> v1::Environment;
    }
}

impl EnvironmentsService {
    async fn list(&self, call: Call<v1::ListEnvironmentsRequest>) -> Reply<v1::ListEnvironmentsResponse> {
        let (caller, message) = self.0.receive(call, Operation::EnvironmentList);
        let done = self.0.submit(&caller, &message, Ok(Command::ListEnvironments)).await?;
        let environments = done.view.state.environments().map(|environment| show(&done.view, environment)).collect();
        Ok(v1::ListEnvironmentsResponse { environments, index: done.index })
    }

    async fn create(&self, call: Call<v1::CreateEnvironmentRequest>) -> Reply<v1::Environment> {
        let (caller, message) = self.0.receive_change(call, Operation::EnvironmentCreate);
        let parse = || {
            let name = convert::environment(&message.name)?;
            let (id, wrapped_key) = self.0.sealing.new_environment();
            Ok::<_, Rejection>(Command::CreateEnvironment { name, id, description: message.description.clone(), wrapped_key })
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        let environment = done.view.state.environment(&convert::environment(&message.name)?)?;
        Ok(show(&done.view, environment))
    }

    async fn set(&self, call: Call<v1::SetEnvironmentRequest>) -> Reply<v1::Environment> {
        let (caller, message) = self.0.receive_change(call, Operation::EnvironmentSet);
        let named = convert::environment(&message.name);
        let rotation = |command| Command::Rotation(Box::new(command));
        let command = named.clone().map(|environment| match (message.approvals, message.emergency_approvals) {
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
        let environment = done.view.state.environment(&named?)?;
        Ok(show(&done.view, environment))
    }
}

fn show(view: &View, environment: &Environment) -> v1::Environment {
    let about = &environment.about;
    v1::Environment {
        name: about.name.to_string(),
        description: about.description.clone(),
        created_at_ms: about.created.as_ms(),
        secrets: environment.secrets.len() as u64,
        key_version: about.newest_key(),
        approvals: view.state.guard().settings.of(&about.name).approvals,
        emergency_approvals: view.state.rotation().of(&about.name).approvals,
    }
}
