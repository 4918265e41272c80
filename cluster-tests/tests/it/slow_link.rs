//! A large value can be written over a slow uplink, even though that takes seconds.

use crate::command_line::CliFixture;
use proto_client::{Client, ClientConfig, v1};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

/// 2 Mbit/s.
const BYTES_PER_SECOND: u32 = 250_000;

/// Starts a proxy to `to`, and returns its address. It buffers and throttles uploads, and forwards responses immediately.
async fn start_throttling_proxy(to: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(forward(client, to));
        }
    });
    address
}

async fn forward(client: TcpStream, to: SocketAddr) -> io::Result<()> {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = TcpStream::connect(to).await?.into_split();
    let (queue, mut queued) = mpsc::unbounded_channel::<Vec<u8>>();
    let receive = async {
        loop {
            let mut chunk = vec![0; 8 << 10];
            let length = from_client.read(&mut chunk).await?;
            chunk.truncate(length);
            if length == 0 || queue.send(chunk).is_err() {
                return Ok::<_, io::Error>(());
            }
        }
    };
    let send_throttled = async {
        while let Some(chunk) = queued.recv().await {
            to_server.write_all(&chunk).await?;
            tokio::time::sleep(Duration::from_secs(1) * u32::try_from(chunk.len()).unwrap() / BYTES_PER_SECOND).await;
        }
        Ok(())
    };
    tokio::select! {
        result = receive => result,
        result = send_throttled => result,
        result = tokio::io::copy(&mut from_server, &mut to_client) => result.map(drop),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_value_arrives_over_a_slow_link() {
    let cli = CliFixture::start(1).await;
    let address = start_throttling_proxy(cli.cluster.client_address(0).parse().unwrap()).await;
    let client = Client::connect(ClientConfig {
        ca_pem: Some(std::fs::read(cli.cluster.kit().join("ca.pem")).unwrap()),
        token: Some(cli.cluster.root_token()),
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
