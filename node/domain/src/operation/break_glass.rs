//! Operations of break-glass (emergency access) and of the approvals inbox.
//!
//! Policies refer to a profile by the system path `break-glass/NAME`. Most operations need no capability, because the profile names the
//! people who may perform them.

macro_rules! break_glass {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Write a break-glass profile: who may request emergency access, to what, and who approves.
            BreakGlassProfilePut = 412 "break-glass-profile.put" Governance AccessChange Never,
            /// Read a break-glass profile.
            BreakGlassProfileRead = 413 "break-glass-profile.read" nothing Query Allowed,
            /// List break-glass profiles.
            BreakGlassProfileList = 414 "break-glass-profile.list" nothing Query Allowed,
            /// Delete a break-glass profile.
            BreakGlassProfileDelete = 415 "break-glass-profile.delete" Governance AccessChange Never,
            /// Request emergency access, or start a drill.
            BreakGlassRequest = 416 "break-glass.request" nothing Action Never Replayed,
            /// Show a request for emergency access.
            BreakGlassRead = 417 "break-glass.read" nothing Query Allowed,
            /// List requests for emergency access.
            BreakGlassList = 418 "break-glass.list" nothing Query Allowed,
            /// Approve another person's request for emergency access.
            BreakGlassApprove = 419 "break-glass.approve" nothing Action Never,
            /// Deny a request for emergency access.
            BreakGlassDeny = 420 "break-glass.deny" nothing Action Never,
            /// Withdraw your own request for emergency access.
            BreakGlassWithdraw = 421 "break-glass.withdraw" nothing Action Admin,
            /// Start an approved grant of emergency access.
            BreakGlassActivate = 422 "break-glass.activate" nothing AccessChange Never,
            /// End a grant. Also recorded by the leader when its time is up.
            BreakGlassEnd = 423 "break-glass.end" nothing AccessChange Allowed,
            /// Sign off the review of a grant.
            BreakGlassReview = 424 "break-glass.review" nothing Action Never,
            /// Read the incident report of a grant.
            BreakGlassReport = 425 "break-glass.report" nothing Query Allowed,
            /// Add a request that was made under a grant to its report. Recorded with the request.
            BreakGlassUse = 426 "break-glass.use" nothing Progress Admin Replayed,
            /// Send a reminder of a waiting request or an overdue review. Recorded by the leader.
            BreakGlassRemind = 427 "break-glass.reminded" nothing Progress Admin,
            /// Record the progress of the clean-up after a grant. Recorded by the leader.
            BreakGlassCleanUp = 428 "break-glass.cleaned-up" nothing Progress Admin,
            /// Open the review of a root token that was generated with the unseal keys. Recorded with the token.
            BreakGlassRoot = 429 "break-glass.root" nothing Progress Admin Replayed,
            /// Close a request that was not approved or activated in time. Recorded by the leader.
            BreakGlassExpire = 430 "break-glass.expired" nothing Progress Admin,
            /// Record who set the password of an approver. Recorded with the request.
            BreakGlassPasswordReset = 431 "break-glass.password-reset" nothing Progress Admin,
            /// List everything that waits for an approval or a review.
            ApprovalList = 432 "approval.list" nothing Query Allowed,
        }
    };
}
