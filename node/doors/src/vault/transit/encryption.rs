//! Encrypting, decrypting and rewrapping, one text or many.

use super::Desk;
use super::keys::{create_needed, unread};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Envelope, Refusal, missing_is};
use axum::http::StatusCode;
use node_services::transit::{from_base64, to_base64};
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

const NO_KEY: &str = "encryption key not found";

/// The texts of a request: one, or those of `batch_input`.
pub(super) struct Batch {
    pub(super) items: Vec<Map<String, Value>>,
    pub(super) is_batch: bool,
}

impl Batch {
    /// # Errors
    /// When `batch_input` is no list of objects.
    pub(super) fn read(call: &Call) -> Result<Batch, Refusal> {
        match call.body.get("batch_input") {
            None | Some(Value::Null) => Ok(Batch { items: vec![call.body.clone()], is_batch: false }),
            Some(Value::Array(items)) if items.is_empty() => Err(Refusal::bad("missing batch input to process")),
            Some(Value::Array(items)) => {
                let read = |(at, item): (usize, &Value)| {
                    let found = item.as_object().cloned();
                    found.ok_or_else(|| unread(&format!("[{at}] expected a map")))
                };
                Ok(Batch { items: items.iter().enumerate().map(read).collect::<Result<_, _>>()?, is_batch: true })
            }
            Some(_) => Err(unread("source data must be an array or slice")),
        }
    }

    /// A field of each item, where it is a text.
    pub(super) fn texts<'a>(&'a self, name: &str) -> Result<Vec<Option<&'a str>>, Refusal> {
        let text = |(at, item): (usize, &'a Map<String, Value>)| match item.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(text.as_str())),
            Some(_) if self.is_batch => Err(unread(&format!("'[{at}].{name}' expected type 'string'"))),
            Some(_) => Err(Refusal::bad(format!("{name} must be a string"))),
        };
        self.items.iter().enumerate().map(text).collect()
    }

    /// The version that each item names; 0 where it names none.
    fn versions(&self, call: &Call) -> Result<Vec<u32>, Refusal> {
        if !self.is_batch {
            return Ok(vec![call.number_u32("key_version")?.unwrap_or(0)]);
        }
        let version = |(at, item): (usize, &Map<String, Value>)| match item.get("key_version") {
            None | Some(Value::Null) => Ok(0),
            Some(value) => {
                let number = value.as_u64().and_then(|number| u32::try_from(number).ok());
                number.ok_or_else(|| unread(&format!("'[{at}].key_version' expected type 'int'")))
            }
        };
        self.items.iter().enumerate().map(version).collect()
    }

    /// Whether the items name contexts: all do, or none.
    fn has_contexts(contexts: &[Option<&str>]) -> Result<bool, Refusal> {
        let named = |context: &Option<&str>| context.is_some_and(|context| !context.is_empty());
        let first = contexts.first().is_some_and(named);
        if contexts.iter().all(|context| named(context) == first) {
            return Ok(first);
        }
        Err(Refusal::bad("context should be set either in all the request blocks or in none"))
    }

    /// What each item led to, beside the name that its sender gave it; `blank` is what Vault says of one that failed.
    pub(super) fn answer(&self, results: Vec<Result<Value, String>>, blank: &Value) -> Result<Answer, Refusal> {
        Ok(match self.told(results, blank)? {
            Told::One(answer) => answer,
            Told::Many { envelope, .. } => envelope.into(),
        })
    }

    /// As `answer`, where a batch fails as a whole when one item does.
    pub(super) fn strict_answer(
        &self,
        call: &Call,
        results: Vec<Result<Value, String>>,
        blank: &Value,
    ) -> Result<Answer, Refusal> {
        let (envelope, some_done) = match self.told(results, blank)? {
            Told::One(answer) => return Ok(answer),
            Told::Many { envelope, some_failed: false, .. } => return Ok(envelope.into()),
            Told::Many { envelope, some_done, .. } => (envelope, some_done),
        };
        let asked = call.number("partial_failure_response_code")?.filter(|_| some_done);
        let code = asked.and_then(|code| StatusCode::from_u16(u16::try_from(code).ok()?).ok()).unwrap_or(StatusCode::BAD_REQUEST);
        // Results of items that succeeded go into an envelope, which is wrapped if the client wants that.
        Ok(if some_done { Envelope { code, ..envelope }.into() } else { Answer::Bare(code, envelope.into_json()) })
    }

    fn told(&self, results: Vec<Result<Value, String>>, blank: &Value) -> Result<Told, Refusal> {
        if !self.is_batch {
            return match results.into_iter().next() {
                Some(Ok(data)) => Ok(Told::One(Answer::data(data))),
                Some(Err(why)) => Err(Refusal::bad(why).of_service()),
                None => Err(Refusal::bad("missing batch input to process").recorded()),
            };
        }
        let (some_failed, some_done) = (results.iter().any(Result::is_err), results.iter().any(Result::is_ok));
        let told = results.into_iter().zip(&self.items).map(|(result, item)| {
            let mut told = result.unwrap_or_else(|why| {
                let mut failed = blank.clone();
                failed["error"] = why.into();
                failed
            });
            told["reference"] = item.get("reference").and_then(Value::as_str).unwrap_or_default().into();
            told
        });
        let envelope = Envelope { data: json!({ "batch_results": told.collect::<Vec<_>>() }), ..Envelope::default() };
        Ok(Told::Many { envelope, some_failed, some_done })
    }
}

