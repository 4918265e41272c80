//! The fields of a stored credential, under the names that the vendors' tools give them.

use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::StoreError;

/// Fields that are removed from error messages, with the other names that the vendors' tools give them.
const SECRET_FIELDS: &[&str] = &[
    "token",
    "secret_id",
    "jwt",
    "secret_access_key",
    "session_token",
    "client_secret",
    "password",
    "subject_token",
    "refresh_token",
];

/// The fields of a credential.
pub struct Credential(Value);

impl Credential {
    pub fn parse(bytes: &[u8]) -> Result<Credential, StoreError> {
        let text = proto_text::decode(bytes)
            .map_err(|error| StoreError::misconfigured(format!("the credential is not UTF-8 text: {error}")))?;
        let text = text.trim();
        if !text.starts_with('{') {
            if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
                let message =
                    "the credential is neither a JSON object nor a single token. Remove comments and other text around it";
                return Err(StoreError::misconfigured(message));
            }
            return Ok(Credential(json!({ "token": text })));
        }
        serde_json::from_str(text).map(Credential).map_err(|error| {
            StoreError::misconfigured(format!(
                "the credential is not valid JSON (line {}, column {})",
                error.line(),
                error.column()
            ))
        })
    }

    /// A field that is not empty. `secret_access_key` also matches `SecretAccessKey` and `AWS_SECRET_ACCESS_KEY`.
    pub fn field(&self, name: &str) -> Option<&str> {
        let wanted = name.replace('_', "");
        let is_match = |key: &str| {
            let key = key.to_ascii_lowercase().replace(['_', '-'], "");
            key.strip_suffix(wanted.as_str()).is_some_and(|vendor| matches!(vendor, "" | "aws" | "azure" | "vault" | "bao"))
        };
        let (_, value) = self.0.as_object()?.iter().find(|(key, _)| is_match(key))?;
        value.as_str().map(str::trim).filter(|value| !value.is_empty())
    }

    pub fn secret(&self, name: &str) -> Option<Zeroizing<String>> {
        self.field(name).map(|value| Zeroizing::new(value.to_owned()))
    }

    pub fn nested(&self, name: &str) -> &Value {
        &self.0[name]
    }

    /// The credential with which a Google service account is impersonated.
    pub fn source(&self) -> Option<Credential> {
        self.0.get("source_credentials").filter(|source| source.is_object()).cloned().map(Credential)
    }

    pub fn secrets(&self) -> Vec<Zeroizing<String>> {
        SECRET_FIELDS
            .iter()
            .filter_map(|name| self.secret(name))
            .chain(self.source().iter().flat_map(Credential::secrets))
            .collect()
    }
}

/// The error for a credential that has none of the field sets in `expected`.
pub fn missing_fields(expected: &str) -> StoreError {
    StoreError::misconfigured(format!("the credential must have {expected}"))
}
