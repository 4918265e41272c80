//! Authentication: logins, users, machines, certificate roles and issuers.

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
        /// Logs in with a password and, if needed, a second-factor code.
        password(LoginPasswordRequest) -> LoginResponse;
        /// Logs in with a machine's role id and secret id.
        machine(LoginMachineRequest) -> LoginResponse;
        /// Logs in with the connection's client certificate.
        certificate(LoginCertificateRequest) -> LoginResponse;
        /// Logs in with a JWT from an issuer.
        jwt(LoginJwtRequest) -> LoginResponse;
    }
    streams {}
}

service! {
    /// Users.
    Users as UsersClient, raw users;
    calls {
        /// Creates a user.
        create(CreateUserRequest) -> User;
        /// Lists users.
        list(ListUsersRequest) -> ListUsersResponse;
        /// Reads a user.
        get(UserRequest) -> User;
        /// Disables a user's logins and revokes their tokens.
        disable(UserRequest) -> UserResponse;
        /// Enables a disabled user.
        enable(UserRequest) -> UserResponse;
        /// Deletes a user and revokes their tokens.
        delete(UserRequest) -> UserResponse;
        /// Clears a lockout.
        unlock(UserRequest) -> UserResponse;
        /// Sets a password and revokes the user's tokens.
        set_password(SetPasswordRequest) -> UserResponse;
        /// Starts TOTP enrollment.
        enrol_totp(UserRequest) -> EnrolTotpResponse;
        /// Confirms TOTP enrollment with a first code.
        confirm_totp(ConfirmTotpRequest) -> UserResponse;
        /// Removes the second factor.
        remove_totp(UserRequest) -> UserResponse;
        /// Refuses the user's logins without a second factor.
        require_totp(UserRequest) -> User;
        /// The opposite of `require_totp`.
        lift_totp_requirement(UserRequest) -> User;
        /// Sets what the user's logins are granted, and revokes their tokens.
        set_grants(SetGrantsRequest) -> User;
    }
    streams {}
}

service! {
    /// Machines (service accounts, as in AppRole).
    Machines as MachinesClient, raw machines;
    calls {
        /// Creates a machine.
        create(CreateMachineRequest) -> Machine;
        /// Lists machines.
        list(ListMachinesRequest) -> ListMachinesResponse;
        /// Deletes a machine and revokes its tokens.
        delete(MachineRequest) -> MachineResponse;
        /// Issues a secret id.
        issue_secret_id(IssueSecretIdRequest) -> IssueSecretIdResponse;
        /// Lists the secret ids of a machine.
        list_secret_ids(MachineRequest) -> ListSecretIdsResponse;
        /// Revokes a secret id.
        revoke_secret_id(RevokeSecretIdRequest) -> MachineResponse;
        /// Sets what the machine's logins are granted, and revokes its tokens.
        set_grants(SetGrantsRequest) -> Machine;
    }
    streams {}
}

service! {
    /// Response wrapping.
    Wrapping as WrappingClient, raw wrapping;
    calls {
        /// Wraps a value supplied by the caller.
        wrap(WrapRequest) -> WrapToken;
        /// Reads a secret and wraps it.
        wrap_secret(WrapSecretRequest) -> WrapToken;
        /// Unwraps a wrapping token. This works only once.
        unwrap(UnwrapRequest) -> UnwrapResponse;
        /// Describes a wrapping token without using it up.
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
        /// Deletes a certificate role and revokes the tokens of its logins.
        delete(CertRoleRequest) -> CertRoleResponse;
    }
    streams {}
}

service! {
    /// Issuers (identity providers).
    Issuers as IssuersClient, raw issuers;
    calls {
        /// Writes an issuer.
        put(Issuer) -> Issuer;
        /// Lists issuers.
        list(ListIssuersRequest) -> ListIssuersResponse;
        /// Deletes an issuer and revokes the tokens of its logins.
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
