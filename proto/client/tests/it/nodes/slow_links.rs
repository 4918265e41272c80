//! A slow link lengthens the ping timeout, and a fast one does not.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    time::{Instant, sleep_until},
};

use super::*;

/// A TCP relay in front of a node.
#[derive(Default)]
struct Relay {
    round_trip: Duration,
    time_per_byte: Duration,
    connections: AtomicUsize,
    /// The first connection loses all data.
    is_cut: AtomicBool,
}

impl Relay {
    async fn client(self: Arc<Self>) -> Client {
        let (ca, leaf, key) = ca_and_node_certificate("node.test");
        let tls = ServerTlsConfig::new().identity(Identity::from_pem(leaf, key));
        let node = Node::default().start_with(Server::builder().tls_config(tls).unwrap()).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let config = ClientConfig::new([format!("https://{}", listener.local_addr().unwrap())]);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                let is_first = self.connections.fetch_add(1, Ordering::SeqCst) == 0;
                let near = near.into_split();
                let far = TcpStream::connect(node).await.unwrap().into_split();
                tokio::spawn(self.clone().forward(near.0, far.1, is_first));
                tokio::spawn(self.clone().forward(far.0, near.1, is_first));
            }
        });
        Client::connect(ClientConfig { ca_pem: Some(ca.into_bytes()), server_name: Some("node.test".into()), ..config })
            .await
            .unwrap()
    }

    async fn forward(self: Arc<Self>, mut from: OwnedReadHalf, mut to: OwnedWriteHalf, is_first: bool) {
        let (queue, mut queued) = tokio::sync::mpsc::unbounded_channel::<(Instant, Vec<u8>)>();
        tokio::spawn(async move {
            while let Some((due, bytes)) = queued.recv().await {
                if due > Instant::now() {
                    sleep_until(due).await;
                }
                let _ = to.write_all(&bytes).await;
            }
        });
        let mut buffer = [0_u8; 8192];
        let mut free_at = Instant::now();
        loop {
            let count = from.read(&mut buffer).await.unwrap_or(0);
            if count == 0 {
                return;
            }
            free_at = free_at.max(Instant::now()) + self.time_per_byte * u32::try_from(count).unwrap();
            if !(is_first && self.is_cut.load(Ordering::SeqCst)) {
                let _ = queue.send((free_at + self.round_trip / 2, buffer[..count].to_vec()));
            }
        }
    }
}

/// Concurrent calls with 8 kB in each direction.
async fn exchange(client: &Client, calls: usize) {
    let environments = client.environments();
    let name = "a".repeat(8000);
    futures::future::try_join_all((0..calls).map(|_| environments.create(create(&name)))).await.unwrap();
}

mod timed {
    use super::*;

    #[tokio::test]
    async fn high_latency_and_low_bandwidth_links_keep_their_first_connection() {
        let distant = Arc::new(Relay { round_trip: Duration::from_millis(900), ..Relay::default() });
        // 2 Mbit/s.
        let narrow = Arc::new(Relay { time_per_byte: Duration::from_micros(4), ..Relay::default() });
        let clients = (distant.clone().client().await, narrow.clone().client().await);
        tokio::join!(exchange(&clients.0, 1), exchange(&clients.1, 40));
        assert_eq!([distant, narrow].map(|relay| relay.connections.load(Ordering::SeqCst)), [1, 1]);
    }

    #[tokio::test]
    async fn a_fast_link_that_goes_silent_is_replaced_quickly_even_under_load() {
        let relay = Arc::new(Relay::default());
        let client = relay.clone().client().await;
        for _ in 0..3 {
            exchange(&client, 64).await;
        }
        relay.is_cut.store(true, Ordering::SeqCst);
        let began = Instant::now();
        exchange(&client, 64).await;
        assert!(began.elapsed() < Duration::from_secs(3), "{:?}", began.elapsed());
        assert_eq!(relay.connections.load(Ordering::SeqCst), 2);
    }
}
