//! Creates the client of a store from its settings and its credential.

use crate::feature::FeatureContext;
use node_adapters::stores::{self, SecretStore, StoreContext, StoreLogin, StoreSettings};
use node_core::engine::View;
use node_domain::State;
use node_domain::areas::stores::{EnvironmentStores, Route, Store, StoreKind};
use node_domain::decide::Purpose;
use node_domain::ids::{EnvironmentName, Stamp};
use prost::Message;
use proto::v1;
use std::sync::Arc;
use storage_crypto::secret_bytes::SecretBytes;

pub(super) fn kind_of(store: &Store) -> stores::StoreKind {
    match store.kind {
        StoreKind::Vault => stores::StoreKind::Vault,
        StoreKind::Aws => stores::StoreKind::Aws,
        StoreKind::Azure => stores::StoreKind::Azure,
        StoreKind::Gcp => stores::StoreKind::Gcp,
    }
}

/// The kind of a route's primary store, which determines the character set of a pull route's names. `None` if it has been
/// deleted.
pub(super) fn primary_kind(env: &EnvironmentStores, route: &Route) -> Option<stores::StoreKind> {
    env.stores.get(&route.store).map(|store| kind_of(store))
}

/// When the current version of a store's credential was written.
pub(super) fn credential_written(state: &State, environment: &EnvironmentName, store: &Store) -> Option<Stamp> {
    Some(state.environment(environment).ok()?.secrets.get(store.credential.as_ref()?)?.live()?.created)
}

pub(super) fn settings(store: &Store) -> Result<StoreSettings, String> {
    StoreSettings::parse(kind_of(store), &store.options).map_err(|error| error.to_string())
}

/// Creates the client without sending anything. The caller must record the use of the credential before the first request.
pub(super) async fn connect(
    context: &FeatureContext,
    view: &View,
    environment: &EnvironmentName,
    store: &Store,
) -> Result<Arc<dyn SecretStore>, String> {
    let login =
        StoreLogin { credential: credential(context, view, environment, store).await?, node_identity: store.node_identity };
    let clock = context.clock.clone();
    let outgoing = StoreContext::new(context.services.outgoing.builder()?, Arc::new(move || clock.now().as_ms()));
    stores::connect(&settings(store)?, login, outgoing).map_err(|error| error.to_string())
}

async fn credential(
    context: &FeatureContext,
    view: &View,
    environment: &EnvironmentName,
    store: &Store,
) -> Result<Option<SecretBytes>, String> {
    let Some(path) = &store.credential else { return Ok(None) };
    let unusable = |why: node_domain::Rejection| format!("its credential cannot be used: {why}");
    let secret = view.state.environment(environment).and_then(|env| env.secret(path)).map_err(unusable)?;
    let version = secret.readable(None).map_err(unusable)?;
    if secret.expires_at(version).is_some_and(|end| end <= context.clock.log_time(&view.state)) {
        return Err(format!("its credential {path} has expired"));
    }
    let (_, plaintext) = context
        .services
        .decrypt_version(view, environment, secret.id, version, Purpose::Login.clearance(&version.seal))
        .await
        .map_err(unusable)?;
    Ok(Some(if version.seal.structured { json_object(&decode_fields(&plaintext)?) } else { plaintext }))
}

pub(super) fn decode_fields(plaintext: &SecretBytes) -> Result<v1::Fields, String> {
    v1::Fields::decode(plaintext.expose()).map_err(|_| "the fields of the value cannot be decoded".to_owned())
}

/// The fields as one JSON object, each with its exact text.
pub(super) fn json_object(fields: &v1::Fields) -> SecretBytes {
    let members: Vec<_> =
        fields.json.iter().map(|(name, json)| format!("{}:{json}", serde_json::Value::from(name.as_str()))).collect();
    format!("{{{}}}", members.join(",")).into()
}
