//! Signatures and HMACs, of one text or many.

use super::Desk;
use super::encryption::{Batch, merged, result};
use crate::vault::reply::{Answer, Refusal, missing_is};
use node_services::transit::{from_base64, to_base64};
use proto::v1;
use serde_json::{Value, json};

/// What a request says of all its texts. The hash may stand in the address, and under an older name in the body.
fn asked(desk: &Desk<'_>, name: &str, hash: &str, names: [&str; 2]) -> Result<v1::SignRequest, Refusal> {
    let call = desk.call;
    let text = |name: &str| Ok::<_, Refusal>(call.text(name)?.unwrap_or_default());
    let named = [hash.to_owned(), text(names[0])?, text(names[1])?].into_iter().find(|word| !word.is_empty());
    Ok(v1::SignRequest {
        environment: desk.environment.clone(),
        name: desk.at(name),
        hash: named.unwrap_or_default(),
        prehashed: call.is_on("prehashed")?,
        signature_algorithm: text("signature_algorithm")?,
        marshaling: text("marshaling_algorithm")?,
        salt_length: text("salt_length")?,
        key_version: call.number_u32("key_version")?.unwrap_or(0),
        items: Vec::new(),
        hmac: false,
    })
}

/// The texts of a request, and what is to be verified where `proof` names its field. `missing` is said where a batch leaves out a text.
fn texts(batch: &Batch, proof: Option<&str>, missing: &str) -> Result<Vec<Result<v1::SignedText, String>>, Refusal> {
    let (inputs, contexts) = (batch.texts("input")?, batch.texts("context")?);
    let proofs = proof.map(|name| batch.texts(name)).transpose()?;
    let read = (0..inputs.len()).map(|at| {
        let input = if batch.is_batch { inputs[at].ok_or(missing)? } else { inputs[at].unwrap_or_default() };
        let text = from_base64(input).map_err(|why| format!("unable to decode input as base64: {why}"))?;
        let context = from_base64(contexts[at].unwrap_or_default()).map_err(|_| "failed to base64-decode context")?;
        let signature = proofs.as_ref().and_then(|proofs| proofs[at]).unwrap_or_default().to_owned();
        Ok(v1::SignedText { text: text.into(), context: context.into(), signature })
    });
    Ok(read.collect())
}

pub(super) async fn sign(desk: &Desk<'_>, name: &str, hash: &str) -> Result<Answer, Refusal> {
    let batch = Batch::read(desk.call)?;
    let read = texts(&batch, None, "missing input")?;
    let items = read.iter().flatten().cloned().collect();
    let asked = v1::SignRequest { items, ..asked(desk, name, hash, ["hash_algorithm", "algorithm"])? };
    let answered = desk.service().sign(asked).await.map_err(missing_is("signing key not found"))?.into_inner();
    let public = if batch.is_batch { "publickey" } else { "public_key" };
    let tell = |item: v1::SignatureText| {
        let mut told = json!({ "signature": item.signature, "key_version": item.key_version });
        if !item.public_key.is_empty() {
            told[public] = to_base64(&item.public_key).into();
        }
        result(item.error, told)
    };
    batch.answer(merged(read, answered.items, tell), &json!({ "key_version": 0 }))
}

pub(super) async fn hmac(desk: &Desk<'_>, name: &str, hash: &str) -> Result<Answer, Refusal> {
    let batch = Batch::read(desk.call)?;
    if !batch.is_batch && batch.texts("input")?[0].is_none() {
        return Err(Refusal::bad("missing input for HMAC"));
    }
    let read = texts(&batch, None, "missing input for HMAC")?;
    let items = read.iter().flatten().cloned().collect();
    let asked = v1::SignRequest { items, ..asked(desk, name, hash, ["algorithm", "algorithm"])? };
    let answered = desk.service().hmac(asked).await.map_err(missing_is("encryption key not found"))?.into_inner();
    let tell = |item: v1::SignatureText| result(item.error, json!({ "hmac": item.signature }));
    batch.answer(merged(read, answered.items, tell), &json!({}))
}

pub(super) async fn verify(desk: &Desk<'_>, name: &str, hash: &str) -> Result<Answer, Refusal> {
    let batch = Batch::read(desk.call)?;
    let is_hmac = has_hmacs(&batch)?;
    let read = texts(&batch, Some(if is_hmac { "hmac" } else { "signature" }), "missing input")?;
    let items = read.iter().flatten().cloned().collect();
    let asked = v1::SignRequest { items, hmac: is_hmac, ..asked(desk, name, hash, ["hash_algorithm", "algorithm"])? };
    let no_key = if is_hmac { "encryption key not found" } else { "signature verification key not found" };
    let answered = desk.service().verify(asked).await.map_err(missing_is(no_key))?.into_inner();
    let tell = |item: v1::VerifiedText| result(item.error, json!({ "valid": item.valid }));
    batch.answer(merged(read, answered.items, tell), &json!({ "valid": false }))
}

/// Whether HMACs are to be verified rather than signatures: all items say the same.
fn has_hmacs(batch: &Batch) -> Result<bool, Refusal> {
    let has = |name: &str| {
        let found = move |item: &serde_json::Map<String, Value>| item.get(name).is_some_and(|value| !value.is_null());
        (batch.items.iter().any(found), batch.items.iter().all(found))
    };
    let ((some_signed, all_signed), (some_hmac, all_hmac)) = (has("signature"), has("hmac"));
    let why = match (batch.is_batch, some_signed, some_hmac) {
        (false, true, true) => "provide one of 'signature' or 'hmac'",
        (false, false, false) => "neither a 'signature' nor an 'hmac' were given to verify",
        (true, true, true) => "elements of batch_input must all provide 'signature' or all provide 'hmac'",
        (true, false, false) => "no batch_input elements have 'signature' or 'hmac'",
        (true, true, false) if !all_signed => "some elements of batch_input are missing 'signature'",
        (true, false, true) if !all_hmac => "some elements of batch_input are missing 'hmac'",
        _ => return Ok(some_hmac),
    };
    Err(Refusal::bad(why))
}
