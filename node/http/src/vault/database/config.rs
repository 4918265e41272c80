//! `database/config/` and `database/rotate-root/`: database connections. The administrator's credentials are stored as a secret
//! of the environment. So are a connection's Vault-only fields: permission to read that secret also allows reading the
//! connection's settings.

use super::leases::revoke_orphans;
use super::roles::{PASSWORD_RULES_IGNORED, STATEMENTS_IGNORED};
use super::rotation::{NO_GRACE, rotate_now, schedules};
use super::url::{Address, may_hold_password, normalize, parse_credentials};
use super::{delete_settings, load_settings};
use crate::vault::call::Call;
use crate::vault::pending_credential::{PendingCredential, undo_on_error};
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::names_below;
use crate::vault::verbatim_settings::{JsonType, Setting};
use crate::vault::{Vault, client, kv, stored};
use node_domain::ids::EnvironmentName;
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
    Setting::enforced("plugin_name", JsonType::Text),
    Setting::enforced("connection_url", JsonType::Text),
    Setting::enforced("host", JsonType::Text),
    Setting::enforced("port", JsonType::Number),
    Setting::enforced("tls", JsonType::Flag),
    Setting::enforced("tls_ca", JsonType::Text),
    Setting::enforced("ca_cert", JsonType::Text),
    Setting::unused("insecure_tls", JsonType::Flag, "the server's certificate is always verified"),
    Setting::unused("max_open_connections", JsonType::Number, NO_POOL),
    Setting::unused("max_idle_connections", JsonType::Number, NO_POOL),
    Setting::unused("max_connection_lifetime", JsonType::Text, NO_POOL),
    Setting::unused("disable_escaping", JsonType::Flag, "the user and password are never inserted into the URL"),
    Setting::unused("username_template", JsonType::Text, "Holdfast names users itself"),
    Setting::unused("password_authentication", JsonType::Text, STATEMENTS_IGNORED),
    Setting::unused("password_policy", JsonType::Text, PASSWORD_RULES_IGNORED),
    Setting::unused("plugin_version", JsonType::Text, "the database clients are built in"),
    Setting::unused("root_rotation_statements", JsonType::Statements, STATEMENTS_IGNORED),
];
const NO_POOL: &str = "Holdfast opens a connection for each operation";

/// Each plugin's name prefix, connection kind and default port.
const PLUGINS: [(&str, &str, u16); 5] = [
    ("postgresql", "postgres", 5432),
    ("mysql", "mysql", 3306),
    ("mariadb", "mysql", 3306),
    ("redis", "redis", 6379),
    ("valkey", "redis", 6379),
];

/// Returns the path of the administrator's secret, which no policy that covers only secrets can reach. A secret stored by an
/// earlier release keeps its path.
fn admin_path(name: &str, current: &str) -> String {
    if stored::connections::is_admin_path(name, current) { current.to_owned() } else { format!("{ADMINISTRATORS}{name}") }
}

pub(super) async fn list(vault: &Vault, call: &Call, environment: &str) -> Result<Reply, Refusal> {
    let may_list = vault.is_allowed_under(call, Capability::List, environment, CONNECTIONS);
    let listed = if may_list { names_below(call, environment, CONNECTIONS).await? } else { Vec::new() };
    let mut names: BTreeSet<String> =
        listed.into_iter().filter(|name| effective_settings(vault, environment, name).is_some()).collect();
    if !may_list || vault.is_allowed_under(call, Capability::Governance, environment, "") {
        names.extend(fetch_all(call, environment).await?.into_iter().map(|connection| connection.name));
    }
    Reply::keys(names.into_iter().collect())
}

async fn fetch_all(call: &Call, environment: &str) -> Result<Vec<v1::Connection>, Refusal> {
    let request = v1::ListConnectionsRequest { environment: environment.to_owned() };
    Ok(client!(call.requester(), connections_client::ConnectionsClient).list(request).await?.into_inner().connections)
}

async fn find(call: &Call, environment: &str, name: &str) -> Result<Option<v1::Connection>, Refusal> {
    Ok(fetch_all(call, environment).await?.into_iter().find(|connection| connection.name == name))
}

pub(super) async fn read(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let may_read = vault.is_allowed_under(call, Capability::Read, environment, &format!("{CONNECTIONS}{name}"));
    let mut vault_fields = if may_read { read_vault_fields(call, environment, name).await? } else { None };
    if vault_fields.is_none() && (!may_read || vault.is_allowed_under(call, Capability::Governance, environment, "")) {
        // The connection was not created through the Vault API.
        vault_fields = find(call, environment, name).await?.map(|_| Value::Null);
    }
    let vault_fields = vault_fields.ok_or_else(Refusal::not_found)?;
    let effective = effective_settings(vault, environment, name).ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(to_response(
        load_settings(vault, call, environment, KIND, name, SETTINGS).await?.overlay(effective),
        &vault_fields,
    )))
}

