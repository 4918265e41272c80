//! A webhook in front of a vendor that issues keys. `ops/docs/reference/issued-keys.md` has the protocol.
//!
//! A reply may contain a key, so it is read field by field: the errors of a typed parser would quote it.

use serde_json::{Value, json};

use super::{Webhook, WebhookReply};
use crate::rotation::bounded::REDACT_BYTES_MIN;
use crate::rotation::key_issuer::malformed;
use crate::{Key, KeyIssuer, KeyList, TargetError, TargetFuture};

const SCHEMA: &str = "holdfast/v1/keys";
/// Maximum length of a webhook's error message that is passed on.
const ERROR_CHARS_MAX: usize = 300;

/// A client for a webhook that issues keys.
pub(crate) struct KeyWebhook(pub(crate) Webhook);

impl KeyWebhook {
    /// Sends one step and returns the body of a successful reply.
    async fn call(&self, step: &str, user: &str, request: Value) -> Result<zeroize::Zeroizing<Vec<u8>>, TargetError> {
        let sent = request["key"].clone();
        let (status, body) = self.0.post(SCHEMA, step, user, request).await?;
        let error = if status.is_success() { None } else { explanation(&body, &sent) };
        self.0.check_reply(step, status, Some(WebhookReply { error, ..WebhookReply::default() }))?;
        Ok(body)
    }

    fn bad_reply(&self, step: &str, what: &str) -> TargetError {
        malformed(&self.0.name(), step, what)
    }
}

impl KeyIssuer for KeyWebhook {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move {
            let body = self.call("check", users.first().unwrap_or(&""), json!({ "users": users })).await?;
            let reply = if body.is_empty() { Some(WebhookReply::default()) } else { serde_json::from_slice(&body).ok() };
            reply.map(|reply| reply.missing).ok_or_else(|| self.bad_reply("check", "a body that is not JSON"))
        })
    }

    fn list<'a>(&'a self, user: &'a str) -> TargetFuture<'a, KeyList> {
        Box::pin(async move {
            parse_key_list(&self.call("list", user, json!({})).await?).map_err(|what| self.bad_reply("list", &what))
        })
    }

    fn issue<'a>(&'a self, user: &'a str, label: &'a str) -> TargetFuture<'a, Key> {
        Box::pin(async move {
            parse_key(&self.call("issue", user, json!({ "label": label })).await?).map_err(|what| self.bad_reply("issue", &what))
        })
    }

    fn test<'a>(&'a self, user: &'a str, key: &'a Key) -> TargetFuture<'a, Option<String>> {
        Box::pin(async move {
            let request = json!({ "key": String::from_utf8_lossy(key.secret.expose()) });
            parse_test_result(&self.call("test", user, request).await?, key).map_err(|what| self.bad_reply("test", &what))
        })
    }

    fn revoke<'a>(&'a self, user: &'a str, id: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.call("revoke", user, json!({ "id": id })).await.map(drop) })
    }
}

fn parse_object(body: &[u8]) -> Result<Value, String> {
    if body.is_empty() {
        return Err("an empty body".to_owned());
    }
    serde_json::from_slice::<Value>(body)
        .ok()
        .filter(Value::is_object)
        .ok_or_else(|| "a body that is not a JSON object".to_owned())
}

fn string_field(object: &Value, field: &str) -> Result<String, String> {
    object[field].as_str().map(str::to_owned).ok_or_else(|| format!("no string in the field {field}"))
}

pub(crate) fn parse_key(body: &[u8]) -> Result<Key, String> {
    let reply = parse_object(body)?;
    Key { id: string_field(&reply, "id")?, secret: string_field(&reply, "key")?.into() }.validate()
}

pub(crate) fn parse_key_list(body: &[u8]) -> Result<KeyList, String> {
    let reply = parse_object(body)?;
    let entry = |key: &Value| -> Result<(String, Option<String>), String> {
        Ok((string_field(key, "id")?, if key["label"].is_null() { None } else { Some(string_field(key, "label")?) }))
    };
    let keys = reply["keys"].as_array().ok_or("no list in the field keys")?.iter().map(entry).collect::<Result<Vec<_>, _>>()?;
    let limit = reply["limit"].as_u64().and_then(|limit| usize::try_from(limit).ok()).filter(|limit| *limit >= 2);
    if limit.is_none() && !reply["limit"].is_null() {
        return Err("a limit that is not a number of at least 2: the old and the new key exist together".to_owned());
    }
    KeyList { keys, limit }.validate()
}

