//! `holdfast cluster join`: redeems a single-use ticket (join token) for a new node's files.

use std::path::{Path, PathBuf};

use clap::Args;
use proto_client::{
    Client, ClientConfig, ClientError,
    v1::{self, unwrap_response::Contents},
};
use serde_json::json;
use tonic::Code;
use zeroize::Zeroizing;

use crate::{
    exit::{Exit, Failure},
    input,
    node_files::{self, NodeFiles, SEAL},
    settings::Session,
    ticket::Ticket,
};

const EXAMPLES: &str = "\
Examples:
  holdfast cluster join --ticket @node4.ticket --out /var/lib/holdfast/node4
  holdfast cluster join --ticket '?' --out node4

The ticket contains the cluster's addresses and CA: no token is needed, and connection settings are ignored. It works once.
With the package, use `holdfast install --ticket` instead, which also starts the node.";

/// Fetch a new node's files with its ticket. Run it on that machine; no token or settings are needed.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Join {
    /// Where to read the ticket: @FILE, - for standard input, or ? for a prompt.
    #[arg(long, value_name = "FROM")]
    pub(super) ticket: String,
    /// The node's directory; it must not exist, or be empty.
    #[arg(long, value_name = "DIR")]
    pub(super) out: PathBuf,
}

impl Join {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let start = self.fetch(session).await?;
        session.out.done(&json!({ "directory": self.out, "start": start }), &start)
    }

    /// Writes the node's files, and returns the command that starts it.
    pub(super) async fn fetch(&self, session: &Session) -> Result<String, Failure> {
        let dir = self.out.as_path();
        let files = download(&read_ticket(&self.ticket)?, dir, session).await?;
        print_next_steps(session, dir, files.file(SEAL).is_some());
        Ok(format!("holdfastd server --config {}/holdfast.toml", dir.display()))
    }
}

/// Redeems the ticket, and writes the node's files to `dir`.
pub(crate) async fn download(ticket: &Ticket, dir: &Path, session: &Session) -> Result<NodeFiles, Failure> {
    let client = connect(ticket, session).await?;
    let create_error = |error| Failure::io(format!("cannot create a node's directory in {}", dir.display()), &error);
    let is_new = node_files::prepare_dirs(dir)
        .map_err(create_error)
        .map_err(|failure| failure.hint("the ticket was not used: name a directory that is empty or does not exist"))?;
    let unwrapped = redeem(&client, ticket).await.inspect_err(|_| node_files::remove_dirs(dir, is_new))?;
    // The ticket is used up now.
    let written = NodeFiles::parse(&unwrapped).and_then(|files| {
        files.write(dir).map_err(|error| error.to_string())?;
        Ok(files)
    });
    written.map_err(|why| {
        let hint = format!("the ticket is used up: empty {}, and have the node invited again", dir.display());
        Failure::new(Exit::Unexpected, format!("cannot write the node's files to {}", dir.display()), why).hint(hint)
    })
}

pub(crate) fn read_ticket(from: &str) -> Result<Ticket, Failure> {
    let text = input::read_line(from, "ticket")?.ok_or_else(|| {
        let why = "arguments are visible to other processes and are saved in the shell history";
        Failure::usage("a ticket was given on the command line", why, "give @FILE, - or ?, and have the node invited again")
    })?;
    let hint = "`holdfast cluster invite` creates a ticket, which is one line of text";
    Ticket::parse(&text).map_err(|why| Failure::usage("cannot use the ticket", why, hint))
}

/// Creates a client that trusts only the ticket's CAs, and has no token.
async fn connect(ticket: &Ticket, session: &Session) -> Result<Client, Failure> {
    let mut config = ClientConfig::new(ticket.addresses.iter().cloned());
    config.ca_pem = Some(ticket.authority.clone().into_bytes());
    config.server_name.clone_from(&ticket.server_name);
    config.timeout = session.timeout;
    Ok(Client::connect(config).await?)
}

/// Unwraps the ticket. Looks it up first, so that connection and TLS errors surface before it is consumed.
async fn redeem(client: &Client, ticket: &Ticket) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let request = || v1::UnwrapRequest { token: ticket.token.to_string() };
    client.wrapping().lookup(request()).await.map_err(|error| lookup_error(&error))?;
    let unwrapped = client.wrapping().unwrap(request()).await.map_err(|error| redeem_error(&error))?;
    match unwrapped.contents {
        Some(Contents::Given(package)) => Ok(Zeroizing::new(package.to_vec())),
        _ => Err(contents_error("the ticket does not contain the files of a node".into())),
    }
}

fn lookup_error(error: &ClientError) -> Failure {
    if matches!(error.code, Code::Unauthenticated | Code::PermissionDenied) {
        return redeem_error(error);
    }
    let hint = "the ticket was not used: check that this machine can reach the cluster, and that the ticket is from that cluster";
    Failure::from_rpc("reach the cluster of the ticket", error).hint(hint)
}

/// The error for a ticket that could not be redeemed, for example because it was already used.
fn redeem_error(error: &ClientError) -> Failure {
    Failure::from_rpc("use the ticket", error).hint(REDEEM_HINT)
}

fn contents_error(why: String) -> Failure {
    Failure::new(Exit::Unexpected, "cannot use the ticket", why).hint(REDEEM_HINT)
}

const REDEEM_HINT: &str = "check the journal (`holdfast audit query --operation wrap.unwrap`) and ask for a new ticket; if someone else used this \
     one, they have the node's keys: remove the node id and rekey the seal";

fn print_next_steps(session: &Session, dir: &Path, has_seal: bool) {
    session.out.note(&format!(
        "the node's files are in {}, readable only by the current user: start the node as that user",
        dir.display()
    ));
    if !has_seal {
        session.out.note("the node has no keys yet: start it, run holdfast operator adopt https://ITS-ADDRESS, then unseal it");
    }
}
