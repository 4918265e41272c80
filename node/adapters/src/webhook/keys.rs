//! A webhook in front of a vendor that issues keys. `ops/docs/reference/issued-keys.md` has the protocol.
//!
//! A reply may contain a key, so it is read field by field: the errors of a typed parser would quote it.

use serde_json::{Value, json};

use super::{Answered, Webhook};
use crate::bounded::QUOTED_MIN;
use crate::key_issuer::malformed;
use crate::{Answer, Fault, Key, KeyIssuer, KeyList};

const SCHEMA: &str = "holdfast/v1/keys";
/// Most characters of a webhook's own explanation that are passed on.
const ERROR_CHARS_MAX: usize = 300;

/// A webhook that is asked for keys.
pub(crate) struct KeyWebhook(pub(crate) Webhook);

impl KeyWebhook {
    /// The body of a successful reply.
    async fn ask(&self, step: &str, user: &str, request: Value) -> Result<zeroize::Zeroizing<Vec<u8>>, Fault> {
        let sent = request["key"].clone();
        let (status, body) = self.0.post((SCHEMA, step, user), request).await?;
        let error = if status.is_success() { None } else { explanation(&body, &sent) };
        self.0.judge(step, status, Some(Answered { error, ..Answered::default() }))?;
        Ok(body)
    }

    fn fault(&self, step: &str, what: &str) -> Fault {
        malformed(&self.0.name(), step, what)
    }
}

impl KeyIssuer for KeyWebhook {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        Box::pin(async move {
            let body = self.ask("check", users.first().unwrap_or(&""), json!({ "users": users })).await?;
            let answered = if body.is_empty() { Some(Answered::default()) } else { serde_json::from_slice(&body).ok() };
            answered.map(|answered| answered.missing).ok_or_else(|| self.fault("check", "a body that is not JSON"))
        })
    }

    fn list<'a>(&'a self, user: &'a str) -> Answer<'a, KeyList> {
        Box::pin(async move { listed(&self.ask("list", user, json!({})).await?).map_err(|what| self.fault("list", &what)) })
    }

    fn issue<'a>(&'a self, user: &'a str, label: &'a str) -> Answer<'a, Key> {
        Box::pin(async move {
            issued(&self.ask("issue", user, json!({ "label": label })).await?).map_err(|what| self.fault("issue", &what))
        })
    }

    fn test<'a>(&'a self, user: &'a str, key: &'a Key) -> Answer<'a, Option<String>> {
        Box::pin(async move {
            let request = json!({ "key": String::from_utf8_lossy(key.secret.expose()) });
            tested(&self.ask("test", user, request).await?, key).map_err(|what| self.fault("test", &what))
        })
    }

    fn revoke<'a>(&'a self, user: &'a str, id: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.ask("revoke", user, json!({ "id": id })).await.map(drop) })
    }
}

fn object(body: &[u8]) -> Result<Value, String> {
    if body.is_empty() {
        return Err("an empty body".to_owned());
    }
    serde_json::from_slice::<Value>(body)
        .ok()
        .filter(Value::is_object)
        .ok_or_else(|| "a body that is not a JSON object".to_owned())
}

fn string(object: &Value, field: &str) -> Result<String, String> {
    object[field].as_str().map(str::to_owned).ok_or_else(|| format!("no string in the field {field}"))
}

pub(crate) fn issued(body: &[u8]) -> Result<Key, String> {
    let reply = object(body)?;
    Key { id: string(&reply, "id")?, secret: string(&reply, "key")?.into() }.checked()
}

pub(crate) fn listed(body: &[u8]) -> Result<KeyList, String> {
    let reply = object(body)?;
    let entry = |key: &Value| -> Result<(String, Option<String>), String> {
        Ok((string(key, "id")?, if key["label"].is_null() { None } else { Some(string(key, "label")?) }))
    };
    let keys = reply["keys"].as_array().ok_or("no list in the field keys")?.iter().map(entry).collect::<Result<Vec<_>, _>>()?;
    let limit = reply["limit"].as_u64().and_then(|limit| usize::try_from(limit).ok()).filter(|limit| *limit >= 2);
    if limit.is_none() && !reply["limit"].is_null() {
        return Err("a limit that is not a number of at least 2: the old and the new key exist together".to_owned());
    }
    KeyList { keys, limit }.checked()
}

pub(crate) fn tested(body: &[u8], key: &Key) -> Result<Option<String>, String> {
    let reply = object(body)?;
    if !reply["works"].as_bool().ok_or("neither true nor false in the field works")? {
        return Ok(None);
    }
    let id = string(&reply, "id")?;
    key.check_name(&id)?;
    Ok(Some(id))
}

/// The field `error` of a refusal, without the key that was sent or that came with it.
fn explanation(body: &[u8], sent: &Value) -> Option<String> {
    let reply = object(body).ok()?;
    let keys = [sent, &reply["key"]].into_iter().filter_map(Value::as_str).filter(|key| key.len() >= QUOTED_MIN);
    let redacted = keys.fold(string(&reply, "error").ok()?, |text, key| text.replace(key, "…"));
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
            let why = issued(body.as_bytes()).unwrap_err();
            assert!(why.contains(cause) && !why.contains(VALUE), "{cause}: {why}");
        }
    }

    #[test]
    fn a_list_is_whole_or_refused() {
        let list = listed(br#"{"keys": [{"id": "a"}, {"id": "b", "label": ""}], "limit": 2}"#).unwrap();
        assert_eq!(list, KeyList { keys: vec![("a".into(), None), ("b".into(), Some(String::new()))], limit: Some(2) });
        let many = json!({ "keys": vec![json!({ "id": "a" }); 257] }).to_string();
        for body in ["{}", r#"{"keys": ["a"]}"#, r#"{"keys": [{"id": 1}]}"#, r#"{"keys": [], "limit": 1}"#, many.as_str()] {
            assert!(listed(body.as_bytes()).is_err(), "{body}");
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
        let key = issued(&whole).unwrap();
        for seed in 0..2000 {
            let (mut random, mut body) = ([0; 2], whole.clone());
            SeededEntropy::new(seed).fill(&mut random);
            body[usize::from(random[0]) % whole.len()] = random[1];
            let shown = format!("{:?} {:?} {:?}", issued(&body), listed(&body), tested(&body, &key));
            assert!(!shown.contains(VALUE), "seed {seed}: {shown}");
        }
    }
}
