//! `auth/ldap/config`: where a directory is, and how people and groups are found in it.

use super::Desk;
use crate::vault::auth::external::{MOUNTS, ROLES, added, alias_names, credentials, said_of, schema};
use crate::vault::auth::grants::{grants_of_role, show_role};
use crate::vault::auth::{await_policies, only_without_namespace, token_settings};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Envelope, Refusal};
use crate::vault::settings_store::{count, entry, mark};
use node_adapters::ldap;
use node_domain::identity::{Issuer, IssuerKeys, PERSON};
use node_domain::ids::IdentityName;
use node_domain::limits::TEXT_BYTES_MAX;
use node_domain::policy::vault_settings::{BARE, TOKEN_USES};
use node_domain::state::AuthMount;
use node_services::authn::ldap::{CASE, EVERYBODY, PEOPLE_FILTER, directory};
use node_services::authn::trust;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Map, Value, json};

/// What a setting is, and what it is where nobody has said it.
enum Usual {
    Text(&'static str),
    Flag(bool),
    /// Any number below 1 turns the feature off.
    Number(i64),
    Seconds(u64),
}

const SETTINGS: [(&str, Usual); 25] = [
    ("anonymous_group_search", Usual::Flag(false)),
    ("binddn", Usual::Text("")),
    (CASE, Usual::Flag(false)),
    ("certificate", Usual::Text("")),
    ("connection_timeout", Usual::Seconds(30)),
    ("deny_null_bind", Usual::Flag(true)),
    ("dereference_aliases", Usual::Text("never")),
    ("discoverdn", Usual::Flag(false)),
    ("groupattr", Usual::Text("cn")),
    ("groupdn", Usual::Text("")),
    ("groupfilter", Usual::Text("(|(memberUid={{.Username}})(member={{.UserDN}})(uniqueMember={{.UserDN}}))")),
    ("insecure_tls", Usual::Flag(false)),
    ("max_page_size", Usual::Number(0)),
    ("request_timeout", Usual::Seconds(90)),
    ("starttls", Usual::Flag(false)),
    ("tls_max_version", Usual::Text("tls12")),
    ("tls_min_version", Usual::Text("tls12")),
    ("upndomain", Usual::Text("")),
    ("url", Usual::Text("ldap://127.0.0.1")),
    ("use_pre111_group_cn_behavior", Usual::Flag(false)),
    ("use_token_groups", Usual::Flag(false)),
    ("userattr", Usual::Text("cn")),
    ("userdn", Usual::Text("")),
    ("userfilter", Usual::Text(PEOPLE_FILTER)),
    ("username_as_alias", Usual::Flag(false)),
];

/// Settings that Vault compares in small letters.
const SMALL: [&str; 2] = ["url", "userattr"];

/// Versions of TLS, the oldest first.
const VERSIONS: [&str; 4] = ["tls10", "tls11", "tls12", "tls13"];

/// Settings that change nothing here, each with the value by which somebody asks for something, and with what holds instead.
const WITHOUT_EFFECT: [(&str, &str, &str); 5] = [
    ("deny_null_bind", "false", "logins without a password are always refused"),
    ("insecure_tls", "true", "Holdfast always verifies the server's certificate. Give its CA in the parameter certificate"),
    ("use_pre111_group_cn_behavior", "true", "groups are always identified by their common name"),
    ("tls_max_version", "tls10", "nodes use TLS 1.2 or 1.3"),
    ("tls_max_version", "tls11", "nodes use TLS 1.2 or 1.3"),
];

/// The settings of the directory itself, each as its kind: those that the request has, and the others as they were `before`.
fn of_directory(call: &Call, before: &Map<String, Value>) -> Result<Map<String, Value>, Refusal> {
    let setting = |(name, usual): &(&str, Usual)| {
        let known = before.get(*name);
        let value = match usual {
            Usual::Text(usual) => {
                let said = call.text(name)?.map(|text| if SMALL.contains(name) { text.to_lowercase() } else { text });
                said.map(Value::from).or(known.cloned()).unwrap_or_else(|| json!(usual))
            }
            Usual::Flag(usual) => call.flag(name)?.map(Value::from).or(known.cloned()).unwrap_or_else(|| json!(usual)),
            Usual::Number(usual) => {
                let said = call.nonempty_text(name)?.map(|text| text.parse::<i64>()).transpose();
                let said = said.map_err(|_| Refusal::bad(format!("{name} must be a whole number")))?;
                said.map(Value::from).or(known.cloned()).unwrap_or_else(|| json!(usual))
            }
            Usual::Seconds(usual) => {
                let said = call.span_ms(name)?.map(|ms| Value::from(ms / 1000));
                said.or(known.cloned()).unwrap_or_else(|| json!(usual))
            }
        };
        Ok::<_, Refusal>(((*name).to_owned(), value))
    };
    SETTINGS.iter().map(setting).collect()
}

/// Refuses settings that nobody could be let in by.
fn check(call: &Call, all: &Map<String, Value>) -> Result<(), Refusal> {
    let text = |name: &str| all.get(name).and_then(Value::as_str).unwrap_or_default();
    match ["client_tls_cert", "client_tls_key"].map(|name| call.nonempty_text(name)) {
        [Ok(None), Ok(None)] => {}
        [Ok(Some(_)), Ok(Some(_))] => {
            return Err(Refusal::bad("client_tls_cert is not supported by Holdfast: use binddn and bindpass for user searches"));
        }
        _ => return Err(Refusal::bad("both client_tls_cert and client_tls_key must be set")),
    }
    let version = |name: &str| {
        let found = VERSIONS.iter().position(|version| *version == text(name));
        found.ok_or_else(|| Refusal::bad(format!("invalid '{name}'")))
    };
    if version("tls_min_version")? > version("tls_max_version")? {
        return Err(Refusal::bad("'tls_max_version' must be greater than or equal to 'tls_min_version'"));
    }
    if !text("certificate").is_empty() && CertificateDer::from_pem_slice(text("certificate").as_bytes()).is_err() {
        return Err(Refusal::bad("failed to parse server tls cert: it is no certificate in PEM"));
    }
    if !["never", "finding", "searching", "always"].contains(&text("dereference_aliases")) {
        return Err(Refusal::bad("dereference_aliases has to be never, finding, searching or always"));
    }
    if text("url").len() > TEXT_BYTES_MAX {
        return Err(Refusal::bad(format!("url has at most {TEXT_BYTES_MAX} bytes")));
    }
    ldap::check(&directory(all, None)).map_err(Refusal::bad)
}

/// A warning where people are found by something else than the attribute that names them. Clients look for these words.
fn filter_warning(all: &Map<String, Value>) -> Option<String> {
    let [filter, attribute] = ["userfilter", "userattr"].map(|name| all.get(name).and_then(Value::as_str).unwrap_or_default());
    let is_other = !filter.is_empty() && !filter.contains("{{.UserAttr}}") && !filter.contains(attribute);
    is_other.then(|| {
        "userfilter configured does not consider userattr and may result in colliding entity aliases on logins".to_owned()
    })
}

pub(super) async fn read(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let said = said_of(desk.vault, desk.call, MOUNTS, desk.mount.path).await?;
    // Also for who has said nothing yet: the caller is on record by now.
    let nothing = desk.call.with_body(Map::new());
    let said = said.map_or_else(|| of_directory(&nothing, &Map::new()), Ok)?;
    let (whole, warnings) = (desk.call.with_body(said.clone()), filter_warning(&said).into_iter().collect());
    let mut shown = show_role(&whole)?;
    let limits = desk.vault.shelved(ROLES, &format!("{}/{EVERYBODY}", desk.mount.path));
    token_settings::show_limits(&mut shown, &limits.unwrap_or_default());
    shown["token_no_default_policy"] = whole.is_on("token_no_default_policy")?.into();

    for (name, value) in said.into_iter().filter(|(name, _)| !name.starts_with("token_")) {
        shown[name] = value;
    }
    Ok(Envelope { data: shown, warnings, ..Envelope::default() }.into())
}

pub(super) async fn write(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let Desk { vault, call, mount } = *desk;
    only_without_namespace(call)?;
    let start = desk.start();
    vault.check_may(call, "identities", "", start.trim_end_matches('.')).await?;
    desk.check_level()?;
    // People get what the caller names and what they have by now. Whoever named other policies before may not have been allowed to give them.
    let everybody = desk.kept(&format!("{}/{EVERYBODY}", mount.path));
    let before = said_of(vault, call, MOUNTS, mount.path).await?;
    let before = before.map(|said| everybody.confirmed(said)).transpose()?;
    let mut all = of_directory(call, &before.clone().unwrap_or_default()).map_err(Refusal::recorded)?;
    check(call, &all).map_err(Refusal::recorded)?;
    let stored = vault.shelved(MOUNTS, mount.path).and_then(|mut about| about.remove(AuthMount::TRUST));
    let trust = trust::after_write(stored, before.as_ref(), &all);
    // What is said of tokens stays as it was written.
    let of_tokens = call.with_body(schema::known(call, &[schema::TOKEN], &[]));
    all.extend(added(&of_tokens, before).into_iter().filter(|(name, _)| name.starts_with("token_")));
    let said = call.with_body(all.clone());
    let limits = token_settings::of_role(&said).map_err(Refusal::recorded)?;
    let mut wanted = grants_of_role(&said).map_err(Refusal::recorded)?;
    await_policies(vault, call, &mut wanted.policies).await?;
    let filter = filter_warning(&all);
    let [is_bare, has_case] = ["token_no_default_policy", CASE].map(|name| said.is_on(name));
    let (uses, url) = (said.number("token_num_uses")?.unwrap_or(0), said.text("url")?.unwrap_or_default());
    let (IssuerKeys::Inline(keys) | IssuerKeys::Url(keys)) = desk.keys();
    let mut about = entry([
        (Issuer::SOURCE, Issuer::source_of(&url, &keys)),
        (AuthMount::TRUST, trust),
        (TOKEN_USES, count(uses.min(u32::MAX.into()))),
        (BARE, mark(is_bare?)),
        (CASE, mark(has_case?)),
    ]);
    about.extend(trust::details(&all));
    let name = IdentityName::parse(&format!("{start}{EVERYBODY}"));
    let name = name.map_err(|_| Refusal::bad("the path of this mount is too long: use a shorter path").recorded())?;
    desk.check_may_give(name.clone(), url.clone(), &wanted).await?;
    vault.make_home(call).await?;
    if let Some(password) = call.text("bindpass")? {
        credentials::keep(call, mount, &said.text("binddn")?.unwrap_or_default(), &password).await?;
    }
    // The role is kept before it is in force: whoever changes the settings by other means needs the rights that it gives.
    let mut about_everybody = entry([("kind", mount.kind.to_owned()), (alias_names::NAMED_BY, PERSON.to_owned())]);
    about_everybody.extend(limits);
    vault.shelve(call, ROLES, &everybody.kept_at(), about_everybody, "{}").await?;
    vault.shelve(call, MOUNTS, mount.path, about, &Value::Object(all).to_string()).await?;
    desk.put_issuer(name, url, None, &wanted).await?;
    let is_asked = |(name, value, _): &(&str, &str, &str)| said.text(name).is_ok_and(|text| text.as_deref() == Some(*value));
    let idle = WITHOUT_EFFECT.into_iter().filter(is_asked);
    let idle = idle.map(|(name, _, instead)| format!("{name} has no effect: {instead}"));
    let unconfirmed = vault.door.view().state.unconfirmed_provider_warning(mount.path);
    Ok(Answer::done(idle.chain(filter).chain(unconfirmed).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn settings_keep_what_a_request_does_not_say() {
        let first =
            json!({ "url": "LDAPS://dc1.example.org", "starttls": "true", "request_timeout": "1m", "bindpass": "hunter2" });
        let first = of_directory(&Call::writing(first).await, &Map::new()).unwrap();
        let then = of_directory(&Call::writing(json!({ "userdn": "ou=People" })).await, &first).unwrap();
        let told = ["url", "starttls", "request_timeout", "userdn", "userattr", "max_page_size"].map(|name| then[name].clone());
        assert_eq!(Value::from(told.to_vec()), json!(["ldaps://dc1.example.org", true, 60, "ou=People", "cn", 0]));
        assert!(!Value::Object(first).to_string().contains("hunter2"));
    }

    #[tokio::test]
    async fn whoever_finds_people_by_something_else_than_their_name_is_warned() {
        let warned =
            async |body: Value| filter_warning(&of_directory(&Call::writing(body).await, &Map::new()).unwrap()).is_some();
        assert!(!warned(json!({})).await && !warned(json!({ "userattr": "uid", "userfilter": "(uid={{.Username}})" })).await);
        assert!(warned(json!({ "userattr": "uid", "userfilter": "(mail={{.Username}})" })).await);
    }

    #[tokio::test]
    async fn settings_by_which_nobody_could_come_in_are_refused() {
        let checked = async |body: Value| {
            let call = Call::writing(body).await;
            check(&call, &of_directory(&call, &Map::new())?)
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
