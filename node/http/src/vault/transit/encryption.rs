//! Encrypts, decrypts and rewraps, singly or in batches, and generates data keys.

use super::TransitContext;
use super::keys::{create_on_demand, invalid_batch};
use crate::vault::call::Call;
use crate::vault::reply::{Envelope, Refusal, Reply, invalid_if_missing};
use axum::http::StatusCode;
use node_services::transit::{from_base64, to_base64};
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

const NO_KEY: &str = "encryption key not found";

/// The items of a request: those of `batch_input`, or else the body as a single item.
pub(super) struct Batch {
    pub(super) items: Vec<Map<String, Value>>,
    pub(super) is_batch: bool,
}

impl Batch {
    /// # Errors
    /// If `batch_input` is not a non-empty list of objects.
    pub(super) fn parse(call: &Call) -> Result<Batch, Refusal> {
        match call.body.get("batch_input") {
            None | Some(Value::Null) => Ok(Batch { items: vec![call.body.clone()], is_batch: false }),
            Some(Value::Array(items)) if items.is_empty() => Err(Refusal::invalid("missing batch input to process")),
            Some(Value::Array(items)) => {
                let parse_item = |(index, item): (usize, &Value)| {
                    let found = item.as_object().cloned();
                    found.ok_or_else(|| invalid_batch(&format!("[{index}] expected a map")))
                };
                Ok(Batch { items: items.iter().enumerate().map(parse_item).collect::<Result<_, _>>()?, is_batch: true })
            }
            Some(_) => Err(invalid_batch("source data must be an array or slice")),
        }
    }

    /// Returns a string field of each item.
    pub(super) fn strings<'a>(&'a self, name: &str) -> Result<Vec<Option<&'a str>>, Refusal> {
        let text = |(index, item): (usize, &'a Map<String, Value>)| match item.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(text.as_str())),
            Some(_) if self.is_batch => Err(invalid_batch(&format!("'[{index}].{name}' expected type 'string'"))),
            Some(_) => Err(Refusal::invalid(format!("{name} must be a string"))),
        };
        self.items.iter().enumerate().map(text).collect()
    }

    /// Returns each item's `key_version`; 0 if it is omitted.
    fn versions(&self, call: &Call) -> Result<Vec<u32>, Refusal> {
        if !self.is_batch {
            return Ok(vec![call.number_u32("key_version")?.unwrap_or(0)]);
        }
        let version = |(index, item): (usize, &Map<String, Value>)| match item.get("key_version") {
            None | Some(Value::Null) => Ok(0),
            Some(value) => {
                let number = value.as_u64().and_then(|number| u32::try_from(number).ok());
                number.ok_or_else(|| invalid_batch(&format!("'[{index}].key_version' expected type 'int'")))
            }
        };
        self.items.iter().enumerate().map(version).collect()
    }

    /// Whether the items have contexts. Either all or none must have one.
    fn has_contexts(contexts: &[Option<&str>]) -> Result<bool, Refusal> {
        let is_set = |context: &Option<&str>| context.is_some_and(|context| !context.is_empty());
        let first = contexts.first().is_some_and(is_set);
        if contexts.iter().all(|context| is_set(context) == first) {
            return Ok(first);
        }
        Err(Refusal::invalid("context should be set either in all the request blocks or in none"))
    }

    /// Builds the response. In a batch each result carries its item's `reference`, and a failed one has the fields in `defaults`.
    pub(super) fn respond(&self, results: Vec<Result<Value, String>>, defaults: &Value) -> Result<Reply, Refusal> {
        Ok(match self.collect_results(results, defaults)? {
            Results::One(reply) => reply,
            Results::Many { envelope, .. } => envelope.into(),
        })
    }

    /// Like `respond`, but a failed item sets the batch's status to 400, or to `partial_failure_response_code` if others
    /// succeeded.
    pub(super) fn respond_strict(
        &self,
        call: &Call,
        results: Vec<Result<Value, String>>,
        defaults: &Value,
    ) -> Result<Reply, Refusal> {
        let (envelope, some_succeeded) = match self.collect_results(results, defaults)? {
            Results::One(reply) => return Ok(reply),
            Results::Many { envelope, some_failed: false, .. } => return Ok(envelope.into()),
            Results::Many { envelope, some_succeeded, .. } => (envelope, some_succeeded),
        };
        let requested = call.number("partial_failure_response_code")?.filter(|_| some_succeeded);
        let code =
            requested.and_then(|code| StatusCode::from_u16(u16::try_from(code).ok()?).ok()).unwrap_or(StatusCode::BAD_REQUEST);
        // Results of items that succeeded go into an envelope, which is wrapped if the client wants that.
        Ok(if some_succeeded { Envelope { code, ..envelope }.into() } else { Reply::Json(code, envelope.into_json()) })
    }

    fn collect_results(&self, results: Vec<Result<Value, String>>, defaults: &Value) -> Result<Results, Refusal> {
        if !self.is_batch {
            return match results.into_iter().next() {
                Some(Ok(data)) => Ok(Results::One(Reply::data(data))),
                Some(Err(why)) => Err(Refusal::invalid(why).recorded_by_service()),
                None => Err(Refusal::invalid("missing batch input to process").recorded()),
            };
        }
        let some_failed = results.iter().any(Result::is_err);
        let some_succeeded = results.iter().any(Result::is_ok);
        let data = results.into_iter().zip(&self.items).map(|(result, item)| {
            let mut data = result.unwrap_or_else(|why| {
                let mut failed = defaults.clone();
                failed["error"] = why.into();
                failed
            });
            data["reference"] = item.get("reference").and_then(Value::as_str).unwrap_or_default().into();
            data
        });
        let envelope = Envelope { data: json!({ "batch_results": data.collect::<Vec<_>>() }), ..Envelope::default() };
        Ok(Results::Many { envelope, some_failed, some_succeeded })
    }
}

