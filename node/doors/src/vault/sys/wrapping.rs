//! Wrapping: any answer can wait for whoever has the token that opens it, once.

use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Answer, Envelope, Refusal, Source};
use crate::vault::times::{moment_ms, seconds_between};
use crate::vault::{Vault, auth, client, kv};
use axum::http::StatusCode;
use node_domain::identity::WrappedOf;
use node_domain::ids::EnvironmentName;
use node_domain::limits::{WRAP_TTL_MS_MAX, WRAPPED_GIVEN_BYTES_MAX};
use node_domain::members::WRAPPED_PLACES_LEVEL;
use node_domain::operation::Operation;
use proto::v1;
use proto::v1::unwrap_response::Contents;
use serde_json::{Value, json};
use tonic::{Code, Status};

/// How it begins what is said of an answer of this door. The service of wrapping lets nobody say so of what he brings.
const ANSWER: &str = "answer to ";

/// What a client is told of everything else.
const GIVEN: &str = "sys/wrapping/wrap";

/// The path whose response was wrapped, by the description of the wrapping.
pub(in crate::vault) fn creation_path(about: &str) -> &str {
    about.strip_prefix(ANSWER).unwrap_or(GIVEN)
}

/// Whether the answer can wait so long: asked before anything is done that it would tell of.
pub(in crate::vault) fn check_ttl(call: &Call) -> Result<(), Refusal> {
    match call.wrap_ms {
        Some(ttl_ms) if ttl_ms > WRAP_TTL_MS_MAX => Err(Refusal::bad("the wrapping TTL can be at most 7 days")),
        _ => Ok(()),
    }
}

/// The answer, wrapped.
pub(in crate::vault) async fn wrapped(vault: &Vault, call: &Call, answer: Answer, ttl_ms: u64) -> Result<Answer, Refusal> {
    let Answer::Enveloped(mut envelope) = answer else { return Ok(answer) };
    let of = envelope.of.take().or_else(|| told_of(vault, call));
    let whole = envelope.into_json();
    // Whoever logs in has no other token to wrap it with.
    let made = whole["auth"]["client_token"].as_str().filter(|_| auth::is_login(vault, &call.path));
    let token = made.unwrap_or(call.token.as_str());
    let mut info = wrap(vault, call, token, (&call.path, of), (whole.to_string(), ttl_ms)).await?;
    let of_secret_id = whole["data"]["secret_id_accessor"].as_str().filter(|_| call.path.starts_with("auth/"));
    if let Some(accessor) = whole["auth"]["accessor"].as_str().or(of_secret_id) {
        info["wrapped_accessor"] = accessor.into();
    }
    Ok(Envelope { wrap_info: info, ..Envelope::default() }.into())
}

/// The environment that answers to such a request tell of, where it is one: a key, a user of a database, what was decrypted.
fn told_of(vault: &Vault, call: &Call) -> Option<Source> {
    // A leader of an older release would take it for a secret that is gone.
    if vault.door.view().state.members().level() < WRAPPED_PLACES_LEVEL {
        return None;
    }
    let environment = match (call.path.split('/').next()?, vault.mount_of(call, &call.path)) {
        ("sys" | "auth" | "cubbyhole", _) => return None,
        (_, Some((mount, _))) => mount.place.environment,
        (_, None) => vault.environment_of(call)?,
    };
    Some((EnvironmentName::parse(&environment).ok()?, WrappedOf::NO_SECRET, 0))
}

