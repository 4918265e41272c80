//! Opens connections to peers: DNS resolution with a fallback cache, and TCP.

use std::{collections::HashMap, io, net::SocketAddr, sync::Arc, time::Duration};

use futures::{
    future::BoxFuture,
    stream::{FuturesUnordered, StreamExt},
};
use parking_lot::Mutex;
use tokio::{
    net::{TcpStream, lookup_host},
    sync::Semaphore,
};

use super::PeerStream;

/// How long to try one resolved address before also trying the next.
const HEAD_START: Duration = Duration::from_millis(250);
/// How long to wait for DNS when a cached result exists.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum cached host names. Invariant: a cluster has fewer.
const NAMES_MAX: usize = 256;
/// Maximum concurrent lookups. Each occupies a thread until DNS answers, even after its caller has given up.
const LOOKUPS_MAX: usize = 64;

/// Opens connections over the real network or a test's.
pub trait Dial: Send + Sync + 'static {
    /// Opens an unauthenticated connection to node `target` at `address` (`host:port`).
    fn dial(&self, target: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>>;
}

/// Dials over TCP. Caches DNS results, so that nodes can connect during a DNS outage. A stale address is safe, because peers must
/// authenticate.
#[derive(Clone, Debug)]
pub struct TcpDial {
    cache: Arc<Mutex<HashMap<String, Vec<SocketAddr>>>>,
    lookups: Arc<Semaphore>,
}

impl Default for TcpDial {
    fn default() -> TcpDial {
        TcpDial { cache: Arc::default(), lookups: Arc::new(Semaphore::new(LOOKUPS_MAX)) }
    }
}

impl TcpDial {
    async fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = name.parse::<SocketAddr>() {
            return Ok(vec![address]);
        }
        let lookup = self.look_up(name.to_owned());
        let cached = self.cache.lock().get(name).cloned();
        let Some(cached) = cached else { return lookup.await };
        match tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await {
            Ok(Ok(found)) => Ok(found),
            _ => Ok(cached),
        }
    }

    async fn look_up(&self, name: String) -> io::Result<Vec<SocketAddr>> {
        let permit = Arc::clone(&self.lookups).acquire_owned().await.map_err(io::Error::other)?;
        let cache = Arc::clone(&self.cache);
        // Spawned, so that a late result is still cached for the next connection.
        let task = tokio::spawn(async move {
            let found: Vec<SocketAddr> = lookup_host(&name).await?.collect();
            drop(permit);
            let mut cache = cache.lock();
            if cache.len() >= NAMES_MAX {
                cache.clear();
            }
            cache.insert(name, found.clone());
            Ok::<_, io::Error>(found)
        });
        task.await.map_err(io::Error::other)?
    }
}

impl Dial for TcpDial {
    fn dial(&self, _target: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>> {
        let this = self.clone();
        let address = address.to_owned();
        Box::pin(async move { connect_first(this.resolve(&address).await?).await.map(PeerStream::Tcp) })
    }
}

/// Connects to `address` (`host:port`) through the first resolved address that accepts. Some may never respond, such as IPv6
/// addresses on an IPv4-only network.
///
/// # Errors
/// If the name does not resolve, or no address accepts the connection.
pub async fn connect_tcp(address: &str) -> io::Result<TcpStream> {
    let addresses: Vec<SocketAddr> = lookup_host(address).await?.collect();
    connect_first(addresses).await
}

async fn connect_first(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let mut last_error = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    let mut addresses = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    loop {
        let result = if let Some(next) = addresses.next() {
            attempts.push(TcpStream::connect(next));
            tokio::time::timeout(HEAD_START, attempts.next()).await.ok().flatten()
        } else if let Some(result) = attempts.next().await {
            Some(result)
        } else {
            return Err(last_error);
        };
        match result {
            Some(Ok(stream)) => return Ok(stream),
            Some(Err(error)) => last_error = error,
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::net::Ipv4Addr;
    use tokio::net::{TcpListener, TcpSocket};
    use tokio::time::timeout;

    #[tokio::test]
    async fn a_silent_address_of_a_name_does_not_keep_a_node_from_the_next() {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        // Nobody accepts here: once its queue is full, it is as silent as a network that leads nowhere.
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(any).unwrap();
        let silent = socket.listen(0).unwrap();
        let silent_at = silent.local_addr().unwrap();
        let mut queued = Vec::new();
        while let Ok(stream) = timeout(Duration::from_millis(200), TcpStream::connect(silent_at)).await {
            queued.push(stream.unwrap());
        }
        let good = TcpListener::bind(any).await.unwrap();
        let good_at = good.local_addr().unwrap();
        let closed_at = TcpListener::bind(any).await.unwrap().local_addr().unwrap();

        let within = Duration::from_secs(1);
        let stream = timeout(within, connect_first(vec![silent_at, closed_at, good_at])).await.unwrap().unwrap();
        assert_eq!(stream.peer_addr().unwrap(), good_at);
        let refused = timeout(within, connect_first(vec![closed_at])).await.unwrap().unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        assert_eq!(connect_first(Vec::new()).await.unwrap_err().kind(), io::ErrorKind::NotFound);
    }

    #[tokio::test]
    async fn a_name_that_is_not_found_any_more_leads_where_it_has_led() {
        let node = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        // No DNS server is asked for a name that is too long for one.
        let dial = TcpDial::default();
        let name = format!("{}:7200", "x".repeat(64));
        assert!(dial.dial(2, &name).await.is_err());
        dial.cache.lock().insert(name.clone(), vec![node.local_addr().unwrap()]);
        assert!(dial.dial(2, &name).await.is_ok());
    }

    #[tokio::test]
    async fn a_name_waits_while_too_many_others_are_looked_up_unless_it_has_led_somewhere() {
        let node = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let dial = TcpDial::default();
        let name = format!("{}:7200", "x".repeat(64));
        let others: Vec<_> = (0..LOOKUPS_MAX).map(|_| dial.lookups.try_acquire().unwrap()).collect();
        assert!(dial.dial(2, &name).now_or_never().is_none(), "it waits");
        dial.cache.lock().insert(name.clone(), vec![node.local_addr().unwrap()]);
        assert!(dial.dial(2, &name).await.is_ok());
        drop(others);
        dial.cache.lock().clear();
        assert!(dial.dial(2, &name).await.is_err(), "it was looked up");
    }
}
