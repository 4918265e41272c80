//! Operations on the lifecycle of people.
//!
//! Policies refer to them by the name of the person.

macro_rules! lifecycle {
    ($($before:tt)*) => {
        table! { $($before)*
            /// List people with their state, end date and last activity. Requires `identities` or `audit` on the system.
            PersonList = 1045 "person.list" nothing Query Allowed,
            /// Set or remove the time at which a person's access ends.
            PersonEndDate = 1046 "person.end-date" Identities AccessChange Admin,
            /// Record that a person's end date has passed. The records that disable them follow.
            PersonEnd = 1047 "person.end" nothing Progress Admin Replayed,
            /// Revoke all logins of a person, who can log in again. People need no permission to sign themselves out.
            PersonSignOut = 1048 "person.sign-out" Identities Credential Allowed Replayed,
        }
    };
}