/// Reads the Vault-only fields of a connection, which the native connection does not store.
async fn read_vault_fields(call: &Call, environment: &str, name: &str) -> Result<Option<Value>, Refusal> {
    let request = v1::GetRequest { environment: environment.to_owned(), path: format!("{CONNECTIONS}{name}"), version: 0 };
    match client!(call.requester(), secrets_client::SecretsClient).get(request).await {
        Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => Ok(None),
        read => kv::to_kv_response(read?.into_inner()).map(|mut read| Some(read["data"].take())),
    }
}

/// Returns a connection's settings from local state. Expose them only after a service has authorized the caller.
fn effective_settings(vault: &Vault, environment: &str, name: &str) -> Option<Value> {
    let view = vault.services.view();
    let environment_name = EnvironmentName::parse(environment).ok()?;
    let found = view.state.rotation().environment(&environment_name).connections.get(name)?;
    let kind = found.kind.word();
    let tls_off = matches!(found.tls, SystemTls::Off);
    let address = Address { server: found.servers().0.to_owned(), database: found.database.clone(), tls_off };
    let mode = if kind == "postgres" && matches!(found.tls, SystemTls::CaOnly { .. }) { "?sslmode=verify-ca" } else { "" };
    let mut effective = json!({
        "plugin_name": format!("{}-database-plugin", if kind == "postgres" { "postgresql" } else { kind }),
        "plugin_version": "",
        "connection_url": address.to_url(kind) + mode,
        "root_rotation_statements": [],
        "password_policy": "",
    });
    if !found.tls.authorities().is_empty() {
        effective["tls_ca"] = found.tls.authorities().into();
    }
    Some(effective)
}

/// Arranges the settings of a connection as Vault does.
fn to_response(settings: Value, vault_fields: &Value) -> Value {
    let mut details: Map<String, Value> = settings.as_object().cloned().unwrap_or_default();
    details.extend(vault_fields.get("username").map(|user| ("username".to_owned(), user.clone())));
    let mut take = |name: &str| details.remove(name).unwrap_or_default();
    // A connection without a list allows every role. Terraform plans a change unless a list that it omitted reads as empty.
    let default_roles = if vault_fields.get(ROLES_OMITTED).is_some() { json!([]) } else { json!(["*"]) };
    let mut response = json!({
        "plugin_name": take("plugin_name"),
        "plugin_version": take("plugin_version"),
        "allowed_roles": vault_fields.get("allowed_roles").cloned().unwrap_or(default_roles),
        "root_credentials_rotate_statements": take("root_rotation_statements"),
        "password_policy": take("password_policy"),
    });
    response["connection_details"] = details.into();
    response
}

/// Extracts the Vault-only fields (`allowed_roles` and `username`) from the request.
fn parse_vault_fields(call: &Call, user: Option<&str>) -> Result<v1::Fields, Refusal> {
    let roles = call.texts("allowed_roles")?.map(Value::from);
    let fields = [("allowed_roles", roles), ("username", user.map(Value::from))].into_iter();
    Ok(v1::Fields { json: fields.filter_map(|(name, value)| Some((name.to_owned(), value?.to_string()))).collect() })
}

async fn store_vault_fields(
    call: &Call,
    environment: &str,
    name: &str,
    is_new: bool,
    mut fields: v1::Fields,
) -> Result<(), Refusal> {
    if is_new && !fields.json.contains_key("allowed_roles") {
        fields.json.insert(ROLES_OMITTED.to_owned(), true.to_string());
    }
    if !is_new && fields.json.is_empty() {
        return Ok(());
    }
    let environment = environment.to_owned();
    let path = format!("{CONNECTIONS}{name}");
    // Native rules may allow changing a connection without allowing writes to this path. A restriction that cannot be stored is
    // still an error.
    let restricts = call.texts("allowed_roles")?.is_some_and(|roles| !roles.iter().any(|role| role == "*"));
    let unless_denied = |result: Result<(), Status>| match result {
        Err(status) if restricts || status.code() != Code::PermissionDenied => Err(status.into()),
        _ => Ok(()),
    };
    if !is_new {
        let set = Some(fields.clone());
        let patch = v1::PatchRequest {
            environment: environment.clone(),
            path: path.clone(),
            set,
            allow_empty: true,
            ..Default::default()
        };
        match client!(call.requester(), secrets_client::SecretsClient).patch(patch).await {
            Err(status) if status.code() == Code::NotFound => {}
            patched => return unless_denied(patched.map(drop)),
        }
    }
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Fields(fields)) });
    let put = v1::PutRequest { environment, path, value, allow_empty: true, ..Default::default() };
    unless_denied(client!(call.requester(), secrets_client::SecretsClient).put(put).await.map(drop))
}

