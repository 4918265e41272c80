//! Wraps every store client with argument validation, a timeout and error redaction.

use data_encoding::BASE64;
use serde_json::Value;
use zeroize::Zeroizing;

use super::limits::{CALL_TIMEOUT, MESSAGE_CHARS_MAX, OWNER_BYTES_MAX, VERSION_ID_BYTES_MAX};
use super::{
    Access, Attributes, ErrorKind, Metadata, Page, Permissions, RemoteState, Reply, Secret, SecretStore, StoreError, StoreKind,
    Version, Write, WriteResult,
};
use crate::panics;

pub(super) struct Guard {
    pub(super) client: Box<dyn SecretStore>,
    pub(super) kind: StoreKind,
    /// The secret fields of the credential.
    pub(super) secrets: Vec<Zeroizing<String>>,
}

impl Guard {
    /// Runs `call` if the arguments are valid. `abort_kind` is the error kind for a timeout or a panic.
    fn run<'a, T: Send + 'a>(
        &'a self,
        arguments: Result<(), StoreError>,
        abort_kind: ErrorKind,
        call: Reply<'a, T>,
    ) -> Reply<'a, T> {
        Box::pin(async move {
            arguments?;
            let product = self.kind.product();
            let error = match tokio::time::timeout(CALL_TIMEOUT, panics::catch(call)).await {
                Ok(Ok(Ok(result))) => return Ok(result),
                Ok(Ok(Err(error))) => error,
                Ok(Err(_)) => StoreError::new(abort_kind, format!("the client of {product} failed on an unexpected response")),
                Err(_) => StoreError::new(abort_kind, format!("{product} did not finish within {} s", CALL_TIMEOUT.as_secs())),
            };
            Err(self.sanitize(error))
        })
    }

    /// One line of bounded length, without credentials or terminal escapes.
    fn sanitize(&self, error: StoreError) -> StoreError {
        let mut error = self.secrets.iter().fold(error, |error, secret| error.redact(secret));
        let words = error.message.split(|character: char| character.is_whitespace() || character.is_control());
        let line = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
        error.message = line.chars().take(MESSAGE_CHARS_MAX).collect();
        error
    }

    fn check_prefix(&self, prefix: &str) -> Result<(), StoreError> {
        self.kind.check_name(&format!("{prefix}x"))
    }

    fn check_version(&self, name: &str, version: Option<&str>) -> Result<(), StoreError> {
        self.kind.check_name(name)?;
        version.map_or(Ok(()), |id| if is_version_id(id) { Ok(()) } else { Err(StoreError::invalid("invalid version id")) })
    }

    fn check_write(&self, write: &Write<'_>) -> Result<(), StoreError> {
        self.check_version(write.name, write.expected)?;
        write.owner.map_or(Ok(()), check_owner)?;
        let with_name = |error: StoreError| StoreError::invalid(format!("{}: {error}", write.name));
        self.kind.check_value(write.value.expose()).map_err(with_name)
    }
}

fn is_version_id(id: &str) -> bool {
    id.len() <= VERSION_ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_graphic()) && !matches!(id, "" | "." | "..")
}

/// The caller stores and prints ids, so a store must not choose arbitrary ones.
fn check_returned(version: Option<&Version>) -> Result<(), StoreError> {
    if version.is_none_or(|version| is_version_id(&version.id)) { Ok(()) } else { Err(StoreError::malformed("version id")) }
}

fn check_owner(owner: &str) -> Result<(), StoreError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/:._-=+@".contains(&byte);
    if (1..=OWNER_BYTES_MAX).contains(&owner.len()) && owner.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(StoreError::invalid(format!("an owner mark has 1 to {OWNER_BYTES_MAX} letters, digits and /:._-=+@")))
}

/// Removes a value from an error in the forms in which it was sent.
fn redact_value(error: StoreError, value: &[u8]) -> StoreError {
    let text = String::from_utf8_lossy(value);
    let quoted = Value::from(text.as_ref()).to_string();
    let error = error.redact(&BASE64.encode(value)).redact(&text).redact(&quoted[1..quoted.len() - 1]);
    redact_fields(error, &serde_json::from_slice(value).unwrap_or_default())
}

fn redact_fields(error: StoreError, value: &Value) -> StoreError {
    match value {
        Value::String(text) => error.redact(text),
        Value::Array(items) => items.iter().fold(error, redact_fields),
        Value::Object(fields) => fields.values().fold(error, redact_fields),
        _ => error,
    }
}

impl SecretStore for Guard {
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        let call = async move {
            let mut permissions = self.client.check(access, prefix).await?;
            for reason in &mut permissions.reasons {
                *reason = self.sanitize(StoreError::new(ErrorKind::Denied, reason.as_str())).message;
            }
            Ok(permissions)
        };
        self.run(self.check_prefix(prefix), ErrorKind::Unavailable, Box::pin(call))
    }

    fn list<'a>(&'a self, prefix: &'a str, page: Option<&'a str>) -> Reply<'a, Page> {
        let call = async move {
            let mut page = self.client.list(prefix, page).await?;
            for folder in &mut page.denied {
                folder.error = self.sanitize(folder.error.clone());
            }
            Ok(page)
        };
        self.run(self.check_prefix(prefix), ErrorKind::Unavailable, Box::pin(call))
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        let call = async move {
            let metadata = self.client.describe(name).await?;
            if let RemoteState::Present(version) | RemoteState::Disabled(version) = &metadata.state {
                check_returned(Some(version))?;
            }
            Ok(metadata)
        };
        self.run(self.kind.check_name(name), ErrorKind::Unavailable, Box::pin(call))
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        self.run(self.kind.check_name(name), ErrorKind::Unavailable, self.client.attributes(name))
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        self.run(self.kind.check_name(name), ErrorKind::Unavailable, self.client.versions(name))
    }

    fn read<'a>(&'a self, name: &'a str, version: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        let call = async move {
            let secret = self.client.read(name, version).await?;
            check_returned(secret.as_ref().map(|secret| &secret.version)).map(|()| secret)
        };
        self.run(self.check_version(name, version), ErrorKind::Unavailable, Box::pin(call))
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        let call = async move {
            let written = self.client.write(write).await.map_err(|error| redact_value(error, write.value.expose()))?;
            let mut versions = written.displaced.iter().chain(Some(&written.version));
            versions.try_for_each(|version| check_returned(Some(version))).map_err(StoreError::after_change)?;
            Ok(written)
        };
        self.run(self.check_write(write), ErrorKind::UnknownOutcome, Box::pin(call))
    }

    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()> {
        self.run(self.check_version(name, Some(expected)), ErrorKind::UnknownOutcome, self.client.delete(name, expected))
    }

    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>> {
        self.run(self.kind.check_name(name), ErrorKind::Unavailable, self.client.owner(name))
    }

    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()> {
        let arguments = self.kind.check_name(name).and_then(|()| check_owner(owner));
        self.run(arguments, ErrorKind::UnknownOutcome, self.client.set_owner(name, owner))
    }

    fn retire<'a>(&'a self, name: &'a str, version: &'a str) -> Reply<'a, ()> {
        self.run(self.check_version(name, Some(version)), ErrorKind::UnknownOutcome, self.client.retire(name, version))
    }

    fn rotate<'a>(&'a self, name: &'a str, from: &'a str, token: &'a str) -> Reply<'a, ()> {
        self.run(self.check_version(name, Some(from)), ErrorKind::UnknownOutcome, self.client.rotate(name, from, token))
    }
}