/// What a request is answered with.
enum Told {
    One(Answer),
    Many { envelope: Envelope, some_failed: bool, some_done: bool },
}

/// Puts what the service says of the items that it was given among those that never came to it.
pub(super) fn merged<T, R>(
    read: Vec<Result<T, String>>,
    answered: Vec<R>,
    tell: impl Fn(R) -> Result<Value, String>,
) -> Vec<Result<Value, String>> {
    let mut answered = answered.into_iter();
    let one = |item: Result<T, String>| item.and_then(|_| answered.next().map_or_else(|| Err("no answer".to_owned()), &tell));
    read.into_iter().map(one).collect()
}

fn decoded(text: Option<&str>) -> Result<Vec<u8>, String> {
    from_base64(text.unwrap_or_default())
}

/// The result of an item: its error, if it has one.
pub(super) fn result(error: String, told: Value) -> Result<Value, String> {
    if error.is_empty() { Ok(told) } else { Err(error) }
}

fn encrypted(item: v1::CipherText) -> Result<Value, String> {
    result(item.error, json!({ "ciphertext": item.ciphertext, "key_version": item.key_version }))
}

pub(super) async fn encrypt(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let batch = Batch::read(desk.call)?;
    let (texts, contexts) = (batch.texts("plaintext")?, batch.texts("context")?);
    let (bound, versions) = (batch.texts("associated_data")?, batch.versions(desk.call)?);
    if let Some(at) = texts.iter().position(Option::is_none) {
        return Err(match batch.is_batch {
            true => unread(&format!("'[{at}].plaintext' missing plaintext to encrypt")),
            false => Refusal::bad("missing plaintext to encrypt"),
        });
    }
    let has_contexts = Batch::has_contexts(&contexts)?;
    let read = (0..texts.len()).map(|at| {
        Ok(v1::PlainText {
            text: decoded(texts[at])?.into(),
            context: decoded(contexts[at])?.into(),
            associated_data: decoded(bound[at])?.into(),
            key_version: versions[at],
        })
    });
    let read: Vec<Result<v1::PlainText, String>> = read.collect();
    let items = read.iter().flatten().cloned().collect();
    let asked = v1::EncryptRequest { environment: desk.environment.clone(), name: desk.at(name), items };
    let answered = match desk.service().encrypt(asked.clone()).await {
        Err(status) if status.code() == Code::NotFound => {
            create_needed(desk, name, has_contexts).await?;
            desk.service().encrypt(asked).await.map_err(missing_is(NO_KEY))?
        }
        answered => answered?,
    };
    batch.strict_answer(desk.call, merged(read, answered.into_inner().items, encrypted), &json!({}))
}