fn connection_url(call: &Call) -> Result<Option<String>, Refusal> {
    Ok(call.text("connection_url")?.map(normalize))
}

fn primary(connection: &v1::Connection) -> &str {
    connection.address.split(',').next().unwrap_or_default().trim()
}

/// Whether to verify only the server's CA, and not its host name. Follows the URL's `sslmode`, or the stored setting if there is
/// none. Falls back to `false` where `verify-ca` is not possible.
fn verifies_only_ca(call: &Call, connection: &v1::Connection) -> Result<bool, Refusal> {
    let url = connection_url(call)?.unwrap_or_default();
    let mode = url.rsplit('@').next().unwrap_or_default().split(['?', '&']).find_map(|option| option.strip_prefix("sslmode="));
    let is_wanted =
        mode.map_or(connection.verify_ca, |mode| mode == "verify-ca") && call.nonempty_text("tls_server_name")?.is_none();
    Ok(is_wanted && !connection.tls_off && !connection.ca_pem.is_empty())
}

/// Refuses settings that restrict which server is trusted and cannot be enforced, and warns about other unused options of the URL.
fn check_trust(call: &Call, connection: &v1::Connection) -> Result<(), Refusal> {
    let url = connection_url(call)?.unwrap_or_default();
    let unused = super::url::unused_options(&url, !connection.ca_pem.is_empty()).map_err(Refusal::invalid)?;
    if !unused.is_empty() {
        call.warn(format!("these options of connection_url have no effect: {}", unused.join(", ")));
    }
    let host = primary(connection).rsplit_once(':').map_or("", |(host, _)| host);
    if call.nonempty_text("tls_server_name")?.is_some_and(|name| !name.eq_ignore_ascii_case(host)) {
        return Err(Refusal::invalid(
            "tls_server_name must be the host that is connected to: the certificate is verified for that name",
        ));
    }
    Ok(())
}

pub(super) async fn write(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let [user, password] =
        parse_credentials(&connection_url(call)?.unwrap_or_default()).map_or([None, None], |login| login.map(Some));
    let user_param = call.text("username")?;
    let password = call.text("password")?.or(password);
    let existing = find(call, environment, name).await?;
    let vault_fields = parse_vault_fields(call, user_param.as_deref().or(user.as_deref()))?;
    // Terraform sends an empty name if the user is in the URL.
    let user = user_param.clone().filter(|name| !name.is_empty()).or(user).or(user_param);
    let is_new = existing.is_none();
    let verbatim = load_settings(vault, call, environment, KIND, name, SETTINGS).await?;
    let before = effective_settings(vault, environment, name).filter(|_| !is_new);
    let request = before.map_or_else(|| call.rewritten(call.body.clone()), |before| verbatim.complete_request(&before));
    let plugin = call.text("plugin_name")?;
    let (kind, port) = match (&plugin, &existing) {
        (Some(plugin), _) => {
            let found = PLUGINS.iter().find(|(prefix, ..)| plugin.starts_with(prefix));
            let unknown =
                || Refusal::invalid(format!("unknown database plugin {plugin:?}: use postgresql, mysql or redis")).recorded();
            found.map(|(_, kind, port)| ((*kind).to_owned(), *port)).ok_or_else(unknown)?
        }
        (None, Some(existing)) => {
            let port = PLUGINS.iter().find(|(_, kind, _)| *kind == existing.kind).map_or(0, |(_, _, port)| *port);
            (existing.kind.clone(), port)
        }
        (None, None) => return Err(Refusal::invalid("plugin_name is required").recorded()),
    };
    let mut connection = existing.unwrap_or_default();
    if let Some(url) = connection_url(call)? {
        let address = Address::parse(&url, port).map_err(|why| Refusal::invalid(why).recorded())?;
        // A URL cannot name replicas, so they are kept unless the primary changes.
        if primary(&connection) != address.server {
            connection.address = address.server;
        }
        connection.database = address.database;
        connection.tls_off = address.tls_off;
    } else if let Some(host) = call.text("host")? {
        connection.address = format!("{host}:{}", call.text("port")?.unwrap_or_else(|| port.to_string()));
        connection.tls_off = !call.is_on("tls")?;
    }
    connection.ca_pem = call.text("tls_ca")?.or(call.text("ca_cert")?).unwrap_or(connection.ca_pem);
    connection.verify_ca = verifies_only_ca(call, &connection)?;
    check_trust(call, &connection).map_err(Refusal::recorded)?;
    let unchecked = call.flag("verify_connection")? == Some(false);
    let mut admin_secret = None;
    if let Some(password) = password {
        let username = user.ok_or_else(|| Refusal::invalid("username is required with a password").recorded())?;
        connection.admin = admin_path(name, &connection.admin);
        admin_secret = Some(PendingCredential::store(vault, call, environment, &connection.admin, username, password).await?);
    }
    let connection = v1::Connection { environment: environment.to_owned(), name: name.to_owned(), kind, unchecked, ..connection };
    // Vault accepts any administrator that can log in, even one that lacks privileges.
    let put = ConnectionsService(vault.services.clone()).put_lenient(vault.direct_call(call, &call.token, connection)).await;
    let warnings = undo_on_error(vault, call, admin_secret, put.map_err(Refusal::from)).await?;
    store_vault_fields(call, environment, name, is_new, vault_fields).await?;
    if let Some(effective) = effective_settings(vault, environment, name) {
        verbatim.store(&retain_applied(call, request), effective).await?;
    }
    Ok(Reply::done(warnings))
}

