//! Operations of Vault policies. They need the same permission as writing the policy.

macro_rules! acl {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Evaluate a Vault policy by its text from now on. Recorded when it is written or its upgrade is confirmed.
            PolicyEnforce = 660 "policy.enforce" Policies AccessChange Admin,
        }
    };
}
