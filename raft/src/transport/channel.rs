//! An in-memory transport between replicas in one process, for tests.
//!
//! A [`Hub`] carries messages between the replicas that joined it, and can cut or delay each direction of a link separately. If
//! only the return direction is cut, a request takes effect but its response is lost.

use std::{
    collections::{HashMap, HashSet},
    io,
    time::Duration,
};

use futures::{Stream, StreamExt, future, stream};
use openraft::{
    OptionalSend, RaftNetworkFactory, RaftNetworkV2,
    base::{BoxFuture, BoxStream},
    errors::{Fatal, RPCError, ReplicationClosed, StreamingError},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
        VoteResponse,
    },
};
use tokio::{
    sync::{mpsc, watch},
    time,
};
use tokio_stream::wrappers::ReceiverStream;

use super::{Inbox, IncomingSnapshot, unreachable};
use crate::{
    config::SNAPSHOT_CHUNK_BYTES,
    snapshot_file::SnapshotFile,
    state_machine::blocking,
    types::{Member, Snapshot, TypeConfig, Vote},
};

/// Maximum queued appends per link.
const STREAM_LENGTH: usize = 64;

/// The network of one process.
#[derive(Clone)]
pub struct Hub {
    net: watch::Sender<Net>,
}

#[derive(Clone, Default)]
struct Net {
    inboxes: HashMap<u64, Inbox>,
    cut: HashSet<(u64, u64)>,
    delay: HashMap<(u64, u64), Duration>,
}

impl Default for Hub {
    fn default() -> Hub {
        Hub { net: watch::Sender::new(Net::default()) }
    }
}

impl Hub {
    /// The transport that node `id` passes to [`Replica::start`](crate::Replica::start).
    #[must_use]
    pub fn transport(&self, id: u64) -> ChannelTransport {
        ChannelTransport { hub: self.clone(), from: id }
    }

    /// Delivers messages for node `id` to `inbox`.
    pub fn join(&self, id: u64, inbox: Inbox) {
        self.change(|net| net.inboxes.insert(id, inbox));
    }

    /// Disconnects node `id`.
    pub fn leave(&self, id: u64) {
        self.change(|net| net.inboxes.remove(&id));
    }

    /// Drops all messages from `from` to `to`, in that direction only.
    pub fn cut_one_way(&self, from: u64, to: u64) {
        self.change(|net| net.cut.insert((from, to)));
    }

    /// Drops all messages between `a` and `b`.
    pub fn cut(&self, a: u64, b: u64) {
        self.cut_one_way(a, b);
        self.cut_one_way(b, a);
    }

    /// Every message from `from` to `to` takes this long.
    pub fn delay(&self, from: u64, to: u64, by: Duration) {
        self.change(|net| net.delay.insert((from, to), by));
    }

    /// Removes all cuts and delays.
    pub fn heal(&self) {
        self.change(|net| {
            net.cut.clear();
            net.delay.clear();
        });
    }

    fn change<T>(&self, change: impl FnOnce(&mut Net) -> T) {
        self.net.send_modify(|net| {
            let _ = change(net);
        });
    }

    /// Simulates one message on a link: waits for the link's delay, then fails if it is cut.
    async fn transmit(&self, from: u64, to: u64) -> Result<(), RPCError<TypeConfig>> {
        let delay = self.net.borrow().delay.get(&(from, to)).copied();
        if let Some(delay) = delay {
            time::sleep(delay).await;
        }
        let lost = self.net.borrow().cut.contains(&(from, to));
        if lost { Err(unreachable(format!("link from node {from} to node {to} is cut"))) } else { Ok(()) }
    }

    /// Returns when the link is cut in either direction, or `b` has left.
    async fn wait_until_broken(&self, a: u64, b: u64) {
        let mut net = self.net.subscribe();
        let is_broken = |net: &Net| net.cut.contains(&(a, b)) || net.cut.contains(&(b, a)) || !net.inboxes.contains_key(&b);
        // The hub lives as long as this future, which borrows it: waiting cannot fail.
        let _ = net.wait_for(is_broken).await;
    }

    fn inbox(&self, id: u64) -> Result<Inbox, RPCError<TypeConfig>> {
        self.net.borrow().inboxes.get(&id).cloned().ok_or_else(|| unreachable(format!("node {id} is not there")))
    }
}

