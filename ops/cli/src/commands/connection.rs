//! `holdfast connection`: manages connections to rotation targets, such as databases.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use super::resolve_in;
use crate::{
    commands::offboard,
    exit::{ErrorContext, Exit, Failure},
    input,
    output::{table, time},
    resolver::Purpose,
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast connection put orders-db -e production --kind postgres --address db:5432 --database orders --admin db/admin
  holdfast connection put cache -e production --kind redis --address cache:6379 --admin cache/admin --remote-ca redis-ca.pem
  holdfast connection put crm -e production --kind webhook --address https://hooks.example.com/rotate --admin crm/hook
  holdfast connection put mail -e production --kind key-webhook --address https://hooks.example.com/mail --admin mail/hook
  holdfast connection put iam -e production --kind aws-iam --address https://iam.amazonaws.com --admin aws/rotator

The admin secret has the fields username and password. It is optional for a webhook, where its password signs the requests.
A key-webhook requires that password. For aws-iam, the fields are access_key_id and secret_access_key.";

/// Subcommands of `holdfast connection`.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create or update a connection. A node tests the admin login first.
    Put(Box<Put>),
    /// Test the admin login and show missing privileges; exits 6 if any are missing. After a restore, this also unpauses the connection.
    #[command(after_help = "Examples:\n  holdfast connection check orders-db -e production")]
    Check {
        /// The name.
        name: String,
    },
    /// List the connections of an environment.
    #[command(
        after_help = "Examples:\n  holdfast connection list -e production\n  holdfast connection list -e production -o json"
    )]
    List,
    /// Delete a connection that no schedule uses. The rotation target itself is not changed.
    #[command(after_help = "Examples:\n  holdfast connection delete orders-db -e production")]
    Delete {
        /// The name.
        name: String,
    },
}

/// Arguments of `holdfast connection put`: the rotation target, and the admin credentials that Holdfast uses for it.
#[derive(Args)]
#[command(after_help = PUT_EXAMPLES)]
pub(crate) struct Put {
    /// Name of the connection, such as orders-db.
    name: String,
    /// postgres, mysql (MariaDB too), redis or webhook; key-webhook or aws-iam for a target that issues keys.
    #[arg(long)]
    kind: String,
    /// The server's host:port, or the URL of a webhook or of IAM, without a password. List replicas after the primary, separated by commas.
    #[arg(long, value_name = "HOST:PORT")]
    address: String,
    /// The database to log in to (default: the server's own).
    #[arg(long)]
    database: Option<String>,
    /// Path of the secret with the admin credentials, in the same environment.
    #[arg(long, value_name = "PATH")]
    admin: Option<String>,
    /// CA certificates (PEM) for verifying the server (default: those that the nodes trust).
    #[arg(long = "remote-ca", value_name = "FILE", conflicts_with = "no_tls")]
    ca: Option<PathBuf>,
    /// Verify only the CA, not the host name. For a database with a CA of its own, as in Cloud SQL.
    #[arg(long, requires = "ca", conflicts_with = "no_tls")]
    verify_ca: bool,
    /// Disable TLS; passwords are then sent unencrypted.
    #[arg(long)]
    no_tls: bool,
    /// Store the connection without testing the login, for a server that does not exist yet. Run `connection check` later.
    #[arg(long = "force")]
    unchecked: bool,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(put) => put.run(session).await,
            Command::Check { name } => check(session, name).await,
            Command::List => list(session).await,
            Command::Delete { name } => delete(session, name).await,
        }
    }
}

