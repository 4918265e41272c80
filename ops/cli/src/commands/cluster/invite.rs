//! `holdfast cluster invite`: stores a new node's files with response wrapping, adds it as a learner, and issues a single-use
//! ticket (join token).
//!
//! A new node should join with a single-use ticket (join token) and mTLS, without anyone copying private keys or typing an
//! address twice.
//!
//! The files are generated where the kit is. The CA's key never enters the cluster, so no node can sign a certificate for
//! another. `cluster invite` packs the files, has the cluster wrap them (`Wrapping.Wrap`), and adds the learner that their
//! settings name. The ticket contains addresses, the CA certificate and the wrapping token. `cluster join` trusts only that CA,
//! and unwraps the files. The ticket inherits the properties of response wrapping: encryption with the system key, single use,
//! expiry, audit records, and an alert on a second attempt.
//!
//! **Permissions.** Wrapping needs only a valid token, because callers wrap their own data. An invitation also needs `cluster`,
//! like `add-learner`. There are no new records or events.
//!
//! **Order.** The files are wrapped, then the learner is added, then the ticket is shown. An interruption leaves a wrapped value
//! whose token nobody has, and which expires. The reverse order would leave a learner that waits forever. An existing learner
//! with the same id, zone and addresses is accepted, so inviting again fixes any failure. A voter is rejected, because its files
//! would come back without its data.
//!
//! **Checks before the ticket is consumed.** The directory is empty, writable and has enough space; a trusted node responds; the
//! wrapped value still exists (`Wrapping.Lookup`). The package can name only the files of a new node, and its paths and modes are
//! not trusted. Links, and directories in which a node has run, are rejected when packing.
//!
//! # Cost
//!
//! A node's files pass through the log encrypted, at most 60 KiB. With a key-file seal, they include the key file. Like wrapped
//! tokens, they stay in the log and older snapshots until those are purged, and only the system key, which the seal protects,
//! decrypts them.
//!
//! # Rejected alternatives
//!
//! If the cluster signed the new node's CSR, its private key would never travel, but every node could create members. A ticket
//! cannot be bound to a machine that has no identity yet.

mod export;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use clap::Args;
use proto_client::{Client, v1};
use serde::Deserialize;
use serde_json::json;
use tonic::Code;
use zeroize::Zeroizing;

use self::export::Export;
use super::kit_node::{KitNode, next_id};
use crate::{
    commands::{new_node::NewNode, unwrap},
    documents::{deserialize, toml},
    exit::{ErrorContext, Exit, Failure},
    node_files::{NodeFiles, PUBLIC_CERTIFICATE, SETTINGS, SETUP_CODE},
    numbers,
    output::{Format, time},
    secret_file::ReservedFile,
    settings::Session,
    ticket::Ticket,
};

const EXAMPLES: &str = "\
Examples:
  holdfast cluster invite kit --host 10.0.0.2 --zone b --out node2.ticket
  holdfast cluster invite kit/node4 --ttl 15m

With --host, the node is added to the kit with the cluster's current settings, and becomes a voter once it has caught up.
Its files are stored encrypted in the cluster, and the ticket fetches them once: run `holdfast install --ticket` on the node's machine.
Anyone with the ticket gets the node's keys.";

