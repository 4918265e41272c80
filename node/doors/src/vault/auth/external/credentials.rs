//! What nodes show to whoever says who somebody is: a password to a directory, or the secret of a client to an issuer. Each mount has one at most. It
//! is kept as the passwords of administrators of databases are, and nobody is shown it.

use crate::vault::auth::Mount;
use crate::vault::call::Call;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::HOME;
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_core::status::http_status;
use node_domain::policy::vault_settings::DIRECTORIES;
use proto::v1;
use serde_json::Value;
use tonic::Status;

/// Where that of a mount is kept.
pub(super) fn path_of(mount: &Mount<'_>) -> String {
    format!("{DIRECTORIES}{}", to_holdfast(mount.path))
}

/// Whether a mount has one, or had one that can be brought back.
pub(super) fn is_there(vault: &Vault, mount: &Mount<'_>) -> bool {
    vault.environment(HOME).is_some_and(|home| home.secrets.contains_key(path_of(mount).as_str()))
}

/// Keeps it, with the name that nodes give. An empty one takes away what is there.
pub(super) async fn keep(call: &Call, mount: &Mount<'_>, name: &str, secret: &str) -> Result<(), Refusal> {
    // `vault write … bindpass=-` sends what somebody types with the end of the line, which no such secret has.
    let secret = secret.trim_end_matches(['\r', '\n']);
    let (environment, path) = (HOME.to_owned(), path_of(mount));
    if secret.is_empty() {
        let asked = v1::VersionsRequest { environment, path, ..Default::default() };
        return gone(client!(call.asker(), secrets_client::SecretsClient).delete(asked).await);
    }
    let json =
        [("username", name), ("password", secret)].map(|(name, text)| (name.to_owned(), Value::from(text).to_string())).into();
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) });
    let put = v1::PutRequest { environment, path, value, ..Default::default() };
    client!(call.asker(), secrets_client::SecretsClient).put(put).await?;
    Ok(())
}

/// Takes it away for good: the next mount at this path has its own at the same place.
pub(super) async fn destroy(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    if !is_there(vault, mount) {
        return Ok(());
    }
    let asked = v1::VersionsRequest { environment: HOME.to_owned(), path: path_of(mount), versions: Vec::new(), all: true };
    gone(client!(call.asker(), secrets_client::SecretsClient).destroy(asked).await)
}

/// The outcome of taking it away. It is no failure where there is none, or where an earlier request took it away.
fn gone<T>(outcome: Result<T, Status>) -> Result<(), Refusal> {
    match outcome {
        Err(status) if !matches!(http_status(&status), StatusCode::NOT_FOUND | StatusCode::CONFLICT) => Err(status.into()),
        _ => Ok(()),
    }
}
