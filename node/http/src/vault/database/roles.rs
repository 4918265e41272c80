//! `database/roles/`: roles for dynamic credentials. Holdfast creates users itself, so SQL creation statements are parsed only
//! for the privileges and defaults that they give the user.

use super::{delete_settings, load_settings};
use crate::vault::call::Call;
use crate::vault::mounts::Mount;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::verbatim_settings::{JsonType, Setting};
use crate::vault::{Vault, client};
use node_domain::areas::leases::sets_default;
use node_domain::ids::{ConnectionName, CredsRoleName, EnvironmentName};
use node_domain::limits::LEASE_MS_MAX;
use proto::v1;
use serde_json::{Value, json};

const KIND: &str = "roles";

const SETTINGS: &[Setting] = &[
    Setting::enforced("creation_statements", JsonType::Statements),
    Setting::enforced("default_ttl", JsonType::Seconds),
    Setting::enforced("max_ttl", JsonType::Seconds),
    Setting::unused("renew_statements", JsonType::Statements, STATEMENTS_IGNORED),
    Setting::unused("revocation_statements", JsonType::Statements, STATEMENTS_IGNORED),
    Setting::unused("rollback_statements", JsonType::Statements, STATEMENTS_IGNORED),
    Setting::unused("credential_config", JsonType::Object, PASSWORD_RULES_IGNORED),
];
pub(super) const STATEMENTS_IGNORED: &str = "Holdfast manages users with its own statements";
pub(super) const PASSWORD_RULES_IGNORED: &str = "Holdfast generates passwords by its own rules";

pub(super) async fn list(call: &Call, environment: &str) -> Result<Reply, Refusal> {
    Reply::keys(fetch_all(call, environment).await?.into_iter().map(|role| role.name).collect())
}

async fn fetch_all(call: &Call, environment: &str) -> Result<Vec<v1::CredentialRole>, Refusal> {
    let request = v1::ListCredentialRolesRequest { environment: environment.to_owned() };
    Ok(client!(call.requester(), credentials_client::CredentialsClient).list_roles(request).await?.into_inner().roles)
}

async fn find(call: &Call, environment: &str, name: &str) -> Result<Option<v1::CredentialRole>, Refusal> {
    Ok(fetch_all(call, environment).await?.into_iter().find(|role| role.name == name))
}

pub(super) async fn read(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let role = find(call, environment, name).await?.ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(load_settings(vault, call, environment, KIND, name, SETTINGS).await?.overlay(effective_settings(&role))))
}

/// Returns the TTL of new credentials if the role sets none and its mount has a default. Otherwise returns 0.
pub(super) async fn ttl_ms_from_mount(
    vault: &Vault,
    call: &Call,
    environment: &str,
    name: &str,
    mount: Option<&Mount>,
) -> Result<u64, Refusal> {
    let ms = |setting: &str| mount.map(|mount| mount.lease_seconds(setting).saturating_mul(1000)).filter(|ms| *ms > 0);
    let find_role = || {
        let environment = EnvironmentName::parse(environment).ok()?;
        let name = CredsRoleName::parse(name).ok()?;
        let view = vault.services.view();
        let role = view.state.areas().leases.role(&environment, &name)?;
        let privileges = role.rights_of.clone();
        let ttl_ms = role.ttl_ms;
        let ttl_ms_max = role.ttl_ms_max;
        Some(v1::CredentialRole { rights_of: privileges, ttl_ms, ttl_ms_max, ..Default::default() })
    };
    let Some((default_ms, role)) = ms("default_lease_ttl").and_then(|ms| Some((ms, find_role()?))) else { return Ok(0) };
    let has_none = load_settings(vault, call, environment, KIND, name, SETTINGS).await?.overlay(effective_settings(&role))["default_ttl"]
        == 0;
    Ok(if has_none { default_ms.min(role.ttl_ms_max).min(ms("max_lease_ttl").unwrap_or(u64::MAX)) } else { 0 })
}

