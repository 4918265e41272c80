//! Builds a KMS client from the name of a key and this node's settings.

use crate::config::SealConfig;
use crate::platform::Platform;
use crate::status::Refused;
use node_adapters::{http_client, stores::StoreContext};
use node_kms::aws::replica_in;
use node_kms::azure::{self, AzureKms};
use node_kms::gcp::{self, GcpKms};
use node_kms::pkcs11::{self, Pkcs11Access, Pkcs11Kms};
use node_kms::transit::{self, TransitKms, VaultAccess};
use node_kms::{AwsSettings, CloudAccess, Kms, KmsError, Timeouts};
use std::sync::Arc;
use storage_crypto::{KmsReference, KmsSeal, SealKind};

/// Parses `SERVICE:KEY`. The ciphertext of the result is a placeholder.
pub(super) fn parse(name: &str) -> Result<KmsSeal, Refused> {
    let found = SealKind::SERVICES.into_iter().find_map(|(kind, prefix)| Some((kind, name.strip_prefix(prefix)?)));
    let valid = found.filter(|(kind, key_id)| match kind {
        SealKind::VaultTransit => transit::split_key_id(key_id).is_some(),
        SealKind::AzureKeyVault => azure::split_key_id(key_id).is_some(),
        SealKind::GcpKms => gcp::is_key_id(key_id),
        SealKind::Pkcs11 => pkcs11::split_key_id(key_id).is_some(),
        _ => !key_id.is_empty(),
    });
    let (kind, key_id) = valid.ok_or_else(|| {
        Refused::invalid_argument(
            "specify the key management service and its key as aws:KEY_ID or vault:MOUNT/KEY, or as azure:VAULT/KEY, \
             gcp:projects/P/locations/L/keyRings/R/cryptoKeys/KEY or pkcs11:TOKEN/KEY",
        )
    })?;
    let kms = KmsReference { key_id: key_id.to_owned(), region: None, endpoint: None, encrypted_seal_key: vec![0] };
    kms.check().map_err(|error| Refused::invalid_argument(error.to_string()))?;
    Ok(KmsSeal { kind, kms })
}

/// The seal with the region and endpoint that this node uses for it. Settings override the seal file: addresses differ between sites.
///
/// An ARN names its own region, and an endpoint that was set for another is not used. Only a single multi-Region key follows the settings.
pub(super) fn locate(seal: &KmsSeal, config: &SealConfig, is_one_of_several: bool) -> KmsSeal {
    if own_replica_region(seal, config).is_some()
        && let Some(replica) = local_replica(seal, config)
    {
        return replica;
    }
    let mut kms = seal.kms.clone();
    if seal.kind == SealKind::AwsKms {
        let is_fixed = is_one_of_several || !kms.key_id.contains(":key/mrk-");
        let arn_region =
            region_of(&seal.kms.key_id).filter(|_| is_fixed || (config.kms_region.is_none() && kms.region.is_none()));
        let is_other_region = arn_region.zip(config.kms_region.as_deref()).is_some_and(|(own, configured)| own != configured);
        kms.region = arn_region.map(str::to_owned).or_else(|| config.kms_region.clone()).or(kms.region);
        kms.endpoint = config.kms_endpoint.clone().filter(|_| !is_other_region).or(kms.endpoint);
    }
    KmsSeal { kind: seal.kind, kms }
}

/// For a multi-Region AWS key, returns the seal with this node's region and endpoint instead of those in the seal file.
pub(super) fn local_replica(seal: &KmsSeal, config: &SealConfig) -> Option<KmsSeal> {
    let key_id = &seal.kms.key_id;
    let is_multi_region = seal.kind == SealKind::AwsKms && (key_id.starts_with("mrk-") || key_id.contains(":key/mrk-"));
    let region = own_replica_region(seal, config).map(str::to_owned).or_else(|| config.kms_region.clone());
    let kms = KmsReference { region, endpoint: config.kms_endpoint.clone(), ..seal.kms.clone() };
    is_multi_region.then_some(KmsSeal { kind: seal.kind, kms })
}

