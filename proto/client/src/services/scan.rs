//! Finding stored values in text.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, scan_client::ScanClient};

service! {
    /// The index by which a scanner recognizes stored values.
    Scan as ScanClient, raw scan;
    calls {
        /// Exports one page of the index.
        export_index(ExportScanIndexRequest) -> ScanIndex;
        /// Submits proofs of matches for verification. Each confirmed leak is recorded and raises an alert.
        report_matches(ReportScanMatchesRequest) -> ReportScanMatchesResponse;
        /// Gives or withdraws consent to index values that may be guessable.
        set_consent(SetScanConsentRequest) -> SetScanConsentResponse;
        /// Lists the scopes with consent.
        list_consents(ListScanConsentsRequest) -> ListScanConsentsResponse;
    }
    streams {}
}