fn effective_settings(role: &v1::CredentialRole) -> Value {
    json!({
        "db_name": role.connection,
        "creation_statements": [format_statements(&role.rights_of)],
        "revocation_statements": [],
        "rollback_statements": [],
        "renew_statements": [],
        "default_ttl": role.ttl_ms / 1000,
        "max_ttl": role.ttl_ms_max / 1000,
        "credential_type": "password",
        "credential_config": null,
    })
}

pub(super) async fn write(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let existing = find(call, environment, name).await?;
    let verbatim = load_settings(vault, call, environment, KIND, name, SETTINGS).await?;
    let request = existing
        .as_ref()
        .map_or_else(|| with_default_ttls(call), |existing| verbatim.complete_request(&effective_settings(existing)));
    let call = &request;
    let existing = existing.unwrap_or_default();
    call.refuse_any(&["credential_type"], "Database users always get a password").map_err(Refusal::recorded)?;
    let statements = statements(call)?.replace("{{username}}", "{{name}}");
    let privileges = if statements.is_empty() {
        existing.rights_of
    } else {
        let why = "creation_statements: Holdfast creates the user itself, so only CREATE USER or CREATE ROLE with a password and an \
             expiry, and GRANT … TO \"{{name}}\" are allowed. With a GRANT, so are ALTER DEFAULT PRIVILEGES and ALTER ROLE … SET. \
             For other attributes, grant a database role that has them";
        granted_role(&statements).or_else(|| parse_grants(&statements)).ok_or_else(|| Refusal::invalid(why).recorded())?
    };
    let db_name = call.text("db_name")?.unwrap_or(existing.connection);
    // Vault lets a role reference a connection that does not exist yet, even by a name that is invalid here.
    let is_name = ConnectionName::parse(&db_name).is_ok();
    let connection = if is_name { db_name.clone() } else { to_holdfast(&db_name).replace('~', ":") };
    let role = v1::CredentialRole {
        environment: environment.to_owned(),
        name: name.to_owned(),
        connection: connection.clone(),
        rights_of: privileges,
        ttl_ms: ttl_ms(call, "default_ttl")?.unwrap_or(existing.ttl_ms),
        ttl_ms_max: ttl_ms(call, "max_ttl")?.unwrap_or(existing.ttl_ms_max),
        ..Default::default()
    };
    let role = client!(call.requester(), credentials_client::CredentialsClient).put_role(role).await?.into_inner();
    let mut request = call.rewritten(call.body.clone());
    if statements.is_empty() {
        // The role keeps its privileges.
        request.body.remove("creation_statements");
    }
    verbatim.store(&request, effective_settings(&role)).await?;
    let view = vault.services.view();
    let env = EnvironmentName::parse(environment);
    let exists = env.is_ok_and(|env| view.state.rotation().environment(&env).connections.contains_key(connection.as_str()));
    let warning = (!exists).then(|| format!("the role cannot issue credentials until the connection {db_name:?} exists"));
    Ok(Reply::done(warning.into_iter().collect()))
}

/// Reads a TTL from the request and caps it at the maximum lease duration. As in Vault, a longer value is not an error.
fn ttl_ms(call: &Call, name: &str) -> Result<Option<u64>, Refusal> {
    let ms = call.duration_ms(name)?;
    if ms > Some(LEASE_MS_MAX) {
        call.warn(format!("{name} is longer than 32 days, which is the longest that a lease lasts"));
    }
    Ok(ms.map(|ms| ms.min(LEASE_MS_MAX)))
}

/// The request for a new role, with 0 for each TTL that it lacks.
fn with_default_ttls(call: &Call) -> Call {
    let unset = ["default_ttl", "max_ttl"].into_iter().filter(|name| call.peek(name).is_none());
    call.rewritten(call.body.clone().into_iter().chain(unset.map(|name| (name.to_owned(), 0.into()))).collect())
}

