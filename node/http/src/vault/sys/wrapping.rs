//! Response wrapping: stores a response behind a single-use token.

use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Envelope, Refusal, Reply, Source};
use crate::vault::times::{rfc3339_ms, seconds_between};
use crate::vault::{Vault, auth, client, kv};
use axum::http::StatusCode;
use node_domain::identity::WrapSource;
use node_domain::ids::EnvironmentName;
use node_domain::limits::{WRAP_INPUT_BYTES_MAX, WRAP_TTL_MS_MAX};
use node_domain::operation::Operation;
use proto::v1;
use proto::v1::unwrap_response::Contents;
use serde_json::{Value, json};
use tonic::{Code, Status};

/// Prefix of the description of a wrapped Vault API response. The wrapping service does not let callers use it for their own
/// data.
const RESPONSE_PREFIX: &str = "answer to ";

/// The creation path reported for all other wrapped contents.
const DEFAULT_CREATION_PATH: &str = "sys/wrapping/wrap";

/// Extracts the path whose response was wrapped from the wrapping's description.
pub(in crate::vault) fn creation_path(description: &str) -> &str {
    description.strip_prefix(RESPONSE_PREFIX).unwrap_or(DEFAULT_CREATION_PATH)
}

/// Validates the wrapping TTL. Called before the request has any effect.
pub(in crate::vault) fn check_ttl(call: &Call) -> Result<(), Refusal> {
    match call.wrap_ms {
        Some(ttl_ms) if ttl_ms > WRAP_TTL_MS_MAX => Err(Refusal::invalid("the wrapping TTL can be at most 7 days")),
        _ => Ok(()),
    }
}

/// Wraps a response. One without an envelope is returned unchanged.
pub(in crate::vault) async fn wrap_response(vault: &Vault, call: &Call, reply: Reply, ttl_ms: u64) -> Result<Reply, Refusal> {
    let Reply::Enveloped(mut envelope) = reply else { return Ok(reply) };
    let source = envelope.source.take().or_else(|| source_environment(vault, call));
    let body = envelope.into_json();
    // A login request has no other token to wrap with.
    let login_token = body["auth"]["client_token"].as_str().filter(|_| auth::is_login(vault, &call.path));
    let token = login_token.unwrap_or(call.token.as_str());
    let mut info = wrap(vault, call, token, &call.path, source, body.to_string(), ttl_ms).await?;
    let secret_id_accessor = body["data"]["secret_id_accessor"].as_str().filter(|_| call.path.starts_with("auth/"));
    if let Some(accessor) = body["auth"]["accessor"].as_str().or(secret_id_accessor) {
        info["wrapped_accessor"] = accessor.into();
    }
    Ok(Envelope { wrap_info: info, ..Envelope::default() }.into())
}

/// Returns the environment that the response comes from, if any, as for a key, database credentials or a plaintext.
fn source_environment(vault: &Vault, call: &Call) -> Option<Source> {
    let environment = match (call.path.split('/').next()?, vault.mount_of(call, &call.path)) {
        ("sys" | "auth" | "cubbyhole", _) => return None,
        (_, Some((mount, _))) => mount.location.environment,
        (_, None) => vault.environment_of(call)?,
    };
    Some((EnvironmentName::parse(&environment).ok()?, WrapSource::NO_SECRET, 0))
}

