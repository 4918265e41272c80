//! The credential that nodes present to a mount's identity provider: an LDAP bind password, an OIDC client secret or a Kubernetes
//! reviewer token. Each mount has at most one. It is stored like a database administrator's password, and never returned.

use crate::vault::auth::Mount;
use crate::vault::call::Call;
use crate::vault::paths::to_holdfast;
use crate::vault::pending_credential::PendingCredential;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::VAULT_ENV;
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_core::status::http_status;
use node_domain::policy::vault_settings::PROVIDER_SECRETS;
use proto::v1;
use tonic::Status;

/// Returns the path of the secret that holds a mount's credential.
pub(super) fn secret_path(mount: &Mount<'_>) -> String {
    format!("{PROVIDER_SECRETS}{}", to_holdfast(mount.path))
}

/// Whether a mount has a credential, including a soft-deleted one.
pub(super) fn exists(vault: &Vault, mount: &Mount<'_>) -> bool {
    vault.environment(VAULT_ENV).is_some_and(|env| env.secrets.contains_key(secret_path(mount).as_str()))
}

/// Stores the credential with its user name. An empty credential deletes the stored one.
pub(super) async fn store(
    vault: &Vault,
    call: &Call,
    mount: &Mount<'_>,
    name: &str,
    secret: &str,
) -> Result<Option<PendingCredential>, Refusal> {
    // `vault write … bindpass=-` includes the trailing line break, which is never part of the credential.
    let secret = secret.trim_end_matches(['\r', '\n']);
    let environment = VAULT_ENV.to_owned();
    let path = secret_path(mount);
    if secret.is_empty() {
        // Delete it before the configuration changes, so that it is never sent to the next provider.
        let request = v1::VersionsRequest { environment: environment.clone(), path: path.clone(), ..Default::default() };
        let deleted = ignore_missing(client!(call.requester(), secrets_client::SecretsClient).delete(request).await)?;
        let version = deleted.and_then(|response| response.into_inner().versions.first().copied());
        return Ok(version.map(|version| PendingCredential::deleted(environment, path, version)));
    }
    PendingCredential::store(vault, call, &environment, &path, name.to_owned(), secret.to_owned()).await.map(Some)
}

/// Destroys all versions, because the next mount at this path uses the same secret.
pub(super) async fn destroy(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    if !exists(vault, mount) {
        return Ok(());
    }
    let request =
        v1::VersionsRequest { environment: VAULT_ENV.to_owned(), path: secret_path(mount), versions: Vec::new(), all: true };
    ignore_missing(client!(call.requester(), secrets_client::SecretsClient).destroy(request).await).map(drop)
}

/// Treats a credential that does not exist, or was already deleted, as successfully removed.
fn ignore_missing<T>(outcome: Result<T, Status>) -> Result<Option<T>, Refusal> {
    match outcome {
        Err(status) if !matches!(http_status(&status), StatusCode::NOT_FOUND | StatusCode::CONFLICT) => Err(status.into()),
        outcome => Ok(outcome.ok()),
    }
}
