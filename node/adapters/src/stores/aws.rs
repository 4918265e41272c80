//! AWS Secrets Manager.
//!
//! A conditional write has two steps: it adds a version with our own staging label, and then moves `AWSCURRENT` to it from the
//! expected version. AWS refuses the move if another version has the label.

pub(crate) mod iam;
pub(super) mod kms;
mod session;
mod write;

use data_encoding::BASE64;
pub(super) use proto_cloud::aws::partition::Partition;
use proto_cloud::aws::{config, credentials, sigv4};
use serde_json::{Value, json};

use super::context::Node;
use super::http::{Effect, Http, items, next_page, required};
use super::limits::VERSION_PAGES_MAX;
use super::login::Credential;
use super::remote::was_created_empty;
use super::store::OWNER_TAG;
use super::{
    Access, Attributes, Entry, ErrorKind, Metadata, Page, Permissions, RemoteState, Reply, Secret, SecretStore, StoreError,
    StoreSettings, Version, Write, WriteResult, version_id,
};
use session::{Session, code, into_body, is_gone};

const CURRENT: &str = "AWSCURRENT";
/// Marks the version that is about to become current. AWS moves it to each new version that names it.
const PENDING: &str = "HOLDFAST_PENDING";
/// The caller of `RotateSecret` needs this on the secret's rotation function.
pub(super) const INVOKE_FUNCTION: &str = "lambda:InvokeFunction";
/// AWS drops old versions when a secret has this many.
const VERSIONS_KEPT: usize = 100;
/// The longest time that AWS keeps a deleted secret recoverable.
const RECOVERY_DAYS: u32 = 30;

pub(super) struct SecretsManager {
    session: Session,
    kms_key: Option<String>,
}

/// The IAM actions on secrets that `access` needs, apart from `ListSecrets`.
pub(super) fn actions(access: Access) -> Vec<&'static str> {
    let mut actions = vec!["DescribeSecret", "GetSecretValue", "ListSecretVersionIds"];
    if access.write {
        actions.extend(["CreateSecret", "PutSecretValue", "UpdateSecretVersionStage", "RestoreSecret", "TagResource"]);
    }
    actions.extend(access.delete.then_some("DeleteSecret"));
    actions.extend(access.rotate.then_some("RotateSecret"));
    actions
}

/// The response to `DescribeSecret`.
struct Description(Value);

impl Description {
    fn is_deleted(&self) -> bool {
        !self.0["DeletedDate"].is_null()
    }

    fn current(&self) -> Option<&str> {
        current_in(&self.0["VersionIdsToStages"]).filter(|_| !self.is_deleted())
    }

    fn state(&self) -> RemoteState {
        match self.current() {
            Some(id) => RemoteState::Present(Version { id: id.to_owned(), created_ms: None }),
            None if self.is_deleted() => RemoteState::Deleted,
            None => RemoteState::Empty,
        }
    }

    fn owner(&self) -> Option<String> {
        items(&self.0["Tags"]).iter().find(|tag| tag["Key"] == OWNER_TAG)?["Value"].as_str().map(str::to_owned)
    }

    fn custom_labels(&self) -> Vec<String> {
        let labels = self.0["VersionIdsToStages"].as_object().into_iter().flatten().flat_map(|(_, labels)| items(labels));
        let is_custom = |label: &&str| ![CURRENT, "AWSPREVIOUS", "AWSPENDING", PENDING].contains(label);
        labels.filter_map(Value::as_str).filter(is_custom).map(str::to_owned).collect()
    }

    fn has_label(&self, id: &str, label: &str) -> bool {
        items(&self.0["VersionIdsToStages"][id]).iter().any(|stage| stage == label)
    }

    fn is_rotated_by_store(&self) -> bool {
        self.0["RotationEnabled"] == true || self.0["OwningService"].as_str().is_some_and(|service| !service.is_empty())
    }
}

fn current_in(stages: &Value) -> Option<&str> {
    stages.as_object()?.iter().find(|(_, labels)| items(labels).iter().any(|label| label == CURRENT)).map(|(id, _)| id.as_str())
}

fn created_ms(item: &Value) -> Option<u64> {
    item["CreatedDate"].as_f64().map(|seconds| (seconds * 1000.0) as u64)
}

fn version_of(item: &Value) -> Result<Version, StoreError> {
    Ok(Version { id: required(item, "VersionId")?.to_owned(), created_ms: created_ms(item) })
}

impl SecretsManager {
    pub(super) fn new(
        settings: &StoreSettings,
        credential: Option<Credential>,
        http: Http,
        node: Node,
    ) -> Result<SecretsManager, StoreError> {
        let session = Session::new(settings, credential, http, node)?;
        Ok(SecretsManager { session, kms_key: settings.option("kms-key").map(str::to_owned) })
    }

