//! Operations of protected folders and change requests. Proposing and applying need the permissions of the change itself.

macro_rules! changes {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Protect a folder, or replace its rule.
            ChangeRuleSet = 960 "change.rule-set" Governance Setting Never,
            /// Remove the rule of a folder, as part of an approved request.
            ChangeRuleRemove = 961 "change.rule-remove" nothing Setting Never,
            /// List protected folders.
            ChangeRuleList = 962 "change.rule-list" nothing Query Allowed,
            /// Create a change request.
            ChangePropose = 963 "change.propose" nothing Action Never,
            /// Show change requests.
            ChangeRead = 964 "change.read" nothing Query Allowed,
            /// Approve a change request.
            ChangeApprove = 965 "change.approve" Approve Action Never,
            /// Reject a change request.
            ChangeReject = 966 "change.reject" Approve Action Never,
            /// Withdraw one's own change request.
            ChangeCancel = 967 "change.cancel" nothing Action Never,
            /// Apply an approved change request.
            ChangeApply = 968 "change.apply" nothing Action Never,
            /// Close an expired change request, and destroy its pending values.
            ChangeExpire = 969 "change.expire" nothing Progress Admin,
            /// Re-encrypt a pending value after a key rotation.
            ChangeRewrap = 970 "change.rewrap" nothing Progress Admin,
            /// Record that a protected secret was changed under an exception of its rule.
            ChangeException = 971 "change.exception" nothing Progress Admin,
            /// Record that a protected secret was changed under a break-glass grant.
            ChangeBypass = 972 "change.bypass" nothing Progress Admin,
            /// Show an approver the values of a request. Requires `approve` and `read`.
            ChangeReveal = 992 "change.reveal" nothing Disclosure Never,
            /// Record that its subject saw a proposed value.
            ChangeSeen = 993 "change.seen" nothing Progress Admin,
            /// Record that a new request will be applied with its last approval, in its requester's name.
            ChangeAutoApply = 1020 "change.auto-apply" nothing Progress Admin,
        }
    };
}
