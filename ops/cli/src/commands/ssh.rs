//! `holdfast ssh`: common operations of an SSH certificate authority (CA).

mod role;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::json;

use crate::{
    delivery::Destination,
    exit::{ErrorContext, Failure},
    input,
    output::time,
    settings::Session,
};

/// The CA and its certificates.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a CA with an Ed25519 key, which stays in the cluster.
    #[command(after_help = "Examples:\n  holdfast ssh create -e production")]
    Create {
        /// Name of the CA: ca, or FOLDER/ca for the roles in that folder.
        #[arg(default_value = "ca")]
        name: String,
    },
    /// Print the public key of a CA, for sshd or known hosts to trust.
    #[command(after_help = "Examples:\n  holdfast ssh ca > holdfast.pub")]
    Ca {
        /// Name of the CA: ca, or FOLDER/ca for the roles in that folder.
        #[arg(default_value = "ca")]
        name: String,
    },
    /// Manage roles, which limit the users, hosts and lifetimes of certificates.
    #[command(subcommand)]
    Role(role::Command),
    /// Sign a public key, and write the certificate where ssh looks for it.
    Sign(Sign),
}

/// A certificate for a key.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast ssh sign deploy ~/.ssh/id_ed25519.pub
  holdfast ssh sign hosts /etc/ssh/ssh_host_ed25519_key.pub --host --principal db.example.org")]
pub(crate) struct Sign {
    /// The role that allows the certificate.
    role: String,
    /// The file with the public key.
    public_key: PathBuf,
    /// The users or host names that it is valid for (default: the role's first user).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    principal: Vec<String>,
    /// Sign the key of a host instead of a user.
    #[arg(long)]
    host: bool,
    /// Lifetime of the certificate (default: the role's).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl: Option<u64>,
    /// Write the certificate to this file, replacing it (default: KEY-cert.pub beside KEY.pub).
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let document = |ca: &v1::SshAuthority| json!({ "name": ca.name, "type": ca.r#type, "public_key": ca.public_key });
        match self {
            Command::Create { name } => {
                let request = v1::PutSshAuthorityRequest { environment: session.environment()?, name, ..Default::default() };
                let ca = session.client().await?.ssh().put_authority(request).await.context(|| "create the SSH CA".to_owned())?;
                session.out.done(&document(&ca), "created the SSH CA; `holdfast ssh ca` prints its public key")
            }
            Command::Ca { name } => {
                let request = v1::SshAuthorityRequest { environment: session.environment()?, name };
                let ca = session.client().await?.ssh().get_authority(request).await.context(|| "read the SSH CA".to_owned())?;
                session.out.show(&document(&ca), |out| writeln!(out, "{}", ca.public_key.trim_end()))
            }
            Command::Role(command) => command.run(session).await,
            Command::Sign(command) => command.run(session).await,
        }
    }
}

impl Sign {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let key = input::read_text_file(&self.public_key)?;
        let name = self.public_key.to_string_lossy();
        if key.contains("PRIVATE KEY") || key.starts_with("PuTTY-") {
            return Err(Failure::usage(
                format!("cannot sign {name}"),
                "it is a private key, and was not sent",
                "name its .pub file",
            ));
        }
        let out = self.out.unwrap_or_else(|| format!("{}-cert.pub", name.trim_end_matches(".pub")).into());
        let request = v1::SignSshKeyRequest {
            environment: session.environment()?,
            role: self.role,
            public_key: key.trim().to_owned(),
            host: self.host,
            principals: self.principal,
            ttl_ms: self.ttl.unwrap_or(0),
            ..Default::default()
        };
        let signed = session.client().await?.ssh().sign(request).await.context(|| format!("sign {name}"))?;
        signed.warnings.iter().for_each(|warning| session.out.warn(warning));
        let file = out.display().to_string();
        Destination::without_secret(out, 0o644).write(format!("{}\n", signed.certificate.trim_end()).as_bytes())?;
        let body = json!({ "file": file, "serial": signed.serial, "expires": time::utc(signed.expires_at_ms) });
        session.out.done(&body, &format!("wrote {file}, valid until {}", time::local(signed.expires_at_ms)))
    }
}