/// Add a new node as a learner, and create a single-use ticket (join token) for its files.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Invite {
    /// The kit; or, without --host, a node's directory that `holdfastd kit --add` created.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    #[command(flatten)]
    node: NewNode,
    /// The new node's id (default: the next free one).
    #[arg(long, value_name = "NODE_ID", value_parser = numbers::parse_id)]
    id: Option<u64>,
    /// Do not make the node a voter, for example because it is to replace another.
    #[arg(long)]
    learner: bool,
    /// How long the ticket is valid, at most a week.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = time::parse_nonzero_ms)]
    ttl: u64,
    /// Write the ticket to this new private file instead of printing it.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl Invite {
    pub(crate) async fn run(self, session: &Session, is_standby: bool) -> Result<(), Failure> {
        if self.node.host.is_none() {
            return self.invite(&self.directory, session, is_standby).await;
        }
        let client = session.client().await?;
        let status = client.cluster().status(v1::StatusRequest {}).await.context(|| "list the members".to_owned())?;
        let members = status.members;
        let peer = self.node.peer_address();
        // Choose the id before cleaning up an interrupted invitation, so that its id is not reused: its `holdfastd kit` process
        // may still be writing.
        let id = self.id.unwrap_or_else(|| next_id(&self.directory, &members));
        let interrupted = KitNode::find_interrupted(&self.directory, &peer, &members);
        let is_left_over = |text: String| text.is_empty() || (interrupted.is_some() && Ticket::parse(&text).is_ok());
        if let Some(path) =
            self.out.as_ref().filter(|path| path.is_file() && std::fs::read_to_string(path).is_ok_and(is_left_over))
        {
            let _ = std::fs::remove_file(path);
        }
        if let Some(added) = interrupted {
            self.invite(&added.directory, session, is_standby).await?;
            return added.remove_data();
        }
        if let Some(old) = members.iter().find(|member| member.peer_address == peer && !self.learner) {
            let id = old.node_id;
            let hint = if old.voter {
                format!("to replace it, add --learner, and run `holdfast cluster replace {id} --by NEW` afterwards")
            } else {
                format!("if its ticket is lost or has expired, run `holdfast cluster remove {id}` first")
            };
            return Err(
                Failure::new(Exit::Conflict, "cannot invite the node", format!("node {id} has the address {peer}")).hint(hint)
            );
        }
        let export = Export::fetch(&client, is_standby).await?.to_json();
        let added = KitNode::add(&self.directory, id, &self.node, &export, session)?;
        added.check_cluster(&status.cluster_id).inspect_err(|_| added.undo())?;
        self.invite(&added.directory, session, is_standby).await.inspect_err(|_| added.undo())?;
        added.remove_data()
    }

    async fn invite(&self, directory: &Path, session: &Session, is_standby: bool) -> Result<(), Failure> {
        let dir = directory.display();
        let invalid = |why: String| {
            let hint = "name the kit with --host, or a directory that `holdfastd kit --out kit --add --node id=…` created";
            Failure::usage(format!("cannot invite the node in {dir}"), why, hint)
        };
        let files = NodeFiles::read(directory).map_err(invalid)?;
        let mut learner = learner_request(files.file(SETTINGS).unwrap_or_default()).map_err(invalid)?;
        learner.auto_promote = self.node.host.is_some() && !self.learner && !is_standby;
        let ca_pem = ca_bundle(&files, session)?;
        let client = session.client().await?;
        let members = fetch_members(&client).await?;
        let already_added = has_learner(&learner, &members)?;
        if is_standby && !already_added {
            super::standby::check_can_add(&client, learner.node_id).await?;
        }
        if self.node.host.is_none() {
            Export::fetch(&client, is_standby).await?.check(&files, &session.out)?;
        }
        super::certificate_check::warn_if_missing(&client, &files, &session.out).await;
        // Create the file first: the ticket is issued only once, and must not be lost to a bad path.
        let out = self.out.as_deref().map(ReservedFile::create).transpose()?;
        let wrapped = wrap_and_add(&client, &files, &learner, self.ttl, already_added).await?;
        if is_standby {
            super::standby::mark_standby(&client, learner.node_id).await?;
        }
        let ticket = Ticket {
            addresses: ticket_addresses(&members, &session.addresses),
            server_name: session.server_name.clone(),
            auto_promote: learner.auto_promote,
            authority: ca_pem,
            token: Zeroizing::new(wrapped.token.clone()),
            has_setup_code: files.file(SETUP_CODE).is_some(),
            has_public_certificate: files.file(PUBLIC_CERTIFICATE).is_some(),
        };
        let text = ticket.encode();
        if let Some(file) = out {
            file.write_line(&text).map_err(|failure| {
                drop(std::fs::remove_file(file.path()));
                failure.hint("the ticket was not saved: invite the node again")
            })?;
        }
        self.print_ticket(session, &learner, &wrapped, &text)?;
        self.print_next_steps(session, &learner, already_added, is_standby);
        Ok(())
    }

    fn print_ticket(
        &self,
        session: &Session,
        learner: &v1::AddLearnerRequest,
        wrapped: &v1::WrapToken,
        text: &Zeroizing<String>,
    ) -> Result<(), Failure> {
        let mut document = unwrap::to_json(wrapped);
        document["node_id"] = json!(learner.node_id);
        if let Some(path) = &self.out {
            let until = time::local(wrapped.expires_at_ms);
            let message =
                format!("the ticket of node {} is in {}; it can be used once, until {until}", learner.node_id, path.display());
            return session.out.done(&document, &message);
        }
        session.out.for_secret()?;
        if session.out.format() == Format::Raw {
            return session.out.text(text);
        }
        document["ticket"] = json!(text.as_str());
        session.out.show(&document, |out| writeln!(out, "{}", text.as_str()))
    }

    fn print_next_steps(&self, session: &Session, learner: &v1::AddLearnerRequest, already_added: bool, is_standby: bool) {
        let out = &session.out;
        let id = learner.node_id;
        let dir = self.directory.display();
        if already_added {
            let earlier = "an earlier ticket stays valid until it expires, so do not run a node that joined with it";
            out.note(&format!("node {id} is a learner already: {earlier}"));
        }
        let ticket = self.out.as_deref().map_or(Path::new("FILE"), |path| path).display();
        out.note(&format!("on the machine of node {id}: holdfast install --ticket @{ticket}"));
        out.note(&format!("or, to fetch only its files: holdfast cluster join --ticket @{ticket} --out DIR"));
        if is_standby {
            out.note("to see whether it has caught up: holdfast cluster standby status");
        } else if !learner.auto_promote {
            out.note(&format!("when it has caught up: holdfast cluster promote {id}, or replace OLD --by {id}"));
        }
        if self.node.host.is_some() {
            return;
        }
        out.note(&format!("delete {dir}/data once the node is up: a node that lost its data must not rejoin under the same id"));
    }
}