impl Put {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let environment = session.environment()?;
        let ca_pem = self.ca.as_deref().map(input::read_pem).transpose()?;
        let client = session.client().await?;
        let admin = match &self.admin {
            Some(path) => resolve_in(session, &client, &environment, path, Purpose::Lookup).await?,
            None => String::new(),
        };
        let connection = v1::Connection {
            environment,
            name: self.name.clone(),
            kind: self.kind,
            address: self.address,
            database: self.database.unwrap_or_default(),
            tls_off: self.no_tls,
            verify_ca: self.verify_ca,
            ca_pem: ca_pem.map(|text| text.to_string()).unwrap_or_default(),
            admin,
            unchecked: self.unchecked,
            ..Default::default()
        };
        let connection = client.connections().put(connection).await.context(|| format!("connect {}", self.name))?;
        connection.warnings.iter().for_each(|warning| session.out.warn(warning));
        let name = &connection.name;
        let version = connection.version;
        let message = if connection.is_paused {
            format!("connection {name} is at v{version}, and is not used until `holdfast connection check {name}` passes")
        } else {
            let credentials = if matches!(connection.kind(), Some(v1::ConnectionKind::KeyWebhook | v1::ConnectionKind::AwsIam)) {
                "keys"
            } else {
                "passwords"
            };
            format!(
                "connection {name} is at v{version}; use `holdfast rotate schedule create --connection {name}` to rotate {credentials} there"
            )
        };
        session.out.done(&to_json(&connection), &message)
    }
}

async fn check(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::ConnectionRequest { environment: session.environment()?, name: name.clone() };
    let response = session.client().await?.connections().check(request).await;
    let response = response.context(|| format!("check the connection {name}"))?;
    let body = json!({ "name": name, "missing": response.missing, "index": response.index });
    response.warnings.iter().for_each(|warning| session.out.warn(warning));
    if response.missing.is_empty() && !response.warnings.is_empty() {
        return session.out.done(&body, &format!("the admin login to {name} works, but see the warnings"));
    }
    if response.missing.is_empty() {
        return session.out.done(&body, &format!("the admin login to {name} works, and no privilege is missing"));
    }
    session
        .out
        .show(&body, |out| table::rows(out, &["MISSING"], response.missing.iter().map(|privilege| [privilege.clone()])))?;
    Err(Failure::silent(Exit::Conflict))
}

async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::ListConnectionsRequest { environment: environment.clone() };
    let response = session.client().await?.connections().list(request).await;
    let response = response.context(|| format!("list the connections of {environment}"))?;
    let connections: Vec<_> = response.connections.iter().map(to_json).collect();
    session.out.show(&json!({ "connections": connections, "index": response.index }), |out| {
        let row = |connection: &v1::Connection| {
            let tls = if connection.tls_off {
                "off"
            } else if connection.verify_ca {
                "CA only"
            } else {
                "on"
            };
            let state = if connection.is_paused { "waits for a check" } else { "in use" };
            [
                connection.name.clone(),
                connection.kind.clone(),
                connection.address.clone(),
                connection.database.clone(),
                tls.to_owned(),
                connection.admin.clone(),
                state.to_owned(),
                offboard::format_owner(&connection.owner, &connection.owner_state),
            ]
        };
        let titles = ["NAME", "KIND", "ADDRESS", "DATABASE", "TLS", "ADMIN", "STATE", "OWNER"];
        table::rows(out, &titles, response.connections.iter().map(row))
    })
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::ConnectionRequest { environment: session.environment()?, name: name.clone() };
    let response = session.client().await?.connections().delete(request).await;
    let response = response.context(|| format!("delete the connection {name}"))?;
    session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted the connection {name}"))
}

fn to_json(connection: &v1::Connection) -> Value {
    json!({
        "environment": connection.environment,
        "name": connection.name,
        "kind": connection.kind,
        "address": connection.address,
        "database": connection.database,
        "tls_off": connection.tls_off,
        "verify_ca": connection.verify_ca,
        "ca_pem": connection.ca_pem,
        "admin": connection.admin,
        "is_paused": connection.is_paused,
        "version": connection.version,
        "updated": time::utc(connection.updated_at_ms),
        "owner": connection.owner,
        "owner_state": connection.owner_state,
        "updated_by": connection.updated_by,
    })
}
