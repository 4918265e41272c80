//! Dynamic credentials and their leases.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, credentials_client::CredentialsClient, leases_client::LeasesClient};

service! {
    /// Dynamic database credentials.
    LeasedCredentials as CredentialsClient, raw credentials;
    calls {
        /// Creates or replaces a credential role.
        put_role(CredentialRole) -> CredentialRole;
        /// Lists credential roles.
        list_roles(ListCredentialRolesRequest) -> ListCredentialRolesResponse;
        /// Deletes a credential role.
        delete_role(DeleteCredentialRoleRequest) -> DeleteCredentialRoleResponse;
        /// Creates a database user. Its password is returned only in this response.
        create(CreateCredentialsRequest) -> CreateCredentialsResponse;
    }
    streams {}
}

service! {
    /// Leases of dynamic credentials.
    Leases as LeasesClient, raw leases;
    calls {
        /// Lists leases, one page.
        list(ListLeasesRequest) -> ListLeasesResponse;
        /// Renews a lease.
        renew(RenewLeaseRequest) -> Lease;
        /// Revokes leases.
        revoke(RevokeLeasesRequest) -> RevokeLeasesResponse;
    }
    streams {}
}
