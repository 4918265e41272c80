//! Operations on the lockout period. Policies refer to it by the system path `settings/lockout`.

macro_rules! lockout {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Set how long failed logins lock a user out.
            LockoutSet = 790 "lockout.set" Identities Setting Admin,
            /// Show the lockout settings.
            LockoutRead = 791 "lockout.read" Identities Query Allowed,
        }
    };
}