    async fn description(&self, name: &str) -> Result<Option<Description>, StoreError> {
        let Some(body) = self.session.fetch("DescribeSecret", &json!({ "SecretId": name })).await? else { return Ok(None) };
        required(&body, "ARN")?;
        Ok(Some(Description(body)))
    }

    /// Why an action is denied for a name that does not exist, if it is. AWS authorizes before it looks for the secret.
    async fn denial(&self, action: &str, name: &str) -> Result<Option<String>, StoreError> {
        let id = version_id::from_token(name, "check");
        let mut body = match action {
            "ListSecrets" => json!({ "MaxResults": 1 }),
            // Invalid on purpose: a secret has only one of the two.
            "CreateSecret" => json!({ "Name": name, "ClientRequestToken": id, "SecretString": "x", "SecretBinary": "eA==" }),
            "PutSecretValue" => json!({ "SecretId": name, "ClientRequestToken": id, "SecretString": "x" }),
            "UpdateSecretVersionStage" => json!({ "SecretId": name, "VersionStage": CURRENT, "MoveToVersionId": id }),
            "TagResource" => json!({ "SecretId": name, "Tags": [{ "Key": OWNER_TAG, "Value": "check" }] }),
            "RotateSecret" => json!({ "SecretId": name, "ClientRequestToken": id }),
            _ => json!({ "SecretId": name }),
        };
        // A policy may allow the creation only with a key.
        if let Some(key) = self.kms_key.as_deref().filter(|_| action == "CreateSecret") {
            body["KmsKeyId"] = key.into();
        }
        let response = self.session.send(action, &body, Effect::Reads).await?;
        if action == "CreateSecret" && response.is_success() {
            // Emulators accept the invalid request.
            let body = json!({ "SecretId": name, "ForceDeleteWithoutRecovery": true });
            self.session.send("DeleteSecret", &body, Effect::Changes).await?;
        }
        let reason = response.explanation();
        match into_body(response) {
            Err(error) if error.kind == ErrorKind::Denied => Ok(Some(reason)),
            Err(error) if error.kind != ErrorKind::Invalid => Err(error),
            _ => Ok(None),
        }
    }
}