pub(crate) fn parse_test_result(body: &[u8], key: &Key) -> Result<Option<String>, String> {
    let reply = parse_object(body)?;
    if !reply["works"].as_bool().ok_or("neither true nor false in the field works")? {
        return Ok(None);
    }
    let id = string_field(&reply, "id")?;
    key.check_name(&id)?;
    Ok(Some(id))
}

/// The field `error` of a refusal, without the key that was sent or that came with it.
fn explanation(body: &[u8], sent: &Value) -> Option<String> {
    let reply = parse_object(body).ok()?;
    let keys = [sent, &reply["key"]].into_iter().filter_map(Value::as_str).filter(|key| key.len() >= REDACT_BYTES_MIN);
    let redacted = keys.fold(string_field(&reply, "error").ok()?, |text, key| text.replace(key, "…"));
    Some(redacted.chars().filter(|character| !character.is_control()).take(ERROR_CHARS_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::entropy::{Entropy as _, SeededEntropy};

    const VALUE: &str = "sk_planted_value";

    #[test]
    fn a_useless_reply_to_issue_names_its_cause_and_never_the_key() {
        let cases = [
            (String::new(), "an empty body"),
            (VALUE.to_owned(), "not a JSON object"),
            (json!([VALUE]).to_string(), "not a JSON object"),
            (json!({ "key": VALUE }).to_string(), "the field id"),
            (json!({ "id": "k1", "key": [VALUE] }).to_string(), "the field key"),
            (json!({ "id": "k1", "key": " " }).to_string(), "an empty key"),
            (json!({ "id": "k1", "key": VALUE.repeat(2000) }).to_string(), "more than 16 KiB"),
            (json!({ "id": "k 1", "key": VALUE }).to_string(), "visible ASCII"),
            (json!({ "id": format!("id-{VALUE}"), "key": VALUE }).to_string(), "contains the key"),
        ];
        for (body, cause) in cases {
            let why = parse_key(body.as_bytes()).unwrap_err();
            assert!(why.contains(cause) && !why.contains(VALUE), "{cause}: {why}");
        }
    }

    #[test]
    fn a_list_is_whole_or_refused() {
        let list = parse_key_list(br#"{"keys": [{"id": "a"}, {"id": "b", "label": ""}], "limit": 2}"#).unwrap();
        assert_eq!(list, KeyList { keys: vec![("a".into(), None), ("b".into(), Some(String::new()))], limit: Some(2) });
        let many = json!({ "keys": vec![json!({ "id": "a" }); 257] }).to_string();
        for body in ["{}", r#"{"keys": ["a"]}"#, r#"{"keys": [{"id": 1}]}"#, r#"{"keys": [], "limit": 1}"#, many.as_str()] {
            assert!(parse_key_list(body.as_bytes()).is_err(), "{body}");
        }
    }

    #[test]
    fn a_refusal_is_passed_on_without_the_key() {
        let body = json!({ "error": format!("no {VALUE}\n or other_value"), "key": "other_value" }).to_string();
        assert_eq!(explanation(body.as_bytes(), &VALUE.into()).as_deref(), Some("no … or …"));
    }

    #[test]
    fn no_damage_to_a_reply_gets_its_key_into_an_error_or_an_id() {
        let whole = json!({ "id": "k1", "key": VALUE, "works": true, "keys": [{ "id": "k1" }] }).to_string().into_bytes();
        let key = parse_key(&whole).unwrap();
        for seed in 0..2000 {
            let mut random = [0; 2];
            let mut body = whole.clone();
            SeededEntropy::new(seed).fill(&mut random);
            body[usize::from(random[0]) % whole.len()] = random[1];
            let shown = format!("{:?} {:?} {:?}", parse_key(&body), parse_key_list(&body), parse_test_result(&body, &key));
            assert!(!shown.contains(VALUE), "seed {seed}: {shown}");
        }
    }
}
