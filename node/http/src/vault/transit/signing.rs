//! Creates and verifies signatures and HMACs, singly or in batches.

use super::TransitContext;
use super::encryption::{Batch, item_result, merge_results};
use crate::vault::reply::{Refusal, Reply, invalid_if_missing};
use node_services::transit::{from_base64, to_base64};
use proto::v1;
use serde_json::{Value, json};

/// Builds a request without items. The hash algorithm is `hash` from the URL, or else the first of `hash_fields` that is set.
fn base_request(ctx: &TransitContext<'_>, name: &str, hash: &str, hash_fields: [&str; 2]) -> Result<v1::SignRequest, Refusal> {
    let call = ctx.call;
    let text = |name: &str| Ok::<_, Refusal>(call.text(name)?.unwrap_or_default());
    let algorithm = [hash.to_owned(), text(hash_fields[0])?, text(hash_fields[1])?].into_iter().find(|word| !word.is_empty());
    Ok(v1::SignRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(name),
        hash: algorithm.unwrap_or_default(),
        prehashed: call.is_on("prehashed")?,
        signature_algorithm: text("signature_algorithm")?,
        marshaling: text("marshaling_algorithm")?,
        salt_length: text("salt_length")?,
        key_version: call.number_u32("key_version")?.unwrap_or(0),
        items: Vec::new(),
        hmac: false,
    })
}

/// Parses the inputs, and the signatures or HMACs in `proof_field`. `missing` is the error for a batch item without input.
fn parse_items(batch: &Batch, proof_field: Option<&str>, missing: &str) -> Result<Vec<Result<v1::SignedText, String>>, Refusal> {
    let inputs = batch.strings("input")?;
    let contexts = batch.strings("context")?;
    let proofs = proof_field.map(|name| batch.strings(name)).transpose()?;
    let parsed = (0..inputs.len()).map(|index| {
        let input = if batch.is_batch { inputs[index].ok_or(missing)? } else { inputs[index].unwrap_or_default() };
        let text = from_base64(input).map_err(|why| format!("unable to decode input as base64: {why}"))?;
        let context = from_base64(contexts[index].unwrap_or_default()).map_err(|_| "failed to base64-decode context")?;
        let signature = proofs.as_ref().and_then(|proofs| proofs[index]).unwrap_or_default().to_owned();
        Ok(v1::SignedText { text: text.into(), context: context.into(), signature })
    });
    Ok(parsed.collect())
}

pub(super) async fn sign(ctx: &TransitContext<'_>, name: &str, hash: &str) -> Result<Reply, Refusal> {
    let batch = Batch::parse(ctx.call)?;
    let parsed = parse_items(&batch, None, "missing input")?;
    let items = parsed.iter().flatten().cloned().collect();
    let request = v1::SignRequest { items, ..base_request(ctx, name, hash, ["hash_algorithm", "algorithm"])? };
    let response = ctx.service().sign(request).await.map_err(invalid_if_missing("signing key not found"))?.into_inner();
    let public = if batch.is_batch { "publickey" } else { "public_key" };
    let to_json = |item: v1::SignatureText| {
        let mut data = json!({ "signature": item.signature, "key_version": item.key_version });
        if !item.public_key.is_empty() {
            data[public] = to_base64(&item.public_key).into();
        }
        item_result(item.error, data)
    };
    batch.respond(merge_results(parsed, response.items, to_json), &json!({ "key_version": 0 }))
}

pub(super) async fn hmac(ctx: &TransitContext<'_>, name: &str, hash: &str) -> Result<Reply, Refusal> {
    let batch = Batch::parse(ctx.call)?;
    if !batch.is_batch && batch.strings("input")?[0].is_none() {
        return Err(Refusal::invalid("missing input for HMAC"));
    }
    let parsed = parse_items(&batch, None, "missing input for HMAC")?;
    let items = parsed.iter().flatten().cloned().collect();
    let request = v1::SignRequest { items, ..base_request(ctx, name, hash, ["algorithm", "algorithm"])? };
    let response = ctx.service().hmac(request).await.map_err(invalid_if_missing("encryption key not found"))?.into_inner();
    let to_json = |item: v1::SignatureText| item_result(item.error, json!({ "hmac": item.signature }));
    batch.respond(merge_results(parsed, response.items, to_json), &json!({}))
}

pub(super) async fn verify(ctx: &TransitContext<'_>, name: &str, hash: &str) -> Result<Reply, Refusal> {
    let batch = Batch::parse(ctx.call)?;
    let is_hmac = has_hmacs(&batch)?;
    let parsed = parse_items(&batch, Some(if is_hmac { "hmac" } else { "signature" }), "missing input")?;
    let items = parsed.iter().flatten().cloned().collect();
    let request = v1::SignRequest { items, hmac: is_hmac, ..base_request(ctx, name, hash, ["hash_algorithm", "algorithm"])? };
    let no_key = if is_hmac { "encryption key not found" } else { "signature verification key not found" };
    let response = ctx.service().verify(request).await.map_err(invalid_if_missing(no_key))?.into_inner();
    let to_json = |item: v1::VerifiedText| item_result(item.error, json!({ "valid": item.valid }));
    batch.respond(merge_results(parsed, response.items, to_json), &json!({ "valid": false }))
}

/// Whether HMACs are to be verified rather than signatures. All items must agree.
fn has_hmacs(batch: &Batch) -> Result<bool, Refusal> {
    let has = |name: &str| {
        let found = move |item: &serde_json::Map<String, Value>| item.get(name).is_some_and(|value| !value.is_null());
        (batch.items.iter().any(found), batch.items.iter().all(found))
    };
    let (some_signed, all_signed) = has("signature");
    let (some_hmac, all_hmac) = has("hmac");
    let why = match (batch.is_batch, some_signed, some_hmac) {
        (false, true, true) => "provide one of 'signature' or 'hmac'",
        (false, false, false) => "neither a 'signature' nor an 'hmac' were given to verify",
        (true, true, true) => "elements of batch_input must all provide 'signature' or all provide 'hmac'",
        (true, false, false) => "no batch_input elements have 'signature' or 'hmac'",
        (true, true, false) if !all_signed => "some elements of batch_input are missing 'signature'",
        (true, false, true) if !all_hmac => "some elements of batch_input are missing 'hmac'",
        _ => return Ok(some_hmac),
    };
    Err(Refusal::invalid(why))
}
