//! Operations on what is known about people who log in through an identity provider.

macro_rules! people {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Record the name, email address, groups and factors that an identity provider stated. Recorded with a login that changes them.
            PersonUpdate = 880 "person.update" nothing,
            /// Record why a JWT, OIDC or LDAP login was refused. Recorded with the refusal.
            LoginCause = 881 "login.cause" nothing,
            /// Decide that two likely duplicates are different people.
            PersonDistinct = 882 "person.distinct" Identities,
            /// List logins that probably belong to one person, but are not linked.
            PersonDuplicates = 883 "person.duplicates" Identities,
            /// Record who has configured an OIDC or JWT role for people. Recorded with the change.
            IssuerHistory = 884 "issuer.history" nothing,
            /// Require a second factor of a user, or lift that requirement.
            UserRequireTotp = 885 "user.require-totp" Identities Shown,
        }
    };
}
