//! Tuning of secrets engine mounts and auth mounts.

use crate::vault::auth::is_supported_type;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{ECHOED_FLAGS, ECHOED_LISTS, LEASE_SECONDS, NO_CACHE, OPTIONS, VISIBILITY, engine, options};
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, encode_flag, number, set_field};
use crate::vault::times;
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_domain::state::AuthMount;
use serde_json::{Map, Value};

/// Applies the request's changes to a mount's settings. Omitted settings are unchanged.
pub(super) fn apply_tuning(call: &Call, mut settings: Entry) -> Result<Entry, Refusal> {
    let is_auth = settings.get("type").is_some_and(|kind| is_supported_type(kind));
    // Clients send these settings within `config` or beside it.
    let mut fields = call.body.clone();
    fields.extend(call.object("config")?.cloned().unwrap_or_default().into_iter().filter(|(_, value)| !value.is_null()));
    let call = call.rewritten(fields);
    let used = ["description", "default_lease_ttl", "max_lease_ttl", "user_lockout_config", NO_CACHE, VISIBILITY];
    let auth_only: &[&str] = if is_auth { &[AuthMount::TOKEN_TYPE] } else { &[] };
    call.mark_nested_read("config", &[&used[..], auth_only, &ECHOED_LISTS, &ECHOED_FLAGS].concat());
    let is_kv = !is_auth && settings.get("type").and_then(|kind| engine(kind)).is_none();
    tune_options(&call, &mut settings, is_kv)?;
    let unused = ECHOED_LISTS.into_iter().chain(ECHOED_FLAGS).chain([NO_CACHE]).chain((!is_auth).then_some(VISIBILITY));
    for name in unused.filter(|name| call.is_set(name)) {
        call.warn(format!("{name} is stored but has no effect"));
    }
    if call.field("user_lockout_config").is_some_and(|config| config != Value::Object(Map::new())) {
        return Err(Refusal::invalid(
            "user_lockout_config is not supported by Holdfast: set the period for all users with `holdfast user lockout`",
        ));
    }
    set_field(&mut settings, "description", call.text("description")?);
    for name in ["default_lease_ttl", "max_lease_ttl"] {
        set_field(&mut settings, name, parse_ttl(&call, name)?);
    }
    for name in ECHOED_LISTS {
        let list = call.texts(name)?;
        set_field(
            &mut settings,
            name,
            list.map(|list| if list.is_empty() { String::new() } else { Value::from(list).to_string() }),
        );
    }
    for name in ECHOED_FLAGS.into_iter().chain([NO_CACHE]) {
        set_field(&mut settings, name, call.flag(name)?.map(encode_flag));
    }
    let visibility = call.text(VISIBILITY)?;
    if let Some(unknown) = visibility.as_ref().filter(|word| !["", "hidden", "unauth"].contains(&word.as_str())) {
        return Err(Refusal::invalid(format!("invalid listing_visibility {unknown}")));
    }
    set_field(&mut settings, VISIBILITY, visibility);
    if is_auth {
        tune_auth(&call, &mut settings)?;
    }
    Ok(settings)
}

/// Merges `options` into the stored ones, where an empty value removes one. Only `version` of a KV mount has an effect.
fn tune_options(call: &Call, settings: &mut Entry, is_kv: bool) -> Result<(), Refusal> {
    let mut all = options(settings);
    let sent = call.object(OPTIONS)?.into_iter().flatten().filter(|(name, _)| !is_kv || *name != "version");
    let sent: Vec<_> = sent.map(|(name, value)| (name.clone(), value.clone())).collect();
    let names: Vec<String> = sent.iter().filter(|(_, value)| is_set(value)).map(|(name, _)| format!("options.{name}")).collect();
    all.extend(sent);
    all.retain(|_, value| is_set(value));
    let json = if all.is_empty() { String::new() } else { Value::from(all).to_string() };
    if json.len() > CUSTOM_VALUE_BYTES_MAX {
        call.warn(format!("options have no effect, and were not stored: they are longer than {CUSTOM_VALUE_BYTES_MAX} bytes"));
        return Ok(());
    }
    call.warn_all(names.into_iter().map(|name| format!("{name} is stored but has no effect")));
    set_field(settings, OPTIONS, Some(json));
    Ok(())
}

fn is_set(option: &Value) -> bool {
    !option.is_null() && option != ""
}

/// The settings that only auth mounts have. The domain applies them at each login.
fn tune_auth(call: &Call, settings: &mut Entry) -> Result<(), Refusal> {
    let is_token_store = settings.get("type").is_some_and(|kind| kind == "token");
    let token_type = match call.nonempty_text(AuthMount::TOKEN_TYPE)?.as_deref() {
        None => None,
        Some("default" | "default-service") => Some(String::new()),
        Some(_) if is_token_store => {
            return Err(Refusal::invalid("token_type cannot be set for auth/token. Set it on a token role"));
        }
        Some(known @ ("service" | "batch" | "default-batch")) => Some(known.to_owned()),
        Some(_) => return Err(Refusal::invalid("invalid token_type. Use default-service, default-batch, service or batch")),
    };
    set_field(settings, AuthMount::TOKEN_TYPE, token_type);
    // Do not warn here about an excessive `max_lease_ttl`, because hvac expects a 204. That warning is given when the tuning is
    // read, and when a role requests a longer TTL.
    if !is_token_store && call.is_set("default_lease_ttl") && number(settings, "default_lease_ttl") > LEASE_SECONDS {
        call.warn("default_lease_ttl is longer than 32 days, which is the longest that a login lasts");
    }
    Ok(())
}

/// Vault's error for reading or tuning a mount that does not exist.
pub(super) fn no_mount(call: &Call, path: &str) -> Refusal {
    Refusal::invalid(match call.verb {
        Verb::Read => format!("cannot fetch sysview for path \"{path}\""),
        _ => format!("tune of path \"{path}\" failed: no mount entry found"),
    })
}

/// Parses a TTL field into seconds, as a string. An empty string selects the default.
fn parse_ttl(call: &Call, name: &str) -> Result<Option<String>, Refusal> {
    let Some(text) = call.nonempty_text(name)? else { return Ok(None) };
    let ms = if text == "system" { Some(0) } else { times::parse_ms(&text).and_then(|ms| u64::try_from(ms).ok()) };
    let ms = ms.ok_or_else(|| Refusal::invalid(format!("unable to parse {name} as a duration")))?;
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
            assert_eq!(apply_tuning(&Call::test_write(body.clone()).await, before.clone()).ok(), expected, "{body}");
        }
    }
}
