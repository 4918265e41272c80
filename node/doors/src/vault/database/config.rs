//! `database/config/` and `database/rotate-root/`: connections. The administrator's user and password become a secret of the environment. So does
//! what a connection has in Vault alone: whoever may read that may know of the connection.

use super::leases::revoke_orphans;
use super::roles::{OWN_PASSWORDS, OWN_STATEMENTS};
use super::rotation::{AT_ONCE, change, schedules};
use super::url::{Address, login_of, may_hold_password, normalized};
use super::{forget, verbatim_settings};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal, done_or};
use crate::vault::settings_store::names_below;
use crate::vault::verbatim_settings::{Form, Setting};
use crate::vault::{Vault, client, kv};
use node_domain::ids::EnvironmentName;
use node_domain::operation::MAINTENANCE_LEVEL;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::{ADMINISTRATORS, CONNECTIONS};
use node_domain::rotation::SystemTls;
use node_services::api::rotation::ConnectionsService;
use proto::v1;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use tonic::{Code, Status};

/// Marks a connection that was created without `allowed_roles`. Those of earlier releases lack the mark.
const ROLES_OMITTED: &str = "allowed_roles_omitted";
const KIND: &str = "config";

const SETTINGS: &[Setting] = &[
    Setting::spelled("plugin_name", Form::Text),
    Setting::spelled("connection_url", Form::Text),
    Setting::spelled("host", Form::Text),
    Setting::spelled("port", Form::Number),
    Setting::spelled("tls", Form::Flag),
    Setting::spelled("tls_ca", Form::Text),
    Setting::spelled("ca_cert", Form::Text),
    Setting::unused("insecure_tls", Form::Flag, "the server's certificate is always verified"),
    Setting::unused("max_open_connections", Form::Number, NO_POOL),
    Setting::unused("max_idle_connections", Form::Number, NO_POOL),
    Setting::unused("max_connection_lifetime", Form::Text, NO_POOL),
    Setting::unused("disable_escaping", Form::Flag, "the user and password are never inserted into the URL"),
    Setting::unused("username_template", Form::Text, "Holdfast names users itself"),
    Setting::unused("password_authentication", Form::Text, OWN_STATEMENTS),
    Setting::unused("password_policy", Form::Text, OWN_PASSWORDS),
    Setting::unused("plugin_version", Form::Text, "the database clients are built in"),
    Setting::unused("root_rotation_statements", Form::Statements, OWN_STATEMENTS),
];
const NO_POOL: &str = "Holdfast opens a connection for each operation";

/// What a plugin's name begins with, the kind of connection that this is, and the usual port.
const PLUGINS: [(&str, &str, u16); 5] = [
    ("postgresql", "postgres", 5432),
    ("mysql", "mysql", 3306),
    ("mariadb", "mysql", 3306),
    ("redis", "redis", 6379),
    ("valkey", "redis", 6379),
];

/// Where the secret of an administrator stands that comes in this way: no policy about secrets alone reaches it. One that an earlier release
/// has kept stays where it is.
fn admin_path(name: &str, known: &str) -> String {
    let earlier = format!("connections/{name}");
    if known == earlier { earlier } else { format!("{ADMINISTRATORS}{name}") }
}

pub(super) async fn list(vault: &Vault, call: &Call, environment: &str) -> Result<Answer, Refusal> {
    let may_list = vault.could(call, Capability::List, environment, CONNECTIONS);
    let named = if may_list { names_below(call, environment, CONNECTIONS).await? } else { Vec::new() };
    let mut names: BTreeSet<String> = named.into_iter().filter(|name| reported(vault, environment, name).is_some()).collect();
    if !may_list || vault.could(call, Capability::Governance, environment, "") {
        names.extend(all(call, environment).await?.into_iter().map(|connection| connection.name));
    }
    Answer::keys(names.into_iter().collect())
}

async fn all(call: &Call, environment: &str) -> Result<Vec<v1::Connection>, Refusal> {
    let asked = v1::ListConnectionsRequest { environment: environment.to_owned() };
    Ok(client!(call.asker(), connections_client::ConnectionsClient).list(asked).await?.into_inner().connections)
}

