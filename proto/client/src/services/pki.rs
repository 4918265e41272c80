//! Certificate authorities.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, pki_client::PkiClient};

service! {
    /// Certificate authorities (CAs). Their keys never leave the cluster.
    Pki as PkiClient, raw pki;
    calls {
        /// Lists CAs.
        list(ListPkiRequest) -> ListPkiResponse;
        /// Reads a CA's settings, keys and issuer certificates.
        get(PkiRequest) -> PkiAuthority;
        /// Generates a key with a root certificate or a CSR.
        create(CreatePkiRequest) -> CreatePkiResponse;
        /// Imports externally signed certificates.
        import(ImportPkiRequest) -> ImportPkiResponse;
        /// Changes settings.
        configure(ConfigurePkiRequest) -> PkiAuthority;
        /// Updates one of the CA's issuers.
        change_issuer(ChangePkiIssuerRequest) -> PkiAuthority;
        /// Deletes a CA, or a part of it.
        delete(DeletePkiRequest) -> DeletePkiResponse;
        /// Lists roles.
        list_roles(PkiRequest) -> ListPkiRolesResponse;
        /// Reads a role.
        get_role(PkiRoleRequest) -> PkiRole;
        /// Creates or replaces a role, which defines the certificates that may be requested.
        put_role(PkiRole) -> PkiRole;
        /// Deletes a role.
        delete_role(PkiRoleRequest) -> DeletePkiResponse;
        /// Generates a key and issues its certificate.
        issue(IssueCertificateRequest) -> IssuedCertificate;
        /// Signs a certificate for a key that the caller has.
        sign(SignCertificateRequest) -> IssuedCertificate;
        /// Lists certificates, one page.
        list_certificates(ListCertificatesRequest) -> ListCertificatesResponse;
        /// Reads a certificate.
        get_certificate(CertificateRequest) -> Certificate;
        /// Revokes a certificate.
        revoke(CertificateRequest) -> Certificate;
        /// Removes expired certificates.
        tidy(TidyCertificatesRequest) -> TidyCertificatesResponse;
        /// Rotates the certificate revocation list (CRL).
        next_crl(PkiRequest) -> PkiAuthority;
        /// Returns a CA's certificate and CRL. Needs no token.
        published(PublishedRequest) -> PublishedResponse;
    }
    streams {}
}
