//! A saturated link must not be mistaken for a dead one.

use std::{io, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use proto::peer::v1::{RaftMessage, raft_client::RaftClient};
use raft::transport::grpc::{Dial, PeerChannels, PeerStream};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream},
    net::TcpStream,
};
use tonic::{Code, transport::Channel};

use crate::{
    proof::{PeerPort, ring, trust},
    support::wait_for,
};

const BYTES_PER_SECOND: usize = 1 << 20;

/// A link that buffers 16 MiB at the sender and delivers 1 MiB per second.
struct SlowDial;

impl Dial for SlowDial {
    fn dial(&self, _: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>> {
        let address = address.to_owned();
        Box::pin(async move {
            let far = TcpStream::connect(address).await?;
            let (near, queue) = tokio::io::duplex(16 << 20);
            tokio::spawn(forward(queue, far));
            Ok(PeerStream::Simulated(Box::new(near)))
        })
    }
}

async fn forward(queue: DuplexStream, far: TcpStream) {
    let (mut from_near, mut to_near) = tokio::io::split(queue);
    let (mut from_far, mut to_far) = far.into_split();
    let there = async {
        let mut part = vec![0; 16 << 10];
        loop {
            let taken = from_near.read(&mut part).await?;
            if taken == 0 {
                return Ok::<_, io::Error>(());
            }
            to_far.write_all(&part[..taken]).await?;
            tokio::time::sleep(Duration::from_secs(1) * u32::try_from(taken).unwrap() / u32::try_from(BYTES_PER_SECOND).unwrap())
                .await;
        }
    };
    tokio::select! {
        ended = there => drop(ended),
        ended = tokio::io::copy(&mut from_far, &mut to_near) => drop(ended),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_saturated_bulk_connection_is_not_closed_as_dead() {
    let port = PeerPort::open(ring()).await;
    let channels = PeerChannels::new(trust(&port.authority, 2, ring()), Arc::new(SlowDial));
    let send = async |channel: Channel| {
        // The message is malformed, so `InvalidArgument` shows that all of it arrived.
        let message = RaftMessage { body: vec![0; 2 * BYTES_PER_SECOND].into() };
        wait_for("an answer", RaftClient::new(channel).vote(message)).await.unwrap_err().code()
    };
    assert_eq!(send(channels.connect_bulk(1, &port.address)).await, Code::InvalidArgument);
    assert_ne!(send(channels.connect(1, &port.address)).await, Code::InvalidArgument, "short calls notice a dead link soon");
    port.close().await;
}
