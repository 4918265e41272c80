//! The witnesses in the settings, and the HTTP call `add-checkpoint` of C2SP `tlog-witness`.

use node_core::config::CheckpointsConfig;
use node_core::platform::{self, BootError, boot_error};
use node_domain::areas::proofs::WitnessRefusal;
use node_services::outgoing::{Outgoing, error_chain};
use proto_proof::merkle::Hash;
use proto_proof::{Checkpoint, Signature, Witness, WitnessPolicy};
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(20);
/// Enough for several post-quantum cosignatures beside the one that is used.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Reads the witnesses of `checkpoints.witnesses`.
///
/// # Errors
/// When the file is not a witness policy with a URL for each witness.
pub fn load_witnesses(config: &CheckpointsConfig) -> Result<Arc<[Witness]>, BootError> {
    let Some(path) = &config.witnesses else { return Ok(Arc::default()) };
    let bytes = platform::read_setting_file("checkpoints.witnesses", path)?;
    parse(&String::from_utf8_lossy(&bytes)).map_err(boot_error(format!("setting checkpoints.witnesses: read {}", path.display())))
}

fn parse(text: &str) -> Result<Arc<[Witness]>, String> {
    let witnesses: Arc<[Witness]> = WitnessPolicy::parse(text).map_err(|why| why.0)?.witnesses().cloned().collect();
    for (index, Witness { name, url, .. }) in witnesses.iter().enumerate() {
        let url = url.as_deref().and_then(|url| reqwest::Url::parse(url).ok());
        if !url.is_some_and(|url| matches!(url.scheme(), "http" | "https")) {
            return Err(format!("witness {name} needs an HTTP or HTTPS URL after its key"));
        }
        if witnesses[..index].iter().any(|other| other.name == *name) {
            return Err(format!("two keys have the name {name}: keep the one that the witness uses now"));
        }
    }
    Ok(witnesses)
}

pub(super) enum WitnessReply {
    /// The signature has been verified.
    Cosigned(Signature),
    /// The witness has a tree of this size instead.
    Conflict(u64),
    Refused(WitnessRefusal),
}

/// Submits a checkpoint to a witness. Fails if the witness gives no usable response. Errors omit the URL, which may contain a
/// secret.
pub(super) async fn add_checkpoint(
    outgoing: &Outgoing,
    witness: &Witness,
    old_size: u64,
    path: &[Hash],
    checkpoint: &Checkpoint,
) -> Result<WitnessReply, String> {
    let explain = |error: reqwest::Error| error_chain(&error.without_url());
    let url = format!("{}/add-checkpoint", witness.url.as_deref().unwrap_or_default().trim_end_matches('/'));
    let request = outgoing.client(|builder| builder.timeout(TIMEOUT))?.post(url);
    let mut response = request.body(Witness::request(old_size, path, checkpoint)).send().await.map_err(explain)?;
    let mut body = Vec::new();
    while body.len() < RESPONSE_BYTES_MAX {
        let Some(chunk) = response.chunk().await.map_err(explain)? else { break };
        body.extend_from_slice(&chunk);
    }
    let body = String::from_utf8_lossy(&body);
    Ok(match response.status().as_u16() {
        200 => witness
            .read_answer(&body, &checkpoint.head)
            .map_or(WitnessReply::Refused(WitnessRefusal::BadSignature), WitnessReply::Cosigned),
        409 => WitnessReply::Conflict(body.trim().parse().map_err(|_| "it answered 409 without the size of its tree")?),
        403 => WitnessReply::Refused(WitnessRefusal::UnknownKeys),
        404 => WitnessReply::Refused(WitnessRefusal::UnknownLog),
        422 => WitnessReply::Refused(WitnessRefusal::Inconsistent),
        status @ 400..500 if !matches!(status, 408 | 429) => WitnessReply::Refused(WitnessRefusal::Rejected { status }),
        _ => return Err(format!("it answered {}", response.status())),
    })
}
