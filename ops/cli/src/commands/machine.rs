//! `holdfast machine`: manages service accounts (AppRole) and their secret ids.

use std::path::PathBuf;

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::{grants, token, unwrap};
use crate::{
    accessor,
    exit::{ErrorContext, Failure},
    output::{Format, table, time},
    risk::{self, Risk},
    settings::Session,
};

/// Machines.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a machine: a service account that logs in with a role id and a secret id.
    #[command(after_help = "Examples:
  holdfast machine create ci --policy deploy --ttl 20m --secret-id-ttl 30d --secret-id-uses 100
  holdfast machine create web --role reader --bind-cidr 10.0.0.0/8")]
    Create {
        /// Name of the machine; the audit log records it as machine/NAME.
        name: String,
        #[command(flatten)]
        grants: grants::GrantArgs,
        /// Lifetime of each secret id (default: until revoked).
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        secret_id_ttl: Option<u64>,
        /// Number of logins that each secret id allows (default: unlimited).
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
        secret_id_uses: Option<u32>,
    },
    /// List machines.
    #[command(after_help = "Examples:\n  holdfast machine list")]
    List,
    /// Replace the policies and limits of the machine's logins, and revoke its tokens; its secret ids stay valid.
    #[command(after_help = "Examples:\n  holdfast machine grant ci --policy deploy,read-config --ttl 20m")]
    Grant {
        /// The name.
        name: String,
        #[command(flatten)]
        grants: grants::GrantArgs,
    },
    /// Delete a machine, its secret ids and its tokens.
    #[command(after_help = "Examples:\n  holdfast machine delete ci --yes")]
    Delete {
        /// The name.
        name: String,
    },
    /// Manage the secret ids with which a machine logs in.
    #[command(subcommand, display_order = 999)]
    SecretId(SecretIdCommand),
}

/// The subcommands of `holdfast machine secret-id`.
#[derive(Subcommand)]
pub(crate) enum SecretIdCommand {
    /// Create a secret id. It is shown once and not stored.
    #[command(after_help = "Examples:
  holdfast machine secret-id create ci --out ci.secret-id
  holdfast machine secret-id create ci --uses 1 --ttl 1h --bind-cidr 10.1.0.0/16
  holdfast machine secret-id create ci --wrap-ttl 5m      prints a single-use token for `holdfast unwrap`")]
    Create {
        /// Name of the machine.
        name: String,
        /// Lifetime of the secret id, at most the machine's limit.
        #[arg(long = "ttl", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        duration: Option<u64>,
        /// Number of logins that it allows, at most the machine's limit.
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
        uses: Option<u32>,
        /// A network from which it can log in, within the machine's networks if it has any (repeatable).
        #[arg(long = "bind-cidr", value_name = "NETWORK")]
        networks: Vec<String>,
        /// Print a single-use wrapping token with this TTL instead.
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, conflicts_with = "out")]
        wrap_ttl: Option<u64>,
        /// Write it to a new private file.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// List the secret ids of a machine by their accessors.
    #[command(after_help = "Examples:\n  holdfast machine secret-id list ci")]
    List {
        /// Name of the machine.
        name: String,
    },
    /// Revoke a secret id.
    #[command(after_help = "Examples:\n  holdfast machine secret-id revoke ci 0198f2c1")]
    Revoke {
        /// Name of the machine.
        name: String,
        /// The accessor, as `machine secret-id list` shows it.
        accessor: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Create { name, grants, secret_id_ttl, secret_id_uses } => {
                let request = v1::CreateMachineRequest {
                    name: name.clone(),
                    grants: Some(grants.into()),
                    secret_id_ttl_ms: secret_id_ttl.unwrap_or(0),
                    secret_id_uses: secret_id_uses.unwrap_or(0),
                };
                let client = session.client().await?;
                let created = client.machines().create(request).await.context(|| format!("create machine {name}"))?;
                session.out.done(&to_json(&created), &format!("created machine {name}; its role id is {}", created.role_id))
            }
            Command::List => list(session).await,
            Command::Grant { name, grants } => {
                let request = v1::SetGrantsRequest { name: name.clone(), grants: Some(grants.into()) };
                let client = session.client().await?;
                let machine = client.machines().set_grants(request).await.context(|| format!("set grants of {name}"))?;
                session.out.done(&to_json(&machine), &format!("changed the grants of machine {name}; its tokens were revoked"))
            }
            Command::Delete { name } => {
                risk::confirm(
                    session,
                    &Risk::Loss(format!("Machine {name}, its secret ids and its tokens will be deleted permanently.")),
                )?;
                let request = v1::MachineRequest { name: name.clone() };
                let response =
                    session.client().await?.machines().delete(request).await.context(|| format!("delete machine {name}"))?;
                session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted machine {name}"))
            }
            Command::SecretId(SecretIdCommand::Create { name, duration, uses, networks, wrap_ttl, out }) => {
                let request = v1::IssueSecretIdRequest {
                    name,
                    ttl_ms: duration.unwrap_or(0),
                    uses: uses.unwrap_or(0),
                    wrap_ttl_ms: wrap_ttl.unwrap_or(0),
                    networks,
                    ..Default::default()
                };
                issue_secret_id(session, request, out).await
            }
            Command::SecretId(SecretIdCommand::List { name }) => list_secret_ids(session, name).await,
            Command::SecretId(SecretIdCommand::Revoke { name, accessor }) => {
                let client = session.client().await?;
                let accessor = accessor::resolve_secret_id(&client, &name, &accessor).await?;
                let request = v1::RevokeSecretIdRequest { name: name.clone(), accessor: accessor.clone() };
                let response = client.machines().revoke_secret_id(request).await;
                let index = response.context(|| format!("revoke secret id {accessor}"))?.index;
                session
                    .out
                    .done(&json!({ "accessor": accessor, "index": index }), &format!("revoked secret id {accessor} of {name}"))
            }
        }
    }
}

