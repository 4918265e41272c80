//! Operations of exposures. Listing them is recorded as `audit.seen`.

macro_rules! exposures {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Record which versions are exposed, and why.
            ExposureOpen = 950 "exposure.open" nothing Progress Admin,
            /// Declare that what a principal knows is exposed. It covers the secrets on which the caller has `update`.
            ExposureReport = 951 "exposure.report" Audit Action Allowed,
            /// Accept that the exposed value of a secret stays in use.
            ExposureSignOff = 952 "exposure.sign-off" Governance Action Never,
            /// Confirm that a leaver cannot use an account, a certificate or another item that Holdfast does not revoke.
            AccountSignOff = 953 "offboard.sign-off" Identities Action Never,
            /// Record what a search of the audit log for readers and writers has found.
            ExposureIndex = 954 "exposure.index" nothing Progress Admin,
        }
    };
}