/// The response to a single item or to a batch.
enum Results {
    One(Reply),
    Many { envelope: Envelope, some_failed: bool, some_succeeded: bool },
}

/// Merges the service's results with the errors of items that failed to parse, in request order.
pub(super) fn merge_results<T, R>(
    parsed: Vec<Result<T, String>>,
    results: Vec<R>,
    to_json: impl Fn(R) -> Result<Value, String>,
) -> Vec<Result<Value, String>> {
    let mut results = results.into_iter();
    let merge = |item: Result<T, String>| item.and_then(|_| results.next().map_or_else(|| Err("no answer".to_owned()), &to_json));
    parsed.into_iter().map(merge).collect()
}

fn decode(text: Option<&str>) -> Result<Vec<u8>, String> {
    from_base64(text.unwrap_or_default())
}

/// Returns `error` if it is not empty, and otherwise `data`.
pub(super) fn item_result(error: String, data: Value) -> Result<Value, String> {
    if error.is_empty() { Ok(data) } else { Err(error) }
}

fn ciphertext_result(item: v1::CipherText) -> Result<Value, String> {
    item_result(item.error, json!({ "ciphertext": item.ciphertext, "key_version": item.key_version }))
}

pub(super) async fn encrypt(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let batch = Batch::parse(ctx.call)?;
    let texts = batch.strings("plaintext")?;
    let contexts = batch.strings("context")?;
    let associated = batch.strings("associated_data")?;
    let versions = batch.versions(ctx.call)?;
    if let Some(index) = texts.iter().position(Option::is_none) {
        return Err(match batch.is_batch {
            true => invalid_batch(&format!("'[{index}].plaintext' missing plaintext to encrypt")),
            false => Refusal::invalid("missing plaintext to encrypt"),
        });
    }
    let has_contexts = Batch::has_contexts(&contexts)?;
    let parsed = (0..texts.len()).map(|index| {
        Ok(v1::PlainText {
            text: decode(texts[index])?.into(),
            context: decode(contexts[index])?.into(),
            associated_data: decode(associated[index])?.into(),
            key_version: versions[index],
        })
    });
    let parsed: Vec<Result<v1::PlainText, String>> = parsed.collect();
    let items = parsed.iter().flatten().cloned().collect();
    let request = v1::EncryptRequest { environment: ctx.environment.clone(), name: ctx.key_path(name), items };
    let response = match ctx.service().encrypt(request.clone()).await {
        Err(status) if status.code() == Code::NotFound => {
            create_on_demand(ctx, name, has_contexts).await?;
            ctx.service().encrypt(request).await.map_err(invalid_if_missing(NO_KEY))?
        }
        response => response?,
    };
    batch.respond_strict(ctx.call, merge_results(parsed, response.into_inner().items, ciphertext_result), &json!({}))
}

