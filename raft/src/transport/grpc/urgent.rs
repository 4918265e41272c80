//! Calls that a cluster waits for: votes, hand-overs and heartbeats.
//!
//! They go over a connection that is kept, where an answer takes one round trip. A new one takes four, for TCP, TLS, the proofs and the call:
//! between nodes that are far apart, an election has no time for that.

use std::{future::Future, pin::pin, time::Duration};

use futures::future::select_ok;
use proto::peer::v1::{RaftMessage, raft_client::RaftClient};
use tokio::time;
use tonic::{Response, Status, service::interceptor::InterceptedService, transport::Channel};

use super::{PeerChannels, channels::is_connection_lost};
use crate::{config::MESSAGE_BYTES_MAX, epoch::Epoch};

/// A client of another node's replica.
pub(super) type Client = RaftClient<InterceptedService<Channel, Epoch>>;

/// A client over `channel`, for data of `epoch`.
pub(super) fn client(channel: Channel, epoch: &Epoch) -> Client {
    RaftClient::with_interceptor(channel, epoch.clone())
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// Makes urgent calls to one node.
pub(super) struct UrgentClient {
    channels: PeerChannels,
    epoch: Epoch,
    target: u64,
    address: String,
}

impl UrgentClient {
    pub(super) fn new(channels: &PeerChannels, epoch: &Epoch, target: u64, address: &str) -> UrgentClient {
        UrgentClient { channels: channels.clone(), epoch: epoch.clone(), target, address: address.to_owned() }
    }

    /// A client over the kept connection.
    pub(super) fn client(&self) -> Client {
        client(self.pooled(), &self.epoch)
    }

    /// Makes a call that may arrive twice. It goes over the kept connection. Once that has broken, or has been silent for a quarter of `time`,
    /// the call goes over a new one as well: when a network has healed, or a node was restarted, a dead connection is kept for another second.
    ///
    /// # Errors
    /// When the node refuses, or is not reached. The caller gives up when `time` has passed.
    pub(super) async fn call_hedged<A>(
        &self,
        timeout: Duration,
        request: RaftMessage,
        call: impl Fn(Client, RaftMessage) -> A,
    ) -> Result<Response<RaftMessage>, Status>
    where
        A: Future<Output = Result<Response<RaftMessage>, Status>>,
    {
        let mut pooled = pin!(self.call_on(self.pooled(), request.clone(), &call));
        let first = time::timeout(timeout / 4, pooled.as_mut()).await;
        if let Ok(response) = first {
            return match response {
                Err(status) if is_connection_lost(&status) => self.call_on(self.connect(), request, &call).await,
                response => response,
            };
        }
        let new = pin!(self.call_on(self.connect(), request, &call));
        select_ok([pooled, new]).await.map(|(response, _)| response)
    }

    /// Calls over `channel`. If it brings an answer, it is the kept connection from then on.
    async fn call_on<A>(
        &self,
        channel: Channel,
        request: RaftMessage,
        call: &impl Fn(Client, RaftMessage) -> A,
    ) -> Result<Response<RaftMessage>, Status>
    where
        A: Future<Output = Result<Response<RaftMessage>, Status>>,
    {
        let response = call(client(channel.clone(), &self.epoch), request).await?;
        self.channels.set_urgent(self.target, &self.address, channel);
        Ok(response)
    }

    fn pooled(&self) -> Channel {
        self.channels.urgent(self.target, &self.address)
    }

    fn connect(&self) -> Channel {
        self.channels.connect(self.target, &self.address)
    }
}
