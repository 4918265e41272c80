//! Google Cloud Storage. Without a key, `object_store` asks the metadata server: for the pod's workload identity, or the machine's
//! service account.

use super::cloud::{REQUEST_TIMEOUT, SettingsError, Variables, retries};
use crate::env_vars::GCS_PREFIX;
use object_store::ClientConfigKey;
use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder, GoogleConfigKey as Key};
use url::Url;

const VARIABLES: Variables<Key> = Variables { own: GCS_PREFIX, standard: "GOOGLE_", key, group };

fn key(name: &str) -> Option<Key> {
    match name {
        "endpoint" => Some(Key::BaseUrl),
        // The location names the bucket.
        name => name.parse().ok().filter(|key| *key != Key::Bucket),
    }
}

fn group(key: Key) -> Option<u8> {
    matches!(key, Key::ServiceAccount | Key::ServiceAccountKey | Key::ApplicationCredentials | Key::BearerToken).then_some(0)
}

/// The client for the bucket of `gs://BUCKET/PREFIX`.
pub(super) fn client(url: &Url, variables: impl Iterator<Item = (String, String)>) -> Result<GoogleCloudStorage, SettingsError> {
    let defaults = GoogleCloudStorageBuilder::new().with_config(Key::Client(ClientConfigKey::Timeout), REQUEST_TIMEOUT);
    // Bulk deletes use the JSON API, which an endpoint or a firewall for the XML API may not offer.
    let defaults = defaults.with_disable_bulk_delete(true);
    let builder = VARIABLES.read(variables)?.into_iter().fold(defaults, |builder, (key, value)| builder.with_config(key, value));
    // The library's errors about credentials have no public type, and may quote a key that was given in place of a file name.
    builder.with_url(url.as_str()).with_retry(retries()).build().map_err(|error| match error.to_string() {
        text if text.contains("external_account") => SettingsError::ExternalAccount,
        text if text.contains("service account file") => SettingsError::GoogleCredentials,
        _ => error.into(),
    })
}
