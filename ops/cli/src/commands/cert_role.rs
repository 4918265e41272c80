//! `holdfast cert-role`: maps TLS client certificates to policies.

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use super::grants;
use crate::{
    exit::{ErrorContext, Failure},
    output::table,
    settings::Session,
};

/// Certificate roles.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Set which client certificates can log in, and with which policies. The nodes need `tls.client_ca`.
    #[command(after_help = "Examples:
  holdfast cert-role put ci --san-glob '*.ci.example.org' --policy deploy --ttl 20m
  holdfast cert-role put backup --common-name backup.example.org --role backup")]
    Put {
        /// Name of the role; the audit log records its logins as cert/NAME/….
        name: String,
        /// Match certificates with this subject alternative name; * matches one label or part of it.
        #[arg(long = "san-glob", value_name = "NAME", value_delimiter = ',')]
        san_globs: Vec<String>,
        /// Match certificates with this common name.
        #[arg(long = "common-name", value_name = "NAME", value_delimiter = ',')]
        common_names: Vec<String>,
        #[command(flatten)]
        grants: grants::GrantArgs,
    },
    /// List certificate roles.
    #[command(after_help = "Examples:\n  holdfast cert-role list")]
    List,
    /// Delete a certificate role, and revoke the tokens of its logins.
    #[command(after_help = "Examples:\n  holdfast cert-role delete ci")]
    Delete {
        /// The name.
        name: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        match self {
            Command::Put { name, san_globs, common_names, grants } => {
                let grants = Some(grants.into());
                let role = v1::CertRole { name: name.clone(), san_globs, common_names, grants, ..Default::default() };
                let saved = client.cert_roles().put(role).await.context(|| format!("write certificate role {name}"))?;
                print_warnings(session, [&saved]);
                session.out.done(&to_json(&saved), &format!("wrote certificate role {name}"))
            }
            Command::List => {
                let response = client.cert_roles().list(v1::ListCertRolesRequest {}).await;
                let roles = response.context(|| "list the certificate roles".to_owned())?.roles;
                let documents: Vec<_> = roles.iter().map(to_json).collect();
                print_warnings(session, &roles);
                session.out.show(&json!({ "cert_roles": documents }), |out| {
                    let row = |role: &v1::CertRole| {
                        let names = grants::names(role.grants.as_ref());
                        [role.name.clone(), role.san_globs.join(","), role.common_names.join(","), names]
                    };
                    table::rows(out, &["ROLE", "NAMES", "COMMON NAMES", "POLICIES"], roles.iter().map(row))
                })
            }
            Command::Delete { name } => {
                let request = v1::CertRoleRequest { name: name.clone() };
                let deleted = client.cert_roles().delete(request).await.context(|| format!("delete certificate role {name}"))?;
                session.out.done(&json!({ "name": name, "index": deleted.index }), &format!("deleted certificate role {name}"))
            }
        }
    }
}

/// Prints the server's warnings about roles, such as patterns that may match unintended certificates.
fn print_warnings<'a>(session: &Session, roles: impl IntoIterator<Item = &'a v1::CertRole>) {
    for role in roles {
        role.warnings.iter().for_each(|warning| session.out.warn(&format!("certificate role {}: {warning}", role.name)));
    }
}

fn to_json(role: &v1::CertRole) -> Value {
    json!({
        "name": role.name,
        "san_globs": role.san_globs,
        "common_names": role.common_names,
        "warnings": role.warnings,
        "grants": grants::to_json(role.grants.as_ref()),
    })
}