async fn find(call: &Call, environment: &str, name: &str) -> Result<Option<v1::Connection>, Refusal> {
    Ok(all(call, environment).await?.into_iter().find(|connection| connection.name == name))
}

pub(super) async fn read(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let may_read = vault.could(call, Capability::Read, environment, &format!("{CONNECTIONS}{name}"));
    let mut said = if may_read { said_of(call, environment, name).await? } else { None };
    if said.is_none() && (!may_read || vault.could(call, Capability::Governance, environment, "")) {
        // No client of Vault has made it.
        said = find(call, environment, name).await?.map(|_| Value::Null);
    }
    let said = said.ok_or_else(Refusal::missing)?;
    let reported = reported(vault, environment, name).ok_or_else(Refusal::missing)?;
    Ok(Answer::data(shown(written(vault, call, (environment, KIND, name), SETTINGS).await?.shown(reported), &said)))
}

/// What clients of Vault have said of a connection that Holdfast itself has no place for.
async fn said_of(call: &Call, environment: &str, name: &str) -> Result<Option<Value>, Refusal> {
    let asked = v1::GetRequest { environment: environment.to_owned(), path: format!("{CONNECTIONS}{name}"), version: 0 };
    match client!(call.asker(), secrets_client::SecretsClient).get(asked).await {
        Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => Ok(None),
        read => kv::plain(read?.into_inner()).map(|mut read| Some(read["data"].take())),
    }
}

/// The settings of a connection as this node knows them. Show them only after a service has let the caller see the connection.
fn reported(vault: &Vault, environment: &str, name: &str) -> Option<Value> {
    let (view, home) = (vault.door.view(), EnvironmentName::parse(environment).ok()?);
    let found = view.state.rotation().of(&home).connections.get(name)?;
    let (kind, is_plain) = (found.kind.word(), matches!(found.tls, SystemTls::Off));
    let address = Address { server: found.servers().0.to_owned(), database: found.database.clone(), is_plain };
    let mode = if kind == "postgres" && matches!(found.tls, SystemTls::CaOnly { .. }) { "?sslmode=verify-ca" } else { "" };
    let mut reported = json!({
        "plugin_name": format!("{}-database-plugin", if kind == "postgres" { "postgresql" } else { kind }),
        "plugin_version": "",
        "connection_url": address.show(kind) + mode,
        "root_rotation_statements": [],
        "password_policy": "",
    });
    if !found.tls.authorities().is_empty() {
        reported["tls_ca"] = found.tls.authorities().into();
    }
    Some(reported)
}

/// Arranges the settings of a connection as Vault does.
fn shown(settings: Value, said: &Value) -> Value {
    let mut details: Map<String, Value> = settings.as_object().cloned().unwrap_or_default();
    details.extend(said.get("username").map(|user| ("username".to_owned(), user.clone())));
    let mut take = |name: &str| details.remove(name).unwrap_or_default();
    // A connection without a list allows every role. Terraform plans a change unless a list that it omitted reads as empty.
    let unlisted = if said.get(ROLES_OMITTED).is_some() { json!([]) } else { json!(["*"]) };
    let mut shown = json!({
        "plugin_name": take("plugin_name"),
        "plugin_version": take("plugin_version"),
        "allowed_roles": said.get("allowed_roles").cloned().unwrap_or(unlisted),
        "root_credentials_rotate_statements": take("root_rotation_statements"),
        "password_policy": take("password_policy"),
    });
    shown["connection_details"] = details.into();
    shown
}

/// What this request says of a connection that Holdfast itself has no place for.
fn said_by(call: &Call, user: Option<&str>) -> Result<v1::Fields, Refusal> {
    let roles = call.texts("allowed_roles")?.map(Value::from);
    let said = [("allowed_roles", roles), ("username", user.map(Value::from))].into_iter();
    Ok(v1::Fields { json: said.filter_map(|(name, value)| Some((name.to_owned(), value?.to_string()))).collect() })
}

