//! Outside systems that hold credentials, such as databases.

use crate::ids::{ConnectionName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The audit log names a connection by this prefix and its name.
pub const CONNECTION_PRINCIPALS: &str = "connection/";

words! {
    /// What an outside system speaks.
    SystemKind, "the kind of a connection" {
        /// PostgreSQL.
        Postgres "postgres",
        /// MariaDB and MySQL.
        Mysql "mysql",
        /// Redis and its relatives.
        Redis "redis",
        /// A program of somebody's own that is asked over HTTP.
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

    /// Whether stored values are handed to a program, which makes it a reader.
    #[must_use]
    pub fn is_webhook(self) -> bool {
        matches!(self, SystemKind::Webhook | SystemKind::KeyWebhook)
    }
}

/// Whether an outside system shows who it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SystemTls {
    /// Its certificate is signed by one of these authorities, as PEM; empty: by one that the machine trusts.
    Verified {
        /// The authorities.
        authorities: String,
    },
    /// It speaks without TLS, because somebody said so.
    Off,
    /// Its certificate is signed by one of these CAs, and may have any name.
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

/// An outside system, and who the cluster is there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// Its name in its environment.
    pub name: ConnectionName,
    /// What it speaks.
    pub kind: SystemKind,
    /// `host:port`, or the URL of a webhook.
    pub address: String,
    /// Which database; empty: the system's own.
    pub database: String,
    /// Whether it shows who it is.
    pub tls: SystemTls,
    /// The secret with the name and the password of its administrator, in the same environment.
    pub admin: Option<SecretPath>,
    /// Counts changes, from 1.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Who changed it last.
    pub updated_by: PrincipalName,
    /// The cluster came back from a snapshot: nothing outside changes through it before somebody has looked.
    pub is_paused: bool,
}

impl Connection {
    /// Whether it can be kept as it is.
    ///
    /// # Errors
    /// When something in it is too long or no single line.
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

    /// An address stands in the journal: a password in it would, too.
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
