//! Operations of the search for stored values in repositories and logs.
//!
//! Policies refer to them by the paths of the secrets.

macro_rules! scan {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Export keyed tags of stored values for a scan.
            ScanExport = 450 "scan.export" Scan Disclosure Admin Below,
            /// Have the matches of a scan verified.
            ScanReport = 451 "scan.report" Scan Action Admin Below,
            /// Record that a scan found the value of a secret.
            ScanLeak = 452 "scan.leak" Scan Progress Admin,
            /// Allow scans to index values that may be guessable. Also requires `read`.
            ScanConsent = 453 "scan.consent" Metadata Setting Admin,
            /// Withdraw that consent. Also requires `read`.
            ScanWithdraw = 454 "scan.withdraw" Metadata Setting Admin,
            /// List the paths and folders with that consent.
            ScanConsentList = 455 "scan.consents" List Query Allowed Below,
        }
    };
}
