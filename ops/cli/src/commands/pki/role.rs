//! `holdfast pki role`.

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

/// The roles of a CA.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a role, or replace all settings of one.
    Put(Put),
    /// List the roles of a CA.
    #[command(after_help = "Examples:\n  holdfast pki role list web")]
    List {
        /// Name of the CA.
        authority: String,
    },
    /// Delete a role. Its certificates stay valid.
    #[command(after_help = "Examples:\n  holdfast pki role delete web server")]
    Delete {
        /// Name of the CA.
        authority: String,
        /// Name of the role.
        name: String,
    },
}

/// What a role allows.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast pki role put web server --domain example.org --subdomains")]
pub(crate) struct Put {
    /// Name of the CA.
    authority: String,
    /// Name of the role.
    name: String,
    /// Allow these DNS names.
    #[arg(long, value_name = "NAME", value_delimiter = ',', required = true)]
    domain: Vec<String>,
    /// Also allow the names below them, except wildcards.
    #[arg(long)]
    subdomains: bool,
    /// Also allow any IP address.
    #[arg(long)]
    ips: bool,
    /// Which side of a TLS connection may use the certificates.
    #[arg(long, default_value = "server", value_parser = ["server", "client", "both"])]
    usage: String,
    /// Default lifetime of a certificate.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, default_value = "30d")]
    ttl: u64,
    /// Longest lifetime that can be requested (default: that of --ttl).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    max_ttl: Option<u64>,
    /// The key type.
    #[arg(long = "type", value_name = "TYPE", default_value = "ec", value_parser = ["ec", "rsa", "ed25519"])]
    kind: String,
}

impl Command {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let environment = session.environment()?;
        let client = session.client().await?;
        match self {
            Command::Put(put) => {
                let role = client.pki().put_role(put.into_role(environment)).await.context(|| "write the role".to_owned())?;
                session.out.done(&to_json(&role), &format!("wrote the role {} of {}", role.name, role.authority))
            }
            Command::List { authority } => {
                let request = v1::PkiRequest { environment, authority, part: String::new() };
                let roles = client.pki().list_roles(request).await.context(|| "list the roles".to_owned())?.roles;
                let row = |role: &v1::PkiRole| {
                    let domains = if role.any_name { "any".to_owned() } else { role.domains.join(", ") };
                    [role.name.clone(), domains, if role.subdomains { "yes" } else { "no" }.to_owned(), role.purposes.join(", ")]
                };
                session.out.show(&json!({ "roles": roles.iter().map(to_json).collect::<Vec<_>>() }), |out| {
                    table::rows(out, &["ROLE", "DOMAINS", "SUBDOMAINS", "USAGE"], roles.iter().map(row))
                })
            }
            Command::Delete { authority, name } => {
                let request = v1::PkiRoleRequest { environment, authority, name: name.clone() };
                client.pki().delete_role(request).await.context(|| format!("delete the role {name}"))?;
                session.out.done(&json!({ "name": name }), &format!("deleted the role {name}"))
            }
        }
    }
}

impl Put {
    fn into_role(self, environment: String) -> v1::PkiRole {
        let purposes = [(self.usage != "client").then_some("ServerAuth"), (self.usage != "server").then_some("ClientAuth")];
        let is_rsa = v1::KeyFamily::parse(&self.kind) == Some(v1::KeyFamily::Rsa);
        let key_usages = [Some("DigitalSignature"), is_rsa.then_some("KeyEncipherment")];
        let [purposes, key_usages] = [purposes, key_usages].map(|names| names.into_iter().flatten().map(str::to_owned).collect());
        v1::PkiRole {
            environment,
            authority: self.authority,
            name: self.name,
            domains: self.domain,
            bare_domains: true,
            subdomains: self.subdomains,
            hosts_only: true,
            ips: self.ips,
            r#type: self.kind,
            key_usages,
            purposes,
            ttl_ms: self.ttl,
            ttl_ms_max: self.max_ttl.unwrap_or(self.ttl),
            ..Default::default()
        }
    }
}

fn to_json(role: &v1::PkiRole) -> Value {
    json!({
        "name": role.name,
        "domains": role.domains,
        "subdomains": role.subdomains,
        "any_name": role.any_name,
        "ips": role.ips,
        "purposes": role.purposes,
        "type": role.r#type,
        "ttl_ms": role.ttl_ms,
        "ttl_ms_max": role.ttl_ms_max,
    })
}
