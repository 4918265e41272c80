//! The transit engine, for auto-unseal. It shares the logins of Vault stores.

use data_encoding::BASE64;
use reqwest::Method;
use serde_json::{Value, json};
use storage_crypto::SecretBytes;

use super::session::Session;
use crate::stores::http::{Effect, required};
use crate::stores::{StoreContext, StoreError, StoreLogin, StoreSettings};

/// One key of a transit engine.
pub struct TransitClient {
    session: Session,
    key_name: String,
}

impl TransitClient {
    /// The engine is at the `mount` of `settings`. Nothing is sent yet.
    ///
    /// # Errors
    /// `Misconfigured` if the credential lacks a field.
    pub fn new(
        settings: &StoreSettings,
        key_name: &str,
        login: StoreLogin,
        context: StoreContext,
    ) -> Result<TransitClient, StoreError> {
        let (http, node) = context.into_parts(&settings.options)?;
        Ok(TransitClient {
            session: Session::new(settings, "transit", login.parse()?, http, node)?,
            key_name: key_name.to_owned(),
        })
    }

    /// Returns a ciphertext like `vault:v1:…`. Vault uses `context` only for keys with derivation.
    ///
    /// # Errors
    /// `Invalid`, with Vault's explanation, if the key cannot be used.
    pub async fn encrypt(&self, plaintext: &SecretBytes, context: &[u8]) -> Result<String, StoreError> {
        let encoded = BASE64.encode(plaintext.expose());
        let data =
            self.call("encrypt", json!({ "plaintext": encoded }), context).await.map_err(|error| error.redact(&encoded))?;
        Ok(required(&data, "ciphertext")?.to_owned())
    }

    /// Returns the plaintext.
    ///
    /// # Errors
    /// `Invalid`, with Vault's explanation, if the key cannot be used or does not match.
    pub async fn decrypt(&self, ciphertext: &str, context: &[u8]) -> Result<SecretBytes, StoreError> {
        let data = self.call("decrypt", json!({ "ciphertext": ciphertext }), context).await?;
        let plaintext = BASE64.decode(required(&data, "plaintext")?.as_bytes());
        Ok(plaintext.map_err(|_| StoreError::malformed("plaintext"))?.into())
    }

    async fn call(&self, operation: &str, mut body: Value, context: &[u8]) -> Result<Value, StoreError> {
        body["context"] = BASE64.encode(context).into();
        let path = self.session.path(operation, &self.key_name);
        Ok(self.session.send(Method::POST, &path, Some(&body), Effect::Reads).await?.into_body()?["data"].take())
    }
}
