//! Who is calling: logins, and the users, machines, certificates and issuers behind them.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{
    self, cert_roles_client::CertRolesClient, invitations_client::InvitationsClient, issuers_client::IssuersClient,
    login_client::LoginClient, machines_client::MachinesClient, users_client::UsersClient, wrapping_client::WrappingClient,
};

service! {
    /// Logging in.
    Login as LoginClient, raw login;
    calls {
        /// A user's password, and a code of the second factor.
        password(LoginPasswordRequest) -> LoginResponse;
        /// A machine's role id and secret id.
        machine(LoginMachineRequest) -> LoginResponse;
        /// The client certificate of the connection.
        certificate(LoginCertificateRequest) -> LoginResponse;
        /// A signed token of an issuer.
        jwt(LoginJwtRequest) -> LoginResponse;
    }
    streams {}
}

service! {
    /// Users.
    Users as UsersClient, raw users;
    calls {
        /// Makes a user.
        create(CreateUserRequest) -> User;
        /// Lists users.
        list(ListUsersRequest) -> ListUsersResponse;
        /// One user.
        get(UserRequest) -> User;
        /// Refuses every login of a user and ends its tokens.
        disable(UserRequest) -> UserResponse;
        /// The opposite of `disable`.
        enable(UserRequest) -> UserResponse;
        /// Deletes a user and ends its tokens.
        delete(UserRequest) -> UserResponse;
        /// Takes a lock away.
        unlock(UserRequest) -> UserResponse;
        /// Sets a password and ends the user's tokens.
        set_password(SetPasswordRequest) -> UserResponse;
        /// Makes a second factor.
        enrol_totp(UserRequest) -> EnrolTotpResponse;
        /// Shows the first code of a second factor.
        confirm_totp(ConfirmTotpRequest) -> UserResponse;
        /// Takes a second factor away.
        remove_totp(UserRequest) -> UserResponse;
        /// Refuses the user's logins without a second factor.
        require_totp(UserRequest) -> User;
        /// The opposite of `require_totp`.
        lift_totp_requirement(UserRequest) -> User;
        /// Sets what a login gives and ends the user's tokens.
        set_grants(SetGrantsRequest) -> User;
    }
    streams {}
}

service! {
    /// Machines.
    Machines as MachinesClient, raw machines;
    calls {
        /// Makes a machine.
        create(CreateMachineRequest) -> Machine;
        /// Lists machines.
        list(ListMachinesRequest) -> ListMachinesResponse;
        /// Deletes a machine and ends its tokens.
        delete(MachineRequest) -> MachineResponse;
        /// Makes a secret id.
        issue_secret_id(IssueSecretIdRequest) -> IssueSecretIdResponse;
        /// Lists the secret ids of a machine.
        list_secret_ids(MachineRequest) -> ListSecretIdsResponse;
        /// Ends a secret id.
        revoke_secret_id(RevokeSecretIdRequest) -> MachineResponse;
        /// Sets what a login gives and ends the machine's tokens.
        set_grants(SetGrantsRequest) -> Machine;
    }
    streams {}
}

service! {
    /// Wrapping.
    Wrapping as WrappingClient, raw wrapping;
    calls {
        /// Wraps what the caller brings.
        wrap(WrapRequest) -> WrapToken;
        /// Reads a secret and wraps it.
        wrap_secret(WrapSecretRequest) -> WrapToken;
        /// Opens a wrapping, once.
        unwrap(UnwrapRequest) -> UnwrapResponse;
        /// What is in a wrapping.
        lookup(UnwrapRequest) -> WrapToken;
    }
    streams {}
}

service! {
    /// Certificate roles.
    CertRoles as CertRolesClient, raw cert_roles;
    calls {
        /// Writes a certificate role.
        put(CertRole) -> CertRole;
        /// Lists certificate roles.
        list(ListCertRolesRequest) -> ListCertRolesResponse;
        /// Deletes a certificate role and ends the tokens of its logins.
        delete(CertRoleRequest) -> CertRoleResponse;
    }
    streams {}
}

service! {
    /// Issuers of signed tokens.
    Issuers as IssuersClient, raw issuers;
    calls {
        /// Writes an issuer.
        put(Issuer) -> Issuer;
        /// Lists issuers.
        list(ListIssuersRequest) -> ListIssuersResponse;
        /// Deletes an issuer and ends the tokens of its logins.
        delete(IssuerRequest) -> IssuerResponse;
    }
    streams {}
}

service! {
    /// One-time links with which users choose their own password.
    Invitations as InvitationsClient, raw invitations;
    calls {
        /// Creates or resets a user, and returns the link.
        create(CreateInvitationRequest) -> Invitation;
        /// Describes an invitation without using it up.
        lookup(LookupInvitationRequest) -> LookupInvitationResponse;
        /// Sets the user's password and second factor.
        accept(AcceptInvitationRequest) -> AcceptInvitationResponse;
    }
    streams {}
}
