//! AWS KMS, with the credential chain and the signer of the stores.
//!
//! A node needs `kms:Encrypt` to create a seal and `kms:Decrypt` to unseal, on one symmetric key.

use data_encoding::BASE64;
use node_adapters::stores::{ErrorKind, KmsClient, StoreContext, StoreError};
use proto_time::Backoff;
use serde_json::{Value, json};
use storage_crypto::Key;
use tokio::time::{sleep, timeout};
use zeroize::Zeroizing;

use crate::{AwsSettings, Context, Kms, KmsError, KmsFuture, Timeouts};

/// Attempts per request, including the first.
const ATTEMPTS_MAX: u32 = 3;
const RETRY: Backoff = Backoff::from_millis(200, 1000);
/// Maximum length of the service's message in an error.
const DETAIL_CHARS_MAX: usize = 300;
/// Replacements that adapt a store's error advice to a seal.
const ADVICE: [(&str, &str); 3] =
    [("--remote-ca", "SSL_CERT_FILE"), ("the store's credential or ", ""), (". Run `holdfast store check`", "")];

/// One key of AWS KMS.
pub struct AwsKms {
    client: KmsClient,
    key_id: String,
    timeouts: Timeouts,
}

impl AwsKms {
    /// Reads the settings and the environment. KMS is not contacted until the first operation.
    ///
    /// # Errors
    /// When neither the settings nor the environment name a region.
    pub async fn connect(settings: &AwsSettings, context: StoreContext) -> Result<AwsKms, KmsError> {
        let client = KmsClient::connect(settings.region.as_deref(), settings.endpoint.as_deref(), context).await;
        let client = client.map_err(|error| KmsError::Settings(error.message))?;
        // A region refuses the ARNs of another, even for a key of which it has a replica.
        let key_id = replica_in(&settings.key_id, client.region()).unwrap_or_else(|| settings.key_id.clone());
        Ok(AwsKms { client, key_id, timeouts: settings.timeouts })
    }

    /// Sends a request, again after a temporary failure, and decodes one field of the result.
    async fn call(&self, action: &'static str, request: &Value, field: &str) -> Result<Vec<u8>, KmsError> {
        let timed_out = || KmsError::TimedOut { endpoint: self.client.origin(), after: self.timeouts.operation };
        let tries = async {
            let mut retries = 0;
            loop {
                let error =
                    match timeout(self.timeouts.attempt, self.client.call(action.trim_start_matches("kms:"), request)).await {
                        Ok(Ok(Ok(result))) => return Ok(result),
                        Ok(Ok(Err((code, message)))) => self.map_code(action, &code, sanitize(&message, request)),
                        Ok(Err(error)) => self.map_error(&error, sanitize(&error.message, request)),
                        Err(_) => timed_out(),
                    };
                if retries + 1 == ATTEMPTS_MAX || !error.is_transient() {
                    return Err(error);
                }
                sleep(RETRY.delay(retries)).await;
                retries += 1;
            }
        };
        let result = timeout(self.timeouts.operation, tries).await.map_err(|_| timed_out())??;
        let bytes = result[field].as_str().and_then(|text| BASE64.decode(text.as_bytes()).ok());
        bytes.filter(|bytes| !bytes.is_empty()).ok_or_else(|| KmsError::Other(format!("its response has no {field}")))
    }

    fn map_error(&self, error: &StoreError, detail: String) -> KmsError {
        match error.kind {
            ErrorKind::Unauthenticated => KmsError::Credentials(detail),
            ErrorKind::Misconfigured => KmsError::Settings(detail),
            ErrorKind::Throttled | ErrorKind::Unavailable if error.status.is_some() => KmsError::Busy(detail),
            ErrorKind::Unavailable => KmsError::Unreachable { endpoint: self.client.origin(), message: detail },
            _ => KmsError::Other(detail),
        }
    }

