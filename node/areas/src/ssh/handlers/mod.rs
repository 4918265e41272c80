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
use proto::v1;
use std::sync::Arc;

pub(super) struct SshService(pub(super) Arc<ServiceContext>);

fn ssh(command: SshCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Ssh(command)))
}

fn parse_names(environment: &str, name: &str) -> Result<(EnvironmentName, SecretPath), Rejection> {
    Ok((EnvironmentName::parse(environment)?, convert::path(name)?))
}

served! {
    ssh_server::Ssh for SshService {
        put_authority(v1::PutSshAuthorityRequest) -> v1::SshAuthority;
        get_authority(v1::SshAuthorityRequest) -> v1::SshAuthority;
        delete_authority(v1::SshAuthorityRequest) -> v1::DeleteSshAuthorityResponse;
        put_role(v1::SshRole) -> v1::SshRole;
        get_role(v1::SshRoleRequest) -> v1::SshRole;
        list_roles(v1::ListSshRolesRequest) -> v1::ListSshRolesResponse;
        delete_role(v1::SshRoleRequest) -> v1::DeleteSshRoleResponse;
        sign(v1::SignSshKeyRequest) -> v1::SshCertificate;
        create_password(v1::CreateSshPasswordRequest) -> v1::CreateSshPasswordResponse;
        use_password(v1::UseSshPasswordRequest) -> v1::SshPassword;
        list_passwords(v1::ListSshPasswordsRequest) -> v1::ListSshPasswordsResponse;
        revoke_passwords(v1::RevokeSshPasswordsRequest) -> v1::RevokeSshPasswordsResponse;
    }
}