/// The region of `seal.own_kms_key`, if that is a replica of this seal's key in another region.
pub(super) fn own_replica_region<'a>(seal: &KmsSeal, config: &'a SealConfig) -> Option<&'a str> {
    let own = config.own_kms_key.as_deref()?.strip_prefix("aws:").filter(|own| *own != seal.kms.key_id)?;
    region_of(own).filter(|region| replica_in(&seal.kms.key_id, region).as_deref() == Some(own))
}

fn region_of(key_id: &str) -> Option<&str> {
    key_id.strip_prefix("arn:")?.split(':').nth(2)
}

/// The client for a seal from [`locate`]. Credentials are read again each time, so a node that waits for its service picks up new ones.
pub(super) async fn connect(
    seal: &KmsSeal,
    config: &SealConfig,
    platform: &Platform,
    timeouts: Timeouts,
) -> Result<Arc<dyn Kms>, KmsError> {
    let key_id = &seal.kms.key_id;
    let timeout = timeouts.operation;
    let config = config.clone();
    let clock = platform.clock.clone();
    let context = || StoreContext::new(http_client::builder(), Arc::new(move || clock.now().as_ms()));
    let kms: Arc<dyn Kms> = match seal.kind {
        SealKind::AwsKms => platform.kms.connect(&AwsSettings { timeouts, ..AwsSettings::from(&seal.kms) }).await?,
        SealKind::VaultTransit => {
            let access = VaultAccess {
                address: config.vault_address,
                namespace: config.vault_namespace,
                ca: config.vault_ca,
                credential_file: config.vault_credential_file,
                role: config.vault_role,
                auth_mount: config.vault_auth_mount,
            };
            Arc::new(TransitKms::connect(key_id, &access, timeout)?)
        }
        SealKind::AzureKeyVault => {
            let access = CloudAccess { endpoint: config.azure_endpoint, credential_file: config.azure_credential_file };
            Arc::new(AzureKms::connect(key_id, &access, context(), timeout)?)
        }
        SealKind::GcpKms => {
            let access = CloudAccess { endpoint: config.gcp_endpoint, credential_file: config.gcp_credential_file };
            Arc::new(GcpKms::connect(key_id, &access, context(), timeout)?)
        }
        SealKind::Pkcs11 => {
            let access = Pkcs11Access { module: config.pkcs11_module, pin_file: config.pkcs11_pin_file };
            Arc::new(Pkcs11Kms::connect(key_id, &access, platform.entropy.clone(), timeout)?)
        }
        SealKind::KeyFile | SealKind::Passphrase | SealKind::Shamir => {
            return Err(KmsError::Settings(format!("a seal of kind {} uses none", seal.kind)));
        }
    };
    Ok(kms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_aws_key_is_used_in_the_region_of_its_arn() {
        let config =
            SealConfig { kms_region: Some("eu-west-1".into()), kms_endpoint: Some("private".into()), ..SealConfig::default() };
        for (name, is_one_of_several, region, endpoint) in [
            ("aws:arn:aws:kms:us-east-2:1:key/k", true, "us-east-2", None),
            ("aws:arn:aws:kms:eu-west-1:1:key/k", true, "eu-west-1", Some("private")),
            ("aws:alias/k", true, "eu-west-1", Some("private")),
            ("aws:arn:aws:kms:us-east-2:1:key/k", false, "us-east-2", None),
            ("aws:arn:aws:kms:us-east-2:1:key/mrk-1", false, "eu-west-1", Some("private")),
        ] {
            let found = locate(&parse(name).unwrap(), &config, is_one_of_several).kms;
            assert_eq!((found.region.as_deref(), found.endpoint.as_deref()), (Some(region), endpoint), "{name}");
        }
    }
}
