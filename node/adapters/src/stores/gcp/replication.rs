//! Where new secrets are stored, and which keys encrypt them. Neither replicas nor their locations can be changed later.

use serde_json::{Value, json};

use crate::stores::{StoreError, StoreSettings};

/// The fields of a new secret that follow from the store's options.
pub(in crate::stores) fn placement(settings: &StoreSettings) -> Result<Value, StoreError> {
    let keys = settings.option("kms-key");
    match (settings.option("region"), settings.option("replica-locations")) {
        (Some(_), Some(_)) => Err(StoreError::misconfigured("--replica-locations is for global secrets: omit it or --region")),
        // Regional secrets refuse a replication policy.
        (Some(_), None) => Ok(encryption(keys)),
        (None, None) => Ok(json!({ "replication": { "automatic": encryption(keys) } })),
        (None, Some(locations)) => Ok(json!({ "replication": { "userManaged": { "replicas": replicas(locations, keys)? } } })),
    }
}

/// The key of a replica must be in its location.
fn replicas(locations: &str, keys: Option<&str>) -> Result<Vec<Value>, StoreError> {
    let has_keys = keys.is_some();
    let mut keys = keys.into_iter().flat_map(|keys| keys.split(','));
    let mismatch = || StoreError::misconfigured("--kms-key must list one key in each of --replica-locations, in the same order");
    let mut replicas: Vec<Value> = Vec::new();
    for location in locations.split(',') {
        if replicas.iter().any(|replica| replica["location"] == location) {
            return Err(StoreError::misconfigured(format!("--replica-locations names {location} twice")));
        }
        let key = keys.next().map(str::trim).filter(|key| key.contains(&format!("/locations/{location}/")));
        if has_keys && key.is_none() {
            return Err(mismatch());
        }
        let mut replica = encryption(key);
        replica["location"] = location.into();
        replicas.push(replica);
    }
    if keys.next().is_some() { Err(mismatch()) } else { Ok(replicas) }
}

fn encryption(key: Option<&str>) -> Value {
    key.map_or(json!({}), |key| json!({ "customerManagedEncryption": { "kmsKeyName": key } }))
}
