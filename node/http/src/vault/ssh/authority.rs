//! `config/ca` and `public_key`: the SSH CA of a mount.

use super::{AUTHORITY, SshContext};
use crate::vault::reply::{Refusal, Reply, ignore_code, invalid_if_missing};
use crate::vault::verbatim_settings::{JsonType, Setting};
use node_services::ssh::authority_line;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// Vault's error for a mount without a CA.
pub(super) const NO_CA: &str = "no default issuer currently configured";

const PATH: &str = "config/ca";

/// The public key is read back as written, so that an imported key keeps its trailing comment.
const SETTINGS: &[Setting] = &[Setting::enforced("public_key", JsonType::Text)];

pub(super) fn ca_request(ctx: &SshContext<'_>) -> v1::SshAuthorityRequest {
    v1::SshAuthorityRequest { environment: ctx.environment.clone(), name: ctx.native_name(AUTHORITY) }
}

pub(super) async fn read(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let read = ctx.service().get_authority(ca_request(ctx)).await.map_err(invalid_if_missing(NO_CA))?.into_inner();
    Ok(Reply::data(ctx.load_verbatim(PATH, SETTINGS).await?.overlay(to_response(ctx, &read))))
}

/// Returns the CA's public key, which hosts trust. It needs no token, because every certificate contains it.
pub(super) fn public_key(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let ca = ctx.local_authority().ok_or_else(|| Refusal::invalid(NO_CA).recorded())?;
    let line = authority_line(ca.kind, &ca.key.public).map_err(|why| Refusal::invalid(why).recorded())?;
    Ok(Reply::Text(line + "\n"))
}

pub(super) async fn write(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let text = |name: &str| Ok::<_, Refusal>(call.text(name)?.unwrap_or_default());
    let public_key = text("public_key")?;
    let private_key = text("private_key")?;
    let generate = call.flag("generate_signing_key")?;
    let why = match (public_key.is_empty(), private_key.is_empty(), generate) {
        (true, true, None | Some(true)) | (false, false, None | Some(false)) => None,
        (true, true, Some(false)) => Some("missing public_key"),
        (_, _, Some(true)) => Some("public_key and private_key must not be set when generate_signing_key is set to true"),
        _ => Some("only one of public_key and private_key set; both must be set to use, or both must be blank to auto-generate"),
    };
    if let Some(why) = why {
        return Err(Refusal::invalid(why));
    }
    let put_request = v1::PutSshAuthorityRequest {
        environment: ctx.environment.clone(),
        name: ctx.native_name(AUTHORITY),
        r#type: if private_key.is_empty() { key_type(ctx, "ssh-rsa")?.to_owned() } else { String::new() },
        private_key,
    };
    let put = ctx.service().put_authority(put_request).await.map_err(|status| match status.code() {
        Code::AlreadyExists => Refusal::invalid("keys are already configured; delete them before reconfiguring").recorded(),
        _ => status.into(),
    });
    let authority = put?.into_inner();
    let mut request = call.with_body(call.body.clone());
    // The type and the key itself, without the comment.
    if !public_key.split_whitespace().take(2).eq(authority.public_key.split_whitespace().take(2)) {
        request.body.remove("public_key");
        call.warn_all((!public_key.is_empty()).then(|| "public_key was ignored: it does not belong to private_key".to_owned()));
    }
    Ok(Reply::data(ctx.load_verbatim(PATH, SETTINGS).await?.store(&request, to_response(ctx, &authority)).await?))
}

pub(super) async fn delete(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    ignore_code(ctx.service().delete_authority(ca_request(ctx)).await, Code::NotFound)?;
    ctx.delete_verbatim(PATH).await?;
    Ok(Reply::NoContent)
}

fn to_response(ctx: &SshContext<'_>, authority: &v1::SshAuthority) -> Value {
    json!({ "issuer_id": issuer_id(ctx), "issuer_name": "", "public_key": format!("{}\n", authority.public_key) })
}

/// Derives OpenBao's `issuer_id` from the CA's public key.
pub(super) fn issuer_id(ctx: &SshContext<'_>) -> String {
    let digest = ctx.local_authority().map(|authority| blake3::hash(&authority.key.public));
    let id = digest.map(|hash| std::array::from_fn(|at| hash.as_bytes()[at])).unwrap_or_default();
    uuid::Builder::from_custom_bytes(id).into_uuid().to_string()
}

/// Converts `key_type` and `key_bits` to the native type of a new key.
pub(super) fn key_type(ctx: &SshContext<'_>, fallback: &str) -> Result<&'static str, Refusal> {
    let requested = ctx.call.nonempty_text("key_type")?;
    let bits = ctx.call.number("key_bits")?.unwrap_or(0);
    Ok(match (requested.as_deref().unwrap_or(fallback), bits) {
        // The default size of `ssh-keygen`. Larger keys take seconds to generate.
        ("ssh-rsa" | "rsa", 0 | 3072) => "rsa-3072",
        ("ssh-rsa" | "rsa", 4096) => "rsa-4096",
        ("ssh-rsa" | "rsa", 2048) => "rsa-2048",
        ("ssh-rsa" | "rsa", _) => return Err(Refusal::invalid("a new RSA key has 2048, 3072 or 4096 bits")),
        ("ec", 0 | 256) | ("ecdsa-sha2-nistp256", _) => "ecdsa-p256",
        ("ec", 384) | ("ecdsa-sha2-nistp384", _) => "ecdsa-p384",
        ("ec", 521) | ("ecdsa-sha2-nistp521", _) => "ecdsa-p521",
        ("ed25519" | "ssh-ed25519", _) => "ed25519",
        (other, bits) => return Err(Refusal::invalid(format!("unknown ssh key pair algorithm: {other} with {bits} bits"))),
    })
}
