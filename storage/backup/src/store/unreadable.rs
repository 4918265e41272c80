//! Distinguishes an unreadable object from a failing store. Only the first may be bypassed.

use super::{Store, StoreError};
use object_store::{Error, GetOptions, GetRange, ObjectMeta};
use std::io;

/// Error codes for an archived object, or one with an unavailable server-side key. Their HTTP status differs between providers.
const OBJECT_CODES: [&str; 8] = [
    "InvalidObjectState",
    "KMS.DisabledException",
    "KMS.KMSInvalidStateException",
    "KMS.NotFoundException",
    "BlobArchived",
    "BlobBeingRehydrated",
    "BlobUsesCustomerSpecifiedEncryption",
    "ResourceIsEncryptedWithCustomerEncryptionKey",
];
/// Error codes that can come with status 403, but say nothing about the object.
const CREDENTIAL_CODES: [&str; 5] =
    ["AuthenticationFailed", "ExpiredToken", "InvalidAccessKeyId", "RequestTimeTooSkewed", "SignatureDoesNotMatch"];

impl Store {
    /// Reads the first byte of an object that is not empty. Archiving and permissions change neither its time nor its ETag.
    pub(crate) async fn probe(&self, path: &str) -> Result<Option<ObjectMeta>, StoreError> {
        let options = GetOptions { range: Some(GetRange::Bounded(0..1)), ..GetOptions::default() };
        let found = match self.objects.get_opts(&self.key(path), options).await {
            Ok(found) => found,
            Err(Error::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(self.error_for("read", path)(error)),
        };
        let version = found.meta.clone();
        found.bytes().await.map_err(self.error_for("read", path))?;
        Ok(Some(version))
    }
}

/// Whether a read will keep failing until an operator acts.
pub(super) fn is_unreadable(error: &Error) -> bool {
    let text = error.to_string();
    let has_code = |codes: &[&str]| codes.iter().any(|code| text.contains(&format!("<Code>{code}</Code>")));
    match error {
        Error::PermissionDenied { .. } => !has_code(&CREDENTIAL_CODES),
        Error::Generic { store: "LocalFileSystem", .. } => is_permission_denied(error),
        _ => has_code(&OBJECT_CODES),
    }
}

fn is_permission_denied(error: &(dyn std::error::Error + 'static)) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
        || error.source().is_some_and(is_permission_denied)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_refusal_makes_an_object_unreadable() {
        let forbidden =
            |code: &str| Error::PermissionDenied { path: String::new(), source: format!("<Code>{code}</Code>").into() };
        let conflict = |code: &str| Error::AlreadyExists { path: String::new(), source: format!("<Code>{code}</Code>").into() };
        let system = |store: &'static str, kind: io::ErrorKind| Error::Generic { store, source: Box::new(io::Error::from(kind)) };
        for (error, expected) in [
            (forbidden("InvalidObjectState"), true),
            (forbidden("AccessDenied"), true),
            (conflict("BlobArchived"), true),
            (system("LocalFileSystem", io::ErrorKind::PermissionDenied), true),
            (forbidden("RequestTimeTooSkewed"), false),
            (conflict("OperationAborted"), false),
            (system("LocalFileSystem", io::ErrorKind::TimedOut), false),
            // A firewall.
            (system("S3", io::ErrorKind::PermissionDenied), false),
        ] {
            assert_eq!(is_unreadable(&error), expected, "{error}");
        }
    }
}