/// Creates the outgoing links of one node.
#[derive(Clone)]
pub struct ChannelTransport {
    hub: Hub,
    from: u64,
}

impl RaftNetworkFactory<TypeConfig> for ChannelTransport {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _member: &Member) -> Link {
        Link { hub: self.hub.clone(), from: self.from, to: target }
    }
}

/// A link from one node to another.
pub struct Link {
    hub: Hub,
    from: u64,
    to: u64,
}

impl Link {
    /// Runs `work` on the target's inbox as one round trip, with a timeout.
    async fn call<T, F>(&self, timeout: Duration, work: impl FnOnce(Inbox) -> F) -> Result<T, RPCError<TypeConfig>>
    where
        F: Future<Output = io::Result<T>>,
    {
        let round_trip = async {
            self.hub.transmit(self.from, self.to).await?;
            let response = work(self.hub.inbox(self.to)?).await.map_err(unreachable)?;
            self.hub.transmit(self.to, self.from).await?;
            Ok(response)
        };
        time::timeout(timeout, round_trip).await.unwrap_or_else(|_| Err(unreachable(format!("node {} did not answer", self.to))))
    }
}

impl RaftNetworkV2<TypeConfig> for Link {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        self.call(option.soft_ttl(), |inbox| async move { inbox.append(request).await }).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            let (sender, receiver) = mpsc::channel(STREAM_LENGTH);
            let responses = self.hub.inbox(self.to)?.stream_append(ReceiverStream::new(receiver));
            let outbound = stream::once(forward_requests(self.hub.clone(), self.from, self.to, requests, sender));
            let failed = outbound.filter_map(|sent| future::ready(sent.err().map(Err)));
            let inbound = forward_responses(self.hub.clone(), self.from, self.to, responses);
            Ok(stream::select(inbound, failed).boxed())
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.call(option.soft_ttl(), |inbox| async move { inbox.vote(request).await }).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.call(option.soft_ttl(), |inbox| async move { inbox.pre_vote(request).await }).await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.call(option.soft_ttl(), |inbox| async move { inbox.transfer_leader(request).await }).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let install = self.call(option.soft_ttl(), |inbox| async move {
            let mut incoming = inbox.receive_snapshot().await?;
            copy(snapshot.snapshot, &mut incoming).await?;
            inbox.install(vote, snapshot.meta, incoming).await
        });
        tokio::select! {
            installed = install => Ok(installed?),
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }
}

/// Forwards requests one by one. It is polled and dropped together with the response stream, because Raft does not close an old
/// request stream before it starts a new one.
async fn forward_requests(
    hub: Hub,
    from: u64,
    to: u64,
    mut requests: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
    sender: mpsc::Sender<AppendEntriesRequest<TypeConfig>>,
) -> Result<(), RPCError<TypeConfig>> {
    while let Some(request) = requests.next().await {
        hub.transmit(from, to).await?;
        if sender.send(request).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// Forwards the responses. As on a dead connection, a cut or a stopped peer fails the stream even when it is idle: Raft would
/// wait forever on a stream that merely ended.
fn forward_responses(
    hub: Hub,
    from: u64,
    to: u64,
    responses: impl Stream<Item = Result<AppendResult<TypeConfig>, Fatal<TypeConfig>>> + Send + 'static,
) -> impl Stream<Item = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>> + Send + 'static {
    stream::unfold(Some((Box::pin(responses), hub)), move |state| async move {
        let (mut responses, hub) = state?;
        let response = tokio::select! {
            response = responses.next() => match response {
                Some(response) => response.map_err(unreachable),
                None => Err(unreachable(format!("node {to} ended"))),
            },
            () = hub.wait_until_broken(from, to) => Err(unreachable(format!("link between node {from} and node {to} broke"))),
        };
        let delivered = match response {
            Ok(response) => hub.transmit(to, from).await.map(|()| response),
            Err(error) => Err(error),
        };
        let next = delivered.is_ok().then_some((responses, hub));
        Some((delivered, next))
    })
}

async fn copy(source: SnapshotFile, target: &mut IncomingSnapshot) -> io::Result<()> {
    while target.length() < source.length() {
        let source = source.clone();
        let offset = target.length();
        let chunk = blocking(move || source.read(offset, SNAPSHOT_CHUNK_BYTES)).await?;
        target.write(chunk).await?;
    }
    target.sync().await
}
