//! An office with a slow way out: large values arrive, though they take seconds.

use crate::command_line::Desk;
use proto_client::{Client, ClientConfig, v1};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

/// 2 Mbit/s.
const BYTES_PER_SECOND: u32 = 250_000;

/// Takes connections and carries them on to `to`: at once back, and slowly there, while all that was sent waits in between.
async fn slowly_to(to: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            tokio::spawn(carry(near, to));
        }
    });
    address
}

async fn carry(near: TcpStream, to: SocketAddr) -> io::Result<()> {
    let (mut from_near, mut to_near) = near.into_split();
    let (mut from_far, mut to_far) = TcpStream::connect(to).await?.into_split();
    let (queue, mut queued) = mpsc::unbounded_channel::<Vec<u8>>();
    let take = async {
        loop {
            let mut part = vec![0; 8 << 10];
            let taken = from_near.read(&mut part).await?;
            part.truncate(taken);
            if taken == 0 || queue.send(part).is_err() {
                return Ok::<_, io::Error>(());
            }
        }
    };
    let give = async {
        while let Some(part) = queued.recv().await {
            to_far.write_all(&part).await?;
            tokio::time::sleep(Duration::from_secs(1) * u32::try_from(part.len()).unwrap() / BYTES_PER_SECOND).await;
        }
        Ok(())
    };
    tokio::select! {
        ended = take => ended,
        ended = give => ended,
        ended = tokio::io::copy(&mut from_far, &mut to_near) => ended.map(drop),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_value_arrives_over_a_slow_link() {
    let desk = Desk::start(1).await;
    let address = slowly_to(desk.cluster.client_address(0).parse().unwrap()).await;
    let client = Client::connect(ClientConfig {
        ca_pem: Some(std::fs::read(desk.cluster.kit().join("ca.pem")).unwrap()),
        token: Some(desk.cluster.root_token()),
        ..ClientConfig::new([format!("https://{address}")])
    });
    let client = client.await.unwrap();
    let value = vec![b'x'; 1 << 20];
    let request = v1::PutRequest {
        environment: "development".into(),
        path: "large".into(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.clone().into())) }),
        ..Default::default()
    };
    assert_eq!(client.secrets().put(request).await.unwrap().version, 1);
    let read = v1::GetRequest { environment: "development".into(), path: "large".into(), version: 0 };
    let read = client.secrets().get(read).await.unwrap().value.unwrap().kind;
    assert!(matches!(read, Some(v1::value::Kind::Bytes(bytes)) if bytes == value));
}
