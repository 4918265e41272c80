//! What needs no key: hashes and random bytes.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use node_services::transit::{digest, from_base64, to_base64};
use serde_json::json;

/// Most random bytes at once, as in Vault.
const RANDOM_BYTES_MAX: usize = 128 << 10;

/// Bytes in the form that the client wants.
fn formed(call: &Call, usual: &str, bytes: &[u8]) -> Result<String, Refusal> {
    match call.nonempty_text("format")?.as_deref().unwrap_or(usual) {
        "hex" => Ok(storage_crypto::hex::encode(bytes).to_string()),
        "base64" => Ok(to_base64(bytes)),
        other => Err(Refusal::bad(format!("unsupported encoding format {other}; must be \"hex\" or \"base64\"")).recorded()),
    }
}

pub(super) async fn hash(vault: &Vault, call: &Call, algorithm: Option<&str>) -> Result<Answer, Refusal> {
    vault.recognize(call).await?;
    let input = call.text("input")?.ok_or_else(|| Refusal::bad("input missing").recorded())?;
    let input = from_base64(&input);
    let input = input.map_err(|why| Refusal::bad(format!("unable to decode input as base64: {why}")).recorded())?;
    let named = call.nonempty_text("algorithm")?;
    let word = algorithm.or(named.as_deref()).unwrap_or("sha2-256");
    let sum = digest(word, &input).filter(|_| word != "sha1");
    let sum = sum.ok_or_else(|| Refusal::bad(format!("unsupported algorithm {word}")).recorded())?;
    Ok(Answer::data(json!({ "sum": formed(call, "hex", &sum)? })))
}

/// `rest` is what follows `random/`: a source, a number of bytes, or both.
pub(super) async fn random(vault: &Vault, call: &Call, rest: &[&str]) -> Result<Answer, Refusal> {
    vault.recognize(call).await?;
    let refused = |why: String| Refusal::bad(why).recorded();
    let in_address = rest.iter().find(|part| !["platform", "seal", "all"].contains(part));
    let asked = match in_address {
        Some(text) => text.parse::<i64>().map_err(|_| refused(format!("error parsing url-set byte count: {text:?}")))?,
        None => {
            call.text("bytes")?.map_or(Ok(32), |text| text.parse()).map_err(|_| refused("'bytes' must be a number".into()))?
        }
    };
    let count = usize::try_from(asked).ok().filter(|count| *count > 0);
    let count = count.ok_or_else(|| refused("'bytes' cannot be less than 1".into()))?;
    if count > RANDOM_BYTES_MAX {
        return Err(refused(format!("'bytes' should be less than {RANDOM_BYTES_MAX}")));
    }
    let mut bytes = zeroize::Zeroizing::new(vec![0; count]);
    vault.door.sealing.entropy().fill(&mut bytes);
    Ok(Answer::data(json!({ "random_bytes": formed(call, "base64", &bytes)? })))
}
