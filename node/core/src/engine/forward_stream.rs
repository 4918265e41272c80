//! Streams commands from a follower to the leader: one long-lived stream, with batched messages and many commands in flight.
//!
//! Each forwarded command costs the leader about a microsecond, so every node can serve reads.

use crate::engine::PublishedView;
use crate::engine::proposer::{Forwarded, Outcome, ReplyTo, Submission, Undecided};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use node_domain::command::SystemCommand;
use node_domain::keys::KeysSystemCommand;
use node_domain::members::MembersSystemCommand;
use node_domain::repair::RepairSystemCommand;
use node_domain::rotation::RotationSystemCommand;
use node_domain::{Command, RequestMeta};
use parking_lot::Mutex;
use proto::peer::v1::forward_client::ForwardClient;
use proto::peer::v1::forward_server::{Forward, ForwardServer};
use proto::peer::v1::{CommandBundle, ForwardedCommand, ForwardedOutcome, OutcomeBundle, ReadIndexRequest, ReadIndexResponse};
use proto_record::codec::{self, Kind};
use raft::transport::grpc::{PeerChannels, PeerIdentity};
use raft::{Leader, Replica, Role};
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

/// Maximum commands in one message.
const BUNDLE_MAX: usize = 256;
/// With this many commands in flight more are likely to follow, so the sender yields to let ready callers join the message.
const YIELD_PENDING_MIN: usize = 4;
/// A message is sent once its contents reach this size.
const BUNDLE_BYTES: usize = 1 << 20;
/// The largest message: one command may carry a whole transaction.
const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// Commands waiting for the stream to one leader.
const QUEUE_MAX: usize = 8192;
/// How long the leader may take to accept a stream.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// A partitioned leader never responds. After this timeout, its successor can be queried.
const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(2);

const _: () = assert!(node_domain::limits::TRANSACTION_BYTES_MAX + BUNDLE_BYTES < MESSAGE_BYTES_MAX);

struct Outgoing {
    command: Vec<u8>,
    reply: oneshot::Sender<Outcome>,
}

/// The sending side: keeps a stream to the current leader.
pub struct LeaderClient {
    channels: PeerChannels,
    replica: Replica,
    /// The id, term and stream of the most recent leader.
    link: Mutex<Option<(u64, u64, mpsc::Sender<Outgoing>)>>,
}

impl LeaderClient {
    pub fn new(channels: PeerChannels, replica: Replica) -> LeaderClient {
        LeaderClient { channels, replica, link: Mutex::new(None) }
    }

    pub async fn send(&self, leader: Leader, request: RequestMeta, command: Command) -> Outcome {
        let Some(link) = self.link_to(&leader) else {
            return Err(Undecided::NotHappened(format!("node {} is the leader, but its address is not known yet", leader.id)));
        };
        let (reply, outcome) = oneshot::channel();
        let outgoing = Outgoing { command: codec::encode(Kind::Command, &(request, command)), reply };
        let sent = link.send(outgoing).await;
        // A caller that waits for its outcome must not keep the stream to a former leader open.
        drop(link);
        if sent.is_err() {
            return Err(Undecided::NotHappened(format!("the stream to node {} ended", leader.id)));
        }
        outcome.await.unwrap_or_else(|_| Err(Undecided::Unknown(format!("the stream to node {} ended", leader.id))))
    }

    /// Asks the leader for a read barrier. If a majority has confirmed it, everything that was committed is at or before the index.
    pub(crate) async fn read_index(&self, leader: Leader) -> Option<u64> {
        let mut client = ForwardClient::new(self.channels.shared(leader.id, &leader.member?.peer_address));
        let response = tokio::time::timeout(READ_INDEX_TIMEOUT, client.read_index(ReadIndexRequest {})).await;
        Some(response.ok()?.ok()?.into_inner().index)
    }

    fn link_to(&self, leader: &Leader) -> Option<mpsc::Sender<Outgoing>> {
        let mut link = self.link.lock();
        if let Some((id, term, sender)) = &*link
            && (*id, *term) == (leader.id, leader.term)
            && !sender.is_closed()
        {
            return Some(sender.clone());
        }
        let member = leader.member.as_ref()?;
        let channel = self.channels.shared(leader.id, &member.peer_address);
        let client =
            ForwardClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX);
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        // The task ends when the stream closes, the leader changes, or the last sender is dropped at shutdown.
        let id = leader.id;
        let replica = self.replica.clone();
        let mut role = self.replica.watch_role();
        let deposed = async move {
            // An error means that replication has stopped, which also ends the stream.
            let _ = role.wait_for(|role| !follows(role, id)).await;
        };
        let on_commit = move |commit: &[u8]| replica.apply_commit_notice(id, commit);
        tokio::spawn(run_stream(client, queue, deposed, on_commit));
        *link = Some((leader.id, leader.term, sender.clone()));
        Some(sender)
    }
}

