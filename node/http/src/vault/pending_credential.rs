//! Stores or deletes a credential ahead of its configuration, and undoes that if the configuration is rejected.

use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use crate::vault::{Vault, client};
use node_domain::ids::EnvironmentName;
use node_domain::secret::{Secret, VersionState};
use proto::v1;
use serde_json::Value;
use std::sync::Arc;
use tonic::Status;

/// The version of a secret that this request wrote or deleted. No other version is ever destroyed.
pub(super) struct PendingCredential {
    environment: String,
    path: String,
    version: u64,
    /// Whether the secret was readable before.
    had_value: bool,
    is_deletion: bool,
}

impl PendingCredential {
    pub(super) async fn store(
        vault: &Vault,
        call: &Call,
        environment: &str,
        path: &str,
        username: String,
        password: String,
    ) -> Result<PendingCredential, Refusal> {
        let had_value = find(vault, environment, path).is_some_and(|secret| secret.live().is_some());
        let version = Box::pin(put_secret(call, environment, path, [("username", username), ("password", password)])).await?;
        Ok(PendingCredential {
            environment: environment.to_owned(),
            path: path.to_owned(),
            version,
            had_value,
            is_deletion: false,
        })
    }

    /// A version that this request has soft-deleted.
    pub(super) fn deleted(environment: String, path: String, version: u64) -> PendingCredential {
        PendingCredential { environment, path, version, had_value: true, is_deletion: true }
    }

    /// Makes the previous value current again, unless another request has written since. Returns whether this version is no longer
    /// needed.
    async fn restore_previous(&self, vault: &Vault, call: &Call) -> Result<bool, Status> {
        let current = || find(vault, &self.environment, &self.path);
        let Some(secret) = current() else { return Ok(false) };
        // Version numbers can have a gap after a restore, and a concurrent request may have destroyed its own version.
        let earlier = || secret.versions.iter().filter(|stored| stored.number < self.version);
        if !self.had_value && earlier().next_back().is_none_or(|stored| stored.state != VersionState::Live) {
            return Ok(true);
        }
        let previous = earlier().rfind(|stored| stored.state == VersionState::Live).map(|stored| stored.number);
        let Some(to_version) = previous else { return Ok(false) };
        let expect = Some(v1::Expectation { kind: Some(v1::expectation::Kind::Version(self.version)) });
        let request = v1::RollbackRequest { environment: self.environment.clone(), path: self.path.clone(), to_version, expect };
        match client!(call.requester(), secrets_client::SecretsClient).rollback(request).await {
            Err(status) if current().is_none_or(|secret| secret.newest <= self.version) => Err(status),
            _ => Ok(true),
        }
    }

    /// A rotation in progress may already have set this password in the database.
    fn is_rotating(&self, vault: &Vault) -> bool {
        let view = vault.services.view();
        let found = EnvironmentName::parse(&self.environment).ok().zip(find(vault, &self.environment, &self.path));
        found.is_some_and(|(environment, secret)| view.state.rotation().environment(&environment).runs.contains_key(&secret.id))
    }

    async fn undo(&self, vault: &Vault, call: &Call, is_rejected: bool) -> Result<(), Status> {
        let environment = self.environment.clone();
        let path = self.path.clone();
        let request = v1::VersionsRequest { environment, path, versions: vec![self.version], all: false };
        if self.is_deletion {
            if is_rejected {
                client!(call.requester(), secrets_client::SecretsClient).undelete(request).await?;
            }
        } else if self.restore_previous(vault, call).await? && is_rejected && !self.is_rotating(vault) {
            client!(call.requester(), secrets_client::SecretsClient).destroy(request).await?;
        }
        Ok(())
    }
}

/// Passes on the result of storing a configuration. After an error, restores the previous credential and destroys the new one,
/// as the caller. A server error destroys and undeletes nothing, because the configuration may have been stored.
pub(super) async fn undo_on_error<T>(
    vault: &Vault,
    call: &Call,
    credential: Option<PendingCredential>,
    mut result: Result<T, Refusal>,
) -> Result<T, Refusal> {
    if let (Some(credential), Err(refusal)) = (credential, &mut result)
        && let Err(status) = Box::pin(credential.undo(vault, call, refusal.code.is_client_error())).await
    {
        tracing::warn!(%status, "the credential of a rejected configuration could not be rolled back");
        let PendingCredential { environment, path, version, is_deletion, .. } = credential;
        let state = if is_deletion { "deleted" } else { "stored" };
        refusal.errors.push(format!("version {version} of {environment}:{path} remains {state}: {}", status.message()));
    }
    result
}

/// Writes a secret with these fields as the caller, and returns its version.
pub(super) async fn put_secret<const N: usize>(
    call: &Call,
    environment: &str,
    path: &str,
    fields: [(&str, String); N],
) -> Result<u64, Refusal> {
    let json = fields.map(|(name, text)| (name.to_owned(), Value::String(text).to_string())).into();
    let put = v1::PutRequest {
        environment: environment.to_owned(),
        path: path.to_owned(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) }),
        allow_empty: true,
        ..Default::default()
    };
    Ok(client!(call.requester(), secrets_client::SecretsClient).put(put).await?.into_inner().version)
}

fn find(vault: &Vault, environment: &str, path: &str) -> Option<Arc<Secret>> {
    vault.environment(environment)?.secrets.get(path).cloned()
}
