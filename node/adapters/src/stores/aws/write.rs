//! The conditional write. The version id is derived from the write's token, so every step can be repeated.

use data_encoding::BASE64;
use serde_json::{Value, json};

use super::session::{code, into_body, is_gone};
use super::{CURRENT, Description, PENDING, SecretsManager, current_in};
use crate::stores::http::{Effect, items};
use crate::stores::store::OWNER_TAG;
use crate::stores::{ErrorKind, Origin, SecretStore as _, StoreError, Version, Write, WriteResult, version_id};

impl SecretsManager {
    pub(super) async fn write_value(&self, write: &Write<'_>) -> Result<WriteResult, StoreError> {
        let id = version_id::from_token(write.name, write.token);
        let written =
            |is_repeat: bool, origin: Origin| WriteResult::new(Version { id: id.clone(), created_ms: None }, is_repeat, origin);
        let conflict = || StoreError::conflict(write.name, write.expected);
        let mut secret = self.description(write.name).await?;
        if secret.is_none() && write.expected.is_none() {
            if self.create(write, &id).await? {
                return Ok(written(false, Origin::Created));
            }
            secret = Some(self.description(write.name).await?.ok_or_else(|| lag_error(write.name))?);
        }
        let secret = secret.ok_or_else(conflict)?;
        if secret.has_label(&id, CURRENT) || secret.has_label(&id, "AWSPREVIOUS") {
            // Only `CreateSecret` adds a version without our label.
            let is_created = write.expected.is_none() && secret.has_label(&id, CURRENT) && !secret.has_label(&id, PENDING);
            return Ok(written(true, if is_created { Origin::Created } else { Origin::Existing }));
        }
        if secret.current() != write.expected {
            return Err(conflict());
        }
        if secret.is_rotated_by_store() {
            return Err(StoreError::rotated_by_store(write.name));
        }
        if secret.is_deleted() {
            into_body(self.session.send("RestoreSecret", &json!({ "SecretId": secret.0["ARN"] }), Effect::Changes).await?)?;
        }
        // The label is moved from the version seen above, so a foreign write since then is a conflict, also after a restore.
        self.replace(write, &id, &secret).await?;
        if let (Some(owner), None) = (write.owner, write.expected) {
            self.set_owner(write.name, owner).await.map_err(StoreError::after_change)?;
        }
        Ok(written(false, if secret.is_deleted() { Origin::Restored { owner: secret.owner() } } else { Origin::Existing }))
    }

    /// False if the name is taken.
    async fn create(&self, write: &Write<'_>, id: &str) -> Result<bool, StoreError> {
        let mut request = with_value(json!({ "Name": write.name, "ClientRequestToken": id }), write);
        if let Some(owner) = write.owner {
            request["Tags"] = json!([{ "Key": OWNER_TAG, "Value": owner }]);
        }
        if let Some(key) = &self.kms_key {
            request["KmsKeyId"] = key.as_str().into();
        }
        let response = self.session.send("CreateSecret", &request, Effect::Changes).await?;
        if code(&response) == "ResourceExistsException" || is_gone(&response) {
            Ok(false)
        } else {
            into_body(response).map(|_| true)
        }
    }

    /// Adds the version, and makes it current if the current one is still that of `secret`.
    async fn replace(&self, write: &Write<'_>, id: &str, secret: &Description) -> Result<(), StoreError> {
        // The ARN differs if the secret is purged and created again meanwhile.
        let arn = &secret.0["ARN"];
        let conflict = || StoreError::conflict(write.name, write.expected);
        let request = with_value(json!({ "SecretId": arn, "ClientRequestToken": id, "VersionStages": [PENDING] }), write);
        let response = self.session.send("PutSecretValue", &request, Effect::Changes).await?;
        if is_gone(&response) {
            return Err(if secret.is_deleted() { lag_error(write.name) } else { conflict() });
        }
        // The first version of a secret is always current.
        if items(&into_body(response)?["VersionStages"]).iter().any(|stage| stage == CURRENT) {
            return Ok(());
        }
        let mut request = json!({ "SecretId": arn, "VersionStage": CURRENT, "MoveToVersionId": id });
        let from = current_in(&secret.0["VersionIdsToStages"]);
        if let Some(from) = from {
            request["RemoveFromVersionId"] = from.into();
        }
        let response = self.session.send("UpdateSecretVersionStage", &request, Effect::Changes).await?;
        if !is_gone(&response) && code(&response) != "InvalidParameterException" {
            return into_body(response).map(drop);
        }
        match self.description(write.name).await?.as_ref().and_then(Description::current) {
            Some(current) if current == id => Ok(()),
            current if current == from => Err(lag_error(write.name)),
            _ => Err(conflict()),
        }
    }
}

fn with_value(mut request: Value, write: &Write<'_>) -> Value {
    match std::str::from_utf8(write.value.expose()) {
        Ok(text) => request["SecretString"] = text.into(),
        Err(_) => request["SecretBinary"] = BASE64.encode(write.value.expose()).into(),
    }
    request
}

/// AWS is eventually consistent, so two responses can contradict each other for a moment.
fn lag_error(name: &str) -> StoreError {
    StoreError::new(ErrorKind::Throttled, format!("AWS Secrets Manager has not yet applied a change to {name}"))
}
