//! Latency-critical calls: votes, leadership transfers and heartbeats.
//!
//! They use a pooled connection, where a call takes one round trip. A new connection takes four (TCP, TLS, proofs, call), which
//! is too slow for an election between distant nodes.

use std::{future::Future, pin::pin, time::Duration};

use futures::future::select_ok;
use proto::peer::v1::{RaftMessage, raft_client::RaftClient};
use tokio::time;
use tonic::{Response, Status, service::interceptor::InterceptedService, transport::Channel};

use super::{PeerChannels, channels::is_connection_lost};
use crate::{config::MESSAGE_BYTES_MAX, epoch::Epoch};

/// A client of another node's replica.
pub(super) type Client = RaftClient<InterceptedService<Channel, Epoch>>;

/// Creates a client over `channel` that sends `epoch` with every request.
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

    /// A client over the pooled connection.
    pub(super) fn client(&self) -> Client {
        client(self.pooled(), &self.epoch)
    }

    /// Makes a hedged call, which may be delivered twice. If the pooled connection is broken, or silent for a quarter of
    /// `timeout`, a new one is tried too: after a partition or restart, a dead connection stays pooled for another second.
    ///
    /// # Errors
    /// If the node refuses or is unreachable. The caller must enforce `timeout`.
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

    /// Makes the call on `channel`, which becomes the pooled connection on success.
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
