//! `holdfast connection`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use super::within;
use crate::{
    exit::{Doing, Exit, Failure},
    input,
    output::{table, time},
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast connection put orders-db -e production --kind postgres --address db:5432 --database orders --admin db/admin
  holdfast connection put cache -e production --kind redis --address cache:6379 --admin cache/admin --ca redis-ca.pem
  holdfast connection put crm -e production --kind webhook --address https://hooks.example.com/rotate --admin crm/hook

The administrator's secret has the fields username and password. A webhook needs none; the password of its secret signs the calls.";

/// Outside systems.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Make a connection, or change the one of this name. A node logs in there first.
    Put(Box<Put>),
    /// Log in there now, and show which rights are missing; the exit code is 6 where some are. After a restore it lets the connection
    /// be used again.
    #[command(after_help = "Examples:\n  holdfast connection check orders-db -e production")]
    Check {
        /// Its name.
        name: String,
    },
    /// List the connections of an environment.
    #[command(
        after_help = "Examples:\n  holdfast connection list -e production\n  holdfast connection list -e production -o json"
    )]
    List,
    /// Delete a connection that no schedule uses. Nothing changes in the outside system.
    #[command(after_help = "Examples:\n  holdfast connection delete orders-db -e production")]
    Delete {
        /// Its name.
        name: String,
    },
}

/// An outside system, and who Holdfast is there.
#[derive(Args)]
#[command(after_help = PUT_EXAMPLES)]
pub(crate) struct Put {
    /// Its name, such as orders-db.
    name: String,
    /// postgres, mysql (MariaDB too), redis or webhook.
    #[arg(long)]
    kind: String,
    /// Where it is; for a webhook its URL, without a password in it.
    #[arg(long, value_name = "HOST:PORT")]
    address: String,
    /// The database to log in to; the system's own when left out.
    #[arg(long)]
    database: Option<String>,
    /// The secret of the administrator, in the same environment.
    #[arg(long, value_name = "PATH")]
    admin: Option<String>,
    /// Certificates (PEM) that the system's certificate must lead to; those that the nodes trust when left out.
    #[arg(long, value_name = "FILE", conflicts_with = "no_tls")]
    ca: Option<PathBuf>,
    /// Speak without TLS: passwords cross the network in the clear.
    #[arg(long)]
    no_tls: bool,
    /// Keep it without logging in, because the system is not there yet. `connection check` tries it later.
    #[arg(long)]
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
        let ca_pem = self.ca.as_deref().map(input::pem_of).transpose()?;
        let client = session.client().await?;
        let admin = match &self.admin {
            Some(path) => within(&client, &environment, path).await?,
            None => String::new(),
        };
        let connection = v1::Connection {
            environment,
            name: self.name.clone(),
            kind: self.kind,
            address: self.address,
            database: self.database.unwrap_or_default(),
            tls_off: self.no_tls,
            ca_pem: ca_pem.map(|text| text.to_string()).unwrap_or_default(),
            admin,
            unchecked: self.unchecked,
            ..Default::default()
        };
        let connection = client.connections().put(connection).await.doing(|| format!("connect {}", self.name))?;
        connection.warnings.iter().for_each(|warning| session.out.warn(warning));
        let (name, version) = (&connection.name, connection.version);
        let sentence = if connection.is_paused {
            format!("connection {name} is at v{version}, and is not used before `holdfast connection check {name}` has passed")
        } else {
            format!(
                "connection {name} is at v{version}; `holdfast rotate schedule --connection {name}` has passwords changed there"
            )
        };
        session.out.done(&document(&connection), &sentence)
    }
}

async fn check(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::ConnectionRequest { environment: session.environment()?, name: name.clone() };
    let answer = session.client().await?.connections().check(request).await;
    let answer = answer.doing(|| format!("check the connection {name}"))?;
    let body = json!({ "name": name, "missing": answer.missing, "index": answer.index });
    answer.warnings.iter().for_each(|warning| session.out.warn(warning));
    if answer.missing.is_empty() && !answer.warnings.is_empty() {
        return session
            .out
            .done(&body, &format!("{name} lets Holdfast log in, and can rotate only its administrator's own password"));
    }
    if answer.missing.is_empty() {
        return session.out.done(&body, &format!("{name} lets Holdfast in, and no right is missing"));
    }
    session.out.show(&body, |out| table::rows(out, &["MISSING"], answer.missing.iter().map(|right| [right.clone()])))?;
    Err(Failure::told(Exit::Conflict))
}

async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::ListConnectionsRequest { environment: environment.clone() };
    let answer = session.client().await?.connections().list(request).await;
    let answer = answer.doing(|| format!("list the connections of {environment}"))?;
    let connections: Vec<_> = answer.connections.iter().map(document).collect();
    session.out.show(&json!({ "connections": connections, "index": answer.index }), |out| {
        let row = |connection: &v1::Connection| {
            let tls = if connection.tls_off { "off" } else { "on" };
            let state = if connection.is_paused { "waits for a check" } else { "in use" };
            [
                connection.name.clone(),
                connection.kind.clone(),
                connection.address.clone(),
                connection.database.clone(),
                tls.to_owned(),
                connection.admin.clone(),
                state.to_owned(),
            ]
        };
        let titles = ["NAME", "KIND", "ADDRESS", "DATABASE", "TLS", "ADMIN", "STATE"];
        table::rows(out, &titles, answer.connections.iter().map(row))
    })
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::ConnectionRequest { environment: session.environment()?, name: name.clone() };
    let answer = session.client().await?.connections().delete(request).await;
    let answer = answer.doing(|| format!("delete the connection {name}"))?;
    session.out.done(&json!({ "name": name, "index": answer.index }), &format!("deleted the connection {name}"))
}

fn document(connection: &v1::Connection) -> Value {
    json!({
        "environment": connection.environment,
        "name": connection.name,
        "kind": connection.kind,
        "address": connection.address,
        "database": connection.database,
        "tls_off": connection.tls_off,
        "ca_pem": connection.ca_pem,
        "admin": connection.admin,
        "is_paused": connection.is_paused,
        "version": connection.version,
        "updated": time::utc(connection.updated_at_ms),
        "updated_by": connection.updated_by,
    })
}