    /// Maps the [common](https://docs.aws.amazon.com/kms/latest/APIReference/CommonErrors.html) and per-operation error codes of
    /// KMS.
    fn map_code(&self, action: &'static str, code: &str, detail: String) -> KmsError {
        let key = self.key_id.clone();
        match code {
            "AccessDeniedException" | "NotAuthorized" | "OptInRequired" => KmsError::NotAllowed { key, action, message: detail },
            "MissingAuthenticationToken" => KmsError::Credentials(detail),
            "NotFoundException" => KmsError::UnknownKey { key, message: detail },
            "DisabledException" | "KMSInvalidStateException" | "InvalidKeyUsageException" => {
                KmsError::UnusableKey { key, message: detail }
            }
            "InvalidCiphertextException" | "IncorrectKeyException" => KmsError::Mismatch { key },
            "LimitExceededException" => KmsError::Busy(detail),
            _ => KmsError::Other(detail),
        }
    }
}

/// The ARN of a multi-Region key's replica in `region`. `None` for every other name of a key.
#[must_use]
pub fn replica_in(key_id: &str, region: &str) -> Option<String> {
    let parts: Vec<&str> = key_id.split(':').collect();
    let ["arn", partition, "kms", _, account, key] = parts[..] else { return None };
    key.starts_with("key/mrk-").then(|| format!("arn:{partition}:kms:{region}:{account}:{key}"))
}

/// An alias, or its ARN.
fn is_alias(key_id: &str) -> bool {
    key_id.starts_with("alias/") || key_id.contains(":alias/")
}

/// An error message of bounded length, without the seal key: a gateway may quote the request.
fn sanitize(message: &str, request: &Value) -> String {
    let edits = request["Plaintext"].as_str().map(|key| (key, "[redacted]")).into_iter().chain(ADVICE);
    let message = edits.fold(message.to_owned(), |message, (old, new)| message.replace(old, new));
    message.chars().filter(|character| !character.is_control()).take(DETAIL_CHARS_MAX).collect()
}

fn request(key_id: Option<&str>, field: &str, bytes: &[u8], context: &Context) -> Value {
    let mut request = json!({ field: BASE64.encode(bytes), "EncryptionContext": Value::from_iter(context.pairs()) });
    if let Some(key_id) = key_id {
        request["KeyId"] = key_id.into();
    }
    request
}

impl Kms for AwsKms {
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>> {
        let request = request(Some(&self.key_id), "Plaintext", seal_key.expose(), context);
        Box::pin(async move { self.call("kms:Encrypt", &request, "CiphertextBlob").await })
    }

    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key> {
        Box::pin(async move {
            let request_for = |key_id: Option<&str>| request(key_id, "CiphertextBlob", encrypted_seal_key, context);
            let mut result = self.call("kms:Decrypt", &request_for(Some(&self.key_id)), "Plaintext").await;
            // The alias may point to another key by now. The ciphertext identifies its key, and the context binds it to the
            // cluster.
            if is_alias(&self.key_id) && matches!(result, Err(KmsError::Mismatch { .. })) {
                result = self.call("kms:Decrypt", &request_for(None), "Plaintext").await;
            }
            // A plaintext that is not 32 bytes means that the same key and context were used for something else.
            Key::from_slice(&Zeroizing::new(result?)).ok_or_else(|| KmsError::Mismatch { key: self.key_id.clone() })
        })
    }

    /// AWS keeps every version of a key's material until the key is deleted, so only a key that is named by an alias can be
    /// rotated out. Returns true if decrypting through the alias reports another or an unusable key.
    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, bool> {
        Box::pin(async move {
            if !is_alias(&self.key_id) {
                return Ok(false);
            }
            let request = request(Some(&self.key_id), "CiphertextBlob", encrypted_seal_key, context);
            match self.call("kms:Decrypt", &request, "Plaintext").await.map(Zeroizing::new) {
                Err(KmsError::Mismatch { .. } | KmsError::UnusableKey { .. }) => Ok(true),
                result => result.map(|_| false),
            }
        })
    }
}
