//! SSH certificates and one-time passwords.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, ssh_client::SshClient};

service! {
    /// SSH certificate authorities (CAs) and one-time passwords.
    Ssh as SshClient, raw ssh;
    calls {
        /// Generates or imports a CA's key.
        put_authority(PutSshAuthorityRequest) -> SshAuthority;
        /// Reads a CA's public key.
        get_authority(SshAuthorityRequest) -> SshAuthority;
        /// Deletes a CA. Certificates that it has signed remain valid.
        delete_authority(SshAuthorityRequest) -> DeleteSshAuthorityResponse;
        /// Creates or replaces a role for key signing or one-time passwords.
        put_role(SshRole) -> SshRole;
        /// Reads a role.
        get_role(SshRoleRequest) -> SshRole;
        /// Lists roles.
        list_roles(ListSshRolesRequest) -> ListSshRolesResponse;
        /// Deletes a role.
        delete_role(SshRoleRequest) -> DeleteSshRoleResponse;
        /// Signs a key.
        sign(SignSshKeyRequest) -> SshCertificate;
        /// Generates a one-time password. It is returned only in this response.
        create_password(CreateSshPasswordRequest) -> CreateSshPasswordResponse;
        /// Consumes a one-time password entered on a host, and returns what it was issued for.
        use_password(UseSshPasswordRequest) -> SshPassword;
        /// Lists valid one-time passwords, without their values.
        list_passwords(ListSshPasswordsRequest) -> ListSshPasswordsResponse;
        /// Revokes one-time passwords.
        revoke_passwords(RevokeSshPasswordsRequest) -> RevokeSshPasswordsResponse;
    }
    streams {}
}
