//! Operations of certificate authorities.
//!
//! Rules of an environment know them by paths below `pki/`, one for each thing that is done, as clients of Vault know it: `update` on
//! `pki/web/issue/server` has the authority `web` issue a certificate as the role `server` says.

macro_rules! pki {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Generate the key of a certificate authority, with a root certificate or a signing request (CSR).
            PkiCreate = 380 "pki.create" Update,
            /// Import CA certificates that were signed elsewhere, with or without their keys.
            PkiImport = 381 "pki.import" Update,
            /// Read a certificate authority, a role or a certificate.
            PkiRead = 382 "pki.read" Read,
            /// List certificate authorities, their roles or their certificates.
            PkiList = 383 "pki.list" List Below,
            /// Change the settings of a certificate authority.
            PkiConfigure = 384 "pki.configure" Update,
            /// Delete a certificate authority, or its issuer certificates and keys.
            PkiDelete = 385 "pki.delete" Destroy,
            /// Write a PKI role: which certificates can be requested.
            PkiRolePut = 386 "pki-role.put" Update,
            /// Delete a role for certificates.
            PkiRoleDelete = 387 "pki-role.delete" Delete,
            /// Issue a certificate with its key.
            PkiIssue = 388 "pki.issue" Update,
            /// Sign a certificate signing request (CSR).
            PkiSign = 389 "pki.sign" Update,
            /// Sign a certificate without the limits of a role, or an intermediate CA certificate.
            PkiSignAny = 390 "pki.sign-any" Update,
            /// Revoke a certificate.
            PkiRevoke = 391 "pki.revoke" Update,
            /// Remove expired certificates.
            PkiTidy = 392 "pki.tidy" Update,
            /// Rebuild the certificate revocation list (CRL).
            PkiCrl = 393 "pki.crl" Read,
        }
    };
}
