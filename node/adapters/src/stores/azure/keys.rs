//! RSA keys of Key Vault, for auto-unseal. They share the logins of Azure stores.

use data_encoding::BASE64URL_NOPAD;
use reqwest::Method;
use serde_json::{Value, json};
use storage_crypto::SecretBytes;

use super::{API_VERSION, Entra, has_code};
use crate::stores::bearer::BearerSession;
use crate::stores::http::{escape, required};
use crate::stores::{Cause, ErrorKind, StoreContext, StoreError, StoreLogin, StoreSettings};

/// One key of a vault.
pub struct KeyVaultKey {
    session: BearerSession,
    url: String,
}

impl KeyVaultKey {
    /// Nothing is sent yet.
    ///
    /// # Errors
    /// `Misconfigured` if the credential lacks a field.
    pub fn new(
        settings: &StoreSettings,
        name: &str,
        login: StoreLogin,
        context: StoreContext,
    ) -> Result<KeyVaultKey, StoreError> {
        let (http, node) = context.into_parts(&settings.options)?;
        let session = BearerSession::new(http, Box::new(Entra::new(&settings.options, login.parse()?, node)?));
        Ok(KeyVaultKey { session, url: format!("{}/keys/{}", settings.address(), escape(name)) })
    }

    /// The version that wraps new values.
    ///
    /// # Errors
    /// `Invalid` if the key is missing or cannot be used.
    pub async fn current_version(&self) -> Result<String, StoreError> {
        let current = self.send(Method::GET, "", None).await?;
        Ok(required(&current["key"], "kid")?.rsplit('/').next().unwrap_or_default().to_owned())
    }

    /// Returns `VERSION:CIPHERTEXT`: only the version that wrapped a value unwraps it.
    ///
    /// # Errors
    /// `Invalid` if the key is missing or cannot be used.
    pub async fn wrap_key(&self, plaintext: &SecretBytes) -> Result<String, StoreError> {
        let version = self.current_version().await?;
        let encoded = BASE64URL_NOPAD.encode(plaintext.expose());
        let wrapped = self.apply(&version, "wrapkey", &encoded).await.map_err(|error| error.redact(&encoded))?;
        Ok(format!("{version}:{}", required(&wrapped, "value")?))
    }

    /// Returns the plaintext.
    ///
    /// # Errors
    /// `Invalid` if the key is missing, cannot be used or does not match.
    pub async fn unwrap_key(&self, wrapped: &str) -> Result<SecretBytes, StoreError> {
        let (version, value) = wrapped.split_once(':').unwrap_or_default();
        let body = self.apply(version, "unwrapkey", value).await?;
        let plaintext = BASE64URL_NOPAD.decode(required(&body, "value")?.trim_end_matches('=').as_bytes());
        Ok(plaintext.map_err(|_| StoreError::malformed("value"))?.into())
    }

    async fn apply(&self, version: &str, operation: &str, value: &str) -> Result<Value, StoreError> {
        if version.is_empty() || !version.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(StoreError::invalid("the key version is invalid"));
        }
        let body = json!({ "alg": "RSA-OAEP-256", "value": value });
        self.send(Method::POST, &format!("/{version}/{operation}"), Some(&body)).await
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, StoreError> {
        let response = self.session.send(method, &format!("{}{path}?{API_VERSION}", self.url), body).await?;
        if has_code(&response, "KeyNotFound") {
            return Err(response.error(ErrorKind::Invalid, "answered: key not found").with_cause(Cause::KeyNotFound));
        }
        if has_code(&response, "KeyDisabled") {
            return Err(response.error(ErrorKind::Invalid, "answered: key not usable").with_cause(Cause::KeyUnusable));
        }
        response.into_body()
    }
}
