//! Emergency rotations that require approval.

use crate::ids::{PrincipalName, RequestId, SecretPath, Stamp};
use crate::limits;
use serde::{Deserialize, Serialize};

/// A request to rotate secrets immediately, pending approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emergency {
    /// The number of the record that created it.
    pub id: u64,
    /// The secrets to rotate. Invariant: 1 to `limits::ROTATE_NOW_MAX`.
    pub paths: Vec<SecretPath>,
    /// Why they must be rotated.
    pub reason: String,
    /// The requester.
    pub asked_by: PrincipalName,
    /// The direct and indirect creators of the requester's token. None of them can approve it.
    pub makers: Vec<PrincipalName>,
    /// The id of the original request, by which a retry finds it.
    pub request: RequestId,
    /// When it was requested.
    pub asked: Stamp,
    /// The approvers. Invariant: no duplicates, and never the requester.
    pub approved_by: Vec<PrincipalName>,
}

impl Emergency {
    /// When it expires, unless it is approved first.
    #[must_use]
    pub fn expires(&self) -> Stamp {
        self.asked.plus_ms(limits::EMERGENCY_AGE_MS_MAX)
    }

    pub(crate) fn size_hint(&self) -> usize {
        let paths = self.paths.iter().map(|path| path.as_str().len() + 4).sum::<usize>();
        let creators = self.makers.iter().map(|creator| creator.as_str().len() + 4).sum::<usize>();
        paths + creators + self.reason.len() + limits::NAME_BYTES_MAX
    }
}
