//! Reads role membership, and builds the SQL that makes one user inherit from another.
//!
//! The second user is a member of the first and acts as it (`SET role`). So it gets each privilege of the first as soon as that
//! is granted, and the objects that it creates belong to the first.

use postgres_protocol::password::scram_sha_256;
use tokio_postgres::SimpleQueryRow;

use super::session::Session;
use super::{name, text};
use crate::{Login, TargetError};

/// Begins a change with short timeouts. Once Holdfast has stopped waiting, it may have moved on to another password.
const BEGIN_WITH_TIMEOUT: &str = "BEGIN; SET LOCAL statement_timeout = '4s'; SET LOCAL lock_timeout = '4s';";
/// The timeout in `BEGIN_WITH_TIMEOUT`.
const LOCK_SECONDS_MAX: u32 = 4;
/// The server rejects a change that is delayed for this long.
const DELAY_SECONDS_MAX: u32 = 3;
const _: () = assert!(((DELAY_SECONDS_MAX + LOCK_SECONDS_MAX) as u64) < TargetError::SETTLE_TIME.as_secs());

/// Whether the administrator may give another role the setting `s.name`.
pub(super) const IS_COPYABLE: &str = "(s.name = 'role' OR strpos(s.name, '.') > 0 AND current_setting('is_superuser') = 'on' \
    OR EXISTS (SELECT FROM pg_settings p WHERE p.name = s.name \
    AND (p.context = 'user' OR p.context = 'superuser' AND current_setting('is_superuser') = 'on')))";

/// The state of a user, and its relation to the template role whose privileges it should have.
pub(super) struct RoleState {
    user: String,
    /// The server's Unix time at the query, in seconds.
    queried_at: String,
    /// Whether the user may log in. `None`: it does not exist.
    pub(super) can_log_in: Option<bool>,
    /// Whether its `VALID UNTIL` has passed.
    pub(super) has_expired: bool,
    /// The user is a member of the template role, directly or not.
    is_member: bool,
    /// The template role is a member of the user, directly or not.
    pub(super) is_parent: bool,
}

impl RoleState {
    pub(super) async fn load(session: &Session, user: &str, template: Option<&str>) -> Result<RoleState, TargetError> {
        let query = format!(
            "WITH RECURSIVE own AS (SELECT oid, rolcanlogin, rolvaliduntil < now() AS expired FROM pg_roles WHERE rolname = {}), \
             model AS (SELECT oid FROM pg_roles WHERE rolname = {}), \
             above(start, role) AS (SELECT oid, oid FROM own UNION SELECT oid, oid FROM model \
             UNION SELECT above.start, m.roleid FROM above JOIN pg_auth_members m ON m.member = above.role) \
             SELECT (SELECT rolcanlogin FROM own), (SELECT expired FROM own), (SELECT true FROM model), \
             EXISTS (SELECT FROM above, own, model WHERE start = own.oid AND role = model.oid), \
             EXISTS (SELECT FROM above, own, model WHERE start = model.oid AND role = own.oid), \
             extract(epoch FROM clock_timestamp())",
            text(user),
            text(template.unwrap_or_default()),
        );
        let rows = session.query(&query, "show its users").await?;
        let flag = |index: usize| rows.first().and_then(|row| row.get(index)).map(|value| value == "t");
        let state = RoleState {
            user: user.to_owned(),
            queried_at: rows.first().and_then(|row| row.get(5)).unwrap_or_default().to_owned(),
            can_log_in: flag(0),
            has_expired: flag(1) == Some(true),
            is_member: flag(3) == Some(true),
            is_parent: flag(4) == Some(true),
        };
        match template {
            Some(template) if flag(2).is_none() => Err(TargetError::Refused(format!(
                "role {template} does not exist, so its privileges cannot be granted to {user}: run `CREATE ROLE {}`",
                name(template)
            ))),
            _ => Ok(state),
        }
    }

    /// Whether the user can alternate with the template role: it does not exist, or it is `NOLOGIN` and one is a member of the
    /// other.
    pub(super) fn can_alternate(&self) -> bool {
        self.can_log_in.is_none_or(|may_log_in| !may_log_in && (self.is_member || self.is_parent))
    }

    /// Returns SQL that begins a transaction, and aborts it with a division by zero if it arrives too late.
    pub(super) fn begin_sql(&self) -> String {
        let queried_at = text(&self.queried_at);
        let unblock = unblock_sql(&self.user);
        format!(
            "{BEGIN_WITH_TIMEOUT}{unblock}SELECT 1 / (extract(epoch FROM clock_timestamp()) < {queried_at}::numeric + {DELAY_SECONDS_MAX})::int;"
        )
    }

