//! SSH: signing keys, and passwords that log in once.
//!
//! A key is signed after the record that says so has committed, by the node that took the request.

mod authorities;
mod passwords;
mod roles;
mod signing;

use crate::api::convert;
use crate::request::{Asked, ServiceContext, served};
use node_domain::areas::AreaCommand;
use node_domain::areas::ssh::{Part, SshCommand};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use proto::v1;
use std::sync::Arc;

/// The service, behind the door.
pub(crate) struct SshService(pub(crate) Arc<ServiceContext>);

convert::asked! {
    v1::SshAuthorityRequest: name in Part::Authority.folder(), v1::PutSshAuthorityRequest: name in Part::Authority.folder(),
    v1::SshRoleRequest: name in Part::Role.folder(), v1::SshRole: name in Part::Role.folder(), v1::ListSshRolesRequest: prefix in Part::Role.folder(),
    v1::CreateSshPasswordRequest: role in Part::Password.folder(), v1::UseSshPasswordRequest: folder,
    v1::ListSshPasswordsRequest: roles in Part::Password.folder(), v1::RevokeSshPasswordsRequest: roles in Part::Password.folder(),
}

impl Asked for v1::SignSshKeyRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.role
    }

    fn recorded_subject(&self, _operation: Operation) -> String {
        let part = if self.new_key_type.is_empty() { Part::Sign } else { Part::Issue };
        format!("{}{}", part.folder(), self.role)
    }
}

fn ssh(command: SshCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Ssh(command)))
}

/// Where something is, and its name.
fn named(environment: &str, name: &str) -> Result<(EnvironmentName, SecretPath), Rejection> {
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
