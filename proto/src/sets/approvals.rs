//! The closed sets of break-glass access, change requests and promotions.

closed_set! {
    /// The kind of a request that waits for a decision.
    ApprovalKind {
        /// A break-glass request.
        BreakGlass "break-glass",
        /// The review of a break-glass grant.
        BreakGlassReview "break-glass-review",
        /// A promotion between environments.
        Promotion "promotion",
        /// An emergency rotation.
        EmergencyRotation "emergency-rotation",
        /// A change request.
        Change "change",
    }
    ApprovalItem.kind;
}

closed_set! {
    /// The kind of a break-glass request.
    BreakGlassKind {
        /// Emergency access.
        Access "access",
        /// A rehearsal that grants nothing and needs no review.
        Drill "drill",
        /// A root token that `operator root` generated.
        Root "root",
    }
    BreakGlassRequest.kind;
}

closed_set! {
    /// The state of a break-glass request.
    BreakGlassState {
        /// It waits for approvals.
        Pending "pending",
        /// It can be activated.
        Approved "approved",
        /// Its grant is valid.
        Active "active",
        /// Its grant is no longer valid.
        Ended "ended",
        /// Its review is signed off.
        Reviewed "reviewed",
        /// An approver denied it.
        Denied "denied",
        /// The requester withdrew it.
        Withdrawn "withdrawn",
        /// It was not approved or activated in time.
        Expired "expired",
    }
    BreakGlassRequest.state;
}

closed_set! {
    /// What a caller can do with a break-glass request, as in `BreakGlassRequest.allowed_actions`.
    BreakGlassStep {
        /// Approve it.
        Approve "approve",
        /// Deny it.
        Deny "deny",
        /// Withdraw it.
        Withdraw "withdraw",
        /// Start its grant.
        Activate "activate",
        /// End its grant early.
        End "end",
        /// Sign off its review.
        Review "review",
    }
}

closed_set! {
    /// The state of a change request or a promotion.
    RequestState {
        /// It waits for approvals.
        Open "open",
        /// It can be applied.
        Approved "approved",
        /// What was reviewed has changed.
        Stale "stale",
        /// It was applied.
        Applied "applied",
        /// An approver rejected it.
        Rejected "rejected",
        /// It was cancelled.
        Cancelled "cancelled",
        /// It was not applied in time.
        Expired "expired",
    }
    ChangeRequest.state;
    Promotion.state;
    RequestOutcome.state;
}

closed_set! {
    /// What a caller can do with a change request.
    RequestStep {
        /// Approve it.
        Approve "approve",
        /// Reject it.
        Reject "reject",
        /// Cancel it.
        Cancel "cancel",
        /// Apply it.
        Apply "apply",
    }
    RequestAction.action;
}

closed_set! {
    /// What a change request changes.
    ChangeKind {
        /// Secrets.
        Secrets "secrets",
        /// An approval rule.
        Rule "rule",
        /// Grants policies.
        Grant "grant",
        /// Delegates administration.
        Delegate "delegate",
        /// Confirms an earlier change.
        Confirm "confirm",
        /// Writes a policy.
        PutPolicy "put-policy",
        /// Deletes a policy.
        DeletePolicy "delete-policy",
        /// Removes policies from an identity.
        RemovePolicies "remove-policies",
        /// Grants temporary read access to a secret or folder.
        Access "access",
    }
    ChangeRequest.kind;
}

closed_set! {
    /// How a proposed value differs from the current one.
    DifferenceKind {
        /// There is no current value.
        New "new",
        /// The values differ.
        Changed "changed",
        /// The values are equal.
        Same "same",
    }
    PromotionDifference.kind;
    ChangeItem.kind;
}
