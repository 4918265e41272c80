//! Warnings in response metadata, and sentences for the warnings of responses that are `Copy`, and therefore cannot contain a string.

use crate::v1::{DeleteCredentialRoleResponse, PutResponse, RevokeTokenResponse, WriteWarning};

/// The response metadata with the warnings that the response message has no field for: one UTF-8 sentence per value.
pub const WARNING_METADATA: &str = "holdfast-warning-bin";

/// The warnings in the metadata of a response.
#[must_use]
pub fn warnings_in(metadata: &tonic::metadata::MetadataMap) -> Vec<String> {
    let values = metadata.get_all_bin(WARNING_METADATA).into_iter().filter_map(|value| value.to_bytes().ok());
    values.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).collect()
}

impl WriteWarning {
    /// The warning about a write to `path`.
    #[must_use]
    pub fn text(self, path: &str) -> String {
        match self {
            WriteWarning::Unspecified => format!("a rotation or a connection depends on {path}"),
            WriteWarning::RotationInProgress => {
                format!(
                    "{path} is being rotated through a connection: Holdfast will set the password of this value in the database"
                )
            }
            WriteWarning::UsedByConnection => format!(
                "a connection logs in with {path}, and writing it changes no password in the database. Rotations and leases depend on \
                 it: run `holdfast connection check NAME`"
            ),
            WriteWarning::RotatedByConnection => format!(
                "{path} is rotated through a connection, and writing it changes no password in the database. Clients cannot log in \
                 unless the database has the password of this value"
            ),
            WriteWarning::IssuedByConnection => format!(
                "a connection issues the keys of {path}, and writing it creates and revokes none. If this key works, a later \
                 rotation adopts and revokes it"
            ),
        }
    }
}

impl PutResponse {
    /// The warning about this write to `path`, if there is one.
    #[must_use]
    pub fn warning_text(&self, path: &str) -> Option<String> {
        self.warning.is_some().then(|| self.warning().text(path))
    }
}

impl RevokeTokenResponse {
    /// The warning that revoking the token has also revoked its leases, if it had any.
    #[must_use]
    pub fn warning_text(&self) -> Option<String> {
        let count = self.leases_ended;
        (count > 0)
            .then(|| format!("leases end with their token: the database users of {count} are removed, with their sessions"))
    }
}

impl DeleteCredentialRoleResponse {
    /// The warning that leases of `role` stay valid, if any do.
    #[must_use]
    pub fn warning_text(&self, role: &str) -> Option<String> {
        let count = self.leases_remaining;
        (count > 0).then(|| {
            format!("its leases stay valid until they expire ({count} now): `holdfast lease revoke --prefix {role}/` ends them")
        })
    }
}