/// Returns the CAs for the new machine to trust: this client's, which may cover only a public certificate, and the cluster's own.
fn ca_bundle(files: &NodeFiles, session: &Session) -> Result<String, Failure> {
    let cluster_ca = String::from_utf8_lossy(files.file("tls/ca.pem").unwrap_or_default()).into_owned();
    Ok(match session.ca_pem()?.and_then(|pem| String::from_utf8(pem).ok()) {
        Some(trusted) if trusted.trim() != cluster_ca.trim() => format!("{trusted}\n{cluster_ca}"),
        _ => cluster_ca,
    })
}

/// Wraps the files, then adds the learner. The order matters: unused wrapped files expire, but a learner without a ticket would
/// remain forever.
async fn wrap_and_add(
    client: &Client,
    files: &NodeFiles,
    learner: &v1::AddLearnerRequest,
    ttl_ms: u64,
    already_added: bool,
) -> Result<v1::WrapToken, Failure> {
    let id = learner.node_id;
    let request = v1::WrapRequest { about: format!("files of node {id}"), contents: Bytes::from_owner(files.pack()), ttl_ms };
    let wrapped = client.wrapping().wrap(request).await.context(|| format!("wrap the files of node {id}"))?;
    // With `auto_promote`, the call is repeated: an interrupted request may have added the learner without recording that flag.
    if already_added && !learner.auto_promote {
        return Ok(wrapped);
    }
    match client.cluster().add_learner(learner.clone()).await {
        Ok(_) => Ok(wrapped),
        // Added by an attempt whose response was lost, or by a concurrent caller.
        Err(error) if error.code == Code::AlreadyExists && learner_exists(client, learner).await? => Ok(wrapped),
        Err(error) => {
            let hint = "no ticket was issued, and the wrapped files will expire: fix the problem and invite again, even if the learner \
                 was already added";
            Err(Failure::from_rpc(&format!("add node {id}"), &error).hint(hint))
        }
    }
}

pub(super) async fn learner_exists(client: &Client, learner: &v1::AddLearnerRequest) -> Result<bool, Failure> {
    has_learner(learner, &fetch_members(client).await?)
}

async fn fetch_members(client: &Client) -> Result<Vec<v1::Member>, Failure> {
    let status = client.cluster().status(v1::StatusRequest {}).await;
    Ok(status.context(|| "list the members".to_owned())?.members)
}

/// Whether `members` already contains this learner, with the same zone and addresses.
///
/// # Errors
/// If its id belongs to a voter, or to a learner with another zone or address.
fn has_learner(learner: &v1::AddLearnerRequest, members: &[v1::Member]) -> Result<bool, Failure> {
    let id = learner.node_id;
    let Some(member) = members.iter().find(|member| member.node_id == id) else { return Ok(false) };
    let conflict =
        |why: String, hint: String| Err(Failure::new(Exit::Conflict, format!("cannot invite node {id}"), why).hint(hint));
    if member.voter {
        let why = format!("node {id} is already a voter, and a node that lost its data cannot rejoin under the same id");
        return conflict(why, "run holdfastd kit --add with a node id that was never used, and invite that node".into());
    }
    let existing = (&member.zone, &member.client_address, &member.peer_address);
    let requested = (&learner.zone, &learner.client_address, &learner.peer_address);
    if existing == requested {
        return Ok(true);
    }
    let describe =
        |(zone, client, peer): (&String, &String, &String)| format!("zone {zone:?}, clients at {client}, nodes at {peer}");
    let why = format!("it is a learner already, with {}; its settings say {}", describe(existing), describe(requested));
    conflict(why, format!("correct {SETTINGS}, or run `holdfast cluster remove {id}` and invite another node id"))
}

/// Returns the addresses from which the new node fetches its files: the voters', then this client's configured HTTPS addresses.
fn ticket_addresses(members: &[v1::Member], configured: &[String]) -> Vec<String> {
    let mut addresses: Vec<String> =
        members.iter().filter(|member| member.voter).map(|member| format!("https://{}", member.client_address)).collect();
    for address in configured.iter().filter(|address| address.starts_with("https://")) {
        if !addresses.contains(address) {
            addresses.push(address.clone());
        }
    }
    addresses
}

