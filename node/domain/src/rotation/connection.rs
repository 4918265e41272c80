//! Connections to external systems that hold credentials, such as databases.

use crate::ids::{ConnectionName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The audit log names a connection by this prefix and its name.
pub const CONNECTION_PRINCIPALS: &str = "connection/";

words! {
    /// The protocol of an external system.
    SystemKind, "the kind of a connection" {
        /// PostgreSQL.
        Postgres "postgres",
        /// MariaDB and MySQL.
        Mysql "mysql",
        /// Redis and compatible servers.
        Redis "redis",
        /// A custom HTTP endpoint.
        Webhook "webhook",
        /// A webhook that issues, lists and revokes a vendor's keys.
        KeyWebhook "key-webhook",
        /// The access keys of AWS IAM users.
        AwsIam "aws-iam",
    }
}

impl SystemKind {
    /// Whether the system chooses new values, instead of accepting those that Holdfast generates.
    #[must_use]
    pub fn issues_keys(self) -> bool {
        matches!(self, SystemKind::KeyWebhook | SystemKind::AwsIam)
    }

    /// Whether it is a webhook. Webhooks receive stored values, so they are treated as readers.
    #[must_use]
    pub fn is_webhook(self) -> bool {
        matches!(self, SystemKind::Webhook | SystemKind::KeyWebhook)
    }
}

/// The TLS mode of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SystemTls {
    /// Verifies the server's certificate and name.
    Verified {
        /// The trusted CA certificates, as PEM. If empty, the host's trust store is used.
        authorities: String,
    },
    /// TLS is explicitly disabled.
    Off,
    /// Verifies that one of these CAs signed the server's certificate, but not the server's name.
    CaOnly {
        /// The CA certificates, as PEM.
        authorities: String,
    },
}

impl SystemTls {
    /// The connection's own CA certificates, as PEM. Empty if it has none.
    #[must_use]
    pub fn authorities(&self) -> &str {
        match self {
            SystemTls::Verified { authorities } | SystemTls::CaOnly { authorities } => authorities,
            SystemTls::Off => "",
        }
    }
}

/// An external system, and the admin account that the cluster uses on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// Its name in its environment.
    pub name: ConnectionName,
    /// Its protocol.
    pub kind: SystemKind,
    /// `host:port`, or the URL of a webhook.
    pub address: String,
    /// The database name; empty for the system's default.
    pub database: String,
    /// The TLS mode.
    pub tls: SystemTls,
    /// The secret with the admin user name and password, in the same environment.
    pub admin: Option<SecretPath>,
    /// Starts at 1, and increases with each change.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Who changed it last.
    pub updated_by: PrincipalName,
    /// Set after a restore. The connection makes no external changes until an operator has checked it.
    pub is_paused: bool,
}

impl Connection {
    /// Validates the connection.
    ///
    /// # Errors
    /// If the address, database name or TLS settings are invalid, or a required admin secret is not named.
    pub fn check(&self) -> Result<(), Rejection> {
        let name = &self.name;
        if self.address.len() > limits::ADDRESS_BYTES_MAX || self.database.len() > limits::USER_BYTES_MAX {
            return Err(Rejection::invalid(format!(
                "connection {name}: the address can have at most {} bytes, and the database name at most {}",
                limits::ADDRESS_BYTES_MAX,
                limits::USER_BYTES_MAX
            )));
        }
        if [&self.address, &self.database].into_iter().any(|text| text.contains(char::is_control)) {
            return Err(Rejection::invalid(format!("connection {name}: the address must be a single line")));
        }
        let has_url = self.kind.is_webhook() || self.kind.issues_keys();
        if matches!(&self.tls, SystemTls::CaOnly { authorities } if authorities.is_empty() || has_url) {
            return Err(Rejection::invalid(format!(
                "connection {name}: verify_ca is only for databases, and needs the server's own CA certificate"
            )));
        }
        if let SystemTls::Verified { authorities } | SystemTls::CaOnly { authorities } = &self.tls {
            let is_pem = authorities.is_empty() || authorities.contains("-----BEGIN CERTIFICATE-----");
            if !is_pem || authorities.len() > limits::CA_BUNDLE_BYTES_MAX || authorities.contains("PRIVATE KEY") {
                return Err(Rejection::invalid(format!(
                    "connection {name}: the CA file must contain only PEM certificates, at most {} bytes, and no private key",
                    limits::CA_BUNDLE_BYTES_MAX
                )));
            }
        }
        if self.kind == SystemKind::Webhook {
            return self.check_url();
        }
        if self.admin.is_none() {
            return Err(Rejection::invalid(format!(
                "connection {name}: name the secret that holds the admin credentials (admin)"
            )));
        }
        if self.kind.issues_keys() {
            if !self.database.is_empty() {
                return Err(Rejection::invalid(format!("connection {name}: {} has no database; omit it", self.kind.word())));
            }
            return self.check_url();
        }
        let (primary, replicas) = self.servers();
        let mut seen = BTreeSet::new();
        for server in std::iter::once(primary).chain(replicas) {
            self.check_server(server)?;
            if !seen.insert(server) {
                return Err(Rejection::invalid(format!("connection {name}: the address lists a server twice")));
            }
        }
        Ok(())
    }

    /// The address of the primary, and those of its read replicas. Only PostgreSQL and MySQL have any.
    #[must_use]
    pub fn servers(&self) -> (&str, Vec<&str>) {
        match self.address.split_once(',').filter(|_| matches!(self.kind, SystemKind::Postgres | SystemKind::Mysql)) {
            Some((primary, replicas)) => (primary.trim(), replicas.split(',').map(str::trim).collect()),
            None => (self.address.as_str(), Vec::new()),
        }
    }

    fn check_server(&self, server: &str) -> Result<(), Rejection> {
        let name = &self.name;
        let port = server.rsplit_once(':').filter(|(host, _)| !host.is_empty() && !host.contains(['/', ' ', '@']));
        match port.and_then(|(_, port)| port.parse::<u16>().ok()) {
            Some(1..) => Ok(()),
            _ => {
                Err(Rejection::invalid(format!("connection {name}: the address must be host:port, such as db.example.org:5432")))
            }
        }
    }

    /// The address is recorded in the journal, so it must not contain a password.
    fn check_url(&self) -> Result<(), Rejection> {
        let scheme = if self.tls == SystemTls::Off { "http://" } else { "https://" };
        let host = self.address.strip_prefix(scheme).and_then(|rest| rest.split(['/', '?', '#']).next());
        if host.is_some_and(|host| !host.is_empty() && !host.contains(['@', ' '])) {
            return Ok(());
        }
        let name = &self.name;
        Err(Rejection::invalid(format!(
            "connection {name}: the address must start with {scheme} and contain no user or password; requests are signed with \
             the password in the admin secret"
        )))
    }

    pub(crate) fn size_hint(&self) -> usize {
        self.address.len() + self.database.len() + self.tls.authorities().len() + limits::PATH_BYTES_MAX
    }
}
