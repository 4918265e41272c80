//! Operations of SCIM, by which an identity provider reports who has left. Policies refer to them by the system path `scim/MOUNT`.

macro_rules! scim {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Enable SCIM for an auth mount, or replace its token. Also requires `identities` on `entity/`.
            ScimEnable = 1055 "scim.enable" Identities Setting AdminLasting,
            /// Disable SCIM for an auth mount, and revoke its token.
            ScimDisable = 1056 "scim.disable" Identities Setting Admin,
            /// Show who has left, and which logins SCIM does not cover. `audit` is enough too.
            ScimStatus = 1057 "scim.status" Identities Query Allowed,
            /// Read or search the users that a provider has sent. The mount's SCIM token needs no policy for it.
            ScimRead = 1058 "scim.read" Identities Query Allowed,
            /// Create, change or delete a provider's user. Callers other than the mount's SCIM token also need `identities` on `entity/`.
            ScimWrite = 1059 "scim.write" Identities Setting Admin,
            /// Record a provider's notice that a person with a login has left. The version is 1 if their access had already ended.
            ScimNotice = 1060 "scim.notice" nothing Progress Admin,
            /// Record that a provider's notice matched a login that may belong to someone else.
            ScimAmbiguous = 1061 "scim.ambiguous" nothing Progress Admin,
            /// Record that a provider's request was refused, and may have reported a leaver.
            ScimRefused = 1110 "scim.refused" nothing Progress Admin,
            /// Record that a provider's notice matched no login, although some logins have no known owner at the provider.
            ScimUnmatched = 1111 "scim.unmatched" nothing Progress Admin,
            /// Record that a provider's token was revoked without being replaced.
            ScimTokenLost = 1112 "scim.token-lost" nothing Progress Admin,
        }
    };
}