async fn keep_said(call: &Call, environment: &str, name: &str, is_new: bool, mut said: v1::Fields) -> Result<(), Refusal> {
    if is_new && !said.json.contains_key("allowed_roles") {
        said.json.insert(ROLES_OMITTED.to_owned(), true.to_string());
    }
    if !is_new && said.json.is_empty() {
        return Ok(());
    }
    let (environment, path) = (environment.to_owned(), format!("{CONNECTIONS}{name}"));
    // By Holdfast's own rules, somebody may change a connection and write nothing at this path.
    // A restriction that cannot be stored is an error, though.
    let restricts = call.texts("allowed_roles")?.is_some_and(|roles| !roles.iter().any(|role| role == "*"));
    let unless_denied = |kept: Result<(), Status>| match kept {
        Err(status) if restricts || status.code() != Code::PermissionDenied => Err(status.into()),
        _ => Ok(()),
    };
    if !is_new {
        let set = Some(said.clone());
        let patch = v1::PatchRequest { environment: environment.clone(), path: path.clone(), set, ..Default::default() };
        match client!(call.asker(), secrets_client::SecretsClient).patch(patch).await {
            Err(status) if status.code() == Code::NotFound => {}
            patched => return unless_denied(patched.map(drop)),
        }
    }
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Fields(said)) });
    let put = v1::PutRequest { environment, path, value, ..Default::default() };
    unless_denied(client!(call.asker(), secrets_client::SecretsClient).put(put).await.map(drop))
}

fn url_of(call: &Call) -> Result<Option<String>, Refusal> {
    Ok(call.text("connection_url")?.map(normalized))
}

fn primary(connection: &v1::Connection) -> &str {
    connection.address.split(',').next().unwrap_or_default().trim()
}

/// Follows the URL's `sslmode`, and keeps the stored setting without one. Where `verify-ca` is not possible, the name is verified too.
fn verifies_only_ca(vault: &Vault, call: &Call, connection: &v1::Connection) -> Result<bool, Refusal> {
    let url = url_of(call)?.unwrap_or_default();
    let mode = url.rsplit('@').next().unwrap_or_default().split(['?', '&']).find_map(|option| option.strip_prefix("sslmode="));
    let is_wanted =
        mode.map_or(connection.verify_ca, |mode| mode == "verify-ca") && call.nonempty_text("tls_server_name")?.is_none();
    let is_upgraded = vault.door.view().state.members().level() >= MAINTENANCE_LEVEL;
    Ok(is_wanted && is_upgraded && !connection.tls_off && !connection.ca_pem.is_empty())
}

/// Refuses settings that restrict which server is trusted and cannot be enforced, and warns about other unused options of the URL.
fn check_trust(call: &Call, connection: &v1::Connection) -> Result<(), Refusal> {
    let url = url_of(call)?.unwrap_or_default();
    let unused = super::url::unused_options(&url, !connection.ca_pem.is_empty()).map_err(Refusal::bad)?;
    if !unused.is_empty() {
        call.warn(format!("these options of connection_url have no effect: {}", unused.join(", ")));
    }
    let host = primary(connection).rsplit_once(':').map_or("", |(host, _)| host);
    if call.nonempty_text("tls_server_name")?.is_some_and(|name| !name.eq_ignore_ascii_case(host)) {
        return Err(Refusal::bad(
            "tls_server_name must be the host that is connected to: the certificate is verified for that name",
        ));
    }
    Ok(())
}