/// Prepares the merged settings in `request` for storage. Among alternative settings, such as `connection_url` and `host`,
/// removes those that `call` replaced or that were not applied. Also removes a URL that may contain a password.
fn retain_applied(call: &Call, mut request: Call) -> Call {
    for alternatives in [&["connection_url", "host", "port", "tls"][..], &["tls_ca", "ca_cert"]] {
        let is_replaced = alternatives.iter().any(|name| call.was_read(name));
        let is_valid = |name: &str| if is_replaced { call.was_read(name) } else { call.peek(name).is_none() };
        request.body.retain(|name, _| !alternatives.contains(&name.as_str()) || is_valid(name));
    }
    request.body.retain(|name, value| {
        name != "connection_url" || !value.as_str().is_some_and(|url| may_hold_password(&normalize(url.to_owned())))
    });
    request
}

/// Deletes a connection. The administrator's secret is kept, because it may be needed to access the database.
pub(super) async fn delete(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let request = v1::ConnectionRequest { environment: environment.to_owned(), name: name.to_owned() };
    let mut deleted = client!(call.requester(), connections_client::ConnectionsClient).delete(request.clone()).await;
    let is_used = deleted.as_ref().is_err_and(|status| status.code() == Code::FailedPrecondition);
    if is_used && (revoke_orphans(vault, call, environment, name).await? | delete_schedule(call, environment, name).await?) {
        deleted = client!(call.requester(), connections_client::ConnectionsClient).delete(request).await;
    }
    ignore_code(deleted, Code::NotFound)?;
    delete_settings(vault, call, environment, KIND, name).await?;
    let path = format!("{CONNECTIONS}{name}");
    let request = v1::VersionsRequest { environment: environment.to_owned(), path, ..Default::default() };
    match client!(call.requester(), secrets_client::SecretsClient).delete(request).await {
        // The Vault-only fields have no effect without their connection, so they remain if the caller may not delete them.
        Err(status) if !matches!(status.code(), Code::NotFound | Code::FailedPrecondition | Code::PermissionDenied) => {
            Err(status.into())
        }
        _ => Ok(Reply::NoContent),
    }
}

/// Deletes the administrator's schedule that `rotate` created, which references the connection. Returns whether there was one.
async fn delete_schedule(call: &Call, environment: &str, name: &str) -> Result<bool, Refusal> {
    let Some(found) = find(call, environment, name).await? else { return Ok(false) };
    let existing = schedules(call, environment).await?;
    let never = Some(v1::schedule::When::Every("never".into()));
    let is_ours = |schedule: &v1::Schedule| schedule.path == found.admin && schedule.connection == name && schedule.when == never;
    if found.admin.is_empty() || !existing.iter().any(is_ours) {
        return Ok(false);
    }
    let request = v1::DeleteScheduleRequest { environment: environment.to_owned(), path: found.admin, ..Default::default() };
    ignore_code(client!(call.requester(), schedules_client::SchedulesClient).delete(request).await, Code::NotFound)?;
    Ok(true)
}

/// Rotates the administrator's password like any other, through a schedule. Creates an on-demand schedule if there is none.
pub(super) async fn rotate(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let found = find(call, environment, name).await?.ok_or_else(Refusal::not_found)?;
    let existing = schedules(call, environment).await?;
    if !existing.iter().any(|schedule| schedule.path == found.admin) {
        let schedule = v1::Schedule {
            environment: environment.to_owned(),
            path: found.admin.clone(),
            when: Some(v1::schedule::When::Every("never".into())),
            strategy: NO_GRACE.to_owned(),
            connection: found.name,
            ..Default::default()
        };
        client!(call.requester(), schedules_client::SchedulesClient).put(schedule).await?;
    }
    rotate_now(vault, call, environment, &found.admin).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_admin_secret_is_stored_outside_secret_policies_and_an_existing_one_stays_in_place() {
        for (known, path) in [("", "~connections/db"), ("admins/db", "~connections/db"), ("connections/db", "connections/db")] {
            assert_eq!(admin_path("db", known), path, "{known}");
        }
    }
}