fn follows(role: &Role, id: u64) -> bool {
    matches!(role, Role::Follower { leader: Some(leader) } | Role::Learner { leader: Some(leader) } if *leader == id)
}

/// Exchanges commands and outcomes until the stream breaks or its leader is `deposed`; commands in flight then have an unknown
/// outcome. A paused or partitioned leader neither replies nor closes the stream, so without `deposed` commands would wait for
/// the connection to time out although a new leader could serve them. `on_commit` receives the leader's commit notices.
async fn run_stream(
    mut client: ForwardClient<tonic::transport::Channel>,
    mut queue: mpsc::Receiver<Outgoing>,
    deposed: impl Future<Output = ()>,
    on_commit: impl Fn(&[u8]),
) {
    let (bundles, outbound) = mpsc::channel(4);
    let mut deposed = std::pin::pin!(deposed);
    let opened = tokio::select! {
        () = &mut deposed => return fail_queued(queue, "another node has become the leader").await,
        opened = tokio::time::timeout(CONNECT_TIMEOUT, client.commands(ReceiverStream::new(outbound))) => opened,
    };
    let mut inbound = match opened {
        Ok(Ok(response)) => response.into_inner(),
        Ok(Err(status)) => return fail_queued(queue, status.message()).await,
        Err(_) => return fail_queued(queue, "the leader does not answer").await,
    };
    let mut pending: HashMap<u64, oneshot::Sender<Outcome>> = HashMap::new();
    let mut next_id = 0;
    loop {
        tokio::select! {
            () = &mut deposed => break,
            answer = inbound.message() => {
                let Ok(Some(bundle)) = answer else { break };
                // Commit notice first, because the callers wait until this node has applied their records.
                on_commit(&bundle.committed);
                for ForwardedOutcome { id, outcome } in bundle.outcomes {
                    let outcome = codec::decode(Kind::Outcome, &outcome).unwrap_or_else(|error| Err(Undecided::Unknown(error.to_string())));
                    if let Some(reply) = pending.remove(&id) {
                        let _ = reply.send(outcome);
                    }
                }
            }
            outgoing = queue.recv() => {
                let Some(first) = outgoing else { break };
                if pending.len() >= YIELD_PENDING_MIN {
                    tokio::task::yield_now().await;
                }
                let bundle = build_bundle(first, &mut queue, &mut pending, &mut next_id);
                if bundles.send(bundle).await.is_err() {
                    break;
                }
            }
        }
    }
    queue.close();
    // Dropping the senders reports an unknown outcome to their callers.
    drop(pending);
    fail_queued(queue, "the stream to the leader ended").await;
}

fn build_bundle(
    first: Outgoing,
    queue: &mut mpsc::Receiver<Outgoing>,
    pending: &mut HashMap<u64, oneshot::Sender<Outcome>>,
    next_id: &mut u64,
) -> CommandBundle {
    let mut commands = Vec::new();
    let mut bytes = 0;
    let mut next = Some(first);
    while let Some(Outgoing { command, reply }) = next.take() {
        *next_id += 1;
        bytes += command.len();
        pending.insert(*next_id, reply);
        commands.push(ForwardedCommand { id: *next_id, command: command.into() });
        if commands.len() < BUNDLE_MAX && bytes < BUNDLE_BYTES {
            next = queue.try_recv().ok();
        }
    }
    CommandBundle { commands, hears_commits: true }
}

/// Closes the queue, and fails the commands in it as not applied: none of them was sent.
async fn fail_queued(mut queue: mpsc::Receiver<Outgoing>, why: &str) {
    queue.close();
    while let Some(outgoing) = queue.recv().await {
        let _ = outgoing.reply.send(Err(Undecided::NotHappened(why.to_owned())));
    }
}

/// The receiving side, on the peer port. Only members may reach it.
pub struct ForwardService {
    proposer: mpsc::Sender<Submission>,
    published: Arc<PublishedView>,
    replica: Replica,
}