fn parse_ciphertexts(ctx: &TransitContext<'_>, batch: &Batch) -> Result<Vec<Result<v1::SealedText, String>>, Refusal> {
    let texts = batch.strings("ciphertext")?;
    let contexts = batch.strings("context")?;
    let associated = batch.strings("associated_data")?;
    let versions = batch.versions(ctx.call)?;
    if !batch.is_batch && texts[0].is_none_or(str::is_empty) {
        return Err(Refusal::invalid("missing ciphertext to decrypt"));
    }
    Batch::has_contexts(&contexts)?;
    let parsed = (0..texts.len()).map(|index| {
        let ciphertext = texts[index].filter(|text| !text.is_empty()).ok_or("missing ciphertext to decrypt")?;
        Ok(v1::SealedText {
            ciphertext: ciphertext.to_owned(),
            context: decode(contexts[index])?.into(),
            associated_data: decode(associated[index])?.into(),
            key_version: versions[index],
        })
    });
    Ok(parsed.collect())
}

fn decrypt_request(ctx: &TransitContext<'_>, name: &str, parsed: &[Result<v1::SealedText, String>]) -> v1::DecryptRequest {
    let items = parsed.iter().flatten().cloned().collect();
    v1::DecryptRequest { environment: ctx.environment.clone(), name: ctx.key_path(name), items }
}

pub(super) async fn decrypt(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let batch = Batch::parse(ctx.call)?;
    if let Some(index) = batch.items.iter().position(|item| batch.is_batch && !item.contains_key("ciphertext")) {
        return Err(invalid_batch(&format!("'[{index}].ciphertext' missing ciphertext to decrypt")));
    }
    let parsed = parse_ciphertexts(ctx, &batch)?;
    let response = ctx.service().decrypt(decrypt_request(ctx, name, &parsed)).await.map_err(invalid_if_missing(NO_KEY))?;
    let to_json = |item: v1::OpenedText| item_result(item.error, json!({ "plaintext": to_base64(&item.text) }));
    batch.respond_strict(ctx.call, merge_results(parsed, response.into_inner().items, to_json), &json!({ "plaintext": "" }))
}

pub(super) async fn rewrap(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let batch = Batch::parse(ctx.call)?;
    let parsed = parse_ciphertexts(ctx, &batch)?;
    let response = ctx.service().rewrap(decrypt_request(ctx, name, &parsed)).await.map_err(invalid_if_missing(NO_KEY))?;
    batch.respond(merge_results(parsed, response.into_inner().items, ciphertext_result), &json!({}))
}

pub(super) async fn data_key(ctx: &TransitContext<'_>, form: &str, name: &str) -> Result<Reply, Refusal> {
    let call = ctx.call;
    if !["plaintext", "wrapped"].contains(&form) {
        return Err(Refusal::invalid("Invalid path, must be 'plaintext' or 'wrapped'"));
    }
    let bytes = |name: &str, why: &'static str| {
        let text = call.text(name)?;
        decode(text.as_deref()).map_err(|_| Refusal::invalid(why))
    };
    let request = v1::DataKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(name),
        // Vault rejects 0, but the service reads it as the default length. So 1 is sent, which the service rejects.
        bits: call.number_u32("bits")?.map_or(256, |bits| if bits == 0 { 1 } else { bits }),
        context: bytes("context", "failed to base64-decode context")?.into(),
        associated_data: bytes("associated_data", "failed to base64-decode associated_data")?.into(),
        key_version: call.number_u32("key_version")?.unwrap_or(0),
        wrapped: form == "wrapped",
    };
    let generated = ctx.service().data_key(request).await.map_err(invalid_if_missing(NO_KEY))?.into_inner();
    let mut data = json!({ "ciphertext": generated.ciphertext, "key_version": generated.key_version });
    if form == "plaintext" {
        data["plaintext"] = to_base64(&generated.text).into();
    }
    Ok(Reply::data(data))
}