pub(super) async fn delete(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let request = v1::DeleteCredentialRoleRequest { environment: environment.to_owned(), name: name.to_owned() };
    let deleted = client!(call.requester(), credentials_client::CredentialsClient).delete_role(request).await;
    call.warn_all(deleted.as_ref().ok().and_then(|deleted| deleted.get_ref().warning_text(name)));
    ignore_code(deleted, tonic::Code::NotFound)?;
    delete_settings(vault, call, environment, KIND, name).await?;
    Ok(Reply::NoContent)
}

/// Reads `creation_statements`, a string or a list of strings. Commas are not separators here.
fn statements(call: &Call) -> Result<String, Refusal> {
    match call.field("creation_statements") {
        Some(Value::Array(texts)) => {
            let texts: Vec<String> = texts.iter().filter_map(Value::as_str).map(without_comments).collect();
            Ok(texts.join(";"))
        }
        _ => Ok(without_comments(&call.text("creation_statements")?.unwrap_or_default())),
    }
}

/// SQL in which each line that is only a comment is blank.
fn without_comments(sql: &str) -> String {
    sql.split('\n').map(|line| if line.trim_start().starts_with("--") { " " } else { line }).collect::<Vec<_>>().join("\n")
}

/// Keywords allowed in the statement that creates the user, because they match what Holdfast does anyway.
const CREATE_KEYWORDS: &str = "WITH LOGIN INHERIT ENCRYPTED PASSWORD {{PASSWORD}} VALID UNTIL {{EXPIRATION}} IDENTIFIED BY \
                     NOBYPASSRLS NOCREATEDB NOCREATEROLE NOREPLICATION NOSUPERUSER";

/// Formats a role's privileges as creation statements.
fn format_statements(privileges: &str) -> String {
    match privileges.strip_prefix("GRANT") {
        Some("") => "CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}';".to_owned(),
        Some(rest) if rest.starts_with(' ') => privileges.to_owned(),
        _ => format!("GRANT \"{privileges}\" TO \"{{{{name}}}}\";"),
    }
}

/// Extracts the statements that grant privileges, followed by those that set defaults, or just `GRANT` if there are neither.
/// Returns `None` if another statement does more than create the user, or if there are defaults without grants.
fn parse_grants(statements: &str) -> Option<String> {
    let mut grants = Vec::new();
    let mut defaults = Vec::new();
    for statement in statements.split(';') {
        let words: Vec<&str> = statement.split_whitespace().collect();
        let upper: Vec<String> = words.iter().map(|word| word.to_ascii_uppercase()).collect();
        // The statements are joined to one line, where a comment would hide all that follows.
        let is_allowed = statement.contains("{{name}}") && !["{{password}}", "--"].iter().any(|other| statement.contains(*other));
        match upper.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
            // MySQL needs no flush after CREATE USER or GRANT.
            [] | ["FLUSH", "PRIVILEGES"] => {}
            ["GRANT", ..] if is_allowed => grants.push(format!("GRANT {}", words[1..].join(" "))),
            ["ALTER", ..] if is_allowed && sets_default(statement) => {
                defaults.push(statement.trim().replace(['\n', '\r', '\t'], " "))
            }
            ["CREATE", .., "IN", "ROLE", _] if granted_role(statement).is_some() => {
                grants.push(format!("GRANT {} TO \"{{{{name}}}}\"", words.last()?));
            }
            ["CREATE", ..] if granted_role(&format!("{statement}; GRANT x TO \"{{{{name}}}}\"")).is_some() => {}
            _ => return None,
        }
    }
    if grants.is_empty() {
        return defaults.is_empty().then(|| "GRANT".to_owned());
    }
    Some([grants, defaults].concat().join("; "))
}