/// Ciphertexts as the service takes them.
fn sealed(desk: &Desk<'_>, batch: &Batch) -> Result<Vec<Result<v1::SealedText, String>>, Refusal> {
    let (texts, contexts) = (batch.texts("ciphertext")?, batch.texts("context")?);
    let (bound, versions) = (batch.texts("associated_data")?, batch.versions(desk.call)?);
    if !batch.is_batch && texts[0].is_none_or(str::is_empty) {
        return Err(Refusal::bad("missing ciphertext to decrypt"));
    }
    Batch::has_contexts(&contexts)?;
    let read = (0..texts.len()).map(|at| {
        let ciphertext = texts[at].filter(|text| !text.is_empty()).ok_or("missing ciphertext to decrypt")?;
        Ok(v1::SealedText {
            ciphertext: ciphertext.to_owned(),
            context: decoded(contexts[at])?.into(),
            associated_data: decoded(bound[at])?.into(),
            key_version: versions[at],
        })
    });
    Ok(read.collect())
}

fn asked(desk: &Desk<'_>, name: &str, read: &[Result<v1::SealedText, String>]) -> v1::DecryptRequest {
    let items = read.iter().flatten().cloned().collect();
    v1::DecryptRequest { environment: desk.environment.clone(), name: desk.at(name), items }
}

pub(super) async fn decrypt(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let batch = Batch::read(desk.call)?;
    if let Some(at) = batch.items.iter().position(|item| batch.is_batch && !item.contains_key("ciphertext")) {
        return Err(unread(&format!("'[{at}].ciphertext' missing ciphertext to decrypt")));
    }
    let read = sealed(desk, &batch)?;
    let answered = desk.service().decrypt(asked(desk, name, &read)).await.map_err(missing_is(NO_KEY))?;
    let tell = |item: v1::OpenedText| result(item.error, json!({ "plaintext": to_base64(&item.text) }));
    batch.strict_answer(desk.call, merged(read, answered.into_inner().items, tell), &json!({ "plaintext": "" }))
}

pub(super) async fn rewrap(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let batch = Batch::read(desk.call)?;
    let read = sealed(desk, &batch)?;
    let answered = desk.service().rewrap(asked(desk, name, &read)).await.map_err(missing_is(NO_KEY))?;
    batch.answer(merged(read, answered.into_inner().items, encrypted), &json!({}))
}

pub(super) async fn data_key(desk: &Desk<'_>, form: &str, name: &str) -> Result<Answer, Refusal> {
    let call = desk.call;
    if !["plaintext", "wrapped"].contains(&form) {
        return Err(Refusal::bad("Invalid path, must be 'plaintext' or 'wrapped'"));
    }
    let bytes = |name: &str, why: &'static str| {
        let text = call.text(name)?;
        decoded(text.as_deref()).map_err(|_| Refusal::bad(why))
    };
    let asked = v1::DataKeyRequest {
        environment: desk.environment.clone(),
        name: desk.at(name),
        // Vault refuses 0. To the service 0 means the usual length, so it is asked for 1, which it refuses.
        bits: call.number_u32("bits")?.map_or(256, |bits| if bits == 0 { 1 } else { bits }),
        context: bytes("context", "failed to base64-decode context")?.into(),
        associated_data: bytes("associated_data", "failed to base64-decode associated_data")?.into(),
        key_version: call.number_u32("key_version")?.unwrap_or(0),
        wrapped: form == "wrapped",
    };
    let drawn = desk.service().data_key(asked).await.map_err(missing_is(NO_KEY))?.into_inner();
    let mut data = json!({ "ciphertext": drawn.ciphertext, "key_version": drawn.key_version });
    if form == "plaintext" {
        data["plaintext"] = to_base64(&drawn.text).into();
    }
    Ok(Answer::data(data))
}