async fn issue_secret_id(session: &Session, request: v1::IssueSecretIdRequest, out: Option<PathBuf>) -> Result<(), Failure> {
    let name = request.name.clone();
    let client = session.client().await?;
    let issued = client.machines().issue_secret_id(request).await.context(|| format!("create a secret id for {name}"))?;
    issued.warnings.iter().for_each(|warning| session.out.warn(&format!("the new secret id: {warning}")));
    if let Some(wrapped) = issued.wrapped {
        return unwrap::print_wrap_token(session, wrapped);
    }
    let text = Zeroizing::new(issued.secret_id);
    let details = issued.details.unwrap_or_default();
    if let Some(path) = out {
        token::write_new(&path, &text)?;
        let message = format!("the secret id of {name} is in {} (accessor {})", path.display(), details.accessor);
        return session.out.done(&secret_id_to_json(&details), &message);
    }
    session.out.for_secret()?;
    if session.out.format() == Format::Raw {
        return session.out.text(&text);
    }
    let mut body = secret_id_to_json(&details);
    body["secret_id"] = json!(text.as_str());
    body["role_id"] = json!(issued.role_id);
    session.out.show(&body, |out| {
        writeln!(out, "secret id  {}", text.as_str())?;
        let expires = time::local(details.expires_at_ms);
        table::key_values(
            out,
            [("role id", issued.role_id.clone()), ("accessor", details.accessor.clone()), ("expires", expires)],
        )
    })?;
    session.out.note("the secret id is shown only once");
    Ok(())
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.machines().list(v1::ListMachinesRequest {}).await;
    let machines = response.context(|| "list the machines".to_owned())?.machines;
    let documents: Vec<_> = machines.iter().map(to_json).collect();
    session.out.show(&json!({ "machines": documents }), |out| {
        let row = |machine: &v1::Machine| {
            let created = time::local(machine.created_at_ms);
            let last = time::local(machine.last_used_at_ms);
            [machine.name.clone(), machine.role_id.clone(), grants::names(machine.grants.as_ref()), created, last]
        };
        table::rows(out, &["MACHINE", "ROLE ID", "POLICIES", "CREATED", "LAST USED"], machines.iter().map(row))
    })
}

async fn list_secret_ids(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.machines().list_secret_ids(v1::MachineRequest { name: name.clone() }).await;
    let secrets = response.context(|| format!("list the secret ids of {name}"))?.secret_ids;
    let documents: Vec<_> = secrets.iter().map(secret_id_to_json).collect();
    session.out.show(&json!({ "secret_ids": documents }), |out| {
        let row = |secret: &v1::SecretId| {
            let uses = if secret.uses_left == 0 { "any".to_owned() } else { secret.uses_left.to_string() };
            let created = time::local(secret.created_at_ms);
            let expires = time::expiry(secret.expires_at_ms);
            [secret.accessor.clone(), uses, expires, created, secret.created_by.clone()]
        };
        table::rows(out, &["ACCESSOR", "USES LEFT", "EXPIRES", "CREATED", "BY"], secrets.iter().map(row))
    })
}

fn to_json(machine: &v1::Machine) -> Value {
    json!({
        "name": machine.name,
        "role_id": machine.role_id,
        "grants": grants::to_json(machine.grants.as_ref()),
        "secret_id_ttl_ms": machine.secret_id_ttl_ms,
        "secret_id_uses": machine.secret_id_uses,
        "created": time::utc(machine.created_at_ms),
        "created_by": machine.created_by,
        "last_used": time::utc(machine.last_used_at_ms),
    })
}

fn secret_id_to_json(secret: &v1::SecretId) -> Value {
    json!({
        "accessor": secret.accessor,
        "uses_left": secret.uses_left,
        "created": time::utc(secret.created_at_ms),
        "expires": time::utc(secret.expires_at_ms),
        "ended": time::has_passed(secret.expires_at_ms),
        "created_by": secret.created_by,
    })
}
