//! Settings of mounts, both of secrets and of ways to log in.

use crate::vault::auth::is_kind;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{LEASE_SECONDS, NO_CACHE, OPTIONS, REMEMBERED_FLAGS, REMEMBERED_LISTS, VISIBILITY, engine, options};
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, mark, number, put};
use crate::vault::times;
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_domain::state::AuthMount;
use serde_json::{Map, Value};

/// Settings with the client's changes. What it does not name stays.
pub(super) fn tuned(call: &Call, mut about: Entry) -> Result<Entry, Refusal> {
    let is_auth = about.get("type").is_some_and(|kind| is_kind(kind));
    // Clients send these settings within `config` or beside it.
    let mut said = call.body.clone();
    said.extend(call.object("config")?.cloned().unwrap_or_default().into_iter().filter(|(_, value)| !value.is_null()));
    let call = call.rewritten(said);
    let used = ["description", "default_lease_ttl", "max_lease_ttl", "user_lockout_config", NO_CACHE, VISIBILITY];
    let of_auth: &[&str] = if is_auth { &[AuthMount::TOKEN_TYPE] } else { &[] };
    call.uses_within("config", &[&used[..], of_auth, &REMEMBERED_LISTS, &REMEMBERED_FLAGS].concat());
    let is_kv = !is_auth && about.get("type").and_then(|kind| engine(kind)).is_none();
    tune_options(&call, &mut about, is_kv)?;
    let unused = REMEMBERED_LISTS.into_iter().chain(REMEMBERED_FLAGS).chain([NO_CACHE]).chain((!is_auth).then_some(VISIBILITY));
    for name in unused.filter(|name| call.asks_for(name)) {
        call.warn(format!("{name} is stored but has no effect"));
    }
    if call.field("user_lockout_config").is_some_and(|config| config != Value::Object(Map::new())) {
        return Err(Refusal::bad(
            "user_lockout_config is not supported by Holdfast: set the period for all users with `holdfast user lockout`",
        ));
    }
    put(&mut about, "description", call.text("description")?);
    for name in ["default_lease_ttl", "max_lease_ttl"] {
        put(&mut about, name, lease(&call, name)?);
    }
    for name in REMEMBERED_LISTS {
        let list = call.texts(name)?;
        put(&mut about, name, list.map(|list| if list.is_empty() { String::new() } else { Value::from(list).to_string() }));
    }
    for name in REMEMBERED_FLAGS.into_iter().chain([NO_CACHE]) {
        put(&mut about, name, call.flag(name)?.map(mark));
    }
    let visibility = call.text(VISIBILITY)?;
    if let Some(unknown) = visibility.as_ref().filter(|word| !["", "hidden", "unauth"].contains(&word.as_str())) {
        return Err(Refusal::bad(format!("invalid listing_visibility {unknown}")));
    }
    put(&mut about, VISIBILITY, visibility);
    if is_auth {
        tune_auth(&call, &mut about)?;
    }
    Ok(about)
}

/// Merges `options` into the stored ones, where an empty value removes one. Only `version` of a KV mount has an effect.
fn tune_options(call: &Call, about: &mut Entry, is_kv: bool) -> Result<(), Refusal> {
    let mut all = options(about);
    let sent = call.object(OPTIONS)?.into_iter().flatten().filter(|(name, _)| !is_kv || *name != "version");
    let sent: Vec<_> = sent.map(|(name, value)| (name.clone(), value.clone())).collect();
    let asked: Vec<String> = sent.iter().filter(|(_, value)| is_set(value)).map(|(name, _)| format!("options.{name}")).collect();
    all.extend(sent);
    all.retain(|_, value| is_set(value));
    let json = if all.is_empty() { String::new() } else { Value::from(all).to_string() };
    if json.len() > CUSTOM_VALUE_BYTES_MAX {
        call.warn(format!("options have no effect, and were not stored: they are longer than {CUSTOM_VALUE_BYTES_MAX} bytes"));
        return Ok(());
    }
    call.warn_all(asked.into_iter().map(|name| format!("{name} is stored but has no effect")));
    put(about, OPTIONS, Some(json));
    Ok(())
}

fn is_set(option: &Value) -> bool {
    !option.is_null() && option != ""
}

/// The settings that only auth mounts have. The domain applies them at each login.
fn tune_auth(call: &Call, about: &mut Entry) -> Result<(), Refusal> {
    let is_token_store = about.get("type").is_some_and(|kind| kind == "token");
    let token_type = match call.nonempty_text(AuthMount::TOKEN_TYPE)?.as_deref() {
        None => None,
        Some("default" | "default-service") => Some(String::new()),
        Some(_) if is_token_store => return Err(Refusal::bad("token_type cannot be set for auth/token. Set it on a token role")),
        Some(known @ ("service" | "batch" | "default-batch")) => Some(known.to_owned()),
        Some(_) => return Err(Refusal::bad("invalid token_type. Use default-service, default-batch, service or batch")),
    };
    put(about, AuthMount::TOKEN_TYPE, token_type);
    // hvac expects 204 for a longer `max_lease_ttl`, so that is warned of when the tuning is read, and when a role asks for more.
    if !is_token_store && call.asks_for("default_lease_ttl") && number(about, "default_lease_ttl") > LEASE_SECONDS {
        call.warn("default_lease_ttl is longer than 32 days, which is the longest that a login lasts");
    }
    Ok(())
}

/// Vault's words for a mount that does not exist, when its settings are read or changed.
pub(super) fn no_mount(call: &Call, path: &str) -> Refusal {
    Refusal::bad(match call.verb {
        Verb::Read => format!("cannot fetch sysview for path \"{path}\""),
        _ => format!("tune of path \"{path}\" failed: no mount entry found"),
    })
}

/// A duration in seconds, as text; empty where the mount is to have the usual one.
fn lease(call: &Call, name: &str) -> Result<Option<String>, Refusal> {
    let Some(text) = call.nonempty_text(name)? else { return Ok(None) };
    let ms = if text == "system" { Some(0) } else { times::parse_ms(&text).and_then(|ms| u64::try_from(ms).ok()) };
    let ms = ms.ok_or_else(|| Refusal::bad(format!("unable to parse {name} as a duration")))?;
    Ok(Some(if ms == 0 { String::new() } else { ms.div_ceil(1000).to_string() }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::settings_store::entry;
    use serde_json::json;

    #[tokio::test]
    async fn what_a_client_names_is_changed_and_the_rest_stays() {
        let before = entry([("description", "a".into()), ("default_lease_ttl", "60".into()), ("at", "kv/a/".into())]);
        for (body, expected) in [
            (json!({}), Some(before.clone())),
            (json!({ "description": "", "default_lease_ttl": "0s" }), Some(entry([("at", "kv/a/".into())]))),
            (
                json!({ "config": { "default_lease_ttl": "1h", "audit_non_hmac_request_keys": ["b"] }, "local": true }),
                Some(entry([
                    ("description", "a".into()),
                    ("default_lease_ttl", "3600".into()),
                    ("at", "kv/a/".into()),
                    ("audit_non_hmac_request_keys", r#"["b"]"#.into()),
                    ("local", "yes".into()),
                ])),
            ),
            (json!({ "listing_visibility": "everybody" }), None),
            (json!({ "user_lockout_config": { "lockout_threshold": "3" } }), None),
        ] {
            assert_eq!(tuned(&Call::writing(body.clone()).await, before.clone()).ok(), expected, "{body}");
        }
    }
}
