//! A link that carries much is busy, not dead.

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
    proof::{Port, trust},
    support::soon,
};

const BYTES_PER_SECOND: usize = 1 << 20;

/// A link at whose near end 16 MiB wait, as in buffers and routers, while the far end takes a megabyte a second.
struct SlowDial;

impl Dial for SlowDial {
    fn dial(&self, _: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>> {
        let address = address.to_owned();
        Box::pin(async move {
            let far = TcpStream::connect(address).await?;
            let (near, queue) = tokio::io::duplex(16 << 20);
            tokio::spawn(carry(queue, far));
            Ok(PeerStream::Simulated(Box::new(near)))
        })
    }
}

async fn carry(queue: DuplexStream, far: TcpStream) {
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
async fn a_link_that_is_busy_with_much_is_not_taken_for_dead() {
    let port = Port::open(None).await;
    let channels = PeerChannels::new(trust(&port.authority, 2, None), Arc::new(SlowDial));
    let send = async |channel: Channel| {
        // It does not read, and a node that got all of it says so.
        let message = RaftMessage { body: vec![0; 2 * BYTES_PER_SECOND].into() };
        soon("an answer", RaftClient::new(channel).vote(message)).await.unwrap_err().code()
    };
    assert_eq!(send(channels.connect_bulk(1, &port.address)).await, Code::InvalidArgument);
    assert_ne!(send(channels.connect(1, &port.address)).await, Code::InvalidArgument, "short calls notice a dead link soon");
    port.close().await;
}
