//! `config/ca` and `public_key`: the authority of a mount.

use super::{AUTHORITY, Desk};
use crate::vault::reply::{Answer, Refusal, done_or, missing_is};
use crate::vault::verbatim_settings::{Form, Setting};
use node_services::ssh::authority_line;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// What Vault says where a mount has no authority.
pub(super) const NONE: &str = "no default issuer currently configured";

const PATH: &str = "config/ca";

/// An imported public key has a comment.
const SETTINGS: &[Setting] = &[Setting::spelled("public_key", Form::Text)];

pub(super) fn named(desk: &Desk<'_>) -> v1::SshAuthorityRequest {
    v1::SshAuthorityRequest { environment: desk.environment.clone(), name: desk.at(AUTHORITY) }
}

pub(super) async fn read(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let read = desk.service().get_authority(named(desk)).await.map_err(missing_is(NONE))?.into_inner();
    Ok(Answer::data(desk.written(PATH, SETTINGS).await?.shown(shown(desk, &read))))
}

/// The public key of the authority, by which hosts trust its certificates. Every certificate contains it, so nobody needs a token for it.
pub(super) fn public_key(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let known = desk.known_authority().ok_or_else(|| Refusal::bad(NONE).recorded())?;
    let line = authority_line(known.kind, &known.key.public).map_err(|why| Refusal::bad(why).recorded())?;
    Ok(Answer::Text(line + "\n"))
}

pub(super) async fn write(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let call = desk.call;
    let text = |name: &str| Ok::<_, Refusal>(call.text(name)?.unwrap_or_default());
    let (public_key, private_key, draws) = (text("public_key")?, text("private_key")?, call.flag("generate_signing_key")?);
    let why = match (public_key.is_empty(), private_key.is_empty(), draws) {
        (true, true, None | Some(true)) | (false, false, None | Some(false)) => None,
        (true, true, Some(false)) => Some("missing public_key"),
        (_, _, Some(true)) => Some("public_key and private_key must not be set when generate_signing_key is set to true"),
        _ => Some("only one of public_key and private_key set; both must be set to use, or both must be blank to auto-generate"),
    };
    if let Some(why) = why {
        return Err(Refusal::bad(why));
    }
    let asked = v1::PutSshAuthorityRequest {
        environment: desk.environment.clone(),
        name: desk.at(AUTHORITY),
        r#type: if private_key.is_empty() { key_type(desk, "ssh-rsa")?.to_owned() } else { String::new() },
        private_key,
    };
    let put = desk.service().put_authority(asked).await.map_err(|status| match status.code() {
        Code::AlreadyExists => Refusal::bad("keys are already configured; delete them before reconfiguring").recorded(),
        _ => status.into(),
    });
    let authority = put?.into_inner();
    let mut request = call.with_body(call.body.clone());
    // The type and the key itself, without the comment.
    if !public_key.split_whitespace().take(2).eq(authority.public_key.split_whitespace().take(2)) {
        request.body.remove("public_key");
        call.warn_all((!public_key.is_empty()).then(|| "public_key was ignored: it does not belong to private_key".to_owned()));
    }
    Ok(Answer::data(desk.written(PATH, SETTINGS).await?.store(&request, shown(desk, &authority)).await?))
}

pub(super) async fn delete(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    done_or(desk.service().delete_authority(named(desk)).await, Code::NotFound)?;
    desk.forget(PATH).await?;
    Ok(Answer::Nothing)
}

fn shown(desk: &Desk<'_>, authority: &v1::SshAuthority) -> Value {
    json!({ "issuer_id": issuer_id(desk), "issuer_name": "", "public_key": format!("{}\n", authority.public_key) })
}

/// OpenBao gives each key of an authority an id.
pub(super) fn issuer_id(desk: &Desk<'_>) -> String {
    let known = desk.known_authority().map(|authority| blake3::hash(&authority.key.public));
    let id = known.map(|hash| std::array::from_fn(|at| hash.as_bytes()[at])).unwrap_or_default();
    uuid::Builder::from_custom_bytes(id).into_uuid().to_string()
}

/// The type of a new key, as Holdfast names it.
pub(super) fn key_type(desk: &Desk<'_>, usual: &str) -> Result<&'static str, Refusal> {
    let word = desk.call.nonempty_text("key_type")?;
    let bits = desk.call.number("key_bits")?.unwrap_or(0);
    Ok(match (word.as_deref().unwrap_or(usual), bits) {
        // As `ssh-keygen` makes them. Larger ones take seconds.
        ("ssh-rsa" | "rsa", 0 | 3072) => "rsa-3072",
        ("ssh-rsa" | "rsa", 4096) => "rsa-4096",
        ("ssh-rsa" | "rsa", 2048) => "rsa-2048",
        ("ssh-rsa" | "rsa", _) => return Err(Refusal::bad("a new RSA key has 2048, 3072 or 4096 bits")),
        ("ec", 0 | 256) | ("ecdsa-sha2-nistp256", _) => "ecdsa-p256",
        ("ec", 384) | ("ecdsa-sha2-nistp384", _) => "ecdsa-p384",
        ("ec", 521) | ("ecdsa-sha2-nistp521", _) => "ecdsa-p521",
        ("ed25519" | "ssh-ed25519", _) => "ed25519",
        (other, bits) => return Err(Refusal::bad(format!("unknown ssh key pair algorithm: {other} with {bits} bits"))),
    })
}
