//! Operations that grant policies and confirm logins, directly or through a change request.

macro_rules! administration {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Add policies to a user, machine, entity, group or login role, permanently or for a limited time.
            PolicyGrant = 980 "policy.grant" Identities AccessChange Never NotReplayed,
            /// Remove the record of a temporary grant or a delegation, because it has expired, was replaced, or was ended early.
            PolicyGrantEnd = 981 "policy.grant-end" nothing Progress Admin,
            /// List temporary grants and delegations. `audit` is enough too.
            PolicyGrantList = 982 "policy.grants" Identities Query Allowed,
            /// Confirm that a login is independent of those who invited or reset it, or admit a workload as an approver. Without an approval, only the root token may.
            UserConfirm = 983 "user.confirm" Identities Action Never,
        }
    };
}
