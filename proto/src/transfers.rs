//! The kinds of moves and copies, which clients and servers must tell apart in the same way.

use crate::v1;

impl v1::TransferRequest {
    /// Whether the source is a folder or a whole environment.
    #[must_use]
    pub fn is_of_folder(&self) -> bool {
        self.from.is_empty() || self.from.ends_with('/')
    }

    /// Whether the target is in another environment.
    #[must_use]
    pub fn is_promotion(&self) -> bool {
        !self.to_environment.is_empty() && self.to_environment != self.environment
    }

    /// Whether it means the same as one call of `Secrets.Copy` or `Secrets.Move`, and so needs no list permission.
    #[must_use]
    pub fn is_direct(&self) -> bool {
        !(self.is_of_folder() || self.is_promotion() || self.overwrite || self.skip_existing)
    }
}
