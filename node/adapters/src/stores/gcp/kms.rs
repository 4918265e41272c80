//! Symmetric keys of Cloud KMS, for auto-unseal. They share the logins of Google stores.

use data_encoding::BASE64;
use reqwest::Method;
use serde_json::{Value, json};
use storage_crypto::SecretBytes;

use super::{OAuth, status};
use crate::stores::bearer::BearerSession;
use crate::stores::http::required;
use crate::stores::{Cause, ErrorKind, StoreContext, StoreError, StoreLogin, StoreSettings};

/// One key. Its ciphertexts name the key version, so they outlast a rotation.
pub struct CloudKmsKey {
    session: BearerSession,
    url: String,
}

impl CloudKmsKey {
    /// `name` is a valid resource name, and the `endpoint` of `settings` is that of Cloud KMS. Nothing is sent yet.
    ///
    /// # Errors
    /// `Misconfigured` if the credential lacks a field.
    pub fn new(
        settings: &StoreSettings,
        name: &str,
        login: StoreLogin,
        context: StoreContext,
    ) -> Result<CloudKmsKey, StoreError> {
        let (http, node) = context.into_parts(&settings.options)?;
        let session = BearerSession::new(http, Box::new(OAuth::new(&settings.options, login.parse()?, node)?));
        Ok(CloudKmsKey { session, url: format!("{}/v1/{name}", settings.address()) })
    }

    /// Returns the ciphertext, which is bound to `context`.
    ///
    /// # Errors
    /// `Invalid` if the key is missing or cannot be used.
    pub async fn encrypt(&self, plaintext: &[u8], context: &[u8]) -> Result<Vec<u8>, StoreError> {
        let encoded = BASE64.encode(plaintext);
        self.call("encrypt", json!({ "plaintext": encoded }), context, "ciphertext").await.map_err(|error| error.redact(&encoded))
    }

    /// Returns the plaintext.
    ///
    /// # Errors
    /// `Invalid` if the key is missing, cannot be used or does not match.
    pub async fn decrypt(&self, ciphertext: &[u8], context: &[u8]) -> Result<SecretBytes, StoreError> {
        Ok(self.call("decrypt", json!({ "ciphertext": BASE64.encode(ciphertext) }), context, "plaintext").await?.into())
    }

    /// Whether the key's primary version made this ciphertext.
    ///
    /// # Errors
    /// As [`decrypt`](Self::decrypt).
    pub async fn uses_primary(&self, ciphertext: &[u8], context: &[u8]) -> Result<bool, StoreError> {
        let result = self.send("decrypt", json!({ "ciphertext": BASE64.encode(ciphertext) }), context).await?;
        // Google omits a field that is false.
        Ok(result["usedPrimary"].as_bool().unwrap_or(false))
    }

    async fn call(&self, operation: &str, body: Value, context: &[u8], field: &'static str) -> Result<Vec<u8>, StoreError> {
        let result = self.send(operation, body, context).await?;
        BASE64.decode(required(&result, field)?.as_bytes()).map_err(|_| StoreError::malformed(field))
    }

    async fn send(&self, operation: &str, mut body: Value, context: &[u8]) -> Result<Value, StoreError> {
        body["additionalAuthenticatedData"] = BASE64.encode(context).into();
        let response = self.session.send(Method::POST, &format!("{}:{operation}", self.url), Some(&body)).await?;
        match status(&response) {
            "NOT_FOUND" => Err(response.error(ErrorKind::Invalid, "answered: key not found").with_cause(Cause::KeyNotFound)),
            "FAILED_PRECONDITION" => {
                Err(response.error(ErrorKind::Invalid, "answered: key not usable").with_cause(Cause::KeyUnusable))
            }
            _ => response.into_body(),
        }
    }
}
