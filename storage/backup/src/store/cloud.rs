//! Opens a location in an object store. Settings come from Holdfast's own environment variables, and otherwise from the provider's.
//! A KMS seal reads the provider's variables too, and often needs other values.

use super::{Store, StoreError, azure, gcs, invalid_location, s3};
use crate::env_vars::{is_service_link, trim_value};
use object_store::{ObjectStore, RetryConfig, path::Path as Location};
use std::{sync::Arc, time::Duration};
use url::Url;

/// One request moves at most a part: 8 MiB in this time is half a megabit a second.
pub(super) const REQUEST_TIMEOUT: &str = "120 seconds";
/// No attempt starts after this time.
const RETRY_TIMEOUT: Duration = Duration::from_secs(280);

/// Why an object store cannot be configured. No message contains the value of a credential.
#[derive(Debug, thiserror::Error)]
pub(super) enum SettingsError {
    #[error("the URL must not contain credentials; set them in environment variables")]
    CredentialsInUrl,
    #[error("unknown variable {0}")]
    UnknownVariable(String),
    #[error("there are no credentials, and AWS_EC2_METADATA_DISABLED is set: set HOLDFAST_S3_ACCESS_KEY_ID and its secret")]
    MetadataDisabled,
    #[error("it names no container")]
    NoContainer,
    #[error("it names no storage account: set HOLDFAST_AZURE_ACCOUNT_NAME, or give the container's https:// URL")]
    NoAccount,
    #[error("Google credentials of type external_account are not supported here: set HOLDFAST_GCS_SERVICE_ACCOUNT to a key file")]
    ExternalAccount,
    #[error("the Google credentials are not a readable JSON key of a service account")]
    GoogleCredentials,
    #[error(transparent)]
    Prefix(#[from] object_store::path::Error),
    #[error(transparent)]
    Library(#[from] object_store::Error),
}

/// How the environment variables of one provider become settings of type `K`.
pub(super) struct Variables<K> {
    /// The prefix of Holdfast's own variables.
    pub own: &'static str,
    /// The prefix of the provider's.
    pub standard: &'static str,
    /// The setting for a name without its prefix, in lower case.
    pub key: fn(&str) -> Option<K>,
    /// Assigns related settings to a group. Setting any of them with a Holdfast variable disables the provider's variables for
    /// the whole group.
    pub group: fn(K) -> Option<u8>,
}

impl<K: Copy + PartialEq> Variables<K> {
    /// An empty variable counts as not set: Compose writes `${X:-}` for that.
    pub(super) fn read(&self, variables: impl Iterator<Item = (String, String)>) -> Result<Vec<(K, String)>, SettingsError> {
        let mut own = Vec::new();
        let mut settings = Vec::new();
        let key = |rest: &str| (self.key)(&rest.to_ascii_lowercase());
        for (name, value) in variables {
            let value = trim_value(&value).to_owned();
            if value.is_empty() || (name.starts_with(self.own) && is_service_link(&name)) {
                continue;
            }
            if let Some(rest) = name.strip_prefix(self.own) {
                own.push((key(rest).ok_or_else(|| SettingsError::UnknownVariable(name.clone()))?, value));
            } else if let Some(key) = name.strip_prefix(self.standard).and_then(key) {
                settings.push((key, value));
            }
        }
        let overrides = |own: K, key: K| own == key || (self.group)(key).is_some_and(|group| (self.group)(own) == Some(group));
        settings.retain(|(key, _)| !own.iter().any(|(own, _)| overrides(*own, *key)));
        settings.extend(own);
        Ok(settings)
    }
}

pub(super) fn retries() -> RetryConfig {
    RetryConfig { retry_timeout: RETRY_TIMEOUT, ..RetryConfig::default() }
}

impl Store {
    pub(super) fn cloud(location: &str, url: &Url) -> Result<Store, StoreError> {
        let variables = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let (objects, prefix) = client(url, variables).map_err(|error| invalid_location(location, error))?;
        Ok(Store::new(objects, prefix, location.trim_end_matches('/').to_owned()))
    }
}

fn client(
    url: &Url,
    variables: impl Iterator<Item = (String, String)>,
) -> Result<(Arc<dyn ObjectStore>, Location), SettingsError> {
    if !url.username().is_empty() || url.password().is_some() || url.query().is_some() {
        return Err(SettingsError::CredentialsInUrl);
    }
    let (objects, prefix): (Arc<dyn ObjectStore>, &str) = match url.scheme() {
        "s3" => {
            (Arc::new(s3::builder(url.host_str().unwrap_or_default(), variables)?.with_url(url.as_str()).build()?), url.path())
        }
        "gs" => (Arc::new(gcs::client(url, variables)?), url.path()),
        _ => {
            let (builder, prefix) = azure::builder(url, variables)?;
            (Arc::new(builder.build()?), prefix)
        }
    };
    Ok((objects, Location::from_url_path(prefix)?))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::store) fn variables(pairs: &[(&str, &str)]) -> impl Iterator<Item = (String, String)> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
    }

    #[test]
    fn credentials_in_a_url_are_refused_and_not_repeated() {
        for place in [
            "s3://id:hunter2@bucket/x",
            "s3://id:ab/hunter2@bucket/x",
            "gs://bucket/x?access_token=hunter2",
            "az://container/x?sig=hunter2",
            "https://account.blob.core.windows.net/container?sv=1&sig=hunter2",
            "https://storage.example.com/container?sig=hunter2",
            "ftp://id:hunter2@host/x",
        ] {
            let refused = Store::open(place).unwrap_err().to_string();
            assert!(!refused.contains("hunter2"), "{refused}");
        }
    }

    #[test]
    fn unusable_settings_are_named_without_their_values() {
        for (place, name, value, expected) in [
            ("az://container", "HOLDFAST_AZURE_ACOUNT_KEY", "hunter2", "unknown variable HOLDFAST_AZURE_ACOUNT_KEY"),
            ("az://container", "HOLDFAST_AZURE_ACCOUNT_KEY", "hunter2", "HOLDFAST_AZURE_ACCOUNT_NAME"),
            ("https://account.blob.core.windows.net/", "HOLDFAST_AZURE_ACCOUNT_KEY", "hunter2", "no container"),
            ("gs://bucket", "HOLDFAST_GCS_KEY", "hunter2", "unknown variable HOLDFAST_GCS_KEY"),
            // The key itself, where the name of its file belongs.
            ("gs://bucket", "HOLDFAST_GCS_SERVICE_ACCOUNT", r#"{"private_key": "hunter2"}"#, "not a readable JSON key"),
        ] {
            let refused = client(&Url::parse(place).unwrap(), variables(&[(name, value)])).unwrap_err().to_string();
            assert!(refused.contains(expected) && !refused.contains("hunter2"), "{refused}");
        }
    }
}
