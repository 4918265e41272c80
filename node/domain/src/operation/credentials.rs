//! Records about who controls a user's login.

macro_rules! credentials {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Record who has reset a user's credentials, for the two-person rule. Recorded with the request.
            UserCredentials = 700 "user.credentials" nothing Progress Admin,
        }
    };
}
