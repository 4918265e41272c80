//! Operations of certificate authorities.
//!
//! Policies refer to them by Vault-style paths below `pki/` in an environment: `update` on `pki/web/issue/server` allows issuing
//! a certificate from the CA `web` with the role `server`.

macro_rules! pki {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Generate the key of a certificate authority, with a root certificate or a signing request (CSR).
            PkiCreate = 380 "pki.create" Update Setting AdminLasting CreatesKey,
            /// Import CA certificates that were signed elsewhere, with or without their keys.
            PkiImport = 381 "pki.import" Update Setting AdminLasting,
            /// Read a certificate authority, a role or a certificate.
            PkiRead = 382 "pki.read" Read Query Allowed,
            /// List certificate authorities, their roles or their certificates.
            PkiList = 383 "pki.list" List Query Allowed Below,
            /// Change the settings of a certificate authority.
            PkiConfigure = 384 "pki.configure" Update Setting Admin,
            /// Delete a certificate authority, or its issuer certificates and keys.
            PkiDelete = 385 "pki.delete" Destroy Setting Admin,
            /// Write a PKI role: which certificates can be requested.
            PkiRolePut = 386 "pki-role.put" Update AccessChange Admin NotReplayed,
            /// Delete a role for certificates.
            PkiRoleDelete = 387 "pki-role.delete" Delete AccessChange Admin NotReplayed,
            /// Issue a certificate with its key.
            PkiIssue = 388 "pki.issue" Update KeyUse Lasting,
            /// Sign a certificate signing request (CSR).
            PkiSign = 389 "pki.sign" Update KeyUse Lasting,
            /// Sign a certificate without the limits of a role, or an intermediate CA certificate.
            PkiSignAny = 390 "pki.sign-any" Update KeyUse Lasting,
            /// Revoke a certificate.
            PkiRevoke = 391 "pki.revoke" Update Credential Allowed,
            /// Remove expired certificates.
            PkiTidy = 392 "pki.tidy" Update Action Admin,
            /// Rebuild the certificate revocation list (CRL).
            PkiCrl = 393 "pki.crl" Read KeyUse Allowed,
        }
    };
}
