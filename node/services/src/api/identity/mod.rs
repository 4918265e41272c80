//! The identity services: login, users, machines (AppRole), response wrapping, certificate roles and issuers.

mod ci_issuers;
mod cubbyhole;
mod invitations;
mod login;
mod machines;
pub(crate) mod roles;
mod unwrap_once;
mod users;
mod wrapping;

pub(crate) use invitations::InvitationsService;
pub use login::{AwsIamLogin, LdapRequest, LoginService, OidcLogin};
pub(crate) use machines::MachinesService;
pub(crate) use roles::{CertRolesService, IssuersService};
pub use roles::{issuer_update, parse_issuer};
pub(crate) use users::UsersService;
pub(crate) use wrapping::{WrappingService, check_ttl};

use crate::api::convert;
use crate::request::{RequestScope, ServiceContext};
use node_core::journal_index::{UsageSubject, last_uses};
use node_domain::identity::{Grants, IdentityCommand, LoginCommand};
use node_domain::ids::Stamp;
use node_domain::{Command, Rejection};
use proto::v1;

macro_rules! audited {
    ($($message:ty $(: $subject:ident)?),* $(,)?) => {
        $(impl RequestScope for $message {
            $(fn subject(&self) -> &str { &self.$subject })?
        })*
    };
}

// An invalid login is recorded without a subject, because people type passwords into the name field.
audited! {
    v1::LoginPasswordRequest, v1::LoginMachineRequest, v1::LoginCertificateRequest, v1::LoginJwtRequest, v1::UnwrapRequest,
    v1::CreateUserRequest: name, v1::ListUsersRequest, v1::UserRequest: name, v1::SetPasswordRequest: name,
    v1::ConfirmTotpRequest: name, v1::SetGrantsRequest: name, v1::CreateMachineRequest: name, v1::ListMachinesRequest, v1::MachineRequest: name,
    v1::IssueSecretIdRequest: name, v1::RevokeSecretIdRequest: name, v1::CertRole: name, v1::ListCertRolesRequest,
    v1::CertRoleRequest: name, v1::Issuer: name, v1::ListIssuersRequest, v1::IssuerRequest: name, v1::WrapRequest: about,
    v1::CreateInvitationRequest: name, v1::LookupInvitationRequest, v1::AcceptInvitationRequest,
}

impl RequestScope for v1::WrapSecretRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.path
    }
}

fn identity(command: IdentityCommand) -> Command {
    Command::Identity(Box::new(command))
}

/// Returns when each principal last used a token, in milliseconds; 0 for never.
pub async fn last_used_ms(services: &ServiceContext, principals: Vec<String>, created_ms: Option<u64>) -> Vec<u64> {
    let since = Stamp(created_ms.unwrap_or_default().saturating_mul(1000));
    let uses = last_uses(services, principals.into_iter().map(UsageSubject::Principal).collect(), since).await;
    uses.into_iter().map(convert::ms_or_zero).collect()
}

fn login_command(command: LoginCommand) -> Command {
    Command::Login(Box::new(command))
}

/// Parses the grants (policies, roles and token limits) of a login.
pub fn parse_grants(grants: Option<&v1::Grants>) -> Result<Grants, Rejection> {
    let grants = grants.ok_or_else(|| Rejection::invalid("grants are missing: specify the policies and the TTL of a login"))?;
    Ok(Grants {
        policies: convert::policies(&grants.policies)?,
        roles: convert::roles(&grants.roles)?,
        ttl_ms: grants.ttl_ms,
        ttl_ms_max: grants.ttl_ms_max,
        networks: convert::networks(&grants.networks)?,
        environments: convert::environments(&grants.environments)?,
    })
}

/// Converts the grants of a login to their protobuf message.
pub fn grants_to_proto(grants: &Grants) -> v1::Grants {
    v1::Grants {
        policies: grants.policies.iter().map(ToString::to_string).collect(),
        roles: grants.roles.iter().map(ToString::to_string).collect(),
        ttl_ms: grants.ttl_ms,
        ttl_ms_max: grants.ttl_ms_max,
        networks: grants.networks.iter().map(ToString::to_string).collect(),
        environments: grants.environments.iter().map(ToString::to_string).collect(),
    }
}
