//! Operations on what is known about people who log in through an identity provider.

macro_rules! people {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Record the name, email address, groups and factors that an identity provider stated. Recorded with a login that changes them.
            PersonUpdate = 880 "person.update" nothing Progress Admin Replayed,
            /// Record why a JWT, OIDC or LDAP login was refused. Recorded with the refusal.
            LoginCause = 881 "login.cause" nothing Progress Admin,
            /// Decide that two logins belong to different people.
            PersonDistinct = 882 "person.distinct" Identities Setting Admin,
            /// List logins that probably belong to one person, but are not linked.
            PersonDuplicates = 883 "person.duplicates" Identities Query Allowed,
            /// Record that a login role's provider was changed or confirmed, or that a workload's admission as an approver changed.
            IssuerHistory = 884 "issuer.history" nothing Progress Admin Replayed,
            /// Require a second factor of a user, or lift that requirement.
            UserRequireTotp = 885 "user.require-totp" Identities AccessChange Admin Shown,
            /// Confirm that a person has no account at the other identity providers. Any approver may do that too.
            PersonNoOwner = 1100 "person.no-owner" Identities Setting Admin,
            /// Record that a login at an identity provider has accepted another login as its own. Recorded with the link.
            PersonOwner = 1101 "person.owner" nothing Progress Admin,
        }
    };
}
