//! What membership does not pass on to the second of two alternating users: attributes, limits, and settings that need a superuser.

use super::roles::IS_COPYABLE;
use super::session::Session;
use super::{name, text};
use crate::TargetError;

/// Attributes and their columns in `pg_roles`. All but `REPLICATION` also take effect through `SET role`.
const ATTRIBUTES: [(&str, &str); 5] = [
    ("SUPERUSER", "rolsuper"),
    ("REPLICATION", "rolreplication"),
    ("BYPASSRLS", "rolbypassrls"),
    ("CREATEDB", "rolcreatedb"),
    ("CREATEROLE", "rolcreaterole"),
];

/// A row of `pg_roles`. The default is that of a new role.
#[derive(Default)]
struct Role {
    attributes: Vec<&'static str>,
    connection_limit: Option<String>,
    /// `None` unless it is a finite time in the future.
    valid_until: Option<String>,
}

/// The statement that gives `user`, which need not exist yet, the attributes and limits of `first`; empty if they are equal.
pub(super) async fn copy_attributes(session: &Session, user: &str, first: &str) -> Result<String, TargetError> {
    let current = load_role(session, user).await?;
    let template = load_role(session, first).await?;
    let administrator = load_role(session, session.user()).await?;
    let mut options = String::new();
    for (attribute, _) in ATTRIBUTES {
        let may_grant = administrator.has("SUPERUSER")
            || if session.needs_admin_option() { administrator.has(attribute) } else { attribute.starts_with("CREATE") };
        match (current.has(attribute), template.has(attribute)) {
            (true, false) => options += &format!(" NO{attribute}"),
            (false, true) if may_grant => options += &format!(" {attribute}"),
            (false, true) if attribute == "REPLICATION" => return Err(TargetError::Refused(session.replication_problem(first))),
            _ => {}
        }
    }
    if current.connection_limit != template.connection_limit {
        options += &format!(" CONNECTION LIMIT {}", template.connection_limit.as_deref().unwrap_or("-1"));
    }
    if current.valid_until != template.valid_until {
        options += &format!(" VALID UNTIL {}", text(template.valid_until.as_deref().unwrap_or("infinity")));
    }
    Ok(if options.is_empty() { options } else { format!("ALTER ROLE {}{options};", name(user)) })
}

/// Refuses if `first` has a setting that `user` lacks and that the administrator cannot copy, such as `log_statement`.
pub(super) async fn check_settings(session: &Session, user: &str, first: &str, exists: bool) -> Result<(), TargetError> {
    let query_for = |role: &str| {
        format!(
            "SELECT o.setdatabase, split_part(c, '=', 1) AS name, c FROM pg_roles r JOIN pg_db_role_setting o ON o.setrole = r.oid, \
             unnest(o.setconfig) c WHERE r.rolname = {}",
            text(role)
        )
    };
    let query = format!(
        "SELECT DISTINCT s.name FROM ({} EXCEPT {}) s WHERE NOT {IS_COPYABLE} ORDER BY 1",
        query_for(first),
        query_for(user)
    );
    let rows = session.query(&query, "show the settings of its users").await?;
    let settings: Vec<&str> = rows.iter().filter_map(|row| row.get(0)).collect();
    if settings.is_empty() {
        return Ok(());
    }
    let mut create = String::new();
    if !exists {
        create = format!("CREATE ROLE {} IN ROLE {}; ", name(user), name(first));
        if session.needs_admin_option() {
            create += &format!("{}; ", session.admin_option_sql(user));
        }
    }
    Err(TargetError::Refused(format!(
        "{first} has settings that only a superuser can copy to {user}: {}. As a superuser, run `{create}ALTER ROLE {} SET …` with the same values",
        settings.join(", "),
        name(user)
    )))
}

impl Role {
    fn has(&self, attribute: &str) -> bool {
        self.attributes.contains(&attribute)
    }
}

async fn load_role(session: &Session, user: &str) -> Result<Role, TargetError> {
    let query = format!(
        "SELECT nullif(rolconnlimit, -1), CASE WHEN rolvaliduntil > now() AND isfinite(rolvaliduntil) THEN rolvaliduntil END, {} \
         FROM pg_roles WHERE rolname = {}",
        ATTRIBUTES.map(|(_, column)| column).join(", "),
        text(user)
    );
    let rows = session.query(&query, "show the attributes of its users").await?;
    let Some(row) = rows.first() else { return Ok(Role::default()) };
    let attributes = ATTRIBUTES.iter().filter(|(_, column)| row.get(*column) == Some("t")).map(|(attribute, _)| *attribute);
    Ok(Role {
        attributes: attributes.collect(),
        connection_limit: row.get(0).map(str::to_owned),
        valid_until: row.get(1).map(str::to_owned),
    })
}
