//! `identity/oidc/token/` and `identity/oidc/introspect`: issues and verifies identity tokens.

use super::settings::{self, Settings};
use super::{discovery, issuer, template};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::identity::context::{format_id, parse_id};
use crate::vault::jwk;
use crate::vault::reply::{Envelope, Refusal, Reply};
use crate::vault::settings_store::{OIDC_ROLES, VAULT_ENV};
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use node_core::status::Refused;
use node_domain::areas::transit::{KeyVersion, TransitKey};
use node_domain::ids::EnvironmentName;
use node_services::api::transit::decrypt_version;
use node_services::transit::{DecryptedKey, SignOptions, sign as signature_of, verify};
use serde_json::{Map, Value, json};
use std::sync::Arc;

pub(super) async fn sign(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    // Reading the role both authorizes and audits the request for a token.
    let template = vault.entry_text(call, OIDC_ROLES, name).await?;
    let bad = |why: String| Refusal::invalid(why).recorded();
    let found = template.zip(settings::role(vault, name));
    let (template, role) = found.ok_or_else(|| bad(format!("role {name:?} not found")))?;
    let settings = settings::key_settings(vault, &role.key);
    let settings = settings.ok_or_else(|| bad(format!("key {:?} not found", role.key)))?;
    if !settings.allows_client(&role.client_id) {
        let key = &role.key;
        return Err(bad(format!("the key {key:?} does not list the client ID of the role {name:?} as an allowed client ID")));
    }
    let view = vault.services.view();
    let token = view.state.token(&vault.services.barrier.token_hash(call.token.trim()));
    let entity = token.and_then(|token| view.state.entity_of(token));
    let (entity, _) = entity.ok_or_else(|| bad("no entity associated with the request's token".to_owned()))?;
    let now = call.clock.as_ms() / 1000;
    let ttl = role.ttl_seconds.min(settings.verification_seconds);
    let entities = &view.state.areas().entities;
    // The template may have been written directly as a secret, which bypasses validation.
    template::check(&template).map_err(bad)?;
    let mut claims = template::render(&template, entities, Some(entity), now).map_err(bad)?;
    claims.extend(
        [
            ("iss", json!(issuer(vault)?)),
            ("namespace", json!("root")),
            ("sub", json!(format_id(entity.id))),
            ("aud", json!(role.client_id)),
            ("iat", json!(now)),
            ("exp", json!(now + ttl)),
        ]
        .map(|(name, value)| (name.to_owned(), value)),
    );
    let key = settings::transit_key(vault, &role.key, &settings).ok_or_else(|| bad(format!("key {:?} not found", role.key)))?;
    let number = settings.signing_version(&key, call.now);
    let version = key.encryption_version(number, "signing").map_err(|rejection| bad(rejection.to_string()))?;
    let header = json!({ "alg": settings.algorithm, "kid": discovery::key_id(version) });
    let text = format!("{}.{}", jwk::base64url(header.to_string()), jwk::base64url(Value::Object(claims).to_string()));
    let signed =
        with_key(vault, &key, version, &settings, text.clone(), |key, options, text| signature_of(key, options, &[], text))
            .await?;
    let (signature, _) = signed.map_err(|why| Refused::fault("sign a token", &why))?;
    let token = format!("{text}.{}", jwk::base64url(signature));
    let data = json!({ "token": token, "client_id": role.client_id, "ttl": ttl });
    Ok(Envelope { data, ..Envelope::default() }.into())
}

