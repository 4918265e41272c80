//! External systems that generate keys themselves, and the limits that apply to all of them.

use storage_crypto::SecretBytes;

use crate::rotation::bounded::{REDACT_BYTES_MIN, with_timeout};
use crate::{TargetError, TargetFuture};

/// Maximum number of keys per user. Their ids are recorded before each request.
const KEYS_MAX: usize = 256;
const ID_BYTES_MAX: usize = 128;
const SECRET_BYTES_MAX: usize = 16 << 10;

/// A system that issues keys. Every call returns within [`TargetError::TIMEOUT`], and all but `issue` are idempotent.
pub trait KeyIssuer: Send + Sync {
    /// Authenticates as the administrator, and returns the problems that prevent rotating the keys of `users`.
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>>;

    /// Lists all keys of `user`, including those that Holdfast did not create.
    fn list<'a>(&'a self, user: &'a str) -> TargetFuture<'a, KeyList>;

    /// Creates a key, with `label` if the system supports labels. The key may exist even after an error.
    fn issue<'a>(&'a self, user: &'a str, label: &'a str) -> TargetFuture<'a, Key>;

    /// Tests `key`, and returns its id if it currently works. The given `key.id` is empty unless the system needs it to
    /// authenticate.
    fn test<'a>(&'a self, user: &'a str, key: &'a Key) -> TargetFuture<'a, Option<String>>;

    /// Deletes a key. It succeeds if there is no such key.
    fn revoke<'a>(&'a self, user: &'a str, id: &'a str) -> TargetFuture<'a, ()>;
}

/// A key with its value.
pub struct Key {
    /// The system's name for it. It is recorded in the audit log.
    pub id: String,
    /// The secret value.
    pub secret: SecretBytes,
}

impl std::fmt::Debug for Key {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Key").field("id", &self.id).finish_non_exhaustive()
    }
}

/// The keys of one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyList {
    /// Each key's id, and its label if the system reports one.
    pub keys: Vec<(String, Option<String>)>,
    /// The most keys that the user can have.
    pub limit: Option<usize>,
}

impl Key {
    /// Rejects a key that cannot be stored, or would leak into the audit log. The error does not quote the key.
    pub(crate) fn validate(self) -> Result<Key, String> {
        if self.secret.expose().trim_ascii().is_empty() {
            return Err("an empty key".to_owned());
        }
        if self.secret.len() > SECRET_BYTES_MAX {
            return Err(format!("a key of more than {} KiB", SECRET_BYTES_MAX >> 10));
        }
        self.check_name(&self.id)?;
        Ok(self)
    }

    /// Refuses an id for this key that is invalid or reveals it.
    pub(crate) fn check_name(&self, id: &str) -> Result<(), String> {
        check_id(id)?;
        let secret = String::from_utf8_lossy(self.secret.expose());
        if id == secret || (secret.len() >= REDACT_BYTES_MIN && id.contains(&*secret)) {
            return Err("an id that contains the key, which would be recorded in the audit log".to_owned());
        }
        Ok(())
    }
}

impl KeyList {
    /// Rejects a list that cannot be recorded. The error does not quote the list.
    pub(crate) fn validate(self) -> Result<KeyList, String> {
        if self.keys.len() > KEYS_MAX {
            return Err(format!("more than {KEYS_MAX} keys"));
        }
        self.keys.iter().try_for_each(|(id, _)| check_id(id))?;
        Ok(self)
    }
}

fn check_id(id: &str) -> Result<(), String> {
    if (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(());
    }
    Err(format!("an id that is not 1 to {ID_BYTES_MAX} visible ASCII characters"))
}

/// Wraps an issuer with a timeout, and turns its panics into errors.
pub(crate) struct BoundedIssuer<T> {
    pub(crate) issuer: T,
    /// Its name in errors.
    pub(crate) server: &'static str,
}

impl<T: KeyIssuer> KeyIssuer for BoundedIssuer<T> {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(with_timeout(self.server, self.issuer.check(users)))
    }

    fn list<'a>(&'a self, user: &'a str) -> TargetFuture<'a, KeyList> {
        Box::pin(with_timeout(self.server, self.issuer.list(user)))
    }

    fn issue<'a>(&'a self, user: &'a str, label: &'a str) -> TargetFuture<'a, Key> {
        Box::pin(with_timeout(self.server, self.issuer.issue(user, label)))
    }

    fn test<'a>(&'a self, user: &'a str, key: &'a Key) -> TargetFuture<'a, Option<String>> {
        Box::pin(with_timeout(self.server, self.issuer.test(user, key)))
    }

    fn revoke<'a>(&'a self, user: &'a str, id: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(with_timeout(self.server, self.issuer.revoke(user, id)))
    }
}

/// The error for a successful but unusable reply. The reply may contain a key, so `what` never quotes it.
pub(crate) fn malformed(server: &str, step: &str, what: &str) -> TargetError {
    TargetError::Refused(format!("{server} answered {step} with {what}"))
}
