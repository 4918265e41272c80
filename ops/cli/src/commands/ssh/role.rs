//! `holdfast ssh role`.

use clap::{Args, Subcommand};
use proto_client::v1::{self, ssh_role::Gives};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

/// Certificates are backdated, as in the Vault API, for hosts with a slow clock.
const BACKDATE_MS: u64 = 30_000;

/// The roles of an environment.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a role, or replace all settings of one.
    Put(Put),
    /// List the roles.
    #[command(after_help = "Examples:\n  holdfast ssh role list")]
    List,
    /// Delete a role. Its certificates stay valid.
    #[command(after_help = "Examples:\n  holdfast ssh role delete deploy")]
    Delete {
        /// Name of the role.
        name: String,
    },
}

/// What a role allows.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast ssh role put deploy --user deploy --ttl 10m --max-ttl 1h
  holdfast ssh role put hosts --domain example.org --ttl 30d")]
pub(crate) struct Put {
    /// Name of the role.
    name: String,
    /// Sign user keys for these accounts. The first is the default.
    #[arg(long, value_name = "NAME", value_delimiter = ',', required_unless_present = "domain")]
    user: Vec<String>,
    /// Sign host keys for these names and those below them.
    #[arg(long, value_name = "NAME", value_delimiter = ',', conflicts_with = "user")]
    domain: Vec<String>,
    /// The extensions of user certificates, such as permit-port-forwarding.
    #[arg(long, value_name = "NAME", value_delimiter = ',', default_value = "permit-pty", conflicts_with = "domain")]
    extension: Vec<String>,
    /// Default lifetime of a certificate.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, default_value = "1h")]
    ttl: u64,
    /// Longest lifetime that can be requested (default: that of --ttl).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    max_ttl: Option<u64>,
}

impl Command {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let environment = session.environment()?;
        let client = session.client().await?;
        match self {
            Command::Put(put) => {
                let role = client.ssh().put_role(put.into_role(environment)).await.context(|| "write the role".to_owned())?;
                session.out.done(&to_json(&role), &format!("wrote the role {}", role.name))
            }
            Command::List => {
                let request = v1::ListSshRolesRequest { environment, prefix: String::new() };
                let roles = client.ssh().list_roles(request).await.context(|| "list the roles".to_owned())?.roles;
                let row = |role: &v1::SshRole| {
                    [role.name.clone(), role.default_user.clone(), role.users.join(", "), domains(role).join(", ")]
                };
                session.out.show(&json!({ "roles": roles.iter().map(to_json).collect::<Vec<_>>() }), |out| {
                    table::rows(out, &["ROLE", "DEFAULT USER", "USERS", "DOMAINS"], roles.iter().map(row))
                })
            }
            Command::Delete { name } => {
                let request = v1::SshRoleRequest { environment, name: name.clone() };
                client.ssh().delete_role(request).await.context(|| format!("delete the role {name}"))?;
                session.out.done(&json!({ "name": name }), &format!("deleted the role {name}"))
            }
        }
    }
}

impl Put {
    fn into_role(self, environment: String) -> v1::SshRole {
        let for_hosts = !self.domain.is_empty();
        let allowed: Vec<String> = self.extension.into_iter().filter(|name| !for_hosts && !name.is_empty()).collect();
        let defaults = allowed.iter().map(|name| (name.clone(), String::new())).collect();
        let settings = v1::SshCertificateTerms {
            for_users: !for_hosts,
            for_hosts,
            domains: self.domain,
            bare_domains: for_hosts,
            subdomains: for_hosts,
            ttl_ms: self.ttl,
            ttl_ms_max: self.max_ttl.unwrap_or(self.ttl),
            backdate_ms: BACKDATE_MS,
            extensions: Some(v1::SshOptions { usual: defaults, allowed }),
            ..Default::default()
        };
        let default_user = self.user.first().filter(|name| *name != "*").cloned().unwrap_or_default();
        v1::SshRole {
            environment,
            name: self.name,
            default_user,
            users: self.user,
            gives: Some(Gives::Certificates(settings)),
            ..Default::default()
        }
    }
}

fn domains(role: &v1::SshRole) -> &[String] {
    if let Some(Gives::Certificates(settings)) = &role.gives { &settings.domains } else { &[] }
}

fn to_json(role: &v1::SshRole) -> Value {
    json!({ "name": role.name, "default_user": role.default_user, "users": role.users, "domains": domains(role) })
}
