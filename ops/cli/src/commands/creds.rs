//! `holdfast creds`: dynamic database credentials and their roles.

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::lease;
use crate::{
    exit::{ErrorContext, Failure},
    output::{Format, table, time},
    settings::Session,
};

const CREATE_EXAMPLES: &str = "\
Examples:
  holdfast creds create orders-db -e production
  holdfast creds create orders-db -e production --ttl 15m -o json
  PGPASSWORD=$(holdfast creds create orders-db -o raw)         # the password alone

The user is removed from the database when the lease ends, or when the token that requested it expires or is revoked.";

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast creds role put orders-db -e production --connection orders-db --privileges-of readers
  holdfast creds role put migrations -e production --connection orders-db --privileges-of owner --ttl 10m --max-ttl 1h";

/// Subcommands for dynamic credentials.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a temporary database user. Its password is shown once and not stored.
    #[command(after_help = CREATE_EXAMPLES)]
    Create {
        /// The credentials role; `creds role list` shows them.
        role: String,
        /// Lease TTL, such as 1h (default: the role's).
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        ttl: Option<u64>,
    },
    /// Manage the roles for dynamic credentials.
    #[command(subcommand, visible_alias = "roles")]
    Role(RoleCommand),
}

/// Roles for credentials.
#[derive(Subcommand)]
pub(crate) enum RoleCommand {
    /// Create or update a credentials role.
    Put(Put),
    /// List the credentials roles of an environment.
    #[command(after_help = "Examples:\n  holdfast creds role list -e production")]
    List,
    /// Delete a credentials role. Its existing leases stay valid until they expire.
    #[command(after_help = "Examples:\n  holdfast creds role delete orders-db -e production")]
    Delete {
        /// The name.
        name: String,
    },
}

/// Arguments of `holdfast creds role put`.
#[derive(Args)]
#[command(after_help = PUT_EXAMPLES)]
pub(crate) struct Put {
    /// Name of the role, such as orders-db. Policies address it by the path creds/NAME.
    name: String,
    /// The connection to the database in which users are created.
    #[arg(long, value_name = "NAME")]
    connection: String,
    /// The database role whose privileges the users get; for Redis, another user.
    #[arg(long = "privileges-of", value_name = "ROLE")]
    rights_of: String,
    /// Default lease TTL and renewal period (default: an hour).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl: Option<u64>,
    /// Maximum lease lifetime, renewals included (default: a day).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    max_ttl: Option<u64>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Create { role, ttl } => create(session, role, ttl).await,
            Command::Role(RoleCommand::Put(put)) => put.run(session).await,
            Command::Role(RoleCommand::List) => list(session).await,
            Command::Role(RoleCommand::Delete { name }) => delete(session, name).await,
        }
    }
}

async fn create(session: &Session, role: String, ttl: Option<u64>) -> Result<(), Failure> {
    let request =
        v1::CreateCredentialsRequest { environment: session.environment()?, role: role.clone(), ttl_ms: ttl.unwrap_or(0) };
    session.out.for_secret()?;
    let created = session.client().await?.credentials().create(request).await;
    let created = created.context(|| format!("create credentials for {role}"))?;
    let password = Zeroizing::new(created.password);
    let lease = created.lease.unwrap_or_default();
    if session.out.format() == Format::Raw {
        return session.out.text(&password);
    }
    let document = json!({ "username": created.username, "password": password.as_str(), "lease": lease::to_json(&lease) });
    session.out.show(&document, |out| {
        let facts = [
            ("username", created.username.clone()),
            ("password", password.as_str().to_owned()),
            ("lease", lease.name.clone()),
            ("expires", time::local(lease.expires_at_ms)),
        ];
        table::key_values(out, facts)
    })?;
    session.out.note("the password is shown only once");
    Ok(())
}

impl Put {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let role = v1::CredentialRole {
            environment: session.environment()?,
            name: self.name.clone(),
            connection: self.connection,
            rights_of: self.rights_of,
            ttl_ms: self.ttl.unwrap_or(0),
            ttl_ms_max: self.max_ttl.unwrap_or(0),
            ..Default::default()
        };
        let saved = session.client().await?.credentials().put_role(role).await;
        let saved = saved.context(|| format!("write the credentials role {}", self.name))?;
        let message = format!("the credentials role {} is at v{}", saved.name, saved.version);
        session.out.done(&to_json(&saved), &message)
    }
}

async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::ListCredentialRolesRequest { environment: environment.clone() };
    let response = session.client().await?.credentials().list_roles(request).await;
    let response = response.context(|| format!("list the credentials roles of {environment}"))?;
    let roles: Vec<_> = response.roles.iter().map(to_json).collect();
    session.out.show(&json!({ "roles": roles, "index": response.index }), |out| {
        let row = |role: &v1::CredentialRole| {
            let ttl = time::span(role.ttl_ms);
            let max_ttl = time::span(role.ttl_ms_max);
            [role.name.clone(), role.connection.clone(), role.rights_of.clone(), ttl, max_ttl]
        };
        table::rows(out, &["ROLE", "CONNECTION", "PRIVILEGES OF", "TTL", "MAX TTL"], response.roles.iter().map(row))
    })
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::DeleteCredentialRoleRequest { environment: session.environment()?, name: name.clone() };
    let response = session.client().await?.credentials().delete_role(request).await;
    let response = response.context(|| format!("delete the credentials role {name}"))?;
    response.warning_text(&name).iter().for_each(|warning| session.out.warn(warning));
    session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted the credentials role {name}"))
}

fn to_json(role: &v1::CredentialRole) -> Value {
    json!({
        "environment": role.environment,
        "name": role.name,
        "connection": role.connection,
        "rights_of": role.rights_of,
        "ttl_ms": role.ttl_ms,
        "ttl_ms_max": role.ttl_ms_max,
        "version": role.version,
        "updated": time::utc(role.updated_at_ms),
        "updated_by": role.updated_by,
    })
}