pub(super) async fn write(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let [user, password] = login_of(&url_of(call)?.unwrap_or_default()).map_or([None, None], |login| login.map(Some));
    let (named, password) = (call.text("username")?, call.text("password")?.or(password));
    let (known, said) = (find(call, environment, name).await?, said_by(call, named.as_deref().or(user.as_deref()))?);
    // Terraform sends an empty name if the user is in the URL.
    let user = named.clone().filter(|name| !name.is_empty()).or(user).or(named);
    let is_new = known.is_none();
    let written = written(vault, call, (environment, KIND, name), SETTINGS).await?;
    let before = reported(vault, environment, name).filter(|_| !is_new);
    let request = before.map_or_else(|| call.rewritten(call.body.clone()), |before| written.completed(&before));
    let plugin = call.text("plugin_name")?;
    let (kind, port) = match (&plugin, &known) {
        (Some(plugin), _) => {
            let found = PLUGINS.iter().find(|(start, ..)| plugin.starts_with(start));
            let unknown =
                || Refusal::bad(format!("unknown database plugin {plugin:?}: use postgresql, mysql or redis")).recorded();
            found.map(|(_, kind, port)| ((*kind).to_owned(), *port)).ok_or_else(unknown)?
        }
        (None, Some(known)) => {
            let port = PLUGINS.iter().find(|(_, kind, _)| *kind == known.kind).map_or(0, |(_, _, port)| *port);
            (known.kind.clone(), port)
        }
        (None, None) => return Err(Refusal::bad("plugin_name is required").recorded()),
    };
    let mut connection = known.unwrap_or_default();
    if let Some(url) = url_of(call)? {
        let address = Address::parse(&url, port).map_err(|why| Refusal::bad(why).recorded())?;
        // A URL cannot name replicas, so they stay for as long as their primary.
        if primary(&connection) != address.server {
            connection.address = address.server;
        }
        (connection.database, connection.tls_off) = (address.database, address.is_plain);
    } else if let Some(host) = call.text("host")? {
        connection.address = format!("{host}:{}", call.text("port")?.unwrap_or_else(|| port.to_string()));
        connection.tls_off = !call.is_on("tls")?;
    }
    connection.ca_pem = call.text("tls_ca")?.or(call.text("ca_cert")?).unwrap_or(connection.ca_pem);
    connection.verify_ca = verifies_only_ca(vault, call, &connection)?;
    check_trust(call, &connection).map_err(Refusal::recorded)?;
    let mut kept = None;
    if let Some(password) = password {
        let username = user.ok_or_else(|| Refusal::bad("username is required with a password").recorded())?;
        connection.admin = admin_path(name, &connection.admin);
        let version = keep(call, environment, &connection.admin, [("username", username), ("password", password)]).await?;
        kept = Some((connection.admin.clone(), version));
    }
    let unchecked = call.flag("verify_connection")? == Some(false);
    let connection = v1::Connection { environment: environment.to_owned(), name: name.to_owned(), kind, unchecked, ..connection };
    // Vault takes every administrator who can log in, whatever rights he lacks.
    let put = ConnectionsService(vault.door.clone()).put_lacking(vault.asked_by(call, &call.token, connection)).await;
    if let (Err(_), Some((admin, version @ 2..))) = (&put, kept) {
        put_back(vault, call, environment, admin, version).await;
    }
    let warnings = put?;
    keep_said(call, environment, name, is_new, said).await?;
    if let Some(reported) = reported(vault, environment, name) {
        written.store(&applied(call, request), reported).await?;
    }
    Ok(Answer::done(warnings))
}

/// Removes from a completed request what `call` has replaced or did not apply, and a URL with a password.
fn applied(call: &Call, mut request: Call) -> Call {
    for alternatives in [&["connection_url", "host", "port", "tls"][..], &["tls_ca", "ca_cert"]] {
        let is_replaced = alternatives.iter().any(|name| call.was_read(name));
        let is_valid = |name: &str| if is_replaced { call.was_read(name) } else { call.sent(name).is_none() };
        request.body.retain(|name, _| !alternatives.contains(&name.as_str()) || is_valid(name));
    }
    request.body.retain(|name, value| {
        name != "connection_url" || !value.as_str().is_some_and(|url| may_hold_password(&normalized(url.to_owned())))
    });
    request
}

/// A connection that is there goes on with the password that it had, where the new one does not log in.
async fn put_back(vault: &Vault, call: &Call, environment: &str, path: String, version: u64) {
    // After a restore, version numbers can have a gap.
    let secret = vault.environment(environment).and_then(|home| home.secrets.get(path.as_str()).cloned());
    let earlier = secret.and_then(|secret| secret.versions.iter().map(|known| known.number).rfind(|number| *number < version));
    let Some(to_version) = earlier else { return };
    let expect = Some(v1::Expectation { kind: Some(v1::expectation::Kind::Version(version)) });
    let back = v1::RollbackRequest { environment: environment.to_owned(), path, to_version, expect };
    if let Err(status) = client!(call.asker(), secrets_client::SecretsClient).rollback(back).await {
        tracing::warn!(%status, "the admin password of a rejected connection could not be removed");
    }
}