/// Wraps the response for `path` on behalf of `token`, bypassing the gRPC handler, which would label it as caller-supplied. A
/// response with a `source` cannot be unwrapped once that source is no longer readable.
async fn wrap(
    vault: &Vault,
    call: &Call,
    token: &str,
    path: &str,
    source: Option<Source>,
    contents: String,
    ttl_ms: u64,
) -> Result<Value, Refusal> {
    if contents.len() > WRAP_INPUT_BYTES_MAX {
        let why = format!("the answer has {} bytes, at most {WRAP_INPUT_BYTES_MAX} can be wrapped", contents.len());
        return Err(Refusal::invalid(why).recorded());
    }
    let request = v1::WrapRequest { about: format!("{RESPONSE_PREFIX}{path}"), contents: contents.into(), ttl_ms };
    let (caller, request) = vault.services.receive_change(vault.direct_call(call, token, request), Operation::Wrap);
    let wrapped = vault.services.wrap(&caller, request.about, Contents::Given(request.contents), ttl_ms, source).await?;
    Ok(json!({
        "token": wrapped.token,
        "accessor": wrapped.accessor,
        "ttl": seconds_between(wrapped.created_at_ms, wrapped.expires_at_ms),
        "creation_time": rfc3339_ms(wrapped.created_at_ms),
        "creation_path": path,
    }))
}

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let is_supported = call.verb == Verb::Write || (path == "lookup" && call.verb == Verb::Read);
    match path {
        _ if !is_supported => Err(Refusal::unsupported_path()),
        "wrap" if call.wrap_ms.is_none() => Err(Refusal::invalid("endpoint requires response wrapping to be used")),
        "wrap" => Ok(Reply::data(call.whole_body().clone().into())),
        "lookup" => {
            let found = look_up(call).await?;
            Ok(Reply::data(json!({
                "creation_path": creation_path(&found.about),
                "creation_time": rfc3339_ms(found.created_at_ms),
                "creation_ttl": seconds_between(found.created_at_ms, found.expires_at_ms),
            })))
        }
        "unwrap" => unwrap(vault, call).await,
        "rewrap" => rewrap(vault, call).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Unwrapping consumes the token, so all checks come first.
async fn rewrap(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    if vault.authenticate(call).await?.uses_left == Some(0) {
        return Err(Refusal::invalid("the token has no uses left to rewrap the response").recorded());
    }
    let found = look_up(call).await?;
    let unsupported = || Refusal::invalid("only responses of the Vault API can be rewrapped").recorded();
    let path = found.about.strip_prefix(RESPONSE_PREFIX).ok_or_else(unsupported)?;
    let source = wrapped_source(vault, call)?;
    let Reply::Unwrapped(contents) = unwrap(vault, call).await? else { return Err(unsupported()) };
    let ttl_ms = found.expires_at_ms.saturating_sub(found.created_at_ms);
    let contents = String::from_utf8(contents.to_vec()).unwrap_or_default();
    let wrap_info = wrap(vault, call, &call.token, path, source, contents, ttl_ms).await?;
    Ok(Envelope { wrap_info, ..Envelope::default() }.into())
}

async fn look_up(call: &Call) -> Result<v1::WrapToken, Refusal> {
    let found = client!(call.requester(), wrapping_client::WrappingClient).lookup(unwrap_request(call)?).await;
    Ok(found.map_err(invalid_token)?.into_inner())
}

/// Takes the wrapping token from the body, or else uses the request's own token.
fn unwrap_request(call: &Call) -> Result<v1::UnwrapRequest, Refusal> {
    let token = call.nonempty_text("token")?.unwrap_or_else(|| call.token.to_string());
    Ok(v1::UnwrapRequest { token })
}

/// Returns the source of the wrapped value, if any. Call it after a service call for the same token, so that this node knows the
/// wrapping.
fn wrapped_source(vault: &Vault, call: &Call) -> Result<Option<Source>, Refusal> {
    let hash = vault.services.barrier.token_hash(unwrap_request(call)?.token.trim());
    let view = vault.services.view();
    let source = view.state.identity().wrap_source(&hash);
    Ok(source.map(|source| (source.environment.clone(), source.secret, source.version)))
}

fn invalid_token(status: Status) -> Refusal {
    match status.code() {
        Code::Unauthenticated | Code::PermissionDenied | Code::NotFound => {
            // The message says whether the token was already unwrapped.
            let why = format!("wrapping token is not valid or does not exist: {}", status.message());
            Refusal::invalid(why).recorded()
        }
        _ => status.into(),
    }
}

/// Serves `cubbyhole/response`, where clients of early Vault releases read the wrapped response as a string.
pub(in crate::vault) async fn cubbyhole_response(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let contents = match unwrap(vault, call).await {
        Ok(Reply::Unwrapped(contents)) => String::from_utf8_lossy(&contents).into_owned(),
        Ok(Reply::Enveloped(envelope)) => envelope.into_json().to_string(),
        // The client authenticates with the wrapping token, so an invalid one gets the same error as any invalid token.
        Err(refusal) if refusal.code == StatusCode::BAD_REQUEST => {
            return Err(Refusal::new(StatusCode::FORBIDDEN, vec!["permission denied".into()]).recorded());
        }
        other => return other,
    };
    Ok(Reply::data(json!({ "response": contents })))
}

async fn unwrap(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let found = client!(call.requester(), wrapping_client::WrappingClient).unwrap(unwrap_request(call)?).await;
    let v1::UnwrapResponse { about: description, contents, .. } = found.map_err(invalid_token)?.into_inner();
    Ok(match contents {
        Some(Contents::Given(bytes)) if description.starts_with(RESPONSE_PREFIX) => Reply::Unwrapped(bytes),
        Some(Contents::Given(bytes)) => Reply::data(json!({ "value": String::from_utf8_lossy(&bytes) })),
        Some(Contents::Token(created)) => {
            auth::auth_reply(vault, &created.token, &created.details.unwrap_or_default(), Value::Null, call.now)
        }
        Some(Contents::SecretId(created)) => {
            let accessor = created.details.unwrap_or_default().accessor;
            Reply::data(json!({ "secret_id": created.secret_id, "secret_id_accessor": accessor, "role_id": created.role_id }))
        }
        Some(Contents::Secret(read)) => Reply::secret(kv::to_kv_response(read)?, wrapped_source(vault, call)?),
        None => Reply::data(Value::Null),
    })
}
