//! Protected folders and change requests.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, changes_client::ChangesClient};

service! {
    /// Protected folders, and change requests that other people approve.
    Changes as ChangesClient, raw changes;
    calls {
        /// Protects a folder, or makes its rule stricter. Weakening a rule has to be proposed.
        set_rule(SetChangeRuleRequest) -> SetChangeRuleResponse;
        /// Lists the rules of the folders in which the caller has a permission.
        list_rules(ListChangeRulesRequest) -> ListChangeRulesResponse;
        /// Creates a request, and notifies its approvers.
        propose(ProposeChangeRequest) -> ChangeRequest;
        /// Shows a request with its masked diff.
        get(ChangeRequestId) -> ChangeRequest;
        /// Shows an approver the current and proposed values of a request, and records that.
        reveal(ChangeRequestId) -> RevealChangeResponse;
        /// Lists the requests that the caller may see, the oldest first.
        list(ListChangesRequest) -> ListChangesResponse;
        /// Approves another person's request. This does not apply it.
        approve(ChangeRequestId) -> ChangeRequest;
        /// Rejects a request, and destroys its pending values.
        reject(RejectChangeRequest) -> ChangeRequest;
        /// Withdraws the caller's own request.
        cancel(ChangeRequestId) -> ChangeRequest;
        /// Makes an approved change, once, if what was reviewed is unchanged.
        apply(ChangeRequestId) -> ChangeRequest;
    }
    streams {}
}