/// A secret with these fields, in the caller's name; its version.
pub(super) async fn keep<const N: usize>(
    call: &Call,
    environment: &str,
    path: &str,
    fields: [(&str, String); N],
) -> Result<u64, Refusal> {
    let json = fields.map(|(name, text)| (name.to_owned(), Value::String(text).to_string())).into();
    let put = v1::PutRequest {
        environment: environment.to_owned(),
        path: path.to_owned(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) }),
        ..Default::default()
    };
    Ok(client!(call.asker(), secrets_client::SecretsClient).put(put).await?.into_inner().version)
}

/// The administrator's secret stays: somebody may need it to get in.
pub(super) async fn delete(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let asked = v1::ConnectionRequest { environment: environment.to_owned(), name: name.to_owned() };
    let mut deleted = client!(call.asker(), connections_client::ConnectionsClient).delete(asked.clone()).await;
    let is_used = deleted.as_ref().is_err_and(|status| status.code() == Code::FailedPrecondition);
    if is_used && (revoke_orphans(vault, call, environment, name).await? | forget_rotation(call, environment, name).await?) {
        deleted = client!(call.asker(), connections_client::ConnectionsClient).delete(asked).await;
    }
    done_or(deleted, Code::NotFound)?;
    forget(vault, call, (environment, KIND, name)).await?;
    let path = format!("{CONNECTIONS}{name}");
    let asked = v1::VersionsRequest { environment: environment.to_owned(), path, ..Default::default() };
    match client!(call.asker(), secrets_client::SecretsClient).delete(asked).await {
        // Without its connection it counts for nothing, so whoever may not delete it leaves it there.
        Err(status) if !matches!(status.code(), Code::NotFound | Code::FailedPrecondition | Code::PermissionDenied) => {
            Err(status.into())
        }
        _ => Ok(Answer::Nothing),
    }
}

/// Deletes the schedule that `rotate` has made for the administrator, which uses the connection. Returns whether there was one.
async fn forget_rotation(call: &Call, environment: &str, name: &str) -> Result<bool, Refusal> {
    let Some(found) = find(call, environment, name).await? else { return Ok(false) };
    let known = schedules(call, environment).await?;
    let never = Some(v1::schedule::When::Every("never".into()));
    let is_made = |schedule: &v1::Schedule| schedule.path == found.admin && schedule.connection == name && schedule.when == never;
    if found.admin.is_empty() || !known.iter().any(is_made) {
        return Ok(false);
    }
    let asked = v1::DeleteScheduleRequest { environment: environment.to_owned(), path: found.admin, ..Default::default() };
    done_or(client!(call.asker(), schedules_client::SchedulesClient).delete(asked).await, Code::NotFound)?;
    Ok(true)
}

/// The administrator's password changes like that of any other user: by a schedule, which waits until it is asked.
pub(super) async fn rotate(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let found = find(call, environment, name).await?.ok_or_else(Refusal::missing)?;
    let known = schedules(call, environment).await?;
    if !known.iter().any(|schedule| schedule.path == found.admin) {
        let schedule = v1::Schedule {
            environment: environment.to_owned(),
            path: found.admin.clone(),
            when: Some(v1::schedule::When::Every("never".into())),
            strategy: AT_ONCE.to_owned(),
            connection: found.name,
            ..Default::default()
        };
        client!(call.asker(), schedules_client::SchedulesClient).put(schedule).await?;
    }
    change(vault, call, environment, &found.admin).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_administrator_stands_where_no_policy_about_secrets_reaches_unless_he_was_there_before() {
        for (known, path) in [("", "~connections/db"), ("admins/db", "~connections/db"), ("connections/db", "connections/db")] {
            assert_eq!(admin_path("db", known), path, "{known}");
        }
    }
}
