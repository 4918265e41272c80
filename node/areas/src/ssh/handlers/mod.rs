//! The handlers of the gRPC service `Ssh`.
//!
//! The node that received a request signs the key, after the audit record has committed.

mod authorities;
mod passwords;
pub(crate) mod roles;
mod signing;

use node_domain::areas::AreaCommand;
use node_domain::areas::ssh::SshCommand;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::{Command, Rejection};
use node_services::api::convert;
use node_services::request::{ServiceContext, served};
use std::sync::Arc;

pub(super) struct SshService(pub(super) Arc<ServiceContext>);

fn ssh(command: SshCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Ssh(command)))
}

fn parse_names(environment: &str, name: &str) -> Result<(EnvironmentName, SecretPath), Rejection> {
    Ok((EnvironmentName::parse(environment)?, convert::path(name)?))
}

served! { ssh_server::Ssh for SshService }
