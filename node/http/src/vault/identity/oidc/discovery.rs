//! The OIDC discovery document and the JWKS, for services that verify identity tokens.

use super::settings::{self, ALGORITHMS, Settings};
use super::{CONFIG, KIND, issuer};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::jwk;
use crate::vault::reply::{Refusal, Reply};
use axum::http::StatusCode;
use jsonwebtoken::jwk::JwkSet;
use node_domain::State;
use node_domain::areas::transit::{KeyKind, KeyVersion, TransitKey};
use node_domain::ids::Stamp;
use node_domain::policy::ROOT;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use x509_parser::prelude::FromDer;
use x509_parser::x509::SubjectPublicKeyInfo;

pub(super) const CONFIGURATION: &str = "openid-configuration";
pub(super) const KEYS: &str = "keys";

pub(super) fn configuration(vault: &Vault) -> Result<Reply, Refusal> {
    let issuer = issuer(vault)?;
    let algorithms: Vec<&str> = ALGORITHMS.iter().map(|(name, ..)| *name).collect();
    let document = json!({
        "jwks_uri": format!("{issuer}/.well-known/{KEYS}"),
        "issuer": issuer,
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": algorithms,
    });
    Ok(Reply::Json(StatusCode::OK, document))
}

/// Returns the JWKS URL if `address` is this cluster's issuer URL.
pub(in crate::vault) fn own_jwks_url(vault: &Vault, address: &str) -> Option<String> {
    let own = issuer(vault).ok()?;
    (own == address.trim_end_matches('/')).then(|| format!("{own}/.well-known/{KEYS}"))
}

/// Whether `url` is this cluster's JWKS URL, and the issuer URL was configured by the caller or root. Otherwise a user who may
/// set the issuer URL could point it at an external issuer, and have this cluster's tokens accepted as that issuer's.
pub(in crate::vault) fn is_own_jwks_url(vault: &Vault, call: &Call, url: &str) -> bool {
    let is_match = issuer(vault).is_ok_and(|own| format!("{own}/.well-known/{KEYS}") == url);
    is_match && vault.other_authors(call, KIND, CONFIG).iter().all(|author| author == ROOT)
}

pub(super) fn keys(vault: &Vault, call: &Call) -> Reply {
    Reply::Json(StatusCode::OK, json!({ "keys": trusted_jwks(&vault.services.view().state, call.now) }))
}

/// Returns the JWKS, for logins with this cluster's own identity tokens.
pub(in crate::vault) fn key_set(state: &State, now: Stamp) -> JwkSet {
    JwkSet { keys: trusted_jwks(state, now).into_iter().filter_map(|key| serde_json::from_value(key).ok()).collect() }
}

/// Returns the trusted key versions of all roles as JWKs.
fn trusted_jwks(state: &State, now: Stamp) -> Vec<Value> {
    let to_jwks = |(settings, key): (Settings, Arc<TransitKey>)| {
        let (kind, _) = settings.kind()?;
        let versions = settings.trusted_versions(&key, now).into_iter();
        Some(versions.filter_map(|version| to_jwk(kind, &settings.algorithm, version)).collect::<Vec<_>>())
    };
    settings::keys_in_use(state).into_iter().filter_map(to_jwks).flatten().collect()
}

/// Converts the public key of a key version to a JSON Web Key.
fn to_jwk(kind: KeyKind, algorithm: &str, version: &KeyVersion) -> Option<Value> {
    let mut key = match kind {
        KeyKind::Ed25519 => jwk::from_ed25519(&version.public),
        _ => jwk::from_public_key(&SubjectPublicKeyInfo::from_der(&version.public).ok()?.1)?,
    };
    key["use"] = "sig".into();
    key["alg"] = algorithm.into();
    key["kid"] = key_id(version).into();
    Some(key)
}

/// Returns the `kid` of a key version: a hash of its public key.
pub(super) fn key_id(version: &KeyVersion) -> String {
    jwk::base64url(Sha256::digest(&version.public))
}
