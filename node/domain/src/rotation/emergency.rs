//! Emergencies that others have to approve before anything changes.

use crate::ids::{PrincipalName, RequestId, SecretPath, Stamp};
use crate::limits;
use serde::{Deserialize, Serialize};

/// Secrets that somebody wants changed at once, until others have approved it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emergency {
    /// Number of the record that asked for it.
    pub id: u64,
    /// Which secrets. Invariant: 1 to `limits::ROTATE_NOW_MAX`.
    pub paths: Vec<SecretPath>,
    /// Why they have to change.
    pub reason: String,
    /// Who asked for it.
    pub asked_by: PrincipalName,
    /// Everybody who led to the token of the one who asked. None of them can approve it.
    pub makers: Vec<PrincipalName>,
    /// The id of the request that asked for it. A repeated request finds it by this id.
    pub request: RequestId,
    /// When it was asked for.
    pub asked: Stamp,
    /// Who approved it. Invariant: nobody twice, and never the one who asked.
    pub approved_by: Vec<PrincipalName>,
}

impl Emergency {
    /// When it ends, unless enough people have approved it before.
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