/// Decrypts a key version and runs `work` with it off the request threads, because RSA takes milliseconds.
async fn with_key<T: Send + 'static>(
    vault: &Vault,
    key: &TransitKey,
    version: &Arc<KeyVersion>,
    settings: &Settings,
    text: String,
    work: impl FnOnce(&DecryptedKey, &SignOptions, &[u8]) -> Result<T, String> + Send + 'static,
) -> Result<Result<T, String>, Refusal> {
    let view = vault.services.view();
    let env = EnvironmentName::parse(VAULT_ENV).ok().and_then(|env| view.state.environment(&env).ok());
    let env = env.ok_or_else(Refusal::not_found)?.metadata.clone();
    let services = vault.services.clone();
    let key_settings = key.settings.clone();
    let version = version.clone();
    let hash = settings.kind().map_or("", |(_, hash)| hash);
    let task = raft::offload(move || {
        let decrypted =
            decrypt_version(&services.barrier, &env, key_settings, version).map_err(|rejection| rejection.to_string())?;
        work(&decrypted, &SignOptions::parse(hash, false, "pkcs1v15", "jws", "")?, text.as_bytes())
    });
    Ok(task.await.map_err(|error| Refused::fault("use a key", &error))?)
}

pub(super) async fn introspect(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let token = call.text("token")?.unwrap_or_default();
    let client = call.text("client_id")?.unwrap_or_default();
    vault.authenticate(call).await?;
    let body = match verify_token(vault, call, &token, &client).await? {
        Ok(()) => json!({ "active": true }),
        Err(why) => json!({ "active": false, "error": why }),
    };
    Ok(Reply::Json(StatusCode::OK, body))
}

/// Verifies a token's signature, expiry, issuer, entity and, if `client` is not empty, audience.
async fn verify_token(vault: &Vault, call: &Call, token: &str, client: &str) -> Result<Result<(), String>, Refusal> {
    let Some(Jwt { text, signature, header, claims }) = parse_jwt(token) else {
        return Ok(Err("error parsing token: it is not a signed JWT".to_owned()));
    };
    let is_signed = match find_key(vault, call, header["kid"].as_str().unwrap_or_default()) {
        Some((settings, key, version)) if header["alg"] == settings.algorithm.as_str() => {
            let check = move |key: &DecryptedKey, options: &SignOptions, text: &[u8]| verify(key, options, &[], text, &signature);
            with_key(vault, &key, &version, &settings, text, check).await? == Ok(true)
        }
        _ => false,
    };
    if !is_signed {
        return Ok(Err("unable to validate the token signature".to_owned()));
    }
    let is_for_client = client.is_empty() || claims.get("aud").is_some_and(|audience| audience == client);
    let is_unexpired = claims.get("exp").and_then(Value::as_u64).is_some_and(|expiry| call.clock.as_ms() / 1000 < expiry);
    if !is_for_client || !is_unexpired || claims.get("iss") != Some(&json!(issuer(vault)?)) {
        return Ok(Err("error validating claims: the token has expired, or has another issuer or audience".to_owned()));
    }
    let view = vault.services.view();
    let subject = claims.get("sub").and_then(Value::as_str).and_then(parse_id);
    Ok(match subject.and_then(|id| view.state.areas().entities.entity(id)) {
        None => Err("entity was not found".to_owned()),
        Some((_, entity)) if entity.disabled => Err("entity is disabled".to_owned()),
        Some(_) => Ok(()),
    })
}

struct Jwt {
    /// The signing input: the encoded header and claims.
    text: String,
    signature: Vec<u8>,
    header: Value,
    claims: Map<String, Value>,
}

fn parse_jwt(token: &str) -> Option<Jwt> {
    let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).ok();
    let (text, signature) = token.rsplit_once('.')?;
    let (header, claims) = text.split_once('.')?;
    let header = serde_json::from_slice(&decode(header)?).ok()?;
    let claims = serde_json::from_slice(&decode(claims)?).ok()?;
    Some(Jwt { text: text.to_owned(), signature: decode(signature)?, header, claims })
}

/// Finds the trusted key version with this `kid`.
fn find_key(vault: &Vault, call: &Call, key_id: &str) -> Option<(Settings, Arc<TransitKey>, Arc<KeyVersion>)> {
    settings::roles(vault).find_map(|(_, role)| {
        let settings = settings::key_settings(vault, &role.key)?;
        let key = settings::transit_key(vault, &role.key, &settings)?;
        let version =
            settings.trusted_versions(&key, call.now).into_iter().find(|version| discovery::key_id(version) == key_id)?.clone();
        Some((settings, key, version))
    })
}