/// Wraps the answer to a request for `path`, in the name of whoever has the token. The service would say that somebody brought it. An answer
/// `of` a value does not open once that cannot be read any more.
async fn wrap(
    vault: &Vault,
    call: &Call,
    token: &str,
    (path, of): (&str, Option<Source>),
    (contents, ttl_ms): (String, u64),
) -> Result<Value, Refusal> {
    if contents.len() > WRAPPED_GIVEN_BYTES_MAX {
        let why = format!("the answer has {} bytes, at most {WRAPPED_GIVEN_BYTES_MAX} can be wrapped", contents.len());
        return Err(Refusal::bad(why).recorded());
    }
    let asked = v1::WrapRequest { about: format!("{ANSWER}{path}"), contents: contents.into(), ttl_ms };
    let (caller, asked) = vault.door.receive_change(vault.asked_by(call, token, asked), Operation::Wrap);
    let made = vault.door.wrap(&caller, asked.about, Contents::Given(asked.contents), (ttl_ms, of)).await?;
    Ok(json!({
        "token": made.token,
        "accessor": made.accessor,
        "ttl": seconds_between(made.created_at_ms, made.expires_at_ms),
        "creation_time": moment_ms(made.created_at_ms),
        "creation_path": path,
    }))
}

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let is_asked = call.verb == Verb::Write || (path == "lookup" && call.verb == Verb::Read);
    match path {
        _ if !is_asked => Err(Refusal::unsupported_path()),
        "wrap" if call.wrap_ms.is_none() => Err(Refusal::bad("endpoint requires response wrapping to be used")),
        "wrap" => Ok(Answer::data(call.whole_body().clone().into())),
        "lookup" => {
            let found = look_up(call).await?;
            Ok(Answer::data(json!({
                "creation_path": creation_path(&found.about),
                "creation_time": moment_ms(found.created_at_ms),
                "creation_ttl": seconds_between(found.created_at_ms, found.expires_at_ms),
            })))
        }
        "unwrap" => unwrap(vault, call).await,
        "rewrap" => rewrap(vault, call).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// What is opened is gone, so all that can be refused is refused before.
async fn rewrap(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    if vault.recognize(call).await?.uses_left == Some(0) {
        return Err(Refusal::bad("the token has no uses left to rewrap the response").recorded());
    }
    let found = look_up(call).await?;
    let other = || Refusal::bad("only responses of the Vault API can be rewrapped").recorded();
    let path = found.about.strip_prefix(ANSWER).ok_or_else(other)?;
    let of = source(vault, call)?;
    let Answer::Unwrapped(contents) = unwrap(vault, call).await? else { return Err(other()) };
    let ttl_ms = found.expires_at_ms.saturating_sub(found.created_at_ms);
    let contents = String::from_utf8(contents.to_vec()).unwrap_or_default();
    let wrap_info = wrap(vault, call, &call.token, (path, of), (contents, ttl_ms)).await?;
    Ok(Envelope { wrap_info, ..Envelope::default() }.into())
}

async fn look_up(call: &Call) -> Result<v1::WrapToken, Refusal> {
    let found = client!(call.asker(), wrapping_client::WrappingClient).lookup(shown(call)?).await;
    Ok(found.map_err(unknown)?.into_inner())
}

/// The wrapping token: in the body, or shown as the caller's own.
fn shown(call: &Call) -> Result<v1::UnwrapRequest, Refusal> {
    let token = call.nonempty_text("token")?.unwrap_or_else(|| call.token.to_string());
    Ok(v1::UnwrapRequest { token })
}

/// Which value is wrapped there, where one is. A service has to have answered for the same token before: this node knows the wrapping then.
fn source(vault: &Vault, call: &Call) -> Result<Option<Source>, Refusal> {
    let hash = vault.door.sealing.token_hash(shown(call)?.token.trim());
    let view = vault.door.view();
    let of = view.state.identity().wrapped_of(&hash);
    Ok(of.map(|of| (of.environment.clone(), of.secret, of.version)))
}

fn unknown(status: Status) -> Refusal {
    match status.code() {
        Code::Unauthenticated | Code::PermissionDenied | Code::NotFound => {
            // It says whether somebody was there before.
            let why = format!("wrapping token is not valid or does not exist: {}", status.message());
            Refusal::bad(why).recorded()
        }
        _ => status.into(),
    }
}

/// What was wrapped, as a text in the cubbyhole of its token: clients of the first releases with wrapping look for it there.
pub(in crate::vault) async fn response(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    let contents = match unwrap(vault, call).await {
        Ok(Answer::Unwrapped(contents)) => String::from_utf8_lossy(&contents).into_owned(),
        Ok(Answer::Enveloped(envelope)) => envelope.into_json().to_string(),
        // The client shows the wrapping token as its own, so an invalid one is answered like an invalid token.
        Err(refusal) if refusal.code == StatusCode::BAD_REQUEST => {
            return Err(Refusal::new(StatusCode::FORBIDDEN, vec!["permission denied".into()]).recorded());
        }
        other => return other,
    };
    Ok(Answer::data(json!({ "response": contents })))
}

async fn unwrap(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    let found = client!(call.asker(), wrapping_client::WrappingClient).unwrap(shown(call)?).await;
    let v1::UnwrapResponse { about, contents, .. } = found.map_err(unknown)?.into_inner();
    Ok(match contents {
        Some(Contents::Given(bytes)) if about.starts_with(ANSWER) => Answer::Unwrapped(bytes),
        Some(Contents::Given(bytes)) => Answer::data(json!({ "value": String::from_utf8_lossy(&bytes) })),
        Some(Contents::Token(made)) => {
            auth::granted(vault, &made.token, &made.details.unwrap_or_default(), Value::Null, call.now)
        }
        Some(Contents::SecretId(made)) => {
            let accessor = made.details.unwrap_or_default().accessor;
            Answer::data(json!({ "secret_id": made.secret_id, "secret_id_accessor": accessor, "role_id": made.role_id }))
        }
        Some(Contents::Secret(read)) => Answer::value(kv::plain(read)?, source(vault, call)?),
        None => Answer::data(Value::Null),
    })
}