    /// Returns SQL that sets the password and enables login, creating the user if needed.
    pub(super) fn password_sql(&self, login: &Login, until: Option<&str>) -> String {
        let user = name(&self.user);
        let prefix = match self.can_log_in {
            None => format!("CREATE ROLE {user} LOGIN"),
            Some(false) => format!("ALTER ROLE {user} LOGIN"),
            // Without privileges, users can change their own password but not `LOGIN`.
            Some(true) => format!("ALTER ROLE {user}"),
        };
        let until = until.map(|until| format!(" VALID UNTIL {}", text(until))).unwrap_or_default();
        format!("{prefix} PASSWORD {}{until};", text(&scram_sha_256(login.password.expose())))
    }

    /// Returns SQL that gives the user the privileges and settings of `template`.
    pub(super) async fn inherit_sql(&self, session: &Session, user: &str, template: &str) -> Result<String, TargetError> {
        // Of two alternating users, the parent inherits nothing from its member.
        if self.is_parent {
            return Ok(String::new());
        }
        let grant = if self.is_member { String::new() } else { format!("GRANT {} TO {};", name(template), name(user)) };
        Ok(grant + &copy_settings_sql(session, user, template).await?)
    }
}

/// Returns SQL that terminates the sessions whose locks block changes to `user`.
///
/// A user can run `BEGIN; ALTER ROLE` on itself and never commit. That locks the role, so a thief could block the change of a stolen password.
/// The statement never ends sessions of superusers, or of users with `CREATEROLE`.
pub(super) fn unblock_sql(user: &str) -> String {
    format!(
        "SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a, pg_roles u \
         WHERE u.rolname = {} AND pg_has_role(a.usesysid, u.oid, 'MEMBER') AND a.pid <> pg_backend_pid() \
         AND NOT EXISTS (SELECT FROM pg_roles s WHERE (s.rolsuper OR s.rolcreaterole) AND pg_has_role(a.usesysid, s.oid, 'MEMBER')) \
         AND a.pid IN (SELECT pid FROM pg_locks WHERE mode = 'RowExclusiveLock' \
         AND relation IN ('pg_authid'::regclass, 'pg_db_role_setting'::regclass, 'pg_auth_members'::regclass));",
        text(user)
    )
}

/// Returns SQL that copies the `ALTER ROLE … SET` settings of `template`, which members do not inherit.
///
/// Some settings need a superuser, including all with a dot in their name. Other administrators leave those unchanged.
async fn copy_settings_sql(session: &Session, user: &str, template: &str) -> Result<String, TargetError> {
    let action = "show the settings of its users";
    let query_for = |role: &str| {
        format!(
            "SELECT d.datname, s.name, s.value, CASE WHEN s.name <> 'role' THEN current_setting(s.name, true) END \
             FROM pg_roles r JOIN pg_db_role_setting o ON o.setrole = r.oid LEFT JOIN pg_database d ON d.oid = o.setdatabase, \
             LATERAL (SELECT split_part(c, '=', 1) AS name, substr(c, strpos(c, '=') + 1) AS value FROM unnest(o.setconfig) c) s \
             WHERE r.rolname = {} AND {IS_COPYABLE}",
            text(role)
        )
    };
    let current = session.query(&query_for(user), action).await?;
    let wanted = session.query(&query_for(template), action).await?;
    let mut sql = String::new();
    let mut prefixes: Vec<String> = current.iter().map(|row| alter_role(user, row)).collect();
    prefixes.dedup();
    for prefix in prefixes {
        sql += &format!("{prefix} RESET ALL;");
    }
    let active_role = wanted.iter().find(|row| row.get(1) == Some("role")).and_then(|row| row.get(2)).unwrap_or(template);
    sql += &format!("ALTER ROLE {} SET role = {};", name(user), text(active_role));
    for row in wanted.iter().filter(|row| row.get(1) != Some("role")) {
        let setting = row.get(1).unwrap_or_default();
        let value = row.get(2).unwrap_or_default();
        // Pass the value as a string literal, because `template` may control it. The function is schema-qualified, because the
        // setting may be the search path.
        let set_config = |value: &str| format!("SELECT pg_catalog.set_config({}, {}, true);", text(setting), text(value));
        let quoted = setting.split('.').map(name).collect::<Vec<_>>().join(".");
        sql += &format!(
            "{}{} SET {quoted} FROM CURRENT;{}",
            set_config(value),
            alter_role(user, row),
            set_config(row.get(3).unwrap_or_default())
        );
    }
    Ok(sql)
}

/// Returns the `ALTER ROLE` prefix for a setting's scope: one database or all.
fn alter_role(user: &str, row: &SimpleQueryRow) -> String {
    let database = row.get(0).map(|database| format!(" IN DATABASE {}", name(database))).unwrap_or_default();
    format!("ALTER ROLE {}{database}", name(user))
}
