//! Connects to targets that issue keys, and reads or replaces such a key in a secret's value.

use super::access_key;
use super::credential::{Credential, NewValue};
use super::target::{admin_value, tls};
use crate::outgoing::Outgoing;
use node_adapters::{HttpContext, Key, KeyIssuer, Login};
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::ids::EnvironmentName;
use node_domain::rotation::{Connection, SystemKind};
use std::sync::Arc;
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::Zeroizing;

/// If a value has this field, it receives the id of the key that a webhook issued.
const KEY_ID: &str = "key_id";

/// Returns a connection's key issuer, authenticated by the current value of its admin secret.
pub(super) async fn open_issuer(
    engine: &Engine,
    view: &View,
    environment: &EnvironmentName,
    connection: &Connection,
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn KeyIssuer>, String> {
    let (_, admin) = admin_value(engine, view, environment, connection).await?;
    connect(connection, &admin, outgoing, clock)
}

/// Like `open_issuer`, with an admin value that the caller has already read.
///
/// # Errors
/// If the value is not a credential for this kind of connection, or the node's outgoing settings are unusable.
pub(crate) fn connect_issuer(
    connection: &Connection,
    admin: Option<(SecretBytes, bool)>,
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn KeyIssuer>, String> {
    let (plaintext, structured) = admin.ok_or("it has no admin secret")?;
    connect(connection, &Credential::parse(plaintext, structured)?, outgoing, clock)
}

fn connect(
    connection: &Connection,
    admin: &Credential,
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn KeyIssuer>, String> {
    let clock = clock.clone();
    let webhooks = HttpContext { http: outgoing.builder()?, now_ms: Arc::new(move || clock.now().as_ms()) };
    let is_aws = connection.kind == SystemKind::AwsIam;
    let needed = if is_aws { "the fields access_key_id and secret_access_key" } else { "a password to sign requests with" };
    let key = key_in(connection.kind, admin).ok_or_else(|| format!("the connection's admin secret needs {needed}"))?;
    let login = Login { user: key.id, password: key.secret };
    let tls = tls(connection);
    let connected = if is_aws {
        node_adapters::connect_aws_iam(&connection.address, &tls, &login, webhooks)
    } else {
        node_adapters::connect_key_webhook(&connection.address, tls, login, webhooks)
    };
    connected.map_err(|error| error.to_string())
}

/// The key in a value, if it has one.
pub(super) fn key_in(kind: SystemKind, value: &Credential) -> Option<Key> {
    let key =
        if kind == SystemKind::AwsIam { access_key::find(value)? } else { Key { id: String::new(), secret: value.password()? } };
    (!key.secret.is_empty()).then_some(key)
}

/// Returns the value with its key replaced, and its other fields unchanged. `is_key` means that the target has confirmed that the
/// result of [`key_in`] is one of its keys.
///
/// # Errors
/// If the value has no unambiguous location for a key.
pub(super) fn with_key(kind: SystemKind, value: &Credential, is_key: bool, key: &Key) -> Result<NewValue, String> {
    if kind == SystemKind::AwsIam {
        return access_key::replace(value, key);
    }
    // A key may be a URL or have several lines, which a password never does.
    if is_key && matches!(value, Credential::Text(text) if value.password().as_ref() == Some(text)) {
        return Ok((Zeroizing::new(key.secret.expose().to_vec()), false));
    }
    let (bytes, structured) = value.with_password(None, &key.secret)?;
    if value.field(KEY_ID).is_none() {
        return Ok((bytes, structured));
    }
    Credential::parse(bytes.to_vec().into(), structured)?.with_fields(&[(KEY_ID, key.id.as_str())])
}