/// The subset of a node's settings that this command reads.
#[derive(Deserialize)]
struct Settings {
    node: NodeSection,
    listen: Addresses,
    #[serde(default)]
    advertise: Addresses,
}

#[derive(Deserialize)]
struct NodeSection {
    id: u64,
    #[serde(default)]
    zone: String,
}

#[derive(Default, Deserialize)]
struct Addresses {
    client: Option<String>,
    peer: Option<String>,
}

/// Builds the request that adds a node as a learner, from the node's settings file.
pub(crate) fn learner_request(settings: &[u8]) -> Result<v1::AddLearnerRequest, String> {
    let text = std::str::from_utf8(settings).map_err(|_| format!("{SETTINGS} is not text"))?;
    let Settings { node, listen, advertise } =
        toml::read(text).and_then(deserialize::from_node).map_err(|error| format!("{SETTINGS}: {error}"))?;
    let address = |name: &str, advertised: Option<String>, bound: Option<String>| {
        let address = advertised.or(bound).ok_or_else(|| format!("{SETTINGS} does not set listen.{name}"))?;
        if address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified()) {
            return Err(format!("other machines cannot reach it at {address}: set advertise.{name} in {SETTINGS}"));
        }
        Ok(address)
    };
    Ok(v1::AddLearnerRequest {
        node_id: node.id,
        zone: node.zone,
        client_address: address("client", advertise.client, listen.client)?,
        peer_address: address("peer", advertise.peer, listen.peer)?,
        auto_promote: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: &str =
        "[node]\nid = 4\nzone = 'b'\ndata = 'data'\n[listen]\nclient = '10.0.0.4:1'\npeer = '10.0.0.4:2'\n[tls]\nca = 'x'\n";

    fn member(of: &v1::AddLearnerRequest, voter: bool) -> v1::Member {
        let client_address = of.client_address.clone();
        let peer_address = of.peer_address.clone();
        v1::Member { node_id: of.node_id, zone: of.zone.clone(), client_address, peer_address, voter, ..Default::default() }
    }

    #[test]
    fn the_learner_request_uses_the_addresses_from_the_settings() {
        let plain = learner_request(PLAIN.as_bytes()).unwrap();
        assert_eq!((plain.node_id, plain.zone.as_str()), (4, "b"));
        assert_eq!((plain.client_address.as_str(), plain.peer_address.as_str()), ("10.0.0.4:1", "10.0.0.4:2"));
        let advertising = format!("{PLAIN}[advertise]\nclient = 'four.example.org:1'\n");
        let advertised = learner_request(advertising.as_bytes()).unwrap();
        assert_eq!((advertised.client_address.as_str(), advertised.peer_address.as_str()), ("four.example.org:1", "10.0.0.4:2"));
    }

    #[test]
    fn settings_that_lead_nowhere_are_refused() {
        let everywhere = PLAIN.replace("10.0.0.4:2", "0.0.0.0:2");
        assert_eq!(
            learner_request(everywhere.as_bytes()).unwrap_err(),
            "other machines cannot reach it at 0.0.0.0:2: set advertise.peer in holdfast.toml"
        );
        assert!(learner_request(&[0xff]).is_err() && learner_request(b"[node]").is_err());
    }

    #[test]
    fn a_learner_may_be_invited_again_and_a_voter_not() {
        let new = learner_request(PLAIN.as_bytes()).unwrap();
        assert!(!has_learner(&new, &[]).unwrap());
        assert!(has_learner(&new, &[member(&new, false)]).unwrap());
        assert!(has_learner(&new, &[member(&new, true)]).unwrap_err().why().contains("is already a voter"));
        let other_address = v1::Member { peer_address: "10.0.0.5:2".into(), ..member(&new, false) };
        let refused = has_learner(&new, &[other_address]).unwrap_err();
        assert!(refused.why().contains("10.0.0.4:2") && refused.why().contains("10.0.0.5:2"), "{refused}");
    }

    #[test]
    fn the_new_node_asks_voters_first_and_each_address_once() {
        let new = learner_request(PLAIN.as_bytes()).unwrap();
        let voter = v1::Member { node_id: 1, client_address: "10.0.0.1:1".into(), ..member(&new, true) };
        let own = ["https://127.0.0.1:1".to_owned(), "https://10.0.0.1:1".to_owned(), "http://127.0.0.1:2".to_owned()];
        assert_eq!(ticket_addresses(&[voter, member(&new, false)], &own), ["https://10.0.0.1:1", "https://127.0.0.1:1"]);
    }
}