/// Creates the service that passes forwarded commands to `proposer`.
pub fn forward_service(
    proposer: mpsc::Sender<Submission>,
    published: Arc<PublishedView>,
    replica: Replica,
) -> ForwardServer<ForwardService> {
    ForwardServer::new(ForwardService { proposer, published, replica })
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

#[tonic::async_trait]
impl Forward for ForwardService {
    type CommandsStream = Pin<Box<dyn Stream<Item = Result<OutcomeBundle, Status>> + Send>>;

    async fn read_index(&self, _request: Request<ReadIndexRequest>) -> Result<Response<ReadIndexResponse>, Status> {
        let index = self.replica.read_barrier().await.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(Response::new(ReadIndexResponse { index }))
    }

    async fn commands(&self, request: Request<Streaming<CommandBundle>>) -> Result<Response<Self::CommandsStream>, Status> {
        let peer = request.extensions().get().copied();
        let PeerIdentity(peer) = peer.ok_or_else(|| Status::unauthenticated("a node must present a client certificate"))?;
        let (outcomes, receiver) = mpsc::unbounded_channel();
        tokio::spawn(receive_commands(peer, self.published.clone(), request.into_inner(), self.proposer.clone(), outcomes));
        let replica = self.replica.clone();
        Ok(Response::new(Box::pin(bundle_outcomes(receiver, move || replica.commit_notice()))))
    }
}

async fn receive_commands(
    peer: u64,
    published: Arc<PublishedView>,
    mut bundles: Streaming<CommandBundle>,
    proposer: mpsc::Sender<Submission>,
    outcomes: mpsc::UnboundedSender<(u64, Outcome)>,
) {
    while let Ok(Some(bundle)) = bundles.message().await {
        // The peer may have been removed since it opened the stream.
        if published.view().state.members().is_excluded(peer) {
            return;
        }
        for ForwardedCommand { id, command } in bundle.commands {
            match decode_command(peer, &command) {
                Ok((request, command)) => {
                    let outcomes = outcomes.clone();
                    let reply = ReplyTo::Peer(Forwarded { node: peer, id, outcomes });
                    let submission = Submission { request, command, reply };
                    if proposer.send(submission).await.is_err() {
                        return;
                    }
                }
                Err(why) => drop(outcomes.send((id, Err(Undecided::NotHappened(why))))),
            }
        }
    }
}

/// Decodes a forwarded command, and checks that `peer` may send it.
fn decode_command(peer: u64, command: &[u8]) -> Result<(RequestMeta, Command), String> {
    let (request, command) =
        codec::decode::<(RequestMeta, Command)>(Kind::Command, command).map_err(|error| error.to_string())?;
    check_sender(peer, &request, &command)?;
    Ok((request, command))
}

/// Checks that `peer` does not impersonate another node, in the request's source or in a status report, and forwards no
/// leader-only command.
fn check_sender(peer: u64, request: &RequestMeta, command: &Command) -> Result<(), String> {
    let subject = match command {
        Command::System(system) => match &**system {
            SystemCommand::Members(MembersSystemCommand::Announce { node, .. })
            | SystemCommand::Repair(RepairSystemCommand::Report { node, .. })
            | SystemCommand::Keys(
                KeysSystemCommand::NodeUnsealed { node, .. } | KeysSystemCommand::NodeSealedAlone { node, .. },
            ) => Some(*node),
            // Only the leader issues these, and it never forwards.
            SystemCommand::Members(MembersSystemCommand::See { .. } | MembersSystemCommand::AutoPromote { .. }) => {
                return Err("only the leader may update the member list".into());
            }
            // `Disclose` only records a read, and `connection check` needs it on any node.
            SystemCommand::Rotation(rotation) if matches!(**rotation, RotationSystemCommand::Disclose { .. }) => None,
            SystemCommand::Rotation(_) => return Err("only the leader may run automatic rotations".into()),
            _ => None,
        },
        _ => None,
    };
    let source_node = proto_record::source::Source::parse(&request.source).node;
    if source_node == Some(peer) && subject.is_none_or(|node| node == peer) {
        return Ok(());
    }
    tracing::warn!(peer, source = request.source, "refused a command that one node sent in the name of another");
    Err(format!("node {peer} may not send commands in the name of another node"))
}

/// Batches all ready outcomes into one message, up to its limits. `commit` returns the current commit notice.
fn bundle_outcomes(
    outcomes: mpsc::UnboundedReceiver<(u64, Outcome)>,
    commit: impl Fn() -> Bytes + Send + 'static,
) -> impl Stream<Item = Result<OutcomeBundle, Status>> {
    futures::stream::unfold((outcomes, commit), |(mut outcomes, commit)| async move {
        let mut ready = Vec::new();
        let mut bytes = 0;
        let mut is_decided = false;
        let mut next = outcomes.recv().await;
        while let Some((id, outcome)) = next.take() {
            is_decided |= outcome.is_ok();
            let outcome = codec::encode(Kind::Outcome, &outcome);
            bytes += outcome.len();
            ready.push(ForwardedOutcome { id, outcome: outcome.into() });
            if ready.len() < BUNDLE_MAX && bytes < BUNDLE_BYTES {
                next = outcomes.try_recv().ok();
            }
        }
        // A follower treats a commit notice as a heartbeat and starts no election. So it is sent only with decisions, which a
        // quorum has agreed to. It is read last, so that it covers the records of all these outcomes.
        let committed = if is_decided { commit() } else { Bytes::new() };
        (!ready.is_empty()).then(|| (Ok(OutcomeBundle { outcomes: ready, committed }), (outcomes, commit)))
    })
    .boxed()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::proposer::Decided;
    use node_domain::CommandReply;
    use node_domain::repair::{RepairPart, RepairStep};

    #[test]
    fn a_node_speaks_for_itself() {
        let ask = |source: &str| RequestMeta {
            credential: None,
            request: [1; 16],
            fingerprint: 0,
            source: source.into(),
            address: None,
        };
        let report = |node| {
            let report = RepairSystemCommand::Report { node, part: RepairPart::Value, step: RepairStep::Done };
            Command::System(Box::new(SystemCommand::Repair(report)))
        };
        let heard = |peer, source, command| {
            let sent = codec::encode(Kind::Command, &(ask(source), command));
            decode_command(peer, &sent).is_ok()
        };
        assert!(heard(2, "2/10.0.0.9", Command::LookupSelf) && heard(2, "2/repair", report(2)));
        assert!(!heard(2, "2/repair", report(3)), "what another node repaired");
        for source in ["1/10.0.0.9", "", "2x/repair", "/2", "22/repair"] {
            assert!(!heard(2, source, Command::LookupSelf), "{source:?}");
        }
        let see = Command::System(Box::new(SystemCommand::Members(MembersSystemCommand::See { members: Vec::new() })));
        assert!(!heard(2, "2/members", see));
    }

    #[tokio::test]
    async fn a_leader_that_decides_nothing_keeps_nobody_from_electing_another() {
        let (outcomes, receiver) = mpsc::unbounded_channel();
        let mut bundles = bundle_outcomes(receiver, || Bytes::from_static(b"news"));
        let refused = || Err(Undecided::NotHappened("this node is not the leader".into()));
        let decided = || Ok(Decided::new(1, Ok(CommandReply::Done)));
        for (answered, committed) in [(vec![refused()], ""), (vec![decided(), refused()], "news")] {
            answered.into_iter().for_each(|outcome| outcomes.send((1, outcome)).unwrap());
            assert_eq!(bundles.next().await.unwrap().unwrap().committed, committed);
        }
    }

    #[tokio::test]
    async fn nobody_waits_for_a_stream_to_a_leader_that_was_deposed_while_it_was_opened() {
        // It takes connections, and says nothing on them: a leader that was cut off.
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", silent.local_addr().unwrap());
        let channel = tonic::transport::Endpoint::from_shared(address).unwrap().connect_lazy();
        let (sender, queue) = mpsc::channel(1);
        let (deposed, is_deposed) = oneshot::channel::<()>();
        let carrying = tokio::spawn(run_stream(ForwardClient::new(channel), queue, async { drop(is_deposed.await) }, |_| ()));
        let (reply, outcome) = oneshot::channel();
        sender.send(Outgoing { command: Vec::new(), reply }).await.unwrap();
        drop(sender);
        drop(deposed);
        let outcome = tokio::time::timeout(CONNECT_TIMEOUT / 2, outcome).await.expect("it does not wait for the connection");
        assert_eq!(outcome.unwrap(), Err(Undecided::NotHappened("another node has become the leader".into())));
        carrying.await.unwrap();
    }
}