/// Returns the single database role that these statements grant. They may also create the user, but do nothing else.
fn granted_role(statements: &str) -> Option<String> {
    let mut roles = Vec::new();
    for statement in statements.split(';').filter(|statement| !statement.trim().is_empty()) {
        // MySQL writes 'name'@'%'.
        let unquote = |word: &str| word.split('@').next().unwrap_or_default().trim_matches(['"', '\'', '`']).to_owned();
        let words: Vec<String> = statement.split_whitespace().map(unquote).collect();
        let upper: Vec<String> = words.iter().map(|word| word.to_ascii_uppercase()).collect();
        let upper: Vec<&str> = upper.iter().map(String::as_str).collect();
        let are_allowed = |options: &[&str]| options.iter().all(|option| CREATE_KEYWORDS.split(' ').any(|word| word == *option));
        match upper.as_slice() {
            ["GRANT", _, "TO", "{{NAME}}"] => roles.push(words[1].clone()),
            ["CREATE", "ROLE" | "USER", "{{NAME}}", options @ .., "IN", "ROLE", _] if are_allowed(options) => {
                roles.extend(words.last().cloned())
            }
            ["CREATE", "ROLE" | "USER", "{{NAME}}", options @ ..] if are_allowed(options) => {}
            _ => return None,
        }
    }
    if let [role] = roles.as_slice() { Some(role.clone()) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grant_statements_are_kept_verbatim_and_other_statements_are_refused() {
        let made = "CREATE USER \"{{name}}\" WITH PASSWORD '{{password}}'; ";
        let all = "GRANT ALL PRIVILEGES ON DATABASE \"postgres\" to \"{{name}}\"";
        assert_eq!(parse_grants(&format!("{made}{all};")), Some(all.to_owned()));
        assert_eq!(
            (parse_grants(made), parse_grants("DROP TABLE a"), parse_grants(&format!("{made}{all}; DROP TABLE a"))),
            (Some("GRANT".into()), None, None)
        );
        assert_eq!(parse_grants("GRANT a -- only\n TO \"{{name}}\""), None);
        assert_eq!(format_statements(all), all);
    }

    #[test]
    fn lines_of_comments_are_skipped() {
        let sql = "-- read only; no writes\n  -- GRANT writers TO \"{{name}}\";\nGRANT readers TO \"{{name}}\";";
        assert_eq!(granted_role(&without_comments(sql)), Some("readers".into()));
    }

    #[test]
    fn defaults_follow_the_grants_and_no_other_alter_is_accepted() {
        let path = "ALTER ROLE \"{{name}}\" SET search_path = shop";
        let future = "alter default privileges in schema shop grant select on tables to \"{{name}}\"";
        let statements = format!("CREATE ROLE \"{{{{name}}}}\" LOGIN IN ROLE \"Shop\"; {path}; {future}; FLUSH PRIVILEGES;");
        assert_eq!(parse_grants(&statements), Some(format!("GRANT \"Shop\" TO \"{{{{name}}}}\"; {path}; {future}")));
        for other in [
            "ALTER ROLE \"{{name}}\" RENAME TO kept",
            "ALTER ROLE \"{{name}}\" SUPERUSER",
            "ALTER ROLE postgres SET role = \"{{name}}\"",
            "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO public, other",
        ] {
            assert_eq!(parse_grants(&format!("GRANT a TO \"{{{{name}}}}\"; {other}")), None, "{other}");
        }
    }

    #[test]
    fn a_grant_of_one_role_is_recognized_only_without_further_privileges() {
        let made = "CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'";
        let read = |text: &str| granted_role(text);
        assert_eq!(read("GRANT readers TO \"{{name}}\";"), Some("readers".into()));
        assert_eq!(read(&format!("{made}; GRANT \"readers\" TO \"{{{{name}}}}\"")), Some("readers".into()));
        assert_eq!(read(&format!("{made} NOSUPERUSER NOCREATEDB IN ROLE readers;")), Some("readers".into()));
        let more = format!("{made}; GRANT SELECT ON ALL TABLES IN SCHEMA public TO \"{{{{name}}}}\";");
        assert_eq!((read(&more), read(made), read("DROP TABLE orders")), (None, None, None));
        assert_eq!(read(&format!("{made} SUPERUSER; GRANT readers TO \"{{{{name}}}}\"")), None);
        let mysql = "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT readers TO '{{name}}'@'%'";
        assert_eq!(read(mysql), Some("readers".into()));
    }
}