impl SecretStore for SecretsManager {
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        Box::pin(async move {
            let name = version_id::probe_name(prefix);
            let mut permissions = Permissions::default();
            // `CreateSecret` is last, so that no other probe can meet a secret that an emulator has created.
            let mut actions = [vec!["ListSecrets"], actions(access)].concat();
            actions.sort_by_key(|action| *action == "CreateSecret");
            for action in actions {
                let permission = format!("secretsmanager:{action}");
                match self.denial(action, &name).await {
                    Ok(Some(reason)) => permissions.deny(permission, reason),
                    Ok(None) if action == "CreateSecret" => permissions.unverified.push(permission),
                    Ok(None) => {}
                    // Moto answers 500 to this action for a secret that does not exist. An outage fails the other probes too.
                    Err(error) if error.kind == ErrorKind::Unavailable && action == "ListSecretVersionIds" => {
                        permissions.unverified.push(permission);
                    }
                    Err(error) => return Err(error),
                }
            }
            permissions.unverified.extend(access.rotate.then(|| INVOKE_FUNCTION.to_owned()));
            if self.kms_key.is_some() {
                permissions.unverified.push("kms:Decrypt".to_owned());
                permissions.unverified.extend(access.write.then(|| "kms:GenerateDataKey".to_owned()));
            }
            Ok(permissions)
        })
    }

    fn list<'a>(&'a self, prefix: &'a str, page: Option<&'a str>) -> Reply<'a, Page> {
        Box::pin(async move {
            let mut request = json!({ "MaxResults": 100 });
            // A leading `!` would negate the filter.
            if !prefix.is_empty() && !prefix.starts_with('!') {
                request["Filters"] = json!([{ "Key": "name", "Values": [prefix] }]);
            }
            if let Some(page) = page {
                request["NextToken"] = page.into();
            }
            let body = into_body(self.session.send("ListSecrets", &request, Effect::Reads).await?)?;
            let mut entries = Vec::new();
            for secret in items(&body["SecretList"]).iter().filter(|secret| secret["DeletedDate"].is_null()) {
                let name = required(secret, "Name")?;
                let version = current_in(&secret["SecretVersionsToStages"]);
                entries.extend(
                    name.starts_with(prefix).then(|| Entry { name: name.to_owned(), version: version.map(str::to_owned) }),
                );
            }
            Ok(Page { entries, denied: Vec::new(), next: next_page(&body["NextToken"]) })
        })
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        Box::pin(async move {
            let Some(secret) = self.description(name).await? else { return Ok(Metadata::default()) };
            Ok(Metadata { state: secret.state(), is_rotated_by_store: secret.is_rotated_by_store(), expires_ms: None })
        })
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        Box::pin(async move {
            let Some(secret) = self.description(name).await? else { return Ok(Attributes::default()) };
            let versions = self.versions(name).await?;
            let first = versions.first().filter(|_| versions.len() < VERSIONS_KEPT);
            // `CreateSecret` adds the first version at once, and without our label.
            let is_late = |version: &Version| was_created_empty(created_ms(&secret.0), version);
            let is_foreign = match first {
                Some(first) if versions.len() == 1 && secret.has_label(&first.id, PENDING) => true,
                // The Moto emulator lists every version with the current time, and returns the real creation time only with the
                // value.
                Some(first) if is_late(first) => {
                    self.read(name, Some(&first.id)).await?.is_none_or(|read| is_late(&read.version))
                }
                _ => false,
            };
            let regions = items(&secret.0["ReplicationStatus"]).iter().filter_map(|replica| replica["Region"].as_str());
            Ok(Attributes {
                is_foreign,
                created_ms: created_ms(&secret.0),
                aliases: secret.custom_labels(),
                replicas: regions.map(str::to_owned).collect(),
            })
        })
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        Box::pin(async move {
            let mut request = json!({ "SecretId": name, "IncludeDeprecated": true, "MaxResults": 100 });
            let mut versions = Vec::new();
            // The versions of a deleted secret are listed, but cannot be read.
            if self.description(name).await?.is_none_or(|secret| secret.is_deleted()) {
                return Ok(versions);
            }
            for _ in 0..VERSION_PAGES_MAX {
                let body = self.session.fetch("ListSecretVersionIds", &request).await?.unwrap_or_default();
                for item in items(&body["Versions"]) {
                    versions.push(version_of(item)?);
                }
                let Some(next) = next_page(&body["NextToken"]) else {
                    versions.sort_by_key(|version| version.created_ms);
                    return Ok(versions);
                };
                request["NextToken"] = next.into();
            }
            Err(StoreError::invalid(format!("{name} has too many versions to list")))
        })
    }

    fn read<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        Box::pin(async move {
            let request = match id {
                Some(id) => json!({ "SecretId": name, "VersionId": id }),
                None => json!({ "SecretId": name, "VersionStage": CURRENT }),
            };
            let Some(body) = self.session.fetch("GetSecretValue", &request).await? else { return Ok(None) };
            let value = match body["SecretString"].as_str() {
                Some(text) => text.as_bytes().to_vec(),
                None => BASE64.decode(required(&body, "SecretBinary")?.as_bytes()).map_err(|_| StoreError::malformed("value"))?,
            };
            Ok(Some(Secret { version: version_of(&body)?, value: value.into() }))
        })
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        Box::pin(self.write_value(write))
    }

    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let Some(secret) = self.description(name).await?.filter(|secret| secret.current().is_some()) else { return Ok(()) };
            if secret.current() != Some(expected) {
                return Err(StoreError::conflict(name, Some(expected)));
            }
            let request = json!({ "SecretId": secret.0["ARN"], "RecoveryWindowInDays": RECOVERY_DAYS });
            let response = self.session.send("DeleteSecret", &request, Effect::Changes).await?;
            if is_gone(&response) { Ok(()) } else { into_body(response).map(drop) }
        })
    }

    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>> {
        Box::pin(async move { Ok(self.description(name).await?.and_then(|secret| secret.owner())) })
    }

    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let request = json!({ "SecretId": name, "Tags": [{ "Key": OWNER_TAG, "Value": owner }] });
            let response = self.session.send("TagResource", &request, Effect::Changes).await?;
            match response.status {
                // The body is empty.
                200 => Ok(()),
                _ if is_gone(&response) => Err(StoreError::conflict(name, Some(""))),
                _ => into_body(response).map(drop),
            }
        })
    }

    fn rotate<'a>(&'a self, name: &'a str, from: &'a str, token: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let secret = self.description(name).await?.filter(|secret| secret.current().is_some());
            let secret = secret.ok_or_else(|| StoreError::invalid(format!("AWS Secrets Manager has no secret {name}")))?;
            let id = version_id::from_token(name, token);
            if secret.current() != Some(from) || secret.has_label(&id, "AWSPENDING") {
                return Ok(());
            }
            // `RotateSecret` would also turn a disabled schedule on again.
            if !secret.is_rotated_by_store() {
                return Err(StoreError::invalid(format!("rotation is not enabled for {name}. Configure it in AWS first")));
            }
            let request = json!({ "SecretId": secret.0["ARN"], "ClientRequestToken": id });
            let response = self.session.send("RotateSecret", &request, Effect::Changes).await?;
            if code(&response) == "InvalidRequestException" {
                let what = format!("cannot rotate {name}. If an earlier rotation failed, remove its AWSPENDING label");
                return Err(response.error(ErrorKind::Invalid, &what));
            }
            into_body(response).map(drop)
        })
    }
}
