//! Transit operations that need no key: hashes and random bytes.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use node_services::transit::{digest, from_base64, to_base64};
use serde_json::json;

/// Maximum number of random bytes per request, as in Vault.
const RANDOM_BYTES_MAX: usize = 128 << 10;

/// Encodes bytes in the requested `format`.
fn encode(call: &Call, default_format: &str, bytes: &[u8]) -> Result<String, Refusal> {
    match call.nonempty_text("format")?.as_deref().unwrap_or(default_format) {
        "hex" => Ok(storage_crypto::hex::encode(bytes).to_string()),
        "base64" => Ok(to_base64(bytes)),
        other => Err(Refusal::invalid(format!("unsupported encoding format {other}; must be \"hex\" or \"base64\"")).recorded()),
    }
}

pub(super) async fn hash(vault: &Vault, call: &Call, algorithm: Option<&str>) -> Result<Reply, Refusal> {
    vault.authenticate(call).await?;
    let input = call.text("input")?.ok_or_else(|| Refusal::invalid("input missing").recorded())?;
    let input = from_base64(&input);
    let input = input.map_err(|why| Refusal::invalid(format!("unable to decode input as base64: {why}")).recorded())?;
    let from_body = call.nonempty_text("algorithm")?;
    let name = algorithm.or(from_body.as_deref()).unwrap_or("sha2-256");
    let sum = digest(name, &input).filter(|_| name != "sha1");
    let sum = sum.ok_or_else(|| Refusal::invalid(format!("unsupported algorithm {name}")).recorded())?;
    Ok(Reply::data(json!({ "sum": encode(call, "hex", &sum)? })))
}

/// `rest` is what follows `random/`: a source, a number of bytes, or both.
pub(super) async fn random(vault: &Vault, call: &Call, rest: &[&str]) -> Result<Reply, Refusal> {
    vault.authenticate(call).await?;
    let refused = |why: String| Refusal::invalid(why).recorded();
    let from_path = rest.iter().find(|part| !["platform", "seal", "all"].contains(part));
    let requested = match from_path {
        Some(text) => text.parse::<i64>().map_err(|_| refused(format!("error parsing url-set byte count: {text:?}")))?,
        None => {
            call.text("bytes")?.map_or(Ok(32), |text| text.parse()).map_err(|_| refused("'bytes' must be a number".into()))?
        }
    };
    let count = usize::try_from(requested).ok().filter(|count| *count > 0);
    let count = count.ok_or_else(|| refused("'bytes' cannot be less than 1".into()))?;
    if count > RANDOM_BYTES_MAX {
        return Err(refused(format!("'bytes' should be less than {RANDOM_BYTES_MAX}")));
    }
    let mut bytes = zeroize::Zeroizing::new(vec![0; count]);
    vault.services.barrier.entropy().fill(&mut bytes);
    Ok(Reply::data(json!({ "random_bytes": encode(call, "base64", &bytes)? })))
}
