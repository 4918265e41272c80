//! `auth/ldap/config`: the LDAP server, and how to search it for users and groups.

use super::LdapMount;
use crate::vault::auth::external::{MOUNTS, ROLES, alias_names, credentials, load_settings, merge_settings, schema};
use crate::vault::auth::grants::{role_grants, token_fields};
use crate::vault::auth::{ensure_policies, require_root_namespace, token_settings};
use crate::vault::call::Call;
use crate::vault::pending_credential::undo_on_error;
use crate::vault::reply::{Envelope, Refusal, Reply};
use crate::vault::settings_store::{encode_flag, encode_number, entry};
use node_adapters::ldap;
use node_domain::identity::{Issuer, IssuerKeys, PERSON};
use node_domain::ids::IdentityName;
use node_domain::limits::TEXT_BYTES_MAX;
use node_domain::policy::vault_settings::{NO_DEFAULT_POLICY, TOKEN_USES};
use node_domain::state::AuthMount;
use node_services::authn::ldap::{ALL_USERS_ROLE, CASE_SENSITIVE, DEFAULT_USER_FILTER, directory};
use node_services::authn::trust_digest;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Map, Value, json};

/// A setting's type and default value.
enum DefaultValue {
    Text(&'static str),
    Flag(bool),
    /// Any number below 1 turns the feature off.
    Number(i64),
    Seconds(u64),
}

const SETTINGS: [(&str, DefaultValue); 25] = [
    ("anonymous_group_search", DefaultValue::Flag(false)),
    ("binddn", DefaultValue::Text("")),
    (CASE_SENSITIVE, DefaultValue::Flag(false)),
    ("certificate", DefaultValue::Text("")),
    ("connection_timeout", DefaultValue::Seconds(30)),
    ("deny_null_bind", DefaultValue::Flag(true)),
    ("dereference_aliases", DefaultValue::Text("never")),
    ("discoverdn", DefaultValue::Flag(false)),
    ("groupattr", DefaultValue::Text("cn")),
    ("groupdn", DefaultValue::Text("")),
    ("groupfilter", DefaultValue::Text("(|(memberUid={{.Username}})(member={{.UserDN}})(uniqueMember={{.UserDN}}))")),
    ("insecure_tls", DefaultValue::Flag(false)),
    ("max_page_size", DefaultValue::Number(0)),
    ("request_timeout", DefaultValue::Seconds(90)),
    ("starttls", DefaultValue::Flag(false)),
    ("tls_max_version", DefaultValue::Text("tls12")),
    ("tls_min_version", DefaultValue::Text("tls12")),
    ("upndomain", DefaultValue::Text("")),
    ("url", DefaultValue::Text("ldap://127.0.0.1")),
    ("use_pre111_group_cn_behavior", DefaultValue::Flag(false)),
    ("use_token_groups", DefaultValue::Flag(false)),
    ("userattr", DefaultValue::Text("cn")),
    ("userdn", DefaultValue::Text("")),
    ("userfilter", DefaultValue::Text(DEFAULT_USER_FILTER)),
    ("username_as_alias", DefaultValue::Flag(false)),
];

/// Settings that Vault converts to lower case.
const LOWERCASED: [&str; 2] = ["url", "userattr"];

/// Versions of TLS, the oldest first.
const TLS_VERSIONS: [&str; 4] = ["tls10", "tls11", "tls12", "tls13"];

/// Setting values that have no effect: the name, the value, and what applies instead.
const WITHOUT_EFFECT: [(&str, &str, &str); 5] = [
    ("deny_null_bind", "false", "logins without a password are always refused"),
    ("insecure_tls", "true", "Holdfast always verifies the server's certificate. Give its CA in the parameter certificate"),
    ("use_pre111_group_cn_behavior", "true", "groups are always identified by their common name"),
    ("tls_max_version", "tls10", "nodes use TLS 1.2 or 1.3"),
    ("tls_max_version", "tls11", "nodes use TLS 1.2 or 1.3"),
];

/// Returns the typed LDAP settings, each taken from the request, or else from `before`, or else its default.
fn merge_config(call: &Call, before: &Map<String, Value>) -> Result<Map<String, Value>, Refusal> {
    let setting = |(name, fallback): &(&str, DefaultValue)| {
        let previous = before.get(*name);
        let value = match fallback {
            DefaultValue::Text(fallback) => {
                let requested = call.text(name)?.map(|text| if LOWERCASED.contains(name) { text.to_lowercase() } else { text });
                requested.map(Value::from).or(previous.cloned()).unwrap_or_else(|| json!(fallback))
            }
            DefaultValue::Flag(fallback) => {
                call.flag(name)?.map(Value::from).or(previous.cloned()).unwrap_or_else(|| json!(fallback))
            }
            DefaultValue::Number(fallback) => {
                let requested = call.nonempty_text(name)?.map(|text| text.parse::<i64>()).transpose();
                let requested = requested.map_err(|_| Refusal::invalid(format!("{name} must be a whole number")))?;
                requested.map(Value::from).or(previous.cloned()).unwrap_or_else(|| json!(fallback))
            }
            DefaultValue::Seconds(fallback) => {
                let requested = call.duration_ms(name)?.map(|ms| Value::from(ms / 1000));
                requested.or(previous.cloned()).unwrap_or_else(|| json!(fallback))
            }
        };
        Ok::<_, Refusal>(((*name).to_owned(), value))
    };
    SETTINGS.iter().map(setting).collect()
}

/// Refuses an invalid or unsupported configuration.
fn validate(call: &Call, config: &Map<String, Value>) -> Result<(), Refusal> {
    let text = |name: &str| config.get(name).and_then(Value::as_str).unwrap_or_default();
    match ["client_tls_cert", "client_tls_key"].map(|name| call.nonempty_text(name)) {
        [Ok(None), Ok(None)] => {}
        [Ok(Some(_)), Ok(Some(_))] => {
            return Err(Refusal::invalid(
                "client_tls_cert is not supported by Holdfast: use binddn and bindpass for user searches",
            ));
        }
        _ => return Err(Refusal::invalid("both client_tls_cert and client_tls_key must be set")),
    }
    let version = |name: &str| {
        let found = TLS_VERSIONS.iter().position(|version| *version == text(name));
        found.ok_or_else(|| Refusal::invalid(format!("invalid '{name}'")))
    };
    if version("tls_min_version")? > version("tls_max_version")? {
        return Err(Refusal::invalid("'tls_max_version' must be greater than or equal to 'tls_min_version'"));
    }
    if !text("certificate").is_empty() && CertificateDer::from_pem_slice(text("certificate").as_bytes()).is_err() {
        return Err(Refusal::invalid("failed to parse server tls cert: it is no certificate in PEM"));
    }
    if !["never", "finding", "searching", "always"].contains(&text("dereference_aliases")) {
        return Err(Refusal::invalid("dereference_aliases has to be never, finding, searching or always"));
    }
    if text("url").len() > TEXT_BYTES_MAX {
        return Err(Refusal::invalid(format!("url has at most {TEXT_BYTES_MAX} bytes")));
    }
    ldap::check(&directory(config, None)).map_err(Refusal::invalid)
}

/// Returns a warning if `userfilter` does not use `userattr`. Clients match on its text.
fn filter_warning(config: &Map<String, Value>) -> Option<String> {
    let [filter, attribute] = ["userfilter", "userattr"].map(|name| config.get(name).and_then(Value::as_str).unwrap_or_default());
    let ignores_attribute = !filter.is_empty() && !filter.contains("{{.UserAttr}}") && !filter.contains(attribute);
    ignores_attribute.then(|| {
        "userfilter configured does not consider userattr and may result in colliding entity aliases on logins".to_owned()
    })
}

pub(super) async fn read(ldap: &LdapMount<'_>) -> Result<Reply, Refusal> {
    let config = load_settings(ldap.vault, ldap.call, MOUNTS, ldap.mount.path).await?;
    // An unconfigured mount returns the defaults. The read above has already recorded the caller.
    let empty = ldap.call.with_body(Map::new());
    let config = config.map_or_else(|| merge_config(&empty, &Map::new()), Ok)?;
    let params = ldap.call.with_body(config.clone());
    let warnings = filter_warning(&config).into_iter().collect();
    let mut data = token_fields(&params)?;
    let limits = ldap.vault.entry(ROLES, &format!("{}/{ALL_USERS_ROLE}", ldap.mount.path));
    token_settings::add_limits(&mut data, &limits.unwrap_or_default());
    data["token_no_default_policy"] = params.is_on("token_no_default_policy")?.into();

    for (name, value) in config.into_iter().filter(|(name, _)| !name.starts_with("token_")) {
        data[name] = value;
    }
    Ok(Envelope { data, warnings, ..Envelope::default() }.into())
}

pub(super) async fn write(ldap: &LdapMount<'_>) -> Result<Reply, Refusal> {
    let LdapMount { vault, call, mount } = *ldap;
    require_root_namespace(call)?;
    let prefix = ldap.role_prefix();
    vault.authorize(call, "identities", "", prefix.trim_end_matches('.')).await?;
    // Grant only the requested policies, or those already active. An earlier writer may have stored others without permission to
    // grant them.
    let base_role = ldap.stored_role(&format!("{}/{ALL_USERS_ROLE}", mount.path));
    let before = load_settings(vault, call, MOUNTS, mount.path).await?;
    let before = before.map(|settings| base_role.sanitize(settings)).transpose()?;
    let mut config = merge_config(call, &before.clone().unwrap_or_default()).map_err(Refusal::recorded)?;
    validate(call, &config).map_err(Refusal::recorded)?;
    let stored = vault.entry(MOUNTS, mount.path).and_then(|mut mount_entry| mount_entry.remove(AuthMount::TRUST));
    let trust = trust_digest::updated_digest(stored, before.as_ref(), &config);
    // Token settings are stored as written.
    let token_params = call.with_body(schema::known_fields(call, &[schema::TOKEN], &[]));
    config.extend(merge_settings(&token_params, before).into_iter().filter(|(name, _)| name.starts_with("token_")));
    let settings = call.with_body(config.clone());
    let limits = token_settings::role_entry(&settings).map_err(Refusal::recorded)?;
    let mut wanted = role_grants(&settings).map_err(Refusal::recorded)?;
    ensure_policies(vault, call, &mut wanted.policies).await?;
    let filter = filter_warning(&config);
    let [no_default, case_sensitive] = ["token_no_default_policy", CASE_SENSITIVE].map(|name| settings.is_on(name));
    let uses = settings.number("token_num_uses")?.unwrap_or(0);
    let url = settings.text("url")?.unwrap_or_default();
    let (IssuerKeys::Inline(keys) | IssuerKeys::Url(keys)) = ldap.keys();
    let mut mount_entry = entry([
        (Issuer::SOURCE, Issuer::source_of(&url, &keys)),
        (AuthMount::TRUST, trust),
        (TOKEN_USES, encode_number(uses.min(u32::MAX.into()))),
        (NO_DEFAULT_POLICY, encode_flag(no_default?)),
        (CASE_SENSITIVE, encode_flag(case_sensitive?)),
    ]);
    mount_entry.extend(trust_digest::details(&config));
    let name = IdentityName::parse(&format!("{prefix}{ALL_USERS_ROLE}"));
    let name = name.map_err(|_| Refusal::invalid("the path of this mount is too long: use a shorter path").recorded())?;
    ldap.check_may_grant(name.clone(), url.clone(), &wanted).await?;
    vault.ensure_settings_env(call).await?;
    let credential = match call.text("bindpass")? {
        Some(password) => {
            credentials::store(vault, call, mount, &settings.text("binddn")?.unwrap_or_default(), &password).await?
        }
        None => None,
    };
    // Store the role before activating it. While it is stored, changing the configuration through another API requires the
    // permissions that the role grants.
    let mut role_entry = entry([("kind", mount.kind.word().to_owned()), (alias_names::ALIAS_SOURCE, PERSON.to_owned())]);
    role_entry.extend(limits);
    let mut put = vault.put_entry(call, ROLES, &base_role.storage_key(), role_entry, "{}").await;
    if put.is_ok() {
        put = vault.put_entry(call, MOUNTS, mount.path, mount_entry, &Value::Object(config).to_string()).await;
    }
    undo_on_error(vault, call, credential, put).await?;
    ldap.put_issuer(name, url, None, &wanted).await?;
    let is_set = |(name, value, _): &(&str, &str, &str)| settings.text(name).is_ok_and(|text| text.as_deref() == Some(*value));
    let ignored = WITHOUT_EFFECT.into_iter().filter(is_set);
    let ignored = ignored.map(|(name, _, instead)| format!("{name} has no effect: {instead}"));
    let unconfirmed = vault.services.view().state.unconfirmed_provider_warning(mount.path);
    Ok(Reply::done(ignored.chain(filter).chain(unconfirmed).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn settings_keep_what_a_request_does_not_say() {
        let first =
            json!({ "url": "LDAPS://dc1.example.org", "starttls": "true", "request_timeout": "1m", "bindpass": "hunter2" });
        let first = merge_config(&Call::test_write(first).await, &Map::new()).unwrap();
        let then = merge_config(&Call::test_write(json!({ "userdn": "ou=People" })).await, &first).unwrap();
        let shown_values =
            ["url", "starttls", "request_timeout", "userdn", "userattr", "max_page_size"].map(|name| then[name].clone());
        assert_eq!(Value::from(shown_values.to_vec()), json!(["ldaps://dc1.example.org", true, 60, "ou=People", "cn", 0]));
        assert!(!Value::Object(first).to_string().contains("hunter2"));
    }

    #[tokio::test]
    async fn a_user_filter_on_another_attribute_than_the_username_causes_a_warning() {
        let warned =
            async |body: Value| filter_warning(&merge_config(&Call::test_write(body).await, &Map::new()).unwrap()).is_some();
        assert!(!warned(json!({})).await && !warned(json!({ "userattr": "uid", "userfilter": "(uid={{.Username}})" })).await);
        assert!(warned(json!({ "userattr": "uid", "userfilter": "(mail={{.Username}})" })).await);
    }

    #[tokio::test]
    async fn settings_by_which_nobody_could_come_in_are_refused() {
        let checked = async |body: Value| {
            let call = Call::test_write(body).await;
            validate(&call, &merge_config(&call, &Map::new())?)
        };
        assert!(checked(json!({ "groupfilter": "((memberUid={{.Username}})(member={{.UserDN}}))" })).await.is_ok());
        for (body, why) in [
            (json!({ "client_tls_cert": "x" }), "both client_tls_cert and client_tls_key must be set"),
            (json!({ "tls_min_version": "cats" }), "invalid 'tls_min_version'"),
            (json!({ "tls_min_version": "tls13" }), "greater than or equal"),
            (json!({ "certificate": "x" }), "failed to parse server tls cert"),
            (json!({ "url": "https://dc1.example.org" }), "ldaps://"),
            (json!({ "url": "ldap://ana:hunter2@dc1.example.org" }), "must not contain a user or password"),
            (json!({ "userfilter": "(uid={{.Password}})" }), "invalid userfilter"),
        ] {
            let refused = checked(body).await.unwrap_err();
            assert!(refused.errors[0].contains(why) && !refused.errors[0].contains("hunter2"), "{refused:?}");
        }
    }
}
