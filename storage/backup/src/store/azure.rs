//! Azure Blob Storage. Without a key, `object_store` uses the pod's workload identity, and then the machine's managed identity.

use super::cloud::{REQUEST_TIMEOUT, SettingsError, Variables, retries};
use crate::env_vars::AZURE_PREFIX;
use object_store::ClientConfigKey;
use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};
use url::Url;

const VARIABLES: Variables<Key> = Variables { own: AZURE_PREFIX, standard: "AZURE_", key, group };

fn key(name: &str) -> Option<Key> {
    match name.strip_prefix("storage_").unwrap_or(name) {
        // As the Azure CLI names them.
        "account" => Some(Key::AccountName),
        "key" => Some(Key::AccessKey),
        // The location names the container.
        name => name.parse().ok().filter(|key| *key != Key::ContainerName),
    }
}

/// Groups the credentials, so that one set in Holdfast's variables disables all those in Azure's. The client id is excluded,
/// because a second identity can use the pod's token file.
fn group(key: Key) -> Option<u8> {
    matches!(key, Key::AccessKey | Key::SasKey | Key::Token | Key::ClientSecret | Key::FederatedTokenFile).then_some(0)
}

/// The settings and the prefix for `az://CONTAINER/PREFIX`, or for `https://ACCOUNT.blob.core.windows.net/CONTAINER/PREFIX`.
pub(super) fn builder(
    url: &Url,
    variables: impl Iterator<Item = (String, String)>,
) -> Result<(MicrosoftAzureBuilder, &str), SettingsError> {
    let defaults = MicrosoftAzureBuilder::new().with_config(Key::Client(ClientConfigKey::Timeout), REQUEST_TIMEOUT);
    let mut builder =
        VARIABLES.read(variables)?.into_iter().fold(defaults, |builder, (key, value)| builder.with_config(key, value));
    let host = url.host_str().unwrap_or_default();
    let (container, prefix) = if url.scheme() == "https" {
        builder = builder.with_account(host.split('.').next().unwrap_or_default()).with_endpoint(format!("https://{host}"));
        let path = url.path().trim_start_matches('/');
        path.split_once('/').unwrap_or((path, ""))
    } else {
        (host, url.path())
    };
    if container.is_empty() {
        return Err(SettingsError::NoContainer);
    }
    if builder.get_config_value(&Key::AccountName).is_none() {
        return Err(SettingsError::NoAccount);
    }
    Ok((builder.with_container_name(container).with_retry(retries()), prefix))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::cloud::tests::variables;

    #[test]
    fn the_url_from_the_portal_names_account_container_and_prefix() {
        let url = Url::parse("https://acme.blob.core.usgovcloudapi.net/backups/holdfast/eu").unwrap();
        let (builder, prefix) = builder(&url, variables(&[("AZURE_STORAGE_ACCOUNT", "other")])).unwrap();
        let values = [Key::AccountName, Key::ContainerName, Key::Endpoint].map(|key| builder.get_config_value(&key).unwrap());
        assert_eq!(values, ["acme", "backups", "https://acme.blob.core.usgovcloudapi.net"]);
        assert_eq!(prefix, "holdfast/eu");
    }

    #[test]
    fn a_credential_for_backups_replaces_the_identity_of_the_pod() {
        let url = Url::parse("az://backups").unwrap();
        let all =
            [("AZURE_STORAGE_ACCOUNT", "acme"), ("AZURE_FEDERATED_TOKEN_FILE", "/token"), ("HOLDFAST_AZURE_SAS_TOKEN", "sig=1")];
        let token_file =
            |set: &[(&str, &str)]| builder(&url, variables(set)).unwrap().0.get_config_value(&Key::FederatedTokenFile);
        assert_eq!(token_file(&all[..2]).as_deref(), Some("/token"));
        assert_eq!(token_file(&all), None);
    }
}
